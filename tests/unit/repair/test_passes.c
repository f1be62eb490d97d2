/* When the replicator looks at everything it has: at once, every ten minutes, after trouble, and
 * never for more than a twentieth of its time. */
#include "meta/internal.h"
#include "repair/private.h"
#include "replicators.h"

static const struct kv_ops *real;
static struct kv_ops slow;
static uint64_t slice_ms; /* what each slice of a pass takes */

static int begin_slowly(struct kv *kv, bool write, struct kv_txn **txn_out)
{
    const struct replicator *r = replicators[3];
    if (r != NULL && !write && (r->pass == PASS_WALK || r->pass == PASS_DROP)) {
        c.v.now_ns += slice_ms * 1000000;
    }
    return real->begin(kv, write, txn_out);
}

/* When the last one began. */
static uint64_t pass_ms(void)
{
    return replicators[3]->next_full_ms - FULL_EVERY_MS;
}

/* The next one begins within @ms; after how long. */
static uint64_t next_pass(uint64_t ms)
{
    uint64_t last = pass_ms(), from = loop_now_ms(&c.v.loop);
    while (pass_ms() == last) {
        check(loop_now_ms(&c.v.loop) <= from + ms);
        virtual_sleep(&c.v, 100);
    }
    return pass_ms() - from;
}

static struct chunk_id store_image(unsigned n)
{
    saving(n);
    struct chunk_id id = cluster_store(&c, 1, n, image_size, three, 3);
    activate(n, &id, "[1,2,3]", "[1,2,3]");
    return id;
}

/* The first chunk of image 1 goes, and a reader finds that out. */
static void lose_chunk(void)
{
    char hex[65], path[128];
    uint8_t data[TEST_CHUNK];
    struct chunk_get req = {0};
    for (unsigned i = 0; i < TEST_CHUNK; i++) {
        data[i] = image_byte(1, i);
    }
    digest_of(DIGEST_SHA256, data, TEST_CHUNK, req.id.bytes);
    hex_encode(req.id.bytes, 32, hex);
    snprintf(path, sizeof path, "/images/chunks/%.2s/%s", hex, hex);
    check_ok(fs_unlink(c.envs[3].fs, path));
    req.buffer = data;
    check_code(wait_call(&c.envs[3], chunk_get, &req), TSR_ENOENT);
}

static void everything_is_checked_every_ten_minutes(void **state)
{
    (void)state;
    store_image(1);
    start(3);
    virtual_sleep(&c.v, 1000);
    check(loop_now_ms(&c.v.loop) - pass_ms() <= 1000); /* and at the start */
    for (unsigned i = 0; i < 3; i++) {
        uint64_t last = pass_ms();
        (void)next_pass(FULL_EVERY_MS + TICK_MS);
        check(pass_ms() - last >= FULL_EVERY_MS);
    }
}

static void a_lost_chunk_is_looked_for_soon_and_once(void **state)
{
    (void)state;
    struct chunk_id id = store_image(1);
    start(3);
    virtual_sleep(&c.v, LOST_EVERY_MS);
    lose_chunk();
    check(next_pass(2 * TICK_MS) <= TICK_MS);
    virtual_sleep(&c.v, 5000);
    check(whole(3, &id, 1));
    sim_peers_down(c.peers, 1, true);
    sim_peers_down(c.peers, 2, true);
    lose_chunk();
    (void)next_pass(2 * TICK_MS);
    check(next_pass(FULL_EVERY_MS + TICK_MS) >= FULL_EVERY_MS - TICK_MS); /* nobody has it now */
}

/* Each time the chunk has been repaired when it gets lost again. */
static void while_chunks_keep_getting_lost_they_are_looked_for_ever_more_rarely(void **state)
{
    static const unsigned waits[] = {1, 2, 4, 8, 16, 30, 30, 30};
    (void)state;
    store_image(1);
    start(3);
    for (unsigned round = 0; round < 2; round++) {
        virtual_sleep(&c.v, 2 * LOST_EVERY_MS + TICK_MS); /* a quiet while */
        lose_chunk();
        check(next_pass(2 * TICK_MS) <= TICK_MS);
        for (unsigned i = 0; i < array_len(waits); i++) {
            uint64_t last = pass_ms();
            virtual_sleep(&c.v, 200);
            lose_chunk();
            (void)next_pass(LOST_EVERY_MS + 2 * TICK_MS);
            check(pass_ms() - last >= waits[i] * 1000);
            check(pass_ms() - last <= waits[i] * 1000 + TICK_MS);
        }
    }
}

static void a_pass_takes_a_twentieth_of_the_time(void **state)
{
    (void)state;
    store_image(1);
    real = fake.meta->kv->ops;
    slow = *real;
    slow.begin = begin_slowly;
    fake.meta->kv->ops = &slow;
    for (slice_ms = 1000; slice_ms <= 5000; slice_ms += 4000) {
        start(3);
        virtual_sleep(&c.v, 2 * slice_ms + 500); /* it walks the images, and then those here */
        check_int(replicators[3]->pass, PASS_NONE);
        uint64_t ended = pass_ms() + 2 * slice_ms, rest = 38 * slice_ms + PASS_GAP_MS;
        virtual_sleep(&c.v, LOST_EVERY_MS);
        lose_chunk();
        (void)next_pass(rest);
        check(pass_ms() >= ended + rest);
        check(pass_ms() <= ended + rest + TICK_MS);
        /* The repair ends, because its own reads would count as slices of the next round. */
        virtual_sleep(&c.v, LOST_EVERY_MS);
        stop(3);
    }
    fake.meta->kv->ops = real;
}

static void while_the_disk_is_away_nothing_is_checked_or_fetched(void **state)
{
    (void)state;
    start(3);
    virtual_sleep(&c.v, 1000);
    uint64_t last = pass_ms();
    sim_fs_away(c.envs[3].fs, true);
    virtual_sleep(&c.v, 5000);
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, two, 2);
    activate(1, &id, "[1,2]", "[1,2,3]");
    virtual_sleep(&c.v, 2 * FULL_EVERY_MS);
    check_int(pass_ms(), last);
    check_int(stats(3).failed, 0);
    sim_fs_away(c.envs[3].fs, false);
    check(next_pass(5000) <= 5000);
    virtual_sleep(&c.v, 2000);
    check(whole(3, &id, 1));
    check(next_pass(FULL_EVERY_MS + TICK_MS) >= FULL_EVERY_MS - 3000); /* one is enough */
}

/* The store changes as a whole while a pass begins: that pass is enough for now. */
static void two_passes_never_run_at_once(void **state)
{
    (void)state;
    const struct manifest_list all = {.all = true};
    store_image(1);
    for (unsigned round = 0; round < 20; round++) {
        start(3);
        while (replicators[3]->next_full_ms == 0) {
            check(virtual_step(&c.v, UINT64_MAX));
        }
        uint64_t began = pass_ms();
        c.v.now_ns += 1000000;
        meta_watch_notify(fake.meta, META_DATA, &all);
        virtual_sleep(&c.v, PASS_GAP_MS - 100);
        check_int(pass_ms(), began);
        virtual_sleep(&c.v, 3 * TICK_MS);
        check(pass_ms() > began); /* but what changed is looked at */
        stop(3);
    }
}

static void the_last_image_of_a_long_pass_may_be_repaired_first(void **state)
{
    (void)state;
    enum { IMAGES = 2 * WALK_SLICE + 40 };
    static struct chunk_id ids[IMAGES + 1];
    uint64_t earlier = 0;
    for (unsigned n = 1; n <= IMAGES; n++) {
        saving(n);
        for (unsigned host = 1; host <= 2; host++) {
            check_ok(env_put(&c.envs[host], n, n));
            check_ok(env_seal(&c.envs[host], n, &n, 1, &ids[n]));
        }
        activate(n, &ids[n], n < IMAGES ? "[1,2]" : "[1]", "[1,2,3]");
    }
    start(3);
    for (unsigned n = 0; n < 200000 && stats(3).present < IMAGES; n++) {
        virtual_step(&c.v, UINT64_MAX);
        earlier = chunk_manifest_here(c.envs[3].chunks, &ids[IMAGES]) ? earlier : stats(3).present;
    }
    assert_in_range(earlier, 0, 2 * RUNNING_MAX);
    for (unsigned n = 1; n <= IMAGES; n++) {
        check_ok(env_manifest_has(&c.envs[3], &ids[n]));
    }
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(CASE(everything_is_checked_every_ten_minutes),
          CASE(a_lost_chunk_is_looked_for_soon_and_once),
          CASE(while_chunks_keep_getting_lost_they_are_looked_for_ever_more_rarely),
          CASE(two_passes_never_run_at_once),
          CASE(the_last_image_of_a_long_pass_may_be_repaired_first),
          CASE(a_pass_takes_a_twentieth_of_the_time),
          CASE(while_the_disk_is_away_nothing_is_checked_or_fetched))
