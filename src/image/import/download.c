/* The source of web-download and glance-download: a URL. A busy server is asked again. A download
 * that breaks off continues where it was, if the server can do that (sys/http_fetch.h), and
 * otherwise begins again (restart.c). A list of checksums is downloaded before the data, in the
 * same way and under the same rules. */
#include <stdlib.h>
#include <string.h>

#include "image/import/job.h"
#include "tessera/base/backoff.h"
#include "tessera/base/log.h"

enum { REDIRECTS_MAX = 5, DOCUMENT_MAX = CHECKSUMS_MAX };
enum { BUSY_ATTEMPTS = 4, BUSY_FIRST_MS = 2000, BUSY_MAX_MS = 60000 };

/* --- one request ---------------------------------------------------------------------------- */

static void resume(struct import_job *job)
{
    if (job->download.fetch != NULL) {
        http_fetch_resume(job->download.fetch);
    }
}

static void stop(struct import_job *job)
{
    if (job->download.fetch != NULL) {
        http_fetch_cancel(job->download.fetch); /* on_done follows */
    }
}

static void abandon(struct import_job *job)
{
    job->download.abandoned = true;
    stop(job);
}

static bool on_data(void *arg, const void *data, size_t size)
{
    struct import_job *job = arg;
    struct import_download *d = &job->download;
    if (!d->buffered) {
        job->total = job->kind == IMPORT_WEB ? http_fetch_size(d->fetch) : job->total;
        return import_data_write(job, data, size) || job->state != JOB_RUNNING;
    }
    d->too_long = d->body.size + size > DOCUMENT_MAX;
    if (d->too_long || buf_append(&d->body, data, size) != 0) {
        stop(job);
    }
    return true;
}

static void on_done(void *arg, int status, const struct http_fetch_result *reply,
                    const struct err *why)
{
    struct import_job *job = arg;
    struct import_download *d = &job->download;
    struct err err = {0};
    d->fetch = NULL;
    share_give(job->ctx->shares, job->image.owner);
    if (job->state == JOB_RUNNING && !d->abandoned) {
        const char *error = why->msg[0] != 0 ? why->msg : err_text(status);
        int rv = d->body.failed ? TSR_ENOMEM : d->on_reply(job, status, error, reply, &err);
        import_job_check(job, rv, &err);
    }
    import_job_unref(job);
}

/* Each URL's text is checked here, and its address when the connection is made. The image services
 * of other regions are the operator's own, so neither the rules nor the proxy apply to them. */
static int request(struct import_job *job, struct err *err)
{
    const struct import_rules *rules = job->rules;
    struct import_download *d = &job->download;
    struct http_client_url url;
    bool web = job->kind == IMPORT_WEB;
    int rv = web ? import_rules_url(rules, d->url, &url, err) : 0;
    if (rv != 0) {
        return rv;
    }
    /* The proxy's exceptions are for the name as written, and the rules drop a dot at its end. */
    if (web) {
        rv = http_client_url_parse(d->url, &url);
    }
    if (rv != 0) {
        return rv;
    }
    if (!share_take(job->ctx->shares, job->image.owner)) {
        import_job_delay(job, SHARE_MS, request);
        return 0;
    }
    struct http_fetch_options o = {
        .loop = job->ctx->loop,
        .pool = job->ctx->fetch_pool,
        .url = d->url,
        .ca_file = rules->ca_file,
        .address_allowed = web ? import_guard_allows : NULL,
        .address_arg = &d->guard,
        .header = job->token,
        .proxy = web ? import_rules_proxy(rules, url.host) : NULL,
        .connect_timeout_ms = rules->connect_ms,
        .stall_timeout_ms = rules->idle_ms,
        .timeout_ms = !web && d->buffered ? rules->idle_ms : rules->total_ms - job->lost_ms,
        .on_data = on_data,
        .on_done = on_done,
        .arg = job};
    rv = http_fetch_start(&o, &d->fetch);
    if (rv == 0) {
        job->refs++;
    } else {
        share_give(job->ctx->shares, job->image.owner);
    }
    return rv;
}

int import_download(struct import_job *job, const char *url, bool buffered, import_reply *on_reply,
                    struct err *err)
{
    struct import_download *d = &job->download;
    buf_free(&d->body);
    free(d->url);
    d->url = strdup(url);
    d->redirects = d->attempts = 0;
    d->began_ms = loop_now_ms(job->ctx->loop);
    d->buffered = buffered;
    d->abandoned = false;
    d->on_reply = on_reply;
    return d->url != NULL ? request(job, err) : TSR_ENOMEM;
}

/* --- replies other than 200 ----------------------------------------------------------------- */

static int redirect(struct import_job *job, const char *location, struct err *err)
{
    struct import_download *d = &job->download;
    char *next = NULL;
    if (job->token != NULL) { /* a token must not go to any other server */
        return err_set(err, TSR_EPROTO, "The other region's image service redirects.");
    }
    if (++d->redirects > REDIRECTS_MAX) {
        return err_set(err, TSR_EINVAL, "The server redirected more than %d times.", REDIRECTS_MAX);
    }
    int rv = http_client_url_join(d->url, location, &next);
    free(d->url);
    d->url = next;
    if (rv != 0 || (rv = request(job, err)) != 0) {
        job->owner_message = "The server redirected to a URL that cannot be used.";
        return err_wrap(err, rv, "redirected");
    }
    return 0;
}

/* What the user can do about it; "" if that is clear. */
static const char *advice(int code)
{
    if (code == 401 || code == 403 || code == 407) {
        return " It wants a login, which web-download cannot give.";
    }
    if (code == 404 || code == 410) {
        return " There is nothing at this URL.";
    }
    return code == 408 || code == 429 || code >= 500 ? " Start the import again later." : "";
}

static const char *setting_behind(int status)
{
    if (status == TSR_ETIMEOUT) {
        return "import_connect_ms, import_idle_ms or import_time_max";
    }
    return status == TSR_EUNAUTHORIZED ? "import_ca_file" : NULL; /* the server's certificate */
}

/* Errors are TSR_EINVAL, because it was the request that named the server. */
static int retry_or_fail(struct import_job *job, int status, const char *error,
                         const struct http_fetch_result *reply, struct err *err)
{
    struct import_download *d = &job->download;
    struct http_client_url url;
    const char *host = http_client_url_parse(d->url, &url) == 0 ? url.host : "the server";
    if (status == TSR_EFORBIDDEN) {
        job->owner_message = "The address of the server is not allowed for web-download.";
        return err_blame(err, import_guard_setting(job->rules),
                         err_set(err, TSR_EINVAL,
                                 "The address of %.100s is not allowed for web-download.", host));
    }
    if (status != 0 && reply->size > 0 && import_restart_possible(job)) {
        log_info("image", "import of image=%s task=%s begins again: %s", job->id, job->task, error);
        return import_restart(job, err);
    }
    uint64_t backoff_ms = backoff_after(d->attempts, BUSY_FIRST_MS, BUSY_MAX_MS);
    /* The earlier download may have broken off because its server restarts. */
    if (status == TSR_ECONNECT && reply->size == 0 && job->restarts > 0 &&
        ++d->attempts < BUSY_ATTEMPTS) {
        import_job_delay(job, backoff_ms, request);
        return 0;
    }
    if (status != 0) {
        job->owner_message = "The download from the server failed.";
        int rv = err_set(err, TSR_EINVAL, "The download from %.80s failed%s: %.140s.", host,
                         job->restarts > 0 ? " repeatedly" : "", error);
        return err_blame(err, setting_behind(status), rv);
    }
    int code = reply->status;
    bool moved = code == 301 || code == 302 || code == 303 || code == 307 || code == 308;
    if (moved && reply->location[0] != 0) {
        return redirect(job, reply->location, err);
    }
    bool busy = code == 429 || code == 502 || code == 503 || code == 504;
    uint64_t pause_ms = reply->retry_after > 0 ? (uint64_t)reply->retry_after * 1000 : backoff_ms;
    if (busy && pause_ms <= BUSY_MAX_MS && ++d->attempts < BUSY_ATTEMPTS) {
        import_job_delay(job, pause_ms, request);
        return 0;
    }
    job->owner_message = job->failure.msg;
    return err_set(err, TSR_EINVAL, "The server answered with status %d.%s", code, advice(code));
}

/* --- the data and its checksum -------------------------------------------------------------- */

static int data_reply(struct import_job *job, int status, const char *error,
                      const struct http_fetch_result *reply, struct err *err)
{
    if (status != 0 || reply->status != 200) {
        return retry_or_fail(job, status, error, reply, err);
    }
    if (job->kind == IMPORT_WEB && job->received == 0) {
        job->owner_message = job->failure.msg;
        return err_set(err, TSR_EINVAL, "There is no data at the location.");
    }
    if (job->kind == IMPORT_REMOTE && job->received == 0 && job->total != 0) {
        return err_set(err, TSR_EEOF, "The other region sent no data.");
    }
    if (job->kind == IMPORT_REMOTE && job->total != -1 && job->received != (uint64_t)job->total) {
        return err_set(err, TSR_EEOF, "The data is not as long as the other region says it is.");
    }
    job->download.end_unproven = reply->end_unproven;
    return import_data_end(job, err);
}

static int request_data(struct import_job *job, struct err *err)
{
    return import_download(job, job->url, false, data_reply, err);
}

int import_download_data(struct import_job *job, struct err *err)
{
    int rv = import_data_open(job, err);
    return rv != 0 ? rv : request_data(job, err);
}

static int checksums_reply(struct import_job *job, int status, const char *error,
                           const struct http_fetch_result *reply, struct err *err)
{
    const struct import_download *d = &job->download;
    struct checksums_list list = {d->body.data, d->body.size, job->checksum_url, "checksum_url"};
    struct checksums_found found;
    if (d->too_long) {
        return err_set(err, TSR_EINVAL, "The file at checksum_url is larger than 1 MiB.");
    }
    if (status != 0 || reply->status != 200) {
        int rv = retry_or_fail(job, status, error, reply, err);
        if (rv != 0) {
            return err_wrap(err, rv, "checksum_url");
        }
        return 0;
    }
    int rv = checksums_find_url(&list, job->url, &found, err);
    if (rv != 0) {
        return rv;
    }
    memcpy(job->other_file, found.other_file, sizeof(job->other_file));
    rv = verifier_digests_parse(found.sum.algo, found.sum.hex, NULL, &job->digests, err);
    if (rv != 0) {
        return rv;
    }
    return import_download_data(job, err);
}

int import_download_begin(struct import_job *job, struct err *err)
{
    static const struct import_source source = {
        .resume = resume, .stop = abandon, .again = request_data};
    if (job->rules == NULL || job->ctx->fetch_pool == NULL) {
        return err_set(err, TSR_EUNAVAILABLE, "Downloads are not available on this host.");
    }
    job->source = &source;
    if (job->kind == IMPORT_REMOTE) {
        return import_remote_begin(job, err);
    }
    if (job->url == NULL) {
        return err_set(err, TSR_EINVAL, "The import has no URL.");
    }
    import_guard_init(&job->download.guard, job->rules, job->ctx->meta);
    return job->checksum_url != NULL
               ? import_download(job, job->checksum_url, true, checksums_reply, err)
               : import_download_data(job, err);
}
