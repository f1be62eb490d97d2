/* What is found when a store is opened again: each state that a host can leave behind, and damage.
 * Random lives with kills and power cuts are in tests/power. */
#include "open_files.h"
#include "test.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "sys/store/lmdb_back.h"
#include "sys/store/lmdb_env.h"
#include "sys/store/lmdb_synced.h"
#include "sys/store/lmdb_walk.h"
#include "tessera/base/log.h"
#include "tessera/sys/kv.h"
#include "tessera/sys/kv_fence.h"

enum { MAP = 64 << 20, PAGE = 4096, LONG = 60000 };
static const char *const names[] = {"one", "two", "three"};

static struct kv *open_mode(const char *path, enum kv_sync_mode mode)
{
    struct kv *kv;
    check_ok(kv_lmdb_open(path, MAP, names, 2, mode, &kv));
    return kv;
}

static void put(struct kv *kv, struct kv_txn *txn, const char *key, size_t size)
{
    static char data[LONG];
    memset(data, 'v', sizeof(data));
    check_ok(kv_put(kv, txn, 0, kv_val_of(key, strlen(key)), kv_val_of(data, size)));
}

/* A value of so many bytes under that key; 0: none. */
static void check_size(struct kv *kv, const char *key, size_t size)
{
    struct kv_txn *txn;
    struct kv_val got;
    check_ok(kv_begin(kv, false, &txn));
    int rv = kv_get(kv, txn, 0, kv_val_of(key, strlen(key)), &got);
    check_code(rv, size == 0 ? TSR_ENOENT : 0);
    check(rv != 0 || got.size == size);
    kv_abort(kv, txn);
}

static void put_alone(struct kv *kv, const char *key, size_t size)
{
    struct kv_txn *txn;
    check_ok(kv_begin(kv, true, &txn));
    put(kv, txn, key, size);
    check_ok(kv_commit(kv, txn));
}

/* LMDB takes pages behind the end of the file for a long value, and does not write them when the
 * same transaction deletes it: the file is shorter than its last page says. */
static void leave_pages_unwritten(struct kv *kv)
{
    struct kv_txn *txn;
    char key[8];
    for (int i = 0; i < 8; i++) { /* pages that are free again: without them LMDB gives none back */
        put_alone(kv, "filler", 3000);
    }
    check_ok(kv_sync(kv)); /* before that a reader may hold them */
    check_ok(kv_begin(kv, true, &txn));
    for (int i = 0; i < 4; i++) {
        snprintf(key, sizeof(key), "long%d", i);
        put(kv, txn, key, LONG);
    }
    for (int i = 0; i < 4; i++) {
        snprintf(key, sizeof(key), "long%d", i);
        check_ok(kv_del(kv, txn, 0, kv_val_of(key, 5)));
    }
    put(kv, txn, "kept", 10);
    check_ok(kv_commit(kv, txn));
}

/* Of a new store; stays valid while a test runs. */
static const char *new_path(void)
{
    static char path[300];
    snprintf(path, sizeof(path), "%s", test_path(test_dir(), "store"));
    return path;
}

static uint64_t file_pages(const char *path)
{
    struct stat st;
    check(stat(test_path(path, "data.mdb"), &st) == 0);
    return (uint64_t)st.st_size / PAGE;
}

static struct lmdb_meta newest_meta(const char *path)
{
    struct lmdb_meta metas[2];
    int fd = open(test_path(path, "data.mdb"), O_RDONLY);
    check(fd >= 0);
    for (int i = 0; i < 2; i++) {
        check(pread(fd, &metas[i], sizeof(metas[i]), i * PAGE + 16) == (ssize_t)sizeof(metas[i]));
    }
    close(fd);
    return metas[metas[1].txn > metas[0].txn];
}

static char last_warning[300];

static void keep_warning(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    if (level == LOG_WARN) {
        snprintf(last_warning, sizeof(last_warning), "%s", line);
    }
}

static void pages_that_were_never_written_are_no_damage(void **state)
{
    (void)state;
    last_warning[0] = '\0';
    log_set_sink(keep_warning, NULL);
    static const enum kv_sync_mode modes[] = {KV_SYNC_EACH, KV_SYNC_NONE, KV_SYNC_LATE};
    for (size_t i = 0; i < array_len(modes); i++) {
        const char *path = new_path();
        pid_t child = fork();
        check(child >= 0);
        if (child == 0) { /* gone without closing it */
            struct kv *kv = open_mode(path, modes[i]);
            leave_pages_unwritten(kv);
            _exit(kv_sync(kv) == 0 ? 0 : 1);
        }
        int status = -1;
        check(waitpid(child, &status, 0) == child && status == 0);
        check(file_pages(path) <= newest_meta(path).last_page); /* else this tests nothing */
        for (int again = 0; again < 2; again++) {
            struct kv *kv = open_mode(path, modes[i]);
            check(file_pages(path) > newest_meta(path).last_page); /* they are made up for */
            check_size(kv, "kept", 10);
            check_size(kv, "long1", 0);
            leave_pages_unwritten(kv);
            kv_close(kv);
        }
    }
    log_set_sink(NULL, NULL);
    check_str(last_warning, "");
}

static void a_file_is_lengthened_to_its_last_page(void **state)
{
    (void)state;
    static const struct {
        off_t size;
        uint64_t last_page;
        off_t want;
    } rows[] = {
        {0, 1, 2L * PAGE},         {5L * PAGE, 3, 5L * PAGE},     {5L * PAGE, 4, 5L * PAGE},
        {5L * PAGE, 5, 6L * PAGE}, {5L * PAGE - 1, 4, 5L * PAGE}, {5L * PAGE + 1, 5, 6L * PAGE}};
    for (size_t i = 0; i < array_len(rows); i++) {
        struct stat st;
        int fd = open(test_path(test_dir(), "file"), O_RDWR | O_CREAT, 0600);
        check(fd >= 0 && ftruncate(fd, rows[i].size) == 0);
        lmdb_lengthen(fd, rows[i].last_page, PAGE);
        check(fstat(fd, &st) == 0 && close(fd) == 0);
        check_int(st.st_size, rows[i].want);
    }
}

static void truncate_pages(const char *path, uint64_t pages)
{
    check(truncate(test_path(path, "data.mdb"), (off_t)(pages * PAGE)) == 0);
}

/* Missing pages that the tree needs are damage, and nothing faults; others are not. */
static void a_file_cut_short_is_damaged_when_the_tree_needs_what_is_gone(void **state)
{
    (void)state;
    static const enum kv_sync_mode modes[] = {KV_SYNC_EACH, KV_SYNC_LATE};
    for (size_t i = 0; i < 2 * array_len(modes); i++) {
        const char *path = new_path();
        enum kv_sync_mode mode = modes[i / 2];
        struct kv *kv = open_mode(path, mode);
        put_alone(kv, "small", 10);
        put_alone(kv, "long", LONG);
        check_ok(kv_sync(kv));
        kv_close(kv);
        uint64_t pages = file_pages(path);
        log_set_sink(keep_warning, NULL);
        truncate_pages(path, pages - 1 - i % 2);
        last_warning[0] = '\0';
        check_code(kv_lmdb_open(path, MAP, names, 2, mode, &kv), TSR_ECORRUPT);
        check(strstr(last_warning, "not in the file") != NULL);
        log_set_sink(NULL, NULL);
    }
}

static void what_looks_cut_short_and_is_whole_is_opened_with_a_warning(void **state)
{
    (void)state;
    const char *path = new_path();
    struct kv *kv = open_mode(path, KV_SYNC_LATE);
    for (int i = 0; i < 8; i++) { /* later commits take the pages that these free */
        put_alone(kv, "small", 10);
    }
    put_alone(kv, "long", LONG);
    check_ok(kv_sync(kv));
    struct kv_txn *txn;
    check_ok(kv_begin(kv, true, &txn));
    check_ok(kv_del(kv, txn, 0, kv_val_of("long", 4)));
    check_ok(kv_commit(kv, txn));
    kv_close(kv);
    truncate_pages(path, file_pages(path) - 2); /* free pages */
    log_set_sink(keep_warning, NULL);
    last_warning[0] = '\0';
    kv = open_mode(path, KV_SYNC_LATE);
    check(strstr(last_warning, "looked damaged") != NULL);
    check_size(kv, "small", 10);
    put_alone(kv, "long", LONG);
    kv_close(kv);
    last_warning[0] = '\0';
    kv = open_mode(path, KV_SYNC_LATE);
    check_str(last_warning, "");
    check_size(kv, "long", LONG);
    kv_close(kv);
    log_set_sink(NULL, NULL);
}

/* A second look reads the whole tree, also where nothing is wrong with the rest. */
static void damage_is_found_when_it_is_looked_for(void **state)
{
    (void)state;
    static const enum kv_sync_mode modes[] = {KV_SYNC_EACH, KV_SYNC_LATE};
    static const char zeros[PAGE];
    for (size_t i = 0; i < array_len(modes); i++) {
        const char *path = new_path();
        struct kv *kv = open_mode(path, modes[i]);
        uint64_t root;
        put_alone(kv, "a", 10);
        kv_close(kv);
        log_set_sink(keep_warning, NULL);
        last_warning[0] = '\0';
        check_ok(kv_lmdb_open_checked(path, names, 2, modes[i], &kv));
        check_size(kv, "a", 10);
        kv_close(kv);
        check_str(last_warning, "");
        struct lmdb_meta meta = newest_meta(path);
        memcpy(&root, meta.dbs[1] + 40, sizeof(root));
        int fd = open(test_path(path, "data.mdb"), O_WRONLY);
        check(fd >= 0 && pwrite(fd, zeros, PAGE, (off_t)(root * PAGE)) == PAGE && close(fd) == 0);
        check_code(kv_lmdb_open_checked(path, names, 2, modes[i], &kv), TSR_ECORRUPT);
        log_set_sink(NULL, NULL);
        check(strstr(last_warning, "is damaged: page ") != NULL);
        struct lmdb_synced synced;
        check_code(lmdb_settle(path, true, &synced), TSR_ECORRUPT);
        check_int(synced.fd, -1);
    }
}

/* --- what commit b0d2e58 left ----------------------------------------------------------------- */

static void write_empty(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT, 0600);
    check(fd >= 0);
    close(fd);
}

/* Closed in order it had "synced" and "clean"; a start took both away, and then a first commit, of
 * missing databases if any, came before it noted anything. */
static void every_state_of_the_first_release_opens_with_its_last_transaction(void **state)
{
    (void)state;
    enum { MARKED, MARK_ONLY, NEITHER, EMPTY_NOTE, NEW_DATABASE, CASES };
    for (int i = 0; i < CASES; i++) {
        const char *path = new_path();
        const char *synced = test_path(path, "synced"), *clean = test_path(path, "clean");
        struct kv *kv = open_mode(path, KV_SYNC_LATE);
        put_alone(kv, "a", 10);
        leave_pages_unwritten(kv);
        put_alone(kv, "b", 20);
        kv_close(kv);
        if (i == MARKED || i == MARK_ONLY) {
            write_empty(clean);
        }
        if (i != MARKED) {
            check(unlink(synced) == 0);
        }
        if (i == EMPTY_NOTE) {
            write_empty(synced);
            check(truncate(synced, 2L * PAGE) == 0);
        }
        if (i == NEW_DATABASE) { /* LMDB's own commit; as it does not reach the disk whole */
            check_ok(kv_lmdb_open(path, MAP, names, 3, KV_SYNC_NONE, &kv));
            kv_close(kv);
            struct lmdb_meta meta = newest_meta(path);
            uint64_t root;
            static const char zeros[PAGE];
            memcpy(&root, meta.dbs[1] + 40, sizeof(root));
            int fd = open(test_path(path, "data.mdb"), O_WRONLY);
            check(pwrite(fd, zeros, PAGE, (off_t)(root * PAGE)) == PAGE);
            close(fd);
        }
        kv = open_mode(path, KV_SYNC_LATE);
        check_size(kv, "a", 10);
        check_size(kv, "b", 20);
        check_int(access(clean, F_OK), -1);
        kv_close(kv);
        kv = open_mode(path, KV_SYNC_LATE);
        check_size(kv, "b", 20);
        kv_close(kv);
    }
}

/* A store that was closed in order does not depend on the sector that was written last. */
static void either_half_of_the_note_names_the_last_transaction(void **state)
{
    enum { HALF = 4096, INSIDE = 30 };
    (void)state;
    for (int half = 0; half < 2; half++) {
        const char *path = new_path();
        struct kv *kv = open_mode(path, KV_SYNC_LATE);
        put_alone(kv, "a", 10);
        put_alone(kv, "b", 20);
        kv_close(kv);
        int fd = open(test_path(path, "synced"), O_RDWR);
        check(fd >= 0 && pwrite(fd, "x", 1, half * HALF + INSIDE) == 1);
        close(fd);
        kv = open_mode(path, KV_SYNC_LATE);
        check_size(kv, "a", 10);
        check_size(kv, "b", 20);
        kv_close(kv);
    }
}

/* --- openings that fail halfway --------------------------------------------------------------- */

static int attempt(const char *path, enum kv_sync_mode mode, int resource, rlim_t limit)
{
    pid_t child = fork();
    check(child >= 0);
    if (child == 0) {
        struct kv *kv;
        struct rlimit rl = {.rlim_cur = limit, .rlim_max = limit};
        (void)setrlimit(resource, &rl);
        _exit(-kv_lmdb_open(path, 1 << 30, names, 2, mode, &kv));
    }
    int status = -1;
    check(waitpid(child, &status, 0) == child && WIFEXITED(status));
    return -WEXITSTATUS(status);
}

/* Opens it, or makes it, with more and more descriptors. */
static void open_with_few_descriptors(const char *path, enum kv_sync_mode mode)
{
    unsigned failed = 0;
    for (rlim_t files = 3; files < 12; files++) {
        int rv = attempt(path != NULL ? path : new_path(), mode, RLIMIT_NOFILE, files);
        check_code(rv, rv == 0 ? 0 : err_from_errno(EMFILE));
        failed += rv != 0;
    }
    check(failed > 0);
}

static void a_start_without_memory_or_descriptors_loses_nothing(void **state)
{
    (void)state;
    const char *path = new_path();
    struct kv *kv = open_mode(path, KV_SYNC_LATE);
    put_alone(kv, "a", 10);
    put_alone(kv, "b", 20);
    kv_close(kv);
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__) /* these map terabytes */
    for (int i = 0; i < 4; i++) {
        int rv = attempt(path, KV_SYNC_LATE, RLIMIT_AS, 512 << 20);
        check(rv != 0 && rv != TSR_ECORRUPT && rv != TSR_ENOENT);
    }
#endif
    open_with_few_descriptors(path, KV_SYNC_EACH);
    open_with_few_descriptors(path, KV_SYNC_LATE);
    kv = open_mode(path, KV_SYNC_LATE);
    check_size(kv, "a", 10);
    check_size(kv, "b", 20);
    kv_close(kv);
}

static void a_store_that_cannot_be_made_says_why_and_can_be_made_later(void **state)
{
    (void)state;
    open_with_few_descriptors(NULL, KV_SYNC_LATE);
    const char *path = new_path();
    check(attempt(path, KV_SYNC_LATE, RLIMIT_NOFILE, 7) != 0);
    struct kv *kv = open_mode(path, KV_SYNC_LATE);
    struct kv_stat st;
    check_ok(kv_stat(kv, &st));
    check_int(st.used_bytes, (newest_meta(path).last_page + 1) * PAGE); /* none is free */
    put_alone(kv, "a", 10);
    kv_close(kv);
}

/* Of each of the two pages with LMDB's name, version and newest transactions. */
static void a_damaged_or_unknown_head_is_refused_and_left_as_it_is(void **state)
{
    (void)state;
    enum { MAGIC = 16, VERSION = 20 };
    static const struct {
        enum kv_sync_mode mode;
        off_t at;
        int want;
    } rows[] = {
        {KV_SYNC_EACH, MAGIC, TSR_ECORRUPT},        {KV_SYNC_EACH, VERSION, TSR_ENOTSUP},
        {KV_SYNC_EACH, PAGE + MAGIC, TSR_ECORRUPT}, {KV_SYNC_EACH, PAGE + VERSION, TSR_ENOTSUP},
        {KV_SYNC_LATE, MAGIC, TSR_ECORRUPT},        {KV_SYNC_LATE, VERSION, TSR_ENOTSUP},
        {KV_SYNC_LATE, PAGE + MAGIC, TSR_ECORRUPT}, {KV_SYNC_LATE, PAGE + VERSION, TSR_ENOTSUP}};
    for (size_t i = 0; i < array_len(rows); i++) {
        const char *path = new_path();
        struct kv *kv = open_mode(path, rows[i].mode);
        char byte;
        put_alone(kv, "a", 10);
        kv_close(kv);
        int fd = open(test_path(path, "data.mdb"), O_RDWR);
        check(fd >= 0 && pread(fd, &byte, 1, rows[i].at) == 1);
        check(pwrite(fd, "x", 1, rows[i].at) == 1);
        check_code(kv_lmdb_open(path, MAP, names, 2, rows[i].mode, &kv), rows[i].want);
        check(pwrite(fd, &byte, 1, rows[i].at) == 1);
        close(fd);
        kv = open_mode(path, rows[i].mode);
        check_size(kv, "a", 10);
        kv_close(kv);
    }
}

/* What an earlier store has left would be taken for the new one's. */
static void a_new_store_needs_the_old_files_gone(void **state)
{
    (void)state;
    static const char *const left[] = {"data.new", "data.new-lock", "synced", "clean"};
    static const enum kv_sync_mode modes[] = {KV_SYNC_EACH, KV_SYNC_LATE};
    for (size_t i = 0; i < 2 * array_len(left); i++) {
        const char *path = test_dir();
        struct kv *kv = NULL;
        const char *file = test_path(path, left[i / 2]);
        check(mkdir(file, 0700) == 0); /* cannot be deleted as a file */
        check_code(kv_lmdb_open(path, MAP, names, 2, modes[i % 2], &kv), err_from_errno(EISDIR));
        check(rmdir(file) == 0);
        kv = open_mode(path, modes[i % 2]);
        put_alone(kv, "a", 10);
        kv_close(kv);
    }
}

static void a_path_that_cannot_be_is_refused(void **state)
{
    (void)state;
    static const enum kv_sync_mode modes[] = {KV_SYNC_EACH, KV_SYNC_LATE};
    char path[LMDB_PATH_BYTES], whole[LMDB_PATH_BYTES];
    memset(path, 'x', sizeof(path));
    path[LMDB_PATH_BYTES - 4] = '\0';
    check_ok(lmdb_path(whole, path, "yz"));
    check_int(strlen(whole), LMDB_PATH_BYTES - 1);
    check_code(lmdb_path(whole, path, "xyz"), TSR_EINVAL);
    struct lmdb_synced synced;
    struct lmdb_note note;
    bool damaged;
    check_code(lmdb_synced_open(path, &synced, &note, &damaged), TSR_EINVAL);
    check_code(lmdb_synced_open("/dev/null", &synced, &note, &damaged), err_from_errno(ENOTDIR));
    check_int(synced.fd, -1);
    for (size_t i = 0; i < array_len(modes); i++) {
        struct kv *kv = NULL;
        const char *dir = test_dir();
        check(symlink("data.mdb", test_path(dir, "data.mdb")) == 0); /* it leads to itself */
        check_code(kv_lmdb_open(dir, MAP, names, 2, modes[i], &kv), err_from_errno(ELOOP));
        check(kv == NULL);
    }
}

static bool is_mapped(const char *name)
{
    char line[PATH_MAX + 128];
    bool found = false;
    FILE *maps = fopen("/proc/self/maps", "r");
    assert_non_null(maps);
    while (fgets(line, sizeof(line), maps) != NULL) {
        found = found || strstr(line, name) != NULL;
    }
    (void)fclose(maps);
    return found;
}

/* A reader writes to that table, and would wait while the file system is frozen. */
static void the_table_of_readers_is_in_memory_unless_no_link_can_be_made(void **state)
{
    (void)state;
    struct stat st;
    const char *path = new_path();
    struct kv *kv = open_mode(path, KV_SYNC_LATE);
    check(!is_mapped("/lock.mdb"));
    check(lstat(test_path(path, "data.mdb-lock"), &st) != 0);
    kv_close(kv);

    check(mkdir(test_path(path, "data.mdb-lock"), 0700) == 0);
    kv = open_mode(path, KV_SYNC_LATE);
    check(is_mapped("/lock.mdb"));
    kv_close(kv);
}

/* LMDB's table of readers is written through a map: a hole in it would be a fault on a full disk.
 */
static void the_table_of_readers_has_its_room(void **state)
{
    (void)state;
    struct stat st;
    const char *path = new_path();
    struct kv *kv = open_mode(path, KV_SYNC_LATE);
    check(stat(test_path(path, "lock.mdb"), &st) == 0);
    check(st.st_size >= 4096 * 64 && st.st_blocks * 512 >= st.st_size);
    check_ok(kv_fence(path)); /* the room moves with the store */
    check(stat(test_path(path, "2/lock.mdb"), &st) == 0);
    check(st.st_blocks * 512 >= 4096 * 64);
    kv_close(kv);
}

/* --- the walk --------------------------------------------------------------------------------- */

static char why[120];

static int walk_as(const char *path, const struct lmdb_meta *meta, int mode)
{
    int fd = open(test_path(path, "data.mdb"), mode);
    check(fd >= 0);
    why[0] = '\0';
    int rv = lmdb_walk(fd, meta, why, sizeof(why));
    close(fd);
    check(rv != TSR_ECORRUPT || why[0] != '\0');
    return rv;
}

static int walk(const char *path, const struct lmdb_meta *meta)
{
    return walk_as(path, meta, O_RDONLY);
}

/* Each page of a tree with several levels, long values and a free list, in its turn: zeros, and
 * what another page holds. A page that the tree does not use may hold anything. */
static void the_walk_finds_every_page_that_is_not_what_it_was(void **state)
{
    (void)state;
    const char *path = new_path();
    struct kv *kv = open_mode(path, KV_SYNC_LATE);
    char key[16], page[PAGE], other[PAGE];
    for (int i = 0; i < 400; i++) {
        snprintf(key, sizeof(key), "%d", i * 7919 % 1000);
        put_alone(kv, key, i % 50 == 0 ? 9000 : 300);
    }
    kv_close(kv);
    struct lmdb_meta meta = newest_meta(path);
    check_ok(walk(path, &meta));
    int fd = open(test_path(path, "data.mdb"), O_RDWR);
    unsigned found = 0;
    for (off_t at = 2L * PAGE; at <= (off_t)meta.last_page * PAGE; at += PAGE) {
        check(pread(fd, page, PAGE, at) == PAGE);
        memset(other, 0, PAGE);
        check(pwrite(fd, other, PAGE, at) == PAGE);
        int rv = walk(path, &meta);
        check(rv == 0 || rv == TSR_ECORRUPT);
        check(pread(fd, other, PAGE, at == 2L * PAGE ? 3L * PAGE : 2L * PAGE) == PAGE);
        check(pwrite(fd, other, PAGE, at) == PAGE);
        check_code(walk(path, &meta), rv);
        check(pwrite(fd, page, PAGE, at) == PAGE);
        found += rv != 0;
    }
    close(fd);
    check(found > 40); /* the leaves alone */
    check_ok(walk(path, &meta));
}

static uint16_t number_at(const char *page, size_t at)
{
    uint16_t n;
    memcpy(&n, page + at, sizeof(n));
    return n;
}

/* Where LMDB keeps what describes a page, and an entry in it. */
enum { HEAD_KIND = 10, HEAD_LOWER = 12, HEAD_UPPER = 14, FIRST = 16, SECOND = 18 };
enum { ENTRY_SIZE = 0, ENTRY_FLAGS = 4, ENTRY_KEY = 6 };
enum { DB_DEPTH = 6, DB_ENTRIES = 32, DB_ROOT = 40 };

/* A page of the tree with several of our keys. */
static off_t find_leaf(const char *path, const struct lmdb_meta *meta, int fd, char page[PAGE])
{
    for (off_t at = 2L * PAGE; at <= (off_t)meta->last_page * PAGE; at += PAGE) {
        static const char none[8];
        check(pread(fd, page, PAGE, at) == PAGE);
        uint16_t first = number_at(page, FIRST);
        if (number_at(page, HEAD_KIND) == 2 && number_at(page, HEAD_LOWER) >= FIRST + 3 * 2 &&
            first < PAGE - 8 && number_at(page, first + ENTRY_KEY) <= 3) {
            check(pwrite(fd, none, sizeof(none), at) == sizeof(none));
            int rv = walk(path, meta);
            check(pwrite(fd, page, PAGE, at) == PAGE);
            if (rv != 0) {
                return at;
            }
        }
    }
    fail_msg("the tree has no such page");
    return 0;
}

static void check_named(const char *path, const struct lmdb_meta *meta, const char *name)
{
    check_code(walk(path, meta), TSR_ECORRUPT);
    if (strstr(why, name) == NULL) {
        fail_msg("\"%s\" is not in: %s", name, why);
    }
}

static void each_kind_of_damage_has_its_name(void **state)
{
    (void)state;
    const char *path = new_path();
    struct kv *kv = open_mode(path, KV_SYNC_EACH); /* frees few pages at a time */
    char key[16], page[PAGE], changed[PAGE];
    for (int i = 0; i < 100; i++) {
        snprintf(key, sizeof(key), "%d", i);
        put_alone(kv, key, 300);
    }
    put_alone(kv, "last", LONG); /* ends the file, as it needs more than these */
    kv_close(kv);
    struct lmdb_meta meta = newest_meta(path);
    int fd = open(test_path(path, "data.mdb"), O_RDWR);
    check(ftruncate(fd, (off_t)(meta.last_page + 1) * PAGE) == 0);
    check_ok(walk(path, &meta));
    off_t leaf = find_leaf(path, &meta, fd, page);
    uint16_t lower = number_at(page, HEAD_LOWER), entry = number_at(page, HEAD_UPPER);
    const struct {
        size_t at;
        uint16_t value;
        const char *name;
    } rows[] = {
        {0, (uint16_t)(leaf / PAGE + 1), "holds something else"},
        {HEAD_KIND, 1, "is damaged"}, /* not what its parent says */
        {HEAD_LOWER, FIRST, "is damaged"},
        {HEAD_UPPER, (uint16_t)(lower - 2), "is damaged"},
        {HEAD_UPPER, PAGE + 1, "is damaged"},
        {HEAD_LOWER, (uint16_t)(lower - 2), "entries and should have 101"},
        {FIRST, FIRST - 1, "a page is damaged"},
        {FIRST, PAGE - 7, "a page is damaged"},
        {FIRST, number_at(page, SECOND), "keys are out of order"},
        {SECOND, number_at(page, FIRST), "keys are out of order"},
        {entry + ENTRY_KEY, 512, "a key is too long"},
        {entry + ENTRY_KEY, PAGE, "a key does not fit into its page"},
        {entry + ENTRY_SIZE, PAGE, "a value does not fit into its page"},
        {entry + ENTRY_FLAGS, 4, "a value does not fit into its page"},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        memcpy(changed, page, PAGE);
        memcpy(changed + rows[i].at, &rows[i].value, sizeof(rows[i].value));
        check(pwrite(fd, changed, PAGE, leaf) == PAGE);
        check_named(path, &meta, rows[i].name);
    }
    check(pwrite(fd, page, PAGE, leaf) == PAGE);
    const struct {
        size_t db, at, size;
        uint64_t value;
        const char *name;
    } records[] = {
        {1, DB_DEPTH, 2, 0, "a database's record is damaged"},
        {1, DB_DEPTH, 2, 33, "a database's record is damaged"},
        {1, DB_ENTRIES, 8, 9, "a database has 2 entries and should have 9"},
        {1, DB_ROOT, 8, 1, "page 1 is invalid"},
        {0, 0, 4, 256, "the meta page is damaged"}, /* the size of a page */
    };
    for (size_t i = 0; i < array_len(records); i++) {
        struct lmdb_meta other = meta;
        memcpy((char *)other.dbs[records[i].db] + records[i].at, &records[i].value,
               records[i].size);
        check_named(path, &other, records[i].name);
    }
    uint64_t root;
    memcpy(&root, meta.dbs[1] + DB_ROOT, sizeof(root));
    check(pread(fd, page, PAGE, (off_t)root * PAGE) == PAGE);
    for (uint16_t size = 47; size <= 49; size += 2) {
        memcpy(changed, page, PAGE);
        memcpy(changed + number_at(page, FIRST) + ENTRY_SIZE, &size, sizeof(size));
        check(pwrite(fd, changed, PAGE, (off_t)root * PAGE) == PAGE);
        check_named(path, &meta, "a database's record is damaged");
    }
    check(pwrite(fd, page, PAGE, (off_t)root * PAGE) == PAGE);
    int rv = walk_as(path, &meta, O_WRONLY); /* a disk that cannot be read is not damaged data */
    check(rv != 0 && rv != TSR_ECORRUPT);
    check(ftruncate(fd, (off_t)(meta.last_page + 1) * PAGE - 1) == 0);
    check_named(path, &meta, "is not in the file");
    close(fd);
}

/* The pages that a large deletion frees are listed in pages of their own. */
static void a_long_list_of_free_pages_is_walked(void **state)
{
    (void)state;
    enum { VALUES = 80, PAGES_OF_ONE = 15 };
    const char *path = new_path();
    struct kv *kv = open_mode(path, KV_SYNC_EACH);
    struct kv_txn *txn;
    char key[16], page[PAGE];
    for (int i = 0; i < VALUES; i++) {
        snprintf(key, sizeof(key), "%d", i);
        put_alone(kv, key, LONG);
    }
    check_ok(kv_begin(kv, true, &txn));
    check_ok(kv_drop(kv, txn, 0));
    check_ok(kv_commit(kv, txn));
    kv_close(kv);
    struct lmdb_meta meta = newest_meta(path);
    check_ok(walk(path, &meta));
    int fd = open(test_path(path, "data.mdb"), O_RDWR);
    uint64_t count = 0, number, twice, none = UINT32_MAX, all = PAGE;
    off_t list = 0;
    for (off_t at = 2L * PAGE; list == 0 && pread(fd, page, PAGE, at) == PAGE; at += PAGE) {
        memcpy(&number, page, sizeof(number));
        memcpy(&count, page + FIRST, sizeof(count));
        bool is_list = number == (uint64_t)at / PAGE && number_at(page, HEAD_KIND) == 4 &&
                       count >= VALUES * PAGES_OF_ONE && count < 2 * VALUES * PAGES_OF_ONE;
        list = is_list ? at + FIRST : 0;
    }
    check(list != 0);
    check(pread(fd, &twice, 8, list + 8) == 8);
    const struct {
        uint64_t index, *value;
        const char *name;
    } rows[] = {{0, &none, "the free list is damaged"},
                {0, &all, "the free list is damaged"},
                {1, &none, "is invalid"},
                {2, &twice, "is used twice"},
                {256, &twice, "is used twice"},
                {257, &twice, "is used twice"},
                {count, &twice, "is used twice"},
                {count, &none, "is invalid"}};
    for (size_t i = 0; i < array_len(rows); i++) {
        off_t at = list + 8 * (off_t)rows[i].index;
        check(pread(fd, &number, 8, at) == 8 && pwrite(fd, rows[i].value, 8, at) == 8);
        check_named(path, &meta, rows[i].name);
        check(pwrite(fd, &number, 8, at) == 8);
    }
    check_ok(walk(path, &meta));
    close(fd);
}

static void each_error_of_lmdb_has_its_code(void **state)
{
    (void)state;
    static const struct {
        int from, to;
    } rows[] = {{0, 0},
                {MDB_NOTFOUND, TSR_ENOENT},
                {MDB_MAP_FULL, TSR_ENOSPC},
                {ENOSPC, TSR_ENOSPC},
                {MDB_CORRUPTED, TSR_ECORRUPT},
                {MDB_PAGE_NOTFOUND, TSR_ECORRUPT},
                {MDB_INVALID, TSR_ECORRUPT},
                {MDB_VERSION_MISMATCH, TSR_ENOTSUP},
                {MDB_PANIC, TSR_EIO},
                {EIO, TSR_EIO},
                {MDB_KEYEXIST, TSR_EIO},
                {MDB_READERS_FULL, TSR_EBUSY},
                {MDB_TXN_FULL, TSR_EBUSY},
                {MDB_BAD_VALSIZE, TSR_EINVAL},
                {MDB_BAD_TXN, TSR_EINVAL},
                {MDB_DBS_FULL, TSR_EINVAL},
                {ENOMEM, TSR_ENOMEM}};
    for (size_t i = 0; i < array_len(rows); i++) {
        check_code(lmdb_code(rows[i].from), rows[i].to);
    }
}

/* A long value whose first page the file does not have. */
static void a_long_value_that_cannot_be_read_is_told_as_such(void **state)
{
    (void)state;
    const char *path = new_path();
    struct kv *kv = open_mode(path, KV_SYNC_LATE);
    char page[PAGE], *key = NULL;
    put_alone(kv, "long value", 9000);
    kv_close(kv);
    struct lmdb_meta meta = newest_meta(path);
    int fd = open(test_path(path, "data.mdb"), O_RDWR);
    uint64_t behind = ++meta.last_page;
    check(ftruncate(fd, (off_t)behind * PAGE) == 0);
    for (off_t at = 2L * PAGE; key == NULL && pread(fd, page, PAGE, at) == PAGE; at += PAGE) {
        key = memmem(page, PAGE, "long value", 10);
        if (key != NULL) { /* the number of the page follows it */
            memcpy(key + 10, &behind, sizeof(behind));
            check(pwrite(fd, page, PAGE, at) == PAGE);
        }
    }
    check(key != NULL);
    check_named(path, &meta, "is not in the file");
    close(fd);
}

TEST_MAIN(cmocka_unit_test(pages_that_were_never_written_are_no_damage),
          cmocka_unit_test(a_file_cut_short_is_damaged_when_the_tree_needs_what_is_gone),
          cmocka_unit_test(what_looks_cut_short_and_is_whole_is_opened_with_a_warning),
          cmocka_unit_test(every_state_of_the_first_release_opens_with_its_last_transaction),
          cmocka_unit_test(either_half_of_the_note_names_the_last_transaction),
          cmocka_unit_test(a_start_without_memory_or_descriptors_loses_nothing),
          cmocka_unit_test(a_store_that_cannot_be_made_says_why_and_can_be_made_later),
          cmocka_unit_test(a_damaged_or_unknown_head_is_refused_and_left_as_it_is),
          cmocka_unit_test(a_new_store_needs_the_old_files_gone),
          cmocka_unit_test(a_path_that_cannot_be_is_refused),
          cmocka_unit_test(the_table_of_readers_is_in_memory_unless_no_link_can_be_made),
          cmocka_unit_test(the_table_of_readers_has_its_room),
          cmocka_unit_test(the_walk_finds_every_page_that_is_not_what_it_was),
          cmocka_unit_test(damage_is_found_when_it_is_looked_for),
          cmocka_unit_test(each_kind_of_damage_has_its_name),
          cmocka_unit_test(a_file_is_lengthened_to_its_last_page),
          cmocka_unit_test(a_long_list_of_free_pages_is_walked),
          cmocka_unit_test(each_error_of_lmdb_has_its_code),
          cmocka_unit_test(a_long_value_that_cannot_be_read_is_told_as_such),
          cmocka_unit_test(all_files_are_closed))
