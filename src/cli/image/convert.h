/* `image upload --convert`: converts a disk with qemu-img on the user's machine. */
#ifndef CLI_IMAGE_CONVERT_H
#define CLI_IMAGE_CONVERT_H

#include "cli/image/source.h"

/* Reads all of @s, and makes it a temporary file in the format @target. An ISO image stays as it
 * is, and so does a disk that is in that format already, unless Nova would refuse it.
 *
 * *@format is what the user has declared, or NULL, and becomes the format of the result. @fields:
 * the image's properties that the user gave. Returns an exit code, and prints why it failed. */
int convert_source(const struct cli *cli, struct source *s, const json_t *fields,
                   const char *target, const char **format);

#endif
