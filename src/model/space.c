#include "tessera/model/space.h"

#include <stdlib.h>
#include <string.h>

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* Releases before 0.8.0 measured a repeated chunk each time that it came. */
static int64_t measured_at_least(const struct space_data *data)
{
    if (data->distinct.n < 0 || data->distinct.n >= data->length.n) {
        return data->measured.n;
    }
    if (data->measured.n >= data->length.n) {
        return data->distinct.n;
    }
    return (int64_t)((double)data->measured.n / (double)data->length.n * (double)data->distinct.n);
}

/* A packed chunk never takes more than a plain one. So any measurement is an upper bound on a host
 * that compresses, and a lower bound on one that does not. A chunk that the host has saves at most
 * its plain bytes, and may save next to nothing. */
struct space_cost space_cost(const struct space_data *data, struct space_host host)
{
    int64_t whole = data->distinct.n >= 0 ? data->distinct.n : data->length.n;
    if (whole < 0) {
        return (struct space_cost){.high = {SPACE_UNKNOWN}};
    }
    int64_t has = host.has.n > 0 ? least(host.has.n, whole) : 0;
    int64_t low = 0, high = whole - has;
    if (data->measured.n >= 0 && (host.form == SPACE_PACKED || data->measured_as == SPACE_PLAIN)) {
        high = least(high, data->measured.n);
    }
    if (host.has.n >= 0 && (host.form == SPACE_PLAIN || data->measured_as == SPACE_PACKED)) {
        int64_t all = measured_at_least(data);
        low = all > has ? least(all - has, high) : 0;
    }
    return (struct space_cost){.low = {low}, .high = {high}};
}

struct space_data space_of_length(struct plain_bytes length)
{
    return (struct space_data){
        .length = length, .distinct = {SPACE_UNKNOWN}, .measured = {SPACE_UNKNOWN}};
}

/* A record has no `stored` if the data was stored plain and has few zeros, or if it is small. Only
 * a host that has tried to compress the data records its whole size. */
struct space_data space_of_record(struct plain_bytes size, struct stored_bytes stored,
                                  enum space_form measured_as)
{
    struct space_data data = space_of_length((struct plain_bytes){size.n > 0 ? size.n : 0});
    data.measured.n = stored.n >= 0 ? stored.n : data.length.n;
    data.measured_as = stored.n < 0 ? SPACE_PLAIN : stored.n >= size.n ? SPACE_PACKED : measured_as;
    return data;
}

/* --- repeated chunks ------------------------------------------------------------------------ */

/* The slot that has the chunk, or the free one where it belongs. Names are digests, so their first
 * bytes serve as a hash. */
static uint32_t *slot_of(const struct space_seen *seen, const struct manifest *m, uint32_t n)
{
    size_t at;
    memcpy(&at, m->chunks[n].bytes, sizeof(at));
    for (;; at++) {
        uint32_t *slot = &seen->slots[at & (seen->capacity - 1)];
        if (*slot == 0 || chunk_id_equal(&m->chunks[*slot - 1], &m->chunks[n])) {
            return slot;
        }
    }
}

static bool grow(struct space_seen *seen, const struct manifest *m)
{
    struct space_seen larger = {.count = seen->count,
                                .capacity = seen->capacity > 0 ? 4 * seen->capacity : 256};
    larger.slots = calloc(larger.capacity, sizeof(*larger.slots));
    if (larger.slots == NULL) {
        return false;
    }
    for (size_t i = 0; i < seen->capacity; i++) {
        if (seen->slots[i] != 0) {
            *slot_of(&larger, m, seen->slots[i] - 1) = seen->slots[i];
        }
    }
    free(seen->slots);
    *seen = larger;
    return true;
}

bool space_seen_add(struct space_seen *seen, const struct manifest *m, uint32_t n)
{
    if (chunk_id_is_zero(&m->chunks[n])) {
        return false;
    }
    if (seen->count >= seen->capacity / 2 && !grow(seen, m)) {
        return true;
    }
    uint32_t *slot = slot_of(seen, m, n);
    if (*slot != 0) {
        return false;
    }
    *slot = n + 1;
    seen->count++;
    return true;
}

void space_seen_free(struct space_seen *seen)
{
    free(seen->slots);
    *seen = (struct space_seen){0};
}

struct plain_bytes space_distinct(const struct manifest *m)
{
    struct space_seen seen = {0};
    struct plain_bytes sum = {0};
    for (uint32_t n = 0; n < m->count; n++) {
        sum.n += space_seen_add(&seen, m, n) ? (int64_t)manifest_chunk_size(m, n) : 0;
    }
    space_seen_free(&seen);
    return sum;
}
