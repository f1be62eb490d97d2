/* A run holds the directory's lock. It fetches the metadata into a part, copies the data that the
 * part names, and then looks whether all of it is there. If not, an image may have been deleted
 * meanwhile, so it repeats that with newer metadata. Renaming the part is the commit, and nothing
 * is deleted before it.
 *
 * A library has millions of chunks, which many images share, and on a network file system each
 * lookup is a round trip. So the first round copies by the names in the folders, and then looks at
 * each file once. That look comes last, so that it also notices what was lost during the copy. What
 * it finds damaged is copied by the next round. */
#include "agents/backup/backup_data.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "agents/backup/backup_copy.h"
#include "agents/backup/backup_facts.h"
#include "agents/backup/backup_folder.h"
#include "agents/backup/backup_order.h"
#include "agents/backup/backup_scan.h"
#include "agents/backup/backup_survey.h"
#include "cli/backup/schedule_place.h"
#include "cli/login/connect.h"
#include "cli/terminal/interrupt.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"

enum { ROUNDS_MAX = 10 };

struct data_run {
    struct backup_fetch *file;
    struct backup_prune *prune;
    struct backup_dir dir;
    struct site site;
    struct backup_copy copy;
    json_t *lacking;             /* in the last round */
    json_t *only_in_ceph;        /* the same; NULL: none */
    struct id_set present;       /* the chunks that this round need not look for */
    struct backup_survey survey; /* of the last round */
    bool committed;
    int64_t images, freed;
    struct err failure; /* why no backup was made, if that is known here */
};

static int complain(struct data_run *r, const struct err *err)
{
    int code = err->code;
    r->failure = *err;
    (void)fprintf(stderr, "tessera: no backup was made in %s: %s\n", r->dir.path, err->msg);
    if (code == TSR_ENOSPC) {
        (void)fprintf(
            stderr,
            "tessera: make room, or delete old backups and run `tessera backup prune %s`. The "
            "next run continues from here\n",
            r->dir.path);
    }
    return code == TSR_ECONNECT || code == TSR_ETIMEOUT ? CLI_UNAVAILABLE
           : code == TSR_EUNAUTHORIZED                  ? CLI_REFUSED
                                                        : CLI_FAILED;
}

static const char *name_of(const char *path)
{
    return strrchr(path, '/') + 1;
}

/* A drill's backup would be the newest one, and a restore would take it. */
static int check_for_drill(const struct backup_dir *dir, struct err *err)
{
    json_auto_t *backups = NULL;
    int rv = backup_order_list(dir->path, &backups, err);
    for (size_t i = 0; i < json_array_size(backups); i++) {
        if (!json_bool(json_array_get(backups, i), "drill", false)) {
            return err_set(err, TSR_ECONFLICT,
                           "this cluster is a drill, and the directory has backups of the real "
                           "one. Use another directory");
        }
    }
    return rv;
}

/* Makes sure that the directory belongs to the part's cluster. */
static int claim_directory(struct data_run *r, struct err *err)
{
    json_auto_t *facts = NULL;
    int rv = backup_facts(fs_real(), r->file->to.part, &facts, err);
    const char *cluster = json_str_or(facts, "cluster_id", "");
    r->images = json_int(facts, "images", 0);
    json_decref(r->only_in_ceph);
    r->only_in_ceph = json_incref(json_arr(facts, "only_in_ceph"));
    if (rv != 0 || (rv = backup_dir_check_lock(&r->dir, err)) != 0) {
        return rv;
    }
    if (json_bool(facts, "drill", false) && (rv = check_for_drill(&r->dir, err)) != 0) {
        return rv;
    }
    if (r->dir.cluster_id[0] == '\0') {
        return backup_dir_init(&r->dir, cluster, err);
    }
    if (strcmp(r->dir.cluster_id, cluster) != 0) {
        return err_set(err, TSR_ECONFLICT, "it belongs to another cluster, %s", r->dir.cluster_id);
    }
    return 0;
}

/* A file that another program has written since the last run may be cut off, as by an interrupted
 * copy. Reading all files would take too long, and is left to `backup verify`. */
static int check_changed_files(struct data_run *r, enum backup_kind kind, struct err *err)
{
    struct backup_scan scan = {
        .dir = &r->dir, .since_us = backup_dir_last_run_us(&r->dir), .written = &r->copy.written};
    scan.skips[kind == BACKUP_CHUNK ? BACKUP_MANIFEST : BACKUP_CHUNK] = true;
    id_set_clear(&r->present);
    backup_scan_run(&scan, r->file->cli->quiet);
    r->present = scan.good;
    scan.good = (struct id_set){0};
    backup_scan_free(&scan);
    if (scan.unlisted) {
        return err_set(err, TSR_EIO, "one of its folders cannot be listed");
    }
    return scan.left_unnoted == 0
               ? 0
               : err_set(err, TSR_EIO, "it has files that cannot be read. Repair or delete them");
}

static int add_name(void *names, enum backup_kind kind, const struct chunk_id *id)
{
    (void)kind;
    return id_set_add(names, id);
}

static int copy_first(struct data_run *r, const char *part, struct err *err)
{
    int rv = check_changed_files(r, BACKUP_MANIFEST, err);
    if (rv != 0) {
        return rv;
    }
    for (unsigned folder = 0; folder < BACKUP_FOLDERS; folder++) {
        if (backup_objects_each(&r->dir, BACKUP_CHUNK, folder, add_name, &r->present) != 0) {
            return err_set(err, TSR_EIO, "one of its folders cannot be listed");
        }
    }
    rv = backup_copy_run(&r->copy, part, err);
    return rv != 0 ? rv : check_changed_files(r, BACKUP_CHUNK, err);
}

/* A copy that writes chunks may take long, and what was seen before it counts no more. If it only
 * finds that an image was deleted or cannot be read, nobody looks at all files again. */
static int copy_again(struct data_run *r, const char *part, struct err *err)
{
    id_set_clear(&r->copy.written);
    int rv = backup_copy_run(&r->copy, part, err);
    if (r->copy.written.count > 0) {
        id_set_clear(&r->present);
    }
    return rv;
}

static int fetch_data(struct data_run *r, json_t **lacking_out, struct err *err)
{
    backup_survey_free(&r->survey);
    r->survey = (struct backup_survey){.dir = &r->dir, .good = &r->present};
    bool first = r->lacking == NULL;
    const char *part = name_of(r->file->to.part);
    int rv = claim_directory(r, err);
    if (rv != 0 || (rv = backup_objects_prepare(&r->dir, err)) != 0 ||
        (rv = first ? copy_first(r, part, err) : copy_again(r, part, err)) != 0 ||
        (rv = backup_objects_sync(&r->dir, err)) != 0 ||
        (rv = backup_survey_lacking(&r->survey, part, lacking_out, err)) != 0) {
        return rv;
    }
    for (size_t i = 0; i < json_array_size(*lacking_out); i++) {
        json_t *image = json_array_get(*lacking_out, i);
        const char *why = json_str(r->copy.reasons, json_str_or(image, "id", ""));
        if (why != NULL) {
            (void)json_set_str(image, "error", why);
        }
    }
    return backup_dir_check_lock(&r->dir, err);
}

/* Commits the backup, unless it lacks data and another round may help. */
static int run_round(struct data_run *r, bool last)
{
    char path[USER_FILE_ROOM];
    struct output *to = &r->file->to;
    struct err err = {0};
    json_auto_t *lacking = NULL;
    backup_folder_reserve(r->dir.path, path);
    int fd = output_find(to, path) ? output_open(to, 0600) : -1;
    if (fd < 0) {
        return CLI_FAILED;
    }
    int rv = backup_fetch(r->file, fd);
    if (rv == CLI_OK && fetch_data(r, &lacking, &err) != 0) {
        rv = complain(r, &err);
    }
    bool partial = json_array_size(lacking) > 0;
    bool commits = rv == CLI_OK && (!partial || last || json_equal(lacking, r->lacking));
    json_decref(r->lacking);
    r->lacking = json_incref(lacking);
    if (partial) {
        backup_folder_partial_name(to->path);
    } else if (r->file->stale) {
        backup_folder_stale_name(to->path);
    }
    (void)futimens(fd, NULL); /* for backup_dir_last_run_us; an earlier time only costs reads */
    r->committed = output_close(to, fd, commits);
    if (!r->committed) {
        return commits ? CLI_FAILED : rv;
    }
    rv = fs_sync_dir(fs_real(), r->dir.path);
    if (rv != 0 && rv != TSR_EINVAL) {
        (void)fprintf(stderr, "tessera: %s cannot be synced: %s\n", r->dir.path, err_text(rv));
        return CLI_FAILED;
    }
    return CLI_OK;
}

/* An unreadable older backup does not make the new one worse, so that is only a warning. */
static bool clean_up(struct data_run *r)
{
    struct err err = {0};
    bool pruned = backup_prune_run(r->prune, r->dir.path, r->file->to.path, &r->survey);
    id_set_clear(&r->present); /* the collection needs as much memory again */
    int rv = backup_survey_collect(&r->dir, &r->freed, &err);
    if (rv == TSR_EAGAIN) {
        (void)fprintf(stderr,
                      "tessera: warning: no image data in %s is deleted until this backup is "
                      "repaired or removed: %s\n",
                      r->dir.path, err.msg);
    } else if (rv != 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", r->dir.path, err.msg);
    }
    return pruned && (rv == 0 || rv == TSR_EAGAIN);
}

static void print_result(const struct data_run *r)
{
    const struct backup_fetch *file = r->file;
    char images[COUNT_TEXT], fetched[32], written[32], freed[32];
    bool partial = json_array_size(r->lacking) > 0;
    backup_survey_print(name_of(file->to.path), r->lacking);
    for (size_t i = 0; i < json_array_size(r->only_in_ceph); i++) {
        (void)fprintf(stderr,
                      "tessera: warning: the backup has no data of image %s, because only the Ceph "
                      "pool has it\n",
                      json_string_value(json_array_get(r->only_in_ceph, i)));
    }
    if (partial || file->stale) {
        (void)fprintf(stderr, "tessera: warning: the backup in %s %s. Nothing was deleted for it\n",
                      file->to.path,
                      partial ? "is partial" : "may be stale, because this host has no quorum");
    }
    if (file->cli->json) {
        json_auto_t *out =
            json_pack("{s:s,s:I,s:b,s:b,s:b,s:O,s:I,s:I,s:I,s:I,s:I}", "file", file->to.path,
                      "bytes", (json_int_t)file->bytes, "secrets", file->secrets, "stale",
                      file->stale, "partial", partial, "lacking", r->lacking, "images",
                      (json_int_t)r->images, "new_chunks", (json_int_t)r->copy.chunks, "read_bytes",
                      (json_int_t)r->copy.read_bytes, "written_bytes",
                      (json_int_t)r->copy.written_bytes, "freed_bytes", (json_int_t)r->freed);
        json_object_set_new(out, "only_in_ceph",
                            r->only_in_ceph != NULL ? json_incref(r->only_in_ceph) : json_array());
        print_json(out);
    } else if (!file->cli->quiet) {
        format_bytes(r->copy.read_bytes, fetched);
        format_bytes(r->copy.written_bytes, written);
        format_bytes(r->freed, freed);
        (void)printf("%s: %s; read %s of new data, wrote %s, freed %s\n", file->to.path,
                     str_count(images, r->images, "image"), fetched, written, freed);
    }
}

static int run_locked(struct data_run *r)
{
    struct err err = {0};
    if (connect_site(&r->site, r->file->cli, &err) != 0) {
        return complain(r, &err);
    }
    interrupt_catch();
    backup_folder_tidy(r->dir.path);
    for (unsigned round = 1; !r->committed; round++) {
        int rv = run_round(r, round == ROUNDS_MAX);
        if (rv != CLI_OK) {
            return rv;
        }
    }
    bool good = json_array_size(r->lacking) == 0 && (r->file->stale || clean_up(r));
    print_result(r);
    return good ? CLI_OK : CLI_FAILED;
}

/* NULL: the run was good. The text names no image, because it is not filtered for its readers. */
static const char *cause_of(const struct data_run *r, int code)
{
    if (!r->committed) {
        return r->failure.code != 0 ? r->failure.msg : "the metadata could not be saved";
    }
    if (json_array_size(r->lacking) > 0) {
        return "the backup is partial, because the data of some images cannot be read";
    }
    if (r->file->stale) {
        return "the backup may be stale, because the host had no quorum";
    }
    return code != CLI_OK ? "the directory could not be synced or pruned" : NULL;
}

static void count_unprotected(const struct data_run *r, struct run_report *run)
{
    struct unprotected unreadable = {.reason = "unreadable",
                                     .images = (int64_t)json_array_size(r->lacking),
                                     .why = "the hosts could not send their data"};
    struct unprotected in_ceph = {
        .reason = "only_in_ceph",
        .images = (int64_t)json_array_size(r->only_in_ceph),
        .why = "only the Ceph pool had their data. Make a backup when they have been read back"};
    run_report_count(run, unreadable);
    run_report_count(run, in_ceph);
    backup_prune_report(r->prune, run);
}

static void report_end(const struct data_run *r, struct run_report *run, int code)
{
    if (r->committed) {
        count_unprotected(r, run);
    }
    json_t *facts = json_pack("{s:I,s:I,s:I,s:I}", "images", (json_int_t)r->images,
                              "lacking_images", (json_int_t)json_array_size(r->lacking),
                              "read_bytes", (json_int_t)r->copy.read_bytes, "written_bytes",
                              (json_int_t)r->copy.written_bytes);
    if (r->committed) {
        schedule_place_describe(r->file->cli, r->dir.path, run->every_ms > 0, facts);
    }
    run_report_end(r->file->cli, run, cause_of(r, code), facts);
}

int backup_data_create(struct backup_fetch *file, const char *path, bool init,
                       struct backup_prune *prune, struct run_report *run)
{
    struct err err = {0};
    json_auto_t *reasons = tsr_need(json_object());
    struct data_run r = {.file = file, .prune = prune};
    file->folder = path;
    r.copy = (struct backup_copy){.dir = &r.dir,
                                  .site = &r.site,
                                  .quiet = file->cli->quiet,
                                  .present = &r.present,
                                  .reasons = reasons};
    int opened = backup_dir_open(&r.dir, path, init ? BACKUP_DIR_INIT : BACKUP_DIR_WRITE, &err);
    int rv = opened == 0 ? run_locked(&r) : complain(&r, &err);
    backup_dir_close(&r.dir);
    report_end(&r, run, rv);
    backup_survey_free(&r.survey);
    id_set_clear(&r.present);
    id_set_clear(&r.copy.written);
    json_decref(r.lacking);
    json_decref(r.only_in_ceph);
    return rv;
}
