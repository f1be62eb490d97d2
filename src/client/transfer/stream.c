/* The calling thread reads the data into a ring of blocks, and informs the user. The sender runs on
 * a loop of its own, so that it renews the stream while a read blocks. Its calls block too, so each
 * line has a thread. */
#include "client/transfer/stream.h"

#include <pthread.h>
#include <stdlib.h>
#include <time.h>

#include "client/transfer/abandoned.h"
#include "client/transfer/refusal.h"
#include "client/transfer/stream_hosts.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/meter.h"
#include "tessera/client/observer.h"

enum { BLOCK = 512 << 10, BLOCKS = 4, LOOK_MS = 100 };
enum { CHECK_WAIT_MS = 5 * 60 * 1000 }; /* at least, whatever time the user allows for hosts */

struct carrier {
    struct work work;
    struct sending *sending;
    struct sender_call call;
    bool announces; /* the piece itself follows */
    int status;
    json_t *answer;
};

struct sending {
    struct stream *s;
    struct stream_hosts *hosts;
    struct loop *loop;
    struct pool *encoder_pool, *line_pool;
    struct task wake;

    /* The calling thread's. */
    struct meter meter;
    int64_t bytes_read;
    bool is_stalled, shows_check;

    /* The loop's. */
    struct sender *sender;
    struct carrier carriers[SENDER_LINES];
    struct work cancellation;
    unsigned busy, borrowed;
    bool feeds, closes, cancels;
    uint64_t bytes_carried;
    struct link_meter link;

    pthread_mutex_t lock; /* for the rest, except the data of a block that is not handed over */
    pthread_cond_t changed;
    bool is_woken, is_left, is_over;
    enum sender_outcome outcome;
    int status; /* of a refusal */
    json_t *refusal;
    int64_t checked; /* -1: the stream is not sealed */
    uint64_t filled, taken;
    struct block {
        size_t size; /* 0: the data has ended */
        char data[BLOCK];
    } blocks[BLOCKS];
};

/* --- in the pool ---------------------------------------------------------------------------- */

static void carry_run(struct work *work)
{
    struct carrier *c = container_of(work, struct carrier, work);
    json_decref(c->answer);
    c->status = c->announces ? stream_hosts_announce(c->sending->hosts, &c->call, &c->answer)
                             : stream_hosts_call(c->sending->hosts, &c->call, &c->answer);
}

static void cancel_run(struct work *work)
{
    stream_hosts_cancel(container_of(work, struct sending, cancellation)->hosts);
}

/* --- on the loop ---------------------------------------------------------------------------- */

/* The lines use the sender's memory. */
static void close_if_idle(struct sending *t)
{
    if (t->busy == 0) {
        sender_free(&t->sender);
        uv_loop_stop(t->loop);
    }
}

static void cancel_done(struct work *work)
{
    struct sending *t = container_of(work, struct sending, cancellation);
    t->busy--;
    if (t->closes) {
        close_if_idle(t);
    }
}

/* An earlier upload may be waiting for the quota of a refused stream. The calling thread cannot
 * give that back while it waits for its producer. */
static void give_way(struct sending *t)
{
    if (t->is_over && t->status == 413 && t->busy == 0 && !t->cancels) {
        t->cancels = true;
        t->busy++;
        t->cancellation = (struct work){.loop = t->loop, .run = cancel_run, .done = cancel_done};
        pool_submit(t->line_pool, &t->cancellation);
    }
}

static void submit(struct carrier *c, bool announces)
{
    c->announces = announces;
    c->sending->busy++;
    pool_submit(c->sending->line_pool, &c->work);
}

static void carry_done(struct work *work)
{
    struct carrier *c = container_of(work, struct carrier, work);
    struct sending *t = c->sending;
    int status = c->status;
    t->busy--;
    if (t->closes) {
        close_if_idle(t);
    } else if (c->announces && status == 200) {
        submit(c, false);
        sender_admitted(t->sender, c->call.line);
    } else {
        json_auto_t *answer = c->answer; /* the sender may start the next call of this line */
        c->answer = NULL;
        pthread_mutex_lock(&t->lock);
        t->checked = status == 202 ? json_int(answer, "bytes_checked", 0) : t->checked;
        if (!t->is_over) {
            t->status = status;
            json_decref(t->refusal);
            t->refusal = json_incref(answer);
        }
        pthread_mutex_unlock(&t->lock);
        sender_answered(t->sender, c->call.line, status > 0 ? status : 0, answer);
        give_way(t);
    }
}

static void carry(void *arg, const struct sender_call *call)
{
    struct sending *t = arg;
    if (!t->closes) {
        t->carriers[call->line].call = *call;
        t->bytes_carried += call->size;
        submit(&t->carriers[call->line], call->is_awaited);
    }
}

/* Each sender of a file compresses until it has measured the link itself. So that a thin disk costs
 * no more as a stream, that goes on until the link has carried as much as one plain piece. */
static const struct link_meter *link_of(void *arg)
{
    struct sending *t = arg;
    t->link = stream_hosts_link(t->hosts);
    if (t->bytes_carried < SENDER_PIECE_MAX && link_meter_is_fast(&t->link)) {
        t->link = (struct link_meter){0};
    }
    return t->s->conn->socket == NULL ? &t->link : NULL;
}

/* Gives the sender the blocks that wait. It calls this function itself, too. */
static void feed(void *arg)
{
    struct sending *t = arg;
    if (t->feeds || t->closes) {
        return;
    }
    t->feeds = true;
    pthread_mutex_lock(&t->lock);
    while (t->taken < t->filled && !sender_is_full(t->sender)) {
        const struct block *b = &t->blocks[t->taken % BLOCKS];
        pthread_mutex_unlock(&t->lock);
        sender_append(t->sender, b->data, b->size);
        pthread_mutex_lock(&t->lock);
        t->taken++;
        pthread_cond_signal(&t->changed);
    }
    pthread_mutex_unlock(&t->lock);
    t->feeds = false;
}

static void on_ended(void *arg, enum sender_outcome outcome)
{
    struct sending *t = arg;
    stream_hosts_stop(t->hosts);
    pthread_mutex_lock(&t->lock);
    t->is_over = true;
    t->outcome = outcome;
    pthread_cond_signal(&t->changed);
    pthread_mutex_unlock(&t->lock);
}

static void on_wake(struct task *task)
{
    struct sending *t = container_of(task, struct sending, wake);
    pthread_mutex_lock(&t->lock);
    t->is_woken = false;
    t->closes = t->is_left;
    pthread_mutex_unlock(&t->lock);
    if (t->closes) {
        close_if_idle(t);
    } else {
        feed(t);
    }
}

/* --- in the calling thread ------------------------------------------------------------------ */

/* Hands the next block over, or else leaves the sender for good. */
static void wake_loop(struct sending *t, bool leaves)
{
    pthread_mutex_lock(&t->lock);
    bool was_woken = t->is_woken;
    t->filled += !leaves;
    t->is_left = leaves;
    t->is_woken = true;
    pthread_mutex_unlock(&t->lock);
    if (!was_woken) {
        loop_post(t->loop, &t->wake);
    }
}

/* Only the time in which a call fails counts as waiting, and a producer's pause does not. */
static int look(struct sending *t, int64_t checked)
{
    struct stall *stall = &t->s->stall;
    if (interrupt_came()) {
        return TSR_ECANCELED;
    }
    if (!t->is_stalled) {
        stall_arrived(stall);
    }
    t->is_stalled = stream_hosts_fail(t->hosts, stall);
    if (t->is_stalled) {
        return stall_look(stall) ? 0 : stall_end(stall);
    }
    if (checked >= 0 && !t->shows_check) {
        t->shows_check = true;
        meter_end(&t->meter);
        meter_start(&t->meter, "checked", checked);
    }
    if (t->shows_check) {
        meter_set(&t->meter, checked, t->bytes_read);
    } else {
        meter_set(&t->meter, t->bytes_read, t->s->size > 0 ? t->s->size : 0);
    }
    return 0;
}

/* Waits for a change, but only for a moment. Call it under the lock. */
static void nap(struct sending *t)
{
    struct timespec until;
    (void)clock_gettime(CLOCK_MONOTONIC, &until);
    int64_t ns = until.tv_nsec + (int64_t)LOOK_MS * 1000 * 1000;
    until = (struct timespec){until.tv_sec + ns / 1000000000, ns % 1000000000};
    (void)pthread_cond_clockwait(&t->changed, &t->lock, CLOCK_MONOTONIC, &until);
}

/* Reads until the block is full or the data has ended. */
static int fill(struct sending *t, struct block *b, bool *ended)
{
    for (b->size = 0; b->size < BLOCK && !*ended;) {
        long n = t->s->read(t->s->arg, b->data + b->size, BLOCK - b->size);
        if (n < 0) {
            return (int)n;
        }
        *ended = n == 0;
        b->size += (size_t)n;
        t->bytes_read += n;
    }
    return 0;
}

/* Returns 0 when the sender is over. */
static int supply(struct sending *t)
{
    bool ended = false, has_told_end = false;
    for (;;) {
        pthread_mutex_lock(&t->lock);
        if (!t->is_over && (has_told_end || t->filled - t->taken == BLOCKS)) {
            nap(t);
        }
        bool is_over = t->is_over, has_room = t->filled - t->taken < BLOCKS;
        struct block *b = &t->blocks[t->filled % BLOCKS];
        int64_t checked = t->checked;
        pthread_mutex_unlock(&t->lock);
        int rv = is_over ? 0 : look(t, checked);
        if (is_over || rv != 0) {
            return rv;
        }
        if (has_room && !has_told_end) {
            if ((rv = fill(t, b, &ended)) != 0) {
                return rv;
            }
            has_told_end = b->size == 0;
            wake_loop(t, false);
        }
    }
}

static int tell_outcome(const struct sending *t)
{
    if (t->outcome == SENDER_ACTIVE) {
        return 0;
    }
    if (t->outcome == SENDER_REFUSED) {
        return upload_refused(t->status, t->refusal);
    }
    observer_problem("upload failed: %s", t->outcome == SENDER_UNKNOWN
                                              ? "the hosts did not finish their check of the data"
                                              : "the service's answer cannot be used");
    return TSR_EUNAVAILABLE;
}

static int run(struct sending *t, const json_t *begun)
{
    uint64_t hosts_ms = t->s->stall.hosts_ms;
    const struct sender_options options = {.loop = t->loop,
                                           .encoder_pool = t->encoder_pool,
                                           .borrowed = &t->borrowed,
                                           .renew_ms = ABANDONED_RENEW_MS,
                                           .attended = true,
                                           .check_wait_ms =
                                               hosts_ms > CHECK_WAIT_MS ? hosts_ms : CHECK_WAIT_MS,
                                           .call = carry,
                                           .link = link_of,
                                           .moved = feed,
                                           .ended = on_ended,
                                           .arg = t};
    t->sender = sender_new(&options, begun);
    if (uv_loop_start_thread(t->loop) != 0) {
        tsr_out_of_memory();
    }
    meter_start(&t->meter, "sent", 0);
    int rv = supply(t);
    meter_end(&t->meter);
    stream_hosts_stop(t->hosts);
    wake_loop(t, true);
    uv_loop_join(t->loop);
    return rv != 0 ? rv : tell_outcome(t);
}

static struct sending *sending_new(struct stream *s)
{
    struct sending *t = tsr_need(calloc(1, sizeof(*t)));
    if (uv_loop_create("stream", &t->loop) != 0 ||
        thread_pool_new("encode", 1, &t->encoder_pool) != 0 ||
        thread_pool_new("send", SENDER_LINES, &t->line_pool) != 0) {
        tsr_out_of_memory();
    }
    t->s = s;
    t->hosts = stream_hosts_new(s, t->loop);
    t->wake.run = on_wake;
    t->checked = -1;
    pthread_mutex_init(&t->lock, NULL);
    pthread_cond_init(&t->changed, NULL);
    for (size_t i = 0; i < SENDER_LINES; i++) {
        t->carriers[i] = (struct carrier){
            .sending = t, .work = {.loop = t->loop, .run = carry_run, .done = carry_done}};
    }
    return t;
}

static void sending_free(struct sending *t)
{
    thread_pool_free(t->line_pool);
    thread_pool_free(t->encoder_pool);
    uv_loop_free(t->loop);
    stream_hosts_free(t->hosts);
    for (size_t i = 0; i < SENDER_LINES; i++) {
        json_decref(t->carriers[i].answer);
    }
    json_decref(t->refusal);
    pthread_cond_destroy(&t->changed);
    pthread_mutex_destroy(&t->lock);
    free(t);
}

/* Whatever keeps a stream from beginning, the one request will either avoid or explain. */
int stream_send(struct stream *s)
{
    json_auto_t *begun = NULL;
    struct sending *t = sending_new(s);
    s->stall.undone = true;
    int status = stream_hosts_begin(t->hosts, &begun);
    s->is_declined = status != 201 || !sender_understands(begun);
    int rv = s->is_declined ? 0 : run(t, begun);
    bool is_refused = status >= 300 && status < 500;
    if (rv != 0 || (s->is_declined && !is_refused)) {
        stream_hosts_cancel(t->hosts);
    }
    (void)str_copy(s->conn->base, sizeof(s->conn->base), stream_hosts_current(t->hosts));
    sending_free(t);
    return rv;
}
