/* Whether a host still belongs to the cluster (belonging.c). Private to cluster/; control loop. */
#ifndef CLUSTER_PROBES_BELONGING_H
#define CLUSTER_PROBES_BELONGING_H

#include "cluster/internal.h"

struct belonging *belonging_new(void); /* release it with free() */
void belonging_note_leader(struct cluster *c, bool known);
/* Whether the others say that this host no longer belongs to the cluster. */
bool belonging_removed(const struct cluster *c);
uint64_t belonging_ask(struct cluster *c);
/* @leader: the host that has answered, if it leads; otherwise 0. */
void belonging_answered(struct cluster *c, int status, uint64_t leader);
/* Whether @record says that its host's incarnation @raft_id has left or was replaced. 0 stands for
 * the incarnation that the record names. */
bool belonging_has_ended(const struct host *record, uint64_t raft_id);
/* 0, TSR_EFORBIDDEN if the record of @host says that, or TSR_EUNAVAILABLE if it cannot be read. */
int belonging_check_member(struct cluster *c, uint64_t host, uint64_t raft_id);
/* Whether this host has heard that host @name runs as part of a separate cluster. This cluster's
 * records then say nothing about what that host has and serves. */
bool belonging_runs_separately(struct cluster *c, const char *name);

#endif
