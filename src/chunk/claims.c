/* A claim is a row of the index: manifest, kind, name -> index of the log. */
#include "tessera/chunk/claims.h"

#include <stdlib.h>
#include <string.h>

#include "chunk/chunks.h"
#include "chunk/claim_files.h"
#include "tessera/base/buf.h"

enum { KEY_HEAD = sizeof(struct chunk_id) + 1, KEY_MAX = KEY_HEAD + CHUNK_CLAIM_NAME };

static const uint8_t piece_mark[4] = {'p', 'i', 'e', 'c'};

static struct kv_val key_of(const struct chunk_id *manifest, const struct chunk_claim *claim,
                            uint8_t key[KEY_MAX])
{
    size_t size = strnlen(claim->name, CHUNK_CLAIM_NAME);
    memcpy(key, manifest->bytes, sizeof(manifest->bytes));
    key[KEY_HEAD - 1] = (uint8_t)claim->kind;
    memcpy(key + KEY_HEAD, claim->name, size);
    return kv_val_of(key, KEY_HEAD + size);
}

/* --- rows ----------------------------------------------------------------------------------- */

int claims_add(struct index *ix, const struct chunk_id *manifest, const struct chunk_claim *claim)
{
    uint8_t key[KEY_MAX];
    tsr_assert(claim->kind != CLAIM_NONE);
    return kv_put(ix->kv, ix->txn, DB_CLAIM, key_of(manifest, claim, key),
                  kv_val_of(&claim->index, sizeof(claim->index)));
}

static int remove_claim(struct index *ix, const struct chunk_id *manifest,
                        const struct chunk_claim *claim)
{
    uint8_t key[KEY_MAX];
    int rv = kv_del(ix->kv, ix->txn, DB_CLAIM, key_of(manifest, claim, key));
    return rv == TSR_ENOENT ? 0 : rv;
}

struct gathering {
    const struct chunk_id *manifest;
    struct buf claims;
};

static int gather(void *arg, struct kv_val key, struct kv_val val)
{
    struct gathering *g = arg;
    const uint8_t *bytes = key.data;
    if (key.size < KEY_HEAD || memcmp(bytes, g->manifest->bytes, KEY_HEAD - 1) != 0) {
        return INDEX_WALK_DONE;
    }
    struct chunk_claim claim = {.kind = (enum chunk_claim_kind)bytes[KEY_HEAD - 1]};
    if (key.size > KEY_MAX || val.size != sizeof(claim.index)) {
        return TSR_ECORRUPT;
    }
    memcpy(claim.name, bytes + KEY_HEAD, key.size - KEY_HEAD);
    memcpy(&claim.index, val.data, sizeof(claim.index));
    return buf_append(&g->claims, &claim, sizeof(claim));
}

static int list(struct index *ix, const struct chunk_id *manifest, struct chunk_claim **out,
                size_t *count_out)
{
    struct gathering g = {.manifest = manifest};
    int rv = index_walk_from(ix, DB_CLAIM, manifest, gather, &g);
    if (rv != 0 && rv != INDEX_WALK_DONE) {
        buf_free(&g.claims);
        return rv;
    }
    *count_out = g.claims.size / sizeof(**out);
    *out = (struct chunk_claim *)(void *)g.claims.data;
    return 0;
}

int claims_clear(struct index *ix, const struct chunk_id *manifest)
{
    struct chunk_claim *claims = NULL;
    size_t count = 0;
    int rv = list(ix, manifest, &claims, &count);
    for (size_t i = 0; rv == 0 && i < count; i++) {
        rv = remove_claim(ix, manifest, &claims[i]);
    }
    free(claims);
    return rv;
}

static bool is_later_undelete(const struct chunk_claim *claim, struct kv_val row)
{
    uint64_t known = 0;
    if (row.size == sizeof(known)) {
        memcpy(&known, row.data, sizeof(known));
    }
    return claim->kind == CLAIM_UNDELETE && claim->index > known;
}

int claims_take_over(struct index *ix, const struct chunk_id *manifest, const struct buf *on_disks,
                     bool *any_out)
{
    const struct chunk_claim *found = (const struct chunk_claim *)(const void *)on_disks->data;
    struct chunk_claim *claims = NULL;
    size_t count = 0;
    int rv = list(ix, manifest, &claims, &count);
    free(claims);
    for (size_t i = 0; rv == 0 && count > 0 && i < on_disks->size / sizeof(*found); i++) {
        uint8_t key[KEY_MAX];
        struct kv_val val;
        rv = kv_get(ix->kv, ix->txn, DB_CLAIM, key_of(manifest, &found[i], key), &val);
        if (rv == TSR_ENOENT || (rv == 0 && is_later_undelete(&found[i], val))) {
            *any_out = true;
            rv = claims_add(ix, manifest, &found[i]);
        }
    }
    return rv;
}

/* --- seals and pieces ----------------------------------------------------------------------- */

void claims_mark_piece_session(uint8_t session[SESSION_ID_SIZE])
{
    memcpy(session + SESSION_ID_SIZE - sizeof(piece_mark), piece_mark, sizeof(piece_mark));
}

static struct chunk_claim claim_of_session(const uint8_t *session)
{
    struct chunk_claim claim = {.kind = CLAIM_SESSION};
    if (memcmp(session + SESSION_ID_SIZE - sizeof(piece_mark), piece_mark, sizeof(piece_mark)) ==
        0) {
        return (struct chunk_claim){.kind = CLAIM_PIECE};
    }
    hex_encode(session, SESSION_ID_SIZE, claim.name);
    return claim;
}

/* The end of an upload says nothing about the same data that was here before without a claim. */
static int keep_unexplained(struct index *ix, const struct chunk_id *manifest)
{
    struct manifest_row row;
    struct chunk_claim *claims = NULL;
    size_t count = 0;
    int rv = index_manifest_get(ix, manifest, &row);
    if (rv != 0 || row.pieces > 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    rv = list(ix, manifest, &claims, &count);
    free(claims);
    if (rv != 0 || count > 0) {
        return rv;
    }
    return claims_add(ix, manifest, &(struct chunk_claim){.kind = CLAIM_UNKNOWN});
}

int claims_note_seal(struct index *ix, const struct chunk_seal *seal)
{
    if (seal->claim.kind != CLAIM_NONE) {
        int rv = claims_add(ix, &seal->id, &seal->claim);
        return rv != 0 ? rv : claims_add(ix, &seal->id, &(struct chunk_claim){.kind = CLAIM_COPY});
    }
    struct chunk_claim claim = claim_of_session(seal->session);
    int rv = keep_unexplained(ix, &seal->id);
    return rv != 0 ? rv : claims_add(ix, &seal->id, &claim);
}

int claims_note_piece(struct index *ix, const struct chunk_id *manifest)
{
    struct chunk_claim *claims = NULL;
    size_t count = 0;
    int rv = list(ix, manifest, &claims, &count);
    for (size_t i = 0; rv == 0 && i < count; i++) {
        uint8_t session[SESSION_ID_SIZE];
        const char *name = claims[i].name;
        if (claims[i].kind == CLAIM_SESSION &&
            hex_decode(name, strlen(name), session, sizeof(session)) == 0 &&
            index_manifest_is_reserved(ix, session, manifest)) {
            rv = remove_claim(ix, manifest, &claims[i]);
        }
    }
    free(claims);
    return rv != 0 ? rv : claims_add(ix, manifest, &(struct chunk_claim){.kind = CLAIM_PIECE});
}

struct pruning {
    struct index *ix;
    struct buf manifests;
};

static int gather_unused(void *arg, struct kv_val key, struct kv_val val)
{
    struct pruning *p = arg;
    struct chunk_id manifest;
    struct manifest_row row;
    (void)val;
    if (key.size < KEY_HEAD) {
        return 0;
    }
    memcpy(manifest.bytes, key.data, sizeof(manifest.bytes));
    int rv = index_manifest_get(p->ix, &manifest, &row);
    return rv == TSR_ENOENT ? buf_append(&p->manifests, &manifest, sizeof(manifest)) : rv;
}

int claims_prune(struct index *ix)
{
    struct pruning p = {.ix = ix};
    int rv = index_walk(ix, DB_CLAIM, gather_unused, &p);
    for (size_t at = 0; rv == 0 && at < p.manifests.size; at += sizeof(struct chunk_id)) {
        rv = claims_clear(ix, (const struct chunk_id *)(p.manifests.data + at));
    }
    buf_free(&p.manifests);
    return rv;
}

static int gather_sealed_for_session(void *arg, struct kv_val key, struct kv_val val)
{
    const uint8_t *bytes = key.data;
    (void)val;
    bool session = key.size >= KEY_HEAD && bytes[KEY_HEAD - 1] == CLAIM_SESSION;
    return session ? name_set_add(arg, key.data) : 0;
}

int claims_list_undecided(struct index *ix, struct name_set *out)
{
    return index_walk(ix, DB_CLAIM, gather_sealed_for_session, out);
}

/* --- for the replicator --------------------------------------------------------------------- */

int claims_read(struct chunks *c, const struct chunk_id *manifest, struct chunk_claim **out,
                size_t *count_out)
{
    struct kv_txn *txn;
    int rv = kv_begin(c->index, false, &txn);
    if (rv != 0) {
        return rv;
    }
    struct index ix = index_of(c, txn);
    rv = list(&ix, manifest, out, count_out);
    kv_abort(c->index, txn);
    return rv;
}

REQ_TYPE(claims_change)

/* Replaces what the disks had by what they shall have. */
static int list_for_disks(struct index *ix, struct chunk_claims_change *change)
{
    struct chunk_claim *claims = NULL;
    size_t count = 0;
    int rv = list(ix, &change->manifest, &claims, &count);
    buf_free(&change->on_disks);
    for (size_t i = 0; rv == 0 && i < count; i++) {
        if (claim_files_keep(claims[i].kind)) {
            rv = buf_append(&change->on_disks, &claims[i], sizeof(claims[i]));
        }
    }
    free(claims);
    return rv;
}

static int apply_change(struct index *ix, struct chunk_claims_change *change)
{
    /* These come first, because a manifest without claims takes none over. */
    for (size_t i = 0; i < change->added_count; i++) {
        int rv = claims_add(ix, &change->manifest, &change->added[i]);
        if (rv != 0) {
            return rv;
        }
    }
    int rv = claims_take_over(ix, &change->manifest, &change->on_disks, &change->found_more);
    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < change->removed_count; i++) {
        rv = remove_claim(ix, &change->manifest, &change->removed[i]);
        if (rv != 0) {
            return rv;
        }
    }
    return change->to_disks ? list_for_disks(ix, change) : 0;
}

static int change_step(struct chunk_req *req, void *txn)
{
    struct chunk_claims_change *change = claims_change_of(req);
    struct index ix = index_of(req->chunks, txn);
    struct manifest_row row;
    int rv = index_manifest_get(&ix, &change->manifest, &row);
    if (rv == TSR_ENOENT) {
        change->to_disks = false; /* it was dropped meanwhile */
        return 0;
    }
    req->chunks->sync_wanted = true;
    if (rv != 0) {
        return rv;
    }
    return apply_change(&ix, change);
}

static void write_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_claims_change *change = claims_change_of(req);
    claim_files_write(req->chunks, &change->manifest, CLAIMS_OF_REPLICA, &change->on_disks);
    buf_free(&change->on_disks);
    req_finish(req, 0);
}

static void change_then(struct chunk_req *req)
{
    struct chunk_claims_change *change = claims_change_of(req);
    if (req->status == 0 && change->to_disks) {
        disk_step(req, write_run);
        return;
    }
    buf_free(&change->on_disks);
    req_finish(req, req->status);
}

/* What the files say must be in the index before they are replaced. */
static void read_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_claims_change *change = claims_change_of(req);
    if (claim_files_read(req->chunks, &change->manifest, &change->on_disks) != 0) {
        change->to_disks = false;
    }
    index_step(req, change_step, change_then);
}

void claims_change(struct chunks *c, struct chunk_claims_change *req)
{
    req->on_disks = (struct buf){0};
    req->found_more = false;
    req->to_disks = true;
    if (claims_change_begin(c, req)) {
        disk_step(&req->base, read_run);
    }
}
