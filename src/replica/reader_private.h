/* The two halves of a reader: reader.c keeps the window and gives the pieces, and reader_memory.c
 * decides which chunks are loaded and where they wait. */
#ifndef REPLICA_READER_PRIVATE_H
#define REPLICA_READER_PRIVATE_H

#include "replica/stored_image.h"
#include "tessera/base/assert.h"
#include "tessera/replica/shared_chunks.h"

/* A caller that needs this long for a chunk is slow. */
enum { READER_SLOW_MS = 250 };

enum slot_state {
    SLOT_OPENING,  /* the store here is asked for its file */
    SLOT_EMPTY,    /* it waits for its place in the window, a turn or a buffer */
    SLOT_WAITING,  /* for the load of another reader */
    SLOT_FETCHING, /* into `buffer` */
    SLOT_READY,    /* it has failed, or has zeros, a file, a shared chunk or a buffer */
};

struct read_slot {
    struct list node;
    struct replica_reader *r;
    uint32_t n;
    enum slot_state state;
    int status;
    size_t taken;       /* how much of the chunk's part of the range was taken */
    uint64_t caller_ms; /* and how long the caller has needed for that */

    struct chunk_open open;
    bool file, zero;
    bool here;     /* the chunk is in our store, which has not handed out a file */
    bool sendable; /* but it would */
    bool in_run;   /* it was opened together with others, so that they are hashed as a batch */
    bool blocked;  /* our store could not tell whether it has the chunk */

    struct shared_use use;
    struct shared_waiter waiter;
    bool alone;   /* the load of another reader has failed, so this one trusts none */
    bool dropped; /* it has lost its memory before the caller was done */
    bool plain;   /* there was no room for its frame */
    bool encoded; /* it is loaded as a frame, if it has one */
    void *buffer;
    size_t size;              /* of what was loaded; less than the chunk's: that is its frame */
    struct chunk_frame frame; /* beside the bytes in the buffer, after replica_reader_in_memory */
    void *fetch;              /* a struct fetch or map_chunk, or the request of the supplier */
};

enum reader_pace { PACE_UNKNOWN, PACE_FAST, PACE_SLOW };
enum reader_turn { TURN_NONE, TURN_WAITING, TURN_HELD };

struct replica_reader {
    struct replica_ctx *ctx;
    struct chunk_id id;       /* of the manifest, which a reader holds here unless it is a guest */
    struct manifest manifest; /* the plain one; borrowed from `stored` or from the supplier */
    bool have_manifest;
    uint64_t offset, end; /* of the range, once the size is known */
    uint64_t length;
    bool want_files, no_files, in_memory, with_frames;
    const uint8_t *counts_for;
    struct source_set sources;
    struct stored_image stored;        /* a supplier's plain image does without */
    struct replica_supplier *supplier; /* or NULL */

    struct list slots; /* in order; the first slot may be the one that the caller has */
    unsigned slot_count;
    uint32_t next_n, end_n; /* chunks to be opened */
    bool given;
    size_t given_size;
    uint64_t given_ms; /* since when the caller has not asked for more */
    enum reader_pace pace;
    bool hash_due; /* for the last chunk that the store here was asked for */

    bool shares; /* it has entered ctx->shared_chunks */
    struct bufpool_waiter waiter;
    bool waiting;
    void *spare; /* the buffer that the waiter has got */
    struct shared_waiter turn_waiter;
    enum reader_turn turn;
    bool parked; /* nothing is loaded until the next piece is asked for */
    struct timer timer;
    replica_give_up_fn give_up;
    void *give_up_arg;

    replica_open_cb open_cb;
    replica_piece_cb piece_cb;
    void *open_arg, *piece_arg;
    struct task task;
    bool task_posted, closed;
    unsigned busy; /* callbacks that are still to come */
};

static inline struct read_slot *slot_at(struct list *node)
{
    return container_of(node, struct read_slot, node);
}

static inline struct read_slot *first_slot(struct replica_reader *r)
{
    return list_empty(&r->slots) ? NULL : slot_at(r->slots.next);
}

static inline size_t slot_chunk_size(const struct read_slot *slot)
{
    return manifest_chunk_size(&slot->r->manifest, slot->n);
}

static inline bool slot_has_frame(const struct read_slot *slot)
{
    return slot->size > 0 && slot->size < slot_chunk_size(slot);
}

/* --- reader.c ------------------------------------------------------------------------------- */
/* Whether the caller still needs all of the slot's chunk. */
bool reader_slot_is_whole(const struct read_slot *slot);
/* Asks the store here for the chunk's file. */
void reader_slot_open(struct read_slot *slot);
/* A callback that counted in `busy` has come for @slot, which may be NULL. False: the reader was
 * closed, and neither may be used any more. */
bool reader_called_back(struct replica_reader *r, struct read_slot *slot);
/* Soon, starts the loads that can start, and gives the caller the piece that it waits for. */
void reader_step_soon(struct replica_reader *r);
/* How many chunks the reader looks at, beginning with that of the caller. */
unsigned reader_window(const struct replica_reader *r);

/* --- reader_memory.c ------------------------------------------------------------------------ */
void reader_memory_init(struct replica_reader *r);
/* The manifest has arrived. */
void reader_memory_begin(struct replica_reader *r);
/* The reader is closed, and the slots that could be freed are gone. */
void reader_memory_end(struct replica_reader *r);
/* Whether a whole run of chunks can be loaded ahead without crowding other readers. */
bool reader_memory_fits_run(const struct replica_reader *r);
bool reader_memory_prefers_file(const struct read_slot *slot);
/* Starts the loads that the caller's pace and the free memory allow. */
void reader_memory_load(struct replica_reader *r);
/* The caller has got a piece, and may take any time for it. */
void reader_memory_watch(struct replica_reader *r);
/* Makes the slot empty. False: that is not possible before a callback has come for it. */
bool reader_memory_release(struct read_slot *slot);

#endif
