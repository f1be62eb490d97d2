#include "agents/backup/backup_prune.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agents/backup/backup_facts.h"
#include "agents/backup/backup_folder.h"
#include "agents/backup/backup_order.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/observer.h"
#include "tessera/model/backup_file.h"
#include "tessera/model/image_form.h"

/* --- the backups of this history ------------------------------------------------------------ */

struct backup {
    const char *name;
    size_t position; /* in the directory's order */
    struct retention_backup state;
};

struct history {
    const char *dir;
    struct backup_survey *survey;
    const json_t *all;      /* the directory's backups */
    struct backup *backups; /* the newest one, and those after it in @all that the rules concern */
    size_t count;
};

static bool is_complete(const struct history *h, const json_t *facts)
{
    if (json_bool(facts, "stale", false) || json_bool(facts, "partial", false)) {
        return false;
    }
    return h->survey == NULL || backup_survey_is_complete(h->survey, json_str(facts, "file"));
}

static bool rotates(const struct history *h, const json_t *facts, const json_t *newest)
{
    char path[USER_FILE_ROOM];
    struct stat st;
    const char *name = json_str(facts, "file");
    if (!backup_folder_rotates(name, h->survey != NULL) ||
        lstat(backup_folder_path(h->dir, name, path), &st) != 0 || !S_ISREG(st.st_mode)) {
        return false;
    }
    if (!json_bool(facts, "whole", false)) {
        observer_problem("warning: %s is kept, and does not count: %s", path,
                         json_str_or(facts, "error", ""));
        return false;
    }
    return backup_facts_same_history(facts, newest);
}

static void gather(struct history *h, size_t newest)
{
    h->backups = tsr_need(calloc(json_array_size(h->all), sizeof(*h->backups)));
    for (size_t i = newest; i < json_array_size(h->all); i++) {
        const json_t *facts = json_array_get(h->all, i);
        if (i == newest || rotates(h, facts, json_array_get(h->all, newest))) {
            h->backups[h->count++] =
                (struct backup){.name = json_str(facts, "file"),
                                .position = i,
                                .state = {.made_at = json_int(facts, "made_at_us", 0) / 1000000,
                                          .doubted = json_bool(facts, "time_in_doubt", false),
                                          .complete = is_complete(h, facts)}};
        }
    }
}

static void apply_retention(struct history *h, const struct retention *retention)
{
    tsr_assert(h->count > 0); /* the newest one */
    struct retention_backup *states = tsr_need(calloc(h->count, sizeof(*states)));
    for (size_t i = 0; i < h->count; i++) {
        states[i] = h->backups[i].state;
    }
    retention_apply(retention, states, h->count);
    for (size_t i = 0; i < h->count; i++) {
        h->backups[i].state = states[i];
    }
    free(states);
}

/* Between branches the order is only a guess, so the end of each may be the backup that was made
 * last. Only a complete backup that follows another one can replace it. */
static void keep_ends_of_branches(struct history *h)
{
    size_t count = json_array_size(h->all);
    bool *complete = tsr_need(calloc(count, sizeof(*complete)));
    bool *replaced = tsr_need(calloc(count, sizeof(*replaced)));
    for (const struct backup *b = h->backups; b < h->backups + h->count; b++) {
        complete[b->position] = b->state.complete;
    }
    backup_order_mark(h->all, complete, replaced);
    for (struct backup *b = h->backups; b < h->backups + h->count; b++) {
        b->state.kept = b->state.kept || !replaced[b->position];
    }
    free(complete);
    free(replaced);
}

/* --- the last backup of most of the library ------------------------------------------------- */

/* Nova's rotation deletes a server's oldest snapshot whenever it has made a new one. Where most
 * images are such snapshots, a few nights look like a mass deletion. So each new image excuses one
 * vanished image of its series, which consists of those with the same owner and server. */

/* Returns a text that names the series, or JSON's null. */
static json_t *series_of(const json_t *image)
{
    const char *server = json_str_or(json_obj(image, "props"), IMAGE_FORM_SERVER, "");
    const char *owner = json_str_or(image, "owner", "");
    return server[0] != '\0' ? json_sprintf("%zu %s %s", strlen(owner), owner, server)
                             : json_null();
}

static bool add_image(void *arg, const struct backup_record *record)
{
    static const char *const members[] = {"id", "manifest", "owner", "props", NULL};
    if (record->db != STREAM_DB_IMAGE) {
        return true;
    }
    json_auto_t *image = json_parse_members(record->text, record->size, members);
    if (json_str(image, "manifest") != NULL &&
        json_object_set_new(arg, json_str_or(image, "id", ""), series_of(image)) != 0) {
        tsr_out_of_memory();
    }
    return true;
}

/* Adds the series of each image that the backup can bring back to @images, under the image's id.
 * @listed, which may be NULL, also gets those whose data the backup lacks. */
static int read_images(const struct history *h, const struct backup *b, json_t *images,
                       json_t *listed, struct err *err)
{
    char path[USER_FILE_ROOM];
    json_auto_t *lacking = NULL;
    int rv =
        backup_facts_each_record(backup_folder_path(h->dir, b->name, path), add_image, images, err);
    if (listed != NULL && json_object_update(listed, images) != 0) {
        tsr_out_of_memory();
    }
    if (rv != 0 || h->survey == NULL) {
        return rv;
    }
    rv = backup_survey_lacking(h->survey, b->name, &lacking, err);
    for (size_t i = 0; i < json_array_size(lacking); i++) {
        json_object_del(images, json_str_or(json_array_get(lacking, i), "id", ""));
    }
    return rv;
}

/* Counts in @successors, by series, the @images that are not yet in @seen, and adds them to it. */
static void count_successors(json_t *images, json_t *seen, json_t *successors)
{
    const char *id;
    json_t *value;
    json_object_foreach(images, id, value)
    {
        const char *series = json_string_value(value);
        if (series != NULL && json_object_get(seen, id) == NULL &&
            (json_object_set(seen, id, value) != 0 ||
             json_set_int(successors, series, json_int(successors, series, 0) + 1) != 0)) {
            tsr_out_of_memory();
        }
    }
}

static size_t count_unexcused(json_t *vanished, json_t *successors)
{
    json_auto_t *unused = tsr_need(json_copy(successors));
    size_t count = 0;
    const char *id;
    json_t *value;
    json_object_foreach(vanished, id, value)
    {
        const char *series = json_string_value(value);
        int64_t left = series != NULL ? json_int(unused, series, 0) : 0;
        if (left == 0) {
            count++;
        } else if (json_set_int(unused, series, left - 1) != 0) {
            tsr_out_of_memory();
        }
    }
    return count;
}

/* To delete one image is routine, even in a library of one. */
static bool is_most(size_t some, size_t all)
{
    return some > 1 && some > all / 2;
}

/* *count_out: the images of @old that no kept backup has, if those without a successor are most of
 * its images, or else 0. */
static int count_last_copies(const struct history *h, const struct backup *old, size_t *count_out,
                             struct err *err)
{
    json_auto_t *only_here = tsr_need(json_object()), *seen = tsr_need(json_object());
    json_auto_t *successors = tsr_need(json_object());
    int rv = read_images(h, old, only_here, seen, err);
    if (rv != 0) {
        return rv;
    }
    size_t all = json_object_size(only_here), unexcused = all;
    for (const struct backup *b = h->backups; b < h->backups + h->count && is_most(unexcused, all);
         b++) {
        if (!b->state.kept) {
            continue;
        }
        json_auto_t *there = tsr_need(json_object());
        const char *id;
        json_t *unused;
        if ((rv = read_images(h, b, there, NULL, err)) != 0) {
            return rv;
        }
        json_object_foreach(there, id, unused)
        {
            json_object_del(only_here, id);
        }
        if (b < old) { /* it is newer; an older backup has predecessors, which replace nothing */
            count_successors(there, seen, successors);
        }
        unexcused = count_unexcused(only_here, successors);
    }
    *count_out = is_most(unexcused, all) ? json_object_size(only_here) : 0;
    return 0;
}

static void spare(struct backup_prune *prune, struct backup *b, size_t images)
{
    b->state.kept = true;
    prune->spared_images += (int64_t)images;
    (void)snprintf(prune->advice, sizeof(prune->advice),
                   "most of the library was deleted, so its last backup, %.60s, is kept. Delete "
                   "that file if you do not need them, or rename it to keep it",
                   b->name);
    observer_problem("warning: newer backups lack %zu images: %s", images, prune->advice);
}

void backup_prune_report(const struct backup_prune *prune, struct run_report *run)
{
    run_report_count(run, (struct unprotected){.reason = "deleted",
                                               .images = prune->spared_images,
                                               .why = prune->advice});
}

/* --- deleting ------------------------------------------------------------------------------- */

static int delete_or_spare(struct backup_prune *prune, const struct history *h, struct backup *b,
                           struct err *err)
{
    char path[USER_FILE_ROOM];
    size_t last_copies = 0;
    int rv = count_last_copies(h, b, &last_copies, err);
    if (rv != 0) {
        return rv;
    }
    if (last_copies > 0) {
        spare(prune, b, last_copies);
        return 0;
    }
    tsr_assert(h->backups[0].state.kept && !b->state.kept);
    tsr_assert(!json_bool(json_array_get(h->all, b->position), "ends_branch", true));
    if (!prune->dry_run && unlink(backup_folder_path(h->dir, b->name, path)) != 0) {
        return err_set(err, err_from_errno(errno), "%s", strerror(errno));
    }
    if (prune->deleted != NULL) {
        json_array_append_new(prune->deleted, json_string(b->name));
    }
    if (prune->tell != NULL) {
        prune->tell(prune, b->name);
    }
    return 0;
}

static bool prune_history(struct backup_prune *prune, struct history *h)
{
    bool done = true;
    apply_retention(h, &prune->retention);
    keep_ends_of_branches(h);
    for (struct backup *b = h->backups; b < h->backups + h->count && !interrupt_came(); b++) {
        struct err err = {0};
        int rv = b->state.kept ? 0 : delete_or_spare(prune, h, b, &err);
        if (rv != 0 && rv != TSR_ENOENT) { /* otherwise another host's command prunes, too */
            observer_problem("%s/%s cannot be deleted: %s", h->dir, b->name, err.msg);
            done = false;
        }
    }
    return done;
}

static bool give_up(const char *dir, const char *why)
{
    observer_problem("no old backup in %s was deleted: %s", dir, why);
    return false;
}

/* Returns the array's size if there is none. */
static size_t position_of(const json_t *backups, const char *name)
{
    size_t i = 0;
    while (i < json_array_size(backups) &&
           strcmp(json_str(json_array_get(backups, i), "file"), name) != 0) {
        i++;
    }
    return i;
}

bool backup_prune_run(struct backup_prune *prune, const char *dir, const char *newest,
                      struct backup_survey *survey)
{
    struct err err = {0};
    json_auto_t *all = NULL;
    if (!retention_is_set(&prune->retention)) {
        return true;
    }
    if (backup_order_list(dir, &all, &err) != 0) {
        return give_up(dir, err.msg);
    }
    size_t position = position_of(all, strrchr(newest, '/') + 1);
    const json_t *facts = json_array_get(all, position);
    if (facts == NULL) {
        return true; /* a command that made a newer backup has deleted it, and the older ones */
    }
    if (!json_bool(facts, "whole", false)) {
        return give_up(dir, json_str_or(facts, "error", ""));
    }
    if (json_bool(facts, "stale", false)) {
        return true;
    }
    int rv = fs_sync_dir(fs_real(), dir); /* the new name must be durable before an old one goes */
    if (rv != 0 && rv != TSR_EINVAL) {
        return give_up(dir, err_text(rv));
    }
    struct history h = {.dir = dir, .survey = survey, .all = all};
    gather(&h, position);
    bool done = prune_history(prune, &h);
    free(h.backups);
    return done;
}
