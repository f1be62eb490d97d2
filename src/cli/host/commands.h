/* The commands of this folder; commands.c describes them. */
#ifndef CLI_HOST_COMMANDS_H
#define CLI_HOST_COMMANDS_H

#include "cli/cli.h"

extern const struct cli_command cli_host_commands[];

int cmd_host_list(struct cli *cli);
int cmd_host_show(struct cli *cli);
int cmd_ok_to_stop(struct cli *cli);
int cmd_host_maintenance(struct cli *cli);
int cmd_drain(struct cli *cli);
int cmd_host_remove(struct cli *cli);
int cmd_host_role(struct cli *cli);
int cmd_host_rename(struct cli *cli);
int sandbox_allow_virtual_ip(struct cli *cli);
int cmd_host_reset(struct cli *cli);

#endif
