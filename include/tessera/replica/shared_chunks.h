/* The verified chunks that the downloads of a host or a cache are sending (ADR 0027).
 *
 * Readers of one image share them, so a chunk is read and unpacked once. Nobody ever waits for room
 * here: a chunk that finds none stays with the reader that has loaded it. A chunk can move from
 * memory to an unnamed file, where a slow client costs no memory. Thread: any loop's. */
#ifndef TESSERA_REPLICA_SHARED_CHUNKS_H
#define TESSERA_REPLICA_SHARED_CHUNKS_H

#include "tessera/replica.h"

enum {
    SHARED_IDLE_MS = 20 * 1000, /* the longest that a chunk stays without a reader */
    SHARED_IDLE_FILES = 128,    /* the most files that stay without a reader */
    SHARED_FREE_PART = 8,       /* all files take at most this part of the disk's free space */
    SHARED_DISK_MS = 2000,      /* a disk that failed is spared so long, and may take so long */
    SHARED_SOURCE_SEATS = 2,    /* how often a borrower of sources enters: stored_image.c */
};

/* Keeps at most @count chunks in memory. @buffer_bytes is that of the readers' relay_buffers. NULL:
 * out of memory. */
struct shared_chunks *shared_chunks_new(size_t buffer_bytes, size_t count);
/* All readers must have ended. @all may be NULL. */
void shared_chunks_free(struct shared_chunks *all);
/* Frees what was not needed lately. Call it every few seconds. */
void shared_chunks_shrink(struct shared_chunks *all, uint64_t now_ms);

struct shared_usage {
    size_t count;    /* of the chunks that fit into memory */
    size_t held;     /* buffers that exist */
    size_t pinned;   /* those of them that readers are using */
    size_t in_files; /* chunks */
};
struct shared_usage shared_chunks_usage(struct shared_chunks *all);

/* --- for readers ---------------------------------------------------------------------------- */

/* A whole chunk stays after its use only while its @image has other readers. False: there is no
 * memory to count this one, which must then not leave. */
bool shared_chunks_enter(struct shared_chunks *all, const struct chunk_id *image);
void shared_chunks_leave(struct shared_chunks *all, const struct chunk_id *image);

struct shared_key {
    struct chunk_id image, id;
    uint64_t stamp[4]; /* of the file here, so that a change is noticed; zeros if there is none */
    uint32_t encoded;  /* 1: its frame is kept instead, if it has one */
    uint32_t ranged;   /* 1: a part is needed, so the rest probably will be soon */
};

/* The caller sets `task.run` and `loop`. The task runs once, and must call loop_arrived. */
struct shared_waiter {
    struct task task;
    struct loop *loop;
    bool failed; /* the load that it has waited for */
    /* private */
    struct list node;
    bool posted;
};
/* False: it is too late, and the task will run. */
bool shared_chunks_unwait(struct shared_chunks *all, struct shared_waiter *waiter);

enum shared_purpose {
    SHARED_TO_SEND,
    SHARED_MAIN_SOURCE,  /* of a mapped image: much of it goes into one plain chunk */
    SHARED_MINOR_SOURCE, /* little does, so the next plain chunks will need it, too */
};

/* One reader's use of one chunk. The reader sets the first four members. */
struct shared_use {
    bool takes_file, prefers_file;
    enum shared_purpose purpose;
    bool used_up;               /* this reader has taken all that it needs of the source */
    struct shared_chunk *chunk; /* NULL: it uses none */
    const void *data;           /* NULL: the chunk is being loaded, or is the beginning of `fd` */
    int fd;
    size_t size;
};

enum shared_answer { SHARED_MISSING, SHARED_FOUND, SHARED_COMING };
/* SHARED_COMING: @waiter runs when the other reader's load has ended, and should ask again. With
 * SHARED_MISSING and @loads, `use->chunk` is set if the others will wait for this caller. */
enum shared_answer shared_chunks_find(struct shared_chunks *all, const struct shared_key *key,
                                      bool loads, struct shared_use *use,
                                      struct shared_waiter *waiter);
/* The load has put @size verified bytes into *@buffer. True: that buffer is traded for an empty
 * one. False: there is no room, and the use has ended. */
bool shared_chunks_fill(struct shared_chunks *all, struct shared_use *use, void **buffer,
                        size_t size);
/* Ends a use, or a load that was canceled or has @failed. */
void shared_chunks_release(struct replica_ctx *ctx, struct shared_use *use, bool failed);

/* Whether chunks can move to files at present. */
bool shared_chunks_have_files(struct replica_ctx *ctx);
/* 0: the chunk has a file. TSR_EAGAIN: it will have one soon. TSR_ENOSPC: it cannot get one. */
int shared_chunks_make_file(struct replica_ctx *ctx, const struct shared_use *use);
/* Makes the use one of that file instead of the memory. */
void shared_chunks_use_file(struct shared_chunks *all, struct shared_use *use);
/* Blocking; thread: a pool's. Copies a source that was found in its file. TSR_EIO: the file has
 * changed. */
int shared_chunks_read_file(struct shared_chunks *all, const struct shared_use *use, void *buffer);

/* Readers that are in no hurry take turns to load, so that they occupy only a quarter of the
 * buffers. False: the caller has its turn when @waiter runs. */
bool shared_chunks_take_turn(struct shared_chunks *all, struct shared_waiter *waiter);
void shared_chunks_end_turn(struct shared_chunks *all);

#endif
