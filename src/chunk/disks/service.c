/* The disks as the chunk service sees them: their upkeep, the operator's changes, and figures. */
#include <stdio.h>
#include <string.h>

#include "chunk/chunks.h"
#include "chunk/disks/set.h"
#include "tessera/base/str.h"

struct disks *disks_of(struct chunk_store *store)
{
    return store->ops == &disks_ops ? container_of(store, struct disks, base) : NULL;
}

uint64_t chunks_epoch(const struct chunks *c)
{
    return c->disks != NULL && c->disks->several ? c->disks->epoch + 1 : 0;
}

bool chunks_several(const struct chunks *c)
{
    return chunks_epoch(c) != 0;
}

bool chunks_see_all_disks(struct chunks *c)
{
    struct disk_group all = {0};
    if (!chunks_several(c)) {
        return disk_is_fine(c);
    }
    disks_members(c->disks, &all);
    for (size_t i = 0; i < all.count; i++) {
        if (all.at[i]->listed && all.at[i]->health != DISK_OK) {
            return false;
        }
    }
    return true;
}

int chunks_names(struct chunks *c, enum chunk_kind kind, unsigned shard, struct name_set *out)
{
    if (chunks_several(c)) {
        return disks_working_names(c->disks, kind, shard, out);
    }
    return file_store_names(c->disks != NULL ? c->disks->blobs->store : c->store, kind, shard, out);
}

/* --- upkeep --------------------------------------------------------------------------------- */

/* Each slice goes to the end of the queue, so that clients do not wait for a drain. */
static void tidy_run(struct work *work)
{
    struct chunks *c = container_of(work, struct chunks, tidy_work);
    if (!c->closing && disks_tidy(c->disks)) {
        pool_submit(c->options.disk_pool, work);
        return;
    }
    c->tidying = false;
    chunks_release_turn(c);
}

void chunks_follow_disks(struct chunks *c)
{
    if (c->closing) {
        return;
    }
    survey_if_due(c);
    /* A pass needs all names, and the first survey has scanned the disks for them. */
    if (!chunks_several(c) || c->index_waits || c->surveyed == 0) {
        return;
    }
    if (disks_now(c->disks) >= c->disks->tidy.due_ms && !atomic_exchange(&c->tidying, true)) {
        c->holders += HOLD_TURN;
        c->tidy_work = (struct work){.run = tidy_run};
        pool_submit(c->options.disk_pool, &c->tidy_work);
    }
}

void chunks_watch_disks(struct chunks *c)
{
    if (c->disks != NULL && !c->closing) {
        disks_watch(c->disks);
        chunks_follow_disks(c);
    }
}

int manifest_is_complete(struct chunks *c, const struct chunk_id *id, bool *out)
{
    struct manifest m = {0};
    *out = true;
    if (!chunks_several(c) || (!survey_is_behind(c) && c->lost_count == 0)) {
        return 0;
    }
    int rv = manifest_read(c, id, &m);
    for (uint32_t i = 0; rv == 0 && *out && i < m.count; i++) {
        int found =
            chunk_id_is_zero(&m.chunks[i]) ? 0 : disks_look_up(c->disks, CHUNK_DATA, &m.chunks[i]);
        *out = found != TSR_ENOENT;
        rv = *out ? found : 0;
    }
    manifest_free(&m);
    return rv == TSR_ECORRUPT ? TSR_ENOENT : rv;
}

/* --- changes -------------------------------------------------------------------------------- */

REQ_TYPE(disk_change)

static void change_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_disk_change *change = disk_change_of(req);
    struct chunks *c = req->chunks;
    change->err = (struct err){0};
    int rv = c->disks != NULL ? disks_change(c->disks, change)
                              : err_set(&change->err, TSR_ENOTSUP, "this store has no disks");
    if (rv == 0) {
        packing_follow_disks(c);
        c->space_at_ms = 0;
        (void)disk_take(c, 0);
        chunks_follow_disks(c);
    }
    req_finish(req, rv);
}

void chunk_disk_change(struct chunks *c, struct chunk_disk_change *req)
{
    (void)err_set(&req->err, TSR_ECANCELED, "%s", err_text(TSR_ECANCELED));
    if (disk_change_begin(c, req)) {
        disk_step(&req->base, change_run);
    }
}

/* --- figures -------------------------------------------------------------------------------- */

void chunks_scrub_begins(struct chunks *c)
{
    struct disk_group all = {0};
    if (c->disks != NULL) {
        disks_members(c->disks, &all);
    }
    for (size_t i = 0; i < all.count; i++) {
        all.at[i]->scrubbed_chunks = 0;
        all.at[i]->scrubbed_bytes = 0;
    }
}

void chunks_note_scrubbed(struct chunks *c, const struct chunk_id *id, size_t size)
{
    struct disk_group holders = {0};
    if (chunks_several(c)) {
        disks_holders(c->disks, CHUNK_DATA, id, &holders);
    } else if (c->disks != NULL) {
        holders.at[holders.count++] = c->disks->blobs;
    }
    if (holders.count > 0) {
        holders.at[0]->scrubbed_chunks++;
        holders.at[0]->scrubbed_bytes += size;
    }
}

static void describe(struct disks *set, const struct disk *disk, struct disk_info *out)
{
    *out = (struct disk_info){
        .state = disk_state_of(disk),
        .obstacle = disk->obstacle,
        .is_blobs = disk->is_blobs,
        .in_settings = disks_in_settings(set, disk->name),
        .draining = disk->draining,
        .takes_chunks = disk_takes(set, disk, CHUNK_DATA),
        .refetching = disk->refetching,
        .total_bytes = disk->total,
        .free_bytes = disk->available,
        .trash_bytes = disk->listed ? trash_store_bytes(disk->store) : 0,
        .chunks = disk->counts[CHUNK_DATA],
        .errors = disk->errors,
        .scrubbed_chunks = disk->scrubbed_chunks,
        .scrubbed_bytes = disk->scrubbed_bytes,
    };
    (void)str_copy(out->path, sizeof(out->path), disk->path);
    (void)str_copy(out->cause, sizeof(out->cause), disk->cause);
    (void)str_copy(out->denied, sizeof(out->denied), disk->denied);
    const struct disk *found = disk->found;
    if (found != NULL && out->state == DISK_REFUSED) {
        out->swapped = true;
        (void)snprintf(
            out->cause, sizeof(out->cause),
            "the mounts are swapped, and the disk that belongs at %.180s is mounted here",
            found->path);
    }
    if (disk->listed) {
        memcpy(out->uuid, disk->store->uuid, sizeof(out->uuid));
    }
    if (out->state >= DISK_MISSING) {
        out->failed_ms = disks_now(set) - disk->failed_at_ms;
        bool waits = disk->listed && !out->refetching && out->failed_ms < set->options.refetch_ms;
        out->refetch_in_ms = waits ? set->options.refetch_ms - out->failed_ms : 0;
    }
}

/* The set does not watch a host's only disk, because the service does (disk.c). */
static void describe_only(struct chunks *c, struct disk_info *out)
{
    struct chunks_stats stats;
    chunks_stats(c, &stats);
    out->total_bytes = stats.total_bytes;
    out->free_bytes = stats.available_bytes;
    out->chunks = stats.chunk_count;
    if (stats.disk == CHUNK_DISK_FINE) {
        return;
    }
    const char *cause = "it accepts no writes";
    out->state = DISK_READ_ONLY;
    if (atomic_load(&c->disk_fails)) {
        cause = err_text(TSR_EIO);
        out->state = DISK_FAILING;
    } else if (stats.disk == CHUNK_DISK_GONE) {
        cause = "it is not mounted, or another disk is in its place";
        out->state = DISK_MISSING;
    } else if (atomic_load(&c->disk_hangs)) {
        cause = "a write has not returned within disk_timeout_ms";
        out->state = DISK_HUNG;
    }
    out->takes_chunks = false;
    out->failed_ms = loop_now_ms(c->loop) - stats.disk_bad_ms;
    (void)str_copy(out->cause, sizeof(out->cause), cause);
}

size_t chunks_disks(struct chunks *c, struct disk_info out[DISKS_MAX])
{
    struct disks *set = c->disks;
    if (set == NULL) {
        return 0;
    }
    pthread_mutex_lock(&set->lock);
    size_t count = set->members.count;
    for (size_t i = 0; i < count; i++) {
        describe(set, set->members.at[i], &out[i]);
    }
    if (!set->several) {
        describe_only(c, &out[0]);
    }
    pthread_mutex_unlock(&set->lock);
    return count;
}

bool chunks_await_disk(struct chunks *c)
{
    struct disk_group all = {0};
    if (chunks_several(c)) {
        disks_members(c->disks, &all);
    }
    for (size_t i = 0; i < all.count; i++) {
        if (all.at[i]->listed && all.at[i]->health != DISK_OK && !all.at[i]->refetching) {
            return true;
        }
    }
    return false;
}

bool chunks_partly_hidden(struct chunks *c)
{
    struct disk_group all = {0};
    if (c->disks != NULL) {
        disks_members(c->disks, &all);
    }
    for (size_t i = 0; i < all.count; i++) {
        const struct disk *disk = all.at[i];
        if (disk->listed && (disk->health != DISK_OK || disk->obstacle == OBSTACLE_PERMISSION)) {
            return true;
        }
    }
    return c->disk == CHUNK_DISK_GONE;
}

bool chunks_withhold_files(struct chunks *c)
{
    struct disk_group all = {0};
    if (c->disks != NULL) {
        disks_members(c->disks, &all);
    }
    for (size_t i = 0; i < all.count; i++) {
        if (all.at[i]->health == DISK_OK && trash_store_withholds_any(all.at[i]->store)) {
            return true;
        }
    }
    return false;
}

bool chunks_volumes_wanted(struct chunks *c)
{
    return c->disks != NULL && c->disks->volumes_wanted;
}

uint64_t chunks_disk_changes(struct chunks *c)
{
    return c->surveyed;
}

const char *chunks_scratch_dir(struct chunks *c)
{
    return chunks_several(c) ? c->disks->scratch : NULL;
}
