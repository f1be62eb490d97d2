#include "client/transfer/transfer.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tessera/client/checksum.h"
#include "tessera/client/connection.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/meter.h"
#include "tessera/client/observer.h"
#include "tessera/client/sink.h"

enum { LOOKED_THROUGH_MS = 3600 * 1000 /* what was sent, before the answer comes */ };

struct file_transfer {
    int fd, error; /* error: errno of the file */
    const char *name;
    struct checksum_state *sum; /* of the data that is sent; may be NULL */
    int64_t received;
    bool changed; /* the file does not have that checksum */
    struct meter meter;
};

static int put_piece(void *arg, const void *data, size_t size)
{
    struct file_transfer *t = arg;
    t->received += (int64_t)size;
    t->error = sink_write_all(t->fd, data, size);
    return t->error != 0 ? TSR_EIO : 0;
}

/* The last piece leaves only if the checksum is right, so the host never gets wrong data whole. */
static long take_piece(void *arg, void *out, size_t size)
{
    struct file_transfer *t = arg;
    struct checksum_state *sum = t->sum;
    if (sum != NULL && (int64_t)size > sum->size - sum->got) {
        size = (size_t)(sum->size - sum->got);
    }
    ssize_t n = read(t->fd, out, size);
    t->error = n < 0 ? errno : 0;
    if (sum != NULL && n >= 0 && size > 0) {
        checksum_add(sum, out, (size_t)n);
        t->changed = (n == 0 || sum->got == sum->size) && checksum_finish(sum) != 0;
    }
    return n < 0 || t->changed || interrupt_came() ? TSR_EIO : n;
}

static void show(void *arg, int64_t sent, int64_t to_send, int64_t received, int64_t to_receive)
{
    struct file_transfer *t = arg;
    int64_t done = sent > received ? sent : received;
    int64_t total = to_send > to_receive ? to_send : to_receive;
    if (total > 0) {
        meter_set(&t->meter, done, total);
    }
}

static int run_transfer(struct connection *conn, struct http_client_request *req, const char *url,
                        struct file_transfer *t, struct http_client_reply *reply)
{
    struct err err = {0};
    meter_start(&t->meter, NULL, 0);
    req->url = url;
    req->progress = show;
    req->stop = interrupt_stops;
    req->arg = t;
    int rv = connection_transfer(conn, req, reply, &err);
    meter_end(&t->meter);
    if (rv != 0) {
        if (interrupt_came()) {
            return TSR_ECANCELED;
        }
        if (t->error != 0 || t->changed) {
            observer_problem("%s: %s", t->name,
                             t->changed ? "it changed while it was sent" : strerror(t->error));
            return TSR_EIO;
        }
        json_t *why = json_pack("{s:{s:s}}", "error", "message", err.msg);
        observer_problem("%s", connection_trouble(conn, rv, why));
        json_decref(why);
        return TSR_EUNAVAILABLE;
    }
    connection_note_age(conn, reply);
    return 0;
}

int transfer_receive(struct connection *conn, const char *url, int fd, const char *name,
                     int64_t *size_out)
{
    struct http_client_request req = {0};
    struct http_client_reply reply = {0};
    struct file_transfer t = {.fd = fd, .name = name};
    req.write_body = put_piece;
    int rv = run_transfer(conn, &req, url, &t, &reply);
    if (rv == 0 && reply.status != 200) {
        json_t *answer = json_parse(reply.body.data, reply.body.size);
        rv = connection_refused(reply.status, answer);
        json_decref(answer);
    }
    *size_out = t.received;
    http_client_reply_free(&reply);
    return rv;
}

static int send_file(struct connection *conn, const char *method, const char *url,
                     struct file_transfer *t, int64_t size, json_t **answer_out)
{
    struct http_client_request req = {0};
    struct http_client_reply reply = {0};
    *answer_out = NULL;
    req.method = method;
    req.content_type = "application/octet-stream";
    req.read_body = take_piece;
    req.read_size = size;
    req.stall_timeout_ms = LOOKED_THROUGH_MS;
    int rv = run_transfer(conn, &req, url, t, &reply);
    if (rv == 0) {
        *answer_out = reply.body.size > 0 ? json_parse(reply.body.data, reply.body.size) : NULL;
        rv = reply.status < 300 ? 0 : connection_refused(reply.status, *answer_out);
    }
    http_client_reply_free(&reply);
    return rv;
}

int transfer_send(struct connection *conn, const char *method, const char *url, int fd,
                  const char *name, int64_t size, json_t **answer_out)
{
    struct file_transfer t = {.fd = fd, .name = name};
    return send_file(conn, method, url, &t, size, answer_out);
}

int transfer_send_checked(struct connection *conn, const char *url, int fd, const char *name,
                          struct checksum_state *sum)
{
    struct file_transfer t = {.fd = fd, .name = name, .sum = sum};
    json_t *answer = NULL;
    checksum_reset(sum);
    int rv = send_file(conn, "PUT", url, &t, sum->size, &answer);
    json_decref(answer);
    return rv;
}
