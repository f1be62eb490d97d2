#include "cli/login/commands.h"

const struct cli_command cli_login_commands[] = {
    {
        .name = "whoami",
        .group = CLI_GROUP_ACCESS,
        .help = "Show your user, project, roles and endpoint",
        .details = "The command logs in as all others do, and shows the result. Other projects "
                   "need the id of your project to share images with you.",
        .examples = CLI_EXAMPLES("tessera whoami", "tessera whoami --os-cloud prod"),
        .run = cmd_whoami,
    },
    {
        .name = "openrc",
        .group = CLI_GROUP_ACCESS,
        .help = "Print an RC file for the OpenStack clients",
        .options = CLI_OPTIONS(
            CLI_VALUE("--project", "P", "Log in to this project"),
            CLI_VALUE("--user", "U", "Log in as this user"),
            CLI_VALUE("--interface", "I", "Use the public, internal or admin endpoints")),
        .examples = CLI_EXAMPLES("tessera openrc > admin-openrc",
                                 "tessera openrc --project web --user alice > alice-openrc"),
        .run = cmd_openrc,
    },
    {0},
};
