/* Images that were deleted while the setting delete_delay was on (docs/adr/0018-undelete.md).
 *
 * Such an image keeps its record, which gets the field `deleted`: {at, until}. Walks and scans by
 * manifest still meet it, so its data is placed, repaired and guarded like any other. Listings,
 * meta_image_get and meta_image_text do not find it. Thread: the view's owner. */
#ifndef TESSERA_META_SOFT_DELETE_H
#define TESSERA_META_SOFT_DELETE_H

#include "tessera/meta.h"
#include "tessera/meta/usage.h"

#define SOFT_DELETE_SETTING "delete_delay"
enum { SOFT_DELETE_DELAY_MAX_S = 365 * 24 * 3600 };

static inline bool soft_delete_marks(const json_t *image)
{
    return json_obj(image, "deleted") != NULL;
}

/* The setting in seconds; 0: it is off. */
int soft_delete_delay(struct meta_view *v, int64_t *seconds_out);
/* TSR_ENOENT unless the image is deleted and can still be undeleted. A new reference. */
int soft_delete_get(struct meta_view *v, const char *id, json_t **out);
/* As meta_image_text, but it also finds such an image. It is for those who look after data. */
int soft_delete_any_text(struct meta_view *v, const char *id, struct meta_text *out);
/* At most @limit such records whose ids follow @after ("": from the start). @owner NULL: of all
 * projects. A new reference. */
int soft_delete_list(struct meta_view *v, const char *owner, const char *after, size_t limit,
                     json_t **array_out);
/* The number and the size of all of them. */
int soft_delete_usage(struct meta_view *v, struct meta_usage *out);

/* When the delay of a deleted image began. Usually that is the date of its deletion. But a backup
 * cannot know that an image was undeleted after it, so a restore starts the delay again. So does
 * the leader if a wrong clock has given that date. Times are in microseconds since 1970. */
struct soft_delete_start {
    int64_t at_us, delay_us;
    int64_t restored_us; /* the cluster's last restore, or 0 */
    bool noted;          /* it comes from soft_delete_note_start */
    bool disputed;       /* the clocks disagreed then, and have not agreed since */
};
int soft_delete_start(struct meta_view *v, const json_t *image, struct soft_delete_start *out);
/* The command that stores another start. It holds until the next undeletion or restore. */
json_t *soft_delete_note_start(const json_t *image, const struct soft_delete_start *start);
/* When that delay ends. */
int soft_delete_due(struct meta_view *v, const json_t *image, int64_t *at_out);

#endif
