/* A run holds the directory's lock. It fetches the metadata into a part, copies the data that the
 * part names, and then looks whether all of it is there. If not, an image may have been deleted
 * meanwhile, so it repeats that with newer metadata. Renaming the part is the commit, and nothing
 * is deleted before it.
 *
 * A library has millions of chunks, which many images share, and on a network file system each
 * lookup is a round trip. So the first round copies by the names in the folders, and then looks at
 * each file once. That look comes last, so that it also notices what was lost during the copy. What
 * it finds damaged is copied by the next round.
 *
 * A first backup takes hours, and its host may be rebooted meanwhile. The next round then begins at
 * another host, and finds the chunks that have arrived so far. */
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
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/observer.h"
#include "tessera/client/other_hosts.h"

enum { ROUNDS_MAX = 10 };

struct data_run {
    struct backup_data *job;
    struct backup_dir dir;
    struct site site;
    struct sources hosts; /* at which it can go on */
    struct backup_copy copy;
    struct id_set present;       /* the chunks that this round need not look for */
    struct backup_survey survey; /* of the last round */
};

static int complain(struct data_run *r, const struct err *err)
{
    int code = err->code;
    r->job->failure = *err;
    observer_problem("no backup was made in %s: %s", r->dir.path, err->msg);
    if (code == TSR_ENOSPC) {
        observer_problem("make room, or delete old backups and run `tessera backup prune %s`. The "
                         "next run continues from here",
                         r->dir.path);
    }
    /* Other codes may come from the directory, and must not pass for an answer of the cluster. */
    bool of_cluster = code == TSR_ECONNECT || code == TSR_ETIMEOUT || code == TSR_EUNAUTHORIZED;
    return of_cluster ? code : TSR_EIO;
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
    int rv = backup_facts(fs_real(), r->job->file->to.part, &facts, err);
    const char *cluster = json_str_or(facts, "cluster_id", "");
    r->job->images = json_int(facts, "images", 0);
    json_decref(r->job->only_in_ceph);
    r->job->only_in_ceph = json_incref(json_arr(facts, "only_in_ceph"));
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
    struct backup_scan scan = {.dir = &r->dir,
                               .since_us = backup_dir_last_run_us(&r->dir),
                               .written = &r->copy.written.chunks};
    scan.skips[kind == BACKUP_CHUNK ? BACKUP_MANIFEST : BACKUP_CHUNK] = true;
    id_set_clear(&r->present);
    backup_scan_run(&scan);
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
    id_set_clear(&r->copy.written.chunks);
    int rv = backup_copy_run(&r->copy, part, err);
    if (r->copy.written.chunks.count > 0) {
        id_set_clear(&r->present);
    }
    return rv;
}

static int fetch_data(struct data_run *r, json_t **lacking_out, struct err *err)
{
    backup_survey_free(&r->survey);
    r->survey = (struct backup_survey){.dir = &r->dir, .good = &r->present};
    bool first = r->job->lacking == NULL;
    const char *part = name_of(r->job->file->to.part);
    int rv = claim_directory(r, err);
    if (rv != 0 || (rv = backup_objects_prepare(&r->dir, &r->copy.unsynced, err)) != 0 ||
        (rv = first ? copy_first(r, part, err) : copy_again(r, part, err)) != 0 ||
        (rv = backup_objects_sync(&r->dir, &r->copy.unsynced, err)) != 0 ||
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

/* The host has stopped answering. Returns whether there is one for another round. */
static bool change_host(struct data_run *r)
{
    struct connection *conn = r->job->file->conn;
    if (!other_hosts_switch(conn, &r->hosts)) {
        return false;
    }
    observer_problem("warning: the backup has lost its connection to a host, and goes on");
    connection_site(&r->site, conn);
    r->copy.impatient = false;
    (void)json_object_clear(r->copy.reasons);
    return true;
}

/* Commits the backup, unless it lacks data or has lost its host, and another round may help. */
static int run_round(struct data_run *r, unsigned round)
{
    bool last = round == ROUNDS_MAX;
    char path[USER_FILE_ROOM];
    struct output *to = &r->job->file->to;
    struct err err = {0};
    json_auto_t *lacking = NULL;
    backup_folder_reserve(r->dir.path, path);
    int fd = output_find(to, path) ? output_open(to, 0600) : -1;
    if (fd < 0) {
        return TSR_EIO;
    }
    int rv = backup_fetch(r->job->file, fd);
    bool fails = rv == 0 && fetch_data(r, &lacking, &err) != 0;
    /* A run that has not begun has nothing to lose, and does not wait. */
    bool lost_host = fails ? err.code == TSR_ECONNECT || err.code == TSR_ETIMEOUT
                           : rv == TSR_EUNAVAILABLE && round > 1;
    if (lost_host && !last && change_host(r)) {
        (void)output_close(to, fd, false);
        return 0;
    }
    rv = fails ? complain(r, &err) : rv;
    bool partial = json_array_size(lacking) > 0;
    bool commits = rv == 0 && (!partial || last || json_equal(lacking, r->job->lacking));
    json_decref(r->job->lacking);
    r->job->lacking = json_incref(lacking);
    if (partial) {
        backup_folder_partial_name(to->path);
    } else if (r->job->file->stale) {
        backup_folder_stale_name(to->path);
    }
    (void)futimens(fd, NULL); /* for backup_dir_last_run_us; an earlier time only costs reads */
    r->job->committed = output_close(to, fd, commits);
    if (!r->job->committed) {
        return commits ? TSR_EIO : rv;
    }
    rv = fs_sync_dir(fs_real(), r->dir.path);
    if (rv != 0 && rv != TSR_EINVAL) {
        observer_problem("%s cannot be synced: %s", r->dir.path, err_text(rv));
        return TSR_EIO;
    }
    return 0;
}

/* An unreadable older backup does not make the new one worse, so that is only a warning. */
static bool clean_up(struct data_run *r)
{
    struct err err = {0};
    bool pruned = backup_prune_run(r->job->prune, r->dir.path, r->job->file->to.path, &r->survey);
    id_set_clear(&r->present); /* the collection needs as much memory again */
    int rv = backup_survey_collect(&r->dir, &r->job->freed, &err);
    if (rv == TSR_EAGAIN) {
        observer_problem(
            "warning: no image data in %s is deleted until this backup is repaired or removed: %s",
            r->dir.path, err.msg);
    } else if (rv != 0) {
        observer_problem("%s: %s", r->dir.path, err.msg);
    }
    return pruned && (rv == 0 || rv == TSR_EAGAIN);
}

static int run_locked(struct data_run *r)
{
    connection_site(&r->site, r->job->file->conn);
    interrupt_catch();
    backup_folder_tidy(r->dir.path);
    other_hosts_find(r->job->file->conn, &r->hosts);
    for (unsigned round = 1; !r->job->committed; round++) {
        int rv = run_round(r, round);
        if (rv != 0) {
            return rv;
        }
    }
    r->job->durable = true;
    bool good = json_array_size(r->job->lacking) == 0 && (r->job->file->stale || clean_up(r));
    return good ? 0 : TSR_EIO;
}

int backup_data_create(struct backup_data *job)
{
    struct err err = {0};
    json_auto_t *reasons = tsr_need(json_object());
    struct data_run r = {.job = job};
    job->file->folder = job->path;
    r.copy = (struct backup_copy){
        .dir = &r.dir, .site = &r.site, .present = &r.present, .reasons = reasons};
    int opened =
        backup_dir_open(&r.dir, job->path, job->init ? BACKUP_DIR_INIT : BACKUP_DIR_WRITE, &err);
    int rv = opened == 0 ? run_locked(&r) : complain(&r, &err);
    job->chunks = r.copy.written.count;
    job->read_bytes = r.copy.read_bytes;
    job->written_bytes = r.copy.written.bytes;
    backup_dir_close(&r.dir);
    backup_survey_free(&r.survey);
    id_set_clear(&r.present);
    id_set_clear(&r.copy.written.chunks);
    return rv;
}

void backup_data_free(struct backup_data *job)
{
    json_decref(job->lacking);
    json_decref(job->only_in_ceph);
}
