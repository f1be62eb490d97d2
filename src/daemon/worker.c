/* One worker: a loop on a thread of its own, with the servers for the API and for peers
 * (SO_REUSEPORT), its own connections to other hosts, its APIs, and below them a host_worker. The
 * main thread builds and frees it while the worker's thread does not run. In between, everything
 * happens on the worker's loop. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/env.h"
#include "daemon/config/stored.h"
#include "daemon/storage/reset.h"
#include "daemon/memory.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/metric.h"
#include "tessera/base/need.h"
#include "tessera/sys/arrivals.h"

/* --- upkeep --------------------------------------------------------------------------------- */

/* The socket needs an inode. A host without one serves its clients, and tries again later. */
static int listen_locally(struct worker *w, struct err *err)
{
    const struct config *cfg = &w->d->cfg;
    char path[PATH_BYTES + 16];
    (void)snprintf(path, sizeof(path), "unix:%s", cfg->admin_socket);
    int rv = http_server_listen(w->http, path, NULL, NULL, err);
    if (rv == 0) {
        admin_socket_group(cfg);
        w->lacks_socket = false;
    } else if (rv == TSR_ENOSPC && !w->lacks_socket) {
        log_warn("daemon", "the local socket %s is missing until its disk has room",
                 cfg->admin_socket);
        w->lacks_socket = true;
    }
    return rv == TSR_ENOSPC ? 0 : rv;
}

/* Images matter more than metrics. So a host that cannot bind their port warns of it (notices.c),
 * and tries again later. */
static void listen_for_prometheus(struct daemon *d)
{
    if (!atomic_load(&d->host.stopping)) {
        (void)metrics_port_listen(&d->metrics, &d->cfg.host_metrics_listen, &(struct err){0});
    }
}

/* Returns memory after large requests, until the worker closes. */
static void shrink(struct timer *timer)
{
    enum { EVERY_MS = 5000 };
    struct worker *w = container_of(timer, struct worker, rest_timer);
    host_worker_shrink(&w->core);
    peer_client_shrink(w->peers);
    peer_server_shrink(w->peer_server);
    if (w->number == 0) {
        memory_shrink(w->d->host.env.pools.cpu);
        listen_for_prometheus(w->d);
    }
    if (w->lacks_socket && !atomic_load(&w->d->host.stopping)) {
        (void)listen_locally(w, &(struct err){0});
    }
    timer_start(timer, EVERY_MS);
}

/* --- faces ---------------------------------------------------------------------------------- */

struct admit {
    struct cluster_call call;
    void (*cb)(void *cb_arg, int status, json_t *result, const struct err *err);
    void *cb_arg;
};

static void admit_done(struct cluster_call *call, int status, json_t *result, const struct err *err)
{
    struct admit *a = call->arg;
    a->cb(a->cb_arg, status, result, err);
    free(a);
}

/* A joining host asks this one (POST /v1/join). Any host can admit it, and the log decides. */
static void admit(void *arg, const json_t *args, struct loop *loop,
                  void (*cb)(void *cb_arg, int status, json_t *result, const struct err *err),
                  void *cb_arg)
{
    struct daemon *d = arg;
    struct admit *a = tsr_need(calloc(1, sizeof(*a)));
    a->cb = cb;
    a->cb_arg = cb_arg;
    a->call = (struct cluster_call){.loop = loop,
                                    .method = "host.admit",
                                    .args = json_deep_copy(args),
                                    .cb = admit_done,
                                    .arg = a};
    cluster_call(d->host.cluster, &a->call);
}

static int open_api(struct worker *w)
{
    struct daemon *d = w->d;
    const struct config *cfg = &d->cfg;
    struct api_options options = {
        .loop = w->loop,
        .meta = d->host.meta,
        .identity = d->identity,
        .keystone = d->keystone,
        .keystone_uri =
            cfg->keystone_public_url[0] != '\0' ? cfg->keystone_public_url : cfg->keystone_url,
        .cluster = d->host.cluster,
        .image = &w->core.image,
        .store_id = cfg->store_id,
        .host_name = d->host.files.me.name,
        .self = d->host.files.me.host_id,
        .admit = admit,
        .reset = reset_requested,
        .arg = d,
        .draining = &d->draining,
        .virtual_url = d->host.addresses.virtual_url,
    };
    settings_api(cfg, &options);
    options.rules = d->rules.policy;
    options.properties = d->rules.properties;
    return api_new(&options, &w->api);
}

static int open_metrics(struct worker *w)
{
    if (w->number != 0) {
        return 0;
    }
    const char *advice = metrics_port_advice(&w->d->cfg);
    if (advice != NULL) {
        log_warn("daemon", "%s", advice);
    }
    return metrics_port_init(&w->d->metrics, w->loop, api_scrape, w->api);
}

static int listen_all(struct worker *w, struct err *err)
{
    struct daemon *d = w->d;
    const struct config *cfg = &d->cfg;
    arrivals_watch(d->host.addresses.api_url + strlen("https://"));
    for (size_t i = 0; i < cfg->api_listen.count; i++) {
        int rv = http_server_listen(w->http, cfg->api_listen.items[i], d->api_tls, NULL, err);
        if (rv != 0) {
            return rv;
        }
    }
    struct err why = {0};
    int rv = virtual_ip_listen(w, cfg, d->api_tls, &why);
    if (rv != 0 && !stored_has(d, "virtual_ip")) { /* a stored value must not stop a host */
        return err_set(err, rv, "%s", why.msg);
    }
    for (size_t i = 0; i < cfg->api_listen_plain.count; i++) {
        rv = http_server_listen(w->http, cfg->api_listen_plain.items[i], NULL, NULL, err);
        if (rv != 0) {
            return rv;
        }
    }
    return w->number == 0 ? listen_locally(w, err) : 0;
}

/* A worker's part of the memory for JSON bodies. Each must have room for a few large ones. */
static size_t collected_share(const struct daemon *d)
{
    enum { SHARES_MAX = 16 };
    return HTTP_COLLECTED_MAX / (d->worker_count < SHARES_MAX ? d->worker_count : SHARES_MAX);
}

int worker_open(struct daemon *d, unsigned number, struct worker *w, struct err *err)
{
    char name[16];
    (void)snprintf(name, sizeof(name), "worker-%u", number);
    w->d = d;
    w->number = number;
    int rv = uv_loop_create(name, &w->loop);
    if (rv != 0 || (rv = links_peer_client(d, w->loop, &w->peers)) != 0) {
        return err_set(err, rv, "cannot create worker %u", number);
    }
    rv = host_worker_open(&d->host, &w->core, w->loop, peer_client_net(w->peers), err);
    if (rv != 0) {
        return rv;
    }
    struct http_options http = {
        .head_timeout_ms = (uint64_t)d->cfg.head_timeout_ms,
        .idle_timeout_ms = (uint64_t)d->cfg.keep_alive_ms,
        .body_timeout_ms = (uint64_t)d->cfg.upload_idle_ms,
        .collected_max = collected_share(d),
        .connections_max = (size_t)(d->connections_max / d->worker_count + 1),
    };
    if ((rv = open_api(w)) != 0 || (rv = open_metrics(w)) != 0 ||
        (rv = http_server_new(w->loop, &http, api_handle, w->api, &w->http)) != 0) {
        return err_set(err, rv, "cannot create worker %u", number);
    }
    if ((rv = listen_all(w, err)) != 0) {
        return rv;
    }
    rv = peer_server_new(w->loop, d->link_tls.peer_server, d->host.files.me.cluster_id,
                         d->cfg.peer_listen, &d->host.service,
                         (size_t)d->cfg.buffers_peer_bytes / d->worker_count, &w->peer_server, err);
    if (rv == 0) {
        timer_init(&w->rest_timer, w->loop, shrink);
        timer_start(&w->rest_timer, 0);
    }
    return rv;
}

/* --- closing: HTTP first (requests finish), then what they used ----------------------------- */

enum { LOOK_MS = 10 };

static void wait_with(struct worker *w, void (*look)(struct timer *timer))
{
    timer_stop(&w->rest_timer);
    timer_init(&w->rest_timer, w->loop, look);
    look(&w->rest_timer);
}

static void peers_closed(void *arg)
{
    struct worker *w = arg;
    daemon_worker_closed(w->d);
}

/* A seal or a refill's report runs to its end without a client, and then calls the other hosts. */
static void await_pipelines(struct timer *timer)
{
    struct worker *w = container_of(timer, struct worker, rest_timer);
    if (w->core.image.pipelines > 0) {
        timer_start(timer, LOOK_MS);
        return;
    }
    peer_client_close(w->peers, peers_closed, w);
}

static void peer_server_closed(void *arg)
{
    wait_with(arg, await_pipelines);
}

/* Requests whose clients disconnected may still have hashes, chunks and image.abort under way,
 * which call back on this loop and use its buffers. What is left after them must not wait for other
 * hosts, so its calls fail. The client for peers is freed only when nothing can call any more. */
static void rest_wait(struct timer *timer)
{
    struct worker *w = container_of(timer, struct worker, rest_timer);
    if (api_busy(w->api) || metric_get(METRIC_uploads_active) > 0 ||
        metric_get(METRIC_downloads_active) > 0 || host_worker_busy(&w->core)) {
        timer_start(timer, LOOK_MS);
        return;
    }
    peer_client_stop(w->peers);
    peer_server_close(w->peer_server, peer_server_closed, w);
}

static void importer_closed(void *arg)
{
    wait_with(arg, rest_wait);
}

/* Imports continue on another host, or here after the next start. */
static void metrics_closed(void *arg)
{
    struct worker *w = arg;
    host_worker_close(&w->core, importer_closed, w);
}

static void http_closed(void *arg)
{
    struct worker *w = arg;
    if (w->number == 0) {
        http_server_close(w->d->metrics.server, 0, metrics_closed, w);
    } else {
        metrics_closed(w);
    }
}

static void close_run(struct task *task)
{
    struct worker *w = container_of(task, struct worker, close_task);
    http_server_close(w->http, (uint64_t)w->d->cfg.drain_timeout_ms, http_closed, w);
}

void worker_close(struct worker *w)
{
    w->close_task.run = close_run;
    loop_post(w->loop, &w->close_task);
}

void worker_join(struct worker *w)
{
    uv_loop_stop(w->loop);
    uv_loop_join(w->loop);
}

void worker_free(struct worker *w)
{
    api_free(w->api);
    host_worker_free(&w->core);
    uv_loop_free(w->loop);
}
