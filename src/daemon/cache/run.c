/* A cache from start to stop. Before it has joined, it only serves its local socket. */
#include "daemon/cache/run.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "daemon/cache/role.h"
#include "daemon/cache/upload.h"
#include "daemon/memory.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/base/version.h"
#include "tessera/sys/digest_pool.h"
#include "tessera/sys/scheduling.h"
#include "tessera/sys/signal.h"

enum { CPU_THREADS = 2, PEER_BUFFER_BYTES = 32 << 20, REST_MS = 5000, LOCAL_DRAIN_MS = 1000 };

/* --- settings ------------------------------------------------------------------------------- */

static struct cache_settings settings_of(const struct config *cfg)
{
    _Static_assert(CONFIG_SHARE_OF_DISK == CACHE_LIMIT_BY_DISK, "the limits are passed unchanged");
    return (struct cache_settings){.bytes_max = cfg->cache_bytes_max,
                                   .free_min = cfg->cache_free_min,
                                   .wait_ms = (uint64_t)cfg->cache_wait_ms,
                                   .body_wait_ms = (uint64_t)cfg->cache_body_wait_ms,
                                   .offline_ms = (uint64_t)cfg->cache_offline};
}

static int reload(struct cache_role *r, struct err *err)
{
    struct config next;
    int rv = reload_read(r->d, &next, err);
    if (rv != 0) {
        return rv;
    }
    if (r->identity != NULL && (rv = role_tls_open(r, r->identity, &next, err)) != 0) {
        config_free(&next);
        return rv;
    }
    config_free(&r->reloaded);
    r->reloaded = next;
    r->cfg = &r->reloaded;
    r->d->cfg.drain_timeout_ms = next.drain_timeout_ms;
    if (r->identity != NULL) {
        struct cache_settings settings = settings_of(r->cfg);
        cache_configure(r->cache, &settings);
        swarm_set_rate(r->swarm, (uint64_t)r->cfg->cache_peer_rate);
    }
    return 0;
}

static void on_reload(void *role)
{
    struct cache_role *r = role;
    struct err err = {0};
    if (r->stopping) {
        return;
    }
    int rv = reload(r, &err);
    settings_log(r->cfg);
    (void)str_copy(r->d->refused, sizeof(r->d->refused),
                   rv == 0              ? ""
                   : err.msg[0] != '\0' ? err.msg
                                        : err_text(rv));
    if (rv == 0) {
        log_info("daemon", "settings reloaded");
    } else {
        log_error("daemon", "reload refused, nothing changed: %s", r->d->refused);
    }
    role_report_soon(r);
}

/* --- stopping: the clients' requests end first, and then what they used --------------------- */

static void local_closed(void *role)
{
    struct cache_role *r = role;
    signals_stop();
    uv_loop_stop(r->loop);
}

static void metrics_closed(void *role)
{
    struct cache_role *r = role;
    http_server_close(r->local, LOCAL_DRAIN_MS, local_closed, r);
}

static void peers_closed(void *role)
{
    struct cache_role *r = role;
    http_server_close(r->metrics.server, LOCAL_DRAIN_MS, metrics_closed, r);
}

static void cache_closed(void *role)
{
    struct cache_role *r = role;
    swarm_free(r->swarm);
    r->swarm = NULL;
    peer_client_close(r->peers, peers_closed, r);
}

static void peer_server_closed(void *role)
{
    struct cache_role *r = role;
    cache_close(r->cache, cache_closed, r);
}

static void reports_finished(struct cache_role *r)
{
    peer_server_close(r->peer_server, peer_server_closed, r);
}

static void uploads_closed(void *role)
{
    struct cache_role *r = role;
    http_proxy_free(r->proxy);
    role_report_finish(r, reports_finished);
}

static void front_closed(void *role)
{
    upload_close_all(role, uploads_closed);
}

void role_stop(struct cache_role *r, bool restart)
{
    r->restart = restart;
    if (r->stopping) {
        return;
    }
    r->stopping = true;
    if (restart) {
        log_info("daemon", "joined; starting as a cache of the cluster");
    } else {
        stop_announce(r->d);
    }
    timer_stop(&r->reporter.timer);
    timer_stop(&r->rest_timer);
    if (r->front != NULL) {
        http_server_close(r->front, (uint64_t)r->cfg->drain_timeout_ms, front_closed, r);
    } else {
        peers_closed(r);
    }
}

static void on_stop(void *role)
{
    role_stop(role, false);
}

static void free_all(struct cache_role *r)
{
    timer_stop(&r->d->manager_timer);
    thread_pool_free(r->identity_pool);
    thread_pool_free(r->disk_pool);
    thread_pool_free(r->cpu_pool);
    thread_pool_free(r->encoder_pool);
    role_tls_close(r);
    records_free(&r->records);
    config_free(&r->reloaded);
    free(r->reporter.new_key);
    json_decref(r->identity);
    json_decref(r->stored);
    json_decref(r->logged);
    json_decref(r->uploads.notes);
}

/* --- starting ------------------------------------------------------------------------------- */

static void rest(struct timer *timer)
{
    struct cache_role *r = container_of(timer, struct cache_role, rest_timer);
    swarm_shrink(r->swarm);
    peer_client_shrink(r->peers);
    peer_server_shrink(r->peer_server);
    memory_shrink(r->cpu_pool);
    role_troubles_log(r);
    timer_start(timer, REST_MS);
}

static int open_cache(struct cache_role *r, struct err *err)
{
    struct swarm_options swarm = {.net = peer_client_net(r->peers),
                                  .cpu_pool = r->cpu_pool,
                                  .rate = (uint64_t)r->cfg->cache_peer_rate};
    int rv = swarm_new(&swarm, &r->swarm);
    if (rv != 0) {
        return rv;
    }
    path_join(r->images_dir, r->cfg->data_dir, "cache");
    struct cache_options options = {
        .loop = r->loop,
        .peers = swarm.net,
        .swarm = r->swarm,
        .fs = fs_real(),
        .dir = r->images_dir,
        .cluster_id = r->cluster_id,
        .disk_pool = r->disk_pool,
        .cpu_pool = r->cpu_pool,
        .settings = settings_of(r->cfg),
        .hosts = role_hosts,
        .admit = role_admit,
        .pass = role_pass,
        .report_soon = role_report_soon,
        .arg = r,
    };
    rv = cache_open(&options, &r->cache, err);
    if (rv != 0) {
        return rv;
    }
    cache_serve(r->cache, &r->service);
    return 0;
}

static int open_joined(struct cache_role *r, struct err *err)
{
    const struct config *cfg = r->cfg;
    unsigned cpu_threads = cfg->cpu_threads > 0 ? (unsigned)cfg->cpu_threads : CPU_THREADS;
    int rv;
    if ((rv = thread_pool_new("disk", (unsigned)cfg->disk_threads, &r->disk_pool)) != 0 ||
        (rv = thread_pool_new("cpu", cpu_threads, &r->cpu_pool)) != 0 ||
        (rv = thread_pool_add_digest_threads(r->cpu_pool)) != 0 ||
        (rv = thread_pool_new_batch("encoder", 1, &r->encoder_pool)) != 0 ||
        (rv = role_tls_open(r, r->identity, cfg, err)) != 0 ||
        (rv = peer_client_new(r->loop, r->client_tls, r->cluster_id, role_peer_address, r,
                              &r->peers)) != 0 ||
        (rv = open_cache(r, err)) != 0 ||
        (rv = peer_server_new(r->loop, r->server_tls, r->cluster_id, cfg->peer_listen, &r->service,
                              PEER_BUFFER_BYTES, &r->peer_server, err)) != 0 ||
        (rv = role_front_open(r, err)) != 0) {
        return rv;
    }
    upload_open_all(r);
    role_report_start(r);
    timer_init(&r->rest_timer, r->loop, rest);
    timer_start(&r->rest_timer, REST_MS);
    return 0;
}

static int open_all(struct cache_role *r, struct err *err)
{
    int rv = role_identity_load(r, err);
    if (rv == TSR_ECORRUPT) {
        log_error("daemon", "%s: this cache has to join again", err->msg);
    } else if (rv != 0 && rv != TSR_ENOENT) {
        return rv;
    }
    *err = (struct err){0};
    rv = host_addresses_keep(r->d, err);
    if (rv != 0) {
        return rv;
    }
    rv = thread_pool_new("identity", 1, &r->identity_pool);
    if (rv != 0) {
        return rv;
    }
    rv = r->identity != NULL ? open_joined(r, err) : 0;
    if (rv != 0) {
        return rv;
    }
    rv = role_metrics_open(r, err);
    if (rv != 0) {
        return rv;
    }
    rv = role_local_open(r, err);
    return rv != 0 ? rv : signals_start(r->loop, on_stop, on_reload, r);
}

int role_run_cache(struct daemon *d)
{
    struct cache_role r = {.d = d, .loop = d->control, .cfg = &d->cfg};
    struct err err = {0};
    list_init(&r.records.list);
    int rv = open_all(&r, &err);
    if (rv != 0) {
        log_exit(daemon_start_failed(d, rv, &err));
    }
    if (r.identity != NULL) {
        log_info("daemon", "cache %s cluster=%s peers=%s version=%s",
                 json_str_or(r.identity, "name", ""), r.cluster_id, d->host.addresses.peer_address,
                 tsr_version);
        manager_serving(d);
    } else {
        log_info("daemon", "this cache is in no cluster yet: waiting for a token on %s",
                 d->cfg.admin_socket);
        manager_forming("This cache has not joined a cluster yet");
    }
    uv_loop_run(r.loop);
    free_all(&r);
    if (r.restart) {
        exec_self(d->argv);
        log_error("daemon", "cannot restart; start the service again");
        return EXIT_RESOURCES;
    }
    fs_hold_end();
    log_info("daemon", "stopped");
    return 0;
}
