/* A chunk is being loaded, or is in memory, in a file, or both. A use of its memory pins it. When
 * the last pin goes, the memory goes too if there is a file. Otherwise the chunk becomes idle or is
 * forgotten, as `settle` decides. Idle chunks make room for new ones, the oldest first.
 *
 * One work of the disk pool writes and closes all files. It pins only the chunk that it is writing.
 * So a disk that hangs takes one thread and one chunk, and readers soon do without files.
 *
 * The mutex guards everything, and is never held during a call to the disk. */
#include "tessera/replica/shared_chunks.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "replica/spill.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/log.h"
#include "tessera/base/map.h"
#include "tessera/base/poison.h"
#include "tessera/base/str.h"

struct shared_chunk {
    struct shared_key key;
    struct list idle;    /* in one of the idle lists, or in `to_close` */
    struct list queued;  /* in `to_write` */
    struct list waiters; /* while it is being loaded */
    void *data;
    struct fs_file *file;
    size_t size;
    unsigned users, pins; /* the pins are among the users */
    bool writing;
    enum shared_purpose purpose; /* a source is a minor one only if it was that in all its uses */
    uint32_t crc;                /* of a source's file */
    uint64_t used_ms;
};

struct audience {
    size_t readers;
};

struct shared_chunks {
    pthread_mutex_t lock;
    size_t buffer_bytes;
    struct shared_usage usage;
    struct map chunks, audiences;
    struct list idle_memory, idle_files; /* the oldest first */
    size_t idle_file_count;
    void *spare; /* each free buffer begins with a pointer to the next one */
    size_t turns;
    struct list turn_waiters;

    struct {
        struct work work;
        struct fs *fs;
        struct pool *pool;
        char dir[sizeof((struct replica_spill){0}.dir)];
        uint64_t name;
        struct list to_write, to_close;
        int64_t bytes;
        bool running, moved, failed, warned;
        bool frees; /* the owner has gone */
        uint64_t moved_ms, spared_until_ms;
    } disk;
};

static void disk_start(struct shared_chunks *all);

/* --- waiters -------------------------------------------------------------------------------- */

static void wait_in(struct list *queue, struct shared_waiter *waiter)
{
    waiter->posted = false;
    list_push(queue, &waiter->node);
}

static bool wake_first(struct list *queue, bool failed)
{
    struct list *node = list_pop(queue);
    if (node == NULL) {
        return false;
    }
    struct shared_waiter *waiter = container_of(node, struct shared_waiter, node);
    waiter->posted = true;
    waiter->failed = failed;
    loop_expect(waiter->loop);
    loop_post(waiter->loop, &waiter->task);
    return true;
}

static void wake_all(struct list *queue, bool failed)
{
    while (wake_first(queue, failed)) {
    }
}

bool shared_chunks_unwait(struct shared_chunks *all, struct shared_waiter *waiter)
{
    pthread_mutex_lock(&all->lock);
    bool in_time = !waiter->posted;
    list_remove(&waiter->node);
    pthread_mutex_unlock(&all->lock);
    return in_time;
}

bool shared_chunks_take_turn(struct shared_chunks *all, struct shared_waiter *waiter)
{
    pthread_mutex_lock(&all->lock);
    bool free_turn = all->turns * 4 < all->usage.count;
    if (free_turn) {
        all->turns++;
    } else {
        wait_in(&all->turn_waiters, waiter);
    }
    pthread_mutex_unlock(&all->lock);
    return free_turn;
}

void shared_chunks_end_turn(struct shared_chunks *all)
{
    pthread_mutex_lock(&all->lock);
    if (!wake_first(&all->turn_waiters, false)) {
        all->turns--;
    }
    pthread_mutex_unlock(&all->lock);
}

/* --- what stays ----------------------------------------------------------------------------- */

static struct shared_chunk *oldest(struct list *idle)
{
    return list_empty(idle) ? NULL : container_of(idle->next, struct shared_chunk, idle);
}

static void stop_idling(struct shared_chunks *all, struct shared_chunk *c)
{
    all->idle_file_count -= !list_empty(&c->idle) && c->data == NULL;
    list_remove(&c->idle);
}

static void drop_memory(struct shared_chunks *all, struct shared_chunk *c)
{
    if (c->data != NULL) {
        poison_push(&all->spare, c->data, all->buffer_bytes);
        c->data = NULL;
        list_remove(&c->queued);
    }
}

/* Nobody uses @c. */
static void forget(struct shared_chunks *all, struct shared_chunk *c)
{
    stop_idling(all, c);
    drop_memory(all, c);
    (void)map_del(&all->chunks, &c->key, sizeof c->key);
    if (c->file == NULL) {
        free(c);
        return;
    }
    list_push(&all->disk.to_close, &c->idle);
    disk_start(all);
}

/* A use of @c has ended, or has left its memory. */
static void settle(struct shared_chunks *all, struct shared_chunk *c)
{
    if (c->pins == 0 && c->file != NULL) {
        drop_memory(all, c);
    }
    if (c->users > 0) {
        return;
    }
    const struct audience *a = map_get(&all->audiences, &c->key.image, sizeof c->key.image);
    if (!c->key.ranged && (a == NULL || a->readers < 2)) {
        forget(all, c);
    } else if (c->data != NULL) {
        list_push(&all->idle_memory, &c->idle);
    } else {
        list_push(&all->idle_files, &c->idle);
        if (++all->idle_file_count > SHARED_IDLE_FILES) {
            forget(all, oldest(&all->idle_files));
        }
    }
}

static void pin(struct shared_chunks *all, struct shared_chunk *c)
{
    all->usage.pinned += c->pins++ == 0;
}

static void unpin(struct shared_chunks *all, struct shared_chunk *c)
{
    all->usage.pinned -= --c->pins == 0;
}

/* Forgets idle chunks: the whole ones of @image, or without that all that are old at @now_ms. */
static void forget_idle(struct shared_chunks *all, const struct chunk_id *image, uint64_t now_ms)
{
    struct list *lists[] = {&all->idle_memory, &all->idle_files};
    for (size_t i = 0; i < array_len(lists); i++) {
        list_each(node, lists[i])
        {
            struct shared_chunk *c = container_of(node, struct shared_chunk, idle);
            if (image != NULL ? !c->key.ranged && chunk_id_equal(&c->key.image, image)
                              : now_ms >= c->used_ms + SHARED_IDLE_MS) {
                forget(all, c);
            }
        }
    }
}

bool shared_chunks_enter(struct shared_chunks *all, const struct chunk_id *image)
{
    pthread_mutex_lock(&all->lock);
    struct audience *a = map_get(&all->audiences, image, sizeof *image);
    if (a == NULL && (a = calloc(1, sizeof *a)) != NULL &&
        map_put(&all->audiences, image, sizeof *image, a) != 0) {
        free(a);
        a = NULL;
    }
    if (a != NULL) {
        a->readers++;
    }
    pthread_mutex_unlock(&all->lock);
    return a != NULL;
}

void shared_chunks_leave(struct shared_chunks *all, const struct chunk_id *image)
{
    pthread_mutex_lock(&all->lock);
    struct audience *a = map_get(&all->audiences, image, sizeof *image);
    if (--a->readers == 0) {
        free(map_del(&all->audiences, image, sizeof *image));
        forget_idle(all, image, 0);
    }
    pthread_mutex_unlock(&all->lock);
}

/* --- files ---------------------------------------------------------------------------------- */

/* Blocking. @others: the bytes in the other files. */
static int write_file(struct fs *fs, const char *dir, uint64_t number, int64_t others,
                      const struct shared_chunk *c, struct fs_file **out)
{
    struct fs_space space;
    char name[32];
    int rv = fs_space(fs, dir, &space);
    if (rv != 0 || (others + (int64_t)c->size) * SHARED_FREE_PART > space.available + others) {
        return rv != 0 ? rv : TSR_ENOSPC;
    }
    (void)snprintf(name, sizeof name, "spill-%016llx", (unsigned long long)number);
    if ((rv = spill_make_file(fs, dir, name, out)) != 0) {
        return rv;
    }
    rv = fs_fd(fs, *out) >= 0 ? fs_pwrite(fs, *out, c->data, c->size, 0) : TSR_ENOTSUP;
    if (rv != 0) {
        fs_close(fs, *out);
    }
    return rv;
}

static void note_failure(struct shared_chunks *all, int status)
{
    all->disk.failed = true;
    while (list_pop(&all->disk.to_write) != NULL) {
    }
    while (oldest(&all->idle_files) != NULL) {
        forget(all, oldest(&all->idle_files));
    }
    if (!all->disk.warned) {
        all->disk.warned = true;
        log_warn("replica",
                 "slow downloads read their chunks repeatedly, because %s cannot keep them: %s",
                 all->disk.dir, err_text(status));
    }
}

/* These two are called with the lock, and give it up meanwhile. */

static void write_next(struct shared_chunks *all)
{
    struct shared_chunk *c =
        container_of(list_pop(&all->disk.to_write), struct shared_chunk, queued);
    char dir[sizeof all->disk.dir];
    struct fs_file *file = NULL;
    uint64_t name = all->disk.name++;
    int64_t others = all->disk.bytes;
    (void)str_copy(dir, sizeof dir, all->disk.dir);
    stop_idling(all, c);
    c->users++;
    c->writing = true;
    pin(all, c);
    bool is_source = c->purpose != SHARED_TO_SEND;
    pthread_mutex_unlock(&all->lock);
    c->crc = is_source ? crc32c(0, c->data, c->size) : 0;
    int rv = write_file(all->disk.fs, dir, name, others, c, &file);
    pthread_mutex_lock(&all->lock);
    if (rv == 0) {
        c->file = file;
        all->disk.bytes += (int64_t)c->size;
        all->usage.in_files++;
    } else {
        note_failure(all, rv);
    }
    c->writing = false;
    c->users--;
    unpin(all, c);
    settle(all, c);
}

static void close_next(struct shared_chunks *all)
{
    struct shared_chunk *c = container_of(list_pop(&all->disk.to_close), struct shared_chunk, idle);
    pthread_mutex_unlock(&all->lock);
    fs_close(all->disk.fs, c->file);
    pthread_mutex_lock(&all->lock);
    all->disk.bytes -= (int64_t)c->size;
    all->usage.in_files--;
    free(c);
}

static void destroy(struct shared_chunks *all);

static void disk_run(struct work *work)
{
    struct shared_chunks *all = container_of(work, struct shared_chunks, disk.work);
    pthread_mutex_lock(&all->lock);
    while (!list_empty(&all->disk.to_close) || !list_empty(&all->disk.to_write)) {
        if (!list_empty(&all->disk.to_close)) {
            close_next(all);
        } else {
            write_next(all);
        }
        all->disk.moved = true;
        if (all->disk.frees) {
            forget_idle(all, NULL, UINT64_MAX);
        }
    }
    all->disk.running = false;
    bool frees = all->disk.frees;
    pthread_mutex_unlock(&all->lock);
    if (frees) {
        destroy(all);
    }
}

static void disk_start(struct shared_chunks *all)
{
    if (!all->disk.running) {
        all->disk.running = all->disk.moved = true;
        all->disk.work = (struct work){.run = disk_run};
        pool_submit(all->disk.pool, &all->disk.work);
    }
}

/* The work has no clock, because it may outlive the loops. So it leaves flags, which get their time
 * here. */
static bool disk_works(struct shared_chunks *all, const struct replica_ctx *ctx)
{
    uint64_t now = loop_now_ms(ctx->loop);
    if (all->disk.failed) {
        all->disk.spared_until_ms = now + SHARED_DISK_MS;
    }
    if (all->disk.moved || !all->disk.running) {
        all->disk.moved_ms = now;
    }
    all->disk.failed = all->disk.moved = false;
    return ctx->spill.fs != NULL && now >= all->disk.spared_until_ms &&
           now < all->disk.moved_ms + SHARED_DISK_MS;
}

static int want_file(struct shared_chunks *all, struct replica_ctx *ctx, struct shared_chunk *c)
{
    if (c->file != NULL) {
        return 0;
    }
    if (!disk_works(all, ctx)) {
        return TSR_ENOSPC;
    }
    if (all->disk.fs == NULL) {
        all->disk.fs = ctx->spill.fs;
        all->disk.pool = ctx->spill.pool;
        all->disk.name = loop_random_u64(ctx->loop);
    }
    if (!c->writing && list_empty(&c->queued)) {
        (void)str_copy(all->disk.dir, sizeof all->disk.dir, spill_dir(ctx));
        list_push(&all->disk.to_write, &c->queued);
        disk_start(all);
    }
    return TSR_EAGAIN;
}

bool shared_chunks_have_files(struct replica_ctx *ctx)
{
    struct shared_chunks *all = ctx->shared_chunks;
    pthread_mutex_lock(&all->lock);
    bool works = disk_works(all, ctx);
    pthread_mutex_unlock(&all->lock);
    return works;
}

int shared_chunks_make_file(struct replica_ctx *ctx, const struct shared_use *use)
{
    struct shared_chunks *all = ctx->shared_chunks;
    pthread_mutex_lock(&all->lock);
    int rv = want_file(all, ctx, use->chunk);
    pthread_mutex_unlock(&all->lock);
    return rv;
}

void shared_chunks_use_file(struct shared_chunks *all, struct shared_use *use)
{
    pthread_mutex_lock(&all->lock);
    use->data = NULL;
    use->fd = fs_fd(all->disk.fs, use->chunk->file);
    unpin(all, use->chunk);
    settle(all, use->chunk);
    pthread_mutex_unlock(&all->lock);
}

int shared_chunks_read_file(struct shared_chunks *all, const struct shared_use *use, void *buffer)
{
    return spill_read_file(all->disk.fs, use->chunk->file, buffer, use->size, use->chunk->crc);
}

/* --- uses ----------------------------------------------------------------------------------- */

static void begin_use(struct shared_chunks *all, struct shared_chunk *c, struct shared_use *use)
{
    stop_idling(all, c);
    c->users++;
    if (c->purpose != SHARED_MAIN_SOURCE) {
        c->purpose = use->purpose;
    }
    use->chunk = c;
    use->size = c->size;
    use->data = c->file != NULL && use->takes_file && use->prefers_file ? NULL : c->data;
    if (use->data != NULL) {
        pin(all, c);
    } else if (c->file != NULL) {
        use->fd = fs_fd(all->disk.fs, c->file);
    }
}

static bool is_loading(const struct shared_chunk *c)
{
    return c->data == NULL && c->file == NULL;
}

/* Without memory for that, the caller loads the chunk only for itself. */
static void begin_load(struct shared_chunks *all, const struct shared_key *key,
                       struct shared_use *use)
{
    struct shared_chunk *c = calloc(1, sizeof *c);
    if (c == NULL || map_put(&all->chunks, key, sizeof *key, c) != 0) {
        free(c);
        return;
    }
    c->key = *key;
    list_init(&c->idle);
    list_init(&c->queued);
    list_init(&c->waiters);
    begin_use(all, c, use);
}

enum shared_answer shared_chunks_find(struct shared_chunks *all, const struct shared_key *key,
                                      bool loads, struct shared_use *use,
                                      struct shared_waiter *waiter)
{
    enum shared_answer answer = SHARED_MISSING;
    pthread_mutex_lock(&all->lock);
    struct shared_chunk *c = map_get(&all->chunks, key, sizeof *key);
    if (c == NULL && loads) {
        begin_load(all, key, use);
    } else if (c != NULL && is_loading(c)) {
        wait_in(&c->waiters, waiter);
        answer = SHARED_COMING;
    } else if (c != NULL && (c->data != NULL || use->takes_file)) {
        begin_use(all, c, use);
        answer = SHARED_FOUND;
    }
    pthread_mutex_unlock(&all->lock);
    return answer;
}

/* NULL: all memory is pinned. */
static void *take_spare(struct shared_chunks *all)
{
    if (all->spare == NULL && all->usage.held < all->usage.count) {
        void *fresh = buf_budget_map(NULL, all->buffer_bytes);
        all->usage.held += fresh != NULL;
        return fresh;
    }
    if (all->spare == NULL && oldest(&all->idle_memory) != NULL) {
        forget(all, oldest(&all->idle_memory));
    }
    return poison_pop(&all->spare, all->buffer_bytes);
}

bool shared_chunks_fill(struct shared_chunks *all, struct shared_use *use, void **buffer,
                        size_t size)
{
    struct shared_chunk *c = use->chunk;
    pthread_mutex_lock(&all->lock);
    void *empty = take_spare(all);
    wake_all(&c->waiters, empty == NULL);
    if (empty != NULL) {
        use->data = c->data = *buffer;
        use->size = c->size = size;
        *buffer = empty;
        pin(all, c);
    } else {
        forget(all, c);
        use->chunk = NULL;
    }
    pthread_mutex_unlock(&all->lock);
    return empty != NULL;
}

static bool runs_short(const struct shared_chunks *all)
{
    return all->spare == NULL && all->usage.held * 4 > all->usage.count * 3;
}

/* Readers of ranges come back to their chunks, but hold none in between. So these chunks go to
 * files when memory runs short, and any number of such readers can find them. */
static bool is_in_the_way(const struct shared_chunks *all, const struct shared_chunk *c)
{
    return c->key.ranged && c->purpose == SHARED_TO_SEND && c->users == 0 && runs_short(all);
}

/* Each plain chunk of a snapshot takes a few blocks from the same handful of sources. With several
 * snapshots at once these do not fit into memory, and each would be dropped just before its next
 * use. So those that are about to be dropped go to files, from which they need no unpacking. */
static void save_minor_sources(struct shared_chunks *all, struct replica_ctx *ctx)
{
    size_t left = runs_short(all) ? (all->usage.count + 2) / 3 : 0;
    for (struct list *node = all->idle_memory.next; left > 0 && node != &all->idle_memory;
         node = node->next, left--) {
        struct shared_chunk *c = container_of(node, struct shared_chunk, idle);
        if (c->purpose == SHARED_MINOR_SOURCE) {
            (void)want_file(all, ctx, c);
        }
    }
}

/* Otherwise a single download would fill all memory with sources that nobody needs. The system must
 * clear those pages first, and they push the minor sources out into files. */
static bool is_used_up(struct shared_chunks *all, const struct shared_use *use)
{
    const struct shared_chunk *c = use->chunk;
    if (!use->used_up || c->users > 0 || c->key.ranged) {
        return false;
    }
    const struct audience *a = map_get(&all->audiences, &c->key.image, sizeof c->key.image);
    return a == NULL || a->readers <= SHARED_SOURCE_SEATS;
}

void shared_chunks_release(struct replica_ctx *ctx, struct shared_use *use, bool failed)
{
    struct shared_chunks *all = ctx->shared_chunks;
    struct shared_chunk *c = use->chunk;
    pthread_mutex_lock(&all->lock);
    c->users--;
    c->used_ms = loop_now_ms(ctx->loop);
    if (use->data != NULL) {
        unpin(all, c);
    }
    if (is_loading(c)) {
        wake_all(&c->waiters, failed);
        forget(all, c);
    } else if (is_used_up(all, use)) {
        forget(all, c);
    } else {
        if (is_in_the_way(all, c)) {
            (void)want_file(all, ctx, c);
        }
        settle(all, c);
        save_minor_sources(all, ctx);
    }
    pthread_mutex_unlock(&all->lock);
    use->chunk = NULL;
    use->data = NULL;
}

/* --- life ----------------------------------------------------------------------------------- */

struct shared_chunks *shared_chunks_new(size_t buffer_bytes, size_t count)
{
    struct shared_chunks *all = calloc(1, sizeof *all);
    if (all == NULL) {
        return NULL;
    }
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    (void)pthread_mutex_init(&all->lock, NULL);
    all->buffer_bytes = (buffer_bytes + page - 1) / page * page;
    all->usage.count = count;
    map_init(&all->chunks);
    map_init(&all->audiences);
    list_init(&all->idle_memory);
    list_init(&all->idle_files);
    list_init(&all->turn_waiters);
    list_init(&all->disk.to_write);
    list_init(&all->disk.to_close);
    return all;
}

struct shared_usage shared_chunks_usage(struct shared_chunks *all)
{
    pthread_mutex_lock(&all->lock);
    struct shared_usage usage = all->usage;
    pthread_mutex_unlock(&all->lock);
    return usage;
}

static void unmap_spares(struct shared_chunks *all)
{
    while (all->spare != NULL) {
        void *buffer = poison_pop(&all->spare, all->buffer_bytes);
        all->usage.held--;
        buf_budget_unmap(NULL, buffer, all->buffer_bytes);
    }
}

void shared_chunks_shrink(struct shared_chunks *all, uint64_t now_ms)
{
    pthread_mutex_lock(&all->lock);
    forget_idle(all, NULL, now_ms);
    unmap_spares(all);
    if (all->chunks.count == 0) {
        all->disk.warned = false;
    }
    pthread_mutex_unlock(&all->lock);
}

static void destroy(struct shared_chunks *all)
{
    tsr_assert(all->chunks.count == 0 && all->turns == 0);
    unmap_spares(all);
    map_free(&all->chunks);
    map_free(&all->audiences);
    pthread_mutex_destroy(&all->lock);
    free(all);
}

void shared_chunks_free(struct shared_chunks *all)
{
    if (all == NULL) {
        return;
    }
    pthread_mutex_lock(&all->lock);
    forget_idle(all, NULL, UINT64_MAX);
    bool later = all->disk.frees = all->disk.running;
    pthread_mutex_unlock(&all->lock);
    if (!later) {
        destroy(all);
    }
}
