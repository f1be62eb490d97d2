/* Gets one chunk from any host that has it: this host first (if wanted), and then peers. Each copy
 * is verified. */
#ifndef REPLICA_FETCH_H
#define REPLICA_FETCH_H

#include "replica/trace.h"
#include "tessera/replica.h"

/* The peers to ask, in order of preference. The fetches of one transfer share it, so that they
 * spread over the peers. */
struct source_set {
    struct {
        uint64_t id;
        unsigned inflight, failed;
        bool trace_sent;
    } hosts[REPLICA_HOSTS_MAX];
    size_t count;
    /* the last peers have the data only by chance, so it proves nothing if they cannot be
     * reached */
    size_t others;
    bool nowhere; /* all hosts that should have a piece answered, and none gave it */
    bool hidden;  /* such a piece may be where a host cannot look, so it is not known to be lost */
    unsigned coming; /* how many of the fetches wait for their bytes from a disk or a peer */
    struct trace trace;
};
/* Leaves out @self, and hosts above the limit. */
void sources_init(struct source_set *set, uint64_t self, const uint64_t *hosts, size_t host_count);
/* The same for further hosts. Returns whether any of them was new. */
bool sources_add(struct source_set *set, uint64_t self, const uint64_t *hosts, size_t host_count);
/* Finds the best host whose bit in *tried is not set, and sets the bit; -1 = none is left. Prefers
 * the fewest failures, then the fewest calls under way, and then the order. */
int sources_pick(const struct source_set *set, uint32_t *tried);

/* Why the search for one chunk or manifest has found nothing so far. */
struct search {
    bool unreachable; /* a host did not answer, or waits for a disk */
    bool unsure;      /* a host that should have it has not said that it lacks it */
    bool hidden;      /* a host has a failed disk, or cannot read the file */
};
/* Whether a read that failed with @status leaves open if the file is there and good. */
bool search_is_blocked(int status);
/* The source with index @host failed with @status. */
void search_note(struct search *s, struct source_set *set, int host, int status);
/* No source is left. Returns the status for a fetch_cb. */
int search_end(const struct search *s, const struct replica_ctx *ctx, struct source_set *set);

enum fetch_flags {
    FETCH_LOCAL = 1, /* try this host first */
    /* this host should have the chunk: store it again if its copy was bad or missing */
    FETCH_HEAL = 2,
    FETCH_VERIFY = 4,  /* hash the copy here even if it was verified before */
    FETCH_BLOCKED = 8, /* the caller has tried the copy here, and search_is_blocked */
    /* the caller needs many chunks, and none of them urgently, so they are hashed in runs */
    FETCH_MANY = 16,
    FETCH_ONCE = 32, /* there is no second round, because the caller has another way */
    /* the buffer gets the chunk's frame if it has one, and the callback then gets a smaller size */
    FETCH_ENCODED = 64,
};

struct fetch;
/* Status 0: @size verified bytes are in the buffer, which belongs to the caller again. TSR_EIO:
 * nobody has good bytes; TSR_EUNAVAILABLE: a host could not be asked; TSR_EAGAIN: all answered, but
 * one of them cannot see all that it stores. */
typedef void (*fetch_cb)(void *arg, int status, size_t size);

/* Describes a chunk's frame or its plain bytes, in which two other hosts have found its name. */
struct chunk_proof {
    uint32_t size; /* 0: there is none */
    uint32_t crc;
};

struct fetch_options {
    struct replica_ctx *ctx;
    struct bufpool *pool;       /* of the buffer */
    struct source_set *sources; /* belongs to the owner, until the callback or cancel */
    struct chunk_id id;
    size_t size; /* what the manifest says */
    unsigned flags;
    void *buffer;
    /* NULL, or gets the frame from which the bytes were unpacked, just before a callback with
     * status 0. So the caller need not pack them again. */
    struct chunk_frame *frame_out;
    /* If a peer sends these very bytes, they are not hashed, and a frame stays in the buffer as
     * with FETCH_ENCODED. Whatever else it sends is checked in full, as a chunk has many valid
     * forms. */
    struct chunk_proof proof;
    const uint8_t *counts_for; /* NULL, or a session as in replica_reader_counts_for */
    fetch_cb cb;
    void *arg;
};
/* NULL: out of memory. The buffer then stays the caller's, and there is no callback. */
struct fetch *fetch_start(const struct fetch_options *options);
/* When the answer of the peer that is being asked last came closer; 0: it has not. */
uint64_t fetch_progress_ms(const struct fetch *f);
/* The callback does not run any more. The buffer returns to its pool when it is free. */
void fetch_cancel(struct fetch *f);

#endif
