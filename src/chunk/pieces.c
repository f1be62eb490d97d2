/* Pieces of unfinished uploads. Each one is a sealed manifest. No image refers to it yet, so a row
 * of its own keeps it here, and the manifest's row counts these rows. */
#include "tessera/chunk/pieces.h"

#include <stdlib.h>
#include <string.h>

#include "chunk/chunks.h"
#include "tessera/base/buf.h"

enum { DROP_SLICE = 256 };

static struct kv_val key_val(const uint8_t key[PIECE_KEY])
{
    return kv_val_of(key, PIECE_KEY);
}

/* Big endian, so that the pieces are sorted. */
static void key_of(const uint8_t *upload, uint32_t number, uint8_t out[PIECE_KEY])
{
    memcpy(out, upload, SESSION_ID_SIZE);
    for (unsigned i = 0; i < 4; i++) {
        out[SESSION_ID_SIZE + i] = (uint8_t)(number >> (24 - 8 * i));
    }
}

static uint32_t number_of(const uint8_t *key)
{
    const uint8_t *p = key + SESSION_ID_SIZE;
    return (uint32_t)p[0] << 24 | (uint32_t)p[1] << 16 | (uint32_t)p[2] << 8 | p[3];
}

/* One more piece needs the manifest, or one fewer. */
static int count(struct index *ix, const struct chunk_id *id, int by)
{
    struct manifest_row row;
    int rv = index_manifest_get(ix, id, &row);
    if (rv != 0) {
        return rv;
    }
    if (by > 0 && row.state != ROW_NORMAL) {
        return TSR_ENOENT;
    }
    if (by > 0) {
        row.pieces++;
    } else if (row.pieces > 0) {
        row.pieces--;
    }
    return index_manifest_put(ix, id, &row);
}

/* Perhaps nobody needs the manifest any more, so the replicator checks it. */
static int let_go(struct chunks *c, struct index *ix, const struct chunk_id *id,
                  const struct chunk_claim *claim)
{
    int rv = count(ix, id, -1);
    sealed_note(c, id);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    return claims_add(ix, id, claim);
}

static int row_get(struct index *ix, const uint8_t key[PIECE_KEY], struct piece_row *row)
{
    return index_row_get(ix, DB_PIECE, key_val(key), row, sizeof(*row));
}

/* --- keep ----------------------------------------------------------------------------------- */

/* Decides the same way on every host, whichever piece arrived there first. */
static bool is_newer(const struct chunk_piece *piece, const struct piece_row *than)
{
    return piece->at_us != than->at_us
               ? piece->at_us > than->at_us
               : memcmp(piece->manifest.bytes, than->manifest, sizeof(than->manifest)) > 0;
}

REQ_TYPE(piece_keep)

static int keep_step(struct chunk_req *req, void *txn)
{
    struct chunk_piece_keep *keep = piece_keep_of(req);
    struct chunks *c = req->chunks;
    struct index ix = index_of(c, txn);
    const struct chunk_piece *piece = keep->piece;
    struct piece_row old, row = {.at_us = piece->at_us, .size = piece->size};
    uint8_t key[PIECE_KEY];
    key_of(keep->upload, piece->number, key);
    int rv = row_get(&ix, key, &old);
    bool known = rv == 0;
    if (rv != 0 && rv != TSR_ENOENT && rv != TSR_ECORRUPT) {
        return rv;
    }
    c->sync_wanted = true; /* this includes what another request wrote a moment ago */
    rv = claims_note_piece(&ix, &piece->manifest);
    if (rv != 0 || (known && !is_newer(piece, &old))) {
        return rv;
    }
    rv = count(&ix, &piece->manifest, 1);
    if (rv == TSR_ENOENT) {
        req->status = rv; /* it is not sealed here, which is no failure of the index */
        return 0;
    }
    if (rv != 0) {
        return rv;
    }
    if (known) {
        struct chunk_id before;
        memcpy(before.bytes, old.manifest, sizeof(before.bytes));
        rv = let_go(c, &ix, &before, &(struct chunk_claim){.kind = CLAIM_PIECE});
        if (rv != 0) {
            return rv;
        }
    }
    memcpy(row.manifest, piece->manifest.bytes, sizeof(row.manifest));
    memcpy(row.sha256, piece->sha256, sizeof(row.sha256));
    return kv_put(c->index, txn, DB_PIECE, key_val(key), kv_val_of(&row, sizeof(row)));
}

void chunk_piece_keep(struct chunks *c, struct chunk_piece_keep *req)
{
    if (piece_keep_begin(c, req)) {
        index_step(&req->base, keep_step, req_finish_then);
    }
}

/* --- drop ----------------------------------------------------------------------------------- */

/* Finds the first row of the upload. TSR_ENOENT. */
static int first_of(struct index *ix, const uint8_t *upload, uint8_t key[PIECE_KEY],
                    struct piece_row *row)
{
    struct kv_cursor *cursor;
    struct kv_val k = kv_val_of(upload, SESSION_ID_SIZE), v;
    int rv = kv_cursor_open(ix->kv, ix->txn, DB_PIECE, &cursor);
    if (rv != 0) {
        return rv;
    }
    rv = kv_cursor_move(ix->kv, cursor, KV_GE, &k, &v);
    if (rv == 0 && (k.size != PIECE_KEY || memcmp(k.data, upload, SESSION_ID_SIZE) != 0)) {
        rv = TSR_ENOENT;
    } else if (rv == 0) {
        memcpy(key, k.data, PIECE_KEY);
        memset(row, 0, sizeof(*row));
        memcpy(row, v.data, v.size < sizeof(*row) ? v.size : sizeof(*row));
    }
    kv_cursor_close(ix->kv, cursor);
    return rv;
}

REQ_TYPE(pieces_drop)

static int drop_step(struct chunk_req *req, void *txn)
{
    struct chunk_pieces_drop *drop = pieces_drop_of(req);
    struct chunks *c = req->chunks;
    struct index ix = index_of(c, txn);
    struct chunk_claim claim = {.kind = drop->stray ? CLAIM_STRAY_PIECE : CLAIM_PIECE};
    claim.index = drop->assembled ? CLAIM_PIECE_ASSEMBLED : 0;
    drop->dropped = 0;
    while (drop->dropped < DROP_SLICE) {
        uint8_t key[PIECE_KEY];
        struct piece_row row;
        struct chunk_id manifest;
        int rv = first_of(&ix, drop->upload, key, &row);
        if (rv == TSR_ENOENT) {
            return 0;
        }
        drop->dropped++;
        if (rv != 0) {
            return rv;
        }
        tsr_assert(memcmp(key, drop->upload, SESSION_ID_SIZE) == 0);
        memcpy(manifest.bytes, row.manifest, sizeof(manifest.bytes));
        rv = kv_del(c->index, txn, DB_PIECE, key_val(key));
        if (rv != 0) {
            return rv;
        }
        rv = let_go(c, &ix, &manifest, &claim);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* Drops one slice at a time, so that other requests run in between. */
static void drop_then(struct chunk_req *req)
{
    struct chunk_pieces_drop *drop = pieces_drop_of(req);
    if (req->status == 0 && drop->dropped == DROP_SLICE && !atomic_load(&req->chunks->closing)) {
        index_step(req, drop_step, drop_then);
        return;
    }
    req_finish(req, req->status);
}

void chunk_pieces_drop(struct chunks *c, struct chunk_pieces_drop *req)
{
    if (pieces_drop_begin(c, req)) {
        index_step(&req->base, drop_step, drop_then);
    }
}

/* --- look ----------------------------------------------------------------------------------- */

struct piece_list {
    const uint8_t *upload;
    uint32_t first, end;
    struct chunk_piece *items;
    size_t count, capacity;
};

static int list_add(struct piece_list *list, const uint8_t *key, const struct piece_row *row)
{
    if (list->count == list->capacity) {
        size_t more = list->capacity == 0 ? 64 : list->capacity * 2;
        struct chunk_piece *items = realloc(list->items, more * sizeof(*items));
        if (items == NULL) {
            return TSR_ENOMEM;
        }
        list->items = items;
        list->capacity = more;
    }
    struct chunk_piece *piece = &list->items[list->count++];
    *piece = (struct chunk_piece){.number = number_of(key), .size = row->size, .at_us = row->at_us};
    memcpy(piece->manifest.bytes, row->manifest, sizeof(row->manifest));
    memcpy(piece->sha256, row->sha256, sizeof(row->sha256));
    return 0;
}

/* Lists the pieces of one upload, in order. */
static int walk(struct index *ix, struct piece_list *list)
{
    struct kv_cursor *cursor;
    uint8_t from[PIECE_KEY];
    key_of(list->upload, list->first, from);
    struct kv_val key = kv_val_of(from, sizeof(from)), val;
    int rv = kv_cursor_open(ix->kv, ix->txn, DB_PIECE, &cursor);
    if (rv != 0) {
        return rv;
    }
    rv = kv_cursor_move(ix->kv, cursor, KV_GE, &key, &val);
    while (rv == 0 && key.size == PIECE_KEY &&
           memcmp(key.data, list->upload, SESSION_ID_SIZE) == 0 &&
           number_of(key.data) < list->end) {
        struct piece_row row;
        /* A row of another size is damaged, and the client must send its piece again. */
        if (val.size == sizeof(row)) {
            memcpy(&row, val.data, sizeof(row));
            rv = list_add(list, key.data, &row);
        }
        if (rv != 0) {
            break;
        }
        rv = kv_cursor_move(ix->kv, cursor, KV_NEXT, &key, &val);
    }
    kv_cursor_close(ix->kv, cursor);
    return rv == TSR_ENOENT ? 0 : rv;
}

int chunk_pieces(struct chunks *c, const uint8_t upload[SESSION_ID_SIZE],
                 struct chunk_piece **pieces_out, size_t *count_out)
{
    return chunk_pieces_range(c, upload, 0, UINT32_MAX, pieces_out, count_out);
}

int chunk_pieces_range(struct chunks *c, const uint8_t upload[SESSION_ID_SIZE], uint32_t first,
                       uint32_t end, struct chunk_piece **pieces_out, size_t *count_out)
{
    struct piece_list list = {.upload = upload, .first = first, .end = end};
    struct kv_txn *txn;
    int rv = kv_begin(c->index, false, &txn);
    if (rv == 0) {
        struct index ix = index_of(c, txn);
        rv = walk(&ix, &list);
        kv_abort(c->index, txn);
    }
    if (rv != 0) {
        free(list.items);
        list = (struct piece_list){0};
    }
    *pieces_out = list.items;
    *count_out = list.count;
    return rv;
}

/* Goes from upload to upload: the first key after all pieces of one belongs to the next. */
int chunk_piece_next(struct chunks *c, uint8_t upload[SESSION_ID_SIZE])
{
    struct kv_txn *txn;
    struct kv_cursor *cursor;
    uint8_t from[PIECE_KEY];
    key_of(upload, UINT32_MAX, from);
    struct kv_val key = kv_val_of(from, sizeof(from)), val;
    int rv = kv_begin(c->index, false, &txn);
    if (rv != 0) {
        return rv;
    }
    rv = kv_cursor_open(c->index, txn, DB_PIECE, &cursor);
    if (rv != 0) {
        kv_abort(c->index, txn);
        return rv;
    }
    rv = kv_cursor_move(c->index, cursor, KV_GE, &key, &val);
    if (rv == 0 && key.size == PIECE_KEY) {
        memcpy(upload, key.data, SESSION_ID_SIZE);
    }
    kv_cursor_close(c->index, cursor);
    kv_abort(c->index, txn);
    return rv;
}

int chunk_manifest_in_piece(struct chunks *c, const struct chunk_id *id, bool *out)
{
    struct manifest_row row;
    int rv = manifest_row_read(c, id, &row);
    *out = rv == 0 && row.pieces > 0;
    return rv == TSR_ENOENT ? 0 : rv;
}

/* --- after a rebuild ------------------------------------------------------------------------ */

static int gather(void *arg, struct kv_val key, struct kv_val val)
{
    struct buf *keys = arg;
    (void)val;
    return key.size == PIECE_KEY ? buf_append(keys, key.data, key.size) : 0;
}

int index_count_pieces(struct index *ix)
{
    struct buf keys;
    buf_init(&keys);
    int rv = index_walk(ix, DB_PIECE, gather, &keys);
    for (size_t at = 0; rv == 0 && at < keys.size; at += PIECE_KEY) {
        const uint8_t *key = (const uint8_t *)keys.data + at;
        struct piece_row row;
        struct chunk_id manifest;
        rv = row_get(ix, key, &row);
        if (rv == 0) {
            memcpy(manifest.bytes, row.manifest, sizeof(manifest.bytes));
            rv = count(ix, &manifest, 1);
        }
        if (rv == TSR_ENOENT || rv == TSR_ECORRUPT) { /* the client must send it again */
            rv = kv_del(ix->kv, ix->txn, DB_PIECE, key_val(key));
        }
    }
    buf_free(&keys);
    return rv;
}
