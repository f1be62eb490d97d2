/* One step of a snapshot's upload. Two jobs add the window to the image's digests, and a third runs
 * the comparison, again and again. Between two runs the writer gets a chunk, or one of the base is
 * borrowed. A loan lasts for one run, and begins only when there is a buffer for the writer's copy.
 * So the readers' memory is never held while a client or another host is waited for.
 *
 * A window that is stored as it is, and a finished chunk of new bytes, go to the writer in their
 * own buffers. So an upload that has given its base up gets by with a single one. */
#include <string.h>

#include "image/compare/comparer_private.h"
#include "replica/writer_lent.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"

/* --- the base ------------------------------------------------------------------------------- */

void comparer_step_end_loan(struct comparer *s)
{
    loan_end(s->loan);
    s->loan = NULL;
    s->lent = NULL;
}

static void lent(void *arg, int status, const void *data)
{
    struct comparer *s = arg;
    s->run.needs = false;
    s->lent = data;
    if (status != 0) {
        comparer_step_end_loan(s);
        if (!comparison_chunk_failed(&s->comparison)) {
            comparer_give_up(s, METRIC_uploads_uncompared_base_lost,
                             "several chunks of that cannot be read");
        }
    }
    comparer_advance(s);
}

/* The writer takes an old chunk's name on trust, so the chunk is hashed. */
static void borrow(struct comparer *s)
{
    if (s->loan != NULL || (s->out == NULL && (s->out = comparer_take_buffer(s)) == NULL)) {
        return;
    }
    unsigned flags = LOAN_HASHED | LOAN_WITH_FRAME | loan_flags_for(&s->base, s->run.compares);
    s->asked_ms = loop_now_ms(s->ctx->loop);
    s->loan = loan_start(&s->base, s->run.number, flags, lent, s);
    if (s->loan == NULL) {
        comparer_give_up(s, METRIC_uploads_uncompared_base_lost, err_text(TSR_ENOMEM));
    }
}

/* --- the writer ----------------------------------------------------------------------------- */

/* The writer gets *@buffer, which has the chunk of the last run. */
static void store(struct comparer *s, uint8_t **buffer)
{
    struct named_chunk chunk = s->run.store;
    uint8_t *data = *buffer;
    *buffer = NULL;
    s->run.store = (struct named_chunk){0};
    replica_writer_next_is(s->o.writer, &chunk.id);
    if (chunk.data == s->lent) {
        struct chunk_frame frame = loan_frame(s->loan);
        replica_writer_next_frame(s->o.writer, frame.data, frame.size);
    }
    writer_lent_add(s->o.writer, data, chunk.size);
}

/* Passes on what the last run has finished. False: that must wait. */
static bool pass_on(struct comparer *s)
{
    const struct named_chunk *chunk = &s->run.store;
    if (s->working.data != NULL && !comparison_needs_chunk(&s->comparison)) {
        if (s->digesting > 0) {
            return false;
        }
        if (chunk->data == s->working.data) {
            store(s, &s->working.data);
        }
        step_buffers_give(&s->buffers, &s->working.data);
    }
    if (chunk->size > 0 && chunk->data == s->comparison.builder.fresh) {
        store(s, &s->comparison.builder.fresh);
    } else if (chunk->size > 0 && (s->out != NULL || (s->out = comparer_take_buffer(s)) != NULL)) {
        memcpy(s->out, chunk->data, chunk->size);
        store(s, &s->out);
    }
    return chunk->size == 0;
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
    comparer_advance(s);
}

static bool stores_old_chunk(const struct comparer *s)
{
    return s->run.store.size > 0 && s->run.store.data == s->lent;
}

static void compare_run(struct work *work)
{
    struct comparer *s = container_of(work, struct comparer, work);
    s->run = comparison_run(&s->comparison, s->lent);
    if (stores_old_chunk(s)) {
        memcpy(s->out, s->lent, s->run.store.size);
    }
}

static void compare_done(struct work *work)
{
    struct comparer *s = container_of(work, struct comparer, work);
    s->running = false;
    if (s->run.status != 0 && s->run.status != TSR_EAGAIN) {
        s->status = s->run.status;
    } else if (s->state == COMPARER_STEPPING && stores_old_chunk(s)) {
        store(s, &s->out);
    }
    comparer_step_end_loan(s);
    comparer_advance(s);
}

/* --- a step --------------------------------------------------------------------------------- */

bool comparer_step_is_over(const struct comparer *s)
{
    return !s->running && s->run.status == 0 && s->run.store.size == 0 && s->working.data == NULL;
}

void comparer_step_more(struct comparer *s)
{
    struct map_builder *builder = &s->comparison.builder;
    if (s->running || !pass_on(s)) {
        return;
    }
    if (s->run.status == 0) {
        step_buffers_give(&s->buffers, &s->out);
        if (builder->fresh_size == 0) {
            step_buffers_give(&s->buffers, &builder->fresh);
        }
        return;
    }
    if (s->working.data != NULL && !s->comparison.stopped && builder->fresh == NULL) {
        step_buffers_give(&s->buffers, &s->out);
        if ((builder->fresh = comparer_take_buffer(s)) == NULL) {
            return;
        }
    }
    if (s->run.needs) {
        borrow(s);
    }
    if (!s->run.needs) {
        s->running = true;
        s->work = (struct work){.loop = s->ctx->loop, .run = compare_run, .done = compare_done};
        pool_submit(s->o.pool, &s->work);
    }
}

static void begin(struct comparer *s)
{
    s->run = (struct comparison_step){.status = TSR_EAGAIN};
    comparer_step_more(s);
}

void comparer_step_window(struct comparer *s)
{
    struct window *w = &s->working;
    *w = backlog_take_window(&s->backlog);
    s->windows++;
    if (s->comparison.stopped) {
        memset(w->data + w->size, 0, s->ctx->replica->chunk_bytes - w->size);
    }
    comparison_add(&s->comparison, w->data, w->size, w->named ? &w->id : NULL);
    for (struct digest_job *job = s->digests; job < s->digests + COMPARER_DIGESTS; job++) {
        job->work = (struct work){.loop = s->ctx->loop, .run = digest_run, .done = digest_done};
        s->digesting++;
        pool_submit(s->o.pool, &job->work);
    }
    begin(s);
}

void comparer_step_stop(struct comparer *s)
{
    comparison_stop(&s->comparison);
    begin(s);
}

void comparer_step_end(struct comparer *s)
{
    uint8_t md5[16], sha512[64];
    digest_final(s->digests[0].digest, md5);
    digest_final(s->digests[1].digest, sha512);
    hex_encode(md5, sizeof(md5), s->result.checksum);
    hex_encode(sha512, sizeof(sha512), s->result.sha512);
    comparison_finish(&s->comparison, md5, sha512);
    s->ends = true;
    begin(s);
}
