/* Memory for the payloads of one loop. Large bodies use cached whole buffers, because new pages for
 * each chunk cost more than its encryption. This sets no limit: the owner does (see server.c). */
#ifndef PEER_MEMORY_H
#define PEER_MEMORY_H

#include <stddef.h>

struct bufpool;
struct peer_request;

struct payload_memory {
    struct bufpool *pool;
};

/* Returns 0 or TSR_ENOMEM. */
int payload_memory_init(struct payload_memory *m);
/* All memory must be back (asserted). */
void payload_memory_close(struct payload_memory *m);
/* As bufpool_shrink. */
void payload_shrink(struct payload_memory *m);
/* Page-aligned when large. NULL when out of memory; not NULL for size 0. */
void *payload_get(struct payload_memory *m, size_t size);
/* @size as given to payload_get; NULL is fine. */
void payload_put(struct payload_memory *m, void *data, size_t size);

/* The same for the body of a request. A chunk's frame gets the memory of sys/frame_memory.h. */
void *payload_get_body(struct payload_memory *m, const struct peer_request *req);
void payload_put_body(struct payload_memory *m, const struct peer_request *req, void *data);

#endif
