/* For data whose hashing must not delay uploads. Thread: the writer's loop. */
#ifndef TESSERA_REPLICA_HASH_ON_H
#define TESSERA_REPLICA_HASH_ON_H

#include "tessera/replica.h"

/* The writer computes its further digests on @pool, instead of the context's cpu_pool. */
void replica_writer_hash_on(struct replica_writer *w, struct pool *pool);

#endif
