/* Takes one piece. It chooses the hosts, asks each whether it keeps pieces, writes the body to
 * them, lets them seal it and keep it under its number, and answers.
 *
 *   ASKING -> OPEN -> SEALING -> KEEPING -> done
 *
 * The bytes travel under a session of this request, which ends with it. So a piece that fails or
 * replaces an older one leaves nothing behind. If fewer than two hosts have the piece (or all, if
 * fewer answer), it is refused, and the client sends it again. If the client leaves before the end
 * of the body, nothing is kept. If it leaves later, the piece is kept, and nobody gets an
 * answer.
 *
 * If the body has only parts of the piece (holes.c), it waits in `rest` until the zeros before it
 * are written. They are written a little at a time, so that other requests have their turn. */
#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "image/pieces/pieces.h"
#include "image/upload/hosts.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/metric.h"
#include "tessera/base/str.h"
#include "tessera/replica/one_digest.h"

enum { KEEP_MS = 30000, RENEW_PART = 24, ROOM_MS = 1000, REST_US = 15 * 1000 * 1000 };
enum { HEARD_MS = 5000 }; /* until all hosts have heard that a disk is full */
enum { ZEROS = 64 * 1024, ZEROS_A_TURN = 16 };

enum put_state { PUT_ASKING, PUT_OPEN, PUT_SEALING, PUT_KEEPING, PUT_OVER };

struct holder {
    struct image_piece *p;
    struct peer_call call;
    struct chunk_req req;
};

struct image_piece {
    struct image_ctx *ctx;
    struct image_piece_options o; /* caller, id, sha256 and data are not used after the start */
    char request[80];             /* the id of the request */
    enum put_state state;
    bool silent; /* nobody waits for an answer any more */
    json_t *entry;
    struct pieces_upload upload;
    uint32_t size, came;      /* size: what it must be; came: how much has arrived */
    struct piece_parts parts; /* of a body without zeros */
    size_t part;              /* the next of these */
    struct buf rest;          /* of the body, waiting for the zeros before it */
    bool is_sparse, ended, posted;
    uint8_t want[32];
    bool wanted;
    struct inspect *inspect; /* for the first piece */
    uint8_t session[SESSION_ID_SIZE];
    struct replica_writer *writer;
    struct replica_result sealed;
    struct chunk_piece piece;
    struct piece_hosts hosts;
    struct holder holders[REPLICA_HOSTS_MAX]; /* likewise */
    unsigned pending;
    size_t kept;
    uint8_t head[PIECE_KEEP_HEAD];
    int status;
    struct err err;
    struct pieces_room room;
    uint64_t full_ms;    /* when the disk of a chosen host filled up; 0: none did */
    bool fits_elsewhere; /* sent again, the piece goes to other hosts */
    struct timer timer;  /* to choose hosts again, when there may be room */
    struct task task;
    image_cb finish_cb;
    void *finish_arg;
};

static void put_free(struct image_piece *p)
{
    tsr_assert(p->writer == NULL && p->pending == 0);
    inspect_free(p->inspect);
    piece_parts_free(&p->parts);
    buf_free(&p->rest);
    json_decref(p->entry);
    metric_add(METRIC_uploads_active, -1);
    free(p);
}

static void sessions_end(struct image_piece *p)
{
    replica_session_end(p->ctx->replica, p->session, p->hosts.ids, p->hosts.count);
}

/* Answers the client if it still waits, and ends the request. */
static void put_end(struct image_piece *p, int status, json_t *result)
{
    p->state = PUT_OVER;
    if (status != 0 && p->err.code == 0) {
        (void)err_set(&p->err, status, "%s", err_text(status));
    }
    if (status == TSR_ENOSPC) {
        pieces_room_lacks(p->ctx, p->entry);
    }
    if (!p->silent && p->finish_cb != NULL) {
        p->finish_cb(p->finish_arg, status, result, &p->err);
    } else if (!p->silent) {
        p->o.on_fail(p->o.arg, status, &p->err);
    }
    json_decref(result);
    put_free(p);
}

static void aborted(void *arg)
{
    struct image_piece *p = arg;
    put_end(p, p->status, NULL);
}

/* The writer ends the session on all hosts. */
static void put_give_up(struct image_piece *p)
{
    struct replica_writer *w = p->writer;
    p->state = PUT_OVER;
    p->writer = NULL;
    replica_writer_abort(w, aborted, p);
}

/* --- keeping -------------------------------------------------------------------------------- */

/* Pieces arrive, so the upload's life begins again. This is written at most once an hour. */
static void renewed(void *arg, int status, json_t *result, const struct err *err)
{
    (void)arg;
    (void)status; /* somebody else changed it, probably in the same way */
    (void)result;
    (void)err;
}

static void renew(struct image_piece *p)
{
    int64_t end = pieces_expiry(p->ctx, 1);
    int64_t step = (end - loop_wall_us(p->ctx->loop)) / RENEW_PART;
    if (end != 0 && end - p->upload.expires_at > step) {
        change_submit(p->ctx, pieces_renew(p->ctx, p->entry, 1), NULL, RESULT_NONE, renewed, NULL);
    }
}

static void kept(struct holder *h, int status)
{
    struct image_piece *p = h->p;
    p->kept += status == 0;
    if (--p->pending > 0) {
        return;
    }
    sessions_end(p);
    if (p->kept < p->hosts.needed) {
        char hosts[COUNT_TEXT];
        put_end(p,
                err_set(&p->err, TSR_EUNAVAILABLE,
                        "Piece %u could not be stored on %s. Send it again.", p->piece.number,
                        str_count(hosts, (int64_t)p->hosts.needed, "host")),
                NULL);
        return;
    }
    renew(p);
    char hex[65];
    hex_encode(p->piece.sha256, sizeof(p->piece.sha256), hex);
    put_end(p, 0, json_pack("{s:s}", "sha256", hex));
}

static void kept_there(struct peer_call *call, int status, struct peer_bytes head,
                       struct peer_bytes body)
{
    (void)head;
    (void)body;
    kept(call->arg, status);
}

static void kept_here(struct chunk_req *req, int status)
{
    kept(req->arg, status);
}

static void keep_on(struct image_piece *p, struct holder *h, uint64_t host)
{
    h->p = p;
    if (host == p->ctx->self) {
        h->req = (struct chunk_req){.loop = p->ctx->loop, .cb = kept_here, .arg = h};
        memcpy(h->req.session, p->upload.key, SESSION_ID_SIZE);
        h->req.data = &p->piece;
        chunk_piece_keep(p->ctx->replica->chunks, &h->req);
        return;
    }
    h->call = (struct peer_call){.host_id = host,
                                 .type = PEER_PIECE_KEEP,
                                 .head = {p->head, sizeof(p->head)},
                                 .timeout_ms = KEEP_MS,
                                 .cb = kept_there,
                                 .arg = h};
    peer_call_start(p->ctx->replica->peers, &h->call);
}

static bool has_sealed(const struct image_piece *p, uint64_t host)
{
    for (size_t i = 0; i < p->sealed.sealed_count; i++) {
        if (p->sealed.sealed[i] == host) {
            return true;
        }
    }
    return false;
}

/* Why the writer failed. If a disk has filled up just now, later pieces learn which one. */
static int reason(const struct image_piece *p, int status, const struct err *err, struct err *out)
{
    *out = *err;
    if (status != TSR_ENOSPC) {
        return status;
    }
    if (p->fits_elsewhere) {
        return err_set(out, TSR_EUNAVAILABLE,
                       "A disk filled up before piece %u was stored. Other hosts have room: send "
                       "the piece again.",
                       p->piece.number);
    }
    return err_set(out, status, "%s room for more data.",
                   p->hosts.needed > 1 ? "Too few hosts have" : "No host has");
}

static void sealed_cb(void *arg, int status, const struct replica_result *result,
                      const struct err *err)
{
    struct image_piece *p = arg;
    if (status == 0) {
        replica_writer_digest(p->writer, p->piece.sha256);
    }
    p->writer = NULL;
    if (status != 0) { /* the writer has ended its session */
        status = reason(p, status, err, &p->err);
        put_end(p, status, NULL);
        return;
    }
    p->sealed = *result;
    p->piece.manifest = result->manifest;
    if (p->wanted && memcmp(p->want, p->piece.sha256, sizeof(p->want)) != 0) {
        status = err_set(&p->err, TSR_EINVAL,
                         "Piece %u does not have the digest of X-Tessera-SHA256. Send it again.",
                         p->piece.number);
    } else { /* the upload may have been sealed or canceled while the body came */
        status = pieces_still_accepted(p->ctx, p->upload.id, &p->err);
    }
    if (status != 0) {
        sessions_end(p);
        put_end(p, status, NULL);
        return;
    }
    memcpy(p->head, p->upload.key, SESSION_ID_SIZE);
    piece_encode(&p->piece, p->head + SESSION_ID_SIZE);
    p->state = PUT_KEEPING;
    for (size_t i = 0; i < p->hosts.count; i++) {
        p->pending += has_sealed(p, p->hosts.ids[i]);
    }
    for (size_t i = 0; i < p->hosts.count; i++) {
        if (has_sealed(p, p->hosts.ids[i])) {
            keep_on(p, &p->holders[i], p->hosts.ids[i]);
        }
    }
}

/* --- the body ------------------------------------------------------------------------------- */

static void parts_go_on(struct image_piece *p);

static void go_on(struct task *task)
{
    struct image_piece *p = container_of(task, struct image_piece, task);
    p->posted = false;
    if (p->status != 0) {
        put_give_up(p);
    } else {
        parts_go_on(p);
    }
}

/* Later, because this may be called from inside a call of ours. */
static void post(struct image_piece *p)
{
    if (!p->posted) {
        p->posted = true;
        p->task.run = go_on;
        loop_post(p->ctx->loop, &p->task);
    }
}

static void drain(void *arg)
{
    struct image_piece *p = arg;
    if (p->state != PUT_OPEN || p->silent || p->status != 0) {
        return;
    }
    if (p->is_sparse) {
        post(p);
    } else {
        p->o.on_drain(p->o.arg);
    }
}

static void put_fail(struct image_piece *p, int status, const struct err *err)
{
    if (p->status != 0 || p->state != PUT_OPEN) {
        return;
    }
    p->status = status;
    if (err != NULL) {
        p->err = *err;
    }
    post(p);
}

static void writer_failed(void *arg, int status, const struct err *err)
{
    struct image_piece *p = arg;
    struct err why;
    status = reason(p, status, err, &why);
    put_fail(p, status, &why);
}

static int wrong_size(const struct image_piece *p, struct err *err)
{
    if (p->is_sparse) {
        return err_set(err, TSR_EINVAL,
                       "X-Tessera-Data describes a body of %u bytes, not more and not fewer.",
                       p->parts.bytes);
    }
    return err_set(err, TSR_EINVAL, "Piece %u has %u bytes, not more and not fewer.",
                   p->piece.number, p->size);
}

/* The next bytes of the piece. */
static bool take(struct image_piece *p, const void *data, size_t size)
{
    struct err err = {0};
    int rv = size > p->size - p->came ? wrong_size(p, &err) : 0;
    if (rv == 0 && p->inspect != NULL) {
        rv = inspect_write(p->inspect, data, size, &err);
    }
    if (rv != 0) {
        put_fail(p, rv, &err);
        return false;
    }
    p->came += (uint32_t)size;
    return replica_writer_write(p->writer, data, size);
}

static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* Puts what has come into its place. False: it goes on later. */
static bool take_parts(struct image_piece *p)
{
    static const uint8_t zeros[ZEROS];
    for (unsigned turn = 0; turn < ZEROS_A_TURN; turn++) {
        bool last = p->part == p->parts.count;
        struct piece_part next =
            last ? (struct piece_part){p->size, p->size} : p->parts.parts[p->part];
        size_t n = p->came < next.from ? least(next.from - p->came, ZEROS)
                                       : least(next.to - p->came, p->rest.size);
        if (n == 0 && p->rest.size > 0) { /* the body is too long */
            struct err err = {0};
            put_fail(p, wrong_size(p, &err), &err);
            return false;
        }
        if (n == 0) {
            return true;
        }
        bool more = take(p, p->came < next.from ? zeros : (const uint8_t *)p->rest.data, n);
        if (p->status == 0 && p->came > next.from) {
            buf_consume(&p->rest, n);
            p->part += p->came == next.to;
        }
        if (!more) {
            return false;
        }
    }
    post(p);
    return false;
}

static void body_over(struct image_piece *p)
{
    struct err err = {0};
    if (p->came != p->size) {
        put_fail(p, wrong_size(p, &err), &err);
        return;
    }
    struct replica_writer *w = p->writer;
    p->state = PUT_SEALING;
    replica_writer_finish(w, sealed_cb, p);
}

static void parts_go_on(struct image_piece *p)
{
    if (!take_parts(p)) {
        return;
    }
    if (p->ended) {
        body_over(p);
    } else {
        p->o.on_drain(p->o.arg);
    }
}

bool image_piece_write(struct image_piece *p, const void *data, size_t size)
{
    if (p->state != PUT_OPEN || p->status != 0) {
        return false;
    }
    if (!p->is_sparse) {
        return take(p, data, size);
    }
    if (buf_append(&p->rest, data, size) != 0) {
        put_fail(p, TSR_ENOMEM, NULL);
        return false;
    }
    return take_parts(p);
}

void image_piece_finish(struct image_piece *p, image_cb cb, void *arg)
{
    p->finish_cb = cb;
    p->finish_arg = arg;
    if (p->state != PUT_OPEN || p->status != 0) {
        return; /* it is failing already, and @cb gets the reason */
    }
    p->ended = true;
    if (!p->is_sparse || take_parts(p)) {
        body_over(p);
    }
}

void image_piece_abort(struct image_piece *p)
{
    p->silent = true;
    if (p->state == PUT_OPEN && p->status == 0) {
        put_fail(p, TSR_EEOF, NULL);
    }
    /* ASKING: the failure is noticed when the answers arrive. SEALING, KEEPING: these continue. */
}

/* --- opening -------------------------------------------------------------------------------- */

static void refuse(struct image_piece *p, int status)
{
    p->state = PUT_OVER;
    if (p->err.code == 0) {
        (void)err_set(&p->err, status, "%s", err_text(status));
    }
    if (!p->silent) {
        p->o.on_ready(p->o.arg, status, NULL, &p->err);
    }
    put_free(p);
}

static bool disks_full(void *arg)
{
    struct image_piece *p = arg;
    return !p->silent && pieces_room_comes(p->ctx, &p->upload, &p->room);
}

/* Whether the disks of the chosen hosts have room for the piece, as far as all hosts have heard. */
static bool chosen_have_room(const struct image_piece *p)
{
    size_t all = upload_hosts_beside(p->ctx, p->size, NULL, 0);
    return all ==
           upload_hosts_beside(p->ctx, p->size, p->hosts.ids, p->hosts.count) + p->hosts.count;
}

/* The disk of a chosen host filled up. If others have room, the client sends the piece again, and
 * nobody has to give up his room for it. But first all hosts must have heard which disk is full, as
 * they would choose it again. */
static bool host_full(void *arg)
{
    struct image_piece *p = arg;
    uint64_t now = loop_now_ms(p->ctx->loop);
    bool heard = !chosen_have_room(p);
    size_t fit = upload_hosts_beside(p->ctx, p->size, NULL, 0) - (heard ? 0 : 1);
    if (p->silent || fit < p->hosts.needed) {
        return disks_full(p);
    }
    p->full_ms = p->full_ms != 0 ? p->full_ms : now;
    p->fits_elsewhere = heard;
    return !heard && now - p->full_ms < HEARD_MS;
}

static void choose(struct image_piece *p);

static void on_room(struct timer *timer)
{
    choose(container_of(timer, struct image_piece, timer));
}

static void chosen(void *arg, int status, const struct piece_hosts *hosts, const struct err *err)
{
    struct image_piece *p = arg;
    if (status == TSR_ENOSPC && disks_full(p)) {
        timer_init(&p->timer, p->ctx->loop, on_room);
        timer_start(&p->timer, ROOM_MS);
        return;
    }
    if (status != 0 || p->silent) {
        if (status == TSR_ENOSPC) {
            pieces_room_lacks(p->ctx, p->entry);
        }
        p->err = *err;
        refuse(p, status != 0 ? status : TSR_EEOF);
        return;
    }
    struct replica_writer_options w = {.hosts = hosts->ids,
                                       .host_count = hosts->count,
                                       .seals_min = hosts->needed,
                                       .image = json_str(p->entry, "name"),
                                       .request = p->request,
                                       .on_drain = drain,
                                       .on_fail = writer_failed,
                                       .on_full = host_full,
                                       .arg = p};
    memcpy(w.session, p->session, SESSION_ID_SIZE);
    p->hosts = *hosts;
    int rv = replica_writer_open(p->ctx->replica, &w, &p->writer);
    if (rv != 0) {
        refuse(p, rv);
        return;
    }
    p->state = PUT_OPEN;
    rv = replica_writer_one_digest(p->writer);
    if (rv != 0) {
        put_fail(p, rv, NULL); /* the client gets the error when its body begins */
    }
    p->o.on_ready(p->o.arg, 0, NULL, NULL);
}

static void choose(struct image_piece *p)
{
    piece_hosts_choose(p->ctx, &p->upload, p->is_sparse ? p->parts.bytes : p->size, chosen, p);
}

/* --- the start ------------------------------------------------------------------------------ */

/* The upload gave its room to another one (room.c). After a rest it takes pieces again. */
static int begin_again(struct image_piece *p, struct err *err)
{
    if (loop_wall_us(p->ctx->loop) - p->upload.dropped_at < REST_US) {
        return err_set(err, TSR_ENOSPC, "%s", json_str_or(p->entry, "error", "There is no room."));
    }
    json_t *command = pieces_change(p->ctx, p->entry, PIECES_COMING, 0, NULL);
    if (command != NULL) {
        change_submit(p->ctx, command, NULL, RESULT_NONE, renewed, NULL);
    }
    return err_set(err, TSR_EUNAVAILABLE, "The upload begins again. Send the piece again.");
}

static int check_number(struct image_piece *p, struct err *err)
{
    const struct pieces_upload *u = &p->upload;
    if (pieces_accepted(u->state, err) != 0) {
        return err->code;
    }
    if (u->dropped_at != 0) {
        return begin_again(p, err);
    }
    if (p->o.number >= u->count) {
        return err_set(err, TSR_EINVAL, "The upload has the pieces 0 to %u.", u->count - 1);
    }
    p->size = pieces_size(u, p->o.number);
    p->piece = (struct chunk_piece){
        .number = p->o.number, .size = p->size, .at_us = loop_wall_us(p->ctx->loop)};
    if (p->o.data != NULL) {
        int rv = piece_parts_parse(p->o.data, p->size, &p->parts);
        if (rv != 0) {
            return err_set(err, rv,
                           "X-Tessera-Data must have the parts of the piece that the body has, in "
                           "order, like \"0-4095, 8192-12287\", or be \"none\".");
        }
        p->is_sparse = true;
    }
    if (p->o.content_length >= 0 &&
        p->o.content_length != (p->is_sparse ? p->parts.bytes : p->size)) {
        return wrong_size(p, err);
    }
    p->wanted = p->o.sha256 != NULL;
    if (p->wanted && hex_decode(p->o.sha256, strlen(p->o.sha256), p->want, 32) != 0) {
        return err_set(err, TSR_EINVAL, "X-Tessera-SHA256 has 64 hexadecimal digits.");
    }
    return 0;
}

/* Reports data in the wrong format at once, and not after the last piece. */
static int judge_first(struct image_piece *p)
{
    struct meta_view *view = NULL;
    json_t *image = NULL;
    if (p->o.number != 0) {
        return 0;
    }
    int rv = meta_view_open(p->ctx->meta, &view);
    if (rv == 0) {
        rv = meta_image_get(view, p->upload.image, &image);
        meta_view_close(view);
    }
    if (rv == 0) {
        p->inspect = upload_inspect_new(p->ctx, json_str(image, "disk_format"),
                                        json_str(image, "container_format"));
        rv = p->inspect != NULL ? 0 : TSR_ENOMEM;
    }
    json_decref(image);
    return rv;
}

static void refuse_task(struct task *task)
{
    struct image_piece *p = container_of(task, struct image_piece, task);
    refuse(p, p->status);
}

void image_piece_start(struct image_ctx *ctx, const struct image_piece_options *options,
                       struct image_piece **out)
{
    struct image_piece *p = calloc(1, sizeof(*p));
    tsr_assert(p != NULL);
    metric_add(METRIC_uploads_active, 1);
    p->ctx = ctx;
    p->o = *options;
    *out = p;
    int rv = pieces_find(ctx, options->caller, options->id, &p->entry, &p->err);
    rv = rv == 0 ? pieces_read(p->entry, &p->upload) : rv;
    rv = rv == 0 ? check_number(p, &p->err) : rv;
    rv = rv == 0 ? judge_first(p) : rv;
    (void)str_copy(p->request, sizeof(p->request), options->caller->request_id);
    p->o.caller = NULL;
    p->o.id = p->o.sha256 = p->o.data = NULL;
    if (rv != 0) {
        p->status = rv;
        p->task.run = refuse_task;
        loop_post(ctx->loop, &p->task);
        return;
    }
    memcpy(p->session, ctx->boot, sizeof(ctx->boot));
    loop_random(ctx->loop, p->session + sizeof(ctx->boot), SESSION_ID_SIZE - sizeof(ctx->boot));
    choose(p);
}
