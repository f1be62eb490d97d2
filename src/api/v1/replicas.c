/* Cluster API /v1: the replicas of one image and of all images. The records say where replicas are.
 * The hosts' reports say which of them are damaged, and which hosts serve. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/v1/cluster.h"
#include "tessera/base/assert.h"
#include "tessera/cluster/tolerance.h"
#include "tessera/image/undelete.h"
#include "tessera/image/visible.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/meta/walk.h"

enum { PAGE = 500, LOOKED_AT = 4000 /* takes a few milliseconds */ };

struct listing {
    struct api_req *r;
    struct cluster_call call;
    void (*reply)(struct listing *l, struct meta_view *view);
    json_t *names; /* of all hosts by id, also of those that left */
    json_t *damage, *images;
    const json_t *hosts;
    struct tolerance tolerance;
    char host[24]; /* the id of the requested host, or "" */
    bool missing;  /* only images that lack something */
};

/* --- the hosts ------------------------------------------------------------------------------ */

/* @hosts: with their reports; NULL if the cluster service has not answered. */
static void reply_with(struct listing *l, const json_t *hosts)
{
    struct api_req *r = l->r;
    struct meta_view *view = api_view(r);
    json_auto_t *records = NULL;
    if (view == NULL) {
        return;
    }
    (void)meta_host_list(view, &records); /* without them, the hosts have no names */
    l->names = json_object();
    for (size_t i = 0; i < json_array_size(records); i++) {
        const json_t *host = json_array_get(records, i);
        char id[24];
        (void)snprintf(id, sizeof(id), "%lld", (long long)json_int(host, "id", 0));
        json_set_str(l->names, id, json_str_or(host, "name", ""));
    }
    l->damage = tolerance_damage(hosts);
    l->hosts = hosts != NULL ? hosts : records;
    tolerance_read(&l->tolerance, l->hosts, l->tolerance.replicas, loop_wall_us(r->o->loop));
    l->reply(l, view);
    json_decref(l->damage);
    json_decref(l->names);
}

static void hosts_listed(struct cluster_call *call, int status, json_t *result,
                         const struct err *err)
{
    struct listing *l = call->arg;
    (void)err;
    if (!api_release(l->r)) {
        reply_with(l, status == 0 ? json_arr(result, "hosts") : NULL);
    }
    free(l);
}

/* @reply closes the view, and answers the request. */
static void list_start(struct api_req *r, void (*reply)(struct listing *l, struct meta_view *view))
{
    struct listing *l = calloc(1, sizeof(*l));
    if (l == NULL) {
        api_error(r, TSR_ENOMEM, NULL);
        return;
    }
    l->r = r;
    l->reply = reply;
    l->tolerance.replicas = cluster_replicas(r->o->meta, (unsigned)r->o->image->limits->replicas);
    if (r->o->cluster == NULL) {
        reply_with(l, NULL);
        free(l);
        return;
    }
    l->call = (struct cluster_call){
        .loop = r->o->loop, .method = "host.list", .cb = hosts_listed, .arg = l};
    api_hold(r);
    cluster_call(r->o->cluster, &l->call);
}

/* Says in @out what cannot be read on the hosts of @set, if anything. */
static void note_unavailable(const struct listing *l, uint64_t set, json_t *out)
{
    json_t *places = tolerance_hiding_places(&l->tolerance, l->hosts, set);
    if (places != NULL) {
        (void)json_object_set_new(out, "unavailable", places);
    }
}

/* `state` says what the host had when it last reported. So a host that is not up is pointed out. */
static void note_host_state(const struct listing *l, int64_t id, json_t *out)
{
    for (size_t i = 0; i < json_array_size(l->hosts); i++) {
        const json_t *host = json_array_get(l->hosts, i);
        const char *state = json_str_or(host, "state", "up");
        if (json_int(host, "id", 0) == id && strcmp(state, "up") != 0) {
            json_set_str(out, "host_state", state);
        }
    }
}

/* A replica that its host cannot complete is shown as missing, whatever the record says. */
static json_t *render_replica(const struct listing *l, const json_t *image, const char *host)
{
    const char *state = json_str_or(json_obj(image, "replicas"), host, "missing");
    bool damaged = strcmp(state, "present") == 0 &&
                   tolerance_is_damaged(l->damage, json_str_or(image, "manifest", ""),
                                        strtoull(host, NULL, 10));
    json_t *out = json_pack("{s:s?,s:s}", "host", json_str(l->names, host), "state",
                            damaged ? "missing" : state);
    if (damaged) {
        json_set_bool(out, "damaged", true);
    }
    note_host_state(l, strtoll(host, NULL, 10), out);
    uint64_t one = tolerance_host(&l->tolerance, strtoull(host, NULL, 10));
    /* A host whose only disk is gone cannot look at its replicas, so its records stay. */
    bool without_disk = l->hosts != NULL && json_str(out, "host_state") == NULL &&
                        (one & l->tolerance.serving) == 0;
    if (damaged || without_disk || strcmp(state, "present") != 0) {
        note_unavailable(l, one, out);
    }
    return out;
}

/* --- one image ------------------------------------------------------------------------------ */

/* The hosts that may have data of the image out of reach, unless one serves a whole replica. */
static uint64_t find_hiders(const struct listing *l, struct meta_view *view, const char *image)
{
    const struct tolerance *t = &l->tolerance;
    struct meta_text record;
    struct image_group group;
    char id[UUID_TEXT + 1];
    if (soft_delete_any_text(view, image, &record) != 0 ||
        !tolerance_group(t, &record, l->damage, &group, id) ||
        (group.whole & t->serving & ~t->hiding) != 0) {
        return 0;
    }
    return tolerance_hiders(t, &group);
}

static bool is_placed(const json_t *image, const char *id)
{
    size_t i;
    json_t *v;
    json_array_foreach(json_arr(image, "placement"), i, v)
    {
        if (json_integer_value(v) == strtoll(id, NULL, 10)) {
            return true;
        }
    }
    return false;
}

/* Hosts outside the placement keep their replicas until those of the placement have theirs. */
static json_t *render_others(const struct listing *l, const json_t *image)
{
    json_t *list = json_array(), *state;
    const char *id;
    json_object_foreach(json_obj(image, "replicas"), id, state)
    {
        if (!is_placed(image, id) && json_str(l->names, id) != NULL) {
            json_t *replica = render_replica(l, image, id);
            json_set_int(replica, "host_id", strtoll(id, NULL, 10));
            json_array_append_new(list, replica);
        }
    }
    return list;
}

static void reply_image(struct listing *l, struct meta_view *view)
{
    struct api_req *r = l->r;
    json_auto_t *image = NULL;
    json_t *host;
    size_t i;
    int rv = undelete_find_any(view, &r->caller, r->args[0], ACT_SHOW, &image, NULL);
    uint64_t hiders = rv == 0 ? find_hiders(l, view, r->args[0]) : 0;
    meta_view_close(view);
    if (rv != 0) {
        api_errorf(r, rv, "No image found with ID %s", r->args[0]);
        return;
    }
    json_t *list = json_array();
    json_array_foreach(json_arr(image, "placement"), i, host)
    {
        char id[24];
        (void)snprintf(id, sizeof(id), "%lld", (long long)json_integer_value(host));
        json_t *replica = render_replica(l, image, id);
        json_set_int(replica, "host_id", json_integer_value(host));
        json_set_str(replica, "host", json_str_or(l->names, id, ""));
        json_array_append_new(list, replica);
    }
    json_t *out = json_pack("{s:s,s:s?,s:o,s:O?,s:I}", "image_id", r->args[0], "manifest",
                            json_str(image, "manifest"), "replicas", list, "replicas_wanted",
                            json_object_get(image, "replicas_wanted"), "replicas_of_others",
                            (json_int_t)l->tolerance.replicas);
    json_object_set_new(out, "other_replicas", render_others(l, image));
    note_unavailable(l, hiders, out);
    api_json(r, 200, out);
}

void api_image_replicas(struct api_req *r)
{
    list_start(r, reply_image);
}

/* --- all images ----------------------------------------------------------------------------- */

static json_t *render_lacks(const struct listing *l, const struct meta_text *record)
{
    static const struct {
        enum image_lack lack;
        const char *name;
    } names[] = {{LACK_HOST, "host"}, {LACK_REPLICA, "replicas"}, {LACK_ZONE, "zones"}};
    struct image_group group;
    char id[UUID_TEXT + 1];
    bool known = tolerance_group(&l->tolerance, record, l->damage, &group, id);
    unsigned lacks = known ? tolerance_lacks(&l->tolerance, &group) : 0;
    json_t *list = json_array();
    for (size_t i = 0; i < array_len(names); i++) {
        if ((lacks & names[i].lack) != 0) {
            json_array_append_new(list, json_string(names[i].name));
        }
    }
    return list;
}

static void add_image(struct listing *l, const json_t *image, const struct meta_text *record)
{
    json_auto_t *replicas = json_array(), *lacks = render_lacks(l, record);
    json_t *state;
    const char *id;
    bool missing = json_array_size(lacks) > 0, there = l->host[0] == '\0';
    json_object_foreach(json_obj(image, "replicas"), id, state)
    {
        json_t *replica = render_replica(l, image, id);
        missing = missing || strcmp(json_str_or(replica, "state", ""), "present") != 0 ||
                  json_str(replica, "unavailable") != NULL;
        there = there || strcmp(id, l->host) == 0;
        json_set_bool(replica, "placed", is_placed(image, id));
        json_array_append_new(replicas, replica);
    }
    if (there && (missing || !l->missing)) {
        json_array_append_new(l->images,
                              json_pack("{s:s?,s:s?,s:I,s:O,s:O?,s:O}", "id", json_str(image, "id"),
                                        "name", json_str(image, "name"), "size",
                                        (json_int_t)json_int(image, "size", -1), "replicas",
                                        replicas, "replicas_wanted",
                                        json_object_get(image, "replicas_wanted"), "lacks", lacks));
    }
}

static bool list_image(void *arg, const struct meta_text *record)
{
    static const char *const members[] = {"id",       "manifest",        "name", "placement",
                                          "replicas", "replicas_wanted", "size", NULL};
    struct listing *l = arg;
    json_auto_t *image = json_parse_members(record->text, record->size, members);
    if (json_str(image, "manifest") != NULL) {
        add_image(l, image, record);
    }
    return json_array_size(l->images) < PAGE;
}

/* False: the requested host does not exist. */
static bool find_host(struct listing *l, const char *name)
{
    for (size_t i = 0; i < l->tolerance.count && name != NULL; i++) {
        if (strcmp(l->tolerance.hosts[i].name, name) == 0) {
            (void)snprintf(l->host, sizeof(l->host), "%llu",
                           (unsigned long long)l->tolerance.hosts[i].id);
        }
    }
    return name == NULL || l->host[0] != '\0';
}

static void reply_page(struct listing *l, struct meta_view *view)
{
    struct api_req *r = l->r;
    const char *marker = api_param(r, "marker"), *missing = api_param(r, "missing");
    struct meta_walk walk = {0};
    (void)snprintf(walk.after, sizeof(walk.after), "%s", marker != NULL ? marker : "");
    bool known = find_host(l, api_param(r, "host"));
    l->missing = missing != NULL && strcmp(missing, "true") == 0;
    l->images = json_array();
    int rv = known ? meta_walk_step_in(&walk, view, LOOKED_AT, list_image, l) : 0;
    if (rv == 0) {
        rv = image_visible_filter(view, &r->caller, l->images);
    }
    meta_view_close(view);
    if (rv != 0 || !known) {
        json_decref(l->images);
        api_errorf(r, rv != 0 ? rv : TSR_ENOENT,
                   known ? "The images could not be read." : "No host has that name.");
        return;
    }
    api_json(r, 200,
             json_pack("{s:o,s:s?}", "images", l->images, "next", walk.ended ? NULL : walk.after));
}

/* GET /v1/replicas[?host=NAME][&missing=true][&marker=ID]: {images, next}. A page may be short or
 * even empty without being the last one. Only the last page has no `next`. */
void api_replicas(struct api_req *r)
{
    list_start(r, reply_page);
}
