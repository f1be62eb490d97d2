/* Drops a replica that no image wants here. The first verdict comes from this host's store, which
 * may be behind, and an upload may store the same data again at any moment. So a drop takes these
 * steps, and asks for the verdict again after each wait:
 *
 *   marking      the chunk store marks the manifest, unless an upload or a repair reserves it
 *   reading      a linearizable read brings the store up to date
 *   confirming   each host that keeps the data says that it has the manifest (confirm.c)
 *   telling      if the record names this replica, this host reports it as missing
 *   deleting     the manifest goes into the trash, unless it was sealed or reserved since the mark
 *
 * replicator.c explains why this never deletes data that is needed.
 *
 * Invariant: one drop runs at a time. It deletes only after all keepers have confirmed, only data
 * that has ended or is surplus, and never data that is being repaired or that a forgotten image may
 * need. */
#include "repair/private.h"

#include "tessera/base/assert.h"
#include "tessera/base/hosts.h"
#include "tessera/base/id.h"
#include "tessera/base/log.h"
#include "tessera/chunk/pieces.h"

/* A keeper answers after a slice of a second, which may follow a pause (yield.c). */
enum { STALLED_MS = 3000 };

void replicator_note_dropping(struct replicator *r)
{
    atomic_store(&r->published.dropping_until_ms, replicator_now(r) + STALLED_MS);
}

/* Whether this host is being drained. A pin normally keeps a surplus replica both on the disk and
 * in the record. But a drain waits until no record names the host, so then the log is told that the
 * replica is missing, and only the data stays. */
static bool is_leaving(struct replicator *r, struct meta_view *view)
{
    json_t *host = NULL;
    r->dirty = meta_host_get(view, r->ctx->self, &host) != 0 || r->dirty;
    bool leaving = json_bool(host, "drain", false);
    json_decref(host);
    r->doubted = r->doubted || !leaving; /* a drain may begin */
    return leaving;
}

/* No placement names a host that was removed from the cluster, so all its replicas look surplus. It
 * must keep them, in case the removal was a mistake. If its record cannot be read, it counts as
 * removed. */
static bool was_removed(struct replicator *r, struct meta_view *view)
{
    json_auto_t *host = NULL;
    int rv = meta_host_get(view, r->ctx->self, &host);
    r->dirty = r->dirty || rv != 0;
    return rv != 0 || hosts_left(host);
}

/* Some images have the data. Decides whether they can do without the replica here. The records may
 * say so, and the replica still stays if an upload in pieces or a pin needs it, if a host of the
 * placements is not up, or if the keepers have not read their own replicas yet. */
static enum verdict surplus_verdict(struct replicator *r, struct meta_view *view,
                                    const struct chunk_id *id)
{
    struct image_data pinned;
    enum verdict verdict;
    bool in_piece = false;
    int rv = chunk_manifest_in_piece(r->ctx->chunks, id, &in_piece);
    if (in_piece) {
        return VERDICT_KEEP; /* the end of its upload will be checked */
    }
    if (rv != 0 || wanted_verdict_all(view, id, r->ctx->self, &verdict) != 0) {
        r->dirty = true; /* only a pass will ask again */
        return VERDICT_KEEP;
    }
    if (verdict == VERDICT_DROP && r->forgotten) {
        verdict = VERDICT_KEEP; /* only this host may know that another image had the same data */
    }
    if (verdict != VERDICT_KEEP && replicator_pinned(r, view, id, &pinned) != PIN_VOID &&
        (verdict == VERDICT_DROP || !is_leaving(r, view))) {
        verdict = VERDICT_KEEP;
    }
    bool doubt = false;
    if (verdict != VERDICT_KEEP && wanted_in_doubt(view, id, &doubt) != 0) {
        r->dirty = true;
    }
    if (doubt || (verdict != VERDICT_KEEP && was_removed(r, view))) {
        r->doubted = true;
        verdict = VERDICT_KEEP;
    }
    if (verdict == VERDICT_KEEP) {
        replicator_keeper_forget(r, id);
        return verdict;
    }
    if (replicator_keeper_reads(r, view, id)) {
        r->doubted = true; /* it is needed again if one of those hosts goes down */
        return VERDICT_KEEP;
    }
    return verdict;
}

enum verdict replicator_verdict(struct replicator *r, struct meta_view *view,
                                const struct chunk_id *id)
{
    r->manifest_state = claims_judge(r, view, id);
    if (map_get(&r->jobs, id->bytes, 32) != NULL) {
        return VERDICT_KEEP; /* its end will be checked */
    }
    if (r->manifest_state == MANIFEST_IN_USE) {
        return surplus_verdict(r, view, id);
    }
    replicator_keeper_forget(r, id);
    if (manifest_state_is_orphan(r->manifest_state) && !claims_is_known_orphan(r, id)) {
        return VERDICT_ORPHAN;
    }
    return manifest_state_is_reason_to_delete(r->manifest_state) ? VERDICT_DROP : VERDICT_KEEP;
}

/* Ends the drop, whatever its outcome. @again: it has failed, so the manifest is checked again
 * later. */
static void drop_over(struct replicator *r, bool again)
{
    tsr_assert(r->dropping && r->busy > 0);
    r->busy--;
    r->dropping = false;
    if (r->closing) {
        replicator_maybe_free(r);
        return;
    }
    if (again) {
        replicator_check_later(r, &r->id);
    }
    replicator_step_soon(r);
}

static void dropped_cb(struct chunk_manifest_drop *req, int status)
{
    struct replicator *r = req->arg;
    if (status == 0) {
        char hex[65];
        hex_encode(req->id.bytes, 32, hex);
        log_info("replica", "replica dropped manifest=%s reason=%s", hex, r->drop_reason);
        replicator_keeper_forget(r, &req->id);
        if (r->manifest_state == MANIFEST_IN_USE) {
            replicator_note_dropping(r);
        }
        r->checks_dropped = true;
    }
    drop_over(r, status != 0 && status != TSR_ENOENT);
}

/* The verdict on the replica that is being dropped, from the store as it is now. */
static enum verdict current_verdict(struct replicator *r)
{
    struct meta_view *view;
    if (r->closing) {
        return VERDICT_KEEP;
    }
    if (meta_view_open(r->meta, &view) != 0) {
        r->dirty = true;
        return VERDICT_KEEP;
    }
    enum verdict verdict = replicator_verdict(r, view, &r->id);
    meta_view_close(view);
    return verdict;
}

/* The last step. The caller has just got VERDICT_DROP from current_verdict. */
static void drop_marked(struct replicator *r)
{
    static const struct {
        enum chunk_drop_reason reason;
        const char *word;
    } reasons[] = {
        [MANIFEST_IN_USE] = {DROP_SURPLUS, "surplus"},
        [MANIFEST_DELETED] = {DROP_DELETED, "deleted"},
        /* It gets its time in the trash, even if its pieces have marked the chunks as deleted. */
        [MANIFEST_REMOVED] = {DROP_SURPLUS, "orphan-removed"},
        [MANIFEST_ENDED] = {DROP_ENDED, "ended"},
        [MANIFEST_ASSEMBLED] = {DROP_DELETED, "assembled"},
    };
    bool surplus = r->manifest_state == MANIFEST_IN_USE;
    tsr_assert(r->dropping && !r->closing);
    tsr_assert(surplus ? !r->forgotten : manifest_state_is_reason_to_delete(r->manifest_state));
    tsr_assert(!r->confirm.asking && r->confirm.at == r->confirm.count);
    tsr_assert(map_get(&r->jobs, r->id.bytes, sizeof(r->id.bytes)) == NULL);
    r->drop_reason = reasons[r->manifest_state].word;
    tsr_assert(r->drop_reason != NULL);
    r->drop_req = (struct chunk_manifest_drop){.loop = r->ctx->loop,
                                               .cb = dropped_cb,
                                               .arg = r,
                                               .id = r->id,
                                               .reason = reasons[r->manifest_state].reason,
                                               .if_marked = true};
    chunk_manifest_drop(r->ctx->chunks, &r->drop_req);
}

static void reported_cb(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct replicator *r = req->arg;
    (void)result;
    (void)err;
    /* The answer came after this host had applied it, so check what is true now. */
    if (status != 0 || current_verdict(r) != VERDICT_DROP) {
        drop_over(r, status != 0);
        return;
    }
    drop_marked(r);
}

static void tell_missing(struct replicator *r)
{
    json_t *command = wanted_report(&r->id, r->ctx->self, false);
    if (command == NULL) {
        drop_over(r, true);
        return;
    }
    r->submit =
        (struct meta_submit){.loop = r->ctx->loop, .command = command, .cb = reported_cb, .arg = r};
    meta_submit(r->meta, &r->submit);
}

static void confirmed_cb(struct replicator *r, bool confirmed)
{
    enum verdict verdict = confirmed ? current_verdict(r) : VERDICT_KEEP;
    if (verdict == VERDICT_DROP) {
        drop_marked(r);
    } else if (verdict == VERDICT_TELL_THEN_DROP) {
        tell_missing(r);
    } else {
        drop_over(r, !confirmed || verdict == VERDICT_ORPHAN);
    }
}

/* The store is up to date now, so the verdict can be trusted. Data that still looks like an orphan
 * really is one, and is noted as such. */
static void barrier_cb(struct meta_barrier *req, int status)
{
    struct replicator *r = req->arg;
    replicator_keeper_expire(r, &r->id);
    enum verdict verdict = status == 0 ? current_verdict(r) : VERDICT_KEEP;
    if (verdict == VERDICT_ORPHAN) {
        claims_note_orphan(r, &r->id);
    }
    if (verdict == VERDICT_ORPHAN || verdict == VERDICT_KEEP) {
        drop_over(r, status != 0);
    } else {
        replicator_confirm(r, confirmed_cb);
    }
}

static void marked_cb(struct chunk_manifest_mark *req, int status)
{
    struct replicator *r = req->arg;
    if (status != 0 || r->closing) {
        drop_over(r, status != 0 && status != TSR_ENOENT);
        return;
    }
#ifdef TSR_BREAK_DROP_BARRIER
    r->barrier.arg = r;
    barrier_cb(&r->barrier, 0);
    return;
#endif
    r->barrier =
        (struct meta_barrier){.loop = r->ctx->loop, .timeout_ms = 5000, .cb = barrier_cb, .arg = r};
    meta_barrier(r->meta, &r->barrier);
}

/* The replica looks unwanted, or like an orphan. The remaining steps are asynchronous. */
void replicator_drop(struct replicator *r, const struct chunk_id *id)
{
    tsr_assert(!r->dropping);
    r->busy++;
    r->dropping = true;
    r->id = *id;
    r->mark_req =
        (struct chunk_manifest_mark){.loop = r->ctx->loop, .cb = marked_cb, .arg = r, .id = *id};
    chunk_manifest_mark(r->ctx->chunks, &r->mark_req);
}

static void collected_cb(struct chunk_collect *req, int status)
{
    struct replicator *r = req->arg;
    (void)status;
    r->busy--;
    r->dropping = false;
    if (r->closing) {
        replicator_maybe_free(r);
    } else {
        replicator_step_soon(r);
    }
}

void replicator_collect(struct replicator *r)
{
    r->checks_dropped = false;
    tsr_assert(!r->dropping);
    r->busy++;
    r->dropping = true;
    r->collect_req = (struct chunk_collect){.loop = r->ctx->loop, .cb = collected_cb, .arg = r};
    chunk_collect(r->ctx->chunks, &r->collect_req);
}
