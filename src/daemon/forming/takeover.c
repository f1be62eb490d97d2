/* A takeover is a forced recovery that the running host begins by itself: it writes the fork and
 * executes itself again, and fork.c does the rest. */
#include "daemon/forming/takeover.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "daemon/forming/fork.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/chunk/index_check.h"
#include "tessera/cluster/pair.h"
#include "tessera/consensus/rollback.h"
#include "tessera/sys/interfaces.h"

enum {
    FENCE_THREADS = 2,
    REPLY_MS = 100,  /* for the reply to the operator's request */
    INDEX_MS = 1000, /* a slow disk may hold the takeover up for this long */
};

struct takeover {
    struct daemon *d;
    struct fence_hook hook;
    char peer_link[16], client_link[16]; /* interfaces; "": unknown */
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
    int rv = fork_guard(t->d->cfg.data_dir, &t->files);
    if (rv == 0) {
        rv = host_files_store_identity(t->d->cfg.data_dir, &t->files);
    }
    if (rv != 0) {
        log_error("daemon", "the takeover cannot be recorded: %s", err_text(rv));
    }
}

static void restart(struct takeover *t)
{
    if (atomic_load(&t->d->stopping)) {
        log_exit(0);
    }
    exec_self(t->d->argv);
    log_error("daemon", "cannot restart for the takeover; start the service again");
    log_exit(EXIT_RESOURCES);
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
    timer_init(&t->index_timer, t->d->control, index_is_late);
    timer_start(&t->index_timer, INDEX_MS);
    t->freeze = (struct chunk_freeze){.loop = t->d->control, .cb = index_closed, .arg = t};
    chunk_freeze(t->d->chunks, &t->freeze);
}

/* The pool keeps the order, so the clients are stored too when the process restarts. */
static void record(struct timer *timer)
{
    struct takeover *t = container_of(timer, struct takeover, timer);
    if (!atomic_load(&t->d->stopping)) {
        virtual_ip_save_clients(t->d);
    }
    t->files = t->d->files;
    fork_prepare(t->d, &t->files, t->fork);
    t->work = (struct work){.loop = t->d->control, .run = record_run, .done = close_index};
    pool_submit(t->d->files_pool, &t->work);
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
    struct takeover *t = arg;
    if (t->begun) {
        return;
    }
    t->begun = true;
    t->fork = *fork;
    t->work = (struct work){.loop = t->d->control, .run = await_writes, .done = writes_ended};
    pool_submit(t->d->log_pool, &t->work);
}

/* An interface may lose its addresses with its carrier, so we find it while the hosts meet. */
static void find_links(struct takeover *t)
{
    const struct config *cfg = reload_current(t->d);
    const struct host_addresses *a = &t->d->addresses;
    char virtual_url[sizeof(a->virtual_url)];
    virtual_ip_url(cfg, virtual_url, sizeof(virtual_url));
    bool virtual = virtual_url[0] != '\0' && strcmp(cfg->virtual_ip_interface, "none") != 0;
    interface_of(a->raft_address, t->peer_link);
    interface_of((virtual ? virtual_url : a->api_url) + strlen("https://"), t->client_link);
    if (virtual && cfg->virtual_ip_interface[0] != '\0') {
        (void)str_copy(t->client_link, sizeof(t->client_link), cfg->virtual_ip_interface);
    }
}

static enum link_loss link_loss(void *arg)
{
    const struct takeover *t = arg;
    if (t->client_link[0] != '\0' && strcmp(t->client_link, t->peer_link) != 0 &&
        !interface_has_link(t->client_link)) {
        return LINK_LOST_CLIENTS;
    }
    return t->peer_link[0] != '\0' && !interface_has_link(t->peer_link) ? LINK_LOST_PEER
                                                                        : LINK_LOST_NONE;
}

static void fence(void *arg, struct fence_call *call)
{
    struct takeover *t = arg;
    if (!call->off && call->unless_stamp == 0 && link_loss(t) == LINK_LOST_NONE) {
        find_links(t);
    }
    fence_hook_start(&t->hook, call);
}

static void read_boot(char out[PAIR_BOOT_TEXT])
{
    FILE *f = fopen("/proc/sys/kernel/random/boot_id", "re");
    if (f == NULL || fgets(out, PAIR_BOOT_TEXT, f) == NULL) {
        out[0] = '\0';
    }
    out[strspn(out, "0123456789abcdef-")] = '\0';
    if (f != NULL) {
        (void)fclose(f);
    }
}

int takeover_open(struct daemon *d, struct err *err)
{
    struct takeover *t = d->takeover = calloc(1, sizeof(*t));
    bool fences = d->cfg.fence_hook[0] != '\0';
    if (t == NULL || (fences && thread_pool_new("fence", FENCE_THREADS, &t->hook.pool) != 0)) {
        return err_set(err, TSR_ENOMEM, "cannot start threads");
    }
    t->d = d;
    t->hook.loop = d->control;
    t->hook.program = d->cfg.fence_hook;
    t->hook.options_file = d->cfg.fence_options_file;
    t->hook.timeout_ms = (uint64_t)d->cfg.fence_timeout_ms;
    struct err flaw = {0};
    if (fences && (fence_hook_check_kind(&t->hook, &flaw) != 0 ||
                   fence_hook_check_time(&t->hook, &flaw) != 0)) {
        log_warn("daemon", "fence_hook: %s", flaw.msg);
    }
    timer_init(&t->timer, d->control, record);
    struct pair_options options = {.fence = fences ? fence : NULL,
                                   .fence_timeout_ms = (uint64_t)d->cfg.fence_timeout_ms,
                                   .fence_cuts_power = fences && fence_hook_cuts_power(&t->hook),
                                   .link_loss = link_loss,
                                   .take_over = take_over,
                                   .arg = t};
    read_boot(options.boot);
    cluster_pair_setup(d->cluster, &options);
    rollback_watch(d->consensus, pair_on_split, d->cluster);
    return 0;
}

void takeover_free(struct daemon *d)
{
    if (d->takeover != NULL) {
        timer_stop(&d->takeover->timer);
        thread_pool_free(d->takeover->hook.pool);
        free(d->takeover);
    }
}
