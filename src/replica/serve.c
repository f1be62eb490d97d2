/* Answers chunk calls from other hosts. A handler checks the head, uses the chunk service, and
 * answers once. Everything that belongs to a call is in one `served`, which is freed after the
 * answer.
 *
 * The peer server limits the memory of incoming bodies. `gets_max` limits how many outgoing chunks
 * there are at once on this host. Further calls wait on a short timer, so that loops need not know
 * about each other. Thread: each call stays on its loop, and loops share only the counter. */
#include "tessera/replica.h"

#include <endian.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "replica/need_serve.h"
#include "replica/sealing.h"
#include "replica/trace.h"
#include "replica/wire.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/chunk/disks.h"
#include "tessera/chunk/seal_steps.h"
#include "tessera/peer/chunk_reply.h"
#include "tessera/replica/verify.h"
#include "tessera/sys/chunk_codec.h"
#include "tessera/sys/compress.h"
#include "tessera/sys/digest_work.h"

enum { GETS_MAX = 32, GET_AGAIN_MS = 5 };

struct serve {
    struct chunks *chunks;
    struct pool *cpu_pool;
    atomic_uint gets;
};

struct served {
    struct serve *serve;
    struct peer_request *req;
    union { /* the one that the call needs */
        struct chunk_have have;
        struct chunk_put put;
        struct chunk_get get;
        struct chunk_manifest_get manifest;
        struct chunk_seal seal;
        struct chunk_session_end end;
    };
    struct digest_work digest;
    struct chunk_reply reply;
    void *unpacked; /* the chunk, if the body is a frame */
    int unpack_status;
    struct chunk_id actual; /* the digest of the body */
    struct timer timer;
    struct chunk_id *ids;
    uint8_t *present;
    void *buffer;
    bool counted;
};

static void answer(struct served *s, int code, struct peer_bytes head, struct peer_bytes body)
{
    peer_reply(s->req, code, head, body);
    if (s->counted) {
        atomic_fetch_sub(&s->serve->gets, 1);
    }
    free(s->ids);
    free(s->present);
    free(s->buffer);
    free(s);
}

static void answer_code(struct served *s, int code)
{
    answer(s, code, (struct peer_bytes){0}, (struct peer_bytes){0});
}

static void refuse(struct peer_request *req, int code)
{
    peer_reply(req, code, (struct peer_bytes){0}, (struct peer_bytes){0});
}

/* NULL: the call was answered already. Checks the head's size if it is fixed. */
static struct served *served_new(void *arg, struct peer_request *req, size_t head_size)
{
    if (head_size > 0 && req->head.size != head_size) {
        refuse(req, TSR_EPROTO);
        return NULL;
    }
    struct served *s = calloc(1, sizeof *s);
    if (s == NULL) {
        refuse(req, TSR_ENOMEM);
        return NULL;
    }
    s->serve = arg;
    s->req = req;
    return s;
}

/* Memory for a plain chunk, which lives until the answer. NULL: there is none. */
static void *chunk_memory(struct served *s)
{
    size_t size = chunks_chunk_bytes(s->serve->chunks);
    if (s->req->reply_memory != NULL) {
        return s->req->reply_memory(s->req, size);
    }
    s->buffer = malloc(size);
    return s->buffer;
}

static void read_session_id(const struct peer_request *req, uint8_t *session, struct chunk_id *id)
{
    const uint8_t *head = req->head.data;
    memcpy(session, head, SESSION_ID_SIZE);
    memcpy(id->bytes, head + SESSION_ID_SIZE, 32);
}

/* --- have ----------------------------------------------------------------------------------- */

static void have_cb(struct chunk_have *req, int status)
{
    struct served *s = req->arg;
    if (status != 0) {
        answer_code(s, status);
        return;
    }
    for (size_t i = 0; i < req->id_count; i++) {
        s->present[i] = s->present[i] ? WIRE_HAVE_VERIFIED : WIRE_HAVE_NOT;
    }
    answer(s, 0, (struct peer_bytes){s->present, req->id_count}, (struct peer_bytes){0});
}

static void serve_have(void *arg, struct peer_request *req)
{
    struct reader r = reader_of(req->head.data, req->head.size);
    const void *session = read_bytes(&r, SESSION_ID_SIZE);
    uint32_t count = read_u32(&r);
    if (r.failed || count == 0 || count > WIRE_HAVE_MAX || reader_left(&r) != (size_t)count * 32) {
        refuse(req, TSR_EPROTO);
        return;
    }
    struct served *s = served_new(arg, req, 0);
    if (s == NULL) {
        return;
    }
    s->have = (struct chunk_have){.loop = req->loop, .cb = have_cb, .arg = s};
    memcpy(s->have.session, session, SESSION_ID_SIZE);
    s->ids = malloc((size_t)count * sizeof *s->ids);
    s->present = calloc(count, 1);
    if (s->ids == NULL || s->present == NULL) {
        answer_code(s, TSR_ENOMEM);
        return;
    }
    memcpy(s->ids, read_bytes(&r, (size_t)count * 32), (size_t)count * 32);
    s->have.ids = s->ids;
    s->have.id_count = count;
    s->have.present = s->present;
    chunk_have(s->serve->chunks, &s->have);
}

/* --- put ------------------------------------------------------------------------------------ */

static void put_cb(struct chunk_put *req, int status)
{
    struct served *s = req->arg;
    uint8_t existed = req->existed;
    status = sealing_put_status(s->serve->chunks, status);
    answer(s, status, (struct peer_bytes){&existed, status == 0}, (struct peer_bytes){0});
}

static void put_unpack(struct digest_work *work)
{
    struct served *s = container_of(work, struct served, digest);
    s->put.frame_crc = crc32c(0, s->put.frame, s->put.frame_size);
    s->put.has_frame_crc = true;
    s->unpack_status =
        chunk_codec_unpack(s->req->body.data, s->req->body.size, s->unpacked, s->put.size);
}

static void put_hashed(struct digest_work *work)
{
    struct served *s = container_of(work, struct served, digest);
    if (s->unpack_status != 0 || !chunk_id_equal(&s->actual, &s->put.id)) {
        answer_code(s, s->unpack_status != 0 ? s->unpack_status : TSR_ECORRUPT);
        return;
    }
    chunk_put(s->serve->chunks, &s->put);
}

static void serve_put(void *arg, struct peer_request *req)
{
    struct served *s = served_new(arg, req, WIRE_SESSION_ID);
    if (s == NULL) {
        return;
    }
    s->put = (struct chunk_put){.loop = req->loop, .cb = put_cb, .arg = s};
    read_session_id(req, s->put.session, &s->put.id);
    long size =
        req->is_zstd ? compress_plain_size(req->body.data, req->body.size) : (long)req->body.size;
    if (size <= 0 || (size_t)size > chunks_chunk_bytes(s->serve->chunks)) {
        answer_code(s, TSR_EPROTO);
        return;
    }
    if (req->is_zstd && (s->unpacked = chunk_memory(s)) == NULL) {
        answer_code(s, TSR_ENOMEM);
        return;
    }
    s->put.data = req->is_zstd ? s->unpacked : req->body.data;
    s->put.size = (size_t)size;
    if (req->is_zstd) {
        s->put.frame = req->body.data;
        s->put.frame_size = req->body.size;
    }
    s->digest = (struct digest_work){.loop = req->loop,
                                     .input = {s->put.data, s->put.size, s->actual.bytes},
                                     .source = req->from_host,
                                     .more = req->more,
                                     .prepare = req->is_zstd ? put_unpack : NULL,
                                     .done = put_hashed};
    digest_work_submit(s->serve->cpu_pool, &s->digest);
}

/* --- get ------------------------------------------------------------------------------------ */

/* What is not found may come back with a failed disk. A bad copy is in the quarantine by now. */
static int read_outcome(const struct served *s, int status)
{
    if (status != TSR_ENOENT && status != TSR_ECORRUPT) {
        return status;
    }
    return chunks_partly_hidden(s->serve->chunks) ? TSR_EAGAIN : TSR_ENOENT;
}

static void get_prepared(struct chunk_reply *reply, struct peer_bytes body)
{
    answer(container_of(reply, struct served, reply), 0, (struct peer_bytes){0}, body);
}

static void get_cb(struct chunk_get *req, int status)
{
    struct served *s = req->arg;
    if (status != 0) {
        answer_code(s, read_outcome(s, status));
        return;
    }
    s->reply = (struct chunk_reply){.req = s->req,
                                    .data = req->buffer,
                                    .size = req->size_out,
                                    .frame_size = req->frame_size_out,
                                    .done = get_prepared};
    chunk_reply_prepare(&s->reply, s->serve->cpu_pool);
}

static void get_start(struct served *s)
{
    if (atomic_fetch_add(&s->serve->gets, 1) >= GETS_MAX) {
        atomic_fetch_sub(&s->serve->gets, 1);
        timer_start(&s->timer, GET_AGAIN_MS);
        return;
    }
    s->counted = true;
    s->get.buffer = chunk_memory(s);
    if (s->get.buffer == NULL) {
        answer_code(s, TSR_ENOMEM);
        return;
    }
    chunk_get(s->serve->chunks, &s->get);
}

static void get_again(struct timer *timer)
{
    get_start(container_of(timer, struct served, timer));
}

static void serve_get(void *arg, struct peer_request *req)
{
    struct served *s = served_new(arg, req, 32);
    if (s == NULL) {
        return;
    }
    s->get = (struct chunk_get){.loop = req->loop,
                                .cb = get_cb,
                                .arg = s,
                                .takes_frame = req->takes_zstd,
                                .receiver_hashes = req->caller_hashes};
    memcpy(s->get.id.bytes, req->head.data, 32);
    timer_init(&s->timer, req->loop, get_again);
    get_start(s);
}

static void manifest_cb(struct chunk_manifest_get *req, int status)
{
    struct served *s = req->arg;
    char *data = NULL;
    size_t size = 0;
    struct chunk_id id;
    if (status == 0) {
        status = manifest_encode(&req->manifest, &data, &size, &id);
        manifest_free(&req->manifest);
    }
    answer(s, read_outcome(s, status), (struct peer_bytes){0}, (struct peer_bytes){data, size});
    free(data);
}

static void serve_manifest(void *arg, struct peer_request *req)
{
    struct served *s = served_new(arg, req, 32);
    if (s == NULL) {
        return;
    }
    s->manifest = (struct chunk_manifest_get){.loop = req->loop, .cb = manifest_cb, .arg = s};
    memcpy(s->manifest.id.bytes, req->head.data, 32);
    chunk_manifest_get(s->serve->chunks, &s->manifest);
}

/* --- check ---------------------------------------------------------------------------------- */

struct served_check {
    struct replica_verify check;
    struct peer_request *req;
};

static void check_cb(struct replica_verify *check, int status)
{
    struct served_check *s = container_of(check, struct served_check, check);
    struct buf out;
    buf_init(&out);
    bool whole = check->bad + check->gone == 0;
    if (status == 0 && !whole && chunk_id_is_zero(&check->damaged)) {
        status = TSR_ENOENT; /* the manifest */
    }
    if (status == 0 &&
        (buf_put_u32(&out, check->count) != 0 || buf_put_u32(&out, check->next) != 0 ||
         buf_put_u64(&out, check->bytes) != 0 ||
         buf_append(&out, check->damaged.bytes, sizeof(check->damaged.bytes)) != 0)) {
        status = TSR_ENOMEM;
    }
    peer_reply(s->req, status, (struct peer_bytes){out.data, status == 0 ? out.size : 0},
               (struct peer_bytes){0});
    buf_free(&out);
    free(s);
}

static void serve_check(void *arg, struct peer_request *req)
{
    struct serve *serve = arg;
    if (req->head.size != WIRE_CHECK) {
        refuse(req, TSR_EPROTO);
        return;
    }
    struct served_check *s = calloc(1, sizeof(*s));
    if (s == NULL) {
        refuse(req, TSR_ENOMEM);
        return;
    }
    struct reader r = reader_of(req->head.data, req->head.size);
    s->req = req;
    s->check = (struct replica_verify){
        .chunks = serve->chunks, .loop = req->loop, .strict = true, .cb = check_cb};
    memcpy(s->check.manifest.bytes, read_bytes(&r, 32), 32);
    s->check.next = read_u32(&r);
    replica_verify_start(&s->check);
}

/* --- seal, session end ---------------------------------------------------------------------- */

static void seal_cb(struct chunk_seal *req, int status)
{
    struct served *s = req->arg;
    size_t size = req->missing_count * sizeof *req->missing;
    struct chunk_id *missing = req->missing;
    if (status == TSR_ENOENT && size <= PEER_BODY_MAX) {
        answer(s, status, (struct peer_bytes){0}, (struct peer_bytes){missing, size});
    } else {
        answer_code(s, status);
    }
    free(missing);
}

static void serve_seal(void *arg, struct peer_request *req)
{
    struct served *s = served_new(arg, req, WIRE_SESSION_ID);
    if (s == NULL) {
        return;
    }
    s->seal = (struct chunk_seal){.loop = req->loop, .cb = seal_cb, .arg = s};
    read_session_id(req, s->seal.session, &s->seal.id);
    s->seal.data = req->body.data;
    s->seal.size = req->body.size;
    chunk_seal(s->serve->chunks, &s->seal);
}

static void serve_seal_steps(void *arg, struct peer_request *req)
{
    struct serve *serve = arg;
    if (req->head.size != SESSION_ID_SIZE) {
        refuse(req, TSR_EPROTO);
        return;
    }
    uint32_t steps = htole32(chunk_seal_steps(serve->chunks, req->head.data));
    peer_reply(req, 0, (struct peer_bytes){&steps, sizeof steps}, (struct peer_bytes){0});
}

static void session_end_cb(struct chunk_session_end *req, int status)
{
    answer_code(req->arg, status);
}

static void serve_session_end(void *arg, struct peer_request *req)
{
    struct served *s = served_new(arg, req, SESSION_ID_SIZE);
    if (s == NULL) {
        return;
    }
    s->end = (struct chunk_session_end){.loop = req->loop, .cb = session_end_cb, .arg = s};
    memcpy(s->end.session, req->head.data, SESSION_ID_SIZE);
    chunk_session_end(s->serve->chunks, &s->end);
}

void replica_serve(struct peer_service *service, struct chunks *chunks, struct pool *cpu_pool)
{
    /* It lives as long as the table that it is in: until the process (or the simulated host)
     * ends. */
    struct serve *serve = tsr_need(calloc(1, sizeof *serve));
    serve->chunks = chunks;
    serve->cpu_pool = cpu_pool;
    peer_serve(service, PEER_CHUNK_HAVE, serve_have, serve);
    peer_serve(service, PEER_CHUNK_PUT, serve_put, serve);
    peer_serve(service, PEER_CHUNK_GET, serve_get, serve);
    peer_serve(service, PEER_MANIFEST_GET, serve_manifest, serve);
    peer_serve(service, PEER_SEAL, serve_seal, serve);
    peer_serve(service, PEER_SEAL_STEPS, serve_seal_steps, serve);
    peer_serve(service, PEER_SESSION_END, serve_session_end, serve);
    peer_serve(service, PEER_TRACE, trace_serve, serve);
    peer_serve(service, PEER_CHECK, serve_check, serve);
    peer_serve(service, PEER_NEED, need_serve, chunks);
}

void replica_serve_end(struct peer_service *service)
{
    static const enum peer_call_type types[] = {
        PEER_CHUNK_HAVE,  PEER_CHUNK_PUT, PEER_CHUNK_GET, PEER_MANIFEST_GET, PEER_SEAL,
        PEER_SESSION_END, PEER_TRACE,     PEER_CHECK,     PEER_NEED,         PEER_SEAL_STEPS};
    free(service->handlers[PEER_CHUNK_HAVE].arg);
    for (size_t i = 0; i < array_len(types); i++) {
        service->handlers[types[i]].fn = NULL;
        service->handlers[types[i]].arg = NULL;
    }
}
