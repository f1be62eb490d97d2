/* The commands of this folder; commands.c describes them. */
#ifndef CLI_REPLICA_COMMANDS_H
#define CLI_REPLICA_COMMANDS_H

#include "cli/cli.h"

extern const struct cli_command cli_replica_commands[];

int cmd_replica_list(struct cli *cli);
int cmd_image_locate(struct cli *cli);
int cmd_image_set_replicas(struct cli *cli);
int cmd_image_verify(struct cli *cli);
int cmd_rebalance(struct cli *cli);
int cmd_scrub_start(struct cli *cli);
int cmd_scrub_status(struct cli *cli);
int cmd_orphans(struct cli *cli);

/* What to call the state of a replica in GET /v1/images/ID/replicas. */
const char *cmd_replica_state(const json_t *replica);
/* Whether this entry of GET /v1/hosts is an image host. */
bool cmd_scrub_host_has_images(const json_t *host);
/* Prints what an answer of ok-to-stop or of a drain says about orphans that no other host has.
 * Returns whether there are any. */
bool cmd_orphans_print_sole(const json_t *answer);

#endif
