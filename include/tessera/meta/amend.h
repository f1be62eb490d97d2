/* What a meta_amend_fn needs in order to store a description of a change together with that change.
 *
 * The description is made before the change is applied, so another change may come between. A guard
 * in the same batch then refuses it, and meta_submit has the command amended again. The command's
 * maker sees only the last outcome. Thread: the view's owner. */
#ifndef TESSERA_META_AMEND_H
#define TESSERA_META_AMEND_H

#include "tessera/meta.h"

/* Applies @command to the view, and stores nothing. *changes_out is a new reference to
 * {images, members, tasks}. Each is an array of {old?, next?}, with the records that the command
 * would write. Returns the code with which the command would be refused, or an error. */
int meta_preview(struct meta_view *view, const json_t *command, int64_t now_us,
                 json_t **changes_out);

/* No image has this version, so a guard with it refuses always. */
enum { META_NO_VERSION = 0 };
/* A command for a batch. It changes nothing, and is refused unless the image has @version. NULL:
 * out of memory. */
json_t *meta_guard(const char *image_id, int64_t version);
/* Appends commands to the array @commands that raise the version of the record @image, and leave
 * all else as it is. So the guards of other batches notice this one. They must follow a guard for
 * that record, and count as guards themselves. */
void meta_guard_raise(const json_t *image, json_t *commands);
static inline bool meta_is_guard(const json_t *command)
{
    return json_bool(command, "guard", false);
}

#endif
