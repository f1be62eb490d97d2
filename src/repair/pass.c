/* A pass checks everything: at the start, after a snapshot, every ten minutes, and after a chunk
 * was found to be lost. First it walks all images, in slices with one view each.
 * Then it looks at each manifest on disk for replicas to drop. After a pass, the
 * next one waits at least nineteen times as long as the pass worked, so that a large library takes
 * at most a twentieth of a loop's time. The single checks continue between the slices. */
#include "repair/private.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/backoff.h"
#include "tessera/base/log.h"
#include "tessera/chunk/verify.h"

static void pass_end(struct replicator *r)
{
    uint64_t now = replicator_now(r);
    r->passed_once = r->passed_once || r->pass == PASS_DROP;
    r->pass = PASS_NONE;
    free(r->local);
    r->local = NULL;
    map_free(&r->local_set);
    r->earliest_ms = now + PASS_GAP_MS; /* pass_slice adds a rest for the work */
}

/* Some part of the pass failed. The rest waits for the next pass. */
static void pass_break(struct replicator *r, int status)
{
    log_warn("replica", "check of replicas ended early error=%s", err_name(status));
    pass_end(r);
    r->earliest_ms += TICK_MS;
    r->dirty = true;
}

/* --- the walk ------------------------------------------------------------------------------- */

/* An image that has data, as the pass finds it. */
struct found {
    struct image_data image;
    struct chunk_id manifest;
    bool here;     /* the manifest was on the disk when the pass began */
    bool recorded; /* the record says that this host has a replica */
};

/* Compares one record with the disk, and has a recorded replica audited if it may be missing.
 * Returns false if the image has no data. */
static bool audit_record(struct replicator *r, const struct meta_text *record, struct found *out)
{
    if (image_data_decode(record, &out->image) != 0) {
        r->dirty = true; /* impossible, because the store checks its records */
        return false;
    }
    if (!image_data_manifest(&out->image, &out->manifest)) {
        return false;
    }
    out->here = map_get(&r->local_set, out->manifest.bytes, 32) != NULL;
    out->recorded = image_data_is_present(&out->image, r->ctx->self);
    if (out->here && out->recorded) { /* this value tells drop_slice that a record knows it */
        (void)map_put(&r->local_set, out->manifest.bytes, 32, r->local);
    }
    if (out->recorded && (!out->here || replicator_may_be_incomplete(r))) {
        replicator_audit(r, &out->manifest, true);
    }
    return true;
}

/* Queues a repair if the image is placed here and its replica may be lacking. */
static bool consider(void *arg, const struct meta_text *record)
{
    struct replicator *r = arg;
    struct found found;
    if (!audit_record(r, record, &found) || !image_data_is_placed(&found.image, r->ctx->self)) {
        return true;
    }
    struct chunks_stats stats;
    chunks_stats(r->ctx->chunks, &stats);
    if (!found.recorded || !found.here || stats.lost_count > 0) {
        replicator_add_job(r, &found.manifest, &found.image, r->walk.index, found.recorded);
    }
    return true;
}

static void walk_slice(struct replicator *r)
{
    int rv = meta_walk_step(&r->walk, r->meta, WALK_SLICE, consider, r);
    if (rv != 0) {
        pass_break(r, rv);
        return;
    }
    if (r->walk.ended) {
        r->pass = PASS_DROP;
    }
    replicator_audit_next(r);
    replicator_start_jobs(r);
    replicator_step_soon(r);
}

/* --- the drops of a pass --------------------------------------------------------------------- */

/* The second half of a pass: continues until one manifest looks unwanted. */
static void drop_slice(struct replicator *r)
{
    struct meta_view *view;
    int rv = meta_view_open(r->meta, &view);
    if (rv != 0) {
        pass_break(r, rv);
        return;
    }
    const struct chunk_id *found = NULL;
    for (unsigned n = 0; n < DROP_SLICE && r->drop_at < r->local_count && found == NULL; n++) {
        const struct chunk_id *id = &r->local[r->drop_at++];
        if (map_get(&r->local_set, id->bytes, 32) != r->local) {
            replicator_check(r, id, 1); /* the records do not know this replica */
        }
        found = replicator_verdict(r, view, id) != VERDICT_KEEP ? id : NULL;
    }
    meta_view_close(view);
    if (found != NULL) {
        replicator_drop(r, found);
    } else if (r->drop_at < r->local_count) {
        replicator_step_soon(r);
    } else {
        pass_end(r);
        replicator_step_soon(r);
    }
}

/* --- steps ---------------------------------------------------------------------------------- */

/* Runs one slice and measures it. When the pass ends, the next one is put off in proportion to the
 * time that the slices took. Waiting for a disk or a majority is not counted. */
static void pass_slice(struct replicator *r)
{
    uint64_t began = loop_now_ns(r->ctx->loop);
    if (r->pass == PASS_WALK) {
        walk_slice(r);
    } else {
        drop_slice(r);
    }
    r->pass_work_ns += loop_now_ns(r->ctx->loop) - began;
    if (r->pass == PASS_NONE) {
        r->earliest_ms += (PASS_SHARE - 1) * (r->pass_work_ns / 1000000);
    }
}

void replicator_pass_step(struct replicator *r)
{
    if (r->pass == PASS_WALK || r->pass == PASS_DROP) {
        pass_slice(r);
    }
}

/* --- starts --------------------------------------------------------------------------------- */

static void listed_cb(struct chunk_list *req, int status)
{
    struct replicator *r = req->arg;
    r->busy--;
    r->local = req->ids;
    r->local_count = req->count;
    if (r->closing) {
        replicator_maybe_free(r);
        return;
    }
    for (size_t i = 0; i < r->local_count && status == 0; i++) {
        status = map_put(&r->local_set, r->local[i].bytes, 32, r);
    }
    if (status != 0) {
        pass_break(r, status);
        return;
    }
    claims_forget_absent_orphans(r);
    r->pass = PASS_WALK;
    replicator_step_soon(r);
}

static void start_pass(struct replicator *r)
{
    uint64_t now = replicator_now(r);
    r->dirty = r->doubted = false;
    r->trashed.wanted = true;
    map_free(&r->found_whole);
    r->pass = PASS_LIST;
    r->pass_work_ns = 0;
    r->next_full_ms = now + FULL_EVERY_MS;
    meta_walk_begin(&r->walk);
    r->drop_at = 0;
    r->busy++;
    r->list_req = (struct chunk_list){.loop = r->ctx->loop, .cb = listed_cb, .arg = r};
    chunk_manifest_list(r->ctx->chunks, &r->list_req);
}

/* Each look for lost chunks costs a small job for every image here. So the waits double while more
 * and more chunks get lost, and are short again after a quiet while. */
static void lost_wait(struct replicator *r, uint64_t now)
{
    if (now >= r->next_lost_ms + LOST_EVERY_MS) {
        r->lost_wait_ms = 0;
    }
    r->next_lost_ms = now + backoff_next(&r->lost_wait_ms, LOST_FIRST_MS, LOST_EVERY_MS);
}

void replicator_pass_if_due(struct replicator *r)
{
    uint64_t now = replicator_now(r);
    struct chunks_stats stats;
    chunks_stats(r->ctx->chunks, &stats);
    if (r->closing || r->pass != PASS_NONE || now < r->earliest_ms) {
        return;
    }
    if (stats.disk != CHUNK_DISK_FINE) {
        return; /* all replicas would look missing */
    }
    uint64_t losses = chunks_losses(r->ctx->chunks);
    bool lost = losses > r->losses_seen;
    if (r->dirty || now >= r->next_full_ms || (lost && now >= r->next_lost_ms)) {
        if (lost) {
            lost_wait(r, now);
        }
        r->losses_seen = losses;
        start_pass(r);
    }
}
