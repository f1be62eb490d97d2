#include "cli/ceph/commands.h"

#define ACCESS_OPTIONS                                                                          \
    CLI_VALUE("--ceph-conf", "FILE", "Read Ceph's settings from FILE (default: Ceph's own)"),   \
        CLI_VALUE("--ceph-user", "NAME", "Act as this user of Ceph (default: tessera)"),        \
        CLI_VALUE("--keyring", "FILE", "Read that user's key from FILE (default: Ceph's own)"), \
        CLI_VALUE("--timeout", "TIME",                                                          \
                  "End a call to Ceph after TIME without an answer or progress (default: 60s)")

const struct cli_command cli_ceph_commands[] = {
    {
        .name = "ceph sync",
        .group = CLI_GROUP_STORAGE,
        .help = "Keep copies of the raw images in the Ceph pool",
        .details = "The command copies active raw images into the pool that ceph_pool names, reads "
                   "Nova's snapshots back, and removes the copies of deleted images. It works only "
                   "on the host that holds the admin endpoint. The unit tessera-ceph runs it with "
                   "--watch on every host. It is safe to interrupt, to repeat, and to run beside "
                   "the unit. Without --watch, it exits with 1 if something has failed.",
        .options =
            CLI_OPTIONS(CLI_FLAG("--watch", "Keep running, and look for work every few seconds"),
                        CLI_FLAG("--adopt", "Take over each RBD image that has the id and the data "
                                            "of an image, or the id of a missing snapshot"),
                        ACCESS_OPTIONS),
        .examples = CLI_EXAMPLES("tessera ceph sync", "tessera ceph sync --adopt"),
        .run = cmd_ceph_sync,
    },
    {
        .name = "ceph list",
        .group = CLI_GROUP_STORAGE,
        .help = "Show which images are in the Ceph pool, and why not",
        .details = "The list shows what the cluster has recorded, and needs no access to Ceph.",
        .examples = CLI_EXAMPLES("tessera ceph list"),
        .run = cmd_ceph_list,
    },
    {
        .name = "ceph check",
        .group = CLI_GROUP_STORAGE,
        .help = "Check this host's access to the Ceph pool",
        .details = "The command compares Ceph's FSID with ceph_pool, and writes, reads and removes "
                   "a small RBD image. It warns if the key also opens other pools than data pools "
                   "and former pools.",
        .options = CLI_OPTIONS(ACCESS_OPTIONS),
        .examples = CLI_EXAMPLES("tessera ceph check"),
        .run = cmd_ceph_check,
    },
    {0},
};
