/* Each request holds a reference to the entry of its manifest, from before the manifest is loaded.
 * When many readers begin at once, the first one loads it, and the others look again on a short
 * timer, so that loops need not know about each other. They load it themselves if that takes long,
 * because they may have better sources.
 *
 * Invariant: once an entry has its manifest, that never changes. So it is read without the lock. */
#include "tessera/replica/manifests.h"

#include <pthread.h>
#include <stdlib.h>

#include "replica/manifest_fetch.h"
#include "tessera/base/assert.h"
#include "tessera/base/map.h"

enum { LOOK_AGAIN_MS = 2, WAIT_MAX_MS = 2000 };

struct entry {
    struct list node; /* in manifests.unused, if it has no users */
    struct chunk_id id;
    struct manifest manifest;
    bool loaded;
    uint64_t fresh_until_ms;
    unsigned users, loaders;
};

struct manifests {
    pthread_mutex_t lock;
    struct map entries;
    struct list unused; /* the least recently used one first */
    size_t bytes, budget_bytes;
};

struct manifests_request {
    struct replica_ctx *ctx;
    struct source_set *sources;
    struct entry *entry; /* NULL: the context shares nothing, and the manifest is `own` */
    struct manifest own;
    struct manifest_fetch *fetch;
    struct timer timer;
    uint64_t wait_until_ms;
    manifests_cb cb;
    void *arg;
};

/* --- entries -------------------------------------------------------------------------------- */

static size_t bytes_of(const struct entry *e)
{
    return e->manifest.count * sizeof(struct chunk_id);
}

/* With the lock. */
static void entry_free(struct manifests *all, struct entry *e)
{
    tsr_assert(e->users == 0);
    all->bytes -= bytes_of(e);
    list_remove(&e->node);
    (void)map_del(&all->entries, &e->id, sizeof(e->id));
    manifest_free(&e->manifest);
    free(e);
}

/* With the lock. */
static void keep_budget(struct manifests *all)
{
    list_each(node, &all->unused)
    {
        if (all->bytes <= all->budget_bytes) {
            break;
        }
        entry_free(all, container_of(node, struct entry, node));
    }
}

/* With the lock. */
static struct entry *entry_new(struct manifests *all, const struct chunk_id *id)
{
    struct entry *e = calloc(1, sizeof(*e));
    if (e == NULL || map_put(&all->entries, id, sizeof(*id), e) != 0) {
        free(e);
        return NULL;
    }
    e->id = *id;
    list_init(&e->node);
    return e;
}

/* NULL: out of memory. */
static struct entry *entry_acquire(struct manifests *all, const struct chunk_id *id)
{
    pthread_mutex_lock(&all->lock);
    struct entry *e = map_get(&all->entries, id, sizeof(*id));
    e = e != NULL ? e : entry_new(all, id);
    if (e != NULL) {
        list_remove(&e->node);
        e->users++;
    }
    pthread_mutex_unlock(&all->lock);
    return e;
}

static void entry_release(struct manifests *all, struct entry *e)
{
    pthread_mutex_lock(&all->lock);
    e->users--;
    if (e->users == 0 && e->manifest.count < MANIFESTS_CHUNKS_MIN) {
        entry_free(all, e);
    } else if (e->users == 0) {
        list_push(&all->unused, &e->node);
        keep_budget(all);
    }
    pthread_mutex_unlock(&all->lock);
}

struct manifests *manifests_new(size_t budget_bytes)
{
    struct manifests *all = calloc(1, sizeof(*all));
    if (all != NULL) {
        pthread_mutex_init(&all->lock, NULL);
        map_init(&all->entries);
        list_init(&all->unused);
        all->budget_bytes = budget_bytes;
    }
    return all;
}

void manifests_shrink(struct manifests *all, uint64_t now_ms)
{
    pthread_mutex_lock(&all->lock);
    list_each(node, &all->unused)
    {
        struct entry *e = container_of(node, struct entry, node);
        if (now_ms >= e->fresh_until_ms) {
            entry_free(all, e);
        }
    }
    pthread_mutex_unlock(&all->lock);
}

void manifests_free(struct manifests *all)
{
    if (all != NULL) {
        manifests_shrink(all, UINT64_MAX);
        tsr_assert(all->entries.count == 0);
        map_free(&all->entries);
        pthread_mutex_destroy(&all->lock);
        free(all);
    }
}

size_t manifests_bytes(struct manifests *all)
{
    pthread_mutex_lock(&all->lock);
    size_t bytes = all->bytes;
    pthread_mutex_unlock(&all->lock);
    return bytes;
}

/* --- requests ------------------------------------------------------------------------------- */

/* Takes @manifest, which is NULL if the load has failed. Returns the one that the caller gets. */
static const struct manifest *end_load(struct manifests_request *r, struct manifest *manifest)
{
    struct manifests *all = r->ctx->manifests;
    struct entry *e = r->entry;
    r->fetch = NULL;
    if (e == NULL) {
        r->own = manifest != NULL ? *manifest : r->own;
        return &r->own;
    }
    pthread_mutex_lock(&all->lock);
    e->loaders--;
    if (manifest != NULL) {
        e->fresh_until_ms = loop_now_ms(r->ctx->loop) + MANIFESTS_FRESH_MS;
        if (e->loaded) {
            manifest_free(manifest);
        } else {
            e->loaded = true;
            e->manifest = *manifest;
            all->bytes += bytes_of(e);
            keep_budget(all);
        }
    }
    pthread_mutex_unlock(&all->lock);
    return &e->manifest;
}

static void fetched(void *arg, int status, struct manifest *manifest, bool here)
{
    struct manifests_request *r = arg;
    const struct manifest *shared = end_load(r, manifest);
    r->cb(r->arg, status, status == 0 ? shared : NULL, here);
}

static void look(struct timer *timer)
{
    struct manifests_request *r = container_of(timer, struct manifests_request, timer);
    struct replica_ctx *ctx = r->ctx;
    struct entry *e = r->entry;
    uint64_t now = loop_now_ms(ctx->loop);
    pthread_mutex_lock(&ctx->manifests->lock);
    bool usable = e->loaded && (now < e->fresh_until_ms || e->loaders > 0);
    bool loads = !usable && (e->loaders == 0 || now >= r->wait_until_ms);
    e->loaders += loads;
    pthread_mutex_unlock(&ctx->manifests->lock);
    if (usable) {
        r->cb(r->arg, 0, &e->manifest,
              ctx->chunks != NULL && chunk_manifest_here(ctx->chunks, &e->id));
    } else if (!loads) {
        timer_start(timer, LOOK_AGAIN_MS);
    } else if ((r->fetch = manifest_fetch_start(ctx, &e->id, r->sources, fetched, r)) == NULL) {
        fetched(r, TSR_ENOMEM, NULL, false);
    }
}

struct manifests_request *manifests_get(struct replica_ctx *ctx, const struct chunk_id *id,
                                        struct source_set *sources, manifests_cb cb, void *arg)
{
    struct manifests_request *r = malloc(sizeof(*r));
    if (r == NULL) {
        return NULL;
    }
    *r = (struct manifests_request){.ctx = ctx,
                                    .sources = sources,
                                    .wait_until_ms = loop_now_ms(ctx->loop) + WAIT_MAX_MS,
                                    .cb = cb,
                                    .arg = arg};
    timer_init(&r->timer, ctx->loop, look);
    if (ctx->manifests == NULL) {
        r->fetch = manifest_fetch_start(ctx, id, sources, fetched, r);
    } else if ((r->entry = entry_acquire(ctx->manifests, id)) != NULL) {
        timer_start(&r->timer, 0);
    }
    if (r->fetch == NULL && r->entry == NULL) {
        free(r);
        return NULL;
    }
    return r;
}

void manifests_release(struct manifests_request *r)
{
    timer_stop(&r->timer);
    if (r->fetch != NULL) {
        manifest_fetch_cancel(r->fetch);
        (void)end_load(r, NULL);
    }
    if (r->entry != NULL) {
        entry_release(r->ctx->manifests, r->entry);
    }
    manifest_free(&r->own);
    free(r);
}
