/* The hosts' records in the store. Private to cluster/. */
#ifndef CLUSTER_MEMBERS_HOSTS_H
#define CLUSTER_MEMBERS_HOSTS_H

#include <stdbool.h>
#include <stdint.h>

#include "tessera/base/json.h"
#include "tessera/base/hosts.h"

struct cluster;
struct cluster_op;

/* All records, including those of hosts that left. NULL if the store cannot be read, which the
 * functions below take for no hosts: a caller must not conclude from it that a host is gone. */
json_t *hosts_read(struct cluster *c);
/* The same for a call whose answer depends on them. NULL: @op has failed, and the caller returns.
 */
json_t *hosts_read_for(struct cluster_op *op);
bool hosts_have_role(const json_t *host, const char *role);
bool hosts_leaving(const json_t *host); /* its replicas must move elsewhere: tessera drain */
/* its drain is paused, so its replicas stay, but it takes no new ones */
static inline bool hosts_paused(const json_t *host)
{
    return json_bool(host, "drain_paused", false);
}
/* it is off, or soon will be, for a short while: maintenance */
bool hosts_resting(const json_t *host);
/* Borrowed from @hosts. NULL if there is no such host, or it left. */
json_t *hosts_by_name(json_t *hosts, const char *name);
json_t *hosts_by_id(json_t *hosts, uint64_t id);
json_t *hosts_by_raft_id(json_t *hosts, uint64_t raft_id);
unsigned hosts_count(const json_t *hosts); /* without those that left */
/* Hosts that left keep their records for ever, but this frees their places in this process's
 * tables. */
void hosts_forget(struct cluster *c, const json_t *hosts);
/* A static "image" or "witness", or NULL. */
const char *hosts_role_known(const char *role);
unsigned hosts_with_role(const json_t *hosts, const char *role);

#endif
