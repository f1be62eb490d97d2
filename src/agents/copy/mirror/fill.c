/* Gives a copy its data as an upload in pieces (docs/uploads.md). The cluster keeps the pieces, so
 * any later run on any host continues with those that are missing.
 *
 * A piece goes as its manifest and the chunks that the cluster lacks. If the cluster refuses that,
 * as with another chunk_bytes, it goes as its bytes. A mapped image keeps its stored form if both
 * sites agree to that (ADR 0030). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agents/copy/mirror/mirror.h"
#include "agents/copy/mirror/sender.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/sparse.h"
#include "tessera/base/str.h"
#include "tessera/client/pieces_protocol.h"
#include "tessera/client/retry.h"
#include "tessera/model/image_form.h"
#include "tessera/model/reason.h"
#include "tessera/sys/clock.h"

enum { ROUNDS_MAX = 5, PIECE_MAX = 256 << 20, POLL_MAX_MS = 500, STALLED_MS = 600000 };

struct filling {
    struct mirror *mi;
    struct site_link *here;
    struct gather gather;
    const json_t *image;
    bool mapped;  /* `gather` has its stored form */
    int64_t size; /* of that form */
    char id[65];  /* of the upload */
};

/* --- pieces --------------------------------------------------------------------------------- */

/* Moves the parts that are not zeros to the front of @data. */
static void leave_out_zeros(char *data, size_t size, struct piece_data *out)
{
    size_t block = size / PIECE_DATA_PARTS + 1;
    block = block < SPARSE_BLOCK ? SPARSE_BLOCK : block;
    for (size_t at = 0; at < size; at += block) {
        size_t length = size - at < block ? size - at : block;
        if (!sparse_is_zero(data + at, length)) {
            memmove(data + out->bytes, data + at, length);
            piece_data_add(out, (int64_t)at, (int64_t)(at + length));
        }
    }
}

/* Sends image data. TSR_ECONFLICT: another run has sealed or completed the upload. */
static int put_data(struct site_link *here, const char *path, struct http_client_request *request,
                    struct err *err)
{
    struct http_client_reply reply = {0};
    struct err why = {0};
    request->method = "PUT";
    request->content_type = "application/octet-stream";
    if (request->read_body == NULL) {
        request->read_size = -1;
    }
    int status = site_transfer(here, path, request, &reply, &why);
    if (status < 0) {
        return err_set(err, status, "this cluster does not accept the data: %s", why.msg);
    }
    if (status >= 300) {
        site_refusal(here->site, &reply, err);
    }
    http_client_reply_free(&reply);
    return status == 409 ? TSR_ECONFLICT : migration_code(status);
}

static size_t size_of(const struct filling *f, const struct manifest_piece *piece)
{
    int64_t left = f->size - piece->number * piece->piece_bytes;
    return (size_t)(left < piece->piece_bytes ? left : piece->piece_bytes);
}

static int send_bytes(struct filling *f, const struct manifest_piece *piece, struct err *err)
{
    char path[PIECES_PATH];
    struct piece_head head;
    uint64_t offset = (uint64_t)(piece->number * piece->piece_bytes);
    size_t size = size_of(f, piece);
    char_auto_t *data = tsr_need(malloc(size));
    struct piece_data found = {0};
    if (!gather_is_zero(&f->gather, offset, size)) {
        int rv = gather_read(&f->gather, NULL, offset, size, data, err);
        if (rv != 0) {
            return rv;
        }
        leave_out_zeros(data, size, &found);
    }
    struct http_client_request request = {.body = data, .body_size = (size_t)found.bytes};
    pieces_protocol_put(&request, &head, piece->number, NULL, &found, 0);
    /* A proxy may also end a request by closing the connection, and a piece can be repeated. */
    struct retry retry = retry_begin(RETRY_BROKEN_DATA);
    int rv;
    do {
        rv = put_data(f->here, pieces_protocol_path(f->id, "/pieces", path), &request, err);
    } while (retry_again(&retry, rv));
    return rv;
}

static bool is_one_piece(const struct filling *f, const json_t *upload)
{
    return f->size <= json_int(upload, "piece_bytes", 0);
}

static int send_piece(struct filling *f, const json_t *upload, const struct manifest_piece *piece,
                      struct err *err)
{
    int64_t offset = piece->number * piece->piece_bytes;
    size_t size = size_of(f, piece);
    int rv;
    if (json_bool(upload, "by_manifest", false)) {
        struct sender sender;
        sender_open(&sender, f->here, &f->gather, size);
        sender.keeps_spool = true;
        rv = sender_close(&sender, missing_chunks_send_piece(&sender.transfer, piece, err));
        if (is_one_piece(f, upload)) { /* otherwise reserve_piece has counted them */
            (void)atomic_fetch_add(&f->mi->chunks->reused_bytes, sender.transfer.had_bytes);
        }
    } else if ((rv = chunks_find_places(f->mi->chunks, err)) == 0) {
        rv = send_bytes(f, piece, err);
    }
    if (rv == 0) {
        gather_release(&f->gather, (uint64_t)offset, size);
        atomic_store(&f->mi->bytes_of_image, offset + (int64_t)size);
    }
    return rv;
}

static int reserve_piece(struct filling *f, const struct manifest_piece *piece, struct err *err)
{
    struct missing_chunks t = {.link = f->here, .manifest = &f->gather.manifest};
    int rv = missing_chunks_reserve_piece(&t, piece, err);
    (void)atomic_fetch_add(&f->mi->chunks->reused_bytes, t.had_bytes);
    return rv;
}

enum pass { RESERVE, SEND };

static int each_missing(struct filling *f, const json_t *upload, enum pass pass, struct err *err)
{
    struct manifest_piece piece = {.upload = f->id,
                                   .piece_bytes = json_int(upload, "piece_bytes", 0)};
    if (piece.piece_bytes <= 0 || piece.piece_bytes > PIECE_MAX) {
        return err_set(err, TSR_EPROTO, "this cluster names no usable size of pieces");
    }
    struct pieces_missing missing = {.upload = upload,
                                     .piece_count = (f->size - 1) / piece.piece_bytes + 1};
    int rv = 0;
    while (rv == 0 && pieces_protocol_next_missing(&missing, &piece.number)) {
        rv = pass == RESERVE ? reserve_piece(f, &piece, err) : send_piece(f, upload, &piece, err);
    }
    return rv;
}

/* --- the upload ----------------------------------------------------------------------------- */

/* Takes @body. Returns as site_call, and 200 if the image has an upload already. */
static int post_upload(struct filling *f, const char *path, json_t *body, struct err *err)
{
    json_auto_t *answer = NULL;
    int status = site_call(f->here, "POST", path, body, &answer, err);
    bool exists = reason_of_reply(status, answer) == REASON_UPLOAD_EXISTS;
    const char *id = json_str_or(exists ? json_obj(answer, "error") : answer, "id", "");
    (void)str_copy(f->id, sizeof(f->id), id);
    json_decref(body);
    return exists ? 200 : status;
}

static json_t *describe_manifest(const struct filling *f)
{
    json_t *body =
        json_pack("{s:s, s:I, s:I}", "manifest", f->gather.name, "length", (json_int_t)f->size,
                  "chunk_bytes", (json_int_t)f->gather.manifest.chunk_bytes);
    if (f->mapped) {
        json_t *form = json_pack("{s:I, s:s}", "size", (json_int_t)json_int(f->image, "size", 0),
                                 "sha512", json_str_or(f->image, "os_hash_value", ""));
        (void)json_object_set_new(body, "stored_form", tsr_need(form));
    }
    return tsr_need(body);
}

/* Begins the upload, or finds the one that the image has. TSR_ENOTSUP: not for a stored form. */
static int find_upload(struct filling *f, struct err *err)
{
    char path[PIECES_PATH];
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/chunks/upload", f->gather.image);
    int status = post_upload(f, path, describe_manifest(f), err);
    if (!missing_chunks_is_declined(status)) {
        return migration_code(status);
    }
    if (f->mapped) {
        return TSR_ENOTSUP;
    }
    struct pieces_start start = {
        .image = f->gather.image, .fingerprint = f->gather.name, .size = f->size};
    json_t *body = pieces_protocol_start(&start, path);
    return migration_code(post_upload(f, path, body, err));
}

/* Makes a call about the upload. Returns as site_call. */
static int ask(struct filling *f, const char *method, const char *more, json_t **out,
               struct err *err)
{
    char path[PIECES_PATH];
    return site_call(f->here, method, pieces_protocol_path(f->id, more, path), NULL, out, err);
}

/* Returns the upload as soon as it is not being checked. */
static int await_upload(struct filling *f, json_t **out, struct err *err)
{
    uint64_t moved_ms = clock_now_ms();
    int64_t checked = -1;
    for (int64_t pause = 10;; pause = pause < POLL_MAX_MS ? pause * 6 / 5 : pause) {
        json_auto_t *upload = NULL;
        int rv = migration_code(ask(f, "GET", "", &upload, err));
        if (rv != 0 || pieces_protocol_state(upload) != PIECES_CHECKING) {
            *out = json_incref(upload);
            return rv;
        }
        if (json_int(upload, "bytes_checked", 0) != checked) {
            checked = json_int(upload, "bytes_checked", 0);
            moved_ms = clock_now_ms();
        } else if (clock_now_ms() - moved_ms > STALLED_MS) {
            return err_set(err, TSR_ETIMEOUT, "this cluster makes no progress checking its data");
        }
        retry_pause(pause);
    }
}

/* An upload of other data is from before the image was adopted, or the source was restored. */
static int replace_upload(struct filling *f, struct err *err)
{
    int rv = migration_code(ask(f, "DELETE", "", NULL, err));
    return rv == 0 ? find_upload(f, err) : rv;
}

/* A copy may take days, in which the images are deleted with which it shares chunks. So before
 * anything crosses the link, the cluster keeps what it has of every piece. Sending a piece
 * begins with that too, so a single one needs no extra pass. */
static int send_missing(struct filling *f, const json_t *upload, struct err *err)
{
    json_auto_t *rest = NULL;
    if (!json_bool(upload, "by_manifest", false) || is_one_piece(f, upload)) {
        return each_missing(f, upload, SEND, err);
    }
    int rv = each_missing(f, upload, RESERVE, err);
    if (rv != 0 || (rv = migration_code(ask(f, "GET", "", &rest, err))) != 0) {
        return rv;
    }
    return each_missing(f, rest, SEND, err);
}

static int send_and_seal(struct filling *f, const json_t *upload, struct err *err)
{
    int rv = send_missing(f, upload, err);
    if (rv != 0) {
        return rv == TSR_ECONFLICT ? 0 : rv;
    }
    int status = ask(f, "POST", "/seal", NULL, err);
    return status == 409 ? 0 : migration_code(status); /* a host has lost pieces meanwhile */
}

/* If the cluster finds a stored form invalid, the plain bytes may still be good. */
static int explain_failure(const struct filling *f, const json_t *upload, struct err *err)
{
    bool bad_form = f->mapped && json_int(upload, "error_status", 0) == 400;
    return err_set(err, bad_form ? TSR_ENOTSUP : TSR_EINVAL, "this cluster refuses its data: %s",
                   json_str_or(upload, "error", ""));
}

/* A failed upload keeps its pieces. Each run seals it once more, as the cause may be gone. A stored
 * form replaces no other upload, because that is probably one of the plain bytes. */
static int run_upload(struct filling *f, struct err *err)
{
    int rv = 0;
    for (unsigned round = 0; rv == 0 && round < ROUNDS_MAX; round++) {
        json_auto_t *upload = NULL;
        rv = await_upload(f, &upload, err);
        if (rv != 0 || pieces_protocol_state(upload) == PIECES_COMPLETE) {
            return rv;
        }
        if (strcmp(json_str_or(upload, "fingerprint", ""), f->gather.name) != 0) {
            rv = f->mapped ? TSR_ENOTSUP : replace_upload(f, err);
        } else if (round > 0 && pieces_protocol_state(upload) == PIECES_FAILED) {
            rv = explain_failure(f, upload, err);
        } else {
            rv = send_and_seal(f, upload, err);
        }
    }
    return rv != 0 ? rv : err_set(err, TSR_ECONFLICT, "this cluster does not keep its pieces");
}

/* --- the form ------------------------------------------------------------------------------- */

/* @stored: take the stored form if the image has one. TSR_ENOTSUP: one of the sites refuses it. */
static int copy_form(struct filling *f, bool stored, struct err *err)
{
    struct chunks *chunks = f->mi->chunks;
    const char *id = json_str_or(f->image, "id", "");
    int rv = gather_open(&f->gather, chunks, id, stored ? GATHER_STORED_FORM : "", err);
    if (rv != 0) {
        return stored && gather_is_refused(rv) ? TSR_ENOTSUP : rv;
    }
    f->size = (int64_t)f->gather.manifest.size;
    f->mapped = f->size != json_int(f->image, "size", -1);
    if (f->mapped && (!stored || f->size == 0)) {
        return err_set(err, TSR_ECORRUPT, "its manifest at the source has another size");
    }
    rv = find_upload(f, err);
    if (rv == 0) {
        rv = run_upload(f, err);
    }
    if (rv == 0) {
        chunks_add_places(chunks, id, &f->gather.manifest);
    }
    return rv;
}

int mirror_fill(struct mirror *mi, struct site_link *here, const json_t *image, struct err *err)
{
    struct filling f = {.here = here, .image = image, .mi = mi};
    if (json_int(image, "size", -1) == 0) {
        char path[128];
        (void)snprintf(path, sizeof(path), "/v2/images/%.64s/file", json_str_or(image, "id", ""));
        return put_data(here, path, &(struct http_client_request){.body = ""}, err);
    }
    bool may_be_mapped = json_str(image, IMAGE_FORM_SERVER) != NULL &&
                         strcmp(json_str_or(image, "os_hash_algo", ""), "sha512") == 0;
    int rv = copy_form(&f, may_be_mapped, err);
    gather_close(&f.gather);
    if (rv == TSR_ENOTSUP && may_be_mapped) {
        rv = copy_form(&f, false, err);
        gather_close(&f.gather);
    }
    return rv;
}
