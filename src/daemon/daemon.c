/* The daemon of a host of a cluster, from start to stop. host/open.c builds the host, and calls the
 * functions here when it is time for the threads, TLS, Keystone, the webhook and the workers.
 *
 * The main thread runs the control loop. Everything is built before the other threads start, so no
 * part uses a half-built one. To stop (SIGTERM), the host refuses new work (/health/ready), hands
 * over the admin endpoint and leadership, lets requests finish, and closes. After a fatal error of
 * consensus (a failed write or sync of the log, or a damaged file), the process ends at once with a
 * code of its own, and the next start checks what is on disk. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "daemon/config/listen_setting.h"
#include "daemon/config/private_files.h"
#include "daemon/env.h"
#include "daemon/certs/cert_store.h"
#include "daemon/config/stored.h"
#include "daemon/forming/older_hosts.h"
#include "daemon/storage/data_dir.h"
#include "daemon/storage/lost_folder.h"
#include "daemon/storage/image_store.h"
#include "tessera/base/assert.h"
#include "tessera/base/cores.h"
#include "tessera/base/log.h"
#include "tessera/base/share.h"
#include "tessera/base/version.h"
#include "tessera/host/rejoin.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/digest_pool.h"
#include "tessera/sys/scheduling.h"
#include "tessera/sys/signal.h"
#include "tessera/model/warning_codes.h"

enum {
    RESOLVE_THREADS = 16, /* they mostly wait for name servers, some for 10 s and more */
    SPOOL_THREADS = 2,
};

/* --- the daemon's steps in local_host_open, in their order ---------------------------------- */

static unsigned cores_or(int64_t wanted)
{
    int64_t n = wanted > 0 ? wanted : cores_usable();
    return n > WORKERS_MAX ? WORKERS_MAX : (unsigned)n;
}

void daemon_prepare(struct local_host *h)
{
    struct daemon *d = daemon_of(h);
    stored_open(d);
    virtual_ip_url(&d->cfg, d->host.addresses.virtual_url, sizeof(d->host.addresses.virtual_url));
    virtual_ip_clear(&d->cfg); /* before this host looks which addresses are its own */
}

static int open_threads(struct daemon *d, struct err *err)
{
    struct host_pools *pools = &d->host.env.pools;
    struct host_imports *imports = &d->host.env.imports;
    int rv = 0;
    if ((rv = thread_pool_new("log", 1, &pools->log)) != 0 ||
        (rv = thread_pool_new("apply", 1, &pools->apply)) != 0 ||
        (rv = thread_pool_new("index", 1, &pools->index)) != 0 ||
        (rv = thread_pool_new("files", 1, &pools->files)) != 0 ||
        (rv = thread_pool_new("probe", 1, &pools->probe)) != 0 ||
        (rv = thread_pool_new("disk", (unsigned)d->cfg.disk_threads, &pools->disk)) != 0 ||
        (rv = thread_pool_new_batch("cpu", cores_or(d->cfg.cpu_threads), &pools->cpu)) != 0 ||
        (rv = thread_pool_add_digest_threads(pools->cpu)) != 0 ||
        (rv = thread_pool_new("auth", 1, &d->auth_pool)) != 0 ||
        (rv = thread_pool_new("fetch", (unsigned)d->cfg.import_threads, &imports->fetch_pool)) !=
            0 ||
        (rv = thread_pool_new("convert", (unsigned)d->cfg.import_convert_threads,
                              &imports->convert_pool)) != 0 ||
        (rv = import_budget_open(&imports->budget, cores_or(d->cfg.cpu_threads),
                                 (unsigned)d->cfg.import_convert_threads)) != 0 ||
        (rv = thread_pool_new("endpoint", 1, &pools->endpoint)) != 0 ||
        (d->cfg.endpoint_hook[0] != '\0' && (rv = thread_pool_new("hook", 1, &pools->hook)) != 0) ||
        (rv = thread_pool_new("spool", SPOOL_THREADS, &imports->spool_pool)) != 0 ||
        (rv = thread_pool_new("resolve", RESOLVE_THREADS, &imports->resolve_pool)) != 0) {
        return err_set(err, rv, "cannot start threads");
    }
    imports->shares = shares_new(
        (struct share_limits){.units = (unsigned)d->cfg.import_threads, .spare = SHARE_NO_LIMIT});
    imports->lookups =
        shares_new((struct share_limits){.units = RESOLVE_THREADS, .spare = SHARE_NO_LIMIT});
    if (imports->shares == NULL || imports->lookups == NULL) {
        return err_set(err, TSR_ENOMEM, "%s", err_text(TSR_ENOMEM));
    }
    return 0;
}

int daemon_open_threads(struct local_host *h, struct err *err)
{
    struct daemon *d = daemon_of(h);
    d->trust.version = -1;
    cert_store_open(d);
    image_store_fence_log(d);
    private_files_hide(d->config_path, &d->cfg);
    int rv = open_threads(d, err);
    return rv != 0 || d->host.files.certificate_lost ? rv : host_tls_open(d, err);
}

/* If the settings say nothing, this host uses what the cluster has recorded about it. */
int daemon_know_self(struct local_host *h, struct err *err)
{
    struct daemon *d = daemon_of(h);
    name_load(d);
    int rv = host_addresses_keep(d, err);
    if (rv == 0) {
        rv = certificate_mend(d, err);
    }
    return rv != 0 ? rv : host_tls_renew(d, err);
}

static int tell_certificate(struct daemon *d, struct err *err)
{
    uint8_t fingerprint[32];
    int64_t expires_s = 0;
    if (cert_not_after(d->host.files.cert_pem, &expires_s) != 0) {
        expires_s = 0;
    }
    int rv = settings_join_pin(d, &d->cfg, fingerprint, err);
    if (rv == 0) {
        cluster_certificate(d->host.cluster, expires_s, fingerprint);
    }
    return rv;
}

static int webhook_open(struct daemon *d)
{
    struct webhook_options options;
    settings_webhook(d, &d->cfg, &options);
    return webhook_new(&options, &d->webhook);
}

int daemon_open_services(struct local_host *h, struct err *err)
{
    struct daemon *d = daemon_of(h);
    raft_links_set_life(d->links, &h->life);
    struct identity_options identity = {
        .meta = d->host.meta,
        .auth_pool = d->auth_pool,
        .cluster_key = d->host.files.cluster_key,
        .token_life_us = d->cfg.token_life_ms * 1000,
        .expired_window_us = d->cfg.token_expired_window_ms * 1000,
    };
    int rv = identity_new(&identity, &d->identity);
    if (rv != 0) {
        return err_set(err, rv, "cannot create services");
    }
    if ((rv = settings_rules(&d->cfg, &d->rules, err)) != 0 ||
        (rv = tell_certificate(d, err)) != 0 || (rv = keystone_open(d, err)) != 0 ||
        (rv = webhook_open(d)) != 0) {
        return rv;
    }
    settings_meter(d, &d->cfg, &d->host.limits);
    return 0;
}

static struct api *api_of(void *arg, const struct loop *loop)
{
    struct daemon *d = arg;
    const struct worker *w = d->workers;
    while (w->loop != loop) { /* only workers have peer servers */
        w++;
    }
    return w->api;
}

int daemon_open_workers(struct local_host *h, struct err *err)
{
    struct daemon *d = daemon_of(h);
    struct api_caches_options caches = {.cluster_key = d->host.files.cluster_key,
                                        .chunks = d->host.chunks,
                                        .api_of = api_of,
                                        .arg = d};
    loop_random(d->control, &caches.seed, sizeof(caches.seed));
    api_caches_serve(&d->host.service, &caches);
    d->worker_count = cores_or(d->cfg.workers);
    for (unsigned i = 0; i < d->worker_count; i++) {
        int rv = worker_open(d, i, &d->workers[i], err);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* --- life ----------------------------------------------------------------------------------- */

static int start_all(struct daemon *d, struct err *err)
{
    int rv = local_host_start(&d->host, err);
    if (rv != 0) {
        return rv;
    }
    data_dir_remember(d);
    certificate_keep(d);
    for (unsigned i = 0; i < d->worker_count; i++) {
        if ((rv = uv_loop_start_thread(d->workers[i].loop)) != 0) {
            return err_set(err, rv, "cannot start threads");
        }
    }
    d->workers_open = d->worker_count;
    return 0;
}

static void on_reload(void *arg)
{
    struct daemon *d = arg;
    if (!atomic_load(&d->host.stopping)) {
        reload_run(d);
    }
}

static void free_all(struct daemon *d)
{
    struct host_pools *pools = &d->host.env.pools;
    struct host_imports *imports = &d->host.env.imports;
    timer_stop(&d->certificate_timer);
    installed_close(d);
    lost_folder_end();
    thread_pool_free(pools->probe);
    for (unsigned i = 0; i < d->worker_count; i++) {
        worker_join(&d->workers[i]); /* all of them first, because they post to each other */
    }
    thread_pool_free(d->keystone_pool);
    keystone_free(d->keystone);
    for (unsigned i = 0; i < d->worker_count; i++) {
        worker_free(&d->workers[i]);
    }
    api_caches_serve_end(&d->host.service);
    image_store_end_marking();
    local_host_free(&d->host);
    identity_free(d->identity);
    thread_pool_free(pools->log);
    image_store_fence_log(d);
    thread_pool_free(pools->apply);
    thread_pool_free(pools->files);
    cert_store_close(d);
    thread_pool_free(pools->disk); /* before index, because a collection goes from disk to index */
    thread_pool_free(pools->index);
    thread_pool_free(pools->cpu);
    thread_pool_free(d->auth_pool);
    thread_pool_free(imports->convert_pool);
    import_budget_close(&imports->budget);
    thread_pool_free(imports->spool_pool);
    thread_pool_free(imports->fetch_pool);
    shares_free(imports->shares);
    thread_pool_free(imports->resolve_pool);
    shares_free(imports->lookups);
    thread_pool_free(pools->endpoint);
    thread_pool_free(pools->hook);
    host_tls_close(d);
    free(d->trust.link);
    free(d->trust.known);
    json_decref(d->noticed);
    thread_pool_free(d->meet_pool);
    fence_device_free(d);
    reload_free(d);
    stored_free(d);
    settings_rules_free(&d->rules);
}

int exit_code_of(int rv)
{
    switch (rv) {
    case TSR_EEXIST:
    case TSR_EUNAVAILABLE: /* this machine does not have the address yet */
        return EXIT_ADDRESS;
    case TSR_ECORRUPT:
        return EXIT_DAMAGED;
    case TSR_EIO:
    case TSR_ENOSPC:
        return EXIT_DISK;
    case TSR_ENOTSUP:
        return EXIT_VERSION;
    case TSR_ENOMEM:
    case TSR_EAGAIN:
    case TSR_EBUSY: /* a call needed a file descriptor */
        return EXIT_RESOURCES;
    default:
        return EXIT_CONFIG;
    }
}

static struct daemon *the_daemon; /* for handlers that get no argument */

/* LMDB does not say which store it is, so both are made again, the chunk index from blobs/. */
static void page_damaged(const char *reason)
{
    if (rejoin_possible(&the_daemon->host)) {
        damage_rebuild(&the_daemon->host, WARNING_STATE_DAMAGED, reason, true);
    }
    log_error("daemon", "this host stops: %s", reason);
    log_exit(EXIT_DAMAGED);
}

/* The stores are mapped files. If the file or the disk lacks a page, reading it ends here. The code
 * that reads the map holds no lock, so the handler may call these functions. */
static void on_bus_error(int number)
{
    sigset_t set;
    (void)sigemptyset(&set);
    (void)sigaddset(&set,
                    /* a blocked signal would stay blocked after the program executes itself
                     * again */
                    number);
    (void)pthread_sigmask(SIG_UNBLOCK, &set, NULL);
    (void)signal(number, SIG_DFL);
    page_damaged("a page of meta/ or index/ cannot be read: the file is cut short, or the disk "
                 "fails");
}

/* Half-open parts have timers and threads, which end with the process. */
int daemon_start_failed(struct daemon *d, int rv, struct err *err)
{
    char why[DATA_DIR_WHY];
    listen_setting_name(&d->cfg, err);
    const char *reason = err->msg[0] != '\0' ? err->msg : err_text(rv);
    reason = data_dir_explain(d, rv, reason, why);
    if (damage_leads_to_rejoin(&d->host, rv, reason)) {
        return form_run(d);
    }
    const char *what = rv == TSR_EBUSY                        ? " (out of file descriptors?)"
                       : rv == TSR_EAGAIN || rv == TSR_ENOMEM ? " (out of memory or threads?)"
                                                              : "";
    log_error("daemon", "cannot start: %s%s (%s)", reason, what, err_name(rv));
    if (d->cfg.log_file[0] != '\0') {
        (void)fprintf(stderr, "tesserad: cannot start: %s%s\n", reason, what);
    }
    image_store_end_marking();
    local_host_abandon(&d->host);
    return exit_code_of(rv);
}

int daemon_run(struct daemon *d)
{
    struct err err = {0};
    struct sigaction bus = {.sa_handler = on_bus_error};
    the_daemon = d;
    (void)sigaction(SIGBUS, &bus, NULL);
    kv_on_damage(page_damaged);
    int rv = older_hosts_check(d, &err);
    if (rv == 0) {
        rv = local_host_open(&d->host, &err);
    }
    if (rv == 0) {
        rv = start_all(d, &err);
    }
    if (rv != 0) {
        log_exit(daemon_start_failed(d, rv, &err));
    }
    if (signals_start(d->control, stop_begin, on_reload, d) != 0) {
        return EXIT_CONFIG;
    }
    log_info("daemon", "host %s id=%llu api=%s peers=%s raft=%s version=%s", d->host.files.me.name,
             (unsigned long long)d->host.files.me.host_id, d->host.addresses.api_url,
             d->host.addresses.peer_address, d->host.addresses.raft_address, tsr_version);
    manager_serving(d);
    lost_folder_watch(d);
    uv_loop_run(d->control);
    free_all(d);
    fs_hold_end();
    log_info("daemon", "stopped");
    return d->exit_code;
}
