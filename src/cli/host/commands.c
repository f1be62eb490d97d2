#include "cli/host/commands.h"

const struct cli_command cli_host_commands[] = {
    {
        .name = "host list",
        .group = CLI_GROUP_HOSTS,
        .help = "List the hosts with their state and free space",
        .examples = CLI_EXAMPLES("tessera host list"),
        .run = cmd_host_list,
    },
    {
        .name = "host show",
        .operands = "HOST",
        .group = CLI_GROUP_HOSTS,
        .help = "Show a host's state, addresses and disks",
        .details = "HOST is a name, or an ID from the list of hosts.",
        .examples = CLI_EXAMPLES("tessera host show host2"),
        .run = cmd_host_show,
    },
    {
        .name = "ok-to-stop",
        .operands = "HOST...",
        .group = CLI_GROUP_HOSTS,
        .help = "Check whether hosts can be stopped safely",
        .details =
            "The command reports whether the quorum, the virtual IP or any image depends on "
            "these hosts. It exits with 1 if so. A yes reserves nothing, but hosts in maintenance "
            "count as stopped. So a script begins the maintenance, and then asks again.",
        .options = CLI_OPTIONS(CLI_VALUE("--zone", "ZONE", "Check all hosts of this zone")),
        .examples = CLI_EXAMPLES("tessera ok-to-stop host2", "tessera ok-to-stop --zone rack1"),
        .run = cmd_ok_to_stop,
    },
    {
        .name = "host maintenance",
        .operands = "HOST on|off",
        .group = CLI_GROUP_HOSTS,
        .help = "Begin or end a short planned stop of a host",
        .details = "The cluster does not rebuild the replicas of a host in maintenance elsewhere.",
        .options =
            CLI_OPTIONS(CLI_FLAG("--wait", "Let the transfers at the virtual IP finish first")),
        .examples = CLI_EXAMPLES("tessera host maintenance host2 on --wait",
                                 "tessera host maintenance host2 off"),
        .run = cmd_host_maintenance,
    },
    {
        .name = "drain",
        .operands = "HOST",
        .group = CLI_GROUP_HOSTS,
        .help = "Move all replicas off a host before you retire it",
        .details = "The command shows the plan, asks, and reports progress until the host is "
                   "empty. The drain continues if you interrupt the command. The exit code is 0 "
                   "even if the quorum or the virtual IP still needs the host, so ask `tessera "
                   "ok-to-stop HOST` before you stop it.",
        .options = CLI_OPTIONS(
            CLI_FLAG("--yes", "Do not ask for confirmation"),
            CLI_FLAG("--cancel", "Cancel the drain, so that the host accepts images again")),
        .examples = CLI_EXAMPLES("tessera drain host2",
                                 "tessera drain host2 --yes && tessera ok-to-stop host2"),
        .run = cmd_drain,
    },
    {
        .name = "host remove",
        .operands = "HOST",
        .group = CLI_GROUP_HOSTS,
        .help = "Remove a host from the cluster permanently",
        .details =
            "Unless the host is dead, first drain it, ask `tessera ok-to-stop HOST`, and stop it.",
        .options = CLI_OPTIONS(
            CLI_FLAG("--force", "Remove the host even though it is up"),
            CLI_FLAG("--lose-images", "Remove the host even if it has the only copy of some data"),
            CLI_FLAG("--yes", "Do not ask for confirmation")),
        .examples = CLI_EXAMPLES("tessera host remove host2"),
        .run = cmd_host_remove,
    },
    {
        .name = "host role",
        .operands = "HOST image|witness",
        .group = CLI_GROUP_HOSTS,
        .help = "Make a host an image host or a witness",
        .details = "A witness counts toward the quorum, but stores no images.",
        .examples = CLI_EXAMPLES("tessera host role host3 witness"),
        .run = cmd_host_role,
    },
    {
        .name = "host rename",
        .operands = "HOST NEW",
        .group = CLI_GROUP_HOSTS,
        .help = "Rename a host",
        .examples = CLI_EXAMPLES("tessera host rename host2 rack1-b"),
        .run = cmd_host_rename,
    },
    {
        .name = "host allow-virtual-ip",
        .group = CLI_GROUP_HOSTS,
        .help = "Let this host's service set a virtual IP",
        .details = "Run this as root, on one host after the other. It grants CAP_NET_ADMIN and "
                   "CAP_NET_RAW to the unit, and restarts the service if that lacks them. "
                   "`cluster init` and `cluster join` do the same.",
        .examples = CLI_EXAMPLES("tessera host allow-virtual-ip"),
        .run = sandbox_allow_virtual_ip,
    },
    {
        .name = "host reset",
        .group = CLI_GROUP_HOSTS,
        .help = "Make this host forget its cluster, but keep its data",
        .details = "Afterwards the host can join the cluster again, or restore a backup.",
        .options =
            CLI_OPTIONS(CLI_VALUE("--config", "FILE",
                                  "Read this settings file to find a host that is not running"),
                        CLI_FLAG("--yes", "Do not ask for confirmation")),
        .examples = CLI_EXAMPLES("tessera host reset"),
        .run = cmd_host_reset,
    },
    {0},
};
