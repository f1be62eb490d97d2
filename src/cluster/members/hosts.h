/* The hosts' records, for the cluster service. Private to cluster/. */
#ifndef CLUSTER_MEMBERS_HOSTS_H
#define CLUSTER_MEMBERS_HOSTS_H

#include "tessera/cluster/host.h"

struct cluster;
struct cluster_op;

/* After a failure *@out is NULL, and the hosts are unknown: any host may be there, in any state.
 * The records' JSON is shared with other callers, so copy it before you change it. */
__attribute__((warn_unused_result)) int hosts_read(struct cluster *c, struct hosts **out);
/* For a call whose answer depends on the hosts. NULL: @op has failed, and the caller returns. */
struct hosts *hosts_read_for(struct cluster_op *op);
/* Only for hosts_name, because the result may be NULL. */
struct hosts *hosts_read_names(struct cluster *c);
/* The record of one host, also of one that left, as a new reference. TSR_ENOENT: there is none. */
__attribute__((warn_unused_result)) int hosts_read_one(struct cluster *c, uint64_t id,
                                                       json_t **out);
/* Answers a call that depends on records that cannot be read. */
void hosts_fail(struct cluster_op *op);
extern const char hosts_unreadable[];

/* Hosts that left keep their records for ever, but this frees their places in this process's
 * tables. */
void hosts_forget(struct cluster *c, const struct hosts *hosts);

#endif
