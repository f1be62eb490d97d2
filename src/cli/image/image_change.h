/* The steps of cli/change.h that the verbs for images share. A thing's key is the image's id. */
#ifndef CLI_IMAGE_IMAGE_CHANGE_H
#define CLI_IMAGE_IMAGE_CHANGE_H

#include "cli/change.h"
#include "cli/image/lookup.h"

/* The image is changed only while all its facts hold (model/image_facts.h). */
void image_change_add(struct change *c, json_t *image);

/* These select the images that the operands name, or deleted ones. They fail if one is not found,
 * so that a mistyped name changes nothing. The second selection goes by the ids that were shown. */
int image_change_select(struct change *c, enum lookup_purpose purpose);
int image_change_select_first(struct change *c, enum lookup_purpose purpose); /* one operand */
int image_change_select_deleted(struct change *c, enum lookup_purpose purpose);

/* Changes the one image that the first operand names. @act gets its record. */
int image_change_one(struct cli *cli, const char *done, int (*act)(struct change *c, json_t *image),
                     void *arg);
/* The same, with another meaning of a name. */
int image_change_for(struct cli *cli, enum lookup_purpose purpose, const char *done,
                     int (*act)(struct change *c, json_t *image), void *arg);

/* With --json, prints {id, name} of each image that was changed, or for a dry run the records that
 * are selected. */
void image_change_print_done(struct change *c);

#endif
