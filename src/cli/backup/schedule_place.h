/* The directory and the host of a scheduled backup. */
#ifndef CLI_BACKUP_SCHEDULE_PLACE_H
#define CLI_BACKUP_SCHEDULE_PLACE_H

#include "cli/cli.h"

/* Checks that the absolute @dir is fit for backups with data of the cluster with this @status, and
 * prepares it if it is new. False: the reason was printed. */
bool schedule_place_prepare(const struct cli *cli, const json_t *status, const char *dir);
/* The host that has answered with this @status, or NULL. */
const json_t *schedule_place_host(const json_t *status);
/* For a run on a host, adds to its @facts where it ran: `beside_data` if the existing @dir is on a
 * file system with that host's data, and if it is @scheduled, `host_id` and `by_timer`. */
void schedule_place_describe(struct cli *cli, const char *dir, bool scheduled, json_t *facts);

#endif
