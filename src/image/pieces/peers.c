/* Both ends of the calls about pieces. Numbers are little-endian.
 *
 *   a row       number u32, size u32, at u64, manifest 32, sha256 32
 *   PIECE_KEEP  upload 16, a row
 *   PIECE_LIST  upload 16, all u8  ->  head: bytes checked u64; body: the rows, if all is 1
 *
 * A host of the first release answers TSR_ENOTSUP, and gets no pieces. */
#include <stdlib.h>
#include <string.h>

#include "image/pieces/pieces.h"
#include "tessera/base/need.h"

enum { LIST_MS = 3000, KEEP_MS = 10000 };
enum { PROBE_DOWN_MS = 1000 }; /* each piece waits so long for a host that is switched off */

void piece_encode(const struct chunk_piece *piece, struct buf *out)
{
    buf_put_u32(out, piece->number);
    buf_put_u32(out, piece->size);
    buf_put_u64(out, (uint64_t)piece->at_us);
    buf_append(out, piece->manifest.bytes, 32);
    buf_append(out, piece->sha256, 32);
}

void piece_decode(const uint8_t in[PIECE_ROW], struct chunk_piece *out)
{
    struct reader r = reader_of(in, PIECE_ROW);
    out->number = read_u32(&r);
    out->size = read_u32(&r);
    out->at_us = (int64_t)read_u64(&r);
    memcpy(out->manifest.bytes, read_bytes(&r, 32), 32);
    memcpy(out->sha256, read_bytes(&r, 32), 32);
}

static struct peer_bytes bytes_of(const struct buf *b)
{
    return (struct peer_bytes){b->data, b->size};
}

/* Writes this host's answer to PIECE_LIST. @chunks NULL: without rows. */
static int list_local(struct pieces_host *host, struct chunks *chunks, const uint8_t *key,
                      struct buf *head, struct buf *rows)
{
    struct chunk_piece *pieces = NULL;
    size_t count = 0;
    int rv = chunks != NULL ? chunk_pieces(chunks, key, &pieces, &count) : 0;
    for (size_t i = 0; rv == 0 && i < count; i++) {
        piece_encode(&pieces[i], rows);
    }
    free(pieces);
    if (rv != 0) {
        return rv;
    }
    return rows->failed ? TSR_ENOMEM : buf_put_u64(head, check_progress(host, key));
}

/* --- the caller ------------------------------------------------------------------------------ */

struct piece_fanout {
    struct image_ctx *ctx;
    struct pieces_upload upload;
    struct buf head;
    struct piece_set set;
    int status;
    piece_set_cb cb; /* NULL: canceled */
    void *arg;
    size_t pending, call_count;
    struct task task;
    struct chunk_piece_keep local;
    struct peer_call calls[CLUSTER_HOSTS_MAX];
};

static void fanout_release(struct piece_fanout *f)
{
    if (--f->pending > 0) {
        return;
    }
    for (uint32_t i = 0; i < f->set.count; i++) {
        if (pieces_unreadable(&f->upload, &f->set.found[i].piece)) {
            f->set.found[i] = (struct piece_found){0};
        }
    }
    if (f->cb != NULL) {
        f->cb(f->arg, f->head.failed ? TSR_ENOMEM : f->status, &f->set);
    }
    piece_set_free(&f->set);
    pieces_release(&f->upload);
    buf_free(&f->head);
    free(f);
}

static void on_started(struct task *task)
{
    fanout_release(container_of(task, struct piece_fanout, task));
}

/* The caller completes the head and adds the calls, before it returns to the loop. */
static struct piece_fanout *fanout_new(struct image_ctx *ctx, const struct pieces_upload *u,
                                       piece_set_cb cb, void *arg)
{
    struct piece_fanout *f = tsr_need(malloc(sizeof(*f)));
    *f = (struct piece_fanout){.ctx = ctx, .upload = pieces_retain(u), .cb = cb, .arg = arg};
    buf_append(&f->head, u->key, SESSION_ID_SIZE);
    f->pending = 1;
    f->task.run = on_started;
    loop_post(ctx->loop, &f->task);
    return f;
}

static void on_reply(struct peer_call *call, int status, struct peer_bytes head,
                     struct peer_bytes body)
{
    struct piece_fanout *f = call->arg;
    if (status == 0 && f->set.found != NULL) {
        (void)piece_set_add(&f->set, call->host_id, head, body);
    } else if (status == 0) {
        f->set.hosts[f->set.host_count++] = call->host_id;
    }
    fanout_release(f);
}

static void fanout_call(struct piece_fanout *f, uint64_t host, enum peer_call_type type,
                        uint64_t timeout_ms)
{
    struct peer_call *call = &f->calls[f->call_count++];
    *call = (struct peer_call){.host_id = host,
                               .type = type,
                               .head = bytes_of(&f->head),
                               .timeout_ms = timeout_ms,
                               .cb = on_reply,
                               .arg = f};
    f->pending++;
    peer_call_start(f->ctx->replica->peers, call);
}

/* Completes the head, and begins the set with this host's own pieces. */
static int list_begin(struct piece_fanout *f)
{
    struct image_ctx *ctx = f->ctx;
    struct buf head = {0}, rows = {0};
    f->set.found = calloc(f->upload.count, sizeof(*f->set.found));
    if (f->set.found == NULL || buf_put_u8(&f->head, 1) != 0) {
        return TSR_ENOMEM;
    }
    f->set.count = f->upload.count;
    int rv = list_local(ctx->pieces, ctx->replica->chunks, f->upload.key, &head, &rows);
    if (rv == 0) {
        rv = piece_set_add(&f->set, ctx->self, bytes_of(&head), bytes_of(&rows));
    }
    buf_free(&head);
    buf_free(&rows);
    return rv;
}

struct piece_fanout *pieces_list(struct image_ctx *ctx, const struct pieces_upload *u,
                                 piece_set_cb cb, void *arg)
{
    struct piece_fanout *f = fanout_new(ctx, u, cb, arg);
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(ctx->load, hosts);
    f->status = list_begin(f);
    for (size_t i = 0; f->status == 0 && i < count; i++) {
        if (hosts[i].id != ctx->self && hosts[i].up) {
            fanout_call(f, hosts[i].id, PEER_PIECE_LIST, LIST_MS);
        }
    }
    return f;
}

void pieces_list_cancel(struct piece_fanout **handle)
{
    struct piece_fanout *f = *handle;
    *handle = NULL;
    if (f != NULL) {
        f->cb = NULL;
        for (size_t i = 0; i < f->call_count; i++) {
            peer_call_cancel(f->ctx->replica->peers, &f->calls[i]);
        }
    }
}

void pieces_probe(struct image_ctx *ctx, const struct pieces_upload *u,
                  const struct upload_hosts *hosts, size_t up_count, piece_set_cb cb, void *arg)
{
    struct piece_fanout *f = fanout_new(ctx, u, cb, arg);
    buf_put_u8(&f->head, 0);
    for (size_t i = 0; !f->head.failed && i < hosts->count; i++) {
        if (hosts->ids[i] == ctx->self) {
            f->set.hosts[f->set.host_count++] = ctx->self;
        } else {
            fanout_call(f, hosts->ids[i], PEER_PIECE_LIST, i < up_count ? LIST_MS : PROBE_DOWN_MS);
        }
    }
}

static void on_kept_here(struct chunk_piece_keep *req, int status)
{
    struct piece_fanout *f = req->arg;
    if (status == 0) {
        f->set.hosts[f->set.host_count++] = f->ctx->self;
    }
    fanout_release(f);
}

struct piece_fanout *pieces_keep(struct image_ctx *ctx, const struct pieces_upload *u,
                                 const struct chunk_piece *piece,
                                 const struct replica_result *sealed, piece_set_cb cb, void *arg)
{
    struct piece_fanout *f = fanout_new(ctx, u, cb, arg);
    piece_encode(piece, &f->head);
    f->local =
        (struct chunk_piece_keep){.loop = ctx->loop, .cb = on_kept_here, .arg = f, .piece = piece};
    memcpy(f->local.upload, u->key, SESSION_ID_SIZE);
    for (size_t i = 0; !f->head.failed && i < sealed->sealed_count; i++) {
        if (sealed->sealed[i] == ctx->self) {
            f->pending++;
            chunk_piece_keep(ctx->replica->chunks, &f->local);
        } else {
            fanout_call(f, sealed->sealed[i], PEER_PIECE_KEEP, KEEP_MS);
        }
    }
    return f;
}

/* --- the server ------------------------------------------------------------------------------ */

struct keep {
    struct chunk_piece_keep chunk;
    struct chunk_piece piece;
};

static void reply(struct peer_request *req, int code)
{
    peer_reply(req, code, (struct peer_bytes){0}, (struct peer_bytes){0});
}

static void on_kept_for_peer(struct chunk_piece_keep *req, int status)
{
    reply(req->arg, status);
    free(container_of(req, struct keep, chunk));
}

static void serve_keep(void *arg, struct peer_request *req)
{
    struct pieces_host *host = arg;
    const uint8_t *head = req->head.data;
    if (req->head.size != PIECE_KEEP_HEAD || host->chunks == NULL) {
        reply(req, req->head.size != PIECE_KEEP_HEAD ? TSR_EPROTO : TSR_ENOTSUP);
        return;
    }
    struct keep *k = calloc(1, sizeof(*k));
    if (k == NULL) {
        reply(req, TSR_ENOMEM);
        return;
    }
    k->chunk = (struct chunk_piece_keep){
        .loop = req->loop, .cb = on_kept_for_peer, .arg = req, .piece = &k->piece};
    memcpy(k->chunk.upload, head, SESSION_ID_SIZE);
    piece_decode(head + SESSION_ID_SIZE, &k->piece);
    chunk_piece_keep(host->chunks, &k->chunk);
}

static void serve_list(void *arg, struct peer_request *req)
{
    struct pieces_host *host = arg;
    const uint8_t *key = req->head.data;
    struct buf head = {0}, rows = {0};
    if (req->head.size != PIECE_LIST_HEAD) {
        reply(req, TSR_EPROTO);
        return;
    }
    int rv = list_local(host, key[SESSION_ID_SIZE] != 0 ? host->chunks : NULL, key, &head, &rows);
    if (rv == 0) {
        peer_reply(req, 0, bytes_of(&head), bytes_of(&rows));
    } else {
        reply(req, rv);
    }
    buf_free(&head);
    buf_free(&rows);
}

void image_pieces_serve(struct peer_service *service, struct chunks *chunks,
                        struct pieces_host *host)
{
    host->chunks = chunks;
    peer_serve(service, PEER_PIECE_KEEP, serve_keep, host);
    peer_serve(service, PEER_PIECE_LIST, serve_list, host);
}

void image_pieces_serve_end(struct peer_service *service)
{
    memset(&service->handlers[PEER_PIECE_KEEP], 0, sizeof(service->handlers[0]));
    memset(&service->handlers[PEER_PIECE_LIST], 0, sizeof(service->handlers[0]));
}
