/* A Keystone in memory, behind the functions of the HTTP client: it gives tokens, checks them, and
 * has a catalog. Tests set how it answers, and see what it was asked. */
#ifndef TEST_IDENTITY_PLAYED_KEYSTONE_H
#define TEST_IDENTITY_PLAYED_KEYSTONE_H

#include <time.h>

#include <stdlib.h>

#include "identity/keystone/internal.h"
#include "sim_loop.h"
#include "tessera/base/str.h"
#include "test.h"

enum { SERVICE_LIFE_S = 3600 };

static struct {
    struct loop *loop;
    int fails;        /* no answer, but this code, */
    unsigned answers; /* after so many more */
    int status;       /* every answer but those to logins has this one; 0: as it should be */
    const char *body; /* and that body */
    unsigned good;    /* but so many more are still as they should be, */
    bool once;        /* and all after it */
    int login_status; /* the same of logins */
    const char *login_reason; /* the message of that answer, or NULL */
    bool no_system;           /* the service user has no role on the system */
    unsigned refused;         /* logins with a 401 for login_status */
    bool forgetful;           /* it knows no service token, however new */
    /* Checks of this token get 403. If it is among `tokens`, it may still check itself. */
    const char *forbidden;
    const char *named; /* the X-Subject-Token of its answers about tokens; NULL: they have none */
    unsigned logins;   /* for the project, that succeeded; only the last one's token is valid */
    unsigned looked_up, changes;
    char secret[64];        /* of the last login */
    int64_t service_life_s; /* 0: SERVICE_LIFE_S */
    int64_t ahead_s;        /* of the host's clock */
    json_t *tokens;         /* text -> {user, roles, expires_at, ...} */
    json_t *services, *endpoints, *roles, *regions, *registered, *limits;
    bool cuts;      /* its lists are not whole */
    bool strict;    /* it lists no endpoints while one has an attribute that it does not know */
    size_t most;    /* items of a list (list_limit); 0: all */
    bool of_system; /* the last login was for the system */
    char last[256]; /* "GET /roles" */
    unsigned connections, connected; /* in all, and now */
    unsigned next_id;
} ks;

struct http_client_session *http_client_session_new(void)
{
    ks.connections++;
    ks.connected++;
    return calloc(1, 1);
}

void http_client_session_free(struct http_client_session *session)
{
    ks.connected -= session != NULL;
    free(session);
}

void http_client_reply_free(struct http_client_reply *reply)
{
    buf_free(&reply->headers);
    buf_free(&reply->body);
}

bool http_client_header(const struct http_client_reply *reply, const char *name, char *out,
                        size_t out_size)
{
    if (strcmp(name, "Date") == 0) {
        time_t now = loop_wall_us(ks.loop) / 1000000 + ks.ahead_s;
        struct tm parts;
        return strftime(out, out_size, "%a, %d %b %Y %H:%M:%S GMT", gmtime_r(&now, &parts)) > 0;
    }
    return reply->headers.size > 0 && strcmp(name, "X-Subject-Token") == 0 &&
           str_copy(out, out_size, reply->headers.data);
}

int http_client_url_parse(const char *url, struct http_client_url *out)
{
    const char *colon = strstr(url, "://");
    if (colon == NULL || colon[3] == '\0') {
        return TSR_EINVAL;
    }
    *out = (struct http_client_url){.has_user = strchr(url, '@') != NULL};
    memcpy(out->scheme, url, (size_t)(colon - url) < 15 ? (size_t)(colon - url) : 15);
    return 0;
}

/* --- answers -------------------------------------------------------------------------------- */

static inline void says(struct http_client_reply *reply, int status, json_t *body)
{
    size_t size = 0;
    char *text = body != NULL ? json_text(body, &size) : NULL;
    json_decref(body);
    reply->status = status;
    if (text != NULL) {
        check_ok(buf_append(&reply->body, text, size));
    }
    free(text);
}

static inline char *time_in(int64_t seconds)
{
    static char text[64];
    time_t at = (time_t)(loop_wall_us(ks.loop) / 1000000 + ks.ahead_s + seconds);
    struct tm tm;
    strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S.000000Z", gmtime_r(&at, &tm));
    return text;
}

static inline const char *header_of(const struct http_client_request *q, const char *name)
{
    for (size_t i = 0; i < q->header_count; i++) {
        size_t size = strlen(name);
        if (strncmp(q->headers[i], name, size) == 0) {
            return q->headers[i] + size + 2;
        }
    }
    return "";
}

static inline void logs_in(const json_t *body, struct http_client_reply *reply)
{
    const json_t *identity = json_obj(json_obj(body, "auth"), "identity");
    const char *password = json_str(json_obj(json_obj(identity, "password"), "user"), "password");
    const char *secret = json_str(json_obj(identity, "application_credential"), "secret");
    char token[32];
    ks.of_system =
        json_bool(json_obj(json_obj(json_obj(body, "auth"), "scope"), "system"), "all", false);
    snprintf(ks.secret, sizeof(ks.secret), "%s", password != NULL ? password : secret);
    if (ks.login_status != 0 || (ks.of_system && ks.no_system)) {
        ks.refused += ks.login_status == 401;
        says(reply, ks.login_status != 0 ? ks.login_status : 401,
             json_pack("{s:{s:s?}}", "error", "message", ks.login_reason));
        return;
    }
    ks.logins += !ks.of_system;
    snprintf(token, sizeof(token), ks.of_system ? "operator" : "service-%u", ks.logins);
    check_ok(buf_append_str(&reply->headers, token));
    says(reply, 201,
         json_pack("{s:{s:{s:s},s:s}}", "token", "user", "id", "svc", "expires_at",
                   time_in(ks.service_life_s != 0 ? ks.service_life_s : SERVICE_LIFE_S)));
}

/* With allow_expired a token is found after its end, too. One with access rules is only shown to
 * services that say that they know these. */
static inline void looks_up(const char *path, const struct http_client_request *q,
                            struct http_client_reply *reply)
{
    json_t *token = json_object_get(ks.tokens, header_of(q, "X-Subject-Token"));
    int64_t end = 0;
    ks.looked_up++;
    if (ks.named != NULL) {
        check_ok(buf_append_str(&reply->headers, ks.named));
    }
    if (json_object_get(json_obj(token, "application_credential"), "access_rules") != NULL &&
        strcmp(header_of(q, "OpenStack-Identity-Access-Rules"), "1") != 0) {
        token = NULL;
    }
    if (token == NULL || time_parse(json_str_or(token, "expires_at", ""), &end) != 0 ||
        (end <= loop_wall_us(ks.loop) + ks.ahead_s * 1000000 &&
         strstr(path, "allow_expired=1") == NULL)) {
        says(reply, 404, NULL);
        return;
    }
    says(reply, 200, json_pack("{s:O}", "token", token));
}

/* Of @list those of which each `key=value` in the query holds. */
static inline json_t *filtered(json_t *list, const char *query)
{
    json_t *out = json_array(), *item;
    size_t i;
    json_array_foreach(list, i, item)
    {
        bool fits = true;
        char copy[512], *save = NULL;
        snprintf(copy, sizeof(copy), "%s", query != NULL ? query + 1 : "");
        for (char *p = strtok_r(copy, "&", &save); p != NULL; p = strtok_r(NULL, "&", &save)) {
            char *value = strchr(p, '=');
            *value++ = '\0';
            fits = fits && strcmp(json_str_or(item, p, ""), value) == 0;
        }
        if (fits && (ks.most == 0 || json_array_size(out) < ks.most)) {
            json_array_append(out, item);
        }
    }
    return out;
}

static inline void takes_away(json_t *list, const char *id, struct http_client_reply *reply)
{
    reply->status = 404;
    for (size_t i = json_array_size(list); i-- > 0;) {
        if (strcmp(json_str_or(json_array_get(list, i), "id", ""), id) == 0) {
            json_array_remove(list, i);
            reply->status = 204;
        }
    }
}

static inline void changes(json_t *list, const char *kind, const char *id, const json_t *body,
                           struct http_client_reply *reply)
{
    json_t *fields = json_deep_copy(json_object_get(body, kind)), *item, *found = NULL;
    char made[16];
    size_t i;
    ks.changes++;
    if (body == NULL) {
        takes_away(list, id, reply);
        return;
    }
    json_array_foreach(list, i, item)
    {
        found = id != NULL && strcmp(json_str_or(item, "id", ""), id) == 0 ? item : found;
    }
    if (id == NULL) {
        snprintf(made, sizeof(made), "id%u", ++ks.next_id);
        if (json_str(fields, "id") == NULL) {
            json_set_str(fields, "id", made);
        }
        json_array_append(list, fields);
        found = fields;
    } else if (found != NULL) {
        json_object_update(found, fields);
    }
    says(reply,
         found == NULL ? 404
         : id == NULL  ? 201
                       : 200,
         found != NULL ? json_pack("{s:O}", kind, found) : NULL);
    json_decref(fields);
}

static inline bool bears(const json_t *endpoints)
{
    json_t *e;
    size_t i;
    json_array_foreach(endpoints, i, e)
    {
        if (json_object_get(e, "tessera_epoch") != NULL) {
            return !ks.strict;
        }
    }
    return true;
}

/* The catalog of a token, which shows all attributes. */
static inline json_t *shown(void)
{
    json_t *image = json_array_get(ks.services, 0);
    return json_pack("{s:[{s:s,s:s,s:[]},{s:s,s:s,s:O}]}", "catalog", "type", "identity", "id", "x",
                     "endpoints", "type", "image", "id", json_str_or(image, "id", ""), "endpoints",
                     ks.endpoints);
}

/* /services, /endpoints?..., /regions/ID */
static inline void catalog(const char *method, const char *path, const json_t *body,
                           struct http_client_reply *reply)
{
    const struct {
        const char *name, *kind;
        json_t *list;
    } lists[] = {{"/services", "service", ks.services},
                 {"/endpoints", "endpoint", ks.endpoints},
                 {"/roles", "role", ks.roles},
                 {"/regions", "region", ks.regions},
                 {"/registered_limits", "registered_limit", ks.registered},
                 {"/limits", "limit", ks.limits}};
    for (size_t i = 0; i < array_len(lists); i++) {
        size_t size = strlen(lists[i].name);
        if (strncmp(path, lists[i].name, size) != 0) {
            continue;
        }
        const char *id = path[size] == '/' ? path + size + 1 : NULL;
        if (strcmp(method, "GET") != 0) {
            changes(lists[i].list, lists[i].kind, id, body, reply);
            return;
        }
        if (lists[i].list == ks.endpoints && !bears(ks.endpoints)) {
            says(reply, 400, NULL);
            return;
        }
        char query[300];
        snprintf(query, sizeof(query), "?id=%s", id != NULL ? id : "");
        json_t *found = filtered(lists[i].list, id != NULL ? query : strchr(path, '?'));
        if (id == NULL) {
            says(reply, 200,
                 json_pack("{s:O,s:b}", lists[i].name + 1, found, "truncated", ks.cuts));
        } else if (json_array_size(found) == 0) {
            says(reply, 404, NULL);
        } else {
            says(reply, 200, json_pack("{s:O}", lists[i].kind, json_array_get(found, 0)));
        }
        json_decref(found);
        return;
    }
    says(reply, 404, NULL);
}

/* What follows /v3, with %20 for a blank read. */
static inline void path_of(const char *url, char out[512])
{
    for (url = strstr(url, "/v3") + 3; *url != '\0'; url++) {
        bool blank = strncmp(url, "%20", 3) == 0;
        *out++ = blank ? ' ' : *url;
        url += blank ? 2 : 0;
    }
    *out = '\0';
}

int http_client_call(const struct http_client_request *q, struct http_client_reply *reply,
                     struct err *err)
{
    const char *method = q->method;
    json_t *body = q->body != NULL ? json_parse(q->body, q->body_size) : NULL;
    char own[32], path[512];
    path_of(q->url, path);
    *reply = (struct http_client_reply){0};
    snprintf(ks.last, sizeof(ks.last), "%s %.200s", method, path);
    snprintf(own, sizeof(own), "service-%u", ks.logins);
    check(q->timeout_ms > 0 && q->connect_timeout_ms == q->timeout_ms);
    check(q->session != NULL && q->ca_file == NULL);
    check_str(q->content_type, q->body != NULL ? "application/json" : NULL);
    if (ks.fails != 0 && (ks.answers == 0 || ks.answers-- == 0)) {
        json_decref(body);
        return err_set(err, ks.fails, "no way there");
    }
    if (strcmp(method, "POST") == 0 && strncmp(path, "/auth/tokens", 12) == 0) {
        logs_in(body, reply);
    } else if (ks.status != 0 && (ks.good == 0 || ks.good-- == 0)) {
        reply->status = ks.status;
        ks.status = ks.once ? 0 : ks.status;
        check_ok(buf_append_str(&reply->body, ks.body != NULL ? ks.body : ""));
    } else if (ks.forbidden != NULL && strcmp(header_of(q, "X-Subject-Token"), ks.forbidden) == 0) {
        bool itself = strcmp(header_of(q, "X-Auth-Token"), ks.forbidden) == 0;
        says(reply, itself && json_object_get(ks.tokens, ks.forbidden) != NULL ? 200 : 403, NULL);
    } else if (ks.forgetful || (strcmp(header_of(q, "X-Auth-Token"), own) != 0 &&
                                strcmp(header_of(q, "X-Auth-Token"), "operator") != 0)) {
        says(reply, 401, NULL);
    } else if (strcmp(path, "/auth/catalog") == 0) {
        says(reply, 200, shown());
    } else if (strncmp(path, "/auth/tokens", 12) == 0) {
        looks_up(path, q, reply);
    } else {
        catalog(method, path, body, reply);
    }
    json_decref(body);
    return 0;
}

/* --- life ----------------------------------------------------------------------------------- */

static inline void ks_open(struct loop *loop)
{
    memset(&ks, 0, sizeof(ks));
    ks.loop = loop;
    ks.tokens = json_object();
    ks.services = json_array();
    ks.endpoints = json_array();
    ks.roles = json_array();
    ks.regions = json_array();
    ks.registered = json_array();
    ks.limits = json_array();
}

static inline void ks_close(void)
{
    json_decref(ks.tokens);
    json_decref(ks.services);
    json_decref(ks.endpoints);
    json_decref(ks.roles);
    json_decref(ks.regions);
    json_decref(ks.registered);
    json_decref(ks.limits);
    check_int(ks.connected, 0);
}

#endif
