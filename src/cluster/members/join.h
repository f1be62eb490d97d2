/* Join tokens, and the admission of new hosts (join.c). Private to cluster/; control loop. */
#ifndef CLUSTER_MEMBERS_JOIN_H
#define CLUSTER_MEMBERS_JOIN_H

#include "cluster/internal.h"

void host_op_admit(struct cluster_op *op);
void token_op_create(struct cluster_op *op);
void token_op_create_cache(struct cluster_op *op);
/* The id under which the directory has the token with this secret. */
void token_secret_id(const char *secret, char out[65]);

#endif
