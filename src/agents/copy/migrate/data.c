#include "agents/copy/migrate/data.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include "tessera/base/assert.h"
#include "tessera/model/old_text.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/retry.h"
#include "tessera/client/sources.h"
#include "tessera/sys/clock.h"
#include "tessera/sys/http_resume.h"

enum {
    SKIPPED_MS = 60 * 1000,
    PIPE_BYTES = 1 << 20,
    /* after the last byte, Tessera checks the data and stores it on its hosts */
    STORED_MS = 3600 * 1000
};

/* The transfer of one image, with two threads. One receives data and writes it into a pipe. The
 * other reads the pipe and sends. The last byte enters the pipe only when all data is known to be
 * right, and the sender ends its request only then. If the source's connection breaks, the
 * receiver asks for the rest while the sender's request waits. */
struct flow {
    struct site_link *from;
    const char *id;
    char path[128];
    int in, out;         /* the pipe: the sender reads @in, and the receiver writes @out */
    int64_t size, taken; /* size -1: Glance does not know it */
    struct checksum_state sum;
    struct http_resume body;
    struct sources sources; /* only says how long to try, because data_get chooses the server */
    bool resumed;           /* Glance has answered a request for the rest with a part */
    int refused;            /* the code with which take_piece has ended the transfer */
    atomic_bool checked;    /* all data has arrived, and is right */
    char last;
    int status; /* of the receiver: 0, or a code with @err */
    bool again; /* another attempt may succeed */
    struct err err;
    atomic_llong *bytes;
};

/* --- finding the data ----------------------------------------------------------------------- */

static int get_from(const struct site_link *source, size_t server, const char *id,
                    struct http_client_request *request, struct err *err)
{
    char path[128];
    struct site_link link = *source;
    struct http_client_reply reply = {0};
    struct err why = {0};
    link.server = server;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s/file", id);
    int status = site_transfer(&link, path, request, &reply, &why);
    if (status == TSR_EPROTO && old_text_curl_says(why.msg, CAUSE_CONTENT_LENGTH)) {
        struct http_client_request again = *request;
        again.until_close = true; /* Glance sends "Content-Length: None" if it knows no size */
        status = site_transfer(&link, path, &again, &reply, &why);
    }
    if (status < 0) {
        return err_set(err, status, "Glance does not send its data: %s", why.msg);
    }
    if (status == 204) {
        (void)err_set(err, TSR_ENOENT, "Glance at %.120s has no data of it (HTTP 204)",
                      link.site->servers[server].url);
    } else if (status != 200 && status != 206) {
        site_refusal(link.site, &reply, err);
    }
    http_client_reply_free(&reply);
    return status;
}

/* Passes a reply on to the functions of a request, and notes that its data has begun. */
struct attempt {
    const struct http_client_request *request;
    bool begun;
};

static void attempt_head(void *arg, const struct http_client_reply *reply)
{
    struct attempt *a = arg;
    a->begun = reply->status < 300 && reply->status != 204;
    if (a->request->head != NULL) {
        a->request->head(a->request->arg, reply);
    }
}

static int attempt_body(void *arg, const void *data, size_t size)
{
    const struct attempt *a = arg;
    return a->request->write_body(a->request->arg, data, size);
}

static bool attempt_stop(void *arg)
{
    const struct attempt *a = arg;
    return a->request->stop != NULL && a->request->stop(a->request->arg);
}

/* A server behind a firewall would cost a timeout for each image, so it is skipped for a while. */
static int attempt_at(const struct site_link *source, size_t number, const char *id,
                      struct attempt *a, struct err *err)
{
    struct site_server *server = &source->site->servers[number];
    struct http_client_request watched = *a->request;
    if (clock_now_ms() < atomic_load(&server->skipped_until_ms)) {
        return err_set(err, TSR_ETIMEOUT, "Glance at %.120s does not answer", server->url);
    }
    watched.head = attempt_head;
    watched.write_body = attempt_body;
    watched.stop = attempt_stop;
    watched.arg = a;
    int status = get_from(source, number, id, &watched, err);
    if (status == TSR_ETIMEOUT && !a->begun) {
        atomic_store(&server->skipped_until_ms, clock_now_ms() + SKIPPED_MS);
    }
    return status;
}

int data_get(struct site_link *source, const char *id, struct http_client_request *request,
             struct err *err)
{
    int status = get_from(source, 0, id, request, err);
    if (status != 204) {
        return status;
    }
    struct attempt attempt = {.request = request};
    for (size_t n = 1; n < source->site->server_count && !attempt.begun; n++) {
        struct err why = {0};
        int got = attempt_at(source, n, id, &attempt, &why);
        /* A refusal says more than silence, and silence more than "not here". */
        bool lacks = got == 204 || got == 404;
        if (attempt.begun || (!lacks && (status == 204 || (status < 0 && got > 0)))) {
            status = got;
            *err = why;
        }
    }
    return status;
}

/* --- receiving ------------------------------------------------------------------------------ */

static int write_all(int fd, struct iovec *parts, int count)
{
    while (count > 0) {
        ssize_t n = writev(fd, parts, count);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n < 0) {
            return TSR_ECANCELED; /* the sender has ended */
        }
        while (count > 0 && (size_t)n >= parts->iov_len) {
            n -= (ssize_t)parts->iov_len;
            parts++;
            count--;
        }
        if (count > 0) {
            parts->iov_base = (char *)parts->iov_base + n;
            parts->iov_len -= (size_t)n;
        }
    }
    return 0;
}

static void take_head(void *arg, const struct http_client_reply *reply)
{
    struct flow *f = arg;
    (void)http_resume_head(&f->body, reply, NULL); /* http_resume_body refuses a wrong reply */
    f->resumed = f->resumed || reply->status == 206;
}

/* Writes the byte that was held back before, then all but the last byte. */
static int pass_on(struct flow *f, const void *data, size_t size)
{
    char before = f->last;
    if (f->size >= 0 && f->body.got > f->size) {
        return TSR_ETOOBIG;
    }
    struct iovec parts[2] = {{.iov_base = &before, .iov_len = f->sum.got > 0},
                             {.iov_base = (void *)(uintptr_t)data, .iov_len = size - 1}};
    f->last = ((const char *)data)[size - 1];
    checksum_add(&f->sum, data, size);
    return write_all(f->out, parts, 2);
}

static int take_piece(void *arg, const void *data, size_t size)
{
    struct flow *f = arg;
    size_t skip = 0;
    f->refused = http_resume_body(&f->body, data, size, &skip, NULL);
    if (f->refused == 0 && size > skip) {
        f->refused = pass_on(f, (const char *)data + skip, size - skip);
    }
    sources_heard(&f->sources, size > skip, clock_now_ms());
    return f->refused;
}

int data_check(struct checksum_state *sum, bool framed, struct err *err)
{
    int rv = checksum_finish(sum);
    if (rv == TSR_EEOF) {
        return err_set(err, rv, "Glance has %lld bytes of data, but reports %lld",
                       (long long)sum->got, (long long)sum->size);
    }
    if (rv != 0) {
        return err_set(
            err, rv,
            "the data in Glance is damaged: it does not have the checksum that Glance reports");
    }
    if (sum->size < 0 && sum->digest == NULL && (!framed || sum->got == 0)) {
        return err_set(err, TSR_EEOF,
                       "Glance knows neither its size nor its checksum, and sends %s",
                       sum->got == 0 ? "no data" : "the data without a length");
    }
    return 0;
}

static bool can_resume(const struct flow *f)
{
    return f->refused == 0 && f->body.got > 0 && f->body.got < f->size && !f->body.whole &&
           http_resume_possible(&f->body);
}

/* Glance refuses ranges for data in Ceph, Swift and S3. Leaving a connection that only pauses would
 * lose all of that data, so the source must have shown that it serves ranges. */
static bool is_silent(void *arg)
{
    struct flow *f = arg;
    return sources_silent(&f->sources, clock_now_ms()) && can_resume(f) &&
           (f->body.ranges || f->resumed);
}

static bool leaves_connection(void *arg)
{
    return interrupt_came() || is_silent(arg);
}

/* Asks for the data that is missing. Returns as data_get. */
static int get_rest(struct flow *f)
{
    const char *headers[HTTP_RESUME_HEADERS];
    struct http_client_request request = {.head = take_head,
                                          .write_body = take_piece,
                                          .stop = leaves_connection,
                                          .arg = f,
                                          .headers = headers,
                                          .header_count = http_resume_ask(&f->body, headers),
                                          .read_size = -1};
    (void)sources_begin(&f->sources, clock_now_ms());
    /* Glance answers 204 for an empty image, too, so no other server is asked for that. */
    int status = f->size == 0 ? get_from(f->from, 0, f->id, &request, &f->err)
                              : data_get(f->from, f->id, &request, &f->err);
    http_resume_end(&f->body, status < 0 ? status : 0);
    return status == TSR_ECANCELED && f->refused == 0 && !interrupt_came()
               ? err_set(&f->err, TSR_ETIMEOUT, "Glance has stopped sending its data")
               : status;
}

/* Waits for the next attempt. Returns false if there is none. */
static bool continues(struct flow *f, int status)
{
    bool may_pass = status < 0 || (status >= 500 && !retry_is_busy(status));
    if (interrupt_came() || !can_resume(f) || (!may_pass && status != 200 && status != 206)) {
        return false;
    }
    /* A connection that has brought data is always followed by another, however long it hung. */
    bool silence = status == TSR_ETIMEOUT && !f->sources.has_data;
    int pause_ms = sources_next(&f->sources, silence, clock_now_ms());
    if (pause_ms > 0) {
        retry_pause(pause_ms);
    }
    return pause_ms >= 0;
}

static int receive(struct flow *f)
{
    http_resume_init(&f->body, -1, f->sum.digest != NULL); /* data_check compares the lengths */
    sources_init(&f->sources, "", clock_now_ms());
    int status = get_rest(f);
    while (continues(f, status)) {
        status = get_rest(f);
        f->again = true; /* if the rest is refused or wrong, all data at once may still come */
    }
    if (status == TSR_ETOOBIG && f->size >= 0 && f->body.got > f->size) {
        return err_set(&f->err, TSR_EINVAL,
                       "Glance has more data than the %lld bytes that it reports",
                       (long long)f->size);
    }
    if (status == 200 || status == 206 || (status == 204 && f->size == 0)) {
        return data_check(&f->sum, f->body.whole, &f->err);
    }
    /* After a timeout it has less data than it says. A busy Glance was asked again already. */
    f->again =
        status < 0 ? status != TSR_ETIMEOUT : f->again || (status >= 500 && !retry_is_busy(status));
    return f->err.code;
}

static void *receiver(void *arg)
{
    struct flow *f = arg;
    f->status = receive(f);
    atomic_store(&f->checked, f->status == 0);
    if (f->status == 0 && f->sum.got > 0) {
        (void)write_all(f->out, &(struct iovec){.iov_base = &f->last, .iov_len = 1}, 1);
    }
    (void)close(f->out);
    return NULL;
}

/* --- sending -------------------------------------------------------------------------------- */

static long give_piece(void *arg, void *out, size_t size)
{
    struct flow *f = arg;
    ssize_t n;
    do {
        n = read(f->in, out, size);
    } while (n < 0 && errno == EINTR);
    if (n == 0 && !atomic_load(&f->checked)) {
        return TSR_ECANCELED; /* the receiver has failed, and this data must not become an image */
    }
    f->taken += n > 0 ? n : 0;
    (void)atomic_fetch_add(f->bytes, n > 0 ? n : 0);
    return n < 0 ? TSR_EIO : n;
}

/* An empty request is complete as soon as it begins, so it must wait for the receiver's check. */
static bool may_begin(struct flow *f)
{
    char none;
    return f->size != 0 || give_piece(f, &none, 1) == 0;
}

static int send_data(struct flow *f, struct site_link *to, bool *again_out, struct err *err)
{
    struct http_client_request request = {.method = "PUT",
                                          .content_type = "application/octet-stream",
                                          .read_body = give_piece,
                                          .read_size = f->size,
                                          .stall_timeout_ms = STORED_MS,
                                          .arg = f};
    struct http_client_reply reply = {0};
    struct err why = {0};
    if (!may_begin(f)) {
        return err_set(err, TSR_ECANCELED, "Glance does not send its data");
    }
    int status = site_transfer(to, f->path, &request, &reply, &why);
    if (status < 0) {
        *again_out = true;
        return err_set(err, status, "Tessera does not accept the data: %s", why.msg);
    }
    int rv = 0;
    if (status >= 300) {
        site_refusal(to->site, &reply, err);
        *again_out = status >= 500 || status == 401 || status == 429;
        rv = TSR_EINVAL;
    }
    http_client_reply_free(&reply);
    return rv;
}

static int flow_open(struct flow *f, const json_t *image, struct err *err)
{
    int ends[2];
    (void)snprintf(f->path, sizeof(f->path), "/v2/images/%.64s/file", f->id);
    int rv = checksum_init(&f->sum, image, err);
    if (rv != 0) {
        return err_wrap(err, rv, "its data cannot be checked");
    }
    f->size = f->sum.size;
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return err_set(err, err_from_errno(errno), "no pipe: %s", strerror(errno));
    }
    (void)fcntl(ends[1], F_SETPIPE_SZ, PIPE_BYTES); /* if this fails, the pipe is smaller */
    f->in = ends[0];
    f->out = ends[1];
    return 0;
}

int data_copy(struct site_link *source, struct site_link *target, const json_t *image,
              atomic_llong *bytes, bool *again_out, struct err *err)
{
    struct flow f = {.from = source, .id = json_str_or(image, "id", ""), .bytes = bytes};
    pthread_t thread;
    *again_out = false;
    int rv = flow_open(&f, image, err);
    if (rv != 0) {
        checksum_free(&f.sum);
        return rv;
    }
    if (pthread_create(&thread, NULL, receiver, &f) != 0) {
        (void)close(f.out);
        rv = err_set(err, TSR_ENOMEM, "no thread can be started");
    } else {
        rv = send_data(&f, target, again_out, err);
        (void)close(f.in);
        f.in = -1;
        (void)pthread_join(thread, NULL);
        if (f.status != 0 && f.status != TSR_ECANCELED) { /* this is why the sender failed */
            *err = f.err;
            *again_out = f.again;
            rv = f.status;
        }
    }
    if (f.in >= 0) {
        (void)close(f.in);
    }
    if (rv != 0) { /* the data will be sent again */
        (void)atomic_fetch_sub(bytes, f.taken);
    }
    checksum_free(&f.sum);
    return rv;
}

/* --- measuring ------------------------------------------------------------------------------ */

enum { MEASURED_BYTES = 256 * 1024 * 1024, MEASURED_MS = 3000 };

struct sample {
    uint64_t began_ms, ms;
    int64_t bytes;
};

static int count_piece(void *arg, const void *data, size_t size)
{
    struct sample *s = arg;
    (void)data;
    s->began_ms =
        /* do not count the time before the first byte */
        s->began_ms != 0 ? s->began_ms : clock_now_ms();
    s->ms = clock_now_ms() - s->began_ms;
    s->bytes += (int64_t)size;
    return s->bytes < MEASURED_BYTES && s->ms < MEASURED_MS ? 0 : TSR_ECANCELED;
}

int64_t data_rate(struct site_link *source, const char *image)
{
    struct sample sample = {0};
    struct http_client_request request = {
        .write_body = count_piece, .arg = &sample, .read_size = -1};
    struct err ignored = {0};
    (void)data_get(source, image, &request, &ignored);
    return sample.bytes * 1000 / (int64_t)(sample.ms + 1);
}
