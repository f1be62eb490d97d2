/* Cluster API /v1 about replicas: where they are and should be, drain, maintenance, rebalance, and
 * what depends on a host. */
#include <stdio.h>
#include <string.h>

#include "api/cluster_v1.h"
#include "tessera/base/assert.h"
#include "tessera/image/seen.h"

static json_t *host_args(const struct api_req *r)
{
    return json_pack("{s:s}", "host", r->args[0]);
}

void api_drain_show(struct api_req *r)
{
    api_cluster_call(r, "host.drain.show", host_args(r), 200);
}

void api_stop_check(struct api_req *r)
{
    api_cluster_call(r, "host.stop_check", host_args(r), 200);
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

/* --- the replicas of all images ------------------------------------------------------------- */

enum { PAGE = 500, LOOKED_AT = 4000 /* takes a few milliseconds */ };

struct listing {
    json_t *hosts, *images;
    char host[24]; /* the id of the requested host, or "" */
    bool missing;  /* only images that lack a replica */
};

static bool is_placed(const json_t *image, const char *id)
{
    size_t i;
    json_t *v;
    json_array_foreach(json_arr(image, "placement"), i, v)
    {
        char text[24];
        (void)snprintf(text, sizeof(text), "%lld", (long long)json_integer_value(v));
        if (strcmp(text, id) == 0) {
            return true;
        }
    }
    return false;
}

static json_t *replicas_of(const struct listing *l, const json_t *image, bool *wanted_out)
{
    json_t *list = json_array(), *state;
    const char *id;
    bool missing = false, there = l->host[0] == '\0';
    json_object_foreach(json_obj(image, "replicas"), id, state)
    {
        const char *text = json_string_value(state);
        bool placed = is_placed(image, id);
        missing = missing || strcmp(text != NULL ? text : "", "present") != 0;
        there = there || strcmp(id, l->host) == 0;
        json_array_append_new(list, json_pack("{s:s?,s:s?,s:b}", "host", json_str(l->hosts, id),
                                              "state", text, "placed", placed));
    }
    *wanted_out = there && (missing || !l->missing);
    return list;
}

static bool list_image(void *arg, const struct meta_text *record)
{
    static const char *const members[] = {"id",       "manifest",        "name", "placement",
                                          "replicas", "replicas_wanted", "size", NULL};
    struct listing *l = arg;
    json_t *image = json_parse_members(record->text, record->size, members);
    bool wanted = false;
    if (json_str(image, "manifest") != NULL) {
        json_t *list = replicas_of(l, image, &wanted);
        if (wanted) {
            json_array_append_new(
                l->images, json_pack("{s:s?,s:s?,s:I,s:O,s:O?}", "id", json_str(image, "id"),
                                     "name", json_str(image, "name"), "size",
                                     (json_int_t)json_int(image, "size", -1), "replicas", list,
                                     "replicas_wanted", json_object_get(image, "replicas_wanted")));
        }
        json_decref(list);
    }
    json_decref(image);
    return json_array_size(l->images) < PAGE;
}

/* Reads the hosts' names by id. False: the requested host does not exist. */
static bool read_hosts(struct meta_view *view, const char *only, struct listing *l)
{
    json_t *list = NULL, *h;
    size_t i;
    l->hosts = json_object();
    if (meta_host_list(view, &list) == 0) {
        json_array_foreach(list, i, h)
        {
            char id[24];
            (void)snprintf(id, sizeof(id), "%lld", (long long)json_int(h, "id", 0));
            json_set_str(l->hosts, id, json_str_or(h, "name", ""));
            if (only != NULL && strcmp(json_str_or(h, "name", ""), only) == 0 &&
                strcmp(json_str_or(h, "state", ""), "left") != 0) {
                memcpy(l->host, id, sizeof(id));
            }
        }
    }
    json_decref(list);
    return only == NULL || l->host[0] != '\0';
}

/* GET /v1/replicas[?host=NAME][&missing=true][&marker=ID]: {images, next}. A page may be short or
 * even empty without being the last one. Only the last page has no `next`. */
void api_replicas(struct api_req *r)
{
    const char *marker = api_param(r, "marker"), *missing = api_param(r, "missing");
    struct meta_view *view = api_view(r);
    char after[64] = "";
    size_t looked = 0;
    if (view == NULL) {
        return;
    }
    struct listing l = {.missing = missing != NULL && strcmp(missing, "true") == 0};
    (void)snprintf(after, sizeof(after), "%s", marker != NULL ? marker : "");
    bool known = read_hosts(view, api_param(r, "host"), &l);
    l.images = json_array();
    int rv = known ? meta_image_scan(view, after, LOOKED_AT, list_image, &l, &looked) : 0;
    bool more = looked == LOOKED_AT || json_array_size(l.images) == PAGE;
    rv = rv == 0 ? image_seen_filter(view, &r->caller, l.images) : rv;
    meta_view_close(view);
    json_decref(l.hosts);
    if (rv != 0 || !known) {
        json_decref(l.images);
        api_errorf(r, rv != 0 ? rv : TSR_ENOENT,
                   known ? "The images could not be read." : "No host has that name.");
        return;
    }
    api_json(r, 200, json_pack("{s:o,s:s?}", "images", l.images, "next", more ? after : NULL));
}
