#include "cli/replica/verify_job.h"

#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "cli/terminal/progress.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/client/interrupt.h"
#include "tessera/model/reason.h"
#include "tessera/sys/clock.h"

struct replica {
    const char *id, *host;
    bool quick, in_company;
    double bytes; /* its share of the image's size; 0 if it does not count as progress */
};

/* --- the progress --------------------------------------------------------------------------- */

void verify_job_clear_line(void)
{
    if (isatty(STDERR_FILENO) == 1) {
        (void)fprintf(stderr, "\r\033[K");
    }
}

/* "37 %, 12 min left: IMAGE on HOST". */
static void show_progress(const struct verify_job *job, const struct replica *replica, double share)
{
    char left[32];
    uint64_t ms = clock_now_ms() - job->began_ms;
    if (isatty(STDERR_FILENO) == 1 && !job->cli->quiet) {
        verify_job_clear_line();
        (void)fprintf(stderr, "%d %%, ", (int)(share * 100));
        if (ms >= 2000 && share > 0) {
            format_duration((uint64_t)((1 - share) / share * (double)ms / 1000) + 1, left);
            (void)fprintf(stderr, "%s left: ", left);
        }
        (void)fprintf(stderr, "%s on %.14s", replica->id, replica->host);
    }
}

/* A further @part of the replica is done, for which its host has read @bytes. Hosts read only what
 * is stored, which is less than the sizes say. So the total follows from the share that is done. */
static void note_progress(struct verify_job *job, const struct replica *replica, double part,
                          int64_t bytes)
{
    (void)pthread_mutex_lock(&job->lock);
    job->done_bytes += replica->bytes * part;
    double share = job->done_bytes < job->all_bytes ? job->done_bytes / job->all_bytes : 1;
    int64_t done = json_int(job->record, "bytes_done", 0) + bytes;
    json_set_int(job->record, "bytes_done", done);
    if (share > 0 && done > 0) {
        json_set_int(job->record, "bytes_total", (int64_t)((double)done / share));
    }
    show_progress(job, replica, share);
    (void)pthread_mutex_unlock(&job->lock);
}

bool verify_job_is_canceled(const struct verify_job *job)
{
    return atomic_load(&job->canceled) || (interrupt_came() && !job->ignores_signal);
}

void verify_job_ignore_cancel(struct verify_job *job)
{
    atomic_store(&job->canceled, false);
    job->ignores_signal = true;
}

/* --- one replica ---------------------------------------------------------------------------- */

static json_t *slice_request(struct verify_job *job, const struct replica *replica, int64_t from)
{
    (void)pthread_mutex_lock(&job->lock);
    json_t *body = json_pack("{s:s,s:I,s:b,s:o}", "host", replica->host, "from", (json_int_t)from,
                             "quick", replica->quick, "job", json_deep_copy(job->record));
    job->listed = true;
    (void)pthread_mutex_unlock(&job->lock);
    if (!replica->quick) {
        json_set_int(body, "run", job->run);
    }
    return tsr_need(body);
}

/* A proxy may limit a client's calls at once. A host's own refusal has a message. */
static bool is_one_too_many(int status, const json_t *answer)
{
    return status == 429 ||
           (status == 503 && json_str(json_obj(answer, "error"), "message") == NULL);
}

/* Returns {image, host, damaged | unknown}, or NULL if it was canceled or must be read alone. */
static json_t *read_replica(struct verify_job *job, struct connection *conn,
                            const struct replica *replica)
{
    char path[600];
    int64_t damaged = 0, next = 0;
    double part = 0;
    json_auto_t *result =
        tsr_need(json_pack("{s:s,s:s}", "image", replica->id, "host", replica->host));
    (void)snprintf(path, sizeof(path), "/v1/images/%.255s/verify", replica->id);
    while (!verify_job_is_canceled(job)) {
        json_auto_t *answer = NULL, *body = slice_request(job, replica, next);
        int status = connection_try(conn, "POST", path, body, &answer);
        if (reason_of_reply(status, answer) == REASON_JOB_CANCELED) {
            atomic_store(&job->canceled, true);
            break;
        }
        if (replica->in_company && is_one_too_many(status, answer)) {
            break;
        }
        if (status != 200) {
            note_progress(job, replica, 1 - part, 0);
            json_set_str(result, "unknown", connection_trouble(conn, status, answer));
            return json_incref(result);
        }
        damaged += json_int(answer, "bad", 0) + json_int(answer, "gone", 0);
        next = json_int(answer, "next", 0);
        int64_t count = json_int(answer, "chunks", 0);
        double before = part;
        part = count > 0 ? (double)next / (double)count : 1;
        note_progress(job, replica, part - before, json_int(answer, "bytes", 0));
        if (next >= count) {
            json_set_int(result, "damaged", damaged);
            return json_incref(result);
        }
    }
    return NULL;
}

int64_t verify_job_read_replica(struct verify_job *job, const char *id, const char *host,
                                bool quick)
{
    const struct replica replica = {.id = id, .host = host, .quick = quick};
    json_auto_t *result = read_replica(job, &job->cli->conn, &replica);
    return json_int(result, "damaged", -1);
}

/* --- images --------------------------------------------------------------------------------- */

bool verify_job_is_present(const json_t *replica)
{
    return strcmp(json_str_or(replica, "state", ""), "present") == 0;
}

static size_t count_present(const json_t *replicas)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(replicas); i++) {
        count += verify_job_is_present(json_array_get(replicas, i));
    }
    return count;
}

/* Continues behind the replicas that @result has. */
static void read_replicas(struct verify_job *job, struct connection *conn, const json_t *image,
                          bool in_company, struct verify_result *result)
{
    const json_t *replicas = json_arr(result->about, "replicas");
    size_t present = count_present(replicas), known = json_array_size(result->replicas), seen = 0;
    struct replica replica = {.id = json_str_or(image, "id", ""),
                              .host = "no host",
                              .quick = job->quick,
                              .in_company = in_company,
                              .bytes = (double)json_int(image, "size", 0)};
    if (present == 0) {
        note_progress(job, &replica, 1, 0);
    } else {
        replica.bytes /= (double)present;
    }
    if (result->replicas == NULL) {
        result->replicas = tsr_need(json_array());
    }
    for (size_t i = 0; i < json_array_size(replicas); i++) {
        if (!verify_job_is_present(json_array_get(replicas, i)) || seen++ < known) {
            continue;
        }
        replica.host = json_str_or(json_array_get(replicas, i), "host", "");
        json_t *one = read_replica(job, conn, &replica);
        if (one == NULL) {
            return;
        }
        if (json_array_append_new(result->replicas, one) != 0) {
            tsr_out_of_memory();
        }
    }
    result->complete = true;
}

void verify_job_read_image(struct verify_job *job, const json_t *image,
                           struct verify_result *result)
{
    read_replicas(job, &job->cli->conn, image, false, result);
}

struct group {
    struct verify_job *job;
    const json_t *images;
    struct verify_result *results;
};

static enum batch_result read_item(void *arg, struct batch_item item)
{
    const struct group *g = arg;
    struct connection *conn =
        item.thread == 0 ? &g->job->cli->conn : &g->job->others[item.thread - 1];
    const json_t *image = json_array_get(g->images, item.number);
    struct verify_result *result = &g->results[item.number];
    char path[600];
    json_auto_t *about = NULL;
    if (verify_job_is_canceled(g->job)) {
        return BATCH_STOP;
    }
    connection_keep_open(conn);
    (void)snprintf(path, sizeof(path), "/v1/images/%.255s/replicas", json_str_or(image, "id", ""));
    int status = connection_try(conn, "GET", path, NULL, &about);
    if (status != 200) {
        return status == 404 ? BATCH_DONE : BATCH_STOP;
    }
    result->about = json_incref(about);
    read_replicas(g->job, conn, image, !item.alone, result);
    return result->complete ? BATCH_DONE : BATCH_STOP;
}

void verify_job_read_images(struct verify_job *job, const json_t *images,
                            struct verify_result *results)
{
    struct group g = {.job = job, .images = images, .results = results};
    batch_run(&(struct batch){.name = "verify",
                              .count = json_array_size(images),
                              .threads = BATCH_IMAGES,
                              .work = read_item,
                              .arg = &g});
}

void verify_job_free_result(struct verify_result *result)
{
    json_decref(result->about);
    json_decref(result->replicas);
}

/* --- the job -------------------------------------------------------------------------------- */

void verify_job_begin(struct verify_job *job, struct cli *cli, bool all, bool quick)
{
    char id[24];
    *job = (struct verify_job){
        .cli = cli, .quick = quick, .began_ms = clock_now_ms(), .lock = PTHREAD_MUTEX_INITIALIZER};
    tsr_assert(getrandom(&job->run, sizeof(job->run), 0) == sizeof(job->run));
    (void)snprintf(id, sizeof(id), "verify-%08x", (unsigned)job->run);
    job->record = tsr_need(json_pack("{s:s,s:s,s:s*}", "id", id, "kind", "verify", "subject",
                                     all ? "all images" : NULL));
    for (size_t n = 0; n < array_len(job->others); n++) {
        job->others[n] = cli->conn;
        job->others[n].session = NULL;
        job->others[n].told_age = true; /* the first thread tells it */
    }
}

void verify_job_end(struct verify_job *job)
{
    char path[64];
    if (job->listed) { /* otherwise it would be listed until it has been silent for some seconds */
        (void)snprintf(path, sizeof(path), "/v1/jobs/%.24s", json_str_or(job->record, "id", ""));
        (void)connection_try(&job->cli->conn, "DELETE", path, NULL, NULL);
    }
    for (size_t n = 0; n < array_len(job->others); n++) {
        connection_close(&job->others[n]);
    }
    json_decref(job->record);
    (void)pthread_mutex_destroy(&job->lock);
}
