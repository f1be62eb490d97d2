/* The replicator makes sure that this host has the replicas that the placement asks for.
 *
 * It checks manifests one by one: those whose images' data changed, which the store tells; those
 * that were sealed here a while ago, because an upload that failed leaves no other trace; and,
 * again, those that failed before. If the placement names this host and the replica is not recorded
 * here, it becomes a job (repair.c), and two jobs run at a time. If a manifest is on disk and no
 * image wants it here, it is dropped. So the cost of a change depends on what it changed, however
 * large the library is.
 *
 * A pass checks everything: at the start, after a snapshot, every ten minutes, and after a chunk
 * was found to be lost. First it walks all images, in slices with one view each, and rests while
 * many jobs wait. Then it looks at each manifest on disk for replicas to drop. After a pass, the
 * next one waits at least nineteen times as long as the pass worked, so that a large library takes
 * at most a twentieth of a loop's time. The single checks continue between the slices.
 *
 * A replica that is recorded and not here is reported at once, wanted or not (replicator/audit.c).
 * Pinned images (replicator/pins.c) are wanted by this host only. Data of which no host has all
 * chunks is treated separately from data that only has to wait (replicator/lost.c).
 *
 * A drop never deletes data that is needed, for these reasons:
 *
 * - The manifest is marked. This fails while a session reserves it, which is an upload whose
 *   activation is not decided, or a repair that is not yet reported.
 * - Then a linearizable read follows. So everything that was decided before the session ended is
 *   in our store.
 * - Now either no image wants the replica here, or all images that have this data can do without
 *   it: they are recorded as present on every host of their placement, all these hosts are
 *   recorded as up, each of them has just confirmed that it has the manifest, and the log was
 *   told that this host gives its replica up. Before that, two of these hosts (or the only one)
 *   have read and hashed all of the data.
 * - The drop fails if the manifest was sealed or reserved again after it was marked.
 *
 * Without a quorum the read fails, and nothing is dropped.
 *
 * Closing cancels the repairs and waits until everything under way has called back. */
#include "tessera/replica.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replica/replicator/private.h"
#include "tessera/base/assert.h"
#include "tessera/base/list.h"
#include "tessera/base/log.h"
#include "tessera/base/map.h"
#include "tessera/base/str.h"
#include "tessera/chunk/check.h"

static void maybe_start_pass(struct replicator *r);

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
    map_free(&r->jobs);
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

static void pass_end(struct replicator *r)
{
    uint64_t now = replicator_now(r);
    r->pass = PASS_NONE;
    r->ahead = AHEAD_NOT_YET;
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

/* --- jobs ----------------------------------------------------------------------------------- */

static void note_failure(struct replicator *r, const struct job *job, uint64_t lacking)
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
    uint64_t wait = 1000ull << (b->count < 6 ? b->count : 6);
    b->count++;
    b->due_ms = replicator_now(r) + (wait < BACKOFF_MAX_MS ? wait : BACKOFF_MAX_MS);
    b->lacking = lacking;
    b->kept = job->kept;
    replicator_note_lost(b, job);
    b->room_ms = replicator_now(r) + ROOM_AGAIN_MS;
    if (r->retry_ms == 0 || b->due_ms < r->retry_ms) {
        r->retry_ms = b->due_ms;
    }
}

static void forgotten_cb(struct chunk_req *req, int status)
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
    struct chunk_req *req = b != NULL && b->kept.is ? calloc(1, sizeof *req) : NULL;
    if (req != NULL) {
        *req = (struct chunk_req){.loop = r->ctx->loop, .cb = forgotten_cb, .arg = r};
        memcpy(req->session, b->kept.session, sizeof req->session);
        r->busy++;
        chunk_session_end(r->ctx->chunks, req);
    }
    free(b);
}

static void repaired_cb(void *arg, int status)
{
    struct job *job = arg;
    struct replicator *r = job->r;
    char hex[65];
    hex_encode(job->manifest.bytes, 32, hex);
    r->running_count--;
    job->pace->used = false;
    if (status == 0) {
        free(map_del(&r->backoffs, job->manifest.bytes, 32));
        if (job->pinned) {
            log_info("replica", "image is kept here manifest=%s", hex);
        } else if (!job->recorded) {
            log_info("replica", "replica is present manifest=%s", hex);
        }
        replicator_pin_here(r, &job->manifest);
    } else if (job->canceled) {
        log_info("replica", "replica is not needed here any more manifest=%s", hex);
        note_failure(r, job, 0);
        replicator_forget_failure(r, &job->manifest); /* with the data that came */
    } else if (!r->closing) {
        r->stats.failed++;
        note_failure(r, job, status == TSR_ENOSPC ? job->lacking : 0);
        log_warn("replica", "could not create a replica manifest=%s error=%s", hex,
                 err_name(status));
    }
    struct chunk_id id = job->manifest;
    forget_job(job);
    if (r->closing) {
        replicator_maybe_free(r);
        return;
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
    } else {
        r->queued--;
        forget_job(job);
    }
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

void replicator_start_jobs(struct replicator *r)
{
    while (r->running_count < RUNNING_MAX && !list_empty(&r->queue) && disk_is_fine(r)) {
        struct job *job = container_of(list_pop(&r->queue), struct job, node);
        job->pace = pace_take(r);
        struct repair_options o = {
            .ctx = r->ctx,
            .meta = r->meta,
            .manifest = job->manifest,
            .hosts = job->hosts,
            .host_count = job->host_count,
            .others = job->others,
            .recorded = job->recorded,
            .pinned = job->pinned,
            .bytes_per_second = r->rate / RUNNING_MAX,
            .next_ns = &job->pace->next_ns,
            .stats = &r->stats,
            .claimed = &r->claimed,
            .lacking = &job->lacking,
            .lost = &job->lost,
            .kept = &job->kept,
            .cb = repaired_cb,
            .arg = job,
        };
        r->queued--;
        list_push(&r->running, &job->node);
        if (repair_start(&o, &job->repair) != 0) {
            job->pace->used = false;
            note_failure(r, job, 0);
            forget_job(job);
            break;
        }
        r->running_count++;
    }
    if (r->queued < QUEUE_MAX / 2 &&
        (r->resting || check_set_has_due(&r->checks, replicator_now(r)))) {
        r->resting = false;
        replicator_step_soon(r);
    }
}

/* --- an image ------------------------------------------------------------------------------- */

bool replicator_waits(struct replicator *r, const struct backoff *b)
{
    uint64_t now = replicator_now(r);
    return now < b->due_ms ||
           (now < b->room_ms && b->lacking > (uint64_t)chunks_room(r->ctx->chunks));
}

static bool in_backoff(struct replicator *r, const struct chunk_id *id)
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

static void add_job(struct replicator *r, const struct chunk_id *id, const json_t *image,
                    bool recorded, bool pinned)
{
    if (map_get(&r->jobs, id->bytes, 32) != NULL || in_backoff(r, id)) {
        return;
    }
    struct job *job = calloc(1, sizeof *job);
    if (job == NULL || map_put(&r->jobs, id->bytes, 32, job) != 0) {
        free(job);
        r->dirty = true;
        return;
    }
    const struct backoff *before = map_get(&r->backoffs, id->bytes, 32);
    if (before != NULL) {
        job->kept = before->kept;
    }
    job->r = r;
    job->manifest = *id;
    job->recorded = recorded;
    job->pinned = pinned;
    job->host_count = want_sources(image, job->hosts, REPLICA_HOSTS_MAX);
    if (before != NULL) {
        replicator_other_hosts(r, job);
    }
    list_push(&r->queue, &job->node);
    r->queued++;
}

void replicator_add_job(struct replicator *r, const struct chunk_id *id, const json_t *image,
                        bool recorded)
{
    add_job(r, id, image, recorded, false);
}

void replicator_add_pinned_job(struct replicator *r, const struct chunk_id *id, const json_t *image)
{
    add_job(r, id, image, want_recorded(image, r->ctx->self), true);
}

/* --- the walk ------------------------------------------------------------------------------- */

/* Returns whether the image has data, and *here_out whether the pass found it on the disk. */
static bool audit_record(struct replicator *r, const struct meta_text *record, struct want *want,
                         bool *here_out)
{
    if (!want_of_text(record, r->ctx->self, want)) {
        r->dirty = true; /* impossible, because the store checks its records */
        return false;
    }
    *here_out = want->has_data && map_get(&r->local_set, want->manifest.bytes, 32) != NULL;
    if (want->has_data && want->recorded && !*here_out) {
        replicator_audit(r, &want->manifest, true);
    }
    return want->has_data;
}

static bool consider_ahead(void *arg, const struct meta_text *record)
{
    struct want want;
    bool here;
    (void)audit_record(arg, record, &want, &here);
    return true;
}

/* A host that has lost its disk needs hours to fetch everything. The records must not claim for all
 * that time that it has the images which the walk has not reached. */
static void ahead_slice(struct replicator *r)
{
    struct meta_view *view;
    size_t count = 0;
    int rv = meta_view_open(r->meta, &view);
    if (rv == 0) {
        rv = meta_image_scan(view, r->ahead_after, WALK_SLICE, consider_ahead, r, &count);
        meta_view_close(view);
    }
    if (rv != 0 || count < WALK_SLICE) {
        r->ahead = rv != 0 ? AHEAD_NOT_YET : AHEAD_DONE;
    }
    replicator_audit_next(r);
    replicator_step_soon(r);
}

static bool consider(void *arg, const struct meta_text *record)
{
    struct replicator *r = arg;
    struct want want;
    bool here;
    if (!audit_record(r, record, &want, &here) || !want.placed) {
        return true;
    }
    struct chunks_stats stats;
    chunks_stats(r->ctx->chunks, &stats);
    if (!want.recorded || !here || stats.lost_count > 0) {
        json_t *image = json_parse(record->text, record->size);
        if (image != NULL) {
            replicator_add_job(r, &want.manifest, image, want.recorded);
            json_decref(image);
        }
    }
    return r->queued < QUEUE_MAX;
}

static void walk_slice(struct replicator *r)
{
    struct meta_view *view;
    size_t count = 0;
    int rv = meta_view_open(r->meta, &view);
    if (rv == 0) {
        rv = meta_image_scan(view, r->after, WALK_SLICE, consider, r, &count);
        meta_view_close(view);
    }
    if (rv != 0) {
        pass_break(r, rv);
        return;
    }
    if (count < WALK_SLICE && r->queued < QUEUE_MAX) {
        r->pass = PASS_DROP;
    }
    replicator_audit_next(r);
    replicator_start_jobs(r);
    r->resting = r->pass == PASS_WALK && r->queued >= QUEUE_MAX;
    if (r->resting && r->ahead == AHEAD_NOT_YET) {
        r->ahead = AHEAD_RUNS;
        memcpy(r->ahead_after, r->after, sizeof r->after);
    }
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
    bool restored = r->drop_at < r->local_count && replicator_keeps_orphans(r, view);
    for (unsigned n = 0; n < DROP_SLICE && r->drop_at < r->local_count && found == NULL; n++) {
        const struct chunk_id *id = &r->local[r->drop_at++];
        if (restored) {
            replicator_check(r, id, 1); /* the records may not know this replica */
        }
        found = replicator_judge(r, view, id) != VERDICT_KEEP ? id : NULL;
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

/* Waiting for a disk or a majority does not count as work. */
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

static void step_task(struct task *task)
{
    struct replicator *r = container_of(task, struct replicator, task);
    r->task_posted = false;
    if (r->closing) {
        replicator_maybe_free(r);
    } else if (r->dropping) {
        return; /* its end starts the next step */
    } else if (check_set_has_due(&r->checks, replicator_now(r)) && r->queued < QUEUE_MAX) {
        replicator_check_slice(r);
    } else if (r->checks_dropped && r->pass != PASS_DROP && r->pass != PASS_LIST) {
        replicator_collect(r);
    } else if ((r->pass == PASS_WALK && !r->resting) || r->pass == PASS_DROP) {
        pass_slice(r);
    } else if (r->ahead == AHEAD_RUNS) {
        ahead_slice(r);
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

/* --- passes --------------------------------------------------------------------------------- */

static void listed_cb(struct chunk_req *req, int status)
{
    struct replicator *r = req->arg;
    r->busy--;
    r->local = req->missing;
    r->local_count = req->missing_count;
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
    r->pass = PASS_WALK;
    replicator_step_soon(r);
}

static void start_pass(struct replicator *r)
{
    uint64_t now = replicator_now(r);
    r->dirty = r->doubted = false;
    r->pass = PASS_LIST;
    r->pass_work_ns = 0;
    r->next_full_ms = now + FULL_EVERY_MS;
    r->after[0] = '\0';
    r->drop_at = 0;
    r->busy++;
    r->list_req = (struct chunk_req){.loop = r->ctx->loop, .cb = listed_cb, .arg = r};
    chunk_manifest_list(r->ctx->chunks, &r->list_req);
}

/* Each look for lost chunks costs a small job for every image here. So the waits double while more
 * and more chunks get lost, and are short again after a quiet while. */
static void lost_wait(struct replicator *r, uint64_t now)
{
    bool quiet = now >= r->next_lost_ms + LOST_EVERY_MS;
    uint64_t wait = quiet || r->lost_wait_ms == 0 ? LOST_FIRST_MS : 2 * r->lost_wait_ms;
    r->lost_wait_ms = wait < LOST_EVERY_MS ? wait : LOST_EVERY_MS;
    r->next_lost_ms = now + r->lost_wait_ms;
}

static void maybe_start_pass(struct replicator *r)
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

/* Nothing is repaired while the disk is away. When it is back, everything on it is checked. */
static void look_at_disk(struct replicator *r)
{
    bool fine = disk_is_fine(r);
    if (fine && r->disk_bad) {
        r->dirty = true;
        replicator_start_jobs(r);
    }
    r->disk_bad = !fine;
}

static void tick(struct timer *timer)
{
    struct replicator *r = container_of(timer, struct replicator, timer);
    timer_start(&r->timer, TICK_MS);
    look_at_disk(r);
    replicator_tell(r);
    replicator_check_sealed(r);
    replicator_check_failed(r, false);
    if (!r->disk_bad) { /* in that case missing room is no reason to remove pins */
        replicator_pins_tick(r);
    }
    replicator_sessions_tick(r);
    replicator_keepers_tick(r);
    replicator_audit_next(r);
    if (check_set_has_due(&r->checks, replicator_now(r))) {
        replicator_step_soon(r);
    }
    maybe_start_pass(r);
}

static void changed_cb(struct meta_watch *watch, unsigned kinds)
{
    struct replicator *r = watch->arg;
    if (watch->manifests_all) {
        r->dirty = true;
        maybe_start_pass(r);
    }
    for (size_t i = 0; i < watch->manifest_count; i++) {
        struct chunk_id id;
        memcpy(id.bytes, watch->manifests[i], sizeof id.bytes);
        replicator_check(r, &id, 1);
        replicator_audit(r, &id, false);
    }
    if ((kinds & META_HOSTS) != 0 && r->doubted) {
        r->doubted = false;
        r->dirty = true; /* the host may be up again */
    }
    if ((kinds & META_DIRECTORY) != 0 && replicator_orphans_released(r)) {
        r->dirty = true;
    }
    if ((kinds & META_HOSTS) != 0 && r->backoffs.count > 0) {
        replicator_check_failed(r, true);
    }
    if (check_set_has_due(&r->checks, replicator_now(r))) {
        replicator_step_soon(r);
    }
}

/* --- life ----------------------------------------------------------------------------------- */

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
    map_init(&r->jobs);
    map_init(&r->backoffs);
    check_set_init(&r->checks);
    check_set_init(&r->audit.suspects);
    replicator_keepers_init(r);
    list_init(&r->queue);
    list_init(&r->running);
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
    while (!list_empty(&r->queue)) {
        forget_job(container_of(r->queue.next, struct job, node));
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
    replicator_step_soon(r);
}
