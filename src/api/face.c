/* The steps of a request: find the route, check the token, read the body, wait for the read
 * barrier, call the handler.
 *
 * api_handle finds the route, checks the token on a new view, collects JSON if the route needs it,
 * waits for the read barrier if the route reads, and calls the handler, which replies once. This
 * host judges the token by what it has applied. So it only refuses one of our own tokens, or a
 * role, after a read barrier. It also checks the token again after the request's barrier, because
 * the token may have been revoked meanwhile. stale.c says what a token allows on a host without a
 * majority.
 *
 * A failure is replied at the step that finds it, and later steps do not run. When the client
 * disconnects, the handler's on_dead runs, and the memory is freed when the last service call has
 * returned (refs). */
#include "api/face.h"
#include "api/expectation.h"
#include "api/request.h"
#include "api/json_body.h"
#include "api/stale.h"
#include "api/ui/ticket.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/metric.h"
#include "tessera/model/reason.h"
#include "tessera/base/str.h"

int api_new(const struct api_options *options, struct api **out)
{
    struct api *a = calloc(1, sizeof(*a));
    if (a == NULL) {
        return TSR_ENOMEM;
    }
    a->o = *options;
    api_turns_init(&a->turns, options->loop);
    access_init(&a->grants, options->loop);
    *out = a;
    return 0;
}

void api_reconfigure(struct api *api, const struct api_options *options)
{
    struct api_options *o = &api->o;
    o->config = options->config;
    o->public_endpoint = options->public_endpoint;
    o->internal_endpoint = options->internal_endpoint;
    o->virtual_url = options->virtual_url;
    o->region = options->region;
    o->cors_origins = options->cors_origins;
    o->ui = options->ui;
    o->redirect = options->redirect;
    o->own_authority = options->own_authority;
    o->trusted_proxies = options->trusted_proxies;
    o->rules = options->rules;
    o->properties = options->properties;
    o->public_in_domain = options->public_in_domain;
    o->json_body_max = options->json_body_max;
    o->limit_default = options->limit_default;
    o->limit_max = options->limit_max;
    o->stale = options->stale;
    o->cache_serve_rate = options->cache_serve_rate;
    o->cache_grant_ms = options->cache_grant_ms;
    o->read_local = options->read_local;
}

bool api_busy(const struct api *api)
{
    return api->live > 0;
}

void api_free(struct api *api)
{
    if (api != NULL) {
        access_close(&api->grants);
    }
    free(api);
}

/* --- the steps ------------------------------------------------------------------------------ */

static void long_turn(struct api_turn *turn)
{
    struct api_req *r = container_of(turn, struct api_req, turn);
    if (!api_release(r)) {
        api_run_handler(r);
    }
}

static void step_handler(struct api_req *r)
{
    api_note_caller(r, &r->caller);
    if (!api_expectation_read(r)) {
        return;
    }
    api_caller_rules(r);
    if (!api_stale_rights(r)) {
        return;
    }
    /* The identity API ignores a body that it does not expect, as Keystone does. */
    bool whole =
        (r->route->flags & (API_JSON | API_JSON_OPTIONAL | API_NO_BODY | API_IDENTITY)) != 0;
    if (!api_key_set(r) || (whole && api_replay_at_once(r))) {
        return; /* otherwise the handler reads the body, which is part of the request */
    }
    if ((r->route->flags & API_LONG) != 0) {
        api_hold(r);
        r->turn.run = long_turn;
        api_turn_wait(r, &r->turn);
        return;
    }
    api_run_handler(r);
}

static void barrier_cb(struct meta_barrier *barrier, int status)
{
    struct api_req *r = barrier->arg;
    if (api_release(r)) {
        return;
    }
    if (status == 0) {
        r->confirmed = true;
        if (api_token_again(r)) {
            step_handler(r);
        }
        return;
    }
    if (!api_stale_goes_on(r)) {
        return;
    }
    if ((r->route->flags & API_READ) != 0) {
        r->stale = true;
        metric_add(METRIC_stale_reads_total, 1);
    }
    if (api_stale_token_again(r)) {
        step_handler(r);
    }
}

/* Whether the request waits until a majority has answered this host. Reads do, because they must
 * see every earlier change. */
static bool needs_barrier(const struct api_req *r)
{
    return ((r->route->flags & API_READ) != 0 && !r->o->read_local) || api_stale_needs_barrier(r);
}

static void step_barrier(struct api_req *r)
{
    if (!needs_barrier(r)) {
        step_handler(r);
        return;
    }
    r->barrier =
        (struct meta_barrier){.loop = r->o->loop, .timeout_ms = 1000, .cb = barrier_cb, .arg = r};
    api_hold(r);
    meta_barrier(r->o->meta, &r->barrier);
}

static void body_cb(struct http_req *http, int status, const char *data, size_t size)
{
    struct api_req *r = http_data(http);
    if (!json_body_arrived(r, status)) {
        return;
    }
    if (size == 0) {
        if ((r->route->flags & API_JSON_OPTIONAL) != 0) {
            step_barrier(r);
            return;
        }
        api_errorf(r, TSR_EINVAL, "A body is expected with this request.");
        return;
    }
    r->body = json_parse(data, size);
    if (r->body == NULL) {
        struct err err = {0};
        json_explain(data, size, &err);
        api_errorf(r, TSR_EINVAL, "Malformed JSON in request body: %s", err.msg);
        return;
    }
    step_barrier(r);
}

static void step_body(struct api_req *r)
{
    if ((r->route->flags & (API_JSON | API_JSON_OPTIONAL)) != 0) {
        json_body_collect(r, body_cb);
        return;
    }
    if ((r->route->flags & API_NO_BODY) != 0 && http_has_body(r->http)) {
        api_errorf(r, TSR_EINVAL, "A body is not expected with this request.");
        return;
    }
    step_barrier(r);
}

static void token_validate(struct api_req *r);

static void token_barrier_cb(struct meta_barrier *barrier, int status)
{
    struct api_req *r = barrier->arg;
    if (api_release(r)) {
        return;
    }
    if (status != 0 && api_stale_token(r)) {
        step_body(r);
        return;
    }
    token_validate(r); /* without a majority, this host's own knowledge decides */
}

/* One of our tokens was refused, but another host may have just made its user or role. */
static bool token_doubtful(const struct api_req *r, int status)
{
    const char *token = api_request_token(r);
    return !r->token_again && (status == 0 || status == TSR_EUNAUTHORIZED) &&
           str_starts(token, "tsr1.");
}

static void token_validate(struct api_req *r)
{
    int rv = api_token_check(r);
    if (rv == 0 && !api_lacks_role(r)) {
        step_body(r);
        return;
    }
    if (!token_doubtful(r, rv)) {
        api_token_refuse(r, rv);
        return;
    }
    r->token_again = true;
    r->barrier = (struct meta_barrier){
        .loop = r->o->loop, .timeout_ms = 1000, .cb = token_barrier_cb, .arg = r};
    api_hold(r);
    meta_barrier(r->o->meta, &r->barrier);
}

static void step_role(struct api_req *r)
{
    if (api_lacks_role(r)) {
        api_token_refuse(r, 0);
        return;
    }
    step_body(r);
}

static void step_token(struct api_req *r)
{
    unsigned flags = r->route->flags;
    if ((flags & API_OPEN) != 0) {
        step_body(r);
        return;
    }
    const char *token = api_request_token(r);
    if (token == NULL && r->local) {
        r->caller.local_admin = true;
        r->caller.reads_back = http_header(r->http, "X-Tessera-Ceph") != NULL;
        r->caller.scope = SCOPE_SYSTEM;
        r->caller.roles = ROLE_ADMIN | ROLE_MEMBER | ROLE_READER;
        step_body(r);
        return;
    }
    if (token == NULL) {
        api_errorf(r, TSR_EUNAUTHORIZED, "The request has no token.");
        return;
    }
    if (r->o->keystone != NULL) {
        api_keystone_step(r, step_role);
        return;
    }
    token_validate(r);
}

/* Whether the client is root or a member of the socket file's group. The file mode lets nobody else
 * connect. */
static bool is_local(struct http_req *http)
{
    unsigned uid = 0, gid = 0;
    return conn_peer_cred(http_conn(http), &uid, &gid) == 0;
}

/* The name of a header that must be unique but came twice, or NULL (RFC 9110 section 5.3). We do
 * not guess which one is valid, because a proxy in front may have checked the other one. */
static const char *repeated(const struct http_req *http)
{
    static const char *const single[] = {
        "X-Auth-Token",           "X-Subject-Token",    "X-Service-Token",  "Content-Type",
        "X-OpenStack-Image-Size", "X-Image-Meta-Store", "Idempotency-Key",  "Range",
        "Content-Range",          "X-Tessera-Piece",    "X-Tessera-SHA256", "X-Tessera-Data",
        "X-Tessera-Expect",
    };
    const char *name, *value;
    unsigned seen = 0;
    for (size_t n = 0; http_header_at(http, n, &name, &value); n++) {
        for (size_t i = 0; i < array_len(single); i++) {
            if (str_ieq(name, single[i])) {
                if ((seen & 1U << i) != 0) {
                    return single[i];
                }
                seen |= 1U << i;
            }
        }
    }
    return NULL;
}

/* If a reply cuts their body short, browsers believe that the host died. */
static void hear_out(const struct api_req *r)
{
    enum { SHORT_MAX = 64 * 1024 * 1024 };
    int64_t length = http_content_length(r->http);
    if ((r->route->flags & API_HEAR_OUT) != 0 && length >= 0 && length <= SHORT_MAX) {
        http_body_hear_out(r->http);
    }
}

static void refuse_unformed(struct api_req *r)
{
    const struct api_options *o = r->o;
    struct err err;
    if (o->unformed == NULL || o->unformed[0] == '\0') {
        (void)reason_set(&err, TSR_EUNAVAILABLE, REASON_NO_CLUSTER,
                         "This host is not part of a cluster yet.");
    } else {
        (void)reason_set(&err, TSR_EUNAVAILABLE,
                         o->unformed_reason != NULL ? *o->unformed_reason : REASON_NONE, "%s",
                         o->unformed);
    }
    api_error(r, TSR_EUNAVAILABLE, &err);
}

void api_handle(void *arg, struct http_req *http)
{
    struct api *api = arg;
    struct api_req *r = calloc(1, sizeof(*r));
    if (r == NULL) {
        http_reply(http, 503, "application/json", "{\"error\": {}}", 13);
        return;
    }
    r->http = http;
    r->api = api;
    api->live++;
    r->o = &api->o;
    r->started_ns = loop_now_ns(api->o.loop);
    r->refs = 1;
    http_set_data(http, r);
    http_on_abort(http, api_aborted);
    r->local = is_local(http);
    api_prefix_skip(r);
    if (api_cors(r)) {
        return;
    }
    if (!http_segments_parse(http_path(http), &r->segments)) {
        api_errorf(r, TSR_ENOENT, "The resource could not be found.");
        return;
    }
    if (http_params_parse(http_query(http), &r->params) != 0) {
        api_errorf(r, TSR_EINVAL, "The query string is not valid.");
        return;
    }
    const char *twice = repeated(http);
    if (twice != NULL) {
        api_errorf(r, TSR_EINVAL, "The header %s was sent more than once.", twice);
        return;
    }
    struct api_match m;
    api_route_find(r, &m);
    r->route = m.route;
    if (m.route == NULL && m.allow[0] != '\0') {
        http_set_header(http, "Allow", m.allow);
        api_errorf(r, TSR_EMETHOD, "The method is not allowed for this resource.");
        return;
    }
    if (m.route == NULL) {
        api_route_unknown(r);
        return;
    }
    hear_out(r);
    if ((m.route->flags & API_LOCAL) != 0 && !r->local) {
        r->certain = true;
        api_errorf(r, TSR_ENOENT, "The resource could not be found.");
        return;
    }
    if (r->o->meta == NULL && (m.route->flags & API_UNFORMED) == 0) {
        refuse_unformed(r);
        return;
    }
    if (api_stale_may_begin(r) && ((m.route->flags & API_TICKET) == 0 || api_ticket_open(r))) {
        step_token(r);
    }
}
