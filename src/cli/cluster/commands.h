/* The commands of this folder; commands.c describes them. */
#ifndef CLI_CLUSTER_COMMANDS_H
#define CLI_CLUSTER_COMMANDS_H

#include "cli/cli.h"

extern const struct cli_command cli_cluster_commands[];

int cmd_cluster_init(struct cli *cli);
int cmd_cluster_token(struct cli *cli);
int cmd_cluster_join(struct cli *cli);
int two_hosts_takeover(struct cli *cli);
int cmd_config_list(struct cli *cli);
int cmd_config_get(struct cli *cli);
int cmd_config_set(struct cli *cli);
int cmd_config_unset(struct cli *cli);
int cmd_config_adopt(struct cli *cli);
int cmd_config_confirm(struct cli *cli);
int cmd_cert_list(struct cli *cli);
int cmd_cert_install(struct cli *cli);
int cmd_cert_renew(struct cli *cli);
int cmd_cert_rotate(struct cli *cli);
int cmd_endpoint_show(struct cli *cli);
int cmd_endpoint_move(struct cli *cli);
/* Moves it to @wanted, or with NULL to any host. @wait: after the transfers at the virtual IP. */
int cmd_endpoint_move_to(struct cli *cli, const char *wanted, bool wait);
int cmd_leader_transfer(struct cli *cli);

#endif
