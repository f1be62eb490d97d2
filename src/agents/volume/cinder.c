#include "agents/volume/cinder.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tessera/base/backoff.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client.h"
#include "tessera/client/clouds.h"
#include "tessera/sys/clock.h"

enum { MICROVERSION = 54, CONNECT_MS = 8000, READ_MS = 20000, CHANGE_MS = 120000 };
enum { POLL_FIRST_MS = 100, POLL_MAX_MS = 3000, SETTLE_MS = 180000 };
enum { URL_ROOM = 2 * VOLUME_PATH, ITEMS_MAX = 100000 };

bool cinder_status_is(const json_t *object, const char *status)
{
    return strcmp(json_str_or(object, "status", ""), status) == 0;
}

const char *cinder_metadata(const json_t *volume, const char *key)
{
    return json_str_or(json_obj(volume, "metadata"), key, "");
}

/* --- one request ---------------------------------------------------------------------------- */

static int get_token(const void *how, struct login *l, struct err *err)
{
    l->how = how;
    return login_get_token(l, err);
}

/* Returns the HTTP status or a code, and replaces *@answer. Only reads are repeated. The next run
 * finds out what became of a change. */
static int send_request(struct cinder *c, const char *method, const char *url, const json_t *body,
                        json_t **answer, struct err *err)
{
    static const char *const headers[] = {"Accept: application/json",
                                          "OpenStack-API-Version: volume 3.54"};
    bool reads = strcmp(method, "GET") == 0;
    struct site site = {
        .name = "Cinder", .cloud = c->cloud, .token = c->token, .login = {get_token, &c->how}};
    struct site_link link = {.site = &site, .retry = reads ? RETRY_CINDER_READ : RETRY_NEVER};
    struct http_client_request request = c->how;
    struct http_client_reply reply = {0};
    request.method = method;
    request.url = url;
    request.headers = headers;
    request.header_count = array_len(headers);
    request.timeout_ms = reads ? READ_MS : CHANGE_MS;
    int status = site_send_json(&link, NULL, &request, body, &reply, err);
    json_decref(*answer);
    *answer = reply.body.size > 0 ? json_parse(reply.body.data, reply.body.size) : NULL;
    http_client_reply_free(&reply);
    return status;
}

static bool is_unavailable(int status)
{
    return status < 0 || status == 429 || status >= 502;
}

/* The code is one that no other failure has, so that callers can recognize it. */
static int go_down(struct cinder *c, int code, const char *cause)
{
    return err_set(&c->down, code, "the block storage service cannot be used: %s", cause);
}

/* A refusal is {"badRequest": {"message": ...}}, with another key for each status. */
static int refusal(struct cinder *c, int status, json_t *answer, struct err *err)
{
    const json_t *fault = json_object_iter_value(json_object_iter(answer));
    int code = status == 400   ? TSR_EINVAL
               : status == 403 ? TSR_EFORBIDDEN
               : status == 404 ? TSR_ENOENT
               : status == 413 ? TSR_ETOOBIG
                               : TSR_EIO;
    (void)err_set(err, code, "%s%s", json_str_or(fault, "message", "the request was refused"),
                  site_status_note(status, answer).text);
    /* A proxy's 404 must not pass for a deleted volume. */
    if (is_unavailable(status) || (status == 404 && json_obj(answer, "itemNotFound") == NULL)) {
        return go_down(c, TSR_ECONNECT, err->msg);
    }
    if (status == 406) {
        (void)err_wrap(err, code, "microversion 3.54 is needed");
    }
    return status == 401 || status == 406 ? go_down(c, TSR_EUNAUTHORIZED, err->msg) : code;
}

/* --- the first call ------------------------------------------------------------------------- */

/* Some proxies hide the version document. An old service then refuses the first call with 406. */
static int check_version(struct cinder *c, struct err *err)
{
    char root[VOLUME_PATH];
    json_auto_t *answer = NULL;
    json_t *version;
    size_t i;
    (void)str_copy(root, sizeof(root), c->url);
    char *path = strchr(root + strnlen(root, strlen("https://")), '/');
    char *v3 = path != NULL ? strstr(path, "/v3") : NULL;
    if (v3 == NULL) {
        return err_set(err, TSR_EINVAL, "its endpoint must end with /v3 or /v3/PROJECT_ID");
    }
    v3[1] = '\0';
    int status = send_request(c, "GET", root, NULL, &answer, err), rv = status < 0 ? status : 0;
    json_array_foreach(json_arr(answer, "versions"), i, version)
    {
        const char *newest =
            json_str_or(version, "max_version", json_str_or(version, "version", ""));
        int64_t minor;
        if (str_starts(newest, "3.") && str_to_i64(newest + 2, 0, MICROVERSION - 1, &minor) == 0) {
            rv = err_set(err, TSR_EINVAL, "its newest microversion is %s, and 3.54 is needed",
                         newest);
        }
    }
    return rv;
}

static int log_in(struct cinder *c, struct err *err)
{
    static const char *const types[] = {"block-storage", "volumev3", "block-store", NULL};
    c->cloud = clouds_find(c->cloud_name, err);
    if (c->cloud == NULL) {
        return TSR_EINVAL;
    }
    login_transport(c->cloud, &c->how);
    c->how.connect_timeout_ms = CONNECT_MS;
    c->how.timeout_ms = READ_MS;
    c->token = shared_token_new(c->cloud);
    int status = 0;
    int rv = shared_token_begin(c->token, (struct login_way){get_token, &c->how}, &status, err);
    if (rv != 0) {
        (void)err_wrap(err, rv, "the login failed");
        return status >= 500 ? TSR_ECONNECT : rv;
    }
    const struct login login = {.cloud = c->cloud, .about = shared_token_about(c->token)};
    rv = login_service_url(&login, types, c->url, sizeof(c->url), err);
    if (rv != 0) {
        return rv;
    }
    rv = check_version(c, err);
    if (rv != 0) {
        return rv;
    }
    const char *project = json_str(json_obj(login.about, "project"), "id");
    (void)str_copy(c->project, sizeof(c->project),
                   project != NULL ? project : strrchr(c->url, '/') + 1);
    return 0;
}

void cinder_close(struct cinder *c)
{
    shared_token_free(c->token);
    json_decref(c->cloud);
}

int cinder_call(struct cinder *c, const char *method, json_t *body, json_t **out, struct err *err,
                const char *path, ...)
{
    char url[URL_ROOM];
    struct err why = {0};
    json_auto_t *answer = NULL;
    va_list args;
    int rv = c->down.code == 0 && c->cloud == NULL ? log_in(c, &why) : 0;
    if (rv != 0) {
        (void)go_down(
            c, err_http_status(rv) >= 500 || rv == TSR_EEOF ? TSR_ECONNECT : TSR_EUNAUTHORIZED,
            why.msg);
    }
    size_t size = (size_t)snprintf(url, sizeof(url), "%s/", c->url);
    va_start(args, path);
    (void)vsnprintf(url + size, sizeof(url) - size, path, args);
    va_end(args);
    if (c->down.code == 0) {
        int status = send_request(c, method, url, body, &answer, &why);
        rv = status < 0      ? go_down(c, TSR_ECONNECT, why.msg)
             : status >= 300 ? refusal(c, status, answer, &why)
                             : 0;
    }
    if (c->down.code != 0) {
        rv = err_set(err, c->down.code, "%s", c->down.msg);
    } else if (rv != 0) {
        (void)err_set(err, rv, "%s", why.msg);
    } else if (out != NULL) {
        *out = json_incref(answer);
    }
    json_decref(body);
    return rv;
}

/* --- lists ---------------------------------------------------------------------------------- */

static int take_page(json_t *all, json_t *items, const char *marker, struct err *err)
{
    bool valid = items != NULL && json_array_size(all) < ITEMS_MAX;
    for (size_t i = 0; valid && i < json_array_size(items); i++) {
        const char *id = json_str_or(json_array_get(items, i), "id", "");
        valid = uuid_valid(id) && strcmp(id, marker) != 0;
    }
    return valid && json_array_extend(all, items) == 0
               ? 0
               : err_set(err, TSR_EPROTO, "the block storage service sent an invalid list");
}

int cinder_list(struct cinder *c, const char *what, json_t **out, struct err *err)
{
    char key[32], links[48];
    json_auto_t *all = tsr_need(json_array());
    (void)snprintf(key, sizeof(key), "%.*s", (int)strcspn(what, "/"), what);
    (void)snprintf(links, sizeof(links), "%s_links", key);
    for (bool more = true; more;) {
        const char *marker = json_str_or(json_array_get(all, json_array_size(all) - 1), "id", "");
        json_auto_t *page = NULL;
        int rv = cinder_call(c, "GET", NULL, &page, err, "%s%s%s", what,
                             marker[0] != '\0' ? "?marker=" : "", marker);

        if (rv == 0) {
            rv = take_page(all, json_arr(page, key), marker, err);
        }
        if (rv != 0) {
            return rv == TSR_ENOENT ? TSR_EINVAL : rv; /* a marker was deleted meanwhile */
        }
        /* The list of attachments never has a link to its next page. */
        more = json_array_size(json_arr(page, key)) > 0 &&
               (json_array_size(json_arr(page, links)) > 0 || strcmp(key, "attachments") == 0);
    }
    *out = json_incref(all);
    return 0;
}

int cinder_item(struct cinder *c, const char *method, const char *what, const char *id,
                json_t **out, struct err *err)
{
    json_auto_t *all = NULL;
    int rv = cinder_call(c, method, NULL, out, err, "%s/%s", what, id);
    if (rv != TSR_ENOENT) {
        return rv;
    }
    rv = cinder_list(c, strcmp(what, "volumes") == 0 ? "volumes/detail" : what, &all, err);
    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < json_array_size(all); i++) {
        if (strcmp(json_str(json_array_get(all, i), "id"), id) == 0) {
            return err_set(err, TSR_EIO, "the block storage service lists %s, but does not find it",
                           id);
        }
    }
    return TSR_ENOENT;
}

/* --- volumes -------------------------------------------------------------------------------- */

int cinder_volume(struct cinder *c, const char *id, json_t **volume, struct err *err)
{
    uint64_t end = clock_now_ms() + SETTLE_MS, pause = 0;
    do {
        json_auto_t *answer = NULL;
        int rv = cinder_item(c, "GET", "volumes", id, &answer, err);
        json_decref(*volume);
        *volume = json_incref(json_obj(answer, "volume"));
        if (rv == 0 && strcmp(json_str_or(*volume, "id", ""), id) != 0) {
            rv = err_set(err, TSR_EPROTO, "the block storage service did not describe this volume");
        }
        if (rv != 0 ||
            !(cinder_status_is(*volume, "creating") || cinder_status_is(*volume, "extending") ||
              cinder_status_is(*volume, "deleting"))) {
            return rv;
        }
        (void)usleep((unsigned)backoff_next(&pause, POLL_FIRST_MS, POLL_MAX_MS) * 1000);
    } while (clock_now_ms() < end);
    return err_set(err, TSR_ETIMEOUT, "the block storage service is still %s it after %d s",
                   json_str(*volume, "status"), SETTLE_MS / 1000);
}

int cinder_delete(struct cinder *c, const char *id, struct err *err)
{
    json_auto_t *volume = NULL;
    int rv = cinder_volume(c, id, &volume, err);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    rv = cinder_item(c, "DELETE", "volumes", id, NULL, err);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    rv = cinder_volume(c, id, &volume, err);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    return err_set(err, TSR_EIO, "the block storage service did not delete it: its status is %s",
                   json_str_or(volume, "status", "unknown"));
}

int cinder_explain(struct cinder *c, const char *id, struct err *err)
{
    const char *cause = "it gives no reason";
    json_auto_t *all = NULL;
    json_t *message;
    size_t i;
    (void)cinder_list(c, "messages", &all, NULL);
    json_array_foreach(all, i, message)
    {
        if (strcmp(json_str_or(message, "resource_uuid", ""), id) == 0) {
            cause = json_str_or(message, "user_message", cause);
        }
    }
    return err_set(err, TSR_EIO, "the block storage service could not create it: %s", cause);
}
