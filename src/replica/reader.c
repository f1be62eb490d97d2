/* The reader: fetches a window of chunks ahead of what the client takes, and returns them in order.
 *
 * The manifest comes from this host or from a peer. Then `fill` opens slots for the next chunks. A
 * zero chunk is ready at once. For a plain connection, a local chunk becomes a file range, unless
 * it is stored packed. All others get a buffer and are fetched, several at a time. `next` returns
 * the first slot when it is ready, and releases it at the following call.
 *
 * Each reader may always use two buffers, one for the chunk that leaves and one for the chunk that
 * arrives. It gets more only while half of all buffers are free. The earliest slot gets its buffer
 * first, so the window always moves. Without buffers, a plain local chunk becomes a file range on
 * any connection. If a client has not taken its piece after two seconds while others wait for
 * memory, it loses its buffers, including that of the piece. The rest of the piece is fetched again
 * when the client continues.
 *
 * A slot that failed ends the reading there: everything before it was good, and nothing follows.
 * The reader can be closed at any time. Operations under way end by themselves and free it. */
#include "replica/fetch.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/list.h"
#include "tessera/replica.h"
#include "tessera/replica/manifests.h"

enum {
    WINDOW = 5,
    BUFFERS_MIN = 2,
    STALL_MS = 2000,
    TICK_MS = 1000,
};

/* These pages are never written, so the system backs them all with its single page of zeros. */
static uint8_t zeros[CHUNK_BYTES_MAX];

enum slot_state { SLOT_OPENING, SLOT_NEEDS_BUFFER, SLOT_FETCHING, SLOT_READY };

struct read_slot {
    struct list node;
    struct replica_reader *r;
    uint32_t n;
    enum slot_state state;
    int status;
    struct chunk_open open;
    bool file, zero;
    bool here;    /* the chunk is in our store, which has no plain file for it */
    bool blocked; /* our store could not tell whether it has the chunk */
    void *buffer;
    struct chunk_frame frame; /* it comes and goes with the bytes in the buffer */
    void *fetch;              /* a struct fetch, or the request of the supplier */
    size_t taken;             /* how much of the chunk's part of the range was taken */
};

struct replica_reader {
    struct replica_ctx *ctx;
    struct chunk_id id;       /* of the manifest, which is held here until the reader ends */
    struct manifest manifest; /* borrowed from `shared` or from the supplier, until the close */
    bool have_manifest, here; /* the manifest is in our own store */
    uint64_t offset, end;     /* of the range, once the size is known */
    uint64_t length;
    bool want_files, no_files, with_frames;
    struct source_set sources;
    struct manifests_request *shared;
    struct replica_supplier *supplier; /* or NULL */

    struct list slots; /* in order; the first slot may be the one that the caller has */
    unsigned slot_count, held;
    uint32_t next_n, end_n; /* chunks to be opened */
    struct bufpool_waiter waiter;
    bool waiting, given;
    size_t given_size;
    uint64_t given_ms;
    bool parked; /* without memory until the next piece is asked for */
    struct timer timer;
    replica_give_up_fn give_up;
    void *give_up_arg;

    replica_open_cb open_cb;
    replica_piece_cb piece_cb;
    void *open_arg, *piece_arg;
    struct task task;
    bool task_posted, closed;
    unsigned busy; /* callbacks that are still to come */
};

static void fill(struct replica_reader *r);
static void serve_buffers(struct replica_reader *r);

/* --- slots ---------------------------------------------------------------------------------- */

static struct read_slot *first_slot(struct replica_reader *r)
{
    return list_empty(&r->slots) ? NULL : container_of(r->slots.next, struct read_slot, node);
}

/* The offset in its chunk of the part that was not taken yet. */
static size_t slot_rest(const struct read_slot *slot, size_t *size_out)
{
    const struct replica_reader *r = slot->r;
    uint64_t start = (uint64_t)slot->n * r->manifest.chunk_bytes;
    uint64_t stop = start + manifest_chunk_size(&r->manifest, slot->n);
    uint64_t from = (start > r->offset ? start : r->offset) + slot->taken;
    uint64_t to = stop < r->end ? stop : r->end;
    *size_out = (size_t)(to - from);
    return (size_t)(from - start);
}

static void maybe_free(struct replica_reader *r)
{
    if (!r->closed || r->busy > 0 || r->task_posted) {
        return;
    }
    if (r->ctx->chunks != NULL) {
        chunk_manifest_release(r->ctx->chunks, &r->id);
    }
    free(r);
}

static void slot_cancel(struct read_slot *slot)
{
    if (slot->r->supplier != NULL) {
        slot->r->supplier->cancel(slot->fetch);
    } else {
        fetch_cancel(slot->fetch);
    }
}

/* Frees a slot that has no operation under way except perhaps a fetch. */
static void slot_free(struct read_slot *slot)
{
    struct replica_reader *r = slot->r;
    void *buffer = slot->buffer;
    if (slot->fetch != NULL) {
        slot_cancel(slot); /* returns the buffer */
        buffer = NULL;
        r->held--;
    }
    if (slot->file) {
        chunk_release(r->ctx->chunks, &slot->open.place);
    }
    list_remove(&slot->node);
    r->slot_count--;
    free(slot->frame.data);
    free(slot);
    if (buffer != NULL) {
        r->held--;
        bufpool_put(r->ctx->relay_buffers, buffer); /* may wake our own waiter */
    }
}

static void deliver_task(struct task *task);

/* The caller waits, and the first slot is ready or has failed. */
static void deliver_soon(struct replica_reader *r)
{
    struct read_slot *slot = first_slot(r);
    if (r->piece_cb == NULL || r->task_posted ||
        (slot != NULL ? slot->state != SLOT_READY : r->next_n < r->end_n)) {
        return;
    }
    r->task_posted = true;
    r->task.run = deliver_task;
    loop_post(r->ctx->loop, &r->task);
}

static void slot_ready(struct read_slot *slot, int status)
{
    slot->state = SLOT_READY;
    slot->status = status;
    deliver_soon(slot->r);
}

static void fetched_cb(void *arg, int status, size_t size)
{
    struct read_slot *slot = arg;
    (void)size;
    slot->fetch = NULL;
    slot_ready(slot, status == TSR_EAGAIN ? TSR_EUNAVAILABLE : status);
}

/* --- buffers -------------------------------------------------------------------------------- */

/* Whether the store here was asked for a file. */
static bool slot_asked(const struct read_slot *slot)
{
    return slot->open.cb != NULL;
}

static void fetch_slot(struct read_slot *slot, void *buffer)
{
    struct replica_reader *r = slot->r;
    struct chunk_part part;
    part.offset = slot_rest(slot, &part.size);
    bool whole = part.size == manifest_chunk_size(&r->manifest, slot->n);
    /* A store that has no file of the chunk may still have it in memory from the last part. */
    bool local = !slot_asked(slot) || slot->here || (!whole && !r->here);
    struct fetch_options o = {
        .ctx = r->ctx,
        .pool = r->ctx->relay_buffers,
        .sources = &r->sources,
        .id = r->manifest.chunks[slot->n],
        .size = manifest_chunk_size(&r->manifest, slot->n),
        .flags = (local ? FETCH_LOCAL : 0u) | (r->here ? FETCH_HEAL : 0u) |
                 (r->no_files ? FETCH_VERIFY | FETCH_MANY : 0u) |
                 (slot->blocked ? FETCH_BLOCKED : 0u),
        .buffer = buffer,
        .part = whole ? (struct chunk_part){0} : part,
        .frame_out = whole && r->with_frames ? &slot->frame : NULL,
        .cb = fetched_cb,
        .arg = slot,
    };
    slot->buffer = buffer;
    slot->state = SLOT_FETCHING;
    slot->fetch = r->supplier != NULL
                      ? r->supplier->get(r->supplier, slot->n, buffer, fetched_cb, slot)
                      : fetch_start(&o);
    if (slot->fetch == NULL) {
        slot_ready(slot, TSR_ENOMEM);
    }
}

/* The slot whose turn it is to get a buffer, or NULL. One that is being opened may turn out to need
 * a buffer. If later slots had taken all by then, the window would never move again. */
static struct read_slot *next_for_buffer(struct replica_reader *r)
{
    list_each(node, &r->slots)
    {
        struct read_slot *slot = container_of(node, struct read_slot, node);
        if (slot->state == SLOT_OPENING || slot->state == SLOT_NEEDS_BUFFER) {
            return slot->state == SLOT_NEEDS_BUFFER ? slot : NULL;
        }
    }
    return NULL;
}

static void waiter_cb(struct bufpool_waiter *waiter, void *buffer)
{
    struct replica_reader *r = container_of(waiter, struct replica_reader, waiter);
    struct read_slot *slot = next_for_buffer(r);
    r->waiting = false;
    if (slot == NULL) {
        bufpool_put(r->ctx->relay_buffers, buffer);
        return;
    }
    r->held++;
    fetch_slot(slot, buffer);
    serve_buffers(r);
}

static void *take_buffer(struct replica_reader *r)
{
    struct bufpool *pool = r->ctx->relay_buffers;
    if (r->waiting || (r->held >= BUFFERS_MIN && bufpool_crowded(pool, 2))) {
        return NULL;
    }
    void *buffer = bufpool_get(pool);
    if (buffer != NULL) {
        r->held++;
    } else if (r->held < BUFFERS_MIN) {
        r->waiting = true;
        bufpool_wait(pool, &r->waiter);
    }
    return buffer;
}

static void slot_open(struct read_slot *slot);

/* Starts everything that works without a buffer. */
static void do_without_buffers(struct replica_reader *r)
{
    list_each(node, &r->slots)
    {
        struct read_slot *slot = container_of(node, struct read_slot, node);
        if (slot->state == SLOT_NEEDS_BUFFER && !slot_asked(slot) && r->ctx->chunks != NULL) {
            slot_open(slot);
        }
    }
}

static void serve_buffers(struct replica_reader *r)
{
    struct read_slot *slot;
    void *buffer;
    if (r->parked) {
        return;
    }
    while ((slot = next_for_buffer(r)) != NULL && (buffer = take_buffer(r)) != NULL) {
        fetch_slot(slot, buffer);
    }
    if (r->waiting && !r->no_files) {
        do_without_buffers(r);
    }
}

/* --- the window ----------------------------------------------------------------------------- */

static void opened_cb(struct chunk_open *req, int status)
{
    struct read_slot *slot = req->arg;
    struct replica_reader *r = slot->r;
    r->busy--;
    slot->file = status == 0;
    if (r->closed) {
        slot_free(slot);
        maybe_free(r);
        return;
    }
    if (status == 0 && req->place.size == manifest_chunk_size(&r->manifest, slot->n)) {
        slot_ready(slot, 0);
        serve_buffers(r);
        return;
    }
    if (slot->file) {
        chunk_release(r->ctx->chunks, &req->place);
        slot->file = false;
    }
    slot->here = status == TSR_ENOTSUP;
    slot->blocked = search_is_blocked(status);
    slot->state = SLOT_NEEDS_BUFFER;
    serve_buffers(r);
}

static void slot_open(struct read_slot *slot)
{
    struct replica_reader *r = slot->r;
    slot->state = SLOT_OPENING;
    slot->open.loop = r->ctx->loop;
    slot->open.cb = opened_cb;
    slot->open.arg = slot;
    slot->open.id = r->manifest.chunks[slot->n];
    r->busy++;
    chunk_open(r->ctx->chunks, &slot->open);
}

static void slot_start(struct read_slot *slot)
{
    struct replica_reader *r = slot->r;
    if (slot->zero) {
        slot->state = SLOT_READY;
    } else if (r->want_files && r->ctx->chunks != NULL) {
        slot_open(slot);
    } else {
        slot->state = SLOT_NEEDS_BUFFER;
    }
}

static void fill(struct replica_reader *r)
{
    unsigned window = r->no_files && digest_batch_is_on() ? DIGEST_BATCH : WINDOW;
    while (r->slot_count < window && r->next_n < r->end_n) {
        struct read_slot *slot = calloc(1, sizeof *slot);
        if (slot == NULL) {
            /* read fewer chunks ahead; if there are none at all, the next piece reports it */
            break;
        }
        slot->r = r;
        slot->n = r->next_n++;
        slot->zero = chunk_id_is_zero(&r->manifest.chunks[slot->n]);
        list_push(&r->slots, &slot->node);
        r->slot_count++;
        slot_start(slot);
    }
    serve_buffers(r);
}

/* --- pieces --------------------------------------------------------------------------------- */

static struct replica_piece piece_of(const struct read_slot *slot)
{
    const struct manifest *m = &slot->r->manifest;
    struct replica_piece piece = {.fd = -1};
    size_t at = slot_rest(slot, &piece.size);
    if (slot->file) {
        piece.file = true;
        piece.fd = slot->open.place.fd;
        piece.offset = slot->open.place.offset + (int64_t)at;
    } else if (slot->zero) {
        piece.data = zeros;
    } else {
        piece.data = (const uint8_t *)slot->buffer + at;
        piece.chunk = piece.size == manifest_chunk_size(m, slot->n) ? &m->chunks[slot->n] : NULL;
        piece.frame = slot->frame.data;
        piece.frame_size = slot->frame.size;
    }
    return piece;
}

/* The caller no longer needs the piece that it got. */
static void take_given(struct replica_reader *r)
{
    struct read_slot *slot = first_slot(r);
    size_t left;
    r->given = false;
    slot->taken += r->given_size;
    (void)slot_rest(slot, &left);
    if (left == 0) {
        slot_free(slot);
    }
}

static void deliver_task(struct task *task)
{
    struct replica_reader *r = container_of(task, struct replica_reader, task);
    r->task_posted = false;
    if (r->closed) {
        maybe_free(r);
        return;
    }
    struct read_slot *slot = first_slot(r);
    if (r->piece_cb == NULL || (slot != NULL && slot->state != SLOT_READY)) {
        return;
    }
    struct replica_piece piece = {.fd = -1};
    int status = 0;
    if (slot != NULL) {
        status = slot->status;
        r->given = status == 0;
        if (status == 0) {
            piece = piece_of(slot);
            r->given_size = piece.size;
            r->given_ms = loop_now_ms(r->ctx->loop);
        }
    } else if (r->next_n < r->end_n) {
        status = TSR_ENOMEM;
    }
    replica_piece_cb cb = r->piece_cb;
    r->piece_cb = NULL;
    cb(r->piece_arg, status, status == 0 ? &piece : NULL);
}

void replica_reader_next(struct replica_reader *r, replica_piece_cb cb, void *arg)
{
    tsr_assert(r->have_manifest && r->piece_cb == NULL && !r->closed);
    if (r->given) {
        take_given(r);
    }
    r->parked = false;
    r->piece_cb = cb;
    r->piece_arg = arg;
    fill(r);
    if (list_empty(&r->slots) && !r->task_posted) { /* the end, or no memory */
        r->task_posted = true;
        r->task.run = deliver_task;
        loop_post(r->ctx->loop, &r->task);
    }
    deliver_soon(r);
}

void **replica_reader_buffer(struct replica_reader *r)
{
    tsr_assert(r->given && r->give_up == NULL);
    return &first_slot(r)->buffer;
}

/* --- clients that stall --------------------------------------------------------------------- */

static void slot_park(struct read_slot *slot)
{
    struct replica_reader *r = slot->r;
    void *buffer = slot->buffer;
    if (slot->fetch != NULL) {
        slot_cancel(slot); /* returns the buffer */
        slot->fetch = NULL;
        buffer = NULL;
    }
    slot->state = SLOT_NEEDS_BUFFER;
    slot->buffer = NULL;
    free(slot->frame.data);
    slot->frame = (struct chunk_frame){0};
    r->held--;
    if (buffer != NULL) {
        bufpool_put(r->ctx->relay_buffers, buffer);
    }
}

/* Gives all memory to those who wait. */
static void park(struct replica_reader *r)
{
    struct read_slot *given = first_slot(r);
    size_t again = 0;
    bool given_up =
        given->buffer != NULL && r->give_up != NULL && r->give_up(r->give_up_arg, &again);
    r->given_size -= again;
    r->parked = true;
    if (r->waiting) {
        r->waiting = false;
        bufpool_unwait(r->ctx->relay_buffers, &r->waiter);
    }
    list_each(node, &r->slots)
    {
        struct read_slot *slot = container_of(node, struct read_slot, node);
        if (slot->buffer != NULL && (slot != given || given_up)) {
            slot_park(slot);
        }
    }
}

static void tick(struct timer *timer)
{
    struct replica_reader *r = container_of(timer, struct replica_reader, timer);
    timer_start(&r->timer, TICK_MS);
    if (r->given && !r->parked && loop_now_ms(r->ctx->loop) - r->given_ms >= STALL_MS &&
        bufpool_wanted(r->ctx->relay_buffers)) {
        park(r);
    }
}

void replica_reader_on_wanted(struct replica_reader *r, replica_give_up_fn give_up, void *arg)
{
    r->give_up = give_up;
    r->give_up_arg = arg;
}

/* --- open ----------------------------------------------------------------------------------- */

static void begin(struct replica_reader *r)
{
    const struct manifest *m = &r->manifest;
    if (r->offset > m->size) {
        r->offset = m->size;
    }
    r->end = r->length < m->size - r->offset ? r->offset + r->length : m->size;
    if (r->end > r->offset) {
        r->next_n = (uint32_t)(r->offset / m->chunk_bytes);
        r->end_n = (uint32_t)((r->end - 1) / m->chunk_bytes) + 1;
    }
    r->have_manifest = true;
    timer_start(&r->timer, TICK_MS);
    fill(r); /* read ahead while the head of the reply is made */
}

static void manifest_cb(void *arg, int status, const struct manifest *manifest, bool here)
{
    struct replica_reader *r = arg;
    if (status == 0) {
        r->manifest = *manifest;
        r->here = here;
        if (manifest->chunk_bytes != r->ctx->chunk_bytes) {
            status = TSR_ECORRUPT; /* buffers have the cluster's chunk size */
        }
    }
    if (status == 0) {
        begin(r);
    }
    r->open_cb(r->open_arg, status, status == 0 ? r->manifest.size : 0);
}

static struct replica_reader *reader_new(struct replica_ctx *ctx, uint64_t offset, uint64_t length)
{
    struct replica_reader *r = calloc(1, sizeof *r);
    if (r == NULL) {
        return NULL;
    }
    r->ctx = ctx;
    r->offset = offset;
    r->length = length;
    r->waiter.cb = waiter_cb;
    list_init(&r->waiter.node);
    timer_init(&r->timer, ctx->loop, tick);
    list_init(&r->slots);
    return r;
}

struct replica_reader *replica_reader_supplied(struct replica_ctx *ctx,
                                               const struct manifest *manifest, uint64_t offset,
                                               uint64_t length, struct replica_supplier *supplier)
{
    struct replica_reader *r = reader_new(ctx, offset, length);
    if (r != NULL) {
        r->supplier = supplier;
        r->manifest = *manifest;
        begin(r);
    }
    return r;
}

int replica_reader_open(struct replica_ctx *ctx, const struct chunk_id *manifest, uint64_t offset,
                        uint64_t length, const uint64_t *hosts, size_t host_count, bool want_files,
                        replica_open_cb cb, void *arg, struct replica_reader **out)
{
    struct replica_reader *r = reader_new(ctx, offset, length);
    if (r == NULL) {
        return TSR_ENOMEM;
    }
    r->want_files = want_files;
    r->open_cb = cb;
    r->open_arg = arg;
    sources_init(&r->sources, ctx->self, hosts, host_count);
    r->shared = manifests_get(ctx, manifest, &r->sources, manifest_cb, r);
    if (r->shared == NULL) {
        free(r);
        return TSR_ENOMEM;
    }
    r->id = *manifest;
    if (ctx->chunks != NULL) {
        chunk_manifest_hold(ctx->chunks, manifest);
    }
    *out = r;
    return 0;
}

void replica_reader_in_memory(struct replica_reader *r)
{
    r->no_files = true;
}

void replica_reader_with_frames(struct replica_reader *r)
{
    r->with_frames = true;
}

void replica_reader_trace(struct replica_reader *r, const char *image, const char *request)
{
    trace_set(&r->sources.trace, image, request);
}

void replica_reader_close(struct replica_reader *r)
{
    if (r == NULL) {
        return;
    }
    tsr_assert(!r->closed);
    r->closed = true;
    r->piece_cb = NULL;
    timer_stop(&r->timer);
    if (r->waiting) {
        bufpool_unwait(r->ctx->relay_buffers, &r->waiter);
    }
    if (r->shared != NULL) {
        manifests_release(r->shared);
    }
    list_each(node, &r->slots)
    {
        struct read_slot *slot = container_of(node, struct read_slot, node);
        if (slot->state != SLOT_OPENING) {
            slot_free(slot);
        }
    }
    maybe_free(r);
}
