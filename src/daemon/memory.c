#include "daemon/memory.h"

#include <malloc.h>
#include <stdlib.h>

#include "tessera/model/manifest.h"
#include "tessera/sys/frame_memory.h"
#include "tessera/sys/loop.h"

/* Keeping less than this is worth it, because getting new pages costs more than a request. */
enum { FREE_MAX = 16 * 1024 * 1024 };

/* malloc_trim leaves the free end of each thread's arena alone. Only free() returns that, and only
 * above a threshold, which the C library raises for good to twice the largest block that was ever
 * freed, up to 64 MiB. After one such block, every arena would keep that much. Fixed thresholds
 * keep the blocks of chunks in the arenas, where the next chunk finds their pages. */
void memory_limit_arenas(void)
{
    (void)mallopt(M_MMAP_THRESHOLD, CHUNK_BYTES_MAX + CHUNK_BYTES_MAX / 4);
    (void)mallopt(M_TRIM_THRESHOLD, 2 * CHUNK_BYTES_MAX);
}

static void shrink_run(struct work *work)
{
    frame_memory_shrink();
    if (mallinfo2().fordblks > FREE_MAX) {
        (void)malloc_trim(0);
    }
    free(work);
}

void memory_shrink(struct pool *pool)
{
    struct work *work = calloc(1, sizeof(*work));
    if (work != NULL) { /* else next time */
        work->run = shrink_run;
        pool_submit(pool, work);
    }
}
