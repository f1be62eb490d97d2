/* Both ends of the calls about pieces. Numbers are little-endian.
 *
 *   a row       number u32, size u32, at u64, manifest 32, sha256 32
 *   PIECE_KEEP  upload 16, a row
 *   PIECE_LIST  upload 16, form u8, arguments  ->  head: bytes checked u64, and
 *               whether the host's checks move u8; body, by form:
 *
 *     NONE                       nothing
 *     ALL                        all rows
 *     RANGE   first u32, end u32  the rows with these numbers
 *     COMMON  a bitmap of pieces  the SHA-256 of the rows that the host has of these, and their
 * bitmap
 *
 * The caller of COMMON names its own pieces, and compares the digest with that of its own rows. If
 * they differ, a piece was sent twice, and it asks for ALL. */
#include <stdlib.h>
#include <string.h>

#include "image/pieces/pieces.h"
#include "tessera/base/digest.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

enum list_form { LIST_NONE, LIST_ALL, LIST_RANGE, LIST_COMMON };
enum { ROWS_DIGEST = 32 };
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

/* Appends this host's rows from @first to before @end. @chunks may be NULL. */
static int list_local(struct chunks *chunks, const uint8_t *key, uint32_t first, uint32_t end,
                      struct buf *rows)
{
    struct chunk_piece *pieces = NULL;
    size_t count = 0;
    int rv = chunks != NULL ? chunk_pieces_range(chunks, key, first, end, &pieces, &count) : 0;
    for (size_t i = 0; rv == 0 && i < count; i++) {
        piece_encode(&pieces[i], rows);
    }
    free(pieces);
    return rv == 0 && rows->failed ? TSR_ENOMEM : rv;
}

/* Appends the head of an answer to PIECE_LIST. */
static int put_progress(struct pieces_host *host, struct loop *loop, const uint8_t *key,
                        struct buf *out)
{
    buf_put_u64(out, check_progress(host, key));
    buf_put_u8(out, check_queue_moves(host, loop_now_ms(loop)));
    return out->failed ? TSR_ENOMEM : 0;
}

/* Appends a bitmap of at least one byte for @rows, which are in order. */
static void put_bitmap(const struct buf *rows, struct buf *out)
{
    uint32_t bytes = 0;
    uint8_t bits = 0;
    for (size_t at = 0; at < rows->size; at += PIECE_ROW) {
        struct chunk_piece piece;
        piece_decode((const uint8_t *)rows->data + at, &piece);
        if (piece.size == 0) {
            continue;
        }
        for (; bytes < piece.number / 8; bytes++) {
            buf_put_u8(out, bits);
            bits = 0;
        }
        bits |= (uint8_t)(1u << piece.number % 8);
    }
    buf_put_u8(out, bits);
}

/* Appends those of @rows that are in @bitmap to @out, and computes their digest. */
static int select_rows(const struct buf *rows, struct peer_bytes bitmap, struct buf *out,
                       uint8_t digest[ROWS_DIGEST])
{
    const uint8_t *bits = bitmap.data;
    for (size_t at = 0; at < rows->size; at += PIECE_ROW) {
        struct chunk_piece piece;
        piece_decode((const uint8_t *)rows->data + at, &piece);
        if (piece.size > 0 && piece.number / 8 < bitmap.size &&
            (bits[piece.number / 8] >> piece.number % 8 & 1) != 0) {
            buf_append(out, rows->data + at, PIECE_ROW);
        }
    }
    digest_of(DIGEST_SHA256, out->size > 0 ? out->data : "", out->size, digest);
    return out->failed ? TSR_ENOMEM : 0;
}

/* --- the caller ------------------------------------------------------------------------------ */

struct piece_fanout {
    struct image_ctx *ctx;
    struct pieces_upload upload;
    struct buf head;
    enum list_form form;
    struct buf own_rows;
    uint8_t head_for_all[PIECE_LIST_HEAD]; /* for hosts that are asked again */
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
        const struct chunk_piece *piece = &f->set.found[i].piece;
        bool partial = f->upload.by_manifest && piece_is_partial(piece);
        if (partial ? f->form != LIST_COMMON : pieces_unreadable(&f->upload, piece)) {
            f->set.found[i] = (struct piece_found){0};
        }
    }
    if (f->cb != NULL) {
        f->cb(f->arg, f->head.failed ? TSR_ENOMEM : f->status, &f->set);
    }
    piece_set_free(&f->set);
    pieces_release(&f->upload);
    buf_free(&f->head);
    buf_free(&f->own_rows);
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

/* Adds an answer to COMMON. TSR_EPROTO: the host has other versions of these pieces. */
static int add_common(struct piece_fanout *f, uint64_t host, struct peer_bytes head,
                      struct peer_bytes body)
{
    buf_auto_t rows = {0};
    uint8_t digest[ROWS_DIGEST];
    if (body.size < ROWS_DIGEST) {
        return TSR_EPROTO;
    }
    struct peer_bytes bitmap = {(const uint8_t *)body.data + ROWS_DIGEST, body.size - ROWS_DIGEST};
    if (select_rows(&f->own_rows, bitmap, &rows, digest) != 0 ||
        memcmp(digest, body.data, ROWS_DIGEST) != 0) {
        return TSR_EPROTO;
    }
    return piece_set_add(&f->set, host, head, bytes_of(&rows));
}

static void ask_for_all(struct piece_fanout *f, struct peer_call *call)
{
    memcpy(f->head_for_all, f->upload.key, SESSION_ID_SIZE);
    f->head_for_all[SESSION_ID_SIZE] = LIST_ALL;
    call->head = (struct peer_bytes){f->head_for_all, sizeof(f->head_for_all)};
    peer_call_start(f->ctx->replica->peers, call);
}

static void on_reply(struct peer_call *call, int status, struct peer_bytes head,
                     struct peer_bytes body)
{
    struct piece_fanout *f = call->arg;
    enum list_form form = call->head.data == f->head_for_all ? LIST_ALL : f->form;
    if (status == 0 && form == LIST_COMMON) {
        status = add_common(f, call->host_id, head, body);
    } else if (status == 0 && form != LIST_NONE) {
        (void)piece_set_add(&f->set, call->host_id, head, body);
    } else if (status == 0) {
        f->set.hosts[f->set.host_count++] = call->host_id;
    }
    if (status == TSR_EPROTO && form == LIST_COMMON && f->cb != NULL) {
        ask_for_all(f, call);
        return;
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
static int list_begin(struct piece_fanout *f, uint32_t first, uint32_t end)
{
    struct image_ctx *ctx = f->ctx;
    buf_auto_t checked = {0};
    f->set.found = calloc(end - first + 1, sizeof(*f->set.found)); /* the range may be empty */
    if (f->set.found == NULL ||
        put_progress(ctx->pieces, ctx->loop, f->upload.key, &checked) != 0) {
        return TSR_ENOMEM;
    }
    f->set.first = first;
    f->set.count = end - first;
    int rv = list_local(ctx->replica->chunks, f->upload.key, first, end, &f->own_rows);
    if (rv != 0) {
        return rv;
    }
    buf_put_u8(&f->head, (uint8_t)f->form);
    if (f->form == LIST_RANGE) {
        buf_put_u32(&f->head, first);
        buf_put_u32(&f->head, end);
    } else if (f->form == LIST_COMMON) {
        put_bitmap(&f->own_rows, &f->head);
    }
    return f->head.failed
               ? TSR_ENOMEM
               : piece_set_add(&f->set, ctx->self, bytes_of(&checked), bytes_of(&f->own_rows));
}

static struct piece_fanout *list(struct piece_fanout *f, enum list_form form, uint32_t first,
                                 uint32_t end)
{
    struct image_ctx *ctx = f->ctx;
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(ctx->load, hosts);
    f->form = form;
    f->status = list_begin(f, first, end);
    for (size_t i = 0; f->status == 0 && i < count; i++) {
        if (hosts[i].id != ctx->self && hosts[i].up && (hosts[i].flaws & FLAW_SKIPPED) == 0) {
            fanout_call(f, hosts[i].id, PEER_PIECE_LIST, LIST_MS);
        }
    }
    return f;
}

struct piece_fanout *pieces_list(struct image_ctx *ctx, const struct pieces_upload *u,
                                 piece_set_cb cb, void *arg)
{
    return list(fanout_new(ctx, u, cb, arg), LIST_ALL, 0, u->count);
}

struct piece_fanout *pieces_list_range(struct image_ctx *ctx, const struct pieces_upload *u,
                                       uint32_t first, uint32_t count, piece_set_cb cb, void *arg)
{
    uint32_t left = first < u->count ? u->count - first : 0;
    return list(fanout_new(ctx, u, cb, arg), LIST_RANGE, first,
                first + (count < left ? count : left));
}

struct piece_fanout *pieces_list_own(struct image_ctx *ctx, const struct pieces_upload *u,
                                     piece_set_cb cb, void *arg)
{
    return list(fanout_new(ctx, u, cb, arg), LIST_COMMON, 0, u->count);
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
    buf_put_u8(&f->head, LIST_NONE);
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
        pieces_supervisor_wake(f->ctx->pieces);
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
    struct pieces_host *host;
};

static void reply(struct peer_request *req, int code)
{
    peer_reply(req, code, (struct peer_bytes){0}, (struct peer_bytes){0});
}

static void on_kept_for_peer(struct chunk_piece_keep *req, int status)
{
    struct keep *k = container_of(req, struct keep, chunk);
    if (status == 0) {
        pieces_supervisor_wake(k->host);
    }
    reply(req->arg, status);
    free(k);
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
    k->host = host;
    k->chunk = (struct chunk_piece_keep){
        .loop = req->loop, .cb = on_kept_for_peer, .arg = req, .piece = &k->piece};
    memcpy(k->chunk.upload, head, SESSION_ID_SIZE);
    piece_decode(head + SESSION_ID_SIZE, &k->piece);
    chunk_piece_keep(host->chunks, &k->chunk);
}

static int answer_common(struct chunks *chunks, const uint8_t *key, struct peer_bytes bitmap,
                         struct buf *body)
{
    buf_auto_t all = {0}, common = {0};
    uint8_t digest[ROWS_DIGEST];
    int rv = list_local(chunks, key, 0, UINT32_MAX, &all);
    if (rv != 0 || (rv = select_rows(&all, bitmap, &common, digest)) != 0) {
        return rv;
    }
    buf_append(body, digest, sizeof(digest));
    put_bitmap(&common, body);
    return body->failed ? TSR_ENOMEM : 0;
}

static int answer_list(struct chunks *chunks, struct peer_bytes head, struct buf *body)
{
    if (head.size < PIECE_LIST_HEAD) {
        return TSR_EPROTO;
    }
    const uint8_t *key = head.data, form = key[SESSION_ID_SIZE];
    struct peer_bytes arguments = {key + PIECE_LIST_HEAD, head.size - PIECE_LIST_HEAD};
    if (arguments.size == 0) {
        return form == LIST_NONE ? 0 : list_local(chunks, key, 0, UINT32_MAX, body);
    }
    if (form == LIST_RANGE && arguments.size == 2 * sizeof(uint32_t)) {
        struct reader r = reader_of(arguments.data, arguments.size);
        uint32_t first = read_u32(&r), end = read_u32(&r);
        return list_local(chunks, key, first, end, body);
    }
    return form == LIST_COMMON ? answer_common(chunks, key, arguments, body) : TSR_EPROTO;
}

static void serve_list(void *arg, struct peer_request *req)
{
    struct pieces_host *host = arg;
    buf_auto_t head = {0}, body = {0};
    int rv = answer_list(host->chunks, req->head, &body);
    if (rv != 0 || (rv = put_progress(host, req->loop, req->head.data, &head)) != 0) {
        reply(req, rv);
        return;
    }
    peer_reply(req, 0, bytes_of(&head), bytes_of(&body));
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
