/*   state      what happens                             leaves when               to
 *   QUEUED     it waits for a turn and for its memory   it has both               OPENING
 *   OPENING    the base's manifest and map are read     they are here             COMPARING
 *   COMPARING  windows of one chunk are compared        the image has ended       ENDED
 *   PASSING    the writer gets the image as it is       the image has ended       ENDED
 *
 * The first two states end in PASSING if they fail or take too long.
 *
 * One window fills while the other is worked on: two jobs add it to the image's digests, and a
 * third runs the comparison, one step at a time. Between two steps the writer gets a chunk, or one
 * of the base is borrowed. A loan lasts for one step, and begins only when the writer can take a
 * chunk. So the readers' memory is never held while a client or another host is waited for.
 *
 * A window and the chunk for new bytes count towards the uploads' budget. The second window is
 * taken only while that is less than half used. Everything that happens calls `advance`. */
#include "image/compare/comparer.h"

#include <stdlib.h>
#include <string.h>

#include "image/compare/comparison.h"
#include "replica/loan.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/log.h"
#include "tessera/sys/turn.h"

enum {
    QUEUE_MS = 30000, /* proxies give up on a client that cannot send for a minute */
    MEMORY_AGAIN_MS = 100,
    READ_MS = 15000,       /* for one chunk of the base; by then a second host was asked */
    SLOW_GRACE_MS = 30000, /* all reads together may take this long, */
    SLOW_WINDOW_MS = 500,  /* and this much more for each window */
    CHARGED_CHUNKS = 2,
    DIGESTS = 2,
};

enum comparer_state { QUEUED, OPENING, COMPARING, PASSING, ENDED };

struct window {
    uint8_t *data;
    size_t size;
    struct chunk_id id;
    bool named;
};

struct digest_job {
    struct work work;
    struct comparer *s;
    struct digest *digest;
};

struct comparer {
    struct image_ctx *ctx;
    struct comparer_options o;
    enum comparer_state state;
    int status; /* a failure that is still to be reported */
    bool paused, writer_full, finishing, closed;
    void (*on_closed)(void *arg);
    struct timer soon, deadline;

    struct turn *turn;
    uint64_t queued_ms;
    unsigned charged; /* chunks */
    struct buf rest;  /* bytes for which no window has room */
    size_t rest_taken;
    struct window filling, working;
    uint8_t *spare;

    struct source_set sources;
    struct stored_image base;
    bool has_base;
    struct loan *loan;
    const void *lent;
    uint64_t asked_ms, waited_ms, windows;

    struct comparison comparison;
    struct comparison_step step; /* the last one; TSR_EAGAIN while more follow */
    struct work work;
    bool stepping, ends; /* `ends`: the steps are those of the image's end */
    struct digest_job digests[DIGESTS];
    unsigned digesting;
    struct comparer_result result;
};

static void advance(struct comparer *s);

static size_t chunk_bytes(const struct comparer *s)
{
    return s->ctx->replica->chunk_bytes;
}

static void advance_now(struct timer *timer)
{
    advance(container_of(timer, struct comparer, soon));
}

static void advance_soon(void *arg)
{
    struct comparer *s = arg;
    timer_start(&s->soon, 0);
}

/* --- memory --------------------------------------------------------------------------------- */

/* One more chunk must be free, or comparisons could leave their own writers no buffer. */
static bool charge(struct comparer *s, unsigned chunks)
{
    struct bufpool *pool = s->ctx->replica->upload_buffers;
    if (!bufpool_charge(pool, (chunks + 1) * chunk_bytes(s))) {
        return false;
    }
    bufpool_refund(pool, chunk_bytes(s));
    s->charged += chunks;
    return true;
}

static void refund(struct comparer *s, unsigned chunks)
{
    if (chunks > 0) {
        s->charged -= chunks;
        bufpool_refund(s->ctx->replica->upload_buffers, chunks * chunk_bytes(s));
    }
}

static void unmap(const struct comparer *s, uint8_t **data)
{
    if (*data != NULL) {
        buf_budget_unmap(NULL, *data, chunk_bytes(s));
        *data = NULL;
    }
}

static bool is_crowded(const struct comparer *s)
{
    return bufpool_crowded(s->ctx->replica->upload_buffers, 2);
}

/* Returns the memory of a second window, or NULL. */
static uint8_t *second_window(struct comparer *s)
{
    uint8_t *data = s->spare;
    s->spare = NULL;
    if (data == NULL && !s->finishing && !is_crowded(s) && charge(s, 1)) {
        data = buf_budget_map(NULL, chunk_bytes(s));
        refund(s, data == NULL);
    }
    return data;
}

static void end_window(struct comparer *s)
{
    uint8_t *data = s->working.data;
    s->working = (struct window){0};
    if (s->filling.data == NULL) {
        s->filling.data = data;
    } else if (is_crowded(s)) {
        unmap(s, &data);
        refund(s, 1);
    } else {
        s->spare = data;
    }
}

/* --- the base ------------------------------------------------------------------------------- */

static void end_loan(struct comparer *s)
{
    timer_stop(&s->deadline);
    loan_end(s->loan);
    s->loan = NULL;
    s->lent = NULL;
}

/* Not during a step. */
static void close_base(struct comparer *s)
{
    end_loan(s);
    comparison_drop_base(&s->comparison);
    s->step.needs = false;
    if (s->has_base) {
        s->has_base = false;
        stored_image_close(&s->base);
        if (s->base.ctx->chunks != NULL) {
            chunk_manifest_release(s->base.ctx->chunks, &s->base.id);
        }
    }
}

static void release_all(struct comparer *s)
{
    close_base(s);
    comparison_free(&s->comparison);
    s->comparison = (struct comparison){0};
    unmap(s, &s->filling.data);
    unmap(s, &s->working.data);
    unmap(s, &s->spare);
    refund(s, s->charged);
    turn_free(s->turn);
    s->turn = NULL;
}

static void give_up(struct comparer *s, const char *why)
{
    log_info("image", "the upload of image=%s goes on without comparing it with image=%s: %s",
             s->o.image, s->o.base->id, why);
    if (s->state == COMPARING) {
        close_base(s);
    } else {
        release_all(s);
        s->state = PASSING;
    }
}

static void too_slow(struct timer *timer)
{
    struct comparer *s = container_of(timer, struct comparer, deadline);
    give_up(s, "that is read too slowly");
    advance(s);
}

static void lent(void *arg, int status, const void *data)
{
    struct comparer *s = arg;
    timer_stop(&s->deadline);
    s->waited_ms += loop_now_ms(s->ctx->loop) - s->asked_ms;
    s->step.needs = false;
    s->lent = data;
    if (s->waited_ms > SLOW_GRACE_MS + s->windows * SLOW_WINDOW_MS) {
        give_up(s, "that is read too slowly");
    } else if (status != 0) {
        end_loan(s);
        if (!comparison_chunk_failed(&s->comparison)) {
            give_up(s, "several chunks of that cannot be read");
        }
    }
    advance(s);
}

/* The writer takes an old chunk's name on trust, so the chunk is hashed. */
static void borrow(struct comparer *s)
{
    s->asked_ms = loop_now_ms(s->ctx->loop);
    s->loan = loan_start(&s->base, s->step.number, LOAN_HASHED | LOAN_WITH_FRAME, lent, s);
    if (s->loan != NULL) {
        timer_start(&s->deadline, READ_MS);
    } else {
        give_up(s, err_text(TSR_ENOMEM));
        advance_soon(s);
    }
}

/* The stored form of a larger base could leave a manifest no room for the new chunks. */
static bool is_too_large(const struct manifest *stored)
{
    return stored->size > (uint64_t)manifest_size_max(stored->chunk_bytes) / 2;
}

static void base_opened(struct stored_image *base, int status)
{
    struct comparer *s = container_of(base, struct comparer, base);
    timer_stop(&s->deadline);
    if (status != 0 || is_too_large(base->manifest)) {
        give_up(s, status != 0 ? "that cannot be read" : "that is too large");
    } else {
        comparison_init(&s->comparison, base->manifest, base->map);
        replica_writer_digest_by_chunks(s->o.writer);
        s->state = COMPARING;
    }
    advance(s);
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
    s->state = OPENING;
    if (ctx->chunks != NULL) {
        chunk_manifest_hold(ctx->chunks, &base->manifest);
    }
    s->filling.data = buf_budget_map(NULL, chunk_bytes(s));
    if (s->filling.data == NULL || stored_image_open(&s->base) != 0) {
        give_up(s, err_text(TSR_ENOMEM));
    } else {
        timer_start(&s->deadline, READ_MS);
    }
}

static void leave_queue(struct comparer *s)
{
    bool has_turn = s->turn == NULL || turn_poll(s->turn, false) == SHARE_HELD;
    if (has_turn && charge(s, CHARGED_CHUNKS)) {
        open_base(s);
    } else if (loop_now_ms(s->ctx->loop) - s->queued_ms >= QUEUE_MS) {
        give_up(s, "buffers_upload_bytes has no room for another comparison");
    } else {
        timer_start(&s->soon, MEMORY_AGAIN_MS);
    }
}

/* --- jobs ----------------------------------------------------------------------------------- */

static void digest_run(struct work *work)
{
    struct digest_job *job = container_of(work, struct digest_job, work);
    digest_update(job->digest, job->s->working.data, job->s->working.size);
}

static void digest_done(struct work *work)
{
    struct comparer *s = container_of(work, struct digest_job, work)->s;
    s->digesting--;
    advance(s);
}

static void step_run(struct work *work)
{
    struct comparer *s = container_of(work, struct comparer, work);
    s->step = comparison_run(&s->comparison, s->lent);
}

static void store(struct comparer *s, const struct named_chunk *chunk)
{
    replica_writer_next_is(s->o.writer, &chunk->id);
    if (chunk->data == s->lent) {
        struct chunk_frame frame = loan_frame(s->loan);
        replica_writer_next_frame(s->o.writer, frame.data, frame.size);
    }
    s->writer_full = !replica_writer_write(s->o.writer, chunk->data, chunk->size);
}

static void step_done(struct work *work)
{
    struct comparer *s = container_of(work, struct comparer, work);
    s->stepping = false;
    if (s->step.status != 0 && s->step.status != TSR_EAGAIN) {
        s->status = s->step.status;
    } else if (!s->closed && s->state == COMPARING && s->step.store.size > 0) {
        store(s, &s->step.store);
    }
    end_loan(s);
    advance(s);
}

static void begin_window(struct comparer *s)
{
    s->working = s->filling;
    s->filling = (struct window){.data = second_window(s)};
    s->windows++;
    comparison_add(&s->comparison, s->working.data, s->working.size,
                   s->working.named ? &s->working.id : NULL);
    s->step = (struct comparison_step){.status = TSR_EAGAIN};
    for (struct digest_job *job = s->digests; job < s->digests + DIGESTS; job++) {
        job->work = (struct work){.loop = s->ctx->loop, .run = digest_run, .done = digest_done};
        s->digesting++;
        pool_submit(s->o.pool, &job->work);
    }
}

static void begin_end(struct comparer *s)
{
    uint8_t md5[16], sha512[64];
    digest_final(s->digests[0].digest, md5);
    digest_final(s->digests[1].digest, sha512);
    hex_encode(md5, sizeof(md5), s->result.checksum);
    hex_encode(sha512, sizeof(sha512), s->result.sha512);
    close_base(s);
    comparison_finish(&s->comparison, md5, sha512);
    s->step = (struct comparison_step){.status = TSR_EAGAIN};
    s->ends = true;
}

/* --- the states ----------------------------------------------------------------------------- */

/* Returns how many of the bytes the filling window has taken. */
static size_t fill(struct comparer *s, const void *data, size_t size)
{
    size_t room = s->filling.data != NULL ? chunk_bytes(s) - s->filling.size : 0;
    size = size < room ? size : room;
    if (size > 0) {
        memcpy(s->filling.data + s->filling.size, data, size);
        s->filling.size += size;
    }
    return size;
}

static void take_rest(struct comparer *s)
{
    if (s->rest.size > 0) {
        s->rest_taken += fill(s, s->rest.data + s->rest_taken, s->rest.size - s->rest_taken);
    }
    if (s->rest_taken == s->rest.size) {
        buf_free(&s->rest);
        s->rest_taken = 0;
    }
}

static bool is_full(const struct comparer *s)
{
    if (s->state == PASSING) {
        return s->writer_full;
    }
    return s->state != COMPARING || s->rest.size > 0 || s->filling.data == NULL ||
           s->filling.size == chunk_bytes(s);
}

/* Returns whether the writer has everything. */
static bool compare_more(struct comparer *s)
{
    if (s->stepping) {
        take_rest(s);
        return false;
    }
    if (s->working.data != NULL && s->step.status == 0 && s->digesting == 0) {
        end_window(s);
    }
    take_rest(s);
    bool all_here = s->finishing && s->rest.size == 0;
    if (s->working.data == NULL && !s->ends) {
        if (s->filling.size == chunk_bytes(s) || (all_here && s->filling.size > 0)) {
            begin_window(s);
            take_rest(s);
        } else if (all_here) {
            begin_end(s);
        }
    }
    if (s->step.status != TSR_EAGAIN) {
        return s->ends;
    }
    if (s->step.needs && s->loan == NULL && !s->writer_full) {
        borrow(s);
    } else if (!s->step.needs && (!s->writer_full || s->lent != NULL)) {
        s->stepping = true;
        s->work = (struct work){.loop = s->ctx->loop, .run = step_run, .done = step_done};
        pool_submit(s->o.pool, &s->work);
    }
    return false;
}

static bool pass_more(struct comparer *s)
{
    if (s->rest.size > 0) {
        s->writer_full = !replica_writer_write(s->o.writer, s->rest.data, s->rest.size);
        buf_free(&s->rest);
    }
    return s->finishing;
}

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

static void end(struct comparer *s)
{
    struct err err = {0};
    int status = s->status == 0 && s->state == COMPARING ? sum_up(s) : s->status;
    if (status == TSR_ECORRUPT) {
        log_error("image", "the map of image=%s has failed its check, so it is not stored",
                  s->o.image);
        status = err_set(&err, TSR_EUNAVAILABLE, COMPARER_FAILED_CHECK);
    }
    release_all(s);
    s->state = ENDED;
    s->o.on_end(s->o.arg, status, &s->result, &err);
}

static void comparer_free(struct comparer *s)
{
    void (*cb)(void *arg) = s->on_closed;
    void *arg = s->o.arg;
    release_all(s);
    timer_stop(&s->soon);
    buf_free(&s->rest);
    for (size_t i = 0; i < DIGESTS; i++) {
        digest_free(s->digests[i].digest);
    }
    free(s);
    if (cb != NULL) {
        cb(arg);
    }
}

/* A callback may close the stage, so each comes last. */
static void advance(struct comparer *s)
{
    bool idle = !s->stepping && s->digesting == 0, ended = false;
    if (s->closed && idle) {
        comparer_free(s);
        return;
    }
    if (s->closed || s->state == ENDED || (s->status != 0 && !idle)) {
        return;
    }
    if (s->status == 0 && s->state == QUEUED) {
        leave_queue(s);
    }
    if (s->status == 0 && (s->state == COMPARING || s->state == PASSING)) {
        ended = s->state == COMPARING ? compare_more(s) : pass_more(s);
    }
    if (ended || s->status != 0) {
        end(s);
    } else if (s->paused && !s->finishing && !is_full(s)) {
        s->paused = false;
        s->o.on_drain(s->o.arg);
    }
}

/* --- the owner's calls ---------------------------------------------------------------------- */

bool comparer_write(struct comparer *s, const void *data, size_t size)
{
    if (s->state == PASSING && s->rest.size == 0) {
        s->writer_full = !replica_writer_write(s->o.writer, data, size);
        s->paused = s->writer_full;
        return !s->paused;
    }
    s->filling.named = s->filling.named && s->filling.size + size >= chunk_bytes(s);
    size_t taken = s->state == COMPARING && s->rest.size == 0 ? fill(s, data, size) : 0;
    if (taken < size && buf_append(&s->rest, (const char *)data + taken, size - taken) != 0) {
        s->status = TSR_ENOMEM;
    }
    s->paused = is_full(s) || s->rest.size > 0 || s->status != 0;
    if (s->paused) {
        advance_soon(s);
    }
    return !s->paused;
}

void comparer_next_is(struct comparer *s, const struct chunk_id *chunk)
{
    if (s->state == PASSING && s->rest.size == 0) {
        replica_writer_next_is(s->o.writer, chunk);
    } else if (s->state == COMPARING && !is_full(s) && s->filling.size == 0) {
        s->filling.id = *chunk;
        s->filling.named = true;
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
    s->finishing = true;
    advance_soon(s);
}

void comparer_close(struct comparer *s, void (*cb)(void *arg))
{
    s->closed = true;
    s->on_closed = cb;
    if (!s->stepping) {
        close_base(s);
    }
    advance(s);
}

struct comparer *comparer_new(struct image_ctx *ctx, const struct comparer_options *options)
{
    static const enum digest_kind kinds[DIGESTS] = {DIGEST_MD5, DIGEST_SHA512};
    struct comparer *s = malloc(sizeof(*s));
    if (s == NULL) {
        return NULL;
    }
    *s = (struct comparer){.ctx = ctx, .o = *options, .queued_ms = loop_now_ms(ctx->loop)};
    timer_init(&s->soon, ctx->loop, advance_now);
    timer_init(&s->deadline, ctx->loop, too_slow);
    bool good =
        ctx->compare_shares == NULL || (s->turn = turn_new(ctx->loop, advance_soon, s)) != NULL;
    for (size_t i = 0; i < DIGESTS; i++) {
        s->digests[i] = (struct digest_job){.s = s, .digest = digest_new(kinds[i])};
        good = good && s->digests[i].digest != NULL;
    }
    if (!good) {
        comparer_free(s);
        return NULL;
    }
    if (s->turn != NULL) {
        (void)turn_queue(s->turn, ctx->compare_shares, options->project, 1, SHARE_KEPT);
    }
    advance_soon(s);
    return s;
}
