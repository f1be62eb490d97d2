/* The commands of this folder; commands.c describes them. */
#ifndef CLI_HELP_COMMANDS_H
#define CLI_HELP_COMMANDS_H

#include "cli/cli.h"

extern const struct cli_command cli_help_commands[];

int help_command(struct cli *cli);
int help_version(struct cli *cli);

#endif
