/* Checks single manifests: those that changed, that were sealed, or that failed before. */
#include "repair/private.h"

#include <stdlib.h>
#include <string.h>

#include "repair/pin_rules.h"

/* No placement names this host, but a pin may want the data here. If so, this queues its repair
 * when it is missing or may be damaged, and returns true. */
static bool check_pinned(struct replicator *r, struct meta_view *view, const struct chunk_id *id,
                         bool failed)
{
    struct image_data image;
    struct chunks_stats stats;
    if (replicator_pinned(r, view, id, &image) != PIN_STANDS) {
        return false;
    }
    bool here = chunk_manifest_here(r->ctx->chunks, id);
    chunks_stats(r->ctx->chunks, &stats);
    if ((!here || failed || stats.lost_count > 0) &&
        (here || pin_has_room(r->ctx, pin_room(r->ctx, &image)))) {
        replicator_add_pinned_job(r, id, &image, meta_view_index(view));
    }
    return true;
}

/* After a restore or with an adopted disk, this host may have a replica of which the records know
 * nothing, perhaps the only one. While the image is short of replicas, a repair verifies it and
 * reports it, so that downloads and the guards count it. */
static bool check_unrecorded(struct replicator *r, struct meta_view *view,
                             const struct chunk_id *id)
{
    struct image_data image;
    bool found = false;
    if (wanted_unrecorded(view, id, r->ctx->self, &image, &found) != 0) {
        r->dirty = true;
    }
    if (found) {
        replicator_add_job(r, id, &image, meta_view_index(view), false);
    }
    return found;
}

struct image_scan {
    struct replicator *r;
    const struct chunk_id *id;
    uint64_t index;
    bool here, failed, wanted;
    bool suspect; /* a chunk on this host is lost, and it may be one of this replica */
    unsigned count;
};

/* Queues a repair if the image is placed here, unless the replica is recorded, on the disk and
 * above suspicion. The record alone is not enough: a host with new disks still finds its old
 * replicas in the log. One job serves all images with the same data, so the scan ends with it. */
static bool check_image(void *arg, const struct image_data *image)
{
    struct image_scan *scan = arg;
    uint64_t self = scan->r->ctx->self;
    scan->count++;
    if (!image_data_is_placed(image, self)) {
        return true;
    }
    scan->wanted = true;
    bool recorded = image_data_is_present(image, self);
    if (recorded && !scan->failed && !scan->suspect && scan->here) {
        return true;
    }
    replicator_add_job(scan->r, scan->id, image, scan->index, recorded);
    return false;
}

/* Hundreds of images may share one manifest, and each change of one of them would have all of them
 * read again. Such a manifest is checked at most every few seconds. */
static bool too_early(const struct replicator *r, const struct chunk_id *id)
{
    for (unsigned i = 0; i < CROWDS; i++) {
        const struct crowd *crowd = &r->crowds[i];
        if (replicator_now(r) < crowd->next_ms && memcmp(&crowd->id, id, sizeof(*id)) == 0) {
            return true;
        }
    }
    return false;
}

/* Queues a repair of the replica if anything wants it here: a placement, a pin, or an image that
 * lacks replicas elsewhere. Otherwise it cancels a repair that is no longer of use. */
static int check_images(struct replicator *r, struct meta_view *view, const struct chunk_id *id)
{
    struct chunks_stats stats;
    chunks_stats(r->ctx->chunks, &stats);
    bool suspect = stats.lost_count > 0 && map_get(&r->found_whole, id->bytes, 32) == NULL;
    struct image_scan scan = {.r = r,
                              .id = id,
                              .index = meta_view_index(view),
                              .suspect = suspect,
                              .here = chunk_manifest_here(r->ctx->chunks, id),
                              .failed = map_get(&r->backoffs, id->bytes, 32) != NULL};
    int rv = image_data_scan(view, id, check_image, &scan);
    if (rv == 0 && !scan.wanted && !check_pinned(r, view, id, scan.failed) &&
        !(scan.here && check_unrecorded(r, view, id))) {
        replicator_forget_job(r, id);
        if (scan.failed) {
            replicator_forget_failure(r, id);
        }
    }
    if (rv == 0 && scan.count == 0 && chunks_trash_has_manifest(r->ctx->chunks, id)) {
        r->trashed.wanted = true;
    }
    if (scan.count >= CROWD_MIN) {
        r->crowds[r->crowd_at++ % CROWDS] =
            (struct crowd){.id = *id, .next_ms = replicator_now(r) + AGAIN_AFTER_MS};
    }
    return rv;
}

/* Fetches the replica if it is wanted, or begins to drop it if it is not. Returns 0, or an error of
 * the store. */
static int check_one(struct replicator *r, struct meta_view *view, const struct chunk_id *id)
{
    if (too_early(r, id)) {
        replicator_check_later(r, id);
        return 0;
    }
    int rv = check_images(r, view, id);
    if (rv != 0) {
        return rv;
    }
    if (r->pin_count > 0 && chunk_manifest_here(r->ctx->chunks, id)) {
        replicator_pin_here(r, id);
    }
    if (replicator_verdict(r, view, id) != VERDICT_KEEP) {
        replicator_drop(r, id);
    }
    return 0;
}

void replicator_check_slice(struct replicator *r)
{
    struct meta_view *view = NULL;
    struct chunk_id id;
    int rv = meta_view_open(r->meta, &view);
    for (unsigned n = 0; rv == 0 && n < CHECK_SLICE && !r->dropping; n++) {
        if (!check_set_next(&r->checks, replicator_now(r), &id)) {
            break;
        }
        rv = check_one(r, view, &id);
    }
    meta_view_close(view);
    replicator_end_useless(r);
    replicator_start_jobs(r);
    replicator_keepers_resume(r);
    if (rv == 0) {
        replicator_step_soon(r);
    } else { /* a tick or a change continues; a pass checks what was taken */
        r->dirty = true;
    }
}

void replicator_check(struct replicator *r, const struct chunk_id *ids, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (check_set_add(&r->checks, &ids[i]) != 0) {
            r->dirty = true;
        }
    }
}

void replicator_check_later(struct replicator *r, const struct chunk_id *id)
{
    if (check_set_add_later(&r->checks, id, replicator_now(r) + AGAIN_AFTER_MS) != 0) {
        r->dirty = true;
    }
}

/* Checks those whose time has come. With @all, sources may be back, so it checks everything that
 * failed except for lack of room. */
void replicator_check_failed(struct replicator *r, bool all)
{
    size_t at = 0, size;
    const void *key;
    void *value;
    uint64_t now = replicator_now(r);
    if (!all && (r->retry_ms == 0 || now < r->retry_ms)) {
        return;
    }
    r->retry_ms = 0;
    while (map_next(&r->backoffs, &at, &key, &size, &value)) {
        struct backoff *b = value;
        struct chunk_id id;
        memcpy(id.bytes, key, sizeof id.bytes);
        if (all && b->needs.low.n == 0) {
            *b = (struct backoff){.kept = b->kept, .lost = b->lost};
        }
        if (!replicator_waits(r, b)) {
            replicator_check(r, &id, 1);
        } else if (r->retry_ms == 0 || b->due_ms < r->retry_ms) {
            r->retry_ms = b->due_ms;
        }
    }
}

void replicator_check_sealed(struct replicator *r)
{
    struct chunk_id *ids;
    size_t count;
    if (chunks_sealed_take(r->ctx->chunks, &ids, &count) != 0) {
        r->dirty = true;
    }
    for (size_t i = 0; i < count; i++) {
        struct backoff *b = map_get(&r->backoffs, ids[i].bytes, 32);
        if (b != NULL) { /* an upload has stored it, so check it now */
            b->due_ms = b->room_ms = 0;
            replicator_check(r, &ids[i], 1);
        } else {
            replicator_check_later(r, &ids[i]);
        }
    }
    free(ids);
}
