/* tessera backup prune, for a directory with image data. It needs no cluster. */
#include <stdio.h>
#include <string.h>

#include "agents/backup/backup_folder.h"
#include "agents/backup/backup_kept.h"
#include "agents/backup/backup_prune.h"
#include "cli/backup/commands.h"
#include "tessera/base/need.h"
#include "tessera/base/quote.h"
#include "tessera/client/interrupt.h"

static int complain(const char *path, const char *why)
{
    (void)fprintf(stderr, "tessera: %s: %s\n", path, why);
    return CLI_FAILED;
}

/* Only a backup with which `backup create` would have pruned can replace older ones. */
static int delete_backups(struct backup_prune *prune, const struct backup_dir *dir,
                          const json_t *backups)
{
    char path[USER_FILE_ROOM];
    backup_survey_auto_t survey = {.dir = dir};
    for (size_t i = 0; i < json_array_size(backups); i++) {
        const json_t *backup = json_array_get(backups, i);
        const char *file = json_str_or(backup, "file", "");
        if (backup_folder_rotates(file, false) && !json_bool(backup, "stale", false) &&
            strcmp(json_str_or(backup, "cluster_id", ""), dir->cluster_id) == 0 &&
            backup_survey_is_complete(&survey, file)) {
            (void)backup_dir_path(dir, file, path);
            return backup_prune_run(prune, dir->path, path, &survey) ? CLI_OK : CLI_FAILED;
        }
    }
    return complain(dir->path, "nothing was deleted, because no backup is complete and current");
}

static int delete_data(const struct backup_dir *dir, int64_t *freed)
{
    struct err err = {0};
    int rv = backup_survey_collect(dir, freed, &err);
    if (rv == TSR_EAGAIN) {
        (void)fprintf(stderr,
                      "tessera: no image data in %s is deleted until this backup is repaired or "
                      "removed: %s\n",
                      dir->path, err.msg);
        return CLI_FAILED;
    }
    return rv == 0 ? CLI_OK : complain(dir->path, err.msg);
}

static void print_backup(const struct backup_prune *prune, const char *file)
{
    char name[600];
    (void)printf("%s %s\n", prune->dry_run ? "would delete" : "deleted",
                 quote_log(file, name, sizeof(name)));
    (void)fflush(stdout);
}

/* It also tells what went before a failure or a signal. */
static void print_result(const struct cli *cli, const struct backup_prune *prune, int64_t freed,
                         int rv)
{
    char size[32];
    if (cli->json && (rv == CLI_OK || json_array_size(prune->deleted) > 0 || freed > 0)) {
        json_auto_t *out =
            json_pack("{s:I,s:O}", "freed_bytes", (json_int_t)freed, "deleted", prune->deleted);
        print_json(out);
    } else if (!cli->json && !cli->quiet && prune->dry_run) {
        (void)puts("Nothing was changed.");
    } else if (!cli->json && !cli->quiet && (rv == CLI_OK || freed > 0)) {
        format_bytes(freed, size);
        (void)printf("freed %s\n", size);
    }
    (void)fflush(stdout);
}

int cmd_backup_prune(struct cli *cli)
{
    struct err err = {0};
    backup_dir_auto_t dir = {.lock = -1};
    json_auto_t *backups = NULL, *deleted = tsr_need(json_array());
    struct backup_prune prune = {.dry_run = cli_flag(cli, "--dry-run"), .deleted = deleted};
    int64_t freed = 0;
    bool force = cli_flag(cli, "--force");
    if (!cmd_backup_take_rules(cli, &prune) || cli->argc != 1) {
        return CLI_USAGE;
    }
    if (backup_dir_open(&dir, cli->argv[0], BACKUP_DIR_WRITE, &err) != 0 ||
        backup_kept_list_own(&dir, &backups, &err) != 0) {
        return complain(cli->argv[0], err.msg);
    }
    /* A copy of the directory may have its data before its backups. */
    if (json_array_size(backups) == 0 && !force) {
        return complain(dir.path, "it holds no backup, so all of its image data would be deleted. "
                                  "If you want that, add --force");
    }
    prune.tell = cli->json || cli->quiet ? NULL : print_backup;
    interrupt_hold();
    int rv = retention_is_set(&prune.retention) ? delete_backups(&prune, &dir, backups) : CLI_OK;
    if (rv == CLI_OK && !interrupt_came()) {
        rv = delete_data(&dir, prune.dry_run ? NULL : &freed);
    }
    print_result(cli, &prune, freed, rv);
    interrupt_release();
    return rv;
}

bool cmd_backup_take_rules(struct cli *cli, struct backup_prune *prune)
{
    enum { KEEP_MAX = 10000 };
    static const char *const options[KEEP_RULES] = {"--keep", "--keep-daily", "--keep-weekly",
                                                    "--keep-monthly", "--keep-yearly"};
    for (enum retention_rule rule = 0; rule < KEEP_RULES; rule++) {
        const char *text = cli_option(cli, options[rule]);
        int least = rule == KEEP_LAST ? 1 : 0;
        int64_t count = 0;
        if (!cli_number(options[rule], text, least, KEEP_MAX, &count)) {
            return false;
        }
        prune->retention.keep[rule] = (size_t)count;
        prune->given[rule] = text != NULL;
    }
    return true;
}
