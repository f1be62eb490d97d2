/* Hosts that stand in when a host of an upload fails or hangs. Thread: the writer's loop. */
#ifndef TESSERA_REPLICA_SPARES_H
#define TESSERA_REPLICA_SPARES_H

#include "tessera/replica.h"

/* Call it right after opening the writer. @hosts are in order of preference, and hear nothing of
 * the upload unless they are needed. Those that do not fit into the set are ignored. */
void replica_writer_spares(struct replica_writer *w, const uint64_t *hosts, size_t count);
/* Call it right after opening the writer. Fewer than seals_min replicas are then enough if all
 * other hosts have failed, unless one of them has only run out of room. */
void replica_writer_may_settle(struct replica_writer *w);
/* Lists the hosts on which the session must end. Call it in the callback of a finish. */
size_t replica_writer_hosts(const struct replica_writer *w, uint64_t out[REPLICA_HOSTS_MAX]);
/* Whether a host that answers a put or a seal with @status has said that its disk does not work. */
bool replica_disk_failed(int status);

#endif
