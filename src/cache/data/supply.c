/* Brings chunks to the readers, through one fetch for each copy.
 *
 * While a copy is filling, the swarm fetches all that is demanded, as fast as the disk takes it.
 * Otherwise it fetches only what the readers' windows wait for. A reader never waits for a write:
 * it gets its bytes when they arrive. */
#include "cache/data/private.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/log.h"

struct fill {
    struct list node; /* in `waiting`, or alone while the disk reads */
    struct cache *cache;
    struct demand *demand; /* NULL: it was canceled */
    uint32_t n;
    struct bufpool *pool; /* of the buffer */
    void *buffer;
    replica_supplied_cb cb;
    void *arg;
};

static const struct chunk_id *id_of(const struct fill *f)
{
    return &f->demand->copy->manifest.chunks[f->n];
}

/* --- the fetch ------------------------------------------------------------------------------ */

static void chunk_arrived(void *arg, struct swarm_chunk *chunk)
{
    struct copy *copy = arg;
    const struct blob *blob = blob_find(copy->cache, &copy->manifest.chunks[chunk->number]);
    copy->progress_ms = cache_now(copy->cache);
    metric_add(chunk->from_cache ? METRIC_cache_read_bytes_cache : METRIC_cache_read_bytes_host,
               (int64_t)chunk->size);
    supply_offer(copy, chunk);
    if (copy->filling && blob->state == BLOB_ABSENT) {
        cache_disk_write(copy, chunk);
    } else {
        swarm_chunk_release(chunk);
    }
}

void supply_use_grant(struct copy *copy)
{
    const struct grant *g = &copy->grant;
    if (copy->fetch != NULL && g->renew_ms != 0) {
        swarm_fetch_grant(copy->fetch, (struct peer_bytes){g->signed_terms.bytes, CACHE_GRANT_SIZE},
                          g->holders, g->holder_count);
    }
}

/* False: there is no memory, and the next tick tries again. */
static bool open_fetch(struct copy *copy)
{
    const struct swarm_fetch_options options = {
        .manifest_id = copy->id, .manifest = &copy->manifest, .chunk = chunk_arrived, .arg = copy};
    if (copy->fetch != NULL) {
        return true;
    }
    if (swarm_fetch_open(copy->cache->o.swarm, &options, &copy->fetch) != 0) {
        return false;
    }
    for (uint32_t n = 0; copy->kept && n < copy->manifest.count; n++) {
        const struct blob *blob = blob_find(copy->cache, &copy->manifest.chunks[n]);
        if (blob != NULL && blob->state == BLOB_HERE) {
            swarm_have(copy->fetch, n);
        }
    }
    supply_use_grant(copy);
    return true;
}

int supply_trouble(const struct copy *copy)
{
    int trouble = copy->fetch != NULL ? swarm_fetch_trouble(copy->fetch) : 0;
    return trouble == TSR_EBUSY ? 0 : trouble;
}

static bool is_demanded(struct copy *copy, uint32_t n)
{
    list_each(node, &copy->demands)
    {
        const struct demand *demand = container_of(node, struct demand, node);
        if (n >= demand->first && n < demand->end) {
            return true;
        }
    }
    return false;
}

static void unwant(struct copy *copy, uint32_t n)
{
    list_each(node, &copy->cache->waiting)
    {
        const struct fill *f = container_of(node, struct fill, node);
        if (f->demand->copy == copy && f->n == n) {
            return;
        }
    }
    if (copy->fetch != NULL) {
        swarm_unwant(copy->fetch, n);
    }
}

void supply_plan(struct copy *copy)
{
    uint64_t walk = ++copy->cache->walks;
    for (uint32_t n = 0; copy->kept && n < copy->manifest.count; n++) {
        struct blob *blob = blob_find(copy->cache, &copy->manifest.chunks[n]);
        if (blob == NULL) {
            continue;
        }
        bool missing = blob->state == BLOB_ABSENT && blob->walk != walk;
        if (missing && copy->filling && is_demanded(copy, n) && open_fetch(copy)) {
            blob->walk = walk; /* a chunk that repeats is fetched once */
            swarm_want(copy->fetch, n);
        } else {
            unwant(copy, n);
        }
    }
}

void supply_stop_filling(struct copy *copy, const char *why)
{
    if (copy->filling) {
        log_info("cache", "the rest of an image is not kept: %s", why);
        copy->filling = false;
        copy->why_not = why;
        supply_plan(copy);
    }
}

/* --- fills ---------------------------------------------------------------------------------- */

static bool is_next_of_its_reader(const struct fill *f)
{
    list_each(node, &f->cache->waiting)
    {
        const struct fill *other = container_of(node, struct fill, node);
        if (other->demand == f->demand && other->n < f->n) {
            return false;
        }
    }
    return true;
}

/* Tells the swarm what the readers wait for. */
static void urge(struct cache *c)
{
    bool writes_end = cache_disk_state(c) == CHUNK_DISK_FINE;
    list_each(node, &c->waiting)
    {
        const struct fill *f = container_of(node, struct fill, node);
        const struct blob *blob = blob_find(c, id_of(f));
        struct copy *copy = f->demand->copy;
        if ((blob != NULL && blob->state == BLOB_WRITING && writes_end) || !open_fetch(copy)) {
            continue;
        }
        if (is_next_of_its_reader(f)) {
            swarm_want_now(copy->fetch, f->n);
        } else {
            swarm_want(copy->fetch, f->n);
        }
    }
}

static void stop_waiting(struct fill *f)
{
    list_remove(&f->node);
    if (!f->demand->copy->filling) {
        unwant(f->demand->copy, f->n);
    }
}

void supply_offer(struct copy *copy, const struct swarm_chunk *chunk)
{
    list_each(node, &copy->cache->waiting)
    {
        struct fill *f = container_of(node, struct fill, node);
        if (chunk_id_equal(id_of(f), &copy->manifest.chunks[chunk->number])) {
            stop_waiting(f);
            memcpy(f->buffer, chunk->data, chunk->size);
            f->cb(f->arg, 0, chunk->size); /* only posts a task */
            free(f);
        }
    }
    urge(copy->cache);
}

static void fill_drop(struct fill *f)
{
    bufpool_put(f->pool, f->buffer);
    free(f);
}

static void fill_try(struct fill *f);

static void fill_read(void *arg, bool good)
{
    struct fill *f = arg;
    if (f->demand == NULL) {
        fill_drop(f);
    } else if (!good) {
        fill_try(f);
    } else {
        size_t size = manifest_chunk_size(&f->demand->copy->manifest, f->n);
        metric_add(METRIC_cache_read_bytes_disk, (int64_t)size);
        f->cb(f->arg, 0, size);
        free(f);
    }
}

static void fill_try(struct fill *f)
{
    if (!cache_disk_read(f->cache, id_of(f), f->buffer, fill_read, f)) {
        list_push(&f->cache->waiting, &f->node);
        urge(f->cache);
    }
}

void supply_retry(struct cache *c)
{
    list_each(node, &c->waiting)
    {
        struct fill *f = container_of(node, struct fill, node);
        if (cache_disk_read(c, id_of(f), f->buffer, fill_read, f)) {
            stop_waiting(f);
        }
    }
    urge(c);
}

static void *fill_start(struct replica_supplier *s, uint32_t n, struct bufpool *pool, void *buffer,
                        replica_supplied_cb cb, void *arg)
{
    struct demand *demand = container_of(s, struct demand, supplier);
    struct fill *f = malloc(sizeof *f);
    if (f != NULL) {
        *f = (struct fill){.cache = demand->copy->cache,
                           .demand = demand,
                           .n = n,
                           .pool = pool,
                           .buffer = buffer,
                           .cb = cb,
                           .arg = arg};
        list_init(&f->node);
        fill_try(f);
    }
    return f;
}

static void fill_cancel(void *request)
{
    struct fill *f = request;
    if (list_empty(&f->node)) {
        f->demand = NULL;
    } else {
        stop_waiting(f);
        fill_drop(f);
    }
}

/* --- demands -------------------------------------------------------------------------------- */

static void start_filling(struct copy *copy)
{
    copy->why_not = room_refuses(copy);
    if (copy->why_not == NULL && copy_keep(copy) != 0) {
        copy->why_not = "The cache is out of memory.";
    }
    copy->filling = copy->why_not == NULL;
    if (copy->filling && !copy->manifest_stored) {
        cache_disk_write(copy, NULL);
    }
}

void demand_begin(struct demand *demand, struct copy *copy, uint64_t offset, uint64_t length)
{
    uint32_t chunk_bytes = copy->manifest.chunk_bytes;
    demand->copy = copy;
    demand->first = (uint32_t)(offset / chunk_bytes);
    demand->end = (uint32_t)((offset + length + chunk_bytes - 1) / chunk_bytes);
    demand->supplier = (struct replica_supplier){fill_start, fill_cancel};
    if (list_empty(&copy->demands)) {
        copy->progress_ms = cache_now(copy->cache);
    }
    list_push(&copy->demands, &demand->node);
    copy->users++;
    copy->rank.used_us = loop_wall_us(copy->cache->o.loop);
    if (!copy->filling) {
        start_filling(copy);
    }
    supply_plan(copy);
}

void demand_end(struct demand *demand)
{
    struct copy *copy = demand->copy;
    if (copy != NULL) {
        demand->copy = NULL;
        list_remove(&demand->node);
        copy->rank.used_us = loop_wall_us(copy->cache->o.loop);
        supply_plan(copy);
        copy_release(copy);
    }
}
