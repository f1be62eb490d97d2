/* Puts one plain chunk of a mapped image together, and checks it against the plain manifest. For a
 * reader it takes the place of a fetch. Thread: the loop of the image's context. */
#ifndef REPLICA_MAP_CHUNK_H
#define REPLICA_MAP_CHUNK_H

#include "replica/stored_image.h"

struct map_chunk;
struct map_chunk_options {
    struct stored_image *image; /* it must stay open until the callback or the cancel */
    uint32_t n;                 /* the chunk, which is not all zeros */
    void *buffer;               /* a relay buffer */
    bool encoded;               /* as FETCH_ENCODED */
    fetch_cb cb;                /* TSR_ECORRUPT: the map does not give the chunk */
    void *arg;
};
/* NULL: out of memory. The buffer then stays the caller's, and there is no callback. */
struct map_chunk *map_chunk_start(const struct map_chunk_options *options);
/* The callback does not run any more. The buffer returns to its pool when it is free. */
void map_chunk_cancel(struct map_chunk *c);

#endif
