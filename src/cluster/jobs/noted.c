/* Jobs that a client drives with one call after the other: a verification of images, a backup. The
 * host that answers the client notes each call here. A job has ended when a note says so, or when
 * it was not noted for some seconds. The notes travel in the host's reports, so the leader lists
 * them. The check of this host's chunk index travels with them. */
#include <stdlib.h>
#include <string.h>

#include "cluster/internal.h"
#include "cluster/jobs/jobs.h"
#include "cluster/jobs/noted_private.h"
#include "cluster/text.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/chunk/index_check.h"

enum { ENDED_MS = 10 * 1000 };

struct noted_jobs *noted_jobs_new(void)
{
    struct noted_jobs *jobs = tsr_need(calloc(1, sizeof(*jobs)));
    return jobs;
}

static struct noted_job *find(struct cluster *c, const char *id)
{
    for (size_t i = 0; i < NOTED_MAX; i++) {
        if (strcmp(c->noted_jobs->jobs[i].id, id) == 0) {
            return &c->noted_jobs->jobs[i];
        }
    }
    return NULL;
}

/* The place of a job that has ended, or else the oldest one. */
static struct noted_job *place(struct cluster *c)
{
    struct noted_jobs *noted = c->noted_jobs;
    struct noted_job *oldest = &noted->jobs[0];
    for (size_t i = 1; i < NOTED_MAX; i++) {
        oldest = noted->jobs[i].seen_ms < oldest->seen_ms ? &noted->jobs[i] : oldest;
    }
    return oldest;
}

bool job_note(struct cluster_op *op, const json_t *job)
{
    struct cluster *c = op->c;
    const char *id = json_str(job, "id"), *kind = json_str(job, "kind"), *by = job_asker(op);
    if (id == NULL || kind == NULL || strlen(id) >= sizeof(c->noted_jobs->jobs[0].id) ||
        id[0] == '\0') {
        return true;
    }
    struct noted_job *j = find(c, id);
    if (j == NULL) {
        j = place(c);
        *j = (struct noted_job){.begun_us = loop_wall_us(c->o.loop)};
        (void)str_copy(j->id, sizeof(j->id), id);
        (void)str_copy(j->kind, sizeof(j->kind), kind);
        (void)str_copy(j->by, sizeof(j->by), by != NULL ? by : "");
    }
    (void)str_copy(j->subject, sizeof(j->subject), json_str_or(job, "subject", ""));
    text_end_whole(j->by);
    text_end_whole(j->subject);
    j->done = json_int(job, "bytes_done", -1);
    j->total = json_int(job, "bytes_total", -1);
    j->seen_ms = json_bool(job, "ended", false) ? 0 : cluster_now(c);
    return !j->canceled;
}

/* Args: job. */
void job_op_note(struct cluster_op *op)
{
    bool goes_on = job_note(op, json_obj(op->args, "job"));
    op_done(op, 0, json_pack("{s:b}", "canceled", !goes_on), NULL);
}

/* Args: id. On the host that has noted the job. */
void job_op_stop(struct cluster_op *op)
{
    struct noted_job *j = find(op->c, json_str_or(op->args, "id", "-"));
    if (j == NULL) {
        op_fail(op, TSR_ENOENT, "the job has ended");
        return;
    }
    j->canceled = true;
    op_done(op, 0, json_object(), NULL);
}

static json_t *describe_index_check(struct cluster *c)
{
    struct chunks_check_progress check = chunks_check_progress(c->o.chunks);
    int64_t begun_us = loop_wall_us(c->o.loop) - (int64_t)check.running_ms * 1000;
    json_t *message =
        check.error != 0 ? json_sprintf("The last attempt has failed: %s. Check the host's disks.",
                                        err_text(check.error))
                         : json_sprintf("About %u %% done. The host deletes nothing until the end.",
                                        check.percent);
    return json_pack("{s:o,s:s,s:s,s:I,s:b,s:o}", "id",
                     json_sprintf("index-%llu", (unsigned long long)c->o.self), "kind",
                     "index-check", "subject", "chunk index", "begun_at", (json_int_t)begun_us,
                     "waiting", check.error != 0, "message", message);
}

void job_report(struct cluster *c, json_t *report)
{
    json_auto_t *list = json_array();
    for (size_t i = 0; i < NOTED_MAX; i++) {
        const struct noted_job *j = &c->noted_jobs->jobs[i];
        if (j->seen_ms != 0 && cluster_now(c) - j->seen_ms < ENDED_MS && !j->canceled) {
            json_array_append_new(list, json_pack("{s:s,s:s,s:s,s:s,s:I,s:I,s:I}", "id", j->id,
                                                  "kind", j->kind, "subject", j->subject, "by",
                                                  j->by, "begun_at", (json_int_t)j->begun_us,
                                                  "bytes_done", (json_int_t)j->done, "bytes_total",
                                                  (json_int_t)j->total));
        }
    }
    if (c->o.chunks != NULL && chunks_checking(c->o.chunks)) {
        json_array_append_new(list, describe_index_check(c));
    }
    if (json_array_size(list) > 0) {
        json_object_set(report, "jobs", list);
    }
}
