/* What a start trusts, and what a host does while it checks its index, with one disk and with two.
 */
#include "chunk/chunks.h"
#include "fixture.h"
#include "tessera/chunk/backlog.h"
#include "tessera/chunk/disks.h"
#include "tessera/chunk/need.h"

static const unsigned first[] = {1, 2, 3, 2}, second[] = {3, 4, 5, 6};
static const char *const paths[] = {"/data/blobs", "/disk"};
static struct virtual v;
static struct host_env e;
static struct chunk_id first_id, second_id;
static unsigned disk_count, sessions;

/* The disk pool holds the survey back, so that a test decides what happens between its slices. */
static struct work *survey, *held;

static void submit_or_hold(struct pool *pool, struct work *work)
{
    if (e.chunks == NULL || work == survey) {
        survey = held = work;
    } else {
        virtual_submit(pool, work);
    }
}

static void run_slices(unsigned count)
{
    for (; count > 0 && held != NULL; count--) {
        held = NULL;
        virtual_submit(&v.pools[0].base, survey);
        while (virtual_ready_step(&v)) {
        }
    }
    survey = held;
}

static void finish_check(void)
{
    run_slices(UINT32_MAX);
    if (chunks_checking(e.chunks)) {
        virtual_sleep(&v, 2000); /* for its second attempt */
    }
    check(!chunks_checking(e.chunks));
}

static void start(void)
{
    static const struct pool_ops holding = {.submit = submit_or_hold, .depth = virtual_depth};
    const struct disks_options d = {.fs = e.fs,
                                    .data_dir = "/data",
                                    .paths = &paths[1],
                                    .path_count = disk_count - 1,
                                    .cluster_id = "c",
                                    .host_id = e.id,
                                    .loop = &v.loop};
    struct chunks_options o = {.index = e.kv,
                               .disk_pool = &v.pools[0].base,
                               .index_pool = &v.pools[1].base,
                               .cpu_pool = &v.pools[2].base,
                               .loop = &v.loop,
                               .chunk_bytes = TEST_CHUNK,
                               .reservation_ms = e.reservation_ms};
    v.pools[0].base.ops = &holding;
    check_ok(disks_open(&d, &o.store, NULL));
    check_ok(chunks_open(&o, &e.chunks, NULL));
}

static void stop(void)
{
    e.chunks->closing = true;
    run_slices(1);
    env_close(&e);
}

static void crash(void)
{
    e.chunks->untidy = true;
    stop();
}

static void upload(const unsigned contents[4], struct chunk_id *id_out)
{
    sessions++;
    for (unsigned i = 0; i < 4; i++) {
        check_ok(env_put(&e, sessions, contents[i]));
    }
    check_ok(env_seal(&e, sessions, contents, 4, id_out));
    check_ok(env_session_end(&e, sessions));
}

static void abort_upload_of(unsigned content)
{
    check_ok(env_put(&e, ++sessions, content));
    check_ok(env_session_end(&e, sessions));
}

static int begin(unsigned disks)
{
    disk_count = disks;
    virtual_init(&v, 7);
    env_init(&e, &v, 1);
    check_ok(fs_mkdirs(e.fs, paths[0]));
    check_ok(fs_mkdirs(e.fs, paths[1]));
    start();
    check(!chunks_checking(e.chunks));
    finish_check();
    upload(first, &first_id);
    upload(second, &second_id);
    return 0;
}

static int one_disk(void **state)
{
    (void)state;
    return begin(1);
}

static int two_disks(void **state)
{
    (void)state;
    return begin(2);
}

static int end(void **state)
{
    (void)state;
    stop();
    env_end(&e);
    timer_heap_free(&v.timers);
    return 0;
}

static void remove_file(const char *folder, struct chunk_id id)
{
    char hex[65], path[160];
    unsigned removed = 0;
    hex_encode(id.bytes, sizeof(id.bytes), hex);
    for (unsigned i = 0; i < disk_count; i++) {
        (void)snprintf(path, sizeof(path), "%s/%s/%.2s/%s", paths[i], folder, hex, hex);
        removed += fs_unlink(e.fs, path) == 0;
    }
    check(removed > 0);
}

static void lose_index(void)
{
    struct kv_txn *txn;
    check_ok(kv_begin(e.kv, true, &txn));
    for (unsigned db = 0; db < DB_COUNT; db++) {
        check_ok(kv_drop(e.kv, txn, db));
    }
    check_ok(kv_commit(e.kv, txn));
}

/* Returns what the row said before. */
static uint32_t add_refs(unsigned content, int refs)
{
    struct chunk_id id = content_id(content);
    struct index ix = {.kv = e.kv};
    struct chunk_row row;
    check_ok(kv_begin(e.kv, true, &ix.txn));
    check_ok(index_chunk_get(&ix, &id, &row));
    uint32_t before = row.refs;
    row.refs += (uint32_t)refs;
    check_ok(index_chunk_put(&ix, &id, &row));
    check_ok(kv_commit(e.kv, ix.txn));
    return before;
}

static void check_refs_of_both_images(void)
{
    for (unsigned n = 1; n <= 6; n++) {
        check_int(add_refs(n, 0), n == 2 || n == 3 ? 2 : 1);
    }
}

static void check_serves(void)
{
    check_ok(env_manifest_has(&e, &first_id));
    for (unsigned n = 1; n <= 6; n++) {
        check_ok(env_get(&e, n));
    }
    check_code(env_get(&e, 99), TSR_ENOENT);
    check_int(e.chunks->lost_count, 0);
}

WAITING_CB(need)
WAITING_CB(freeze)

static int freeze(void)
{
    struct waiting w = {0};
    struct chunk_freeze req = {.loop = &v.loop, .cb = waiting_freeze, .arg = &w};
    chunk_freeze(e.chunks, &req);
    return wait_for_end(&v, &w);
}

static bool need_is_partial(void)
{
    struct waiting w = {0};
    struct chunk_need req = {.loop = &v.loop, .cb = waiting_need, .arg = &w};
    chunk_need(e.chunks, &req);
    check_ok(wait_for_end(&v, &w));
    return req.partial;
}

/* --- trust ---------------------------------------------------------------------------------- */

static void after_a_stop_all_works_before_the_disks_are_scanned(void **state)
{
    (void)state;
    stop();
    start();
    check(!chunks_checking(e.chunks));
    check_serves();
    upload(first, NULL);
    check_ok(env_manifest_drop(&e, &second_id));
    check_int(env_collect(&e), 3);
    finish_check();
    check_int(sim_fs_count(e.fs, "/data/blobs/chunks", NULL, 0) +
                  sim_fs_count(e.fs, "/disk/chunks", NULL, 0),
              3);
    check_int(e.chunks->chunk_count, 3);
}

static void a_disk_that_has_changed_is_not_trusted(void **state)
{
    (void)state;
    stop();
    remove_file("chunks", content_id(1));
    start();
    check(chunks_checking(e.chunks));
    check_code(env_manifest_has(&e, &first_id), TSR_ENOENT);
    finish_check();
    check_int(e.chunks->lost_count, 1);
}

static void a_frozen_index_is_trusted_and_takes_no_changes(void **state)
{
    (void)state;
    check_ok(freeze());
    check_code(env_put(&e, ++sessions, 9), TSR_ECANCELED);
    check_serves();
    crash();
    start();
    check(!chunks_checking(e.chunks));
}

static void neither_a_stop_nor_a_takeover_ends_a_check(void **state)
{
    (void)state;
    crash();
    start();
    stop();
    start();
    check_code(freeze(), TSR_EBUSY);
    stop();
    start();
    check(chunks_checking(e.chunks));
}

/* --- the check ------------------------------------------------------------------------------ */

static void a_checking_host_serves_and_stores_but_deletes_nothing(void **state)
{
    (void)state;
    struct chunk_orphans_list orphans = {0};
    crash();
    (void)add_refs(1, -1);
    (void)add_refs(4, 5);
    start();
    check_serves();
    upload((const unsigned[]){7, 8, 8, 8}, NULL);
    abort_upload_of(9);
    check_code(env_manifest_drop(&e, &second_id), TSR_EBUSY);
    check_int(env_collect(&e), 0);
    check_code(wait_call(&e, chunk_orphans_list, &orphans), TSR_EAGAIN);
    check(need_is_partial());
    check(chunk_backlog(e.chunks).checks_index);
    finish_check();
    check(!need_is_partial());
    check_refs_of_both_images();
    check_int(env_collect(&e), 1);
}

static void an_aborted_upload_does_not_explain_a_file_without_a_row(void **state)
{
    (void)state;
    crash();
    lose_index();
    remove_file("manifests", second_id);
    start();
    abort_upload_of(4);
    finish_check();
    check_int(env_collect(&e), 0);
    check_int(e.chunks->orphan_count, 3);
}

static void a_check_that_fails_says_so_and_tries_again(void **state)
{
    (void)state;
    crash();
    start();
    sim_fs_away(e.fs, true);
    run_slices(UINT32_MAX);
    check_code(chunks_check_progress(e.chunks).error, TSR_EIO);
    sim_fs_away(e.fs, false);
    finish_check();
    check_serves();
    check_refs_of_both_images();
}

/* Runs @story on new hosts, with its event after 0, 1, 2... slices, until the check is over by
 * then. */
static void at_each_slice(void (*harm)(void), void (*story)(void))
{
    for (unsigned slices = 0;; slices++) {
        crash();
        harm();
        start();
        run_slices(slices);
        if (!chunks_checking(e.chunks)) {
            check(slices > 3);
            return;
        }
        story();
        (void)end(NULL);
        (void)begin(disk_count);
    }
}

static void lose_second_manifest(void)
{
    remove_file("manifests", second_id);
}

static void upload_meanwhile(void)
{
    struct chunk_id third_id;
    upload((const unsigned[]){1, 3, 6, 7}, &third_id);
    upload(second, NULL);
    finish_check();
    check_ok(env_manifest_drop(&e, &third_id));
    check_refs_of_both_images();
    check_int(env_collect(&e), 1);
    check_serves();
}

static void seals_during_a_check_are_counted_once(void **state)
{
    (void)state;
    at_each_slice(lose_index, upload_meanwhile);
    at_each_slice(lose_second_manifest, upload_meanwhile);
}

static void crash_and_keep_orphans(void)
{
    crash();
    start();
    finish_check();
    check_ok(env_manifest_drop(&e, &first_id));
    check_int(env_collect(&e), 2);
    check_int(e.chunks->orphan_count, 4);
}

static void crash_and_explain_all(void)
{
    crash();
    start();
    finish_check();
    check_refs_of_both_images();
    check_int(chunk_manifest_size(e.chunks, &first_id), 4 * TEST_CHUNK);
    check_ok(env_manifest_drop(&e, &first_id));
    check_ok(env_manifest_drop(&e, &second_id));
    check_int(env_collect(&e), 6);
}

static void a_second_crash_does_not_change_the_result(void **state)
{
    (void)state;
    at_each_slice(lose_index, crash_and_explain_all);
    at_each_slice(lose_second_manifest, crash_and_keep_orphans);
}

#define WITH(setup, test) cmocka_unit_test_setup_teardown(test, setup, end)
#define BOTH(test) WITH(one_disk, test), WITH(two_disks, test)
TEST_MAIN(WITH(two_disks, after_a_stop_all_works_before_the_disks_are_scanned),
          WITH(two_disks, a_disk_that_has_changed_is_not_trusted),
          BOTH(a_frozen_index_is_trusted_and_takes_no_changes),
          BOTH(neither_a_stop_nor_a_takeover_ends_a_check),
          BOTH(a_checking_host_serves_and_stores_but_deletes_nothing),
          BOTH(an_aborted_upload_does_not_explain_a_file_without_a_row),
          WITH(one_disk, a_check_that_fails_says_so_and_tries_again),
          BOTH(seals_during_a_check_are_counted_once),
          BOTH(a_second_crash_does_not_change_the_result))
