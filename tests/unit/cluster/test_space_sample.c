/* A sample tells the room of distinct chunks within a quarter, however their sizes are spread. */
#include "test.h"

#include <stdlib.h>

#include "cluster/status/space_sample.h"
#include "tessera/base/digest.h"

enum { SMALL = 4096, SAMPLE = 32 * 1024 };

static struct manifest seeded_manifest(uint32_t seed, uint32_t count)
{
    struct manifest m = {.count = count, .chunks = calloc(count, sizeof(struct chunk_id))};
    for (uint32_t n = 0; n < count; n++) {
        const uint32_t words[] = {seed, n};
        digest_of(DIGEST_SHA256, words, sizeof(words), m.chunks[n].bytes);
    }
    return m;
}

/* One chunk in @rarity is full, and the others are nearly empty. */
static int64_t room_of(const struct chunk_id *id, unsigned rarity)
{
    return id->bytes[31] % rarity == 0 ? CHUNK_BYTES_DEFAULT : SMALL;
}

static int64_t true_room(const struct manifest *m, uint32_t from, unsigned rarity)
{
    int64_t bytes = 0;
    for (uint32_t n = from; n < m->count; n++) {
        bytes += room_of(&m->chunks[n], rarity);
    }
    return bytes;
}

static int64_t estimate(struct space_sample *s, unsigned rarity)
{
    size_t measured = 0;
    int64_t bytes = 0;
    space_sample_sort(s, SAMPLE);
    while (measured < s->count && !space_sample_suffices(bytes, CHUNK_BYTES_DEFAULT)) {
        bytes += room_of(&s->chunks[measured++].id, rarity);
    }
    return space_sample_estimate(s, measured, bytes);
}

static void a_small_library_is_counted_exactly(void **state)
{
    (void)state;
    struct space_sample s = {.count_max = SAMPLE};
    struct manifest m = seeded_manifest(0, 300);
    check_int(estimate(&(struct space_sample){0}, 1), 0);
    m.chunks[0] = (struct chunk_id){0};
    m.chunks[1] = m.chunks[2];
    for (uint32_t night = 0; night < 30; night++) {
        check_ok(space_sample_add(&s, &m, night));
    }
    check_int(estimate(&s, 2), true_room(&m, 2, 2));
    space_sample_free(&s);
    manifest_free(&m);
}

static void a_large_one_is_estimated_without_the_excluded_chunks(void **state)
{
    (void)state;
    for (uint32_t seed = 1; seed <= 8; seed++) {
        struct space_sample s = {.count_max = SAMPLE};
        struct manifest m = seeded_manifest(seed, 15000 * seed), shared = m, kept = m;
        shared.count /= 2;
        kept.count = m.count / 3 * (seed % 2);
        check_ok(space_sample_add(&s, &shared, 0));
        check_ok(space_sample_add(&s, &m, 1));
        check(s.count <= SAMPLE);
        space_sample_exclude(&s, &kept);
        for (unsigned rarity = 1; rarity <= 64; rarity *= 8) {
            int64_t truth = true_room(&m, kept.count, rarity);
            check(llabs(estimate(&s, rarity) - truth) < truth / 5);
        }
        space_sample_free(&s);
        manifest_free(&m);
    }
}

TEST_MAIN(cmocka_unit_test(a_small_library_is_counted_exactly),
          cmocka_unit_test(a_large_one_is_estimated_without_the_excluded_chunks))
