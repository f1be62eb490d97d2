/* A pool for work that may take long, and that several parties share. */
#ifndef TESSERA_SYS_POOL_LANES_H
#define TESSERA_SYS_POOL_LANES_H

struct pool;

/* Like thread_pool_new_batch, but its threads yield to batch threads, too. */
int thread_pool_new_background(const char *name, unsigned threads, struct pool **pool_out);
/* A queue of @pool for the party @name, which lives as long as the pool. The threads take one work
 * from each lane in turn. There are 64 lanes, so two names may have the same. Thread: any. */
struct pool *thread_pool_lane(struct pool *pool, const char *name);

#endif
