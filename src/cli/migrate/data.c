#include "cli/migrate/data.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include "cli/checksum.h"
#include "cli/progress.h"
#include "tessera/base/assert.h"
#include "tessera/sys/http_resume.h"

enum {
    PIPE_BYTES = 1 << 20,
    /* after the last byte, Tessera checks the data and stores it on its hosts */
    STORED_MS = 3600 * 1000
};

/* The transfer of one image, with two threads. One receives data and writes it into a pipe. The
 * other reads the pipe and sends. The last byte enters the pipe only when all data is known to be
 * right, and the sender ends its request only then. */
struct flow {
    struct site_link *from;
    char path[128];
    int in, out;         /* the pipe: the sender reads @in, and the receiver writes @out */
    int64_t size, taken; /* size -1: Glance does not know it */
    struct checksum sum;
    struct http_resume body;
    atomic_bool checked; /* all data has arrived, and is right */
    char last;
    int status; /* of the receiver: 0, or a code with @err */
    bool again; /* another attempt may succeed */
    struct err err;
    atomic_llong *bytes;
};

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
    (void)http_resume_head(&f->body, reply, NULL); /* check_whole compares the lengths */
}

/* Writes the byte that was held back before, then all but the last byte. */
static int take_piece(void *arg, const void *data, size_t size)
{
    struct flow *f = arg;
    char before = f->last;
    size_t skip = 0;
    int rv = http_resume_body(&f->body, data, size, &skip, NULL);
    if (rv != 0 || size == 0) {
        return rv;
    }
    if (f->size >= 0 && f->body.got > f->size) {
        return TSR_ETOOBIG;
    }
    struct iovec parts[2] = {{.iov_base = &before, .iov_len = f->sum.got > 0},
                             {.iov_base = (void *)(uintptr_t)data, .iov_len = size - 1}};
    f->last = ((const char *)data)[size - 1];
    checksum_add(&f->sum, data, size);
    return write_all(f->out, parts, 2);
}

static int check_whole(struct flow *f)
{
    int rv = checksum_finish(&f->sum);
    if (rv == TSR_EEOF) {
        return err_set(&f->err, rv, "Glance has %lld bytes of data, and says %lld",
                       (long long)f->sum.got, (long long)f->size);
    }
    if (rv != 0) {
        return err_set(&f->err, rv,
                       "the data in Glance is damaged: it does not have the digest that Glance "
                       "reports");
    }
    if (f->size < 0 && f->sum.digest == NULL && (!f->body.whole || f->sum.got == 0)) {
        return err_set(&f->err, TSR_EEOF,
                       "Glance knows neither its size nor its checksum, and sends %s",
                       f->sum.got == 0 ? "no data" : "the data without a length");
    }
    return 0;
}

static int receive(struct flow *f)
{
    struct http_client_request request = {
        .head = take_head, .write_body = take_piece, .arg = f, .read_size = -1};
    struct http_client_reply reply = {0};
    struct err why = {0};
    http_resume_init(&f->body, -1, false);
    int status = site_transfer(f->from, f->path, &request, &reply, &why);
    http_resume_end(&f->body, status < 0 ? status : 0);
    if (status == TSR_ETOOBIG && f->size >= 0 && f->body.got > f->size) {
        return err_set(&f->err, TSR_EINVAL, "Glance has more data than the %lld bytes that it says",
                       (long long)f->size);
    }
    if (status < 0) {
        f->again = status != TSR_ETIMEOUT; /* it has less data than it says */
        return err_set(&f->err, status, "Glance does not send its data: %s", why.msg);
    }
    if (status != 200 && !(status == 204 && f->size == 0)) {
        site_refusal(f->from->site, &reply, &f->err);
        f->again = status >= 500 || status == 401;
    }
    http_client_reply_free(&reply);
    return f->err.code != 0 ? f->err.code : check_whole(f);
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
        return err_set(err, status, "Tessera does not take the data: %s", why.msg);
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
    (void)snprintf(f->path, sizeof(f->path), "/v2/images/%.64s/file", json_str_or(image, "id", ""));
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

int data_copy(struct site_link *glance, struct site_link *tessera, const json_t *image,
              atomic_llong *bytes, bool *again_out, struct err *err)
{
    struct flow f = {.from = glance, .bytes = bytes};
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
        rv = send_data(&f, tessera, again_out, err);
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
        s->began_ms != 0 ? s->began_ms : progress_now();
    s->ms = progress_now() - s->began_ms;
    s->bytes += (int64_t)size;
    return s->bytes < MEASURED_BYTES && s->ms < MEASURED_MS ? 0 : TSR_ECANCELED;
}

int64_t data_rate(struct site_link *glance, const char *image)
{
    char path[128];
    struct sample sample = {0};
    struct http_client_request request = {
        .write_body = count_piece, .arg = &sample, .read_size = -1};
    struct http_client_reply reply = {0};
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s/file", image);
    if (site_transfer(glance, path, &request, &reply, NULL) >= 0) {
        http_client_reply_free(&reply);
    }
    return sample.bytes * 1000 / (int64_t)(sample.ms + 1);
}

/* --- judging -------------------------------------------------------------------------------- */

enum { PART = 256 * 1024, PARTS_MAX = 64 };

struct part {
    size_t size;
    char data[PART];
};

static int keep_part(void *arg, const void *data, size_t size)
{
    struct part *p = arg;
    size_t room = sizeof(p->data) - p->size, n = size < room ? size : room;
    memcpy(p->data + p->size, data, n);
    p->size += n;
    return n == size ? 0 : TSR_ETOOBIG; /* the service sent all data instead of the part */
}

/* Reads bytes from @at on. Returns false if Glance does not send parts, or not at present. */
static bool read_part(struct site_link *glance, const char *path, uint64_t at, struct part *part)
{
    char range[64];
    const char *headers[] = {range};
    struct http_client_request request = {.write_body = keep_part,
                                          .arg = part,
                                          .headers = headers,
                                          .header_count = 1,
                                          .read_size = -1};
    struct http_client_reply reply = {0};
    part->size = 0;
    (void)snprintf(range, sizeof(range), "Range: bytes=%llu-%llu", (unsigned long long)at,
                   (unsigned long long)at + PART - 1);
    int status = site_transfer(glance, path, &request, &reply, NULL);
    if (status >= 0) {
        http_client_reply_free(&reply);
    }
    bool beginning = at == 0 && (status == 200 || status == TSR_ETOOBIG);
    return (status == 206 || beginning) && part->size > 0;
}

int data_judge(struct site_link *glance, const json_t *image, bool strict, bool allow_cut_off,
               struct err *err)
{
    char path[128];
    uint64_t size = (uint64_t)json_int(image, "size", 0), at = 0;
    int64_t virtual_size;
    int rv = 0;
    bool known = true;
    struct part *part = malloc(sizeof(*part));
    struct inspect *i = inspect_new(json_str_or(image, "disk_format", ""),
                                    json_str_or(image, "container_format", ""));
    tsr_assert(part != NULL && i != NULL);
    if (strict) {
        inspect_raw_strict(i);
    }
    if (!allow_cut_off) {
        inspect_refuse_cut_off(i);
    }
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s/file", json_str_or(image, "id", ""));
    for (int n = 0; rv == 0 && known && (at = inspect_wants(i, size)) < size; n++) {
        known = n < PARTS_MAX && read_part(glance, path, at, part);
        if (known) {
            inspect_skip(i, at);
            rv = inspect_write(i, part->data, part->size, err);
        }
    }
    if (rv == 0 && known) {
        rv = inspect_finish(i, size, &virtual_size, err);
    }
    inspect_free(i);
    free(part);
    return rv == TSR_EMEDIA ? rv : 0;
}
