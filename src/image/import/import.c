/* An import from the request to its end.
 *
 *   ASKING ----> RUNNING ----> FINISHING ----> ENDED
 *     |             |              |             ^
 *     `-> refused   `--------------+-> FAILING --'
 *
 * These are the states of the import's session. ASKING: the checks, the look-up of the URL's name
 * (import/start.c), and import.start or import.claim until its outcome is known. RUNNING: the data
 * goes from its source (import/source.c) into a pipeline (import/data.c). FINISHING: the pipeline
 * sends import.finish. FAILING: import.fail until its outcome is known. The commands carry the
 * session, so a late one changes nothing.
 *
 * If the image was deleted or the import was assigned to another host, the job notices that every
 * two seconds, or because a command is refused. It then ends silently. It also ends silently when
 * the process stops, and the import waits for the next runner. A job is freed when nothing of it is
 * in flight (import_job_maybe_free). */
#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "image/import/job.h"
#include "image/webhook/notice.h"
#include "tessera/base/backoff.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"

enum { CHECK_MS = 2000 };

static void fail_send(struct import_job *job);

/* --- life ----------------------------------------------------------------------------------- */

static void on_check(struct timer *timer);
static void on_wait(struct timer *timer);
static void on_fail_task(struct task *task);

struct import_job *import_job_new(struct image_importer *i, const char *image_id)
{
    struct import_job *job = calloc(1, sizeof(*job));
    struct loop *loop = i->ctx->loop;
    if (job == NULL) {
        return NULL;
    }
    job->importer = i;
    job->ctx = i->ctx;
    (void)str_copy(job->id, sizeof(job->id), image_id);
    pipeline_session_id(i->ctx, job->session);
    hex_encode(job->session, SESSION_ID_SIZE, job->session_hex);
    loop_random(loop, job->command, sizeof(job->command));
    job->remote_size = UINT64_MAX;
    job->fail_task.run = on_fail_task;
    timer_init(&job->timer, loop, NULL);
    timer_init(&job->check, loop, on_check);
    timer_init(&job->wait, loop, on_wait);
    list_push(&i->jobs, &job->node);
    return job;
}

void import_job_maybe_free(struct import_job *job)
{
    struct image_importer *i = job->importer;
    if (job->state != JOB_ENDED || job->submitting || job->reporting || job->resolving ||
        job->pipelines > 0 || job->task_posted || job->fetch != NULL || job->unpacking ||
        import_convert_busy(job)) {
        return;
    }
    timer_stop(&job->timer);
    timer_stop(&job->check);
    timer_stop(&job->wait);
    list_remove(&job->node);
    json_decref(job->start);
    json_decref(job->method);
    json_decref(job->image);
    buf_free(&job->remote);
    buf_free(&job->packed);
    unpack_free(job->unpack);
    import_convert_free(job);
    free(job->unpacked);
    if (job->token != NULL) {
        explicit_bzero(job->token, strlen(job->token));
    }
    free(job->token);
    free(job->guard);
    free(job->url);
    free(job);
    if (i->closing && list_empty(&i->jobs) && !i->busy) {
        i->close_cb(i->close_arg);
    }
}

/* Stops moving data. */
static void stop_moving(struct import_job *job)
{
    timer_stop(&job->timer);
    import_source_stop(job);
    import_data_stop(job);
}

void import_job_end(struct import_job *job)
{
    if (job->state == JOB_ENDED) {
        import_job_maybe_free(job);
        return;
    }
    stop_moving(job);
    timer_stop(&job->check);
    if (job->state != JOB_ASKING) {
        import_job_answer(job, 0, NULL); /* a caller that still waits can read the image */
    }
    job->state = JOB_ENDED;
    import_data_close(job);
    import_job_maybe_free(job);
}

/* Whether the import still belongs to this job. If that cannot be read now, we ask again later. */
static bool still_ours(struct import_job *job)
{
    json_t *image = NULL;
    int rv = change_read(job->ctx, job->id, &image);
    const char *session = json_str(json_obj(image, "session"), "id");
    bool ours =
        rv == 0 ? session != NULL && strcmp(session, job->session_hex) == 0 : rv != TSR_ENOENT;
    json_decref(image);
    return ours;
}

static void on_check(struct timer *timer)
{
    struct import_job *job = container_of(timer, struct import_job, check);
    if (job->state != JOB_ENDED && job->state != JOB_ASKING && !still_ours(job)) {
        log_info("image", "another host took over the import of image=%s task=%s", job->id,
                 job->task);
        import_job_end(job);
        return;
    }
    import_progress_check(job);
    timer_start(&job->check, CHECK_MS);
}

static void on_wait(struct timer *timer)
{
    import_job_answer(container_of(timer, struct import_job, wait), 0, NULL);
}

/* --- commands ------------------------------------------------------------------------------- */

static void submit(struct import_job *job, json_t *command, meta_submit_cb cb)
{
    job->submitting = true;
    job->submit = (struct meta_submit){
        .loop = job->ctx->loop, .command = tsr_need(command), .cb = cb, .arg = job};
    memcpy(job->submit.id, job->command, COMMAND_ID_SIZE);
    meta_submit(job->ctx->meta, &job->submit);
}

static void new_command(struct import_job *job)
{
    loop_random(job->ctx->loop, job->command, sizeof(job->command));
    job->retry_ms = 0;
}

void import_job_submit(struct import_job *job, json_t *command, meta_submit_cb cb)
{
    new_command(job);
    submit(job, command, cb);
}

static void retry_later(struct import_job *job, void (*cb)(struct timer *timer))
{
    timer_stop(&job->timer);
    timer_init(&job->timer, job->ctx->loop, cb);
    timer_start(&job->timer, backoff_next(&job->retry_ms, RESEND_FIRST_MS, RESEND_MAX_MS));
}

/* The outcome is not known yet, so the command is sent again. */
static bool again(const struct import_job *job, int status)
{
    return change_undecided(status) && status != TSR_ECANCELED && !job->importer->closing;
}

/* The same for a command without which the image would stay `importing`. */
static bool still_due(const struct import_job *job, int status)
{
    return change_still_due(status) && !job->importer->closing;
}

/* --- failing -------------------------------------------------------------------------------- */

static void fail_retry(struct timer *timer)
{
    fail_send(container_of(timer, struct import_job, timer));
}

static void fail_cb(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct import_job *job = req->arg;
    (void)result;
    (void)err;
    job->submitting = false;
    if (job->state == JOB_FAILING && still_due(job, status)) {
        retry_later(job, fail_retry);
        return;
    }
    import_job_answer(job, job->status, &job->err);
    import_job_end(job);
}

static void fail_send(struct import_job *job)
{
    submit(job,
           json_pack("{s:s, s:s, s:s, s:s}", "op", "import.fail", "id", job->id, "session",
                     job->session_hex, "message", job->err.msg),
           fail_cb);
}

void import_job_fail(struct import_job *job, int status, const struct err *err)
{
    if (job->state == JOB_FAILING || job->state == JOB_ENDED) {
        return;
    }
    stop_moving(job);
    job->status = status;
    bool has_text = err != NULL && err->msg[0] != 0 && utf8_valid(err->msg, strlen(err->msg));
    (void)err_set(&job->err, status, "%s", has_text ? err->msg : err_text(status));
    log_info("image", "import of image=%s task=%s failed: %s", job->id, job->task, job->err.msg);
    job->state = JOB_FAILING;
    new_command(job);
    fail_send(job);
}

static void on_fail_task(struct task *task)
{
    struct import_job *job = container_of(task, struct import_job, fail_task);
    struct err err = job->err;
    job->task_posted = false;
    if (job->state == JOB_RUNNING) {
        import_job_fail(job, job->status, &err);
    } else {
        import_job_maybe_free(job);
    }
}

void import_job_fail_later(struct import_job *job, int status, const struct err *err)
{
    if (job->state != JOB_RUNNING || job->status != 0) {
        return;
    }
    job->status = status;
    if (err != NULL && err->msg[0] != 0) {
        job->err = *err;
    } else {
        (void)err_set(&job->err, status, "%s", err_text(status));
    }
    job->task_posted = true;
    loop_post(job->ctx->loop, &job->fail_task);
}

/* --- asking --------------------------------------------------------------------------------- */

void import_job_answer(struct import_job *job, int status, const struct err *err)
{
    image_cb cb = job->cb;
    job->cb = NULL;
    if (cb == NULL) {
        return;
    }
    json_t *result = status == 0 ? json_pack("{s:s}", "task", job->task) : NULL;
    cb(job->cb_arg, status, result, err);
    json_decref(result);
}

static void ask_retry(struct timer *timer)
{
    import_job_ask(container_of(timer, struct import_job, timer));
}

static void ask_cb(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct import_job *job = req->arg;
    job->submitting = false;
    if (status != 0) {
        import_job_answer(job, status, err);
    }
    bool repeated = job->retry_ms > 0; /* an earlier attempt may have been applied */
    if (job->state == JOB_ASKING && (repeated ? still_due(job, status) : again(job, status))) {
        retry_later(job, ask_retry);
        return;
    }
    if (status != 0 || job->state != JOB_ASKING) {
        import_job_answer(job, status, err);
        import_job_end(job);
        return;
    }
    json_t *image = json_incref(json_obj(notice_result(result), "image"));
    const char *task = json_str(json_obj(image, "session"), "task");
    if (task != NULL && strcmp(task, job->task) != 0) {
        /* of an earlier request under the same key */
        (void)str_copy(job->task, sizeof(job->task), task);
        import_job_answer(job, 0, NULL);
        import_job_end(job);
        json_decref(image);
        return;
    }
    if (job->wait_ms > 0) {
        timer_start(&job->wait, job->wait_ms);
    } else {
        import_job_answer(job, 0, NULL);
    }
    job->state = JOB_RUNNING;
    timer_start(&job->check, CHECK_MS);
    import_source_begin(job, image);
    json_decref(image);
}

void import_job_ask(struct import_job *job)
{
    if (!job->taken_over && job->retry_ms == 0) { /* staged data begins to count as stored */
        json_t *image = NULL;
        (void)change_read(job->ctx, job->id, &image);
        int64_t size = job->kind == IMPORT_DIRECT ? json_int(image, "size", 0) : 0;
        json_decref(image);
        job->start = quota_guard(job->ctx, job->id, size, job->start);
    }
    submit(job, json_incref(job->start), ask_cb);
}
