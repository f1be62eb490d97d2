/* tessera backup verify | show, for a directory with image data. They need no cluster. */
#include <stdio.h>
#include <string.h>

#include "agents/backup/backup_kept.h"
#include "agents/backup/backup_order.h"
#include "agents/backup/backup_scan.h"
#include "agents/backup/backup_survey.h"
#include "cli/backup/commands.h"
#include "cli/backup/dir_report.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/quote.h"
#include "tessera/base/str.h"

struct verification {
    const struct cli *cli;
    bool quick;
    bool lists;    /* it is `backup show`, which has no --quick */
    bool for_copy; /* only faults that would harm a copy count */
    /* results */
    struct err failure;     /* it names no image */
    int64_t lacking_images; /* of the newest backup; -1: unknown */
    int64_t checked_files, bad_files;
};

static int complain(const struct verification *v)
{
    (void)fprintf(stderr, "tessera: %s: %s\n", v->cli->argv[0], v->failure.msg);
    return CLI_FAILED;
}

/* --- judging the backups -------------------------------------------------------------------- */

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
    backup_survey_tell(file, untold);
    size_t again = json_array_size(lacking) - json_array_size(untold);
    if (again > 0) {
        (void)fprintf(stderr, "tessera: %s lacks data of %s, as a newer backup does\n", file,
                      str_count(images, (int64_t)again, "image"));
    }
}

/* Whether the newest backup lacks data that the directory once had. Another site may then have the
 * only copy. A backup that is not partial had all of its data. */
static bool newest_has_lost_data(const json_t *backups)
{
    json_auto_t *ids = tsr_need(json_object());
    for (size_t i = 0; i < json_array_size(backups); i++) {
        const json_t *backup = json_array_get(backups, i), *lacking = json_arr(backup, "lacking");
        for (size_t k = 0; k < json_array_size(lacking); k++) {
            const char *id = json_str_or(json_array_get(lacking, k), "id", "");
            if (i == 0) {
                (void)json_set_bool(ids, id, true);
            }
            if (json_bool(ids, id, false) && !json_bool(backup, "partial", false)) {
                return true;
            }
        }
    }
    return false;
}

/* A backup that was partial from the start is no fault once a newer one is complete. */
static bool judge_all(struct backup_survey *survey, json_t *backups, bool for_copy)
{
    char file[600];
    json_auto_t *told = tsr_need(json_object());
    bool good = true, has_complete = false, lacks_data = false;
    for (size_t i = 0; i < json_array_size(backups); i++) {
        json_t *backup = json_array_get(backups, i);
        bool complete = backup_survey_judge(survey, backup),
             whole = json_bool(backup, "whole", false);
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
            lacks_data = true;
        }
        has_complete = has_complete || complete;
    }
    if (json_array_size(backups) == 0) {
        (void)fprintf(stderr, "tessera: %s holds no backup\n", survey->dir->path);
        return false;
    }
    return good && (for_copy ? !newest_has_lost_data(backups) : !lacks_data);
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

enum { CELL = 96 };

/* Deleted images count, because a restore lets the operator undelete them. */
static void describe_images(const json_t *backup, char images[CELL], char size[CELL])
{
    long long live = json_int(backup, "images", 0), deleted = json_int(backup, "deleted_images", 0);
    char live_size[32], deleted_size[32];
    format_bytes(json_int(backup, "image_bytes", 0), live_size);
    format_bytes(json_int(backup, "deleted_bytes", 0), deleted_size);
    if (deleted > 0) {
        (void)snprintf(images, CELL, "%lld + %lld deleted", live, deleted);
        (void)snprintf(size, CELL, "%s + %s", live_size, deleted_size);
    } else {
        (void)snprintf(images, CELL, "%lld", live);
        (void)str_copy(size, CELL, live_size);
    }
}

static void print_backups(const json_t *backups)
{
    static const char *const titles[] = {"FILE", "MADE AT", "IMAGES", "IMAGE DATA", "STATE"};
    struct table *t = table_new(titles, array_len(titles));
    bool branched = backup_order_is_branched(backups);
    for (size_t i = 0; i < json_array_size(backups); i++) {
        const json_t *backup = json_array_get(backups, i);
        char file[600], images[CELL] = "-", size[CELL] = "-", state[CELL];
        (void)snprintf(state, sizeof(state), "%s%s", state_of(backup),
                       branched && json_bool(backup, "ends_branch", false) ? ", ends a branch"
                                                                           : "");
        if (json_bool(backup, "whole", false)) {
            describe_images(backup, images, size);
        }
        const char *cells[] = {quote_log(json_str_or(backup, "file", ""), file, sizeof(file)),
                               json_str_or(backup, "made_at", "-"), images, size, state};
        table_row(t, cells);
    }
    table_print(t);
}

/* A backup run fetches all that the cluster can send, so another one helps only with later damage.
 */
static const char *remedy_for(const json_t *newest)
{
    if (json_bool(newest, "complete", false)) {
        return "The newest is complete. Copy the missing files back from another site "
               "(docs/offsite.md), or remove the damaged backups";
    }
    if (json_bool(newest, "partial", false)) {
        return "The cluster could not send some images. Repair them, perhaps from another site "
               "(docs/offsite.md), or delete and purge them. Then make a backup";
    }
    return "Make a backup, which fetches the data that the cluster still has, or copy the missing "
           "files back from another site (docs/offsite.md)";
}

static void note_result(struct verification *v, const json_t *backups, bool good)
{
    const json_t *lacking = json_arr(json_array_get(backups, 0), "lacking");
    const char *unreadable = NULL;
    size_t incomplete = 0;
    v->lacking_images = lacking != NULL ? (int64_t)json_array_size(lacking) : -1;
    for (size_t i = 0; i < json_array_size(backups); i++) {
        const json_t *backup = json_array_get(backups, i);
        incomplete += !json_bool(backup, "complete", false);
        if (!json_bool(backup, "whole", false)) {
            unreadable = json_str(backup, "file");
        }
    }
    if (!good && unreadable != NULL) {
        char file[100];
        (void)err_set(
            &v->failure, TSR_ECORRUPT,
            "%s cannot be read. Replace it from another copy, or move it out of the directory",
            quote_log(unreadable, file, sizeof(file)));
    } else if (!good && (v->for_copy ? newest_has_lost_data(backups) : incomplete > 0)) {
        (void)err_set(&v->failure, TSR_ECORRUPT,
                      "%zu of %zu backups cannot be restored in full. %s", incomplete,
                      json_array_size(backups), remedy_for(json_array_get(backups, 0)));
    } else if (!good) {
        (void)err_set(&v->failure, TSR_ECORRUPT, "the directory is damaged, or holds no backup");
    }
}

static int conclude(struct verification *v, const struct backup_scan *scan)
{
    const struct cli *cli = v->cli;
    const struct backup_dir *dir = scan->dir;
    json_auto_t *backups = NULL;
    backup_survey_auto_t survey = {.dir = dir, .bad = &scan->bad, .good = &scan->good};
    /* A fault of a backup that was put aside is no reason to withhold the new ones from a copy. */
    int rv = v->for_copy ? backup_order_list(dir->path, &backups, &v->failure)
                         : backup_kept_list_own(dir, &backups, &v->failure);
    if (rv != 0) {
        return complain(v);
    }
    bool good =
        judge_all(&survey, backups, v->for_copy) && !scan->unlisted && dir->cluster_id[0] != '\0';
    note_result(v, backups, good);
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
        for (size_t i = 0; i < json_array_size(backups); i++) {
            json_object_del(json_array_get(backups, i), "follows"); /* the list's order says it */
        }
        json_auto_t *out =
            json_pack("{s:b,s:b,s:s,s:I,s:I,s:O}", "ok", good, "quick", v->quick, "cluster_id",
                      dir->cluster_id, "checked_files", (json_int_t)scan->files, "bad_files",
                      (json_int_t)scan->bad.count, "backups", backups);
        print_json(out);
    } else if (!cli->quiet) {
        print_backups(backups);
        if (v->lists) {
            (void)printf("The chunks were not read. `tessera backup verify %s` checks them.\n",
                         dir->path);
        } else if (v->quick) {
            (void)puts("The chunks were not read. To check them too, leave out --quick.");
        }
    }
    return good ? CLI_OK : CLI_FAILED;
}

static int verify(struct verification *v)
{
    backup_dir_auto_t dir = {.lock = -1};
    struct backup_scan scan = {.dir = &dir};
    v->lacking_images = -1;
    if (backup_dir_open(&dir, v->cli->argv[0], BACKUP_DIR_READ, &v->failure) != 0) {
        return complain(v);
    }
    if (!v->quick) {
        backup_scan_run(&scan);
    }
    v->checked_files = scan.files;
    v->bad_files = (int64_t)scan.bad.count;
    int rv = conclude(v, &scan);
    backup_scan_free(&scan);
    return rv;
}

static void tell_status(const struct verification *v, struct dir_report *report, bool good)
{
    json_auto_t *facts = tsr_need(json_object());
    json_set_int(facts, "checked_files", v->checked_files);
    json_set_int(facts, "bad_files", v->bad_files);
    if (v->lacking_images >= 0) {
        run_report_count(
            &report->run,
            (struct unprotected){.reason = "damaged",
                                 .images = v->lacking_images,
                                 .why = "their data in the newest backup is missing or damaged"});
    }
    char error[sizeof(v->failure.msg) + 64];
    bool quick_by_hand = v->quick && report->run.every_ms == 0;
    (void)snprintf(error, sizeof(error), "%s%s", v->failure.msg,
                   quick_by_hand ? " (only a run without --quick ends this warning)" : "");
    dir_report_end(report, good ? NULL : error, facts);
}

int cmd_backup_verify(struct cli *cli)
{
    struct verification v = {.cli = cli, .quick = cli_flag(cli, "--quick")};
    struct dir_report report = {.cli = cli, .run.kind = "verify"};
    if (!cli_take_interval(cli, &report.run) || cli->argc != 1) {
        return CLI_USAGE;
    }
    dir_report_begin(&report, cli->argv[0], NULL);
    int rv = verify(&v);
    /* A quick look by hand must not pass for the scheduled verification. */
    if (rv != CLI_OK || !v.quick || report.run.every_ms > 0) {
        tell_status(&v, &report, rv == CLI_OK);
    }
    return rv;
}

/* A backup run begins by hashing the files that have changed, so only later changes are unchecked.
 */
static int64_t last_run_began_us(const struct backup_dir *dir)
{
    struct err err = {0};
    json_auto_t *backups = NULL;
    if (backup_order_list(dir->path, &backups, &err) != 0) {
        return 0;
    }
    int64_t made_us = json_int(json_array_get(backups, 0), "made_at_us", 0);
    int64_t ended_us = backup_dir_last_run_us(dir);
    return made_us < ended_us ? made_us : ended_us; /* they come from different clocks */
}

int cmd_backup_verify_for_copy(const struct cli *cli, const struct backup_dir *dir,
                               int64_t *lacking_out, struct err *err)
{
    struct cli silent = *cli;
    silent.json = false;
    silent.quiet = true;
    struct verification v = {.cli = &silent, .for_copy = true};
    struct backup_scan scan = {.dir = dir, .since_us = last_run_began_us(dir)};
    backup_scan_run(&scan);
    int rv = conclude(&v, &scan);
    backup_scan_free(&scan);
    if (rv != CLI_OK) {
        return err_set(err, TSR_ECORRUPT, "%s", v.failure.msg);
    }
    if (scan.left_bad > 0) {
        return err_set(err, TSR_ECORRUPT,
                       "it has files that are damaged or cannot be read. Repair or delete them");
    }
    *lacking_out = v.lacking_images;
    return 0;
}

int cmd_backup_show_directory(struct cli *cli)
{
    return verify(&(struct verification){.cli = cli, .quick = true, .lists = true});
}
