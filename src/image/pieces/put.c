/* The source for one piece. It chooses hosts that keep pieces, passes the body to a pipeline, and
 * lets the hosts keep the sealed data under the number of the piece.
 *
 * The bytes travel under a session of this request, which ends with it. So a piece that fails or
 * replaces an older one leaves nothing behind. If fewer than two hosts have the piece (or all, if
 * fewer can store it), it is refused, and the client sends it again. If the client leaves before
 * the end of the body, nothing is kept. If it leaves later, the piece is kept, and nobody gets an
 * answer.
 *
 * If the body has only parts of the piece (holes.c), it waits in `rest` until the zeros before it
 * are written. They are written a little at a time, so that other requests have their turn.
 * Records (model/piece_records.h) wait there too, and are unpacked only as the pipeline takes them.
 */
#include <stdlib.h>
#include <string.h>

#include "image/pieces/pieces.h"
#include "image/upload/ledger.h"
#include "image/upload/pipeline.h"
#include "tessera/base/metric.h"
#include "tessera/base/need.h"
#include "tessera/model/piece_records.h"
#include "tessera/model/reason.h"
#include "tessera/base/str.h"

enum { RENEW_PART = 24, ROOM_MS = 1000, REOPEN_AFTER_US = 15 * 1000 * 1000 };
enum { REPORT_MS = 5000 }; /* until all hosts have heard that a disk is full */
enum { ZEROS = 64 * 1024, ZEROS_A_TURN = 16, RECORDS_A_TURN = 4 };

enum body_form { BODY_WHOLE, BODY_PARTS, BODY_RECORDS };

struct image_piece {
    struct image_ctx *ctx;
    struct image_piece_options o; /* caller, id, sha256 and data are not used after the start */
    struct pipeline *pipeline;    /* NULL: it was closed */
    bool ready;                   /* on_ready was called without an error */
    bool aborted;                 /* the client is gone */
    struct pieces_upload upload;
    struct chunk_piece piece;
    uint32_t offset;          /* how much of the piece has arrived */
    struct piece_parts parts; /* of a body without zeros; a whole one has only `bytes` */
    size_t part;              /* the next of these */
    struct buf rest;          /* what has come of such a body, or of records, and is not written */
    enum body_form form;
    bool has_digest, sealed_again;
    uint8_t digest[32]; /* that the piece must have */
    struct upload_hosts hosts;
    uint64_t paused_ms; /* when the body last had to wait for the hosts; 0: it does not wait */
    uint64_t delay_ms;  /* the sum of these waits */
    struct err err;     /* code 0: nothing has failed */
    struct room_wait room;
    uint64_t full_ms;    /* when the room ran out; 0: it did not */
    bool fits_elsewhere; /* sent again, the piece goes to other hosts */
    struct timer timer;  /* to choose hosts again, or to write more of `rest` */
    image_cb finish_cb;  /* not NULL: the whole body has arrived */
    void *finish_arg;
};

/* Gives the outcome to the callback that waits for it, and frees the request. */
static void answer(void *arg)
{
    struct image_piece *p = arg;
    char hex[65];
    int status = p->err.code;
    hex_encode(p->piece.sha256, sizeof(p->piece.sha256), hex);
    json_t *result = status == 0 ? json_pack("{s:s}", "sha256", hex) : NULL;
    if (!p->aborted && p->finish_cb != NULL) {
        p->finish_cb(p->finish_arg, status, result, &p->err);
    } else if (!p->aborted && p->ready) {
        p->o.on_fail(p->o.arg, status, &p->err);
    } else if (!p->aborted) {
        p->o.on_ready(p->o.arg, status, NULL, &p->err);
    }
    json_decref(result);
    room_wait_end(&p->room);
    piece_parts_free(&p->parts);
    buf_free(&p->rest);
    pieces_release(&p->upload);
    metric_add(METRIC_uploads_active, -1);
    free(p);
}

/* A stored piece restarts the upload's life, which is written at most once an hour. After a refusal
 * for lack of room, the upload ends soon unless its client goes on. */
void pieces_update_expiry(struct image_ctx *ctx, const struct pieces_upload *u, bool stored)
{
    int64_t end = pieces_expiry(ctx, stored ? 1 : PIECES_NO_ROOM_PART);
    int64_t life = end - loop_wall_us(ctx->loop), gain = end - u->expires_at;
    if (end != 0 && (stored ? gain > life / RENEW_PART : gain < 0 || gain > life / 2)) {
        pieces_submit(ctx, pieces_set_expiry(u, end));
    }
}

/* Ends a wait for the hosts, and begins one if @waits. Waits for the client do not count. */
static void time_hosts(struct image_piece *p, bool waits)
{
    uint64_t now = loop_now_ms(p->ctx->loop);
    p->delay_ms += p->paused_ms != 0 ? now - p->paused_ms : 0;
    p->paused_ms = waits ? now : 0;
}

static void put_end(struct image_piece *p, int status)
{
    if (status != 0 && p->err.code != status) {
        (void)err_set(&p->err, status, "%s", err_text(status));
    }
    bool renews = status == 0 || (status == TSR_ENOSPC && p->upload.dropped_at == 0);
    if (renews && !p->upload.streamed) {
        pieces_update_expiry(p->ctx, &p->upload, status == 0);
    }
    time_hosts(p, false);
    if (p->delay_ms > 0) { /* also after a failure, because clients abandon slow pieces */
        piece_hosts_note_delay(p->ctx, &p->hosts, p->delay_ms);
    }
    timer_stop(&p->timer);
    pipeline_close(p->pipeline, answer, p);
    p->pipeline = NULL;
}

/* If a disk has filled up just now, later pieces learn which one. */
static void on_fail(void *arg, int status, const struct err *err)
{
    struct image_piece *p = arg;
    p->err = *err;
    if (status == TSR_ENOSPC && p->fits_elsewhere) {
        status = err_set(&p->err, TSR_EUNAVAILABLE,
                         "A disk filled up before piece %u was stored. Other hosts have room: send "
                         "the piece again.",
                         p->piece.number);
    } else if (status == TSR_ENOSPC) {
        (void)err_set(&p->err, status, "%s room for more data.",
                      p->hosts.seals_min > 1 ? "Too few hosts have" : "No host has");
    } else if (status == TSR_EMEDIA) {
        pieces_note_refusal(p->ctx, p->upload.image, err);
    }
    put_end(p, status);
}

/* --- keeping -------------------------------------------------------------------------------- */

int pieces_find_open(struct image_ctx *ctx, const struct caller *caller, const char *id,
                     struct pieces_upload *out, struct err *err)
{
    int rv = pieces_find(ctx, caller, id, out, err);
    if (rv == 0 && (out->state == PIECES_CHECKING || out->state == PIECES_COMPLETE)) {
        return err_set(err, TSR_ECONFLICT, "The upload is %s: it accepts no more pieces.",
                       out->state == PIECES_CHECKING ? "being checked" : "complete");
    }
    return rv;
}

static void on_kept(void *arg, int status, struct piece_set *set)
{
    struct image_piece *p = arg;
    char hosts[COUNT_TEXT];
    size_t sealed = pipeline_result(p->pipeline)->sealed.sealed_count;
    size_t needed = sealed < p->hosts.seals_min ? sealed : p->hosts.seals_min;
    if (status == 0 && set->host_count < needed && set->host_count > 0 && !p->sealed_again) {
        p->sealed_again = true; /* a host was lost just after its seal */
        pipeline_seal_again(p->pipeline, set->hosts, set->host_count);
        return;
    }
    if (status == 0 && set->host_count < needed) {
        status =
            err_set(&p->err, TSR_EUNAVAILABLE, "Piece %u could not be stored on %s. Send it again.",
                    p->piece.number, str_count(hosts, (int64_t)needed, "host"));
    }
    put_end(p, status);
}

static void on_sealed(void *arg)
{
    struct image_piece *p = arg;
    const struct pipeline_result *result = pipeline_result(p->pipeline);
    int rv;
    p->piece.manifest = result->sealed.manifest;
    memcpy(p->piece.sha256, result->sha256, sizeof(p->piece.sha256));
    if (p->has_digest && memcmp(p->digest, p->piece.sha256, sizeof(p->digest)) != 0) {
        rv = reason_set(&p->err, TSR_EINVAL, REASON_PIECE_CHECKSUM,
                        "Piece %u does not have the checksum of X-Tessera-SHA256. Send it again.",
                        p->piece.number);
    } else { /* the upload may have been sealed or canceled while the body came */
        struct pieces_upload now;
        rv = pieces_find_open(p->ctx, NULL, p->upload.id, &now, &p->err);
        pieces_release(&now);
    }
    if (rv != 0) {
        put_end(p, rv);
        return;
    }
    pieces_keep(p->ctx, &p->upload, &p->piece, &result->sealed, on_kept, p);
}

/* --- the body ------------------------------------------------------------------------------- */

static int wrong_size(const struct image_piece *p, struct err *err)
{
    if (p->form == BODY_PARTS) {
        return err_set(err, TSR_EINVAL, "X-Tessera-Data describes a body of exactly %u bytes.",
                       p->parts.bytes);
    }
    return err_set(err, TSR_EINVAL, "Piece %u must have exactly %u bytes.", p->piece.number,
                   p->piece.size);
}

static bool fail_size(struct image_piece *p)
{
    struct err err = {0};
    pipeline_fail(p->pipeline, wrong_size(p, &err), &err);
    return false;
}

/* The next bytes of the piece. */
static bool write_bytes(struct image_piece *p, const void *data, size_t size)
{
    if (size > p->piece.size - p->offset) {
        return fail_size(p);
    }
    p->offset += (uint32_t)size;
    bool more = pipeline_write(p->pipeline, data, size);
    time_hosts(p, !more);
    return more;
}

static size_t min_size(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* Puts what has come into its place. False: it goes on later. */
static bool write_sparse(struct image_piece *p)
{
    static const uint8_t zeros[ZEROS];
    for (unsigned turn = 0; turn < ZEROS_A_TURN; turn++) {
        bool last = p->part == p->parts.count;
        struct piece_part next =
            last ? (struct piece_part){p->piece.size, p->piece.size} : p->parts.parts[p->part];
        size_t n = p->offset < next.from ? min_size(next.from - p->offset, ZEROS)
                                         : min_size(next.to - p->offset, p->rest.size);
        if (n == 0) {
            return p->rest.size == 0 || fail_size(p);
        }
        bool more =
            write_bytes(p, p->offset < next.from ? zeros : (const uint8_t *)p->rest.data, n);
        if (p->offset > next.from) {
            buf_consume(&p->rest, n);
            p->part += p->offset == next.to;
        }
        if (!more) {
            return false;
        }
    }
    timer_start(&p->timer, 0);
    return false;
}

static bool fail_record(struct image_piece *p)
{
    struct err err = {0};
    (void)err_set(
        &err, TSR_EINVAL,
        "Piece %u has a record at byte %u that is damaged, incomplete or of a wrong size.",
        p->piece.number, p->offset);
    pipeline_fail(p->pipeline, err.code, &err);
    return false;
}

/* As write_sparse. */
static bool write_records(struct image_piece *p)
{
    uint8_t plain[PIECE_RECORD_MAX];
    for (unsigned turn = 0; turn < RECORDS_A_TURN; turn++) {
        long size = piece_records_decode(&p->rest, p->piece.size - p->offset, plain);
        if (size == TSR_ECORRUPT || (size == 0 && p->finish_cb != NULL && p->rest.size > 0)) {
            return fail_record(p);
        }
        if (size <= 0) {
            pipeline_fail(p->pipeline, (int)size, NULL);
            return size == 0;
        }
        if (!write_bytes(p, plain, (size_t)size)) {
            return false;
        }
    }
    timer_start(&p->timer, 0);
    return false;
}

static bool write_rest(struct image_piece *p)
{
    return p->form == BODY_RECORDS ? write_records(p) : write_sparse(p);
}

/* Continues after a pause, or at the end of the body. */
static void resume(void *arg)
{
    struct image_piece *p = arg;
    if (!pipeline_ready(p->pipeline) && p->form != BODY_WHOLE) {
        return; /* on_drain or on_fail follows */
    }
    if (p->form != BODY_WHOLE && !write_rest(p)) {
        return;
    }
    time_hosts(p, p->finish_cb != NULL);
    if (p->finish_cb == NULL) {
        p->o.on_drain(p->o.arg);
    } else if (p->offset == p->piece.size || fail_size(p)) {
        pipeline_finish(p->pipeline);
    }
}

bool image_piece_write(struct image_piece *p, const void *data, size_t size)
{
    if (p->pipeline == NULL) {
        return false;
    }
    if (p->form == BODY_WHOLE) {
        return write_bytes(p, data, size);
    }
    if (buf_append(&p->rest, data, size) != 0) {
        pipeline_fail(p->pipeline, TSR_ENOMEM, NULL);
        return false;
    }
    return write_rest(p);
}

void image_piece_finish(struct image_piece *p, image_cb cb, void *arg)
{
    p->finish_cb = cb;
    p->finish_arg = arg;
    if (p->pipeline != NULL) { /* otherwise it has failed, and @cb gets the reason */
        resume(p);
    }
}

/* While the hosts are chosen, on_chosen notices it. */
void image_piece_abort(struct image_piece *p)
{
    p->aborted = true;
    if (p->pipeline != NULL && p->ready && p->finish_cb == NULL) {
        put_end(p, TSR_EEOF);
    }
}

/* --- opening -------------------------------------------------------------------------------- */

/* Whether the hosts' reports may be older than this shortage. */
static bool reports_may_lag(struct image_piece *p)
{
    uint64_t now = loop_now_ms(p->ctx->loop);
    p->full_ms = p->full_ms != 0 ? p->full_ms : now;
    return now - p->full_ms < REPORT_MS;
}

/* Whether to wait for room. A refusal ends a stream for good, so a stream also waits for the next
 * reports: a host that was nearly full may be full by now, and is then excused. */
static bool disks_full(struct image_piece *p)
{
    if (p->aborted) {
        return false;
    }
    bool awaits_report = p->upload.streamed && reports_may_lag(p);
    return room_wait_more(&p->room, p->ctx, p->upload.image) || awaits_report;
}

/* The disk of a host that the piece needs has filled up. If others have room, a spare stands in or
 * the client sends the piece again, and nobody has to give way for it. But first all hosts must
 * have heard which disk is full, as they would choose it again. */
static bool host_full(void *arg)
{
    struct image_piece *p = arg;
    size_t with_room = upload_hosts_beside(p->ctx, p->piece.size, NULL, 0);
    size_t others = upload_hosts_beside(p->ctx, p->piece.size, p->hosts.ids, p->hosts.count);
    bool heard = with_room != others + p->hosts.count; /* a chosen host is known to be full */
    size_t fit = with_room - (heard ? 0 : 1);
    size_t needed =
        heard ? min_size(p->hosts.seals_min, piece_hosts_needed(p->ctx)) : p->hosts.seals_min;
    if (p->aborted || fit == 0) {
        return disks_full(p);
    }
    bool awaits_report = reports_may_lag(p) && !heard;
    if (fit < needed) { /* the report may still excuse the host */
        return disks_full(p) || awaits_report;
    }
    p->fits_elsewhere = heard;
    return awaits_report;
}

/* The first piece is inspected, so that data in the wrong format is refused at once, and not after
 * the last piece. */
static int open_pipeline(struct image_piece *p)
{
    struct pipeline_image image;
    bool first = p->piece.number == 0 && !p->upload.stages; /* an import inspects staged data */
    int rv = first ? pipeline_image_read(p->ctx, p->upload.image, &image, NULL) : 0;
    if (rv != 0 && rv != TSR_EINVAL) { /* the signature is for the whole image */
        return rv == TSR_EGONE ? TSR_ENOENT : rv;
    }
    return pipeline_open(p->pipeline, first ? &image : NULL, NULL);
}

static void on_chosen(void *arg, int status, const struct upload_hosts *hosts,
                      const struct err *err)
{
    struct image_piece *p = arg;
    if (status == TSR_ENOSPC && disks_full(p)) {
        timer_start(&p->timer, ROOM_MS);
        return;
    }
    p->err = *err;
    p->hosts = *hosts;
    p->full_ms = 0;
    pipeline_place_on(p->pipeline, hosts);
    if (status == 0) {
        status = p->aborted ? TSR_EEOF : open_pipeline(p);
    }
    if (status != 0) {
        put_end(p, status);
        return;
    }
    p->ready = true;
    p->o.on_ready(p->o.arg, 0, NULL, NULL);
}

/* Chooses the hosts, or writes more of `rest` once they are chosen. */
static void on_timer(struct timer *timer)
{
    struct image_piece *p = container_of(timer, struct image_piece, timer);
    if (p->ready) {
        resume(p);
    } else {
        struct plain_bytes rest = {p->upload.size -
                                   (int64_t)p->piece.number * p->upload.piece_bytes};
        piece_hosts_choose(p->ctx, &p->upload, rest, on_chosen, p);
    }
}

/* --- the start ------------------------------------------------------------------------------ */

/* The upload gave its room to another one (upload/room.c). After a rest it takes pieces again. */
static int reopen_upload(struct image_ctx *ctx, const struct pieces_upload *u, struct err *err)
{
    if (u->streamed || loop_wall_us(ctx->loop) - u->dropped_at < REOPEN_AFTER_US) {
        return err_set(err, TSR_ENOSPC, "%s", u->error != NULL ? u->error : "There is no room.");
    }
    struct pieces_transition to = {.state = PIECES_UPLOADING};
    pieces_submit(ctx, pieces_change(ctx, u, to));
    return err_set(err, TSR_EUNAVAILABLE, "The upload begins again. Send the piece again.");
}

int pieces_admit(struct image_ctx *ctx, const struct pieces_upload *u, uint32_t number,
                 struct chunk_piece *out, struct err *err)
{
    if (u->dropped_at != 0) {
        return reopen_upload(ctx, u, err);
    }
    if (number >= u->count) {
        return err_set(err, TSR_EINVAL, "The upload has the pieces 0 to %u.", u->count - 1);
    }
    *out = (struct chunk_piece){
        .number = number, .size = pieces_size(u, number), .at_us = loop_wall_us(ctx->loop)};
    return 0;
}

/* Finds out from X-Tessera-Data what the body has. */
static int read_form(struct image_piece *p, struct err *err)
{
    int64_t size_of_records = piece_records_size(p->o.data);
    if (size_of_records >= 0) {
        p->form = BODY_RECORDS;
        return size_of_records == p->piece.size ? 0 : wrong_size(p, err);
    }
    p->parts.bytes = p->piece.size;
    p->form = p->o.data != NULL ? BODY_PARTS : BODY_WHOLE;
    int rv = p->form == BODY_PARTS ? piece_parts_parse(p->o.data, p->piece.size, &p->parts) : 0;
    if (rv == TSR_EINVAL) {
        return err_set(err, rv,
                       "X-Tessera-Data must have the parts of the piece that the body has, in "
                       "order, like \"0-4095, 8192-12287\", or be \"none\" or \"records=SIZE\".");
    }
    if (rv == 0 && p->o.content_length >= 0 && p->o.content_length != p->parts.bytes) {
        return wrong_size(p, err);
    }
    return rv;
}

static int check_request(struct image_piece *p, struct err *err)
{
    if (p->upload.mapped) { /* the image's owner must not be able to write a map */
        return err_set(err, TSR_ECONFLICT, "The pieces of a stored form come by their manifests.");
    }
    int rv = pieces_admit(p->ctx, &p->upload, p->o.number, &p->piece, err);
    if (rv != 0) {
        return rv;
    }
    p->has_digest = p->o.sha256 != NULL;
    if (p->has_digest && hex_decode(p->o.sha256, strlen(p->o.sha256), p->digest, 32) != 0) {
        return err_set(err, TSR_EINVAL, "X-Tessera-SHA256 has 64 hexadecimal digits.");
    }
    return read_form(p, err);
}

static int admit(struct image_piece *p)
{
    int rv =
        pieces_find_open(p->ctx, p->o.granted ? NULL : p->o.caller, p->o.id, &p->upload, &p->err);
    if (rv != 0) {
        return rv;
    }
    if (!p->o.granted && (rv = pieces_refuse_stream(&p->upload, &p->err)) != 0) {
        return rv;
    }
    return check_request(p, &p->err);
}

void image_piece_start(struct image_ctx *ctx, const struct image_piece_options *options,
                       struct image_piece **out)
{
    struct image_piece *p = tsr_need(calloc(1, sizeof(*p)));
    metric_add(METRIC_uploads_active, 1);
    p->ctx = ctx;
    p->o = *options;
    *out = p;
    timer_init(&p->timer, ctx->loop, on_timer);
    int rv = admit(p);
    /* A stream's link is idle until this piece is stored, and records suggest that it is slow. */
    bool link_waits = p->upload.streamed && p->form == BODY_RECORDS;
    const struct pipeline_options o = {.data = PIPELINE_PIECE,
                                       .chunk_digests = p->upload.chunk_digests,
                                       .without_runs = link_waits,
                                       .image_id = rv == 0 ? p->upload.image : "",
                                       .project = rv == 0 ? p->upload.project : NULL,
                                       .request = options->caller->request_id,
                                       .on_drain = resume,
                                       .on_full = host_full,
                                       .on_sealed = on_sealed,
                                       .on_fail = on_fail,
                                       .arg = p};
    p->pipeline = tsr_need(pipeline_new(ctx, &o));
    if (rv != 0) {
        put_end(p, rv);
    } else {
        on_timer(&p->timer);
    }
}
