/* The imagined machine as the environment of a host (tessera/host/env.h); daemon/env.c is the real
 * one. data_dir is the root of raft_fs. The list of disks and each disk of the images have file
 * systems of their own, so that one can fill or fail without the others. The two stores are in
 * memory, and lose whole unsynced transactions at a power cut. */
#include <stdlib.h>

#include "clocks.h"
#include "disks.h"
#include "story.h"
#include "tessera/base/str.h"
#include "tessera/host/fork.h"
#include "tessera/host/meet.h"
#include "tessera/meta/packed.h"
#include "tessera/sys/clock.h"

enum {
    RESERVATION_MS = 200000, /* longer than a seal may take */
};

struct sim_host *sim_host_of(void *host)
{
    return container_of(host, struct sim_process, host)->h;
}

/* --- settings ------------------------------------------------------------------------------- */

static void set(struct config *cfg, const char *name, const char *value)
{
    tsr_assert(config_set(cfg, name, value, &(struct err){0}) == 0);
}

/* All others keep their defaults. Some of these values are smaller than a settings file may say. */
static void configure(struct sim_host *h, struct config *cfg)
{
    const struct world *w = h->w;
    tsr_assert(config_init_defaults(cfg) == 0);
    cfg->data_dir[0] = '\0';
    set(cfg, "zone", "z");
    set(cfg, "verify_reads", w->verify_always ? "always" : "cached");
    set(cfg, "virtual_ip", address_in_use(w) ? SIM_VIRTUAL_IP "/24" : "");
    cfg->replicas = w->replicas;
    cfg->write_replicas = w->write_replicas;
    cfg->repair_after_ms = (int64_t)w->repair_after_ms;
    cfg->disk_refetch_ms = (int64_t)w->refetch_ms;
    cfg->trash_keep_ms = (int64_t)w->trash_keep_ms;
    cfg->reservation_life_ms = RESERVATION_MS;
    cfg->fence_timeout_ms = (int64_t)w->fence_timeout_ms;
    if (w->election_ms != 0) {
        cfg->election_ms = (int64_t)w->election_ms;
        cfg->heartbeat_ms = cfg->election_ms / 3 < 10000 ? cfg->election_ms / 3 : 10000;
    }
    cfg->snapshot_entries = (int64_t)w->snapshot_entries;
    cfg->snapshot_trailing = (int64_t)w->snapshot_trailing;
    cfg->log_segment_bytes = (int64_t)w->segment_bytes;
    cfg->buffers_upload_bytes = w->upload_buffers * w->chunk_bytes;
    cfg->buffers_relay_bytes = w->relay_buffers * w->chunk_bytes;
    cfg->buffers_repair_bytes = w->repair_buffers * w->chunk_bytes;
    tsr_assert(cfg->suspect_ms == SIM_SUSPECT_MS && cfg->down_ms == SIM_DOWN_MS);
}

/* --- the steps of a start ------------------------------------------------------------------- */

static void prepare(struct local_host *host)
{
    sim_host_of(host)->ip_until_ms = 0;
}

static int open_threads(struct local_host *host, struct err *err)
{
    const struct sim_host *h = sim_host_of(host);
    (void)err;
    host->env.pools = (struct host_pools){.log = h->log_pool,
                                          .apply = h->apply_pool,
                                          .index = h->index_pool,
                                          .files = h->files_pool,
                                          .endpoint = h->ip_pool,
                                          .probe = h->probe_pool,
                                          .disk = h->disk_pool,
                                          .cpu = h->cpu_pool};
    return 0;
}

/* Here the daemon deals with TLS, Keystone and the webhook. */
static int nothing_to_open(struct local_host *host, struct err *err)
{
    (void)host, (void)err;
    return 0;
}

static int open_fencing(struct local_host *host, struct pair_options *options, struct err *err)
{
    (void)err;
    pair_describe(sim_host_of(host), options);
    return 0;
}

static int open_workers(struct local_host *host, struct err *err)
{
    struct sim_host *h = sim_host_of(host);
    return host_worker_open(host, &h->process->worker, h->worker, host->peers, err);
}

/* --- the process and its time --------------------------------------------------------------- */

static void restart(struct local_host *host)
{
    host_restarts(sim_host_of(host));
}

static void end_process(struct local_host *host, int code)
{
    host_exits(sim_host_of(host), code);
}

static int64_t own_clock_us(struct local_host *host)
{
    return sim_loop_own_clock_us(host->env.control);
}

static void set_clock(struct local_host *host, const struct clock_anchor *anchor)
{
    sim_loop_anchor(host->env.control, anchor);
    sim_loop_anchor(sim_host_of(host)->worker, anchor);
}

/* A work of a pool is one step, and the pool decides how long it takes. */
static void sleep_ms(unsigned ms)
{
    (void)ms;
}

/* --- stores and disks ----------------------------------------------------------------------- */

/* An empty folder stands for the files of the store, so a host that moves it away gets a new one.
 */
static int find_metadata(struct sim_host *h)
{
    struct fs_stat st;
    int rv = fs_stat(h->raft_fs, "meta", &st);
    if (rv == TSR_ENOENT) {
        tsr_assert(kv_mem_open(meta_database_count, &h->meta_kv) == 0);
        rv = fs_mkdir(h->raft_fs, "meta");
    }
    return rv == 0 ? fs_sync_dir(h->raft_fs, "") : rv;
}

static int open_store(struct local_host *host, enum host_store which, bool checked, struct kv **out)
{
    struct sim_host *h = sim_host_of(host);
    (void)checked;
    int rv = which == HOST_STORE_META ? find_metadata(h) : 0;
    *out = which == HOST_STORE_META ? h->meta_kv : h->index_kv;
    kv_mem_outlast_close(*out);
    return rv;
}

static void keep_reserve(struct kv *meta)
{
    (void)meta;
}

static void drop_cached(struct local_host *host)
{
    sim_fs_drop_caches(host->env.fs);
}

static int open_disks(struct local_host *host, struct disks_options *options,
                      struct chunk_store **out, struct err *err)
{
    return sim_disks_open(sim_host_of(host), options, out, err);
}

static int mark_packed(struct local_host *host)
{
    return meta_mark_packed(host->meta);
}

/* --- other hosts ---------------------------------------------------------------------------- */

static int open_peers(struct local_host *host, struct peer_net **out)
{
    const struct sim_host *h = sim_host_of(host);
    *out = sim_peers_net(h->w->peers, h->n);
    return 0;
}

static void close_peers(struct local_host *host, void (*cb)(void *arg), void *arg)
{
    (void)cb, (void)arg;
    world_fail(sim_host_of(host)->w, "a simulated process ends without closing its parts");
}

static int enter_generation(struct local_host *host, struct err *err)
{
    struct sim_host *h = sim_host_of(host);
    (void)err;
    h->lineage = host->files.lineage;
    net_ports(h);
    return 0;
}

static int ask_generation(struct local_host *host, struct meet_request *req)
{
    ports_ask_generation(sim_host_of(host), req);
    return 0;
}

/* Hosts keep their addresses. */
static void note_address(struct local_host *host, uint64_t raft_id, const char *address)
{
    tsr_assert(ports_owner(sim_host_of(host)->w, address)->n == raft_id >> 16);
}

static void probe_port(struct local_host *host, struct cluster *c, uint64_t key, const char *url)
{
    ports_probe(sim_host_of(host), c, key, url);
}

static void probe_packets(struct local_host *host, struct cluster *c, uint64_t to,
                          const char *address)
{
    (void)address;
    ports_probe_packets(sim_host_of(host), c, (unsigned)to);
}

/* --- in place of the daemon's own parts ----------------------------------------------------- */

static void leader_minute(struct local_host *host)
{
    clocks_check_housekeeping(sim_host_of(host));
}

static void renew(struct local_host *host, struct cluster_renewal *renewal)
{
    (void)renewal;
    world_fail(sim_host_of(host)->w, "a simulated host has no certificate to renew");
}

static void warn(struct local_host *host, json_t *warnings)
{
    fork_warn(host, warnings);
    meet_warn(host, warnings);
    story_warn_of_address(sim_host_of(host), warnings);
    system_disk_warn(host, warnings);
}

static void add_to_report(struct local_host *host, json_t *report)
{
    if (sim_host_of(host)->too_old) {
        json_set_str(report, "version", "1.1.0");
    }
}

/* --- the table ------------------------------------------------------------------------------ */

static const struct host_env_ops ops = {
    .prepare = prepare,
    .open_threads = open_threads,
    .after_metadata = nothing_to_open,
    .open_links = nothing_to_open,
    .open_fencing = open_fencing,
    .after_cluster = nothing_to_open,
    .open_workers = open_workers,

    .restart = restart,
    .exit = end_process,

    .own_clock_us = own_clock_us,
    .set_clock = set_clock,
    .sleep_ms = sleep_ms,

    .open_store = open_store,
    .keep_reserve = keep_reserve,
    .drop_cached = drop_cached,
    .open_disks = open_disks,
    .mark_packed = mark_packed,
    .try_write = sim_disks_try_write,
    .look_at_data_dir = sim_disks_look_at_data_dir,

    .open_peers = open_peers,
    .close_peers = close_peers,
    .enter_generation = enter_generation,
    .ask_generation = ask_generation,
    .note_address = note_address,
    .probe_port = probe_port,
    .probe_packets = probe_packets,

    .leader_minute = leader_minute,
    .renew = renew,
    .warn = warn,
    .report = add_to_report,
};

struct sim_process *env_new_process(struct sim_host *h)
{
    struct sim_process *p = calloc(1, sizeof(*p)); /* left behind when it ends */
    tsr_assert(p != NULL);
    p->h = h;
    configure(h, &p->cfg);
    struct host_env env = {
        .ops = &ops,
        .control = h->control,
        .fs = h->raft_fs,
        .net = &h->net,
        .virtual_ip = &h->ip_net,
        .sizes = {.window_bytes = h->w->window_bytes,
                  .disk_reserve_bytes = h->w->reserve_bytes,
                  .first_start_bytes = SIM_FIRST_START_BYTES,
                  .piece_bytes = 2 * h->w->chunk_bytes},
        .built_us = SIM_START_US - INT64_C(100) * 86400 * 1000000,
    };
    bool listed = sim_fs_has(h->data_fs, "disks.json");
    chunk_home_init(&env.images, listed ? h->data_fs : h->disks[0].fs, "");
    local_host_init(&p->host, &p->cfg, &env);
    p->host.addresses = h->addresses;
    if (address_in_use(h->w)) {
        (void)str_copy(p->host.addresses.virtual_url, sizeof(p->host.addresses.virtual_url),
                       "https://" SIM_VIRTUAL_IP ":9292");
    }
    sim_loop_share_expiry(h->control, &p->expiry);
    sim_loop_share_expiry(h->worker, &p->expiry);
    set_clock(&p->host, &CLOCK_UNANCHORED); /* a process that begins goes by its own clock */
    return p;
}
