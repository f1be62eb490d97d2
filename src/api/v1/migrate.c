/* Cluster API /v1: the calls of a migration. They check whether new images would be refused, list
 * the images that came from another service, and record where an image came from. */
#include <string.h>

#include "api/v1/cluster.h"
#include "api/v1/mirror.h"
#include "image/upload/ledger.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/image/disk_formats.h"
#include "tessera/image/visible.h"
#include "tessera/image.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/meta/walk.h"

/* --- would it be refused? ------------------------------------------------------------------- */

enum { CHECKS_MAX = 1000 };

/* @item: {"image": as for POST /v2/images, "size", "members": how many}. */
static int check_item(struct api_req *r, struct meta_view *view, const json_t *item,
                      struct err *err)
{
    const struct image_limits *limits = r->o->image->limits;
    const json_t *image = json_obj(item, "image");
    const char *id = json_str(image, "id");
    int64_t members = json_int(item, "members", 0), size = json_int(item, "size", 0);
    struct image_limits lifted = disk_formats_lifted(limits);
    int rv = image_create_check(&lifted, &r->caller, image, err);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *kept = NULL;
    if (id != NULL && soft_delete_get(view, id, &kept) == 0) {
        return err_set(err, TSR_EEXIST,
                       "An image with this id was deleted here, and is still kept. `tessera image "
                       "undelete %s` brings it back.",
                       id);
    }
    if (id != NULL && meta_image_deleted(view, id)) {
        return err_set(err, TSR_EEXIST,
                       "An image with this id was deleted here, and ids are not used again.");
    }
    rv = size > 0 ? upload_check_cap(r->o->image, (uint64_t)size, err) : 0;
    if (rv != 0) {
        return rv;
    }
    if (limits->member_quota >= 0 && members > limits->member_quota) {
        return err_blame(err, "image_member_quota",
                         err_set(err, TSR_ETOOBIG,
                                 "The limit of %d members of an image is exceeded.",
                                 limits->member_quota));
    }
    return 0;
}

/* POST /v1/images/check {"images": [...]}: {"refusals": [null or why], "keeps_odd",
 * "allow_cut_off", "raw_strict", "nova_strict", "image_size_cap", "image_member_quota",
 * "replicas"}. */
static void images_check(struct api_req *r)
{
    const json_t *items = json_arr(r->body, "images");
    json_t *item, *refusals;
    size_t i;
    if (items == NULL || json_array_size(items) > CHECKS_MAX) {
        api_errorf(r, TSR_EINVAL, "The request body must have a list of up to %d images.",
                   CHECKS_MAX);
        return;
    }
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    refusals = json_array();
    json_array_foreach(items, i, item)
    {
        struct err err = {0};
        int rv = check_item(r, view, item, &err);
        (void)json_array_append_new(refusals, rv != 0 ? json_string(err.msg) : json_null());
    }
    meta_view_close(view);
    const struct image_limits *limits = r->o->image->limits;
    api_json(r, 200,
             json_pack("{s:o,s:b,s:b,s:b,s:b,s:I,s:i,s:I}", "refusals", refusals, "keeps_odd", true,
                       "allow_cut_off", limits->allow_cut_off, "raw_strict", limits->raw_strict,
                       "nova_strict", limits->nova_strict, "image_size_cap",
                       (json_int_t)limits->image_size_cap, "image_member_quota",
                       limits->member_quota, "replicas",
                       (json_int_t)cluster_replicas(r->o->meta, (unsigned)limits->replicas)));
}

/* --- where images came from ----------------------------------------------------------------- */

/* PUT /v1/images/{}/origin {"from", "created_at", "updated_at"}. */
static void origin_put(struct api_req *r)
{
    const char *from = json_str(r->body, "from"), *created = json_str(r->body, "created_at"),
               *updated = json_str(r->body, "updated_at");
    int64_t created_us = 0, updated_us = 0;
    if (from == NULL || created == NULL || updated == NULL || json_object_size(r->body) != 3 ||
        time_parse(created, &created_us) != 0 || time_parse(updated, &updated_us) != 0) {
        api_errorf(r, TSR_EINVAL,
                   "The request body must have from, and the times created_at and updated_at.");
        return;
    }
    api_cluster_call(r, "image.origin",
                     json_pack("{s:s,s:s,s:I,s:I}", "id", r->args[0], "from", from, "created_at",
                               (json_int_t)created_us, "updated_at", (json_int_t)updated_us),
                     204);
}

/* POST /v1/images/{}/requeue {"size": 0}: an empty image takes data again. */
static void requeue_post(struct api_req *r)
{
    if (json_int(r->body, "size", -1) != 0 || json_object_size(r->body) != 1) {
        api_errorf(r, TSR_EINVAL, "The request body must have the size of the image, which is 0.");
        return;
    }
    api_cluster_call(r, "image.requeue", json_pack("{s:s}", "id", r->args[0]), 204);
}

enum { PAGE = 1000, LOOKED_AT = 4000 /* takes a few milliseconds */ };

struct origins {
    const char *from;
    bool all;
    json_t *images;
};

static bool note_origin(void *arg, const struct meta_text *record)
{
    static const char *const members[] = {"id", "name", "origin", NULL};
    struct origins *o = arg;
    json_auto_t *image = json_parse_members(record->text, record->size, members);
    const char *from = json_str(image, "origin");
    if (from != NULL && (o->all || strcmp(from, o->from) == 0)) {
        (void)json_array_append_new(o->images,
                                    json_pack("{s:s?,s:s?,s:s}", "id", json_str(image, "id"),
                                              "name", json_str(image, "name"), "from", from));
    }
    return json_array_size(o->images) < PAGE;
}

/* GET /v1/origins?from=TEXT or ?all=true, [&marker=ID]: {images: [{id, name, from}], next}. A page
 * may be short or empty without being the last one. Only the last one has no `next`. */
static void origins_list(struct api_req *r)
{
    const char *marker = api_param(r, "marker"), *from = api_param(r, "from");
    const char *all = api_param(r, "all");
    struct meta_walk walk = {0};
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    struct origins o = {.from = from != NULL ? from : "",
                        .all = all != NULL && str_ieq(all, "true"),
                        .images = json_array()};
    (void)str_copy(walk.after, sizeof(walk.after), marker != NULL ? marker : "");
    int rv = meta_walk_step_in(&walk, view, LOOKED_AT, note_origin, &o);
    if (rv == 0) {
        rv = image_visible_filter(view, &r->caller, o.images);
    }
    meta_view_close(view);
    if (rv != 0) {
        json_decref(o.images);
        api_errorf(r, rv, "The images could not be read.");
        return;
    }
    api_json(r, 200,
             json_pack("{s:o,s:s?}", "images", o.images, "next", walk.ended ? NULL : walk.after));
}

const struct api_route api_migrate_routes[] = {
    {HTTP_METHOD_POST, "/v1/images/check", images_check, API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_PUT, "/v1/images/{}/origin", origin_put, API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_POST, "/v1/images/{}/requeue", requeue_post, API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_GET, "/v1/origins", origins_list, API_ADMIN | API_READ | API_NO_BODY | API_LONG},
    {HTTP_METHOD_GET, "/v1/project-pairs", api_project_pairs_list,
     API_ADMIN | API_READ | API_NO_BODY | API_LONG},
    {HTTP_METHOD_POST, "/v1/project-pairs", api_project_pairs_post,
     API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_GET, "/v1/merge-bases/{}", api_merge_base_get, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_PUT, "/v1/merge-bases/{}", api_merge_base_put, API_ADMIN | API_READ | API_JSON},
    {0},
};
