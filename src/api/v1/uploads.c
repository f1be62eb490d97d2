/* /v1/uploads: an image's data in pieces (docs/uploads.md). A piece flows into the service like the
 * body of PUT file (image/file.c).
 *
 * /v1/images/{id}/stream: the same in place of one PUT. These routes are API_DATA, so their errors
 * have the form in which a cache can pass them on. */
#include <stdlib.h>
#include <string.h>

#include "api/image/face.h"
#include "api/url_fit.h"
#include "api/impossible.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/image/forecast.h"
#include "tessera/image/import.h"
#include "tessera/image/pieces.h"
#include "tessera/image/stream.h"
#include "tessera/model/piece_records.h"

/* --- JSON calls ----------------------------------------------------------------------------- */

/* Old state does not prove that there is no such upload. */
static void refuse(struct api_req *r, int status, const struct err *err)
{
    if (status == TSR_ENOENT && r->stale && !impossible_path(r)) {
        api_errorf(r, TSR_ENOQUORUM,
                   "This host cannot tell at present whether there is such an upload.");
        return;
    }
    api_error(r, status, err);
}

/* Clients send pieces to all `hosts`, whose order is that of `pieces`. So a URL whose certificate
 * the client would refuse is replaced, and not left out. */
static void reply_upload(struct api_req *r, int http, json_t *upload)
{
    url_fit_auto_t fit = {0};
    json_t *urls = r->local ? NULL : json_arr(upload, "hosts");
    if (urls != NULL && !url_fit_open_or_reply(r, &fit)) {
        return;
    }
    for (size_t i = 0; i < json_array_size(urls); i++) {
        const char *url = json_string_value(json_array_get(urls, i));
        (void)json_array_set_new(urls, i, json_string(url_fit_choose(&fit, url)));
    }
    api_json(r, http, json_incref(upload));
}

static void answer(struct api_req *r, int http, int status, json_t *result, const struct err *err)
{
    if (api_release(r)) {
        return;
    }
    if (status != 0) {
        refuse(r, status, err);
    } else {
        reply_upload(r, http, result);
    }
}

static void shown_cb(void *arg, int status, json_t *result, const struct err *err)
{
    answer(arg, 200, status, result, err);
}

static void started_cb(void *arg, int status, json_t *result, const struct err *err)
{
    answer(arg, 201, status, result, err);
}

static void sealed_cb(void *arg, int status, json_t *result, const struct err *err)
{
    answer(arg, 202, status, result, err);
}

static bool accepts_chunk_digests(struct api_req *r)
{
    const char *value = api_param(r, "chunk_digests");
    return value != NULL && strcmp(value, "true") == 0;
}

/* Sets or clears @flag as the parameter @name says, if it is given. False: it was refused. */
static bool read_flag(struct api_req *r, const char *name, unsigned flag, unsigned *flags)
{
    const char *value = api_param(r, name);
    if (value == NULL) {
        return true;
    }
    if (strcmp(value, "true") != 0 && strcmp(value, "false") != 0) {
        api_errorf(r, TSR_EINVAL, "%s must be true or false.", name);
        return false;
    }
    *flags = strcmp(value, "true") == 0 ? *flags | flag : *flags & ~flag;
    return true;
}

static void start(struct api_req *r)
{
    const char *image = json_str(r->body, "image");
    json_t *size = json_object_get(r->body, "size");
    if (image == NULL || !json_is_integer(size) || json_object_size(r->body) != 2) {
        api_errorf(r, TSR_EINVAL, "The body must be {\"image\": ID, \"size\": BYTES}.");
        return;
    }
    unsigned flags = PIECES_KEEP_IMAGE;
    if (!read_flag(r, "keep_image", PIECES_KEEP_IMAGE, &flags) ||
        !read_flag(r, "stage", PIECES_STAGE, &flags)) {
        return;
    }
    flags |= accepts_chunk_digests(r) ? PIECES_CHUNK_DIGESTS : 0;
    if (image_awaits_abort(r, image, start)) {
        return;
    }
    api_hold(r);
    image_pieces_start(r->o->image, &r->caller, image, json_integer_value(size), flags,
                       api_param(r, "fingerprint"), started_cb, r);
}

static void list(struct api_req *r)
{
    unsigned asked = 0;
    if (!read_flag(r, "can_stage", PIECES_STAGE, &asked)) {
        return;
    }
    json_t *out = NULL;
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    struct caller in_project = r->caller; /* administrators also upload for other projects */
    const char *owner = api_param(r, "owner");
    if (owner != NULL && (r->caller.local_admin || caller_is_admin(&r->caller))) {
        (void)str_copy(in_project.project_id, sizeof(in_project.project_id), owner);
    }
    int rv = image_pieces_list(view, &in_project, &out);
    meta_view_close(view);
    uint32_t chunk_bytes = image_pieces_digest_chunk_bytes(r->o->image);
    if (rv == 0 && chunk_bytes > 0) { /* it is only advice, so it may be left out */
        (void)json_set_int(out, "digest_chunk_bytes", chunk_bytes);
    }
    if (rv == 0 && asked != 0) {
        (void)json_set_bool(out, "can_stage", image_import_stages_archives(r->o->image));
    }
    if (rv != 0) {
        api_error(r, rv, NULL);
    } else {
        api_json(r, 200, out);
    }
}

static void check(struct api_req *r)
{
    struct err err = {0};
    const json_t *image = json_obj(r->body, "image"), *sizes = json_arr(r->body, "sizes");
    if (image == NULL || sizes == NULL) {
        api_errorf(r, TSR_EINVAL, "The body must be {\"image\": {...}, \"sizes\": [BYTES, ...]}.");
        return;
    }
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = image_forecast(r->o->image, view, &r->caller, image, sizes, &err);
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, &err);
    } else {
        api_empty(r, 204);
    }
}

static void show(struct api_req *r)
{
    api_hold(r);
    image_pieces_show(r->o->image, &r->caller, r->args[0], false, shown_cb, r);
}

static void digests(struct api_req *r)
{
    api_hold(r);
    image_pieces_show(r->o->image, &r->caller, r->args[0], true, shown_cb, r);
}

static void seal(struct api_req *r)
{
    const json_t *digest = json_object_get(r->body, "digest");
    /* A digest of another type is refused as a malformed one. */
    const char *text = digest != NULL ? json_str_or(r->body, "digest", "") : NULL;
    api_hold(r);
    image_pieces_seal(r->o->image, &r->caller, r->args[0], text, sealed_cb, r);
}

static void give_up(struct api_req *r)
{
    api_hold(r);
    image_pieces_end(r->o->image, &r->caller, r->args[0], image_empty_cb, r);
}

/* --- a piece -------------------------------------------------------------------------------- */

static void piece_forget(struct api_req *r)
{
    r->state = NULL;
    r->on_dead = NULL;
}

static void piece_dead(struct api_req *r)
{
    struct image_piece *p = r->state;
    piece_forget(r);
    image_piece_abort(p);
}

static void piece_failed(void *arg, int status, const struct err *err)
{
    struct api_req *r = arg;
    piece_forget(r);
    refuse(r, status, err);
}

static void piece_done(void *arg, int status, json_t *result, const struct err *err)
{
    struct api_req *r = arg;
    if (status != 0) {
        piece_failed(arg, status, err);
        return;
    }
    piece_forget(r);
    api_json(r, 200, json_incref(result));
}

static void piece_drain(void *arg)
{
    struct api_req *r = arg;
    http_body_resume(r->http);
}

static void piece_body_cb(struct http_req *http, int status, const char *data, size_t size)
{
    struct api_req *r = http_data(http);
    struct image_piece *p = r->state;
    if (status == TSR_EEOF) {
        return; /* the abort callback follows */
    }
    if (status != 0) {
        piece_dead(r);
        api_errorf(r, TSR_EINVAL, "The request body could not be read.");
    } else if (size == 0) {
        image_piece_finish(p, piece_done, r);
    } else if (!image_piece_write(p, data, size)) {
        http_body_pause(http);
    }
}

static void piece_ready(void *arg, int status, json_t *result, const struct err *err)
{
    struct api_req *r = arg;
    (void)result;
    if (status != 0) {
        piece_failed(arg, status, err);
        return;
    }
    http_body_stream(r->http, piece_body_cb);
}

/* False: the head was refused. */
static bool piece_number(struct api_req *r, uint32_t *out)
{
    const char *number = http_header(r->http, "X-Tessera-Piece");
    const char *coding = http_header(r->http, "Content-Encoding");
    int64_t n;
    if (number == NULL || str_to_i64(number, 0, UINT32_MAX, &n) != 0) {
        api_errorf(r, TSR_EINVAL,
                   "X-Tessera-Piece must be the number of the piece, counting from 0.");
        return false;
    }
    if (coding != NULL && coding[0] != '\0' && !str_ieq(coding, "identity")) {
        api_errorf(r, TSR_EMEDIA, "Image data must not have a Content-Encoding.");
        return false;
    }
    *out = (uint32_t)n;
    return true;
}

static void piece_begin(struct api_req *r, const char *id, bool granted)
{
    uint32_t number;
    if (!piece_number(r, &number)) {
        return;
    }
    struct image_piece_options options = {.caller = &r->caller,
                                          .id = id,
                                          .granted = granted,
                                          .number = number,
                                          .sha256 = http_header(r->http, "X-Tessera-SHA256"),
                                          .data = http_header(r->http, "X-Tessera-Data"),
                                          .content_length = http_content_length(r->http),
                                          .on_ready = piece_ready,
                                          .on_drain = piece_drain,
                                          .on_fail = piece_failed,
                                          .arg = r};
    struct image_piece *p = NULL;
    image_piece_start(r->o->image, &options, &p);
    r->state = p;
    r->on_dead = piece_dead;
}

/* A host that cannot commit does not learn of new uploads, and an isolated one cannot finish them.
 * Senders of pieces go to the next host after 503, so they get that at once. True: the request was
 * answered. */
static bool sends_elsewhere(struct api_req *r)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(r->o->image->load, hosts);
    for (size_t i = 0; i < count; i++) {
        const struct placement_host *h = &hosts[i];
        if (h->id == r->o->image->self && !fitness_suits(DUTY_TAKE_PIECES, h, hosts, count)) {
            api_errorf(r, TSR_EUNAVAILABLE, "%s Use another host.",
                       (h->flaws & FLAW_ISOLATED) != 0
                           ? "This host cannot send image data to the others."
                       : (h->flaws & FLAW_DEAF) != 0
                           ? "This host cannot exchange changes with the leader."
                           : "The disk of this host is full or cannot be written to.");
            return true;
        }
    }
    return false;
}

static void put_piece(struct api_req *r)
{
    if (!sends_elsewhere(r)) {
        piece_begin(r, r->args[0], false);
    }
}

/* --- streams -------------------------------------------------------------------------------- */

/* False: the request was refused. */
static bool stream_of(struct api_req *r, struct image_stream *out)
{
    struct err err = {0};
    int rv = image_stream_init(out, r->args[0], http_header(r->http, "X-Tessera-Grant"), &err);
    if (rv != 0) {
        api_error(r, rv, &err);
    }
    return rv == 0;
}

/* -1 if @text is NULL. False: it is no size. */
static bool size_of(const char *text, int64_t *out)
{
    *out = -1;
    return text == NULL || str_to_i64(text, 0, INT64_MAX, out) == 0;
}

static void stream_begin(struct api_req *r)
{
    struct image_stream s;
    struct image_upload_options put = {.caller = &r->caller, .repeats = api_client_repeats(r)};
    const char *store = http_header(r->http, "X-Image-Meta-Store");
    unsigned attended = 0;
    if (!read_flag(r, "attended", 1, &attended)) {
        return;
    }
    if (!size_of(api_param(r, "length"), &put.content_length) ||
        !size_of(http_header(r->http, "x-openstack-image-size"), &put.size_header)) {
        api_errorf(r, TSR_EINVAL, "length and x-openstack-image-size must be numbers of bytes.");
    } else if (store != NULL && strcmp(store, r->o->store_id) != 0) {
        api_errorf(r, TSR_EINVAL,
                   "The store named by X-Image-Meta-Store does not exist, or is read-only.");
    } else if (stream_of(r, &s) && !image_awaits_abort(r, r->args[0], stream_begin)) {
        s.chunk_digests = accepts_chunk_digests(r);
        s.attended = attended != 0;
        api_hold(r);
        image_stream_begin(r->o->image, &s, &put, started_cb, r);
    }
}

static void stream_extended(void *arg, int status, json_t *result, const struct err *err)
{
    struct api_req *r = arg;
    struct image_stream s;
    (void)result;
    if (api_release(r)) {
        return;
    }
    if (status != 0) {
        api_error(r, status, err);
    } else if (stream_of(r, &s)) {
        piece_begin(r, s.id, true);
    }
}

static void stream_piece(struct api_req *r)
{
    struct image_stream s;
    uint32_t number;
    const char *data = http_header(r->http, "X-Tessera-Data");
    int64_t size = data != NULL ? piece_records_size(data) : http_content_length(r->http);
    if (size <= 0) {
        api_errorf(r, TSR_EINVAL,
                   "A piece of a stream comes whole, with a Content-Length, or as records.");
    } else if (stream_of(r, &s) && piece_number(r, &number)) {
        api_hold(r);
        image_stream_extend(r->o->image, &s, number, size, stream_extended, r);
    }
}

static void admitted_cb(void *arg, int status, json_t *result, const struct err *err)
{
    json_auto_t *admitted = json_pack("{s:b}", "admitted", true);
    (void)result;
    answer(arg, 200, status, admitted, err);
}

/* A proxy may answer `Expect: 100-continue` itself, so a sender behind one announces its piece. */
static void stream_renew(struct api_req *r)
{
    struct image_stream s;
    int64_t piece, size;
    if (!size_of(api_param(r, "piece"), &piece) || !size_of(api_param(r, "size"), &size) ||
        (piece < 0) != (size < 0) || piece > UINT32_MAX || size == 0) {
        api_errorf(r, TSR_EINVAL, "piece and size must be the number and the bytes of a piece.");
    } else if (stream_of(r, &s)) {
        bool announces = size > 0;
        api_hold(r);
        image_stream_extend(r->o->image, &s, announces ? (uint32_t)piece : 0, announces ? size : 0,
                            announces ? admitted_cb : image_empty_cb, r);
    }
}

static void stream_seal(struct api_req *r)
{
    struct image_stream s;
    const char *digest = api_param(r, "digest");
    int64_t size;
    if (digest == NULL || !size_of(api_param(r, "size"), &size) || size < 0) {
        api_errorf(r, TSR_EINVAL, "The seal of a stream needs its size and its digest.");
    } else if (stream_of(r, &s)) {
        api_hold(r);
        image_stream_seal(r->o->image, &s, size, digest, sealed_cb, r);
    }
}

static void stream_end(struct api_req *r)
{
    struct image_stream s;
    const char *cut = api_param(r, "cut");
    if (cut != NULL && strcmp(cut, "true") != 0 && strcmp(cut, "false") != 0) {
        api_errorf(r, TSR_EINVAL, "cut must be true or false.");
    } else if (stream_of(r, &s)) {
        api_hold(r);
        image_stream_end(r->o->image, &s, cut != NULL && strcmp(cut, "true") == 0, image_empty_cb,
                         r);
    }
}

/* Each call follows a barrier, even with read_local, because its sender changes hosts. */
static void change_here(struct api_req *r, const struct image_step *step)
{
    if (!sends_elsewhere(r)) {
        image_change(r, step);
    }
}

static void stream_post(struct api_req *r)
{
    static const struct image_step step = {stream_begin};
    change_here(r, &step);
}

static void stream_put(struct api_req *r)
{
    static const struct image_step step = {stream_piece};
    change_here(r, &step);
}

static void stream_post_renew(struct api_req *r)
{
    static const struct image_step step = {stream_renew};
    change_here(r, &step);
}

static void stream_post_seal(struct api_req *r)
{
    static const struct image_step step = {stream_seal};
    change_here(r, &step);
}

static void stream_delete(struct api_req *r)
{
    static const struct image_step step = {stream_end};
    change_here(r, &step);
}

const struct api_route api_uploads_routes[] = {
    {HTTP_METHOD_GET, "/v1/uploads", list, API_READ | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/uploads", start, API_READ | API_JSON},
    {HTTP_METHOD_POST, "/v1/uploads/check", check, API_READ | API_JSON},
    {HTTP_METHOD_GET, "/v1/uploads/{}", show, API_READ | API_NO_BODY},
    {HTTP_METHOD_DELETE, "/v1/uploads/{}", give_up, API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/uploads/{}/pieces", digests, API_READ | API_NO_BODY},
    {HTTP_METHOD_PUT, "/v1/uploads/{}/pieces", put_piece, API_READ | API_HEAR_OUT},
    {HTTP_METHOD_POST, "/v1/uploads/{}/seal", seal, API_READ | API_JSON_OPTIONAL},
    {HTTP_METHOD_POST, "/v1/images/{}/stream", stream_post, API_DATA | API_NO_BODY},
    {HTTP_METHOD_PUT, "/v1/images/{}/stream", stream_put, API_DATA | API_OPEN | API_HEAR_OUT},
    {HTTP_METHOD_DELETE, "/v1/images/{}/stream", stream_delete, API_DATA | API_OPEN | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/images/{}/stream/renew", stream_post_renew,
     API_DATA | API_OPEN | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/images/{}/stream/seal", stream_post_seal,
     API_DATA | API_OPEN | API_NO_BODY},
    {0},
};
