/* Takes the data of an upload from its source into buffers.
 *
 * The first bytes of a chunk gather in `rest`. Then the chunk gets a buffer, which is filled and
 * passed on (writer_dispatch). Without a buffer the source pauses until one is free. Each writer
 * may always have two buffers, and more only while half of the class is free. Further buffers are
 * for hosts and disks, which work on several chunks at once. A digest takes one at a time, so a
 * long queue before it would only cost memory, and keep the loop from its requests while it fills.
 *
 * If chunks are hashed in batches, they must reach the hosts together. A writer that took a chunk
 * for each one that leaves would send them singly. So a fast upload reads runs of eight chunks. It
 * has buffers for two runs, and begins the next when there is room for all of it. An upload to slow
 * hosts does not, because its client would see no progress for too long. Nor do the first chunks of
 * an image, because a small one is done sooner if each chunk goes on at once. A piece is one run.
 *
 * With many cores, the time that a chunk stays in memory limits an upload before they do. There a
 * fast upload gets a wide window of 32 buffers.
 *
 * A chunk that arrives slowly would occupy its buffer for minutes, and some dozens of them would
 * occupy all buffers of the host. So while a quarter of the class is in use, the chunk of a slow
 * source waits in a file (spill.c), and gets a buffer only when it is complete. The first bytes of
 * each chunk show whether a source is slow, and we check again once a second.
 *
 * Data that cannot be put into the file stays in memory. If a source has no room for its data and
 * sends nothing for 30 s while others wait for its buffer, its upload is aborted. */
#include "replica/writer.h"

#include "tessera/base/assert.h"
#include "tessera/base/sparse.h"
#include "tessera/replica.h"
#include "tessera/replica/writer_refill.h"
#include "tessera/sys/digest_pool.h"

enum {
    BUFFERS_MIN = 2,
    BUFFERS_MAX = 8,
    PIECE_BUFFERS_MAX = 4, /* a client sends several pieces at once */
    DIGEST_BACKLOG_MAX = 3,
    RUN_BUFFERS_MAX = 2 * DIGEST_BATCH,
    WIDE_BUFFERS_MAX = 4 * DIGEST_BATCH,
    WIDE_BACKLOG_MAX = 8,
    WIDE_THREADS_MIN = 8,
    SINGLE_CHUNKS = 4,    /* at the beginning of an image */
    RUN_CHUNK_MS = 200,   /* a source that takes longer for a chunk leaves time to hash it alone */
    DRAIN_FAST_MS = 4000, /* hosts are fast if chunks leave the memory within this time */
    GATHER_PART = 64,     /* how much of a chunk must arrive before it gets a buffer */
    REST_PARTS = 4,       /* how many of these may wait while something else must end first */
    GATHER_SLOW_MS = 250, /* time for these: 256 KiB/s with chunks of 4 MiB */
    CHUNK_SLOW_MS = 2000, /* expected time for a chunk, estimated after ESTIMATE_MS */
    ESTIMATE_MS = 1000,
    CROWDED_PART = 4,
};

static size_t gather_bytes(const struct replica_writer *w)
{
    return w->cutter.chunk_bytes / GATHER_PART;
}

static bool can_spill(const struct replica_writer *w)
{
    return !w->spill_failed && w->phase == WRITER_OPEN &&
           bufpool_crowded(w->ctx->upload_buffers, CROWDED_PART) && spill_is_possible(w->ctx);
}

/* --- buffers -------------------------------------------------------------------------------- */

static void waiter_cb(struct bufpool_waiter *waiter, void *buffer)
{
    struct replica_writer *w = container_of(waiter, struct replica_writer, waiter);
    w->waiting = false;
    w->held++;
    w->cutter.buffer = buffer;
    w->chunk_ms = loop_now_ms(w->ctx->loop);
    writer_advance(w);
}

static bool is_fast_image(const struct replica_writer *w)
{
    return w->chain_count == 2 && w->drains_fast && w->manifest.count >= SINGLE_CHUNKS;
}

bool writer_feed_in_runs(const struct replica_writer *w)
{
    return digest_batch_is_on() && !w->options.without_runs &&
           (is_fast_image(w) || w->chain_count == 0);
}

/* Whether work on one of the writer's chunks must end before it may take another buffer. */
static bool window_is_full(const struct replica_writer *w)
{
    if (w->held >= BUFFERS_MIN && bufpool_crowded(w->ctx->upload_buffers, 2)) {
        return true;
    }
    bool wide = is_fast_image(w) && pool_thread_count(w->cpu_pool) >= WIDE_THREADS_MIN;
    if (writer_feed_in_runs(w)) {
        unsigned rest_of_run = DIGEST_BATCH - w->manifest.count % DIGEST_BATCH;
        return w->held + rest_of_run > (wide ? WIDE_BUFFERS_MAX : RUN_BUFFERS_MAX);
    }
    if (wide) {
        return w->held >= WIDE_BUFFERS_MAX || writer_digests_backlog(w) >= WIDE_BACKLOG_MAX;
    }
    bool is_piece = w->chain_count < 2 && !w->refills;
    return w->held >= (is_piece ? PIECE_BUFFERS_MAX : BUFFERS_MAX) ||
           writer_digests_backlog(w) >= DIGEST_BACKLOG_MAX;
}

bool writer_feed_run_goes_on(const struct replica_writer *w)
{
    bool came_fast = loop_now_ms(w->ctx->loop) - w->chunk_ms < RUN_CHUNK_MS;
    return writer_feed_in_runs(w) && w->manifest.count % DIGEST_BATCH != 0 &&
           w->phase == WRITER_OPEN && came_fast && !window_is_full(w) &&
           w->lender.on_return == NULL;
}

void writer_feed_chunk_left(struct replica_writer *w, uint64_t began_ms)
{
    w->drains_fast = loop_now_ms(w->ctx->loop) - began_ms < DRAIN_FAST_MS;
}

void writer_feed_return(struct replica_writer *w, void *buffer)
{
    if (w->lender.on_return != NULL) {
        w->lender.on_return(w->lender.arg, buffer);
        return;
    }
    w->held--;
    writer_share_shrink(w);
    bufpool_put(w->ctx->upload_buffers, buffer); /* may wake our own waiter */
}

bool writer_feed_ask_pool(struct replica_writer *w)
{
    struct bufpool *pool = w->ctx->upload_buffers;
    w->cutter.buffer = bufpool_get(pool);
    if (w->cutter.buffer == NULL) {
        w->waiting = true;
        bufpool_wait(pool, &w->waiter);
        return false;
    }
    w->held++;
    w->chunk_ms = loop_now_ms(w->ctx->loop);
    return true;
}

static bool take_buffer(struct replica_writer *w)
{
    return w->cutter.buffer != NULL ||
           (!w->waiting && !window_is_full(w) && writer_share_grow(w) && writer_feed_ask_pool(w));
}

void writer_drop_buffer(struct replica_writer *w)
{
    struct bufpool *pool = w->ctx->upload_buffers;
    if (w->waiting) {
        w->waiting = false;
        bufpool_unwait(pool, &w->waiter);
    }
    if (w->cutter.buffer != NULL && !w->spill_busy) {
        void *buffer = w->cutter.buffer;
        w->cutter.buffer = NULL;
        w->held--;
        bufpool_put(pool, buffer);
    }
    writer_share_shrink(w);
}

/* --- spill ---------------------------------------------------------------------------------- */

static void spill_done(struct replica_writer *w)
{
    w->spill_busy = false;
    w->busy--;
    writer_advance(w);
}

static void spill_begin(struct replica_writer *w)
{
    w->spill_busy = true;
    w->busy++;
}

/* The buffer is free for others now. */
static void moved_cb(void *arg, int status)
{
    struct replica_writer *w = arg;
    w->spill_busy = false;
    w->spill_failed = status != 0;
    w->slow = status == 0;
    if (status == 0) {
        w->cutter.fill = 0;
        writer_drop_buffer(w);
    }
    spill_done(w);
}

static void added_cb(void *arg, int status)
{
    struct replica_writer *w = arg;
    if (status != 0) { /* put it back in front of newer data */
        w->spill_failed = true;
        if (buf_append(&w->leaving, w->rest.data, w->rest.size) != 0) {
            writer_fail(w, TSR_ENOMEM, "out of memory");
        }
        struct buf rest = w->rest;
        w->rest = w->leaving;
        w->leaving = rest;
    }
    buf_free(&w->leaving);
    spill_done(w);
}

static void spill_rest(struct replica_writer *w)
{
    w->leaving = w->rest;
    buf_init(&w->rest);
    spill_begin(w);
    spill_add(&w->spill, w->ctx, w->leaving.data, w->leaving.size, added_cb, w);
}

static void loaded_cb(void *arg, int status)
{
    struct replica_writer *w = arg;
    if (status != 0) {
        w->cutter.fill = 0;
        writer_fail(w, TSR_EIO, SPILL_LOST_TEXT);
    }
    w->slow = false;
    spill_done(w);
}

static void load(struct replica_writer *w)
{
    w->cutter.fill = w->spill.size;
    spill_begin(w);
    spill_take(&w->spill, w->ctx, w->cutter.buffer, loaded_cb, w);
}

static void closed_cb(void *arg, int status)
{
    (void)status;
    spill_done(arg);
}

bool writer_feed_close(struct replica_writer *w)
{
    if (w->spill.file == NULL || (w->status == 0 && !w->aborted)) {
        return false;
    }
    spill_begin(w);
    spill_take(&w->spill, w->ctx, NULL, closed_cb, w);
    return true;
}

/* --- what comes ----------------------------------------------------------------------------- */

/* Whether so much of the next chunk has arrived that it gets a buffer. */
static bool wants_buffer(const struct replica_writer *w)
{
    size_t have = w->spill.size + w->rest.size;
    if (w->phase != WRITER_OPEN || w->spill_failed) {
        return have > 0;
    }
    return have >= (w->slow ? w->cutter.chunk_bytes : gather_bytes(w));
}

static void copy_zeros(struct replica_writer *w)
{
    memset(w->cutter.buffer, 0, w->zeros);
    w->zeros = 0;
}

/* Only counts the zeros at the beginning of a chunk, so that a zero chunk never touches its buffer.
 * False: the data must be copied. */
static bool skip_zeros(struct replica_writer *w, const uint8_t **data, size_t *size)
{
    size_t room = w->cutter.chunk_bytes - w->cutter.fill, n = *size < room ? *size : room;
    if (w->zeros != w->cutter.fill || !sparse_is_zero(*data, n)) {
        return false;
    }
    w->cutter.fill = w->zeros += n;
    *data += n;
    *size -= n;
    return true;
}

static void fill(struct replica_writer *w, const uint8_t **data, size_t *size)
{
    if (*size > 0 && !skip_zeros(w, data, size)) {
        copy_zeros(w);
        (void)cutter_feed(&w->cutter, data, size);
    }
    if (w->cutter.fill == w->cutter.chunk_bytes) {
        writer_dispatch(w);
        w->chunk_ms = loop_now_ms(w->ctx->loop);
    }
}

/* Processes waiting data as far as possible without waiting. */
static void take_rest(struct replica_writer *w)
{
    while (w->status == 0 && !w->spill_busy && (w->rest.size > 0 || w->spill.size > 0)) {
        if (w->cutter.buffer == NULL && !wants_buffer(w)) {
            if (w->slow && w->rest.size >= gather_bytes(w)) {
                spill_rest(w);
            }
            return;
        }
        if (!take_buffer(w)) {
            return;
        }
        if (w->spill.size > 0) {
            load(w);
            return;
        }
        const uint8_t *data = (const uint8_t *)w->rest.data;
        size_t size = w->rest.size;
        fill(w, &data, &size);
        buf_consume(&w->rest, w->rest.size - size);
    }
}

/* Whether more data from the source would only fill memory. */
static bool is_full(const struct replica_writer *w)
{
    if (w->whole_chunks && w->cutter.buffer == NULL && window_is_full(w)) {
        return true; /* the next chunk would be copied twice, first into `rest` */
    }
    return w->rest.size >= gather_bytes(w) * (w->spill_busy ? REST_PARTS : 1);
}

void writer_feed_more(struct replica_writer *w)
{
    if (w->status != 0 || w->aborted) {
        buf_clear(&w->rest);
    }
    take_rest(w);
    if (w->paused && w->phase == WRITER_OPEN && (w->status != 0 || !is_full(w))) {
        w->paused = false;
        w->fed_ms = w->chunk_ms = loop_now_ms(w->ctx->loop);
        w->busy++;
        w->options.on_drain(w->options.arg);
        w->busy--;
    }
}

/* The first bytes of a chunk have arrived. Decides by the time that they took whether the source is
 * slow. */
static void note_pace(struct replica_writer *w, size_t before)
{
    size_t gather = gather_bytes(w);
    if (w->cutter.buffer == NULL && w->spill.size == 0 && before < gather &&
        w->rest.size >= gather && loop_now_ms(w->ctx->loop) - w->chunk_ms >= GATHER_SLOW_MS) {
        w->slow = can_spill(w);
    }
}

bool writer_feed_empty(const struct replica_writer *w)
{
    return w->rest.size == 0 && w->spill.size == 0 && !w->spill_busy;
}

void replica_writer_refills(struct replica_writer *w)
{
    tsr_assert(w->received == 0);
    w->refills = true;
    for (size_t i = 0; i < w->host_count; i++) {
        w->hosts[i].ask = w->hosts[i].spare;
    }
}

void replica_writer_next_is(struct replica_writer *w, const struct chunk_id *chunk)
{
    w->known = writer_feed_empty(w) && w->cutter.fill == 0;
    w->next = *chunk;
    frames_free(w->ctx->upload_buffers, &w->next_frame);
}

void replica_writer_next_frame(struct replica_writer *w, const void *frame, size_t size)
{
    tsr_assert(w->next_frame.data == NULL);
    /* A writer that waited for a buffer with a frame could use up the room for that buffer. */
    if (w->known && frame != NULL && w->status == 0 &&
        (w->lender.on_return != NULL || take_buffer(w))) {
        w->next_frame = frames_copy(w->ctx->upload_buffers, frame, size);
    }
}

/* Copies whole chunks straight into buffers, as far as there are any. */
static void take_chunks(struct replica_writer *w, const uint8_t **data, size_t *size)
{
    while (w->status == 0 && *size >= w->cutter.chunk_bytes && writer_feed_empty(w) &&
           take_buffer(w)) {
        fill(w, data, size);
    }
}

bool replica_writer_write(struct replica_writer *w, const void *data, size_t size)
{
    const uint8_t *p = data;
    tsr_assert(w->phase == WRITER_OPEN);
    if (w->status != 0) {
        return true; /* thrown away; on_fail reports it */
    }
    w->fed_ms = loop_now_ms(w->ctx->loop);
    w->received += size;
    w->whole_chunks = size >= w->cutter.chunk_bytes;
    if (w->rest.size == 0 && w->cutter.buffer != NULL && !w->spill_busy) {
        fill(w, &p, &size);
    }
    take_chunks(w, &p, &size);
    size_t before = w->rest.size;
    if (size > 0 && w->status == 0 && buf_append(&w->rest, p, size) != 0) {
        writer_fail(w, TSR_ENOMEM, "out of memory");
    }
    note_pace(w, before);
    take_rest(w);
    w->paused = w->status == 0 && is_full(w);
    return !w->paused;
}

bool replica_writer_trade(struct replica_writer *w, void **buffer, size_t size)
{
    const struct replica_ctx *ctx = w->ctx;
    void *full = *buffer;
    tsr_assert(w->phase == WRITER_OPEN);
    tsr_assert(bufpool_buffer_bytes(ctx->relay_buffers) ==
               bufpool_buffer_bytes(ctx->upload_buffers));
    if (w->status != 0 || size != w->cutter.chunk_bytes || w->cutter.fill != 0 ||
        !writer_feed_empty(w) || !take_buffer(w)) {
        return replica_writer_write(w, full, size);
    }
    *buffer = w->cutter.buffer;
    w->cutter.buffer = full;
    w->cutter.fill = size;
    w->cutter.total += size;
    w->received += size;
    w->whole_chunks = true;
    writer_dispatch(w);
    w->fed_ms = w->chunk_ms = loop_now_ms(ctx->loop);
    w->paused = w->status == 0 && is_full(w);
    return !w->paused;
}

/* --- time passes, the end ------------------------------------------------------------------- */

/* At this pace the chunk would occupy its buffer for too long. */
static bool chunk_is_slow(const struct replica_writer *w, uint64_t now)
{
    uint64_t took = now - w->chunk_ms;
    return took >= ESTIMATE_MS && w->cutter.fill * CHUNK_SLOW_MS < w->cutter.chunk_bytes * took;
}

void writer_feed_tick(struct replica_writer *w)
{
    uint64_t now = loop_now_ms(w->ctx->loop);
    if (w->phase != WRITER_OPEN || w->paused || w->cutter.buffer == NULL || w->spill_busy) {
        return;
    }
    if (chunk_is_slow(w, now) && can_spill(w)) {
        copy_zeros(w);
        spill_begin(w);
        spill_add(&w->spill, w->ctx, w->cutter.buffer, w->cutter.fill, moved_cb, w);
    } else if (now - w->fed_ms >= WRITER_SILENT_MS &&
               (bufpool_wanted(w->ctx->upload_buffers) || writer_share_wanted(w))) {
        writer_fail(w, TSR_EUNAVAILABLE, WRITER_SILENT_TEXT);
    }
}

void writer_feed_init(struct replica_writer *w)
{
    buf_init(&w->rest);
    w->waiter.cb = waiter_cb;
    list_init(&w->waiter.node);
    w->fed_ms = w->chunk_ms = loop_now_ms(w->ctx->loop);
}
