/* The newest backup is the best one even if it lacks data. All backups share their chunks, so an
 * older one lacks the same data or the whole image, and it also undoes later changes of rights. */
#include "cli/backup/restore_choice.h"

#include <stdio.h>
#include <string.h>

#include "agents/backup/backup_facts.h"
#include "agents/backup/backup_order.h"
#include "agents/backup/backup_survey.h"
#include "cli/change.h"
#include "cli/cli.h"
#include "tessera/base/quote.h"
#include "tessera/base/str.h"

bool restore_choice_began(const json_t *status, const json_t *facts)
{
    const json_t *generation = json_obj(status, "generation");
    return strcmp(json_str_or(generation, "cause", ""), "restore") == 0 &&
           json_int(generation, "index", 0) == json_int(facts, "index", -1) &&
           strcmp(json_str_or(generation, "parent", ""), json_str_or(facts, "generation", "")) == 0;
}

static bool is_whole(const json_t *backup)
{
    return json_bool(backup, "whole", false);
}

static const json_t *choose(const json_t *backups, const json_t *status)
{
    const json_t *newest = NULL;
    for (size_t i = 0; i < json_array_size(backups); i++) {
        const json_t *backup = json_array_get(backups, i);
        if (is_whole(backup) && restore_choice_began(status, backup)) {
            return backup;
        }
        if (is_whole(backup) && newest == NULL) {
            newest = backup;
        }
    }
    return newest;
}

/* The head of a damaged file may be damaged too, so any sign counts. */
static bool may_be_newer(const json_t *damaged, const json_t *chosen)
{
    return backup_order_names(damaged, chosen) ||
           json_int(damaged, "made_at_us", INT64_MAX) > json_int(chosen, "made_at_us", 0);
}

/* A stale backup that ends another branch of the same history was behind when it was made. */
static bool was_behind(const json_t *other, const json_t *chosen)
{
    return json_bool(other, "stale", false) && !json_bool(chosen, "stale", false) &&
           backup_facts_same_history(other, chosen);
}

/* Whether the operator may prefer another backup: a complete one, the end of another branch, or a
 * damaged one that may be newer, and of which another site may have a good copy. */
static bool has_alternative(const json_t *backups, const json_t *chosen)
{
    for (size_t i = 0; i < json_array_size(backups); i++) {
        const json_t *other = json_array_get(backups, i);
        if (json_bool(other, "complete", false) && !json_bool(chosen, "complete", false)) {
            return true;
        }
        if (backup_order_is_rival(chosen, other) && !was_behind(other, chosen)) {
            return true;
        }
        if (!is_whole(other) && may_be_newer(other, chosen)) {
            return true;
        }
    }
    return false;
}

static int64_t all_images(const json_t *backup)
{
    return json_int(backup, "images", 0) + json_int(backup, "deleted_images", 0);
}

/* The reason for the restore may be a mass deletion, which the newest backup has recorded. */
static bool has_shrunk(const json_t *backups, const json_t *chosen)
{
    for (size_t i = 0; i < json_array_size(backups); i++) {
        const json_t *other = json_array_get(backups, i);
        if (json_int(other, "images", 0) > 2 * json_int(chosen, "images", 0) ||
            all_images(other) > 2 * all_images(chosen)) {
            return true;
        }
    }
    return false;
}

static const char *shown_path(const struct backup_dir *dir, const json_t *backup,
                              char out[USER_FILE_ROOM])
{
    char path[USER_FILE_ROOM];
    return quote_log(backup_dir_path(dir, json_str(backup, "file"), path), out, USER_FILE_ROOM);
}

static void print_choice(const struct backup_dir *dir, const json_t *backups, const json_t *chosen)
{
    char path[USER_FILE_ROOM], images[COUNT_TEXT];
    bool branched = backup_order_is_branched(backups);
    backup_survey_tell(shown_path(dir, chosen, path), json_arr(chosen, "lacking"));
    (void)fputs("These backups can be read:\n", stderr);
    for (size_t i = 0; i < json_array_size(backups); i++) {
        const json_t *backup = json_array_get(backups, i);
        char deleted[48] = "";
        if (json_int(backup, "deleted_images", 0) > 0) {
            (void)snprintf(deleted, sizeof(deleted), " and %lld deleted",
                           (long long)json_int(backup, "deleted_images", 0));
        }
        if (is_whole(backup)) {
            (void)fprintf(stderr, "%c %s  %s%s, %zu without their data%s%s\n",
                          backup == chosen ? '*' : ' ', shown_path(dir, backup, path),
                          str_count(images, json_int(backup, "images", 0), "image"), deleted,
                          json_array_size(json_arr(backup, "lacking")),
                          json_bool(backup, "stale", false) ? ", may be stale" : "",
                          branched && json_bool(backup, "ends_branch", false) ? ", ends a branch"
                                                                              : "");
        }
    }
    if (branched) {
        (void)fputs("No backup follows those that end a branch, so the directory does not say "
                    "which of them was made last.\n",
                    stderr);
    }
    (void)fprintf(stderr,
                  "The %s (*) will be restored, so changes after %s are lost. To restore "
                  "another one, name its file.\n",
                  branched ? "first one" : "newest one", json_str_or(chosen, "made_at", "it"));
}

/* A drill that went on with an old backup would pass, although nothing has tested the newest. */
static int check_drill(const struct backup_dir *dir, const json_t *backups, const json_t *chosen)
{
    char path[USER_FILE_ROOM], old[USER_FILE_ROOM];
    for (size_t i = 0; i < json_array_size(backups); i++) {
        const json_t *other = json_array_get(backups, i);
        if (is_whole(other) ? i == 0 && other != chosen : may_be_newer(other, chosen)) {
            (void)fprintf(stderr,
                          "tessera: this host is still part of an earlier drill, so the newer "
                          "backup %s was not tested. Run `tessera host reset`, and repeat this. "
                          "To continue the earlier drill, name its backup, %s\n",
                          shown_path(dir, other, path), shown_path(dir, chosen, old));
            return CLI_REFUSED;
        }
    }
    return CLI_OK;
}

int restore_choice_make(const struct backup_dir *dir, const json_t *status, bool yes,
                        char path_out[USER_FILE_ROOM])
{
    char path[USER_FILE_ROOM];
    struct err err = {0};
    backup_survey_auto_t survey = {.dir = dir};
    json_auto_t *backups = NULL;
    if (backup_order_list(dir->path, &backups, &err) != 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", dir->path, err.msg);
        return CLI_FAILED;
    }
    for (size_t i = 0; i < json_array_size(backups); i++) {
        json_t *backup = json_array_get(backups, i);
        (void)backup_survey_judge(&survey, backup);
        if (!is_whole(backup)) {
            (void)fprintf(stderr, "tessera: warning: %s cannot be used: %s\n",
                          shown_path(dir, backup, path), json_str_or(backup, "error", "?"));
        }
    }
    const json_t *chosen = choose(backups, status);
    if (chosen == NULL) {
        (void)fprintf(stderr, "tessera: %s has no backup that can be restored\n", dir->path);
        return CLI_FAILED;
    }
    (void)backup_dir_path(dir, json_str(chosen, "file"), path_out);
    /* A host that is in a cluster either continues its restore, or refuses. */
    if (status != NULL) {
        bool continues_drill = json_bool(json_obj(status, "generation"), "drill", false) &&
                               restore_choice_began(status, chosen);
        return continues_drill ? check_drill(dir, backups, chosen) : CLI_OK;
    }
    change_auto_t c = {.yes = yes};
    if (has_alternative(backups, chosen)) {
        c.consent = CHANGE_NEEDS_YES;
    } else if (has_shrunk(backups, chosen)) {
        change_question(&c, CHANGE_ASKS_PERSON,
                        "An older backup has more than twice as many images.");
    } else if (backup_order_is_branched(backups) ||
               (json_bool(chosen, "stale", false) && json_array_size(backups) > 1)) {
        change_question(&c, CHANGE_ASKS_PERSON,
                        "A host without a quorum has made one of the last backups.");
    } else {
        return CLI_OK;
    }
    print_choice(dir, backups, chosen);
    change_question(&c, c.consent, "This restores %s.", shown_path(dir, chosen, path));
    return change_ask(&c);
}
