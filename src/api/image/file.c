/* /v2/images/{id}/file: upload and download.
 *
 * Upload: the headers are checked before the body is asked for, and the service sets the image to
 * `saving`. Then pieces flow into the service, and pause when it asks for that. Its success or
 * failure is the reply. Download: this file decides what is sent, and sender.c sends it.
 *
 * When the client disconnects, on_dead stops the service, whose callbacks do not run any more. So
 * nothing is held during these calls. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/image/face.h"
#include "api/image/redirect.h"
#include "api/image/sender.h"
#include "image/download.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/str.h"
#include "tessera/http/date.h"
#include "tessera/http/proxy.h"
#include "tessera/image/import.h"
#include "tessera/sys/transfers.h"

/* A lost host may have received the request before without telling anybody. */
static bool host_lost(const struct api_req *r)
{
    enum { REPEATED_WITHIN_MS = 10000 };
    struct cluster_health health;
    cluster_health(r->o->cluster, &health);
    return health.calm_ms < REPEATED_WITHIN_MS;
}

/* --- PUT ------------------------------------------------------------------------------------ */

static void upload_forget(struct api_req *r)
{
    r->state = NULL;
    r->on_dead = NULL;
}

static void upload_dead(struct api_req *r)
{
    struct image_upload *u = r->state;
    upload_forget(r);
    image_upload_abort(u);
}

static void upload_failed(void *arg, int status, const struct err *err)
{
    struct api_req *r = arg;
    upload_forget(r);
    api_error(r, status, err);
}

static void upload_done(void *arg, int status, json_t *result, const struct err *err)
{
    struct api_req *r = arg;
    (void)result;
    upload_forget(r);
    if (status != 0) {
        api_error(r, status, err);
        return;
    }
    api_empty(r, 204);
}

static void upload_drain(void *arg)
{
    struct api_req *r = arg;
    http_body_resume(r->http);
}

static void upload_body_cb(struct http_req *http, int status, const char *data, size_t size)
{
    struct api_req *r = http_data(http);
    struct image_upload *u = r->state;
    if (status == TSR_EEOF) {
        return; /* the abort callback follows */
    }
    if (status != 0) {
        struct err err = {0};
        (void)err_set(&err, TSR_EINVAL, "The request body could not be read.");
        image_upload_fail(u, TSR_EINVAL, &err); /* upload_failed follows */
        return;
    }
    if (size == 0) {
        image_upload_finish(u, upload_done, r);
        return;
    }
    if (!image_upload_write(u, data, size)) {
        http_body_pause(http);
    }
}

static void upload_ready(void *arg, int status, json_t *result, const struct err *err)
{
    struct api_req *r = arg;
    if (status != 0) {
        upload_done(arg, status, result, err);
        return;
    }
    http_body_stream(r->http, upload_body_cb);
}

/* -1: not given. TSR_EINVAL: the value is no size. */
static int size_header(const struct api_req *r, int64_t *out)
{
    const char *text = http_header(r->http, "x-openstack-image-size");
    *out = -1;
    return text == NULL ? 0 : str_to_i64(text, 0, INT64_MAX, out);
}

static void upload_begin(struct api_req *r, bool stage)
{
    struct image_upload_options options = {.caller = &r->caller,
                                           .id = r->args[0],
                                           .content_length = http_content_length(r->http),
                                           .stage = stage,
                                           .repeats = api_client_repeats(r),
                                           .rest_only = api_client_repeats(r) && host_lost(r),
                                           .key_attempt = r->key_attempt,
                                           .on_ready = upload_ready,
                                           .on_drain = upload_drain,
                                           .on_fail = upload_failed,
                                           .arg = r};
    struct image_upload *u = NULL;
    (void)size_header(r, &options.size_header);
    transfers_begin(http_conn(r->http), true, r->args[0]);
    image_upload_start(r->o->image, &options, &u);
    r->state = u;
    r->on_dead = upload_dead;
}

static void upload_run(struct api_req *r)
{
    if (!image_awaits_abort(r, r->args[0], upload_run)) {
        upload_begin(r, false);
    }
}

static void stage_run(struct api_req *r)
{
    if (!image_awaits_abort(r, r->args[0], stage_run)) {
        upload_begin(r, true);
    }
}

/* A request that has neither a length nor chunks has no body (RFC 9112 section 6.3), whatever
 * follows its head. An HTTP/1.0 client that ends its data by closing the connection would make an
 * empty image and believe that all is well, so we refuse it. In HTTP/1.1 no body ends that way. */
static bool length_known(const struct api_req *r)
{
    return !http_is_1_0(r->http) || http_header(r->http, "Content-Length") != NULL;
}

/* False: refused because of its head. */
static bool head_ok(struct api_req *r)
{
    int64_t size;
    if (!image_media_is(http_header(r->http, "Content-Type"), "application/octet-stream")) {
        api_errorf(r, TSR_EMEDIA, "The media type of image data is application/octet-stream.");
        return false;
    }
    /* Nobody would decode the data later, so it would not be an image. */
    const char *coding = http_header(r->http, "Content-Encoding");
    if (coding != NULL && coding[0] != '\0' && !str_ieq(coding, "identity")) {
        api_errorf(r, TSR_EMEDIA, "Image data must not have a Content-Encoding.");
        return false;
    }
    if (size_header(r, &size) != 0) {
        api_errorf(r, TSR_EINVAL, "x-openstack-image-size must be a number of bytes.");
        return false;
    }
    /* RFC 9110 section 14.5: a client that resumes a broken upload (curl -C) sends only the rest,
     * which would replace the image. */
    if (http_header(r->http, "Content-Range") != NULL) {
        api_errorf(r, TSR_EINVAL,
                   "Image data is sent as a whole: a PUT with Content-Range is not possible.");
        return false;
    }
    if (!length_known(r)) {
        api_errorf(r, TSR_ELENGTH,
                   "Image data needs a Content-Length, or Transfer-Encoding: chunked.");
        return false;
    }
    return true;
}

static void put_file(struct api_req *r)
{
    static const struct image_step step = {upload_run};
    const char *store = http_header(r->http, "X-Image-Meta-Store");
    http_body_hear_out(r->http);
    if (!head_ok(r)) {
        return;
    }
    if (store != NULL && strcmp(store, r->o->store_id) != 0) {
        api_errorf(r, TSR_EINVAL,
                   "The store named by X-Image-Meta-Store does not exist, or is read-only.");
        return;
    }
    image_change(r, &step);
}

/* Takes data for an import by glance-direct. */
static void put_stage(struct api_req *r)
{
    static const struct image_step step = {stage_run};
    http_body_hear_out(r->http);
    if (!import_rules_method(r->o->image->import, "glance-direct")) {
        api_error_setting(r, TSR_ENOENT, "import_methods",
                          "Staging is not enabled: glance-direct is not an import method here.");
        return;
    }
    if (head_ok(r)) {
        image_change(r, &step);
    }
}

/* --- GET ------------------------------------------------------------------------------------ */

static void download_stop(struct api_req *r)
{
    struct image_download *d = r->state;
    r->state = NULL;
    r->on_dead = NULL;
    if (d != NULL) {
        image_download_close(d);
    }
}

static void download_headers(struct api_req *r, const struct image_download_info *info)
{
    if (info->checksum[0] != '\0') {
        http_set_header(r->http, "Content-MD5", info->checksum);
    }
    if (info->etag[0] != '\0') {
        http_set_header(r->http, "ETag", info->etag);
    }
    if (info->partial) {
        char range[96];
        (void)snprintf(range, sizeof(range), "bytes %lld-%lld/%lld", (long long)info->offset,
                       (long long)(info->offset + info->length - 1), (long long)info->size);
        http_set_header(r->http, "Content-Range", range);
    }
    http_set_header(r->http, "Accept-Ranges", "bytes");
    api_set_stale(r);
}

static void download_refuse(struct api_req *r, int status, const struct image_download_info *info,
                            const struct err *err)
{
    if (status == TSR_ENOENT && r->stale) { /* other hosts may have got the data since */
        api_errorf(r, TSR_ENOQUORUM, "This host cannot tell at present which hosts have the data.");
        return;
    }
    if (status == TSR_ERANGE) {
        char range[64];
        (void)snprintf(range, sizeof(range), "bytes */%lld", (long long)info->size);
        http_set_header(r->http, "Content-Range", range);
    }
    api_error(r, status, err);
}

static void download_opened(void *arg, int status, const struct image_download_info *info,
                            const struct err *err)
{
    struct api_req *r = arg;
    if (status != 0) {
        struct image_download_info copy = *info;
        struct err why = *err;
        download_stop(r);
        download_refuse(r, status, &copy, &why);
        return;
    }
    download_headers(r, info);
    sender_start(r, r->state, info->partial ? 206 : 200, info->length);
}

/* Answers HEAD, and everything else that needs no data. True: the reply was made. */
static bool download_without_data(struct api_req *r, const json_t *record, const char *range)
{
    struct image_download_info info;
    struct err err = {0};
    int rv = image_download_plan(&r->caller, record, range, &info, &err);
    if (rv != 0) {
        download_refuse(r, rv, &info, &err);
        return true;
    }
    if (info.empty && r->stale) {
        /* data may have arrived since; clients would save an empty file */
        api_errorf(r, TSR_ENOQUORUM,
                   "This host cannot tell at present whether the image has data.");
        return true;
    }
    if (info.empty) {
        api_empty(r, 204);
        return true;
    }
    if (http_method(r->http) == HTTP_METHOD_HEAD) {
        download_headers(r, &info);
        http_begin(r->http, info.partial ? 206 : 200, "application/octet-stream", info.length);
        http_end(r->http);
        api_replied(r);
        return true;
    }
    return false;
}

/* The Range header, or the old request header "Content-Range: bytes a-b/size" converted to the same
 * form. */
static const char *range_of(const struct api_req *r, char *text, size_t size)
{
    const char *range = http_header(r->http, "Range");
    const char *old = http_header(r->http, "Content-Range");
    if (range != NULL || old == NULL || old[0] == '\0') {
        return range;
    }
    size_t length = strcspn(old, "/");
    if (!str_starts(old, "bytes ") || old[length] != '/' || length > 60) {
        return "malformed";
    }
    (void)snprintf(text, size, "bytes=%.*s", (int)(length - 6), old + 6);
    return text;
}

/* ?prefer=a, b: stores in order of preference. Only one store is known. */
static bool prefer_ok(const struct api_req *r)
{
    static const char blanks[] = " \t";
    const char *at = api_param(r, "prefer");
    while (at != NULL && *at != '\0') {
        at += strspn(at, blanks);
        size_t size = strcspn(at, ","), next = size + (at[size] == ',');
        while (size > 0 && strchr(blanks, at[size - 1]) != NULL) {
            size--;
        }
        if (size != strlen(r->o->store_id) || memcmp(at, r->o->store_id, size) != 0) {
            return false;
        }
        at += next;
    }
    return true;
}

/* Whether @etag is in the list of an If-None-Match header, where weak and strong tags count alike
 * (RFC 9110 section 13.1.2). */
static bool etag_listed(const char *list, const char *etag)
{
    size_t length = strlen(etag);
    list += strspn(list, " \t");
    if (strcmp(list, "*") == 0) {
        return true;
    }
    while (*list != '\0') {
        list += strspn(list, " \t,");
        list += str_starts(list, "W/") ? 2 : 0;
        if (str_starts(list, etag) && strchr(" \t,", list[length]) != NULL) {
            return true;
        }
        list += strcspn(list, ",");
    }
    return false;
}

/* The data of an image never changes, so links state the image's creation as Last-Modified. */
static int64_t modified_at(const json_t *record)
{
    return json_int(record, "created_at", 0) / 1000000;
}

/* Whether this is a link, and @date (may be NULL) is its Last-Modified, or @later than that. */
static bool link_has_date(const struct api_req *r, const json_t *record, const char *date,
                          bool later)
{
    int64_t seconds;
    return r->link != NULL && date != NULL && http_date_parse(date, &seconds) &&
           (seconds == modified_at(record) || (later && seconds > modified_at(record)));
}

/* Links serve tools that expect an ordinary web server, which may answer several ranges with the
 * whole file (RFC 9110 section 14.2). The Image API refuses them. */
static void link_prepare(struct api_req *r, const json_t *record, const char **range)
{
    char date[HTTP_DATE_TEXT];
    int64_t first, length;
    http_date_format(modified_at(record), date);
    http_set_header(r->http, "Last-Modified", date);
    if (http_range_parse(*range, INT64_MAX, &first, &length) == HTTP_RANGE_MANY) {
        *range = NULL;
    }
}

/* Answers a client that has the data already. True: the reply was made. If the data has changed
 * since the client began, it gets no range of it. */
static bool download_unchanged(struct api_req *r, const json_t *record, const char **range)
{
    const char *known = http_header(r->http, "If-None-Match");
    const char *begun = http_header(r->http, "If-Range");
    bool recent = link_has_date(r, record, http_header(r->http, "If-Modified-Since"), true);
    struct image_download_info info;
    struct err err = {0};
    if ((known == NULL && begun == NULL && !recent) ||
        image_download_plan(&r->caller, record, NULL, &info, &err) != 0 || info.etag[0] == '\0') {
        return false;
    }
    if (begun != NULL && strcmp(begun, info.etag) != 0 && !link_has_date(r, record, begun, false)) {
        *range = NULL;
    }
    if (known != NULL ? !etag_listed(known, info.etag) : !recent) {
        return false;
    }
    http_set_header(r->http, "ETag", info.etag);
    api_empty(r, 304);
    return true;
}

/* Whether the client wants what follows the first byte, and so has begun this download before. */
static bool continues(const char *range)
{
    int64_t first = 0, length = 0;
    if (range == NULL || http_range_parse(range, INT64_MAX, &first, &length) != HTTP_RANGE_ONE ||
        first == 0) {
        return false;
    }
    const char *at = strchr(range, '='); /* "-5" would be the last bytes, however many */
    return at != NULL && at[1 + strspn(at + 1, " \t")] != '-';
}

void api_image_note_given(struct api_req *r, const json_t *record)
{
    http_note_image(r->http, json_str_or(record, "id", ""));
    http_set_header(r->http, HTTP_PROXY_IMAGE_HEADER, json_str_or(record, "id", ""));
}

void api_image_send(struct api_req *r, const json_t *record)
{
    char text[80];
    const char *range = range_of(r, text, sizeof(text));
    struct image_download *d = NULL;
    api_image_note_given(r, record);
    if (!prefer_ok(r)) {
        api_errorf(r, TSR_EINVAL, "A store named by prefer does not exist.");
        return;
    }
    if (r->link != NULL) {
        link_prepare(r, record, &range);
    }
    if (download_unchanged(r, record, &range)) {
        return;
    }
    if (r->ticket_old && !continues(range)) {
        api_errorf(r, TSR_ENOENT, "This link has expired: start the download again from the page.");
        return;
    }
    if (download_without_data(r, record, range) || redirect_download(r, record)) {
        return;
    }
    transfers_begin(http_conn(r->http), false, json_str_or(record, "id", ""));
    bool plain = !conn_is_tls(http_conn(r->http)) && !sender_encodes(r);
    int rv =
        image_download_open(r->o->image, &r->caller, record, range, plain, download_opened, r, &d);
    if (rv != 0) {
        api_error(r, rv, NULL);
        return;
    }
    if ((r->route->flags & API_ADMIN) != 0) { /* the route of backups */
        download_leave_uncounted(d);
    }
    if (sender_encodes(r)) {
        download_with_frames(d);
    }
    r->state = d;
    r->on_dead = download_stop;
}

void api_image_download(struct api_req *r)
{
    struct err err = {0};
    json_auto_t *record = NULL;
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = image_read(r, view, r->args[0], ACT_DOWNLOAD, &record, &err);
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    api_image_send(r, record);
}

const struct api_route api_image_file_routes[] = {
    {HTTP_METHOD_GET, "/v2/images/{}/file", api_image_download, API_READ | API_NO_BODY},
    {HTTP_METHOD_PUT, "/v2/images/{}/file", put_file, API_DATA},
    {HTTP_METHOD_PUT, "/v2/images/{}/stage", put_stage, API_DATA},
    {0},
};
