/* A host of a cluster, from what is on its disks to its start. This file reads like a table of
 * contents, from the bottom up. Parts are built in the order of the layers, each from earlier ones,
 * and stop.c closes them in reverse.
 *
 * Everything is built on one thread before any loop runs, so no part uses a half-built one. There
 * is only this one way to start. A host that has become something else, by a takeover or a rejoin,
 * writes that down and restarts. */
#include <stdlib.h>
#include <string.h>

#include "host/parts.h"
#include "host/takeover.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/share.h"
#include "tessera/base/version.h"
#include "tessera/cluster/probes.h"
#include "tessera/cluster/sources.h"
#include "tessera/consensus/rollback.h"
#include "tessera/host/arrive.h"
#include "tessera/host/fork.h"
#include "tessera/host/meet.h"
#include "tessera/host/settings.h"
#include "tessera/image/compare_limits.h"
#include "tessera/repair.h"
#include "tessera/repair/scrubber.h"
#include "tessera/replica/manifests.h"
#include "tessera/replica/shared_chunks.h"

enum {
    BUFFERS_MIN = 4,
    MANIFESTS_BYTES = 32 * 1024 * 1024, /* enough for images of 4 TiB together */
};
#define SCRUB_MS (SCRUB_DAYS * 24ull * 3600 * 1000)

/* --- the process ---------------------------------------------------------------------------- */

void local_host_init(struct local_host *h, struct config *cfg, const struct host_env *env)
{
    h->cfg = cfg;
    h->newest_cfg = cfg;
    h->env = *env;
}

void local_host_restart(struct local_host *h)
{
    h->env.ops->restart(h);
}

void local_host_exit(struct local_host *h, int code)
{
    h->env.ops->exit(h, code);
    abort(); /* it does not return */
}

void local_host_twice(struct local_host *h)
{
    log_error("daemon",
              "this host stops: another process with its identity is alive. Is data_dir a "
              "copy of that one's? Stop one of the two; a second host needs a data_dir of "
              "its own, and joins with a token");
    local_host_exit(h, EXIT_TWICE);
}

/* The sync makes a new raft/ durable before host.json relies on it. */
int local_host_store_files(const struct local_host *h)
{
    int rv = fs_sync_dir(h->env.fs, h->cfg->data_dir);
    return rv != 0 ? rv : host_files_store_identity(h->env.fs, h->cfg->data_dir, &h->files);
}

/* --- memory --------------------------------------------------------------------------------- */

/* Transfers hold whole chunks in memory: with room for less than a few, none would ever begin. */
static void open_budget(const struct local_host *h, struct buf_budget *budget, int64_t bytes)
{
    int64_t least = (int64_t)BUFFERS_MIN * h->files.me.chunk_bytes;
    buf_budget_init(budget, (size_t)(bytes > least ? bytes : least));
}

static int open_memory(struct local_host *h, struct err *err)
{
    h->manifests = manifests_new(MANIFESTS_BYTES);
    if (h->manifests == NULL) {
        return err_set(err, TSR_ENOMEM, "%s", err_text(TSR_ENOMEM));
    }
    open_budget(h, &h->upload_budget, h->cfg->buffers_upload_bytes);
    unsigned buffers = (unsigned)(h->upload_budget.limit / h->files.me.chunk_bytes);
    h->upload_shares =
        tsr_need(shares_new((struct share_limits){.units = buffers, .spare = SHARE_NO_LIMIT}));
    h->compare_shares = tsr_need(shares_new(compare_limits(buffers)));
    open_budget(h, &h->relay_budget, h->cfg->buffers_relay_bytes);
    size_t relayed = h->relay_budget.limit / h->files.me.chunk_bytes;
    h->shared_chunks = tsr_need(shared_chunks_new(h->files.me.chunk_bytes, relayed));
    open_budget(h, &h->repair_budget, h->cfg->buffers_repair_bytes);
    loop_random(h->env.control, h->boot, sizeof(h->boot));
    return 0;
}

/* --- the cluster service's hooks ------------------------------------------------------------ */

static void on_twice(void *arg)
{
    local_host_twice(arg);
}

static void on_rebuild(void *arg, const char *code, const char *reason)
{
    struct local_host *h = arg;
    if (rollback_alone_after(h->consensus) != 0) { /* no other host has its newest changes */
        rollback_split(h->consensus, (struct rollback_split){.reason = reason});
        return;
    }
    damage_rebuild(h, code, reason, false);
}

static int64_t own_clock_us(void *arg)
{
    struct local_host *h = arg;
    return h->env.ops->own_clock_us(h);
}

static void on_clock(void *arg, const struct clock_anchor *anchor)
{
    struct local_host *h = arg;
    h->env.ops->set_clock(h, anchor);
}

static void on_address(void *arg, uint64_t raft_id, const char *address)
{
    struct local_host *h = arg;
    h->env.ops->note_address(h, raft_id, address);
}

static void probe(void *arg, struct cluster *cluster, uint64_t key, const char *url)
{
    struct local_host *h = arg;
    h->env.ops->probe_port(h, cluster, key, url);
}

static void probe_packets(void *arg, struct cluster *cluster, uint64_t host, const char *address)
{
    struct local_host *h = arg;
    h->env.ops->probe_packets(h, cluster, host, address);
}

static void leader_minute(void *arg)
{
    struct local_host *h = arg;
    h->env.ops->leader_minute(h);
}

static void renew(void *arg, struct cluster_renewal *renewal)
{
    struct local_host *h = arg;
    h->env.ops->renew(h, renewal);
}

static void warn(void *arg, json_t *warnings)
{
    struct local_host *h = arg;
    h->env.ops->warn(h, warnings);
}

static void on_report(void *arg, json_t *report)
{
    struct local_host *h = arg;
    h->env.ops->report(h, report);
    system_disk_report(h, report);
}

/* --- services ------------------------------------------------------------------------------- */

static int open_cluster(struct local_host *h)
{
    struct cluster_options cluster = {
        .loop = h->env.control,
        .meta = h->meta,
        .consensus = h->consensus,
        .peers = h->peers,
        .service = &h->service,
        .chunks = h->chunks,
        .replicator = &h->replicator_seen,
        .first_commands = &h->init_batch,
        .scrubber = &h->scrubber,
        .load = h->load,
        .endpoint = h->endpoint,
        .self = h->files.me.host_id,
        .raft_id = h->files.me.raft_id,
        .life = h->life,
        .version = tsr_version,
        .cluster_id = h->files.me.cluster_id,
        .api_url = h->addresses.api_url,
        .peer_address = h->addresses.peer_address,
        .raft_address = h->addresses.raft_address,
        .zone = h->cfg->zone,
        .cluster_key = h->files.cluster_key,
        .election_ms = (uint64_t)h->cfg->election_ms,
        .probe = probe,
        .on_address = on_address,
        .lineage = &h->files.lineage,
        .on_unreached = meet_ask,
        .meet = meet_answer,
        .leader_minute = leader_minute,
        .on_rebuild = on_rebuild,
        .renew = renew,
        .on_twice = on_twice,
        .on_clock = on_clock,
        .own_clock_us = own_clock_us,
        .built_us = h->env.built_us,
        .settings_user = h->env.settings_user,
        .warn = warn,
        .on_report = on_report,
        .arg = h,
    };
    rejoin_times(h, &cluster);
    int64_t age_s = loop_wall_us(h->env.control) / 1000000 - h->contact_s;
    if (h->contact_s != 0 && age_s > 0) { /* otherwise the clock is wrong, and nothing is known */
        cluster.contact_age_ms = (uint64_t)age_s * 1000;
    }
    if (h->files.rebuilt_code[0] != '\0') {
        cluster.rebuilt_code = h->files.rebuilt_code;
        cluster.rebuilt_reason = h->files.rebuilt_reason;
    }
    settings_cluster(h->cfg, &cluster);
    memcpy(cluster.boot, h->boot, sizeof(cluster.boot));
    return cluster_new(&cluster, &h->cluster);
}

static struct replica_ctx *relay_context(void *arg, struct loop *loop)
{
    struct local_host *h = arg;
    for (unsigned i = 0; i < h->worker_count && !atomic_load(&h->stopping); i++) {
        if (h->workers[i]->loop == loop) {
            return &h->workers[i]->replica;
        }
    }
    return NULL;
}

static int open_services(struct local_host *h, struct err *err)
{
    int rv = h->env.ops->open_peers(h, &h->peers);
    h->load = cluster_load_new();
    if (rv != 0 || h->load == NULL) {
        return err_set(err, rv != 0 ? rv : TSR_ENOMEM, "cannot create services");
    }
    replica_serve(&h->service, h->chunks, h->env.pools.cpu);
    h->relay.context = relay_context;
    h->relay.arg = h;
    replica_relay_serve(&h->service, &h->relay);
    h->pieces.piece_bytes = h->env.sizes.piece_bytes;
    h->pieces.offers_chunk_digests = !digest_parts_are_cheap();
    h->pieces.life_ms = h->cfg->stage_life_ms;
    image_pieces_serve(&h->service, h->chunks, &h->pieces);
    settings_limits(h, h->cfg, &h->limits);
    settings_import(h->cfg, &h->import);
    path_join(h->convert_dir, h->cfg->data_dir, "convert");
    if ((rv = host_endpoint_open(h, err)) != 0 || (rv = open_cluster(h)) != 0) {
        return rv;
    }
    return takeover_open(h, err);
}

static bool is_good_source(void *load, uint64_t host)
{
    return cluster_is_good_source(load, host);
}

/* All of it but the scrubber runs on the first worker's loop. */
static int open_background_work(struct local_host *h)
{
    struct host_worker *first = h->workers[0];
    image_importer_watch(first->importer);
    int rv = pieces_supervisor_new(&first->image, &h->pieces_supervisor);
    if (rv != 0) {
        return rv;
    }
    rv = replicator_new(&first->replica, h->meta, &h->replicator);
    if (rv != 0) {
        return rv;
    }
    replicator_set_judge(h->replicator, (struct source_judge){is_good_source, h->load});
    h->replicator_seen = h->replicator;
    return scrubber_new(h->env.control, h->chunks, h->meta, h->files.me.host_id, SCRUB_MS,
                        &h->scrubber);
}

/* --- the start ------------------------------------------------------------------------------ */

static int open_all(struct local_host *h, struct err *err)
{
    const struct host_env_ops *owner = h->env.ops;
    int rv;
    h->contact_s = rejoin_contact(h);
    if ((rv = owner->open_threads(h, err)) != 0 || (rv = open_memory(h, err)) != 0 ||
        (rv = facts_open_meta(h, err)) != 0 || (rv = owner->after_metadata(h, err)) != 0 ||
        (rv = host_images_open(h, err)) != 0 || (rv = owner->open_links(h, err)) != 0 ||
        (rv = facts_open_consensus(h, err)) != 0 || (rv = open_services(h, err)) != 0 ||
        (rv = owner->after_cluster(h, err)) != 0 || (rv = init_load(h, err)) != 0 ||
        (rv = owner->open_workers(h, err)) != 0 || (rv = open_background_work(h)) != 0) {
        return rv;
    }
    fork_note_images(h);
    arrive_prepare(h);
    return 0;
}

/* Returns only after a failure. */
static int begin_generation(struct local_host *h, struct err *err)
{
    int rv = fork_finish(h, err);
    if (rv != 0) {
        return rv;
    }
    local_host_restart(h);
    log_error("daemon", "cannot start anew; start the service again");
    local_host_exit(h, EXIT_RESOURCES);
}

int local_host_open(struct local_host *h, struct err *err)
{
    host_files_free_room(h->env.fs, h->cfg->data_dir);
    if (h->files.forking) {
        return begin_generation(h, err);
    }
    h->env.ops->prepare(h);
    int rv = damage_look(h);
    return rv != 0 ? rv : open_all(h, err);
}

int local_host_start(struct local_host *h, struct err *err)
{
    int rv = consensus_start(h->consensus);
    if (rv != 0) {
        return err_set(err, rv, "cannot start consensus");
    }
    h->started_ms = loop_now_ms(h->env.control);
    cluster_set_packet_probe(h->cluster, probe_packets);
    cluster_start(h->cluster);
    rejoin_keep_hosts(h);
    init_start(h);
    arrive_start(h);
    system_disk_watch(h);
    return 0;
}

void local_host_abandon(struct local_host *h)
{
    chunks_close(h->chunks);
}
