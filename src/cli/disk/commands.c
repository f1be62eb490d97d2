#include "cli/disk/commands.h"

const struct cli_command cli_disk_commands[] = {
    {
        .name = "disk list",
        .operands = "[HOST]",
        .group = CLI_GROUP_STORAGE,
        .help = "List the disks of all hosts, or of one",
        .examples = CLI_EXAMPLES("tessera disk list", "tessera disk list host2 -o json"),
        .run = cmd_disk_list,
    },
    {
        .name = "disk add",
        .operands = "DIR",
        .group = CLI_GROUP_STORAGE,
        .help = "Store this host's image data on a further disk",
        .details =
            "DIR is an empty directory on a mounted file system. Run by root, the command gives it "
            "to the service's user. The host needs no restart, and remembers the disk.",
        .examples = CLI_EXAMPLES("tessera disk add /srv/disk2"),
        .run = cmd_disk_add,
    },
    {
        .name = "disk drain",
        .operands = "DIR",
        .group = CLI_GROUP_STORAGE,
        .help = "Move a disk's data to this host's other disks",
        .details = "Images stay available. The drain continues if you interrupt the command.",
        .options = CLI_OPTIONS(CLI_FLAG("--no-wait", "Return as soon as the drain has begun"),
                               CLI_FLAG("--cancel", "End the drain, and use the disk again")),
        .examples = CLI_EXAMPLES("tessera disk drain /srv/disk2"),
        .run = cmd_disk_drain,
    },
    {
        .name = "disk remove",
        .operands = "DIR",
        .group = CLI_GROUP_STORAGE,
        .help = "Forget a disk that is drained or has failed",
        .details = "A failed disk is removed only after each image of this host has been read and "
                   "hashed without it, here or on another host. No data is deleted.",
        .options =
            CLI_OPTIONS(CLI_FLAG("--accept-data-loss", "Remove a failed disk without that check")),
        .examples = CLI_EXAMPLES("tessera disk remove /srv/disk2"),
        .run = cmd_disk_remove,
    },
    {
        .name = "disk refetch",
        .operands = "DIR",
        .group = CLI_GROUP_STORAGE,
        .help = "Fetch a failed disk's data from other hosts now",
        .details = "Otherwise the host waits for the disk as long as disk_refetch_ms says.",
        .examples = CLI_EXAMPLES("tessera disk refetch /srv/disk2"),
        .run = cmd_disk_refetch,
    },
    {
        .name = "disk adopt",
        .operands = "DIR",
        .group = CLI_GROUP_STORAGE,
        .help = "Take over a disk of a dead host, with its data",
        .details =
            "That host must have been removed from the cluster, or be down and declared off.",
        .options =
            CLI_OPTIONS(CLI_FLAG("--host-is-off", "Declare that the disk's host is switched off")),
        .examples = CLI_EXAMPLES("tessera disk adopt /srv/disk2 --host-is-off"),
        .run = cmd_disk_adopt,
    },
    {0},
};
