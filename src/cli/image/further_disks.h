/* Warnings about the images of an OVA's further disks. The command chooses their names, so the user
 * may not think of them. */
#ifndef CLI_IMAGE_FURTHER_DISKS_H
#define CLI_IMAGE_FURTHER_DISKS_H

#include "cli/cli.h"

/* For each of the new @images behind the first: another listed image of its owner has its name. */
void further_disks_warn_of_namesakes(struct cli *cli, const json_t *images);
/* @winner has replaced the versions that were @listed, but their further disks stay listed. */
void further_disks_warn_of_old_build(struct cli *cli, const json_t *listed, const json_t *winner);

#endif
