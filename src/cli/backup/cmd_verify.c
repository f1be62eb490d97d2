/* tessera backup verify | show | prune, for a directory with image data. They need no cluster. */
#include <stdio.h>
#include <string.h>

#include "cli/backup/backup_scan.h"
#include "cli/backup/backup_survey.h"
#include "cli/backup/commands.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/quote.h"
#include "tessera/base/str.h"

static int complain(const char *path, const struct err *err)
{
    (void)fprintf(stderr, "tessera: %s: %s\n", path, err->msg);
    return CLI_FAILED;
}

/* --- judging the backups -------------------------------------------------------------------- */

/* Adds `complete` and `lacking` to a backup's facts. */
static bool judge(struct backup_survey *survey, json_t *backup)
{
    struct err err = {0};
    json_auto_t *lacking = NULL;
    if (json_bool(backup, "whole", false) &&
        backup_survey_lacking(survey, json_str_or(backup, "file", ""), &lacking, &err) != 0) {
        (void)json_set_bool(backup, "whole", false);
        (void)json_set_str(backup, "error", err.msg);
    }
    bool complete = lacking != NULL && json_array_size(lacking) == 0;
    (void)json_set_bool(backup, "complete", complete);
    (void)json_object_set(backup, "lacking", lacking != NULL ? lacking : json_null());
    return complete;
}

/* Backups share most of their images, so each is named once. @told: its keys are those ids. */
static void print_lacking(const char *file, const json_t *lacking, json_t *told)
{
    char images[COUNT_TEXT];
    json_auto_t *untold = tsr_need(json_array());
    for (size_t i = 0; i < json_array_size(lacking); i++) {
        json_t *image = json_array_get(lacking, i);
        const char *id = json_str_or(image, "id", "");
        if (json_object_get(told, id) == NULL) {
            (void)json_set_bool(told, id, true);
            (void)json_array_append(untold, image);
        }
    }
    backup_survey_print(file, untold);
    size_t again = json_array_size(lacking) - json_array_size(untold);
    if (again > 0) {
        (void)fprintf(stderr, "tessera: %s lacks data of %s, as a newer backup does\n", file,
                      str_count(images, (int64_t)again, "image"));
    }
}

/* A backup that was partial from the start is no fault once a newer one is complete. */
static bool judge_all(struct backup_survey *survey, json_t *backups)
{
    char file[600];
    json_auto_t *told = tsr_need(json_object());
    bool good = true, has_complete = false;
    for (size_t i = 0; i < json_array_size(backups); i++) {
        json_t *backup = json_array_get(backups, i);
        bool complete = judge(survey, backup), whole = json_bool(backup, "whole", false);
        const char *cluster = json_str_or(backup, "cluster_id", "");
        (void)quote_log(json_str_or(backup, "file", ""), file, sizeof(file));
        if (!whole) {
            (void)fprintf(stderr, "tessera: %s: %s\n", file, json_str_or(backup, "error", ""));
            good = false;
        } else if (survey->dir->cluster_id[0] != '\0' &&
                   strcmp(cluster, survey->dir->cluster_id) != 0) {
            (void)fprintf(stderr, "tessera: %s and format.json name different clusters\n", file);
            good = false;
        } else if (!complete && !(has_complete && json_bool(backup, "partial", false))) {
            print_lacking(file, json_arr(backup, "lacking"), told);
            good = false;
        }
        has_complete = has_complete || complete;
    }
    if (json_array_size(backups) == 0) {
        (void)fprintf(stderr, "tessera: %s holds no backup\n", survey->dir->path);
    }
    return good && has_complete;
}

static const char *state_of(const json_t *backup)
{
    if (!json_bool(backup, "whole", false)) {
        return "damaged";
    }
    if (!json_bool(backup, "complete", false)) {
        return json_bool(backup, "partial", false) ? "partial" : "damaged";
    }
    return json_bool(backup, "stale", false) ? "complete, may be stale" : "complete";
}

static void print_backups(const json_t *backups)
{
    static const char *const titles[] = {"FILE", "MADE AT", "IMAGES", "IMAGE DATA", "STATE"};
    struct table *t = table_new(titles, array_len(titles));
    for (size_t i = 0; i < json_array_size(backups); i++) {
        const json_t *backup = json_array_get(backups, i);
        char file[600], images[32] = "-", size[32] = "-";
        if (json_bool(backup, "whole", false)) {
            (void)snprintf(images, sizeof(images), "%lld",
                           (long long)json_int(backup, "images", 0));
            format_bytes(json_int(backup, "image_bytes", 0), size);
        }
        const char *cells[] = {quote_log(json_str_or(backup, "file", ""), file, sizeof(file)),
                               json_str_or(backup, "made_at", "-"), images, size, state_of(backup)};
        table_row(t, cells);
    }
    table_print(t);
}

static int report(const struct cli *cli, const struct backup_scan *scan, bool quick)
{
    const struct backup_dir *dir = scan->dir;
    struct err err = {0};
    json_auto_t *backups = NULL;
    backup_survey_auto_t survey = {.dir = dir, .bad = &scan->bad};
    if (backup_dir_list(dir, &backups, &err) != 0) {
        return complain(dir->path, &err);
    }
    bool good = judge_all(&survey, backups) && !scan->unlisted && dir->cluster_id[0] != '\0';
    if (scan->unlisted) {
        (void)fprintf(stderr,
                      "tessera: a folder in %s cannot be listed, so its files were not checked\n",
                      dir->path);
    }
    if (dir->cluster_id[0] == '\0') {
        (void)fprintf(
            stderr,
            "tessera: format.json is missing or damaged; `tessera backup create %s --data "
            "--init` replaces it\n",
            dir->path);
    }
    if (cli->json) {
        json_auto_t *out =
            json_pack("{s:b,s:b,s:s,s:I,s:I,s:O}", "ok", good, "quick", quick, "cluster_id",
                      dir->cluster_id, "checked_files", (json_int_t)scan->files, "bad_files",
                      (json_int_t)scan->bad.count, "backups", backups);
        print_json(out);
    } else if (!cli->quiet) {
        print_backups(backups);
        if (quick) {
            (void)puts("The chunks were not read. To check them too, leave out --quick.");
        }
    }
    return good ? CLI_OK : CLI_FAILED;
}

static int verify(const struct cli *cli, bool quick)
{
    struct err err = {0};
    backup_dir_auto_t dir = {.lock = -1};
    struct backup_scan scan = {.dir = &dir};
    if (backup_dir_open(&dir, cli->argv[0], BACKUP_DIR_READ, &err) != 0) {
        return complain(cli->argv[0], &err);
    }
    if (!quick) {
        backup_scan_run(&scan, cli->quiet);
    }
    int rv = report(cli, &scan, quick);
    map_free(&scan.bad);
    return rv;
}

int cmd_backup_verify(struct cli *cli)
{
    bool quick = cli_flag(cli, "--quick");
    return cli->argc == 1 ? verify(cli, quick) : CLI_USAGE;
}

int cmd_backup_show_directory(struct cli *cli)
{
    return verify(cli, true);
}

/* A copy of the directory may have its data before its backups. */
static int check_has_backup(const struct backup_dir *dir, struct err *err)
{
    json_auto_t *backups = NULL;
    int rv = backup_dir_list(dir, &backups, err);
    if (rv == 0 && json_array_size(backups) == 0) {
        return err_set(err, TSR_ENOENT,
                       "it holds no backup, so all of its image data would be deleted. If you want "
                       "that, add --force");
    }
    return rv;
}

int cmd_backup_prune(struct cli *cli)
{
    char size[32];
    struct err err = {0};
    backup_dir_auto_t dir = {.lock = -1};
    int64_t freed = 0;
    bool force = cli_flag(cli, "--force");
    if (cli->argc != 1) {
        return CLI_USAGE;
    }
    if (backup_dir_open(&dir, cli->argv[0], BACKUP_DIR_WRITE, &err) != 0 ||
        (!force && check_has_backup(&dir, &err) != 0)) {
        return complain(cli->argv[0], &err);
    }
    int rv = backup_survey_collect(&dir, &freed, &err);
    if (rv == TSR_EAGAIN) {
        (void)fprintf(stderr,
                      "tessera: no image data in %s is deleted until this backup is repaired or "
                      "removed: %s\n",
                      dir.path, err.msg);
        return CLI_FAILED;
    }
    if (rv != 0) {
        return complain(dir.path, &err);
    }
    if (cli->json) {
        json_auto_t *out = json_pack("{s:I}", "freed_bytes", (json_int_t)freed);
        print_json(out);
    } else if (!cli->quiet) {
        format_bytes(freed, size);
        (void)printf("freed %s\n", size);
    }
    return CLI_OK;
}
