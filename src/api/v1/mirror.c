/* Cluster API /v1: the calls of a mirror (docs/mirror.md). The source says who it is and what it
 * has deleted. The second site marks its copies, lists them, and promotes them. */
#include "api/v1/mirror.h"

#include <string.h>

#include "api/v1/cluster.h"
#include "tessera/base/id.h"
#include "tessera/model/lineage.h"
#include "tessera/base/str.h"
#include "tessera/image/visible.h"
#include "tessera/meta/directory.h"
#include "tessera/meta/kinds.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/meta/walk.h"

/* --- reading -------------------------------------------------------------------------------- */

/* Names the history that @view belongs to, so that a reply proves nothing about another one. */
static int add_history(struct meta_view *view, json_t *out)
{
    json_auto_t *cluster = NULL, *entry = NULL;
    int rv = meta_cluster_get(view, &cluster);
    if (rv != 0) {
        return rv;
    }
    rv = meta_dir_get(view, DIR_GENERATION, "current", &entry);
    if (rv != 0 && rv != TSR_ENOENT) {
        return rv;
    }
    const char *generation =
        json_str_or(json_array_get(json_arr(entry, "generations"), 0), "id", "");
    json_set_str(out, "cluster", json_str_or(cluster, "cluster_id", ""));
    json_set_str(out, "generation", generation);
    json_set_bool(out, "drill", json_bool(entry, "drill", false));
    json_object_set_new(out, "continues", lineage_continued(entry));
    return 0;
}

/* Closes @view. */
static void reply_with_history(struct api_req *r, struct meta_view *view, int status, json_t *out)
{
    if (status == 0) {
        status = add_history(view, out);
    }
    meta_view_close(view);
    if (status != 0) {
        api_errorf(r, status, "The images could not be read.");
    } else {
        api_json(r, 200, json_incref(out));
    }
}

enum { PAGE = 1000, LOOKED_AT = 4000 /* takes a few milliseconds */ };

struct listing {
    json_t *images;
    int64_t now_us;
};

/* Returns NULL if the image is neither mirrored nor promoted. */
static json_t *mark_of(const struct meta_text *record, int64_t now_us)
{
    static const char *const members[] = {"deleted",    "id",    "mirror",   "name",
                                          "os_hidden",  "owner", "promoted", "status",
                                          "visibility", NULL};
    json_auto_t *image = json_parse_members(record->text, record->size, members);
    const json_t *mirror = json_obj(image, "mirror");
    const char *promoted = json_str(image, "promoted");
    if ((mirror == NULL && promoted == NULL) || soft_delete_marks(image)) {
        return NULL;
    }
    int64_t gone_ms = (now_us - json_int(mirror, "gone_at", now_us)) / 1000;
    return json_pack("{s:s?,s:s?,s:s?,s:s?,s:b,s:s?,s:s?,s:b,s:s?,s:s?,s:b,s:s?,s:I}", "id",
                     json_str(image, "id"), "name", json_str(image, "name"), "owner",
                     json_str(image, "owner"), "visibility", json_str(image, "visibility"),
                     "os_hidden", json_bool(image, "os_hidden", false), "status",
                     json_str(image, "status"), "cluster", json_str_or(mirror, "cluster", promoted),
                     "promoted", mirror == NULL, "generation", json_str(mirror, "generation"),
                     "from", json_str(mirror, "from"), "whole", json_bool(mirror, "whole", false),
                     "gone", json_str(mirror, "gone"), "gone_ms",
                     (json_int_t)(gone_ms > 0 ? gone_ms : 0));
}

static bool note_mirrored(void *arg, const struct meta_text *record)
{
    struct listing *l = arg;
    json_t *mark = mark_of(record, l->now_us);
    if (mark != NULL) {
        (void)json_array_append_new(l->images, mark);
    }
    return json_array_size(l->images) < PAGE;
}

/* The other site reads these records here, because existing credentials allow no other path. */
static int add_records(struct api_req *r, struct meta_view *view, json_t *out)
{
    const char *after = api_param(r, "pairs_after"), *image = api_param(r, "merge_base");
    json_set_int(out, "now", loop_wall_us(r->o->loop));
    json_set_str(out, "public_scope", r->o->public_in_domain ? "domain" : "cluster");
    int rv = api_mirror_sources_add(view, loop_wall_us(r->o->loop), out);
    if (rv == 0 && after != NULL) {
        rv = api_project_pairs_page(view, after, out);
    }
    if (rv != 0 || image == NULL) {
        return rv;
    }
    return api_merge_base_add(r, view, image, out);
}

/* GET /v1/mirror[?marker=ID]. Only the last page has no `next`; others may be short or empty. */
static void mirror_list(struct api_req *r)
{
    const char *marker = api_param(r, "marker");
    struct meta_walk walk = {0};
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    json_auto_t *images = json_array();
    struct listing l = {.images = images, .now_us = loop_wall_us(r->o->loop)};
    (void)str_copy(walk.after, sizeof(walk.after), marker != NULL ? marker : "");
    int rv = meta_walk_step_in(&walk, view, LOOKED_AT, note_mirrored, &l);
    if (rv == 0) {
        rv = image_visible_filter(view, &r->caller, images);
    }
    json_auto_t *out =
        json_pack("{s:O,s:s?}", "images", images, "next", walk.ended ? NULL : walk.after);
    if (rv == 0) {
        rv = add_records(r, view, out);
    }
    reply_with_history(r, view, rv, out);
}

/* GET /v1/mirror/images/{}. The mark is null for any other image or id. */
static void mirror_get(struct api_req *r)
{
    struct meta_text record;
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int seen = uuid_valid(r->args[0]) ? image_visible(view, &r->caller, r->args[0]) : 0;
    int rv = seen == 1 ? meta_image_text(view, r->args[0], &record) : seen;
    json_auto_t *out = json_pack(
        "{s:o?}", "mark", seen == 1 && rv == 0 ? mark_of(&record, loop_wall_us(r->o->loop)) : NULL);
    reply_with_history(r, view, rv == TSR_ENOENT ? 0 : rv, out);
}

/* GET /v1/mirror/deletions/{}. An image that exists and an id that was never used look the same. */
static void deletion_get(struct api_req *r)
{
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    const char *id = uuid_valid(r->args[0]) ? r->args[0] : "";
    json_auto_t *kept = NULL;
    int rv = soft_delete_get(view, id, &kept);
    const char *gone = rv == 0 ? "pending" : meta_image_deleted(view, id) ? "deleted" : NULL;
    json_auto_t *out = json_pack("{s:s?}", "gone", gone);
    reply_with_history(r, view, rv == TSR_ENOENT ? 0 : rv, out);
}

/* --- changing ------------------------------------------------------------------------------- */

/* Copies a time of the body, if it has one. */
static bool take_time(const json_t *body, const char *name, json_t *mirror)
{
    int64_t us = 0;
    return json_object_get(body, name) == NULL ||
           (time_parse(json_str_or(body, name, ""), &us) == 0 &&
            json_set_int(mirror, name, us) == 0);
}

/* PUT /v1/mirror/images/{}. The log checks the values. */
static void mirror_put(struct api_req *r)
{
    const json_t *body = r->body;
    json_auto_t *mirror =
        json_pack("{s:s,s:s,s:s,s:s*,s:b,s:b}", "cluster", json_str(body, "cluster"), "generation",
                  json_str(body, "generation"), "from", json_str(body, "from"), "gone",
                  json_str(body, "gone"), "adopt", json_bool(body, "adopt", false), "data",
                  json_bool(body, "data", false));
    if (mirror == NULL || !take_time(body, "created_at", mirror) ||
        !take_time(body, "updated_at", mirror)) {
        api_errorf(r, TSR_EINVAL,
                   "The request body must have cluster, generation and from, and any times must be "
                   "valid.");
        return;
    }
    api_cluster_call(r, "image.mirror",
                     json_pack("{s:s,s:O,s:b,s:s?}", "id", r->args[0], "mirror", mirror, "create",
                               json_bool(body, "create", false), "name", json_str(body, "name")),
                     204);
}

static void mirror_delete(struct api_req *r)
{
    json_t *base = NULL;
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = api_merge_base_of_copy(r, view, r->args[0], &base);
    meta_view_close(view);
    if (rv != 0) {
        api_errorf(r, rv, "The image could not be read.");
        return;
    }
    api_cluster_call(r, "image.promote", json_pack("{s:s,s:o*}", "id", r->args[0], "base", base),
                     204);
}

const struct api_route api_mirror_routes[] = {
    {HTTP_METHOD_GET, "/v1/mirror", mirror_list, API_ADMIN | API_READ | API_NO_BODY | API_LONG},
    {HTTP_METHOD_GET, "/v1/mirror/deletions/{}", deletion_get, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/mirror/images/{}", mirror_get, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_PUT, "/v1/mirror/images/{}", mirror_put, API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_DELETE, "/v1/mirror/images/{}", mirror_delete, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/mirror/sources/{}", api_mirror_source_post,
     API_ADMIN | API_READ | API_JSON},
    {0},
};
