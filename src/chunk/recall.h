/* The service's use of what its store has set aside: trash.c and recall.c. */
#ifndef CHUNK_RECALL_H
#define CHUNK_RECALL_H

#include "tessera/chunk.h"

struct recall {
    uint64_t due_ms;
};

/* trash.c */
/* Tells the disks how much of their space the trash must leave free. */
void trash_set_reserve(struct chunks *c);
/* Blocking, every few seconds: notices what others did to the trash, and keeps space free. */
void trash_upkeep(struct chunks *c);

#endif
