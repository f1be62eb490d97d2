/* Batches give the digests that OpenSSL gives. The library is used even where it is slower. */
#include "test.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/multi_buffer.h"
#include "tessera/base/digest_batch.h"

enum { BLOCK = 64, SUM = 32, MIB = 1024 * 1024, DATA_BYTES = 5 * MIB };
enum { COUNT_MAX = DIGEST_BATCH_WIDEST + 3 };

static uint8_t data[DATA_BYTES];

static void fill_data(void)
{
    uint64_t seed = 1;
    for (size_t i = 0; i < sizeof(data); i++) {
        seed = seed * 6364136223846793005ULL + 1442695040888963407ULL;
        data[i] = (uint8_t)(seed >> 56);
    }
}

static void need_library(void)
{
    fill_data();
    if (!digest_batch_force(true)) {
        print_message("%s\n", multi_buffer_problem());
        skip();
    }
}

/* Input i has @size + i * @step bytes, and begins at another alignment than its neighbours. */
static void compare(size_t count, size_t size, size_t step)
{
    struct digest_input inputs[COUNT_MAX];
    uint8_t sums[COUNT_MAX][SUM] = {0}, want[SUM];
    for (size_t i = 0; i < count; i++) {
        inputs[i] = (struct digest_input){data + i * 4099, size + i * step, sums[i]};
    }
    digest_batch_of_all(inputs, count);
    for (size_t i = 0; i < count; i++) {
        digest_of(DIGEST_SHA256, inputs[i].data, inputs[i].size, want);
        check_mem(sums[i], want, SUM);
    }
}

static void both_ways_agree_at_every_length_of_the_first_blocks(void **state)
{
    (void)state;
    need_library();
    for (size_t size = 0; size <= 5 * BLOCK; size++) {
        for (size_t count = 1; count <= COUNT_MAX; count++) {
            compare(count, size, 0);
            compare(count, size, 1);
            compare(count, size, BLOCK - 1);
        }
    }
}

/* The library is made for packets, whose lengths have 16 bits. */
static void both_ways_agree_around_large_boundaries(void **state)
{
    (void)state;
    need_library();
    for (size_t size = 65536 - 2 * BLOCK; size < 65536 + 2 * BLOCK; size += DIGEST_BATCH) {
        compare(DIGEST_BATCH, size, 1);
    }
    compare(DIGEST_BATCH, 4 * MIB - 4, 1);
    compare(DIGEST_BATCH_MIN, 1, 2 * MIB);
}

static void small_batches_are_left_to_openssl(void **state)
{
    (void)state;
    need_library();
    uint64_t before = digest_batch_bytes();
    compare(DIGEST_BATCH_MIN - 1, 100, 0);
    check_int(digest_batch_bytes(), before);
    compare(DIGEST_BATCH_MIN, 100, 0);
    check_int(digest_batch_bytes(), before + DIGEST_BATCH_MIN * 100);
}

static void without_batches_openssl_hashes_all(void **state)
{
    (void)state;
    fill_data();
    check(!digest_batch_force(false));
    uint64_t before = digest_batch_bytes();
    compare(COUNT_MAX, 100, 7);
    check_int(digest_batch_bytes(), before);
}

/* --- the queue ------------------------------------------------------------------------------ */

enum { CALLERS = 20, CALLS = 3, CALL_BYTES = 300 * 1024, ROUNDS_MAX = 200 };

struct caller {
    pthread_t thread;
    pthread_barrier_t *start;
    struct digest_input input;
    size_t at_once; /* how many chunks it brings in one call */
    uint8_t sums[CALLS][SUM];
};

static void *call_queue(void *arg)
{
    struct caller *c = arg;
    struct digest_input inputs[CALLS];
    for (size_t i = 0; i < CALLS; i++) {
        inputs[i] = (struct digest_input){c->input.data, c->input.size + i, c->sums[i]};
    }
    (void)pthread_barrier_wait(c->start);
    for (size_t i = 0; i < CALLS; i += c->at_once) {
        digest_batch_queue(&inputs[i], c->at_once);
    }
    return NULL;
}

/* With @mixed, every other caller brings all its chunks at once. */
static void run_callers(unsigned count, size_t size, bool mixed)
{
    struct caller callers[CALLERS];
    pthread_barrier_t start;
    uint8_t want[SUM];
    check_int(pthread_barrier_init(&start, NULL, count), 0);
    for (size_t n = 0; n < count; n++) {
        callers[n] = (struct caller){.start = &start, .input = {data + n * 1001, size + n, NULL}};
        callers[n].at_once = mixed && n % 2 == 0 ? CALLS : 1;
        check_int(pthread_create(&callers[n].thread, NULL, call_queue, &callers[n]), 0);
    }
    for (size_t n = 0; n < count; n++) {
        check_int(pthread_join(callers[n].thread, NULL), 0);
        for (size_t i = 0; i < CALLS; i++) {
            digest_of(DIGEST_SHA256, callers[n].input.data, callers[n].input.size + i, want);
            check_mem(callers[n].sums[i], want, SUM);
        }
    }
    check_int(pthread_barrier_destroy(&start), 0);
}

/* A caller that waited for company, or was never woken, would hang this test. */
static void each_caller_gets_its_own_digest_however_many_there_are(void **state)
{
    (void)state;
    need_library();
    for (unsigned count = 1; count <= CALLERS; count++) {
        run_callers(count, CALL_BYTES, false);
        run_callers(count, CALL_BYTES, true);
    }
}

/* The scheduler decides whether callers meet, so they get many chances. */
static void callers_that_meet_share_a_batch(void **state)
{
    (void)state;
    need_library();
    uint64_t before = digest_batch_bytes();
    for (unsigned round = 0; round < ROUNDS_MAX && digest_batch_bytes() == before; round++) {
        run_callers(CALLERS, 4 * MIB, false);
    }
    check(digest_batch_bytes() > before);
}

TEST_MAIN(cmocka_unit_test(both_ways_agree_at_every_length_of_the_first_blocks),
          cmocka_unit_test(both_ways_agree_around_large_boundaries),
          cmocka_unit_test(small_batches_are_left_to_openssl),
          cmocka_unit_test(without_batches_openssl_hashes_all),
          cmocka_unit_test(each_caller_gets_its_own_digest_however_many_there_are),
          cmocka_unit_test(callers_that_meet_share_a_batch))
