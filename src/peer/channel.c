/* One connection to one host, and the calls on it.
 *
 * channel_add queues an entry, and the channel connects (TLS, name check). On a connection for
 * large bodies, HELLO tells whether they may be packed. `pump` passes frames to the connection in
 * order, and only some MiB ahead. The number in the reply leads to the slot, and then the callback
 * runs. Small and packed frames are copied when their write begins. Other large frames are written
 * from the caller's memory, and their rest is copied if the call ends early.
 *
 * A call times out only when nothing has moved for it (peer_call_note_traffic). Replies show their
 * progress as they arrive. For large requests, a timer looks how much the other side has got.
 *
 * Failures:
 *
 * - An attempt to connect fails, or the name is wrong. Waiting calls get TSR_ECONNECT. The next
 *   attempt follows after 50 ms to 1 s, and only if something waits by then.
 * - An open connection breaks. Calls that were sent get TSR_ECONNECT, and waiting ones use the
 *   next connection.
 * - A call times out or is canceled. A waiting call ends at once. A sent call leaves its slot
 *   behind, and its reply is skipped. If the rest of its request does not move for 2 s, the
 *   connection is closed.
 * - Calls time out and nothing has moved for 5 s. The connection is closed, too.
 *
 * Closing calls conn_close, and then (closed_cb) every slot ends. A channel has at most one
 * connection. */
#include "peer/channel.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/backoff.h"
#include "tessera/base/metric.h"
#include "tessera/peer/delivered.h"

enum {
    BACKOFF_MIN_MS = 50,
    BACKOFF_MAX_MS = 1000,
    CONNECT_TIMEOUT_MS = 3000,
    AHEAD_BYTES = 1024 * 1024,
    SILENT_MS = 5000,
    WATCH_EVERY_MS = 250,
    ABANDONED_STILL_MS = 2000,
    STABLE_MS = 1000,
    CACHE_REPLY_MAX = 4 * 1024 * 1024 + 4096, /* a chunk; a cache is not trusted with more memory */
};

static void connect_start(struct channel *ch);
static void pump(struct channel *ch);

/* --- entries --------------------------------------------------------------------------------- */

static void entry_maybe_free(struct call_entry *e)
{
    if (e->call || e->writing || e->in_slot) {
        return;
    }
    struct peer_client *client = e->client;
    if (e->channel) {
        e->channel->entries--;
    }
    free(e->copy);
    payload_put(&client->memory, e->reply_head, e->reply_head_size);
    if (!e->reply_borrowed) {
        payload_put(&client->memory, e->reply_body, e->reply_body_size);
    }
    free(e);
    client->entries--;
    peer_client_check_closed(client);
}

/* The only place where a call's callback runs. */
static void entry_finish(struct call_entry *e)
{
    struct peer_call *call = e->call;
    tsr_assert(call && e->done);
    e->call = NULL;
    call->state[0] = NULL;
    struct peer_bytes head = {NULL, 0}, body = {NULL, 0};
    if (e->reply_whole) {
        head = (struct peer_bytes){e->reply_head, e->reply_head_size};
        body = (struct peer_bytes){e->reply_body, e->reply_body_size};
    }
    if (e->status == TSR_ECONNECT || e->status == TSR_ETIMEOUT || e->status == TSR_EPROTO) {
        metric_add(METRIC_peer_calls_failed_total, 1);
    }
    if (e->status == 0 && e->size >= PEER_DELIVERED_BYTES && call->type != PEER_PING) {
        peer_delivered_note(call->host_id, loop_now_ms(peer_client_net(e->client)->loop));
    }
    call->cb(call, e->status, head, body);
    entry_maybe_free(e);
}

static void entry_finish_task(struct task *task)
{
    entry_finish(container_of(task, struct call_entry, task));
}

static bool entry_pins_caller(const struct call_entry *e)
{
    return e->writing && e->borrows;
}

/* A frame cannot be withdrawn once it has begun, and closing the connection would fail all other
 * calls on it. So the rest is sent from a copy. False: the write will be canceled soon instead. */
static bool entry_release_caller(struct call_entry *e)
{
    struct channel *ch = e->channel;
    void *copy = NULL;
    if (ch->state != CHANNEL_OPEN || ch->client->closing) {
        return false;
    }
    if (conn_write_detach(ch->conn, &e->write, &copy) != 0) {
        channel_break(ch);
        return false;
    }
    e->copy = copy;
    e->borrows = false;
    return true;
}

void call_entry_complete(struct call_entry *e, int status)
{
    if (e->done) {
        return;
    }
    e->done = true;
    e->status = status;
    timer_stop(&e->timer);
    list_remove(&e->node);
    if (e->reply_borrowed && !e->reply_whole) { /* the caller gets its memory back in mid-reply */
        frame_stream_skip_body(&e->channel->stream);
    }
    if (entry_pins_caller(e) && !entry_release_caller(e)) {
        return; /* written_cb continues */
    }
    e->task.run = entry_finish_task;
    loop_post(e->client->net.loop, &e->task);
}

/* --- back-off and connecting ---------------------------------------------------------------- */

static void waiting_fail(struct channel *ch, int status)
{
    list_each(node, &ch->waiting)
    {
        call_entry_complete(container_of(node, struct call_entry, node), status);
    }
}

static void back_off(struct channel *ch)
{
    struct loop *loop = ch->client->net.loop;
    uint64_t pause_ms = backoff_next(&ch->backoff_ms, BACKOFF_MIN_MS, BACKOFF_MAX_MS);
    ch->state = CHANNEL_BACKOFF;
    timer_start(&ch->timer, backoff_jitter(pause_ms, loop_random_u64(loop)));
}

/* There is no connection, or no longer. Decides what to do next. */
static void settle(struct channel *ch, bool failed)
{
    ch->state = CHANNEL_IDLE;
    if (ch->client->closing) {
        waiting_fail(ch, TSR_ECANCELED);
        peer_client_check_closed(ch->client);
    } else if (failed) {
        back_off(ch);
    } else if (!list_empty(&ch->waiting)) {
        connect_start(ch);
    }
}

static void slots_fail(struct channel *ch, int status)
{
    for (unsigned i = 0; i < CHANNEL_SLOTS; i++) {
        struct call_entry *e = ch->slots[i];
        if (!e) {
            continue;
        }
        ch->slots[i] = NULL;
        e->in_slot = false;
        tsr_assert(!e->writing); /* the connection's writes end before its close callback */
        if (e->done && !e->call) {
            entry_maybe_free(e);
        } else {
            call_entry_complete(e, status);
        }
    }
    ch->slot_count = 0;
}

static void closed_cb(struct conn *conn, void *arg)
{
    struct channel *ch = arg;
    (void)conn;
    ch->conn = NULL;
    bool stable = ch->proven ||
                  (ch->opened_ms && loop_now_ms(ch->client->net.loop) - ch->opened_ms > STABLE_MS);
    if (stable) {
        ch->backoff_ms = 0;
    }
    slots_fail(ch, ch->client->closing ? TSR_ECANCELED : TSR_ECONNECT);
    /* The incoming reply belongs to an entry of the slots that were just emptied. */
    frame_stream_init(&ch->stream);
    ch->unwritten = 0;
    ch->handed = ch->delivered = ch->large_end = 0;
    settle(ch, !stable);
}

void channel_break(struct channel *ch)
{
    if (!ch->conn || ch->state == CHANNEL_CLOSING) {
        return;
    }
    timer_stop(&ch->timer);
    if (ch->state == CHANNEL_CONNECTING) {
        waiting_fail(ch, TSR_ECONNECT);
        ch->opened_ms = 0;
        ch->proven = false;
    }
    ch->state = CHANNEL_CLOSING;
    conn_close(ch->conn, closed_cb, ch);
}

/* --- progress ------------------------------------------------------------------------------- */

/* Bytes of the call that began at @began_ms have moved. Tells the calls that still wait for the
 * connection, and those sent whose request ends after position @after. */
static void note_traffic(struct channel *ch, uint64_t began_ms, uint64_t after)
{
    uint64_t now = loop_now_ms(ch->client->net.loop);
    for (unsigned i = 0; i < CHANNEL_SLOTS; i++) {
        struct call_entry *e = ch->slots[i];
        if (e != NULL && !e->done && e->end > after) {
            peer_call_note_traffic(e->call, began_ms, now);
        }
    }
    list_each(node, &ch->waiting)
    {
        peer_call_note_traffic(container_of(node, struct call_entry, node)->call, began_ms, now);
    }
}

static bool writes_abandoned_request(const struct channel *ch)
{
    for (unsigned i = 0; i < CHANNEL_SLOTS; i++) {
        if (ch->slots[i] != NULL && ch->slots[i]->done && ch->slots[i]->writing) {
            return true;
        }
    }
    return false;
}

static void watch_requests(struct channel *ch)
{
    uint64_t now = loop_now_ms(ch->client->net.loop), left = conn_unacknowledged(ch->conn);
    if (ch->handed > ch->delivered + left) {
        /* Requests leave in order, so this is earlier traffic for all that had not arrived yet. */
        note_traffic(ch, 0, ch->delivered);
        ch->delivered = ch->handed - left;
        ch->moved_ms = now;
    } else if (now - ch->moved_ms >= ABANDONED_STILL_MS && writes_abandoned_request(ch)) {
        metric_add(METRIC_peer_stalled_total, 1);
        channel_break(ch);
        return;
    }
    if (ch->delivered < ch->large_end) {
        timer_start(&ch->timer, WATCH_EVERY_MS);
    }
}

/* --- replies -------------------------------------------------------------------------------- */

static struct call_entry *slot_of(struct channel *ch, uint32_t number)
{
    struct call_entry *e = ch->slots[number % CHANNEL_SLOTS];
    return e && e->number == number ? e : NULL;
}

/* The header of a reply is complete. Finds its call, and provides memory for the rest. */
static int reply_begin(struct channel *ch)
{
    const struct frame *f = &ch->stream.frame;
    struct call_entry *e = f->reply ? slot_of(ch, f->call) : NULL;
    if (!e || e->header[1] != f->type) {
        return TSR_EPROTO;
    }
    if (peer_is_cache(ch->host_id) && f->head_size + f->body_size > CACHE_REPLY_MAX) {
        return TSR_EPROTO;
    }
    if (!e->done && f->zstd && !e->call->takes_zstd) {
        return TSR_EPROTO;
    }
    if (!e->done) {
        struct payload_memory *memory = &ch->client->memory;
        e->reply_head = payload_get(memory, e->reply_head_size = f->head_size);
        e->reply_body_size = f->body_size;
        size_t room = e->call->reply_size;
        e->reply_borrowed = e->reply_head && e->call->reply_memory &&
                            (f->zstd ? f->body_size <= room : f->body_size == room);
        e->reply_body =
            e->reply_borrowed ? e->call->reply_memory : payload_get(memory, f->body_size);
        if (!e->reply_head || !e->reply_body) {
            call_entry_complete(e, TSR_ENOMEM);
        }
    }
    frame_stream_place(&ch->stream, e->reply_head, e->reply_body);
    return 0;
}

static void reply_progress(struct channel *ch, size_t bytes)
{
    const struct frame *f = &ch->stream.frame;
    struct call_entry *e = slot_of(ch, f->call);
    if (e == NULL) {
        return;
    }
    if (!e->done) {
        e->call->received += bytes;
    }
    /* Small replies between small calls hold nobody up. Once in a millisecond is often enough. */
    bool bulk = ch->bulk || f->head_size + f->body_size > CHANNEL_COPY_MAX;
    if (bulk && ch->noted_ms != ch->moved_ms) {
        ch->noted_ms = ch->moved_ms;
        note_traffic(ch, e->began_ms, 0);
    }
}

static void reply_end(struct channel *ch)
{
    const struct frame *f = &ch->stream.frame;
    struct call_entry *e = slot_of(ch, f->call);
    tsr_assert(e);
    ch->slots[f->call % CHANNEL_SLOTS] = NULL;
    ch->slot_count--;
    e->in_slot = false;
    ch->proven = true;
    if (e->done) { /* it has timed out or was canceled; a posted completion still needs the entry */
        entry_maybe_free(e);
        return;
    }
    e->reply_whole = true;
    e->call->reply_is_zstd = f->zstd;
    if (entry_pins_caller(e)) {
        call_entry_complete(e, f->code);
        return;
    }
    e->done = true;
    e->status = f->code;
    timer_stop(&e->timer);
    entry_finish(e);
}

static void read_cb(struct conn *conn, void *arg, int status, const void *data, size_t size)
{
    struct channel *ch = arg;
    const uint8_t *at = data;
    (void)conn;
    if (status != 0) {
        if (ch->state == CHANNEL_OPEN && ch->client->ended != NULL) {
            ch->client->ended(ch->client->arg);
        }
        channel_break(ch);
        return;
    }
    ch->moved_ms = loop_now_ms(ch->client->net.loop);
    metric_add(METRIC_peer_bytes_in_total, (int64_t)size);
    while (ch->state == CHANNEL_OPEN) { /* a callback may have closed the client */
        size_t before = size;
        int event = frame_stream_feed(&ch->stream, &at, &size);
        if (event == FRAME_COMPLETE || ch->stream.state == FRAME_IN_PAYLOAD) {
            reply_progress(ch, before - size);
        }
        if (event == FRAME_MORE) {
            break;
        }
        if (event == FRAME_COMPLETE) {
            reply_end(ch);
        } else if (event != FRAME_READY || reply_begin(ch) != 0) {
            metric_add(METRIC_peer_bad_frames_total, 1);
            channel_break(ch);
        }
    }
    pump(ch);
}

/* --- requests ------------------------------------------------------------------------------- */

static void written_cb(struct conn_write *write, int status)
{
    struct call_entry *e = container_of(write, struct call_entry, write);
    struct channel *ch = e->channel;
    e->writing = false;
    ch->unwritten -= e->size;
    metric_add(METRIC_peer_bytes_out_total, status == 0 ? (int64_t)e->size : 0);
    free(e->copy);
    e->copy = NULL;
    if (e->done && e->call && e->borrows) {
        e->task.run = entry_finish_task; /* call_entry_complete left this to us */
        loop_post(e->client->net.loop, &e->task);
    } else {
        entry_maybe_free(e);
    }
    if (status != 0) {
        channel_break(ch);
    } else {
        pump(ch);
    }
}

static void slot_take(struct channel *ch, struct call_entry *e)
{
    while (ch->slots[ch->slot_at]) {
        ch->slot_at = (ch->slot_at + 1) % CHANNEL_SLOTS;
    }
    /* The generation distinguishes a late reply from one to the slot's next user. */
    e->number = (++ch->generation << 8) | ch->slot_at;
    ch->slots[ch->slot_at] = e;
    ch->slot_at = (ch->slot_at + 1) % CHANNEL_SLOTS;
    ch->slot_count++;
    e->in_slot = true;
}

_Static_assert(CHANNEL_SLOTS == 256, "a slot is the low byte of a call's number");

/* Copies the whole frame into memory of its own. */
static int frame_copy(struct call_entry *e, const struct frame *f, const void *body_data)
{
    const struct peer_call *call = e->call;
    size_t body = f->packed_size > 0 ? f->packed_size : f->body_size;
    size_t header = frame_encode(f, e->header);
    e->size = header + f->head_size + body;
    e->copy = malloc(e->size);
    if (e->copy == NULL) {
        return TSR_ENOMEM;
    }
    uint8_t *at = e->copy + header;
    memcpy(e->copy, e->header, header);
    if (f->head_size > 0) {
        memcpy(at, call->head.data, f->head_size);
        at += f->head_size;
    }
    if (f->packed_size > 0) {
        packed_write(body_data, f->body_size, at);
    } else if (body > 0) {
        memcpy(at, body_data, body);
    }
    e->write.iov[e->write.iov_count++] = (struct iovec){e->copy, e->size};
    return 0;
}

static int frame_prepare(struct call_entry *e)
{
    struct peer_call *call = e->call;
    bool zstd = call->sent_zstd = e->channel->greeted && call->zstd_body.size > 0;
    struct peer_bytes body = zstd ? call->zstd_body : call->body;
    e->size = FRAME_HEADER + call->head.size + body.size;
    struct frame frame = {.type = (uint8_t)call->type,
                          .more = call->more && e->channel->greeted,
                          .caller_hashes = call->caller_hashes && e->channel->greeted,
                          .call = e->number,
                          .head_size = call->head.size,
                          .zstd = zstd || (e->channel->greeted && call->takes_zstd),
                          .body_size = body.size};
    struct conn_write *w = &e->write;
    memset(w, 0, sizeof(*w));
    w->cb = written_cb;
    w->fd = -1;
    if (!zstd && e->channel->greeted && e->size > CHANNEL_COPY_MAX) {
        frame.packed_size = packed_size(call->body.data, call->body.size);
    }
    if (e->size <= CHANNEL_COPY_MAX || frame.packed_size > 0) {
        return frame_copy(e, &frame, body.data);
    }
    e->borrows = true;
    frame_encode(&frame, e->header);
    w->iov[w->iov_count++] = (struct iovec){e->header, FRAME_HEADER};
    const struct peer_bytes parts[2] = {call->head, body};
    for (unsigned i = 0; i < 2; i++) {
        if (parts[i].size) {
            union {
                const void *in;
                void *out; /* struct iovec has no const; a write does not change it */
            } u = {.in = parts[i].data};
            w->iov[w->iov_count++] = (struct iovec){u.out, parts[i].size};
        }
    }
    return 0;
}

static struct call_entry *next_waiting(const struct channel *ch)
{
    if (list_empty(&ch->waiting)) {
        return NULL;
    }
    struct call_entry *e = container_of(ch->waiting.next, struct call_entry, node);
    return !ch->greeting || e->call == &ch->hello ? e : NULL;
}

/* Passes waiting frames to the connection, but not too far ahead, because waiting frames can still
 * be withdrawn. */
static void pump(struct channel *ch)
{
    struct call_entry *e;
    while (ch->state == CHANNEL_OPEN && ch->slot_count < CHANNEL_SLOTS &&
           ch->unwritten < AHEAD_BYTES && (e = next_waiting(ch)) != NULL) {
        bool large = e->size > CHANNEL_COPY_MAX; /* before it is packed */
        list_remove(&e->node);
        slot_take(ch, e);
        if (frame_prepare(e) != 0) {
            ch->slots[e->number % CHANNEL_SLOTS] = NULL;
            ch->slot_count--;
            e->in_slot = false;
            call_entry_complete(e, TSR_ENOMEM);
            continue;
        }
        e->writing = true;
        ch->unwritten += e->size;
        e->end = ch->handed += e->size;
        ch->large_end = large ? e->end : ch->large_end;
        if (large && !timer_running(&ch->timer)) {
            timer_start(&ch->timer, WATCH_EVERY_MS);
        }
        conn_write(ch->conn, &e->write);
    }
}

/* --- connecting ----------------------------------------------------------------------------- */

static bool name_is_right(struct channel *ch)
{
    uint64_t id = 0;
    return peer_cert_parse_any(conn_peer_name(ch->conn), ch->client->cluster_id, &id) &&
           id == ch->host_id;
}

static void hello_cb(struct peer_call *call, int status, struct peer_bytes head,
                     struct peer_bytes body)
{
    struct channel *ch = call->arg;
    (void)head;
    (void)body;
    ch->greeting = false;
    ch->greeted = status == 0;
    pump(ch);
}

static void greet(struct channel *ch)
{
    ch->greeted = false;
    if (!ch->bulk || ch->greeting) { /* the end of the last HELLO is still to come, so do without */
        ch->greeting = false;
        return;
    }
    ch->hello = (struct peer_call){.host_id = ch->host_id,
                                   .type = PEER_HELLO,
                                   .head = {HELLO_REQUEST, HELLO_SIZE},
                                   .cb = hello_cb,
                                   .arg = ch};
    ch->greeting = true;
    peer_call_start(&ch->client->net, &ch->hello);
}

static void connected_cb(struct conn *conn, void *arg, int status)
{
    struct channel *ch = arg;
    tsr_assert(ch->state == CHANNEL_CONNECTING && conn == ch->conn);
    if (status == 0 && !name_is_right(ch)) {
        metric_add(METRIC_peer_bad_names_total, 1);
        status = TSR_ECONNECT;
    }
    if (status != 0) {
        channel_break(ch);
        return;
    }
    ch->state = CHANNEL_OPEN;
    ch->proven = false;
    ch->opened_ms = ch->moved_ms = loop_now_ms(ch->client->net.loop);
    frame_stream_init(&ch->stream);
    conn_read_start(conn, read_cb, ch);
    greet(ch);
    pump(ch);
}

static void connect_start(struct channel *ch)
{
    struct peer_client *client = ch->client;
    char address[256];
    int rv = TSR_ECONNECT;
    tsr_assert(!ch->conn);
    ch->opened_ms = 0;
    ch->proven = false;
    if (client->address(client->arg, ch->host_id, address, sizeof(address))) {
        ch->state = CHANNEL_CONNECTING;
        rv = conn_open(client->net.loop, address, client->tls, NULL, CONNECT_TIMEOUT_MS,
                       connected_cb, ch, &ch->conn);
    }
    if (rv != 0) {
        ch->conn = NULL;
        waiting_fail(ch, TSR_ECONNECT);
        settle(ch, true);
    }
}

static void channel_timer_cb(struct timer *timer)
{
    struct channel *ch = container_of(timer, struct channel, timer);
    if (ch->state == CHANNEL_BACKOFF) {
        settle(ch, false);
    } else if (ch->state == CHANNEL_OPEN) {
        watch_requests(ch);
    }
}

static void call_timeout_cb(struct timer *timer)
{
    struct call_entry *e = container_of(timer, struct call_entry, timer);
    struct channel *ch = e->channel;
    uint64_t now = loop_now_ms(ch->client->net.loop), left_ms = peer_call_time_left(e->call, now);
    if (left_ms > 0) {
        timer_start(timer, left_ms);
        return;
    }
    bool silent =
        ch->state == CHANNEL_OPEN && ch->slot_count > 0 && now - ch->moved_ms >= SILENT_MS;
    call_entry_complete(e, TSR_ETIMEOUT);
    if (silent) {
        metric_add(METRIC_peer_stalled_total, 1);
        channel_break(ch);
    }
}

struct channel *channel_new(struct peer_client *client, uint64_t host_id, bool bulk)
{
    struct channel *ch = calloc(1, sizeof(*ch));
    if (!ch) {
        return NULL;
    }
    ch->client = client;
    ch->host_id = host_id;
    ch->bulk = bulk;
    list_init(&ch->waiting);
    timer_init(&ch->timer, client->net.loop, channel_timer_cb);
    list_push(&client->channels, &ch->node);
    return ch;
}

void channel_add(struct channel *ch, struct call_entry *e)
{
    e->channel = ch;
    ch->entries++;
    e->size = FRAME_HEADER + e->call->head.size + e->call->body.size;
    timer_init(&e->timer, ch->client->net.loop, call_timeout_cb);
    e->began_ms = e->call->began_ms;
    timer_start(&e->timer, peer_call_time_left(e->call, e->began_ms));
    if (e->call == &ch->hello) {
        list_insert_before(ch->waiting.next, &e->node);
    } else {
        list_push(&ch->waiting, &e->node);
    }
    if (ch->state == CHANNEL_IDLE) {
        connect_start(ch);
    } else {
        pump(ch);
    }
}

void channel_close(struct channel *ch)
{
    timer_stop(&ch->timer);
    waiting_fail(ch, TSR_ECANCELED);
    for (unsigned i = 0; i < CHANNEL_SLOTS; i++) {
        if (ch->slots[i]) {
            call_entry_complete(ch->slots[i], TSR_ECANCELED);
        }
    }
    if (ch->conn) {
        channel_break(ch);
    } else {
        ch->state = CHANNEL_IDLE;
    }
}
