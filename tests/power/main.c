/* power: a metadata store through random lives that end in order, by a kill or by a power cut.
 *
 *   power --seeds A..B [--keep-going]     those seeds
 *   power --seconds N [--from A]          as many seeds as fit
 *
 * A life opens the store, changes values of 1 byte to 1 MiB, syncs now and then, and ends at any
 * call that it makes to the disk (disk.h), those of opening and closing included; some calls fail.
 * The next life must open what is left. It must find one of the transactions from the last that was
 * synced to the last that was begun, whole, and the store's tree must pass the check that tells
 * damage from suspicion (sys/store/lmdb_walk.h). The last line is "N passed, N failed". */
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "disk.h"
#include "sys/store/lmdb_walk.h"
#include "tessera/base/assert.h"
#include "tessera/base/err.h"
#include "tessera/base/log.h"
#include "tessera/sys/kv.h"

enum { KEYS = 24, VERSIONS = 256, VALUE_MAX = 1 << 20, LIVES_MAX = 8, PATH_SIZE = 250 };
static const char *const names[] = {"values", "stamp", "later", "last"};

struct value {
    uint32_t size, fill; /* size 0: not there */
};

/* One seed. Versions are numbered by the transactions that made them. */
static struct run {
    uint64_t seed, random;
    const char *folder;
    char path[PATH_SIZE + 16];
    enum kv_sync_mode mode;
    unsigned dbs, lives;
    struct value versions[VERSIONS][KEYS];
    _Atomic unsigned version, begun, synced; /* committed; perhaps committed; surely durable */
    unsigned least, most;                    /* what the next life may find */
    unsigned durable;                        /* what a power cut leaves at its beginning */
    char why[300];
} run;

static uint64_t draw(uint64_t below)
{
    run.random += 0x9e3779b97f4a7c15u;
    uint64_t x = run.random;
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9u;
    x = (x ^ x >> 27) * 0x94d049bb133111ebu;
    return (x ^ x >> 31) % below;
}

static bool wrong(const char *format, ...) __attribute__((format(printf, 1, 2)));

static bool wrong(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    if (run.why[0] == '\0') {
        (void)vsnprintf(run.why, sizeof(run.why), format, args);
    }
    va_end(args);
    return false;
}

/* --- values ----------------------------------------------------------------------------------- */

static void fill(uint8_t *out, struct value v)
{
    uint32_t x = v.fill | 1;
    for (uint32_t i = 0; i < v.size; i++) {
        out[i] = (uint8_t)(x >> 24);
        x = i % 64 == 0 ? x * 1664525u + 1013904223u : x + 0x01000193u;
    }
}

static uint32_t draw_size(void)
{
    static const uint32_t bounds[] = {100, 1500, 1500, 2100, 20000, 20000, 100000, VALUE_MAX};
    return 1 + (uint32_t)draw(bounds[draw(draw(4) == 0 ? 8 : 6)]);
}

static struct kv_val key_of(unsigned number, char text[8])
{
    return kv_val_of(text, (size_t)snprintf(text, 8, "k%02u", number));
}

static int change(struct kv *kv, struct kv_txn *txn, struct value *model)
{
    static uint8_t data[VALUE_MAX];
    char text[8];
    unsigned number = (unsigned)draw(KEYS);
    struct kv_val key = key_of(number, text);
    struct value *v = &model[number];
    if (draw(3) == 0) {
        int rv = kv_del(kv, txn, 0, key);
        v->size = 0;
        return rv == TSR_ENOENT ? 0 : rv;
    }
    *v = (struct value){.size = draw_size(), .fill = (uint32_t)draw(UINT32_MAX)};
    fill(data, *v);
    return kv_put(kv, txn, 0, key, kv_val_of(data, v->size));
}

/* --- checks ----------------------------------------------------------------------------------- */

static bool check_values(struct kv *kv, struct kv_txn *txn, unsigned version)
{
    static uint8_t data[VALUE_MAX];
    for (unsigned i = 0; i < KEYS; i++) {
        char text[8];
        struct kv_val got;
        struct value want = run.versions[version][i];
        int rv = kv_get(kv, txn, 0, key_of(i, text), &got);
        if (rv != (want.size == 0 ? TSR_ENOENT : 0)) {
            return wrong("%s of version %u: %s", text, version, err_text(rv));
        }
        fill(data, want);
        if (rv == 0 && (got.size != want.size || memcmp(got.data, data, want.size) != 0)) {
            return wrong("%s of version %u has another value", text, version);
        }
    }
    return true;
}

static bool check_store(struct kv *kv)
{
    struct kv_txn *txn;
    struct kv_val got;
    unsigned version = 0;
    int rv = kv_begin(kv, false, &txn);
    if (rv != 0) {
        return wrong("no reader: %s", err_text(rv));
    }
    if (kv_get(kv, txn, 1, kv_val_of("version", 7), &got) == 0 && got.size == sizeof(version)) {
        memcpy(&version, got.data, sizeof(version));
    }
    bool good =
        version >= run.least && version <= run.most
            ? check_values(kv, txn, version)
            : wrong("version %u is there, and not one of %u to %u", version, run.least, run.most);
    kv_abort(kv, txn);
    atomic_store(&run.version, version);
    atomic_store(&run.begun, version);
    atomic_store(&run.synced, run.mode == KV_SYNC_LATE ? version : run.durable);
    return good;
}

/* Healthy stores pass the check, else it would call them damaged. */
static bool check_tree(void)
{
    struct lmdb_meta metas[2];
    char path[PATH_SIZE + 32], why[120] = "";
    (void)snprintf(path, sizeof(path), "%s/data.mdb", run.path);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || pread(fd, &metas[0], sizeof(metas[0]), 16) != (ssize_t)sizeof(metas[0]) ||
        pread(fd, &metas[1], sizeof(metas[1]), 4096 + 16) != (ssize_t)sizeof(metas[1])) {
        return wrong("%s cannot be read", path);
    }
    int rv = lmdb_walk(fd, &metas[metas[1].txn > metas[0].txn], why, sizeof(why));
    (void)close(fd);
    return rv == 0 || wrong("the walk: %s: %s", err_text(rv), why);
}

/* --- lives ------------------------------------------------------------------------------------ */

/* At the moment of a kill or power cut. */
static void on_end(void)
{
    run.least = run.durable = atomic_load(&run.synced);
    run.most = atomic_load(&run.begun);
}

/* One transaction; false: the disk failed. */
static bool transact(struct kv *kv)
{
    unsigned version = atomic_load(&run.version) + 1;
    struct value *model = run.versions[version];
    struct kv_txn *txn;
    int rv = kv_begin(kv, true, &txn);
    if (rv != 0) {
        return false;
    }
    memcpy(model, run.versions[version - 1], sizeof(run.versions[0]));
    for (uint64_t n = draw(draw(3) == 0 ? 60 : 6); n > 0 && rv == 0; n--) {
        rv = change(kv, txn, model);
    }
    if (rv == 0) {
        rv = kv_put(kv, txn, 1, kv_val_of("version", 7), kv_val_of(&version, sizeof(version)));
    }
    if (rv != 0 || draw(10) == 0) {
        kv_abort(kv, txn);
        return rv == 0;
    }
    atomic_store(&run.begun, version);
    rv = kv_commit(kv, txn);
    if (rv != 0) {
        return false;
    }
    atomic_store(&run.version, version);
    if (run.mode == KV_SYNC_EACH) { /* its meta page is synced with the next one's data */
        atomic_store(&run.synced, version - 1);
    }
    if (draw(3) == 0) {
        rv = kv_sync(kv);
        if (rv == 0) {
            atomic_store(&run.synced, version);
        }
    }
    return rv == 0;
}

static void next_path(char out[PATH_SIZE + 16])
{
    (void)snprintf(out, PATH_SIZE + 16, "%s/%u", run.folder, ++run.lives);
}

/* Opens; with a disk that fails, again and again. Never damage. */
static struct kv *open_store(void)
{
    struct kv *kv = NULL;
    for (unsigned tries = 0;; tries++) {
        static const int errors[] = {ENOSPC, EIO};
        bool fails = tries < 3 && draw(6) == 0;
        disk_fail_at(fails ? 1 + (unsigned)draw(12) : 0, 1 + (unsigned)draw(3), errors[draw(2)]);
        int rv = kv_lmdb_open(run.path, 64 << 20, names, run.dbs, run.mode, &kv);
        bool failed = disk_failed();
        disk_fail_at(0, 0, 0);
        if (rv == 0) {
            return kv;
        }
        if (!failed || rv == TSR_ECORRUPT) {
            (void)wrong("%s: %s", failed ? "opened with a failing disk" : "opened again",
                        err_text(rv));
            return NULL;
        }
    }
}

/* One life; false: something is wrong. */
static bool live(void)
{
    char next[PATH_SIZE + 16];
    enum disk_end how = (enum disk_end)draw(3);
    next_path(next);
    atomic_store(&run.synced, run.durable);
    atomic_store(&run.begun, run.most);
    run.dbs = run.dbs < 4 && draw(4) == 0 ? run.dbs + 1 : run.dbs;
    disk_observe(run.path);
    disk_end_at(1 + (unsigned)draw(draw(2) == 0 ? 12 : 120), how, draw(UINT64_MAX), next, on_end);
    struct kv *kv = open_store();
    if (kv == NULL) {
        return false;
    }
    bool good = disk_ended() || check_store(kv);
    unsigned fails = draw(12) == 0 ? 1 + (unsigned)draw(60) : 0;
    disk_fail_at(fails, 1, draw(2) == 0 ? EIO : ENOSPC);
    bool works = true;
    for (uint64_t n = draw(14); n > 0 && good && works && !disk_ended(); n--) {
        works = atomic_load(&run.version) + 2 < VERSIONS && transact(kv);
    }
    kv_close(kv);
    bool failed = disk_failed();
    disk_fail_at(0, 0, 0);
    if (!good) {
        return false;
    }
    if (!disk_ended()) { /* closed in order, and perhaps the power is cut behind it */
        if (!failed && run.mode == KV_SYNC_LATE) {
            atomic_store(&run.synced, atomic_load(&run.version));
        }
        if (!check_tree()) {
            return false;
        }
        on_end();
        run.least = failed ? run.least : atomic_load(&run.version);
        if (draw(2) == 0) {
            return true;
        }
        disk_end_at(0, DISK_CUT, draw(UINT64_MAX), next, on_end);
    }
    (void)snprintf(run.path, sizeof(run.path), "%s", next);
    return true;
}

static bool run_seed(uint64_t seed, const char *folder)
{
    memset(&run, 0, sizeof(run));
    run.seed = run.random = seed;
    run.mode = draw(5) == 0 ? KV_SYNC_EACH : KV_SYNC_LATE;
    run.dbs = 2;
    run.folder = folder;
    next_path(run.path);
    bool good = mkdir(run.path, 0700) == 0;
    for (uint64_t n = 2 + draw(LIVES_MAX - 2); n > 0 && good; n--) {
        good = live();
    }
    if (!good) {
        printf("seed %" PRIu64 ": life %u: %s\n", seed, run.lives, run.why);
        (void)fflush(stdout);
    }
    return good;
}

/* --- main ------------------------------------------------------------------------------------- */

static int remove_one(const char *path, const struct stat *st, int kind, struct FTW *ftw)
{
    (void)st;
    (void)kind;
    (void)ftw;
    return remove(path);
}

static void remove_folder(const char *path)
{
    disk_observe("");
    (void)nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

/* In memory where there is such a file system: many small files, and no inode number comes twice.
 */
static const char *scratch(char out[PATH_SIZE - 8])
{
    const char *base = getenv("TMPDIR");
    if (base == NULL) {
        base = access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp";
    }
    (void)snprintf(out, PATH_SIZE - 8, "%.150s/tessera-power-XXXXXX", base);
    return mkdtemp(out);
}

struct options {
    uint64_t first, last, seconds;
    bool keep_going;
};

static bool parse(int argc, char **argv, struct options *o)
{
    *o = (struct options){.first = 1, .last = UINT64_MAX};
    for (int i = 1; i < argc; i++) {
        bool has_value = i + 1 < argc;
        if (strcmp(argv[i], "--keep-going") == 0) {
            o->keep_going = true;
        } else if (strcmp(argv[i], "--seeds") == 0 && has_value) {
            if (sscanf(argv[++i], "%" SCNu64 "..%" SCNu64, &o->first, &o->last) != 2) {
                return false;
            }
        } else if (strcmp(argv[i], "--seconds") == 0 && has_value) {
            o->seconds = strtoull(argv[++i], NULL, 10);
        } else if (strcmp(argv[i], "--from") == 0 && has_value) {
            o->first = strtoull(argv[++i], NULL, 10);
        } else {
            return false;
        }
    }
    return o->seconds != 0 || o->last != UINT64_MAX;
}

static void no_log(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    (void)level;
    (void)line;
}

int main(int argc, char **argv)
{
    struct options o;
    char base[PATH_SIZE - 8], folder[PATH_SIZE];
    unsigned passed = 0, failed = 0;
    time_t end = time(NULL);
    if (!parse(argc, argv, &o)) {
        (void)fprintf(stderr,
                      "usage: power --seeds A..B | --seconds N [--from A] [--keep-going]\n");
        return 2;
    }
    if (scratch(base) == NULL) {
        perror("a scratch folder");
        return 1;
    }
    if (getenv("POWER_LOG") == NULL) {
        log_set_sink(no_log, NULL);
    }
    end += (time_t)o.seconds;
    for (uint64_t seed = o.first; seed <= o.last && (o.seconds == 0 || time(NULL) < end); seed++) {
        (void)snprintf(folder, sizeof(folder), "%s/seed", base);
        bool good = mkdir(folder, 0700) == 0 && run_seed(seed, folder);
        passed += good;
        failed += !good;
        remove_folder(folder);
        if (!good && !o.keep_going) {
            break;
        }
    }
    remove_folder(base);
    if (disk_calls() == 0) {
        (void)fprintf(stderr, "LMDB does not call the functions of disk.c: nothing was tested\n");
        return 1;
    }
    printf("%u passed, %u failed\n", passed, failed);
    return failed != 0 || passed == 0;
}
