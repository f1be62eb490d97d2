/* A takeover is a forced recovery that the running host begins by itself: it writes the fork and
 * restarts, and fork.c does the rest. */
#include "host/takeover.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "host/parts.h"
#include "tessera/host/fork.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/chunk/index_check.h"
#include "tessera/cluster/pair.h"
#include "tessera/consensus/pair.h"
#include "tessera/consensus/rollback.h"

enum {
    REPLY_MS = 100,  /* for the reply to the operator's request */
    INDEX_MS = 1000, /* a slow disk may hold the takeover up for this long */
};

struct takeover {
    struct local_host *h;
    struct generation fork;
    struct host_files files; /* with that fork; other threads read the original */
    bool begun;
    struct work work;
    struct timer timer, index_timer;
    struct chunk_freeze freeze;
};

static void record_run(struct work *work)
{
    struct takeover *t = container_of(work, struct takeover, work);
    int rv =
        host_files_keep_room(t->h->env.fs, t->h->cfg->data_dir, t->h->env.sizes.first_start_bytes);
    if (rv == 0) {
        rv = fork_guard(t->h->env.fs, t->h->cfg->data_dir, &t->files);
    }
    if (rv == 0) {
        rv = host_files_store_identity(t->h->env.fs, t->h->cfg->data_dir, &t->files);
    }
    if (rv != 0) {
        log_error("daemon", "the takeover cannot be recorded: %s", err_text(rv));
    }
}

static void restart(struct takeover *t)
{
    if (atomic_load(&t->h->stopping)) {
        local_host_exit(t->h, 0);
    }
    local_host_restart(t->h);
    log_error("daemon", "cannot restart for the takeover; start the service again");
    local_host_exit(t->h, EXIT_RESOURCES);
}

static void index_is_late(struct timer *timer)
{
    log_warn("daemon",
             "the chunk index is not closed in time, so it is checked after the takeover");
    restart(container_of(timer, struct takeover, index_timer));
}

static void index_closed(struct chunk_freeze *req, int status)
{
    (void)status; /* after a failure the next process checks the index */
    restart(req->arg);
}

static void close_index(struct work *work)
{
    struct takeover *t = container_of(work, struct takeover, work);
    timer_init(&t->index_timer, t->h->env.control, index_is_late);
    timer_start(&t->index_timer, INDEX_MS);
    t->freeze = (struct chunk_freeze){.loop = t->h->env.control, .cb = index_closed, .arg = t};
    chunk_freeze(t->h->chunks, &t->freeze);
}

/* The pool keeps the order, so the clients are stored too when the process restarts. */
static void record(struct timer *timer)
{
    struct takeover *t = container_of(timer, struct takeover, timer);
    if (!atomic_load(&t->h->stopping)) {
        host_endpoint_save_clients(t->h);
    }
    t->files = t->h->files;
    fork_prepare(t->h, &t->files, t->fork);
    t->work = (struct work){.loop = t->h->env.control, .run = record_run, .done = close_index};
    pool_submit(t->h->env.pools.files, &t->work);
}

/* The log pool has one thread, so all earlier writes have ended when this runs. */
static void await_writes(struct work *work)
{
    (void)work;
}

static void writes_ended(struct work *work)
{
    timer_start(&container_of(work, struct takeover, work)->timer, REPLY_MS);
}

static void take_over(void *arg, const struct generation *fork)
{
    const struct local_host *h = arg;
    struct takeover *t = h->takeover;
    struct consensus_pair pair;
    consensus_pair(h->consensus, &pair);
    tsr_assert(pair.stopped); /* otherwise the log could grow beyond the fork */
    if (t->begun) {
        return;
    }
    t->begun = true;
    t->fork = *fork;
    t->work = (struct work){.loop = t->h->env.control, .run = await_writes, .done = writes_ended};
    pool_submit(t->h->env.pools.log, &t->work);
}

int takeover_open(struct local_host *h, struct err *err)
{
    struct takeover *t = h->takeover = calloc(1, sizeof(*t));
    if (t == NULL) {
        return err_set(err, TSR_ENOMEM, "%s", err_text(TSR_ENOMEM));
    }
    t->h = h;
    timer_init(&t->timer, h->env.control, record);
    struct pair_options options = {
        .fence_timeout_ms = (uint64_t)h->cfg->fence_timeout_ms, .take_over = take_over, .arg = h};
    int rv = h->env.ops->open_fencing(h, &options, err);
    if (rv != 0) {
        return rv;
    }
    cluster_pair_setup(h->cluster, &options);
    rollback_watch(h->consensus, pair_on_split, h->cluster);
    return 0;
}

/* Consensus has halted without changing a log, so the next start finds the same evidence. */
static void leave_split_to_next_start(void *arg, const struct rollback_split *split)
{
    (void)arg, (void)split;
}

void takeover_close(struct local_host *h)
{
    rollback_watch(h->consensus, leave_split_to_next_start, NULL);
}

void takeover_free(struct local_host *h)
{
    if (h->takeover != NULL) {
        timer_stop(&h->takeover->timer);
        free(h->takeover);
    }
}
