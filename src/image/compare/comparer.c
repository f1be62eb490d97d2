/*   state      what happens                             leaves when               to
 *   OPENING    the base's manifest and map are read     they are here             STEPPING
 *                                                       that fails or stalls      PASSING
 *   STEPPING   each step handles a window of one chunk  the image has ended       ENDED
 *   PASSING    the writer gets the image as it is       the image has ended       ENDED
 *
 * At midnight there are more snapshots than the host has memory for, so they take turns by the
 * step. While another upload waits, this one moves its backlog to files after each step, and gives
 * its buffers back. It queues again when its client has sent the next window. On a quiet host it
 * keeps the buffers, and one window fills while the other is compared.
 *
 * An upload that has given its base up goes on in steps, because its map must be completed. But
 * these need only one buffer and no turn. A stall or a full disk may be over soon, and should not
 * cost the rest of the night. So these only suspend the comparison, each time for longer.
 *
 * Everything that happens calls comparer_advance. */
#include <stdlib.h>

#include "image/compare/comparer_private.h"
#include "replica/writer_lent.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/log.h"

enum {
    STALL_MS = 30000,      /* proxies give up on a client that cannot send for a minute */
    SLOW_WINDOW_MS = 1000, /* how long a window may take to fill in scarce memory */
    HOLDING_TICK_MS = 100, /* how soon it notices that others want its buffers */
    TICK_MS = 1000,
    SUSPENSION_FIRST = 8, /* windows; more than sockets hold, so that a proxy sees progress */
    SUSPENSION_GROWTH = 4,
};

static uint64_t now_ms(const struct comparer *s)
{
    return loop_now_ms(s->ctx->loop);
}

static void advance_now(void *arg)
{
    comparer_advance(arg);
}

static void on_soon(struct timer *timer)
{
    comparer_advance(container_of(timer, struct comparer, soon));
}

static void on_tick(struct timer *timer)
{
    comparer_advance(container_of(timer, struct comparer, tick));
}

static void advance_soon(void *arg)
{
    struct comparer *s = arg;
    timer_start(&s->soon, 0);
}

static void buffer_returned(void *arg, void *buffer)
{
    struct comparer *s = arg;
    uint8_t *data = buffer;
    step_buffers_give(&s->buffers, &data);
    if (s->state == COMPARER_ENDED) {
        comparer_advance(s); /* a loop that stops has no timers */
    } else {
        advance_soon(s);
    }
}

uint8_t *comparer_take_buffer(struct comparer *s)
{
    uint8_t *buffer = step_buffers_take(&s->buffers);
    s->awaits_writer = buffer == NULL;
    return buffer;
}

/* --- the base ------------------------------------------------------------------------------- */

/* Not while the comparison runs. */
static void close_base(struct comparer *s)
{
    comparer_step_end_loan(s);
    comparison_drop_base(&s->comparison);
    s->run.needs = false;
    if (s->has_base) {
        s->has_base = false;
        stored_image_close(&s->base);
        if (s->base.ctx->chunks != NULL) {
            chunk_manifest_release(s->base.ctx->chunks, &s->base.id);
        }
    }
}

static void go_on_without_base(struct comparer *s)
{
    close_base(s);
    if (s->state == COMPARER_OPENING) {
        s->state = COMPARER_PASSING;
    }
}

static void report_uncompared(struct comparer *s, enum metric cause, const char *why)
{
    log_info("image", "the upload of image=%s goes on without comparing it with image=%s: %s",
             s->o.image, s->o.base->id, why);
    metric_add(cause, !s->counted);
    s->counted = true;
}

void comparer_give_up(struct comparer *s, enum metric cause, const char *why)
{
    report_uncompared(s, cause, why);
    go_on_without_base(s);
}

/* Not while the comparison runs. */
static void suspend(struct comparer *s, enum metric cause, const char *why)
{
    report_uncompared(s, cause, why);
    comparer_step_end_loan(s);
    comparison_suspend(&s->comparison);
    s->run.needs = false;
    s->suspension = s->suspension > 0 ? s->suspension * SUSPENSION_GROWTH : SUSPENSION_FIRST;
    s->resumes_at = s->windows + s->suspension;
}

static bool compares(const struct comparer *s)
{
    return s->has_base && !s->comparison.suspended;
}

static bool may_resume(const struct comparer *s)
{
    return s->has_base && s->comparison.suspended && s->windows >= s->resumes_at && !s->finishing;
}

/* The stored form of a larger base could leave a manifest no room for the new chunks. */
static bool is_too_large(const struct manifest *stored)
{
    return stored->size > (uint64_t)manifest_size_max(stored->chunk_bytes) / 2;
}

static void base_opened(struct stored_image *base, int status)
{
    struct comparer *s = container_of(base, struct comparer, base);
    if (status != 0) {
        comparer_give_up(s, METRIC_uploads_uncompared_base_lost, "that cannot be read");
    } else if (is_too_large(base->manifest)) {
        comparer_give_up(s, METRIC_uploads_uncompared_base_too_large, "that is too large");
    } else {
        comparison_init(&s->comparison, base->manifest, base->map);
        replica_writer_digest_by_chunks(s->o.writer);
        writer_lent_begin(s->o.writer, buffer_returned, s);
        s->state = COMPARER_STEPPING;
    }
    comparer_advance(s);
}

static void open_base(struct comparer *s)
{
    const struct base *base = s->o.base;
    struct replica_ctx *ctx = s->ctx->replica;
    sources_init(&s->sources, ctx->self, base->holders, base->holder_count);
    s->base = (struct stored_image){.ctx = ctx,
                                    .id = base->manifest,
                                    .mapped = base->mapped,
                                    .lends = true,
                                    .sources = &s->sources,
                                    .on_open = base_opened};
    s->has_base = true;
    if (ctx->chunks != NULL) {
        chunk_manifest_hold(ctx->chunks, &base->manifest);
    }
    if (stored_image_open(&s->base) != 0) {
        comparer_give_up(s, METRIC_uploads_uncompared_base_lost, err_text(TSR_ENOMEM));
    }
}

/* --- stalls --------------------------------------------------------------------------------- */

/* Whether each of the image's windows has begun its step. */
static bool is_at_end(const struct comparer *s)
{
    return s->finishing && backlog_size(&s->backlog) == 0;
}

/* Waiting for the hosts does not count, because an uncompared upload would wait even longer. */
static void count_stall(struct comparer *s)
{
    if ((s->paused || s->finishing) && !s->awaits_writer) {
        s->stalled_ms += now_ms(s) - s->counted_ms;
    }
    s->counted_ms = now_ms(s);
}

static void end_long_stall(struct comparer *s)
{
    if (!compares(s) || s->running) {
        return;
    }
    uint64_t read_ms = s->loan != NULL ? now_ms(s) - s->asked_ms : 0;
    if (s->stalled_ms < STALL_MS && read_ms < STALL_MS) {
        return;
    }
    if (is_at_end(s) && comparer_step_is_over(s)) {
        go_on_without_base(s); /* everything was compared */
    } else if (read_ms >= STALL_MS / 2 || s->state == COMPARER_OPENING) {
        comparer_give_up(s, METRIC_uploads_uncompared_stalled, "that is read too slowly");
    } else {
        suspend(s, METRIC_uploads_uncompared_stalled,
                "this host is so busy that the upload has waited for 30 seconds");
    }
}

/* --- taking turns --------------------------------------------------------------------------- */

/* Whether the next step needs nothing more from the client. */
static bool can_step(const struct comparer *s)
{
    return s->finishing || backlog_size(&s->backlog) >= s->ctx->replica->chunk_bytes;
}

static bool wants_buffers(const struct comparer *s)
{
    const struct backlog *b = &s->backlog;
    bool in_file = b->busy || b->window_file.size > 0;
    bool to_file = backlog_has_files(b) && (in_file || step_buffers_scarce(&s->buffers));
    return can_step(s) || (b->rest.size > 0 && !to_file);
}

/* Returns whether it has the buffers for a step. */
static bool get_buffers(struct comparer *s)
{
    struct step_buffers *buffers = &s->buffers;
    if (buffers->state == STEP_NONE && may_resume(s)) {
        log_info("image", "the upload of image=%s tries to compare again", s->o.image);
        comparison_resume(&s->comparison);
        step_buffers_need_all(buffers);
    }
    if (!compares(s) && (buffers->state != STEP_HELD || s->comparison.stopped)) {
        step_buffers_need_one(buffers);
    }
    if (buffers->state == STEP_NONE) {
        step_buffers_trim(buffers, false);
        if (!wants_buffers(s)) {
            return false;
        }
        s->served = false;
        s->awaits_writer = buffers->owned > 0;
    }
    return !s->awaits_writer && step_buffers_ask(buffers);
}

/* Whether other uploads have a better use for the buffers. */
static bool is_in_the_way(const struct comparer *s)
{
    if (can_step(s)) {
        return s->served && !is_at_end(s) && step_buffers_wanted(&s->buffers);
    }
    return step_buffers_wanted(&s->buffers) ||
           (now_ms(s) - s->window_ms >= SLOW_WINDOW_MS && backlog_has_files(&s->backlog) &&
            step_buffers_scarce(&s->buffers));
}

/* It is in the way, and has no file. So it keeps no more than any other upload, on the same terms.
 */
static void stay(struct comparer *s)
{
    if (compares(s)) {
        suspend(s, METRIC_uploads_uncompared_no_file,
                "memory is scarce, and this host's disk cannot take a temporary file");
    } else if (!s->paused && !s->finishing && now_ms(s) - s->fed_ms >= WRITER_SILENT_MS) {
        s->status = TSR_EUNAVAILABLE;
    }
}

/* Returns whether the upload is giving its buffers back, or has done so. */
static bool make_way(struct comparer *s)
{
    struct backlog *b = &s->backlog;
    bool just_came = !s->served && b->filling.data == NULL && b->rest.size > 0;
    if (!s->leaving && !may_resume(s) && (just_came || !is_in_the_way(s))) {
        return false;
    }
    s->leaving = !backlog_put_away(b);
    if (s->leaving) {
        return true;
    }
    if (backlog_is_away(b)) {
        step_buffers_leave(&s->buffers);
        advance_soon(s);
        return true;
    }
    if (step_buffers_wanted(&s->buffers)) {
        stay(s);
    }
    return false;
}

/* Lets the client's bytes gather in a buffer, if there is one for them. */
static void fill_window(struct comparer *s)
{
    struct backlog *b = &s->backlog;
    if (b->filling.data == NULL && !b->busy && !is_at_end(s)) {
        uint8_t *buffer = comparer_step_is_over(s) ? comparer_take_buffer(s)
                                                   : step_buffers_take_ahead(&s->buffers);
        s->window_ms = now_ms(s);
        if (buffer != NULL) {
            backlog_use_buffer(b, buffer);
        }
    }
    backlog_gather(b, false);
}

static void begin_end(struct comparer *s)
{
    const struct comparison *c = &s->comparison;
    /* A small base can be lost altogether before enough reads have failed to give it up. */
    if (c->base.failures > 0 && c->builder.new_bytes == c->builder.all_bytes) {
        comparer_give_up(s, METRIC_uploads_uncompared_base_lost, "that cannot be read");
    }
    close_base(s);
    step_buffers_give(&s->buffers, &s->backlog.filling.data);
    comparer_step_end(s);
}

static void begin_step(struct comparer *s)
{
    struct backlog *b = &s->backlog;
    if (!get_buffers(s) || b->busy || make_way(s) || !backlog_bring_back(b)) {
        return;
    }
    if (is_at_end(s)) {
        begin_end(s);
    } else if (!compares(s) && !s->comparison.stopped) {
        comparer_step_stop(s);
    } else {
        fill_window(s);
        if (can_step(s) && b->filling.data != NULL && !b->busy) {
            s->served = true;
            comparer_step_window(s);
        }
    }
}

/* --- the states ----------------------------------------------------------------------------- */

/* Returns whether the writer has everything. */
static bool step_more(struct comparer *s)
{
    s->awaits_writer = false;
    comparer_step_more(s);
    if (comparer_step_is_over(s) && !s->ends) {
        begin_step(s);
    }
    bool in_step = !comparer_step_is_over(s);
    if (in_step && !may_resume(s)) {
        fill_window(s);
    }
    backlog_gather(&s->backlog, s->buffers.state != STEP_HELD || step_buffers_scarce(&s->buffers));
    step_buffers_trim(&s->buffers, in_step && s->backlog.filling.data != NULL);
    writer_lent_await(s->o.writer, s->awaits_writer && (s->paused || s->finishing));
    return s->ends && !in_step;
}

static bool pass_more(struct comparer *s)
{
    struct buf *rest = &s->backlog.rest;
    if (rest->size > 0) {
        s->writer_full = !replica_writer_write(s->o.writer, rest->data, rest->size);
        buf_free(rest);
    }
    return s->finishing;
}

static bool passes_at_once(const struct comparer *s)
{
    return s->state == COMPARER_PASSING && s->backlog.rest.size == 0;
}

static bool is_full(const struct comparer *s)
{
    if (passes_at_once(s)) {
        return s->writer_full;
    }
    return s->state != COMPARER_STEPPING || s->backlog.status != 0 || backlog_is_full(&s->backlog);
}

static int failure(const struct comparer *s)
{
    return s->status != 0 ? s->status : s->backlog.status;
}

/* --- the end -------------------------------------------------------------------------------- */

static int sum_up(struct comparer *s)
{
    const struct map_builder *b = &s->comparison.builder;
    s->result.compared = true;
    s->result.mapped = !b->is_plain;
    s->result.all_bytes = b->all_bytes;
    s->result.new_bytes = b->new_bytes;
    log_info("image", "image=%s was compared with image=%s: %llu of its %llu KiB are new",
             s->o.image, s->o.base->id, (unsigned long long)b->new_bytes >> 10,
             (unsigned long long)b->size >> 10);
    return map_builder_manifest(b, &s->result.manifest);
}

/* Frees what no job and no writer is using. Returns whether that was everything. */
static bool release(struct comparer *s)
{
    timer_stop(&s->soon);
    timer_stop(&s->tick);
    if (!s->running) {
        close_base(s);
    }
    bool idle = !s->running && s->digesting == 0 && backlog_close(&s->backlog);
    if (idle) {
        step_buffers_give(&s->buffers, &s->working.data);
        step_buffers_give(&s->buffers, &s->out);
        comparison_free(&s->comparison);
        s->comparison = (struct comparison){0};
    }
    step_buffers_leave(&s->buffers);
    return idle && s->buffers.owned == 0;
}

static void end(struct comparer *s)
{
    struct err err = {0};
    int status = failure(s) == 0 && s->state == COMPARER_STEPPING ? sum_up(s) : failure(s);
    if (status == TSR_ECORRUPT) {
        log_error("image", "the map of image=%s has failed its check, so it is not stored",
                  s->o.image);
        status = err_set(&err, TSR_EUNAVAILABLE, COMPARER_FAILED_CHECK);
    } else if (status == TSR_EUNAVAILABLE) {
        (void)err_set(&err, status, WRITER_SILENT_TEXT);
    } else if (status == TSR_EIO) {
        (void)err_set(&err, status, SPILL_LOST_TEXT);
    }
    s->state = COMPARER_ENDED;
    (void)release(s);
    s->o.on_end(s->o.arg, status, &s->result, &err);
}

static void comparer_free(struct comparer *s)
{
    void (*cb)(void *arg) = s->on_closed;
    void *arg = s->o.arg;
    step_buffers_free(&s->buffers);
    for (size_t i = 0; i < COMPARER_DIGESTS; i++) {
        digest_free(s->digests[i].digest);
    }
    free(s);
    if (cb != NULL) {
        cb(arg);
    }
}

/* A callback may close the stage, so each comes last. */
void comparer_advance(struct comparer *s)
{
    bool ended = false;
    if (s->state == COMPARER_ENDED) {
        if (release(s) && s->closed) {
            comparer_free(s);
        }
        return;
    }
    count_stall(s);
    end_long_stall(s);
    if (failure(s) == 0 && s->state != COMPARER_OPENING) {
        ended = s->state == COMPARER_STEPPING ? step_more(s) : pass_more(s);
    }
    timer_start(&s->tick, s->buffers.state == STEP_HELD ? HOLDING_TICK_MS : TICK_MS);
    if (ended || failure(s) != 0) {
        end(s);
    } else if (s->paused && !s->finishing && !is_full(s)) {
        s->paused = false;
        s->stalled_ms = 0;
        s->fed_ms = now_ms(s);
        s->o.on_drain(s->o.arg);
    }
}

/* --- the owner's calls ---------------------------------------------------------------------- */

bool comparer_write(struct comparer *s, const void *data, size_t size)
{
    if (passes_at_once(s)) {
        s->writer_full = !replica_writer_write(s->o.writer, data, size);
        s->paused = s->writer_full;
        return !s->paused;
    }
    count_stall(s);
    s->fed_ms = now_ms(s);
    bool needs_room = backlog_add(&s->backlog, data, size);
    s->paused = is_full(s);
    if (s->paused || needs_room) {
        advance_soon(s);
    }
    return !s->paused;
}

void comparer_next_is(struct comparer *s, const struct chunk_id *chunk)
{
    if (passes_at_once(s)) {
        replica_writer_next_is(s->o.writer, chunk);
    } else if (backlog_size(&s->backlog) == 0) {
        s->backlog.filling.id = *chunk;
        s->backlog.filling.named = true;
    }
}

void comparer_hash_on(struct comparer *s, struct pool *pool)
{
    s->o.pool = pool;
}

void comparer_writer_drained(struct comparer *s)
{
    s->writer_full = false;
    advance_soon(s);
}

void comparer_finish(struct comparer *s)
{
    count_stall(s);
    s->finishing = true;
    advance_soon(s);
}

void comparer_close(struct comparer *s, void (*cb)(void *arg))
{
    s->state = COMPARER_ENDED;
    s->closed = true;
    s->on_closed = cb;
    comparer_advance(s);
}

struct comparer *comparer_new(struct image_ctx *ctx, const struct comparer_options *options)
{
    static const enum digest_kind kinds[COMPARER_DIGESTS] = {DIGEST_MD5, DIGEST_SHA512};
    struct comparer *s = malloc(sizeof(*s));
    if (s == NULL) {
        return NULL;
    }
    *s = (struct comparer){.ctx = ctx, .o = *options};
    s->backlog = (struct backlog){.ctx = ctx->replica,
                                  .buffers = &s->buffers,
                                  .comparison = &s->comparison,
                                  .on_done = advance_now,
                                  .arg = s};
    timer_init(&s->soon, ctx->loop, on_soon);
    timer_init(&s->tick, ctx->loop, on_tick);
    bool good = step_buffers_init(&s->buffers, ctx, options->project, advance_soon, s) == 0;
    for (size_t i = 0; i < COMPARER_DIGESTS; i++) {
        s->digests[i] = (struct digest_job){.s = s, .digest = digest_new(kinds[i])};
        good = good && s->digests[i].digest != NULL;
    }
    if (!good) {
        comparer_free(s);
        return NULL;
    }
    open_base(s);
    return s;
}
