/* How the commands that make images end. */
#ifndef CLI_IMAGE_NEW_IMAGES_H
#define CLI_IMAGE_NEW_IMAGES_H

#include "cli/cli.h"

/* Prints the ids in the array of records @images, or with -o json the records. It warns of an image
 * that only administrators see. */
void new_images_print(const struct cli *cli, json_t *images);

#endif
