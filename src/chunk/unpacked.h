/* The chunks that were unpacked lately for reads of a part of them.
 *
 * A server that boots from a link reads its CD in pieces of a few KiB. A frame can only be unpacked
 * as a whole, which takes a thousand times as long as copying such a piece. Thread: any. */
#ifndef CHUNK_UNPACKED_H
#define CHUNK_UNPACKED_H

#include <pthread.h>

#include "tessera/chunk.h"

enum { UNPACKED_MAX = 16, UNPACKED_IDLE_MS = 20 * 1000 };

struct unpacked_key {
    struct chunk_id id;
    uint64_t stamp[4]; /* of its file, so that a change is noticed; zeros if a peer has sent it */
};

struct unpacked {
    pthread_mutex_t lock;
    size_t count; /* of the entries that may be used */
    struct unpacked_entry {
        struct unpacked_key key;
        char *data; /* NULL: the entry is free */
        size_t size;
        uint64_t used_ms;
    } entries[UNPACKED_MAX];
};

void unpacked_init(struct unpacked *u);
/* Keeps at most @count chunks, but one in any case. Call it before the first one is kept. */
void unpacked_limit(struct unpacked *u, size_t count);
void unpacked_free(struct unpacked *u);
/* Keeps a copy of verified @data if there is memory, in place of the least recently used one. */
void unpacked_keep(struct unpacked *u, const struct unpacked_key *key, const void *data,
                   size_t size, uint64_t now_ms);
/* Copies @part to the same offset in @buffer. Returns the chunk's size; 0: it is not kept. */
size_t unpacked_read(struct unpacked *u, const struct unpacked_key *key, struct chunk_part part,
                     void *buffer, uint64_t now_ms);
/* Frees the chunks that nobody has read for UNPACKED_IDLE_MS. */
void unpacked_expire(struct unpacked *u, uint64_t now_ms);

#endif
