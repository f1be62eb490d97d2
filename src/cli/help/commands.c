#include "cli/help/commands.h"

const struct cli_command cli_help_commands[] = {
    {
        .name = "help",
        .operands = "[COMMAND]",
        .group = CLI_GROUP_HELP,
        .help = "Show a command's options and examples",
        .examples = CLI_EXAMPLES("tessera help image", "tessera help image upload"),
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
