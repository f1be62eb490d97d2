/* Private to cluster/. */
#ifndef CLUSTER_MEMBERS_ADDRESSES_H
#define CLUSTER_MEMBERS_ADDRESSES_H

#include "cluster/health.h"

/* host.moved (leader): the calling host has other addresses than when it joined. */
void addresses_op_moved(struct cluster_op *op);
/* host.rename (leader): the calling host has another name now. */
void addresses_op_rename(struct cluster_op *op);
/* host.name (leader; args: host, name): an operator gives a host another name. */
void addresses_op_name(struct cluster_op *op);

struct addresses *addresses_new(void);                              /* release it with free() */
void addresses_report(struct cluster *c, json_t *report);           /* every host */
void addresses_heard(struct cluster *c, const struct host_seen *s); /* leader: of a report */
void addresses_update(struct cluster *c, struct host_seen *s, const struct host *host); /* leader */

#endif
