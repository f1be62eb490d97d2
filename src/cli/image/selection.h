/* The images that a deletion or a purge takes by a filter. */
#ifndef CLI_IMAGE_SELECTION_H
#define CLI_IMAGE_SELECTION_H

#include "cli/change.h"
#include "cli/image/filter.h"

/* Adds what `image list` shows for @f, except for images that must not or cannot go in bulk, which
 * it names. The limit counts only the images that will go. Returns an exit code, and prints why it
 * failed. */
int selection_make(struct change *c, const struct filter *f);
/* Marks the selected images that are protected, or that the caller may not delete. */
void selection_foresee_refusals(struct change *c);
/* Prints each image with its size, time and owner, and their sum, as a preview. @selection: records
 * by their ids. @projects: as of project_names. */
void selection_print(const struct cli *cli, json_t *selection, const json_t *projects);

#endif
