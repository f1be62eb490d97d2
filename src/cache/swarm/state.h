/* The swarm's state. plan.c learns who has which chunk, swarm.c decides what to ask for next, and
 * transfer.c gets one chunk and judges its source. */
#ifndef CACHE_SWARM_STATE_H
#define CACHE_SWARM_STATE_H

#include "cache/swarm/sources.h"
#include "tessera/base/bufpool.h"
#include "tessera/base/list.h"
#include "tessera/base/map.h"
#include "tessera/cache/protocol.h"
#include "tessera/sys/digest_work.h"

enum { SWARM_CALLS_MAX = 8, SWARM_SAMPLES = 15, SWARM_PACES = 20 };

/* A cache, as all fetches see it. Or an image host, as one fetch sees it. */
struct source {
    uint64_t id;
    unsigned open; /* calls for chunks */
    int error;     /* of the last call, unless that was answered with a chunk or "busy" */
    unsigned failures;
    uint64_t rest_until_ms;
    /* a host as the tracker */
    uint64_t mute_until_ms, mute_ms;
};

struct neighbour {
    struct source source;
    char address[SOURCES_ADDRESS_SIZE];
};

enum chunk_mark {
    MARK_WANTED = 1,
    MARK_URGENT = 2,
    MARK_COMING = 4, /* a transfer is under way */
    MARK_STRANDED = 8,
    MARK_HERE = 16,
    MARK_UNREPORTED = 32, /* it is here, and the tracker does not know */
};

/* Where one chunk can be had. */
struct lead {
    uint32_t number;
    uint8_t host;  /* index of the image host to seed it from, or SOURCES_NONE */
    uint8_t count; /* of names */
    bool guessed;  /* it is not what a tracker has said */
    struct source *names[SOURCES_NAMES];
};

struct swarm_fetch {
    struct swarm *swarm;
    struct list node;
    struct swarm_fetch_options o;
    struct cache_grant grant;
    struct source hosts[SWARM_HOSTS_MAX]; /* in order of id */
    unsigned host_count;
    bool closed;
    unsigned transfers;
    uint64_t arrived;     /* chunks */
    uint64_t progress_ms; /* when a chunk arrived, or the waiting began */
    int trouble;

    uint32_t count;
    uint8_t *marks; /* for each chunk */
    uint32_t waiting, urgent,
        unreported; /* chunks; the first two leave out those that are coming */
    uint32_t waiting_from, unreported_from; /* no such chunk has a lower number */

    struct lead plan[SWARM_WINDOW]; /* the best comes first */
    unsigned plan_count;
    struct source *known[SOURCES_PEERS_MAX]; /* the caches that were named last */
    unsigned known_count;

    struct peer_call call; /* SOURCES */
    struct cache_grant call_grant;
    struct buf call_body;
    uint64_t asked_ms, pause_ms;
    uint64_t tracker; /* the host that knows what we have told, or 0 */
    bool asking;
    bool seat_free; /* a seed has ended since the last call */
    struct sources_verdict verdicts[SOURCES_VERDICTS_MAX];
    uint8_t verdict_count;
};

struct transfer {
    struct swarm_chunk chunk;
    struct swarm_fetch *fetch; /* NULL: this place is free */
    struct chunk_id id;
    uint32_t chunk_bytes;
    struct peer_call call;
    uint8_t head[CACHE_CHUNK_HEAD];
    struct digest_work digest;
    struct chunk_id actual; /* the digest of what has arrived */
    size_t frame_size;      /* if that is a zstd frame */
    int unpack_status;
    bool calling, guessed, given_up, verified;
    unsigned timeouts; /* of its source, in a row */
    uint64_t began_ms, heard_ms;
    size_t received; /* when we last looked */
};

struct swarm {
    struct swarm_options o;
    struct loop *loop;
    struct timer timer;
    uint64_t due_ms;
    bool freed;
    uint64_t random;
    struct bufpool *buffers;
    struct list fetches;
    struct map neighbours; /* by id */
    struct transfer transfers[SWARM_CHUNKS_MAX];
    unsigned transfer_count, calls, sends;
    uint64_t in_ns, out_ns; /* until when the rate is used up */
    /* How long a whole chunk took lately, and the upper quartile, which all time-outs follow. */
    uint32_t samples_ms[SWARM_SAMPLES];
    uint64_t sample_count, typical_ms;
};

static inline uint64_t swarm_clamp(uint64_t n, uint64_t least, uint64_t most)
{
    return n < least ? least : n > most ? most : n;
}

/* How long it takes until asking again is worth it. Before the first chunk, all that we know about
 * the links is how long we have waited. */
static inline uint64_t swarm_pace_ms(const struct swarm_fetch *fetch)
{
    const struct swarm *swarm = fetch->swarm;
    return (swarm->typical_ms > 0 ? swarm->typical_ms
                                  : loop_now_ms(swarm->loop) - fetch->progress_ms) /
           SWARM_PACES;
}

static inline bool mark_waits(unsigned mark)
{
    return (mark & (MARK_WANTED | MARK_COMING)) == MARK_WANTED;
}

/* swarm.c. Waking may free a swarm that its owner has given up, so it comes last. */
void swarm_wake(struct swarm *swarm);
void swarm_mark(struct swarm_fetch *fetch, uint32_t number, unsigned set, unsigned clear);
/* NULL: a host that the grant no longer names. */
struct source *swarm_source(struct swarm_fetch *fetch, uint64_t id);
/* Counts bytes against the rate of incoming data, or gives them back if negative. */
void swarm_charge(struct swarm *swarm, int64_t bytes);

/* plan.c: asks the tracker if it is time. Returns whether there is more to ask or tell. */
bool swarm_plan(struct swarm_fetch *fetch, uint64_t now_ms);

/* transfer.c. There must be a free place. False: out of memory. */
bool swarm_transfer(struct swarm_fetch *fetch, const struct lead *lead, struct source *source);
/* Whether any image host but @id has not failed. */
bool swarm_other_host_works(const struct swarm_fetch *fetch, uint64_t id);
/* Gives up on silent and slow sources. This process itself did not run for @late_ms. */
void swarm_watch(struct swarm *swarm, uint64_t now_ms, uint64_t late_ms);

#endif
