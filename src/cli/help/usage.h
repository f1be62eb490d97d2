/* Makes the texts of a usage line from a command's declaration. The caller frees them. */
#ifndef CLI_HELP_USAGE_H
#define CLI_HELP_USAGE_H

#include "cli/command.h"

/* "--keep N" */
char *usage_of_option(const struct cli_option *option);
/* What follows the command's name: "DIRECTORY [--keep N] [--dry-run]". */
char *usage_of_command(const struct cli_command *command);

#endif
