/* What the files of host/ call in each other. */
#ifndef HOST_PARTS_H
#define HOST_PARTS_H

#include "tessera/host.h"

/* open.c */
void local_host_restart(struct local_host *h); /* returns only after a failure */
void local_host_exit(struct local_host *h, int code) __attribute__((noreturn));
/* Another process with this host's identity is alive. Logs that, and ends this one. */
void local_host_twice(struct local_host *h) __attribute__((noreturn));
int local_host_store_files(const struct local_host *h); /* writes h->files to host.json */

/* open_metadata.c and images.c: each opens a part when its prerequisites exist. */
int facts_open_meta(struct local_host *h, struct err *err);
int facts_open_consensus(struct local_host *h, struct err *err);
int host_images_open(struct local_host *h, struct err *err);

/* endpoint.c */
int host_endpoint_open(struct local_host *h, struct err *err);
void host_endpoint_save_clients(const struct local_host *h); /* for the next process */

/* init.c: submits the first commands of a new cluster as soon as this host leads. */
int init_load(struct local_host *h, struct err *err);
void init_start(struct local_host *h);

/* system_disk.c */
void system_disk_watch(struct local_host *h);
void system_disk_end(struct local_host *h);
/* Consensus has stopped because a write failed. True: the disk refuses all writes, so the host
 * waits until it takes them, and then restarts. False: the disk seems fine. */
bool system_disk_await(struct local_host *h);
/* Adds what the probes of this disk and of an only image disk show to this host's report. */
void system_disk_report(const struct local_host *h, json_t *report);

/* damage.c */
void damage_set(struct damage *damage, const char *code, const char *reason);
int damage_store(const struct local_host *h, const struct damage *damage);
/* Continues what an earlier process began. TSR_ECORRUPT: it noted damage. */
int damage_look(struct local_host *h);
/* Like damage_rebuild, for a host that is not damaged and rejoins the recovered cluster of @other.
 * Returns only if that cannot be noted. */
void damage_follow(struct local_host *h, const struct generation_statement *other,
                   const char *reason);
/* From now on this host has incarnation @raft_id, with a new log and store. It keeps its blobs. */
int damage_finish(struct local_host *h, uint64_t raft_id);
void damage_forget_rebuilt(struct local_host *h); /* every second */

/* rejoin.c */
void rejoin_keep_hosts(struct local_host *h);       /* updates hosts.json while this host works */
int64_t rejoin_contact(const struct local_host *h); /* the time in hosts.json, for h->contact_s */
/* Sets the agreed and the proven time from hosts.json. */
void rejoin_times(const struct local_host *h, struct cluster_options *options);
bool rejoin_address(const struct rejoin *r, uint64_t host_id, char *out, size_t size);
/* A host of another generation was heard, which @text explains. @follow: NULL, or the generation
 * that this host asks from now on. */
void rejoin_heard_of(struct rejoin *r, const struct generation_statement *follow, const char *text);

#endif
