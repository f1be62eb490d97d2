/* Copies the data of all images that need it, in the order of the source's list.
 *
 * A small image mostly waits for the syncs of its records, so several go at once. A large one goes
 * alone, because it fills the link by itself. And the cluster keeps the pieces of unfinished
 * images, so several large ones could use up its room before any of them is whole. */
#include <stdlib.h>
#include <string.h>

#include "agents/batch/batch.h"
#include "agents/copy/mirror/chunks.h"
#include "agents/copy/mirror/mirror.h"
#include "tessera/base/need.h"

enum { SMALL_BYTES = 32 << 20 /* one piece */ };

struct transfer {
    struct mirror *mi;
    struct batch batch;
    struct worker workers[CHUNKS_WORKERS_MAX];
    size_t *numbers; /* of the items of the batch */
    struct progress progress;
    atomic_llong images_left, bytes_left;
    atomic_bool failed;
};

static bool needs(const struct mirror *mi, size_t n, enum action action)
{
    const struct outcome *o = &mi->outcomes[n];
    return mi->m.items[n].why == NULL && (o->lost ? ACTION_FILL : o->action) == action;
}

static int copy_image(struct worker *w, struct item *i, bool alone, struct err *err)
{
    struct mirror *mi = mirror_of(w);
    struct outcome *o = &mi->outcomes[i - mi->m.items];
    if (o->lost) {
        o->copied = true;
        return mirror_fetch_again(mi, &w->target, i->id, err);
    }
    int rv = 0;
    if (mirror_exceeds_quota(w, i)) {
        rv = alone ? mirror_free_quota(w, i, err) : TSR_EAGAIN;
    }
    return rv == 0 ? mirror_follow(w, i, err) : rv;
}

static enum batch_result work(void *arg, struct batch_item item)
{
    struct transfer *t = arg;
    struct migration *m = &t->mi->m;
    struct item *i = &m->items[t->numbers[item.number]];
    struct err err = {0};
    int rv = copy_image(&t->workers[item.thread], i, item.alone, &err);
    bool stopped = atomic_load(&m->stopped);
    if (rv != 0 && !item.alone && !stopped) {
        return rv == TSR_ENOSPC ? BATCH_NO_ROOM : BATCH_REPEAT_ALONE;
    }
    if (rv != 0) {
        i->why = tsr_need(strdup(err.msg));
        atomic_store(&t->failed, true);
    }
    atomic_store(&t->mi->bytes_of_image, 0);
    (void)atomic_fetch_sub(&t->bytes_left, i->size);
    (void)atomic_fetch_sub(&t->images_left, 1);
    return stopped ? BATCH_STOP : BATCH_DONE;
}

static void show(void *arg)
{
    struct transfer *t = arg;
    int64_t bytes = atomic_load(&t->bytes_left) - atomic_load(&t->mi->bytes_of_image);
    observer_work_left(&t->progress, atomic_load(&t->images_left), bytes > 0 ? bytes : 0);
}

static void copy_batch(struct transfer *t)
{
    if (!atomic_load(&t->mi->m.stopped)) {
        batch_run(&t->batch);
    }
    t->batch.count = 0;
}

static void copy_each(struct transfer *t, enum action action)
{
    const struct migration *m = &t->mi->m;
    for (size_t n = 0; n < m->count; n++) {
        if (!needs(t->mi, n, action)) {
            continue;
        }
        bool is_large = m->items[n].size > SMALL_BYTES;
        if (is_large) {
            copy_batch(t);
        }
        t->numbers[t->batch.count++] = n;
        if (is_large) {
            copy_batch(t);
        }
    }
    copy_batch(t);
}

static void copy_all(struct transfer *t)
{
    struct mirror *mi = t->mi;
    tsr_assert(mi->images_at_once <= CHUNKS_WORKERS_MAX);
    t->batch = (struct batch){
        .name = "mirror", .threads = mi->images_at_once, .work = work, .show = show, .arg = t};
    t->numbers = tsr_need(calloc(mi->m.count, sizeof(*t->numbers)));
    for (unsigned n = 0; n < mi->images_at_once; n++) {
        t->workers[n] = migration_worker(&mi->m);
    }
    copy_each(t, ACTION_FILL); /* what has begun comes first */
    copy_each(t, ACTION_CREATE);
    observer_work_end(&t->progress);
    for (unsigned n = 0; n < mi->images_at_once; n++) {
        migration_worker_free(&t->workers[n]);
    }
    free(t->numbers);
}

int mirror_transfer(struct mirror *mi, struct err *err)
{
    struct chunks chunks;
    struct transfer t = {.mi = mi};
    int rv = mirror_find_lost(mi, err);
    if (rv != 0 || mi->m.dry_run) {
        return rv;
    }
    for (size_t n = 0; n < mi->m.count; n++) {
        if (needs(mi, n, ACTION_FILL) || needs(mi, n, ACTION_CREATE)) {
            t.images_left++;
            t.bytes_left += mi->m.items[n].size;
        }
    }
    if (t.images_left == 0) {
        return 0;
    }
    rv = chunks_open(&chunks, &mi->m, mi->spool, mi->rate, err);
    if (rv == 0) {
        mi->chunks = &chunks;
        copy_all(&t);
        mi->chunks = NULL;
    }
    mi->link_bytes = atomic_load(&chunks.link_bytes);
    mi->reused_bytes = atomic_load(&chunks.reused_bytes);
    chunks_close(&chunks, rv == 0 && !t.failed && !atomic_load(&mi->m.stopped));
    return rv;
}
