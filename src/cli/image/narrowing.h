/* A name that gets a narrower visibility leaves none of its versions more open. */
#ifndef CLI_IMAGE_NARROWING_H
#define CLI_IMAGE_NARROWING_H

#include "cli/cli.h"

/* @image has just got the @visibility. This gives it to the more open versions too, or only names
 * them unless @by_name. Returns an exit code, and prints the reason for a failure. */
int narrowing_of_others(struct cli *cli, const json_t *image, bool by_name, const char *visibility);

#endif
