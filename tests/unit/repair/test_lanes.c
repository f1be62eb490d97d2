/* With batches on, a repair asks for its chunks together, so that they are hashed together. And
 * repairs that run side by side divide the chunks that both lack. */
#include "replicators.h"
#include "tessera/sys/digest_work.h"

enum { DATA_CHUNKS = 13 }; /* whole ones in an image; four others are zeros */
enum { FAST = 200 * TEST_CHUNK, THIN = TEST_CHUNK / 4 };

static int teardown_batches(void **state)
{
    int rv = teardown(state);
    (void)digest_batch_force(false);
    return rv;
}

/* Image @n, which host 3 lacks. */
static struct chunk_id wanted(unsigned n)
{
    saving(n);
    struct chunk_id id = cluster_store(&c, 1, n, image_size, two, 2);
    activate(n, &id, "[1,2]", "[1,2,3]");
    return id;
}

static void need_batches(uint64_t bytes_per_second)
{
    sim_peers_bandwidth(c.peers, bytes_per_second);
    if (!digest_batch_force(true)) {
        skip();
    }
}

static void refill_hashes_in_batches(unsigned images)
{
    struct chunk_id ids[4];
    for (unsigned n = 0; n < images; n++) {
        ids[n] = wanted(n + 1);
    }
    need_batches(FAST);
    uint64_t before = digest_batch_bytes();
    start(3);
    virtual_sleep(&c.v, 5000);
    check(digest_batch_bytes() - before >= images * (DATA_CHUNKS - 2) * TEST_CHUNK);
    check_int(stats(3).failed, 0);
    for (unsigned n = 0; n < images; n++) {
        check_str(replica_state(n + 1, 3), "present");
        check(whole(3, &ids[n], n + 1));
    }
}

static void one_repair_hashes_in_batches(void **state)
{
    (void)state;
    refill_hashes_in_batches(1);
}

static void repairs_that_share_the_buffers_hash_in_batches(void **state)
{
    (void)state;
    refill_hashes_in_batches(4);
}

static void over_a_thin_link_each_chunk_is_fetched_once(void **state)
{
    (void)state;
    struct sim_peers_stats traffic;
    struct chunk_id id = wanted(1);
    need_batches(THIN);
    start(3);
    virtual_sleep(&c.v, 60000);
    sim_peers_stats(c.peers, &traffic);
    check(whole(3, &id, 1));
    check_int(stats(3).failed, 0);
    check(traffic.limited_bytes <= stats(3).fetched_bytes + stats(3).fetched_bytes / 10);
}

/* A host that stops must have all buffers back without waiting for a timer. */
static void a_repair_can_be_stopped_within_a_run(void **state)
{
    (void)state;
    (void)wanted(1);
    (void)wanted(2);
    need_batches(FAST);
    for (uint64_t ms = 1; ms <= 40; ms += 3) {
        start(3);
        virtual_sleep(&c.v, ms);
        stop(3);
        virtual_sleep(&c.v, DIGEST_RUN_GAP_MS / 4);
        check_int(bufpool_in_use(c.ctx[3].repair_buffers), 0);
        virtual_sleep(&c.v, 1000);
    }
}

/* Two images that host 3 lacks. The second is a chunk longer, and otherwise the same. */
static void want_two_nights(struct chunk_id ids[2])
{
    struct upload u;
    ids[0] = wanted(1);
    saving(2);
    upload_open(&u, &c, 1, 102, 1, image_size + TEST_CHUNK, two, 2, 2);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    ids[1] = u.result.manifest;
    activate(2, &ids[1], "[1,2]", "[1,2,3]");
    sim_peers_bandwidth(c.peers, FAST / 10);
    start(3);
}

static void simultaneous_repairs_fetch_a_chunk_once(void **state)
{
    struct chunk_id ids[2];
    (void)state;
    want_two_nights(ids);
    virtual_sleep(&c.v, 10000);
    check_int(stats(3).fetched_bytes,
              (DATA_CHUNKS + 1) * TEST_CHUNK + 2 * (image_size % TEST_CHUNK));
    check_int(stats(3).failed, 0);
    check_str(replica_state(2, 3), "present");
    check(whole(3, &ids[0], 1));
}

static void a_repair_fetches_what_a_canceled_one_has_left(void **state)
{
    struct chunk_id ids[2];
    (void)state;
    want_two_nights(ids);
    while (bufpool_in_use(c.ctx[3].repair_buffers) < 8) {
        check(virtual_step(&c.v, UINT64_MAX));
    }
    command("{'op':'image.delete','id':'%s'}", image_id(2));
    virtual_sleep(&c.v, 10000);
    check_str(replica_state(1, 3), "present");
    check(whole(3, &ids[0], 1));
}

#define with_batches(test) cmocka_unit_test_setup_teardown(test, setup, teardown_batches)

TEST_MAIN(cmocka_unit_test_setup_teardown(simultaneous_repairs_fetch_a_chunk_once, setup, teardown),
          cmocka_unit_test_setup_teardown(a_repair_fetches_what_a_canceled_one_has_left, setup,
                                          teardown),
          with_batches(one_repair_hashes_in_batches),
          with_batches(repairs_that_share_the_buffers_hash_in_batches),
          with_batches(over_a_thin_link_each_chunk_is_fetched_once),
          with_batches(a_repair_can_be_stopped_within_a_run))
