/* The state of the process tesserad. Private to daemon/. */
#ifndef DAEMON_DAEMON_H
#define DAEMON_DAEMON_H

#include <stdatomic.h>

#include "daemon/backup_timer.h"
#include "daemon/config/address_watch.h"
#include "daemon/metrics_port.h"
#include "tessera/api.h"
#include "tessera/base/bufpool.h"
#include "tessera/model/config.h"
#include "tessera/chunk/home.h"
#include "tessera/cluster.h"
#include "tessera/cluster/endpoint.h"
#include "tessera/cluster/generation.h"
#include "tessera/consensus.h"
#include "tessera/http.h"
#include "tessera/identity.h"
#include "tessera/identity/keystone.h"
#include "tessera/identity/keystone_limits.h"
#include "tessera/image/webhook.h"
#include "tessera/identity/rules.h"
#include "tessera/image.h"
#include "tessera/image/import.h"
#include "tessera/image/import_turns.h"
#include "tessera/image/pieces.h"
#include "tessera/meta.h"
#include "tessera/peer.h"
#include "tessera/replica.h"
#include "tessera/replica/relay.h"
#include "tessera/sys/cert_file.h"

enum { WORKERS_MAX = 64, PATH_BYTES = 1200 };

/* files.c: what a host of a cluster stores about itself below data_dir. */
struct host_files {
    struct host_identity me;
    struct lineage lineage;
    bool forking; /* the newest generation is not in log and store yet (forming/fork.c) */
    char *ca_pem, *cert_pem, *key_pem;
    uint8_t cluster_key[32];
    bool certificate_lost;       /* what is missing is "" above; the store has what it takes */
    bool fresh;                  /* this incarnation has never run: raft/ may be empty */
    bool discard, discard_index; /* raft/ and meta/ (and index/) belong to an older incarnation */
    char rebuilt_code[24], rebuilt_reason[ERR_MSG_SIZE]; /* why there is this incarnation; or "" */
};
/* TSR_ENOENT: the host is in no cluster. */
int host_files_load(const char *data_dir, struct host_files *out, struct err *err);
/* host.json is written last, and makes the host a member of its cluster. */
int host_files_store(const char *data_dir, const struct host_files *files);
/* Stores only host.json, and does not read the certificates in @files. */
int host_files_store_identity(const char *data_dir, const struct host_files *files);
void host_files_free(struct host_files *files);
/* Stores what @next has other than @now: the authorities, the certificate and its key. After a
 * crash at any point the files fit together. */
int host_files_replace(const char *data_dir, const struct host_files *now,
                       const struct host_files *next);
void path_join(char out[PATH_BYTES], const char *a, const char *b);

/* damage.c: a log, vote or store that cannot be trusted. */
struct damage {
    char code[24], reason[ERR_MSG_SIZE]; /* code "" = none; LOG_DAMAGED, STATE_DAMAGED, ... */
    char nonce[33];                      /* of the request to rejoin; "" = not sent yet */
    bool index;                          /* the chunk index may be damaged too */
    bool follows;                        /* it rejoins another generation */
    struct lineage lineage;              /* of that one */
    struct generation_contact contact;   /* whom to ask there */
};
void damage_set(struct damage *damage, const char *code, const char *reason);
int damage_load(const char *data_dir, struct damage *out); /* TSR_ENOENT: none is noted */
int damage_store(const char *data_dir, const struct damage *damage);
int damage_forget(const char *data_dir);
/* Moves folders of data_dir to damaged/<time>-<incarnation>/, if they exist. */
int damage_quarantine(const char *data_dir, uint64_t raft_id, const char *const *names,
                      size_t count);
/* executes this program again in the same process; returns only after a failure */
void exec_self(char **argv);
/* deletes everything below, and the folder itself; it may be absent */
int remove_tree(const char *path);

struct daemon;

/* address.c: how others reach this host. */
struct host_addresses {
    char name[256], advertise[256]; /* @name: as the settings or the machine say */
    char called[64];                /* the name that the cluster knows; "": not known yet */
    char api_url[320], peer_address[320], raft_address[320];
    char virtual_url[64]; /* of the virtual IP at the start; "": there was none */
};
int host_addresses_of(const struct config *cfg, struct host_addresses *out, struct err *err);
/* If the interfaces decide, keeps the address under which the others know this host while the host
 * still has it. Logs the choice. */
int host_addresses_keep(struct daemon *d, struct err *err);
/* The address under @key in this host's record, without its port; "" if there is no record. */
void host_known_address(const struct daemon *d, const char *key, char *out, size_t size);
/* The machine's addresses, as in "eth0 10.0.0.5, virbr0 192.168.122.1". */
void host_interfaces_text(char *out, size_t size);
void admin_socket_group(const struct config *cfg);
/* Names for the host's certificate: "DNS:..", "IP:.."; freed with json_decref. */
json_t *host_alt_names(const struct config *cfg, const struct host_addresses *a);

/* The same for clients that use public_endpoint or internal_endpoint. Empty if neither is set,
 * because then nobody knows which names clients use. */
json_t *host_endpoint_names(const struct config *cfg, const struct host_addresses *a);

/* certificate.c: true if this host's certificate or the authorities that it trusts had to be
 * replaced for @cfg, and were. The caller has them stored (cert_store.h). Control thread. */
enum { CERT_NAMES_MAX = 32 };
bool certificate_renew(struct daemon *d, const struct config *cfg);
/* At the start, with the store open: replaces what is missing or damaged in certs/. */
int certificate_mend(struct daemon *d, struct err *err);
/* cluster_options.renew: an operator wants a new one. */
void certificate_order(void *daemon, struct cluster_renewal *renewal);
void cert_tell(struct daemon *d);        /* cert_report.c */
void certificate_keep(struct daemon *d); /* renews it in time from now on */
/* Whether a clock that shows @now_s can be right. */
bool clock_plausible(const struct daemon *d, int64_t now_s);

/* What the cluster's authority says besides the files in certs/ (struct authority). */
struct host_trust {
    int64_t version; /* of the authority's record; -1: not read yet */
    char *link, *known;
};
/* installed.c: the operator's certificate for the clients of all hosts. */
struct installed {
    json_t *record;  /* as it was last read, or NULL */
    struct tls *tls; /* NULL: there is none */
    struct meta_watch watch;
};
/* Reads its record. True: it has changed, and tls_due is set. */
bool installed_follow(struct daemon *d);
void installed_watch(struct daemon *d); /* puts each change in use from now on */
void installed_close(struct daemon *d);
/* host_tls.c */
struct link_tls {
    struct tls *peer_server, *peer_client, *raft_server, *raft_client;
};
int host_tls_open(struct daemon *d, struct err *err);
void host_tls_close(struct daemon *d);
int host_tls_renew(struct daemon *d, struct err *err); /* at the start, with the store open */
int host_tls_links(struct daemon *d, struct err *err); /* the links between hosts, while running */

/* cert_use.c: the certificate files that the settings name, checked when they are read. */
struct cert_use {
    const char *setting; /* its name; NULL: the cluster's own authority */
    const char *remedy;
    char path[256];
    bool served; /* shown to clients, and not an authority to trust */
    struct cert_facts facts;
};
struct cert_uses {
    struct cert_use list[4];
    size_t count;
};
/* Reads the API's certificate and everything that must be known about the files. @err names the
 * file, and says what to do. */
int cert_uses_load(struct daemon *d, const struct config *cfg, struct cert_uses *out,
                   struct tls **api_tls, struct err *err);
/* For a reload: whether clients would refuse @next but accept the certificate that is in use. */
int cert_uses_refuse(const struct daemon *d, const struct cert_uses *next, struct err *err);
void cert_uses_warn(const struct daemon *d, json_t *warnings);

/* One worker: its loop, servers, clients and APIs. */
struct worker {
    struct daemon *d;
    unsigned number;
    struct loop *loop;
    struct http_server *http;
    struct peer_client *peers;
    struct peer_server *peer_server;
    struct replica_ctx replica;
    struct image_ctx image;
    struct image_importer *importer;
    struct api *api;
    struct config_list virtual_ips; /* those at which it listens; borrowed */
    struct bufpool *upload, *relay, *repair;
    struct task close_task, nudge_task;
    atomic_bool nudged;
    struct timer rest_timer;
    bool lacks_socket; /* the local socket had no room at the start */
    unsigned closing;  /* parts still to be closed */
};
int worker_open(struct daemon *d, unsigned number, struct worker *w, struct err *err);
/* Call it from the control loop, where worker_closed(d) runs when everything is closed. */
void worker_close(struct worker *w);
/* Ends the worker's thread, after its works in the pools have completed. */
void worker_join(struct worker *w);
void worker_free(struct worker *w); /* after all workers were joined */
/* Connections to other hosts for a loop. */
int worker_peer_client(struct daemon *d, struct loop *loop, struct peer_client **out);

struct rules {
    struct policy_rules *policy;
    struct property_rules *properties;
};

struct daemon {
    struct rules rules;      /* as started */
    struct config cfg;       /* as at the start; parts that borrow texts borrow them from here */
    struct config_use *live; /* the newest configuration after SIGHUP; NULL = cfg (reload.c) */
    struct stored *stored;   /* the file, and what the cluster stores over it (stored.h) */
    const char *config_path; /* NULL: none was read */
    char **argv;
    struct host_files files;
    struct host_addresses addresses;
    struct peer_life life;
    uint8_t boot[4];
    struct loop *control;
    struct pool *log_pool, *apply_pool, *index_pool, *disk_pool, *cpu_pool, *auth_pool;
    struct pool *files_pool; /* writes the small files in data_dir (storage/background.h) */
    struct tls *api_tls;
    struct link_tls link_tls;
    struct buf_budget upload_budget, relay_budget, repair_budget;
    struct manifests *manifests;
    struct shared_chunks *shared_chunks;
    struct meta *meta;
    struct chunk_home images;
    struct chunks *chunks;
    struct identity *identity;
    struct pool *keystone_pool; /* these three exist only with an external Keystone */
    struct keystone *keystone;
    struct keystone_keeper *keeper;
    struct keystone_limits *keystone_limits;
    struct webhook *webhook;
    struct cluster_load *load;
    struct raft_links *links;
    struct consensus_net net; /* connects consensus with raft_links */
    struct consensus *consensus;
    struct peer_service service;
    struct peer_client *peers; /* of the control loop */
    struct endpoint *endpoint;
    struct pool *endpoint_pool, *hook_pool; /* calls that set addresses; the operator's program */
    struct cluster *cluster;
    struct replicator *replicator;
    struct replicator *replicator_seen; /* what cluster may ask for statistics */
    struct image_limits limits;
    struct pieces_host pieces;
    struct replica_relay relay;
    struct pieces_supervisor *pieces_supervisor; /* on the first worker's loop */
    struct import_rules import;
    struct pool *fetch_pool, *resolve_pool; /* downloads of imports, and their names */
    struct import_shares *import_shares;    /* of the threads in fetch_pool */
    struct import_shares *lookup_shares;    /* of those in resolve_pool */
    struct import_budget import_budget;     /* for unpacking and conversion */
    struct pool *convert_pool, *spool_pool; /* conversions of imports, and their files */
    char convert_dir[PATH_BYTES];
    struct worker workers[WORKERS_MAX];
    uint64_t connections_max; /* for clients: the setting, or fewer */
    unsigned worker_count, workers_open;
    struct timer stop_timer, init_timer, certificate_timer, manager_timer;
    struct cert_uses certs; /* in use */
    struct host_trust trust;
    struct installed installed;
    struct cert_store *cert_store;
    bool tls_due; /* the certificates in @files are not in use yet */
    bool telling; /* which they are */
    uint64_t tell_next_ms;
    unsigned certificate_looks;
    bool certificate_due;         /* not renewed, because the clock was wrong */
    uint64_t certificate_next_ms; /* when to try again after a failure */
    char refused[ERR_MSG_SIZE];   /* why the last reload was refused; "" = it was not */
    bool renaming;
    char name_refused[ERR_MSG_SIZE]; /* why the cluster refuses host_name; "" = it does not */
    struct arrive *arrive;           /* NULL: this host has a store, or is the first host */
    json_t *noticed;                 /* warnings about this host that were logged */
    struct damage damage;            /* why this host cannot start normally */
    struct rejoin *rejoin;           /* NULL unless this host waits to rejoin */
    struct takeover *takeover;
    struct meet *meet; /* NULL until another host refuses this one */
    struct timer hosts_timer;
    uint64_t hosts_since_ms; /* when that timer first ran */
    char *hosts_text;        /* hosts.json as written */
    bool clock_known;
    /* when there was last proof of a quorum before this start, by this host's clock; 0 = unknown */
    int64_t contact_s;
    bool hosts_writing;
    json_t *init_batch; /* first commands of a new cluster, until they are in the log */
    bool init_busy;
    atomic_bool draining, stopping;
    int exit_code;

    struct metrics_port metrics; /* on the first worker */
    struct address_watch address_watch;
    struct backup_timer backup_timer;
};

/* settings.c: what the parts take from the configuration, at the start and at SIGHUP. */
/* The operator's own rules. They exist as long as somebody borrows them. */
int settings_rules(const struct config *cfg, struct rules *out, struct err *err);
void settings_rules_free(struct rules *rules);
void settings_limits(const struct daemon *d, const struct config *cfg, struct image_limits *out);
void settings_pins(const struct config *cfg, struct replica_pin_limits *out);
void settings_cluster(const struct config *cfg, struct cluster_options *out);
void settings_keystone(const struct config *cfg, struct keystone_options *out);
void settings_import(const struct config *cfg, struct import_rules *out);
void settings_webhook(struct daemon *d, const struct config *cfg, struct webhook_options *out);
void settings_api(const struct config *cfg, struct api_options *out);
void settings_log(const struct config *cfg);
int settings_api_tls(struct daemon *d, const struct config *cfg, struct tls **out, struct err *err);
int settings_join_pin(const struct daemon *d, const struct config *cfg, uint8_t out[32],
                      struct err *err);
/* Whether this host leads the cluster. @daemon is a struct daemon. */
bool daemon_leads(void *daemon);
/* keystone.c: an external Keystone, if the settings name one. */
int keystone_open(struct daemon *d, struct err *err);
void keystone_reconfigure(struct daemon *d, const struct config *cfg, const char *virtual_url);
/* Warnings for the cluster's status. Control loop. */
void keystone_look(struct daemon *d); /* every few seconds: probes Keystone if that is due */
void keystone_warn(void *daemon, json_t *warnings);
/* virtual_ip.c: by what clients find the host that is the admin endpoint. */
void virtual_ip_clear(const struct config *cfg); /* what an earlier process left */
int virtual_ip_open(struct daemon *d, struct err *err);
void virtual_ip_save_clients(const struct daemon *d); /* for the next virtual_ip_open */
/* @cfg and @url are borrowed. */
void virtual_ip_reconfigure(struct daemon *d, const struct config *cfg, const char *url);
/* The virtual IP gets a listener of its own where none on all addresses has its port. It closes
 * those of former addresses. After an error it has still done the rest. */
int virtual_ip_listen(struct worker *w, const struct config *cfg, struct tls *tls, struct err *err);
/* Whether this host could do its part if @cfg had the cluster's virtual IP. */
int virtual_ip_usable(const struct daemon *d, const struct config *cfg, struct err *err);
void virtual_ip_url(const struct config *cfg, char *out, size_t size);
/* For --check-config: calls @tell with each thing that is wrong on this machine. */
void virtual_ip_check(const struct config *cfg,
                      void (*tell)(const char *setting, const char *text));
/* name.c: host_name was changed since this host joined. */
void name_load(struct daemon *d); /* with the store open */
void name_look(struct daemon *d); /* every few seconds */
/* arrive.c: after joining, this host tells the others where it is until one of them has
 * connected. */
void arrive_prepare(struct daemon *d); /* before other threads start */
void arrive_start(struct daemon *d);
void arrive_free(struct daemon *d);
/* The address of another host, from the reply to the request to join. Any thread. */
bool arrive_address(const struct daemon *d, uint64_t host_id, char *out, size_t size);
bool arrive_unheard(const struct daemon *d); /* nobody has connected for some time */
/* notices.c: cluster_options.warn, what this host finds wrong with itself. */
void notices_warn(void *daemon, json_t *warnings);
void notices_log(struct daemon *d); /* those that are new */
/* reload.c: SIGHUP. Takes the file's live settings, all or none. */
/* packet_probe.c: a packet_probe_fn. */
void probe_packets(void *arg, struct cluster *cluster, uint64_t host, const char *address);
/* probe.c: cluster_options.probe. */
void probe_api(void *arg, struct cluster *cluster, uint64_t host, const char *api_url);

void reload_run(struct daemon *d);
/* Reads the settings again, and refuses changes that need a restart. After 0, free @out. */
int reload_read(const struct daemon *d, struct config *out, struct err *err);
void reload_free(struct daemon *d);
/* Replaces a certificate that does not fit, and takes it into use. */
void reload_certificate(struct daemon *d);
/* Takes the present certificates into use, for clients and other hosts. */
int reload_tls(struct daemon *d, struct err *err);
const struct config *reload_current(const struct daemon *d); /* the newest settings */

/* daemon.c: another process with this host's identity is alive. Logs that, and ends the process. */
void daemon_twice(void) __attribute__((noreturn));
/* daemon.c: a formed host; runs until stopped; returns the exit code. */
int daemon_run(struct daemon *d);
/* Logs why the start has failed, and returns the exit code. */
int daemon_start_failed(struct daemon *d, int rv, struct err *err);
void daemon_worker_closed(struct daemon *d);
/* init.c: submit the first commands of a new cluster as soon as this host leads. */
int init_load(struct daemon *d, struct err *err);
void init_start(struct daemon *d);
/* damage.c: notes the damage and restarts the program, which leads to rejoin.c. Does not return.
 * Any thread. */
void damage_rebuild(struct daemon *d, const char *code, const char *reason, bool index)
    __attribute__((noreturn));
/* The same for a host that is not damaged, and rejoins the recovered cluster of @other. Returns
 * only if that cannot be noted. */
void damage_follow(struct daemon *d, const struct generation_statement *other, const char *reason);
/* From now on this host has incarnation @raft_id, with a new log and store. It keeps its blobs. */
int damage_finish(struct daemon *d, uint64_t raft_id);
int damage_resume(struct daemon *d); /* host.json says discard: a crash came in between */

/* rejoin.c: asks the cluster to take this host back. form.c serves the socket meanwhile. */
struct rejoin;
void rejoin_keep_hosts(struct daemon *d);       /* updates hosts.json while this host works */
bool rejoin_possible(const struct daemon *d);   /* whether there is a host to ask */
int64_t rejoin_contact(const struct daemon *d); /* the time in hosts.json, for d->contact_s */
/* Sets the agreed and the proven time from hosts.json. */
void rejoin_times(const struct daemon *d, struct cluster_options *options);
/* @why: a sentence about the present state, which is updated. @done: the files are ready for a
 * fresh start. */
int rejoin_start(struct daemon *d, char *why, size_t why_size, void (*done)(void *arg), void *arg,
                 struct rejoin **out);
/* A host of another generation was heard, which @text explains. @follow: NULL, or the generation
 * that this host asks from now on. */
void rejoin_heard_of(struct rejoin *r, const struct generation_statement *follow, const char *text);
void rejoin_stop(struct rejoin *r); /* NULL is fine */

/* form.c: a host that is in no cluster yet, or (d->damage) must rejoin. Serves the local socket for
 * init and join. Returns the exit code, or does not return after forming, because the program
 * restarts. */
int form_run(struct daemon *d);

/* open_metadata.c: opens each part when its prerequisites exist; or only store and log, without
 * threads and links. */
int facts_open_meta(struct daemon *d, struct err *err);
int facts_open_links(struct daemon *d, struct err *err);
int facts_open_consensus(struct daemon *d, struct err *err);
int facts_open(struct daemon *d, struct err *err);
/* service_manager.c: messages to systemd. @status: a sentence that says what a host without a
 * cluster waits for. */
void manager_forming(const char *status);
void manager_serving(struct daemon *d);
void manager_stopping(struct daemon *d);
/* stop.c: SIGTERM, once the host is open (@arg is the daemon). */
void stop_init(struct daemon *d);
void stop_begin(void *arg);
/* Tells the log and the service manager, and ends the process if stopping takes too long. */
void stop_announce(struct daemon *d);
/* data_dir.c: makes sure that no other process uses data_dir from now on. 0, or the exit code after
 * logging the reason. */
int data_dir_hold(struct daemon *d);
/* recover.c: tesserad --recover. @index: as the operator typed it, or NULL to only print the state.
 * Returns the exit code. */
int recover_run(struct daemon *d, const char *index);
/* daemon.c: of an error at the start. */
int exit_code_of(int rv);

/* Exit codes that a service manager can distinguish, similar to sysexits (docs/monitoring.md). */
enum {
    EXIT_CONFIG = 78,    /* bad settings or certificate: operator needed */
    EXIT_ADDRESS = 69,   /* an address or the data directory is in use */
    EXIT_DAMAGED = 65,   /* log, vote or store cannot be trusted: operator needed */
    EXIT_VERSION = 76,   /* the log has entries that only a newer version knows: operator needed */
    EXIT_RESOURCES = 71, /* out of memory, threads or file descriptors */
    EXIT_DISK = 74,      /* a write or sync failed */
    EXIT_TWICE = 77,     /* another process with this host's identity is alive: operator needed */
    EXIT_RESTART = 0,
};

#endif
