/* The buffers with which a snapshot's upload takes its next step.
 *
 * An upload asks for all of them together, and only when it has none. Once it has them, it needs
 * nothing from other uploads: the writer only borrows one, and gives it back. So every step ends,
 * however little memory the host has. Thread: the loop of the image_ctx. */
#ifndef IMAGE_COMPARE_STEP_BUFFERS_H
#define IMAGE_COMPARE_STEP_BUFFERS_H

#include "tessera/image.h"
#include "tessera/image/compare_limits.h"

enum { STEP_BUFFERS_MAX = 10 }; /* while memory is plentiful, so that hosts work side by side */

enum step_state { STEP_NONE, STEP_AWAITS_TURN, STEP_AWAITS_SHARE, STEP_AWAITS_POOL, STEP_HELD };

struct step_buffers {
    enum step_state state;
    unsigned owned; /* the free ones, and those that were taken */
    /* private */
    struct image_ctx *ctx;
    const char *project;
    void (*on_change)(void *arg);
    void *arg;
    struct turn *turn, *share; /* in compare_shares, and in upload_shares */
    unsigned needed, free_count;
    void *free[STEP_BUFFERS_MAX];
    struct step_request {
        struct bufpool_waiter waiter;
        struct step_buffers *b;
    } requests[COMPARE_STEP_BUFFERS];
};

/* @on_change says that step_buffers_ask may get further. It runs inside the calls of other uploads,
 * so it must only arrange for that. Returns 0 or TSR_ENOMEM; free @b in either case. */
int step_buffers_init(struct step_buffers *b, struct image_ctx *ctx, const char *project,
                      void (*on_change)(void *arg), void *arg);
/* All buffers must have been given back. */
void step_buffers_free(struct step_buffers *b);

/* Joins the queue, or moves on in it. Returns whether the state is STEP_HELD. */
bool step_buffers_ask(struct step_buffers *b);
/* Ends the step or the wait. Buffers that are still in use may be given back later. */
void step_buffers_leave(struct step_buffers *b);
/* The upload does not compare any more. From now on it needs one buffer and no turn, as any other
 * upload does. */
void step_buffers_need_one(struct step_buffers *b);
/* In STEP_NONE: it compares again. */
void step_buffers_need_all(struct step_buffers *b);

/* Returns a buffer of the step, or a further one while memory is plentiful. NULL: wait until one is
 * given back. */
void *step_buffers_take(struct step_buffers *b);
/* The same for the next step's window, which never gets a buffer that this step needs. */
void *step_buffers_take_ahead(struct step_buffers *b);
/* Takes *@buffer back, which may be NULL, and clears it. */
void step_buffers_give(struct step_buffers *b, uint8_t **buffer);
/* Returns to the pool what the step does not need. @ahead: the next step's window has a buffer. */
void step_buffers_trim(struct step_buffers *b, bool ahead);

/* Whether another upload waits for something that this one has during a step. */
bool step_buffers_wanted(const struct step_buffers *b);
/* Whether that is so, or half of the host's buffers are in use. */
bool step_buffers_scarce(const struct step_buffers *b);

#endif
