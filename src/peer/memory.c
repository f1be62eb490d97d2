#include "peer/memory.h"

#include <stdlib.h>

#include "tessera/base/bufpool.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/poison.h"
#include "tessera/peer.h"
#include "tessera/sys/frame_memory.h"

enum { POOLED_FROM = 1024 * 1024, CACHED_MAX = 8, COUNT_MAX = 1 << 16 };

int payload_memory_init(struct payload_memory *m)
{
    static struct buf_cache of_all_loops = {.lock = PTHREAD_MUTEX_INITIALIZER};
    const struct bufpool_options options = {.buffer_bytes = PEER_BODY_MAX,
                                            .count_max = COUNT_MAX,
                                            .cache = &of_all_loops,
                                            .cached_max = digest_batch_is_on() ? 2 * DIGEST_BATCH
                                                                               : CACHED_MAX};
    return bufpool_new(&options, &m->pool);
}

void payload_memory_close(struct payload_memory *m)
{
    bufpool_free(m->pool);
    m->pool = NULL;
}

void payload_shrink(struct payload_memory *m)
{
    bufpool_shrink(m->pool);
}

void *payload_get(struct payload_memory *m, size_t size)
{
    if (size < POOLED_FROM) {
        return malloc(size ? size : 1);
    }
    return poison_rest(bufpool_get(m->pool), size, bufpool_buffer_bytes(m->pool));
}

void payload_put(struct payload_memory *m, void *data, size_t size)
{
    if (size < POOLED_FROM) {
        free(data);
    } else if (data) {
        bufpool_put(m->pool, data);
    }
}

void *payload_get_body(struct payload_memory *m, const struct peer_request *req)
{
    return req->is_zstd ? frame_memory_get(req->body.size).data : payload_get(m, req->body.size);
}

void payload_put_body(struct payload_memory *m, const struct peer_request *req, void *data)
{
    if (req->is_zstd) {
        frame_memory_put(&(struct chunk_frame){data, req->body.size});
    } else {
        payload_put(m, data, req->body.size);
    }
}
