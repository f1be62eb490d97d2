/* One repair. Its steps: check whether the replica is here; get the manifest; verify the chunks
 * that are here; fetch the others, a few at a time (lanes.c); seal; report the replica present; end
 * the session.
 *
 * The session reserves the chunks that are here or get stored, and after the seal the manifest,
 * until the report is in the log. So neither collection nor the replicator's own drop can delete
 * them meanwhile. If a replica is recorded and here, only lost chunks are repaired.
 *
 * A chunk that no host has does not stop the others from being fetched. What is left of such an
 * image is sealed, so that it outlasts a restart and a drain of its source, but the repair fails
 * and the replica is not reported.
 *
 * Any other step that fails ends the repair with its code. The replicator tries again later under
 * the same session, which keeps what was fetched so far. budget.h decides whether there is room
 * for the missing chunks. After a cancel the present step ends, and no new one begins. */
#include "repair/repair.h"

#include <stdlib.h>
#include <string.h>

#include "repair/repair_state.h"
#include "repair/wanted.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/chunk/disks.h"
#include "tessera/chunk/packing.h"
#include "tessera/chunk/quarantine.h"

enum { SEAL_ROUNDS = 3, BUDGET_AGAIN_MS = 200 };

static void ask_slice(struct repair *r);

/* --- the end -------------------------------------------------------------------------------- */

static void finish(struct repair *r)
{
    repair_cb cb = r->o.cb;
    void *arg = r->o.arg;
    int status = r->status;
    list_remove(&r->node);
    id_set_clear(&r->stored_by_others);
    space_seen_free(&r->seen);
    manifest_free(&r->manifest);
    free(r->encoded);
    free(r->missing);
    free(r);
    cb(arg, status);
}

static void session_ended_cb(struct chunk_session_end *req, int status)
{
    (void)status;
    finish(req->arg);
}

void repair_note_partial(struct repair *r, uint64_t bytes)
{
    r->o.stats->partial_bytes += bytes - r->partial;
    r->partial = bytes;
}

/* Unless the replica is here, what came out of the trash returns there, and is room again. */
static struct space_cost needs(const struct repair *r)
{
    struct space_cost cost = budget_needs(&r->budget, r->here);
    int64_t returns = r->here ? 0 : r->from_trash + r->from_trash / BUDGET_MORE_PART;
    cost.low.n += returns;
    cost.high.n += returns;
    return cost;
}

/* Ends the repair, and tells the replicator whether the data is lost and how much room it needs.
 * After most failures the session stays open, so that the next attempt finds the chunks that were
 * fetched. After success, a cancel or a full disk it is ended. */
static void end(struct repair *r, int status)
{
    r->status = status;
    repair_note_partial(r, 0);
    *r->o.lost = status != 0 && r->sources.nowhere && !r->sources.hidden;
    if (status == TSR_ENOSPC) {
        *r->o.needs = needs(r);
        chunks_quarantine_yield(r->o.ctx->chunks);
    }
    budget_end(&r->budget, status, loop_now_ms(r->o.ctx->loop));
    struct repair_kept *kept = r->o.kept;
    bool keep = status != 0 && status != TSR_ENOSPC && (status != TSR_ECANCELED || r->suspended);
    if (keep && r->session_used) {
        memcpy(kept->session, r->session, SESSION_ID_SIZE);
        kept->is = true;
    }
    if (keep || !(r->session_used || kept->is)) {
        finish(r);
        return;
    }
    kept->is = false;
    r->end = (struct chunk_session_end){.loop = r->o.ctx->loop, .cb = session_ended_cb, .arg = r};
    memcpy(r->end.session, r->session, SESSION_ID_SIZE);
    chunk_session_end(r->o.ctx->chunks, &r->end);
}

/* Each step begins with this. If the previous step has failed or the repair was canceled, it ends
 * the repair and returns true. @r may then be gone. */
static bool stops(struct repair *r, int status)
{
    if (status == 0 && r->canceled) {
        status = TSR_ECANCELED;
    }
    if (status != 0) {
        end(r, status);
    }
    return status != 0;
}

/* --- the report ----------------------------------------------------------------------------- */

static void reported_cb(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct repair *r = req->arg;
    (void)result;
    if (status != 0) {
        log_warn("replica", "replica could not be reported error=%s %s", err_name(status),
                 err->msg);
    }
    end(r, status);
}

static void report(struct repair *r)
{
    json_t *command = wanted_report(&r->o.manifest, r->o.ctx->self, true);
    if (command == NULL) {
        end(r, TSR_ENOMEM);
        return;
    }
    r->submit = (struct meta_submit){
        .loop = r->o.ctx->loop, .command = command, .cb = reported_cb, .arg = r};
    meta_submit(r->o.meta, &r->submit);
}

/* --- seal ----------------------------------------------------------------------------------- */

static void sealed_cb(struct chunk_seal *req, int status)
{
    struct repair *r = req->arg;
    free(req->missing);
    if (status == TSR_ENOENT && !r->canceled && ++r->rounds < SEAL_ROUNDS) {
        r->asked = 0; /* something disappeared meanwhile, so check again */
        r->missing_count = r->next_missing = 0;
        r->distinct.n = r->missing_bytes.n = r->damaged_bytes.n = 0;
        space_seen_free(&r->seen);
        ask_slice(r);
        return;
    }
    if (stops(r, status == 0 ? r->gap : status)) {
        return;
    }
    if ((r->o.recorded && r->here) || r->o.pinned) {
        end(r, 0); /* only chunks were repaired, or there is nothing to report */
        return;
    }
    report(r);
}

static void seal(struct repair *r)
{
    size_t size;
    struct chunk_id id;
    free(r->encoded);
    r->encoded = NULL;
    int rv = manifest_encode(&r->manifest, &r->encoded, &size, &id);
    if (stops(r, rv)) {
        return;
    }
    r->seal = (struct chunk_seal){.loop = r->o.ctx->loop,
                                  .cb = sealed_cb,
                                  .arg = r,
                                  .id = r->o.manifest,
                                  .data = r->encoded,
                                  .size = size,
                                  .incomplete = r->gap != 0,
                                  .claim = r->o.claim};
    memcpy(r->seal.session, r->session, SESSION_ID_SIZE);
    chunk_seal(r->o.ctx->chunks, &r->seal);
}

/* --- fetch ---------------------------------------------------------------------------------- */

/* The replica was complete here, and one of the disks has just failed. What it lacks, even its
 * manifest, may come back with that disk, so the repair waits instead of copying it all. */
static bool waits_for_disk(struct repair *r)
{
    struct chunks *chunks = r->o.ctx->chunks;
    return chunks_await_disk(chunks) && chunk_manifest_here(chunks, &r->o.manifest);
}

/* If chunks were skipped, the repair fails, unless no host has them. What is left of the image is
 * then sealed as incomplete, provided that this adds something to what was sealed before. */
void repair_lanes_ended(struct repair *r)
{
    bool sealed = r->here || r->has.incomplete;
    bool seals_remains = r->sources.nowhere && !r->o.pinned && (r->fetched_any || !sealed);
    if (!stops(r, r->status != 0 || seals_remains ? r->status : r->gap)) {
        seal(r);
    }
}

static struct space_cost cost_here(const struct repair *r)
{
    struct space_data data =
        space_of_record((struct plain_bytes){(int64_t)r->manifest.size}, r->o.stored, SPACE_EITHER);
    data.distinct = r->distinct;
    /* A chunk takes the room of its damaged file, if it must. */
    struct plain_bytes has = {r->distinct.n - r->missing_bytes.n + r->damaged_bytes.n};
    return space_cost(&data,
                      (struct space_host){.form = chunks_form(r->o.ctx->chunks), .has = has});
}

/* The first chunks of a trial must be a fair sample of all. */
static void shuffle_missing(struct repair *r)
{
    for (uint32_t left = r->missing_count; left > 1; left--) {
        uint32_t at = (uint32_t)(loop_random_u64(r->o.ctx->loop) % left), n = r->missing[at];
        r->missing[at] = r->missing[left - 1];
        r->missing[left - 1] = n;
    }
}

static void fetch_missing(struct repair *r)
{
    if (r->missing_count == 0) {
        seal(r);
        return;
    }
    if (waits_for_disk(r)) { /* it has failed during this repair */
        end(r, TSR_EAGAIN);
        return;
    }
    enum budget_state state =
        budget_begin(&r->budget, cost_here(r), r->missing_bytes, loop_now_ms(r->o.ctx->loop));
    if (state == BUDGET_WAITS) {
        timer_start(&r->budget_timer, BUDGET_AGAIN_MS);
        return;
    }
    if (state == BUDGET_REFUSED) {
        end(r, TSR_ENOSPC);
        return;
    }
    if (state == BUDGET_TRIAL) {
        shuffle_missing(r);
    }
    repair_note_partial(r, r->manifest.size - (uint64_t)r->missing_bytes.n);
    lanes_start(r);
}

static void budget_again(struct timer *timer)
{
    fetch_missing(container_of(timer, struct repair, budget_timer));
}

/* --- which are here? ------------------------------------------------------------------------ */

static void have_cb(struct chunk_have *req, int status)
{
    struct repair *r = req->arg;
    if (stops(r, status)) {
        return;
    }
    r->from_trash += req->from_trash;
    for (size_t i = 0; i < req->id_count; i++) {
        if (!r->present[i]) {
            int64_t size = (int64_t)manifest_chunk_size(&r->manifest, r->at[i]);
            r->missing[r->missing_count++] = r->at[i];
            r->missing_bytes.n += size;
            r->damaged_bytes.n += chunks_quarantine_has(r->o.ctx->chunks, &r->ids[i]) ? size : 0;
        }
    }
    ask_slice(r);
}

/* Asks the chunk store which of the next chunks it has, and reserves those for the session. After
 * the last slice, the missing ones are fetched. */
static void ask_slice(struct repair *r)
{
    const struct manifest *m = &r->manifest;
    size_t n = 0;
    while (r->asked < m->count && n < HAVE_SLICE) {
        if (space_seen_add(&r->seen, m, r->asked)) {
            r->distinct.n += (int64_t)manifest_chunk_size(m, r->asked);
            r->ids[n] = m->chunks[r->asked];
            r->at[n++] = r->asked;
        }
        r->asked++;
    }
    if (n == 0) {
        fetch_missing(r);
        return;
    }
    r->have = (struct chunk_have){.loop = r->o.ctx->loop,
                                  .cb = have_cb,
                                  .arg = r,
                                  .ids = r->ids,
                                  .id_count = n,
                                  .present = r->present};
    memcpy(r->have.session, r->session, SESSION_ID_SIZE);
    r->session_used = true;
    chunk_have(r->o.ctx->chunks, &r->have);
}

static void start_asking(struct repair *r)
{
    r->missing = malloc((r->manifest.count > 0 ? r->manifest.count : 1) * sizeof *r->missing);
    if (r->missing == NULL) {
        end(r, TSR_ENOMEM);
        return;
    }
    r->session_used = true; /* the seal reserves the manifest, even that of an empty image */
    ask_slice(r);
}

/* --- is it here, and whole? ----------------------------------------------------------------- */

/* The replica is recorded and here, and some chunk on this host is known to be lost. The replica is
 * only verified if that chunk is one of its own. */
static void lost_cb(struct chunk_any_lost *req, int status)
{
    struct repair *r = req->arg;
    if (stops(r, status)) {
        return;
    }
    if (req->any) {
        start_asking(r);
    } else {
        end(r, 0);
    }
}

static void manifest_cb(void *arg, int status, struct manifest *manifest, bool here)
{
    struct repair *r = arg;
    (void)here;
    r->finding = NULL;
    if (status == 0) {
        r->manifest = *manifest;
        if (manifest->chunk_bytes != r->o.ctx->chunk_bytes) {
            status = TSR_ECORRUPT;
        }
    }
    if (stops(r, status)) {
        return;
    }
    if (r->here && r->o.recorded) {
        r->lost = (struct chunk_any_lost){.loop = r->o.ctx->loop,
                                          .cb = lost_cb,
                                          .arg = r,
                                          .ids = r->manifest.chunks,
                                          .id_count = r->manifest.count};
        chunk_any_lost(r->o.ctx->chunks, &r->lost);
        return;
    }
    start_asking(r);
}

static void find_manifest(struct repair *r)
{
    r->finding = manifest_fetch_start(r->o.ctx, &r->o.manifest, &r->sources, manifest_cb, r);
    if (r->finding == NULL) {
        end(r, TSR_ENOMEM);
    }
}

static void has_cb(struct chunk_manifest_has *req, int status)
{
    struct repair *r = req->arg;
    r->here = status == 0;
    if (status == TSR_ENOENT && waits_for_disk(r)) {
        status = TSR_EAGAIN;
    }
    if (!stops(r, status == TSR_ENOENT ? 0 : status)) {
        find_manifest(r);
    }
}

/* A call to a host that is down or behind a firewall waits for a timeout. So such a host is asked
 * last, or else each of its images would wait for that. */
static void postpone_poor_sources(struct repair *r)
{
    const struct source_judge *judge = &r->o.judge;
    for (size_t i = 0; i < r->sources.count && judge->is_good != NULL; i++) {
        r->sources.hosts[i].failed = !judge->is_good(judge->arg, r->sources.hosts[i].id);
    }
}

int repair_start(const struct repair_options *options, struct repair **out)
{
    struct repair *r = calloc(1, sizeof *r);
    if (r == NULL) {
        return TSR_ENOMEM;
    }
    r->o = *options;
    list_push(r->o.repairs, &r->node);
    r->budget = (struct budget){
        .chunks = r->o.ctx->chunks, .pool = r->o.budgets, .stops_at_line = r->o.stops_at_line};
    timer_init(&r->budget_timer, r->o.ctx->loop, budget_again);
    r->o.hosts = NULL; /* the array is only valid during the call */
    sources_init(&r->sources, options->ctx->self, options->hosts, options->host_count);
    r->sources.others = options->others < r->sources.count ? options->others : r->sources.count;
    postpone_poor_sources(r);
    loop_random(r->o.ctx->loop, r->session, sizeof r->session);
    /* no record names this session */
    memcpy(r->session, options->ctx->boot, sizeof options->ctx->boot);
    if (options->kept->is) {
        memcpy(r->session, options->kept->session, sizeof r->session);
    }
    r->has = (struct chunk_manifest_has){
        .loop = r->o.ctx->loop, .cb = has_cb, .arg = r, .id = r->o.manifest};
    chunk_manifest_has(r->o.ctx->chunks, &r->has);
    *out = r;
    return 0;
}

bool repair_has_fetched(const struct repair *r)
{
    return r->fetched_any;
}

void repair_suspend(struct repair *r)
{
    r->suspended = true;
    repair_cancel(r);
}

void repair_cancel(struct repair *r)
{
    r->canceled = true;
    if (r->finding != NULL) {
        manifest_fetch_cancel(r->finding);
        r->finding = NULL;
        end(r, TSR_ECANCELED);
        return;
    }
    if (timer_running(&r->budget_timer)) {
        timer_stop(&r->budget_timer);
        end(r, TSR_ECANCELED);
        return;
    }
    lanes_cancel(r);
}
