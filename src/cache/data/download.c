/* GET /v2/images/{id}/file. The cache only sends data: every other answer is an image host's. The
 * head leaves with the first piece, so until then the request can still be passed on. */
#include "cache/data/private.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cache/data/transfer.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/http/proxy.h"
#include "tessera/sys/net.h"

#define NO_SOURCE "No image host answers, and this cache does not have the data."

struct download {
    struct cache *cache;
    struct http_req *req;
    struct cache_transfer *transfer;
    char image[UUID_TEXT + 1];
    bool offline;
};

static void download_free(struct http_req *req)
{
    struct download *d = http_data(req);
    http_on_abort(req, NULL);
    http_set_data(req, NULL);
    transfer_close(d->transfer);
    free(d);
}

static void send_head(const struct download *d)
{
    const struct transfer_head *h = transfer_head(d->transfer);
    char text[96];
    http_note_user(d->req, json_str_or(h->caller, "user", ""),
                   json_str_or(h->caller, "user_name", ""), json_str_or(h->caller, "project", ""));
    if (h->checksum[0] != '\0') {
        http_set_header(d->req, "Content-MD5", h->checksum);
    }
    if (h->etag[0] != '\0') {
        http_set_header(d->req, "ETag", h->etag);
    }
    if (h->partial) {
        (void)snprintf(text, sizeof text, "bytes %lld-%lld/%lld", (long long)h->offset,
                       (long long)(h->offset + h->length - 1), (long long)h->size);
        http_set_header(d->req, "Content-Range", text);
    }
    if (h->stale_s >= 0) {
        (void)snprintf(text, sizeof text, "%lld", (long long)h->stale_s);
        http_set_header(d->req, "X-Tessera-Stale", text);
    }
    metric_add(METRIC_cache_offline_total, d->offline ? 1 : 0);
    conn_limit_unsent(http_conn(d->req), REPLICA_UNSENT_BYTES);
    http_set_header(d->req, "Accept-Ranges", "bytes");
    http_set_header(d->req, HTTP_PROXY_IMAGE_HEADER, d->image);
    http_begin(d->req, h->partial ? 206 : 200, "application/octet-stream", h->length);
}

static void fail(struct download d, int status)
{
    static const char text[] = NO_SOURCE "\n";
    download_free(d.req);
    if (http_replied(d.req)) {
        log_warn("cache",
                 "a download is cut, because no source gives its next chunk image=%s request=%s "
                 "error=%s",
                 d.image, http_request_id(d.req), err_name(status));
        metric_add(METRIC_cache_cut_total, 1);
        metric_add(METRIC_downloads_failed_total, 1);
        http_note_cause(d.req, "No host or cache could supply the next chunk.");
        http_cut(d.req);
    } else if (d.offline) {
        http_note_cause(d.req, NO_SOURCE);
        http_reply(d.req, 503, "text/plain", text, sizeof text - 1);
    } else {
        d.cache->o.pass(d.cache->o.arg, d.req);
    }
}

static void written(struct http_req *req, int status)
{
    if (status == 0) { /* otherwise the abort callback follows */
        const struct download *d = http_data(req);
        transfer_next(d->transfer);
    }
}

static void on_piece(void *arg, int status, const struct replica_piece *piece)
{
    struct download *d = arg;
    struct http_req *req = d->req;
    if (status != 0) {
        fail(*d, status);
        return;
    }
    if (!http_replied(req)) {
        send_head(d);
    }
    if (piece->file) {
        http_write_file(req, piece->fd, piece->offset, piece->size, written);
        return;
    }
    if (piece->size > 0) {
        http_write(req, piece->data, piece->size, written);
        return;
    }
    metric_add(METRIC_downloads_total, 1);
    download_free(req);
    http_end(req);
}

static bool give_up(void *arg, size_t *again_out)
{
    const struct download *d = arg;
    return http_write_shorten(d->req, again_out) == 0;
}

static bool repeats_a_header(const struct http_req *req)
{
    const char *name, *value;
    for (size_t n = 0; http_header_at(req, n, &name, &value); n++) {
        if (http_header(req, name) != value) {
            return true;
        }
    }
    return false;
}

/* Rare forms of the request are left to the image hosts. */
static bool is_download(const struct http_req *req, char image_out[UUID_TEXT + 1])
{
    static const char prefix[] = "/v2/images/";
    const char *path = http_path(req);
    if (http_method(req) != HTTP_METHOD_GET || !str_starts(path, prefix)) {
        return false;
    }
    path += strlen(prefix);
    (void)str_copy(image_out, UUID_TEXT + 1, path);
    return uuid_valid(image_out) && strcmp(path + UUID_TEXT, "/file") == 0 &&
           http_query(req)[0] == '\0' && !http_has_body(req) &&
           http_header(req, "If-None-Match") == NULL && http_header(req, "Content-Range") == NULL &&
           http_header(req, "Origin") == NULL && !repeats_a_header(req);
}

static bool take(struct cache *c, struct http_req *req, bool offline)
{
    struct download wanted = {.cache = c, .req = req, .offline = offline};
    const char *token = http_header(req, "X-Auth-Token");
    uint64_t age_ms;
    if (!is_download(req, wanted.image) ||
        (offline && !cache_offline_allows(c, wanted.image, token, &age_ms))) {
        return false;
    }
    struct download *d = malloc(sizeof *d);
    if (d == NULL) {
        return false;
    }
    *d = wanted;
    const struct transfer_options options = {
        .image = d->image,
        .token = token,
        .service_token = http_header(req, "X-Service-Token"),
        .request_id = http_request_id(req),
        .range = http_header(req, "Range"),
        .if_range = http_header(req, "If-Range"),
        .offline = offline,
        .piece = on_piece,
        .give_up = give_up,
        .arg = d,
    };
    d->transfer = transfer_open(c, &options);
    if (d->transfer == NULL) {
        free(d);
        return false;
    }
    http_set_data(req, d);
    http_on_abort(req, download_free);
    return true;
}

bool cache_download(struct cache *c, struct http_req *req)
{
    return take(c, req, false);
}

bool cache_download_offline(struct cache *c, struct http_req *req)
{
    return take(c, req, true);
}
