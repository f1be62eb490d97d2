/* One call of the disk, of the index or of malloc fails, whichever it is: whoever asked is told,
 * asks again, and in the end everything is as if nothing had failed. So no error is lost on its
 * way, and no step is left out or done twice. */
#include "fixture.h"
#include "heap.h"
#include "tessera/base/log.h"

const char *__asan_default_options(void);
const char *__asan_default_options(void)
{
    return "detect_leaks=0"; /* a process that ends forgets what it had in memory */
}

enum { TRIES = 4 };

static struct virtual v;
static struct host_env e;
static struct chunk_id first, second;

static void quiet(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    (void)level;
    (void)line;
}

/* From now on; 0: none. Whether an earlier order has hit. */
static bool fail_index(unsigned after)
{
    e.kv->ops = e.kv_real; /* those of the fixture keep it open */
    bool hit = kv_mem_failed(e.kv);
    (void)kv_mem_fail_after(e.kv, after);
    e.kv->ops = &e.kv_ops;
    return hit;
}

static void open_again(void)
{
    struct err err = {0};
    for (unsigned n = 0; e.chunks == NULL; n++) {
        check(n < TRIES);
        (void)env_try_open(&e, &err);
    }
    env_await_check(&e);
    if (chunks_checking(e.chunks)) {
        virtual_sleep(&v, 2000); /* until its second attempt */
    }
    check(!chunks_checking(e.chunks));
}

/* An upload: chunks, then the seal; what a seal lacks is sent again. */
static void upload(unsigned session, const unsigned *contents, uint32_t count, struct chunk_id *id)
{
    int rv = TSR_EAGAIN;
    for (unsigned n = 0; rv != 0; n++) {
        check(n < TRIES);
        rv = 0;
        for (uint32_t i = 0; rv == 0 && i < count; i++) {
            rv = env_put(&e, session, contents[i]);
        }
        rv = rv == 0 ? env_seal(&e, session, contents, count, id) : rv;
    }
}

static void until_done(int (*step)(void))
{
    unsigned n = 0;
    while (step() != 0) {
        check(++n < TRIES);
    }
}

static int read_all(void)
{
    int rv = 0;
    for (unsigned n = 1; rv == 0 && n <= 4; n++) {
        rv = env_get(&e, n);
    }
    return rv;
}

static int end_first(void)
{
    return env_session_end(&e, 1);
}

static int end_second(void)
{
    return env_session_end(&e, 2);
}

static int drop_first(void)
{
    struct chunk_manifest_drop req = {0};
    int rv = env_manifest_mark(&e, &first);
    if (rv == 0) {
        req.id = first;
        req.if_marked = true;
        rv = wait_call(&e, chunk_manifest_drop, &req);
    }
    return rv == TSR_ENOENT ? 0 : rv; /* gone already, says the one before */
}

static int add_pin(void)
{
    struct chunk_pin pin = {.name = "pinned", .manifest = second, .asked_us = 5};
    struct chunk_pin_change req = {.pins = &pin, .pin_count = 1};
    return wait_call(&e, chunk_pin_add, &req);
}

static int collect(void)
{
    struct chunk_collect req = {0};
    return wait_call(&e, chunk_collect, &req);
}

/* Two uploads that share a chunk; one of them is dropped. */
static void live(void)
{
    static const unsigned one[] = {1, 2, 3}, two[] = {3, 4, 3};
    open_again();
    upload(1, one, 3, &first);
    upload(2, two, 3, &second);
    until_done(read_all);
    until_done(end_first);
    until_done(end_second);
    until_done(add_pin);
    until_done(drop_first);
    until_done(collect);
    env_close(&e);
    open_again();
    until_done(drop_first); /* the start undoes a drop that has not moved its file */
    until_done(collect);
}

static void check_outcome(void)
{
    struct chunks_stats stats;
    sim_fs_fail(e.fs, 0, 0, 0, 0);
    (void)fail_index(0);
    env_close(&e); /* what could not be noted is counted anew */
    open_again();
    check_int(env_collect(&e), 0);
    check_code(env_manifest_has(&e, &first), TSR_ENOENT);
    check_ok(env_manifest_has(&e, &second));
    for (unsigned n = 1; n <= 4; n++) {
        check_int(env_has_file(&e, n), n >= 3);
        check_ok(env_get(&e, n)); /* the others are in the trash */
    }
    chunks_stats(e.chunks, &stats);
    check_int(stats.chunk_count, 2);
    check_int(stats.manifest_count, 1);
    check_int(stats.reserved_count, 0);
    check_int(stats.lost_count, 0);
    check_int(stats.deleting_count, 0);
    check(chunk_pin_exists(e.chunks, "pinned") && !chunk_pin_exists(e.chunks, "other"));
}

static void a_call_of_the_index_that_fails_is_told_and_made_again(void **state)
{
    (void)state;
    bool hit = true;
    for (unsigned after = 1; hit; after += test_stride()) {
        virtual_init(&v, after);
        v.fast = after % 2 == 0;
        env_init(&e, &v, 1);
        (void)fail_index(after);
        live();
        hit = fail_index(0);
        check_outcome();
        env_end(&e);
        check(after < 5000 && (hit || after > 100));
    }
}

static void a_call_of_the_disk_that_fails_is_told_and_made_again(void **state)
{
    (void)state;
    bool hit = true;
    for (unsigned after = 0; hit;
         after += 5 * test_stride()) { /* most look into one of 256 directories */
        virtual_init(&v, after + 1);
        v.fast = after % 2 == 0;
        env_init(&e, &v, 1);
        sim_fs_fail(e.fs, SIM_FS_ANY, after, TSR_EIO, 1);
        live();
        hit = sim_fs_failed(e.fs);
        check_outcome();
        env_end(&e);
        check(after < 5000 && (hit || after > 50));
    }
}

/* --- memory: the works of pools run out of it, but not the simulated disk and index ------------
 */

static void work_may_fail(bool begins)
{
    heap_pause(!begins);
}

static int spared_begin(struct kv *kv, bool write, struct kv_txn **txn)
{
    heap_pause(true);
    int rv = e.kv_real->begin(kv, write, txn);
    heap_pause(false);
    return rv;
}

static int spared_put(struct kv *kv, struct kv_txn *txn, unsigned db, struct kv_val key,
                      struct kv_val value)
{
    heap_pause(true);
    int rv = e.kv_real->put(kv, txn, db, key, value);
    heap_pause(false);
    return rv;
}

static int spared_del(struct kv *kv, struct kv_txn *txn, unsigned db, struct kv_val key)
{
    heap_pause(true);
    int rv = e.kv_real->del(kv, txn, db, key);
    heap_pause(false);
    return rv;
}

static void an_allocation_that_fails_is_told_and_made_again(void **state)
{
    (void)state;
    if (!heap_can_fail()) {
        skip();
    }
    bool hit = true;
    uint64_t after = 0;
    for (; hit; after++) {
        virtual_init(&v, after + 1);
        v.around = work_may_fail;
        env_init(&e, &v, 1);
        e.kv_ops.begin = spared_begin;
        e.kv_ops.put = spared_put;
        e.kv_ops.del = spared_del;
        heap_pause(true);
        open_again();
        heap_fail(after, false);
        live();
        hit = heap_ok();
        check_outcome();
        env_end(&e);
        heap_pause(false);
    }
    print_message("%u allocations failed\n", (unsigned)after - 1);
    check(after > 20);
}

/* The process ends without a word, and the index is compared with the files. */
static void a_check_that_fails_is_made_again(void **state)
{
    (void)state;
    /* A manifest that the disk cannot read is taken to be lost. One that there is no memory for is
     * not. */
    static const struct {
        unsigned calls;
        int code;
    } disks[] = {{0, 0},
                 {SIM_FS_ANY & ~(SIM_FS_OPEN | SIM_FS_READ), TSR_EIO},
                 {SIM_FS_OPEN | SIM_FS_READ, TSR_ENOMEM}};
    for (unsigned disk = 0; disk < array_len(disks); disk++) {
        bool hit = true;
        /* The later calls are the same for each of 256 shards. */
        for (unsigned after = disk == 2 ? 0 : 1; hit; after += disk == 1 || after > 100 ? 37 : 1) {
            virtual_init(&v, after);
            env_init(&e, &v, 1);
            live();
            virtual_forget(&v);
            sim_fs_crash(e.fs, after, SIM_FS_KILL);
            e.chunks = NULL;
            if (disk != 0) {
                sim_fs_fail(e.fs, disks[disk].calls, after, disks[disk].code, 1);
            } else {
                (void)fail_index(after);
            }
            open_again();
            hit = disk != 0 ? sim_fs_failed(e.fs) : fail_index(0);
            sim_fs_fail(e.fs, 0, 0, 0, 0);
            /* Now, and not only after the next check. */
            check_ok(env_manifest_has(&e, &second));
            check_outcome();
            env_end(&e);
            check(after < 5000 && (hit || after > (disk == 2 ? 2 : 10)));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_call_of_the_index_that_fails_is_told_and_made_again),
        cmocka_unit_test(a_call_of_the_disk_that_fails_is_told_and_made_again),
        cmocka_unit_test(an_allocation_that_fails_is_told_and_made_again),
        cmocka_unit_test(a_check_that_fails_is_made_again),
    };
    heap_spare_libraries();
    log_set_sink(quiet, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
