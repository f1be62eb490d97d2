/* The files of a store: whose disk it is, which names are made durable when, and what is left
 * alone. */
#include "fixture.h"
#include "tessera/base/sparse.h"
#include "tessera/base/str.h"
#include "tessera/chunk/store.h"

static struct fs *disk;
static struct chunk_store *s;
static struct err err;

static int open_as(const char *dir, const char *cluster, uint64_t host)
{
    static const uint8_t random[16] = {0xab, 1};
    err = (struct err){0};
    return file_store_open(disk, dir, cluster, host, random, &s, &err);
}

static void reopen(void)
{
    s->ops->free(s);
    check_ok(open_as("/images", "cluster-1", 1));
}

static int setup(void **state)
{
    (void)state;
    disk = sim_fs_new(1);
    check_ok(open_as("/images", "cluster-1", 1));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    if (s != NULL) {
        s->ops->free(s);
        s = NULL;
    }
    sim_fs_free(disk);
    return 0;
}

static struct chunk_id put(enum chunk_kind kind, unsigned n, size_t size)
{
    uint8_t data[TEST_CHUNK];
    struct chunk_id id;
    content(n, data, sizeof(data), &id);
    check_ok(s->ops->put(s, kind, &id, data, size));
    return id;
}

static int64_t size_of(const char *path)
{
    struct fs_stat st;
    return fs_stat(disk, path, &st) == 0 ? st.size : -1;
}

static void write_file(const char *path, const char *text)
{
    check_ok(fs_write_file(disk, path, text, strlen(text)));
}

/* --- whose disk it is ------------------------------------------------------------------------- */

static void only_its_own_host_opens_a_store(void **state)
{
    (void)state;
    struct chunk_owner owner;
    check_ok(chunk_owner_read(disk, "/images", &owner));
    check_str(owner.cluster_id, "cluster-1");
    check_int(owner.host_id, 1);
    check_mem(owner.uuid, s->uuid, 16);
    s->ops->free(s);
    s = NULL;
    check_code(open_as("/images", "cluster-1", 2), TSR_ECORRUPT);
    check_str(err.msg,
              "blobs/ in data_dir belongs to host 1 of cluster cluster-1, not to this host: mount "
              "this host's own disk there");
    check_code(open_as("/images", "cluster-2", 1), TSR_ECORRUPT);
    check_ok(open_as("/images", "cluster-1", 1));
    check_mem(owner.uuid, s->uuid, 16); /* it keeps its name */
}

/* The host joined anew, and has another number. */
static void a_host_that_joins_keeps_its_store(void **state)
{
    (void)state;
    struct chunk_owner before, owner;
    check_ok(chunk_owner_read(disk, "/images", &before));
    s->ops->free(s);
    s = NULL;
    check_code(chunk_owner_take(disk, "/images", "cluster-2", 1, &err), TSR_ECONFLICT);
    check_str(err.msg, "blobs/ in data_dir has images of cluster cluster-1: move it away, make a "
                       "new token, and join again");
    check_ok(chunk_owner_take(disk, "/nothing", "cluster-1", 7, &err));
    check_ok(chunk_owner_take(disk, "/images", "cluster-1", 7, &err));
    check_ok(chunk_owner_read(disk, "/images", &owner));
    check_int(owner.host_id, 7);
    check_mem(owner.uuid, before.uuid, 16); /* so its index stays good */
    check_ok(open_as("/images", "cluster-1", 7));
}

static void a_damaged_or_missing_identity_is_told(void **state)
{
    (void)state;
    static const char *const bad[] = {
        "", "tessera-store 1\n", "tessera-store 1\ncluster cluster-1\nhost 1\nuuid ab\n",
        "tessera-store 1\ncluster cluster-1\nhost 1\nuuid ab010000000000000000000000000000\nmore"};
    struct chunk_owner owner;
    s->ops->free(s);
    s = NULL;
    for (size_t i = 0; i < array_len(bad); i++) {
        write_file("/images/identity", bad[i]);
        check_code(chunk_owner_read(disk, "/images", &owner), TSR_ECORRUPT);
        check_int(owner.host_id, 0);
        check_code(open_as("/images", "cluster-1", 1), TSR_ECORRUPT);
        assert_true(
            str_starts(err.msg, "blobs/identity in data_dir is damaged: put that file back"));
    }
    check_ok(fs_unlink(disk, "/images/identity"));
    check_code(chunk_owner_read(disk, "/images", &owner), TSR_ENOENT);
    check_code(open_as("/images", "cluster-1", 1), TSR_ECORRUPT);
    assert_true(
        str_starts(err.msg, "blobs/ in data_dir has data, but no file identity: put that file"));
    check_int(size_of("/images/identity"), -1);
}

/* Parents that belong to others may refuse to be synced. */
static void a_new_directory_stays_with_its_parents(void **state)
{
    (void)state;
    for (unsigned refused = 0; refused <= 3; refused++) {
        teardown(NULL);
        disk = sim_fs_new(1);
        sim_fs_fail(disk, SIM_FS_SYNC_DIR, refused % 3, TSR_EIO, 1);
        check_code(open_as("/new/parent/images", "cluster-1", 1), TSR_EIO);
        sim_fs_fail(disk, SIM_FS_SYNC_DIR, refused, TSR_EFORBIDDEN, refused < 3);
        check_ok(open_as("/new/parent/images", "cluster-1", 1));
        check_int(sim_fs_failed(disk), refused < 3);
    }
    sim_fs_crash(disk, 1, SIM_FS_DROP);
    check(sim_fs_has(disk, "/new/parent/images/identity"));
}

static void names_have_limits(void **state)
{
    (void)state;
    char dir[513], cluster[129];
    s->ops->free(s);
    s = NULL;
    memset(cluster, 'c', sizeof(cluster));
    cluster[128] = '\0';
    check_code(open_as("/other", cluster, 1), TSR_EINVAL);
    cluster[127] = '\0';
    check_ok(open_as("/other", cluster, 1));
    s->ops->free(s);
    check_ok(open_as("/other", cluster, 1)); /* it is read back whole */
    s->ops->free(s);
    s = NULL;
    for (size_t i = 0; i < sizeof(dir); i++) {
        dir[i] = i % 100 == 0 ? '/' : 'd';
    }
    dir[512] = '\0';
    check_code(open_as(dir, "c", 1), TSR_EINVAL);
    check_str(err.msg, "image directory path is too long");
    dir[511] = '\0';
    check_ok(open_as(dir, "c", 1));
    (void)put(CHUNK_DATA, 1, 10);
}

/* --- objects ---------------------------------------------------------------------------------- */

static void a_file_of_another_size_is_written_anew(void **state)
{
    (void)state;
    uint8_t got[TEST_CHUNK];
    struct chunk_id id = put(CHUNK_DATA, 1, 100);
    uint64_t writes = sim_fs_calls(disk, SIM_FS_WRITE);
    (void)put(CHUNK_DATA, 1, 100);
    check_int(sim_fs_calls(disk, SIM_FS_WRITE), writes);
    (void)put(CHUNK_DATA, 1, 101); /* the other one was cut short */
    check_int(s->ops->get(s, CHUNK_DATA, &id, got, 101), 101);
    check_int(s->ops->get(s, CHUNK_DATA, &id, got, 100), TSR_ETOOBIG);
    check_code(s->ops->has(s, CHUNK_MANIFEST, &id), TSR_ENOENT);
    check_ok(s->ops->remove(s, CHUNK_DATA, &id));
    check_code(s->ops->remove(s, CHUNK_DATA, &id), TSR_ENOENT);
    check_code((int)s->ops->get(s, CHUNK_DATA, &id, got, 100), TSR_ENOENT);
    check_int(sim_fs_open_files(disk), 0);
}

static void a_file_of_the_right_size_with_other_bytes_is_written_anew(void **state)
{
    (void)state;
    char got[4];
    const struct chunk_id id = {{7}};
    check_ok(s->ops->put(s, CHUNK_DATA, &id, "dada", 4));
    check_ok(s->ops->put(s, CHUNK_DATA, &id, "data", 4));
    check_int(s->ops->get(s, CHUNK_DATA, &id, got, sizeof got), 4);
    check_mem(got, "data", 4);
}

static void each_bad_copy_stays_for_a_person_to_look_at(void **state)
{
    (void)state;
    char path[128], hex[65];
    struct chunk_id id = put(CHUNK_DATA, 1, 100);
    hex_encode(id.bytes, 32, hex);
    check_ok(s->ops->quarantine(s, CHUNK_DATA, &id));
    check_code(s->ops->quarantine(s, CHUNK_DATA, &id), TSR_ENOENT);
    reopen(); /* the names start over */
    for (unsigned n = 0; n < 2; n++) {
        (void)put(CHUNK_DATA, 1, 200 + n);
        check_ok(s->ops->quarantine(s, CHUNK_DATA, &id));
    }
    int64_t sum = 0;
    for (unsigned n = 0; n < 5; n++) {
        snprintf(path, sizeof(path), "/images/quarantine/%s.%u", hex, n);
        sum += size_of(path) > 0 ? size_of(path) : 0;
    }
    check_int(sum, 100 + 200 + 201);
}

struct walked {
    unsigned manifests, chunks;
    bool mixed;
};

static int walk_one(void *arg, enum chunk_kind kind, const struct chunk_id *id, size_t size)
{
    struct walked *w = arg;
    (void)id;
    (void)size;
    w->manifests += kind == CHUNK_MANIFEST;
    w->chunks += kind == CHUNK_DATA;
    w->mixed = w->mixed || (kind == CHUNK_MANIFEST && w->chunks > 0);
    return w->chunks == 3 ? 7 : 0;
}

static void a_walk_meets_manifests_first_and_nothing_foreign(void **state)
{
    (void)state;
    struct walked w = {0};
    char path[128], hex[65];
    struct chunk_id id = put(CHUNK_DATA, 1, 10);
    (void)put(CHUNK_DATA, 2, 10);
    (void)put(CHUNK_MANIFEST, 3, 10);
    (void)put(CHUNK_MANIFEST, 4, 10);
    hex_encode(id.bytes, 32, hex);
    snprintf(path, sizeof(path), "/images/chunks/%02x/%s", id.bytes[0] ^ 1, hex);
    write_file(path, "in a directory of others");
    snprintf(path, sizeof(path), "/images/chunks/%02x/%.63s", id.bytes[0], hex);
    write_file(path, "short");
    snprintf(path, sizeof(path), "/images/chunks/%02x/%.62szz", id.bytes[0], hex);
    write_file(path, "no number");
    check_ok(s->ops->each(s, walk_one, &w));
    check(w.manifests == 2 && w.chunks == 2 && !w.mixed);
    (void)put(CHUNK_DATA, 5, 10);
    (void)put(CHUNK_DATA, 6, 10);
    w = (struct walked){0};
    check_int(s->ops->each(s, walk_one, &w), 7); /* the callback can end the walk */
    check_int(w.chunks, 3);
}

/* --- durable names ---------------------------------------------------------------------------- */

static uint64_t syncs_for(const struct chunk_id *ids, size_t count)
{
    uint64_t before = sim_fs_calls(disk, SIM_FS_SYNC_DIR);
    check_ok(s->ops->sync(s, CHUNK_DATA, ids, count));
    return sim_fs_calls(disk, SIM_FS_SYNC_DIR) - before;
}

static void a_directory_is_synced_once_for_all_its_changes(void **state)
{
    (void)state;
    struct chunk_id ids[4] = {{{7, 1}}, {{7, 2}}, {{7, 3}}, {{8, 1}}};
    check_int(syncs_for(ids, 4), 2); /* names of before this start may not be on disk yet */
    check_int(syncs_for(ids, 4), 0);
    for (unsigned i = 0; i < 4; i++) {
        check_ok(s->ops->put(s, CHUNK_DATA, &ids[i], "data", 4));
    }
    check_int(syncs_for(ids, 1), 1);
    check_int(syncs_for(ids, 3), 0);
    check_int(syncs_for(ids, 4), 1);
    check_ok(s->ops->remove(s, CHUNK_DATA, &ids[0]));
    check_int(syncs_for(ids, 4), 1);
    check_ok(s->ops->quarantine(s, CHUNK_DATA, &ids[1]));
    check_int(syncs_for(ids, 4), 1);
    check_int(syncs_for(ids, 4), 0);
    check_int(syncs_for(ids, 0), 0);
}

/* Nobody knows which names a failed sync has saved. */
static void after_a_failed_sync_its_files_are_written_again_each_time(void **state)
{
    (void)state;
    struct chunk_id ids[2] = {put(CHUNK_DATA, 1, TEST_CHUNK), put(CHUNK_DATA, 2, TEST_CHUNK)};
    check(ids[0].bytes[0] != ids[1].bytes[0]);
    check_int(syncs_for(&ids[1], 1), 1);
    sim_fs_fail(disk, SIM_FS_SYNC_DIR, 0, TSR_EIO, 1);
    check_code(s->ops->sync(s, CHUNK_DATA, ids, 2), TSR_EIO);
    for (unsigned i = 0; i < 3; i++) {
        uint64_t writes = sim_fs_calls(disk, SIM_FS_WRITE);
        check_int(syncs_for(ids, 2), 1);
        check_int(sim_fs_calls(disk, SIM_FS_WRITE), writes + 1); /* the other directory is good */
    }
    sim_fs_fail(disk, SIM_FS_READ, 0, TSR_EIO, 1); /* it cannot be written again */
    check_code(s->ops->sync(s, CHUNK_DATA, ids, 2), TSR_EIO);
    check_ok(s->ops->remove(s, CHUNK_DATA, &ids[0]));
    check_int(syncs_for(ids, 2), 1);
}

static void what_was_being_written_at_the_end_goes(void **state)
{
    (void)state;
    write_file("/images/tmp/17", "half");
    check_ok(fs_mkdir(disk, "/images/tmp/dir"));
    reopen();
    check_int(size_of("/images/tmp/17"), -1);
    struct fs_stat st;
    check_ok(fs_stat(disk, "/images/tmp/dir", &st)); /* not ours */
    sim_fs_fail(disk, SIM_FS_SYNC, 0, TSR_EIO, 1);
    struct chunk_id id = {{7}};
    check_code(s->ops->put(s, CHUNK_DATA, &id, "data", 4), TSR_EIO);
    check_int(size_of("/images/tmp/0"), -1);
    check_code(s->ops->has(s, CHUNK_DATA, &id), TSR_ENOENT);
}

/* Each island of data is a write, and what follows the last one is a change of the size. */
static void no_part_of_an_object_can_fail_unseen(void **state)
{
    (void)state;
    static const unsigned kinds[] = {SIM_FS_WRITE, SIM_FS_WRITE, SIM_FS_WRITE, SIM_FS_RESIZE};
    uint8_t data[6 * SPARSE_BLOCK] = {0}, got[sizeof(data)];
    struct chunk_id id;
    data[0] = data[2 * SPARSE_BLOCK] = data[4 * SPARSE_BLOCK] = 1;
    digest_of(DIGEST_SHA256, data, sizeof(data), id.bytes);
    for (unsigned i = 0; i < array_len(kinds); i++) {
        sim_fs_fail(disk, kinds[i], kinds[i] == SIM_FS_WRITE ? i : 0, TSR_EIO, 1);
        check_code(s->ops->put(s, CHUNK_DATA, &id, data, sizeof(data)), TSR_EIO);
        check(sim_fs_failed(disk));
        check_code(s->ops->has(s, CHUNK_DATA, &id), TSR_ENOENT);
    }
    check_ok(s->ops->put(s, CHUNK_DATA, &id, data, sizeof(data)));
    check_int(s->ops->get(s, CHUNK_DATA, &id, got, sizeof(got)), sizeof(data));
    check_mem(got, data, sizeof(data));
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(CASE(only_its_own_host_opens_a_store), CASE(a_host_that_joins_keeps_its_store),
          CASE(a_damaged_or_missing_identity_is_told), CASE(a_new_directory_stays_with_its_parents),
          CASE(names_have_limits), CASE(a_file_of_another_size_is_written_anew),
          CASE(a_file_of_the_right_size_with_other_bytes_is_written_anew),
          CASE(each_bad_copy_stays_for_a_person_to_look_at),
          CASE(a_walk_meets_manifests_first_and_nothing_foreign),
          CASE(a_directory_is_synced_once_for_all_its_changes),
          CASE(after_a_failed_sync_its_files_are_written_again_each_time),
          CASE(what_was_being_written_at_the_end_goes), CASE(no_part_of_an_object_can_fail_unseen))
