#include "cli/backup/commands.h"

#define KEEP_OPTIONS                                                                              \
    CLI_VALUE("--keep", "N", "Keep the newest N backups, and delete those that no option keeps"), \
        CLI_VALUE("--keep-daily", "N", "Keep the last backup of N further days"),                 \
        CLI_VALUE("--keep-weekly", "N", "Keep the last backup of N further weeks"),               \
        CLI_VALUE("--keep-monthly", "N", "Keep the last backup of N further months"),             \
        CLI_VALUE("--keep-yearly", "N", "Keep the last backup of N further years")

const struct cli_command cli_backup_commands[] = {
    {
        .name = "backup create",
        .operands = "FILE|DIRECTORY",
        .layout = "FILE|DIRECTORY [--data [--init]]",
        .group = CLI_GROUP_BACKUP,
        .help = "Back up the cluster's metadata, or its images too",
        .details = "A backup is a copy of image records, projects, users and quotas. With "
                   "--data it also has the image "
                   "data, of which each run reads only what the directory lacks. In a directory, "
                   "the file is named after the current time. A missing directory "
                   "is created by --init, or without --data if its name ends with a slash or "
                   "--keep is given, unless it had scheduled backups; its parent must exist.",
        .options = CLI_OPTIONS(
            CLI_FLAG("--data", "Include the image data; this needs a directory"),
            CLI_FLAG("--init", "Prepare a new or empty directory for --data"),
            CLI_FLAG("--with-secrets",
                     "Include passwords and keys; this works only over the local socket"),
            KEEP_OPTIONS,
            CLI_VALUE("--every", "TIME",
                      "A timer runs this so often, such as 24h; the status warns if it stops")),
        .examples = CLI_EXAMPLES("tessera backup create tessera.backup",
                                 "tessera backup create /srv/backups --data --init",
                                 "tessera backup create /srv/backups --data --keep 14"),
        .run = cmd_backup_create,
    },
    {
        .name = "backup schedule",
        .operands = "[DIRECTORY]",
        .layout = "[DIRECTORY] * [--with-secrets|--without-secrets] [--off] [--yes]",
        .group = CLI_GROUP_BACKUP,
        .help = "Set up or show the nightly backup with image data",
        .details = "Run this as root on one host. It prepares the directory, starts the timers of "
                   "the backup and of its weekly verification, and makes the first backup. What "
                   "you do not name stays as it is. Without arguments it shows the schedule. "
                   "It asks before it sets rules that do not keep all backups of the directory.",
        .options = CLI_OPTIONS(
            CLI_VALUE("--at", "HH:MM",
                      "Begin within half an hour of this local time (default: 03:00)"),
            CLI_VALUE("--keep", "N", "Keep the newest N backups (default: 14)"),
            CLI_VALUE("--keep-daily", "N", "Keep the last backup of N further days"),
            CLI_VALUE("--keep-weekly", "N", "Keep the last backup of N further weeks"),
            CLI_VALUE("--keep-monthly", "N", "Keep the last backup of N further months"),
            CLI_FLAG(
                "--with-secrets",
                "Include passwords and keys, so that users and clients work on after a restore"),
            CLI_FLAG("--without-secrets", "Leave them out (default)"),
            CLI_FLAG("--off", "Stop the timers, and keep the backups"),
            CLI_FLAG("--yes", "Do not ask on a terminal")),
        .examples = CLI_EXAMPLES("tessera backup schedule /srv/backups",
                                 "tessera backup schedule --at 22:00 --keep-monthly 12"),
        .run = cmd_backup_schedule,
    },
    {
        .name = "backup show",
        .operands = "FILE|DIRECTORY",
        .group = CLI_GROUP_BACKUP,
        .help = "Verify a backup and show what it contains",
        .details = "This needs no cluster. For a directory with image data, it lists the backups "
                   "as `backup verify --quick` does.",
        .options = CLI_OPTIONS(
            CLI_VALUE("--image", "ID", "List the backups in the directory that have this image")),
        .examples = CLI_EXAMPLES("tessera backup show tessera.backup"),
        .run = cmd_backup_show,
    },
    {
        .name = "backup images",
        .operands = "FILE|DIRECTORY",
        .group = CLI_GROUP_BACKUP,
        .help = "List the images of a backup with their owners",
        .details = "This needs no cluster. Of a directory with image data, it takes the newest "
                   "backup that can be read. DATA says whether the image's files are there.",
        .examples = CLI_EXAMPLES("tessera backup images /srv/backups"),
        .run = cmd_backup_images,
    },
    {
        .name = "backup verify",
        .operands = "DIRECTORY",
        .group = CLI_GROUP_BACKUP,
        .help = "Check that backups with image data can be restored",
        .details = "This reads all files, and needs no cluster. It moves damaged chunks aside, so "
                   "that the next backup fetches them again. On a host, a failure also shows in "
                   "the status.",
        .options = CLI_OPTIONS(
            CLI_FLAG("--quick", "Only check that the chunks exist"),
            CLI_VALUE("--every", "TIME",
                      "A timer runs this so often, such as 7d; the status shows the result")),
        .examples = CLI_EXAMPLES("tessera backup verify /srv/backups"),
        .run = cmd_backup_verify,
    },
    {
        .name = "backup offsite",
        .operands = "DIRECTORY COMMAND...",
        .layout = "DIRECTORY * -- COMMAND...",
        .group = CLI_GROUP_BACKUP,
        .help = "Run a program that copies the backups to another site",
        .details =
            "This hashes the files that have changed, and runs the command unless a backup's file "
            "is damaged or the newest backup has lost data. The command must keep files that the "
            "directory no longer has (docs/offsite.md). Backups wait until it has ended, and the "
            "status shows the result. It exits with 0 only if the command does.",
        .options = CLI_OPTIONS(
            CLI_VALUE("--every", "TIME",
                      "A timer runs this so often, such as 24h; the status warns if it stops"),
            CLI_VALUE("--name", "NAME",
                      "Tell several copies apart in the status; the default is the program")),
        .examples =
            CLI_EXAMPLES("tessera backup offsite /srv/backups -- restic backup /srv/backups"),
        .run = cmd_backup_offsite,
    },
    {
        .name = "backup extract",
        .operands = "DIRECTORY IMAGE OUT",
        .group = CLI_GROUP_BACKUP,
        .help = "Get one image out of a backup",
        .details = "This needs no cluster. It takes the image with this id or name from the newest "
                   "backup that has it, and writes the directory OUT for `image import`. A name "
                   "that several projects have used needs the id instead, and so does a hidden "
                   "version.",
        .options =
            CLI_OPTIONS(CLI_VALUE("--backup", "FILE", "Use this backup of the directory"),
                        CLI_FLAG("--salvage", "Write zeros for what cannot be read, list those "
                                              "ranges, and exit with 1 if there are any")),
        .examples = CLI_EXAMPLES("tessera backup extract /srv/backups debian-12 debian-12.export"),
        .run = cmd_backup_extract,
    },
    {
        .name = "backup prune",
        .operands = "DIRECTORY",
        .group = CLI_GROUP_BACKUP,
        .help = "Delete old backups, and data that no backup needs",
        .details = "Each complete backup does this too. Use it when the disk is full, or to try "
                   "rules. Without a rule it deletes no backup. It needs no cluster.",
        .options = CLI_OPTIONS(
            KEEP_OPTIONS, CLI_FLAG("--dry-run", "Only show which backups would be deleted"),
            CLI_FLAG("--force", "Delete all image data if the directory holds no backup")),
        .examples = CLI_EXAMPLES("tessera backup prune /srv/backups"),
        .run = cmd_backup_prune,
    },
    {
        .name = "backup fill",
        .operands = "DIRECTORY",
        .group = CLI_GROUP_BACKUP,
        .help = "Give images their lost data back from a backup",
        .details = "This sends the data of each image that has no whole replica on a running host. "
                   "It exits with 0 only if every image can be served afterwards.",
        .options = CLI_OPTIONS(CLI_FLAG("--quick", "Do not hash the replicas that are there")),
        .examples = CLI_EXAMPLES("tessera backup fill /srv/backups"),
        .run = cmd_backup_fill,
    },
    {
        .name = "restore",
        .operands = "FILE|DIRECTORY",
        .group = CLI_GROUP_BACKUP,
        .help = "Restore a cluster from a backup",
        .details = "Run this on a host that is not in a cluster. Of a directory with image data, "
                   "it restores the newest backup and all data, and asks first if that one is "
                   "damaged or if it is unclear which is the newest. After an interruption, the "
                   "same command continues.",
        .options = CLI_OPTIONS(
            CLI_FLAG("--drill", "Rehearse the restore without affecting the real cluster, "
                                "Keystone's catalog, webhooks or the virtual IP"),
            CLI_FLAG("--no-data", "Restore only the metadata, so that more hosts can join first"),
            CLI_FLAG("--yes", "Take the newest backup that can be read without asking")),
        .examples =
            CLI_EXAMPLES("tessera restore /srv/backups", "tessera restore tessera.backup --drill"),
        .run = cmd_restore,
    },
    {0},
};
