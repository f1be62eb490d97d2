/* The commands of this folder; commands.c describes them. */
#ifndef CLI_MIRROR_COMMANDS_H
#define CLI_MIRROR_COMMANDS_H

#include "cli/cli.h"

extern const struct cli_command cli_mirror_commands[];

int cmd_mirror(struct cli *cli);
int cmd_mirror_list(struct cli *cli);
int cmd_mirror_promote(struct cli *cli);
int cmd_project_pairs(struct cli *cli);
int cmd_project_pair(struct cli *cli);
int cmd_project_unpair(struct cli *cli);

#endif
