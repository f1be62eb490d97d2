/* How the parts submit commands to the log, and call other hosts. The service does not close before
 * each callback has run. Private to cluster/; control loop. */
#ifndef CLUSTER_SEND_H
#define CLUSTER_SEND_H

#include "cluster/internal.h"

/* Submits a command. @cb (may be NULL) gets @arg. Takes the reference. */
typedef void (*cluster_submit_cb)(struct cluster *c, void *arg, int status, json_t *result,
                                  const struct err *err);
void cluster_submit(struct cluster *c, json_t *command, cluster_submit_cb cb, void *arg);
/* The same with a command id of the caller (NULL: a new one), so that it is applied only once. */
void cluster_submit_as(struct cluster *c, const uint8_t *id, json_t *command, cluster_submit_cb cb,
                       void *arg);
/* Submits the command that carries out @op. If the caller sent an Idempotency-Key, it gets that id,
 * so that a repeated request is recognized. */
void cluster_submit_for(struct cluster_op *op, json_t *command, cluster_submit_cb cb, void *arg);
bool op_keyed(const struct cluster_op *op);
/* A JSON call to another host. The result is borrowed. */
typedef void (*cluster_peer_cb)(struct cluster *c, void *arg, int status, json_t *result);
void cluster_peer(struct cluster *c, uint64_t host, enum peer_call_type type, json_t *head,
                  uint64_t timeout_ms, cluster_peer_cb cb, void *arg);
uint64_t cluster_leader_host(struct cluster *c); /* 0 = unknown */
/* Returns the routine command that sets the flag @key in the record of @host. */
json_t *cluster_mark_command(uint64_t host, const char *key, bool value);

#endif
