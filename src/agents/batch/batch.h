/* Works on several items at once, so that the round trips and syncs of one overlap those of the
 * others. A restore, a mirror and a migration use it for their images, and a backup for its
 * folders.
 *
 * Items that run together compete for room and quotas, so one may fail only because of its company.
 * It can ask to be repeated alone, which happens when the others have ended. */
#ifndef AGENTS_BATCH_BATCH_H
#define AGENTS_BATCH_BATCH_H

#include <stdbool.h>
#include <stddef.h>

enum { BATCH_IMAGES = 8 /* at once, unless the user chooses */, BATCH_THREADS_MAX = 32 };

enum batch_result {
    BATCH_DONE,
    BATCH_REPEAT_ALONE,
    BATCH_NO_ROOM, /* it is repeated alone, and the items that have not begun go singly too */
    BATCH_STOP,    /* no further item begins */
};

struct batch_item {
    size_t number;
    unsigned thread; /* below `threads`; items that run together have different ones */
    bool alone;      /* no other item runs meanwhile, and it will not be repeated */
};

struct batch {
    const char *name; /* of the threads */
    size_t count;
    unsigned threads; /* BATCH_NO_ROOM sets it to 1, for the next run too */
    enum batch_result (*work)(void *arg, struct batch_item item);
    /* The calling thread runs it at the start, and then ten times a second. May be NULL. */
    void (*show)(void *arg);
    void *arg;
};

/* Begins the items in the order of their numbers, and returns when all have ended. */
void batch_run(struct batch *b);

#endif
