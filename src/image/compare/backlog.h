/* What a snapshot's upload keeps from one step to the next: the window that its client is filling,
 * and what the comparison has begun but not stored. These are in buffers while the upload has a
 * turn, and otherwise in unnamed files.
 *
 * It does one operation on a file at a time, and calls `on_done` after each. A function that
 * returns false has not finished, and is called again then. Thread: the loop of the context. */
#ifndef IMAGE_COMPARE_BACKLOG_H
#define IMAGE_COMPARE_BACKLOG_H

#include "image/compare/comparison.h"
#include "image/compare/step_buffers.h"
#include "replica/spill.h"

enum { BACKLOG_LISTS = 3 };

/* One plain chunk of the image. */
struct window {
    uint8_t *data;
    size_t size;
    struct chunk_id id;
    bool named;
};

struct backlog {
    /* The owner sets these, and zeroes the rest. */
    struct replica_ctx *ctx;
    struct step_buffers *buffers;
    struct comparison *comparison;
    void (*on_done)(void *arg);
    void *arg;

    int status; /* TSR_ENOMEM, or TSR_EIO if a file cannot be read back */
    bool busy;  /* with a file */
    /* The client's bytes begin in `filling` or in `window_file`, and go on in the next two. */
    struct window filling;
    struct spill window_file;
    struct buf leaving; /* on its way into that file */
    struct buf rest;

    /* private */
    struct spill fresh_file, list_files[BACKLOG_LISTS];
    unsigned list;     /* the one that is being moved */
    size_t loading;    /* the size of the file that is being read */
    bool write_failed; /* for this window; the next one tries again */
};

/* Takes the client's next bytes. Returns whether so many wait that they need a buffer or a file. */
bool backlog_add(struct backlog *b, const void *data, size_t size);
/* How many of the client's bytes it has. */
size_t backlog_size(const struct backlog *b);
/* Whether the client must pause. */
bool backlog_is_full(const struct backlog *b);
/* Whether bytes can move to files at present. */
bool backlog_has_files(const struct backlog *b);

/* While it is not busy: the window fills in @buffer from now on. */
void backlog_use_buffer(struct backlog *b, uint8_t *buffer);
/* Moves the waiting bytes into the window's buffer, or without one perhaps @to_file. */
void backlog_gather(struct backlog *b, bool to_file);
/* While it is not busy: hands the window over, with its buffer, and begins the next one. */
struct window backlog_take_window(struct backlog *b);

/* Between two steps: moves everything to files, and gives the buffers back. It stops early if there
 * are no files any more. */
bool backlog_put_away(struct backlog *b);
/* Whether it has no buffer. */
bool backlog_is_away(const struct backlog *b);
/* With the buffers of a step: gives the comparison back what was put away of it. */
bool backlog_bring_back(struct backlog *b);
/* Drops everything. */
bool backlog_close(struct backlog *b);

#endif
