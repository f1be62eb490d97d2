/* Lets only one thread at a time work on the object with a given name. Work on other objects never
 * waits, so a disk that hangs holds up nobody else. Thread: any that may block. */
#ifndef CHUNK_NAME_LOCK_H
#define CHUNK_NAME_LOCK_H

#include <pthread.h>

#include "tessera/base/list.h"
#include "tessera/model/manifest.h"

struct name_locks {
    pthread_mutex_t lock;
    pthread_cond_t released;
    struct list held;
};

/* It lives on the stack of the thread that holds it. */
struct name_lock {
    struct list node;
    struct chunk_id id;
};

void name_locks_init(struct name_locks *all);
void name_locks_free(struct name_locks *all);
void name_lock_take(struct name_locks *all, struct name_lock *lock, const struct chunk_id *id);
void name_lock_release(struct name_locks *all, struct name_lock *lock);
/* Does not block. */
bool name_lock_is_held(struct name_locks *all, const struct chunk_id *id);

#endif
