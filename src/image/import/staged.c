/* The source of glance-direct: reads the staged data from the hosts that have it. */
#include <string.h>

#include "image/import/job.h"

enum { READ_ATTEMPTS = 5, READ_AGAIN_MS = 3000 };

static import_step read_begin;
static void resume(struct import_job *job);

static void stop(struct import_job *job)
{
    replica_reader_close(job->staged.reader);
    job->staged.reader = NULL;
}

/* Hosts may come back, or replicators may make a copy elsewhere. So reading begins anew after a
 * while, unless the data was being written somewhere. */
static void read_failed(struct import_job *job, int status)
{
    struct err err = {0};
    stop(job);
    if (++job->staged.attempts < READ_ATTEMPTS && status != TSR_ECANCELED && job->in_place) {
        import_data_close(job);
        import_job_delay(job, READ_AGAIN_MS, read_begin);
        return;
    }
    (void)err_set(&err, status, "The staged data could not be read: %s.", err_text(status));
    import_job_check_data(job, status, &err);
}

static void on_piece(void *arg, int status, const struct replica_piece *piece)
{
    struct import_job *job = arg;
    job->staged.reading = false;
    if (status != 0) {
        read_failed(job, status);
    } else if (piece->size == 0) {
        stop(job);
        import_job_run(job, import_data_end);
    } else if (import_data_write(job, piece->data, piece->size)) {
        resume(job);
    }
}

static void resume(struct import_job *job)
{
    if (!job->staged.reading) { /* the pipeline may drain while the data is opened again */
        job->staged.reading = true;
        replica_reader_next(job->staged.reader, on_piece, job);
    }
}

static void on_open(void *arg, int status, uint64_t size)
{
    struct import_job *job = arg;
    (void)size;
    job->staged.reading = false;
    if (status != 0) {
        read_failed(job, status);
    } else {
        resume(job);
    }
}

static int reader_open(struct import_job *job, struct err *err)
{
    struct import_staged *s = &job->staged;
    (void)err;
    s->reading = true;
    int rv = replica_reader_open(job->ctx->replica, &s->manifest, 0, UINT64_MAX, s->holders.ids,
                                 s->holders.count, false, on_open, job, &s->reader);
    if (rv != 0) {
        read_failed(job, rv);
    } else {
        replica_reader_in_memory(s->reader);
        replica_reader_trace(s->reader, job->id, job->request);
    }
    return 0;
}

static int read_begin(struct import_job *job, struct err *err)
{
    int rv = import_data_open(job, err);
    return rv != 0 ? rv : reader_open(job, err);
}

int import_staged_begin(struct import_job *job, const json_t *record, struct err *err)
{
    static const struct import_source source = {
        .resume = resume, .stop = stop, .again = reader_open};
    struct import_staged *s = &job->staged;
    const char *hex = json_str_or(record, "manifest", "");
    if (hex_decode(hex, strlen(hex), s->manifest.bytes, 32) != 0) {
        return TSR_EINTERNAL;
    }
    s->holders.count = upload_hosts_holding(job->ctx, record, s->holders.ids);
    job->total = json_int(record, "size", -1);
    job->source = &source;
    return read_begin(job, err);
}
