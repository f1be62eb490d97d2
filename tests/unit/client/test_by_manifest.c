/* Chunks that arrive together are compared with their manifest, with and without batches. */
#include "test.h"

#include "tessera/base/digest_batch.h"
#include "tessera/client/by_manifest.h"

enum { CHUNK = 4096, COUNT = 2 * DIGEST_BATCH + 4, LAST = 100, FIRST = 1 };

static char data[COUNT * CHUNK];
static struct chunk_id ids[COUNT];
static const struct manifest image = {
    .size = (COUNT - 1) * CHUNK + LAST, .chunk_bytes = CHUNK, .count = COUNT, .chunks = ids};

/* Every third chunk is zeros. */
static void make_image(void)
{
    for (uint32_t n = 0; n < COUNT; n++) {
        if (n % 3 != 0) {
            memset(data + n * CHUNK, (int)n, CHUNK);
            digest_of(DIGEST_SHA256, data + n * CHUNK, manifest_chunk_size(&image, n),
                      ids[n].bytes);
        }
    }
}

static uint32_t count_good(void)
{
    return by_manifest_count_good(&image, FIRST, COUNT - FIRST, data + FIRST * CHUNK);
}

static void the_good_chunks_end_at_the_first_wrong_one(void **state)
{
    (void)state;
    make_image();
    for (int batches = 0; batches <= 1; batches++) {
        (void)digest_batch_force(batches);
        check_int(count_good(), COUNT - FIRST);
        for (uint32_t n = FIRST; n < COUNT; n++) {
            data[n * CHUNK + LAST - 1] ^= 1;
            check_int(count_good(), n - FIRST);
            data[n * CHUNK + LAST - 1] ^= 1;
        }
    }
}

TEST_MAIN(cmocka_unit_test(the_good_chunks_end_at_the_first_wrong_one))
