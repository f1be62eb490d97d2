#include "daemon/storage/image_store.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/chunk/disks.h"
#include "tessera/meta/packed.h"
#include "tessera/sys/clock.h"
#include "tessera/sys/kv_fence.h"
#include "tessera/sys/loop.h"

enum {
    CHUNK_RESERVE = 64 * 1024 * 1024, /* left free on each disk */
    DISK_POOL_MAX = 128,              /* each of its threads may be a reader of the index */
};
static const uint64_t index_map_bytes = UINT64_C(64) << 30;

/* --- settings ------------------------------------------------------------------------------- */

static const char *const *paths_of(const struct config *cfg)
{
    return (const char *const *)cfg->disks.items;
}

static bool looks_like_list(const char *path)
{
    for (const char *p = strchr(path, ','); p != NULL; p = strchr(p + 1, ',')) {
        if (p[1 + strspn(p + 1, " \t")] == '/') {
            return true;
        }
    }
    return false;
}

static bool may_have(const struct config *cfg, const char *name)
{
    char path[PATH_BYTES];
    struct fs_stat st;
    path_join(path, cfg->data_dir, name);
    return fs_stat(fs_real(), path, &st) != TSR_ENOENT;
}

int image_store_check_settings(const struct config *cfg, struct err *err)
{
    if (looks_like_list(cfg->data_dir) && !may_have(cfg, "host.json") && !may_have(cfg, "blobs")) {
        return err_set(err, TSR_EINVAL,
                       "data_dir takes one directory: name further ones in the setting `disks`");
    }
    int rv = disks_check_paths(cfg->data_dir, paths_of(cfg), cfg->disks.count, err);
    return rv == 0 ? 0 : err_wrap(err, rv, "disks");
}

/* The host starts without such a disk, so this must not stop a restart or an upgrade. */
static void warn_if_missing(void *arg, const char *path)
{
    struct chunk_owner owner;
    (void)arg;
    int rv = chunk_owner_read(fs_real(), path, &owner);
    if (rv != 0) {
        (void)fprintf(stderr, "tesserad: disks: warning: %s/identity: %s. Is the disk mounted?\n",
                      path, err_text(rv));
    }
}

static void check_owner(const struct config *cfg, const char *path,
                        void (*report)(const char *setting, const char *text))
{
    struct chunk_home home;
    struct chunk_owner own, its;
    struct err err = {0};
    chunk_home_init(&home, fs_real(), cfg->data_dir);
    if (chunk_owner_read(fs_real(), path, &its) != 0 || chunk_home_owner(&home, &own) != 0) {
        return;
    }
    if (strcmp(own.cluster_id, its.cluster_id) != 0) {
        (void)err_set(&err, TSR_EINVAL, "%s belongs to another cluster, %.40s", path,
                      its.cluster_id);
        report("disks", err.msg);
    } else if (own.host_id != its.host_id) {
        (void)fprintf(stderr,
                      "tesserad: disks: warning: %s belongs to host %llu: if that host is gone, "
                      "adopt the disk\n",
                      path, (unsigned long long)its.host_id);
    }
}

void image_store_check_disks(const struct config *cfg,
                             void (*report)(const char *setting, const char *text))
{
    char *real[DISKS_MAX] = {0};
    size_t count = 0;
    struct err err = {0};
    int rv = disks_each_listed(fs_real(), cfg->data_dir, warn_if_missing, NULL, &err);
    if (rv == TSR_ECORRUPT || rv == TSR_ENOTSUP) {
        report("", err.msg);
    }
    for (size_t i = 0; i < cfg->disks.count && count < DISKS_MAX; i++) {
        const char *path = cfg->disks.items[i];
        struct fs_stat st;
        if (fs_stat(fs_real(), path, &st) != 0 || !st.is_dir ||
            (real[count] = realpath(path, NULL)) == NULL) {
            (void)fprintf(
                stderr,
                "tesserad: disks: warning: %s is not a directory, so the host starts without it\n",
                path);
            continue;
        }
        count++;
        check_owner(cfg, path, report);
    }
    if (disks_check_paths(cfg->data_dir, (const char *const *)real, count, &err) != 0) {
        report("disks", err.msg);
    }
    while (count > 0) {
        free(real[--count]);
    }
}

/* --- the mark of packed chunks -------------------------------------------------------------- */

/* A disk thread needs the mark, but only the apply thread may write it. */
static struct {
    pthread_mutex_t lock; /* held by the thread that waits */
    struct meta *meta; /* NULL: it is closed, while the chunk service may still finish some work */
    struct work work;
    sem_t done;
    int status;
} marking = {.lock = PTHREAD_MUTEX_INITIALIZER};

static void mark_run(struct work *work)
{
    (void)work;
    int rv = meta_mark_packed(marking.meta);
    if (rv != 0 && rv != marking.status) {
        log_warn("daemon", "data_dir cannot be marked, so new chunks stay uncompressed for now: %s",
                 err_text(rv));
    }
    marking.status = rv;
    (void)sem_post(&marking.done);
}

static int mark_packed(void *arg)
{
    struct daemon *d = arg;
    int rv = TSR_ECANCELED;
    pthread_mutex_lock(&marking.lock);
    if (marking.meta != NULL) {
        marking.work = (struct work){.run = mark_run};
        pool_submit(d->apply_pool, &marking.work);
        while (sem_wait(&marking.done) != 0) { /* a signal has interrupted it */
        }
        rv = marking.status;
    }
    pthread_mutex_unlock(&marking.lock);
    return rv;
}

/* --- opening -------------------------------------------------------------------------------- */

static int open_index_once(struct daemon *d, struct kv **out)
{
    char path[PATH_BYTES];
    path_join(path, d->cfg.data_dir, "index");
    int rv = may_have(&d->cfg, "disks.json") ? kv_fence(path) : 0;
    if (rv != 0) {
        return rv;
    }
    rv = kv_fence_follow(path, sizeof(path));
    if (rv != 0) {
        return rv;
    }
    rv = fs_mkdirs(fs_real(), path);
    if (rv != 0) {
        return rv;
    }
    return kv_lmdb_open(path, index_map_bytes, chunk_index_databases, chunk_index_database_count,
                        KV_SYNC_EACH, out);
}

/* A damaged chunk index is moved away, because everything in it can be found again on the disks. */
static int open_index(struct daemon *d, struct kv **out)
{
    static const char *const names[] = {"index"};
    int rv = open_index_once(d, out);
    if (rv != TSR_ECORRUPT) {
        return rv;
    }
    log_warn("daemon", "the chunk index is damaged: it is moved to damaged/ and rebuilt");
    rv = damage_quarantine(d->cfg.data_dir, d->files.me.raft_id, names, array_len(names));
    return rv == 0 ? open_index_once(d, out) : rv;
}

/* An older release would see only blobs/, and take all other chunks for lost. The pool's threads
 * wait for those of the disks, and it has twice as many, so that a slow disk leaves some free. */
static int on_list(void *arg, size_t count)
{
    struct daemon *d = arg;
    char path[PATH_BYTES];
    size_t threads = 2 * count * (size_t)d->cfg.disk_threads;
    path_join(path, d->cfg.data_dir, "index");
    int rv =
        thread_pool_grow(d->disk_pool, threads < DISK_POOL_MAX ? (unsigned)threads : DISK_POOL_MAX);
    return rv == 0 ? kv_fence(path) : rv;
}

void image_store_fence_log(const struct daemon *d)
{
    char path[PATH_BYTES];
    path_join(path, d->cfg.data_dir, "raft");
    if (!may_have(&d->cfg, "disks.json") || !consensus_prepared(fs_real(), path)) {
        return;
    }
    int rv = consensus_mark_forked(fs_real(), path);
    if (rv != 0) { /* the next start or stop tries again */
        log_warn("daemon", "the vote record cannot be marked for several disks: %s", err_text(rv));
    }
}

static int open_disks(struct daemon *d, struct chunk_store **out, struct err *err)
{
    const struct disks_options options = {
        .fs = fs_real(),
        .data_dir = d->cfg.data_dir,
        .paths = paths_of(&d->cfg),
        .path_count = d->cfg.disks.count,
        .cluster_id = d->files.me.cluster_id,
        .host_id = d->files.me.host_id,
        .loop = d->control,
        .threads = (unsigned)d->cfg.disk_threads,
        .deadline_ms = (uint64_t)d->cfg.disk_timeout_ms,
        .refetch_ms = (uint64_t)d->cfg.disk_refetch_ms,
        .reserve_bytes = CHUNK_RESERVE,
        .on_list = on_list,
        .arg = d,
    };
    return disks_open(&options, out, err);
}

int image_store_open(struct daemon *d, struct err *err)
{
    struct chunk_store *store = NULL;
    struct kv *index = NULL;
    int rv = open_disks(d, &store, err);
    if (rv != 0) {
        return rv;
    }
    rv = open_index(d, &index);
    if (rv != 0) {
        return err_set(err, rv, "the chunk index cannot be opened: %s", err_text(rv));
    }
    struct chunks_options options = {
        .store = store,
        .index = index,
        .disk_pool = d->disk_pool,
        .index_pool = d->index_pool,
        .cpu_pool = d->cpu_pool,
        .check_budget = &d->repair_budget,
        .loop = d->control,
        .chunk_bytes = d->files.me.chunk_bytes,
        .verify_always = strcmp(d->cfg.verify_reads, "always") == 0,
        .reservation_ms = (uint64_t)d->cfg.reservation_life_ms,
        .reserve_bytes = CHUNK_RESERVE,
        .trash_keep_ms = (uint64_t)d->cfg.trash_keep_ms,
        .sleep_ms = clock_sleep_ms,
        .mark_packed = mark_packed,
        .arg = d,
    };
    marking.meta = d->meta;
    (void)sem_init(&marking.done, 0, 0);
    rv = chunks_open(&options, &d->chunks, err);
    if (rv != 0) {
        store->ops->free(store);
        kv_close(index);
        return rv;
    }
    return 0;
}

void image_store_close(struct daemon *d)
{
    chunks_close(d->chunks);
    pthread_mutex_lock(&marking.lock);
    marking.meta = NULL;
    pthread_mutex_unlock(&marking.lock);
}
