#include "cli/volume/commands.h"

static const char config_help[] = "Read FILE instead of /etc/tessera/volumes.conf";

const struct cli_command cli_volume_commands[] = {
    {
        .name = "volume sync",
        .group = CLI_GROUP_STORAGE,
        .help = "Create, mount and grow this host's Cinder volumes",
        .details = "Each volume of the block storage service becomes a disk of this host. "
                   "The unit tessera-volumes runs this command as root, at boot and every minute. "
                   "It is safe to interrupt and to repeat.",
        .options = CLI_OPTIONS(CLI_VALUE("--config", "FILE", config_help)),
        .examples = CLI_EXAMPLES("tessera volume sync"),
        .run = cmd_volume_sync,
    },
    {
        .name = "volume list",
        .group = CLI_GROUP_STORAGE,
        .help = "List this host's volumes",
        .options =
            CLI_OPTIONS(CLI_FLAG("--all", "Include the volumes of the cluster's other hosts"),
                        CLI_VALUE("--config", "FILE", config_help)),
        .examples = CLI_EXAMPLES("tessera volume list --all"),
        .run = cmd_volume_list,
    },
    {
        .name = "volume grow",
        .operands = "[ID] [SIZE]",
        .group = CLI_GROUP_STORAGE,
        .help = "Extend a volume, or add another one",
        .details = "SIZE is the new size; without it, the volume grows by half. The beginning of "
                   "an id is enough.",
        .options = CLI_OPTIONS(CLI_FLAG("--add", "Create another volume instead; this takes no ID"),
                               CLI_VALUE("--config", "FILE", config_help)),
        .examples = CLI_EXAMPLES("tessera volume grow 3f2a 500GiB", "tessera volume grow --add"),
        .run = cmd_volume_grow,
    },
    {
        .name = "volume retire",
        .operands = "ID",
        .group = CLI_GROUP_STORAGE,
        .help = "Move the data off a volume and delete it",
        .details = "The data moves to the host's other disks while it serves. If you interrupt the "
                   "command, the timer finishes the work.",
        .options = CLI_OPTIONS(
            CLI_FLAG("--accept-data-loss",
                     "Delete a volume that cannot be read, even if it may hold an only copy"),
            CLI_FLAG("--yes", "Do not ask for confirmation"),
            CLI_VALUE("--config", "FILE", config_help)),
        .examples = CLI_EXAMPLES("tessera volume retire 3f2a"),
        .run = cmd_volume_retire,
    },
    {
        .name = "volume adopt",
        .operands = "ID",
        .group = CLI_GROUP_STORAGE,
        .help = "Take over the volume of a dead host",
        .details = "The data on the volume is not copied again. Switch the other machine off "
                   "first, because two machines that mount one volume destroy it.",
        .options =
            CLI_OPTIONS(CLI_FLAG("--host-is-off", "Confirm that the other machine is switched off"),
                        CLI_VALUE("--config", "FILE", config_help)),
        .examples =
            CLI_EXAMPLES("tessera volume adopt 3f2a61c0-8d1e-4b7a-9c55-0e6f1a2b3c4d --host-is-off"),
        .run = cmd_volume_adopt,
    },
    {0},
};
