#include "cli/replica/commands.h"

const struct cli_command cli_replica_commands[] = {
    {
        .name = "replica list",
        .group = CLI_GROUP_STORAGE,
        .help = "List which hosts hold which images",
        .options = CLI_OPTIONS(
            CLI_VALUE("--host", "HOST", "Show only the images of this host"),
            CLI_FLAG("--missing",
                     "Show only images that lack a replica, a zone, or a host that serves them")),
        .examples = CLI_EXAMPLES("tessera replica list --missing"),
        .run = cmd_replica_list,
    },
    {
        .name = "image locate",
        .operands = "ID|NAME",
        .group = CLI_GROUP_STORAGE,
        .help = "Show which hosts hold an image",
        .examples = CLI_EXAMPLES("tessera image locate debian-13"),
        .run = cmd_image_locate,
    },
    {
        .name = "image set-replicas",
        .operands = "ID|NAME N|default",
        .group = CLI_GROUP_STORAGE,
        .help = "Set the number of replicas of one image",
        .details = "With the word default, the cluster's setting applies again. At a terminal, it "
                   "asks before replicas are deleted.",
        .options = CLI_OPTIONS(CLI_FLAG("--yes", "Do not ask for confirmation")),
        .examples = CLI_EXAMPLES("tessera image set-replicas debian-13 2",
                                 "tessera image set-replicas debian-13 default"),
        .run = cmd_image_set_replicas,
    },
    {
        .name = "image verify",
        .operands = "ID|NAME...",
        .layout = "ID|NAME... | --all",
        .group = CLI_GROUP_STORAGE,
        .help = "Verify the replicas of images and repair damage",
        .details = "Every host reads and hashes its replicas of these images.",
        .options = CLI_OPTIONS(
            CLI_FLAG("--all", "Verify all images, including those that can be undeleted"),
            CLI_FLAG("--quick", "Check only that the data is present, without hashing it"),
            CLI_VALUE("--after", "ID",
                      "Resume an interrupted --all, which begins with the highest ID")),
        .examples =
            CLI_EXAMPLES("tessera image verify debian-13", "tessera image verify --all --quick"),
        .run = cmd_image_verify,
    },
    {
        .name = "rebalance",
        .group = CLI_GROUP_STORAGE,
        .help = "Move replicas until the hosts are equally full",
        .details = "The command shows the plan, asks, and reports progress. The rebalance "
                   "continues if you interrupt the command.",
        .options = CLI_OPTIONS(
            CLI_FLAG("--dry-run", "Show the plan, and move nothing"),
            CLI_FLAG("--yes", "Do not ask for confirmation"),
            CLI_VALUE("--plan", "VERSION", "Run exactly the plan that --dry-run showed"),
            CLI_FLAG("--cancel", "Cancel the running rebalance")),
        .examples = CLI_EXAMPLES("tessera rebalance --dry-run", "tessera rebalance"),
        .run = cmd_rebalance,
    },
    {
        .name = "scrub start",
        .group = CLI_GROUP_STORAGE,
        .help = "Start a scrub on all hosts now",
        .details =
            "A scrub reads and hashes all stored data, and repairs damage from other replicas.",
        .examples = CLI_EXAMPLES("tessera scrub start"),
        .run = cmd_scrub_start,
    },
    {
        .name = "scrub status",
        .group = CLI_GROUP_STORAGE,
        .help = "Show the progress and findings of each host's scrub",
        .examples = CLI_EXAMPLES("tessera scrub status"),
        .run = cmd_scrub_status,
    },
    {
        .name = "orphans",
        .operands = "[DIGEST...]",
        .layout = "* [DIGEST...]",
        .group = CLI_GROUP_STORAGE,
        .help = "List, recover or delete data that has no image",
        .details = "Hosts keep data that their records do not explain, such as images that were "
                   "uploaded after a restored backup was made. Fragments are chunks and pieces of "
                   "which no image can be made.",
        .options = CLI_OPTIONS(
            CLI_FLAG("--recover",
                     "Create an image from each orphan, or from the data with these digests"),
            CLI_FLAG("--remove", "Move the orphans of all hosts to the trash"),
            CLI_FLAG(
                "--force",
                "With --remove, include hosts that are down; they delete theirs when they return"),
            CLI_FLAG("--yes", "Do not ask for confirmation")),
        .examples = CLI_EXAMPLES("tessera orphans", "tessera orphans --recover"),
        .run = cmd_orphans,
    },
    {0},
};
