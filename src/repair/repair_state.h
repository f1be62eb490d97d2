/* One repair, as its steps (repair.c) and its lanes (lanes.c) share it. */
#ifndef REPAIR_REPAIR_STATE_H
#define REPAIR_REPAIR_STATE_H

#include "repair/repair.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/id_set.h"
#include "tessera/chunk/verify.h"

enum {
    LANES = 4,                    /* chunks under way at a time */
    LANES_MAX = 2 * DIGEST_BATCH, /* with batches: one is fetched while the other is stored */
    HAVE_SLICE = 128,             /* they may have to be hashed, and a cancel waits for that */
    UNREACHABLE_MAX = 2 * LANES,  /* so many chunks in a row mean that no source answers */
};

struct lane {
    struct repair *r;
    struct chunk_put put;
    struct bufpool_waiter waiter;
    struct timer timer;     /* for the bandwidth limit, or without a chunk for other repairs */
    struct chunk_have have; /* for a chunk that another repair has stored */
    uint8_t present;
    struct fetch *fetch;
    void *buffer;
    struct chunk_frame frame; /* while the chunk is being stored */
    uint64_t paced_ns;        /* the share of the bandwidth limit that its chunk has taken */
    uint32_t n;
    bool has_chunk; /* it is working on chunk `n` */
    bool waiting, busy;
};

struct repair {
    struct repair_options o;
    struct list node; /* in o.repairs */
    struct source_set sources;
    uint8_t session[SESSION_ID_SIZE];
    bool session_used, canceled, suspended, here;
    int status;

    struct manifest_fetch *finding;
    struct manifest manifest;
    struct chunk_manifest_has has;
    struct chunk_any_lost lost;
    struct chunk_have have;
    struct chunk_seal seal;
    struct chunk_session_end end;
    struct meta_submit submit;
    char *encoded;

    struct chunk_id ids[HAVE_SLICE]; /* a slice of the question */
    uint32_t at[HAVE_SLICE];         /* their positions in the manifest */
    uint8_t present[HAVE_SLICE];
    uint32_t asked;                             /* how many chunks of the manifest were asked for */
    struct space_seen seen;                     /* of those */
    struct plain_bytes distinct, missing_bytes; /* of those too */
    struct plain_bytes damaged_bytes;           /* of the missing ones that are in the quarantine */
    uint32_t *missing;
    uint32_t missing_count, next_missing;
    struct id_set stored_by_others; /* since this repair has begun */
    unsigned lanes_busy, lanes_storing, rounds;
    struct lane lanes[LANES_MAX];
    struct budget budget;
    struct timer budget_timer; /* runs while the budget waits for those of other repairs */
    uint64_t partial;          /* this repair's part of stats->partial_bytes */
    bool fetched_any;
    int64_t from_trash;   /* the room of the chunks that it has taken out of the trash */
    int gap;              /* why the first chunk failed that the repair has skipped */
    unsigned unreachable; /* how many chunks in a row waited for a host that does not answer */
};

/* Fetches the missing chunks. repair_lanes_ended follows, perhaps inside this call. */
void lanes_start(struct repair *r);
/* Ends the lanes that do not wait for the disk. @r may be gone afterwards. */
void lanes_cancel(struct repair *r);

void repair_lanes_ended(struct repair *r);
/* So many @bytes of the image are here. */
void repair_note_partial(struct repair *r, uint64_t bytes);

#endif
