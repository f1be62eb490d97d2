/* The versions of an image are the images with one owner and one name. Only the current one should
 * be listed, and the others hidden. */
#ifndef CLI_IMAGE_VERSIONS_H
#define CLI_IMAGE_VERSIONS_H

#include "cli/cli.h"

/* Takes the first @keep active versions of each image out of @images, which has the newest first.
 * It also takes out what is no version to go back to, such as a running upload. */
void versions_spare(json_t *images, int64_t keep);

/* These print a note if there is cause for it, and nothing if the host does not answer. */

/* Names the images of other owners that a switch to @image has left listed, if the user has
 * probably meant to replace them. */
void versions_tell_rivals(struct cli *cli, const json_t *image);
/* Says that the imported @image has become the newest of its name, however old its data is. */
void versions_tell_newest(struct cli *cli, const json_t *image);

#endif
