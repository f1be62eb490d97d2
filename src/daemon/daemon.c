/* A host of a cluster, from start to stop. This file reads like a table of contents. Parts are
 * built in the order of the layers, each from earlier ones, and closed in reverse.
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

#include "daemon/daemon.h"
#include "daemon/certs/cert_store.h"
#include "daemon/config/stored.h"
#include "daemon/storage/data_dir.h"
#include "daemon/storage/disk_wait.h"
#include "daemon/storage/lost_folder.h"
#include "daemon/storage/system_disk.h"
#include "daemon/forming/fork.h"
#include "daemon/forming/meet.h"
#include "daemon/forming/takeover.h"
#include "daemon/storage/image_store.h"
#include "daemon/storage/scrub.h"
#include "tessera/base/assert.h"
#include "tessera/base/cores.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/base/version.h"
#include "tessera/cluster/probes.h"
#include "tessera/consensus/rollback.h"
#include "tessera/base/need.h"
#include "tessera/replica/manifests.h"
#include "tessera/replica/shared_chunks.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/clock.h"
#include "tessera/sys/digest_pool.h"
#include "tessera/sys/scheduling.h"
#include "tessera/sys/signal.h"
#include "tessera/repair.h"
#include "tessera/sys/built.h"
#include "tessera/model/warning_codes.h"

enum {
    BUFFERS_MIN = 4,
    RESOLVE_THREADS = 16, /* they mostly wait for name servers, some for 10 s and more */
    SPOOL_THREADS = 2,
    MANIFESTS_BYTES = 32 * 1024 * 1024, /* enough for images of 4 TiB together */
};

/* --- sys ------------------------------------------------------------------------------------ */

static unsigned cores_or(int64_t wanted)
{
    int64_t n = wanted > 0 ? wanted : cores_usable();
    return n > WORKERS_MAX ? WORKERS_MAX : (unsigned)n;
}

/* Transfers hold whole chunks in memory: with room for less than a few, none would ever begin. */
static void open_budget(const struct daemon *d, struct buf_budget *budget, int64_t bytes)
{
    int64_t least = (int64_t)BUFFERS_MIN * d->files.me.chunk_bytes;
    buf_budget_init(budget, (size_t)(bytes > least ? bytes : least));
}

static int open_threads(struct daemon *d, struct err *err)
{
    int rv = 0;
    if ((rv = thread_pool_new("log", 1, &d->log_pool)) != 0 ||
        (rv = thread_pool_new("apply", 1, &d->apply_pool)) != 0 ||
        (rv = thread_pool_new("index", 1, &d->index_pool)) != 0 ||
        (rv = thread_pool_new("files", 1, &d->files_pool)) != 0 ||
        (rv = thread_pool_new("disk", (unsigned)d->cfg.disk_threads, &d->disk_pool)) != 0 ||
        (rv = thread_pool_new_batch("cpu", cores_or(d->cfg.cpu_threads), &d->cpu_pool)) != 0 ||
        (rv = thread_pool_add_digest_threads(d->cpu_pool)) != 0 ||
        (rv = thread_pool_new("auth", 1, &d->auth_pool)) != 0 ||
        (rv = thread_pool_new("fetch", (unsigned)d->cfg.import_threads, &d->fetch_pool)) != 0 ||
        (rv = thread_pool_new("convert", (unsigned)d->cfg.import_convert_threads,
                              &d->convert_pool)) != 0 ||
        (rv = import_budget_open(&d->import_budget, cores_or(d->cfg.cpu_threads),
                                 (unsigned)d->cfg.import_convert_threads)) != 0 ||
        (rv = thread_pool_new("spool", SPOOL_THREADS, &d->spool_pool)) != 0 ||
        (rv = thread_pool_new("resolve", RESOLVE_THREADS, &d->resolve_pool)) != 0) {
        return err_set(err, rv, "cannot start threads");
    }
    d->import_shares = import_shares_new((unsigned)d->cfg.import_threads);
    d->lookup_shares = import_shares_new(RESOLVE_THREADS);
    d->manifests = manifests_new(MANIFESTS_BYTES);
    if (d->manifests == NULL || d->import_shares == NULL || d->lookup_shares == NULL) {
        return err_set(err, TSR_ENOMEM, "%s", err_text(TSR_ENOMEM));
    }
    open_budget(d, &d->upload_budget, d->cfg.buffers_upload_bytes);
    open_budget(d, &d->relay_budget, d->cfg.buffers_relay_bytes);
    open_budget(d, &d->repair_budget, d->cfg.buffers_repair_bytes);
    size_t relayed = d->relay_budget.limit / d->files.me.chunk_bytes;
    d->shared_chunks = tsr_need(shared_chunks_new(d->files.me.chunk_bytes, relayed));
    loop_random(d->control, d->boot, sizeof(d->boot));
    return 0;
}

/* --- services ------------------------------------------------------------------------------- */

void daemon_twice(void)
{
    log_error("daemon",
              "this host stops: another process with its identity is alive. Is data_dir a "
              "copy of that one's? Stop one of the two; a second host needs a data_dir of "
              "its own, and joins with a token");
    log_exit(EXIT_TWICE);
}

static void on_twice(void *arg)
{
    (void)arg;
    daemon_twice();
}

static int64_t own_clock_us(void *arg)
{
    (void)arg;
    return clock_system_us();
}

static void on_clock(void *arg, const struct clock_anchor *anchor)
{
    struct daemon *d = arg;
    clock_set_anchor(anchor);
    d->clock_known = true;
    reload_certificate(d);
}

static void on_rebuild(void *arg, const char *code, const char *reason)
{
    struct daemon *d = arg;
    if (rollback_alone_after(d->consensus) != 0) { /* no other host has its newest changes */
        rollback_split(d->consensus, (struct rollback_split){.reason = reason});
        return;
    }
    damage_rebuild(d, code, reason, false);
}

static void on_address(void *arg, uint64_t raft_id, const char *address)
{
    struct daemon *d = arg;
    raft_links_note_address(d->links, raft_id, address);
}

static void leader_minute(void *arg)
{
    struct daemon *d = arg;
    identity_duties(d->identity, d->control, cluster_all_know(d->load, ABILITY_CLOSED_KEYS));
}

static void on_report(void *d, json_t *report)
{
    backup_timer_report(d, report);
    system_disk_report(d, report);
}

static int open_cluster(struct daemon *d, struct err *err)
{
    struct cluster_options cluster = {
        .loop = d->control,
        .meta = d->meta,
        .consensus = d->consensus,
        .peers = peer_client_net(d->peers),
        .service = &d->service,
        .chunks = d->chunks,
        .replicator = &d->replicator_seen,
        .first_commands = &d->init_batch,
        .scrubber = scrub_seen(),
        .load = d->load,
        .endpoint = d->endpoint,
        .self = d->files.me.host_id,
        .raft_id = d->files.me.raft_id,
        .life = d->life,
        .version = tsr_version,
        .cluster_id = d->files.me.cluster_id,
        .api_url = d->addresses.api_url,
        .peer_address = d->addresses.peer_address,
        .raft_address = d->addresses.raft_address,
        .zone = d->cfg.zone,
        .cluster_key = d->files.cluster_key,
        .election_ms = (uint64_t)d->cfg.election_ms,
        .probe = probe_api,
        .on_address = on_address,
        .lineage = &d->files.lineage,
        .on_unreached = meet_ask,
        .meet = meet_answer,
        .leader_minute = leader_minute,
        .on_rebuild = on_rebuild,
        .renew = certificate_order,
        .on_twice = on_twice,
        .on_clock = on_clock,
        .own_clock_us = own_clock_us,
        .built_us = built_s() * 1000000,
        .settings_user = &stored_user,
        .warn = notices_warn,
        .on_report = on_report,
        .arg = d,
    };
    rejoin_times(d, &cluster);
    int64_t age_s = loop_wall_us(d->control) / 1000000 - d->contact_s;
    if (d->contact_s != 0 && age_s > 0) { /* otherwise the clock is wrong, and nothing is known */
        cluster.contact_age_ms = (uint64_t)age_s * 1000;
    }
    if (d->files.rebuilt_code[0] != '\0') {
        cluster.rebuilt_code = d->files.rebuilt_code;
        cluster.rebuilt_reason = d->files.rebuilt_reason;
    }
    settings_cluster(&d->cfg, &cluster);
    if (cert_not_after(d->files.cert_pem, &cluster.cert_expires_s) != 0) {
        cluster.cert_expires_s = 0;
    }
    memcpy(cluster.boot, d->boot, sizeof(cluster.boot));
    int rv = settings_join_pin(d, &d->cfg, cluster.ca_fingerprint, err);
    return rv == 0 ? cluster_new(&cluster, &d->cluster) : rv;
}

static int webhook_open(struct daemon *d)
{
    struct webhook_options options;
    settings_webhook(d, &d->cfg, &options);
    return webhook_new(&options, &d->webhook);
}

static struct replica_ctx *relay_context(void *arg, struct loop *loop)
{
    struct daemon *d = arg;
    for (unsigned i = 0; i < d->worker_count && !atomic_load(&d->stopping); i++) {
        if (d->workers[i].loop == loop) {
            return &d->workers[i].replica;
        }
    }
    return NULL;
}

static int open_services(struct daemon *d, struct err *err)
{
    int rv = worker_peer_client(d, d->control, &d->peers);
    d->load = cluster_load_new();
    struct identity_options identity = {
        .meta = d->meta,
        .auth_pool = d->auth_pool,
        .cluster_key = d->files.cluster_key,
        .token_life_us = d->cfg.token_life_ms * 1000,
        .expired_window_us = d->cfg.token_expired_window_ms * 1000,
    };
    if (rv != 0 || d->load == NULL || (rv = identity_new(&identity, &d->identity)) != 0) {
        return err_set(err, rv != 0 ? rv : TSR_ENOMEM, "cannot create services");
    }
    replica_serve(&d->service, d->chunks, d->cpu_pool);
    d->relay.context = relay_context;
    d->relay.arg = d;
    replica_relay_serve(&d->service, &d->relay);
    d->pieces.piece_bytes = IMAGE_PIECE_BYTES;
    d->pieces.offers_chunk_digests = !digest_parts_are_cheap();
    d->pieces.life_ms = d->cfg.stage_life_ms;
    image_pieces_serve(&d->service, d->chunks, &d->pieces);
    if ((rv = settings_rules(&d->cfg, &d->rules, err)) != 0) {
        return rv;
    }
    settings_import(&d->cfg, &d->import);
    path_join(d->convert_dir, d->cfg.data_dir, "convert");
    rv = virtual_ip_open(d, err);
    if (rv != 0) {
        return rv;
    }
    rv = open_cluster(d, err);
    if (rv != 0) {
        return rv;
    }
    rv = takeover_open(d, err);
    if (rv != 0) {
        return rv;
    }
    rv = keystone_open(d, err);
    if (rv != 0) {
        return rv;
    }
    rv = webhook_open(d);
    if (rv != 0) {
        return rv;
    }
    settings_limits(d, &d->cfg, &d->limits); /* they refer to the webhook */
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

static int open_workers(struct daemon *d, struct err *err)
{
    struct api_caches_options caches = {
        .cluster_key = d->files.cluster_key, .chunks = d->chunks, .api_of = api_of, .arg = d};
    loop_random(d->control, &caches.seed, sizeof(caches.seed));
    api_caches_serve(&d->service, &caches);
    d->worker_count = cores_or(d->cfg.workers);
    for (unsigned i = 0; i < d->worker_count; i++) {
        int rv = worker_open(d, i, &d->workers[i], err);
        if (rv != 0) {
            return rv;
        }
        d->workers[i].image.pieces = &d->pieces; /* before the first client can connect */
    }
    image_importer_watch(d->workers[0].importer);
    int rv = pieces_supervisor_new(&d->workers[0].image, &d->pieces_supervisor);
    if (rv != 0) {
        return rv;
    }
    rv = replicator_new(&d->workers[0].replica, d->meta, &d->replicator);
    d->replicator_seen = d->replicator;
    return rv != 0 ? rv : scrub_open(d);
}

/* If the settings say nothing, this host uses what the cluster has recorded about it. */
static int know_self(struct daemon *d, struct err *err)
{
    name_load(d);
    return host_addresses_keep(d, err);
}

static int open_all(struct daemon *d, struct err *err)
{
    int rv;
    d->contact_s = rejoin_contact(d);
    d->trust.version = -1;
    cert_store_open(d);
    image_store_fence_log(d);
    if ((rv = open_threads(d, err)) != 0 ||
        (!d->files.certificate_lost && (rv = host_tls_open(d, err)) != 0) ||
        (rv = facts_open_meta(d, err)) != 0 || (rv = know_self(d, err)) != 0 ||
        (rv = certificate_mend(d, err)) != 0 || (rv = host_tls_renew(d, err)) != 0 ||
        (rv = image_store_open(d, err)) != 0 || (rv = facts_open_links(d, err)) != 0 ||
        (rv = facts_open_consensus(d, err)) != 0 || (rv = open_services(d, err)) != 0 ||
        (rv = init_load(d, err)) != 0 || (rv = open_workers(d, err)) != 0) {
        return rv;
    }
    fork_note_images(d);
    arrive_prepare(d);
    return 0;
}

static int start_all(struct daemon *d, struct err *err)
{
    int rv = consensus_start(d->consensus);
    if (rv != 0) {
        return err_set(err, rv, "cannot start consensus");
    }
    cluster_set_packet_probe(d->cluster, probe_packets);
    cluster_start(d->cluster);
    rejoin_keep_hosts(d);
    data_dir_remember(d);
    init_start(d);
    certificate_keep(d);
    arrive_start(d);
    for (unsigned i = 0; i < d->worker_count; i++) {
        if ((rv = uv_loop_start_thread(d->workers[i].loop)) != 0) {
            return err_set(err, rv, "cannot start threads");
        }
    }
    d->workers_open = d->worker_count;
    return 0;
}

/* --- life ----------------------------------------------------------------------------------- */

static void on_reload(void *arg)
{
    struct daemon *d = arg;
    if (!atomic_load(&d->stopping)) {
        reload_run(d);
    }
}

static void free_all(struct daemon *d)
{
    timer_stop(&d->certificate_timer);
    installed_close(d);
    disk_wait_end();
    lost_folder_end();
    system_disk_end();
    for (unsigned i = 0; i < d->worker_count; i++) {
        worker_join(&d->workers[i]); /* all of them first, because they post to each other */
    }
    thread_pool_free(d->keystone_pool);
    keystone_free(d->keystone);
    for (unsigned i = 0; i < d->worker_count; i++) {
        worker_free(&d->workers[i]);
    }
    api_caches_serve_end(&d->service);
    replica_serve_end(&d->service);
    image_pieces_serve_end(&d->service);
    pieces_supervisor_free(d->pieces_supervisor);
    manifests_free(d->manifests);
    shared_chunks_free(d->shared_chunks);
    image_store_close(d);
    meta_close(d->meta);
    identity_free(d->identity);
    cluster_load_free(d->load);
    thread_pool_free(d->log_pool);
    image_store_fence_log(d);
    thread_pool_free(d->apply_pool);
    thread_pool_free(d->files_pool);
    cert_store_close(d);
    thread_pool_free(d->disk_pool); /* before index, because a collection goes from disk to index */
    thread_pool_free(d->index_pool);
    thread_pool_free(d->cpu_pool);
    thread_pool_free(d->auth_pool);
    thread_pool_free(d->convert_pool);
    import_budget_close(&d->import_budget);
    thread_pool_free(d->spool_pool);
    thread_pool_free(d->fetch_pool);
    import_shares_free(d->import_shares);
    thread_pool_free(d->resolve_pool);
    import_shares_free(d->lookup_shares);
    thread_pool_free(d->endpoint_pool);
    thread_pool_free(d->hook_pool);
    host_tls_close(d);
    free(d->trust.link);
    free(d->trust.known);
    json_decref(d->init_batch);
    free(d->hosts_text);
    json_decref(d->noticed);
    arrive_free(d);
    meet_free(d);
    takeover_free(d);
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
    if (rejoin_possible(the_daemon)) {
        damage_rebuild(the_daemon, WARNING_STATE_DAMAGED, reason, true);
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
    const char *reason = err->msg[0] != '\0' ? err->msg : err_text(rv);
    reason = data_dir_explain(d, rv, reason, why);
    if (rv == TSR_ECORRUPT && d->damage.code[0] != '\0' && rejoin_possible(d) &&
        !d->files.certificate_lost) {
        (void)str_copy(d->damage.reason, sizeof(d->damage.reason), reason);
        return form_run(d);
    }
    const char *what = rv == TSR_EBUSY                        ? " (out of file descriptors?)"
                       : rv == TSR_EAGAIN || rv == TSR_ENOMEM ? " (out of memory or threads?)"
                                                              : "";
    log_error("daemon", "cannot start: %s%s (%s)", reason, what, err_name(rv));
    if (d->cfg.log_file[0] != '\0') {
        (void)fprintf(stderr, "tesserad: cannot start: %s%s\n", reason, what);
    }
    image_store_close(d); /* in order, so that the next start need not compare all files */
    return exit_code_of(rv);
}

/* An earlier process noted damage, so nothing of the old log and store is opened. */
static int noted_damage(struct daemon *d)
{
    struct err err = {0};
    if (d->files.certificate_lost) { /* no other host would listen */
        log_error(
            "daemon",
            "cannot start: %s: %s. And certs/ in data_dir is damaged: put its files back from "
            "a copy or, if the cluster has other hosts, run `tessera host reset` and join again",
            d->damage.code, d->damage.reason);
        return EXIT_DAMAGED;
    }
    if (d->damage.follows) {
        d->files.lineage = d->damage.lineage; /* host.json follows when the leader has agreed */
    }
    int rv = rejoin_possible(d) ? host_tls_open(d, &err) : TSR_ECORRUPT;
    if (rv != 0) {
        log_error("daemon", "cannot start: %s: %s", d->damage.code, d->damage.reason);
        (void)damage_forget(
            d->cfg.data_dir); /* nobody can confirm the damage, and this host has the only data */
        return EXIT_DAMAGED;
    }
    return form_run(d);
}

/* Returns only after a failure, with the exit code. */
static int begin_generation(struct daemon *d)
{
    struct err err = {0};
    int rv = fork_finish(d, &err);
    if (rv != 0) {
        return daemon_start_failed(d, rv, &err);
    }
    exec_self(d->argv);
    log_error("daemon", "cannot start anew; start the service again");
    return EXIT_RESOURCES;
}

int daemon_run(struct daemon *d)
{
    struct err err = {0};
    struct sigaction bus = {.sa_handler = on_bus_error};
    the_daemon = d;
    (void)sigaction(SIGBUS, &bus, NULL);
    kv_on_damage(page_damaged);
    stop_init(d);
    if (d->files.forking) {
        log_exit(begin_generation(d));
    }
    stored_open(d);
    virtual_ip_url(&d->cfg, d->addresses.virtual_url, sizeof(d->addresses.virtual_url));
    virtual_ip_clear(&d->cfg); /* before this host looks which addresses are its own */
    int rv = d->files.discard ? damage_resume(d) : 0;
    if (rv == 0 && damage_load(d->cfg.data_dir, &d->damage) == 0) {
        log_exit(noted_damage(d));
    }
    if (rv == 0) {
        rv = open_all(d, &err);
    }
    if (rv == 0) {
        rv = start_all(d, &err);
    }
    if (rv == 0) {
        rv = system_disk_watch(d, &err);
    }
    if (rv != 0) {
        log_exit(daemon_start_failed(d, rv, &err));
    }
    if (signals_start(d->control, stop_begin, on_reload, d) != 0) {
        return EXIT_CONFIG;
    }
    log_info("daemon", "host %s id=%llu api=%s peers=%s raft=%s version=%s", d->files.me.name,
             (unsigned long long)d->files.me.host_id, d->addresses.api_url,
             d->addresses.peer_address, d->addresses.raft_address, tsr_version);
    manager_serving(d);
    lost_folder_watch(d);
    uv_loop_run(d->control);
    free_all(d);
    fs_hold_end();
    log_info("daemon", "stopped");
    return d->exit_code;
}
