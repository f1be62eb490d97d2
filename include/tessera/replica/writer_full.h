/* For the owner of a writer, who decides whether it waits for room (on_full in replica.h).
 * Thread: the writer's loop. */
#ifndef TESSERA_REPLICA_WRITER_FULL_H
#define TESSERA_REPLICA_WRITER_FULL_H

#include "tessera/replica.h"

/* Whether the writer goes on if on_full says no now. It then waits only to keep write_replicas
 * hosts. */
bool replica_writer_can_drop_any(const struct replica_writer *w);
/* Whether @host is one of its hosts, and has not been dropped. */
bool replica_writer_has_host(const struct replica_writer *w, uint64_t host);

#endif
