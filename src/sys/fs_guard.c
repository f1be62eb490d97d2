/* A lane is a thread with room for the arguments and results of one call. A caller takes a free
 * lane, fills it, waits, copies the results, and returns it. A caller that gives up leaves the lane
 * to its thread. One more thread closes files. The last thread to end frees the guard. */
#include "tessera/sys/fs_guard.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/err.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/sys/file_cache.h"

enum { COPY_MAX = 64 * 1024, WAIT_STEPS = 4, SLOW_PART = 20 /* of the deadline */ };

enum verb {
    OPEN,
    READ,
    WRITE,
    SYNC,
    TRUNCATE,
    ALLOCATE,
    FSTAT,
    STAT,
    RENAME,
    UNLINK,
    MKDIR,
    SYNC_DIR,
    LIST,
    SPACE
};

struct call {
    enum verb verb;
    const char *path, *target;
    struct fs_file *file;
    int flags;
    int64_t offset;
    const void *in;
    void *out; /* bytes, or the struct that the call fills */
    size_t size;
    struct buf names; /* of a listing: 'd' or 'f', the name, and a zero for each */
};

struct lane {
    struct guard *guard;
    enum { FREE, TAKEN, RUNNING, LATE } state;
    pthread_cond_t changed;
    struct call call;
    long result;
    char path[PATH_MAX], target[PATH_MAX];
    void *buffer;
    size_t capacity;
};

struct closing {
    struct closing *next;
    struct fs_file *file;
};

struct guard {
    struct fs base, *inner;
    atomic_bool started, read_only, full;
    atomic_uint open_files;
    _Atomic uint64_t deadline_ms, calls, slow_calls, device;
    pthread_mutex_t lock; /* for all below, and the states of the lanes */
    pthread_cond_t lane_free, close_wanted, closed;
    struct lane *lanes;
    unsigned lane_count, late, holders;
    struct closing *closing;
    struct fs_refusals refusals;
    bool stopped, freed;
};

static struct guard *of(struct fs *fs)
{
    return container_of(fs, struct guard, base);
}

/* --- the threads ---------------------------------------------------------------------------- */

static int add_name(void *names, const char *name, bool is_dir)
{
    int rv = buf_put_u8(names, is_dir ? 'd' : 'f');
    return rv == 0 ? buf_append(names, name, strlen(name) + 1) : rv;
}

static long perform(struct fs *fs, struct call *c)
{
    switch (c->verb) {
    case OPEN:
        return fs_open(fs, c->path, c->flags, &c->file);
    case READ:
        return fs_pread(fs, c->file, c->out, c->size, c->offset);
    case WRITE:
        return fs_pwrite(fs, c->file, c->in, c->size, c->offset);
    case SYNC:
        return fs_sync(fs, c->file);
    case TRUNCATE:
        return fs_truncate(fs, c->file, c->offset);
    case ALLOCATE:
        return fs_allocate(fs, c->file, c->offset);
    case FSTAT:
        return fs_fstat(fs, c->file, c->out);
    case STAT:
        return fs_stat(fs, c->path, c->out);
    case RENAME:
        return fs_rename(fs, c->path, c->target);
    case UNLINK:
        return fs_unlink(fs, c->path);
    case MKDIR:
        return fs_mkdir(fs, c->path);
    case SYNC_DIR:
        return fs_sync_dir(fs, c->path);
    case LIST:
        return fs_list(fs, c->path, add_name, &c->names);
    case SPACE:
        return fs_space(fs, c->path, memset(c->out, 0, c->size));
    }
    return TSR_EINVAL;
}

static uint64_t now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static void note_success(struct guard *g, const struct call *c, uint64_t began_ms)
{
    if (c->verb == SPACE) {
        g->device = ((const struct fs_space *)c->out)->device;
    }
    g->calls += c->verb == READ || c->verb == WRITE || c->verb == SYNC;
    g->slow_calls += now_ms() - began_ms > g->deadline_ms / SLOW_PART;
}

/* Without the lock. Only errno tells some causes apart. */
static long perform_and_note(struct guard *g, struct call *c)
{
    uint64_t began_ms = now_ms();
    errno = 0;
    long rv = perform(g->inner, c);
    int cause = errno;
    if (rv >= 0) {
        note_success(g, c, began_ms);
    }
    if (rv == TSR_EIO) {
        g->read_only = cause == EROFS;
    }
    if (rv != TSR_EFORBIDDEN && rv != TSR_EBUSY && rv != TSR_ENOSPC) {
        return rv;
    }
    struct fs_refusals *r = &g->refusals;
    pthread_mutex_lock(&g->lock);
    if (rv == TSR_EFORBIDDEN && c->path != NULL) {
        (void)str_copy(r->denied[0], FS_GUARD_PATH, c->path);
        (void)str_copy(r->denied[1], FS_GUARD_PATH, c->target != NULL ? c->target : "");
    }
    r->no_files = r->no_files || cause == EMFILE || cause == ENFILE;
    r->over_quota = r->over_quota || cause == EDQUOT;
    pthread_mutex_unlock(&g->lock);
    return rv;
}

static void unlock_and_release(struct guard *g)
{
    bool last = --g->holders == 0;
    pthread_mutex_unlock(&g->lock);
    if (!last) {
        return;
    }
    for (unsigned i = 0; i < g->lane_count; i++) {
        pthread_cond_destroy(&g->lanes[i].changed);
    }
    pthread_cond_destroy(&g->lane_free);
    pthread_cond_destroy(&g->close_wanted);
    pthread_cond_destroy(&g->closed);
    pthread_mutex_destroy(&g->lock);
    free(g->lanes);
    free(g);
}

/* With the lock. */
static void close_later(struct guard *g, struct fs_file *file)
{
    struct closing *c = tsr_need(malloc(sizeof(*c)));
    *c = (struct closing){.next = g->closing, .file = file};
    g->closing = c;
    pthread_cond_signal(&g->close_wanted);
}

/* With the lock. */
static void discard_late(struct guard *g, struct lane *lane)
{
    if (lane->call.verb == OPEN && lane->result == 0) {
        g->open_files++;
        close_later(g, lane->call.file);
    }
    buf_free(&lane->call.names);
    lane->state = FREE;
    g->late--;
    pthread_cond_signal(&g->close_wanted);
}

static void *lane_main(void *arg)
{
    struct lane *lane = arg;
    struct guard *g = lane->guard;
    (void)pthread_setname_np(pthread_self(), "disk-io");
    pthread_mutex_lock(&g->lock);
    while (!g->stopped || lane->state != FREE) {
        if (lane->state == FREE || lane->state == TAKEN) {
            pthread_cond_wait(&lane->changed, &g->lock);
            continue;
        }
        pthread_mutex_unlock(&g->lock);
        lane->result = perform_and_note(g, &lane->call);
        pthread_mutex_lock(&g->lock);
        if (lane->state == LATE) {
            discard_late(g, lane);
        } else {
            lane->state = TAKEN;
            pthread_cond_signal(&lane->changed);
        }
    }
    free(lane->buffer);
    unlock_and_release(g);
    return NULL;
}

/* Nothing is closed while a call is late, because that call may still use the file. */
static void *closer_main(void *arg)
{
    struct guard *g = arg;
    (void)pthread_setname_np(pthread_self(), "disk-close");
    pthread_mutex_lock(&g->lock);
    while (!g->freed || g->closing != NULL || g->late > 0) {
        struct closing *c = g->closing;
        if (c == NULL || g->late > 0) {
            pthread_cond_wait(&g->close_wanted, &g->lock);
            continue;
        }
        g->closing = c->next;
        pthread_mutex_unlock(&g->lock);
        fs_close(g->inner, c->file);
        free(c);
        pthread_mutex_lock(&g->lock);
        g->open_files--;
        pthread_cond_broadcast(&g->closed);
    }
    unlock_and_release(g);
    return NULL;
}

/* --- the callers ---------------------------------------------------------------------------- */

/* Returns false when a part of the deadline has passed. The deadline is taken in parts, so that a
 * pause of the whole process uses up only one of them. */
static bool wait_step(struct guard *g, pthread_cond_t *cond)
{
    struct timespec at;
    (void)clock_gettime(CLOCK_MONOTONIC, &at);
    uint64_t ns = (uint64_t)at.tv_nsec + g->deadline_ms * 1000000 / WAIT_STEPS;
    at.tv_sec += (time_t)(ns / 1000000000);
    at.tv_nsec = (long)(ns % 1000000000);
    return pthread_cond_clockwait(cond, &g->lock, CLOCK_MONOTONIC, &at) == 0;
}

/* This needs no deadline, because each lane that is in use has one. */
static struct lane *take_lane(struct guard *g)
{
    pthread_mutex_lock(&g->lock);
    while (g->late == 0 && !g->stopped) {
        for (unsigned i = 0; i < g->lane_count; i++) {
            if (g->lanes[i].state == FREE) {
                g->lanes[i].state = TAKEN;
                pthread_mutex_unlock(&g->lock);
                return &g->lanes[i];
            }
        }
        pthread_cond_wait(&g->lane_free, &g->lock);
    }
    pthread_mutex_unlock(&g->lock);
    return NULL;
}

static void return_lane(struct guard *g, struct lane *lane)
{
    pthread_mutex_lock(&g->lock);
    lane->state = FREE;
    pthread_cond_signal(g->stopped ? &lane->changed : &g->lane_free);
    pthread_mutex_unlock(&g->lock);
}

static int fill_lane(struct lane *lane, const struct call *c)
{
    bool copies = c->in != NULL && c->size <= COPY_MAX;
    if (!str_copy(lane->path, PATH_MAX, c->path != NULL ? c->path : "") ||
        !str_copy(lane->target, PATH_MAX, c->target != NULL ? c->target : "")) {
        return TSR_EINVAL;
    }
    if ((copies || c->out != NULL) && c->size >= lane->capacity) {
        size_t capacity = (c->size / FILE_CACHE_ALIGN + 1) * FILE_CACHE_ALIGN;
        void *buffer = aligned_alloc(FILE_CACHE_ALIGN, capacity);
        if (buffer == NULL) {
            return TSR_ENOMEM;
        }
        free(lane->buffer);
        lane->buffer = buffer;
        lane->capacity = capacity;
    }
    lane->call = *c;
    lane->call.path = lane->path;
    lane->call.target = lane->target;
    lane->call.in = copies ? memcpy(lane->buffer, c->in, c->size) : c->in;
    lane->call.out = lane->buffer;
    return 0;
}

/* False: the call is late, and the lane is no longer the caller's. */
static bool run_lane(struct guard *g, struct lane *lane)
{
    pthread_mutex_lock(&g->lock);
    lane->state = RUNNING;
    pthread_cond_signal(&lane->changed);
    for (unsigned steps = 0; lane->state == RUNNING && steps < WAIT_STEPS && g->late == 0;) {
        uint64_t slow_calls = g->slow_calls;
        steps += !wait_step(g, &lane->changed);
        steps = g->slow_calls != slow_calls ? 0 : steps;
    }
    bool done = lane->state != RUNNING;
    if (!done) {
        lane->state = LATE;
        g->late++;
        pthread_cond_broadcast(&g->lane_free);
    }
    pthread_mutex_unlock(&g->lock);
    return done;
}

static long run(struct fs *fs, struct call *c)
{
    struct guard *g = of(fs);
    if (!g->started) {
        return perform_and_note(g, c);
    }
    struct lane *lane = take_lane(g);
    if (lane == NULL) {
        return TSR_EIO;
    }
    long rv = fill_lane(lane, c);
    if (rv == 0) {
        if (!run_lane(g, lane)) {
            return TSR_EIO;
        }
        rv = lane->result;
        c->file = lane->call.file;
        c->names = lane->call.names;
    }
    if (rv >= 0 && c->out != NULL) {
        memcpy(c->out, lane->buffer, c->verb == READ ? (size_t)rv : c->size);
    }
    return_lane(g, lane);
    return rv;
}

/* --- the file system ------------------------------------------------------------------------ */

static int op_open(struct fs *fs, const char *path, int flags, struct fs_file **file_out)
{
    struct call c = {.verb = OPEN, .path = path, .flags = flags};
    int rv = (int)run(fs, &c);
    if (rv == 0) {
        of(fs)->open_files++;
        *file_out = c.file;
    }
    return rv;
}

static void op_close(struct fs *fs, struct fs_file *f)
{
    struct guard *g = of(fs);
    if (!g->started) {
        fs_close(g->inner, f);
        g->open_files--;
        return;
    }
    pthread_mutex_lock(&g->lock);
    close_later(g, f);
    pthread_mutex_unlock(&g->lock);
}

static long op_pread(struct fs *fs, struct fs_file *f, void *data, size_t size, int64_t offset)
{
    struct call c = {.verb = READ, .file = f, .out = data, .size = size, .offset = offset};
    return run(fs, &c);
}

static int op_pwrite(struct fs *fs, struct fs_file *f, const void *data, size_t size,
                     int64_t offset)
{
    struct call c = {.verb = WRITE, .file = f, .in = data, .size = size, .offset = offset};
    return (int)run(fs, &c);
}

static int op_sync(struct fs *fs, struct fs_file *f)
{
    struct call c = {.verb = SYNC, .file = f};
    return (int)run(fs, &c);
}

static int op_truncate(struct fs *fs, struct fs_file *f, int64_t size)
{
    struct call c = {.verb = TRUNCATE, .file = f, .offset = size};
    return (int)run(fs, &c);
}

static int op_allocate(struct fs *fs, struct fs_file *f, int64_t size)
{
    struct call c = {.verb = ALLOCATE, .file = f, .offset = size};
    return (int)run(fs, &c);
}

static int op_fstat(struct fs *fs, struct fs_file *f, struct fs_stat *out)
{
    struct call c = {.verb = FSTAT, .file = f, .out = out, .size = sizeof(*out)};
    return (int)run(fs, &c);
}

static int op_stat(struct fs *fs, const char *path, struct fs_stat *out)
{
    struct call c = {.verb = STAT, .path = path, .out = out, .size = sizeof(*out)};
    return (int)run(fs, &c);
}

static int op_rename(struct fs *fs, const char *from, const char *to)
{
    struct call c = {.verb = RENAME, .path = from, .target = to};
    return (int)run(fs, &c);
}

static int op_unlink(struct fs *fs, const char *path)
{
    struct call c = {.verb = UNLINK, .path = path};
    return (int)run(fs, &c);
}

static int op_mkdir(struct fs *fs, const char *path)
{
    struct call c = {.verb = MKDIR, .path = path};
    return (int)run(fs, &c);
}

static int op_sync_dir(struct fs *fs, const char *path)
{
    struct call c = {.verb = SYNC_DIR, .path = path};
    return (int)run(fs, &c);
}

static int op_space(struct fs *fs, const char *path, struct fs_space *out)
{
    struct call c = {.verb = SPACE, .path = path, .out = out, .size = sizeof(*out)};
    int rv = (int)run(fs, &c);
    if (rv == 0 && of(fs)->full) {
        out->available = 0;
    }
    return rv;
}

static int op_list(struct fs *fs, const char *path, fs_list_cb cb, void *arg)
{
    struct call c = {.verb = LIST, .path = path};
    int rv = (int)run(fs, &c);
    for (size_t at = 0; rv == 0 && at < c.names.size; at += strlen(c.names.data + at) + 1) {
        rv = cb(arg, c.names.data + at + 1, c.names.data[at] == 'd');
    }
    buf_free(&c.names);
    return rv;
}

static int op_fd(struct fs *fs, struct fs_file *f)
{
    return fs_fd(of(fs)->inner, f);
}

static void op_bypass_cache(struct fs *fs, struct fs_file *f)
{
    if (!fs_guard_hung(fs)) { /* else a late call may be using the file */
        fs_bypass_cache(of(fs)->inner, f);
    }
}

/* --- life ----------------------------------------------------------------------------------- */

struct fs *fs_guard_new(struct fs *inner)
{
    static const struct fs_ops ops = {
        .open = op_open,
        .close = op_close,
        .pread = op_pread,
        .pwrite = op_pwrite,
        .sync = op_sync,
        .truncate = op_truncate,
        .allocate = op_allocate,
        .fstat = op_fstat,
        .fd = op_fd,
        .stat = op_stat,
        .rename = op_rename,
        .unlink = op_unlink,
        .mkdir = op_mkdir,
        .sync_dir = op_sync_dir,
        .list = op_list,
        .space = op_space,
        .bypass_cache = op_bypass_cache,
    };
    struct guard *g = calloc(1, sizeof(*g));
    if (g == NULL) {
        return NULL;
    }
    g->base.ops = &ops;
    g->inner = inner;
    g->holders = 1;
    (void)pthread_mutex_init(&g->lock, NULL);
    (void)pthread_cond_init(&g->lane_free, NULL);
    (void)pthread_cond_init(&g->close_wanted, NULL);
    (void)pthread_cond_init(&g->closed, NULL);
    return &g->base;
}

static bool spawn(struct guard *g, void *(*thread_main)(void *), void *arg)
{
    pthread_t thread;
    if (pthread_create(&thread, NULL, thread_main, arg) != 0) {
        return false;
    }
    (void)pthread_detach(thread);
    g->holders++;
    return true;
}

int fs_guard_start(struct fs *fs, unsigned threads, uint64_t deadline_ms)
{
    struct guard *g = of(fs);
    g->deadline_ms = deadline_ms;
    if (threads == 0 || g->started) {
        return 0;
    }
    pthread_mutex_lock(&g->lock);
    bool good = g->lanes == NULL && (g->lanes = calloc(threads, sizeof(*g->lanes))) != NULL &&
                spawn(g, closer_main, g);
    while (good && g->lane_count < threads) {
        struct lane *lane = &g->lanes[g->lane_count++];
        lane->guard = g;
        (void)pthread_cond_init(&lane->changed, NULL);
        good = spawn(g, lane_main, lane);
    }
    g->started = good;
    pthread_mutex_unlock(&g->lock);
    return good ? 0 : TSR_ENOMEM;
}

bool fs_guard_hung(struct fs *fs)
{
    struct guard *g = of(fs);
    pthread_mutex_lock(&g->lock);
    bool hung = g->late > 0;
    pthread_mutex_unlock(&g->lock);
    return hung;
}

struct fs_progress fs_guard_progress(struct fs *fs)
{
    struct guard *g = of(fs);
    return (struct fs_progress){g->calls, g->slow_calls, g->device};
}

bool fs_guard_read_only(struct fs *fs)
{
    return of(fs)->read_only;
}

void fs_guard_take_refusals(struct fs *fs, struct fs_refusals *out)
{
    struct guard *g = of(fs);
    pthread_mutex_lock(&g->lock);
    *out = g->refusals;
    g->refusals = (struct fs_refusals){0};
    pthread_mutex_unlock(&g->lock);
}

void fs_guard_set_full(struct fs *fs, bool full)
{
    of(fs)->full = full;
}

static void stop_lanes(struct guard *g)
{
    g->stopped = true;
    pthread_cond_broadcast(&g->lane_free);
    for (unsigned i = 0; i < g->lane_count; i++) {
        pthread_cond_broadcast(&g->lanes[i].changed);
    }
}

void fs_guard_stop(struct fs *fs)
{
    struct guard *g = of(fs);
    pthread_mutex_lock(&g->lock);
    for (unsigned steps = 0;
         g->started && g->open_files > 0 && g->late == 0 && steps < WAIT_STEPS;) {
        steps += !wait_step(g, &g->closed);
    }
    stop_lanes(g);
    pthread_mutex_unlock(&g->lock);
}

void fs_guard_free(struct fs *fs)
{
    if (fs == NULL) {
        return;
    }
    struct guard *g = of(fs);
    pthread_mutex_lock(&g->lock);
    stop_lanes(g);
    g->freed = true;
    pthread_cond_signal(&g->close_wanted);
    unlock_and_release(g);
}
