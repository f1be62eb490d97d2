/* Cluster API /v1: status, hosts, the admin endpoint, join tokens, forming. Requests and replies
 * are JSON, and every call is one method of the cluster service. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/v1/cluster.h"
#include "api/v1/pair.h"
#include "api/expectation.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/identity/asker.h"
#include "tessera/identity/rules.h"
#include "tessera/image/examine.h"
#include "tessera/base/hosts.h"

static void status(struct api_req *r)
{
    api_cluster_call_seen(r, "status", json_pack("{s:b}", "await_count", true), 200);
}

static void policy(struct api_req *r)
{
    api_json(r, 200, json_pack("{s:o}", "reach", policy_rules_reach(r->o->rules)));
}

static void space(struct api_req *r)
{
    api_cluster_call(r, "space.show", NULL, 200);
}

static void space_preview(struct api_req *r)
{
    const json_t *ids = json_arr(r->body, "images");
    json_auto_t *selection = json_object();
    bool good = ids != NULL && json_object_size(r->body) == 1;
    for (size_t i = 0; i < json_array_size(ids) && good; i++) {
        const char *id = json_string_value(json_array_get(ids, i));
        good = id != NULL && uuid_valid(id) && json_set_bool(selection, id, true) == 0;
    }
    if (!good) {
        api_errorf(r, TSR_EINVAL,
                   "The request body must be an object with a list of IDs as `images`.");
        return;
    }
    api_cluster_call(r, "space.preview", json_pack("{s:O}", "images", selection), 200);
}

static void backlog(struct api_req *r)
{
    api_cluster_call(r, "backlog", NULL, 200);
}

static void hosts(struct api_req *r)
{
    api_cluster_call(r, "host.list", NULL, 200);
}

static bool flag(const struct api_req *r, const char *name)
{
    const char *value = api_param(r, name);
    return value != NULL && strcmp(value, "true") == 0;
}

static void host_remove(struct api_req *r)
{
    api_cluster_call_seen(r, "host.remove",
                          json_pack("{s:s,s:b,s:b}", "host", r->args[0], "force", flag(r, "force"),
                                    "lose_images", flag(r, "lose_images")),
                          204);
}

/* PATCH /v1/hosts/{name} with one of {"role": "image" | "witness"}, {"name": the new one},
 * {"drain": true | false}, {"maintenance": true | false} */
static void host_update(struct api_req *r)
{
    static const char *const flags[] = {"drain", "maintenance"};
    static const char *const methods[] = {"host.drain", "host.maintenance"};
    const char *role = json_str(r->body, "role"), *name = json_str(r->body, "name");
    bool one = json_is_object(r->body) && json_object_size(r->body) == 1;
    for (size_t i = 0; i < array_len(flags) && one; i++) {
        json_t *value = json_object_get(r->body, flags[i]);
        if (json_is_boolean(value)) {
            api_cluster_call(r, methods[i],
                             json_pack("{s:s,s:O}", "host", r->args[0], flags[i], value), 204);
            return;
        }
    }
    if (!one || (role == NULL && name == NULL)) {
        api_errorf(r, TSR_EINVAL,
                   "The request body must be an object with a role, a name, or drain or "
                   "maintenance, which are true or false.");
        return;
    }
    if (name != NULL) {
        api_cluster_call(r, "host.name", json_pack("{s:s,s:s}", "host", r->args[0], "name", name),
                         204);
        return;
    }
    api_cluster_call_seen(r, "host.role", json_pack("{s:s,s:s}", "host", r->args[0], "role", role),
                          204);
}

/* The body may be absent, or an object in which @key, if present, is a text. Any other key is
 * refused, because a request with a misspelt key would apply to any host. False: the request was
 * answered. @args_out is NULL or has only that key. */
static bool optional_text(struct api_req *r, const char *key, json_t **args_out)
{
    const json_t *value = json_object_get(r->body, key);
    *args_out = NULL;
    if (r->body != NULL && !json_is_object(r->body)) {
        api_errorf(r, TSR_EINVAL, "The request body must be an object.");
        return false;
    }
    if (json_object_size(r->body) > (value != NULL)) {
        api_errorf(r, TSR_EINVAL, "The request body may contain only %s.", key);
        return false;
    }
    if (value != NULL && !json_is_null(value) && !json_is_string(value)) {
        api_errorf(r, TSR_EINVAL, "%s must be a string.", key);
        return false;
    }
    if (json_is_string(value)) {
        *args_out = json_pack("{s:s}", key, json_string_value(value));
    }
    return true;
}

static void endpoint_show(struct api_req *r)
{
    api_cluster_call(r, "endpoint.show", NULL, 200);
}

static void endpoint_move(struct api_req *r)
{
    json_t *args;
    const json_t *wait = json_object_get(r->body, "wait");
    const char *method = json_is_true(wait) ? "endpoint.move_waiting" : "endpoint.move";
    if (wait != NULL && !json_is_boolean(wait)) {
        api_errorf(r, TSR_EINVAL, "wait must be true or false.");
        return;
    }
    (void)json_object_del(r->body, "wait");
    if (optional_text(r, "host", &args)) {
        api_cluster_call(r, method, args, 200);
    }
}

static void cache_token_create(struct api_req *r)
{
    enum { USES_MAX = 100000 };
    json_int_t uses = json_object_size(r->body) == 1 ? 1 : json_int(r->body, "uses", 0);
    if (json_object_size(r->body) > 2 || uses < 1 || uses > USES_MAX) {
        api_errorf(r, TSR_EINVAL,
                   "Beside role, the request body may contain only uses, a number from 1 to %d.",
                   USES_MAX);
        return;
    }
    api_cluster_call(r, "cache.token", json_pack("{s:I}", "uses", uses), 201);
}

static void token_create(struct api_req *r)
{
    json_t *args;
    if (strcmp(json_str_or(r->body, "role", ""), "cache") == 0) {
        cache_token_create(r);
    } else if (optional_text(r, "role", &args)) {
        api_cluster_call(r, "token.create", args, 201);
    }
}

static void leader_transfer(struct api_req *r)
{
    json_t *args;
    if (optional_text(r, "host", &args)) {
        api_cluster_call(r, "leader.transfer", args, 204);
    }
}

/* --- forming -------------------------------------------------------------------------------- */

static void form_done(void *arg, int status_code, json_t *result, const struct err *err)
{
    struct api_req *r = arg;
    if (api_release(r)) {
        return;
    }
    if (status_code != 0) {
        api_error(r, status_code, err);
        return;
    }
    api_json(r, 200, json_incref(result));
}

void api_form(struct api_req *r, const char *verb, json_t *args)
{
    api_hold(r);
    r->o->form(r->o->arg, verb, args, r->o->loop, form_done, r);
    json_decref(args);
}

/* Tells which cluster this host belongs to, and how to join another one. */
static void refuse_formed(struct api_req *r)
{
    static const char way[] = "To form or join another cluster, run `tessera host reset` first";
    struct meta_view *view = NULL;
    json_auto_t *cluster = NULL, *hosts = NULL;
    json_t *h;
    size_t i, count = 0;
    if (r->o->meta != NULL && meta_view_open(r->o->meta, &view) == 0) {
        (void)meta_cluster_get(view, &cluster);
        (void)meta_host_list(view, &hosts);
        meta_view_close(view);
    }
    json_array_foreach(hosts, i, h)
    {
        count += !hosts_left(h);
    }
    if (cluster == NULL) {
        api_errorf(r, TSR_EEXIST,
                   "This host is part of a cluster already, and waits for the others to reach it. "
                   "If that lasts, check its advertise_address, correct it and restart tesserad. "
                   "%s.",
                   way);
    } else {
        api_errorf(
            r, TSR_EEXIST,
            "This host is part of a cluster already: %.40s, with %zu host%s. %s. That keeps this "
            "host's image data.",
            json_str_or(cluster, "name", "?"), count, count == 1 ? "" : "s", way);
    }
}

static void form(struct api_req *r, const char *verb)
{
    if (r->body != NULL && !json_is_object(r->body)) {
        api_errorf(r, TSR_EINVAL, "The request body must be an object.");
        return;
    }
    if (r->o->meta != NULL || r->o->form == NULL) {
        refuse_formed(r);
        return;
    }
    api_form(r, verb, r->body != NULL ? json_incref(r->body) : json_object());
}

static void cluster_init(struct api_req *r)
{
    form(r, "init");
}

static void cluster_join(struct api_req *r)
{
    form(r, "join");
}

/* A request of a joining host, over the network. Its one-time secret admits it. */
static void join(struct api_req *r)
{
    if (!json_is_object(r->body)) {
        api_errorf(r, TSR_EINVAL, "The request body must be an object.");
        return;
    }
    if (json_object_get(r->body, "cache_secret") != NULL) {
        api_cluster_call(r, "cache.admit", json_deep_copy(r->body), 200);
        return;
    }
    api_hold(r);
    r->o->admit(r->o->arg, r->body, r->o->loop, form_done, r);
}

/* --- replicas of an image ------------------------------------------------------------------- */

/* PUT /v1/images/{id}/replicas {"replicas": N | null}; null: as many as the other images. */
static void replicas_put(struct api_req *r)
{
    json_t *number = json_object_get(r->body, "replicas");
    json_auto_t *image = NULL;
    if (!json_is_object(r->body) || json_object_size(r->body) != 1 ||
        !(json_is_integer(number) || json_is_null(number))) {
        api_errorf(r, TSR_EINVAL,
                   "The request body must be an object with replicas: a number, or null.");
        return;
    }
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = image_find(view, &r->caller, r->args[0], ACT_SHOW, &image, NULL);
    meta_view_close(view);
    if (rv != 0) {
        api_errorf(r, rv, "No image found with ID %s", r->args[0]);
        return;
    }
    if (!api_expectation_holds(r)) {
        return;
    }
    api_cluster_call(r, "image.replicas",
                     json_pack("{s:s,s:O}", "id", r->args[0], "replicas", number), 204);
}

/* --- the inspector over stored data --------------------------------------------------------- */

static void inspect_dead(struct api_req *r)
{
    struct image_examination *e = r->state;
    r->state = NULL;
    r->on_dead = NULL;
    image_examine_stop(e);
}

static void inspect_done(void *arg, int status_code, json_t *result, const struct err *err)
{
    struct api_req *r = arg;
    r->state = NULL;
    r->on_dead = NULL;
    if (status_code != 0) {
        api_error(r, status_code, err);
        return;
    }
    api_json(r, 200, json_incref(result));
}

static void inspect(struct api_req *r)
{
    struct image_examination *e = NULL;
    struct meta_view *view = api_view(r);
    json_auto_t *image = NULL;
    if (view == NULL) {
        return;
    }
    int rv = image_find(view, &r->caller, r->args[0], ACT_SHOW, &image, NULL);
    meta_view_close(view);
    if (rv != 0) {
        api_errorf(r, rv, "No image found with ID %s", r->args[0]);
        return;
    }
    if (!json_is_integer(json_object_get(image, "size"))) {
        api_errorf(r, TSR_ECONFLICT, "The image has no data yet.");
        return;
    }
    rv = image_examine(r->o->image, image, inspect_done, r, &e);
    if (rv != 0) {
        api_error(r, rv, NULL);
        return;
    }
    r->state = e;
    r->on_dead = inspect_dead;
}

const struct api_route api_cluster_routes[] = {
    {HTTP_METHOD_GET, "/v1/status", status, API_ADMIN | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/space", space, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/space/preview", space_preview, API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_GET, "/v1/policy", policy, API_ADMIN | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/backlog", backlog, API_ADMIN | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/hosts", hosts, API_ADMIN | API_NO_BODY},
    {HTTP_METHOD_PATCH, "/v1/hosts/{}", host_update, API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_DELETE, "/v1/hosts/{}", host_remove, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/hosts/{}/drain", api_drain_show, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/hosts/{}/ok-to-stop", api_stop_check,
     API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/ok-to-stop", api_stop_check_many, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/rebalance", api_rebalance_show, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/rebalance", api_rebalance_start, API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_DELETE, "/v1/rebalance", api_rebalance_cancel, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/replicas", api_replicas, API_ADMIN | API_READ | API_NO_BODY | API_LONG},
    {HTTP_METHOD_GET, "/v1/settings", api_settings, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/settings/adopt", api_settings_adopt,
     API_LOCAL | API_READ | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/settings/confirm", api_settings_confirm,
     API_LOCAL | API_READ | API_NO_BODY},
    {HTTP_METHOD_PUT, "/v1/settings/{}", api_setting_put, API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_GET, "/v1/admin-endpoint", endpoint_show, API_READ | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/admin-endpoint", endpoint_move,
     API_ADMIN | API_READ | API_JSON_OPTIONAL},
    {HTTP_METHOD_GET, "/v1/events", api_events, API_READ | API_NO_BODY | API_LONG},
    {HTTP_METHOD_POST, "/v1/join-tokens", token_create, API_ADMIN | API_JSON_OPTIONAL},
    {HTTP_METHOD_POST, "/v1/takeover", api_pair_takeover, API_ADMIN | API_JSON | API_LONG},
    {HTTP_METHOD_POST, "/v1/fence/status", api_pair_fence_status,
     API_ADMIN | API_NO_BODY | API_LONG},
    {HTTP_METHOD_POST, "/v1/leader/transfer", leader_transfer,
     API_ADMIN | API_READ | API_JSON_OPTIONAL},
    {HTTP_METHOD_GET, "/v1/images/{}/replicas", api_image_replicas,
     API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_PUT, "/v1/images/{}/replicas", replicas_put, API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_GET, "/v1/images/{}/inspect", inspect, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/init", cluster_init, API_LOCAL | API_UNFORMED | API_JSON_OPTIONAL},
    {HTTP_METHOD_POST, "/v1/join-cluster", cluster_join, API_LOCAL | API_UNFORMED | API_JSON},
    {HTTP_METHOD_POST, "/v1/join", join, API_OPEN | API_JSON},
    {0},
};
