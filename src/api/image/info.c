/* Information about the service: import methods, stores and usage. Also the list of an image's
 * locations, which is empty if locations are not shown. */
#include <string.h>

#include "api/image/face.h"
#include "api/v1/ceph.h"
#include "tessera/base/assert.h"
#include "tessera/model/image_status.h"
#include "tessera/image/ceph.h"
#include "tessera/image/import.h"
#include "tessera/meta.h"
#include "tessera/meta/usage.h"

enum { RANGES_AT_ONCE = 8 }; /* for one download; this is Glance's default advice to clients */

static json_t *import_info(const struct import_rules *rules)
{
    json_t *methods = json_array();
    for (size_t i = 0; rules != NULL && i < rules->methods->count; i++) {
        (void)json_array_append_new(methods, json_string(rules->methods->items[i]));
    }
    return json_pack("{s:{s:s, s:s, s:o}}", "import-methods", "description",
                     "Import methods available.", "type", "array", "value", methods);
}

void image_info_import(struct api_req *r)
{
    api_json(r, 200, import_info(r->o->image->import));
}

void image_info_import_detail(struct api_req *r)
{
    const struct import_rules *rules = r->o->image->import;
    struct err err = {0};
    int rv = policy_image(&r->caller, ACT_IMPORT_DETAIL, NULL, false, &err);
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    json_t *info = import_info(rules), *plugins = json_array();
    if (rules != NULL && rules->convert_to != NULL && strcmp(rules->convert_to, "none") != 0) {
        json_array_append_new(plugins, json_pack("{s:s, s:{s:s}}", "name", "image_conversion",
                                                 "properties", "output_format", rules->convert_to));
    }
    json_object_set_new(info, "plugins", plugins);
    api_json(r, 200, info);
}

/* By this header `tessera migrate` notices that its source is its target. */
static void name_cluster(struct api_req *r)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *cluster = NULL;
    if (meta_view_open(r->o->meta, &view) == 0 && meta_cluster_get(view, &cluster) == 0) {
        http_set_header(r->http, "X-Tessera-Cluster", json_str_or(cluster, "cluster_id", ""));
    }
}

static bool has_pool(const struct api_req *r)
{
    return r->o->image->limits->shown.ceph_pool != NULL;
}

/* Downloads come from the hosts' own replicas whatever stores an image has, so both stores
 * serve ranges. */
static json_t *store_json(const char *id, const char *mark, const char *type, bool detail)
{
    json_t *store = json_pack("{s:s, s:s, s:b, s:i}", "id", id, mark, "true", "read_random", true,
                              "max_concurrent_range_requests", RANGES_AT_ONCE);
    if (detail) {
        json_object_update_new(
            store, json_pack("{s:s, s:i, s:{}}", "type", type, "weight", 0, "properties"));
    }
    return store;
}

static void reply_stores(struct api_req *r, bool detail)
{
    json_t *stores = json_pack("[o]", store_json(r->o->store_id, "default", "file", detail));
    if (has_pool(r)) {
        json_array_append_new(stores, store_json(CEPH_STORE, "read-only", "rbd", detail));
    }
    api_json(r, 200, json_pack("{s:o}", "stores", stores));
}

void image_info_stores(struct api_req *r)
{
    name_cluster(r);
    reply_stores(r, false);
}

void image_info_stores_detail(struct api_req *r)
{
    struct err err = {0};
    int rv = policy_image(&r->caller, ACT_STORES_DETAIL, NULL, false, &err);
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    reply_stores(r, true);
}

/* Bytes in MiB, rounded up; counts as they are. */
static int64_t shown_usage(const struct meta_usage *usage, enum meta_limit limit)
{
    const int64_t mib = INT64_C(1) << 20;
    int64_t have = meta_usage_counter(usage, limit);
    return limit == LIMIT_SIZE || limit == LIMIT_STAGE ? have / mib + (have % mib != 0) : have;
}

/* {} if the project has none of the limits that this call is about. */
static json_t *usage_json(const struct meta_quota *quota, const struct meta_usage *usage)
{
    static const enum meta_limit shown[] = {LIMIT_SIZE, LIMIT_STAGE, LIMIT_COUNT, LIMIT_UPLOADING};
    json_t *out = json_object();
    bool any = false;
    for (size_t i = 0; i < array_len(shown); i++) {
        any = any || quota->limit[shown[i]] >= 0;
    }
    for (size_t i = 0; any && i < array_len(shown); i++) {
        (void)json_object_set_new(out, meta_limit_names[shown[i]],
                                  json_pack("{s:I, s:I}", "limit",
                                            (json_int_t)quota->limit[shown[i]], "usage",
                                            (json_int_t)shown_usage(usage, shown[i])));
    }
    return out;
}

static int read_usage(struct meta_view *view, const char *project, struct meta_quota *quota,
                      struct meta_usage *usage)
{
    int rv = meta_quota_get(view, project[0] != 0 ? project : NULL, quota);
    if (rv != 0 || project[0] == 0) {
        return rv;
    }
    rv = meta_usage_get(view, project, usage);
    if (rv != 0) {
        return rv;
    }
    return meta_usage_add_reserved(view, project, usage);
}

void image_info_usage(struct api_req *r)
{
    const char *project = r->caller.project_id;
    struct meta_quota quota;
    struct meta_usage usage = {0};
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = read_usage(view, project, &quota, &usage);
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, NULL);
        return;
    }
    api_json(r, 200, json_pack("{s:o}", "usage", usage_json(&quota, &usage)));
}

/* Finds the image in argument @n of the path for @action, or replies. A new reference. */
static json_t *find(struct api_req *r, size_t n, enum image_action action)
{
    struct err err = {0};
    json_t *image = NULL;
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return NULL;
    }
    int rv = image_read(r, view, r->args[n], action, &image, &err);
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, &err);
        return NULL;
    }
    return image;
}

/* There is only one store, and an image's only copy is never deleted this way. */
void image_store_delete(struct api_req *r)
{
    struct err err = {0};
    if (policy_image(&r->caller, ACT_STORE_DELETE, NULL, false, &err) != 0) {
        api_error(r, TSR_EFORBIDDEN, &err);
        return;
    }
    if (has_pool(r) && strcmp(r->args[0], CEPH_STORE) == 0) {
        api_errorf(r, TSR_EFORBIDDEN, "An image leaves the Ceph pool only when it is deleted.");
        return;
    }
    if (strcmp(r->args[0], r->o->store_id) != 0) {
        api_errorf(r, TSR_ECONFLICT, "The selected store is not available on this host.");
        return;
    }
    json_auto_t *image = find(r, 1, ACT_SHOW);
    if (image == NULL) {
        return;
    }
    bool active = image_status_in(image, IMAGE_ACTIVE);
    if (!active) {
        api_errorf(r, TSR_ECONFLICT, "Only data of active images can be deleted from a store.");
        return;
    }
    api_errorf(r, TSR_EFORBIDDEN,
               "The image has data in one store only; delete the image instead.");
}

/* A service that acts for a user gets only the location in Ceph, unless the user may read all. */
void image_locations_list(struct api_req *r)
{
    const struct image_shown *shown = &r->o->image->limits->shown;
    meta_view_auto_t *view = api_view(r);
    json_auto_t *image = NULL;
    struct err err = {0};
    if (view == NULL) {
        return;
    }
    int rv = image_read(r, view, r->args[0], ACT_LOCATIONS_READ, &image, &err);
    json_auto_t *list = rv == 0 && shown->locations ? image_locations(shown, image) : json_array();
    if (rv == TSR_EFORBIDDEN || r->caller.with_service) {
        api_ceph_note_service(r, TOKEN_OF_CINDER);
    }
    if (rv == TSR_EFORBIDDEN && r->caller.with_service && has_pool(r)) {
        rv = image_read(r, view, r->args[0], ACT_SHOW, &image, &err);
    }
    if (rv == 0) {
        rv = ceph_locations(shown, view, &r->caller, image, &list);
    }
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    api_json(r, 200, json_incref(list));
}
