#include "cli/health/commands.h"

const struct cli_command cli_health_commands[] = {
    {
        .name = "status",
        .layout = "[--check [--ignore] | --wait [--timeout]]",
        .group = CLI_GROUP_HEALTH,
        .help = "Show the health of the cluster and its hosts",
        .details = "The output names the leader, the admin endpoint, the failures that the cluster "
                   "can survive, and every warning with its remedy.",
        .options = CLI_OPTIONS(
            CLI_FLAG("--check", "Print one line for a monitoring system, and exit with 0 (OK), "
                                "1 (warning), 2 (error) or 3 (no host answers)"),
            CLI_REPEATED(
                "--ignore", "CODE",
                "Leave this warning out of the line and the exit code; can be repeated, or "
                "be a list with commas"),
            CLI_FLAG("--wait",
                     "First wait until the cluster is at rest: every host has applied the latest "
                     "change, and has nothing left to repair, drop or collect"),
            CLI_VALUE("--timeout", "TIME",
                      "Stop waiting after this time, name what is pending, and exit with "
                      "1 (default: 10min)")),
        .examples = CLI_EXAMPLES("tessera status", "tessera status --check",
                                 "tessera status --check --ignore EVEN_VOTERS",
                                 "tessera status --wait --timeout 1h"),
        .run = cmd_status,
    },
    {
        .name = "doctor",
        .group = CLI_GROUP_HEALTH,
        .help = "Diagnose this host and suggest remedies",
        .details = "The command checks settings, certificates, clocks, disks, versions and ports. "
                   "It also works while tesserad is not running.",
        .options = CLI_OPTIONS(CLI_VALUE(
            "--config", "FILE", "Read this settings file (default: /etc/tessera/tesserad.conf)")),
        .examples = CLI_EXAMPLES("tessera doctor"),
        .run = cmd_doctor,
    },
    {
        .name = "event list",
        .group = CLI_GROUP_HEALTH,
        .help = "List who changed what, and what the cluster did",
        .options = CLI_OPTIONS(
            CLI_VALUE("--since", "TIME",
                      "Begin at this age or time: 30m, 12h, 7d or 2026-01-31T12:00:00Z"),
            CLI_VALUE("--limit", "N",
                      "Show only the newest N (default: 30, or all with --since or --image)"),
            CLI_VALUE("--image", "IMAGE",
                      "Show only the events of this image, even if it is deleted"),
            CLI_VALUE("--about", "images|cluster",
                      "Show only events of images, or only the others"),
            CLI_FLAG("--follow", "Keep running, and print new events as they happen")),
        .examples =
            CLI_EXAMPLES("tessera event list --since 12h --about images",
                         "tessera event list --image debian-13", "tessera event list --follow"),
        .run = cmd_event_list,
    },
    {
        .name = "job list",
        .group = CLI_GROUP_HEALTH,
        .help = "List running drains, repairs, scrubs and imports",
        .options =
            CLI_OPTIONS(CLI_FLAG("--all", "Include the jobs that ended in the last two days")),
        .examples = CLI_EXAMPLES("tessera job list --all"),
        .run = cmd_job_list,
    },
    {
        .name = "job show",
        .operands = "ID",
        .group = CLI_GROUP_HEALTH,
        .help = "Show the progress of a job",
        .details = "A unique prefix of a long id is enough.",
        .examples = CLI_EXAMPLES("tessera job show 3f2a9c1e"),
        .run = cmd_job_show,
    },
    {
        .name = "job pause",
        .operands = "ID",
        .group = CLI_GROUP_HEALTH,
        .help = "Pause a drain, rebalance or scrub",
        .examples = CLI_EXAMPLES("tessera job pause drain-2"),
        .run = cmd_job_pause,
    },
    {
        .name = "job resume",
        .operands = "ID",
        .group = CLI_GROUP_HEALTH,
        .help = "Resume a paused job",
        .examples = CLI_EXAMPLES("tessera job resume drain-2"),
        .run = cmd_job_resume,
    },
    {
        .name = "job cancel",
        .operands = "ID",
        .group = CLI_GROUP_HEALTH,
        .help = "Cancel a job",
        .details = "A canceled import leaves its image without data.",
        .examples = CLI_EXAMPLES("tessera job cancel 3f2a9c1e"),
        .run = cmd_job_cancel,
    },
    {
        .name = "run forget",
        .operands = "ID",
        .group = CLI_GROUP_HEALTH,
        .help = "Stop expecting a backup or another timed command",
        .details = "The status shows the id. Its line and its warnings go away, until the command "
                   "runs again.",
        .examples = CLI_EXAMPLES("tessera run forget backup-3f2a9c1e"),
        .run = cmd_run_forget,
    },
    {0},
};
