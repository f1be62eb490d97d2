/* Opens this host's image data: its disks, their index, and the chunk service over both. */
#include <string.h>

#include "host/parts.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/chunk/disks.h"

/* A damaged chunk index is moved away, because everything in it can be found again on the disks. */
static int open_index(struct local_host *h, struct kv **out)
{
    static const char *const names[] = {"index"};
    int rv = h->env.ops->open_store(h, HOST_STORE_INDEX, false, out);
    if (rv != TSR_ECORRUPT) {
        return rv;
    }
    log_warn("daemon", "the chunk index is damaged: it is moved to damaged/ and rebuilt");
    rv = damage_quarantine(h, h->files.me.raft_id, names, array_len(names));
    return rv == 0 ? h->env.ops->open_store(h, HOST_STORE_INDEX, false, out) : rv;
}

static int mark_packed(void *arg)
{
    struct local_host *h = arg;
    return h->env.ops->mark_packed(h);
}

static int open_disks(struct local_host *h, struct chunk_store **out, struct err *err)
{
    struct disks_options options = {
        .fs = h->env.fs,
        .data_dir = h->cfg->data_dir,
        .paths = (const char *const *)h->cfg->disks.items,
        .path_count = h->cfg->disks.count,
        .cluster_id = h->files.me.cluster_id,
        .host_id = h->files.me.host_id,
        .loop = h->env.control,
        .deadline_ms = (uint64_t)h->cfg->disk_timeout_ms,
        .refetch_ms = (uint64_t)h->cfg->disk_refetch_ms,
        .reserve_bytes = h->env.sizes.disk_reserve_bytes,
    };
    return h->env.ops->open_disks(h, &options, out, err);
}

int host_images_open(struct local_host *h, struct err *err)
{
    struct chunk_store *store = NULL;
    struct kv *index = NULL;
    int rv = open_disks(h, &store, err);
    if (rv != 0) {
        return rv;
    }
    rv = open_index(h, &index);
    if (rv != 0) {
        return err_set(err, rv, "the chunk index cannot be opened: %s", err_text(rv));
    }
    struct chunks_options options = {
        .store = store,
        .index = index,
        .disk_pool = h->env.pools.disk,
        .index_pool = h->env.pools.index,
        .cpu_pool = h->env.pools.cpu,
        .check_budget = &h->repair_budget,
        .loop = h->env.control,
        .chunk_bytes = h->files.me.chunk_bytes,
        .verify_always = strcmp(h->cfg->verify_reads, "always") == 0,
        .reservation_ms = (uint64_t)h->cfg->reservation_life_ms,
        .reserve_bytes = h->env.sizes.disk_reserve_bytes,
        .trash_keep_ms = (uint64_t)h->cfg->trash_keep_ms,
        .sleep_ms = h->env.ops->sleep_ms,
        .mark_packed = mark_packed,
        .arg = h,
    };
    rv = chunks_open(&options, &h->chunks, err);
    if (rv != 0) {
        store->ops->free(store);
        kv_close(index);
        return rv;
    }
    return 0;
}
