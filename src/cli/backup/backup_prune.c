#include "cli/backup/backup_prune.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/backup/backup_facts.h"
#include "cli/backup/backup_folder.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/sys/backup_file.h"

enum { KEEP_MAX = 10000 };

bool backup_prune_options(struct cli *cli, struct backup_prune *prune)
{
    static const char *const options[KEEP_RULES] = {"--keep", "--keep-daily", "--keep-weekly",
                                                    "--keep-monthly", "--keep-yearly"};
    for (enum retention_rule rule = 0; rule < KEEP_RULES; rule++) {
        const char *text = cli_option(cli, options[rule]);
        int least = rule == KEEP_LAST ? 1 : 0;
        int64_t count = 0;
        if (text != NULL && str_to_i64(text, least, KEEP_MAX, &count) != 0) {
            (void)fprintf(stderr, "tessera: %s needs a number between %d and %d\n", options[rule],
                          least, KEEP_MAX);
            return false;
        }
        prune->retention.keep[rule] = (size_t)count;
        prune->given[rule] = text != NULL;
    }
    return true;
}

/* --- the backups of this history ------------------------------------------------------------ */

struct backup {
    char name[256];
    int64_t index, made_at;
    bool stale, kept;
};

struct history {
    const char *dir;
    struct backup_survey *survey;
    const json_t *facts;    /* of the newest backup */
    struct backup *backups; /* that one comes first */
    size_t count;
};

/* The index of the log orders backups, whatever the clocks showed. Two of one index have the same
 * content, and their names only keep two commands from deleting each other's. */
static int newest_first(const void *left, const void *right)
{
    const struct backup *a = left, *b = right;
    if (a->index != b->index) {
        return a->index > b->index ? -1 : 1;
    }
    return strcmp(b->name, a->name);
}

static void add_unless_newer(struct history *h, const char *name, const json_t *facts)
{
    struct backup b = {.index = json_int(facts, "index", 0),
                       .made_at = json_int(facts, "made_at_us", 0) / 1000000,
                       .stale = json_bool(facts, "stale", false)};
    (void)str_copy(b.name, sizeof(b.name), name);
    if (h->count == 0 || newest_first(&h->backups[0], &b) < 0) {
        h->backups = tsr_need(realloc(h->backups, (h->count + 1) * sizeof(b)));
        h->backups[h->count++] = b;
    }
}

static int note_file(void *arg, const char *name, bool is_dir)
{
    struct history *h = arg;
    char path[USER_FILE_ROOM];
    struct stat st;
    struct err err = {0};
    json_auto_t *facts = NULL;
    if (is_dir || !backup_folder_rotates(name, h->survey != NULL) ||
        strcmp(name, h->backups[0].name) == 0 ||
        lstat(backup_folder_path(h->dir, name, path), &st) != 0 || !S_ISREG(st.st_mode)) {
        return 0;
    }
    int rv = backup_facts(fs_real(), path, &facts, &err);
    if (rv != 0 && rv != TSR_ENOENT) { /* another host's command may have deleted it just now */
        (void)fprintf(stderr, "tessera: warning: %s is kept, and does not count: %s\n", path,
                      err.msg);
    } else if (rv == 0 && backup_facts_same_history(facts, h->facts)) {
        add_unless_newer(h, name, facts);
    }
    return 0;
}

static bool is_complete(const struct history *h, const struct backup *b)
{
    if (b->stale || backup_folder_is_partial(b->name)) {
        return false;
    }
    return h->survey == NULL || backup_survey_is_complete(h->survey, b->name);
}

static void apply_retention(struct history *h, const struct retention *retention)
{
    struct retention_backup *all = tsr_need(calloc(h->count, sizeof(*all)));
    qsort(h->backups, h->count, sizeof(*h->backups), newest_first);
    for (size_t i = 0; i < h->count; i++) {
        all[i].made_at = h->backups[i].made_at;
        all[i].complete = is_complete(h, &h->backups[i]);
    }
    retention_apply(retention, all, h->count);
    for (size_t i = 0; i < h->count; i++) {
        h->backups[i].kept = all[i].kept;
    }
    free(all);
}

/* --- the last backup of most of the library ------------------------------------------------- */

static bool add_image_id(void *arg, const struct backup_record *record)
{
    static const char *const members[] = {"id", "manifest", NULL};
    if (record->db != STREAM_DB_IMAGE) {
        return true;
    }
    json_auto_t *image = json_parse_members(record->text, record->size, members);
    if (json_str(image, "manifest") != NULL &&
        json_set_bool(arg, json_str_or(image, "id", ""), true) != 0) {
        tsr_out_of_memory();
    }
    return true;
}

/* Adds the images that the backup can bring back to the keys of @ids. */
static int read_image_ids(const struct history *h, const struct backup *b, json_t *ids,
                          struct err *err)
{
    char path[USER_FILE_ROOM];
    json_auto_t *lacking = NULL;
    int rv =
        backup_facts_each_record(backup_folder_path(h->dir, b->name, path), add_image_id, ids, err);
    if (rv != 0 || h->survey == NULL) {
        return rv;
    }
    rv = backup_survey_lacking(h->survey, b->name, &lacking, err);
    for (size_t i = 0; i < json_array_size(lacking); i++) {
        json_object_del(ids, json_str_or(json_array_get(lacking, i), "id", ""));
    }
    return rv;
}

/* To delete one image is routine, even in a library of one. */
static bool is_most(size_t some, size_t all)
{
    return some > 1 && some > all / 2;
}

/* *count_out: the images of @old that no kept backup has, if they are most of them, or else 0. */
static int count_last_copies(const struct history *h, const struct backup *old, size_t *count_out,
                             struct err *err)
{
    json_auto_t *only_here = tsr_need(json_object());
    int rv = read_image_ids(h, old, only_here, err);
    if (rv != 0) {
        return rv;
    }
    size_t all = json_object_size(only_here);
    for (size_t i = 0; i < h->count && is_most(json_object_size(only_here), all); i++) {
        json_auto_t *there = tsr_need(json_object());
        const char *id;
        json_t *unused;
        if (h->backups[i].kept && (rv = read_image_ids(h, &h->backups[i], there, err)) != 0) {
            return rv;
        }
        json_object_foreach(there, id, unused)
        {
            json_object_del(only_here, id);
        }
    }
    *count_out = is_most(json_object_size(only_here), all) ? json_object_size(only_here) : 0;
    return 0;
}

static void spare(struct backup_prune *prune, struct backup *b, size_t images)
{
    b->kept = true;
    prune->spared_images += (int64_t)images;
    (void)snprintf(prune->advice, sizeof(prune->advice),
                   "most of the library was deleted, so its last backup, %.60s, is kept. Delete "
                   "that file if you do not need them, or rename it to keep it",
                   b->name);
    (void)fprintf(stderr, "tessera: warning: newer backups lack %zu images: %s\n", images,
                  prune->advice);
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
    tsr_assert(h->backups[0].kept && !h->backups[0].stale);
    tsr_assert(!b->kept && b->index <= h->backups[0].index);
    if (!prune->dry_run && unlink(backup_folder_path(h->dir, b->name, path)) != 0) {
        return err_set(err, err_from_errno(errno), "%s", strerror(errno));
    }
    if (prune->deleted != NULL) {
        json_array_append_new(prune->deleted, json_string(b->name));
    }
    return 0;
}

static bool prune_history(struct backup_prune *prune, struct history *h)
{
    bool done = true;
    apply_retention(h, &prune->retention);
    for (struct backup *b = h->backups; b < h->backups + h->count; b++) {
        struct err err = {0};
        int rv = b->kept ? 0 : delete_or_spare(prune, h, b, &err);
        if (rv != 0 && rv != TSR_ENOENT) { /* otherwise another host's command prunes, too */
            (void)fprintf(stderr, "tessera: %s/%s cannot be deleted: %s\n", h->dir, b->name,
                          err.msg);
            done = false;
        }
    }
    return done;
}

static bool give_up(const char *dir, const char *why)
{
    (void)fprintf(stderr, "tessera: no old backup in %s was deleted: %s\n", dir, why);
    return false;
}

bool backup_prune_run(struct backup_prune *prune, const char *dir, const char *newest,
                      struct backup_survey *survey)
{
    struct err err = {0};
    json_auto_t *facts = NULL;
    if (!retention_is_set(&prune->retention)) {
        return true;
    }
    int rv = backup_facts(fs_real(), newest, &facts, &err);
    if (rv == TSR_ENOENT) {
        return true; /* a command that made a newer backup has deleted it, and the older ones */
    }
    if (rv != 0) {
        return give_up(dir, err.msg);
    }
    if (json_bool(facts, "stale", false)) {
        return true;
    }
    rv = fs_sync_dir(fs_real(), dir); /* the new name must be durable before an old one goes */
    if (rv != 0 && rv != TSR_EINVAL) {
        return give_up(dir, err_text(rv));
    }
    struct history h = {.dir = dir, .survey = survey, .facts = facts};
    add_unless_newer(&h, strrchr(newest, '/') + 1, facts);
    rv = fs_list(fs_real(), dir, note_file, &h);
    bool done = rv == 0 ? prune_history(prune, &h) : give_up(dir, err_text(rv));
    free(h.backups);
    return done;
}
