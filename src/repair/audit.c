/* Compares the records with the disk, and reports each recorded replica that this host lacks.
 *
 * Others count on such a record whether or not the placement wants the replica here, so the report
 * waits neither for a repair nor for a reason to make one. Suspects come from the passes, and from
 * changes of images whose data the index does not know. They are looked up one at a time.
 *
 * A report can be overtaken by a seal of the same data. The record then says too little, which is
 * safe, and the replicator reports the replica again if it is wanted. */
#include "repair/private.h"

#include "tessera/base/id.h"
#include "tessera/base/log.h"

static void audit_later(struct replicator *r, const struct chunk_id *id)
{
    if (check_set_add_later(&r->audit.suspects, id, replicator_now(r) + TICK_MS) != 0) {
        r->dirty = true;
    }
}

/* After a failure the next tick continues. */
static void audit_end(struct replicator *r, int status)
{
    r->audit.busy = false;
    r->busy--;
    if (r->closing) {
        replicator_maybe_free(r);
    } else if (status != 0) {
        audit_later(r, &r->audit.id);
    } else {
        replicator_audit_next(r);
    }
}

static void reported_cb(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct replicator *r = req->arg;
    (void)result;
    (void)err;
    if (status == 0) {
        char hex[65];
        hex_encode(r->audit.id.bytes, sizeof(r->audit.id.bytes), hex);
        log_warn("replica", "recorded replica is not here, and was reported missing manifest=%s",
                 hex);
    }
    audit_end(r, status);
}

/* The chunk store has answered. If the recorded replica is not here, this host reports that. */
static void has_cb(struct chunk_manifest_has *req, int status)
{
    struct replicator *r = req->arg;
    if (status != TSR_ENOENT || r->closing) {
        audit_end(r, status);
        return;
    }
    json_t *command = wanted_report(&r->audit.id, r->ctx->self, false);
    if (command == NULL) {
        audit_end(r, TSR_ENOMEM);
        return;
    }
    r->audit.submit =
        (struct meta_submit){.loop = r->ctx->loop, .command = command, .cb = reported_cb, .arg = r};
    meta_submit(r->meta, &r->audit.submit);
}

struct record_scan {
    uint64_t self;
    bool recorded;
};

static bool find_record(void *arg, const struct image_data *image)
{
    struct record_scan *scan = arg;
    scan->recorded = image_data_is_present(image, scan->self);
#ifdef TSR_BREAK_PHANTOM
    scan->recorded = scan->recorded && image_data_is_placed(image, scan->self);
#endif
    return !scan->recorded;
}

static int is_recorded(struct replicator *r, const struct chunk_id *id, bool *out)
{
    struct record_scan scan = {.self = r->ctx->self};
    struct meta_view *view;
    int rv = meta_view_open(r->meta, &view);
    if (rv == 0) {
        rv = image_data_scan(view, id, find_record, &scan);
        meta_view_close(view);
    }
    *out = scan.recorded;
    return rv;
}

void replicator_audit_next(struct replicator *r)
{
    struct audit *a = &r->audit;
    bool recorded = false;
    for (unsigned n = 0; n < WALK_SLICE && !a->busy && !r->disk_bad; n++) {
        if (!check_set_next(&a->suspects, replicator_now(r), &a->id)) {
            return;
        }
        if (is_recorded(r, &a->id, &recorded) != 0) {
            audit_later(r, &a->id);
            return;
        }
        if (recorded) {
            a->busy = true;
            r->busy++;
            a->req = (struct chunk_manifest_has){
                .loop = r->ctx->loop, .cb = has_cb, .arg = r, .id = a->id};
            chunk_manifest_has(r->ctx->chunks, &a->req);
        }
    }
}

bool replicator_may_be_incomplete(struct replicator *r)
{
    struct chunks_stats stats;
    chunks_stats(r->ctx->chunks, &stats);
    return stats.lost_count > 0 && r->disks_seen != 0;
}

/* The pass has seen the record itself, so its suspects are looked up at once. Otherwise only an
 * image has changed, and the lookup waits for a moment, so that many changes of images with the
 * same data cost one. */
void replicator_audit(struct replicator *r, const struct chunk_id *id, bool seen)
{
    if (seen) {
        r->dirty = check_set_add(&r->audit.suspects, id) != 0 || r->dirty;
    } else if (!chunk_manifest_here(r->ctx->chunks, id) || replicator_may_be_incomplete(r)) {
        audit_later(r, id);
    }
}
