/* The check at open: does the index describe the files?
 *
 * It does if it was closed in order, belongs to this store, and has the same manifests as the disk.
 * Then we read no more than the names of the manifests. Otherwise we make all rows again in one
 * transaction: chunk rows from the names on disk, references from the manifests, and reservations
 * from what is left of them.
 *
 * A file that nothing needs is collected only if its old row explains it. Otherwise it is an
 * orphan. A chunk that a manifest needs and that is not there is lost, and will be repaired. A
 * manifest whose drop had begun is dropped. An unreadable manifest is quarantined. The chunks of a
 * manifest that is unreadable or gone may be the last good copies, so then all chunks that have
 * lost a reference are unexplained. If the index belongs to another store, because the wrong disk
 * or none is mounted, the result is an error and nothing changes. */
#include "chunk/chunks.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/buf.h"
#include "tessera/base/log.h"
#include "tessera/base/metric.h"

/* Versions before 0.4.0 reserved the chunks of a lost manifest under this session. */
static const uint8_t rescue_session[SESSION_ID_SIZE] = "rescued chunks";

/* --- is it needed? -------------------------------------------------------------------------- */

struct compare {
    struct index *ix;
    uint64_t found;
};

enum { WALK_DIFFERS = INDEX_WALK_DONE + 1 };

static int compare_one(void *arg, enum chunk_kind kind, const struct chunk_id *id, size_t size)
{
    struct compare *cmp = arg;
    struct manifest_row row;
    (void)size;
    if (kind == CHUNK_DATA) {
        return INDEX_WALK_DONE; /* manifests come first */
    }
    cmp->found++;
    int rv = index_manifest_get(cmp->ix, id, &row);
    if (rv == TSR_ENOENT || (rv == 0 && row.state != ROW_NORMAL)) {
        return WALK_DIFFERS;
    }
    return rv;
}

/* 1: the index agrees with the files; 0: it must be rebuilt. */
static int agrees(struct chunks *c, struct index *ix)
{
    uint8_t clean = 0;
    uint64_t count;
    int rv = index_flag_get(ix, "clean", &clean, sizeof clean);
    if (rv != 0 || clean != INDEX_CLEAN || chunks_several(c)) {
        return rv == TSR_ENOENT || rv == TSR_ECORRUPT ? 0 : rv;
    }
    struct compare cmp = {.ix = ix};
    rv = c->store->ops->each(c->store, compare_one, &cmp);
    if (rv == WALK_DIFFERS) {
        return 0;
    }
    if (rv == 0 || rv == INDEX_WALK_DONE) {
        rv = kv_count(ix->kv, ix->txn, DB_MANIFEST, &count);
    }
    return rv != 0 ? rv : count == cmp.found;
}

static int check_store(struct chunks *c, struct index *ix, struct err *err)
{
    static const uint8_t several[16]; /* a list of disks has no name, and checks each of them */
    uint8_t uuid[16];
    int rv = index_flag_get(ix, "store", uuid, sizeof uuid);
    if (rv == 0 && memcmp(uuid, c->store->uuid, sizeof uuid) != 0 &&
        memcmp(uuid, several, sizeof uuid) != 0 && !chunks_several(c)) {
        return err_set(
            err, TSR_ECORRUPT,
            "blobs/ in data_dir is not this host's image directory: mount its disk there, and "
            "start again. If that disk is lost for good, rename index/ in data_dir first: the host "
            "then fetches its images from the others");
    }
    return rv == TSR_ENOENT ? 0 : rv;
}

/* --- rebuild -------------------------------------------------------------------------------- */

struct ids {
    struct chunk_id *items;
    size_t count, capacity;
};

struct rebuild {
    struct chunks *c;
    struct index ix;
    struct index old;      /* a reading transaction, which shows the rows as they were */
    struct ids manifests;  /* on disk */
    struct map dropping;   /* manifests whose drop had begun */
    struct ids lost;       /* of the present manifest */
    struct ids unreadable; /* manifests */
    uint64_t chunk_count, lost_count;
    bool manifest_lost;
    bool outdated; /* a chunk has no old row, so the index may have been rolled back */
};

/* This many may be bad sectors. With more, the whole disk is in trouble, and its data may come
 * back. */
enum { UNREADABLE_MAX = 8 };

static int ids_add(struct ids *ids, const void *bytes)
{
    if (ids->count == ids->capacity) {
        size_t more = ids->capacity == 0 ? 64 : ids->capacity * 2;
        struct chunk_id *items = realloc(ids->items, more * sizeof *items);
        if (items == NULL) {
            return TSR_ENOMEM;
        }
        ids->items = items;
        ids->capacity = more;
    }
    memcpy(ids->items[ids->count++].bytes, bytes, 32);
    return 0;
}

static int note_dropping(void *arg, struct kv_val key, struct kv_val val)
{
    struct rebuild *r = arg;
    struct manifest_row row;
    if (key.size != 32 || val.size != sizeof row) {
        return 0; /* the row is damaged, so the files decide */
    }
    memcpy(&row, val.data, sizeof row);
    if (row.state != ROW_NORMAL) {
        return map_put(&r->dropping, key.data, key.size, r);
    }
    struct chunk_id id;
    memcpy(id.bytes, key.data, sizeof id.bytes);
    r->manifest_lost =
        r->manifest_lost || r->c->store->ops->has(r->c->store, CHUNK_MANIFEST, &id) != 0;
    return 0;
}

static int add_file(void *arg, enum chunk_kind kind, const struct chunk_id *id, size_t size)
{
    struct rebuild *r = arg;
    (void)size;
    if (kind == CHUNK_MANIFEST) {
        return ids_add(&r->manifests, id->bytes);
    }
    struct chunk_row old = {0};
    int rv = index_chunk_get(&r->old, id, &old);
    if (rv != 0 && rv != TSR_ENOENT && rv != TSR_ECORRUPT) {
        return rv;
    }
    struct chunk_row row = {.flags = rv == 0 ? old.flags & ~CHUNK_ORPHAN & UINT8_MAX
                                             : CHUNK_UNEXPLAINED};
    r->chunk_count++;
    r->outdated = r->outdated || rv == TSR_ENOENT;
    return index_chunk_put(&r->ix, id, &row);
}

/* A chunk that has no row by now has no file. */
static int find_lost(struct rebuild *r, const struct manifest *m)
{
    r->lost.count = 0;
    for (uint32_t i = 0; i < m->count; i++) {
        struct chunk_row row;
        if (chunk_id_is_zero(&m->chunks[i])) {
            continue;
        }
        int rv = index_chunk_get(&r->ix, &m->chunks[i], &row);
        if (rv == TSR_ENOENT) {
            rv = ids_add(&r->lost, m->chunks[i].bytes);
        }
        if (rv != 0) {
            return rv;
        }
    }
    r->lost_count += r->lost.count;
    return 0;
}

static int drop_file(struct rebuild *r, const struct chunk_id *id)
{
    int rv = r->c->store->ops->discard(r->c->store, CHUNK_MANIFEST, id, chunks_trash_later_s(r->c));
    return rv != 0 ? rv : r->c->store->ops->sync(r->c->store, CHUNK_MANIFEST, id, 1);
}

static int lose_manifest(struct rebuild *r, const struct chunk_id *id)
{
    r->manifest_lost = true;
    return manifest_quarantine(r->c, id);
}

static int add_manifest_rows(struct rebuild *r, const struct chunk_id *id, const struct manifest *m)
{
    struct manifest_row old, row = {.size = m->size, .count = m->count};
    int rv = find_lost(r, m);
    if (rv != 0) {
        return rv;
    }
    rv = index_ref_all(&r->ix, m, index_manifest_get(&r->old, id, &old) != 0);
    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < r->lost.count; i++) {
        rv = index_chunk_lost(&r->ix, &r->lost.items[i], true);
        if (rv != 0) {
            return rv;
        }
    }
    return index_manifest_put(&r->ix, id, &row);
}

static int add_manifest(struct rebuild *r, const struct chunk_id *id)
{
    struct manifest m;
    if (map_get(&r->dropping, id->bytes, 32) != NULL) {
        return drop_file(r, id);
    }
    char hex[65];
    hex_encode(id->bytes, 32, hex);
    int rv = manifest_load(r->c, id, &m);
    if ((rv == TSR_ENOENT || rv == TSR_EIO || rv == TSR_EFORBIDDEN) && chunks_several(r->c)) {
        r->manifest_lost = true; /* the host starts, and a survey tries again */
        return 0;
    }
    if (rv == TSR_EIO) {
        log_error("chunk", "a manifest cannot be read manifest=%s", hex);
        return ids_add(&r->unreadable, id->bytes);
    }
    if (rv == TSR_ECORRUPT) {
        return lose_manifest(r, id);
    }
    if (rv != 0) {
        return rv;
    }
    rv = add_manifest_rows(r, id, &m);
    manifest_free(&m);
    return rv;
}

/* Counts reservations again and ends those of chunks that are gone. The keys are gathered first,
 * because a walk must not change the database that it walks. */
static int gather_reservation(void *arg, struct kv_val key, struct kv_val val)
{
    struct buf *keys = arg;
    (void)val;
    return key.size == RESERVATION_KEY ? buf_append(keys, key.data, key.size) : 0;
}

static int count_reservation(struct rebuild *r, const uint8_t *key)
{
    struct chunk_id id;
    int rv;
    memcpy(id.bytes, key + SESSION_ID_SIZE + 1, 32);
    if (key[SESSION_ID_SIZE] == CHUNK_DATA) {
        struct chunk_row row;
        rv = index_chunk_get(&r->ix, &id, &row);
        if (rv == 0) {
            if (row.refs == 0 && memcmp(key, rescue_session, SESSION_ID_SIZE) == 0) {
                row.flags |= CHUNK_UNEXPLAINED; /* that session ends by itself */
            }
            row.reserved++;
            return index_chunk_put(&r->ix, &id, &row);
        }
    } else {
        struct manifest_row row;
        rv = index_manifest_get(&r->ix, &id, &row);
        if (rv == 0) {
            row.reserved++;
            return index_manifest_put(&r->ix, &id, &row);
        }
    }
    if (rv != TSR_ENOENT) {
        return rv;
    }
    rv = kv_del(r->ix.kv, r->ix.txn, DB_RESERVATION, kv_val_of(key, RESERVATION_KEY));
    return rv == TSR_ENOENT ? 0 : rv;
}

static int count_reservations(struct rebuild *r)
{
    struct buf keys;
    buf_init(&keys);
    int rv = index_walk(&r->ix, DB_RESERVATION, gather_reservation, &keys);
    for (size_t at = 0; rv == 0 && at < keys.size; at += RESERVATION_KEY) {
        rv = count_reservation(r, (const uint8_t *)keys.data + at);
    }
    buf_free(&keys);
    return rv;
}

struct suspects {
    struct index *old;
    struct ids ids;
};

static int gather_suspect(void *arg, struct kv_val key, struct kv_val val)
{
    struct suspects *suspects = arg;
    struct chunk_row row, old = {0};
    tsr_assert(key.size == sizeof(struct chunk_id) && val.size == sizeof(row)); /* just written */
    memcpy(&row, val.data, sizeof(row));
    (void)index_chunk_get(suspects->old, key.data, &old); /* without it, add_file has decided */
    return row.loose || row.refs < old.refs ? ids_add(&suspects->ids, key.data) : 0;
}

/* A manifest is lost, and nobody knows which chunks were its own. */
static int mark_unexplained(struct rebuild *r)
{
    struct suspects suspects = {.old = &r->old};
    int rv = index_walk(&r->ix, DB_CHUNK, gather_suspect, &suspects);
    for (size_t i = 0; rv == 0 && i < suspects.ids.count; i++) {
        struct chunk_row row;
        rv = index_chunk_get(&r->ix, &suspects.ids.items[i], &row);
        if (rv == 0) {
            row.flags |= CHUNK_UNEXPLAINED;
            rv = index_chunk_put(&r->ix, &suspects.ids.items[i], &row);
        }
    }
    free(suspects.ids.items);
    return rv;
}

static int add_files(struct rebuild *r)
{
    int rv = r->c->store->ops->each(r->c->store, add_file, r);
    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < r->manifests.count; i++) {
        rv = add_manifest(r, &r->manifests.items[i]);
        if (rv != 0) {
            return rv;
        }
    }
    if (r->unreadable.count > 0 && (r->unreadable.count > UNREADABLE_MAX || !disk_reads(r->c))) {
        return TSR_EIO;
    }
    for (size_t i = 0; i < r->unreadable.count; i++) {
        rv = lose_manifest(r, &r->unreadable.items[i]);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* Keeps what the old index cannot explain, and forgets the claims of manifests that are gone. */
static int revise_reasons(struct rebuild *r)
{
    if (r->manifest_lost) {
        int rv = mark_unexplained(r);
        if (rv != 0) {
            return rv;
        }
    }
    if (r->outdated) {
        int rv = claims_doubt_sessions(&r->ix);
        if (rv != 0) {
            return rv;
        }
    }
    return chunks_see_all_disks(r->c) ? claims_prune(&r->ix) : 0;
}

static int make_rows(struct rebuild *r)
{
    static const enum index_db anew[] = {DB_CHUNK, DB_LOOSE, DB_ORPHAN, DB_LOST, DB_MANIFEST};
    int rv = index_walk(&r->ix, DB_MANIFEST, note_dropping, r);
    if (rv != 0) {
        return rv;
    }
    for (unsigned i = 0; i < array_len(anew); i++) {
        rv = kv_drop(r->ix.kv, r->ix.txn, anew[i]);
        if (rv != 0) {
            return rv;
        }
    }
    rv = add_files(r);
    if (rv != 0) {
        return rv;
    }
    rv = count_reservations(r);
    if (rv != 0) {
        return rv;
    }
    rv = revise_reasons(r);
    if (rv != 0) {
        return rv;
    }
    return index_count_pieces(&r->ix);
}

static int rebuild(struct chunks *c)
{
    struct rebuild r = {.c = c};
    struct kv_txn *txn, *old;
    int rv = kv_begin(c->index, false, &old);
    if (rv != 0) {
        return rv;
    }
    rv = kv_begin(c->index, true, &txn);
    if (rv != 0) {
        kv_abort(c->index, old);
        return rv;
    }
    r.ix = index_of(c, txn);
    r.old = index_of(c, old);
    map_init(&r.dropping);
    rv = make_rows(&r);
    kv_abort(c->index, old);
    if (rv == 0) {
        rv = kv_commit(c->index, txn);
    } else {
        kv_abort(c->index, txn);
    }
    if (rv == 0) {
        log_info("chunk", "index rebuilt from files chunks=%llu manifests=%zu lost=%llu",
                 (unsigned long long)r.chunk_count, r.manifests.count,
                 (unsigned long long)r.lost_count);
    }
    free(r.manifests.items);
    free(r.lost.items);
    free(r.unreadable.items);
    map_free(&r.dropping);
    return rv;
}

int chunks_rebuild(struct chunks *c, struct err *err)
{
    struct kv_txn *txn;
    int rv = kv_begin(c->index, false, &txn);
    if (rv != 0) {
        return rv;
    }
    struct index ix = index_of(c, txn);
    rv = check_store(c, &ix, err);
    if (rv != 0) {
        kv_abort(c->index, txn);
        return rv;
    }
    int same = agrees(c, &ix);
    kv_abort(c->index, txn);
    if (same < 0) {
        return same;
    }
    return same ? 0 : rebuild(c);
}
