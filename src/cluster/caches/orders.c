/* Orders to warm caches. An order names images (one, the listed version of a name, or those with a
 * tag) and caches (by name, by zone, or all), and stays in force until it is deleted. Its id
 * follows from its content, so asking again finds the same order.
 *
 * Any user can tag an image, and must not be able to fill all hypervisors that way. So a tag covers
 * only public images, and those of the project that gave the order. Each report of a cache names
 * all of its images, so their number is limited too. An order that leaves images out says so. */
#include <stdlib.h>
#include <string.h>

#include "cluster/caches/caches.h"
#include "cluster/send.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/meta/directory.h"
#include "tessera/model/image_form.h"
#include "tessera/model/image_status.h"
#include "tessera/meta.h"

enum { ORDERS_MAX = 256, TAGGED_MAX = 1000, NAMED_PAGE = 50, ORDER_ID_BYTES = 8 };

/* --- what an order covers ------------------------------------------------------------------- */

/* Whether @order applies to @cache: by its name, by its zone, or because it is for all caches. */
static bool covers(const json_t *order, const json_t *cache)
{
    const json_t *names = json_arr(order, "on");
    for (size_t i = 0; i < json_array_size(names); i++) {
        if (json_equal(json_array_get(names, i), json_object_get(cache, "name"))) {
            return true;
        }
    }
    return json_bool(order, "all", false) ||
           json_equal(json_object_get(order, "zone"), json_object_get(cache, "zone"));
}

static void add_image(json_t *images, const json_t *record)
{
    const char *id = json_str_or(record, "id", ""), *manifest = json_str(record, "manifest");
    if (manifest != NULL && image_status_in(record, IMAGE_ACTIVE)) {
        (void)json_object_set_new(images, id,
                                  json_pack("{s:s,s:s?,s:s,s:I,s:s}", "id", id, "name",
                                            json_str(record, "name"), "manifest", manifest, "size",
                                            (json_int_t)json_int(record, "size", 0), "visibility",
                                            json_str_or(record, "visibility", "")));
        if (image_form_is_mapped(record)) {
            (void)json_set_bool(json_obj(images, id), "mapped", true);
        }
    }
}

/* Adds the newest TAGGED_MAX active images with the tag: those of @owner, or the public ones if
 * that is NULL. Sets *@truncated if there are more. */
static int add_tagged(struct meta_view *view, const char *tag, const char *owner, json_t *images,
                      bool *truncated)
{
    const char *active = image_status_name(IMAGE_ACTIVE);
    const struct meta_filter filters[] = {
        {.field = "tag", .compare = CMP_EQ, .values = &tag, .value_count = 1},
        {.field = "status", .compare = CMP_EQ, .values = &active, .value_count = 1},
        {.field = "owner", .compare = CMP_EQ, .values = &owner, .value_count = 1},
    };
    const struct meta_image_query query = {.admin = true,
                                           .visibility = owner != NULL ? "all" : "public",
                                           .filters = filters,
                                           .filter_count = owner != NULL ? 3 : 2,
                                           .limit = TAGGED_MAX};
    json_auto_t *found = NULL;
    bool more = false;
    int rv = meta_image_list(view, &query, &found, &more);
    *truncated = *truncated || more;
    for (size_t i = 0; i < json_array_size(found); i++) {
        add_image(images, json_array_get(found, i));
    }
    return rv;
}

/* Adds the newest listed, active image of that @name and @owner. No filter selects the images
 * without an owner, so for NULL this passes over the namesakes that have one. */
static int add_named(struct meta_view *view, const char *name, const char *owner, json_t *images)
{
    const char *active = image_status_name(IMAGE_ACTIVE);
    const struct meta_filter filters[] = {
        {.field = "name", .compare = CMP_EQ, .values = &name, .value_count = 1},
        {.field = "status", .compare = CMP_EQ, .values = &active, .value_count = 1},
        {.field = "owner", .compare = CMP_EQ, .values = &owner, .value_count = 1},
    };
    struct meta_image_query query = {.admin = true,
                                     .visibility = "all",
                                     .filters = filters,
                                     .filter_count = owner != NULL ? 3 : 2,
                                     .limit = NAMED_PAGE};
    char marker[UUID_TEXT + 1];
    for (bool more = true; more; query.marker = marker) {
        json_auto_t *page = NULL;
        int rv = meta_image_list(view, &query, &page, &more);
        if (rv != 0) {
            return rv;
        }
        for (size_t i = 0; i < json_array_size(page); i++) {
            const json_t *record = json_array_get(page, i);
            if (owner != NULL || json_str(record, "owner") == NULL) {
                add_image(images, record);
                return 0;
            }
            (void)str_copy(marker, sizeof(marker), json_str_or(record, "id", ""));
        }
    }
    return 0;
}

/* A build that was warmed by its name is published under another one. While the name finds nothing,
 * the order therefore keeps the image for which it was given, as long as that is listed. */
static int add_followed(struct meta_view *view, const json_t *order, json_t *images)
{
    json_auto_t *found = tsr_need(json_object()), *first = NULL;
    int rv = add_named(view, json_str(order, "image_name"), json_str(order, "owner"), found);
    if (rv == 0 && json_object_size(found) == 0) {
        rv = meta_image_get(view, json_str_or(order, "image", ""), &first);
    }
    if (first != NULL && !json_bool(first, "os_hidden", false)) {
        add_image(found, first);
    }
    (void)json_object_update(images, found);
    return rv == TSR_ENOENT ? 0 : rv;
}

static int add_images(struct meta_view *view, const json_t *order, json_t *images, bool *truncated)
{
    const char *tag = json_str(order, "tag"), *owner = json_str(order, "owner");
    if (tag != NULL) {
        int rv = add_tagged(view, tag, NULL, images, truncated);
        return rv == 0 && owner != NULL ? add_tagged(view, tag, owner, images, truncated) : rv;
    }
    if (json_str(order, "image_name") != NULL) {
        return add_followed(view, order, images);
    }
    json_auto_t *record = NULL;
    int rv = meta_image_get(view, json_str_or(order, "image", ""), &record);
    add_image(images, record);
    return rv == TSR_ENOENT ? 0 : rv;
}

int caches_warm(struct meta_view *view, const json_t *cache, json_t **out)
{
    json_auto_t *orders = NULL, *images = json_object();
    bool truncated = false; /* the order shows that, and the cache need not know */
    int rv = meta_dir_list(view, DIR_CACHE_ORDER, "", "", SIZE_MAX, &orders);
    for (size_t i = 0; rv == 0 && i < json_array_size(orders); i++) {
        const json_t *order = json_array_get(orders, i);
        rv = covers(order, cache) ? add_images(view, order, images, &truncated) : 0;
    }
    *out = rv == 0 ? json_incref(images) : NULL;
    return rv;
}

/* --- progress ------------------------------------------------------------------------------- */

struct progress {
    const char *state, *reason;
    json_int_t bytes;
};

/* How far @cache is with the @images of an order, according to its last report. The order counts as
 * running while any image is still to come, even if another one has failed. */
static struct progress progress_of(struct cluster *c, const json_t *cache, json_t *images)
{
    const json_t *reported = json_obj(caches_summary(c, cache), "warm");
    struct progress p = {0};
    bool running = false;
    const char *id;
    json_t *image;
    if (caches_presence(c, cache) == CACHE_DOWN) {
        return (struct progress){"failed", "the cache does not report", 0};
    }
    json_object_foreach(images, id, image)
    {
        const json_t *one = json_obj(reported, id);
        const char *state = json_str_or(one, "state", "");
        p.bytes += json_int(one, "bytes", 0);
        if (strcmp(state, "failed") == 0) {
            p.reason = json_str_or(one, "error", "");
        } else if (strcmp(state, "done") != 0) {
            running = true;
        }
    }
    p.state = running ? "running" : p.reason != NULL ? "failed" : "done";
    return p;
}

static json_t *row_of(struct cluster *c, const json_t *cache, const struct progress *p)
{
    const json_t *summary = caches_summary(c, cache);
    return json_pack("{s:s,s:s,s:I,s:s*,s:o*}", "name", json_str_or(cache, "name", ""), "state",
                     p->state, "bytes", p->bytes, "reason", p->reason, "report_age_ms",
                     summary != NULL ? json_integer(caches_age_ms(c, summary)) : NULL);
}

static const char *lack_of(const json_t *order)
{
    return json_str(order, "image_name") != NULL
               ? "the owner for which it was ordered lists no active image of this name"
               : "the image is not active";
}

/* Turns the record @order into what the API shows: its images, and how many of its caches are done,
 * running or have failed. Unless @rows is NULL, it gets a row for each of these caches. */
static int render(struct cluster *c, struct meta_view *view, const json_t *caches, json_t *order,
                  json_t *rows)
{
    json_auto_t *images = json_object();
    json_t *image;
    char time[TIME_TEXT];
    const char *id;
    bool truncated = false;
    int rv = add_images(view, order, images, &truncated);
    bool image_inactive = json_str(order, "image") != NULL && json_object_size(images) == 0;
    time_format_seconds(json_int(order, "created_at", 0), time);
    (void)json_object_update_new(order, json_pack("{s:s,s:[],s:i,s:i,s:i}", "created_at", time,
                                                  "images", "done", 0, "running", 0, "failed", 0));
    (void)json_object_del(order, "owner");
    if (truncated) {
        json_set_int(order, "truncated_at", TAGGED_MAX);
    }
    json_object_foreach(images, id, image)
    {
        if (json_str(order, "image_name") != NULL) {
            json_set_str(order, "image", id);
        }
        (void)json_object_del(image, "manifest");
        (void)json_object_del(image, "mapped");
        (void)json_array_append(json_arr(order, "images"), image);
    }
    for (size_t i = 0; i < json_array_size(caches); i++) {
        const json_t *cache = json_array_get(caches, i);
        if (!covers(order, cache)) {
            continue;
        }
        struct progress p = image_inactive ? (struct progress){"failed", lack_of(order), 0}
                                           : progress_of(c, cache, images);
        json_set_int(order, p.state, json_int(order, p.state, 0) + 1);
        if (rows != NULL) {
            (void)json_array_append_new(rows, row_of(c, cache, &p));
        }
    }
    return rv;
}

static int list_orders(struct cluster *c, json_t **out)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *caches = NULL;
    int rv = meta_view_open(c->o.meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = meta_dir_list(view, DIR_CACHE_ORDER, "", "", SIZE_MAX, out);
    if (rv != 0) {
        return rv;
    }
    rv = meta_dir_in(view, DIR_CACHE, "", &caches);
    for (size_t i = 0; rv == 0 && i < json_array_size(*out); i++) {
        rv = render(c, view, caches, json_array_get(*out, i), NULL);
    }
    return rv;
}

void caches_op_order_list(struct cluster_op *op)
{
    json_t *orders = NULL;
    int rv = list_orders(op->c, &orders);
    op_done(op, rv, json_pack("{s:o*}", "orders", orders), NULL);
}

/* The record of the order that @op names. If it cannot be read, this fails @op and returns NULL. */
static json_t *order_of(struct cluster_op *op)
{
    json_t *order = NULL;
    const char *id = json_str_or(op->args, "id", "");
    int rv = caches_entry(op->c, DIR_CACHE_ORDER, id, &order);
    if (rv != 0) {
        op_fail(op, rv, "the order %.64s cannot be read: %s", id, err_text(rv));
    }
    return order;
}

static int render_with_caches(struct cluster *c, json_t *order)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *caches = NULL;
    (void)json_object_set_new(order, "caches", json_array());
    int rv = meta_view_open(c->o.meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = meta_dir_in(view, DIR_CACHE, "", &caches);
    return rv != 0 ? rv : render(c, view, caches, order, json_arr(order, "caches"));
}

void caches_op_order_show(struct cluster_op *op)
{
    json_t *order = order_of(op);
    if (order != NULL) {
        op_done(op, render_with_caches(op->c, order), order, NULL);
    }
}

/* --- changes -------------------------------------------------------------------------------- */

/* An order for a misspelt name or zone would cover no cache, and so look as if it were done.
 * Therefore each name, and the zone, must match a cache. */
static int check_targets(struct cluster *c, const json_t *order, struct err *err)
{
    const json_t *names = json_arr(order, "on");
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        json_auto_t *cache = NULL;
        int rv = caches_named(c, name, &cache);
        if (rv != 0) {
            return rv == TSR_ENOENT ? err_set(err, rv, "there is no cache named %.100s", name) : rv;
        }
    }
    const char *zone = json_str(order, "zone");
    json_auto_t *caches = zone != NULL ? caches_entries(c, DIR_CACHE) : NULL;
    bool found = zone == NULL;
    for (size_t i = 0; i < json_array_size(caches) && !found; i++) {
        found = covers(order, json_array_get(caches, i));
    }
    return found ? 0 : err_set(err, TSR_ENOENT, "there is no cache in zone %.100s", zone);
}

static int check_order_count(struct cluster *c, struct err *err)
{
    json_auto_t *orders = caches_entries(c, DIR_CACHE_ORDER);
    size_t count = json_array_size(orders);
    return count < ORDERS_MAX ? 0
                              : err_set(err, TSR_ECONFLICT,
                                        "there are %d orders already: cancel some", ORDERS_MAX);
}

/* An order by name stays the same one when another version is listed. */
static void order_id(const json_t *order, char out[2 * ORDER_ID_BYTES + 1])
{
    uint8_t digest[DIGEST_MAX];
    size_t size = 0;
    json_auto_t *lasting = tsr_need(json_deep_copy(order));
    if (json_str(order, "image_name") != NULL) {
        (void)json_object_del(lasting, "image");
    }
    char_auto_t *text = tsr_need(json_text(lasting, &size));
    digest_of(DIGEST_SHA256, text, size, digest);
    hex_encode(digest, ORDER_ID_BYTES, out);
}

static void order_stored(struct cluster *c, void *op, int status, json_t *result,
                         const struct err *err)
{
    if (status == 0) {
        caches_op_order_show(op);
    } else {
        caches_submitted(c, op, status, result, err);
    }
}

/* Args: order, whose form the API has checked. */
void caches_op_order(struct cluster_op *op)
{
    json_t *order = json_obj(op->args, "order");
    json_auto_t *old = NULL;
    char id[2 * ORDER_ID_BYTES + 1];
    struct err err = {0};
    order_id(order, id);
    json_set_str(op->args, "id", id);
    /* The Idempotency-Key is not needed: a repeated request finds the same order, and should show
     * the present progress instead of a stored reply. */
    (void)json_object_del(op->args, "key");
    int rv = check_targets(op->c, order, &err);
    if (rv != 0) {
        op_done(op, rv, NULL, &err);
        return;
    }
    if (caches_entry(op->c, DIR_CACHE_ORDER, id, &old) == 0) {
        caches_op_order_show(op);
        return;
    }
    rv = check_order_count(op->c, &err);
    if (rv != 0) {
        op_done(op, rv, NULL, &err);
        return;
    }
    json_set_int(order, "created_at", loop_wall_us(op->c->o.loop));
    cluster_submit_for(op,
                       json_pack("{s:s,s:s,s:s,s:O}", "op", "dir.put", "kind",
                                 dir_kind_name(DIR_CACHE_ORDER), "id", id, "value", order),
                       order_stored, op);
}

void caches_op_order_delete(struct cluster_op *op)
{
    json_auto_t *order = order_of(op);
    if (order != NULL) {
        cluster_submit_for(op,
                           json_pack("{s:s,s:s,s:s}", "op", "dir.delete", "kind",
                                     dir_kind_name(DIR_CACHE_ORDER), "id",
                                     json_str_or(order, "id", "")),
                           caches_submitted, op);
    }
}
