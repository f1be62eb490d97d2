/* The real machine as the environment of a host (tessera/host/env.h). env.c puts these functions
 * into its table. */
#ifndef DAEMON_ENV_H
#define DAEMON_ENV_H

#include "daemon/daemon.h"

/* Makes the control loop, and gives d->host its configuration and its environment. */
int env_open(struct daemon *d);

/* daemon.c */
void daemon_prepare(struct local_host *h);
int daemon_open_threads(struct local_host *h, struct err *err);
int daemon_know_self(struct local_host *h, struct err *err);
int daemon_open_services(struct local_host *h, struct err *err);
int daemon_open_workers(struct local_host *h, struct err *err);

/* keystone.c; it also probes Keystone if that is due */
void keystone_report(struct daemon *d, json_t *report);

/* links.c */
int links_listen(struct local_host *h, struct err *err);
void links_note_address(struct local_host *h, uint64_t raft_id, const char *address);
int links_open_peers(struct local_host *h, struct peer_net **out);
void links_close_peers(struct local_host *h, void (*cb)(void *arg), void *arg);
int links_enter_generation(struct local_host *h, struct err *err);
/* Connections to other hosts for any loop. */
int links_peer_client(struct daemon *d, struct loop *loop, struct peer_client **out);

/* probe.c and packet_probe.c */
void probe_api(struct local_host *h, struct cluster *cluster, uint64_t host, const char *api_url);
void probe_packets(struct local_host *h, struct cluster *cluster, uint64_t host,
                   const char *address);

/* fence_device.c */
int fence_device_open(struct local_host *h, struct pair_options *options, struct err *err);
void fence_device_free(struct daemon *d);

/* storage/stores.c */
int stores_open(struct local_host *h, enum host_store which, bool checked, struct kv **out);
void stores_keep_reserve(struct kv *meta);
void stores_drop_cached(struct local_host *h);

#endif
