/* Several disks, each a simulated file system of its own. */
#include <errno.h>

#include "fixture.h"
#include "tessera/chunk/disks.h"

enum { COUNT = 3, CHUNKS = 24, REFETCH_MS = 60000 };

static const char *const paths[COUNT] = {"/data/blobs", "/d1", "/d2"};
static struct virtual v;
static struct host_env e;
static struct fs *disks[COUNT];
static struct chunk_disk_change last;
static struct chunk_id image;
static struct chunk_store *store;

static struct fs *fs_of(void *arg, const char *path)
{
    (void)arg;
    return disks[path[2] == '1' ? 1 : path[2] == '2' ? 2 : 0];
}

static void settle(void)
{
    virtual_sleep(&v, 5000);
}

static void start(void)
{
    const struct disks_options d = {.fs = e.fs,
                                    .data_dir = "/data",
                                    .fs_of = fs_of,
                                    .cluster_id = "c",
                                    .host_id = e.id,
                                    .loop = &v.loop,
                                    .refetch_ms = REFETCH_MS};
    struct chunks_options o = {.index = e.kv,
                               .disk_pool = &v.pools[0].base,
                               .index_pool = &v.pools[1].base,
                               .cpu_pool = &v.pools[2].base,
                               .loop = &v.loop,
                               .chunk_bytes = TEST_CHUNK,
                               .reservation_ms = e.reservation_ms};
    check_ok(disks_open(&d, &o.store, NULL));
    store = o.store;
    check_ok(chunks_open(&o, &e.chunks, NULL));
    while (virtual_ready_step(&v)) { /* the first survey */
    }
}

static void power_cut(void)
{
    env_close(&e);
    sim_fs_crash(e.fs, virtual_random(&v), SIM_FS_RANDOM);
    for (unsigned i = 0; i < COUNT; i++) {
        sim_fs_crash(disks[i], virtual_random(&v), SIM_FS_RANDOM);
    }
    start();
}

WAITING_CB(disk_change)

static int change(enum disk_action action, const char *path)
{
    struct waiting w = {0};
    last = (struct chunk_disk_change){.loop = &v.loop,
                                      .cb = waiting_disk_change,
                                      .arg = &w,
                                      .action = action,
                                      .path = path,
                                      .owner = last.owner};
    chunk_disk_change(e.chunks, &last);
    return wait_for_end(&v, &w);
}

static struct disk_info info(unsigned n)
{
    static struct disk_info all[DISKS_MAX];
    check(n < chunks_disks(e.chunks, all));
    return all[n];
}

static void store_image(unsigned session)
{
    unsigned contents[CHUNKS];
    for (unsigned i = 0; i < CHUNKS; i++) {
        contents[i] = i + 1;
        check_ok(env_put(&e, session, i + 1));
    }
    check_ok(env_seal(&e, session, contents, CHUNKS, &image));
    check_ok(env_session_end(&e, session));
}

/* Each chunk is on exactly one disk, and the replica counts. */
static void check_whole(void)
{
    for (unsigned n = 1; n <= CHUNKS; n++) {
        char name[128], path[256];
        unsigned copies = 0;
        chunk_path(n, name);
        for (unsigned i = 0; i < COUNT; i++) {
            (void)snprintf(path, sizeof(path), "%s%s", paths[i], name + strlen("/images"));
            copies += sim_fs_has(disks[i], path);
        }
        check_int(copies, 1);
        check_ok(env_get(&e, n));
    }
    check_ok(env_manifest_has(&e, &image));
}

static void make_dir(struct fs *fs, const char *path)
{
    check_ok(fs_mkdirs(fs, path));
    check_ok(fs_sync_dir(fs, "/"));
}

static int setup_one(void **state)
{
    (void)state;
    virtual_init(&v, 7);
    env_init(&e, &v, 1);
    make_dir(e.fs, "/data");
    for (unsigned i = 0; i < COUNT; i++) {
        disks[i] = sim_fs_new(i + 2);
        make_dir(disks[i], paths[i]);
    }
    start();
    check(!sim_fs_has(e.fs, "/data/disks.json"));
    check_ok(env_put(&e, 1, 1)); /* while there is one disk */
    return 0;
}

static int setup(void **state)
{
    (void)setup_one(state);
    check_ok(change(DISK_ADD, "/d1"));
    check_ok(change(DISK_ADD, "/d2//"));
    store_image(1);
    settle();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    env_end(&e);
    timer_heap_free(&v.timers);
    for (unsigned i = 0; i < COUNT; i++) {
        check_int(sim_fs_open_files(disks[i]), 0);
        sim_fs_free(disks[i]);
    }
    return 0;
}

static void a_missing_disk_costs_its_own_chunks_until_it_returns(void **state)
{
    (void)state;
    for (unsigned i = 0; i < COUNT; i++) {
        struct chunks_stats stats;
        uint64_t own = info(i).chunks;
        sim_fs_away(disks[i], true);
        if (i == 0) {
            env_close(&e);
            start();
        }
        settle();
        chunks_stats(e.chunks, &stats);
        check(own > 0 && stats.lost_count == own && stats.disk == CHUNK_DISK_FINE);
        check_int(info(i).state, DISK_MISSING);
        check_code(env_manifest_has(&e, &image), TSR_ENOENT);
        check(chunks_await_disk(e.chunks));
        virtual_sleep(&v, REFETCH_MS);
        check(!chunks_await_disk(e.chunks) && chunks_partly_hidden(e.chunks));
        sim_fs_away(disks[i], false);
        settle();
        check_whole();
    }
}

static void a_disk_that_takes_no_writes_is_read_and_copied(void **state)
{
    (void)state;
    sim_fs_fail(disks[1], SIM_FS_WRITE, 0, TSR_EIO, SIM_FS_FOREVER);
    for (unsigned n = 1; n <= CHUNKS; n++) {
        check_ok(env_put(&e, 2, 100 + n));
        check_ok(env_get(&e, n));
    }
    check(info(1).state == DISK_FAILING && info(1).errors > 0);
    check_code(env_manifest_has(&e, &image), TSR_ENOENT);
    check_ok(change(DISK_REFETCH, "/d1"));
    settle();
    check_ok(env_manifest_has(&e, &image));
}

static void chunks_avoid_full_disks_and_blobs_if_volumes_are_wanted(void **state)
{
    (void)state;
    check_ok(change(DISK_VOLUMES_WANTED, NULL));
    power_cut();
    uint64_t before = info(2).chunks;
    sim_fs_limit(disks[1], (int64_t)sim_fs_used(disks[1]));
    for (unsigned n = 0; n < CHUNKS; n++) {
        check_ok(env_put(&e, 2, 100 + n));
    }
    check_int(info(2).chunks, before + CHUNKS);
    sim_fs_away(disks[2], true);
    settle();
    check_int(info(1).state, DISK_OK);
    check_code(env_put(&e, 2, 200), TSR_ENOSPC);
}

static void wrong_directories_are_refused(void **state)
{
    (void)state;
    static const char *const cases[][2] = {{"d3", "absolute"},    {"/d1/tmp", "inside"},
                                           {"/data", "inside"},   {"/none", "no such"},
                                           {"/var", "not empty"}, {"/d1b", "same disk"}};
    char *text;
    size_t size;
    make_dir(disks[0], "/var/tmp");
    make_dir(disks[1], "/d1b");
    check_ok(fs_read_file(disks[1], "/d1/identity", 512, &text, &size));
    check_ok(fs_write_file(disks[1], "/d1b/identity", text, size));
    free(text);
    for (size_t i = 0; i < array_len(cases); i++) {
        check_code(change(DISK_ADD, cases[i][0]), TSR_EINVAL);
        check(strstr(last.err.msg, cases[i][1]) != NULL);
    }
    check_code(change(DISK_REMOVE, "/d1"), TSR_ECONFLICT);
}

static void adopted_chunks_are_kept(void **state)
{
    (void)state;
    check_ok(change(DISK_DRAIN, paths[0]));
    settle();
    check_ok(change(DISK_REMOVE, paths[0]));
    env_end(&e);
    env_init(&e, &v, 2);
    make_dir(e.fs, "/data");
    sim_fs_free(disks[0]);
    disks[0] = sim_fs_new(9);
    start();
    for (unsigned i = 1; i < COUNT; i++) {
        check_code(change(DISK_ADD, paths[i]), TSR_ECONFLICT);
        check_ok(change(DISK_ADOPT, paths[i]));
        settle();
        check_int(env_collect(&e), 0);
    }
    check_whole();
    env_close(&e);
    e.id = 3; /* the host was reset, and has joined again */
    start();
    settle();
    check_whole();
}

static void move_chunk_directories(const char *from, const char *to)
{
    for (unsigned n = 0; n < 256; n++) {
        char source[64], target[64];
        (void)snprintf(source, sizeof(source), "%s/%02x", from, n);
        (void)snprintf(target, sizeof(target), "%s/%02x", to, n);
        (void)fs_unlink(disks[1], target);
        check_ok(fs_rename(disks[1], source, target));
    }
}

static void start_without_chunks_of_d1(void)
{
    env_close(&e);
    make_dir(disks[1], "/saved");
    move_chunk_directories("/d1/chunks", "/saved");
    start();
    settle();
    check_int(info(1).chunks, 0);
}

static void a_drain_moves_files_that_the_host_did_not_know(void **state)
{
    (void)state;
    start_without_chunks_of_d1();
    move_chunk_directories("/saved", "/d1/chunks");
    check_ok(change(DISK_DRAIN, "/d1"));
    settle();
    check_int(info(1).state, DISK_DRAINED);
    check_whole();
}

static void claims_follow_their_manifest_to_a_new_disk(void **state)
{
    (void)state;
    char hex[65], path[128];
    struct chunk_claim claim = {.kind = CLAIM_IMAGE,
                                .name = "82929ede-c6a0-451f-83c4-b2873e733414"};
    store_image(1);
    struct chunk_claims_change note = {.manifest = image, .added = &claim, .added_count = 1};
    check_ok(wait_call(&e, claims_change, &note));
    check_ok(change(DISK_ADD, "/d1"));
    settle();
    hex_encode(image.bytes, sizeof(image.bytes), hex);
    (void)snprintf(path, sizeof(path), "/d1/claims/%s", hex);
    check(sim_fs_has(disks[1], path));
}

static void a_drained_disk_that_has_files_again_is_not_removed(void **state)
{
    (void)state;
    start_without_chunks_of_d1();
    check_ok(change(DISK_DRAIN, "/d1"));
    settle();
    move_chunk_directories("/saved", "/d1/chunks");
    check_code(change(DISK_REMOVE, "/d1"), TSR_ECONFLICT);
    settle();
    check_ok(change(DISK_REMOVE, "/d1"));
    check_whole();
}

static void a_copy_that_replaces_a_disk_between_two_probes_is_scanned(void **state)
{
    (void)state;
    start_without_chunks_of_d1();
    check_ok(fs_rename(disks[1], "/d1", "/old"));
    make_dir(disks[1], "/d1/tmp");
    check_ok(fs_rename(disks[1], "/old/identity", "/d1/identity"));
    check_ok(fs_rename(disks[1], "/saved", "/d1/chunks"));
    settle();
    check_whole();
}

/* A disk stops at a random call of a drain. Then the power fails, or its chunks are stored again.
 */
static void drains_lose_nothing_whenever_a_disk_stops(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 30; round++) {
        unsigned drained = round % COUNT;
        check_ok(change(DISK_DRAIN, paths[drained]));
        sim_fs_stop(disks[virtual_random(&v) % COUNT], virtual_random(&v) % 70);
        settle();
        if (round % 4 == 0) {
            virtual_sleep(&v, 40000);
            store_image(2 + round);
        }
        power_cut();
        settle();
        check_int(info(drained).state, DISK_DRAINED);
        check_whole();
        check_ok(change(DISK_DRAIN_CANCEL, paths[drained]));
    }
    check_ok(env_manifest_drop(&e, &image));
}

static void what_is_deleted_after_the_first_scan_does_not_count(void **state)
{
    (void)state;
    const struct chunk_id removed = {{1}}, bad = {{2}};
    check_ok(store->ops->put(store, CHUNK_DATA, &removed, "a", 1));
    check_ok(store->ops->put(store, CHUNK_DATA, &bad, "b", 1));
    sim_fs_away(e.fs, true);
    check(change(DISK_ADD, "/d1") != 0);
    sim_fs_away(e.fs, false);
    check_ok(store->ops->remove(store, CHUNK_DATA, &removed));
    check_ok(store->ops->quarantine(store, CHUNK_DATA, &bad));
    check_ok(change(DISK_ADD, "/d1"));
    check_code(store->ops->has(store, CHUNK_DATA, &removed), TSR_ENOENT);
    check_code(store->ops->has(store, CHUNK_DATA, &bad), TSR_ENOENT);
}

static void a_discarded_chunk_does_not_return_after_a_sync(void **state)
{
    (void)state;
    const struct chunk_id id = {{1}};
    check_ok(store->ops->put(store, CHUNK_DATA, &id, "a", 1));
    check_ok(store->ops->sync(store, CHUNK_DATA, &id, 1));
    check_ok(store->ops->discard(store, CHUNK_DATA, &id, 0));
    check_ok(store->ops->sync(store, CHUNK_DATA, &id, 1));
    env_close(&e);
    for (unsigned i = 0; i < COUNT; i++) {
        sim_fs_crash(disks[i], 0, SIM_FS_DROP);
    }
    start();
    check_code(store->ops->has(store, CHUNK_DATA, &id), TSR_ENOENT);
}

static int exceed_quota(struct fs *fs, struct fs_file *f, int64_t size)
{
    (void)fs;
    (void)f;
    (void)size;
    errno = EDQUOT;
    return TSR_ENOSPC;
}

static void a_disk_over_its_quota_is_full_until_that_ends(void **state)
{
    (void)state;
    const struct fs_ops *plain = disks[1]->ops;
    struct fs_ops limited = *plain;
    limited.truncate = limited.allocate = exceed_quota;
    disks[1]->ops = &limited;
    for (unsigned n = 1; n <= CHUNKS; n++) {
        check_ok(env_put(&e, 2, 100 + n));
    }
    settle();
    check(info(1).state == DISK_OK && info(1).obstacle == OBSTACLE_QUOTA &&
          info(1).free_bytes == 0);
    check(!chunks_partly_hidden(e.chunks));
    disks[1]->ops = plain;
    settle();
    check(info(1).obstacle == OBSTACLE_NONE && info(1).free_bytes > 0);
    check_whole();
}

#define WITH(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(cmocka_unit_test_setup_teardown(what_is_deleted_after_the_first_scan_does_not_count,
                                          setup_one, teardown),
          cmocka_unit_test_setup_teardown(claims_follow_their_manifest_to_a_new_disk, setup_one,
                                          teardown),
          WITH(a_missing_disk_costs_its_own_chunks_until_it_returns),
          WITH(a_disk_that_takes_no_writes_is_read_and_copied),
          WITH(chunks_avoid_full_disks_and_blobs_if_volumes_are_wanted),
          WITH(a_disk_over_its_quota_is_full_until_that_ends), WITH(wrong_directories_are_refused),
          WITH(adopted_chunks_are_kept), WITH(a_drain_moves_files_that_the_host_did_not_know),
          WITH(a_drained_disk_that_has_files_again_is_not_removed),
          WITH(a_copy_that_replaces_a_disk_between_two_probes_is_scanned),
          WITH(a_discarded_chunk_does_not_return_after_a_sync),
          WITH(drains_lose_nothing_whenever_a_disk_stops))
