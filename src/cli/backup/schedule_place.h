/* The directory of a scheduled backup. */
#ifndef CLI_BACKUP_SCHEDULE_PLACE_H
#define CLI_BACKUP_SCHEDULE_PLACE_H

#include "cli/cli.h"

/* Checks that the absolute @dir is fit for backups with data of the cluster with this @status, and
 * prepares it if it is new. False: the reason was printed. */
bool schedule_place_prepare(const struct cli *cli, const json_t *status, const char *dir);
/* Whether the existing @dir is known to be on a file system with data of the host at the socket. */
bool schedule_place_is_beside_data(struct cli *cli, const char *dir);

#endif
