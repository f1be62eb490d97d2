/* Gives a copy its data as an upload in pieces (docs/uploads.md). The cluster keeps the pieces, so
 * any later run on any host continues with those that are missing. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agents/copy/mirror/gather.h"
#include "agents/copy/mirror/mirror.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/sparse.h"
#include "tessera/base/str.h"
#include "tessera/client/observer.h"
#include "tessera/client/pieces_protocol.h"
#include "tessera/client/retry.h"
#include "tessera/model/reason.h"
#include "tessera/sys/clock.h"

enum { ROUNDS_MAX = 5, PIECE_MAX = 256 << 20, POLL_MAX_MS = 500, STALLED_MS = 600000 };

struct filling {
    struct mirror *mi;
    struct site_link *here;
    struct gather gather;
    int64_t size;
    char fingerprint[65];
    char id[65]; /* of the upload */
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

int mirror_put(struct site_link *here, const char *path, struct http_client_request *request,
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

static int send_piece(struct filling *f, int64_t number, int64_t piece_bytes, char *data,
                      struct err *err)
{
    char path[PIECES_PATH];
    struct piece_head head;
    uint64_t offset = (uint64_t)(number * piece_bytes), left = (uint64_t)f->size - offset;
    size_t size = left < (uint64_t)piece_bytes ? (size_t)left : (size_t)piece_bytes;
    struct piece_data found = {0};
    if (!gather_is_zero(&f->gather, offset, size)) {
        int rv = gather_read(&f->gather, offset, size, data, err);
        if (rv != 0) {
            return rv;
        }
        leave_out_zeros(data, size, &found);
    }
    struct http_client_request request = {.body = data, .body_size = (size_t)found.bytes};
    pieces_protocol_put(&request, &head, number, NULL, &found, 0);
    /* A proxy may also end a request by closing the connection, and a piece can be repeated. */
    struct retry retry = retry_begin(RETRY_BROKEN_DATA);
    int rv;
    do {
        rv = mirror_put(f->here, pieces_protocol_path(f->id, "/pieces", path), &request, err);
    } while (retry_again(&retry, rv));
    if (rv == 0) {
        gather_release(&f->gather, offset, size);
        observer_work_left(&f->mi->progress, f->mi->images_left,
                           f->mi->bytes_later + (int64_t)(left - size));
    }
    return rv;
}

static int send_missing(struct filling *f, const json_t *upload, struct err *err)
{
    int64_t piece_bytes = json_int(upload, "piece_bytes", 0);
    if (piece_bytes <= 0 || piece_bytes > PIECE_MAX) {
        return err_set(err, TSR_EPROTO, "this cluster names no usable size of pieces");
    }
    char_auto_t *data = tsr_need(malloc((size_t)piece_bytes));
    struct pieces_missing missing = {.upload = upload,
                                     .piece_count = (f->size - 1) / piece_bytes + 1};
    int rv = 0;
    for (int64_t number; rv == 0 && pieces_protocol_next_missing(&missing, &number);) {
        rv = send_piece(f, number, piece_bytes, data, err);
    }
    return rv;
}

/* --- the upload ----------------------------------------------------------------------------- */

/* Begins the upload, or finds the one that the image has. */
static int find_upload(struct filling *f, struct err *err)
{
    char path[PIECES_PATH];
    struct pieces_start start = {
        .image = f->gather.image, .fingerprint = f->fingerprint, .size = f->size};
    json_auto_t *body = pieces_protocol_start(&start, path), *answer = NULL;
    int status = site_call(f->here, "POST", path, body, &answer, err);
    bool exists = reason_of_reply(status, answer) == REASON_UPLOAD_EXISTS;
    const char *id = json_str_or(exists ? json_obj(answer, "error") : answer, "id", "");
    (void)str_copy(f->id, sizeof(f->id), id);
    return exists ? 0 : migration_code(status);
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
    for (int64_t pause = 10;; pause = pause < POLL_MAX_MS ? pause * 3 / 2 : pause) {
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

static int send_and_seal(struct filling *f, const json_t *upload, struct err *err)
{
    int rv = send_missing(f, upload, err);
    if (rv != 0) {
        return rv == TSR_ECONFLICT ? 0 : rv;
    }
    int status = ask(f, "POST", "/seal", NULL, err);
    return status == 409 ? 0 : migration_code(status); /* a host has lost pieces meanwhile */
}

/* A failed upload keeps its pieces. Each run seals it once more, as the cause may be gone. */
static int run_upload(struct filling *f, struct err *err)
{
    int rv = find_upload(f, err);
    for (unsigned round = 0; rv == 0 && round < ROUNDS_MAX; round++) {
        json_auto_t *upload = NULL;
        rv = await_upload(f, &upload, err);
        if (rv != 0 || pieces_protocol_state(upload) == PIECES_COMPLETE) {
            return rv;
        }
        if (strcmp(json_str_or(upload, "fingerprint", ""), f->fingerprint) != 0) {
            rv = replace_upload(f, err);
        } else if (round > 0 && pieces_protocol_state(upload) == PIECES_FAILED) {
            rv = err_set(err, TSR_EINVAL, "this cluster refuses its data: %s",
                         json_str_or(upload, "error", ""));
        } else {
            rv = send_and_seal(f, upload, err);
        }
    }
    return rv != 0 ? rv : err_set(err, TSR_ECONFLICT, "this cluster does not keep its pieces");
}

static int fill_from_manifest(struct filling *f, struct chunks *chunks, const char *id,
                              struct err *err)
{
    int rv = f->gather.chunks != NULL ? 0 : gather_open(&f->gather, chunks, id, false, err);
    if (rv != 0) {
        return rv;
    }
    if (f->gather.manifest.size != (uint64_t)f->size) {
        return err_set(err, TSR_ECORRUPT, "its manifest at the source has another size");
    }
    hex_encode(f->gather.id.bytes, sizeof(f->gather.id.bytes), f->fingerprint);
    rv = run_upload(f, err);
    if (rv == 0) {
        places_add(&chunks->places, id, &f->gather.manifest);
    }
    return rv;
}

int mirror_fill(struct mirror *mi, struct site_link *here, const json_t *image, struct err *err)
{
    const char *id = json_str_or(image, "id", "");
    struct filling f = {.here = here, .size = json_int(image, "size", -1), .mi = mi};
    if (f.size == 0) {
        char path[128];
        (void)snprintf(path, sizeof(path), "/v2/images/%.64s/file", id);
        return mirror_put(here, path, &(struct http_client_request){.body = ""}, err);
    }
    bool done = false;
    int rv = mirror_fill_stored(mi, here, image, &done, &f.gather, err);
    if (rv != 0 || done) {
        return rv;
    }
    rv = fill_from_manifest(&f, mi->chunks, id, err);
    gather_close(&f.gather);
    return rv;
}
