/* The images that cannot be downloaded, although the Image API calls them active. */
#ifndef CLI_IMAGE_FAULTS_H
#define CLI_IMAGE_FAULTS_H

#include "cli/cli.h"

struct fault_words {
    const char *mark;        /* stands in place of the status */
    const char *explanation; /* whole sentences */
};

/* Asks about the image @id, or about all if that is NULL. Returns a new reference, or NULL if the
 * service does not say: Glance lacks the call. The other functions accept NULL. */
json_t *faults_read(struct cli *cli, const char *id);
/* NULL: no fault of the image's data is known. */
const struct fault_words *faults_find(const json_t *faults, const json_t *image);
/* Asks whether the hosts know that the data of @image is lost. */
bool faults_is_lost(struct cli *cli, const json_t *image);
/* Says on standard error if the hosts could not name all images that have a fault. */
void faults_mention_unnamed(const json_t *faults);

#endif
