/* The option --replace of `image upload` and `image copy`. A new version arrives as a hidden image,
 * and a switch (switching.h) then lists it. Calls that return an exit code print the reason for a
 * failure. */
#ifndef CLI_IMAGE_REPLACE_H
#define CLI_IMAGE_REPLACE_H

#include "cli/image/from_url.h"

/* Takes the option out of the words. If it is there, the @fields become those of a hidden image. */
bool replace_take(struct cli *cli, json_t *fields);
/* Asks before a transfer whether the hosts would let an image with this @name and these resolved
 * @fields replace the listed version. */
int replace_check_first(struct cli *cli, const char *name, const json_t *fields);
/* Refuses the upload @o of a plain disk whose @fields do not state the firmware, the disk bus or
 * the architecture, if the listed version of @name has another one than Nova's default. */
int replace_check_machine(struct cli *cli, const struct upload_options *o, const char *name,
                          const json_t *fields);
/* Lists the only one of @images, which @o has just made with the user's @fields, and puts its new
 * record there. If the listed version is equal to it, that one stays and takes its place. */
int replace_publish(struct cli *cli, const struct upload_options *o, const json_t *fields,
                    json_t *images);

#endif
