/* Reads and hashes a replica of this host, in slices. Each call works for a second and says where
 * the next one continues, so nothing is kept between calls, and the caller can stop at any time.
 * What is bad or missing is noted as lost, and the replicator repairs it (chunk/verify.h). Thread:
 * the loop's. */
#ifndef TESSERA_REPLICA_VERIFY_H
#define TESSERA_REPLICA_VERIFY_H

#include "tessera/base/digest_batch.h"
#include "tessera/base/id_set.h"
#include "tessera/chunk/verify.h"

enum {
    REPLICA_VERIFY_SLOTS = DIGEST_BATCH,
    REPLICA_VERIFY_GOOD_MAX = 3000000, /* chunks of 12 TB, in 64 MiB */
};
struct replica_verify_slot { /* private */
    struct chunk_check req;
    uint32_t at;
    int status;
    bool done;
};

struct replica_verify;
/* @status 0: what was checked is counted. Otherwise the disk refuses to read, which says nothing
 * about the replica. */
typedef void (*replica_verify_cb)(struct replica_verify *v, int status);
/* The caller owns it and may not touch it until the callback. */
struct replica_verify {
    struct chunks *chunks;
    struct loop *loop;
    struct chunk_id manifest;
    uint32_t next; /* the first chunk to check; afterwards the one that follows the last */
    bool quick;    /* only check whether the chunks are there, and have their sizes */
    bool strict;   /* end at the first chunk that is bad or missing: `next` is that chunk */
    /* For a series of equal checks of replicas that share chunks, or NULL. A strict check
     * skips these chunks, and another one only looks whether they are still there. Those that are
     * found good are added, up to REPLICA_VERIFY_GOOD_MAX. */
    struct id_set *good;
    replica_verify_cb cb;
    void *arg;
    /* out */
    uint32_t count; /* chunks of the image */
    /* Without a manifest there is no replica, which counts as one missing object. */
    uint64_t bytes, bad, gone;
    struct chunk_id damaged; /* strict: the chunk that ended it */
    /* private */
    struct chunk_manifest_get get;
    struct replica_verify_slot slots[REPLICA_VERIFY_SLOTS];
    uint32_t ahead;        /* the first chunk whose check has not begun */
    uint32_t begun, taken; /* how many checks have begun, and how many of them are counted */
    void *batch_memory;
    bool stopped;
    int status;
    struct manifest image;
    uint64_t until_ms;
};
void replica_verify_start(struct replica_verify *v);

#endif
