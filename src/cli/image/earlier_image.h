/* A disk of an export whose image an earlier run has completed (unfinished.h). */
#ifndef CLI_IMAGE_EARLIER_IMAGE_H
#define CLI_IMAGE_EARLIER_IMAGE_H

#include "cli/image/source.h"
#include "cli/image/upload_run.h"

/* Takes the active @image in place of a new one, if it has the data of @s. Returns an exit code,
 * and prints why it failed. */
int earlier_image_adopt(struct cli *cli, struct upload_run *run, struct source *s,
                        const json_t *image);

#endif
