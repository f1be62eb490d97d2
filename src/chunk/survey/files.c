/* Compares the rows of the chunks with the files. A chunk that a manifest needs and that has no
 * file is lost. A file without a row is unexplained.
 *
 * Uploads and repairs go on meanwhile, so a listing is out of date as soon as it is made. It only
 * names suspects. The index thread then asks the store about each of them again. Whoever moves a
 * file notes that afterwards on the same thread, so no newer note is overwritten. */
#include <string.h>

#include "chunk/disks/set.h"
#include "chunk/survey/survey.h"

static const enum index_db marker_dbs[] = {DB_LOOSE, DB_LOST, DB_ORPHAN};

static bool is_marked(const struct chunk_row *row, enum index_db db)
{
    if (db == DB_ORPHAN) {
        return (row->flags & CHUNK_ORPHAN) != 0;
    }
    return (db == DB_LOOSE ? row->loose : row->lost) != 0;
}

/* --- finding suspects ----------------------------------------------------------------------- */

struct comparison {
    struct survey *s;
    struct index ix;
    enum index_db db;
    struct name_set files;
    size_t next_file; /* the first one that the walk of the rows has not passed */
    size_t looks;
};

/* The files up to @id have no row. NULL stands for the end of the shard. */
static int suspect_files_before(struct comparison *cmp, const struct chunk_id *id)
{
    int rv = 0;
    while (rv == 0 && cmp->next_file < cmp->files.count &&
           (id == NULL || name_set_order(&cmp->files.ids[cmp->next_file], id) < 0)) {
        rv = name_set_append(&cmp->s->names, &cmp->files.ids[cmp->next_file++]);
    }
    return rv;
}

static bool is_plausible(const struct survey *s, const struct chunk_row *row, bool here)
{
    if (s->is_check && (row->refs == 0 || row->state != ROW_NORMAL || row->loose)) {
        return false; /* these may be collected when the check ends, so each gets a close look */
    }
    return (row->lost != 0) == (!here && row->refs > 0) && (here || !is_marked(row, DB_ORPHAN));
}

static int compare_row(struct comparison *cmp, const struct chunk_id *id, struct kv_val val)
{
    struct chunk_row row;
    int rv = suspect_files_before(cmp, id);
    if (rv != 0) {
        return rv;
    }
    bool here =
        cmp->next_file < cmp->files.count && chunk_id_equal(&cmp->files.ids[cmp->next_file], id);
    cmp->next_file += here;
    if (val.size == sizeof(row)) {
        memcpy(&row, val.data, sizeof(row));
        if (is_plausible(cmp->s, &row, here)) {
            return 0;
        }
    }
    return name_set_append(&cmp->s->names, id);
}

static int compare_marker(struct comparison *cmp, const struct chunk_id *id)
{
    struct chunk_row row;
    bool agrees = index_chunk_get(&cmp->ix, id, &row) == 0 && is_marked(&row, cmp->db);
    return agrees ? 0 : name_set_append(&cmp->s->names, id);
}

static int compare_entry(void *arg, struct kv_val key, struct kv_val val)
{
    struct comparison *cmp = arg;
    const struct chunk_id *id = key.data;
    if (key.size != sizeof(*id)) {
        return TSR_ECORRUPT;
    }
    if (id->bytes[0] != cmp->s->shard) {
        return INDEX_WALK_DONE;
    }
    cmp->looks++;
    return cmp->db == DB_CHUNK ? compare_row(cmp, id, val) : compare_marker(cmp, id);
}

static int compare_db(struct comparison *cmp, enum index_db db)
{
    const struct chunk_id first = {{(uint8_t)cmp->s->shard}};
    cmp->db = db;
    int rv = index_walk_from(&cmp->ix, db, &first, compare_entry, cmp);
    return rv == INDEX_WALK_DONE ? 0 : rv;
}

static int compare_shard(struct comparison *cmp)
{
    struct chunks *c = cmp->s->req.chunks;
    struct kv_txn *txn;
    int rv = chunks_names(c, CHUNK_DATA, cmp->s->shard, &cmp->files);
    if (rv != 0) {
        return rv;
    }
    rv = kv_begin(c->index, false, &txn);
    if (rv != 0) {
        return rv;
    }
    cmp->ix = index_of(c, txn);
    cmp->next_file = 0;
    cmp->looks += chunks_several(c) ? 0 : SURVEY_OPEN_LOOKS;
    rv = compare_db(cmp, DB_CHUNK);
    for (size_t i = 0; rv == 0 && cmp->s->is_check && i < array_len(marker_dbs); i++) {
        rv = compare_db(cmp, marker_dbs[i]);
    }
    kv_abort(c->index, txn);
    return rv != 0 ? rv : suspect_files_before(cmp, NULL);
}

int files_look(struct survey *s)
{
    struct comparison cmp = {.s = s};
    int rv = 0;
    s->names.count -= s->writing;
    while (rv == 0 && s->shard < SHARDS && cmp.looks < SURVEY_LOOKS &&
           s->names.count < SURVEY_WRITES) {
        rv = compare_shard(&cmp);
        s->shard++;
    }
    name_set_free(&cmp.files);
    if (rv != 0) {
        return rv;
    }
    s->writing = s->names.count < SURVEY_WRITES ? s->names.count : SURVEY_WRITES;
    if (s->writing > 0) {
        return SURVEY_WRITE;
    }
    return s->shard < SHARDS ? SURVEY_MORE : SURVEY_DONE;
}

/* --- correcting their rows ------------------------------------------------------------------ */

/* With several disks, a chunk is also absent if none of them works. */
static int find_file(struct chunks *c, const struct chunk_id *id)
{
    return chunks_several(c) ? disks_look_up(c->disks, CHUNK_DATA, id)
                             : c->store->ops->has(c->store, CHUNK_DATA, id);
}

/* Versions before 0.4.0 changed rows without their markers. This makes @row say which there are. */
static int read_markers(struct index *ix, const struct chunk_id *id, struct chunk_row *row)
{
    bool marked[DB_COUNT] = {false};
    for (size_t i = 0; i < array_len(marker_dbs); i++) {
        struct kv_val val;
        int rv = kv_get(ix->kv, ix->txn, marker_dbs[i], kv_val_of(id, sizeof(*id)), &val);
        if (rv != 0 && rv != TSR_ENOENT) {
            return rv;
        }
        marked[marker_dbs[i]] = rv == 0;
    }
    row->loose = marked[DB_LOOSE];
    row->lost = marked[DB_LOST];
    row->flags = (uint8_t)((row->flags & ~CHUNK_ORPHAN) | (marked[DB_ORPHAN] ? CHUNK_ORPHAN : 0));
    return 0;
}

static int correct_row(struct survey *s, struct index *ix, const struct chunk_id *id,
                       struct chunk_row *row, bool here)
{
    int rv = read_markers(ix, id, row);
    if (rv != 0) {
        return rv;
    }
    if (s->is_check) {
        row->state = ROW_NORMAL; /* the collection that marked it has ended with its process */
    }
    if (s->lost_manifests.count > 0 && row->refs == 0 && row->reserved == 0) {
        row->flags |= CHUNK_UNEXPLAINED; /* nobody knows which chunks those manifests named */
    }
    rv = index_chunk_put(ix, id, row);
    if (rv != 0) {
        return rv;
    }
    if (!here && is_marked(row, DB_ORPHAN)) {
        return index_chunk_del(ix, id); /* it is found again when its disk returns */
    }
    return index_chunk_lost(ix, id, !here);
}

int files_write(struct survey *s, struct index *ix)
{
    struct chunks *c = s->req.chunks;
    bool outdated = false;
    for (size_t i = s->names.count - s->writing; i < s->names.count; i++) {
        const struct chunk_id *id = &s->names.ids[i];
        struct chunk_row row = {.flags = CHUNK_UNEXPLAINED};
        int rv = find_file(c, id);
        bool here = rv == 0;
        if (rv != 0 && rv != TSR_ENOENT) {
            return rv;
        }
        rv = index_chunk_get(ix, id, &row);
        if (rv != 0 && rv != TSR_ENOENT && (rv != TSR_ECORRUPT || !s->is_check)) {
            return rv;
        }
        if (rv == TSR_ENOENT && !s->is_check && c->disks->epoch != s->epoch) {
            continue; /* another disk may have come, and the next survey adopts its manifests */
        }
        outdated = outdated || (rv == TSR_ENOENT && here);
        rv = correct_row(s, ix, id, &row, here);
        if (rv != 0) {
            return rv;
        }
    }
    return outdated ? check_note_outdated(c, ix) : 0;
}

/* --- uploads that come first ---------------------------------------------------------------- */

int survey_new_row(struct index *ix, const struct chunk_id *id, struct chunk_row *row)
{
    struct chunks *c = ix->chunks;
    *row = (struct chunk_row){0};
    if (!survey_is_behind(c)) {
        return 0;
    }
    int rv = find_file(c, id);
    row->flags = rv == TSR_ENOENT ? 0 : CHUNK_UNEXPLAINED;
    return rv == 0 ? check_note_outdated(c, ix) : 0;
}
