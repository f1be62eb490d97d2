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
#include "host/recheck.h"

#include <stdlib.h>
#include <string.h>

#include "host/parts.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/scoped.h"
#include "tessera/chunk.h"
#include "tessera/consensus.h"
#include "tessera/meta.h"
#include "tessera/sys/fs.h"
#include "tessera/sys/kv.h"
#include "tessera/model/warning_codes.h"

enum { BELIEVED_S = 3600, NOTE_MAX = 4096, READ_BYTES = 256 * 1024 };

/* --- when it was done ------------------------------------------------------------------------- */

static int64_t now_s(struct local_host *h)
{
    return h->env.ops->own_clock_us(h) / 1000000;
}

static bool looked_lately(struct local_host *h)
{
    char_auto_t *text = NULL;
    char path[PATH_BYTES];
    size_t size = 0;
    path_join(path, h->cfg->data_dir, "second-look.json");
    if (fs_read_file(h->env.fs, path, NOTE_MAX, &text, &size) != 0) {
        return false;
    }
    json_auto_t *note = json_parse(text, size);
    int64_t age = now_s(h) - json_int(note, "at", 0);
    return age >= -BELIEVED_S && age < BELIEVED_S;
}

static int note_look(struct local_host *h)
{
    char path[PATH_BYTES];
    size_t size = 0;
    json_auto_t *note = json_pack("{s:I}", "at", (json_int_t)now_s(h));
    char_auto_t *text = note != NULL ? json_text(note, &size) : NULL;
    if (text == NULL) {
        return TSR_ENOMEM;
    }
    path_join(path, h->cfg->data_dir, "second-look.json");
    return fs_write_file(h->env.fs, path, text, size);
}

static void forget_look(struct local_host *h)
{
    char path[PATH_BYTES];
    path_join(path, h->cfg->data_dir, "second-look.json");
    (void)fs_unlink(h->env.fs, path);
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

static int check_meta(struct local_host *h)
{
    struct kv *kv = NULL;
    struct meta *meta = NULL;
    struct err err = {0};
    int rv = h->env.ops->open_store(h, HOST_STORE_META, true, &kv);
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
static void check_index(struct local_host *h)
{
    static const char *const names[] = {"index"};
    struct kv *kv = NULL;
    int rv = h->env.ops->open_store(h, HOST_STORE_INDEX, true, &kv);
    if (rv == 0) {
        kv_close(kv);
    } else if (rv == TSR_ECORRUPT || rv == TSR_EIO) {
        log_warn("daemon", "the chunk index is damaged: it is moved to damaged/ and rebuilt");
        (void)damage_quarantine(h, 0, names, array_len(names));
    }
}

/* Other codes mean that whole files are in the wrong place. A contradiction has to show again. */
static bool of_files(const struct damage *damage)
{
    return strcmp(damage->code, WARNING_STATE_DAMAGED) == 0 ||
           strcmp(damage->code, WARNING_LOG_DAMAGED) == 0 ||
           strcmp(damage->code, WARNING_TWO_HISTORIES) == 0;
}

bool recheck_confirms(struct local_host *h, const struct damage *noted)
{
    if (!of_files(noted) || looked_lately(h) || note_look(h) != 0) {
        return true;
    }
    h->env.ops->drop_cached(h);
    int rv = strcmp(noted->code, WARNING_STATE_DAMAGED) == 0 ? check_meta(h)
                                                             : 0; /* opening the log checks it */
    if (rv == TSR_ECORRUPT || rv == TSR_EIO) {
        log_warn("daemon", "%s: %s: a second check confirms it", noted->code, noted->reason);
        return true;
    }
    if (rv != 0) { /* the result is unknown, and the start that follows reports what is missing */
        forget_look(h);
        return false;
    }
    if (noted->index) {
        check_index(h);
    }
    log_warn("daemon", "%s was noted (%s), but a second check finds all of it intact: it is used",
             noted->code, noted->reason);
    return false;
}

void recheck_reset(struct local_host *h)
{
    if (!of_files(&h->damage) || looked_lately(h) || note_look(h) != 0) {
        return;
    }
    log_warn("daemon", "%s: %s: this host starts once more to be sure", h->damage.code,
             h->damage.reason);
    h->env.ops->drop_cached(h);
    local_host_restart(h);
}
