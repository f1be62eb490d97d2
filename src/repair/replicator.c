/* The replicator makes sure that this host has the replicas that the placement asks for.
 *
 * It checks manifests one by one: those whose images' data changed, which the store tells; those
 * that were sealed here a while ago, because an upload that failed leaves no other trace; and,
 * again, those that failed before. If the placement names this host and the replica is not recorded
 * here, it becomes a job (repair.c), and two jobs run at a time, the most urgent first (queue.c).
 * If a manifest is on disk and no image wants it here, it is dropped if there is a reason. So the
 * cost of a change depends on what it changed, however large the library is.
 *
 * From time to time a pass checks everything (pass.c).
 * A replica that is recorded and not here is reported at once, wanted or not (audit.c).
 * Pinned images (pins.c) are wanted by this host only. Data of which no host has all
 * chunks is treated separately from data that only has to wait (lost.c).
 *
 * A drop never deletes data that is needed, for these reasons:
 *
 * - The manifest is marked. This fails while a session reserves it, which is an upload whose
 *   activation is not decided, or a repair that is not yet reported.
 * - Then a linearizable read follows. So everything that was decided before the session ended is
 *   in our store.
 * - Now there must be a reason. One is that the log has an ending for each claim on the manifest
 *   (reason.c). The other is that all images with this data can do without this replica: it is
 *   recorded as present on every host of their placements, all these hosts are recorded as up, two
 *   of them (or the only one) have read and hashed all of the data, each has just confirmed that it
 *   has the manifest, and the log was told that this host gives its replica up.
 * - The drop fails if the manifest was sealed or reserved again after it was marked.
 *
 * Without a quorum the read fails, and nothing is dropped. A manifest that no image has, and that
 * has no such endings, is an orphan and stays. Dropped data goes to the trash first (purge.c).
 *
 * Closing cancels the repairs and waits until everything under way has called back. */
#include "tessera/repair.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "repair/private.h"
#include "tessera/base/assert.h"
#include "tessera/base/backoff.h"
#include "tessera/base/list.h"
#include "tessera/base/log.h"
#include "tessera/base/map.h"
#include "tessera/base/str.h"
#include "tessera/chunk/packing.h"
#include "tessera/chunk/verify.h"

/* --- the end -------------------------------------------------------------------------------- */

static void forget_job(struct job *job)
{
    map_del(&job->r->jobs, job->manifest.bytes, 32);
    list_remove(&job->node);
    free(job);
}

static void free_backoffs(struct replicator *r)
{
    size_t at = 0, size;
    const void *key;
    void *value;
    while (map_next(&r->backoffs, &at, &key, &size, &value)) {
        free(value);
    }
    map_free(&r->backoffs);
}

void replicator_maybe_free(struct replicator *r)
{
    if (!r->closing || r->busy > 0 || r->task_posted || r->running_count > 0) {
        return;
    }
    void (*cb)(void *) = r->close_cb;
    void *arg = r->close_arg;
    map_free(&r->local_set);
    map_free(&r->found_whole);
    map_free(&r->jobs);
    map_free(&r->orphans);
    purge_free(r);
    check_set_free(&r->checks);
    check_set_free(&r->audit.suspects);
    free_backoffs(r);
    replicator_keepers_free(r);
    free(r->local);
    free(r->pins);
    free(r);
    if (cb != NULL) {
        cb(arg);
    }
}

/* --- jobs ----------------------------------------------------------------------------------- */

/* Remembers a failed repair, and when to try it again. The wait grows with each failure. */
static void note_failure(struct replicator *r, const struct job *job)
{
    const struct chunk_id *id = &job->manifest;
    struct backoff *b = map_get(&r->backoffs, id->bytes, 32);
    if (b == NULL) {
        b = calloc(1, sizeof *b);
        if (b == NULL || map_put(&r->backoffs, id->bytes, 32, b) != 0) {
            free(b);
            return;
        }
    }
    b->due_ms = replicator_now(r) + backoff_after(b->count++, BACKOFF_FIRST_MS, BACKOFF_MAX_MS);
    b->needs = job->needs;
    b->plain = !chunks_packing(r->ctx->chunks);
    b->stops_at_line = job->urgency.stops_at_line;
    b->kept = job->kept;
    b->moves = job->urgency.rank >= URGENCY_DRAIN;
    replicator_note_lost(b, job);
    b->room_ms = replicator_now(r) + ROOM_AGAIN_MS;
    if (r->retry_ms == 0 || b->due_ms < r->retry_ms) {
        r->retry_ms = b->due_ms;
    }
}

static void forgotten_cb(struct chunk_session_end *req, int status)
{
    struct replicator *r = req->arg;
    (void)status; /* otherwise it expires */
    free(req);
    r->busy--;
    r->checks_dropped = true; /* collect */
    if (r->closing) {
        replicator_maybe_free(r);
    } else {
        replicator_step_soon(r);
    }
}

void replicator_forget_failure(struct replicator *r, const struct chunk_id *id)
{
    struct backoff *b = map_del(&r->backoffs, id->bytes, 32);
    struct chunk_session_end *req = b != NULL && b->kept.is ? calloc(1, sizeof *req) : NULL;
    if (req != NULL) {
        *req = (struct chunk_session_end){.loop = r->ctx->loop, .cb = forgotten_cb, .arg = r};
        memcpy(req->session, b->kept.session, sizeof req->session);
        r->busy++;
        chunk_session_end(r->ctx->chunks, req);
    }
    free(b);
}

/* While any chunk on this host is lost, every replica is under suspicion, and each check would
 * repair it again. So those that a repair has found whole are remembered until the next pass. */
static void note_whole(struct replicator *r, const struct chunk_id *id)
{
    struct chunks_stats stats;
    chunks_stats(r->ctx->chunks, &stats);
    if (stats.lost_count > 0) {
        (void)map_put(&r->found_whole, id->bytes, 32, r); /* else it is checked once more */
    }
}

/* The job has given way. It is the next of its rank, so that few replicas are half made. */
static void requeue(struct job *job)
{
    struct replicator *r = job->r;
    job->suspended = false;
    job->repair = NULL;
    list_remove(&job->node);
    list_insert_before(r->queues[job->urgency.rank].next, &job->node);
    replicator_start_jobs(r);
}

static void repaired_cb(void *arg, int status)
{
    struct job *job = arg;
    struct replicator *r = job->r;
    char hex[65];
    hex_encode(job->manifest.bytes, 32, hex);
    r->running_count--;
    job->pace->used = false;
    if (job->suspended && status == TSR_ECANCELED && !job->canceled && !r->closing) {
        requeue(job);
        return;
    }
    bool had_failures = r->backoffs.count > 0;
    if (status == 0) {
        free(map_del(&r->backoffs, job->manifest.bytes, 32));
        note_whole(r, &job->manifest);
        if (job->pinned) {
            log_info("replica", "image is cached here manifest=%s", hex);
        } else if (!job->recorded) {
            log_info("replica", "replica is present manifest=%s", hex);
        }
        replicator_pin_here(r, &job->manifest);
    } else if (job->canceled) {
        log_info("replica", "replica is not needed here any more manifest=%s", hex);
        note_failure(r, job);
        replicator_forget_failure(r, &job->manifest); /* with the data that came */
    } else if (status == TSR_EAGAIN) {                /* it waits for a disk */
        note_failure(r, job);
    } else if (!r->closing) {
        r->stats.failed++;
        note_failure(r, job);
        log_warn("replica", "could not create a replica manifest=%s error=%s", hex,
                 err_name(status));
    }
    struct chunk_id id = job->manifest;
    forget_job(job);
    if (r->closing) {
        replicator_maybe_free(r);
        return;
    }
    if (had_failures && r->backoffs.count == 0) {
        replicator_publish(r); /* a restore waits for this */
    }
    /* Changes that came meanwhile were left to this job. */
    replicator_check_later(r, &id);
    replicator_start_jobs(r);
}

void replicator_forget_job(struct replicator *r, const struct chunk_id *id)
{
    struct job *job = map_get(&r->jobs, id->bytes, 32);
    if (job == NULL || job->pinned) {
        return; /* whoever unpins it sees to the rest */
    }
    if (job->repair != NULL) {
        job->useless = true;
        return;
    }
    if (job->kept.is) {
        note_failure(r, job);
        replicator_forget_failure(r, id); /* with the data that came */
    }
    forget_job(job);
}

static struct job *next_useless(struct replicator *r)
{
    list_each(node, &r->running)
    {
        struct job *job = container_of(node, struct job, node);
        if (job->useless && !job->canceled) {
            return job;
        }
    }
    return NULL;
}

void replicator_end_useless(struct replicator *r)
{
    struct job *job;
    while ((job = next_useless(r)) != NULL) {
        job->canceled = true;
        repair_cancel(job->repair); /* this may free the job */
    }
}

static bool disk_is_fine(const struct replicator *r)
{
    struct chunks_stats stats;
    chunks_stats(r->ctx->chunks, &stats);
    return stats.disk == CHUNK_DISK_FINE;
}

/* Each running job has an equal part of the bandwidth limit. A new job takes over the pace of the
 * one before it, so that many small jobs cannot exceed the limit. */
static struct pace *pace_take(struct replicator *r)
{
    struct pace *p = r->paces;
    while (p->used) { /* there are as many as jobs that run */
        p++;
        tsr_assert(p < r->paces + RUNNING_MAX);
    }
    p->used = true;
    return p;
}

static uint64_t rate_of_job(void *arg)
{
    const struct job *job = arg;
    return job->r->rate / RUNNING_MAX;
}

static uint64_t pause_of_job(void *arg)
{
    struct job *job = arg;
    return replicator_pause_ms(job->r);
}

void replicator_start_jobs(struct replicator *r)
{
    struct job *job;
    while (r->running_count < RUNNING_MAX && (job = queue_first(r)) != NULL && disk_is_fine(r)) {
        job->pace = pace_take(r);
        struct repair_options o = {
            .ctx = r->ctx,
            .meta = r->meta,
            .manifest = job->manifest,
            .claim = job->claim,
            .stored = job->stored,
            .hosts = job->hosts,
            .host_count = job->host_count,
            .judge = r->judge,
            .others = job->others,
            .recorded = job->recorded,
            .pinned = job->pinned,
            .stops_at_line = job->urgency.stops_at_line,
            .bytes_per_second = rate_of_job,
            .next_ns = &job->pace->next_ns,
            .pause_ms = pause_of_job,
            .running = &r->running_count,
            .repairs = &r->repairs,
            .stats = &r->stats,
            .budgets = &r->budgets,
            .needs = &job->needs,
            .lost = &job->lost,
            .kept = &job->kept,
            .cb = repaired_cb,
            .arg = job,
        };
        list_remove(&job->node);
        list_push(&r->running, &job->node);
        if (repair_start(&o, &job->repair) != 0) {
            job->pace->used = false;
            note_failure(r, job);
            forget_job(job);
            break;
        }
        r->running_count++;
    }
}

/* --- an image ------------------------------------------------------------------------------- */

bool replicator_lacks_room(struct replicator *r, const struct backoff *b)
{
    bool needs_less = b->plain && chunks_packing(r->ctx->chunks);
    return !needs_less && b->needs.low.n > budget_room(r->ctx->chunks, b->stops_at_line).n;
}

bool replicator_waits(struct replicator *r, const struct backoff *b)
{
    uint64_t now = replicator_now(r);
    return now < b->due_ms || (now < b->room_ms && replicator_lacks_room(r, b));
}

/* A repair that has failed is not repeated at once. Returns whether that of @id must still wait. If
 * so, this also makes sure that it is not forgotten: r->retry_ms is the earliest time at which
 * replicator_check_failed looks at the failed repairs again. */
static bool postpone_after_failure(struct replicator *r, const struct chunk_id *id)
{
    const struct backoff *b = map_get(&r->backoffs, id->bytes, 32);
    if (b == NULL || !replicator_waits(r, b)) {
        return false;
    }
    if (r->retry_ms == 0 || b->due_ms < r->retry_ms) {
        r->retry_ms = b->due_ms;
    }
    return true;
}

static struct job *job_new(struct replicator *r, const struct chunk_id *id)
{
    struct job *job = calloc(1, sizeof *job);
    if (job == NULL || map_put(&r->jobs, id->bytes, 32, job) != 0) {
        free(job);
        r->dirty = true;
        return NULL;
    }
    const struct backoff *before = map_get(&r->backoffs, id->bytes, 32);
    if (before != NULL) {
        job->kept = before->kept;
    }
    job->r = r;
    job->manifest = *id;
    queue_add(job);
    return job;
}

static void add_job(struct replicator *r, const struct chunk_id *id, const struct image_data *image,
                    uint64_t index, bool recorded, bool pinned)
{
    bool damaged = recorded || chunk_manifest_here(r->ctx->chunks, id);
    struct urgency urgency =
        pinned ? (struct urgency){.rank = URGENCY_PIN} : urgency_of(&r->facts, image, damaged);
    struct backoff *before = map_get(&r->backoffs, id->bytes, 32);
    struct job *job = map_get(&r->jobs, id->bytes, 32);
    if (before != NULL) {
        before->stops_at_line = urgency.stops_at_line;
        before->moves = urgency.rank >= URGENCY_DRAIN;
    }
    bool is_new = job == NULL;
    if (is_new && (postpone_after_failure(r, id) || (job = job_new(r, id)) == NULL)) {
        return;
    }
    queue_rank(job, urgency);
    if (job->repair != NULL) {
        return;
    }
    job->claim = reason_claim_of(image, index);
    job->stored.n = image->stored;
    job->recorded = recorded && (is_new || job->recorded); /* by all images with this data */
    job->pinned = pinned;
    job->host_count = wanted_sources(image, job->hosts, REPLICA_HOSTS_MAX);
    job->others = 0;
    if (before != NULL) {
        replicator_other_hosts(r, job);
    }
}

void replicator_add_job(struct replicator *r, const struct chunk_id *id,
                        const struct image_data *image, uint64_t index, bool recorded)
{
    add_job(r, id, image, index, recorded, false);
}

void replicator_add_pinned_job(struct replicator *r, const struct chunk_id *id,
                               const struct image_data *image, uint64_t index)
{
    add_job(r, id, image, index, image_data_is_present(image, r->ctx->self), true);
}

/* --- steps ---------------------------------------------------------------------------------- */

/* Does one slice of work, the most urgent first: single checks, then the collection of what was
 * dropped, and then the pass. */
static void step_task(struct task *task)
{
    struct replicator *r = container_of(task, struct replicator, task);
    r->task_posted = false;
    if (r->closing) {
        replicator_maybe_free(r);
    } else if (r->dropping || r->settling >= SETTLING_MAX) {
        return; /* their end starts the next step */
    } else if (check_set_has_due(&r->checks, replicator_now(r))) {
        replicator_check_slice(r);
    } else if (r->checks_dropped && r->pass != PASS_DROP && r->pass != PASS_LIST) {
        replicator_collect(r);
    } else {
        replicator_pass_step(r);
    }
}

void replicator_step_soon(struct replicator *r)
{
    if (!r->task_posted) {
        r->task_posted = true;
        r->task.run = step_task;
        loop_post(r->ctx->loop, &r->task);
    }
}

/* Nothing is repaired while the disk is away. When it is back, everything on it is checked. */
static void notice_disk_changes(struct replicator *r)
{
    bool fine = disk_is_fine(r);
    if (fine && r->disk_bad) {
        r->dirty = true;
        replicator_start_jobs(r);
    }
    r->disk_bad = !fine;
    uint64_t changes = chunks_disk_changes(r->ctx->chunks);
    if (changes != r->disks_seen) { /* one of several has come, failed or gone */
        r->disks_seen = changes;
        r->dirty = true;
        replicator_check_failed(r, true);
    }
}

static void tick(struct timer *timer)
{
    struct replicator *r = container_of(timer, struct replicator, timer);
    timer_start(&r->timer, TICK_MS);
    notice_disk_changes(r);
    queue_follow_hosts(r);
    queue_make_way(r);
    replicator_publish(r);
    replicator_check_sealed(r);
    replicator_check_failed(r, false);
    if (!r->disk_bad) { /* in that case missing room is no reason to remove pins */
        replicator_pins_tick(r);
    }
    replicator_sessions_tick(r);
    replicator_keepers_tick(r);
    replicator_audit_next(r);
    trashed_tick(r);
    purge_tick(r);
    if (check_set_has_due(&r->checks, replicator_now(r))) {
        replicator_step_soon(r);
    }
    replicator_pass_if_due(r);
}

static void changed_cb(struct meta_watch *watch, unsigned kinds)
{
    struct replicator *r = watch->arg;
    if ((kinds & META_HOSTS) != 0) {
        r->facts_fresh = false;
        queue_follow_hosts(r);
    }
    if (watch->manifests_all) {
        r->dirty = true;
        replicator_pass_if_due(r);
    }
    for (size_t i = 0; i < watch->manifest_count; i++) {
        struct chunk_id id;
        memcpy(id.bytes, watch->manifests[i], sizeof id.bytes);
        replicator_check(r, &id, 1);
        replicator_audit(r, &id, false);
    }
    if (r->backoffs.count > 0) { /* the change may report data that has come back */
        replicator_check_sealed(r);
    }
    if ((kinds & META_HOSTS) != 0 && r->doubted) {
        r->doubted = false;
        r->dirty = true; /* the host may be up again */
    }
    if ((kinds & META_HOSTS) != 0 && r->backoffs.count > 0) {
        replicator_check_failed(r, true);
    }
    if (check_set_has_due(&r->checks, replicator_now(r))) {
        replicator_step_soon(r);
    }
}

/* --- life ----------------------------------------------------------------------------------- */

void replicator_set_judge(struct replicator *r, struct source_judge judge)
{
    r->judge = judge;
}

int replicator_new(struct replica_ctx *ctx, struct meta *meta, struct replicator **out)
{
    if (ctx->chunks == NULL) {
        return TSR_EINVAL; /* a witness has nothing to replicate */
    }
    struct replicator *r = calloc(1, sizeof *r);
    if (r == NULL) {
        return TSR_ENOMEM;
    }
    r->ctx = ctx;
    r->meta = meta;
    r->dirty = true;
    map_init(&r->local_set);
    map_init(&r->found_whole);
    map_init(&r->jobs);
    map_init(&r->orphans);
    map_init(&r->backoffs);
    check_set_init(&r->checks);
    check_set_init(&r->audit.suspects);
    replicator_keepers_init(r);
    for (unsigned rank = 0; rank < URGENCY_RANKS; rank++) {
        list_init(&r->queues[rank]);
    }
    list_init(&r->running);
    list_init(&r->repairs);
    timer_init(&r->timer, ctx->loop, tick);
    timer_start(&r->timer, 0);
    r->watch = (struct meta_watch){.loop = ctx->loop, .cb = changed_cb, .arg = r, .data = true};
    meta_watch_add(meta, &r->watch);
    replicator_pins_load(r);
    *out = r;
    return 0;
}

void replicator_set_rate(struct replicator *r, uint64_t bytes_per_second)
{
    r->rate = bytes_per_second;
}

void replicator_close(struct replicator *r, void (*cb)(void *arg), void *arg)
{
    tsr_assert(!r->closing);
    r->closing = true;
    r->close_cb = cb;
    r->close_arg = arg;
    timer_stop(&r->timer);
    meta_watch_remove(r->meta, &r->watch);
    for (struct job *job; (job = queue_first(r)) != NULL;) {
        forget_job(job);
    }
    r->busy++; /* keep it until all are canceled, and at least until this call ends */
    list_each(node, &r->running)
    {
        repair_cancel(container_of(node, struct job, node)->repair);
    }
    r->busy--;
    if (r->confirm.asking) {
        peer_call_cancel(r->ctx->peers, &r->confirm.call);
    }
    replicator_keepers_close(r);
    purge_close(r);
    replicator_step_soon(r);
}
