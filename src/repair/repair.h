/* Makes one replica here what the log says it should be. Private to the replicator. */
#ifndef REPAIR_REPAIR_H
#define REPAIR_REPAIR_H

#include "repair/budget.h"
#include "replica/manifest_fetch.h"
#include "tessera/meta.h"
#include "tessera/repair.h"

struct repair;
/* Status 0: the replica is complete, sealed and recorded, or there was nothing to do. Called
 * once. */
typedef void (*repair_cb)(void *arg, int status);

/* A session that was not ended, so that the data fetched under it stays. */
struct repair_kept {
    uint8_t session[SESSION_ID_SIZE];
    bool is;
};

struct repair_options {
    struct replica_ctx *ctx;
    struct meta *meta;
    struct chunk_id manifest;
    struct chunk_claim claim;   /* of an image that has the data */
    struct stored_bytes stored; /* of that image's record */
    const uint64_t *hosts;      /* hosts that should have the data, in order of preference */
    size_t host_count;
    struct source_judge judge;
    size_t others;      /* how many of the last hosts may only have some of it by chance */
    bool recorded;      /* the log says that the replica is present here */
    bool pinned;        /* kept on request, so the log is not told that it is present */
    bool stops_at_line; /* tessera/repair/room.h */
    uint64_t (*bytes_per_second)(void *arg); /* the limit for the next chunk; 0 = none */
    uint64_t *next_ns; /* when the limit allows the next chunk, also after the repair before */
    uint64_t (*pause_ms)(void *arg); /* before the next chunk, if there is no limit */
    const unsigned *running;         /* how many repairs share the buffers, including this one */
    struct list *repairs;            /* the host's; this one is in the list while it runs */
    struct replicator_stats *stats;
    struct budget_pool *budgets;
    struct space_cost *needs; /* with TSR_ENOSPC: how much room it takes; 0: unknown */
    /* set after a failure if no host has all of it, and all hosts that should have it said so */
    bool *lost;
    struct repair_kept *kept; /* from the previous attempt, and for the next one */
    repair_cb cb;
    void *arg;
};
int repair_start(const struct repair_options *options, struct repair **out);
/* The callback still runs, perhaps inside this call. */
void repair_cancel(struct repair *r);
/* As repair_cancel, but what was fetched stays under the session in `kept`. */
void repair_suspend(struct repair *r);
/* Whether it has stored a chunk. One that was always suspended before that would never end. */
bool repair_has_fetched(const struct repair *r);

#endif
