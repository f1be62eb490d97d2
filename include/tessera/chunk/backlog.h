/* The work that the chunk service has begun or is about to begin. Thread: any; it does not block.
 */
#ifndef TESSERA_CHUNK_BACKLOG_H
#define TESSERA_CHUNK_BACKLOG_H

#include "tessera/chunk.h"

struct chunk_backlog {
    bool reserves; /* an upload or a repair has reserved chunks, or has left its reservations behind
                    */
    bool sealed;   /* the replicator has not yet heard of some manifests that were sealed */
    bool collects; /* chunks that nothing refers to are on their way into the trash */
    bool purges;   /* the trash has data that is due, and no host is known to lack it */
    bool checks_index; /* chunk/index_check.h */
    bool tidies; /* a disk has come, has gone or is being drained, and the others are adjusting */
};

/* Somebody waits for the answer to become empty. So a collection that has something to do begins
 * now, instead of at its usual time. */
struct chunk_backlog chunk_backlog(struct chunks *c);

#endif
