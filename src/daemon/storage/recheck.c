/* Checks suspected damage a second time before a log or store is given up.
 *
 * An unexpected page in LMDB, a wrong checksum, or the leader's message are each only one sign. All
 * hosts apply the same changes, so all of them might show the same false sign. So the next process
 * checks the suspected part. It reads the files from the disk again, walks the trees of the stores,
 * and reads every record with its checksum. The log's records are checked whenever it is opened.
 *
 * second-look.json says when that was last done, and is written before the check. So a process that
 * crashes because of the damage does not check for ever, and damage that shows again within the
 * hour is believed. */
#include "daemon/storage/recheck.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/scoped.h"
#include "tessera/chunk.h"
#include "tessera/consensus.h"
#include "tessera/meta.h"
#include "tessera/sys/kv_fence.h"
#include "tessera/sys/fs.h"
#include "tessera/sys/kv.h"
#include "tessera/model/warning_codes.h"

enum { BELIEVED_S = 3600, NOTE_MAX = 4096, READ_BYTES = 256 * 1024 };

/* --- when it was done ------------------------------------------------------------------------- */

static bool looked_lately(const char *data_dir)
{
    char_auto_t *text = NULL;
    char path[PATH_BYTES];
    size_t size = 0;
    path_join(path, data_dir, "second-look.json");
    if (fs_read_file(fs_real(), path, NOTE_MAX, &text, &size) != 0) {
        return false;
    }
    json_auto_t *note = json_parse(text, size);
    int64_t age = (int64_t)time(NULL) - json_int(note, "at", 0);
    return age >= -BELIEVED_S && age < BELIEVED_S;
}

static int note_look(const char *data_dir)
{
    char path[PATH_BYTES];
    size_t size = 0;
    json_auto_t *note = json_pack("{s:I}", "at", (json_int_t)time(NULL));
    char_auto_t *text = note != NULL ? json_text(note, &size) : NULL;
    if (text == NULL) {
        return TSR_ENOMEM;
    }
    path_join(path, data_dir, "second-look.json");
    return fs_write_file(fs_real(), path, text, size);
}

static void forget_look(const char *data_dir)
{
    char path[PATH_BYTES];
    path_join(path, data_dir, "second-look.json");
    (void)fs_unlink(fs_real(), path);
}

/* --- reading from the disk -------------------------------------------------------------------- */

static int drop_one(void *arg, const char *name, bool is_dir)
{
    char path[PATH_BYTES];
    path_join(path, arg, name);
    int fd = is_dir ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        (void)fdatasync(fd); /* only pages that are on the disk can be dropped from memory */
        (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
        (void)close(fd);
    }
    return 0;
}

static void drop_cached(const char *data_dir)
{
    static const char *const names[] = {"raft", "meta", "index", "index/2"};
    for (size_t i = 0; i < array_len(names); i++) {
        char path[PATH_BYTES];
        path_join(path, data_dir, names[i]);
        (void)fs_list(fs_real(), path, drop_one, path);
    }
}

/* --- the checks ------------------------------------------------------------------------------- */

/* An export checks each record before it returns it. */
static int read_records(struct fsm *fsm)
{
    struct fsm_export *e = NULL;
    struct fsm_point at;
    char_auto_t *data = malloc(READ_BYTES);
    int rv = data == NULL ? TSR_ENOMEM : fsm->ops->export_open(fsm, &e, &at);
    long n = 1;
    while (rv == 0 && n > 0) {
        n = fsm->ops->export_read(e, data, READ_BYTES);
        rv = n < 0 ? (int)n : 0;
    }
    if (e != NULL) {
        fsm->ops->export_close(e);
    }
    return rv == TSR_EUNAVAILABLE ? 0 : rv; /* half of a snapshot, which will be received again */
}

static int check_meta(const char *data_dir)
{
    char path[PATH_BYTES];
    struct kv *kv = NULL;
    struct meta *meta = NULL;
    struct err err = {0};
    path_join(path, data_dir, "meta");
    int rv = kv_lmdb_open_checked(path, meta_databases, meta_database_count, KV_SYNC_LATE, &kv);
    if (rv != 0) {
        return rv;
    }
    rv = meta_open(kv, &meta, &err);
    if (rv != 0) {
        return rv;
    }
    rv = read_records(meta_fsm(meta));
    meta_close(meta);
    return rv;
}

/* A damaged index is made again from blobs/, so nothing else has to be given up. */
static void check_index(const char *data_dir)
{
    static const char *const names[] = {"index"};
    char path[PATH_BYTES];
    struct kv *kv = NULL;
    path_join(path, data_dir, "index");
    int rv = kv_fence_follow(path, sizeof(path));
    if (rv == 0) {
        rv = kv_lmdb_open_checked(path, chunk_index_databases, chunk_index_database_count,
                                  KV_SYNC_EACH, &kv);
    }
    if (rv == 0) {
        kv_close(kv);
    } else if (rv == TSR_ECORRUPT || rv == TSR_EIO) {
        log_warn("daemon", "the chunk index is damaged: it is moved to damaged/ and rebuilt");
        (void)damage_quarantine(data_dir, 0, names, array_len(names));
    }
}

/* Other codes mean that whole files are in the wrong place. */
static bool of_files(const struct damage *damage)
{
    return strcmp(damage->code, WARNING_STATE_DAMAGED) == 0 ||
           strcmp(damage->code, WARNING_LOG_DAMAGED) == 0;
}

bool recheck_confirms(const char *data_dir, const struct damage *noted)
{
    if (!of_files(noted) || looked_lately(data_dir) || note_look(data_dir) != 0) {
        return true;
    }
    drop_cached(data_dir);
    int rv = strcmp(noted->code, WARNING_STATE_DAMAGED) == 0 ? check_meta(data_dir)
                                                             : 0; /* opening the log checks it */
    if (rv == TSR_ECORRUPT || rv == TSR_EIO) {
        log_warn("daemon", "%s: %s: a second check confirms it", noted->code, noted->reason);
        return true;
    }
    if (rv != 0) { /* the result is unknown, and the start that follows reports what is missing */
        forget_look(data_dir);
        return false;
    }
    if (noted->index) {
        check_index(data_dir);
    }
    log_warn("daemon", "%s was noted (%s), but a second check finds all of it intact: it is used",
             noted->code, noted->reason);
    return false;
}

void recheck_reset(struct daemon *d)
{
    if (!of_files(&d->damage) || looked_lately(d->cfg.data_dir) ||
        note_look(d->cfg.data_dir) != 0) {
        return;
    }
    log_warn("daemon", "%s: %s: this host starts once more to be sure", d->damage.code,
             d->damage.reason);
    drop_cached(d->cfg.data_dir);
    exec_self(d->argv);
}
