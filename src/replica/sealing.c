/* Normally the peer has every chunk when it gets SEAL, syncs them, and answers 0.
 *
 * A peer may lack chunks because it was restarted, was away for a while, or said "have" about a
 * copy that turned out to be bad. It then lists them. We send them again, one at a time, from this
 * host's store or from another holder, and ask the peer once more, at most three times. A chunk
 * that is sent uses a buffer of the uploads' class, and nothing else is held while it waits for
 * one. So memory is limited, however many uploads end while a host comes back.
 *
 * A seal may take minutes, and its call is silent meanwhile. So we ask once a second how many steps
 * it has made, and count a new number as progress.
 *
 * This host becomes a holder in the same way, with requests to its own store instead of calls. */
#include "replica/sealing.h"

#include <stdlib.h>

#include "replica/frames.h"
#include "replica/wire.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/log.h"
#include "tessera/chunk/disks.h"
#include "tessera/chunk/seal_steps.h"
#include "tessera/replica.h"

enum {
    SEAL_TIMEOUT_MS = 120 * 1000,
    ROUNDS_MAX = 3,
    STEPS_EVERY_MS = 1000,
};

/* A question about the steps of a seal. It may outlive the sealing, which does not wait for it. */
struct steps_call {
    struct peer_call call;
    struct sealing *sealing; /* NULL: it has ended */
    uint8_t session[SESSION_ID_SIZE];
};

struct sealing {
    struct sealing_options o;
    struct source_set sources;
    /* one of these is under way: a call, a wait for a buffer, a fetch into it, packing, or the end
     */
    struct peer_call call;
    union { /* instead of the call, on this host */
        struct chunk_seal seal;
        struct chunk_put put;
    };
    struct bufpool_waiter waiter;
    struct fetch *fetch;
    struct work packing;
    struct task task;
    bool calling, waiting, canceled;
    uint8_t head[WIRE_SESSION_ID];
    unsigned rounds;
    uint64_t moved_ms, sent_ms, progress_ms;
    struct timer steps_timer; /* runs while the host seals */
    struct steps_call *steps_call;
    int64_t steps; /* the last answer; -1: there was none */
    struct chunk_id *missing;
    size_t missing_count, missing_at;
    void *buffer;
    struct chunk_frame frame; /* of the chunk that is being sent */
};

static void send_missing(struct sealing *s);

bool replica_disk_failed(int status)
{
    return status == TSR_EIO || status == TSR_ENOENT || status == TSR_EFORBIDDEN;
}

int sealing_put_status(struct chunks *chunks, int status)
{
    struct disk_info *disks = status == TSR_ENOSPC ? malloc(DISKS_MAX * sizeof *disks) : NULL;
    size_t count = disks != NULL ? chunks_disks(chunks, disks) : 0;
    bool failed = false, takes = false;
    for (size_t i = 0; i < count; i++) {
        failed = failed || disks[i].state >= DISK_MISSING;
        takes = takes || disks[i].takes_chunks;
    }
    free(disks);
    return failed && !takes ? TSR_EIO : status;
}

static bool is_here(const struct sealing *s)
{
    return s->o.host == s->o.ctx->self;
}

static void finish(struct sealing *s, int status)
{
    struct sealing_options o = s->o;
    if (s->buffer != NULL) {
        bufpool_put(o.ctx->upload_buffers, s->buffer);
    }
    if (s->steps_call != NULL) {
        s->steps_call->sealing = NULL;
        peer_call_cancel(o.ctx->peers, &s->steps_call->call);
    }
    free(s->missing);
    free(s);
    o.cb(o.arg, status);
}

static void call_host(struct sealing *s, enum peer_call_type type, const struct chunk_id *id,
                      struct peer_bytes body, peer_call_cb cb)
{
    wire_session_id(s->head, s->o.session, id);
    s->call = (struct peer_call){
        .host_id = s->o.host,
        .type = type,
        .head = {s->head, WIRE_SESSION_ID},
        .body = body,
        .zstd_body = frames_bytes(&s->frame),
        .timeout_ms = SEAL_TIMEOUT_MS,
        .cb = cb,
        .arg = s,
    };
    s->calling = true;
    s->moved_ms = loop_now_ms(s->o.ctx->loop);
    peer_call_start(s->o.ctx->peers, &s->call);
}

/* --- the steps of the seal ------------------------------------------------------------------ */

static void note_steps(struct sealing *s, uint32_t steps)
{
    if (s->steps >= 0 && s->steps != steps && timer_running(&s->steps_timer)) {
        s->progress_ms = s->call.moved_ms = loop_now_ms(s->o.ctx->loop);
    }
    s->steps = steps;
}

static void steps_cb(struct peer_call *call, int status, struct peer_bytes head,
                     struct peer_bytes body)
{
    struct steps_call *question = call->arg;
    struct sealing *s = question->sealing;
    struct reader r = reader_of(head.data, head.size);
    (void)body;
    if (s != NULL) {
        s->steps_call = NULL;
    }
    if (s != NULL && status == 0 && head.size == sizeof(uint32_t)) {
        note_steps(s, read_u32(&r));
    }
    free(question);
}

static void ask_steps(struct timer *timer)
{
    struct sealing *s = container_of(timer, struct sealing, steps_timer);
    timer_start(timer, STEPS_EVERY_MS);
    if (is_here(s)) {
        note_steps(s, chunk_seal_steps(s->o.ctx->chunks, s->o.session));
        return;
    }
    struct steps_call *question = s->steps_call == NULL ? malloc(sizeof *question) : NULL;
    if (question == NULL) {
        return;
    }
    *question = (struct steps_call){.call = {.host_id = s->o.host,
                                             .type = PEER_SEAL_STEPS,
                                             .head = {question->session, SESSION_ID_SIZE},
                                             .timeout_ms = SEAL_TIMEOUT_MS,
                                             .cb = steps_cb,
                                             .arg = question},
                                    .sealing = s};
    memcpy(question->session, s->o.session, SESSION_ID_SIZE);
    s->steps_call = question;
    peer_call_start(s->o.ctx->peers, &question->call);
}

/* --- asking --------------------------------------------------------------------------------- */

/* Checks and takes the peer's list. It must name chunks that an image of this size can lack. */
static int take_missing(struct sealing *s, struct peer_bytes list)
{
    size_t count = list.size / sizeof *s->missing;
    if (list.size % sizeof *s->missing != 0 || count > s->o.image->count) {
        return TSR_EPROTO;
    }
    free(s->missing);
    s->missing = malloc(list.size);
    if (s->missing == NULL) {
        return TSR_ENOMEM;
    }
    memcpy(s->missing, list.data, list.size);
    s->missing_count = count;
    s->missing_at = 0;
    return 0;
}

/* TSR_ENOENT without a list means that a folder of the store is gone. */
static void sealed(struct sealing *s, int status, struct peer_bytes body)
{
    s->calling = false;
    timer_stop(&s->steps_timer);
    if (status != TSR_ENOENT || body.size == 0) {
        finish(s, status);
        return;
    }
    int rv = s->canceled               ? TSR_ECANCELED
             : s->rounds == ROUNDS_MAX ? TSR_EUNAVAILABLE
                                       : take_missing(s, body);
    if (rv != 0) {
        finish(s, rv);
        return;
    }
    log_info("replica", "sending chunks again host=%llu chunks=%zu", (unsigned long long)s->o.host,
             s->missing_count);
    send_missing(s);
}

static void sealed_cb(struct peer_call *call, int status, struct peer_bytes head,
                      struct peer_bytes body)
{
    (void)head;
    sealed(call->arg, status, body);
}

static void sealed_here_cb(struct chunk_seal *req, int status)
{
    struct chunk_id *missing = req->missing;
    sealed(req->arg, status, (struct peer_bytes){missing, req->missing_count * sizeof *missing});
    free(missing);
}

static void ask(struct sealing *s)
{
    s->rounds++;
    timer_start(&s->steps_timer, STEPS_EVERY_MS);
    if (!is_here(s)) {
        call_host(s, PEER_SEAL, s->o.id, s->o.encoded, sealed_cb);
        return;
    }
    s->seal = (struct chunk_seal){.loop = s->o.ctx->loop, .cb = sealed_here_cb, .arg = s};
    memcpy(s->seal.session, s->o.session, SESSION_ID_SIZE);
    s->seal.id = *s->o.id;
    s->seal.data = s->o.encoded.data;
    s->seal.size = s->o.encoded.size;
    s->calling = true;
    chunk_seal(s->o.ctx->chunks, &s->seal);
}

/* --- sending again -------------------------------------------------------------------------- */

/* Only the last chunk may be short, and then no other chunk has its name. */
static size_t size_of(const struct manifest *image, const struct chunk_id *id)
{
    uint32_t last = image->count - 1;
    return chunk_id_equal(&image->chunks[last], id) ? manifest_chunk_size(image, last)
                                                    : image->chunk_bytes;
}

static void sent(struct sealing *s, int status)
{
    frames_free(s->o.ctx->upload_buffers, &s->frame);
    s->calling = false;
    if (status != 0 || s->canceled) {
        finish(s, status != 0 ? status : TSR_ECANCELED);
        return;
    }
    s->sent_ms = s->progress_ms = loop_now_ms(s->o.ctx->loop);
    s->missing_at++;
    send_missing(s);
}

static void sent_cb(struct peer_call *call, int status, struct peer_bytes head,
                    struct peer_bytes body)
{
    (void)head;
    (void)body;
    sent(call->arg, status);
}

static void sent_here_cb(struct chunk_put *req, int status)
{
    struct sealing *s = req->arg;
    sent(s, sealing_put_status(s->o.ctx->chunks, status));
}

static void send_here(struct sealing *s, size_t size)
{
    s->put = (struct chunk_put){.loop = s->o.ctx->loop, .cb = sent_here_cb, .arg = s};
    memcpy(s->put.session, s->o.session, SESSION_ID_SIZE);
    s->put.id = s->missing[s->missing_at];
    s->put.data = s->buffer;
    s->put.size = size;
    s->put.frame = s->frame.data;
    s->put.frame_size = frames_bytes(&s->frame).size;
    s->calling = true;
    chunk_put(s->o.ctx->chunks, &s->put);
}

static void pack(struct work *work)
{
    struct sealing *s = container_of(work, struct sealing, packing);
    s->frame = frames_pack(s->o.ctx->upload_buffers, s->buffer,
                           size_of(s->o.image, &s->missing[s->missing_at]));
}

static void packed(struct work *work)
{
    struct sealing *s = container_of(work, struct sealing, packing);
    const struct chunk_id *id = &s->missing[s->missing_at];
    if (s->canceled) {
        sent(s, TSR_ECANCELED);
    } else {
        call_host(s, PEER_CHUNK_PUT, id, (struct peer_bytes){s->buffer, size_of(s->o.image, id)},
                  sent_cb);
    }
}

static void fetched_cb(void *arg, int status, size_t size)
{
    struct sealing *s = arg;
    s->fetch = NULL;
    s->progress_ms = loop_now_ms(s->o.ctx->loop);
    s->frame = frames_adopt(s->o.ctx->upload_buffers, s->frame);
    if (status != 0) {
        finish(s, TSR_EUNAVAILABLE);
    } else if (is_here(s)) {
        send_here(s, size);
    } else if (s->frame.size > 0) {
        packed(&s->packing);
    } else {
        s->packing = (struct work){.loop = s->o.ctx->loop, .run = pack, .done = packed};
        pool_submit(s->o.ctx->cpu_pool, &s->packing);
    }
}

static void end_task(struct task *task)
{
    struct sealing *s = container_of(task, struct sealing, task);
    finish(s, s->canceled ? TSR_ECANCELED : TSR_ENOMEM);
}

static void fetch(struct sealing *s)
{
    const struct chunk_id *id = &s->missing[s->missing_at];
    struct fetch_options o = {
        .ctx = s->o.ctx,
        .pool = s->o.ctx->upload_buffers,
        .sources = &s->sources,
        .id = *id,
        .size = size_of(s->o.image, id),
        .flags = is_here(s) ? 0 : FETCH_LOCAL,
        .buffer = s->buffer,
        .frame_out = &s->frame,
        .cb = fetched_cb,
        .arg = s,
    };
    s->moved_ms = loop_now_ms(s->o.ctx->loop);
    s->fetch = fetch_start(&o);
    if (s->fetch == NULL) {
        s->task.run = end_task;
        loop_post(s->o.ctx->loop, &s->task);
    }
}

static void waiter_cb(struct bufpool_waiter *waiter, void *buffer)
{
    struct sealing *s = container_of(waiter, struct sealing, waiter);
    s->waiting = false;
    s->buffer = buffer;
    fetch(s);
}

static void send_missing(struct sealing *s)
{
    struct bufpool *pool = s->o.ctx->upload_buffers;
    if (s->missing_at == s->missing_count) {
        void *buffer = s->buffer;
        s->buffer = NULL;
        ask(s);
        bufpool_put(pool, buffer);
        return;
    }
    if (s->buffer == NULL) {
        s->buffer = bufpool_get(pool);
    }
    if (s->buffer != NULL) {
        fetch(s);
        return;
    }
    s->waiting = true;
    bufpool_wait(pool, &s->waiter);
}

/* --- life ----------------------------------------------------------------------------------- */

struct sealing *sealing_start(const struct sealing_options *options)
{
    struct sealing *s = calloc(1, sizeof *s);
    if (s == NULL) {
        return NULL;
    }
    tsr_assert(options->host != options->ctx->self || options->ctx->chunks != NULL);
    s->o = *options;
    s->o.from = NULL;
    sources_init(&s->sources, options->ctx->self, options->from, options->from_count);
    s->waiter.cb = waiter_cb;
    list_init(&s->waiter.node);
    timer_init(&s->steps_timer, options->ctx->loop, ask_steps);
    s->steps = -1;
    ask(s);
    return s;
}

void sealing_cancel(struct sealing *s)
{
    if (s->canceled) {
        return;
    }
    s->canceled = true;
    if (s->calling) {
        if (!is_here(s)) {
            peer_call_cancel(s->o.ctx->peers, &s->call);
        }
        return;
    }
    if (s->waiting) {
        s->waiting = false;
        bufpool_unwait(s->o.ctx->upload_buffers, &s->waiter);
    } else if (s->fetch != NULL) {
        fetch_cancel(s->fetch);
        s->fetch = NULL;
        s->buffer = NULL; /* the fetch returns it to its pool */
    } else {
        return; /* it is ending already, or will when the chunk is packed */
    }
    s->task.run = end_task;
    loop_post(s->o.ctx->loop, &s->task);
}

uint64_t sealing_moved_ms(const struct sealing *s)
{
    return s->moved_ms;
}

uint64_t sealing_sent_ms(const struct sealing *s)
{
    return s->sent_ms;
}

uint64_t sealing_progress_ms(const struct sealing *s)
{
    uint64_t ms = s->fetch != NULL ? fetch_progress_ms(s->fetch) : 0;
    if (s->calling && s->call.moved_ms > s->call.began_ms) {
        ms = s->call.moved_ms;
    }
    return ms > s->progress_ms ? ms : s->progress_ms;
}
