/* How a host stops, in two halves. Between them its owner lets the requests finish, and closes the
 * workers.
 *
 * First it leaves: the transfers at the virtual IP may finish, other hosts may fetch the pieces and
 * images that only this one has, and the host hands over its roles and ends its background work.
 * One of two hosts looks for the other one before the transfers, and again before the handover.
 * These waits and the requests at the host's own addresses share drain_timeout_ms. Then its parts
 * are closed one after the other, in reverse order, each on its own loop. */
#include <stdlib.h>

#include "host/parts.h"
#include "host/takeover.h"
#include "tessera/base/share.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/cluster/partner_wait.h"
#include "tessera/host/arrive.h"
#include "tessera/host/meet.h"
#include "tessera/repair.h"
#include "tessera/repair/scrubber.h"
#include "tessera/replica/manifests.h"
#include "tessera/replica/shared_chunks.h"

enum {
    REQUESTS_MIN_MS = 2000, /* short requests get this even if the transfers have used all time */
};

struct stop_task {
    struct task task;
    struct local_host *h;
};

static void continue_on(struct loop *loop, void (*run)(struct task *task), struct local_host *h)
{
    struct stop_task *t = tsr_need(malloc(sizeof(*t)));
    *t = (struct stop_task){.task = {.run = run}, .h = h};
    loop_post(loop, &t->task);
}

static struct local_host *task_end(struct task *task)
{
    struct stop_task *t = container_of(task, struct stop_task, task);
    struct local_host *h = t->h;
    free(t);
    return h;
}

/* --- leaving, from the last step to the first ----------------------------------------------- */

static void replicator_closed_run(struct task *task)
{
    struct local_host *h = task_end(task);
    h->stop.cb(h->stop.arg);
}

static void replicator_closed(void *arg)
{
    struct local_host *h = arg;
    continue_on(h->env.control, replicator_closed_run, h);
}

static void pieces_closed(void *arg)
{
    struct local_host *h = arg;
    replicator_close(h->replicator, replicator_closed, h);
}

static void close_pieces_run(struct task *task)
{
    struct local_host *h = task_end(task);
    pieces_supervisor_close(h->pieces_supervisor, pieces_closed, h);
}

static void scrubber_closed(void *arg)
{
    struct local_host *h = arg;
    h->replicator_seen = NULL;
    continue_on(h->workers[0]->loop, close_pieces_run, h); /* the loop of these two */
}

static void drained(void *arg)
{
    struct local_host *h = arg;
    struct scrubber *scrubber = h->scrubber;
    h->scrubber = NULL;
    scrubber_close(scrubber, scrubber_closed, h);
}

static int64_t time_left_ms(const struct local_host *h)
{
    int64_t all_ms = h->cfg->drain_timeout_ms;
    int64_t left_ms = all_ms - (int64_t)(loop_now_ms(h->env.control) - h->stop.began_ms);
    int64_t least_ms = all_ms < REQUESTS_MIN_MS ? all_ms : REQUESTS_MIN_MS;
    return left_ms > least_ms ? left_ms : least_ms;
}

/* No reload changes the setting any more, so from here on it is the time that is left. */
static void step_down(void *arg)
{
    struct local_host *h = arg;
    h->cfg->drain_timeout_ms = time_left_ms(h);
    cluster_step_down(h->cluster, drained, h);
}

static void step_down_run(struct task *task)
{
    struct local_host *h = task_end(task);
    partner_wait_start(h->cluster, step_down, h);
}

static void pieces_copied(void *arg)
{
    struct local_host *h = arg;
    continue_on(h->env.control, step_down_run, h);
}

static void copy_pieces_run(struct task *task)
{
    struct local_host *h = task_end(task);
    pieces_supervisor_leave(h->pieces_supervisor, h->stop.copy_ms, pieces_copied, h);
}

static void transfers_finished(void *arg)
{
    struct local_host *h = arg;
    h->stop.copy_ms = (uint64_t)time_left_ms(h);
    continue_on(h->workers[0]->loop, copy_pieces_run, h);
}

static void finish_transfers(void *arg)
{
    struct local_host *h = arg;
    finish_before_stop(h->cluster, transfers_finished, h);
}

void local_host_leave(struct local_host *h, void (*cb)(void *arg), void *arg)
{
    atomic_store(&h->stopping, true);
    h->stop = (struct host_stop){.began_ms = loop_now_ms(h->env.control), .cb = cb, .arg = arg};
    partner_wait_start(h->cluster, finish_transfers, h);
}

/* --- closing, from the last step to the first ----------------------------------------------- */

static void consensus_closed(void *arg)
{
    struct local_host *h = arg;
    h->consensus = NULL;
    timer_stop(&h->init_timer);
    timer_stop(&h->hosts_timer);
    system_disk_end(h);
    h->stop.cb(h->stop.arg);
}

static void endpoint_closed(void *arg)
{
    struct local_host *h = arg;
    h->endpoint = NULL;
    meta_detach(h->meta);
    consensus_close(h->consensus, consensus_closed, h);
}

static void cluster_closed(void *arg)
{
    struct local_host *h = arg;
    h->cluster = NULL;
    endpoint_close(h->endpoint, endpoint_closed, h);
}

static void peers_closed(void *arg)
{
    struct local_host *h = arg;
    takeover_close(h);
    cluster_close(h->cluster, cluster_closed, h);
}

void local_host_close(struct local_host *h, void (*cb)(void *arg), void *arg)
{
    h->stop.cb = cb;
    h->stop.arg = arg;
    h->env.ops->close_peers(h, peers_closed, h);
}

void local_host_free(struct local_host *h)
{
    replica_serve_end(&h->service);
    image_pieces_serve_end(&h->service);
    pieces_supervisor_free(h->pieces_supervisor);
    manifests_free(h->manifests);
    shared_chunks_free(h->shared_chunks);
    shares_free(h->upload_shares);
    shares_free(h->compare_shares);
    chunks_close(h->chunks);
    meta_close(h->meta);
    cluster_load_free(h->load);
    json_decref(h->init_batch);
    free(h->hosts_text);
    arrive_free(h);
    meet_free(h);
    takeover_free(h);
}
