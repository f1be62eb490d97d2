/* The chunk service on a disk in trouble: sectors that cannot be read, rot that nobody has met,
 * commits and syncs of the index that fail. */
#include "one_host.h"

static int commit_fails, sync_fails; /* so many times */

static int lose_commit(struct kv *kv, struct kv_txn *txn)
{
    if (commit_fails == 0) {
        return e.kv_real->commit(kv, txn);
    }
    commit_fails--;
    e.kv_real->abort(kv, txn);
    return TSR_ENOSPC;
}

static int lose_sync(struct kv *kv)
{
    if (sync_fails == 0) {
        return e.kv_real->sync(kv);
    }
    sync_fails--;
    return TSR_EIO;
}

static int setup(void **state)
{
    (void)state;
    virtual_init(&v, 7);
    env_init(&e, &v, 1);
    e.kv_ops.commit = lose_commit;
    e.kv_ops.sync = lose_sync;
    commit_fails = sync_fails = 0;
    env_open(&e);
    return 0;
}

static void manifest_path(const struct chunk_id *id, char path[128])
{
    char hex[65];
    hex_encode(id->bytes, 32, hex);
    snprintf(path, 128, "/images/manifests/%.2s/%s", hex, hex);
}

/* The next start makes it anew from the files. */
static void lose_index(void)
{
    env_close(&e);
    e.kv->ops = e.kv_real;
    kv_close(e.kv);
    check_ok(kv_mem_open(chunk_index_database_count, &e.kv));
    e.kv->ops = &e.kv_ops;
}

static void restart(void)
{
    env_close(&e);
    env_open(&e);
}

static void good_bytes_replace_what_can_not_be_read(void **state)
{
    (void)state;
    char path[128];
    for (unsigned n = 1; n <= 2; n++) {
        check_ok(env_put(&e, 1, n));
    }
    check_ok(env_seal(&e, 1, (unsigned[]){1, 2}, 2, NULL));
    check_ok(env_session_end(&e, 1));
    chunk_path(1, path);
    check(sim_fs_bad_sector(e.fs, path));
    chunk_path(2, path);
    check(sim_fs_flip(e.fs, path, 77, 4));
    restart(); /* nothing counts as verified any more */
    for (unsigned n = 1; n <= 2; n++) {
        check_ok(env_put(&e, 2, n));
    }
    check_ok(env_seal(&e, 2, (unsigned[]){1, 2}, 2, NULL));
    check_ok(env_get(&e, 1));
    check_ok(env_get(&e, 2));
    check_int(stats().bad_count, 2);
    check_int(stats().lost_count, 0);
}

static void a_manifest_that_can_not_be_read_keeps_nobody_from_starting(void **state)
{
    (void)state;
    struct chunk_id id;
    char path[128];
    for (unsigned n = 1; n <= 2; n++) {
        check_ok(env_put(&e, n, n));
        check_ok(env_seal(&e, n, (unsigned[]){n}, 1, &id));
    }
    manifest_path(&id, path);
    check(sim_fs_bad_sector(e.fs, path));
    lose_index();
    env_open(&e);
    check_int(stats().manifest_count, 1);
    check_int(stats().bad_count, 1);
    check_ok(env_seal(&e, 3, (unsigned[]){2}, 1, &id)); /* a peer sent it again */
    check_ok(env_get(&e, 2));
}

static void a_disk_that_can_not_be_read_at_all_is_left_alone(void **state)
{
    (void)state;
    struct chunk_id ids[12];
    char path[128];
    for (unsigned n = 0; n < 12; n++) {
        check_ok(env_put(&e, n, n));
        check_ok(env_seal(&e, n, (unsigned[]){n}, 1, &ids[n]));
        manifest_path(&ids[n], path);
        check(sim_fs_bad_sector(e.fs, path));
    }
    lose_index();
    env_open(&e);
    check(chunks_checking(e.chunks));
    check_code(chunks_check_progress(e.chunks).error, TSR_EIO);
    check_int(stats().bad_count, 0);
    check(sim_fs_has(e.fs, path)); /* nothing was moved */
}

static void an_image_whose_manifest_can_not_be_read_is_dropped(void **state)
{
    (void)state;
    struct chunk_id id;
    char path[128];
    check_ok(env_put(&e, 1, 1));
    check_ok(env_seal(&e, 1, (unsigned[]){1}, 1, &id));
    check_ok(env_session_end(&e, 1));
    manifest_path(&id, path);
    check(sim_fs_bad_sector(e.fs, path));
    check_ok(env_manifest_drop(&e, &id));
    restart();
    check_int(env_collect(&e), 1);
}

static void an_image_stays_whole_when_the_disk_refuses_to_drop_it(void **state)
{
    (void)state;
    struct chunk_id id;
    check_ok(env_put(&e, 1, 1));
    check_ok(env_seal(&e, 1, (unsigned[]){1}, 1, &id));
    check_ok(env_session_end(&e, 1));
    for (unsigned i = 0; i < 2; i++) {
        sim_fs_fail(e.fs, SIM_FS_NAME, 0, TSR_EIO, 1);
        check_code(env_manifest_drop(&e, &id), TSR_EIO);
        check(sim_fs_failed(e.fs));
        check_ok(env_manifest_has(&e, &id));
        check_int(env_collect(&e), 0);
        check_ok(env_get(&e, 1));
        restart();
        check_ok(env_manifest_has(&e, &id));
    }
    check_ok(env_manifest_drop(&e, &id));
    check_code(env_manifest_has(&e, &id), TSR_ENOENT);
    check_int(env_collect(&e), 1);
}

static void a_session_whose_end_was_not_committed_ends_later(void **state)
{
    (void)state;
    check_ok(env_put(&e, 1, 1));
    check_ok(env_put(&e, 2, 2));
    commit_fails = 1;
    check_code(env_session_end(&e, 1), TSR_ENOSPC);
    virtual_sleep(&v, 2 * e.reservation_ms); /* the other one expires */
    commit_fails = 2;
    for (int i = 0; i < 4; i++) {
        struct chunk_collect req = {0};
        (void)wait_call(&e, chunk_collect, &req);
    }
    check(!env_has_file(&e, 1));
    check(!env_has_file(&e, 2));
    check_int(stats().reserved_count, 0);
}

/* The last step of a drop shares its transaction with a pin, which wants to be durable. */
static void what_was_committed_is_not_done_again(void **state)
{
    (void)state;
    struct chunk_id a;
    check_ok(env_put(&e, 1, 1));
    check_ok(env_seal(&e, 1, (unsigned[]){1}, 1, &a));
    check_ok(env_put(&e, 2, 1));
    check_ok(env_put(&e, 2, 2));
    check_ok(env_seal(&e, 2, (unsigned[]){1, 2}, 2, NULL));
    check_ok(env_session_end(&e, 1));
    check_ok(env_session_end(&e, 2));
    struct waiting drop = {0};
    struct chunk_manifest_drop drop_req = {0};
    struct waiting pin = {0};
    struct chunk_pin_change pin_req = {0};
    struct chunk_pin p = {.name = "x"};
    drop_req.id = a;
    pin_req.pins = &p;
    pin_req.pin_count = 1;
    start_call(&e, chunk_manifest_drop, &drop_req, &drop);
    virtual_run_work(&v.pools[1]); /* marked */
    virtual_run_work(&v.pools[0]); /* and unlinked */
    start_call(&e, chunk_pin_add, &pin_req, &pin);
    sync_fails = 1;
    virtual_until(&v, &drop.done);
    virtual_until(&v, &pin.done);
    check_code(pin.status, TSR_EIO);
    check_int(env_collect(&e), 0);
    check_ok(env_get(&e, 1)); /* the other image has it, too */
}

static void files_that_can_not_be_removed_keep_no_others(void **state)
{
    (void)state;
    for (unsigned n = 0; n < 70; n++) {
        check_ok(env_put(&e, 1, n));
    }
    check_ok(env_session_end(&e, 1));
    for (int i = 0; i < 2; i++) {
        sim_fs_fail(e.fs, SIM_FS_NAME, 0, TSR_EIO, 64);
        check_int(env_collect(&e), i == 0 ? 6 : 0);
    }
    check_int(env_collect(&e), 64);
    check_int(stats().chunk_count, 0);
}

/* Put back by a person, or by a repair that a slow reader did not see. */
static void a_lost_chunk_that_is_there_again_is_found_by_a_seal(void **state)
{
    (void)state;
    char path[128];
    check_ok(env_put(&e, 1, 1));
    check_ok(env_seal(&e, 1, (unsigned[]){1}, 1, NULL));
    check_ok(env_session_end(&e, 1));
    chunk_path(1, path);
    check_ok(fs_rename(e.fs, path, "/images/quarantine/x"));
    check_code(env_get(&e, 1), TSR_ENOENT);
    check_int(stats().lost_count, 1);
    check_code(env_seal(&e, 2, (unsigned[]){1}, 1, NULL), TSR_ENOENT);
    check_int(stats().lost_count, 1);
    check_ok(fs_rename(e.fs, "/images/quarantine/x", path));
    check_ok(env_seal(&e, 3, (unsigned[]){1}, 1, NULL));
    check_int(stats().lost_count, 0);
}

/* Another image with the same data is stored; only reading the manifest would have shown it. */
static void a_seal_replaces_a_damaged_manifest(void **state)
{
    (void)state;
    struct chunk_id id;
    char path[128];
    for (int sector = 0; sector < 2; sector++) {
        check_ok(env_put(&e, 1, 1));
        check_ok(env_seal(&e, 1, (unsigned[]){1}, 1, &id));
        manifest_path(&id, path);
        check(sector != 0 ? sim_fs_bad_sector(e.fs, path) : sim_fs_flip(e.fs, path, 40, 1));
        check_ok(env_put(&e, 2, 1));
        check_ok(env_seal(&e, 2, (unsigned[]){1}, 1, NULL));
        struct chunk_manifest_get req = {.id = id};
        check_ok(wait_call(&e, chunk_manifest_get, &req));
        check_int(req.manifest.count, 1);
        manifest_free(&req.manifest);
    }
    check_int(stats().manifest_count, 1);
}

#define WITH(f) cmocka_unit_test_setup_teardown(f, setup, host_end)
TEST_MAIN(WITH(good_bytes_replace_what_can_not_be_read),
          WITH(a_manifest_that_can_not_be_read_keeps_nobody_from_starting),
          WITH(a_disk_that_can_not_be_read_at_all_is_left_alone),
          WITH(an_image_whose_manifest_can_not_be_read_is_dropped),
          WITH(an_image_stays_whole_when_the_disk_refuses_to_drop_it),
          WITH(a_session_whose_end_was_not_committed_ends_later),
          WITH(what_was_committed_is_not_done_again),
          WITH(files_that_can_not_be_removed_keep_no_others),
          WITH(a_lost_chunk_that_is_there_again_is_found_by_a_seal),
          WITH(a_seal_replaces_a_damaged_manifest))
