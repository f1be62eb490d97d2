/* What Nova asks for when its disks are in Ceph: direct snapshots, and copy-image. */
#include <string.h>
#include <strings.h>

#include "image/ceph/location.h"
#include "image/change.h"
#include "tessera/base/id.h"
#include "tessera/model/image_status.h"
#include "tessera/base/scoped.h"
#include "tessera/image/pieces.h"

bool ceph_is_location(const struct image_shown *shown, const char *url)
{
    return shown->ceph_pool != NULL && strncasecmp(url, "rbd://", strlen("rbd://")) == 0;
}

const json_t *ceph_posted_location(const struct image_shown *shown, const json_t *operations)
{
    const json_t *op = json_array_get(operations, 0), *value = json_object_get(op, "value");
    if (json_array_size(value) == 1) { /* a client may replace the empty list */
        value = json_array_get(value, 0);
    }
    bool posts = json_array_size(operations) == 1 &&
                 strcmp(json_str_or(op, "path", ""), "locations") == 0 &&
                 ceph_is_location(shown, json_str_or(value, "url", ""));
    return posts ? value : NULL;
}

/* Returns FSID/POOL of @url, if that is the setting or a former one in the same Ceph. Any other URL
 * gives the setting. The caller frees it. */
static int find_pool(const struct image_shown *shown, struct meta_view *view, const char *url,
                     char **out)
{
    const char *fsid = url + strlen("rbd://");
    bool known = false;
    int rv = 0;
    char_auto_t *pool = NULL;
    if (strncmp(fsid, shown->ceph_pool, UUID_TEXT + 1) == 0) {
        pool = tsr_need(strndup(fsid, UUID_TEXT + 1 + strcspn(fsid + UUID_TEXT + 1, "/\"\\")));
    }
    if (pool != NULL && strcmp(pool, shown->ceph_pool) != 0) {
        rv = ceph_entries_know_pool(view, pool, &known);
    }
    *out = tsr_need(strdup(known ? pool : shown->ceph_pool));
    return rv;
}

/* A service's token does not prove who chose the name, because Nova passes on a snapshot's
 * properties `id` and `location`. It also shows these messages to its user, so none names the pool.
 */
static int check_location(const struct image_shown *shown, struct meta_view *view,
                          const struct caller *caller, const json_t *image, const json_t *location,
                          char **pool_out, struct err *err)
{
    if (!location_for_service(caller)) {
        return err_set(err, TSR_EFORBIDDEN,
                       "A location in Ceph needs a service's token in X-Service-Token.");
    }
    if (!ceph_id_is_generated(image) && image_status_in(image, IMAGE_QUEUED)) {
        return err_set(err, TSR_EFORBIDDEN,
                       "An image whose id was chosen by the client cannot get a location in Ceph. "
                       "Create the snapshot without the property 'id'.");
    }
    int rv = find_pool(shown, view, json_str(location, "url"), pool_out);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *own = location_in_pool(*pool_out, json_str_or(image, "id", ""));
    if (!json_equal(json_object_get(location, "url"), own)) {
        return err_set(err, TSR_EINVAL,
                       "Invalid location: in Ceph, an image can only be in the pool of the setting "
                       "ceph_pool or in a former one, under its own id.");
    }
    if (json_object_size(json_object_get(location, "validation_data")) > 0) {
        return err_set(err, TSR_EINVAL,
                       "Invalid location: 'validation_data' is not checked for one in Ceph.");
    }
    return 0;
}

/* Nova may declare another format, but an RBD image is always raw. The version makes the command
 * fail if an upload begins first. */
static json_t *format_command(const json_t *image)
{
    return json_pack("{s:s,s:O,s:O,s:{s:s,s:s}}", "op", "image.update", "id",
                     json_object_get(image, "id"), "version", json_object_get(image, "version"),
                     "set", "disk_format", "raw", "container_format",
                     json_str_or(image, "container_format", "bare"));
}

int ceph_post_command(const struct image_shown *shown, struct meta_view *view,
                      const struct caller *caller, const json_t *image, const json_t *location,
                      json_t **out, struct err *err)
{
    const char *id = json_str_or(image, "id", "");
    json_auto_t *old = NULL,
                *entry = tsr_need(json_pack("{s:s,s:b}", "state", "posted", "proven", true));
    json_t *put = NULL;
    char_auto_t *pool = NULL;
    *out = NULL;
    int rv = check_location(shown, view, caller, image, location, &pool, err);
    if (rv != 0) {
        return rv;
    }
    json_set_str(entry, "pool", pool);
    rv = ceph_entry_get(view, id, &old);
    if (rv != 0 || ceph_entry_is(old, "posted")) {
        return rv;
    }
    if (!image_status_in(image, IMAGE_QUEUED)) {
        return err_set(err, TSR_ECONFLICT,
                       "Only a queued image can get a location in Ceph, and this one is %s.",
                       json_str_or(image, "status", ""));
    }
    rv = image_pieces_free(view, id, err);
    if (rv != 0) {
        return rv;
    }
    rv = ceph_entry_put_command(shown, view, id, old, entry, &put);
    if (rv != 0) {
        return rv;
    }
    *out = change_batch(format_command(image), 0, put);
    return *out != NULL ? 0 : TSR_ENOMEM;
}

int ceph_check_upload(const struct image_shown *shown, struct meta_view *view,
                      const struct caller *caller, const char *id, struct err *err)
{
    json_auto_t *entry = NULL;
    int rv = ceph_entry_get(view, id, &entry);
    if (rv != 0 || !ceph_entry_is(entry, "posted") || (caller != NULL && caller->reads_back)) {
        return rv;
    }
    if (shown->ceph_pool != NULL && !ceph_entry_is_within_reach(entry, shown->ceph_pool)) {
        return 0;
    }
    return err_set(err, TSR_ECONFLICT,
                   "The image's data is a snapshot in Ceph, which is read back from there.");
}

/* After 409 Nova downloads the image, but 403 fails the boot. */
int ceph_check_copy(struct meta_view *view, const struct caller *caller, const char *id,
                    struct err *err)
{
    json_auto_t *image = NULL;
    int rv = image_find(view, caller, id, ACT_DOWNLOAD, &image, err);
    if (rv == TSR_EFORBIDDEN) {
        return err_set(err, TSR_ECONFLICT, "Copying an image needs the right to download it.");
    }
    if (rv == 0 && !ceph_wants(image)) {
        return err_set(err, TSR_ECONFLICT, "Only active raw images are copied to the store %s.",
                       CEPH_STORE);
    }
    return rv;
}
