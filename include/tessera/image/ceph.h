/* The images' copies in a Ceph pool (docs/ceph.md). The daemon never talks to Ceph. It keeps one
 * entry of the kind `ceph` for each copy, which `tessera ceph sync` changes, and tells services
 * where they can clone. All locations are built from the setting, and none from a request.
 * Thread: the view's owner. */
#ifndef TESSERA_IMAGE_CEPH_H
#define TESSERA_IMAGE_CEPH_H

#include "tessera/image.h"

#define CEPH_STORE "ceph"

/* --- what clients see (ceph/show.c) --------------------------------------------------------- */

/* Whether the pool should have the image: it is active, raw and not empty. */
bool ceph_wants(const json_t *image);
/* Adds the store to a @rendered image, after image_show. A service also gets the location. */
int ceph_show(const struct image_shown *shown, struct meta_view *view, const struct caller *caller,
              json_t *rendered);
/* image_render_seen with what ceph_show adds. @id is that of @record. */
int ceph_render_seen(const struct image_shown *shown, struct meta_view *view,
                     const struct caller *caller, const char *id, const struct meta_text *record,
                     const char *store, struct buf *out);
/* Puts the location in front of *@list, which it may replace, if @caller may know it. */
int ceph_locations(const struct image_shown *shown, struct meta_view *view,
                   const struct caller *caller, const json_t *image, json_t **list);
/* {state, clones, reason}: whether the image is in the pool, and why not. A new reference. */
int ceph_explain(const struct image_shown *shown, struct meta_view *view,
                 const struct caller *caller, const json_t *image, json_t **out);
/* Whether @text is the value of `stores` for an image that is in the pool. */
bool ceph_is_both_stores(const struct image_shown *shown, const char *text);

/* --- what clients ask for (ceph/requests.c) ------------------------------------------------- */

/* Whether @url claims to be in Ceph, so that ceph_post_command has to judge it. */
bool ceph_is_location(const struct image_shown *shown, const char *url);
/* The location that the parsed patch @operations adds in Ceph, or NULL. Borrowed. */
const json_t *ceph_posted_location(const struct image_shown *shown, const json_t *operations);
/* The command that accepts a direct snapshot at @location for @image, which the caller may modify.
 * *out is NULL if it was accepted before. TSR_EFORBIDDEN, TSR_EINVAL, TSR_ECONFLICT. */
int ceph_post_command(const struct image_shown *shown, struct meta_view *view,
                      const struct caller *caller, const json_t *image, const json_t *location,
                      json_t **out, struct err *err);
/* TSR_ECONFLICT if the image waits for its direct snapshot, and @caller brings other data. An image
 * whose snapshot is missing takes any. */
int ceph_check_upload(const struct image_shown *shown, struct meta_view *view,
                      const struct caller *caller, const char *id, struct err *err);
/* Answers copy-image to the store `ceph`. The command fills the pool without being asked, so 0
 * only says that waiting makes sense. TSR_ENOENT, TSR_ECONFLICT. */
int ceph_check_copy(struct meta_view *view, const struct caller *caller, const char *id,
                    struct err *err);

/* --- the entries (ceph/entries.c) ----------------------------------------------------------- */

/* *out is a new reference, or NULL if the image has no entry. */
int ceph_entry_get(struct meta_view *view, const char *id, json_t **out);
bool ceph_entry_is(const json_t *entry, const char *state);
/* Whether the snapshot of a posted @entry is in the Ceph of the @setting, and was not missed there.
 */
bool ceph_entry_is_within_reach(const json_t *entry, const char *setting);
/* Whether an entry shows that @pool, which is FSID/POOL, was the setting at some time. */
int ceph_entries_know_pool(struct meta_view *view, const char *pool, bool *out);
/* Whether the cluster has generated the id of @record. Nobody knew such an id before the record
 * existed, so an RBD image of that name was made for it. */
bool ceph_id_is_generated(const json_t *record);
/* Whether a client's @id could pass for a generated one. Its record needs the mark `id_chosen`. */
bool ceph_id_looks_generated(const char *id, int64_t now_us);
/* The command that replaces @old (may be NULL) with @entry, to which it adds id, version, the
 * pools and the time of the last restore. A `pool` that @entry has already stays. */
int ceph_entry_put_command(const struct image_shown *shown, struct meta_view *view, const char *id,
                           const json_t *old, json_t *entry, json_t **out);
/* Adds `image`, `inherited` and `proven` to a stored @entry. They say whether its copy may be
 * removed. */
int ceph_entry_render(struct meta_view *view, json_t *entry);
/* The commands for the changes that `tessera ceph sync` asks for. TSR_EINVAL, TSR_ENOENT,
 * TSR_ECONFLICT. */
int ceph_entry_change(const struct image_shown *shown, struct meta_view *view, const char *id,
                      const json_t *body, json_t **command_out, struct err *err);
int ceph_entry_delete(struct meta_view *view, const char *id, int64_t version, json_t **command_out,
                      struct err *err);

#endif
