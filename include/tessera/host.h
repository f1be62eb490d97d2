/* One host of a cluster: all its parts below the APIs, assembled from a configuration and an
 * environment (host/env.h). Its owner is the daemon or the simulator, and does this:
 *
 *   local_host_init      and then fills `addresses` and `files`
 *   local_host_open      after a failure: damage_leads_to_rejoin, or else local_host_abandon
 *   local_host_start     and then runs the loops
 *   local_host_leave     and then lets the requests finish, and closes the workers
 *   local_host_close     and then ends the loops, and frees the workers
 *   local_host_free      and then frees the pools
 *
 * A host may also end at any moment through the environment's `restart` or `exit`. The next start
 * checks what is on disk. Thread: the control loop, unless a function says otherwise. */
#ifndef TESSERA_HOST_H
#define TESSERA_HOST_H

#include <stdatomic.h>

#include "tessera/base/bufpool.h"
#include "tessera/cluster/endpoint.h"
#include "tessera/host/damage.h"
#include "tessera/host/env.h"
#include "tessera/host/files.h"
#include "tessera/host/system_disk.h"
#include "tessera/image.h"
#include "tessera/image/import.h"
#include "tessera/model/config.h"
#include "tessera/replica/relay.h"

enum { WORKERS_MAX = 64 };

/* How others reach this host. */
struct host_addresses {
    char name[256], advertise[256]; /* @name: as the settings or the machine say */
    char called[64];                /* the name that the cluster knows; "": not known yet */
    char api_url[320], peer_address[320], raft_address[320];
    char virtual_url[64]; /* of the virtual IP at the start; "": there was none */
};

/* What one worker's loop has below the APIs. */
struct host_worker {
    struct local_host *h;
    struct loop *loop;
    struct peer_net *peers;
    struct replica_ctx replica;
    struct image_ctx image;
    struct image_importer *importer;
    struct bufpool *upload, *relay, *repair;
    struct task nudge_task;
    atomic_bool nudged;
};

struct host_stop {
    uint64_t began_ms;
    uint64_t copy_ms; /* the time for pieces of uploads that only this host has */
    void (*cb)(void *arg);
    void *arg;
};

/* The host of this process. A `struct host` is the cluster's record of any host. */
struct local_host {
    /* The owner sets these. */
    struct host_env env;
    struct config *cfg;              /* as at the start; parts borrow their texts from it */
    const struct config *newest_cfg; /* after the last reload */
    struct host_addresses addresses;
    struct host_files files;

    /* The parts, in the order of their opening. The owner may use them. */
    struct buf_budget upload_budget, relay_budget, repair_budget;
    struct shares *upload_shares, *compare_shares; /* of the buffers in upload_budget */
    struct manifests *manifests;
    struct shared_chunks *shared_chunks;
    struct meta *meta;
    struct chunks *chunks;
    struct consensus *consensus;
    struct peer_net *peers; /* of the control loop */
    struct cluster_load *load;
    struct peer_service service;
    struct replica_relay relay;
    struct pieces_host pieces;
    struct image_limits limits;
    struct import_rules import;
    struct endpoint *endpoint;
    struct cluster *cluster;
    struct takeover *takeover;
    struct host_worker *workers[WORKERS_MAX];
    unsigned worker_count;
    struct pieces_supervisor *pieces_supervisor;
    struct replicator *replicator;
    struct replicator *replicator_seen; /* what the control loop may ask; NULL while it closes */
    struct scrubber *scrubber;
    struct arrive *arrive; /* NULL: this host has a store, or is the first host */
    struct meet *meet;     /* NULL until another host refuses this one */

    /* This process. */
    struct peer_life life;
    uint8_t boot[4];
    uint64_t started_ms;
    /* when there was last proof of a quorum before this start, by this host's clock; 0 = unknown */
    int64_t contact_s;
    char convert_dir[PATH_BYTES];
    atomic_bool stopping;
    struct host_stop stop;
    struct system_disk system_disk;

    /* init.c */
    json_t *init_batch; /* first commands of a new cluster, until they are in the log */
    struct timer init_timer;
    bool init_busy;

    /* damage.c and rejoin.c */
    struct damage damage;  /* why this host cannot start normally */
    struct rejoin *rejoin; /* NULL unless this host waits to rejoin */
    struct timer hosts_timer;
    char *hosts_text; /* hosts.json as written */
    bool hosts_writing;

    /* former_history.c */
    char former_history[64]; /* its folder in damaged/; "": there is none */
    bool seeks_former_history;
};

/* --- from start to stop --------------------------------------------------------------------- */

/* @h was zeroed. @env is copied, and @cfg must outlive the host. */
void local_host_init(struct local_host *h, struct config *cfg, const struct host_env *env);
/* Blocks. If the last process began a generation, it completes that and restarts instead. */
int local_host_open(struct local_host *h, struct err *err);
int local_host_start(struct local_host *h, struct err *err);
/* Call it before the process ends after a failed start, so that the next one need not compare all
 * files. The other half-open parts end with the process. */
void local_host_abandon(struct local_host *h);
/* Hands the host's work and roles to others. When @cb runs, cfg->drain_timeout_ms is the time that
 * is left for requests. */
void local_host_leave(struct local_host *h, void (*cb)(void *arg), void *arg);
void local_host_close(struct local_host *h, void (*cb)(void *arg), void *arg);
void local_host_free(struct local_host *h);

/* Instead of local_host_open: opens only the store and the log, without threads and links. */
int local_host_open_facts(struct local_host *h, struct err *err);

/* --- workers -------------------------------------------------------------------------------- */

/* For host_env_ops.open_workers. @peers makes calls from @loop, which does not run yet. */
int host_worker_open(struct local_host *h, struct host_worker *w, struct loop *loop,
                     struct peer_net *peers, struct err *err);
/* These three run on the worker's loop. */
void host_worker_shrink(struct host_worker *w); /* returns idle memory; every few seconds */
/* Ends its imports, which continue on another host, or here after the next start. */
void host_worker_close(struct host_worker *w, void (*cb)(void *arg), void *arg);
bool host_worker_busy(const struct host_worker *w); /* transfers still use its buffers */
void host_worker_free(struct host_worker *w);       /* after the loops of all workers have ended */

/* --- for the owner's connections; @arg is the host ------------------------------------------ */

/* As in struct raft_link_options. */
int host_link_receive(void *arg, uint64_t from, const void *data, size_t size);
void host_link_disconnected(void *arg, uint64_t from);
int host_link_admit(void *arg, uint64_t from, const struct peer_life *life, bool live);
void host_link_refused(void *arg, uint64_t to, int code);
/* As for peer_client_new and peer_client_on_ended. Any thread. */
bool host_peer_address(void *arg, uint64_t host_id, char *out, size_t size);
void host_peer_ended(void *arg);

#endif
