/* Provides an import's data: staged data, read from the hosts that have it, or a download into the
 * loop. Both pause when import_data asks for it. After a failed read, reading begins anew after a
 * while. A busy server is asked again. A download that breaks off continues where it was, if the
 * server can do that (sys/http_fetch.h). A list of checksums is downloaded before the data, in the
 * same way and under the same rules. */
#include <stdlib.h>
#include <string.h>

#include "image/import/job.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"

enum { REDIRECTS_MAX = 5, READ_ATTEMPTS = 5, READ_AGAIN_MS = 3000 };
enum { BUSY_ATTEMPTS = 4, BUSY_MS = 2000, BUSY_MAX_S = 60 };
enum { LIST_MAX = 1 << 20 };

static void read_begin(struct import_job *job);

/* --- staged data: read and inspect ---------------------------------------------------------- */

static void read_retry(struct timer *timer)
{
    read_begin(container_of(timer, struct import_job, timer));
}

/* Hosts may come back, or replicators may make a copy elsewhere. */
static void read_failed(struct import_job *job, int status)
{
    struct err err = {0};
    if (job->reader != NULL) {
        replica_reader_close(job->reader);
        job->reader = NULL;
    }
    if (++job->attempts < READ_ATTEMPTS && status != TSR_ECANCELED && !job->rewrite) {
        timer_init(&job->timer, job->ctx->loop, read_retry);
        timer_start(&job->timer, READ_AGAIN_MS);
        return;
    }
    (void)err_set(&err, status, "The staged data could not be read: %s.", err_text(status));
    import_job_fail(job, status, &err);
}

static void read_next(struct import_job *job);

static void read_piece(void *arg, int status, const struct replica_piece *piece)
{
    struct import_job *job = arg;
    if (status != 0) {
        read_failed(job, status);
        return;
    }
    if (piece->size == 0) {
        replica_reader_close(job->reader);
        job->reader = NULL;
        import_data_end(job);
    } else if (import_data_write(job, piece->data, piece->size)) {
        read_next(job);
    } /* otherwise import_source_resume continues, or the job fails */
}

static void read_next(struct import_job *job)
{
    replica_reader_next(job->reader, read_piece, job);
}

static void read_opened(void *arg, int status, uint64_t size)
{
    struct import_job *job = arg;
    (void)size;
    if (status != 0) {
        read_failed(job, status);
        return;
    }
    read_next(job);
}

static void read_begin(struct import_job *job)
{
    struct err err = {0};
    import_data_stop(job); /* of a previous attempt */
    int rv = import_data_open(job, &err);
    if (rv != 0) {
        import_job_fail(job, rv, &err);
        return;
    }
    rv = replica_reader_open(job->ctx->replica, &job->manifest, 0, UINT64_MAX, job->holders.ids,
                             job->holders.count, false, read_opened, job, &job->reader);
    if (rv != 0) {
        read_failed(job, rv);
        return;
    }
    replica_reader_in_memory(job->reader);
    replica_reader_trace(job->reader, job->id, job->request);
}

/* The hosts that have the staged data. */
static bool staged_hosts(struct import_job *job, const json_t *image)
{
    const char *hex = json_str(image, "manifest"), *id;
    json_t *state;
    job->holders.count = 0;
    json_object_foreach(json_obj(image, "replicas"), id, state)
    {
        const char *text = json_string_value(state);
        if (text != NULL && strcmp(text, "present") == 0 &&
            job->holders.count < REPLICA_HOSTS_MAX) {
            job->holders.ids[job->holders.count++] = strtoull(id, NULL, 10);
        }
    }
    return hex != NULL && strlen(hex) == 64 && hex_decode(hex, 64, job->manifest.bytes, 32) == 0;
}

/* --- download ------------------------------------------------------------------------------- */

static void download_fail(struct import_job *job, int status, struct err *err)
{
    if (job->fetching_list) {
        (void)err_wrap(err, status, "checksum_url");
    }
    import_job_fail(job, status, err);
}

static void list_data(struct import_job *job, const void *data, size_t size)
{
    struct err err = {0};
    int rv = job->remote.size + size > LIST_MAX
                 ? err_set(&err, TSR_EINVAL, "The file at checksum_url is larger than 1 MiB.")
                 : buf_append(&job->remote, data, size);
    if (rv != 0) {
        import_job_fail_later(job, rv, &err);
    }
}

/* The next download is that of the method's member @name. */
static int url_take(struct import_job *job, const char *name, struct err *err)
{
    struct http_client_url parts;
    free(job->url);
    job->url = strdup(json_str_or(job->method, name, ""));
    job->redirects = job->attempts = 0;
    return job->url != NULL ? import_rules_url(job->ctx->import, job->url, &parts, err)
                            : TSR_ENOMEM;
}

static void list_end(struct import_job *job)
{
    struct err err = {0};
    struct checksum sum;
    job->fetching_list = false;
    int rv = url_take(job, "uri", &err);
    rv = rv != 0 ? rv : checksums_find(job->remote.data, job->remote.size, job->url, &sum, &err);
    buf_free(&job->remote);
    if (rv == 0) {
        (void)str_copy(job->expect_algo, sizeof(job->expect_algo), sum.algo);
        (void)str_copy(job->expect_hex, sizeof(job->expect_hex), sum.hex);
        rv = import_data_open(job, &err);
    }
    if (rv != 0) {
        import_job_fail(job, rv, &err);
    } else {
        import_source_fetch(job);
    }
}

static bool fetch_data(void *arg, const void *data, size_t size)
{
    struct import_job *job = arg;
    if (job->state != JOB_RUNNING || job->status != 0) {
        return true; /* dropped, because the end is near */
    }
    if (job->fetching_list) {
        list_data(job, data, size);
        return true;
    }
    return import_data_write(job, data, size) || job->status != 0;
}

/* A redirect is treated like the first URL: its text is checked here, and its address when the
 * connection is made. */
static void redirect(struct import_job *job, const char *location)
{
    struct err err = {0};
    struct http_client_url parts;
    char *next = NULL;
    if (job->token != NULL) { /* a token must not go to any other server */
        (void)err_set(&err, TSR_EPROTO, "The other region's image service redirects.");
        import_job_fail(job, TSR_EPROTO, &err);
        return;
    }
    if (++job->redirects > REDIRECTS_MAX) {
        (void)err_set(&err, TSR_EINVAL, "The server redirected more than %d times.", REDIRECTS_MAX);
        download_fail(job, TSR_EINVAL, &err);
        return;
    }
    int rv = http_client_url_join(job->url, location, &next);
    if (rv == 0) {
        rv = import_rules_url(job->ctx->import, next, &parts, &err);
    }
    if (rv != 0) {
        free(next);
        (void)err_wrap(&err, rv, "redirected");
        download_fail(job, rv, &err);
        return;
    }
    free(job->url);
    job->url = next;
    import_source_fetch(job);
}

static void fetch_failed(struct import_job *job, int status, const struct err *why)
{
    struct err err = {0};
    struct http_client_url parts;
    bool known = http_client_url_parse(job->url, &parts) == 0;
    const char *host = known ? parts.host : "the server";
    if (status == TSR_EFORBIDDEN) {
        (void)err_set(&err, status, "The address of %.100s is not allowed for web-download.", host);
    } else {
        (void)err_set(&err, status, "The download from %.80s failed: %.140s.", host,
                      why != NULL && why->msg[0] != 0 ? why->msg : err_text(status));
    }
    download_fail(job, TSR_EINVAL, &err); /* the request named the server */
}

/* What the user can do about it; "" if that is clear. */
static const char *help(int code)
{
    switch (code) {
    case 401:
    case 403:
    case 407:
        return " It wants a login, which web-download cannot give.";
    case 404:
    case 410:
        return " There is nothing at this URL.";
    case 408:
    case 429:
        return " Start the import again later.";
    default:
        return code >= 500 ? " Start the import again later." : "";
    }
}

static void fetch_again(struct timer *timer)
{
    import_source_fetch(container_of(timer, struct import_job, timer));
}

/* Returns whether the server may soon have time, and is then asked again. No data has come yet. */
static bool busy_wait(struct import_job *job, const struct http_fetch_result *result)
{
    int code = result->status;
    bool busy = code == 429 || code == 502 || code == 503 || code == 504;
    if (!busy || result->retry_after > BUSY_MAX_S || ++job->attempts >= BUSY_ATTEMPTS) {
        return false;
    }
    uint64_t own_ms = (uint64_t)BUSY_MS << (job->attempts - 1);
    timer_init(&job->timer, job->ctx->loop, fetch_again);
    timer_start(&job->timer,
                result->retry_after > 0 ? (uint64_t)result->retry_after * 1000 : own_ms);
    return true;
}

static const char *owner_of(const struct import_job *job)
{
    return json_str_or(job->image, "owner", "");
}

static void share_end(struct import_job *job)
{
    if (job->has_share) {
        import_share_give(job->ctx->shares, owner_of(job));
        job->has_share = false;
    }
}

static void fetch_done(void *arg, int status, const struct http_fetch_result *result,
                       const struct err *why)
{
    struct import_job *job = arg;
    struct err err = {0};
    job->fetch = NULL;
    share_end(job);
    if (job->state != JOB_RUNNING || job->status != 0) {
        import_job_maybe_free(job); /* otherwise the posted task continues */
        return;
    }
    if (status != 0) {
        fetch_failed(job, status, why);
        return;
    }
    int code = result->status;
    bool moved = code == 301 || code == 302 || code == 303 || code == 307 || code == 308;
    if (moved && result->location[0] != 0) {
        redirect(job, result->location);
    } else if (code == 200 && job->fetching_list) {
        list_end(job);
    } else if (code == 200 && job->came == 0 && job->kind != IMPORT_REMOTE) {
        (void)err_set(&err, TSR_EINVAL, "There is no data at the location.");
        import_job_fail(job, TSR_EINVAL, &err);
    } else if (code == 200) {
        import_data_end(job);
    } else if (!busy_wait(job, result)) {
        (void)err_set(&err, TSR_EINVAL, "The server answered with status %d.%s", code, help(code));
        download_fail(job, TSR_EINVAL, &err);
    }
}

/* The image services of other regions are the operator's own. */
static const char *proxy_of(const struct import_job *job)
{
    struct http_client_url url;
    bool known = job->kind != IMPORT_REMOTE && http_client_url_parse(job->url, &url) == 0;
    return known ? import_rules_proxy(job->ctx->import, url.host) : NULL;
}

void import_source_fetch(struct import_job *job)
{
    const struct import_rules *rules = job->ctx->import;
    struct http_fetch_options o = {.loop = job->ctx->loop,
                                   .pool = job->ctx->fetch_pool,
                                   .url = job->url,
                                   .ca_file = rules->ca_file,
                                   .address_allowed =
                                       job->kind == IMPORT_REMOTE ? NULL : import_guard_allows,
                                   .address_arg = job->guard,
                                   .header = job->token,
                                   .proxy = proxy_of(job),
                                   .connect_timeout_ms = rules->connect_ms,
                                   .stall_timeout_ms = rules->idle_ms,
                                   .timeout_ms = rules->total_ms,
                                   .on_data = fetch_data,
                                   .on_done = fetch_done,
                                   .arg = job};
    if (job->ctx->shares != NULL && !import_share_take(job->ctx->shares, owner_of(job))) {
        timer_init(&job->timer, job->ctx->loop, fetch_again);
        timer_start(&job->timer, SHARE_MS);
        return;
    }
    job->has_share = job->ctx->shares != NULL;
    int rv = http_fetch_start(&o, &job->fetch);
    if (rv != 0) {
        share_end(job);
        import_job_fail(job, rv, NULL);
    }
}

static int download_open(struct import_job *job, struct err *err)
{
    struct http_client_url parts;
    int rv = 0;
    if (job->ctx->import == NULL || job->ctx->fetch_pool == NULL) {
        return err_set(err, TSR_EUNAVAILABLE, "Downloads are not available on this host.");
    }
    if (job->kind == IMPORT_REMOTE && job->wrong != NULL) {
        return err_set(err, TSR_EINVAL, "%s", job->wrong);
    }
    if (job->kind == IMPORT_REMOTE) {
        return job->token != NULL && job->url != NULL
                   ? 0
                   : err_set(err, TSR_EUNAVAILABLE,
                             "The host that received the request has failed, and the user's token "
                             "for the other region is gone with it. Start the import again.");
    }
    rv = job->url != NULL ? import_rules_url(job->ctx->import, job->url, &parts, err)
                          : err_set(err, TSR_EINVAL, "The import has no URL.");
    if (rv == 0) {
        job->guard = job->guard != NULL ? job->guard : malloc(sizeof(*job->guard));
        job->fetching_list = json_str(job->method, "checksum_url") != NULL;
        rv = job->guard == NULL   ? TSR_ENOMEM
             : job->fetching_list ? url_take(job, "checksum_url", err)
                                  : import_data_open(job, err);
    }
    if (rv == 0) {
        import_guard_init(job->guard, job->ctx->import, job->ctx->meta);
    }
    return rv;
}

int64_t import_source_size(const struct import_job *job)
{
    if (job->kind == IMPORT_REMOTE) {
        return job->remote_size <= INT64_MAX ? (int64_t)job->remote_size : -1;
    }
    if (job->kind == IMPORT_DIRECT) {
        return json_int(job->image, "size", -1);
    }
    return job->fetch != NULL && !job->fetching_list ? http_fetch_size(job->fetch) : -1;
}

/* --- both ----------------------------------------------------------------------------------- */

void import_source_resume(struct import_job *job)
{
    if (job->fetch != NULL) {
        http_fetch_resume(job->fetch);
    } else if (job->reader != NULL) {
        read_next(job);
    }
}

void import_source_stop(struct import_job *job)
{
    if (job->reader != NULL) {
        replica_reader_close(job->reader);
        job->reader = NULL;
    }
    if (job->fetch != NULL) {
        http_fetch_cancel(job->fetch); /* its on_done follows */
    }
}

void import_source_begin(struct import_job *job, const json_t *image)
{
    struct err err = {0};
    const char *method = json_str_or(json_obj(image, "session"), "method", "");
    (void)str_copy(job->disk_format, sizeof(job->disk_format),
                   json_str_or(image, "disk_format", ""));
    (void)str_copy(job->container_format, sizeof(job->container_format),
                   json_str_or(image, "container_format", ""));
    log_info("image", "import of image=%s task=%s begins method=%s", job->id, job->task,
             job->kind == IMPORT_REMOTE ? "glance-download" : method);
    if (strcmp(method, "web-download") == 0) {
        job->rewrite = true;
    }
    import_data_prepare(job, image);
    if (job->rewrite) {
        int rv = download_open(job, &err);
        if (rv != 0) {
            import_job_fail(job, rv, &err);
        } else if (job->kind == IMPORT_REMOTE) {
            import_remote_begin(job);
        } else {
            import_source_fetch(job);
        }
    } else if (staged_hosts(job, image)) {
        read_begin(job);
    } else {
        import_job_fail(job, TSR_EINTERNAL, NULL);
    }
}
