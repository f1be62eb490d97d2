#include "agents/batch/turn.h"

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/model/manifest.h"

static bool any_is_taken(const struct turns *all, const struct chunk_id *ids, size_t count)
{
    for (const struct turn *other = all->taken; other != NULL; other = other->next) {
        for (size_t n = 0; n < count; n++) {
            if (id_set_has(&other->ids, &ids[n])) {
                return true;
            }
        }
    }
    return false;
}

void turn_take(struct turn *t, struct turns *all, const struct chunk_id *ids, size_t count)
{
    tsr_assert(t->of == NULL);
    for (size_t n = 0; n < count; n++) {
        if (!chunk_id_is_zero(&ids[n]) && id_set_add(&t->ids, &ids[n]) != 0) {
            tsr_out_of_memory();
        }
    }
    (void)pthread_mutex_lock(&all->lock);
    while (any_is_taken(all, ids, count)) {
        (void)pthread_cond_wait(&all->ended, &all->lock);
    }
    t->of = all;
    t->next = all->taken;
    all->taken = t;
    (void)pthread_mutex_unlock(&all->lock);
}

void turn_end(struct turn *t)
{
    struct turns *all = t->of;
    if (all == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&all->lock);
    struct turn **link = &all->taken;
    while (*link != t) {
        link = &(*link)->next;
    }
    *link = t->next;
    (void)pthread_cond_broadcast(&all->ended);
    (void)pthread_mutex_unlock(&all->lock);
    id_set_clear(&t->ids);
    *t = (struct turn){0};
}
