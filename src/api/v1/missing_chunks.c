#include "api/v1/missing_chunks.h"

#include <string.h>

#include "api/image/face.h"
#include "api/v1/form.h"
#include "api/v1/refill.h"
#include "tessera/base/str.h"
#include "tessera/image/missing_chunks.h"
#include "tessera/model/chunk_stream.h"
#include "tessera/sys/transfers.h"

/* --- a manifest with some of its chunks ----------------------------------------------------- */

static void on_dead(struct api_req *r)
{
    r->on_dead = NULL;
    image_chunks_abort(r->state);
}

static void on_end(void *arg, int status, json_t *result, const struct err *err)
{
    struct api_req *r = arg;
    r->on_dead = NULL;
    if (status != 0) {
        api_error(r, status, err);
    } else {
        api_json(r, 200, json_incref(result));
    }
}

static void on_drain(void *arg)
{
    struct api_req *r = arg;
    http_body_resume(r->http);
}

static void on_body(struct http_req *http, int status, const char *data, size_t size)
{
    struct api_req *r = http_data(http);
    if (status == 0 && size == 0) {
        image_chunks_finish(r->state);
    } else if (status == 0 && !image_chunks_write(r->state, data, size)) {
        http_body_pause(http);
    } else if (status != 0 && status != TSR_EEOF) { /* after TSR_EEOF, on_dead follows */
        on_dead(r);
        api_errorf(r, TSR_EINVAL, "The request body could not be read.");
    }
}

static void on_ready(void *arg)
{
    struct api_req *r = arg;
    http_body_stream(r->http, on_body);
}

/* An old state proves neither that an upload is gone nor which manifest an image has. */
static void receive(struct api_req *r, struct image_chunks_options o)
{
    if (r->stale) {
        api_error(r, TSR_ENOQUORUM, NULL);
        return;
    }
    const char *encoding = http_header(r->http, CHUNK_STREAM_HEADER);
    o.as_records = encoding != NULL && strcmp(encoding, CHUNK_STREAM_VALUE) == 0;
    o.caller = &r->caller;
    o.on_ready = on_ready;
    o.on_drain = on_drain;
    o.on_end = on_end;
    o.arg = r;
    r->state = image_chunks_start(r->o->image, &o);
    r->on_dead = on_dead;
}

static void post_for_image(struct api_req *r)
{
    json_auto_t *record = api_refill_record(r);
    if (record != NULL) {
        transfers_begin(http_conn(r->http), true, r->args[0]);
        receive(r, (struct image_chunks_options){.record = record});
    }
}

static void post_for_piece(struct api_req *r)
{
    const char *text = api_param(r, "piece");
    int64_t number;
    if (text == NULL || str_to_i64(text, 0, UINT32_MAX, &number) != 0) {
        api_errorf(r, TSR_EINVAL, "piece must be the number of the piece, counting from 0.");
        return;
    }
    receive(r, (struct image_chunks_options){.upload = r->args[0], .piece = (uint32_t)number});
}

/* --- the upload of a new image -------------------------------------------------------------- */

static void on_started(void *arg, int status, json_t *upload, const struct err *err)
{
    struct api_req *r = arg;
    if (api_release(r)) {
        return;
    }
    if (status != 0) {
        api_error(r, status, err);
    } else {
        api_json(r, 201, json_incref(upload));
    }
}

static void start_upload(struct api_req *r)
{
    const json_t *mapped = json_object_get(r->body, "stored_form");
    struct image_stored_form form = {.size = json_int(mapped, "size", 0)};
    const struct image_chunks_upload upload = {.image = r->args[0],
                                               .manifest = json_str(r->body, "manifest"),
                                               .length = json_int(r->body, "length", 0),
                                               .chunk_bytes = json_int(r->body, "chunk_bytes", 0),
                                               .stored_form = mapped != NULL ? &form : NULL};
    if (upload.manifest == NULL || upload.length <= 0 || upload.chunk_bytes <= 0) {
        api_errorf(r, TSR_EINVAL,
                   "The body needs the name of a manifest, its length and its chunk_bytes.");
        return;
    }
    if (mapped != NULL && (form.size <= 0 || form.size == upload.length ||
                           !form_take_sha512(&form, json_str(mapped, "sha512")))) {
        api_errorf(r, TSR_EINVAL,
                   "A stored form needs the image's sha512, and a size other than its own length.");
        return;
    }
    if (image_awaits_abort(r, r->args[0], start_upload)) {
        return;
    }
    api_hold(r);
    image_chunks_upload_start(r->o->image, &r->caller, &upload, on_started, r);
}

const struct api_route api_missing_chunks_routes[] = {
    {HTTP_METHOD_POST, "/v1/images/{}/chunks", post_for_image, API_ADMIN | API_READ | API_HEAR_OUT},
    {HTTP_METHOD_POST, "/v1/images/{}/chunks/upload", start_upload,
     API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_POST, "/v1/uploads/{}/chunks", post_for_piece,
     API_ADMIN | API_READ | API_HEAR_OUT},
    {0},
};
