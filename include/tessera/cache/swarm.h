/* Where a cache gets its chunks: from other caches where possible, and else from the image hosts.
 *
 * The owner opens a fetch for a manifest, and says which chunks it wants and which it has. The
 * swarm asks an image host for sources (tracker.h), gets the wanted chunks nearly in order,
 * verifies them and hands them over. It never gives up: the owner decides how long to wait.
 *
 * A process has one swarm. Thread: that of its net's loop. No callback runs inside a call of this
 * header, and every callback may make any call but swarm_free. */
#ifndef TESSERA_CACHE_SWARM_H
#define TESSERA_CACHE_SWARM_H

#include "tessera/chunk.h"
#include "tessera/peer.h"

enum {
    SWARM_WINDOW = 255,    /* the swarm works on at most so many wanted chunks of a fetch */
    SWARM_CHUNKS_MAX = 12, /* in memory at once: requested, being verified, or not yet released */
    SWARM_HOSTS_MAX = 64,
};

struct swarm;
struct swarm_options {
    struct peer_net *net;
    struct pool *cpu_pool;
    uint64_t rate; /* bytes a second, each way; 0 = no limit */
};
/* Returns 0 or TSR_ENOMEM. */
int swarm_new(const struct swarm_options *options, struct swarm **out);
/* All fetches must be closed. The memory goes when the last call, chunk and send has ended. */
void swarm_free(struct swarm *swarm);
void swarm_set_rate(struct swarm *swarm, uint64_t rate);
/* Frees buffers and forgets sources that are idle. Call it every few seconds. */
void swarm_shrink(struct swarm *swarm);
/* For the net's peer_address_fn: the address of a cache that was named as a source. */
bool swarm_address(const struct swarm *swarm, uint64_t peer, char *out, size_t size);

/* --- getting chunks ------------------------------------------------------------------------- */

/* Verified bytes, aligned to pages. They stay valid until swarm_chunk_release, even if the fetch is
 * closed. Release them soon, because all fetches share SWARM_CHUNKS_MAX. */
struct swarm_chunk {
    uint32_t number;
    void *data;
    size_t size;
    bool from_cache; /* or from an image host */
};
void swarm_chunk_release(struct swarm_chunk *chunk);

struct swarm_fetch;
struct swarm_fetch_options {
    struct chunk_id manifest_id;
    const struct manifest *manifest; /* must stay until the fetch is closed */
    /* A wanted chunk has arrived, and is no longer wanted. */
    void (*chunk)(void *arg, struct swarm_chunk *chunk);
    void *arg;
};
/* Returns 0 or TSR_ENOMEM. Nothing is asked before swarm_fetch_grant. */
int swarm_fetch_open(struct swarm *swarm, const struct swarm_fetch_options *options,
                     struct swarm_fetch **out);
/* No callback runs any more. The tracker is still told about the last chunks. */
void swarm_fetch_close(struct swarm_fetch *fetch);
/* Sets or renews the signed grant, and the image hosts that have the image. Both are copied. */
void swarm_fetch_grant(struct swarm_fetch *fetch, struct peer_bytes grant, const uint64_t *hosts,
                       size_t host_count);
/* Asks for a chunk that is not all zeros; asking twice does nothing. Wanting costs no memory, so
 * want all that can be stored. */
void swarm_want(struct swarm_fetch *fetch, uint32_t number);
/* The same for a chunk that a reader waits for. It goes before the others, wherever it is. */
void swarm_want_now(struct swarm_fetch *fetch, uint32_t number);
void swarm_unwant(struct swarm_fetch *fetch, uint32_t number);
/* Other caches can get this chunk here, because it was stored just now or earlier. */
void swarm_have(struct swarm_fetch *fetch, uint32_t number);
/* Why the fetch may be waiting: 0, or the last error if every image host has failed since the last
 * chunk arrived. TSR_EFORBIDDEN and TSR_ENOENT call for a new grant. */
int swarm_fetch_trouble(const struct swarm_fetch *fetch);
/* Whether a chunk is on its way from a source that is sending. */
bool swarm_fetch_moves(const struct swarm_fetch *fetch);

/* --- giving chunks -------------------------------------------------------------------------- */

/* Whether this cache may send @size bytes to another one now. If not, answer TSR_EBUSY. Otherwise
 * call swarm_send_end when the reply has been written (see peer_reply_owned) or has failed. */
bool swarm_send_begin(struct swarm *swarm, size_t size);
void swarm_send_end(struct swarm *swarm);

#endif
