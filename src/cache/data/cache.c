/* Opens and closes the data path, and drives what it does by the clock. */
#include "cache/data/private.h"

#include <stdio.h>
#include <stdlib.h>

#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/replica/manifests.h"
#include "tessera/replica/shared_chunks.h"

enum { MAPS_BYTES = 4 * 1024 * 1024 }; /* of the maps that no download uses */

enum {
    READ_BUFFERS = 16,  /* 64 MiB for the chunks that all downloads are loading */
    SHARED_CHUNKS = 16, /* and as much for those that they are sending */
    SEND_BUFFERS = 6,
    TICK_MS = 500,
    TICKS_PER_SHRINK = 10,
    TICKS_PER_SENT = 2,
    READINGS_MAX = 5000,
    CLOSING_TICK_MS = 5,
};

static void cache_free(struct cache *c)
{
    list_each(node, &c->images)
    {
        struct image *image = container_of(node, struct image, node);
        images_forget_tokens(image);
        free(image);
    }
    readings_free(&c->sent.readings);
    json_decref(c->sent.batch);
    copies_free(c);
    buf_free(&c->disk.removals);
    if (c->disk.store != NULL) {
        c->disk.store->ops->free(c->disk.store);
    }
    shared_chunks_free(c->readers.shared_chunks);
    if (c->readers.relay_buffers != NULL) {
        bufpool_free(c->readers.relay_buffers);
    }
    if (c->readers.reserve_buffers != NULL) {
        bufpool_free(c->readers.reserve_buffers);
    }
    manifests_free(c->readers.manifests);
    if (c->send_buffers != NULL) {
        bufpool_free(c->send_buffers);
    }
    free(c);
}

static void closing_tick(struct timer *timer)
{
    struct cache *c = container_of(timer, struct cache, tick);
    void (*cb)(void *arg) = c->closed;
    void *arg = c->closed_arg;
    if (!list_empty(&c->disk.writes)) {
        cache_disk_work(c);
    }
    /* A canceled chunk of a mapped image keeps its buffers while a pool works on it. */
    if (c->busy > 0 || !list_empty(&c->disk.writes) ||
        bufpool_in_use(c->readers.relay_buffers) > 0 ||
        bufpool_in_use(c->readers.reserve_buffers) > 0) {
        timer_start(timer, CLOSING_TICK_MS);
        return;
    }
    cache_free(c);
    cb(arg);
}

void cache_close(struct cache *c, void (*cb)(void *arg), void *arg)
{
    tsr_assert(c->downloads == 0);
    c->closing = true;
    c->closed = cb;
    c->closed_arg = arg;
    warm_stop(c);
    timer_stop(&c->warming.timer);
    timer_stop(&c->tick);
    cache_disk_work(c);
    timer_init(&c->tick, c->o.loop, closing_tick);
    timer_start(&c->tick, CLOSING_TICK_MS);
}

static void tick(struct timer *timer)
{
    struct cache *c = container_of(timer, struct cache, tick);
    timer_start(timer, TICK_MS);
    cache_disk_work(c);
    list_each(node, &c->copies)
    {
        renew_if_due(container_of(node, struct copy, node));
    }
    supply_retry(c);
    warm_look(c);
    bufpool_poll(c->readers.relay_buffers);
    if (++c->ticks % TICKS_PER_SHRINK == 0) {
        bufpool_shrink(c->readers.relay_buffers);
        bufpool_shrink(c->readers.reserve_buffers);
        bufpool_shrink(c->send_buffers);
        manifests_shrink(c->readers.manifests, cache_now(c));
        shared_chunks_shrink(c->readers.shared_chunks, cache_now(c));
    }
    if (c->ticks % TICKS_PER_SENT == 0) {
        sent_tick(c);
    }
}

static int new_buffers(size_t count, struct bufpool **out)
{
    const struct bufpool_options options = {
        .buffer_bytes = CHUNK_BYTES_MAX, .count_max = count, .cached_max = count};
    return bufpool_new(&options, out);
}

static int open_disk(struct cache *c, struct err *err)
{
    struct disk *d = &c->disk;
    int rv = scratch_store_prepare(d->store, c->o.fs, c->dir);
    if (rv == TSR_ECONFLICT) {
        return err_set(
            err, rv, "%s has the images of an image host: give the cache another data_dir", c->dir);
    }
    d->prepare_status = rv;
    if (rv != 0) {
        log_warn("cache", "%s cannot be written, so images are served without being kept: %s",
                 c->dir, err_text(rv));
    }
    if (d->store->ops->stats(d->store, &d->stats) != 0) {
        d->stats.disk = CHUNK_DISK_GONE;
    }
    catalog_load(c);
    return 0;
}

int cache_open(const struct cache_options *options, struct cache **out, struct err *err)
{
    struct cache *c = calloc(1, sizeof *c);
    if (c == NULL) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    c->o = *options;
    c->readers.loop = options->loop;
    c->readers.cpu_pool = options->cpu_pool;
    c->readers.manifests = manifests_new(MAPS_BYTES);
    c->readers.shared_chunks = shared_chunks_new(CHUNK_BYTES_MAX, SHARED_CHUNKS);
    c->readers.spill = (struct replica_spill){.fs = options->fs, .pool = options->disk_pool};
    (void)snprintf(c->readers.spill.dir, sizeof c->readers.spill.dir, "%s/tmp", options->dir);
    (void)str_copy(c->cluster_id, sizeof c->cluster_id, options->cluster_id);
    c->sent.readings.max = READINGS_MAX;
    map_init(&c->blobs);
    list_init(&c->copies);
    list_init(&c->images);
    list_init(&c->waiting);
    list_init(&c->disk.writes);
    list_init(&c->disk.reads);
    warm_init(c);
    c->disk.store = scratch_store_new(options->fs, options->dir);
    int rv;
    if (!str_copy(c->dir, sizeof c->dir, options->dir)) {
        rv = err_set(err, TSR_EINVAL, "the path of the cache's directory is too long");
    } else if (c->disk.store == NULL || c->readers.shared_chunks == NULL ||
               c->readers.manifests == NULL ||
               new_buffers(READ_BUFFERS, &c->readers.relay_buffers) != 0 ||
               new_buffers(REPLICA_RESERVE_BUFFERS, &c->readers.reserve_buffers) != 0 ||
               new_buffers(SEND_BUFFERS, &c->send_buffers) != 0) {
        rv = err_set(err, TSR_ENOMEM, "out of memory");
    } else {
        rv = open_disk(c, err);
    }
    if (rv != 0) {
        cache_free(c);
        return rv;
    }
    timer_init(&c->tick, options->loop, tick);
    timer_start(&c->tick, 0);
    *out = c;
    return 0;
}

void cache_configure(struct cache *c, const struct cache_settings *settings)
{
    c->o.settings = *settings;
    list_each(node, &c->images)
    {
        container_of(node, struct image, node)->warm_after_ms = 0; /* it may fit now */
    }
    cache_disk_work(c);
}

void cache_usage(struct cache *c, struct cache_usage *out)
{
    const struct disk *d = &c->disk;
    struct replica_pin_limits limits = room_limits(c);
    int64_t available = d->stats.available_bytes + d->removing_bytes;
    *out = (struct cache_usage){.bytes = c->bytes,
                                .limit_bytes = limits.bytes_max,
                                .disk = cache_disk_state(c),
                                .downloads = c->downloads};
    out->full = out->disk == CHUNK_DISK_FINE &&
                (available < limits.free_min || available < CHUNK_BYTES_MIN ||
                 cache_now(c) < d->no_room_until_ms);
    if (d->prepare_status == TSR_ENOSPC) { /* that is why the directory is missing */
        out->disk = CHUNK_DISK_FINE;
        out->full = true;
    }
}
