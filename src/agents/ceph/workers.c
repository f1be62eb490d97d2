#include "agents/ceph/workers.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "agents/ceph/job.h"
#include "tessera/base/assert.h"
#include "tessera/base/backoff.h"
#include "tessera/base/digest.h"
#include "tessera/base/map.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/observer.h"
#include "tessera/client/user_file.h"
#include "tessera/sys/clock.h"
#include "tessera/sys/loop.h"

enum {
    WORKERS_IN_LANE = 4,
    WORKERS = CEPH_LANES * WORKERS_IN_LANE,
    TRIES = 3, /* of a failure that may pass, before the entry tells it */
    PAUSE_FIRST_MS = 2000,
    PAUSE_MAX_MS = 15 * 60 * 1000,
    AT_ONCE_MS = 5000,
};

/* What is known about a name that has a task. */
struct memo {
    enum ceph_action action;
    unsigned tries;
    uint64_t due_ms;
    unsigned survey; /* the last one that had a task for the name */
    enum { OPEN, RUNNING, TRIED /* since that survey */, CLAIMED, POSTPONED, GIVEN_UP } stage;
};

struct worker {
    struct work work;
    struct ceph_workers *workers;
    struct ceph_job job;
    struct memo *memo; /* NULL: it is free */
    int claim, rv;
    atomic_bool canceled, ended;
};

struct ceph_workers {
    struct connection *conn;
    bool for_ever;
    struct pool *threads;
    int bell; /* an eventfd that workers ring */
    struct worker all[WORKERS];
    struct map memos;
    unsigned survey;
};

/* --- other commands on this host ------------------------------------------------------------ */

/* The service and a command by hand would take an image from each other in turns. A name in the
 * kernel's table of sockets keeps them apart, needs no directory, and ends with its process. Safety
 * does not depend on it (job.h). False: another has the name. */
static bool claim(const struct connection *conn, const char *name, int *fd_out)
{
    char text[USER_FILE_ROOM + CEPH_NAME];
    char_auto_t *host = realpath(conn->socket, NULL);
    uint8_t sum[DIGEST_MAX];
    struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = "\0tessera-ceph-"};
    (void)snprintf(text, sizeof(text), "%s %s", name, host != NULL ? host : conn->socket);
    digest_of(DIGEST_SHA256, text, strlen(text), sum);
    hex_encode(sum, digest_size(DIGEST_SHA256), strchr(address.sun_path + 1, '\0'));
    *fd_out = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (*fd_out >= 0 && bind(*fd_out, (struct sockaddr *)&address, sizeof(address)) != 0 &&
        errno == EADDRINUSE) {
        (void)close(*fd_out);
        return false;
    }
    return true;
}

/* --- one job -------------------------------------------------------------------------------- */

static bool is_canceled(void *arg)
{
    struct worker *w = arg;
    return atomic_load(&w->canceled) || interrupt_came();
}

static void work(struct work *work)
{
    struct worker *w = container_of(work, struct worker, work);
    int bell = w->workers->bell;
    w->rv = ceph_job_run(&w->job);
    atomic_store(&w->ended, true);
    (void)eventfd_write(bell, 1);
}

static bool begin(struct ceph_workers *workers, struct worker *w, const struct ceph_task *t,
                  const struct ceph_survey *s, const struct ceph_rbd *r)
{
    struct memo *m = map_get(&workers->memos, t->name, strlen(t->name));
    int fd = -1;
    if (!claim(workers->conn, t->name, &fd)) {
        m->stage = CLAIMED;
        return false;
    }
    m->stage = RUNNING;
    *w = (struct worker){.work.run = work, .workers = workers, .memo = m, .claim = fd};
    w->job = (struct ceph_job){.action = t->action,
                               .image = json_deep_copy(t->c.image),
                               .entry = json_deep_copy(t->c.entry),
                               .listed = t->c.listed,
                               .temp_listed = t->c.temp_listed,
                               .former = t->c.former,
                               .last_try = m->tries + 1 >= TRIES,
                               .conn = *workers->conn,
                               .rbd = *r};
    if (t->c.former) {
        (void)ceph_rbd_choose(&w->job.rbd, t->c.pool, NULL); /* it was the setting once */
    }
    w->job.conn.look = w->job.rbd.stop = is_canceled;
    w->job.conn.look_arg = w->job.rbd.arg = w;
    (void)str_copy(w->job.name, sizeof(w->job.name), t->name);
    ceph_catalog_temporary(&s->catalog, w->job.temp, sizeof(w->job.temp));
    return true;
}

static void tell(const struct ceph_job *job, const char *text)
{
    if (text != NULL) {
        observer_tell(NOTICE_DONE, "%s: %s", job->name, text);
    }
}

/* Even a success counts as a try, so that a task that comes back at once cannot spin. */
static void judge(struct ceph_workers *workers, const struct ceph_job *job, int rv, struct memo *m)
{
    static const char *const done[] = {[CEPH_WITHDRAW] = "the pool has no whole copy of it",
                                       [CEPH_PUT_BACK] = "its snapshot is in the pool again",
                                       [CEPH_READ_BACK] = "read back from the pool",
                                       [CEPH_FINISH] = "its copy in the pool is ready",
                                       [CEPH_FILL] = "copied into the pool",
                                       [CEPH_ADOPT] = "adopted",
                                       [CEPH_REMOVE] = "its copy has left the pool",
                                       [CEPH_SWEEP] = "this unfinished copy has left the pool"};
    bool waits = rv == TSR_EBUSY && job->action >= CEPH_REMOVE;
    m->stage = TRIED;
    if (rv != 0 && interrupt_came()) { /* Ctrl-C also ends rbd, so the cause may be another one */
        observer_problem("%s: its outcome is unknown, because the command was interrupted",
                         job->name);
        return;
    }
    if (rv == TSR_ECANCELED) {
        return;
    }
    m->due_ms = clock_now_ms() + backoff_after(m->tries++, PAUSE_FIRST_MS, PAUSE_MAX_MS);
    if (rv == 0) {
        tell(job, done[job->action]);
    } else if (waits) {
        tell(job, m->tries == 1 ? "it leaves the pool when nothing uses it any more" : NULL);
    } else if (rv != TSR_ECONFLICT || job->last_try) {
        observer_problem("%s: %s", job->name, job->err.msg);
    }
    if (!workers->for_ever && (waits || job->lasting || job->last_try)) {
        m->stage = waits ? POSTPONED : GIVEN_UP;
    }
}

static void end(struct ceph_workers *workers, struct worker *w)
{
    judge(workers, &w->job, w->rv, w->memo);
    json_decref(w->job.image);
    json_decref(w->job.entry);
    if (w->claim >= 0) {
        (void)close(w->claim);
    }
    w->memo = NULL;
}

/* --- all jobs ------------------------------------------------------------------------------- */

struct ceph_workers *ceph_workers_new(struct connection *conn, bool for_ever)
{
    struct ceph_workers *workers = tsr_need(calloc(1, sizeof(*workers)));
    workers->conn = conn;
    workers->for_ever = for_ever;
    workers->bell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    map_init(&workers->memos);
    if (workers->bell < 0 || thread_pool_new("ceph", WORKERS, &workers->threads) != 0) {
        tsr_out_of_memory();
    }
    return workers;
}

static void forget_memos(struct ceph_workers *workers)
{
    const void *name;
    void *value;
    size_t size;
    for (size_t at = 0; map_next(&workers->memos, &at, &name, &size, &value);) {
        const struct memo *m = value;
        if (m->survey != workers->survey && m->stage != RUNNING) {
            free(map_del(&workers->memos, name, size));
        }
    }
}

void ceph_workers_free(struct ceph_workers *workers)
{
    ceph_workers_cancel(workers);
    thread_pool_free(workers->threads);
    (void)ceph_workers_wait(workers, 0);
    workers->survey++;
    forget_memos(workers);
    map_free(&workers->memos);
    (void)close(workers->bell);
    free(workers);
}

void ceph_workers_cancel(struct ceph_workers *workers)
{
    for (size_t i = 0; i < WORKERS; i++) {
        atomic_store(&workers->all[i].canceled, true);
    }
}

static void note_task(struct ceph_workers *workers, const struct ceph_task *t)
{
    struct memo *m = map_get(&workers->memos, t->name, strlen(t->name));
    if (m == NULL) {
        m = tsr_need(calloc(1, sizeof(*m)));
        if (map_put(&workers->memos, t->name, strlen(t->name), m) != 0) {
            tsr_out_of_memory();
        }
    }
    /* A copy that fails at its rename is finished next, and keeps its count of tries. */
    enum ceph_action action = t->action == CEPH_FINISH ? CEPH_FILL : t->action;
    if (m->action != action && m->stage != RUNNING) {
        *m = (struct memo){.action = action};
    }
    if (m->stage == TRIED || m->stage == CLAIMED) {
        m->stage = OPEN;
    }
    m->survey = workers->survey;
}

void ceph_workers_plan(struct ceph_workers *workers, const struct ceph_survey *s)
{
    workers->survey++;
    for (size_t i = 0; i < s->count; i++) {
        note_task(workers, &s->tasks[i]);
    }
    forget_memos(workers);
    for (size_t i = 0; i < WORKERS; i++) {
        struct worker *w = &workers->all[i];
        if (w->memo != NULL && w->job.image != NULL &&
            json_object_get(s->catalog.images, w->job.name) == NULL) { /* it was deleted */
            atomic_store(&w->canceled, true);
        }
    }
}

static struct worker *free_worker(struct ceph_workers *workers, const struct ceph_task *t)
{
    struct worker *lane = &workers->all[(size_t)t->lane * WORKERS_IN_LANE];
    for (size_t i = 0; i < WORKERS_IN_LANE; i++) {
        if (lane[i].memo == NULL) {
            return &lane[i];
        }
    }
    return NULL;
}

bool ceph_workers_start(struct ceph_workers *workers, const struct ceph_survey *s,
                        const struct ceph_rbd *r)
{
    uint64_t now_ms = clock_now_ms();
    bool ended = false;
    for (size_t i = 0; i < s->count && !interrupt_came(); i++) {
        const struct ceph_task *t = &s->tasks[i];
        const struct memo *m = map_get(&workers->memos, t->name, strlen(t->name));
        struct worker here, *w = ceph_plan_runs_rbd(t->action) ? free_worker(workers, t) : &here;
        if (m->stage != OPEN || m->due_ms > now_ms || w == NULL || !begin(workers, w, t, s, r)) {
            continue;
        }
        if (w != &here) {
            pool_submit(workers->threads, &w->work);
            continue;
        }
        w->rv = ceph_job_run(&w->job);
        end(workers, w);
        ended = true;
        if (clock_now_ms() - now_ms >= AT_ONCE_MS) {
            break;
        }
    }
    return ended;
}

bool ceph_workers_wait(struct ceph_workers *workers, uint64_t ms)
{
    eventfd_t rings;
    bool ended = false;
    (void)poll(&(struct pollfd){.fd = workers->bell, .events = POLLIN}, 1, (int)ms);
    (void)eventfd_read(workers->bell, &rings);
    for (size_t i = 0; i < WORKERS; i++) {
        struct worker *w = &workers->all[i];
        if (w->memo != NULL && atomic_load(&w->ended)) {
            end(workers, w);
            ended = true;
        }
    }
    return ended;
}

struct ceph_load ceph_workers_load(const struct ceph_workers *workers, const struct ceph_survey *s)
{
    struct ceph_load o = {0};
    uint64_t now_ms = clock_now_ms();
    for (size_t i = 0; i < WORKERS; i++) {
        o.running += workers->all[i].memo != NULL;
    }
    for (size_t i = 0; i < s->count; i++) {
        const struct memo *m = map_get(&workers->memos, s->tasks[i].name, strlen(s->tasks[i].name));
        o.due += m->stage == OPEN && m->due_ms <= now_ms;
        o.pausing += m->stage == OPEN && m->due_ms > now_ms;
        o.claimed += m->stage == CLAIMED;
        o.failed += m->stage == GIVEN_UP;
    }
    return o;
}
