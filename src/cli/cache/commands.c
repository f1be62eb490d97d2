#include "cli/cache/commands.h"

const struct cli_command cli_cache_commands[] = {
    {
        .name = "cache list",
        .group = CLI_GROUP_STORAGE,
        .help = "List the caches on hypervisors, and their troubles",
        .options = CLI_OPTIONS(
            CLI_VALUE("--zone", "ZONE", "List only the caches in this zone"),
            CLI_VALUE("--image", "IMAGE",
                      "List only those that hold this image, or any part of it if it is deleted"),
            CLI_VALUE("--tag", "TAG", "List only those that hold an image with this tag")),
        .examples = CLI_EXAMPLES("tessera cache list", "tessera cache list --image debian-12"),
        .run = cmd_cache_list,
    },
    {
        .name = "cache warm",
        .operands = "[IMAGE]",
        .group = CLI_GROUP_STORAGE,
        .help = "Fetch images into caches before a VM needs them",
        .details = "Name an image or a tag, and choose the caches with one of --on, --zone and "
                   "--all. The order stays in force until you cancel it, and caches evict its "
                   "images last. The same command again joins the same order. An order by "
                   "a name follows its listed version.",
        .options = CLI_OPTIONS(
            CLI_VALUE("--tag", "TAG",
                      "Warm all public images, and your project's, that have or get this tag"),
            CLI_VALUE("--on", "CACHES", "Warm these caches, separated by commas"),
            CLI_VALUE("--zone", "ZONE", "Warm the caches in this zone"),
            CLI_FLAG("--all", "Warm all caches"),
            CLI_FLAG("--wait", "Wait for the caches, and exit with 1 if one has failed")),
        .examples = CLI_EXAMPLES("tessera cache warm debian-12 --zone rack1 --wait",
                                 "tessera cache warm --tag golden --all"),
        .run = cmd_cache_warm,
    },
    {
        .name = "cache orders",
        .operands = "[ORDER]",
        .group = CLI_GROUP_STORAGE,
        .help = "List the orders to warm caches, or show one",
        .examples = CLI_EXAMPLES("tessera cache orders"),
        .run = cmd_cache_orders,
    },
    {
        .name = "cache cancel",
        .operands = "ORDER",
        .group = CLI_GROUP_STORAGE,
        .help = "Cancel an order to warm caches",
        .details = "The caches keep its images until they need the space.",
        .examples = CLI_EXAMPLES("tessera cache cancel 5f1c9a0e7b3d2468"),
        .run = cmd_cache_cancel,
    },
    {
        .name = "cache remove",
        .operands = "CACHE",
        .group = CLI_GROUP_STORAGE,
        .help = "Revoke a cache's access to the cluster",
        .details = "Image hosts refuse its certificate at once, and other caches after their next "
                   "report. It needs a token to join again.",
        .examples = CLI_EXAMPLES("tessera cache remove compute17"),
        .run = cmd_cache_remove,
    },
    {0},
};
