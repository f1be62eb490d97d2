#include "cli/help/commands.h"

const struct cli_command cli_help_commands[] = {
    {
        .name = "help",
        .operands = "[COMMAND|PAGE]",
        .group = CLI_GROUP_HELP,
        .help = "Explain a command, or show a page of the manual",
        .examples = CLI_EXAMPLES("tessera help image", "tessera help image upload",
                                 "tessera help docs/disks.md | less"),
        .run = help_command,
    },
    {
        .name = "version",
        .group = CLI_GROUP_HELP,
        .help = "Print the version of this program",
        .examples = CLI_EXAMPLES("tessera version"),
        .run = help_version,
    },
    {0},
};
