/* Compares the references in the index with the manifests, in bounded memory.
 *
 * After a crash the references are nearly always right. So a first pass only adds up the names that
 * the manifests contain, and subtracts the name of each row as often as it has references. There is
 * one such sum for each shard, and it ends at zero if the two agree. The other shards are then
 * counted chunk by chunk, as many in one pass over the manifests as fit into the tally.
 *
 * Seals go on meanwhile. A seal makes a manifest's row and takes its references in one transaction,
 * and a pass reads its list of manifests and its references in one. So a pass sees all of a seal or
 * nothing, and the difference that it finds is still right when it is added to the rows later. */
#include <stdlib.h>
#include <string.h>

#include "chunk/disks/set.h"
#include "chunk/survey/survey.h"
#include "tessera/base/log.h"

enum {
    TALLY_ENTRIES = 512 * 1024, /* 20 MiB; only a single shard that needs more gets more */
    /* This many manifests may be on bad sectors. With more, the whole disk is in trouble, and its
     * data may come back. */
    UNREADABLE_MAX = 8,
};

struct difference {
    struct chunk_id id;
    int32_t refs;   /* that the row lacks; negative if it has too many */
    bool explained; /* a manifest names it whose references were never taken */
};

struct recount {
    uint64_t sums[SHARDS], terms[SHARDS];
    struct name_set unreadable; /* manifests */

    /* the present pass */
    size_t manifest_count;
    bool tallied[SHARDS];
    struct difference *tally; /* NULL in the first pass, and between the others */
    size_t count, capacity;
    size_t written, writing;
};

void recount_free(struct recount *r)
{
    if (r != NULL) {
        name_set_free(&r->unreadable);
        free(r->tally);
        free(r);
    }
}

/* --- counting ------------------------------------------------------------------------------- */

/* Leaves one entry for each chunk, in the order of the index. */
static void merge_tally(struct recount *r)
{
    size_t kept = 0;
    qsort(r->tally, r->count, sizeof(*r->tally), name_set_order);
    for (size_t i = 0; i < r->count;) {
        struct difference sum = r->tally[i++];
        for (; i < r->count && chunk_id_equal(&r->tally[i].id, &sum.id); i++) {
            sum.refs = (int32_t)((int64_t)sum.refs + r->tally[i].refs);
            sum.explained = sum.explained || r->tally[i].explained;
        }
        if (sum.refs != 0 || sum.explained) {
            r->tally[kept++] = sum;
        }
    }
    r->count = kept;
}

static int make_room(struct recount *r)
{
    merge_tally(r);
    if (r->count < r->capacity / 2) {
        return 0;
    }
    size_t capacity = r->capacity + r->capacity / 2 + 1;
    struct difference *tally = realloc(r->tally, capacity * sizeof(*tally));
    if (tally == NULL) {
        return TSR_ENOMEM;
    }
    r->tally = tally;
    r->capacity = capacity;
    return 0;
}

static int count(struct recount *r, const struct chunk_id *id, int64_t refs, bool explained)
{
    unsigned shard = id->bytes[0];
    if (r->tally == NULL) {
        uint64_t words[4]; /* a name is a hash already; an odd number has no multiple that is 0 */
        memcpy(words, id->bytes, sizeof(words));
        r->sums[shard] += ((words[0] ^ words[1] ^ words[2] ^ words[3]) | 1) * (uint64_t)refs;
        r->terms[shard]++;
        return 0;
    }
    if (!r->tallied[shard]) {
        return 0;
    }
    int rv = r->count == r->capacity ? make_room(r) : 0;
    if (rv == 0) {
        r->tally[r->count++] =
            (struct difference){.id = *id, .refs = (int32_t)refs, .explained = explained};
    }
    return rv;
}

/* A damaged row counts as one without references, and is replaced. */
static int subtract_row(void *arg, struct kv_val key, struct kv_val val)
{
    struct survey *s = arg;
    const struct chunk_id *id = key.data;
    struct chunk_row row;
    if (s->req.chunks->closing) {
        return TSR_ECANCELED;
    }
    if (key.size != sizeof(*id) || val.size != sizeof(row)) {
        return 0;
    }
    if (s->recount->tally != NULL && id->bytes[0] >= s->shard) {
        return INDEX_WALK_DONE;
    }
    memcpy(&row, val.data, sizeof(row));
    return count(s->recount, id, -(int64_t)row.refs, false);
}

static int begin_pass(struct survey *s, unsigned first_shard)
{
    struct chunks *c = s->req.chunks;
    const struct chunk_id first = {{(uint8_t)first_shard}};
    struct kv_txn *txn;
    int rv = kv_begin(c->index, false, &txn);
    if (rv != 0) {
        return rv;
    }
    struct index ix = index_of(c, txn);
    rv = index_names(&ix, DB_MANIFEST, &s->names);
    if (rv == 0) {
        rv = index_walk_from(&ix, DB_CHUNK, &first, subtract_row, s);
    }
    kv_abort(c->index, txn);
    s->recount->manifest_count = s->names.count;
    return rv == INDEX_WALK_DONE ? 0 : rv;
}

/* Reading a manifest has failed with @rv. Returns 0 if the check can go on without it. */
static int note_unread(struct survey *s, int rv)
{
    struct chunks *c = s->req.chunks;
    if (rv == TSR_ECORRUPT) {
        rv = manifest_quarantine(c, &s->id);
    } else if ((rv == TSR_EIO || rv == TSR_EFORBIDDEN) && chunks_several(c)) {
        rv = 0; /* a later survey tries it again */
    } else if (rv == TSR_EIO && s->recount->unreadable.count < UNREADABLE_MAX && disk_reads(c)) {
        char hex[65];
        hex_encode(s->id.bytes, sizeof(s->id.bytes), hex);
        log_error("chunk", "a manifest cannot be read manifest=%s", hex);
        rv = name_set_add(&s->recount->unreadable, &s->id);
    }
    return rv == 0 || rv == TSR_ENOENT ? name_set_add(&s->lost_manifests, &s->id) : rv;
}

/* All passes must count the same manifests, so only the first one may give one up. */
static int add_manifest(struct survey *s)
{
    const struct manifest *m = &s->manifest;
    bool first_pass = s->recount->tally == NULL;
    struct manifest_row row;
    int rv = manifest_row_read(s->req.chunks, &s->id, &row);
    if (rv != 0 || name_set_has(&s->lost_manifests, &s->id)) {
        return rv;
    }
    rv = check_read_manifest(s->req.chunks, &s->id, &s->manifest);
    if (rv != 0) {
        return first_pass ? note_unread(s, rv) : rv;
    }
    if (first_pass && row.uncounted) {
        /* Its seal may have been killed before the name was durable. A later power cut would then
         * make it a lost manifest, whose chunks stay as orphans. That is all that a failure risks.
         */
        struct chunk_store *store = s->req.chunks->store;
        (void)store->ops->sync(store, CHUNK_MANIFEST, &s->id, 1);
        const struct manifest_size size = {.id = s->id, .size = m->size, .count = m->count};
        rv = buf_append(&s->sizes, &size, sizeof(size));
    }
    for (uint32_t i = 0; rv == 0 && i < m->count; i++) {
        if (!chunk_id_is_zero(&m->chunks[i])) {
            rv = count(s->recount, &m->chunks[i], 1, row.uncounted);
        }
    }
    return rv;
}

static int add_some_manifests(struct survey *s)
{
    int rv = 0;
    for (size_t looks = 0; rv == 0 && looks < SURVEY_LOOKS && name_set_pop(&s->names, &s->id);) {
        rv = add_manifest(s);
        looks += SURVEY_OPEN_LOOKS + s->manifest.count;
        manifest_free(&s->manifest);
    }
    return rv;
}

/* --- the first pass ------------------------------------------------------------------------- */

static int end_sums(struct survey *s)
{
    s->shard = SHARDS;
    while (name_set_pop(&s->recount->unreadable, &s->id)) {
        int rv = manifest_quarantine(s->req.chunks, &s->id);
        if (rv != 0) {
            return rv;
        }
    }
    return s->lost_manifests.count > 0 ? SURVEY_WRITE : SURVEY_DONE;
}

int recount_sums_look(struct survey *s)
{
    int rv = 0;
    if (s->shard == SHARDS) {
        return SURVEY_DONE;
    }
    if (s->recount == NULL) {
        s->recount = calloc(1, sizeof(*s->recount));
        rv = s->recount != NULL ? begin_pass(s, 0) : TSR_ENOMEM;
    }
    if (rv != 0 || (rv = add_some_manifests(s)) != 0) {
        return rv;
    }
    if (s->names.count == 0) {
        return end_sums(s);
    }
    size_t all = s->recount->manifest_count;
    s->shard = (unsigned)((all - s->names.count) * SHARDS / all);
    return SURVEY_MORE;
}

/* The lost manifests are about to lose their references. One that comes back before the check has
 * ended must then explain its chunks again. */
int recount_sums_write(struct survey *s, struct index *ix)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < s->lost_manifests.count; i++) {
        struct manifest_row row;
        rv = index_manifest_get(ix, &s->lost_manifests.ids[i], &row);
        if (rv == 0) {
            row.uncounted = true;
            rv = index_manifest_put(ix, &s->lost_manifests.ids[i], &row);
        }
    }
    return rv;
}

/* --- the shards that differ ----------------------------------------------------------------- */

/* Chooses the shards of the next pass. Returns how many entries they need; 0: none is left. */
static uint64_t choose_shards(struct survey *s)
{
    struct recount *r = s->recount;
    uint64_t terms = 0;
    memset(r->tallied, 0, sizeof(r->tallied));
    for (; s->shard < SHARDS; s->shard++) {
        if (r->sums[s->shard] == 0) {
            continue;
        }
        if (terms > 0 && terms + r->terms[s->shard] > TALLY_ENTRIES) {
            break;
        }
        terms += r->terms[s->shard];
        r->tallied[s->shard] = true;
    }
    return terms;
}

static int begin_tally(struct survey *s)
{
    struct recount *r = s->recount;
    unsigned first_shard = s->shard;
    uint64_t terms = choose_shards(s);
    if (terms == 0) {
        return SURVEY_DONE;
    }
    r->count = r->written = r->writing = 0;
    r->capacity = terms < TALLY_ENTRIES ? (size_t)terms : TALLY_ENTRIES;
    r->tally = malloc(r->capacity * sizeof(*r->tally));
    int rv = r->tally != NULL ? begin_pass(s, first_shard) : TSR_ENOMEM;
    return rv != 0 ? rv : SURVEY_MORE;
}

int recount_look(struct survey *s)
{
    struct recount *r = s->recount;
    if (r->tally == NULL) {
        return begin_tally(s);
    }
    if (r->writing == 0) {
        int rv = add_some_manifests(s);
        if (rv != 0 || s->names.count > 0) {
            return rv != 0 ? rv : SURVEY_MORE;
        }
        merge_tally(r);
    }
    r->written += r->writing;
    r->writing = r->count - r->written < SURVEY_WRITES ? r->count - r->written : SURVEY_WRITES;
    if (r->writing > 0) {
        return SURVEY_WRITE;
    }
    free(r->tally);
    r->tally = NULL;
    return SURVEY_MORE;
}

/* The chunks of a lost manifest may be the last good copies, and any reference that is left over
 * may have been one of its own. */
static void correct(const struct survey *s, const struct difference *d, struct chunk_row *row)
{
    row->refs += (uint32_t)d->refs;
    if (d->refs > 0) {
        unsigned clear = d->explained ? CHUNK_ERASE | CHUNK_UNEXPLAINED : CHUNK_ERASE;
        row->flags = (uint8_t)(row->flags & ~clear);
    } else if (d->refs < 0 && s->lost_manifests.count > 0) {
        row->flags |= CHUNK_UNEXPLAINED;
    }
}

int recount_write(struct survey *s, struct index *ix)
{
    const struct recount *r = s->recount;
    bool outdated = false;
    for (size_t i = r->written; i < r->written + r->writing; i++) {
        const struct difference *d = &r->tally[i];
        struct chunk_row row = {.flags = CHUNK_UNEXPLAINED};
        int rv = index_chunk_get(ix, &d->id, &row);
        if (rv != 0 && rv != TSR_ENOENT && rv != TSR_ECORRUPT) {
            return rv;
        }
        outdated = outdated || rv == TSR_ENOENT;
        correct(s, d, &row);
        rv = index_chunk_put(ix, &d->id, &row);
        if (rv != 0) {
            return rv;
        }
    }
    return outdated ? check_note_outdated(s->req.chunks, ix) : 0;
}
