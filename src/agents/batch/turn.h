/* Lets threads that need the same thing take turns. Two images that share a chunk must not travel
 * together, because the cluster would lack the chunk for both, and get it twice. Thread: any. */
#ifndef AGENTS_BATCH_TURN_H
#define AGENTS_BATCH_TURN_H

#include <pthread.h>

#include "tessera/base/id_set.h"

struct turns {
    pthread_mutex_t lock;
    pthread_cond_t ended;
    struct turn *taken; /* a list */
};
#define TURNS_INIT                                                           \
    {                                                                        \
        .lock = PTHREAD_MUTEX_INITIALIZER, .ended = PTHREAD_COND_INITIALIZER \
    }

/* It begins as zeros, and must not move while it is taken. */
struct turn {
    struct turns *of;
    struct turn *next;
    struct id_set ids;
};

/* Waits until no other turn has one of @ids. That of a chunk of zeros does not count. A thread may
 * have only one turn of @all at a time. */
void turn_take(struct turn *t, struct turns *all, const struct chunk_id *ids, size_t count);
/* Does nothing if it is not taken. */
void turn_end(struct turn *t);
#define turn_auto_t struct turn __attribute__((cleanup(turn_end)))

#endif
