#include "cli/mirror/commands.h"

const struct cli_command cli_mirror_commands[] = {
    {
        .name = "mirror",
        .group = CLI_GROUP_BACKUP,
        .help = "Follow the images of another cluster",
        .details =
            "Each run copies what has changed at the source. The copies are read-only here "
            "until they are promoted. The unit tessera-mirror runs this command under a "
            "timer. A run without --every keeps to the tags of the last run that had it, and "
            "to its delay if that is longer, unless you give these options.",
        .options = CLI_OPTIONS(
            CLI_REQUIRED("--from", "CLOUD",
                         "Read from this cloud of clouds.yaml or /etc/tessera/mirror.yaml; "
                         "envvars stands for the OS_* variables"),
            CLI_REPEATED("--tag", "TAG",
                         "Copy only images with this tag; may be repeated for any of several"),
            CLI_VALUE("--rate", "SIZE", "Receive at most so many bytes a second"),
            CLI_VALUE("--delete-after", "DURATION",
                      "Keep an image so long after the source has deleted it (default: 7d)"),
            CLI_FLAG("--adopt",
                     "Go back after a failover, or else let the source take over images here "
                     "that have its ids and data"),
            CLI_FLAG(
                "--promote",
                "With --adopt at the first site, end the way back if all its images have arrived"),
            CLI_FLAG("--yes", "Let --adopt take a promotion back without asking"),
            CLI_FLAG("--dry-run", "Show what a run would do, and change nothing"),
            CLI_VALUE("--every", "DURATION",
                      "Remember --tag and --delete-after, and warn in the status if no run "
                      "succeeds at this interval"),
            CLI_VALUE(
                "--jobs", "N",
                "Copy N chunks or small images at a time (default: 4 chunks, 8 images; at most 8)"),
            CLI_VALUE("--spool", "DIR",
                      "Keep chunks here until they are stored (default: ~/.cache/tessera-mirror)"),
            CLI_REPEATED("--fingerprint", "SHA256",
                         "Trust the server certificate with this fingerprint; may be repeated")),
        .examples = CLI_EXAMPLES("tessera mirror --from source",
                                 "tessera mirror --from source --tag golden --rate 10MiB"),
        .run = cmd_mirror,
    },
    {
        .name = "mirror list",
        .group = CLI_GROUP_BACKUP,
        .help = "List the mirrored images",
        .examples = CLI_EXAMPLES("tessera mirror list"),
        .run = cmd_mirror_list,
    },
    {
        .name = "mirror promote",
        .operands = "IMAGE...",
        .layout = "IMAGE... | --all",
        .group = CLI_GROUP_BACKUP,
        .help = "Make mirrored images this cluster's own",
        .details = "They can then be changed here, and follow the source no more. The source need "
                   "not answer. A name promotes all its versions.",
        .options = CLI_OPTIONS(
            CLI_FLAG("--all",
                     "Promote all mirrored images, or on the way back all that it has brought"),
            CLI_FLAG("--yes", "Do not ask for confirmation")),
        .examples =
            CLI_EXAMPLES("tessera mirror promote debian-12", "tessera mirror promote --all"),
        .run = cmd_mirror_promote,
    },
    {
        .name = "project pairs",
        .group = CLI_GROUP_BACKUP,
        .help = "List the partners of a source's projects",
        .details =
            "A migration or a mirror gives each project's images and shares to its partner here.",
        .examples = CLI_EXAMPLES("tessera project pairs"),
        .run = cmd_project_pairs,
    },
    {
        .name = "project pair",
        .operands = "THEIRS OURS",
        .group = CLI_GROUP_BACKUP,
        .help = "Give a source's project a partner here",
        .details = "Both projects are given by name or id. The copied images and shares of THEIRS "
                   "go to OURS at once. The source need not answer.",
        .options = CLI_OPTIONS(
            CLI_VALUE("--source", "SOURCE", "Choose among several sources by URL or id")),
        .examples = CLI_EXAMPLES("tessera project pair web web-prod"),
        .run = cmd_project_pair,
    },
    {
        .name = "project unpair",
        .operands = "THEIRS",
        .group = CLI_GROUP_BACKUP,
        .help = "Leave a source's project without a partner",
        .details = "Its copied images then belong to no project here. No run pairs it again, and "
                   "the status does not warn of it.",
        .options = CLI_OPTIONS(
            CLI_VALUE("--source", "SOURCE", "Choose among several sources by URL or id")),
        .examples = CLI_EXAMPLES("tessera project unpair web"),
        .run = cmd_project_unpair,
    },
    {0},
};
