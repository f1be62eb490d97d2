/* Finds the image whose events somebody asks for. Of a purged one, only the events know the name.
 */
#ifndef CLI_HEALTH_EVENT_IMAGE_H
#define CLI_HEALTH_EVENT_IMAGE_H

#include "cli/cli.h"

/* @word is as for lookup_id. A name means a hidden, deleted or renamed image, or a tenant's, only
 * if it selects no listed one for a change. Prints the reason of a failure, and returns an exit
 * code. */
int event_image_find(struct cli *cli, const char *word, char id_out[CLI_IMAGE_ID]);

#endif
