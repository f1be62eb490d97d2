/* Makes the chunk index follow the disks, after one has come, failed or gone.
 *
 * A survey first gives rows and references to the manifests that have none. Then it goes through
 * the chunks: a row without a file is lost, and a file without a row is an orphan. If the disks
 * change again meanwhile, no more rows are made, and the next survey does that. */
#include <stdlib.h>
#include <string.h>

#include "chunk/chunks.h"
#include "chunk/disks/set.h"

enum { ROWS_AT_ONCE = 8192 };

struct survey {
    struct chunk_req req;
    uint64_t epoch;
    unsigned shard, next_shard;
    struct buf names;
    struct chunk_id id;
    struct manifest manifest;
    size_t rows;
};

static struct survey *survey_of(struct chunk_req *req)
{
    return container_of(req, struct survey, req);
}

static void survey_end(struct survey *s)
{
    struct chunks *c = s->req.chunks;
    buf_free(&s->names);
    free(s);
    c->surveying = false;
    chunks_release_turn(c);
}

/* --- chunks --------------------------------------------------------------------------------- */

static int gather_row(void *arg, struct kv_val key, struct kv_val val)
{
    struct survey *s = arg;
    (void)val;
    if (key.size != sizeof(struct chunk_id)) {
        return TSR_ECORRUPT;
    }
    return *(const uint8_t *)key.data == s->next_shard ? buf_append(&s->names, key.data, key.size)
                                                       : INDEX_WALK_DONE;
}

static int survey_shard(struct survey *s, struct index *ix)
{
    struct disks *set = s->req.chunks->disks;
    struct chunk_id id = {{(uint8_t)s->next_shard}};
    int rv = disks_names(set, CHUNK_DATA, s->next_shard, &s->names);
    if (rv != 0) {
        return rv;
    }
    rv = index_walk_from(ix, DB_CHUNK, &id, gather_row, s);
    if (rv != 0 && rv != INDEX_WALK_DONE) {
        return rv;
    }
    while (names_pop(&s->names, &id)) {
        s->rows++;
        struct chunk_row row = {0};
        bool here = disks_have(set, CHUNK_DATA, &id);
        rv = index_chunk_get(ix, &id, &row);
        if (rv == TSR_ENOENT) {
            row.flags = CHUNK_UNEXPLAINED;
            rv = here && set->epoch == s->epoch ? index_chunk_put(ix, &id, &row) : 0;
        } else if (rv == 0 && !here && (row.flags & CHUNK_ORPHAN) != 0) {
            rv = index_chunk_del(ix, &id); /* it is found again when its disk returns */
        } else if (rv == 0 && here == (row.lost != 0)) {
            rv = index_chunk_lost(ix, &id, !here);
        }
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

static int shards_step(struct chunk_req *req, void *txn)
{
    struct survey *s = survey_of(req);
    struct index ix = index_of(req->chunks, txn);
    int rv = 0;
    s->rows = 0;
    for (s->next_shard = s->shard; rv == 0 && s->next_shard < SHARDS && s->rows < ROWS_AT_ONCE;
         s->next_shard++) {
        rv = survey_shard(s, &ix);
    }
    return rv;
}

static void shards_then(struct chunk_req *req)
{
    struct survey *s = survey_of(req);
    s->shard = s->next_shard;
    if (req->status == 0 && s->shard == SHARDS) {
        req->chunks->surveyed = s->epoch;
    } else if (req->status == 0 && !req->chunks->closing) {
        index_step(req, shards_step, shards_then);
        return;
    }
    survey_end(s);
}

/* --- manifests ------------------------------------------------------------------------------ */

static int manifest_step(struct chunk_req *req, void *txn)
{
    struct survey *s = survey_of(req);
    struct chunks *c = req->chunks;
    struct index ix = index_of(c, txn);
    struct manifest_row row;
    int rv = index_manifest_get(&ix, &s->id, &row);
    if (rv != TSR_ENOENT || !disks_have(c->disks, CHUNK_MANIFEST, &s->id)) {
        return rv == TSR_ENOENT ? 0 : rv; /* it was sealed or dropped meanwhile */
    }
    for (uint32_t i = 0; i < s->manifest.count; i++) {
        if (map_get(&c->deleting, &s->manifest.chunks[i], sizeof(s->id)) != NULL) {
            req->status = TSR_EBUSY;
            return 0;
        }
    }
    row = (struct manifest_row){.size = s->manifest.size, .count = s->manifest.count};
    rv = index_ref_all(&ix, &s->manifest, true);
    return rv == 0 ? index_manifest_put(&ix, &s->id, &row) : rv;
}

static void manifests_run(struct work *work);

static void manifest_then(struct chunk_req *req)
{
    struct survey *s = survey_of(req);
    manifest_free(&s->manifest);
    if (req->status != 0 || req->chunks->closing) {
        survey_end(s);
        return;
    }
    sealed_note(req->chunks, &s->id);
    disk_step(req, manifests_run);
}

static void manifests_run(struct work *work)
{
    struct survey *s = survey_of(req_of(work));
    struct chunks *c = s->req.chunks;
    int rv = 0;
    while (rv == 0 && !c->closing) {
        if (names_pop(&s->names, &s->id)) {
            if (chunk_manifest_here(c, &s->id)) {
                continue;
            }
            if (manifest_load(c, &s->id, &s->manifest) == 0) {
                index_step(&s->req, manifest_step, manifest_then);
                return;
            }
        } else if (s->shard < SHARDS) {
            rv = disks_names(c->disks, CHUNK_MANIFEST, s->shard++, &s->names);
        } else {
            s->shard = 0;
            index_step(&s->req, shards_step, shards_then);
            return;
        }
    }
    survey_end(s);
}

bool chunks_see_all_disks(struct chunks *c)
{
    struct disk_group all = {0};
    if (!chunks_several(c)) {
        return disk_is_fine(c);
    }
    disks_members(c->disks, &all);
    for (size_t i = 0; i < all.count; i++) {
        if (all.at[i]->listed && all.at[i]->health != DISK_OK) {
            return false;
        }
    }
    return true;
}

void survey_if_due(struct chunks *c)
{
    if ((c->surveyed == c->disks->epoch && !c->survey_wanted) ||
        atomic_exchange(&c->surveying, true)) {
        return;
    }
    struct survey *s = calloc(1, sizeof(*s));
    if (s == NULL) {
        c->surveying = false;
        return;
    }
    c->survey_wanted = false;
    s->req.chunks = c;
    s->epoch = c->disks->epoch;
    c->holders += HOLD_TURN;
    disk_step(&s->req, manifests_run);
}
