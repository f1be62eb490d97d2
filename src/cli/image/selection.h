/* The images that a deletion or a purge takes by a filter. A selection is an object of records by
 * their ids, so that exactly those go which the user has seen. */
#ifndef CLI_IMAGE_SELECTION_H
#define CLI_IMAGE_SELECTION_H

#include "cli/image/filter.h"

/* Adds what `image list` shows for @f, except for images that must not or cannot go in bulk, which
 * it names. Returns an exit code, and prints why it failed. */
int selection_make(struct cli *cli, const struct filter *f, json_t *selection);
/* Prints each image with its size, time and owner, and their sum, to where questions go. */
void selection_print(const struct cli *cli, json_t *selection);

#endif
