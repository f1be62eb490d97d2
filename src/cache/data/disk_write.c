/* All changes of the disk happen in turns, one at a time. A turn removes what was evicted, measures
 * the free space, and then writes one object if that leaves enough. So a removal never overtakes a
 * write of the same chunk, and the floor holds although others fill the disk. */
#include "cache/data/private.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/log.h"

enum {
    WRITTEN_TRUST_MS = 60 * 1000, /* a file this young is read from the page cache */
    NO_ROOM_MS = 60 * 1000,
    REMOVALS_PER_TURN = 64,
};

struct removal {
    enum chunk_kind kind;
    struct chunk_id id;
    int64_t size;
};

struct write {
    struct list node;
    struct copy *copy;
    struct swarm_chunk *chunk; /* NULL: the manifest */
    struct blob *blob;
};

struct turn {
    struct work work;
    struct cache *cache;
    uint64_t begun_ms;
    int prepare_status;
    struct removal removals[REMOVALS_PER_TURN];
    size_t removal_count;
    char *catalog;
    struct write *write;
    int64_t free_min;
    /* out */
    struct chunk_store_stats stats;
    int status; /* of the write; TSR_EAGAIN: there was less room than we believed */
    bool catalog_failed;
    struct verified verified;
};

static int64_t size_of(const struct write *w)
{
    return w->chunk != NULL ? (int64_t)w->chunk->size : 0;
}

/* --- on a disk thread ----------------------------------------------------------------------- */

static int put_manifest(struct chunk_store *s, const struct manifest *m)
{
    struct chunk_id id;
    char *data = NULL;
    size_t size;
    int rv = manifest_encode(m, &data, &size, &id);
    rv = rv == 0 ? s->ops->put(s, CHUNK_MANIFEST, &id, data, size) : rv;
    free(data);
    return rv;
}

static int put(struct turn *t, struct chunk_store *s)
{
    const struct write *w = t->write;
    struct chunk_place place;
    if (t->stats.disk != CHUNK_DISK_FINE) {
        return TSR_EIO;
    }
    if (t->stats.available_bytes - size_of(w) < t->free_min) {
        return TSR_EAGAIN;
    }
    if (w->chunk == NULL) {
        return put_manifest(s, &w->copy->manifest);
    }
    int rv = s->ops->put(s, CHUNK_DATA, &w->blob->id, w->chunk->data, w->chunk->size);
    if (rv == 0 && s->ops->open(s, CHUNK_DATA, &w->blob->id, &place) == 0) {
        memcpy(t->verified.stamp, place.stamp, sizeof place.stamp);
        t->verified.crc = crc32c(0, w->chunk->data, w->chunk->size);
        t->verified.until_ms = t->begun_ms + WRITTEN_TRUST_MS;
        t->stats.available_bytes -= size_of(w);
        s->ops->close(s, &place);
    }
    return rv;
}

static void turn_run(struct work *work)
{
    struct turn *t = container_of(work, struct turn, work);
    const struct cache *c = t->cache;
    struct chunk_store *s = c->disk.store;
    if (t->prepare_status != 0) {
        t->prepare_status = scratch_store_prepare(s, c->o.fs, c->dir);
    }
    for (size_t i = 0; i < t->removal_count; i++) {
        /* The next start removes a file that stays. */
        (void)s->ops->remove(s, t->removals[i].kind, &t->removals[i].id);
    }
    t->catalog_failed = t->catalog != NULL && catalog_save(c, t->catalog) != 0;
    if (s->ops->stats(s, &t->stats) != 0) {
        t->stats.disk = CHUNK_DISK_GONE;
    }
    t->status = t->write != NULL ? put(t, s) : 0;
}

/* --- on the loop ---------------------------------------------------------------------------- */

enum chunk_disk cache_disk_state(const struct cache *c)
{
    const struct turn *t = c->disk.turn;
    bool hangs =
        (t != NULL && cache_now(c) - t->begun_ms >= DISK_HANGS_MS) || cache_disk_read_hangs(c);
    return hangs ? CHUNK_DISK_GONE : c->disk.stats.disk;
}

/* @failure: NULL if it was written. */
static void write_end(struct write *w, const char *failure)
{
    struct copy *copy = w->copy;
    struct cache *c = copy->cache;
    if (w->chunk == NULL) {
        copy->manifest_stored = failure == NULL;
    } else if (failure != NULL) {
        w->blob->state = BLOB_ABSENT;
    } else {
        w->blob->state = BLOB_HERE;
        w->blob->file = ++c->disk.files;
        c->bytes += w->blob->size;
        swarm_have(copy->fetch, w->chunk->number);
    }
    if (w->chunk != NULL) {
        supply_offer(copy, w->chunk);
        swarm_chunk_release(w->chunk);
    }
    if (failure != NULL) {
        supply_stop_filling(copy, failure);
    }
    if (copy == c->warming.demand.copy) {
        warm_look(c); /* the next ordered image need not wait for the tick */
    }
    copy_release(copy);
    free(w);
}

static void note_stats(struct disk *d, const struct chunk_store_stats *stats)
{
    if (stats->disk != d->stats.disk && stats->disk == CHUNK_DISK_FINE) {
        log_info("cache", "the cache's directory is usable again");
    } else if (stats->disk != d->stats.disk) {
        log_warn("cache", "the cache's directory is %s: images are served without being kept",
                 stats->disk == CHUNK_DISK_GONE ? "gone" : "read-only");
    }
    d->stats = *stats;
}

static void note_write(struct cache *c, const struct turn *t)
{
    if (t->status == TSR_EAGAIN) {
        list_insert_before(c->disk.writes.next, &t->write->node);
    } else if (t->status == TSR_ENOSPC) {
        c->disk.no_room_until_ms = cache_now(c) + NO_ROOM_MS;
        write_end(t->write, "The cache's disk is full.");
    } else if (t->status != 0) {
        write_end(t->write, "The cache's disk cannot be written.");
    } else {
        if (t->write->chunk != NULL) {
            t->write->blob->verified = t->verified;
            c->disk.no_room_until_ms = 0;
        }
        write_end(t->write, NULL);
    }
}

static void turn_done(struct work *work)
{
    struct turn *t = container_of(work, struct turn, work);
    struct cache *c = t->cache;
    struct disk *d = &c->disk;
    d->turn = NULL;
    d->prepare_status = t->prepare_status;
    c->busy--;
    c->catalog_changed |= t->catalog_failed;
    for (size_t i = 0; i < t->removal_count; i++) {
        d->removing_bytes -= t->removals[i].size;
    }
    note_stats(d, &t->stats);
    if (t->write != NULL) {
        note_write(c, t);
    }
    bool fine = cache_disk_state(c) == CHUNK_DISK_FINE;
    if (fine) {
        (void)room_make(c, NULL, 0);
    }
    metric_set(METRIC_cache_bytes, c->bytes);
    metric_set(METRIC_cache_limit_bytes, room_limits(c).bytes_max);
    bool more = d->removals.size > 0 || (c->catalog_changed && !t->catalog_failed);
    free(t->catalog);
    free(t);
    if (!list_empty(&d->writes) || (fine && more)) {
        cache_disk_work(c);
    }
}

/* Ends the writes for which there is no room, and makes room for the next one. */
static void prepare_write(struct cache *c)
{
    list_each(node, &c->disk.writes)
    {
        struct write *w = container_of(node, struct write, node);
        const char *failure = cache_disk_state(c) == CHUNK_DISK_FINE
                                  ? room_make(c, w->copy, size_of(w))
                                  : room_refuses(w->copy);
        if (failure == NULL) {
            return;
        }
        list_remove(node);
        write_end(w, failure);
    }
}

static void take_changes(struct cache *c, struct turn *t)
{
    struct disk *d = &c->disk;
    size_t size = d->removals.size < sizeof t->removals ? d->removals.size : sizeof t->removals;
    if (size > 0) {
        memcpy(t->removals, d->removals.data, size);
        buf_consume(&d->removals, size);
        t->removal_count = size / sizeof t->removals[0];
    }
    if (d->removals.size == 0 && !list_empty(&d->writes)) {
        t->write = container_of(list_pop(&d->writes), struct write, node);
    }
    if (c->catalog_changed) {
        t->catalog = catalog_text(c);
        c->catalog_changed = false;
    }
}

void cache_disk_work(struct cache *c)
{
    struct disk *d = &c->disk;
    bool fine = cache_disk_state(c) == CHUNK_DISK_FINE;
    if (d->turn == NULL || !fine) { /* chunks that wait for a hung disk would stop the swarm */
        prepare_write(c);
    }
    struct turn *t = d->turn == NULL ? malloc(sizeof *t) : NULL;
    if (t == NULL) {
        return; /* the next tick tries again */
    }
    *t = (struct turn){.work = {.loop = c->o.loop, .run = turn_run, .done = turn_done},
                       .cache = c,
                       .begun_ms = cache_now(c),
                       .prepare_status = d->prepare_status,
                       .free_min = room_limits(c).free_min};
    if (fine) {
        take_changes(c, t);
    }
    d->turn = t;
    c->busy++;
    pool_submit(c->o.disk_pool, &t->work);
}

void cache_disk_write(struct copy *copy, struct swarm_chunk *chunk)
{
    struct write *w = malloc(sizeof *w);
    if (w == NULL) {
        if (chunk != NULL) {
            swarm_chunk_release(chunk);
        }
        supply_stop_filling(copy, "The cache is out of memory.");
        return;
    }
    *w = (struct write){.copy = copy, .chunk = chunk};
    if (chunk != NULL) {
        w->blob = blob_find(copy->cache, &copy->manifest.chunks[chunk->number]);
        w->blob->state = BLOB_WRITING;
    }
    copy->users++;
    list_push(&copy->cache->disk.writes, &w->node);
    cache_disk_work(copy->cache);
}

void cache_disk_remove(struct cache *c, enum chunk_kind kind, const struct chunk_id *id,
                       int64_t size)
{
    struct removal removal = {kind, *id, size};
    if (buf_append(&c->disk.removals, &removal, sizeof removal) == 0) {
        c->disk.removing_bytes += size;
    }
}
