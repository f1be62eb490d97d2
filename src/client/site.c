#include "tessera/client.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/redact.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/login.h"
#include "tessera/client/observer.h"
#include "tessera/client/retry.h"

enum { AGAIN_MAX = 5, HEADER_ROOM = LOGIN_TOKEN + 32 };
enum { URL_ROOM = 4096, TOLD_MS = 5000, NAP_MS = 200 };

bool site_pins_add(struct site_pins *pins, const char *text)
{
    char digits[65];
    size_t count = 0;
    const char *label = strchr(text, '='); /* openssl prints "sha256 Fingerprint=" first */
    if (label != NULL) {
        text = label + 1;
    } else if (strncasecmp(text, "sha256:", 7) == 0) {
        text += 7;
    }
    for (; *text != '\0' && count < sizeof(digits); text++) {
        if (*text != ':') {
            digits[count++] = (char)tolower((unsigned char)*text);
        }
    }
    if (pins->count == array_len(pins->sha256) ||
        hex_decode(digits, count, pins->sha256[pins->count], sizeof(pins->sha256[0])) != 0) {
        return false;
    }
    pins->count++;
    return true;
}

void site_add_server(struct site *s, const char *url)
{
    for (size_t n = 0; n < s->server_count; n++) {
        if (strcmp(s->servers[n].url, url) == 0) {
            return;
        }
    }
    if (s->server_count < SITE_SERVERS) {
        (void)str_copy(s->servers[s->server_count++].url, SITE_URL, url);
    }
}

struct site_link site_link_new(struct site *site)
{
    struct site_link link = {.site = site, .session = http_client_session_new()};
    tsr_assert(link.session != NULL);
    return link;
}

void site_link_free(struct site_link *link)
{
    http_client_session_free(link->session);
    link->session = NULL;
}

/* --- calls ---------------------------------------------------------------------------------- */

/* Tries the authorities and each pin. A server that is not trusted has received nothing. */
static int call_trusted(struct site_link *link, struct http_client_request *request,
                        struct http_client_reply *reply, struct err *err)
{
    const struct site_pins *pins = link->site->pins;
    struct site_server *server = &link->site->servers[link->server];
    char url[SITE_URL];
    struct err why = {0};
    if (pins == NULL) {
        return http_client_call(request, reply, err);
    }
    unsigned first = atomic_load(&server->trust);
    for (unsigned n = 0; n <= pins->count; n++) {
        unsigned trust = (first + n) % (pins->count + 1);
        request->pin_leaf_sha256 = trust > 0 ? pins->sha256[trust - 1] : NULL;
        int rv = http_client_call(request, reply, &why);
        if (rv != TSR_EUNAUTHORIZED) {
            atomic_store(&server->trust, trust);
            return rv == 0 ? 0 : err_set(err, rv, "%s", why.msg);
        }
    }
    return err_set(err, TSR_EUNAUTHORIZED,
                   "the certificate of %.80s is not trusted; use cacert or --fingerprint (%.100s)",
                   redact_url(server->url, url, sizeof(url)),
                   pins->count > 0 ? "it has another fingerprint" : why.msg);
}

static bool tells_failure(const struct http_client_reply *reply)
{
    char age[64];
    return reply->status >= 500 || http_client_header(reply, "X-Tessera-Stale", age, sizeof(age));
}

/* @token may be NULL. */
static int call_once(struct site_link *link, const char *token, struct http_client_request *request,
                     struct http_client_reply *reply, struct err *err)
{
    struct site *s = link->site;
    char header[HEADER_ROOM];
    const char *headers[SITE_HEADERS + 2];
    size_t count = 0;
    tsr_assert(request->header_count <= SITE_HEADERS);
    if (token != NULL) {
        (void)snprintf(header, sizeof(header), "X-Auth-Token: %s", token);
        headers[count++] = header;
    }
    if (s->header != NULL) {
        headers[count++] = s->header;
    }
    for (size_t n = 0; n < request->header_count; n++) {
        headers[count++] = request->headers[n];
    }
    struct http_client_request r = *request;
    r.session = link->session;
    r.unix_socket = s->socket;
    login_transport(s->cloud, &r);
    r.ca_file = s->ca_file != NULL ? s->ca_file : r.ca_file;
    r.any_certificate = r.any_certificate && s->pins == NULL; /* a source is always checked */
    r.headers = headers;
    r.header_count = count;
    int rv = call_trusted(link, &r, reply, err);
    if (rv == 0 && link->leaves_failing_host && tells_failure(reply)) {
        http_client_session_disconnect(link->session);
    }
    return rv != 0 ? rv : reply->status;
}

/* Callers print the message of a refusal, and wait for a service that answers 503. So they need
 * nothing of their own for a login that cannot be renewed. */
static int reword(struct http_client_reply *reply, const struct err *why)
{
    size_t size = 0;
    bool has_ended = why->code == TSR_EUNAUTHORIZED; /* then the service's own 401 stays */
    const char *reason = has_ended ? NULL : SITE_MADE_UP;
    json_auto_t *answer = json_pack(
        "{s:{s:s,s:s*}}", "error", "message",
        utf8_valid(why->msg, strlen(why->msg)) ? why->msg : err_text(why->code), "reason", reason);
    char_auto_t *text = tsr_need(json_text(tsr_need(answer), &size));
    buf_clear(&reply->body);
    if (buf_append(&reply->body, text, size) != 0) {
        tsr_out_of_memory();
    }
    reply->status = has_ended ? 401 : 503;
    return reply->status;
}

static int call_logged_in(struct site_link *link, struct http_client_request *request,
                          struct http_client_reply *reply, struct err *err)
{
    struct site *s = link->site;
    struct token_copy token;
    struct err why = {0};
    if (s->token == NULL) {
        return call_once(link, NULL, request, reply, err);
    }
    shared_token_take(s->token, s->login, &token);
    int status = call_once(link, token.text, request, reply, err);
    if (status != 401 || link->sends_password) {
        return status;
    }
    if (shared_token_replace(s->token, s->login, &token, &why) != 0) {
        return reword(reply, &why);
    }
    if (request->read_body == NULL) {
        http_client_reply_free(reply);
        status = call_once(link, token.text, request, reply, err);
    }
    return status == 401 && shared_token_give_up(s->token, &why) != 0 ? reword(reply, &why)
                                                                      : status;
}

/* A body that comes from a function cannot be sent twice, and one that goes to a function cannot be
 * taken back. A change that got no answer may have been made. */
static bool may_repeat(const struct http_client_request *request, int status)
{
    if (status >= 0) {
        return request->read_body == NULL;
    }
    bool reads = request->method == NULL || strcmp(request->method, "GET") == 0;
    return reads && request->write_body == NULL;
}

static bool is_interrupted(const struct site *s)
{
    return s->interruptible && interrupt_came();
}

/* A signal wakes only one of the threads. */
static void pause_for(const struct site *s, int64_t ms)
{
    for (; ms > 0 && !is_interrupted(s); ms -= NAP_MS) {
        retry_pause(ms < NAP_MS ? ms : NAP_MS);
    }
}

struct status_note site_status_note(int status, const json_t *answer)
{
    struct status_note note = {""};
    const char *reason = json_str_or(json_obj(answer, "error"), "reason", "");
    if (status > 0 && strcmp(reason, SITE_MADE_UP) != 0) {
        (void)snprintf(note.text, sizeof(note.text), " (HTTP %d)", status);
    }
    return note;
}

static void tell_pause(const struct site *s, int status, const struct http_client_reply *reply,
                       int64_t ms)
{
    json_auto_t *answer =
        status > 0 && reply->body.size > 0 ? json_parse(reply->body.data, reply->body.size) : NULL;
    observer_tell(NOTICE_PAUSE, "%s is busy%s; waiting for %lld seconds", s->name,
                  site_status_note(status, answer).text, (long long)(ms / 1000));
}

int site_transfer(struct site_link *link, const char *path,
                  const struct http_client_request *request, struct http_client_reply *reply,
                  struct err *err)
{
    char url[URL_ROOM];
    struct http_client_request r = *request;
    struct retry retry = retry_begin(link->impatient ? RETRY_NEVER : link->retry);
    if (path != NULL) {
        (void)snprintf(url, sizeof(url), "%.*s%s", SITE_URL, link->site->servers[link->server].url,
                       path);
        r.url = url;
    }
    if (link->site->interruptible && r.stop == NULL) {
        r.stop = interrupt_stops;
    }
    while (!is_interrupted(link->site)) {
        int status = call_logged_in(link, &r, reply, err);
        if (status < 0 && is_interrupted(link->site)) {
            break;
        }
        int64_t ms = may_repeat(&r, status) ? retry_next_ms(&retry, status, reply) : -1;
        if (ms < 0) {
            return status;
        }
        if (ms >= TOLD_MS) {
            tell_pause(link->site, status, reply, ms);
        }
        http_client_reply_free(reply);
        pause_for(link->site, ms);
    }
    return err_set(err, TSR_ECANCELED, "the command was interrupted before the reply");
}

/* Extracts the text of an HTML page, after its heading. */
static void text_of_page(const char *page, char *out, size_t room)
{
    const char *heading = strstr(page, "</h1>");
    size_t n = 0;
    bool mark = false;
    for (const char *p = heading != NULL ? heading + 5 : page; *p != '\0' && n + 1 < room; p++) {
        if (*p == '<') {
            mark = true;
        } else if (*p == '>') {
            mark = false;
        } else if (!mark && ((unsigned char)*p > ' ' || (n > 0 && out[n - 1] != ' '))) {
            out[n++] = (unsigned char)*p > ' ' ? *p : ' ';
        }
    }
    while (n > 0 && (out[n - 1] == ' ' || !utf8_valid(out, n))) {
        n--;
    }
    out[n] = '\0';
}

/* The command's exit code follows from it. */
static int code_of(int status)
{
    if (status == 401) {
        return TSR_EUNAUTHORIZED;
    }
    if (status == 403) {
        return TSR_EFORBIDDEN;
    }
    return retry_is_busy(status) ? TSR_EUNAVAILABLE : TSR_EINVAL;
}

void site_refusal(const struct site *site, const struct http_client_reply *reply, struct err *err)
{
    char text[200] = "";
    const char *body = reply->body.size > 0 ? reply->body.data : "";
    json_auto_t *answer = json_parse(body, reply->body.size);
    const char *message = json_str(json_obj(answer, "error"), "message");
    if (message != NULL) {
        (void)str_copy(text, sizeof(text), message);
    } else {
        text_of_page(body, text, sizeof(text));
    }
    (void)err_set(err, code_of(reply->status), "%s: %s%s", site->name,
                  text[0] != '\0' ? text : "refused", site_status_note(reply->status, answer).text);
}

void site_refusal_at(const struct site_link *link, const char *path,
                     const struct http_client_reply *reply, struct err *err)
{
    char url[SITE_URL];
    if (reply->status != 404 && reply->status / 100 != 3) {
        site_refusal(link->site, reply, err);
        return;
    }
    (void)err_set(
        err, code_of(reply->status), "%s: %s (HTTP %d) at %s%.*s", link->site->name,
        reply->status == 404 || reply->status == 300 ? "nothing was found" : "there is a redirect",
        reply->status, redact_url(link->site->servers[link->server].url, url, sizeof(url)),
        (int)strcspn(path, "?"), path);
}

static const char *type_of(const char *method, const char *path)
{
    return strcmp(method, "PATCH") == 0 && path != NULL && str_starts(path, "/v2/images/")
               ? "application/openstack-images-v2.1-json-patch"
               : "application/json";
}

int site_send_json(struct site_link *link, const char *path,
                   const struct http_client_request *request, const json_t *body,
                   struct http_client_reply *reply, struct err *err)
{
    struct http_client_request r = *request;
    char_auto_t *text = body != NULL ? tsr_need(json_text(body, &r.body_size)) : NULL;
    r.body = text;
    if (text != NULL && r.content_type == NULL) {
        r.content_type = type_of(r.method, path);
    }
    return site_transfer(link, path, &r, reply, err);
}

int site_call(struct site_link *link, const char *method, const char *path, const json_t *body,
              json_t **out, struct err *err)
{
    struct http_client_reply reply = {0};
    struct err why = {0};
    char age[64];
    struct http_client_request request = {.method = method,
                                          .stall_timeout_ms = link->site->stall_ms};
    int status = site_send_json(link, path, &request, body, &reply, &why);
    if (status < 0) {
        (void)err_set(err, status, "%s%s: %s", link->site->name,
                      status == TSR_EUNAUTHORIZED || status == TSR_ECANCELED ? ""
                                                                             : " does not answer",
                      why.msg);
        return status;
    }
    if (link->site->needs_quorum &&
        http_client_header(&reply, "X-Tessera-Stale", age, sizeof(age))) {
        http_client_reply_free(&reply);
        return err_set(err, TSR_EUNAVAILABLE, "%s has no quorum, so its answers may be old",
                       link->site->name);
    }
    if (status >= 300) {
        site_refusal_at(link, path, &reply, err);
    }
    if (out != NULL) {
        *out = reply.body.size > 0 ? json_parse(reply.body.data, reply.body.size) : NULL;
    }
    http_client_reply_free(&reply);
    return status;
}

/* --- listing -------------------------------------------------------------------------------- */

static int each_of_page(const json_t *page, int (*fn)(void *arg, const json_t *image), void *arg)
{
    json_t *image;
    size_t i;
    int rv = 0;
    json_array_foreach(json_arr(page, "images"), i, image)
    {
        rv = fn(arg, image);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* A page begins behind the last image of the one before. When that one was deleted meanwhile, the
 * list is read anew. */
static int each_listed(struct site_link *link, const char *path,
                       int (*fn)(void *arg, const json_t *image), void *arg, struct err *err)
{
    char_auto_t *next = strdup(path);
    unsigned again = AGAIN_MAX;
    int rv = 0;
    while (next != NULL && rv == 0) {
        json_auto_t *page = NULL;
        int status = site_call(link, "GET", next, NULL, &page, err);
        bool lost = (status == 400 || status == 404) && strcmp(next, path) != 0;
        free(next);
        next = NULL;
        if (status == 200 && json_arr(page, "images") == NULL) {
            rv = err_set(err, TSR_EPROTO, "%s at %.120s does not answer as an image service",
                         link->site->name, link->site->servers[0].url);
        } else if (lost && again-- > 0) {
            next = strdup(path);
        } else if (status != 200) {
            rv = status < 0 ? status : TSR_EINVAL;
        } else {
            rv = each_of_page(page, fn, arg);
            next = json_str(page, "next") != NULL ? strdup(json_str(page, "next")) : NULL;
        }
    }
    return rv;
}

int site_each_image_with(struct site_link *link, const char *filter,
                         int (*fn)(void *arg, const json_t *image), void *arg, struct err *err)
{
    char path[256];
    (void)snprintf(path, sizeof(path), "/v2/images?visibility=all&limit=500%s", filter);
    int rv = each_listed(link, path, fn, arg, err);
    if (rv != 0) {
        return rv;
    }
    (void)snprintf(path, sizeof(path), "/v2/images?visibility=all&os_hidden=true&limit=500%s",
                   filter);
    return each_listed(link, path, fn, arg, err);
}

int site_each_image(struct site_link *link, int (*fn)(void *arg, const json_t *image), void *arg,
                    struct err *err)
{
    return site_each_image_with(link, "", fn, arg, err);
}
