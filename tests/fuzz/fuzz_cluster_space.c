/* The input is a request to measure chunks, or else the starts of the names in a manifest. However
 * these collide, a sample stays within its memory, and has each name that it admits exactly once.
 */
#include "fuzz.h"

#include "cluster/status/space_sample.h"
#include "cluster/status/space_source.h"

enum { SAMPLE = 32, START_BYTES = 2 };

static size_t times_sampled(const struct space_sample *s, const struct chunk_id *id)
{
    size_t times = 0;
    for (size_t i = 0; i < s->count; i++) {
        times += chunk_id_equal(&s->chunks[i].id, id);
    }
    return times;
}

static bool is_listed(const struct manifest *m, const struct chunk_id *id)
{
    bool found = false;
    for (uint32_t n = 0; n < m->count; n++) {
        found |= chunk_id_equal(&m->chunks[n], id);
    }
    return found;
}

static void check_sample(struct chunk_id *ids, uint32_t count)
{
    const struct manifest all = {.chunks = ids, .count = count};
    const struct manifest excluded = {.chunks = ids, .count = count / 4};
    struct space_sample s = {.count_max = SAMPLE};
    fuzz_check(space_sample_add(&s, &all, 0) == 0);
    fuzz_check(space_sample_add(&s, &all, 1) == 0);
    fuzz_check(s.count <= SAMPLE);
    space_sample_exclude(&s, &excluded);
    space_sample_sort(&s, SAMPLE);
    /* Among names that begin with so many zeros, a full sample may drop any. */
    bool crowded = s.halvings > 32;
    for (uint32_t n = 0; n < count; n++) {
        uint64_t rank = fuzz_uint(&(struct fuzz_in){ids[n].bytes, sizeof(rank)}, sizeof(rank));
        size_t due =
            rank != 0 && rank <= UINT64_MAX >> s.halvings && !is_listed(&excluded, &ids[n]);
        size_t times = times_sampled(&s, &ids[n]);
        fuzz_check(crowded ? times <= due : times == due);
    }
    fuzz_check(space_sample_estimate(&s, 1, UINT32_MAX) >= UINT32_MAX);
    space_sample_free(&s);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_auto_t *request = size > 0 ? json_parse((const char *)data, size) : NULL;
    struct chunk_id ids[SPACE_SOURCE_CHUNKS_MAX] = {0};
    size_t count = 0;
    if (request == NULL) {
        for (; count < SPACE_SOURCE_CHUNKS_MAX && count < size / START_BYTES; count++) {
            memcpy(ids[count].bytes, data + count * START_BYTES, START_BYTES);
        }
    } else if (space_source_parse(request, ids, &count)) {
        fuzz_check(count == json_array_size(json_arr(request, "used")));
        fuzz_check(count <= SPACE_SOURCE_CHUNKS_MAX);
    }
    check_sample(ids, (uint32_t)count);
    return 0;
}
