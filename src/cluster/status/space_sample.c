#include "cluster/status/space_sample.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/err.h"

enum { FIRST_CAPACITY = 16, HALVINGS_MAX = 40, FULL_CHUNKS_ENOUGH = 512 };

/* The start of the name, as a number. It is 0 for a chunk of zeros. */
static uint64_t rank_of(const struct chunk_id *id)
{
    uint64_t start;
    memcpy(&start, id->bytes, sizeof(start));
    return be64toh(start);
}

static bool admits(const struct space_sample *s, const struct chunk_id *id)
{
    uint64_t rank = rank_of(id);
    return rank != 0 && rank <= UINT64_MAX >> s->halvings;
}

/* The slot that has the chunk, or the empty one in which it belongs. */
static uint32_t *slot_of(const struct space_sample *s, const struct chunk_id *id)
{
    size_t mask = 2 * s->capacity - 1, at = (size_t)rank_of(id) & mask;
    while (s->slots[at] != 0 && !chunk_id_equal(&s->chunks[s->slots[at] - 1].id, id)) {
        at = (at + 1) & mask;
    }
    return &s->slots[at];
}

/* Leaves at most @count_max chunks, and outdates the slots. */
static void shrink(struct space_sample *s, size_t count_max)
{
    for (;; s->halvings++) {
        size_t kept = 0;
        for (size_t i = 0; i < s->count; i++) {
            if (!s->chunks[i].excluded && admits(s, &s->chunks[i].id)) {
                s->chunks[kept++] = s->chunks[i];
            }
        }
        s->count = kept < count_max ? kept : count_max;
        if (kept <= count_max || s->halvings == HALVINGS_MAX) {
            return;
        }
        s->count = kept;
    }
}

static int grow(struct space_sample *s)
{
    size_t capacity = s->capacity > 0 ? 2 * s->capacity : FIRST_CAPACITY;
    struct sampled_chunk *chunks = realloc(s->chunks, capacity * sizeof(*chunks));
    if (chunks == NULL) {
        return TSR_ENOMEM;
    }
    s->chunks = chunks;
    uint32_t *slots = realloc(s->slots, 2 * capacity * sizeof(*slots));
    if (slots == NULL) {
        return TSR_ENOMEM;
    }
    s->slots = slots;
    s->capacity = capacity;
    return 0;
}

static int make_room(struct space_sample *s)
{
    if (s->capacity > 0 && 2 * s->capacity > s->count_max) {
        shrink(s, s->capacity - 1);
    } else if (grow(s) != 0) {
        return TSR_ENOMEM;
    }
    memset(s->slots, 0, 2 * s->capacity * sizeof(*s->slots));
    for (size_t i = 0; i < s->count; i++) {
        *slot_of(s, &s->chunks[i].id) = (uint32_t)i + 1;
    }
    return 0;
}

int space_sample_add(struct space_sample *s, const struct manifest *m, uint32_t image)
{
    for (uint32_t n = 0; n < m->count; n++) {
        if (s->count == s->capacity && make_room(s) != 0) {
            return TSR_ENOMEM;
        }
        uint32_t *slot = admits(s, &m->chunks[n]) ? slot_of(s, &m->chunks[n]) : NULL;
        if (slot != NULL && *slot == 0) {
            s->chunks[s->count++] = (struct sampled_chunk){.id = m->chunks[n], .image = image};
            *slot = (uint32_t)s->count;
        }
    }
    return 0;
}

void space_sample_exclude(struct space_sample *s, const struct manifest *m)
{
    for (uint32_t n = 0; n < m->count && s->count > 0; n++) {
        uint32_t position = admits(s, &m->chunks[n]) ? *slot_of(s, &m->chunks[n]) : 0;
        if (position != 0) {
            s->chunks[position - 1].excluded = true;
        }
    }
}

static int by_name(const void *a, const void *b)
{
    const struct sampled_chunk *one = a, *other = b;
    return memcmp(one->id.bytes, other->id.bytes, sizeof(one->id.bytes));
}

void space_sample_sort(struct space_sample *s, size_t count_max)
{
    shrink(s, count_max);
    if (s->count > 0) {
        qsort(s->chunks, s->count, sizeof(*s->chunks), by_name);
    }
}

/* Files differ a thousandfold in size, so a fixed number of them could miss the few that take most
 * of the room. But no file is larger than a full chunk. Once the measured ones take as much as N
 * full chunks, the standard error is at most 1 / sqrt(N) whatever their sizes are: here 4.4 %. */
bool space_sample_suffices(int64_t bytes, uint32_t chunk_bytes)
{
    return bytes >= (int64_t)FULL_CHUNKS_ENOUGH * chunk_bytes;
}

int64_t space_sample_estimate(const struct space_sample *s, size_t measured, int64_t bytes)
{
    double all = (double)bytes * (double)(UINT64_C(1) << s->halvings);
    if (measured > 0 && measured < s->count) {
        all *= (double)s->count / (double)measured;
    }
    return all < (double)INT64_MAX ? (int64_t)all : INT64_MAX;
}

void space_sample_free(struct space_sample *s)
{
    free(s->chunks);
    free(s->slots);
    *s = (struct space_sample){0};
}
