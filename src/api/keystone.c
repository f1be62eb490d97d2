/* For an external Keystone: the step that finds out who asks, and the cluster API's calls about
 * Keystone's catalog. */
#include "api/url_fit.h"
#include "tessera/identity/keystone.h"

#include <stdlib.h>
#include <string.h>

#include "api/face.h"
#include "api/request.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/identity/keystone_registration.h"
#include "tessera/sys/http_client.h"
#include "tessera/meta/directory.h"

/* --- who asks ------------------------------------------------------------------------------- */

static void validated(struct api_req *r, int status)
{
    if (status == 0) {
        r->caller = r->check.caller;
        api_caller_policy(r->o, &r->caller);
        r->check_next(r);
    } else if (status == TSR_EUNAUTHORIZED) {
        api_error(r, status, NULL);
    } else {
        api_errorf(r, TSR_EUNAVAILABLE, "The identity service does not answer at present.");
    }
}

/* Frees the texts that the check borrowed, and keeps those that the caller borrows from now on. */
static void check_over(struct api_req *r)
{
    free(r->check_texts);
    r->check_texts = r->check.other_roles;
}

static void check_cb(struct keystone_check *check, int status)
{
    struct api_req *r = check->arg;
    check_over(r);
    if (!api_release(r)) {
        validated(r, status);
    }
}

/* Copies the texts that the check needs into one piece of memory. */
static bool take_texts(struct api_req *r, const char *token, const char *service)
{
    const char *path = http_path(r->http);
    size_t token_size = strlen(token) + 1, path_size = strlen(path) + 1;
    size_t service_size = service != NULL ? strlen(service) + 1 : 0;
    char *p = r->check_texts = malloc(token_size + path_size + service_size);
    if (p == NULL) {
        return false;
    }
    r->check.token = memcpy(p, token, token_size);
    r->check.path = memcpy(p + token_size, path, path_size);
    r->check.service_token =
        service != NULL ? memcpy(p + token_size + path_size, service, service_size) : NULL;
    return true;
}

void api_keystone_step(struct api_req *r, api_fn next)
{
    const char *token = api_request_token(r);
    if (token == NULL) {
        api_error(r, TSR_EUNAUTHORIZED, NULL);
        return;
    }
    r->check_next = next;
    r->check = (struct keystone_check){.loop = r->o->loop,
                                       .method = http_method_text(r->http),
                                       .asks_service = api_asks_service(r),
                                       .cb = check_cb,
                                       .arg = r};
    if (!take_texts(r, token, http_header(r->http, "X-Service-Token"))) {
        api_error(r, TSR_ENOMEM, NULL);
        return;
    }
    api_hold(r);
    int status = keystone_check(r->o->keystone, &r->check);
    if (status == TSR_EAGAIN) {
        return;
    }
    check_over(r);
    if (!api_release(r)) {
        validated(r, status);
    }
}

/* --- POST /v1/keystone/register ------------------------------------------------------------- */

struct registration {
    struct keystone_job job;
    struct meta_submit submit;
    struct api_req *r;
    int64_t began_us;
    json_t *own_urls; /* all that name this cluster */
    char region[256], token[TOKEN_TEXT_MAX + 1];
    char urls[KEYSTONE_INTERFACES][1024];
};

static void registration_free(struct registration *g)
{
    explicit_bzero(g->token, sizeof(g->token));
    json_decref(g->own_urls);
    json_decref(g->job.others);
    json_decref(g->job.result);
    free(g);
}

/* The catalog has changed by now, and the way back must also work without a quorum. So a failure is
 * only a warning. */
static void stored(struct meta_submit *submit, int status, json_t *result, const struct err *err)
{
    struct registration *g = submit->arg;
    (void)result;
    if (status != 0 && !(g->job.undo && status == TSR_ENOENT)) {
        if (json_arr(g->job.result, "warnings") == NULL) {
            (void)json_object_set_new(g->job.result, "warnings", json_array());
        }
        (void)json_array_append_new(
            json_arr(g->job.result, "warnings"),
            json_sprintf(
                "The catalog is changed, but the cluster could not store that (%s). Repeat "
                "this command later, or the status may misjudge the catalog.",
                err->msg[0] != '\0' ? err->msg : err_text(status)));
    }
    if (!api_release(g->r)) {
        api_json(g->r, 200, json_incref(g->job.result));
    }
    registration_free(g);
}

static json_t *store_command(const struct registration *g)
{
    const char *kind = dir_kind_name(DIR_REGISTRATION);
    if (g->job.undo) {
        return json_pack("{s:s,s:s,s:s}", "op", "dir.delete", "kind", kind, "id", g->region);
    }
    return json_pack("{s:s,s:s,s:s,s:{s:I,s:{s:s,s:s,s:s},s:O}}", "op", "dir.put", "kind", kind,
                     "id", g->region, "value", "at", (json_int_t)g->began_us, "urls", "public",
                     g->urls[0], "internal", g->urls[1], "admin", g->urls[2], "others",
                     g->job.others);
}

static void registered(struct keystone_job *job, int status)
{
    struct registration *g = job->arg;
    if (status == 0) { /* also if the client has left */
        g->submit = (struct meta_submit){
            .loop = job->loop, .command = store_command(g), .cb = stored, .arg = g};
        meta_submit(g->r->o->meta, &g->submit);
        return;
    }
    /* Steps that succeeded before the failure stay done, and repeating the call continues from
     * there. */
    if (!api_release(g->r)) {
        api_errorf(g->r, status == TSR_EUNAUTHORIZED ? TSR_EFORBIDDEN : status, "%s", job->err.msg);
    }
    registration_free(g);
}

/* The @holder of the admin endpoint if it is up, else this host, else any image host that is up.
 * Without a quorum nobody records a crash, so then only this host is known to run. 0: none is. */
static uint64_t choose_host(const struct api_req *r, uint64_t holder)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(r->o->image->load, hosts);
    uint64_t self = r->o->self, chosen = count == 0 ? self : 0;
    for (size_t i = 0; i < count; i++) {
        uint64_t id = hosts[i].id;
        bool runs = id == self || (hosts[i].up && !r->stale);
        if (!runs || !hosts[i].image_role) {
            continue;
        }
        if (id == holder) {
            return id;
        }
        chosen = chosen == 0 || id == self ? id : chosen;
    }
    return chosen;
}

/* The default URL: the virtual IP, else that of choose_host, else ""; and the epoch. */
static int read_urls(struct registration *g, struct meta_view *view)
{
    json_auto_t *endpoint = NULL, *host = NULL;
    uint64_t id = g->r->o->self;
    int rv = meta_endpoint_get(view, &endpoint);
    if (rv == 0) {
        id = (uint64_t)json_int(endpoint, "host", (int64_t)id);
        g->job.epoch = (uint64_t)json_int(endpoint, "epoch", 0);
    }
    if (rv == 0 || rv == TSR_ENOENT) {
        id = choose_host(g->r, id);
        rv = id != 0 ? meta_host_get(view, id, &host) : 0;
    }
    url_fit_auto_t fit = {0};
    if (rv != 0 || (rv = url_fit_open(g->r, view, &fit)) != 0) {
        return rv;
    }
    const char *url = json_str_or(host, "api_url", "");
    const char *virtual = g->r->o->virtual_url;
    for (size_t i = 0; i < KEYSTONE_INTERFACES; i++) {
        (void)str_copy(g->urls[i], sizeof(g->urls[i]),
                       virtual != NULL && virtual[0] != '\0' ? virtual : url);
        url_fit_endpoint(&fit, g->urls[i], sizeof(g->urls[i]));
    }
    return 0;
}

static bool take_url(struct api_req *r, const char *key, const char *setting, char *out,
                     size_t size)
{
    struct http_client_url url;
    const char *given = json_str(r->body, key);
    if (given == NULL && setting != NULL && setting[0] != '\0') {
        given = setting;
    }
    if (given == NULL) {
        return true;
    }
    return str_copy(out, size, given) && http_client_url_parse(out, &url) == 0 && !url.has_user &&
           (strcmp(url.scheme, "https") == 0 || strcmp(url.scheme, "http") == 0);
}

/* Removes a trailing slash or a version, because clients add both by themselves. */
static void trim_url(char *url)
{
    api_trim_slashes(url);
    size_t size = strlen(url);
    if (size > 3 && strcmp(url + size - 3, "/v2") == 0) {
        url[size - 3] = '\0';
    }
}

/* Those of its hosts, those that it would register by default, and those that it has registered. */
static int read_own_urls(struct registration *g, struct meta_view *view)
{
    const struct api_options *o = g->r->o;
    const char *const defaults[] = {g->urls[0], o->public_endpoint, o->internal_endpoint};
    json_auto_t *list = NULL;
    int rv = keystone_registration_host_urls(view, o->virtual_url, &g->own_urls);
    if (rv != 0 || (rv = keystone_registration_list(view, &list)) != 0) {
        return rv;
    }
    for (size_t i = 0; i < array_len(defaults); i++) {
        if (defaults[i] != NULL && defaults[i][0] != '\0') {
            (void)json_array_append_new(g->own_urls, json_string(defaults[i]));
        }
    }
    for (size_t i = 0; i < json_array_size(list); i++) {
        keystone_registration_add_urls(json_array_get(list, i), g->own_urls);
    }
    return 0;
}

static void start(struct registration *g)
{
    struct api_req *r = g->r;
    for (size_t i = 0; i < KEYSTONE_INTERFACES && !g->job.undo; i++) {
        if (g->urls[i][0] == '\0') {
            registration_free(g);
            api_errorf(r, TSR_EUNAVAILABLE,
                       "No image host is known to be up. Run this command on one that is.");
            return;
        }
    }
    g->job.loop = r->o->loop;
    g->job.region = g->region;
    g->job.token = g->token[0] != '\0' ? g->token : NULL;
    for (size_t i = 0; i < KEYSTONE_INTERFACES; i++) {
        trim_url(g->urls[i]);
        g->job.urls[i] = g->urls[i];
    }
    g->job.hosts = g->own_urls;
    g->job.others = json_array();
    g->began_us = loop_wall_us(r->o->loop);
    g->job.cb = registered;
    g->job.arg = g;
    api_hold(r);
    keystone_register(r->o->keystone, &g->job);
}

/* Such a record can be undone even if Keystone has lost its region. */
static int read_was_registered(struct registration *g, struct meta_view *view)
{
    json_auto_t *record = NULL;
    const char *region = json_str_or(g->r->body, "region", g->r->o->region);
    int rv = meta_dir_get(view, DIR_REGISTRATION, region, &record);
    g->job.was_registered = rv == 0;
    return rv == TSR_ENOENT ? 0 : rv;
}

/* {region?, public_url?, internal_url?, admin_url?}. Acts in Keystone as the caller, or as the
 * service user over the local socket, where there is no caller. */
static void change_catalog(struct api_req *r, bool undo)
{
    if (r->o->keystone == NULL) {
        r->certain = true;
        api_errorf(r, TSR_ECONFLICT, "Identity is embedded: there is no Keystone to register in.");
        return;
    }
    if (r->body != NULL && !json_is_object(r->body)) {
        api_errorf(r, TSR_EINVAL, "The request body must be an object.");
        return;
    }
    struct registration *g = calloc(1, sizeof(*g));
    struct meta_view *view = g != NULL ? api_view(r) : NULL;
    if (view == NULL) {
        free(g);
        return;
    }
    g->r = r;
    g->job.undo = undo;
    bool drill = false; /* it must not send the clients of the real cluster to itself */
    int rv = meta_is_drill(view, &drill);
    if (rv == 0) {
        rv = read_urls(g, view);
    }
    if (rv == 0 && undo) {
        rv = read_own_urls(g, view);
    }
    if (rv == 0 && undo) {
        rv = read_was_registered(g, view);
    }
    meta_view_close(view);
    if (drill) {
        registration_free(g);
        r->certain = true;
        api_errorf(r, TSR_ECONFLICT, "This cluster is a drill, which changes nothing in Keystone.");
        return;
    }
    const char *token = api_request_token(r), *region = json_str(r->body, "region");
    if (rv != 0 ||
        !str_copy(g->region, sizeof(g->region), region != NULL ? region : r->o->region) ||
        g->region[0] == '\0' ||
        !take_url(r, "public_url", r->o->public_endpoint, g->urls[0], sizeof(g->urls[0])) ||
        !take_url(r, "internal_url", r->o->internal_endpoint, g->urls[1], sizeof(g->urls[1])) ||
        !take_url(r, "admin_url", NULL, g->urls[2], sizeof(g->urls[2]))) {
        registration_free(g);
        api_errorf(r, rv != 0 ? rv : TSR_EINVAL, "A URL or the region is not valid.");
        return;
    }
    (void)str_copy(g->token, sizeof(g->token), token != NULL ? token : "");
    start(g);
}

static void register_service(struct api_req *r)
{
    change_catalog(r, false);
}

static void unregister_service(struct api_req *r)
{
    change_catalog(r, true);
}

/* --- GET /v1/keystone/registrations --------------------------------------------------------- */

static json_t *time_json(int64_t us)
{
    char text[TIME_TEXT];
    time_format_seconds(us, text);
    return us != 0 ? json_string(text) : json_null();
}

static void list_registrations(struct api_req *r)
{
    struct meta_view *view = api_view(r);
    json_auto_t *list = NULL;
    if (view == NULL) {
        return;
    }
    int rv = keystone_registration_list(view, &list);
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, NULL);
        return;
    }
    json_t *shown = json_array(), *entry;
    int64_t newest = 0;
    size_t i;
    json_array_foreach(list, i, entry)
    {
        int64_t at = json_int(entry, "at", 0);
        newest = at > newest ? at : newest;
        (void)json_array_append_new(
            shown, json_pack("{s:s,s:o,s:O*}", "region", json_str(entry, "id"), "registered_at",
                             time_json(at), "urls", json_obj(entry, "urls")));
    }
    api_json(r, 200,
             json_pack("{s:o,s:o}", "registered_at", time_json(newest), "registrations", shown));
}

const struct api_route api_keystone_routes[] = {
    {HTTP_METHOD_GET, "/v1/keystone/registrations", list_registrations,
     API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/keystone/register", register_service,
     API_ADMIN | API_READ | API_JSON_OPTIONAL},
    {HTTP_METHOD_POST, "/v1/keystone/unregister", unregister_service,
     API_ADMIN | API_READ | API_JSON_OPTIONAL},
    {0},
};
