/* /v1/caches and /v1/cache-orders: the caches on hypervisors, and what they should keep. */
#include <string.h>

#include "api/v1/cluster.h"
#include "tessera/model/image_status.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/identity/rules.h"
#include "tessera/image/visible.h"
#include "tessera/meta.h"
#include "tessera/meta/soft_delete.h"

enum { TEXT_MAX = 255 };

/* --- caches --------------------------------------------------------------------------------- */

static int find_tagged(struct api_req *r, struct meta_view *view, const char *tag, json_t **out)
{
    enum { TAGGED_MAX = 10000 };
    const struct meta_filter filter = {
        .field = "tag", .compare = CMP_EQ, .values = &tag, .value_count = 1};
    const struct meta_image_query query = {.admin = true,
                                           .visibility = "all",
                                           .filters = &filter,
                                           .filter_count = 1,
                                           .limit = TAGGED_MAX};
    bool more = false;
    int rv = meta_image_list(view, &query, out, &more);
    return rv != 0 ? rv : more ? TSR_ETOOBIG : image_visible_filter(view, &r->caller, *out);
}

/* A cache that was off at the deletion of an image still has its data, and any part matters then.
 */
static int find_held(struct api_req *r, struct meta_view *view, const char *id, json_t **out,
                     struct err *err)
{
    json_auto_t *known = NULL;
    int rv = image_find(view, &r->caller, id, ACT_SHOW, out, err);
    if (rv != TSR_ENOENT ||
        (soft_delete_get(view, id, &known) != 0 && !meta_image_deleted(view, id))) {
        return rv;
    }
    known = known != NULL ? known : tsr_need(json_pack("{s:s}", "id", id));
    if (!image_all_visible(&r->caller) && !policy_image_certain(&r->caller, ACT_SHOW, known)) {
        return rv;
    }
    *out = tsr_need(json_pack("{s:s,s:b}", "id", id, "any_part", true));
    return 0;
}

/* GET /v1/caches; with ?image= or ?tag= only those that hold such an image. */
static void caches_list(struct api_req *r)
{
    const char *image = api_param(r, "image"), *tag = api_param(r, "tag");
    if (image == NULL && tag == NULL) {
        api_cluster_call(r, "cache.list", NULL, 200);
        return;
    }
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    struct err err = {0};
    json_t *images = NULL, *record = NULL;
    int rv = image == NULL ? find_tagged(r, view, tag, &images)
             : tag == NULL ? find_held(r, view, image, &record, &err)
                           : err_set(&err, TSR_EINVAL, "Give either image or tag.");
    meta_view_close(view);
    json_t *args =
        json_pack("{s:o*}", "holding", record != NULL ? json_pack("[o]", record) : images);
    if (rv != 0) {
        json_decref(args);
        api_error(r, rv, &err);
        return;
    }
    api_cluster_call(r, "cache.list", args, 200);
}

static void cache_remove(struct api_req *r)
{
    api_cluster_call(r, "cache.remove", json_pack("{s:s}", "name", r->args[0]), 204);
}

/* --- orders --------------------------------------------------------------------------------- */

/* Removes the images that the caller does not see. 1; 0: the order is for such an image; an error.
 */
static int order_seen(struct api_req *r, json_t *order)
{
    const char *image = json_str(order, "image");
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(r->o->meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = image_visible_filter(view, &r->caller, json_arr(order, "images"));
    if (rv != 0) {
        return rv;
    }
    return image != NULL ? image_visible(view, &r->caller, image) : 1;
}

static void reply_order(struct api_req *r, const json_t *result)
{
    json_t *order = json_deep_copy(result);
    int seen = order_seen(r, order);
    if (seen == 1) {
        api_json(r, 200, order);
        return;
    }
    json_decref(order);
    api_error(r, seen == 0 ? TSR_ENOENT : seen, NULL);
}

static void reply_orders(struct api_req *r, const json_t *result)
{
    json_t *out = json_deep_copy(result), *orders = json_arr(out, "orders");
    for (size_t i = json_array_size(orders); i-- > 0;) {
        int seen = order_seen(r, json_array_get(orders, i));
        if (seen < 0) {
            json_decref(out);
            api_error(r, seen, NULL);
            return;
        }
        if (seen == 0) {
            (void)json_array_remove(orders, i);
        }
    }
    api_json(r, 200, out);
}

static bool is_text(const json_t *value)
{
    return json_string_length(value) > 0 && utf8_length(json_string_value(value)) <= TEXT_MAX;
}

static bool well_formed(const json_t *body)
{
    const json_t *on = json_arr(body, "on");
    bool names = json_array_size(on) > 0;
    for (size_t i = 0; i < json_array_size(on); i++) {
        names = names && is_text(json_array_get(on, i));
    }
    bool has_follow =
        json_is_boolean(json_object_get(body, "follow")) && json_str(body, "image") != NULL;
    return json_object_size(body) == (has_follow ? 3 : 2) &&
           (is_text(json_object_get(body, "image")) || is_text(json_object_get(body, "tag"))) &&
           (names || is_text(json_object_get(body, "zone")) || json_bool(body, "all", false));
}

/* Makes @order follow the name of @record. The key is not `name`, because the directory lets no two
 * entries have the same one. */
static int follow_name(const json_t *record, json_t *order, struct err *err)
{
    if (json_bool(record, "os_hidden", false) || json_str_or(record, "name", "")[0] == '\0') {
        return err_set(err, TSR_ECONFLICT,
                       "An order can follow only an image that is listed and has a name.");
    }
    (void)json_set_str(order, "image_name", json_str(record, "name"));
    (void)json_set_str(order, "owner", json_str(record, "owner"));
    return 0;
}

/* Only those who may download an image may spread it. */
static int check_image(struct api_req *r, const char *id, json_t *order, struct err *err)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *record = NULL;
    int rv = meta_view_open(r->o->meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = image_find(view, &r->caller, id, ACT_DOWNLOAD, &record, err);
    if (rv != 0) {
        return rv;
    }
    const char *status = json_str_or(record, "status", "");
    if (!image_status_in(record, IMAGE_ACTIVE)) {
        return err_set(err, TSR_ECONFLICT, "Only active images can be warmed, and this one is %s.",
                       status);
    }
    return json_bool(r->body, "follow", false) ? follow_name(record, order, err) : 0;
}

static void order_create(struct api_req *r)
{
    const char *image = json_str(r->body, "image");
    struct err err = {0};
    if (!well_formed(r->body)) {
        api_errorf(r, TSR_EINVAL,
                   "The request body must be an object with either image or tag, and with one of "
                   "on (a list of names), zone, or all (true). An image may come with follow.");
        return;
    }
    json_t *order = json_deep_copy(r->body);
    (void)json_object_del(order, "follow");
    int rv = image != NULL ? check_image(r, image, order, &err) : 0;
    if (rv != 0) {
        json_decref(order);
        api_error(r, rv, &err);
        return;
    }
    if (image == NULL && r->caller.project_id[0] != '\0') {
        json_set_str(order, "owner", r->caller.project_id);
    }
    api_cluster_ask(r, "cache.order", json_pack("{s:o}", "order", order), reply_order);
}

static void order_list(struct api_req *r)
{
    api_cluster_ask(r, "cache.order.list", NULL, reply_orders);
}

static void order_show(struct api_req *r)
{
    api_cluster_ask(r, "cache.order.show", json_pack("{s:s}", "id", r->args[0]), reply_order);
}

static void order_delete(struct api_req *r)
{
    api_cluster_call(r, "cache.order.delete", json_pack("{s:s}", "id", r->args[0]), 204);
}

const struct api_route api_caches_routes[] = {
    {HTTP_METHOD_GET, "/v1/caches", caches_list, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_DELETE, "/v1/caches/{}", cache_remove, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/cache-orders", order_list, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/cache-orders", order_create, API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_GET, "/v1/cache-orders/{}", order_show, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_DELETE, "/v1/cache-orders/{}", order_delete, API_ADMIN | API_READ | API_NO_BODY},
    {0},
};
