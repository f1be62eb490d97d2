/* The page is borrowed first, and then one source after the other, whose extents a pool copies.
 * Neighbouring chunks mostly have the same sources. Every other one takes them in reverse order, so
 * that it begins with those that are still among the shared chunks when there is little room.
 *
 * A file here may have rotted since it was last verified. So after a failed check, everything is
 * read once more and hashed, which replaces such a file from another host. */
#include "replica/map_chunk.h"

#include <stdlib.h>
#include <string.h>

#include "replica/loan.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/sys/chunk_codec.h"
#include "tessera/sys/digest_work.h"

struct map_chunk {
    struct map_chunk_options o; /* a pool may not use its image */
    struct replica_ctx *ctx;
    struct chunk_id id, actual;
    size_t size, result_size;
    unsigned loan_flags;
    struct map_page page;
    uint32_t done; /* groups */
    struct loan *loan;
    const void *source;
    struct work work;
    struct digest_work digest;
    bool assembling; /* it counts in the image's `assembling` */
    bool working, canceled;
};

static void borrow_page(struct map_chunk *c);

static void set_assembling(struct map_chunk *c, bool assembling)
{
    if (c->assembling != assembling) {
        c->assembling = assembling;
        c->o.image->assembling =
            assembling ? c->o.image->assembling + 1 : c->o.image->assembling - 1;
    }
}

/* Other chunks may wait for this one, to be hashed together with it. */
static void drop_out(struct map_chunk *c)
{
    set_assembling(c, false);
    digest_work_end_run(c->ctx->loop, (uintptr_t)c->o.image);
}

static void end_loan(struct map_chunk *c)
{
    loan_end(c->loan);
    c->loan = NULL;
}

static void chunk_free(struct map_chunk *c)
{
    end_loan(c);
    image_map_page_free(&c->page);
    free(c);
}

/* A pool has finished with it. True: it was canceled, and is freed. */
static bool gone(struct map_chunk *c)
{
    struct bufpool *pool = c->ctx->relay_buffers;
    void *buffer = c->o.buffer;
    c->working = false;
    if (!c->canceled) {
        return false;
    }
    chunk_free(c);
    bufpool_put(pool, buffer);
    return true;
}

static void finish(struct map_chunk *c, int status)
{
    struct map_chunk_options o = c->o;
    size_t size = c->result_size;
    if (status != 0) {
        drop_out(c);
    }
    chunk_free(c);
    o.cb(o.arg, status, status == 0 ? size : 0);
}

static void submit(struct map_chunk *c, void (*run)(struct work *), void (*done)(struct work *))
{
    c->working = true;
    c->work = (struct work){.loop = c->ctx->loop, .run = run, .done = done};
    pool_submit(c->ctx->cpu_pool, &c->work);
}

/* --- the check ------------------------------------------------------------------------------ */

static void encode(struct work *work)
{
    struct map_chunk *c = container_of(work, struct map_chunk, work);
    size_t size = chunk_codec_pack_in_place(c->o.buffer, c->size);
    if (size > 0) {
        c->result_size = size;
    }
}

static void encoded(struct work *work)
{
    struct map_chunk *c = container_of(work, struct map_chunk, work);
    if (!gone(c)) {
        finish(c, 0);
    }
}

static void is_wrong(struct map_chunk *c)
{
    char hex[2 * sizeof(c->id.bytes) + 1];
    if (c->loan_flags == 0) {
        c->loan_flags = LOAN_HASHED;
        borrow_page(c);
        return;
    }
    hex_encode(c->o.image->id.bytes, sizeof(c->id.bytes), hex);
    log_error("replica", "a map does not give its image's bytes manifest=%s chunk=%u", hex, c->o.n);
    finish(c, TSR_ECORRUPT);
}

static void hashed(struct digest_work *work)
{
    struct map_chunk *c = container_of(work, struct map_chunk, digest);
    if (gone(c)) {
        return;
    }
    if (!chunk_id_equal(&c->actual, &c->id)) {
        is_wrong(c);
    } else if (c->o.encoded) {
        submit(c, encode, encoded);
    } else {
        finish(c, 0);
    }
}

static void hash(struct map_chunk *c)
{
    set_assembling(c, false);
    c->working = true;
    c->digest = (struct digest_work){.loop = c->ctx->loop,
                                     .input = {c->o.buffer, c->size, c->actual.bytes},
                                     .source = (uintptr_t)c->o.image,
                                     .more = c->o.image->assembling > 0,
                                     .done = hashed};
    digest_work_submit(c->ctx->cpu_pool, &c->digest);
}

/* --- the sources ---------------------------------------------------------------------------- */

static uint32_t group_now(const struct map_chunk *c)
{
    return c->o.n % 2 == 0 ? c->done : c->page.group_count - 1 - c->done;
}

static void borrow(struct map_chunk *c, uint32_t n, unsigned flags, loan_cb cb)
{
    end_loan(c);
    c->loan = loan_start(c->o.image, n, c->loan_flags | flags, cb, c);
    if (c->loan == NULL) {
        finish(c, TSR_ENOMEM);
    }
}

static void source_lent(void *arg, int status, const void *data);

static void borrow_source(struct map_chunk *c)
{
    const struct map_group *group = &c->page.groups[group_now(c)];
    size_t bytes = 0;
    for (uint32_t i = 0; i < group->count; i++) {
        bytes += c->page.extents[group->first + i].length;
    }
    borrow(c, c->o.image->map->sources[group->source].chunk, loan_flags_for(c->o.image, bytes),
           source_lent);
}

static void copy(struct work *work)
{
    struct map_chunk *c = container_of(work, struct map_chunk, work);
    if (c->done == 0) {
        image_map_clear(&c->page, c->o.buffer, c->size);
    }
    image_map_copy(&c->page, group_now(c), c->source, c->o.buffer);
}

static void copied(struct work *work)
{
    struct map_chunk *c = container_of(work, struct map_chunk, work);
    if (gone(c)) {
        return;
    }
    if (stored_image_count_copied(c->o.image, &c->page.groups[group_now(c)])) {
        loan_mark_used_up(c->loan);
    }
    if (++c->done < c->page.group_count) {
        borrow_source(c);
    } else {
        end_loan(c);
        hash(c);
    }
}

static void source_lent(void *arg, int status, const void *data)
{
    struct map_chunk *c = arg;
    c->source = data;
    if (status != 0) {
        finish(c, status);
    } else {
        submit(c, copy, copied);
    }
}

/* A page has at least one group, because its place is not empty. */
static void page_lent(void *arg, int status, const void *data)
{
    struct map_chunk *c = arg;
    const struct stored_image *image = c->o.image;
    if (status == 0) {
        status = image_map_page(image->map, image->manifest, c->o.n, data, &c->page);
    }
    if (status == 0) {
        borrow_source(c);
    } else if (status == TSR_ECORRUPT) {
        is_wrong(c);
    } else {
        finish(c, status);
    }
}

static void borrow_page(struct map_chunk *c)
{
    image_map_page_free(&c->page);
    c->done = 0;
    set_assembling(c, true);
    borrow(c, c->o.image->map->places[c->o.n].chunk, LOAN_MINOR, page_lent);
}

/* --- life ----------------------------------------------------------------------------------- */

struct map_chunk *map_chunk_start(const struct map_chunk_options *options)
{
    const struct image_map *map = options->image->map;
    size_t size = manifest_chunk_size(&map->plain, options->n);
    struct map_chunk *c = malloc(sizeof(*c));
    if (c == NULL) {
        return NULL;
    }
    *c = (struct map_chunk){.o = *options,
                            .ctx = options->image->ctx,
                            .id = map->plain.chunks[options->n],
                            .size = size,
                            .result_size = size};
    c->loan = loan_start(options->image, map->places[options->n].chunk, LOAN_MINOR, page_lent, c);
    if (c->loan == NULL) {
        free(c);
        return NULL;
    }
    set_assembling(c, true);
    return c;
}

void map_chunk_cancel(struct map_chunk *c)
{
    c->canceled = true;
    drop_out(c);
    if (!c->working) {
        (void)gone(c);
    }
}
