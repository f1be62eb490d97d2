/* The state of the process tesserad. Private to daemon/. */
#ifndef DAEMON_DAEMON_H
#define DAEMON_DAEMON_H

#include <stdatomic.h>

#include "daemon/backup_timer.h"
#include "daemon/config/address_watch.h"
#include "daemon/metrics_port.h"
#include "tessera/api.h"
#include "tessera/base/assert.h"
#include "tessera/model/config.h"
#include "tessera/cluster.h"
#include "tessera/consensus.h"
#include "tessera/host.h"
#include "tessera/host/settings.h"
#include "tessera/http.h"
#include "tessera/identity.h"
#include "tessera/identity/keystone.h"
#include "tessera/identity/keystone_limits.h"
#include "tessera/image/webhook.h"
#include "tessera/identity/rules.h"
#include "tessera/image.h"
#include "tessera/meta.h"
#include "tessera/peer.h"
#include "tessera/replica.h"
#include "tessera/sys/cert_file.h"

/* files.c: host.json together with certs/. */
/* TSR_ENOENT: the host is in no cluster. */
int host_files_load(const char *data_dir, struct host_files *out, struct err *err);
/* host.json is written last, and makes the host a member of its cluster. */
int host_files_store(const char *data_dir, const struct host_files *files);
void host_files_free(struct host_files *files);
/* Stores what @next has other than @now: the authorities, the certificate and its key. After a
 * crash at any point the files fit together. */
int host_files_replace(const char *data_dir, const struct host_files *now,
                       const struct host_files *next);

/* env.c: executes this program again in the same process. Returns only after a failure. */
void exec_self(char **argv);

struct daemon;

/* address.c: how others reach this host. */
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
/* A context for calls to other hosts that needs no open store. Release it with tls_unref. */
int host_tls_peer_client(struct daemon *d, struct tls **out, struct err *err);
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
    struct host_worker core;
    struct api *api;
    struct config_list virtual_ips; /* those at which it listens; borrowed */
    struct task close_task;
    struct timer rest_timer;
    bool lacks_socket; /* the local socket had no room at the start */
};
int worker_open(struct daemon *d, unsigned number, struct worker *w, struct err *err);
/* Call it from the control loop, where worker_closed(d) runs when everything is closed. */
void worker_close(struct worker *w);
/* Ends the worker's thread, after its works in the pools have completed. */
void worker_join(struct worker *w);
void worker_free(struct worker *w); /* after all workers were joined */

struct rules {
    struct policy_rules *policy;
    struct property_rules *properties;
};

struct daemon {
    struct local_host host;  /* all that is below the APIs */
    struct rules rules;      /* as started */
    struct config cfg;       /* as at the start; parts that borrow texts borrow them from here */
    struct config_use *live; /* the newest configuration after SIGHUP; NULL = cfg (reload.c) */
    struct stored *stored;   /* the file, and what the cluster stores over it (stored.h) */
    const char *config_path; /* NULL: none was read */
    char **argv;
    struct loop *control;
    struct pool *auth_pool;
    struct pool *meet_pool; /* NULL until the first question, which most hosts never ask */
    struct tls *api_tls;
    struct link_tls link_tls;
    struct identity *identity;
    struct pool *keystone_pool; /* these three exist only with an external Keystone */
    struct keystone *keystone;
    struct keystone_keeper *keeper;
    struct keystone_limits *keystone_limits;
    struct webhook *webhook;
    struct raft_links *links;
    struct consensus_net net;  /* connects consensus with raft_links */
    struct peer_client *peers; /* of the control loop */
    struct fence_device *fence_device;
    struct worker workers[WORKERS_MAX];
    uint64_t connections_max; /* for clients: the setting, or fewer */
    unsigned worker_count, workers_open;
    struct timer certificate_timer, manager_timer;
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
    json_t *noticed;                 /* warnings about this host that were logged */
    bool clock_known;
    atomic_bool draining;
    int exit_code;

    struct metrics_port metrics; /* on the first worker */
    struct address_watch address_watch;
    struct backup_timer backup_timer;
};

/* @host is a struct local_host. */
static inline struct daemon *daemon_of(void *host)
{
    return container_of(host, struct daemon, host);
}

/* settings.c: what the parts take from the configuration, at the start and at SIGHUP. */
/* The operator's own rules. They exist as long as somebody borrows them. */
int settings_rules(const struct config *cfg, struct rules *out, struct err *err);
void settings_rules_free(struct rules *rules);
void settings_meter(const struct daemon *d, const struct config *cfg, struct image_limits *out);
void settings_keystone(const struct config *cfg, struct keystone_options *out);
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
void keystone_look(struct daemon *d); /* every few seconds: reads the catalog if that is due */
void keystone_warn(void *daemon, json_t *warnings);
/* virtual_ip.c: by what clients find the host that is the admin endpoint. */
void virtual_ip_clear(const struct config *cfg); /* what an earlier process left */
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
/* notices.c: cluster_options.warn, what this host finds wrong with itself. */
void notices_warn(void *daemon, json_t *warnings);
void notices_log(struct daemon *d); /* those that are new */
/* reload.c: SIGHUP. Takes the file's live settings, all or none. */
void reload_run(struct daemon *d);
/* Reads the settings again, and refuses changes that need a restart. After 0, free @out. */
int reload_read(const struct daemon *d, struct config *out, struct err *err);
void reload_free(struct daemon *d);
/* Replaces a certificate that does not fit, and takes it into use. */
void reload_certificate(struct daemon *d);
/* Takes the present certificates into use, for clients and other hosts. */
int reload_tls(struct daemon *d, struct err *err);
const struct config *reload_current(const struct daemon *d); /* the newest settings */

/* daemon.c: a formed host; runs until stopped; returns the exit code. */
int daemon_run(struct daemon *d);
/* Logs why the start has failed, and returns the exit code. */
int daemon_start_failed(struct daemon *d, int rv, struct err *err);
void daemon_worker_closed(struct daemon *d);

/* form.c: a host that is in no cluster yet, or (host.damage) must rejoin. Serves the local socket
 * for init and join. Returns the exit code, or does not return after forming, because the program
 * restarts. */
int form_run(struct daemon *d);

/* service_manager.c: messages to systemd. @status: a sentence that says what a host without a
 * cluster waits for. */
void manager_forming(const char *status);
void manager_serving(struct daemon *d);
void manager_stopping(struct daemon *d);
/* stop.c: SIGTERM, once the host is open (@arg is the daemon). */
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

#endif
