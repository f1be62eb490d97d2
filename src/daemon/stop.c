/* How a host of a cluster stops. Its parts are closed one after the other, in reverse order, each
 * on its own loop. The control loop ends last. Before that, the transfers at the virtual IP may
 * finish, and other hosts may fetch the images that only this one has. These waits and the requests
 * at the host's own addresses share drain_timeout_ms. */
#include <stdlib.h>
#include <unistd.h>

#include "daemon/daemon.h"
#include "daemon/storage/scrub.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/cluster.h"
#include "tessera/sys/signal.h"
#include "tessera/repair.h"

enum {
    CLOSE_GRACE_MS = 15000, /* closing the parts takes less than this */
    NAME_EARLY_MS = 20,
    REQUESTS_MIN_MS = 2000, /* short requests get this even if the transfers have used all time */
};

static struct {
    uint64_t began_ms;
    uint64_t copy_ms;       /* the time for pieces of uploads that only this host has */
    struct timer cut_timer; /* fires just before the workers cut their requests */
} stop;

static void links_closed(void *arg)
{
    struct daemon *d = arg;
    timer_stop(&d->stop_timer);
    timer_stop(&stop.cut_timer);
    timer_stop(&d->init_timer);
    timer_stop(&d->hosts_timer);
    signals_stop();
    uv_loop_stop(d->control);
}

static void consensus_closed(void *arg)
{
    struct daemon *d = arg;
    d->consensus = NULL;
    raft_links_close(d->links, links_closed, d);
}

static void endpoint_closed(void *arg)
{
    struct daemon *d = arg;
    d->endpoint = NULL;
    meta_detach(d->meta);
    consensus_close(d->consensus, consensus_closed, d);
}

static void cluster_closed(void *arg)
{
    struct daemon *d = arg;
    d->cluster = NULL;
    endpoint_close(d->endpoint, endpoint_closed, d);
}

static void peers_closed(void *arg)
{
    struct daemon *d = arg;
    cluster_close(d->cluster, cluster_closed, d);
}

static void webhook_closed(void *arg)
{
    struct daemon *d = arg;
    d->webhook = NULL;
    peer_client_close(d->peers, peers_closed, d);
}

static void limits_closed(void *arg)
{
    struct daemon *d = arg;
    d->keystone_limits = NULL;
    webhook_close(d->webhook, webhook_closed, d);
}

static void keeper_closed(void *arg)
{
    struct daemon *d = arg;
    d->keeper = NULL;
    if (d->keystone_limits != NULL) {
        keystone_limits_close(d->keystone_limits, limits_closed, d);
    } else {
        limits_closed(d);
    }
}

struct stop_task {
    struct task task;
    struct daemon *d;
};

static void continue_on(struct loop *loop, void (*run)(struct task *task), struct daemon *d)
{
    struct stop_task *t = tsr_need(malloc(sizeof(*t)));
    *t = (struct stop_task){.task = {.run = run}, .d = d};
    loop_post(loop, &t->task);
}

static struct daemon *task_end(struct task *task)
{
    struct stop_task *t = container_of(task, struct stop_task, task);
    struct daemon *d = t->d;
    free(t);
    return d;
}

static void worker_closed_run(struct task *task)
{
    struct daemon *d = task_end(task);
    if (--d->workers_open > 0) {
        return;
    }
    keystone_stop(d->keystone); /* no client is waiting any more */
    if (d->keeper != NULL) {
        keystone_keeper_close(d->keeper, keeper_closed, d);
    } else {
        keeper_closed(d);
    }
}

void daemon_worker_closed(struct daemon *d)
{
    continue_on(d->control, worker_closed_run, d);
}

static void replicator_closed_run(struct task *task)
{
    struct daemon *d = task_end(task);
    uint64_t drain_ms = (uint64_t)d->cfg.drain_timeout_ms;
    timer_start(&stop.cut_timer, drain_ms > NAME_EARLY_MS ? drain_ms - NAME_EARLY_MS : 0);
    for (unsigned i = 0; i < d->worker_count; i++) {
        worker_close(&d->workers[i]);
    }
}

static void replicator_closed(void *arg)
{
    struct daemon *d = arg;
    continue_on(d->control, replicator_closed_run, d);
}

static void pieces_closed(void *arg)
{
    struct daemon *d = arg;
    replicator_close(d->replicator, replicator_closed, d);
}

static void close_pieces_run(struct task *task)
{
    struct daemon *d = task_end(task);
    pieces_supervisor_close(d->pieces_supervisor, pieces_closed, d);
}

static void scrubber_closed(void *arg)
{
    struct daemon *d = arg;
    d->replicator_seen = NULL;
    continue_on(d->workers[0].loop, close_pieces_run, d); /* the loop of these two */
}

static void drained(void *arg)
{
    scrub_close(scrubber_closed, arg);
}

/* Something did not close in time. Ending now loses nothing that was acknowledged. */
static void on_time_out(struct timer *timer)
{
    (void)timer;
    log_warn("daemon", "stopping took too long: exiting at once");
    log_exit(0);
}

void stop_announce(struct daemon *d)
{
    log_info("daemon", "stopping");
    manager_stopping(d);
    atomic_store(&d->draining, true);
    timer_start(&d->stop_timer, (uint64_t)d->cfg.drain_timeout_ms + CLOSE_GRACE_MS);
}

static void on_cut(struct timer *timer)
{
    (void)timer;
    finish_log_cut(false);
}

static int64_t time_left_ms(const struct daemon *d)
{
    int64_t all_ms = d->cfg.drain_timeout_ms;
    int64_t left_ms = all_ms - (int64_t)(loop_now_ms(d->control) - stop.began_ms);
    int64_t least_ms = all_ms < REQUESTS_MIN_MS ? all_ms : REQUESTS_MIN_MS;
    return left_ms > least_ms ? left_ms : least_ms;
}

/* No reload changes the setting any more, so from here on it is the time that is left. */
static void step_down_run(struct task *task)
{
    struct daemon *d = task_end(task);
    d->cfg.drain_timeout_ms = time_left_ms(d);
    cluster_step_down(d->cluster, drained, d);
}

static void pieces_copied(void *arg)
{
    struct daemon *d = arg;
    continue_on(d->control, step_down_run, d);
}

static void copy_pieces_run(struct task *task)
{
    struct daemon *d = task_end(task);
    pieces_supervisor_leave(d->pieces_supervisor, stop.copy_ms, pieces_copied, d);
}

static void transfers_finished(void *arg)
{
    struct daemon *d = arg;
    stop.copy_ms = (uint64_t)time_left_ms(d);
    continue_on(d->workers[0].loop, copy_pieces_run, d);
}

void stop_begin(void *arg)
{
    struct daemon *d = arg;
    if (atomic_exchange(&d->stopping, true)) {
        return;
    }
    stop_announce(d);
    stop.began_ms = loop_now_ms(d->control);
    finish_before_stop(d->cluster, transfers_finished, d);
}

void stop_init(struct daemon *d)
{
    timer_init(&d->stop_timer, d->control, on_time_out);
    timer_init(&stop.cut_timer, d->control, on_cut);
}
