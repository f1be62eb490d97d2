/* The steps for one plain chunk:
 *
 *   NAMING     hash it, and divide it by the tables of its format
 *   LOCATING   find the same places in the base, and choose the stored chunks with most of them
 *   MATCHING   compare the bytes with each of these, block by block
 *   FILLING    copy the rest into new chunks; if nothing has matched, store the chunk as it is
 *   FLUSHING   store the pages that have gathered
 *
 * Two rules replace compaction. A plain chunk uses at most eight old chunks, which limits the cost
 * of a read. And it uses none of which the base used less than half, which limits the room that
 * deleted snapshots keep. */
#include "image/compare/comparison.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/err.h"
#include "tessera/base/scoped.h"
#include "tessera/base/sparse.h"

enum {
    LOOKUPS_MAX = 128, /* chunks that are read to locate one plain chunk */
    WORTH_PART = 4,    /* an old chunk is taken up if this part of the compared bytes matches */
    POOR_PART = 16,
    POOR_MAX = 16, /* after so many poor chunks, only some are compared, until one matches */
    POOR_EVERY = 8,
};

/* The base has something at the same place. */
struct candidate {
    uint32_t chunk;
    struct map_extent extent;
};

void comparison_init(struct comparison *c, const struct manifest *stored,
                     const struct image_map *map)
{
    *c = (struct comparison){0};
    map_builder_init(&c->builder, stored->chunk_bytes);
    base_view_init(&c->base, stored, map);
}

void comparison_drop_base(struct comparison *c)
{
    base_view_free(&c->base);
}

void comparison_suspend(struct comparison *c)
{
    c->suspended = true;
}

void comparison_resume(struct comparison *c)
{
    tsr_assert(c->phase == COMPARISON_IDLE);
    c->suspended = c->stopped = false;
}

bool comparison_chunk_failed(struct comparison *c)
{
    return base_view_fail(&c->base);
}

void comparison_free(struct comparison *c)
{
    map_builder_free(&c->builder);
    base_view_free(&c->base);
    qcow2_hints_free(&c->tables);
    buf_free(&c->hints);
    buf_free(&c->candidates);
}

static bool has_base(const struct comparison *c)
{
    return c->base.stored != NULL && !c->suspended;
}

/* Comparing the blocks of a candidate can split it, so half of the extents are left for that. */
static size_t candidates_max(const struct comparison *c)
{
    return map_builder_extents_max(c->builder.chunk_bytes) / 2;
}

static struct candidate *candidates(const struct comparison *c, size_t *count_out)
{
    *count_out = c->candidates.size / sizeof(struct candidate);
    return (struct candidate *)(void *)c->candidates.data;
}

/* --- NAMING --------------------------------------------------------------------------------- */

static int name(struct comparison *c)
{
    struct named_chunk *chunk = &c->chunk;
    bool zeros = sparse_is_zero(chunk->data, chunk->size);
    bool rests = c->poor >= POOR_MAX && c->builder.size / c->builder.chunk_bytes % POOR_EVERY != 0;
    if (zeros) {
        chunk->id = (struct chunk_id){0};
    } else if (!c->named) {
        digest_batch_of_few(chunk->data, chunk->size, chunk->id.bytes);
    }
    qcow2_hints_scan(&c->tables, chunk->data, chunk->size, candidates_max(c), &c->hints);
    if (zeros || rests) {
        buf_clear(&c->hints);
    }
    buf_clear(&c->candidates);
    c->hint = c->compared = c->matched = 0;
    c->hint_done = c->lookups = c->chosen_count = c->chosen_done = 0;
    c->whole = false;
    c->phase = COMPARISON_LOCATING;
    return map_builder_begin(&c->builder, chunk);
}

/* --- LOCATING ------------------------------------------------------------------------------- */

static void add_candidate(struct comparison *c, uint32_t at, const struct base_run *run)
{
    struct candidate next = {run->chunk, {at, run->from, run->length}};
    if (c->candidates.size / sizeof(next) < candidates_max(c)) {
        (void)buf_append(&c->candidates, &next, sizeof(next));
    }
}

static int locate_hint(struct comparison *c, const struct hint *hint)
{
    uint64_t here = c->builder.size - c->chunk.size + hint->at, there = 0;
    int rv = base_view_locate(&c->base, &c->tables.layout, hint, here, &there);
    while (rv == 0 && c->hint_done < hint->length) {
        struct base_run run;
        uint32_t left = hint->length - c->hint_done;
        if ((rv = base_view_find(&c->base, there + c->hint_done, &run)) != 0) {
            break;
        }
        run.length = run.length < left ? run.length : left;
        if (run.reusable) {
            add_candidate(c, hint->at + c->hint_done, &run);
        }
        c->hint_done += run.length;
    }
    return rv;
}

static int by_chunk(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    int order = (x->chunk > y->chunk) - (x->chunk < y->chunk);
    return order != 0 ? order : (x->extent.at > y->extent.at) - (x->extent.at < y->extent.at);
}

/* Keeps `chosen` in order, the heaviest first. */
static void offer(struct comparison *c, uint32_t chunk, size_t weight)
{
    size_t *weights = c->weights;
    unsigned at = c->chosen_count;
    c->chosen_count += at < MAP_OLD_SOURCES_MAX;
    for (; at > 0 && weights[at - 1] < weight; at--) {
        if (at < MAP_OLD_SOURCES_MAX) {
            weights[at] = weights[at - 1];
            c->chosen[at] = c->chosen[at - 1];
        }
    }
    if (at < MAP_OLD_SOURCES_MAX) {
        weights[at] = weight;
        c->chosen[at] = chunk;
    }
}

static void choose(struct comparison *c)
{
    size_t count, weight = 0;
    struct candidate *all = candidates(c, &count);
    if (count > 0) {
        qsort(all, count, sizeof(*all), by_chunk);
    }
    for (size_t i = 0; i < count; i++) {
        weight += all[i].extent.length;
        if (i + 1 == count || all[i + 1].chunk != all[i].chunk) {
            offer(c, all[i].chunk, weight);
            weight = 0;
        }
    }
}

static void locate(struct comparison *c, struct comparison_step *step)
{
    const struct hint *hints = (const struct hint *)(void *)c->hints.data;
    for (; has_base(c) && c->hint < c->hints.size / sizeof(*hints); c->hint++) {
        if (locate_hint(c, &hints[c->hint]) == TSR_EAGAIN && c->lookups < LOOKUPS_MAX) {
            c->lookups++;
            step->needs = true;
            return;
        }
        c->hint_done = 0;
    }
    choose(c);
    c->phase = COMPARISON_MATCHING;
}

/* --- MATCHING ------------------------------------------------------------------------------- */

struct matches {
    struct buf extents;
    size_t compared, bytes;
};

static void add_match(struct matches *m, const struct map_extent *next)
{
    struct map_extent *all = (struct map_extent *)(void *)m->extents.data;
    size_t count = m->extents.size / sizeof(*all);
    struct map_extent *last = count > 0 ? &all[count - 1] : NULL;
    m->bytes += next->length;
    if (last != NULL && last->at + last->length == next->at &&
        last->from + last->length == next->from) {
        last->length += next->length;
    } else {
        (void)buf_append(&m->extents, next, sizeof(*next));
    }
}

static void compare_blocks(const struct comparison *c, const struct map_extent *e,
                           const uint8_t *old, struct matches *m)
{
    uint32_t block = map_builder_block(c->builder.chunk_bytes);
    for (uint32_t done = 0; done < e->length; done += block) {
        struct map_extent part = {e->at + done, e->from + done,
                                  e->length - done < block ? e->length - done : block};
        if (sparse_is_zero(c->chunk.data + part.at, part.length)) {
            continue;
        }
        m->compared += part.length;
        if (memcmp(c->chunk.data + part.at, old + part.from, part.length) == 0) {
            add_match(m, &part);
        }
    }
}

static int match_chunk(struct comparison *c, uint32_t n, const uint8_t *data,
                       struct named_chunk *out)
{
    const struct manifest *stored = c->base.stored;
    struct named_chunk old = {data, manifest_chunk_size(stored, n), stored->chunks[n]};
    struct matches m = {0};
    size_t count;
    const struct candidate *all = candidates(c, &count);
    for (size_t i = 0; i < count; i++) {
        if (all[i].chunk == n) {
            compare_blocks(c, &all[i].extent, data, &m);
        }
    }
    buf_auto_t extents = m.extents;
    bool worth = map_builder_has(&c->builder, &old.id) ||
                 (m.bytes * WORTH_PART >= m.compared && map_builder_has_room(&c->builder));
    c->compared += m.compared;
    if (extents.size == 0 || extents.failed || !worth) {
        return 0;
    }
    c->matched += m.bytes;
    return map_builder_add_old(&c->builder, &old, (struct map_extent *)(void *)extents.data,
                               extents.size / sizeof(struct map_extent), out);
}

/* A chunk that the base has as it is needs no map, and the image may still stay plain. */
static bool is_unchanged(const struct comparison *c, uint32_t n)
{
    return c->matched == 0 && chunk_id_equal(&c->base.stored->chunks[n], &c->chunk.id) &&
           map_builder_takes_whole(&c->builder);
}

static int match(struct comparison *c, struct comparison_step *step)
{
    const uint8_t *data = NULL;
    if (!has_base(c) || c->whole || c->chosen_done == c->chosen_count) {
        c->phase = COMPARISON_FILLING;
        return 0;
    }
    uint32_t n = c->chosen[c->chosen_done];
    int rv = base_view_chunk(&c->base, n, &data);
    step->needs = rv == TSR_EAGAIN;
    step->compares = c->weights[c->chosen_done];
    c->chosen_done += !step->needs;
    if (rv != 0) {
        return 0;
    }
    if (!is_unchanged(c, n)) {
        return match_chunk(c, n, data, &step->store);
    }
    uint64_t new_bytes = c->builder.new_bytes;
    c->whole = true;
    c->compared = c->matched = c->chunk.size;
    rv = map_builder_add_whole(&c->builder, &step->store);
    c->builder.new_bytes = new_bytes;
    step->store.data = data; /* so that the owner recognizes its chunk, whose frame it may have */
    return rv;
}

/* --- FILLING -------------------------------------------------------------------------------- */

static int fill(struct comparison *c, struct named_chunk *out)
{
    int rv = 0;
    if (c->matched == 0 && map_builder_takes_whole(&c->builder)) {
        rv = map_builder_add_whole(&c->builder, out);
    } else if (c->stopped) {
        rv = map_builder_add_padded(&c->builder, out);
    } else if (!c->whole) {
        rv = map_builder_add_rest(&c->builder, out);
    }
    if (rv != 0) {
        return rv;
    }
    if (c->compared > 0) {
        c->poor = c->matched * POOR_PART < c->compared ? c->poor + 1 : 0;
    }
    c->phase = COMPARISON_FLUSHING;
    return map_builder_end(&c->builder);
}

/* --- the steps ------------------------------------------------------------------------------ */

void comparison_add(struct comparison *c, const void *data, size_t size, const struct chunk_id *id)
{
    tsr_assert(c->phase == COMPARISON_IDLE && size > 0 && size <= c->builder.chunk_bytes);
    tsr_assert(c->builder.size % c->builder.chunk_bytes == 0);
    c->chunk = (struct named_chunk){data, size, id != NULL ? *id : (struct chunk_id){.bytes = {0}}};
    c->named = id != NULL;
    c->phase = COMPARISON_NAMING;
}

bool comparison_needs_chunk(const struct comparison *c)
{
    return c->phase >= COMPARISON_NAMING && c->phase <= COMPARISON_FILLING;
}

void comparison_stop(struct comparison *c)
{
    tsr_assert(c->phase == COMPARISON_IDLE && !has_base(c));
    c->stopped = true;
    c->phase = COMPARISON_STOPPING;
}

void comparison_finish(struct comparison *c, const uint8_t md5[16], const uint8_t sha512[64])
{
    tsr_assert(c->phase == COMPARISON_IDLE);
    memcpy(c->md5, md5, sizeof(c->md5));
    memcpy(c->sha512, sha512, sizeof(c->sha512));
    c->phase = COMPARISON_FINISHING;
}

static int advance(struct comparison *c, struct comparison_step *step)
{
    int rv = 0;
    switch (c->phase) {
    case COMPARISON_NAMING:
        return name(c);
    case COMPARISON_LOCATING:
        locate(c, step);
        return 0;
    case COMPARISON_MATCHING:
        return match(c, step);
    case COMPARISON_FILLING:
        return fill(c, &step->store);
    case COMPARISON_FLUSHING:
        rv = map_builder_flush(&c->builder, &step->store);
        break;
    case COMPARISON_STOPPING:
        rv = map_builder_end_fresh(&c->builder, &step->store);
        break;
    case COMPARISON_FINISHING:
        rv = map_builder_finish(&c->builder, c->md5, c->sha512, &step->store);
        break;
    case COMPARISON_IDLE:
        break;
    }
    c->phase = rv == 0 ? COMPARISON_IDLE : c->phase;
    return rv;
}

struct comparison_step comparison_run(struct comparison *c, const void *lent)
{
    struct comparison_step step = {0};
    c->base.lent = lent;
    while (step.status == 0 && c->phase != COMPARISON_IDLE && !step.needs && step.store.size == 0) {
        step.status = advance(c, &step);
    }
    if (step.status == 0 && c->phase != COMPARISON_IDLE) {
        step.status = TSR_EAGAIN;
    }
    step.number = c->base.needs;
    c->base.lent = NULL;
    return step;
}
