/* What a host needs from the process in which it runs. The *owner* of a host provides it: tesserad
 * with the real machine (daemon/env.c), and the simulator with an imagined one (tests/sim/env.c).
 * The layer `host` reaches the outside in no other way, so both run the same code.
 *
 * The owner embeds the struct local_host in a struct of its own, and finds that again with
 * container_of. It sets every function. Thread: the control loop, or the thread that opens the
 * host, unless a function says otherwise. */
#ifndef TESSERA_HOST_ENV_H
#define TESSERA_HOST_ENV_H

#include "tessera/chunk/disks.h"
#include "tessera/chunk/home.h"
#include "tessera/cluster.h"
#include "tessera/cluster/pair.h"
#include "tessera/host/files.h"
#include "tessera/image/import_turns.h"
#include "tessera/image/pieces.h"
#include "tessera/sys/usable.h"
#include "tessera/sys/virtual_ip.h"

struct local_host;
struct meet_request;

/* Exit codes that a service manager can distinguish, similar to sysexits (docs/monitoring.md). */
enum host_exit {
    EXIT_CONFIG = 78,    /* bad settings or certificate: operator needed */
    EXIT_ADDRESS = 69,   /* an address or the data directory is in use */
    EXIT_DAMAGED = 65,   /* log, vote or store cannot be trusted: operator needed */
    EXIT_VERSION = 76,   /* the log has entries that only a newer version knows: operator needed */
    EXIT_RESOURCES = 71, /* out of memory, threads or file descriptors */
    EXIT_DISK = 74,      /* a write or sync failed */
    EXIT_TWICE = 77,     /* another process with this host's identity is alive: operator needed */
    EXIT_RESTART = 0,
};

enum host_store { HOST_STORE_META, HOST_STORE_INDEX };

struct host_env_ops {
    /* --- The owner's steps in local_host_open, in this order. Each may add parts of its own. ---
     */

    /* Completes h->cfg, and removes a virtual IP that an earlier process left. */
    void (*prepare)(struct local_host *h);
    int (*open_threads)(struct local_host *h, struct err *err); /* sets pools and imports */
    /* h->meta can be read. This is the last moment to change h->addresses. */
    int (*after_metadata)(struct local_host *h, struct err *err);
    /* From now on `net` sends, and what arrives goes to host_link_receive and its siblings. */
    int (*open_links)(struct local_host *h, struct err *err);
    /* Adds what depends on the machine to @options. Its functions get the host as their `arg`. */
    int (*open_fencing)(struct local_host *h, struct pair_options *options, struct err *err);
    int (*after_cluster)(struct local_host *h, struct err *err); /* h->cluster and h->life exist */
    /* Calls host_worker_open at least once, and serves h->service on the workers' loops. */
    int (*open_workers)(struct local_host *h, struct err *err);

    /* --- The process. Any thread. --- */

    /* Drops all that is in memory, and starts again from the disk. Returns only after a failure. */
    void (*restart)(struct local_host *h);
    void (*exit)(struct local_host *h, int code); /* does not return */

    /* --- Time --- */

    int64_t (*own_clock_us)(struct local_host *h); /* whatever the cluster's time is */
    /* From now on loop_wall_us follows @anchor. */
    void (*set_clock)(struct local_host *h, const struct clock_anchor *anchor);
    void (*sleep_ms)(unsigned ms); /* on a thread of a pool */

    /* --- Stores and disks. All of these block. --- */

    /* Opens the store in meta/ or index/, or makes it. @checked: opens it only to see whether it is
     * damaged, and walks its structure first. */
    int (*open_store)(struct local_host *h, enum host_store which, bool checked, struct kv **out);
    /* From now on the metadata store leaves some space on its disk free. */
    void (*keep_reserve)(struct kv *meta);
    /* Makes the next reads of the log and the stores come from the disk. */
    void (*drop_cached)(struct local_host *h);
    /* Adds the disks' threads or file systems to @options, and calls disks_open. */
    int (*open_disks)(struct local_host *h, struct disks_options *options, struct chunk_store **out,
                      struct err *err);
    /* Has meta_mark_packed run by the store's only writer. Any thread of a pool. */
    int (*mark_packed)(struct local_host *h);
    /* Writes and syncs a file beside the log. TSR_EIO: the disk fails, and *read_only says whether
     * its file system refuses all writes. A full disk is no failure. On the pool `probe`. */
    int (*try_write)(struct local_host *h, bool *read_only);
    /* As usable_data_dir (sys/usable.h). Any thread. */
    int (*look_at_data_dir)(struct local_host *h, char why[USABLE_WHY]);

    /* --- Other hosts --- */

    /* Calls from the control loop, to the addresses that host_peer_address gives. */
    int (*open_peers)(struct local_host *h, struct peer_net **out);
    void (*close_peers)(struct local_host *h, void (*cb)(void *arg), void *arg);
    /* From now on calls only reach the hosts of the generation in h->files.lineage. Others refuse
     * them with TSR_ECONNECT. */
    int (*enter_generation)(struct local_host *h, struct err *err);
    /* After 0, req->done runs within MEET_TIMEOUT_MS (meet.h). */
    int (*ask_generation)(struct local_host *h, struct meet_request *req);
    /* These three are cluster_options.on_address, cluster_options.probe and a packet_probe_fn. */
    void (*note_address)(struct local_host *h, uint64_t raft_id, const char *address);
    void (*probe_port)(struct local_host *h, struct cluster *c, uint64_t key, const char *url);
    void (*probe_packets)(struct local_host *h, struct cluster *c, uint64_t host,
                          const char *address);

    /* --- For the owner's own parts, like the hooks of struct cluster_options. --- */

    void (*leader_minute)(struct local_host *h);
    void (*renew)(struct local_host *h, struct cluster_renewal *renewal);
    void (*warn)(struct local_host *h, json_t *warnings);
    void (*report)(struct local_host *h, json_t *report);
};

/* docs/internals/architecture.md says what each does. */
struct host_pools {
    struct pool *log, *apply, *index, *files, *endpoint; /* one thread each, so they keep order */
    struct pool *hook;                                   /* the same; NULL without endpoint_hook */
    struct pool *probe; /* one thread, which may hang with the system disk */
    struct pool *disk, *cpu;
};

/* For imports that download, unpack or convert. All zeros will do for the others. */
struct host_imports {
    struct pool *fetch_pool, *resolve_pool; /* downloads, and their names */
    struct shares *shares;                  /* of the threads in fetch_pool */
    struct shares *lookups;                 /* of those in resolve_pool */
    struct import_budget budget;            /* for unpacking and conversion */
    struct pool *convert_pool, *spool_pool; /* conversions, and their files */
};

/* Sizes that no setting changes. The simulator makes them as small as its chunks. */
struct host_sizes {
    uint64_t window_bytes;      /* of the log, on its way to one host */
    int64_t disk_reserve_bytes; /* left free on each disk of the images */
    int64_t first_start_bytes;  /* see host_files_keep_room */
    uint32_t piece_bytes;       /* of an upload in pieces */
};
#define HOST_SIZES                                                    \
    ((struct host_sizes){.window_bytes = 4 * 1024 * 1024,             \
                         .disk_reserve_bytes = 64 * 1024 * 1024,      \
                         .first_start_bytes = HOST_FIRST_START_BYTES, \
                         .piece_bytes = IMAGE_PIECE_BYTES})

struct host_env {
    const struct host_env_ops *ops;
    struct loop *control;
    struct fs *fs; /* of data_dir */
    struct chunk_home images;
    struct consensus_net *net;
    struct virtual_ip_net *virtual_ip;
    struct host_sizes sizes;
    int64_t built_us; /* no right clock shows an earlier time */
    /* Its functions get the host. NULL: the settings that the cluster stores are not used. */
    const struct settings_user *settings_user;

    /* A start that only completes a fork, or that finds a note of damage, needs no threads. */
    struct host_pools pools;
    struct host_imports imports;
};

#endif
