#include "client/transfer/download.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/base/str.h"
#include "tessera/client/checksum.h"
#include "tessera/client/connection.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/meter.h"
#include "tessera/client/observer.h"
#include "tessera/client/sink.h"
#include "tessera/client/sources.h"
#include "tessera/client/user_file.h"
#include "tessera/model/chunk_stream.h"
#include "tessera/sys/clock.h"
#include "tessera/sys/http_resume.h"

#define RUN_AGAIN "run the same command again to continue"

enum { HOSTS_MS = 3000 };

struct download {
    struct connection *conn;
    const char *id, *name;
    int fd;
    bool leaves_holes; /* in a file that ends here, instead of writing zeros */
    struct checksum_state sum;
    struct sink *sink; /* during an attempt */
    struct http_resume body;
    bool asks_plain; /* because records have not come through */
    bool encoded;    /* the reply of this attempt consists of records */
    struct chunk_stream stream;
    struct sources sources;
    struct meter meter;
    bool redirected;  /* it offers to follow only once */
    int status;       /* of the last attempt: the HTTP status, or a negative code */
    int first_status; /* the same of the first address, which the user knows */
    json_t *answer;   /* with the reason for that */
    int error;        /* errno of the file */
    struct err wrong; /* why the data is not the image's */
};

/* --- one attempt ---------------------------------------------------------------------------- */

static void take_head(void *arg, const struct http_client_reply *reply)
{
    struct download *d = arg;
    d->encoded = !d->asks_plain && chunk_stream_is_in(reply);
    /* A proxy may have collected the records, and state their length as that of the data. */
    if (http_resume_head(&d->body, reply, d->encoded ? NULL : &d->wrong) != 0) {
        d->asks_plain = true;
    }
    connection_note_age(d->conn, reply);
}

static int take_data(void *arg, const void *data, size_t size)
{
    struct download *d = arg;
    size_t skip = 0;
    if (d->wrong.code != 0 || http_resume_body(&d->body, data, size, &skip, &d->wrong) != 0) {
        return d->wrong.code;
    }
    const char *news = (const char *)data + skip;
    size -= skip;
    sources_heard(&d->sources, size > 0, clock_now_ms());
    d->error = sink_add(d->sink, news, size);
    meter_set(&d->meter, d->body.got, d->sum.size);
    return d->error != 0 ? TSR_EIO : 0;
}

static int take_body(void *arg, const void *data, size_t size)
{
    struct download *d = arg;
    if (!d->encoded) {
        return take_data(d, data, size);
    }
    sources_heard(&d->sources, true, clock_now_ms()); /* a frame takes long over a thin link */
    int rv = d->asks_plain ? TSR_EPROTO : chunk_stream_feed(&d->stream, data, size);
    d->asks_plain = rv != 0;
    return rv;
}

/* Makes the request. If records have begun and brought no data, as when the link always breaks
 * within a frame, later attempts are plain downloads. */
static int transfer(struct download *d, struct http_client_request *req,
                    struct http_client_reply *reply, struct err *err)
{
    int64_t before = d->body.got;
    d->encoded = false;
    d->stream = (struct chunk_stream){.write = take_data, .arg = d};
    int rv = connection_transfer_at(d->conn, d->sources.all[d->sources.now].url, req, reply, err);
    chunk_stream_free(&d->stream);
    d->asks_plain = d->asks_plain || (d->encoded && d->body.got == before);
    return rv;
}

/* A body that cannot be continued has only this connection, and so waits for it. */
static bool is_silent(void *arg)
{
    struct download *d = arg;
    sink_flush_old(d->sink);
    return http_resume_possible(&d->body) && sources_silent(&d->sources, clock_now_ms());
}

/* Chooses the address of the next attempt. The token goes only to a host that the service has named
 * as its own; otherwise the command asks the first address again. */
static void follow(struct download *d, const struct http_client_reply *reply)
{
    char location[SOURCE_URL + 300];
    if (!http_client_header(reply, "Location", location, sizeof(location))) {
        return;
    }
    for (size_t i = 1; i < d->sources.count; i++) {
        const char *url = d->sources.all[i].url;
        if (str_starts(location, url) && location[strlen(url)] == '/') {
            d->sources.now = i;
        }
    }
}

/* No other host would accept the token either. */
static bool login_has_ended(const struct download *d)
{
    return d->status == 401 && shared_token_has_ended(d->conn->token);
}

static void attempt(struct download *d)
{
    char url[SOURCE_URL + 300];
    const char *headers[2 + HTTP_RESUME_HEADERS];
    struct http_client_request req = {.session = d->conn->session};
    struct http_client_reply reply = {0};
    struct err err = {0};
    d->sink = sink_open(d->fd, d->leaves_holes ? d->body.got : SINK_STREAM, &d->sum);
    if (d->sink == NULL) {
        d->error = ENOMEM;
        return;
    }
    (void)snprintf(url, sizeof(url), "%s/v2/images/%.255s/file",
                   sources_begin(&d->sources, clock_now_ms()), d->id);
    req.header_count += http_resume_ask(&d->body, headers + req.header_count);
    if (d->sources.now == 0 && d->sources.count > 1 && !d->redirected) {
        headers[req.header_count++] = "X-Tessera-Redirect: yes";
    }
    if (!d->asks_plain && d->conn->socket == NULL) {
        headers[req.header_count++] = CHUNK_STREAM_REQUEST;
    }
    req.headers = headers;
    req.url = url;
    req.head = take_head;
    req.write_body = take_body;
    req.stop = is_silent;
    req.arg = d;
    int rv = transfer(d, &req, &reply, &err);
    connection_close(d->conn); /* it would be idle for hours while another host sends the data */
    d->error = sink_close(d->sink);
    http_resume_end(&d->body, rv);
    if (rv == TSR_ECANCELED) {
        rv = err_set(&err, TSR_ETIMEOUT, "no data arrived for %llu seconds",
                     (unsigned long long)d->sources.waited_ms / 1000);
    } else if (rv == 0 && (reply.status == 200 || reply.status == 206) && !d->body.whole) {
        rv = err_set(&err, TSR_EEOF, "the data ended after %lld of %lld bytes",
                     (long long)d->body.got, (long long)d->sum.size);
    }
    d->status = rv != 0 ? rv : reply.status;
    if (d->sources.now == 0 || login_has_ended(d)) {
        d->first_status = d->status;
        json_decref(d->answer);
        d->answer = rv != 0 ? json_pack("{s:{s:s}}", "error", "message", err.msg)
                            : json_parse(reply.body.data, reply.body.size);
        if (d->status == 307 && !d->redirected) {
            follow(d, &reply);
        }
    }
    http_client_reply_free(&reply);
}

/* --- all attempts --------------------------------------------------------------------------- */

/* Asks for the other hosts now, because a dead host cannot name them. Other services have none. */
static void find_sources(struct download *d)
{
    struct connection asker = *d->conn;
    json_t *answer = NULL, *host;
    size_t i;
    memcpy(asker.base, asker.image_url, sizeof(asker.base));
    asker.timeout_ms = HOSTS_MS;
    if (asker.socket == NULL) {
        (void)connection_try(&asker, "GET", "/v1/endpoints", NULL, &answer);
    }
    sources_init(&d->sources, asker.base, clock_now_ms());
    json_array_foreach(json_arr(answer, "endpoints"), i, host)
    {
        if (strcmp(json_str_or(host, "state", ""), "down") != 0) {
            sources_add(&d->sources, json_str_or(host, "url", ""));
        }
    }
    json_decref(answer);
}

/* A broken connection, a busy host and an expired login say nothing about the data. */
static bool may_pass(int status)
{
    return status < 0 || status >= 500 || status == 401 || retry_is_busy(status);
}

static bool has_ended(const struct download *d)
{
    return d->body.whole || d->error != 0 || d->wrong.code != 0;
}

/* Prepares the next attempt. Returns false if there is none. */
static bool continues(struct download *d)
{
    if (d->status == 307 && !d->redirected && !has_ended(d)) {
        d->redirected = true;
        d->first_status = TSR_EUNAVAILABLE;
        return true;
    }
    /* The user chose only the first address, so only its refusal is final. */
    if (has_ended(d) || !http_resume_possible(&d->body) || !may_pass(d->first_status)) {
        return false;
    }
    if (login_has_ended(d)) {
        return false;
    }
    int pause_ms = sources_next(&d->sources, d->status == TSR_ETIMEOUT, clock_now_ms());
    if (pause_ms > 0) {
        (void)usleep((useconds_t)pause_ms * 1000);
    }
    return pause_ms >= 0;
}

/* Fetches what is missing, and checks all data. Tells nothing. Returns whether it is the image's.
 */
static bool fetch(struct download *d)
{
    d->body.whole = d->body.got > 0 && d->body.got == d->sum.size;
    meter_start(&d->meter, NULL, d->body.got);
    for (bool more = !d->body.whole; more; more = continues(d)) {
        attempt(d);
    }
    meter_end(&d->meter);
    if (d->body.whole && d->error == 0 && d->wrong.code == 0 && checksum_finish(&d->sum) != 0) {
        (void)err_set(&d->wrong, TSR_ECORRUPT, "the checksum of the received data is wrong");
    }
    return d->body.whole && d->error == 0 && d->wrong.code == 0;
}

static int report_failure(const struct download *d)
{
    if (d->error != 0) {
        observer_problem("%s: %s", d->name, strerror(d->error));
        return TSR_EIO;
    }
    if (d->wrong.code != 0) {
        observer_problem("%s", d->wrong.msg);
        return TSR_ECORRUPT;
    }
    if (d->first_status < 0) {
        observer_problem("%s", connection_trouble(d->conn, d->first_status, d->answer));
        return TSR_EUNAVAILABLE;
    }
    return connection_refused(d->first_status, d->answer);
}

static void start_over(struct download *d)
{
    d->wrong = (struct err){0};
    d->sources.now = 0;
    checksum_reset(&d->sum);
    http_resume_init(&d->body, d->sum.size, d->sum.digest != NULL);
}

static bool download_open(struct download *d, const json_t *image)
{
    struct err err = {0};
    d->id = json_str_or(image, "id", "");
    if (checksum_init(&d->sum, image, &err) != 0) {
        observer_problem("the image cannot be checked: %s", err.msg);
        return false;
    }
    start_over(d);
    find_sources(d);
    return true;
}

static void download_close(struct download *d)
{
    checksum_free(&d->sum);
    json_decref(d->answer);
}

int download_to_stream(struct connection *conn, const json_t *image, int fd, const char *name)
{
    struct download d = {.conn = conn, .fd = fd, .name = name};
    int rv = TSR_EIO;
    if (download_open(&d, image)) {
        rv = fetch(&d) ? 0 : report_failure(&d);
    }
    download_close(&d);
    return rv;
}

/* --- into a file that may hold the beginning ------------------------------------------------ */

/* Makes the file as long as the data that was accepted, which may end with a hole. */
static bool fit_file(struct download *d)
{
    bool done = ftruncate(d->fd, (off_t)d->body.got) == 0 &&
                lseek(d->fd, (off_t)d->body.got, SEEK_SET) >= 0;
    d->error = done ? 0 : errno;
    return done;
}

/* Without a checksum, nothing could show that the file holds the beginning of this image. */
static bool read_part(struct download *d)
{
    char piece[65536];
    struct stat st;
    ssize_t n;
    bool usable = d->sum.digest != NULL && fstat(d->fd, &st) == 0 && st.st_size <= d->sum.size;
    while (usable && (n = read(d->fd, piece, sizeof(piece))) > 0) {
        checksum_add(&d->sum, piece, (size_t)n);
        http_resume_have(&d->body, piece, (size_t)n);
    }
    return fit_file(d);
}

static bool fetch_into_part(struct download *d)
{
    bool good = read_part(d), had_some = d->body.got > 0;
    good = good && fetch(d);
    if (!good && had_some && d->wrong.code != 0) { /* what was there belongs to something else */
        start_over(d);
        good = fit_file(d) && fetch(d);
    }
    if (good && fit_file(d) && fsync(d->fd) != 0) {
        d->error = errno;
    }
    return good && d->error == 0;
}

int download_to_part(struct connection *conn, const json_t *image, const char *path)
{
    struct download d = {.conn = conn, .name = path, .leaves_holes = true};
    interrupt_say("\ntessera: " RUN_AGAIN "\n");
    d.fd = download_open(&d, image) ? part_open(path, 0666) : -1;
    int rv = TSR_EIO;
    if (d.fd >= 0) {
        rv = fetch_into_part(&d) ? 0 : report_failure(&d);
    }
    if (d.fd >= 0 && rv != 0) {
        if (!has_ended(&d) && may_pass(d.first_status) && d.body.got > 0) {
            observer_problem(RUN_AGAIN);
        } else {
            (void)unlink(path);
        }
    }
    if (d.fd >= 0) {
        (void)close(d.fd);
    }
    download_close(&d);
    return rv;
}
