/* Each request holds a reference to the entry of its manifest, from before the manifest is loaded.
 * When many readers begin at once, the first one loads it, and the others look again on a short
 * timer, so that loops need not know about each other. They load it themselves if that takes long,
 * because they may have better sources.
 *
 * A map is kept in the same way, under the inverted name of its stored manifest.
 *
 * Invariant: once an entry has its manifest, that never changes. So it is read without the lock. */
#include "tessera/replica/manifests.h"

#include <pthread.h>
#include <stdlib.h>

#include "replica/manifest_fetch.h"
#include "replica/map_load.h"
#include "tessera/base/assert.h"
#include "tessera/base/map.h"

enum { LOOK_AGAIN_MS = 2, WAIT_MAX_MS = 2000 };

struct entry {
    struct list node; /* in manifests.unused, if it has no users */
    struct chunk_id id;
    struct image_map content; /* of a manifest, it has only `plain` */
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
    struct image_map own;
    struct stored_image *image; /* not NULL: its map is wanted */
    void *fetch;                /* a struct manifest_fetch, or a struct map_load */
    struct timer timer;
    uint64_t wait_until_ms;
    manifests_cb cb;
    void *arg;
};

/* --- entries -------------------------------------------------------------------------------- */

static size_t bytes_of(const struct entry *e)
{
    return image_map_bytes(&e->content);
}

/* With the lock. */
static void entry_free(struct manifests *all, struct entry *e)
{
    tsr_assert(e->users == 0);
    all->bytes -= bytes_of(e);
    list_remove(&e->node);
    (void)map_del(&all->entries, &e->id, sizeof(e->id));
    image_map_free(&e->content);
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
    if (e->users == 0 && e->content.plain.count < MANIFESTS_CHUNKS_MIN &&
        e->content.places == NULL) {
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

/* Takes @content, which is NULL if the load has failed. */
static void end_load(struct manifests_request *r, struct image_map *content)
{
    struct manifests *all = r->ctx->manifests;
    struct entry *e = r->entry;
    r->fetch = NULL;
    if (e == NULL) {
        r->own = content != NULL ? *content : r->own;
        return;
    }
    pthread_mutex_lock(&all->lock);
    e->loaders--;
    if (content != NULL) {
        e->fresh_until_ms = loop_now_ms(r->ctx->loop) + MANIFESTS_FRESH_MS;
        if (e->loaded) {
            image_map_free(content);
        } else {
            e->loaded = true;
            e->content = *content;
            all->bytes += bytes_of(e);
            keep_budget(all);
        }
    }
    pthread_mutex_unlock(&all->lock);
}

const struct image_map *manifests_map(const struct manifests_request *r)
{
    return r->entry != NULL ? &r->entry->content : &r->own;
}

static void fetched(void *arg, int status, struct manifest *manifest, bool here)
{
    struct manifests_request *r = arg;
    end_load(r, manifest != NULL ? &(struct image_map){.plain = *manifest} : NULL);
    r->cb(r->arg, status, status == 0 ? &manifests_map(r)->plain : NULL, here);
}

static void map_loaded(void *arg, int status, struct image_map *map)
{
    struct manifests_request *r = arg;
    end_load(r, map);
    r->cb(r->arg, status, status == 0 ? &manifests_map(r)->plain : NULL, false);
}

static void *load(struct manifests_request *r, const struct chunk_id *id)
{
    if (r->image != NULL) {
        return map_load_start(r->image, map_loaded, r);
    }
    return manifest_fetch_start(r->ctx, id, r->sources, fetched, r);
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
        r->cb(r->arg, 0, &e->content.plain,
              ctx->chunks != NULL && r->image == NULL && chunk_manifest_here(ctx->chunks, &e->id));
    } else if (!loads) {
        timer_start(timer, LOOK_AGAIN_MS);
    } else if ((r->fetch = load(r, &e->id)) == NULL) {
        fetched(r, TSR_ENOMEM, NULL, false);
    }
}

static struct manifests_request *request(struct manifests_request wanted, const struct chunk_id *id)
{
    struct replica_ctx *ctx = wanted.ctx;
    struct manifests_request *r = malloc(sizeof(*r));
    if (r == NULL) {
        return NULL;
    }
    *r = wanted;
    r->wait_until_ms = loop_now_ms(ctx->loop) + WAIT_MAX_MS;
    timer_init(&r->timer, ctx->loop, look);
    if (ctx->manifests == NULL) {
        r->fetch = load(r, id);
    } else if ((r->entry = entry_acquire(ctx->manifests, id)) != NULL) {
        timer_start(&r->timer, 0);
    }
    if (r->fetch == NULL && r->entry == NULL) {
        free(r);
        return NULL;
    }
    return r;
}

struct manifests_request *manifests_get(struct replica_ctx *ctx, const struct chunk_id *id,
                                        struct source_set *sources, manifests_cb cb, void *arg)
{
    return request((struct manifests_request){.ctx = ctx, .sources = sources, .cb = cb, .arg = arg},
                   id);
}

struct manifests_request *manifests_get_map(struct stored_image *image, manifests_cb cb, void *arg)
{
    struct chunk_id name = image->id;
    for (size_t i = 0; i < sizeof(name.bytes); i++) {
        name.bytes[i] ^= 0xff;
    }
    return request(
        (struct manifests_request){.ctx = image->ctx, .image = image, .cb = cb, .arg = arg}, &name);
}

void manifests_release(struct manifests_request *r)
{
    timer_stop(&r->timer);
    if (r->fetch != NULL) {
        if (r->image != NULL) {
            map_load_cancel(r->fetch);
        } else {
            manifest_fetch_cancel(r->fetch);
        }
        end_load(r, NULL);
    }
    if (r->entry != NULL) {
        entry_release(r->ctx->manifests, r->entry);
    }
    image_map_free(&r->own);
    free(r);
}
