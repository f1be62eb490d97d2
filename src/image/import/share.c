/* Shares the threads for downloads among projects, and those that look names up. A server may send
 * a byte a second for hours, and an import from it keeps its thread. So a project can begin another
 * download only while more threads are free than a third of its downloads. The first project gets
 * three quarters of the threads, the next one three quarters of the rest, and so on. The first
 * download of a project is never held back here. */
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/map.h"
#include "tessera/base/assert.h"
#include "tessera/image/import.h"

struct import_shares {
    pthread_mutex_t lock; /* the importers of all loops share this */
    struct map counts;    /* project -> how many of its downloads run, if any */
    int64_t threads, running;
};

struct import_shares *import_shares_new(unsigned threads)
{
    struct import_shares *s = calloc(1, sizeof(*s));
    if (s != NULL) {
        pthread_mutex_init(&s->lock, NULL);
        map_init(&s->counts);
        s->threads = threads;
    }
    return s;
}

void import_shares_free(struct import_shares *s)
{
    if (s != NULL) {
        map_free(&s->counts);
        pthread_mutex_destroy(&s->lock);
        free(s);
    }
}

/* Adds @step to the project's count. False: the project has its share already. */
static bool count(struct import_shares *s, const char *project, int step)
{
    size_t size = strlen(project) + 1;
    pthread_mutex_lock(&s->lock);
    intptr_t own = (intptr_t)map_get(&s->counts, project, size);
    bool may = step < 0 || own == 0 || s->running + (own + 2) / 3 < s->threads;
    if (own + step == 0) {
        (void)map_del(&s->counts, project, size);
    } else if (may && map_put(&s->counts, project, size, (void *)(own + step)) != 0) {
        tsr_out_of_memory();
    }
    s->running += may ? step : 0;
    tsr_assert(s->running >= 0); /* only what was taken is given back */
    pthread_mutex_unlock(&s->lock);
    return may;
}

bool import_share_take(struct import_shares *s, const char *project)
{
    return s == NULL || count(s, project, 1);
}

void import_share_give(struct import_shares *s, const char *project)
{
    if (s != NULL) {
        (void)count(s, project, -1);
    }
}
