/* Writes an import's progress into its task, so that any host can show it. This happens only from
 * time to time, because each time is a command in the log. If a command is lost, the next one has
 * newer numbers. */
#include "image/import/job.h"
#include "tessera/base/assert.h"
#include "tessera/base/list.h"

enum { REPORT_CHECKS = 5 }; /* after this many checks: 10 s */

static void report_cb(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct import_job *job = req->arg;
    (void)result;
    (void)err;
    job->reporting = false;
    job->reported = status == 0 ? job->reported : 0;
    import_job_maybe_free(job);
}

static json_t *command(const struct import_job *job)
{
    return json_pack("{s:s, s:s, s:s, s:I, s:I}", "op", "import.progress", "id", job->id, "session",
                     job->session_hex, "bytes", (json_int_t)job->came, "total",
                     (json_int_t)import_source_size(job));
}

/* The first report comes soon, for a user who has just begun the import and looks. */
void import_progress_check(struct import_job *job)
{
    if (job->checks++ % REPORT_CHECKS != 0 || job->state != JOB_RUNNING || job->reporting ||
        job->came == job->reported) {
        return;
    }
    json_t *report = command(job);
    if (report == NULL) {
        return;
    }
    job->reported = job->came;
    job->reporting = true;
    job->report = (struct meta_submit){
        .loop = job->ctx->loop, .command = report, .cb = report_cb, .arg = job};
    loop_random(job->ctx->loop, job->report.id, COMMAND_ID_SIZE);
    meta_submit(job->ctx->meta, &job->report);
}
