/* Slow uploads beside ordinary ones: who has the memory, and that no byte is lost on the way. */
#include "cluster.h"

/* As many buffers as a host has by default. */
enum { POOL = 64, SLOW = 100, ROUND_MS = 250, ROUND_BYTES = 50 }; /* 20 seconds a chunk */

static struct cluster c;
static struct upload slow[SLOW];
static unsigned count;
static const uint64_t two[2] = {1, 2};

static int setup(void **state)
{
    (void)state;
    struct bufpool_options o = {.buffer_bytes = TEST_CHUNK, .count_max = POOL};
    cluster_init(&c, 12);
    bufpool_free(c.ctx[1].upload_buffers);
    check_ok(bufpool_new(&o, &c.ctx[1].upload_buffers));
    c.ctx[1].spill = (struct replica_spill){
        .fs = c.envs[1].fs, .dir = "/images/tmp", .pool = &c.v.pools[0].base};
    sim_peers_delay(c.peers, 1, 5);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    check_int(sim_fs_open_files(c.envs[1].fs), 0);
    cluster_end(&c);
    return 0;
}

static void slow_open(unsigned uploads, uint64_t size)
{
    count = uploads;
    for (unsigned i = 0; i < count; i++) {
        upload_open(&slow[i], &c, 1, 100 + i, i, size, two, 2, 2);
    }
}

static void slow_send(struct upload *u, size_t most)
{
    uint8_t piece[ROUND_BYTES];
    size_t n = most < u->size - u->at ? most : (size_t)(u->size - u->at);
    if (u->paused || u->failed || n == 0) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        piece[i] = image_byte(u->image, u->at + i);
    }
    u->at += n;
    u->paused = !replica_writer_write(u->w, piece, n);
}

/* Time goes on, and every slow upload with it. */
static void slow_round(void)
{
    for (unsigned i = 0; i < count; i++) {
        slow_send(&slow[i], ROUND_BYTES);
    }
    virtual_sleep(&c.v, ROUND_MS);
}

static bool slow_sending(void)
{
    for (unsigned i = 0; i < count; i++) {
        if (slow[i].at < slow[i].size && !slow[i].failed) {
            return true;
        }
    }
    return false;
}

static void slow_finish(void)
{
    while (slow_sending()) {
        slow_round();
    }
    for (unsigned i = 0; i < count; i++) {
        uint64_t good, from = loop_now_ms(&c.v.loop);
        check(!slow[i].failed);
        check_ok(upload_finish(&slow[i]));
        check(loop_now_ms(&c.v.loop) - from < 200); /* no step waits for a timer */
        check_int(slow[i].result.size, slow[i].size);
        check_ok(
            cluster_read(&c, 2, &slow[i].result.manifest, i, 0, UINT64_MAX, NULL, 0, false, &good));
        check_int(good, slow[i].size);
    }
}

/* What an ordinary upload takes, with the slow ones going on beside it. */
static uint64_t ordinary_ms(unsigned session, bool beside)
{
    struct upload u;
    uint64_t start = loop_now_ms(&c.v.loop), next = start + ROUND_MS;
    upload_open(&u, &c, 1, session, session, 600 * TEST_CHUNK, two, 2, 2);
    while (upload_step(&u, 1)) {
        for (; beside && loop_now_ms(&c.v.loop) >= next; next += ROUND_MS) {
            for (unsigned i = 0; i < count; i++) {
                slow_send(&slow[i], ROUND_BYTES);
            }
        }
    }
    check_ok(upload_finish(&u));
    return loop_now_ms(&c.v.loop) - start;
}

static void an_ordinary_upload_keeps_its_speed_beside_slow_ones(void **state)
{
    (void)state;
    uint64_t alone = ordinary_ms(1, false);
    slow_open(SLOW, 3 * TEST_CHUNK + 77);
    for (unsigned i = 0; i < 60; i++) {
        slow_round();
    }
    check(bufpool_in_use(c.ctx[1].upload_buffers) <= POOL / 4);
    uint64_t beside = ordinary_ms(2, true);
    if (alone * 10 < beside * 8) {
        print_error("alone %llu ms, beside slow ones %llu ms\n", (unsigned long long)alone,
                    (unsigned long long)beside);
    }
    check(alone * 10 >= beside * 8);
    slow_finish();
}

/* They came fast, and stop in mid-chunk. */
static void uploads_that_stop_leave_their_memory_to_others(void **state)
{
    (void)state;
    slow_open(SLOW, 3 * TEST_CHUNK);
    for (unsigned i = 0; i < count; i++) {
        for (unsigned n = 0; n < 40; n++) {
            slow_send(&slow[i], ROUND_BYTES);
        }
    }
    check_int(bufpool_in_use(c.ctx[1].upload_buffers), POOL);
    virtual_sleep(&c.v, 20000);
    check(bufpool_in_use(c.ctx[1].upload_buffers) <= POOL / 4);
    (void)ordinary_ms(1, false);
    slow_finish();
}

/* A disk that takes nothing, or gives nothing back, at any moment. */
static void a_bad_disk_costs_no_byte(void **state)
{
    (void)state;
    static const struct {
        unsigned calls;
        int code;
    } faults[] = {{SIM_FS_OPEN, TSR_ENOSPC}, {SIM_FS_WRITE, TSR_ENOSPC}, {SIM_FS_NAME, TSR_EIO}};
    for (size_t f = 0; f < array_len(faults); f++) {
        for (uint64_t after = 0; after < 40; after += 20) {
            struct replica_spill *spill = &c.ctx[1].spill;
            struct fs *own = sim_fs_new(f + 1); /* the store has another disk */
            spill->fs = own;
            (void)strcpy(spill->dir, "/");
            slow_open(50, TEST_CHUNK + 1000);
            sim_fs_fail(own, faults[f].calls, after, faults[f].code, 10);
            slow_finish();
            check(sim_fs_failed(own));
            check_int(sim_fs_open_files(own), 0);
            check_int(sim_fs_used(own), 0);
            spill->fs = c.envs[1].fs;
            sim_fs_free(own);
        }
    }
}

/* The last free space is for others: slow uploads keep buffers then. */
static void a_full_disk_is_left_alone(void **state)
{
    (void)state;
    c.envs[1].reserve_bytes = INT64_MAX / 2;
    cluster_store_again(&c, 1);
    count = 40;
    for (unsigned i = 0; i < count; i++) {
        upload_open(&slow[i], &c, 1, 100 + i, i, TEST_CHUNK + 100, two, 2, 1);
    }
    while (slow_sending()) {
        slow_round();
        check_int(sim_fs_open_files(c.envs[1].fs), 0);
    }
    slow_finish();
}

static void slow_uploads_may_end_at_any_moment(void **state)
{
    (void)state;
    for (unsigned rounds = 1; rounds < 60; rounds += 7) {
        slow_open(SLOW, 2 * TEST_CHUNK);
        for (unsigned i = 0; i < rounds; i++) {
            slow_round();
        }
        for (unsigned i = 0; i < count; i++) {
            for (uint64_t n = virtual_random(&c.v) % 4; n > 0; n--) {
                slow_send(&slow[i], ROUND_BYTES);
                virtual_ready_step(&c.v);
            }
            replica_writer_abort(slow[i].w, upload_aborted, &slow[i]);
        }
        for (unsigned i = 0; i < count; i++) {
            virtual_until(&c.v, &slow[i].done);
        }
        cluster_settle(&c);
        check_int(bufpool_in_use(c.ctx[1].upload_buffers), 0);
        check_int(sim_fs_open_files(c.envs[1].fs), 0);
    }
}

/* --- how much is taken from a source -------------------------------------------------------- */

static void *taken[POOL];
static unsigned taken_count;

static void others_take(unsigned buffers)
{
    for (taken_count = 0; taken_count < buffers; taken_count++) {
        taken[taken_count] = bufpool_get(c.ctx[1].upload_buffers);
        assert_non_null(taken[taken_count]);
    }
}

static void others_end(void)
{
    while (taken_count > 0) {
        bufpool_put(c.ctx[1].upload_buffers, taken[--taken_count]);
    }
}

static void all_ready(void)
{
    while (virtual_ready_step(&c.v)) {
    }
}

static void send_at_once(struct upload *u, unsigned bytes)
{
    for (unsigned n = 0; n < bytes; n++) {
        slow_send(u, 1);
    }
}

/* Byte by byte, until it pauses. */
static unsigned takes(struct upload *u, bool disk_works)
{
    unsigned bytes = 0;
    for (; !u->paused; bytes++) {
        slow_send(u, 1);
        if (disk_works) {
            all_ready();
        }
    }
    return bytes;
}

/* Of an upload that began so long ago, while others have all memory. */
static void a_source_without_a_buffer_fills_little_memory(void **state)
{
    (void)state;
    enum { GATHER = TEST_CHUNK / 64 };
    static const struct {
        unsigned ms;
        bool disk_works;
        unsigned bytes;
    } rows[] = {{0, true, GATHER},
                {249, true, GATHER},
                {250, true, TEST_CHUNK}, /* the first chunk waits in a file */
                {250, false, GATHER + 4 * GATHER}};
    for (unsigned i = 0; i < array_len(rows); i++) {
        slow_open(1, 3 * TEST_CHUNK + 5);
        others_take(POOL);
        virtual_sleep(&c.v, rows[i].ms);
        check_int(takes(&slow[0], rows[i].disk_works), rows[i].bytes);
        others_end();
        all_ready();
        check(!slow[0].paused);
        slow_finish();
    }
}

/* After a second, if it would take longer than two and a quarter of the memory is in use. */
static void a_chunk_that_comes_slowly_gives_its_buffer_up(void **state)
{
    (void)state;
    static const struct {
        unsigned others, bytes, ms;
        bool keeps;
    } rows[] = {{POOL / 4 - 1, TEST_CHUNK / 2 - 1, 999, true},
                {POOL / 4 - 1, TEST_CHUNK / 2 - 1, 1000, false},
                {POOL / 4 - 2, TEST_CHUNK / 2 - 1, 1000, true},
                {POOL / 4 - 1, TEST_CHUNK / 2, 1000, true},
                {POOL / 4 - 1, TEST_CHUNK / 2, 2000, false}};
    for (unsigned i = 0; i < array_len(rows); i++) {
        others_take(rows[i].others);
        slow_open(1, 3 * TEST_CHUNK + 5);
        send_at_once(&slow[0], rows[i].bytes);
        virtual_sleep(&c.v, rows[i].ms);
        all_ready();
        check_int(bufpool_in_use(c.ctx[1].upload_buffers), rows[i].others + rows[i].keeps);
        others_end();
        slow_finish();
    }
}

/* The time of one chunk does not count for the next. */
static void a_source_that_hurries_after_a_rest_is_not_slow(void **state)
{
    (void)state;
    others_take(POOL / 4);
    slow_open(1, 3 * TEST_CHUNK);
    send_at_once(&slow[0], 100);
    virtual_sleep(&c.v, 900);
    send_at_once(&slow[0], TEST_CHUNK - 100);
    virtual_sleep(&c.v, 50);
    check_int(bufpool_in_use(c.ctx[1].upload_buffers), POOL / 4);
    send_at_once(&slow[0], TEST_CHUNK / 64);
    all_ready();
    check_int(bufpool_in_use(c.ctx[1].upload_buffers), POOL / 4 + 1);
    others_end();
    slow_finish();
}

/* Nor does the time in which it had to pause. */
static void a_source_that_had_to_pause_was_not_silent(void **state)
{
    (void)state;
    c.ctx[1].spill.fs = NULL;
    others_take(POOL);
    slow_open(2, TEST_CHUNK);
    for (unsigned i = 0; i < count; i++) {
        send_at_once(&slow[i], TEST_CHUNK / 64);
        check(slow[i].paused);
    }
    virtual_sleep(&c.v, 40000);
    bufpool_put(c.ctx[1].upload_buffers, taken[--taken_count]);
    virtual_sleep(&c.v, 5000);
    check(!slow[0].paused && slow[1].paused);
    check(!slow[0].failed);
    others_end();
    slow_finish();
}

/* What the file had is lost, so the client is told to send all of it again. */
static void a_file_that_cannot_be_read_ends_its_upload(void **state)
{
    (void)state;
    struct fs *own = sim_fs_new(9);
    c.ctx[1].spill.fs = own;
    (void)strcpy(c.ctx[1].spill.dir, "/");
    slow_open(1, 3 * TEST_CHUNK);
    others_take(POOL);
    virtual_sleep(&c.v, 250);
    (void)takes(&slow[0], true);
    sim_fs_fail(own, SIM_FS_READ, 0, TSR_EIO, 1);
    others_end();
    virtual_sleep(&c.v, 10);
    check(slow[0].failed);
    check_code(slow[0].fail_status, TSR_EIO);
    check_code(upload_finish(&slow[0]), TSR_EIO);
    check(strstr(slow[0].err.msg, "cannot read the part that it had stored") != NULL);
    check_int(sim_fs_open_files(own), 0);
    check_int(sim_fs_used(own), 0);
    c.ctx[1].spill.fs = c.envs[1].fs;
    sim_fs_free(own);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

TEST_MAIN(CASE(an_ordinary_upload_keeps_its_speed_beside_slow_ones),
          CASE(uploads_that_stop_leave_their_memory_to_others), CASE(a_bad_disk_costs_no_byte),
          CASE(a_full_disk_is_left_alone), CASE(slow_uploads_may_end_at_any_moment),
          CASE(a_source_without_a_buffer_fills_little_memory),
          CASE(a_chunk_that_comes_slowly_gives_its_buffer_up),
          CASE(a_source_that_hurries_after_a_rest_is_not_slow),
          CASE(a_source_that_had_to_pause_was_not_silent),
          CASE(a_file_that_cannot_be_read_ends_its_upload))
