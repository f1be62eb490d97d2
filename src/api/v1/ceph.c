/* Cluster API /v1: what `tessera ceph sync` reads and changes (image/ceph.h). */
#include "api/v1/ceph.h"

#include <stdio.h>
#include <string.h>

#include "api/identity/face.h"
#include "api/image/face.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/image/ceph.h"
#include "tessera/image/visible.h"
#include "tessera/meta/directory.h"
#include "tessera/meta.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/meta/walk.h"

enum { PAGE = 500 /* takes a few milliseconds */ };

static const struct image_shown *shown_of(const struct api_req *r)
{
    return &r->o->image->limits->shown;
}

static int check_pool(const struct api_req *r, int code, struct err *err)
{
    return shown_of(r)->ceph_pool != NULL
               ? 0
               : err_set(err, code, "This host does not have the setting ceph_pool.");
}

static bool is_holder(const struct api_req *r)
{
    struct cluster_health health = {.endpoint = false};
    cluster_health(r->o->cluster, &health);
    return health.endpoint;
}

void api_ceph_note_service(const struct api_req *r, enum token_service service)
{
    char client[API_CLIENT_TEXT];
    if (shown_of(r)->ceph_pool == NULL || r->local) {
        return;
    }
    api_client(r, client);
    char *port = strrchr(client, ':');
    if (port != NULL && (client[0] == '[' || port == strchr(client, ':'))) {
        *port = '\0';
    }
    service_tokens_note(r->o->cluster, service, client,
                        r->caller.with_service || (r->caller.roles & ROLE_SERVICE) != 0);
}

/* Takes @reply. */
static void answer(struct api_req *r, int status, json_t *reply, const struct err *err)
{
    if (status != 0) {
        json_decref(reply);
        api_error(r, status, err);
    } else {
        api_json(r, 200, reply);
    }
}

/* --- reading -------------------------------------------------------------------------------- */

/* The host that holds the admin endpoint or is about to, or NULL. A new reference. */
static json_t *chosen_host(struct meta_view *view)
{
    json_auto_t *endpoint = NULL;
    json_t *host = NULL;
    if (meta_endpoint_get(view, &endpoint) == 0) {
        (void)meta_host_get(view, (uint64_t)json_int(endpoint, "host", 0), &host);
    }
    return host;
}

/* A restored cluster has other temporary names than the one that made the backup, which may still
 * be at work. */
static void get_pool(struct api_req *r)
{
    meta_view_auto_t *view = api_view(r);
    int64_t restored_at = 0;
    bool drill = false;
    if (view == NULL) {
        return;
    }
    int rv = meta_last_restore(view, &restored_at);
    if (rv == 0) {
        rv = meta_is_drill(view, &drill);
    }
    json_t *prefix = json_sprintf("tessera-%.8s-%llx-", shown_of(r)->cluster_id,
                                  (unsigned long long)restored_at);
    json_auto_t *chosen = chosen_host(view);
    bool is_chosen = chosen != NULL && (uint64_t)json_int(chosen, "id", 0) == r->o->self;
    answer(r, rv,
           json_pack("{s:s?,s:b,s:b,s:s?,s:b,s:I,s:o}", "pool", shown_of(r)->ceph_pool, "holder",
                     is_holder(r), "chosen", is_chosen, "chosen_host", json_str(chosen, "name"),
                     "drill", drill, "applied", (json_int_t)meta_view_index(view), "temp_prefix",
                     prefix),
           NULL);
}

struct listing {
    json_t *images;
    int status;
};

static bool note_image(void *arg, const struct meta_text *record)
{
    static const char *const members[] = {
        "container_format", "deleted", "disk_format", "id", "name",
        "os_hash_value",    "size",    "status",      NULL};
    struct listing *l = arg;
    json_auto_t *image = json_parse_members(record->text, record->size, members);
    if (image == NULL) {
        l->status = TSR_ECORRUPT;
    } else if (!soft_delete_marks(image)) {
        json_array_append_new(
            l->images,
            tsr_need(json_pack("{s:s?,s:s?,s:s?,s:O?,s:s?,s:b}", "id", json_str(image, "id"),
                               "name", json_str(image, "name"), "status", json_str(image, "status"),
                               "size", json_object_get(image, "size"), "sha512",
                               json_str(image, "os_hash_value"), "wanted", ceph_wants(image))));
    }
    return l->status == 0;
}

static const char *marker_of(struct api_req *r)
{
    const char *marker = api_param(r, "marker");
    return marker != NULL ? marker : "";
}

static void list_images(struct api_req *r)
{
    meta_view_auto_t *view = api_view(r);
    struct meta_walk walk = {0};
    if (view == NULL) {
        return;
    }
    struct listing l = {.images = tsr_need(json_array())};
    (void)str_copy(walk.after, sizeof(walk.after), marker_of(r));
    int rv = meta_walk_step_in(&walk, view, PAGE, note_image, &l);
    if (rv == 0) {
        rv = l.status != 0 ? l.status : image_visible_filter(view, &r->caller, l.images);
    }
    answer(r, rv,
           json_pack("{s:o,s:s?}", "images", l.images, "next", walk.ended ? NULL : walk.after),
           NULL);
}

static void list_entries(struct api_req *r)
{
    meta_view_auto_t *view = api_view(r);
    json_auto_t *entries = NULL;
    char after[META_DIR_ID];
    if (view == NULL) {
        return;
    }
    (void)str_copy(after, sizeof(after), marker_of(r));
    int rv = meta_dir_list(view, DIR_CEPH, "", after, PAGE, &entries);
    for (size_t i = 0; rv == 0 && i < json_array_size(entries); i++) {
        rv = ceph_entry_render(view, json_array_get(entries, i));
    }
    json_t *page = json_pack("{s:O?,s:s?}", "entries", entries, "next",
                             json_str(json_array_get(entries, PAGE - 1), "id"));
    answer(r, rv != 0 ? rv : image_visible_filter(view, &r->caller, entries), page, NULL);
}

static void get_image(struct api_req *r)
{
    meta_view_auto_t *view = api_view(r);
    json_auto_t *image = NULL;
    json_t *reply = NULL;
    struct err err = {0};
    if (view == NULL) {
        return;
    }
    int rv = image_read(r, view, r->args[0], ACT_SHOW, &image, &err);
    if (rv == 0) {
        rv = check_pool(r, TSR_ENOENT, &err);
    }
    if (rv == 0) {
        rv = ceph_explain(shown_of(r), view, &r->caller, image, &reply);
    }
    answer(r, rv, reply, &err);
}

/* --- changing ------------------------------------------------------------------------------- */

/* The versions of the entries keep two commands apart. This only ends the work of the wrong one. */
static int check_may_change(const struct api_req *r, struct meta_view *view, struct err *err)
{
    bool drill = false;
    int rv = meta_is_drill(view, &drill);
    if (rv != 0) {
        return rv;
    }
    if (drill) {
        return err_set(err, TSR_ECONFLICT,
                       "This cluster is a drill, which changes nothing in Ceph.");
    }
    if (!is_holder(r)) {
        return err_set(err, TSR_ECONFLICT, "This host does not hold the admin endpoint.");
    }
    return check_pool(r, TSR_ECONFLICT, err);
}

static void put_entry(struct api_req *r)
{
    struct meta_view *view = api_view(r);
    json_t *command = NULL;
    struct err err = {0};
    if (view == NULL) {
        return;
    }
    int rv = check_may_change(r, view, &err);
    if (rv == 0) {
        rv = ceph_entry_change(shown_of(r), view, r->args[0], r->body, &command, &err);
    }
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    json_t *reply = json_deep_copy(json_obj(command, "value"));
    json_object_del(reply, "restored_at");
    ident_submit(r, &(struct ident_change){.command = command, .status = 200, .reply = reply});
}

static void delete_entry(struct api_req *r)
{
    const char *text = api_param(r, "version");
    json_t *command = NULL;
    struct err err = {0};
    int64_t version = 0;
    if (text == NULL || str_to_i64(text, 1, INT64_MAX, &version) != 0) {
        api_errorf(r, TSR_EINVAL, "The request needs the version of the entry.");
        return;
    }
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = check_may_change(r, view, &err);
    if (rv == 0) {
        rv = ceph_entry_delete(view, r->args[0], version, &command, &err);
    }
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    ident_submit(r, &(struct ident_change){.command = command, .status = 204});
}

const struct api_route api_ceph_routes[] = {
    {HTTP_METHOD_GET, "/v1/ceph", get_pool, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/ceph/images", list_images,
     API_ADMIN | API_READ | API_NO_BODY | API_LONG},
    {HTTP_METHOD_GET, "/v1/ceph/images/{}", get_image, API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/ceph/entries", list_entries,
     API_ADMIN | API_READ | API_NO_BODY | API_LONG},
    {HTTP_METHOD_PUT, "/v1/ceph/entries/{}", put_entry, API_LOCAL | API_READ | API_JSON},
    {HTTP_METHOD_DELETE, "/v1/ceph/entries/{}", delete_entry, API_LOCAL | API_READ | API_NO_BODY},
    {0},
};
