#include "agents/ceph/copy.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/sink.h"
#include "tessera/sys/clock.h"
#include "tessera/sys/loop.h"

enum {
    PIPE_BYTES = 1 << 20,
    URL = 1024,
    ANSWER_MS = 3600 * 1000, /* the daemon looks through an upload before it answers */
};

/* --- rbd at the other end of a pipe --------------------------------------------------------- */

struct pipe {
    const struct ceph_rbd *rbd;
    const char *name;
    bool imports;
    int fd, far_fd;
    struct pool *thread; /* which waits for rbd; NULL once that has ended */
    struct work work;
    _Atomic uint64_t waits_since_ms; /* for rbd; 0 while we wait for the daemon instead */
    atomic_bool abandoned;
    bool stalled;
    int rv;
    struct err err;
    /* an import */
    struct sink *sink;
    /* an export */
    struct digest *digest;
    int64_t left;
};

static bool is_canceled(void *arg)
{
    const struct pipe *p = arg;
    return p->rbd->stop != NULL && p->rbd->stop(p->rbd->arg);
}

static bool must_end(void *arg)
{
    struct pipe *p = arg;
    uint64_t since_ms = atomic_load(&p->waits_since_ms);
    p->stalled = since_ms != 0 && clock_now_ms() - since_ms >= p->rbd->timeout_ms;
    return p->stalled || atomic_load(&p->abandoned) || is_canceled(p);
}

/* Closing the far end wakes whoever waits for the pipe. */
static void attend(struct work *work)
{
    struct pipe *p = container_of(work, struct pipe, work);
    struct ceph_rbd r = *p->rbd;
    r.stop = must_end;
    r.arg = p;
    p->rv = (p->imports ? ceph_rbd_import : ceph_rbd_export)(&r, p->name, p->far_fd, &p->err);
    if (p->rv != 0 && p->stalled) {
        p->rv = err_set(&p->err, TSR_ETIMEOUT,
                        "`rbd %s` has made no progress for %llu s: Ceph is down, slow or full",
                        p->imports ? "import" : "export", (unsigned long long)r.timeout_ms / 1000);
    }
    (void)close(p->far_fd);
}

static int pipe_open(struct pipe *p, struct err *err)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return err_set(err, TSR_EIO, "there is no pipe for rbd: %s", strerror(errno));
    }
    if (thread_pool_new("rbd", 1, &p->thread) != 0) {
        (void)close(ends[0]);
        (void)close(ends[1]);
        return err_set(err, TSR_ENOMEM, "there is no thread for rbd");
    }
    (void)fcntl(ends[0], F_SETPIPE_SZ, PIPE_BYTES); /* the usual size is only slower */
    p->fd = ends[p->imports ? 1 : 0];
    p->far_fd = ends[p->imports ? 0 : 1];
    p->work.run = attend;
    pool_submit(p->thread, &p->work);
    return 0;
}

static void pipe_waits(struct pipe *p, bool for_rbd)
{
    atomic_store(&p->waits_since_ms, for_rbd ? clock_now_ms() : 0);
}

/* Waits for the end of rbd, and returns its outcome. May be called again. */
static int pipe_close(struct pipe *p)
{
    if (p->thread != NULL) {
        pipe_waits(p, true);
        (void)close(p->fd);
        thread_pool_free(p->thread);
        p->thread = NULL;
    }
    return p->rv;
}

static int pipe_error(const struct pipe *p, struct err *err)
{
    return err_set(err, p->rv, "%s", p->err.msg);
}

/* --- the daemon ----------------------------------------------------------------------------- */

/* Returns 0 for a good answer. */
static int transfer(struct connection *conn, const char *id, struct http_client_request *req,
                    struct pipe *p, struct err *err)
{
    char url[URL];
    struct http_client_reply reply = {0};
    struct err why = {0};
    (void)snprintf(url, sizeof(url), "%s/v2/images/%.64s/file", conn->base, id);
    req->url = url;
    req->stop = is_canceled;
    req->arg = p;
    int rv = connection_transfer(conn, req, &reply, &why), status = reply.status;
    json_auto_t *answer = reply.body.size > 0 ? json_parse(reply.body.data, reply.body.size) : NULL;
    const char *message = json_str_or(json_obj(answer, "error"), "message", "it was refused");
    const char *what = p->imports ? "download" : "upload";
    http_client_reply_free(&reply);
    if (rv != 0) {
        return err_set(err, is_canceled(p) ? TSR_ECANCELED : TSR_EUNAVAILABLE,
                       "the %s has failed: %s", what,
                       rv == TSR_ECONNECT ? "tesserad does not answer" : why.msg);
    }
    if (status < 300) {
        return 0;
    }
    if (!p->imports && (status == 400 || status == 403 || status == 413 || status == 415)) {
        return err_set(err, TSR_EUNPROCESSABLE, "%s", message);
    }
    return err_set(err, status == 404 || status == 409 ? TSR_ECONFLICT : TSR_EUNAVAILABLE,
                   "the %s has failed: %s%s", what, message, site_status_note(status, answer).text);
}

/* --- into the pool -------------------------------------------------------------------------- */

static int give(void *arg, const void *data, size_t size)
{
    struct pipe *p = arg;
    pipe_waits(p, true);
    int error = sink_add(p->sink, data, size);
    pipe_waits(p, false);
    return error == 0 ? 0 : TSR_EIO;
}

/* rbd is not killed after a failed download, because Ceph would then keep its image busy. */
static int import(struct connection *conn, struct pipe *p, const char *id,
                  struct checksum_state *sum, struct err *err)
{
    struct http_client_request req = {0};
    req.write_body = give;
    req.stall_timeout_ms = CONNECTION_CALL_MS + p->rbd->timeout_ms;
    p->sink = tsr_need(sink_open(p->fd, SINK_STREAM, sum));
    int rv = transfer(conn, id, &req, p, err);
    pipe_waits(p, true);
    int error = sink_close(p->sink);
    if (pipe_close(p) != 0) {
        return pipe_error(p, err);
    }
    if (error != 0) {
        return err_set(err, TSR_EIO, "`rbd import` has ended before it had all data");
    }
    if (rv == 0 && checksum_finish(sum) != 0) {
        return err_set(err, TSR_EIO, "the download does not have the image's size and hash");
    }
    return rv;
}

int ceph_copy_in(struct connection *conn, const struct ceph_rbd *r, const json_t *image,
                 const char *name, struct err *err)
{
    struct pipe p = {.rbd = r, .name = name, .imports = true};
    struct checksum_state sum;
    json_auto_t *record =
        tsr_need(json_pack("{s:I,s:s}", "size", (json_int_t)json_int(image, "size", 0),
                           "os_hash_value", json_str_or(image, "sha512", "none")));
    int rv = checksum_init(&sum, record, err);
    if (rv == 0) {
        rv = pipe_open(&p, err);
    }
    if (rv == 0) {
        rv = import(conn, &p, json_str_or(image, "id", ""), &sum, err);
    }
    checksum_free(&sum);
    return rv;
}

/* --- out of the pool ------------------------------------------------------------------------ */

static ssize_t read_some(struct pipe *p, void *out, size_t size)
{
    ssize_t n;
    pipe_waits(p, true);
    do {
        n = read(p->fd, out, size);
    } while (n < 0 && errno == EINTR);
    pipe_waits(p, false);
    return n;
}

/* Returns the last piece only after rbd has ended well, so that the daemon never gets a whole body
 * of a failed export. */
static long take(void *arg, void *out, size_t size)
{
    struct pipe *p = arg;
    char more;
    if (p->thread == NULL) {
        return p->rv;
    }
    ssize_t n = read_some(p, out, (int64_t)size < p->left ? size : (size_t)p->left);
    if (n > 0) {
        digest_update(p->digest, out, (size_t)n);
        p->left -= n;
    }
    if (n > 0 && p->left > 0) {
        return n;
    }
    bool exact = p->left == 0 && read_some(p, &more, 1) == 0;
    if (pipe_close(p) == 0 && !exact) {
        p->rv = err_set(&p->err, TSR_EIO, "`rbd export` has not given the size of the snapshot");
    }
    return p->rv != 0 ? p->rv : n;
}

static int upload(struct connection *conn, struct pipe *p, struct err *err)
{
    static const char *const headers[] = {"X-Tessera-Ceph: read-back"};
    struct http_client_request req = {0};
    req.method = "PUT";
    req.headers = headers;
    req.header_count = array_len(headers);
    req.content_type = "application/octet-stream";
    req.read_body = take;
    req.read_size = p->left;
    req.stall_timeout_ms = ANSWER_MS;
    return transfer(conn, p->name, &req, p, err);
}

/* Without @conn, the data is only hashed. */
static int export(struct connection *conn, struct pipe *p, char hash_out[CEPH_HASH],
                  struct err *err)
{
    char_auto_t *piece = tsr_need(malloc(PIPE_BYTES));
    uint8_t sum[DIGEST_MAX];
    int rv = pipe_open(p, err);
    if (rv != 0) {
        return rv;
    }
    p->digest = tsr_need(digest_new(DIGEST_SHA512));
    rv = conn != NULL ? upload(conn, p, err) : 0;
    while (rv == 0 && take(p, piece, PIPE_BYTES) > 0) {
    }
    digest_final(p->digest, sum);
    digest_free(p->digest);
    hex_encode(sum, digest_size(DIGEST_SHA512), hash_out);
    if (p->thread != NULL) { /* the daemon has ended the upload */
        atomic_store(&p->abandoned, true);
        (void)pipe_close(p);
        return rv;
    }
    return p->rv != 0 ? pipe_error(p, err) : rv;
}

int ceph_copy_hash(const struct ceph_rbd *r, const char *name, int64_t size,
                   char hash_out[CEPH_HASH], struct err *err)
{
    return ceph_copy_back(NULL, r, name, size, hash_out, err);
}

int ceph_copy_back(struct connection *conn, const struct ceph_rbd *r, const char *name,
                   int64_t size, char hash_out[CEPH_HASH], struct err *err)
{
    struct pipe p = {.rbd = r, .name = name, .left = size};
    return export(conn, &p, hash_out, err);
}
