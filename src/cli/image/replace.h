/* The option --replace of `image upload`, `image copy` and `image set`. A new version arrives as a
 * hidden image, and one request then lists it and hides its predecessor. Calls that return an exit
 * code print the reason for a failure. */
#ifndef CLI_IMAGE_REPLACE_H
#define CLI_IMAGE_REPLACE_H

#include "cli/cli.h"

/* Takes the option out of the words. If it is there, the @fields become those of a hidden image. */
bool replace_take(struct cli *cli, json_t *fields);
/* Asks before a transfer whether the hosts would let an image with this @name and these resolved
 * @fields replace the listed version. */
int replace_check_first(struct cli *cli, const char *name, const json_t *fields);
/* Lists the only one of @images, which has just been made, and puts its new record there. If the
 * listed version is equal to it, that one stays and takes its place in @images. */
int replace_publish(struct cli *cli, json_t *images);
/* Lists the image that the first operand names. @name: its new name, or NULL. */
int replace_with_operand(struct cli *cli, const char *name);

#endif
