/* What a host really has on its disk, for the leader's guards (placement/guard.h). Private to
 * cluster/; control loop.
 *
 * These are further forms of the method replica.check:
 *
 *   more: [manifest, ...]  checks `manifest` from chunk `from`, and then these, for about a second
 *       -> states: a letter for each one that is finished; next: the chunk at which to continue
 *   list: true             names some chunks of `manifest`, beginning at `from`; more with `many`
 *       -> ids, or null without the manifest; next, or 0 after the last one
 *   used: [chunk, ...]     looks for those of them that belong to replicas here
 *       -> used_bytes: the size of their files
 *   ids: [chunk, ...]      reads and hashes these chunks, whether or not a replica uses them
 *       -> states: a letter for each one
 *   indexed: [manifest, ...]  looks these up in the index, which also knows those on failed disks
 *       -> indexed: a letter for each one
 *   upload: id or ""       names pieces of the next unfinished upload, from piece `from` of that
 * one
 *       -> pieces: their manifests, or null after the last upload; upload, next: where to continue;
 *          image
 *
 * Snapshots share most of their chunks. So the calls with `more` that belong to one walk over the
 * images carry the same random number `walk`, and the host looks at each chunk once for them all.
 * The plain form may carry one, too, for a run of `tessera image verify`.
 *
 * A host that cannot tell yet, because it is checking its index, answers only `checking: true`.
 * The answers to `list` and `ids` have `failed_disk` if the host may have more than it can read. */
#ifndef CLUSTER_HOLDINGS_H
#define CLUSTER_HOLDINGS_H

#include "cluster/internal.h"
#include "cluster/send.h"

enum { HOLDING_WHOLE = 'w', HOLDING_DAMAGED = 'd', HOLDING_ABSENT = 'a' };
enum { HOLDINGS_MAX = 256, HOLDINGS_CHUNKS_MAX = 16 }; /* in one call */

struct holdings *holdings_new(struct loop *loop);
void holdings_free(struct holdings *holdings);

/* Asks @host, which may be this one, and takes the reference to @args. @method is replica.check or
 * orphans.list. @cb runs later. */
void holdings_ask(struct cluster *c, uint64_t host, const char *method, json_t *args,
                  uint64_t timeout_ms, cluster_peer_cb cb, void *arg);
/* Answers a request for @manifest, in the plain form or one of these. */
void holdings_serve(struct cluster_op *op, const struct chunk_id *manifest, uint32_t from);

#endif
