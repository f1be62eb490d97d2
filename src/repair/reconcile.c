/* Checks single manifests: those that changed, that were sealed, or that failed before. */
#include "repair/private.h"

#include <stdlib.h>
#include <string.h>

#include "repair/pin_rules.h"
#include "tessera/base/id.h"

/* The placement does not name this host. Is the image pinned? */
static bool check_pinned(struct replicator *r, struct meta_view *view, const struct chunk_id *id,
                         bool failed)
{
    json_t *image;
    struct chunks_stats stats;
    if (!replicator_pinned(r, view, id, &image) || image == NULL) {
        return false;
    }
    bool here = chunk_manifest_here(r->ctx->chunks, id);
    chunks_stats(r->ctx->chunks, &stats);
    if ((!here || failed || stats.lost_count > 0) &&
        (here || pin_has_room(r->ctx, json_int(image, "size", 0)))) {
        replicator_add_pinned_job(r, id, image, meta_view_index(view));
    }
    json_decref(image);
    return true;
}

/* After a restore or with an adopted disk, this host may have a replica of which the records know
 * nothing, perhaps the only one. While the image is short of replicas, a repair verifies it and
 * reports it, so that downloads and the guards count it. */
static bool check_unrecorded(struct replicator *r, struct meta_view *view,
                             const struct chunk_id *id)
{
    json_t *image = NULL;
    r->dirty = wanted_unrecorded(view, id, r->ctx->self, &image) != 0 || r->dirty;
    if (image == NULL) {
        return false;
    }
    replicator_add_job(r, id, image, meta_view_index(view), false);
    json_decref(image);
    return true;
}

struct image_scan {
    struct replicator *r;
    const struct chunk_id *id;
    uint64_t index;
    bool here, failed, wanted;
    bool suspect; /* a chunk on this host is lost, and it may be one of this replica */
    unsigned count;
};

/* A replica that is recorded may still be missing, because a host with new disks learns about all
 * images from the log. It may also lack a chunk that a pass did not repair, because the
 * records did not place the replica here yet. One job serves all images with the same data. */
static bool check_image(void *arg, const struct meta_text *record)
{
    static const char *const members[] = {"id",     "placement", "replicas", "replicas_wanted",
                                          "status", NULL};
    struct image_scan *scan = arg;
    struct want want;
    scan->count++;
    if (!wanted_of_text(record, scan->r->ctx->self, &want) || !want.placed) {
        return true;
    }
    scan->wanted = true;
    if (want.recorded && !scan->failed && !scan->suspect && scan->here) {
        return true;
    }
    json_t *image = json_parse_members(record->text, record->size, members);
    if (image != NULL) {
        replicator_add_job(scan->r, scan->id, image, scan->index, want.recorded);
    } else {
        scan->r->dirty = true;
    }
    json_decref(image);
    return false;
}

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

static int check_images(struct replicator *r, struct meta_view *view, const struct chunk_id *id)
{
    char hex[65];
    struct chunks_stats stats;
    chunks_stats(r->ctx->chunks, &stats);
    bool suspect = stats.lost_count > 0 && map_get(&r->found_whole, id->bytes, 32) == NULL;
    struct image_scan scan = {.r = r,
                              .id = id,
                              .index = meta_view_index(view),
                              .suspect = suspect,
                              .here = chunk_manifest_here(r->ctx->chunks, id),
                              .failed = map_get(&r->backoffs, id->bytes, 32) != NULL};
    hex_encode(id->bytes, 32, hex);
    int rv = meta_manifest_scan(view, hex, check_image, &scan);
    if (rv == 0 && !scan.wanted && !check_pinned(r, view, id, scan.failed) &&
        !(scan.here && check_unrecorded(r, view, id))) {
        replicator_forget_job(r, id);
        if (scan.failed) {
            replicator_forget_failure(r, id);
        }
    }
    if (scan.count >= CROWD_MIN) {
        r->crowds[r->crowd_at++ % CROWDS] =
            (struct crowd){.id = *id, .next_ms = replicator_now(r) + AGAIN_AFTER_MS};
    }
    return rv;
}

/* 0, or an error of the store. */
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
    for (unsigned n = 0; rv == 0 && n < CHECK_SLICE && !r->dropping && r->queued < QUEUE_MAX; n++) {
        if (!check_set_next(&r->checks, replicator_now(r), &id)) {
            break;
        }
        rv = check_one(r, view, &id);
    }
    meta_view_close(view);
    replicator_end_useless(r);
    replicator_start_jobs(r);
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
        if (all && b->lacking == 0) {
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
