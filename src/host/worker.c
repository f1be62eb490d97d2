/* The part of a worker that is below the APIs: its buffers, and what replicas, images and imports
 * need on its loop. */
#include <string.h>

#include "host/parts.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest_batch.h"
#include "tessera/host/settings.h"
#include "tessera/replica/manifests.h"
#include "tessera/replica/shared_chunks.h"

/* --- buffers -------------------------------------------------------------------------------- */

static void poll_buffers(struct task *task)
{
    struct host_worker *w = container_of(task, struct host_worker, nudge_task);
    atomic_store(&w->nudged, false);
    bufpool_poll(w->upload);
    bufpool_poll(w->relay);
    bufpool_poll(w->repair);
}

/* Another loop has returned memory to a shared budget. Any thread. */
static void nudge(void *arg)
{
    struct host_worker *w = arg;
    if (!atomic_exchange(&w->nudged, true)) {
        loop_post(w->loop, &w->nudge_task);
    }
}

static int open_pool(struct host_worker *w, struct buf_budget *budget, struct bufpool **out)
{
    uint32_t chunk = w->h->files.me.chunk_bytes;
    struct bufpool_options options = {
        .buffer_bytes = chunk,
        .count_max = budget->limit / chunk,
        /* three pieces, or one and the check; idle ones are returned */
        .cached_max = digest_batch_is_on() ? 3 * DIGEST_BATCH : 12,
        .budget = budget,
        .cache = &budget->cache,
        .nudge = nudge,
        .nudge_arg = w,
    };
    return bufpool_new(&options, out);
}

static int open_pools(struct host_worker *w)
{
    struct local_host *h = w->h;
    int rv = open_pool(w, &h->upload_budget, &w->upload);
    if (rv == 0) {
        rv = open_pool(w, &h->relay_budget, &w->relay);
    }
    return rv != 0 ? rv : open_pool(w, &h->repair_budget, &w->repair);
}

void host_worker_shrink(struct host_worker *w)
{
    bufpool_shrink(w->upload);
    bufpool_shrink(w->relay);
    bufpool_shrink(w->repair);
    if (w == w->h->workers[0]) {
        manifests_shrink(w->h->manifests, loop_now_ms(w->loop));
        shared_chunks_shrink(w->h->shared_chunks, loop_now_ms(w->loop));
    }
}

/* --- opening and closing -------------------------------------------------------------------- */

/* The store's folder for unfinished files. Hosts without a store use the folder for conversions,
 * because they convert no images. Both are emptied at the start. */
static int open_spill(struct host_worker *w)
{
    struct local_host *h = w->h;
    struct replica_spill *spill = &w->replica.spill;
    spill->fs = h->env.images.fs;
    spill->pool = h->env.pools.disk;
    if (h->chunks != NULL) {
        return chunk_home_scratch(&h->env.images, spill->dir, sizeof(spill->dir));
    }
    path_join(spill->dir, h->cfg->data_dir, "convert");
    return fs_mkdirs(spill->fs, spill->dir);
}

/* Fills in what replicas and images of this worker need. */
static void describe_replica(struct local_host *h, struct host_worker *w)
{
    w->replica = (struct replica_ctx){
        .loop = w->loop,
        .chunks = h->chunks,
        .manifests = h->manifests,
        .shared_chunks = h->shared_chunks,
        .write_replicas = &h->limits.write_replicas,
        .peers = w->peers,
        .cpu_pool = h->env.pools.cpu,
        .self = h->files.me.host_id,
        .upload_buffers = w->upload,
        .relay_buffers = w->relay,
        .repair_buffers = w->repair,
        .relay = &h->relay,
        .chunk_bytes = h->files.me.chunk_bytes,
    };
    memcpy(w->replica.boot, h->boot, sizeof(w->replica.boot));
}

static void describe_image(struct local_host *h, struct host_worker *w)
{
    w->image = (struct image_ctx){
        .loop = w->loop,
        .meta = h->meta,
        .replica = &w->replica,
        .load = h->load,
        .limits = &h->limits,
        .self = h->files.me.host_id,
        .zone = h->cfg->zone,
        .import = &h->import,
        .fetch_pool = h->env.imports.fetch_pool,
        .upload_shares = h->upload_shares,
        .compare_shares = h->compare_shares,
        .shares = h->env.imports.shares,
        .resolve_pool = h->env.imports.resolve_pool,
        .lookups = h->env.imports.lookups,
        .convert_pool = h->env.imports.convert_pool,
        .spool_pool = h->env.imports.spool_pool,
        .convert_dir = h->convert_dir,
        .pieces = &h->pieces,
    };
    memcpy(w->image.boot, h->boot, sizeof(w->image.boot));
}

int host_worker_open(struct local_host *h, struct host_worker *w, struct loop *loop,
                     struct peer_net *peers, struct err *err)
{
    unsigned number = h->worker_count;
    tsr_assert(number < WORKERS_MAX);
    *w = (struct host_worker){.h = h, .loop = loop, .peers = peers, .nudge_task.run = poll_buffers};
    int rv = open_pools(w);
    if (rv != 0) {
        return err_set(err, rv, "cannot create worker %u", number);
    }
    describe_replica(h, w);
    const struct bufpool_options reserve = {.buffer_bytes = h->files.me.chunk_bytes,
                                            .count_max = REPLICA_RESERVE_BUFFERS};
    if ((rv = bufpool_new(&reserve, &w->replica.reserve_buffers)) != 0) {
        return err_set(err, rv, "cannot create worker %u", number);
    }
    settings_pins(h->cfg, &w->replica.pin_limits);
    rv = open_spill(w);
    if (rv != 0) {
        return err_set(err, rv, "cannot make %s", w->replica.spill.dir);
    }
    describe_image(h, w);
    rv = image_importer_new(&w->image, &w->importer);
    if (rv != 0) {
        return err_set(err, rv, "cannot create worker %u", number);
    }
    image_importer_limit(w->importer, &h->env.imports.budget);
    h->workers[h->worker_count++] = w;
    return 0;
}

bool host_worker_busy(const struct host_worker *w)
{
    return bufpool_in_use(w->upload) > 0 || bufpool_in_use(w->relay) > 0 ||
           bufpool_in_use(w->replica.reserve_buffers) > 0;
}

void host_worker_close(struct host_worker *w, void (*cb)(void *arg), void *arg)
{
    image_importer_close(w->importer, cb, arg);
}

void host_worker_free(struct host_worker *w)
{
    image_importer_free(w->importer);
    bufpool_free(w->upload);
    bufpool_free(w->relay);
    bufpool_free(w->repair);
    bufpool_free(w->replica.reserve_buffers);
}
