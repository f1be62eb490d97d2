/* Changes the record of an image. */
#ifndef CLI_IMAGE_IMAGE_PATCH_H
#define CLI_IMAGE_IMAGE_PATCH_H

#include "cli/cli.h"

/* Takes @changes, a JSON patch that may be empty. @failure: what the user reads before the reason.
 */
int image_patch_send(struct cli *cli, const char *id, json_t *changes, const char *failure);
/* Appends one operation on the field or property @key. @value is borrowed, and may be NULL. */
void image_patch_add(json_t *changes, const char *op, const char *key, json_t *value);

#endif
