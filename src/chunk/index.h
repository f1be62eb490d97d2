/* The chunk index: who needs which chunk. It is a kv store. One thread (the index pool) changes it,
 * in transactions that the caller opens and commits.
 *
 *   meta         "clean" -> u8, "store" -> uuid, "disks" -> fingerprint (trust.c)
 *   chunk        id -> struct chunk_row; a file under a final name always has a row
 *   loose        id -> ""   chunks that nothing needs: candidates for collection
 *   orphan       id -> ""   chunks that nothing needs, and that are unexplained: they stay
 *   lost         id -> ""   chunks that a manifest needs and whose file is not there
 *   manifest     id -> struct manifest_row
 *   reservation  session, kind, id -> ""
 *   claim        manifest, kind, name -> index u64 (claims.c)
 *   pin          name -> struct pin_row
 *   piece        upload, number u32 (big endian) -> struct piece_row
 *
 * The index belongs to this host, so numbers are in host byte order. Functions return 0 or an error
 * of kv, and tell a logical outcome by an out parameter. Most can be repeated without harm. */
#ifndef CHUNK_INDEX_H
#define CHUNK_INDEX_H

#include <stdbool.h>
#include <stdint.h>

#include "chunk/name_set.h"
#include "tessera/base/buf.h"
#include "tessera/base/map.h"
#include "tessera/chunk.h"
#include "tessera/sys/kv.h"

enum index_db {
    DB_META,
    DB_CHUNK,
    DB_LOOSE,
    DB_LOST,
    DB_MANIFEST,
    DB_RESERVATION,
    DB_PIN,
    DB_PIECE,
    DB_CLAIM,
    DB_ORPHAN,
    DB_COUNT
};

enum row_state {
    ROW_NORMAL,
    ROW_DELETING, /* chunk: being unlinked; manifest: being dropped */
};

enum {
    /* Versions before 0.4.0 write 1. They keep neither the flags nor `orphan` up to date. */
    INDEX_CLEAN = 2,
    INDEX_CLEAN_SEVERAL = 3, /* versions before 0.7.0 take this for a crash */
    INDEX_WALK_DONE = 1,     /* a result with which a callback ends a walk early */
};

enum chunk_flag {
    /* A manifest that this host cannot read may need it. Only a manifest that is found or fetched
     * clears this, or the operator, so the end of an upload with the same bytes does not. */
    CHUNK_UNEXPLAINED = 1,
    CHUNK_ORPHAN = 2, /* it has a row in that database */
    CHUNK_ERASE = 4,  /* a user has deleted its image, so it need not stay in the trash */
};

struct chunk_row {
    uint32_t refs;     /* occurrences in sealed manifests */
    uint32_t reserved; /* sessions */
    uint8_t state;
    uint8_t loose, lost; /* whether it has a row in that database */
    uint8_t flags;
};

struct manifest_row {
    uint64_t size;
    uint32_t count;
    uint32_t reserved;
    uint8_t state;
    uint8_t uncounted; /* only during a check: its size and references may be missing */
    uint8_t zero[2];
    uint32_t pieces; /* rows of `piece` that name it; older versions left this zero */
};

struct pin_row {
    uint8_t manifest[32];
    int64_t asked_us, here_us, read_us;
    uint64_t reads;
};

struct piece_row {
    int64_t at_us;
    uint32_t size, zero;
    uint8_t manifest[32], sha256[32];
};

struct index {
    struct chunks *chunks;
    struct kv *kv;
    struct kv_txn *txn;
    const struct map
        *deleting; /* chunks that are being unlinked now; a mark on any other chunk is left over */
    bool *sync_wanted; /* set if the transaction must be durable before its requests go on */
};

int index_chunk_get(struct index *ix, const struct chunk_id *id, struct chunk_row *row);
/* Also updates the rows in `loose`, `orphan` and `lost`. */
int index_chunk_put(struct index *ix, const struct chunk_id *id, struct chunk_row *row);
int index_chunk_del(struct index *ix, const struct chunk_id *id);

/* Notes that the file of the chunk is gone, or back. Only a chunk with references can be lost. */
int index_chunk_lost(struct index *ix, const struct chunk_id *id, bool lost);

int index_manifest_get(struct index *ix, const struct chunk_id *id, struct manifest_row *row);
int index_manifest_put(struct index *ix, const struct chunk_id *id, const struct manifest_row *row);
int index_manifest_del(struct index *ix, const struct chunk_id *id);

/* Reserves a chunk for a session, and makes the chunk's row if there is none. *deleting_out: the
 * chunk is being deleted, and nothing was done. */
int index_reserve_chunk(struct index *ix, const uint8_t *session, const struct chunk_id *id,
                        bool *deleting_out);
/* The manifest's row must exist. */
int index_reserve_manifest(struct index *ix, const uint8_t *session, const struct chunk_id *id);
bool index_manifest_is_reserved(struct index *ix, const uint8_t *session,
                                const struct chunk_id *id);
int index_unreserve_chunk(struct index *ix, const uint8_t *session, const struct chunk_id *id);
/* Ends all reservations of a session. */
int index_session_end(struct index *ix, const uint8_t *session);
/* 0: the session has reservations; TSR_ENOENT: it has none. */
int index_session_has(struct index *ix, const uint8_t *session);

/* Adds or removes one reference for each occurrence of each chunk of the manifest, except zero
 * chunks. With @explains, the chunks are no longer unexplained. */
int index_ref_all(struct index *ix, const struct manifest *m, bool explains);
int index_unref_all(struct index *ix, const struct manifest *m, enum chunk_drop_reason reason);

/* Walks the rows of a database. A non-zero result of the callback ends the walk and is returned.
 * The callback must not change the database that is walked. */
typedef int (*index_walk_cb)(void *arg, struct kv_val key, struct kv_val val);
int index_walk(struct index *ix, enum index_db db, index_walk_cb cb, void *arg);
/* Walks the rows whose key is at or after @from. */
int index_walk_from(struct index *ix, enum index_db db, const struct chunk_id *from,
                    index_walk_cb cb, void *arg);
/* Adds the keys of a database of chunks or manifests to @out. */
int index_names(struct index *ix, enum index_db db, struct name_set *out);

/* Reads a row of @size bytes. TSR_ECORRUPT: it has another size. */
int index_row_get(struct index *ix, enum index_db db, struct kv_val key, void *row, size_t size);
int index_flag_get(struct index *ix, const char *name, void *out, size_t size);
int index_flag_put(struct index *ix, const char *name, const void *data, size_t size);

/* After the manifests' rows were made again, counts the pieces that need them (pieces.c). */
int index_count_pieces(struct index *ix);

/* claims.c. Adds one claim; removes all claims on a manifest; notes whose seal begins; notes that
 * the manifest is a piece, also if an older host did not mark its session; removes the claims on
 * manifests that have no row. */
int claims_add(struct index *ix, const struct chunk_id *manifest, const struct chunk_claim *claim);
int claims_clear(struct index *ix, const struct chunk_id *manifest);
int claims_note_seal(struct index *ix, const struct chunk_seal *seal);
int claims_note_piece(struct index *ix, const struct chunk_id *manifest);
int claims_prune(struct index *ix);
/* Adds the claims of claim_files_read, and sets *any_out if one was new. A manifest without claims
 * stays an orphan, and one that the operator has removed stays removed. */
int claims_take_over(struct index *ix, const struct chunk_id *manifest, const struct buf *on_disks,
                     bool *any_out);
/* Adds the manifests that a session claims to @out. */
int claims_list_undecided(struct index *ix, struct name_set *out);

/* survey/files.c. Fills in the first row of a chunk that a session reserves. The disks may have a
 * file that no survey has met yet. It is unexplained, and must not go when that session ends. */
int survey_new_row(struct index *ix, const struct chunk_id *id, struct chunk_row *row);

enum { RESERVATION_KEY = SESSION_ID_SIZE + 1 + 32, PIECE_KEY = SESSION_ID_SIZE + 4 };

#endif
