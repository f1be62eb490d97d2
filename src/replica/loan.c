/* Borrowers already hold other memory: a reader the buffer that it fills, and an upload its chunk.
 * If they queued for a relay buffer, they could hold all of them and wait for each other. So a loan
 * only takes a relay buffer that is free, and otherwise queues for the loop's reserve. Those
 * buffers are busy only while a disk, a peer or a processor works, so that queue always moves. */
#include "replica/loan.h"

#include <stdlib.h>
#include <string.h>

#include "replica/frames.h"
#include "tessera/base/assert.h"
#include "tessera/replica/shared_chunks.h"

enum { LOOK_AGAIN_MS = 50 }; /* for a relay buffer, while it queues for the reserve */

/* These pages are never written, so the system backs them all with its single page of zeros. */
static uint8_t zeros[CHUNK_BYTES_MAX];

struct loan {
    struct replica_ctx *ctx;
    struct stored_image *image; /* not used after the callback */
    uint32_t n;
    unsigned flags;
    loan_cb cb; /* NULL: the loan has ended, and waits for `other` or `read` */
    void *arg;
    struct timer timer;

    struct shared_use use;
    struct shared_waiter other; /* the load of another borrower */
    bool awaits_other, alone;
    struct work read; /* of a shared chunk's file */
    bool in_file, reading;

    struct bufpool *pool; /* of `buffer`, or the one for which it queues */
    struct bufpool_waiter waiter;
    bool queued;
    void *buffer;
    void *fetch; /* a struct fetch, or the request of the supplier */
    struct chunk_frame frame;

    bool loaded;
    int status;
    const void *data;
};

static void put_buffer(struct loan *l)
{
    void *buffer = l->buffer;
    l->buffer = NULL;
    if (buffer != NULL) {
        bufpool_put(l->pool, buffer);
    }
}

static void leave_queue(struct loan *l)
{
    if (l->queued) {
        l->queued = false;
        bufpool_unwait(l->pool, &l->waiter);
    }
}

static void end_use(struct loan *l, bool failed)
{
    if (l->use.chunk != NULL) {
        shared_chunks_release(l->ctx, &l->use, failed);
    }
}

/* A supplier calls this while it walks its own lists, so the borrower hears of it later. */
static void fetched(void *arg, int status, size_t size)
{
    struct loan *l = arg;
    l->fetch = NULL;
    l->loaded = true;
    l->status = status == TSR_EAGAIN ? TSR_EUNAVAILABLE : status;
    l->frame = frames_adopt(l->ctx->relay_buffers, l->frame);
    l->data = l->buffer;
    if (status != 0) {
        end_use(l, true);
        put_buffer(l);
    } else if (l->use.chunk != NULL &&
               shared_chunks_fill(l->ctx->shared_chunks, &l->use, &l->buffer, size)) {
        put_buffer(l);
    }
    timer_start(&l->timer, 0);
}

static void fetch(struct loan *l)
{
    struct stored_image *image = l->image;
    struct fetch_options o = {
        .ctx = l->ctx,
        .pool = l->pool,
        .sources = image->sources,
        .id = image->manifest->chunks[l->n],
        .size = manifest_chunk_size(image->manifest, l->n),
        .flags = FETCH_LOCAL | (image->here ? FETCH_HEAL : 0u) |
                 ((l->flags & LOAN_HASHED) != 0 ? FETCH_VERIFY : 0u),
        .buffer = l->buffer,
        .frame_out = (l->flags & LOAN_WITH_FRAME) != 0 ? &l->frame : NULL,
        .cb = fetched,
        .arg = l,
    };
    l->fetch = image->supplier != NULL
                   ? image->supplier->get(image->supplier, l->n, l->pool, l->buffer, fetched, l)
                   : fetch_start(&o);
    if (l->fetch == NULL) {
        fetched(l, TSR_ENOMEM, 0);
    }
}

static void read_run(struct work *work)
{
    struct loan *l = container_of(work, struct loan, read);
    l->status = shared_chunks_read_file(l->ctx->shared_chunks, &l->use, l->buffer);
}

static void read_done(struct work *work)
{
    struct loan *l = container_of(work, struct loan, read);
    l->reading = false;
    end_use(l, false);
    if (l->cb == NULL) {
        loan_end(l);
    } else if (l->status != 0) {
        fetch(l);
    } else {
        l->cb(l->arg, 0, l->buffer);
    }
}

static void read_file(struct loan *l)
{
    l->reading = true;
    l->read = (struct work){.loop = l->ctx->loop, .run = read_run, .done = read_done};
    pool_submit(l->ctx->spill.pool, &l->read);
}

static void other_load_ended(struct task *task)
{
    struct loan *l = container_of(task, struct loan, other.task);
    loop_arrived(l->ctx->loop);
    l->awaits_other = false;
    l->alone = l->other.failed;
    if (l->cb == NULL) {
        free(l);
    } else {
        timer_start(&l->timer, 0);
    }
}

/* Whether another loan has brought the chunk into memory, or is loading it. If it is not in a file
 * either, others wait for this loan as soon as it has its buffer. */
static bool find_shared(struct loan *l)
{
    const struct stored_image *image = l->image;
    if (image->entered == 0 || l->alone || l->in_file) {
        return false;
    }
    struct shared_key key = {.image = image->audience,
                             .id = image->manifest->chunks[l->n],
                             .stamp = {l->flags & LOAN_HASHED},
                             .ranged = image->ranged};
    l->use = (struct shared_use){.takes_file = true,
                                 .purpose = (l->flags & LOAN_MINOR) != 0 ? SHARED_MINOR_SOURCE
                                                                         : SHARED_MAIN_SOURCE};
    l->other = (struct shared_waiter){.task.run = other_load_ended, .loop = l->ctx->loop};
    enum shared_answer answer =
        shared_chunks_find(l->ctx->shared_chunks, &key, l->buffer != NULL, &l->use, &l->other);
    l->awaits_other = answer == SHARED_COMING;
    l->in_file = answer == SHARED_FOUND && l->use.data == NULL;
    l->loaded = answer == SHARED_FOUND && !l->in_file;
    l->data = l->use.data;
    return l->awaits_other || l->loaded;
}

static void buffer_came(struct bufpool_waiter *waiter, void *buffer)
{
    struct loan *l = container_of(waiter, struct loan, waiter);
    l->queued = false;
    l->buffer = buffer;
    timer_start(&l->timer, 0);
}

static bool take_buffer(struct loan *l)
{
    struct bufpool *relay = l->ctx->relay_buffers, *reserve = l->ctx->reserve_buffers;
    void *buffer = bufpool_get(relay);
    if (buffer != NULL) {
        leave_queue(l);
        l->pool = relay;
        l->buffer = buffer;
    } else if (!l->queued && reserve != NULL) {
        l->pool = reserve;
        l->buffer = bufpool_get(reserve);
        l->queued = l->buffer == NULL;
        if (l->queued) {
            bufpool_wait(reserve, &l->waiter);
        }
    }
    return l->buffer != NULL;
}

static void step(struct timer *timer)
{
    struct loan *l = container_of(timer, struct loan, timer);
    if (!l->loaded) {
        bool shared = find_shared(l);
        if (!shared && l->buffer == NULL) {
            if (!take_buffer(l)) {
                timer_start(timer, LOOK_AGAIN_MS);
                return;
            }
            shared = find_shared(l);
        }
        if (l->in_file) {
            read_file(l);
            return;
        }
        if (!shared) {
            fetch(l);
            return;
        }
        leave_queue(l);
        put_buffer(l);
    }
    if (l->loaded) {
        l->cb(l->arg, l->status, l->status == 0 ? l->data : NULL);
    }
}

struct loan *loan_start(struct stored_image *image, uint32_t n, unsigned flags, loan_cb cb,
                        void *arg)
{
    struct loan *l = malloc(sizeof(*l));
    if (l == NULL) {
        return NULL;
    }
    *l = (struct loan){.ctx = image->ctx,
                       .image = image,
                       .n = n,
                       .flags = flags,
                       .cb = cb,
                       .arg = arg,
                       .waiter.cb = buffer_came,
                       .loaded = chunk_id_is_zero(&image->manifest->chunks[n]),
                       .data = zeros};
    list_init(&l->waiter.node);
    timer_init(&l->timer, l->ctx->loop, step);
    timer_start(&l->timer, 0);
    return l;
}

struct chunk_frame loan_frame(const struct loan *loan)
{
    return loan->frame;
}

void loan_mark_used_up(struct loan *loan)
{
    loan->use.used_up = true;
}

void loan_end(struct loan *l)
{
    if (l == NULL) {
        return;
    }
    l->cb = NULL;
    if (l->reading) {
        return;
    }
    timer_stop(&l->timer);
    leave_queue(l);
    if (l->fetch != NULL) { /* its buffer returns when the fetch has ended */
        l->buffer = NULL;
        if (l->image->supplier != NULL) {
            l->image->supplier->cancel(l->fetch);
        } else {
            fetch_cancel(l->fetch);
        }
    }
    end_use(l, false);
    frames_free(l->ctx->relay_buffers, &l->frame);
    put_buffer(l);
    if (!l->awaits_other || shared_chunks_unwait(l->ctx->shared_chunks, &l->other)) {
        free(l);
    }
}
