/* How the daemon stops. The host leaves (host/stop.c), and the workers let their requests finish.
 * Then the daemon closes its own parts, the host, and the links, in reverse order of their opening.
 * The control loop ends last. */
#include <pthread.h>
#include <stdlib.h>

#include "daemon/daemon.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/cluster.h"
#include "tessera/sys/clock.h"
#include "tessera/sys/signal.h"

enum {
    CLOSE_GRACE_MS = 15000, /* closing the parts takes less than this */
    NAME_EARLY_MS = 20,
};

static struct timer cut_timer; /* fires just before the workers cut their requests */

/* For the thread that keeps the time limit, which may outlive the daemon's memory. */
static struct {
    unsigned ms;
    char host[64];
} limit;

static void links_closed(void *arg)
{
    struct daemon *d = arg;
    timer_stop(&cut_timer);
    signals_stop();
    uv_loop_stop(d->control);
}

static void host_closed(void *arg)
{
    struct daemon *d = arg;
    raft_links_close(d->links, links_closed, d);
}

static void webhook_closed(void *arg)
{
    struct daemon *d = arg;
    d->webhook = NULL;
    local_host_close(&d->host, host_closed, d);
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

static void worker_closed_run(struct task *task)
{
    struct stop_task *t = container_of(task, struct stop_task, task);
    struct daemon *d = t->d;
    free(t);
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
    struct stop_task *t = tsr_need(malloc(sizeof(*t)));
    *t = (struct stop_task){.task = {.run = worker_closed_run}, .d = d};
    loop_post(d->control, &t->task);
}

static void on_cut(struct timer *timer)
{
    (void)timer;
    finish_log_cut(false);
}

static void host_left(void *arg)
{
    struct daemon *d = arg;
    uint64_t drain_ms = (uint64_t)d->cfg.drain_timeout_ms;
    timer_init(&cut_timer, d->control, on_cut);
    timer_start(&cut_timer, drain_ms > NAME_EARLY_MS ? drain_ms - NAME_EARLY_MS : 0);
    for (unsigned i = 0; i < d->worker_count; i++) {
        worker_close(&d->workers[i]);
    }
}

/* Exiting loses nothing that was acknowledged. A timer would not do, because the main thread still
 * waits for the disks and the pools after its loop has ended. */
static void *exit_at_limit(void *arg)
{
    (void)arg;
    log_set_host(limit.host);
    clock_sleep_ms(limit.ms);
    log_warn("daemon", "stopping took too long: exiting at once");
    log_exit(0);
}

static void limit_stop(const struct daemon *d)
{
    pthread_t thread;
    limit.ms = (unsigned)d->cfg.drain_timeout_ms + CLOSE_GRACE_MS;
    (void)str_copy(limit.host, sizeof(limit.host), log_host());
    if (pthread_create(&thread, NULL, exit_at_limit, NULL) != 0) {
        log_warn("daemon", "this stop has no time limit, because no thread can be started");
        return;
    }
    (void)pthread_detach(thread);
}

void stop_announce(struct daemon *d)
{
    log_info("daemon", "stopping");
    manager_stopping(d);
    atomic_store(&d->draining, true);
    limit_stop(d);
}

void stop_begin(void *arg)
{
    struct daemon *d = arg;
    if (atomic_exchange(&d->host.stopping, true)) {
        return;
    }
    stop_announce(d);
    local_host_leave(&d->host, host_left, d);
}
