#include "chunk/name_lock.h"

#include "tessera/base/assert.h"

void name_locks_init(struct name_locks *all)
{
    (void)pthread_mutex_init(&all->lock, NULL);
    (void)pthread_cond_init(&all->released, NULL);
    list_init(&all->held);
}

void name_locks_free(struct name_locks *all)
{
    pthread_cond_destroy(&all->released);
    pthread_mutex_destroy(&all->lock);
}

static bool is_locked(struct name_locks *all, const struct chunk_id *id)
{
    list_each(node, &all->held)
    {
        if (chunk_id_equal(&container_of(node, struct name_lock, node)->id, id)) {
            return true;
        }
    }
    return false;
}

bool name_lock_is_held(struct name_locks *all, const struct chunk_id *id)
{
    pthread_mutex_lock(&all->lock);
    bool locked = is_locked(all, id);
    pthread_mutex_unlock(&all->lock);
    return locked;
}

void name_lock_take(struct name_locks *all, struct name_lock *lock, const struct chunk_id *id)
{
    *lock = (struct name_lock){.id = *id};
    pthread_mutex_lock(&all->lock);
    while (is_locked(all, id)) {
        pthread_cond_wait(&all->released, &all->lock);
    }
    list_push(&all->held, &lock->node);
    pthread_mutex_unlock(&all->lock);
}

void name_lock_release(struct name_locks *all, struct name_lock *lock)
{
    pthread_mutex_lock(&all->lock);
    list_remove(&lock->node);
    pthread_cond_broadcast(&all->released);
    pthread_mutex_unlock(&all->lock);
}
