/* Cluster API /v1 about where replicas should be: drain, maintenance, rebalance, and
 * what depends on a host. */
#include <string.h>

#include "api/cluster_v1.h"
#include "tessera/base/assert.h"
#include "tessera/image/seen.h"

static json_t *host_args(const struct api_req *r)
{
    return json_pack("{s:s}", "host", r->args[0]);
}

/* Takes the ids of images that the caller does not see out of @ids, which may be NULL. */
static int hide_ids(struct meta_view *view, const struct caller *caller, json_t *ids)
{
    for (size_t i = json_array_size(ids); i-- > 0;) {
        const char *id = json_string_value(json_array_get(ids, i));
        int seen = image_seen(view, caller, id != NULL ? id : "");
        if (seen < 0) {
            return seen;
        }
        if (seen == 0) {
            (void)json_array_remove(ids, i);
        }
    }
    return 0;
}

/* The numbers count all images, but the lists name only those that the caller sees. */
static void reply_seen(struct api_req *r, const json_t *result)
{
    static const char *const lists[] = {"unavailable_images", "incomplete_images",
                                        "unconfirmed_images"};
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    json_t *out = json_deep_copy(result);
    int rv = out != NULL ? 0 : TSR_ENOMEM;
    for (size_t i = 0; rv == 0 && i < array_len(lists); i++) {
        rv = hide_ids(view, &r->caller, json_object_get(out, lists[i]));
    }
    const char *first = json_str(out, "unavailable_image");
    if (rv == 0 && first != NULL && image_seen(view, &r->caller, first) != 1) {
        json_set_str(out, "unavailable_image",
                     json_string_value(json_array_get(json_arr(out, lists[0]), 0)));
    }
    meta_view_close(view);
    if (rv != 0) {
        json_decref(out);
        api_error(r, rv, NULL);
        return;
    }
    api_json(r, 200, out);
}

void api_drain_show(struct api_req *r)
{
    api_cluster_ask(r, "host.drain.show", host_args(r), reply_seen);
}

void api_stop_check(struct api_req *r)
{
    api_cluster_ask(r, "host.stop_check", host_args(r), reply_seen);
}

/* GET /v1/ok-to-stop?hosts=NAME,NAME&zone=ZONE, with at least one of the two. */
void api_stop_check_many(struct api_req *r)
{
    const char *names = api_param(r, "hosts"), *zone = api_param(r, "zone");
    json_t *hosts = json_array();
    bool good = names != NULL || zone != NULL;
    for (const char *at = names; at != NULL && good;) {
        size_t size = strcspn(at, ",");
        good = size > 0 && json_array_size(hosts) < CLUSTER_HOSTS_MAX &&
               json_array_append_new(hosts, json_stringn(at, size)) == 0;
        at = at[size] == ',' ? at + size + 1 : NULL;
    }
    json_t *args = good ? json_pack("{s:O,s:s?}", "hosts", hosts, "zone", zone) : NULL;
    json_decref(hosts);
    if (args == NULL) {
        api_errorf(r, TSR_EINVAL, "Name hosts (hosts=NAME,NAME), a zone (zone=ZONE), or both.");
        return;
    }
    api_cluster_ask(r, "hosts.stop_check", args, reply_seen);
}

void api_rebalance_show(struct api_req *r)
{
    api_cluster_call(r, "rebalance.show", NULL, 200);
}

/* {"version": "..."}: the version of the plan that was shown. */
void api_rebalance_start(struct api_req *r)
{
    const char *version = json_str(r->body, "version");
    if (!json_is_object(r->body) || json_object_size(r->body) != 1 || version == NULL) {
        api_errorf(r, TSR_EINVAL, "The request body must be an object with the version of a plan.");
        return;
    }
    api_cluster_call(r, "rebalance.start", json_pack("{s:s}", "version", version), 204);
}

void api_rebalance_cancel(struct api_req *r)
{
    api_cluster_call(r, "rebalance.cancel", NULL, 204);
}

void api_settings(struct api_req *r)
{
    api_cluster_call(r, "setting.list", NULL, 200);
}

/* {"value": ...}; null: the hosts' settings files count again. */
void api_setting_put(struct api_req *r)
{
    json_t *value = json_object_get(r->body, "value");
    if (value == NULL || json_object_size(r->body) != 1) {
        api_errorf(r, TSR_EINVAL, "The request body must be an object with a value.");
        return;
    }
    api_cluster_call(r, "setting.put", json_pack("{s:s,s:O}", "name", r->args[0], "value", value),
                     204);
}
