/* Two threads meet here: that of the pool, which blocks in libcurl, and that of the loop.
 *
 * The pool thread copies and queues each piece of the body, and tells the loop. When more than
 * QUEUE_MAX bytes wait, it waits until the loop has taken some. The loop takes pieces while on_data
 * returns true. When the call returns, `done` runs on the loop after all tasks that were posted
 * before, and on_done is called once the queue is empty. After an error, the queued pieces are
 * dropped. A cancel wakes the waiting pool thread, which ends its call; a call that waits for the
 * network checks about once a second. */
#include "tessera/sys/http_fetch.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "tessera/base/assert.h"
#include "tessera/base/backoff.h"
#include "tessera/base/str.h"
#include "tessera/base/version.h"
#include "tessera/sys/http_resume.h"

enum { QUEUE_MAX = 4 << 20 };
/* Attempts in a row that bring nothing: the first comes at once, the others within four minutes. */
enum { TRIES = 20, PAUSE_FIRST_MS = 1000, PAUSE_MAX_MS = 16000 };

struct piece {
    struct piece *next;
    size_t size;
    char data[];
};

struct http_fetch {
    struct http_fetch_options o;
    char *url, *ca_file, *header;
    struct work work;
    struct task task;
    atomic_bool canceled;
    atomic_int_fast64_t size; /* according to the server; 0: unknown */

    pthread_mutex_t lock;
    pthread_cond_t room;
    struct piece *first, **last; /* under the lock */
    size_t queued;
    bool posted; /* task is on its way */

    /* loop */
    bool paused, ended;
    /* pool thread */
    struct http_resume body;
    struct err wrong; /* why a reply does not belong to the body; code 0: all did */
    /* pool thread, then loop after `done` */
    int status;
    struct err err;
    struct http_fetch_result result;
};

/* --- pool thread ---------------------------------------------------------------------------- */

static bool stop_cb(void *arg)
{
    struct http_fetch *f = arg;
    return atomic_load(&f->canceled);
}

static void head_cb(void *arg, const struct http_client_reply *reply)
{
    struct http_fetch *f = arg;
    (void)http_resume_head(&f->body, reply, &f->wrong);
    atomic_store(&f->size, f->body.total);
}

static int write_cb(void *arg, const void *data, size_t size)
{
    struct http_fetch *f = arg;
    size_t skip = 0;
    if (f->wrong.code != 0 || http_resume_body(&f->body, data, size, &skip, &f->wrong) != 0) {
        return f->wrong.code;
    }
    size -= skip;
    if (size == 0) {
        return 0;
    }
    struct piece *p = malloc(sizeof(*p) + size);
    if (p == NULL) {
        return TSR_ENOMEM;
    }
    p->next = NULL;
    p->size = size;
    memcpy(p->data, (const char *)data + skip, size);
    pthread_mutex_lock(&f->lock);
    while (f->queued >= QUEUE_MAX && !atomic_load(&f->canceled)) {
        pthread_cond_wait(&f->room, &f->lock);
    }
    if (atomic_load(&f->canceled)) {
        pthread_mutex_unlock(&f->lock);
        free(p);
        return TSR_ECANCELED;
    }
    *f->last = p;
    f->last = &p->next;
    f->queued += size;
    f->result.size += (int64_t)size;
    bool tell = !f->posted;
    f->posted = true;
    pthread_mutex_unlock(&f->lock);
    if (tell) {
        loop_post(f->o.loop, &f->task);
    }
    return 0;
}

/* A proxy connects for us, so that this host sees no address then. It judges what it knows of the
 * name instead; a name that only the proxy knows is the proxy's to judge. */
static bool proxy_may(struct http_fetch *f)
{
    struct http_client_url url;
    return f->o.address_allowed == NULL || http_client_url_parse(f->url, &url) != 0 ||
           http_client_resolve(url.host, f->o.address_allowed, f->o.address_arg) != TSR_EFORBIDDEN;
}

/* --- continuing after a break --------------------------------------------------------------- */

static uint64_t now_ms(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

/* Until the next attempt, or a cancel. The wall clock may be set meanwhile. */
static void rest(struct http_fetch *f, unsigned tries)
{
    struct timespec until;
    uint64_t pause_ms = tries < 2 ? 0 : backoff_after(tries - 2, PAUSE_FIRST_MS, PAUSE_MAX_MS);
    (void)clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += (time_t)(pause_ms / 1000);
    pthread_mutex_lock(&f->lock);
    int rv = 0;
    while (rv == 0 && !atomic_load(&f->canceled)) {
        rv = pthread_cond_timedwait(&f->room, &f->lock, &until);
    }
    pthread_mutex_unlock(&f->lock);
}

static bool is_broken(int status)
{
    return status == TSR_EEOF || status == TSR_EIO || status == TSR_ETIMEOUT ||
           status == TSR_ECONNECT;
}

/* Whether the first reply ended with its connection, without a length. If the server has ranges, it
 * can be asked whether more follows. Otherwise that end is all there is to know. */
static bool ended_without_length(const struct http_fetch *f, const struct http_client_reply *reply)
{
    return f->status == 0 && reply->status == 200 && f->body.total < 0;
}

/* Whether asking for the rest may help. */
static bool rest_may_come(const struct http_fetch *f, const struct http_client_reply *reply)
{
    int code = reply->status;
    bool later = code == 200 || code == 206 || code == 408 || code == 429 ||
                 (code >= 500 && code < 600); /* a CDN may answer an expired URL with 618 */
    return f->body.got > 0 && !f->body.whole && f->wrong.code == 0 &&
           http_resume_possible(&f->body) && (is_broken(f->status) || (f->status == 0 && later));
}

static void call_once(struct http_fetch *f, struct http_client_request request,
                      struct http_client_reply *reply)
{
    char agent[80]; /* some servers refuse requests without one */
    (void)snprintf(agent, sizeof(agent), "User-Agent: Tessera/%s", tsr_version);
    const char *headers[2 + HTTP_RESUME_HEADERS] = {agent, f->header};
    size_t own = f->header != NULL ? 2 : 1;
    request.headers = headers;
    request.header_count = own + http_resume_ask(&f->body, headers + own);
    f->status = http_client_call(&request, reply, &f->err);
    http_resume_end(&f->body, f->status);
}

/* Sets the outcome after the last call. @reply is empty after an error. */
static void conclude(struct http_fetch *f, struct http_client_reply *reply, bool ends_here)
{
    if (f->wrong.code != 0) {
        f->err = f->wrong;
        f->status = f->wrong.code;
    } else if (ends_here || (f->body.whole && (f->status == 0 || is_broken(f->status)))) {
        f->status = 0;
        reply->status = 200;
        f->result.end_unproven = !f->body.whole;
    } else if (f->status == 0 &&
               (reply->status == 200 || (reply->status == 206 && f->body.got > 0))) {
        f->status = err_set(&f->err, TSR_EEOF, "the server sent only the first %lld bytes",
                            (long long)f->body.got);
    } else if (f->status == 0 && f->body.got > 0) {
        f->status = err_set(&f->err, TSR_EEOF,
                            "the connection ended in the middle, and then the server answered with "
                            "status %d",
                            reply->status);
    }
    if (f->status != 0) {
        http_client_reply_free(reply);
    }
}

/* Calls until the whole body has arrived, or cannot arrive. */
static void call_on(struct http_fetch *f, struct http_client_request *request,
                    struct http_client_reply *reply)
{
    uint64_t end_ms = now_ms() + f->o.timeout_ms;
    http_resume_init(&f->body, -1, false);
    call_once(f, *request, reply);
    bool ask = ended_without_length(f, reply) && f->body.ranges && f->body.got > 0;
    bool ends_here = ended_without_length(f, reply) && !ask;
    for (unsigned tries = 1; !ends_here && tries < TRIES && (ask || rest_may_come(f, reply));) {
        int64_t before = f->body.got;
        http_client_reply_free(reply);
        rest(f, tries);
        uint64_t now = now_ms();
        if (atomic_load(&f->canceled) || (f->o.timeout_ms != 0 && now >= end_ms)) {
            f->status = err_set(&f->err, TSR_ETIMEOUT, "%s", err_text(TSR_ETIMEOUT));
            return;
        }
        request->timeout_ms = f->o.timeout_ms != 0 ? end_ms - now : 0;
        call_once(f, *request, reply);
        /* A server that only claims to have ranges has sent the same bytes twice. */
        ends_here = ask && ended_without_length(f, reply) && f->body.at == before;
        ask = false;
        tries = f->body.got > before ? 1 : tries + 1;
    }
    conclude(f, reply, ends_here);
}

static void run_cb(struct work *work)
{
    struct http_fetch *f = container_of(work, struct http_fetch, work);
    bool proxy = f->o.proxy != NULL;
    struct http_client_request request = {
        .url = f->url,
        .ca_file = f->ca_file,
        .write_body = write_cb,
        .stop = stop_cb,
        .head = head_cb,
        .arg = f,
        .proxy = f->o.proxy,
        .address_allowed = proxy ? NULL : f->o.address_allowed,
        .address_arg = f->o.address_arg,
        .connect_timeout_ms = f->o.connect_timeout_ms,
        .stall_timeout_ms = f->o.stall_timeout_ms,
        .timeout_ms = f->o.timeout_ms,
        .reply_max = 1 << 20,
    };
    struct http_client_reply reply;
    if (proxy && !proxy_may(f)) {
        f->status = err_set(&f->err, TSR_EFORBIDDEN, "the address is not allowed");
        return;
    }
    if (atomic_load(&f->canceled)) {
        f->status = TSR_ECANCELED;
        return;
    }
    call_on(f, &request, &reply);
    if (f->status == 0) {
        f->result.status = reply.status;
        if (!http_client_header(&reply, "Location", f->result.location,
                                sizeof(f->result.location))) {
            f->result.location[0] = 0;
        }
        char wait[16];
        if (!http_client_header(&reply, "Retry-After", wait, sizeof(wait)) ||
            str_to_i64(wait, 0, INT32_MAX, &f->result.retry_after) != 0) {
            f->result.retry_after = 0; /* or a date, which needs two clocks that agree */
        }
        http_client_reply_free(&reply);
    }
}

/* --- loop ----------------------------------------------------------------------------------- */

static struct piece *take(struct http_fetch *f)
{
    pthread_mutex_lock(&f->lock);
    struct piece *p = f->first;
    if (p != NULL) {
        f->first = p->next;
        if (f->first == NULL) {
            f->last = &f->first;
        }
        f->queued -= p->size;
        pthread_cond_signal(&f->room);
    }
    pthread_mutex_unlock(&f->lock);
    return p;
}

static void strings_free(struct http_fetch *f)
{
    if (f->header != NULL) {
        explicit_bzero(f->header, strlen(f->header)); /* it may contain a secret */
    }
    free(f->header);
    free(f->url);
    free(f->ca_file);
}

static void fetch_free(struct http_fetch *f)
{
    struct piece *p;
    while ((p = take(f)) != NULL) {
        free(p);
    }
    pthread_cond_destroy(&f->room);
    pthread_mutex_destroy(&f->lock);
    strings_free(f);
    free(f);
}

/* Whether the task is on its way, which then ends the fetch. */
static bool is_posted(struct http_fetch *f)
{
    pthread_mutex_lock(&f->lock);
    bool posted = f->posted;
    pthread_mutex_unlock(&f->lock);
    return posted;
}

/* Passes on pieces, and reports the end. @f may be gone afterwards. */
static void give(struct http_fetch *f)
{
    struct piece *p;
    bool dropped = atomic_load(&f->canceled) || (f->ended && f->status != 0);
    while (!f->paused && !dropped && (p = take(f)) != NULL) {
        f->paused = !f->o.on_data(f->o.arg, p->data, p->size);
        free(p);
        dropped = atomic_load(&f->canceled);
    }
    if (f->ended && (dropped || !f->paused) && !is_posted(f)) {
        int status = atomic_load(&f->canceled) ? TSR_ECANCELED : f->status;
        f->o.on_done(f->o.arg, status, &f->result, &f->err);
        fetch_free(f);
    }
}

static void task_cb(struct task *task)
{
    struct http_fetch *f = container_of(task, struct http_fetch, task);
    pthread_mutex_lock(&f->lock);
    f->posted = false;
    pthread_mutex_unlock(&f->lock);
    give(f);
}

static void done_cb(struct work *work)
{
    struct http_fetch *f = container_of(work, struct http_fetch, work);
    f->ended = true;
    give(f);
}

int http_fetch_start(const struct http_fetch_options *options, struct http_fetch **out)
{
    struct http_fetch *f = calloc(1, sizeof(*f));
    if (f == NULL) {
        return TSR_ENOMEM;
    }
    f->o = *options;
    f->url = strdup(options->url);
    f->last = &f->first;
    bool ca = options->ca_file != NULL && options->ca_file[0] != 0;
    f->ca_file = ca ? strdup(options->ca_file) : NULL;
    f->header = options->header != NULL ? strdup(options->header) : NULL;
    if (f->url == NULL || (ca && f->ca_file == NULL) ||
        (options->header != NULL && f->header == NULL)) {
        strings_free(f);
        free(f);
        return TSR_ENOMEM;
    }
    pthread_condattr_t attr;
    (void)pthread_condattr_init(&attr);
    (void)pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_mutex_init(&f->lock, NULL);
    pthread_cond_init(&f->room, &attr);
    (void)pthread_condattr_destroy(&attr);
    atomic_init(&f->canceled, false);
    atomic_init(&f->size, 0);
    f->task.run = task_cb;
    f->work.loop = options->loop;
    f->work.run = run_cb;
    f->work.done = done_cb;
    *out = f;
    pool_submit(options->pool, &f->work);
    return 0;
}

/* Later, from the loop, because resume is called from inside other callbacks. */
static void wake(struct http_fetch *f)
{
    pthread_mutex_lock(&f->lock);
    bool tell = !f->posted;
    f->posted = true;
    pthread_mutex_unlock(&f->lock);
    if (tell) {
        loop_post(f->o.loop, &f->task);
    }
}

void http_fetch_resume(struct http_fetch *f)
{
    if (f->paused) {
        f->paused = false;
        wake(f);
    }
}

int64_t http_fetch_size(const struct http_fetch *f)
{
    int64_t size = atomic_load(&f->size);
    return size > 0 ? size : -1;
}

void http_fetch_cancel(struct http_fetch *f)
{
    if (!atomic_exchange(&f->canceled, true)) {
        pthread_mutex_lock(&f->lock);
        pthread_cond_signal(&f->room);
        pthread_mutex_unlock(&f->lock);
        if (f->ended) {
            wake(f);
        }
    }
}
