/* The bodies of a SOURCES call and of its reply (docs/internals/protocol.md). The codecs are pure.
 */
#ifndef CACHE_SWARM_SOURCES_H
#define CACHE_SWARM_SOURCES_H

#include "tessera/base/buf.h"
#include "tessera/cache/swarm.h"

enum {
    SOURCES_NAMES = 3, /* for each chunk */
    SOURCES_PEERS_MAX = 255,
    SOURCES_RUNS_MAX = 255,
    SOURCES_VERDICTS_MAX = 32,
    SOURCES_SEEDS_MAX = SWARM_CHUNKS_MAX,
    SOURCES_CHUNKS_MAX = PEER_BODY_MAX / sizeof(struct chunk_id), /* of the largest manifest */
    SOURCES_ADDRESS_SIZE = 256,
    SOURCES_NONE = 255, /* in place of an index */
};

/* To seed a chunk is to get it from an image host, so that it can spread among the caches. */
struct sources_query {
    uint32_t chunks; /* in the manifest */
    bool fresh;      /* what the caller has told before no longer counts */
    uint8_t hosts;   /* that have the image */
    uint8_t room;    /* how many more chunks the caller can seed now */
    uint8_t have_count, want_count, seeding_count, verdict_count;
    struct sources_run {
        uint32_t first, count;
    } have[SOURCES_RUNS_MAX];
    struct sources_want {
        uint32_t number;
        bool stranded; /* all caches that were named for it have failed */
    } want[SWARM_WINDOW];
    uint32_t seeding[SOURCES_SEEDS_MAX];
    struct sources_verdict {
        uint64_t cache;
        bool good; /* it has sent a chunk in good time; or it has failed */
    } verdicts[SOURCES_VERDICTS_MAX];
};

struct sources_answer {
    bool tell_again;   /* the tracker did not know the caller */
    uint16_t pause_ms; /* before the next call */
    uint8_t peer_count, offer_count;
    struct sources_peer {
        uint64_t id;
        struct peer_bytes address; /* borrowed, and not terminated */
    } peers[SOURCES_PEERS_MAX];
    struct sources_offer {
        uint32_t number;
        uint8_t host;                 /* seed it from this image host, counted in order of id */
        uint8_t names[SOURCES_NAMES]; /* indexes into `peers` */
    } offers[SWARM_WINDOW];
};

/* Encoding appends, and returns 0 or TSR_ENOMEM. Decoding checks all counts, indexes and chunk
 * numbers, and returns 0 or TSR_EPROTO. It ignores further bytes, which a later version may add. */
int sources_query_encode(const struct sources_query *query, struct buf *out);
int sources_query_decode(struct peer_bytes in, struct sources_query *query);
int sources_answer_encode(const struct sources_answer *answer, struct buf *out);
int sources_answer_decode(struct peer_bytes in, uint32_t chunks, struct sources_answer *answer);

/* A quick number below @limit that need not be secret: Knuth's linear congruential generator. */
static inline uint32_t sources_random(uint64_t *state, uint32_t limit)
{
    *state = *state * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)((*state >> 32) * limit >> 32);
}

#endif
