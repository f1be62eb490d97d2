/* Gives a cluster the image data that it lacks, from a backup directory. It keeps no state: what is
 * still to do follows from what the hosts can read, so it may be killed and run again. */
#ifndef AGENTS_BACKUP_FILL_H
#define AGENTS_BACKUP_FILL_H

#include "agents/backup/backup_dir.h"
#include "cli/cli.h"

/* Call it after cli_connect. It prints its progress and the images that cannot be served. CLI_OK:
 * each image had a whole replica on a running host after the last one was sent. @quick: replicas
 * that were there before are not hashed. *result_out: {images, bytes, unserved: [{id, name,
 * cause}]}, or NULL if the cluster stopped answering. */
int fill_run(struct cli *cli, const struct backup_dir *dir, bool quick, json_t **result_out);

#endif
