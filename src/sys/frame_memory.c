#include "tessera/sys/frame_memory.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/bufpool.h"
#include "tessera/base/poison.h"

enum { POOLED_FROM = 256 << 10 };

/* Most frames fit into one huge page, and a plain chunk needs two. */
static struct buf_cache caches[] = {
    {.lock = PTHREAD_MUTEX_INITIALIZER, .buffer_bytes = 2 << 20, .count_max = 16},
    {.lock = PTHREAD_MUTEX_INITIALIZER, .buffer_bytes = 4 << 20, .count_max = 8},
};

/* NULL: such memory comes from malloc. */
static struct buf_cache *cache_for(size_t size)
{
    for (size_t i = 0; size >= POOLED_FROM && i < array_len(caches); i++) {
        if (size <= caches[i].buffer_bytes) {
            return &caches[i];
        }
    }
    return NULL;
}

struct chunk_frame frame_memory_get(size_t size)
{
    struct buf_cache *cache = cache_for(size);
    void *data = cache != NULL ? buf_cache_get(cache) : malloc(size > 0 ? size : 1);
    return (struct chunk_frame){poison_rest(data, size, frame_memory_cost(size)), size};
}

struct chunk_frame frame_memory_copy(const void *data, size_t size)
{
    struct chunk_frame copy = frame_memory_get(size);
    if (copy.data != NULL) {
        memcpy(copy.data, data, size);
    }
    return copy;
}

void frame_memory_put(struct chunk_frame *frame)
{
    struct buf_cache *cache = cache_for(frame->size);
    if (cache == NULL) {
        free(frame->data);
    } else if (frame->data != NULL) {
        buf_cache_put(cache, frame->data);
    }
    *frame = (struct chunk_frame){0};
}

size_t frame_memory_cost(size_t size)
{
    const struct buf_cache *cache = cache_for(size);
    return cache != NULL ? cache->buffer_bytes : size;
}

void frame_memory_shrink(void)
{
    for (size_t i = 0; i < array_len(caches); i++) {
        buf_cache_shrink(&caches[i]);
    }
}
