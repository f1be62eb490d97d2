#include "cli/migrate/commands.h"

const struct cli_command cli_migrate_commands[] = {
    {
        .name = "migrate glance",
        .layout = "* [--glance-config]",
        .group = CLI_GROUP_BACKUP,
        .help = "Copy all images from Glance",
        .details = "Run the command again to copy what has changed since.",
        .options = CLI_OPTIONS(
            CLI_REQUIRED(
                "--from", "CLOUD",
                "Read from this cloud of clouds.yaml; envvars stands for the OS_* variables"),
            CLI_FLAG("--plan", "Show what would be copied and how long it would take"),
            CLI_VALUE("--glance-config", "FILE",
                      "With --plan, print the settings that match this glance-api.conf"),
            CLI_FLAG("--check",
                     "Compare both sides, change nothing, and exit with 1 if they differ"),
            CLI_FLAG(
                "--delete",
                "Delete migrated images that Glance has deleted, unless they have changed here"),
            CLI_FLAG("--yes", "Do not ask for confirmation"),
            CLI_FLAG("--force", "Begin even if there seems to be too little space"),
            CLI_VALUE("--jobs", "N", "Copy N images at a time (default: 4, at most 32)"),
            CLI_REPEATED("--fingerprint", "SHA256",
                         "Trust the server certificate with this fingerprint; may be repeated")),
        .examples = CLI_EXAMPLES("tessera migrate glance --from mycloud --plan",
                                 "tessera migrate glance --from mycloud"),
        .run = cmd_migrate_glance,
    },
    {0},
};
