/* Memory for the frames of chunks (chunk_codec.h), and for packing and unpacking them.
 *
 * malloc keeps returning blocks of this size to the kernel, and the page faults of the next one
 * then cost five times as much as filling it. So large frames live in buffers that are used again.
 * These also suit direct I/O.
 *
 * This sets no limit. Whoever keeps a frame beyond one work of a pool counts its cost towards a
 * budget. Free buffers take at most 64 MiB in a process. Thread: any. */
#ifndef TESSERA_SYS_FRAME_MEMORY_H
#define TESSERA_SYS_FRAME_MEMORY_H

#include <stddef.h>

struct chunk_frame {
    void *data;  /* NULL: there is none */
    size_t size; /* must stay as it is until the memory is returned */
};

/* Without memory, the result of these two has its size but no data. */
struct chunk_frame frame_memory_get(size_t size);
struct chunk_frame frame_memory_copy(const void *data, size_t size);
/* Returns the memory, if there is any, and empties @frame. */
void frame_memory_put(struct chunk_frame *frame);
#define frame_auto_t struct chunk_frame __attribute__((cleanup(frame_memory_put)))

/* How much memory a frame of @size bytes occupies. */
size_t frame_memory_cost(size_t size);
/* Gives free buffers back to the system that were not needed since the last call. */
void frame_memory_shrink(void);

#endif
