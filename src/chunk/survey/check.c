/* How the check of an untrusted index begins and ends.
 *
 * The start does what needs only the names of the manifests. Each one on the disks gets a row, so
 * the host never denies a replica that it has. Reading them is left to the survey.
 *
 * A manifest that is gone or unreadable keeps its row until the last transaction of the check. That
 * row is the only sign that its chunks must stay, and after another crash the next check, or an
 * older release, must find it again.
 *
 * Invariant: during a check no manifest is dropped and no chunk is collected. So the references
 * may be wrong until it ends. */
#include <string.h>

#include "chunk/survey/survey.h"
#include "tessera/base/log.h"

enum { RETRY_PAUSE = 4 }; /* after a failed attempt, in multiples of the time that it took */

/* Versions before 0.4.0 reserved the chunks of a lost manifest under this session. */
static const uint8_t rescue_session[SESSION_ID_SIZE] = "rescued chunks";

bool chunks_checking(const struct chunks *c)
{
    return c->check.pending;
}

struct chunks_check_progress chunks_check_progress(const struct chunks *c)
{
    return (struct chunks_check_progress){.running_ms = loop_now_ms(c->loop) - c->check.began_ms,
                                          .percent = c->check.percent,
                                          .error = c->check.error};
}

int check_read_manifest(struct chunks *c, const struct chunk_id *id, struct manifest *out)
{
    int rv = c->store->ops->has(c->store, CHUNK_MANIFEST, id);
    return rv == TSR_ENOENT || (rv != 0 && chunks_several(c)) ? rv : manifest_load(c, id, out);
}

/* The index may have been rolled back. An upload that it knew as undecided may then have been
 * acknowledged, so the end of its session is no reason to delete. */
int check_note_outdated(struct chunks *c, struct index *ix)
{
    const struct name_set *undecided = &c->check.undecided;
    int rv = 0;
    for (size_t i = 0; rv == 0 && chunks_checking(c) && i < undecided->count; i++) {
        rv = claims_add(ix, &undecided->ids[i], &(struct chunk_claim){.kind = CLAIM_UNKNOWN});
    }
    return rv;
}

/* --- sessions and pieces that need a manifest ----------------------------------------------- */

static int gather_reservation(void *arg, struct kv_val key, struct kv_val val)
{
    const uint8_t *bytes = key.data;
    (void)val;
    bool wanted =
        key.size == RESERVATION_KEY && (bytes[SESSION_ID_SIZE] == CHUNK_MANIFEST ||
                                        memcmp(bytes, rescue_session, SESSION_ID_SIZE) == 0);
    return wanted ? buf_append(arg, bytes, key.size) : 0;
}

/* That session ends by itself. */
static int keep_rescued(struct index *ix, const struct chunk_id *id)
{
    struct chunk_row row;
    int rv = index_chunk_get(ix, id, &row);
    if (rv != 0 || row.refs > 0) {
        return rv == TSR_ENOENT || rv == TSR_ECORRUPT ? 0 : rv;
    }
    row.flags |= CHUNK_UNEXPLAINED;
    return index_chunk_put(ix, id, &row);
}

static int count_reservation(struct index *ix, const uint8_t *key)
{
    struct chunk_id id;
    struct manifest_row row;
    memcpy(id.bytes, key + SESSION_ID_SIZE + 1, sizeof(id.bytes));
    if (key[SESSION_ID_SIZE] == CHUNK_DATA) {
        return keep_rescued(ix, &id);
    }
    int rv = index_manifest_get(ix, &id, &row);
    if (rv == TSR_ENOENT) {
        return kv_del(ix->kv, ix->txn, DB_RESERVATION, kv_val_of(key, RESERVATION_KEY));
    }
    if (rv != 0) {
        return rv;
    }
    row.reserved++;
    return index_manifest_put(ix, &id, &row);
}

static int forget_users(struct index *ix)
{
    struct name_set rows = {0};
    int rv = index_names(ix, DB_MANIFEST, &rows);
    for (size_t i = 0; rv == 0 && i < rows.count; i++) {
        struct manifest_row row;
        rv = index_manifest_get(ix, &rows.ids[i], &row);
        if (rv == 0 && (row.reserved > 0 || row.pieces > 0)) {
            row.reserved = row.pieces = 0;
            rv = index_manifest_put(ix, &rows.ids[i], &row);
        }
    }
    name_set_free(&rows);
    return rv;
}

/* Rows of manifests have come or gone. Reservations and pieces whose manifest has none end. */
static int count_users(struct index *ix)
{
    struct buf keys = {0};
    int rv = forget_users(ix);
    if (rv != 0) {
        return rv;
    }
    rv = index_walk(ix, DB_RESERVATION, gather_reservation, &keys);
    for (size_t at = 0; rv == 0 && at < keys.size; at += RESERVATION_KEY) {
        rv = count_reservation(ix, (const uint8_t *)keys.data + at);
    }
    buf_free(&keys);
    return rv != 0 ? rv : index_count_pieces(ix);
}

/* --- the beginning -------------------------------------------------------------------------- */

/* A drop that had not moved its file yet is undone, and the replicator decides again. */
static int revise_row(struct chunks *c, struct index *ix, const struct chunk_id *id, bool has_file)
{
    struct manifest_row row;
    int rv = index_manifest_get(ix, id, &row);
    if (rv == TSR_ENOENT || rv == TSR_ECORRUPT) {
        return index_manifest_put(ix, id, &(struct manifest_row){.uncounted = true});
    }
    if (rv != 0 || row.state == ROW_NORMAL) {
        return rv;
    }
    if (has_file) {
        row.state = ROW_NORMAL;
        return index_manifest_put(ix, id, &row);
    }
    /* If this fails, a power cut may bring back a manifest that there was a reason to drop. */
    (void)c->store->ops->sync(c->store, CHUNK_MANIFEST, id, 1);
    return index_manifest_del(ix, id);
}

static int revise_rows(struct chunks *c, struct index *ix, const struct name_set *files)
{
    struct name_set all = {0};
    int rv = index_names(ix, DB_MANIFEST, &all);
    if (rv == 0) {
        rv = name_set_add_all(&all, files);
    }
    for (size_t i = 0; rv == 0 && i < all.count; i++) {
        rv = revise_row(c, ix, &all.ids[i], name_set_has(files, &all.ids[i]));
    }
    name_set_free(&all);
    return rv;
}

int check_begin(struct chunks *c, struct index *ix, const struct name_set *manifests,
                const char *doubt)
{
    if (!chunks_checking(c)) { /* an index without room comes here more than once */
        log_info("chunk", "the chunk index is checked in the background, because %s", doubt);
        c->check.began_ms = loop_now_ms(c->loop);
        c->check.pending = true;
    }
    int rv = revise_rows(c, ix, manifests);
    if (rv != 0) {
        return rv;
    }
    rv = count_users(ix);
    if (rv != 0) {
        return rv;
    }
    /* This cannot wait, because a seal that is under way also has a claim without a row. */
    rv = chunks_see_all_disks(c) ? claims_prune(ix) : 0;
    return rv != 0 ? rv : claims_list_undecided(ix, &c->check.undecided);
}

/* --- the end -------------------------------------------------------------------------------- */

/* A repair or an upload may have stored a lost manifest again. It has then met the old row and has
 * taken no references, so they must be counted once more. A seal that has not written its file by
 * now will find no row, and take them itself. */
static bool is_any_back(struct survey *s)
{
    for (size_t i = 0; i < s->lost_manifests.count; i++) {
        struct manifest m = {0};
        int rv = check_read_manifest(s->req.chunks, &s->lost_manifests.ids[i], &m);
        manifest_free(&m);
        if (rv == 0 || rv == TSR_ENOMEM || rv == TSR_EBUSY) {
            return true;
        }
    }
    return false;
}

/* The claims stay for a seal that is under way, and for a disk that may bring the manifest back. */
static int forget_manifest(struct chunks *c, struct index *ix, const struct chunk_id *id)
{
    struct manifest_row row;
    int rv = index_manifest_get(ix, id, &row);
    if (rv == 0 && row.reserved == 0 && chunks_see_all_disks(c)) {
        rv = claims_clear(ix, id);
    }
    return rv != 0 ? rv : index_manifest_del(ix, id);
}

static int complete_row(struct index *ix, const struct manifest_size *found)
{
    struct manifest_row row;
    int rv = index_manifest_get(ix, &found->id, &row);
    if (rv != 0) {
        return rv;
    }
    row.size = found->size;
    row.count = found->count;
    row.uncounted = false;
    return index_manifest_put(ix, &found->id, &row);
}

int check_end_write(struct survey *s, struct index *ix)
{
    struct chunks *c = s->req.chunks;
    const struct manifest_size *sizes = (const void *)s->sizes.data;
    int rv = 0;
    tsr_assert(c->dropping.count == 0 && c->deleting.count == 0);
    if (is_any_back(s)) {
        s->req.status = TSR_EAGAIN;
        return 0;
    }
    c->sync_wanted = true;
    for (size_t i = 0; rv == 0 && i < s->sizes.size / sizeof(*sizes); i++) {
        rv = complete_row(ix, &sizes[i]);
    }
    for (size_t i = 0; rv == 0 && i < s->lost_manifests.count; i++) {
        rv = forget_manifest(c, ix, &s->lost_manifests.ids[i]);
    }
    return rv == 0 && s->lost_manifests.count > 0 ? count_users(ix) : rv;
}

void check_ended(struct survey *s, int status)
{
    struct chunks *c = s->req.chunks;
    if (status == TSR_ECANCELED || status == TSR_EAGAIN) {
        return;
    }
    uint64_t now = loop_now_ms(c->loop);
    int before = atomic_exchange(&c->check.error, status);
    if (status != 0) {
        c->check.retry_ms = now + RETRY_PAUSE * (now - c->check.attempt_ms);
        if (status != before) {
            log_error("chunk", "the chunk index cannot be checked, so nothing is deleted here: %s",
                      err_text(status));
        }
        return;
    }
    log_info("chunk", "index checked chunks=%llu manifests=%llu lost=%llu ms=%llu",
             atomic_load(&c->chunk_count), atomic_load(&c->manifest_count),
             atomic_load(&c->lost_count), (unsigned long long)(now - c->check.began_ms));
    c->losses += c->lost_count > 0 || s->lost_manifests.count > 0; /* for the replicator */
    c->check.pending = false;
}
