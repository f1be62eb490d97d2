/* What clients see of an image's copy in Ceph. */
#include <string.h>

#include "image/ceph/location.h"
#include "image/render.h"
#include "tessera/model/image_status.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

enum state { UNSUITABLE, WAITING, WRITING, POSTED, MISSING, FAILED, READY };

/* Cinder unpacks such data when it downloads, but not when it clones. */
static bool is_compressed(const json_t *image)
{
    return strcmp(json_str_or(image, "container_format", ""), "compressed") == 0;
}

static bool is_raw(const json_t *image)
{
    return strcmp(json_str_or(image, "disk_format", ""), "raw") == 0 && !is_compressed(image);
}

bool ceph_wants(const json_t *image)
{
    return image_status_in(image, IMAGE_ACTIVE) && is_raw(image) && json_int(image, "size", 0) > 0;
}

static bool is_of_pool(const struct image_shown *shown, const json_t *entry)
{
    return strcmp(json_str_or(entry, "pool", ""), shown->ceph_pool) == 0;
}

/* @image is a record, or rendered. */
static enum state state_of(const struct image_shown *shown, const json_t *image,
                           const json_t *entry)
{
    /* Once the image has data, only the hash proves that the snapshot has the same. */
    if (ceph_entry_is(entry, "posted") && !image_status_in(image, IMAGE_COMPLETE)) {
        bool proven = json_bool(entry, "proven", false);
        return proven && ceph_entry_is_within_reach(entry, shown->ceph_pool) ? POSTED : MISSING;
    }
    if (is_compressed(image)) {
        return UNSUITABLE; /* even if 0.4.0 has made a copy */
    }
    if (!is_of_pool(shown, entry)) {
        entry = NULL;
    }
    if (ceph_entry_is(entry, "ready") && image_status_in(image, IMAGE_COMPLETE) &&
        json_equal(json_object_get(entry, "sha512"), json_object_get(image, "os_hash_value"))) {
        return READY;
    }
    if (!ceph_wants(image)) {
        return UNSUITABLE;
    }
    if (json_str(entry, "error") != NULL) {
        return FAILED;
    }
    return entry != NULL && !ceph_entry_is(entry, "ready") ? WRITING : WAITING;
}

static int read_entry(struct meta_view *view, const json_t *image, json_t **out)
{
    int rv = ceph_entry_get(view, json_str_or(image, "id", ""), out);
    return rv == 0 && ceph_entry_is(*out, "posted") ? ceph_entry_render(view, *out) : rv;
}

/* A clone is as good as a download, so the location usually needs that right. But a service's own
 * account has it for no private image. Current Cinder asks the route /locations with that account,
 * after it has read the image as the user. There, what counts is whether users get the data at all.
 */
static int check_may_clone(struct meta_view *view, const struct caller *caller, const char *id,
                           enum image_action asked)
{
    json_auto_t *record = NULL;
    int rv = image_find(view, caller, id, ACT_DOWNLOAD, &record, NULL);
    if ((rv != TSR_EFORBIDDEN && rv != TSR_ENOENT) || asked != ACT_LOCATIONS_READ ||
        !location_for_service_account(caller)) {
        return rv;
    }
    rv = image_find(view, caller, id, ACT_LOCATIONS_READ, &record, NULL);
    if (rv != 0) {
        return rv;
    }
    const json_t *mirror = json_obj(record, "mirror");
    bool withheld = image_status_in(record, IMAGE_DEACTIVATED) ||
                    (mirror != NULL && !json_bool(mirror, "whole", false));
    return withheld ? TSR_EFORBIDDEN : 0;
}

/* An active image without a copy gets the location of an RBD image that does not exist. That tells
 * Nova the pool for the direct snapshots of its servers. */
static int add_location(const struct image_shown *shown, struct meta_view *view,
                        const struct caller *caller, enum image_action asked, const json_t *image,
                        const json_t *entry, json_t **list)
{
    enum state state = state_of(shown, image, entry);
    const char *pool = state == POSTED ? json_str(entry, "pool") : shown->ceph_pool;
    const char *id = json_str_or(image, "id", "");
    bool has_copy = state == READY || state == POSTED;
    if (!location_for_service(caller) || (!has_copy && !image_status_in(image, IMAGE_ACTIVE))) {
        return 0;
    }
    int rv = check_may_clone(view, caller, id, asked);
    if (rv != 0) {
        return rv == TSR_EFORBIDDEN || rv == TSR_ENOENT ? 0 : rv;
    }
    json_t *longer =
        tsr_need(json_pack("[{s:o,s:{s:s}}]", "url", location_in_pool(pool, has_copy ? id : "none"),
                           "metadata", "store", CEPH_STORE));
    (void)json_array_extend(longer, *list);
    json_decref(*list);
    *list = longer;
    return 0;
}

int ceph_locations(const struct image_shown *shown, struct meta_view *view,
                   const struct caller *caller, const json_t *image, json_t **list)
{
    json_auto_t *entry = NULL;
    if (shown->ceph_pool == NULL) {
        return 0;
    }
    int rv = read_entry(view, image, &entry);
    return rv != 0 ? rv : add_location(shown, view, caller, ACT_LOCATIONS_READ, image, entry, list);
}

static json_t *both_stores(const struct image_shown *shown)
{
    return tsr_need(json_sprintf("%s,%s", shown->store_id, CEPH_STORE));
}

bool ceph_is_both_stores(const struct image_shown *shown, const char *text)
{
    return shown->ceph_pool != NULL && str_starts(text, shown->store_id) &&
           strcmp(text + strlen(shown->store_id), "," CEPH_STORE) == 0;
}

int ceph_show(const struct image_shown *shown, struct meta_view *view, const struct caller *caller,
              json_t *rendered)
{
    json_auto_t *entry = NULL;
    if (shown->ceph_pool == NULL) {
        return 0;
    }
    int rv = read_entry(view, rendered, &entry);
    if (rv != 0) {
        return rv;
    }
    enum state state = state_of(shown, rendered, entry);
    if (state == READY) {
        json_object_set_new(rendered, "stores", both_stores(shown));
    }
    /* This ends the wait of Nova after copy-image. Nova copies other properties to its servers. */
    if (state == FAILED && location_for_service(caller)) {
        json_set_str(rendered, "os_glance_failed_import", CEPH_STORE);
    }
    json_t *before = json_arr(rendered, "locations");
    json_auto_t *list = json_incref(before);
    rv = add_location(shown, view, caller, ACT_SHOW, rendered, entry, &list);
    if (list != before) {
        json_object_set(rendered, "direct_url", json_object_get(json_array_get(list, 0), "url"));
        json_object_set(rendered, "locations", list);
    }
    return rv;
}

/* Lists are fast because they copy the records' text. That works while only `stores` differs. */
static int render_text(const struct image_shown *shown, struct meta_view *view, const char *id,
                       const struct meta_text *record, const char *store, struct buf *out)
{
    json_auto_t *entry = NULL;
    int rv = ceph_entry_get(view, id, &entry);
    if (rv != 0 || !is_of_pool(shown, entry) || !ceph_entry_is(entry, "ready")) {
        return rv != 0 ? rv : image_render_text(record, store, out);
    }
    json_auto_t *both = both_stores(shown);
    char_auto_t *text = tsr_need(json_text(both, NULL));
    return image_render_text(record, text, out);
}

int ceph_render_seen(const struct image_shown *shown, struct meta_view *view,
                     const struct caller *caller, const char *id, const struct meta_text *record,
                     const char *store, struct buf *out)
{
    if (shown->ceph_pool == NULL) {
        return image_render_seen(shown, caller, record, store, out);
    }
    if (render_shows_record(shown, caller) && !location_for_service(caller)) {
        return render_text(shown, view, id, record, store, out);
    }
    json_auto_t *parsed = json_parse(record->text, record->size), *image = image_render(parsed);
    if (image == NULL) {
        return parsed == NULL ? TSR_ECORRUPT : TSR_ENOMEM;
    }
    image_show(shown, caller, image);
    int rv = ceph_show(shown, view, caller, image);
    char_auto_t *text = tsr_need(json_text(image, NULL));
    return rv != 0 ? rv : buf_append_str(out, text);
}

/* --- for people ----------------------------------------------------------------------------- */

static json_t *why_unsuitable(const json_t *image)
{
    if (!image_status_in(image, IMAGE_COMPLETE) || json_int(image, "size", 0) == 0) {
        return json_string("The image has no data.");
    }
    if (is_compressed(image)) {
        return json_string("A compressed image cannot be cloned.");
    }
    if (!is_raw(image)) {
        return json_sprintf("Only raw images can be cloned, and this one is %s.",
                            json_str_or(image, "disk_format", "of no format"));
    }
    return json_string("The image is deactivated.");
}

static json_t *why_missing(const json_t *entry, const char *error, bool admin)
{
    if (!json_bool(entry, "proven", false)) {
        return json_string("The snapshot is not used, because the client chose the image's id.");
    }
    if (json_bool(entry, "missing", false) && error != NULL) {
        return json_sprintf("The snapshot was never read back, and the pool no longer has it: %s",
                            error);
    }
    const char *why = "The snapshot was never read back, and was made in another Ceph cluster";
    return admin ? json_sprintf("%s, %s.", why, json_str_or(entry, "pool", "?"))
                 : json_sprintf("%s.", why);
}

/* What Ceph has said is for administrators, because it may name what else the pool has. */
static json_t *why(enum state state, const json_t *image, const json_t *entry, bool admin)
{
    const char *error = json_str(entry, "error");
    if (error != NULL && !admin && !json_bool(entry, "refused", false)) {
        error = "an administrator can see the cause";
    }
    switch (state) {
    case WAITING:
        return json_string("The image waits for its copy in the pool.");
    case WRITING:
        return json_string("The image is being copied into the pool.");
    case POSTED:
        return error == NULL ? json_string("The snapshot is being read back from the pool.")
                             : json_sprintf("Only the pool has this snapshot, because it could not "
                                            "be read back: %s",
                                            error);
    case MISSING:
        return why_missing(entry, error, admin);
    case FAILED:
        return json_sprintf("The image could not be copied into the pool: %s", error);
    case READY:
        return is_raw(image) ? json_null() : why_unsuitable(image);
    case UNSUITABLE:
        break;
    }
    return why_unsuitable(image);
}

int ceph_explain(const struct image_shown *shown, struct meta_view *view,
                 const struct caller *caller, const json_t *image, json_t **out)
{
    static const char *const names[] = {[UNSUITABLE] = "unsuitable",
                                        [WAITING] = "waiting",
                                        [WRITING] = "writing",
                                        [POSTED] = "posted",
                                        [MISSING] = "missing",
                                        [FAILED] = "failed",
                                        [READY] = "ready"};
    json_auto_t *entry = NULL;
    int rv = read_entry(view, image, &entry);
    if (rv != 0) {
        return rv;
    }
    enum state state = state_of(shown, image, entry);
    *out = json_pack("{s:s,s:b,s:o}", "state", names[state], "clones",
                     (state == READY || state == POSTED) && is_raw(image), "reason",
                     why(state, image, entry, caller->local_admin || caller_is_admin(caller)));
    return *out != NULL ? 0 : TSR_ENOMEM;
}
