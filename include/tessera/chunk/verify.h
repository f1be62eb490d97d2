/* Verifying stored data, whether or not anybody reads it. The host reads a chunk or manifest from
 * the disk, hashes it, and compares the digest with the name. It moves a bad copy aside, and notes
 * a bad or missing chunk as lost, so that the replicator fetches it again. */
#ifndef TESSERA_CHUNK_VERIFY_H
#define TESSERA_CHUNK_VERIFY_H

#include "tessera/chunk.h"

/* Checks one chunk. 0: it is good; TSR_ECORRUPT: it was bad; TSR_ENOENT: it was missing. Other
 * codes say nothing about the chunk. */
struct chunk_check {
    CHUNK_REQ_FIELDS(chunk_check);
    struct chunk_id id;
    bool verify; /* hash it; otherwise only check that it is there, and its size */
    size_t size; /* what it should have; 0: unknown */
    /* Another check that begins with this one, and may name a further one in turn. They are hashed
     * as one batch, so all must have `verify`, and be at most DIGEST_BATCH. */
    struct chunk_check *with;
    /* Where a caller with several batches keeps their memory, so that the system need not clear new
     * pages for each. It points to NULL at first, and goes to chunk_check_release in the end. */
    void **batch_memory;
    /* out */
    size_t size_out;      /* the plain bytes that were verified */
    size_t file_size_out; /* without `verify`: the size of its file, compressed or not */
    unsigned passed_out;  /* chunk_check_next: how many chunks before `id` it has found good, too */
};
void chunk_check(struct chunks *c, struct chunk_check *req);
/* Frees *@batch_memory, which may be NULL. Thread: any. */
void chunk_check_release(struct chunks *c, void **batch_memory);
/* Finds the next chunk or manifest after `id` that replicas here need, sets `id` to it, and hashes
 * it. An all-zero id starts at the first one. TSR_EEOF: there are no more. Chunks that are known to
 * be lost are skipped, and one that was collected meanwhile counts as good. If batches
 * are on (tessera/base/digest_batch.h), one call may cover several chunks, and `id` is the last. */
void chunk_check_next(struct chunks *c, struct chunk_check *req);

/* The size of the image whose manifest is here, or -1 if it is not here. Any thread that may read
 * stores. */
int64_t chunk_manifest_size(struct chunks *c, const struct chunk_id *id);

/* How many bytes were read and written here for others, which shows whether they use the disk. Any
 * thread. */
uint64_t chunks_traffic(struct chunks *c);

/* How many chunks and manifests were found to be lost since this host started, also if they have
 * come back. Any thread. */
uint64_t chunks_losses(struct chunks *c);

/* Finds out whether one of some chunks is known to be lost. It reads only the index, and costs the
 * same however many other chunks are lost. */
struct chunk_any_lost {
    CHUNK_REQ_FIELDS(chunk_any_lost);
    const struct chunk_id *ids;
    size_t id_count;
    /* out */
    bool any;
};
void chunk_any_lost(struct chunks *c, struct chunk_any_lost *req);

/* A few bytes that a service of this host keeps in the index under @name. They survive a restart.
 * TSR_ENOENT: there are none, or their number is not @size. Any thread that may read stores. */
int chunk_memo_get(struct chunks *c, const char *name, void *out, size_t size);
struct chunk_memo_put {
    CHUNK_REQ_FIELDS(chunk_memo_put);
    const char *name;
    const void *data;
    size_t size;
};
void chunk_memo_put(struct chunks *c, struct chunk_memo_put *req);

#endif
