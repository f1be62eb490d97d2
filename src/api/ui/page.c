/* The web UI under /ui. Its files are embedded in the daemon (files.h).
 *
 * /ui/ is the page. Browsers ask for it each time, and usually get a 304. The paths of its parts
 * contain the digest of all files, so browsers cache them. A host of another version has other
 * parts. It sends its own ones and forbids caching, so that a page keeps working while hosts are
 * upgraded one by one. */
#include <stdlib.h>
#include <string.h>

#include "api/face.h"
#include "api/ui/sites.h"
#include "api/ui/files.h"
#include "api/url_fit.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/cluster/authority.h"

static const char page_name[] = "index.html";

static const char *type_of(const char *name)
{
    static const char *const types[][2] = {
        {".html", "text/html; charset=utf-8"},
        {".css", "text/css; charset=utf-8"},
        {".js", "text/javascript; charset=utf-8"},
        {".svg", "image/svg+xml"},
    };
    const char *end = strrchr(name, '.');
    for (size_t i = 0; end != NULL && i < sizeof(types) / sizeof(types[0]); i++) {
        if (strcmp(types[i][0], end) == 0) {
            return types[i][1];
        }
    }
    return "text/plain; charset=utf-8";
}

static const struct ui_file *file_find(const char *name)
{
    const struct ui_file *f = ui_files;
    while (f->name != NULL && strcmp(f->name, name) != 0) {
        f++;
    }
    return f->name != NULL ? f : NULL;
}

/* Allows no content from other servers, no scripts or styles in the page, and requests to this
 * cluster only.
 *
 * There is no Cross-Origin-Opener-Policy. It would take the window from a page that opened this
 * one. Such a page can only load something else there: the token is in no cookie, the page takes no
 * messages, and nobody can put it into a frame. But Chromium starts another process for the header
 * when the page is opened in a blank tab, and the first screen comes some 70 ms later. */
static void set_guards(struct api_req *r)
{
    buf_auto_t policy = {0};
    buf_append_str(
        &policy, "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; "
                 "worker-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'; "
                 "frame-src 'self'"); /* a download from another host begins in a frame */
    api_sites_text(r, &policy);
    buf_append_str(&policy, "; connect-src 'self'");
    api_sites_text(r, &policy);
    buf_append(&policy, "", 1);
    http_set_header(r->http, "Content-Security-Policy",
                    policy.failed ? "default-src 'none'" : policy.data);
    http_set_header(r->http, "X-Content-Type-Options", "nosniff");
    http_set_header(r->http, "Referrer-Policy", "no-referrer");
}

static bool takes_gzip(const struct api_req *r)
{
    const char *accepted = http_header(r->http, "Accept-Encoding");
    return accepted != NULL && strstr(accepted, "gzip") != NULL &&
           strstr(accepted, "gzip;q=0") == NULL;
}

static void reply_file(struct api_req *r, const struct ui_file *f)
{
    bool packed = takes_gzip(r);
    set_guards(r);
    http_set_header(r->http, "Vary", "Accept-Encoding");
    if (packed) {
        http_set_header(r->http, "Content-Encoding", "gzip");
    }
    http_reply(r->http, 200, type_of(f->name), packed ? f->packed : f->plain,
               packed ? f->packed_size : f->plain_size);
    api_replied(r);
}

/* False: the web UI is off, and the reply was made. */
static bool is_on(struct api_req *r)
{
    bool on = r->o->ui;
    if (!on) {
        api_errorf(r, TSR_ENOENT, "The web UI is turned off (ui = no).");
    }
    return on;
}

static void page(struct api_req *r)
{
    char tag[32];
    const char *had = http_header(r->http, "If-None-Match");
    if (!is_on(r)) {
        return;
    }
    (void)str_copy(tag, sizeof(tag), "\"");
    strncat(tag, ui_version, sizeof(tag) - 3);
    strncat(tag, "\"", 2);
    http_set_header(r->http, "ETag", tag);
    http_set_header(r->http, "Cache-Control", "no-cache");
    if (had != NULL && strstr(had, tag) != NULL) {
        set_guards(r);
        api_empty(r, 304);
        return;
    }
    reply_file(r, file_find(page_name));
}

static void part(struct api_req *r)
{
    if (!is_on(r)) {
        return;
    }
    const struct ui_file *f = file_find(r->args[1]);
    if (f == NULL || strcmp(f->name, page_name) == 0) {
        api_errorf(r, TSR_ENOENT, "The resource could not be found.");
        return;
    }
    bool ours = strcmp(r->args[0], ui_version) == 0;
    http_set_header(r->http, "Cache-Control",
                    ours ? "public, max-age=31536000, immutable" : "no-store");
    reply_file(r, f);
}

static void to_page(struct api_req *r)
{
    if (is_on(r)) {
        http_set_header(r->http, "Location", "ui/"); /* a proxy may have added a path in front */
        api_empty(r, 302);
    }
}

/* Whether the client asks for a page, as browsers do. A client that also accepts JSON uses the
 * API. */
bool api_ui_wanted(struct api_req *r)
{
    const char *accept = http_header(r->http, "Accept");
    enum http_method method = http_method(r->http);
    return r->o->ui && (method == HTTP_METHOD_GET || method == HTTP_METHOD_HEAD) &&
           strcmp(http_path(r->http), "/") == 0 && accept != NULL &&
           strstr(accept, "text/html") != NULL && strstr(accept, "application/json") == NULL;
}

void api_ui_redirect(struct api_req *r)
{
    http_set_header(r->http, "Vary", "Accept");
    to_page(r);
}

/* The authority that issued the certificates of the hosts' API. It is public, because each
 * connection shows it. */
static void authority(struct api_req *r)
{
    url_fit_auto_t fit = {0};
    if (!r->local && !url_fit_open_or_reply(r, &fit)) {
        return;
    }
    if (!r->o->own_authority || fit.trusted == PRESENTED_INSTALLED) {
        api_errorf(r, TSR_ENOENT,
                   "The API uses the operator's own certificate, whose authority this host does "
                   "not have.");
        return;
    }
    json_auto_t *record = authority_stored(r->o->meta);
    char_auto_t *pem = record != NULL ? authority_trusted(record) : NULL;
    if (pem == NULL) {
        api_errorf(r, TSR_EUNAVAILABLE, "This host does not know the cluster's authority yet.");
        return;
    }
    http_set_header(r->http, "Content-Disposition", "attachment; filename=\"tessera-ca.pem\"");
    api_text(r, 200, "application/x-pem-file", pem);
}

const struct api_route api_ui_routes[] = {
    {HTTP_METHOD_GET, "/ui", to_page, API_OPEN},
    {HTTP_METHOD_GET, "/ui/", page, API_OPEN},
    {HTTP_METHOD_GET, "/ui/ca.pem", authority, API_OPEN},
    {HTTP_METHOD_GET, "/ui/{}/{}", part, API_OPEN},
    {0},
};
