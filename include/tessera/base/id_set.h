/* A set of the names of chunks, for the millions of a large library. A member takes 21 to 43 bytes,
 * because the set keeps only 136 bits of its digest. A set of zeros is empty. Thread: one writer,
 * or any number of readers. */
#ifndef TESSERA_BASE_ID_SET_H
#define TESSERA_BASE_ID_SET_H

#include "tessera/base/id.h"

struct id_set {
    size_t count;
    struct id_table *tables; /* private */
};

/* 0 or TSR_ENOMEM. */
int id_set_add(struct id_set *set, const struct chunk_id *id);
/* @set may be NULL. */
bool id_set_has(const struct id_set *set, const struct chunk_id *id);
/* Frees the memory, and leaves an empty set. */
void id_set_clear(struct id_set *set);

#endif
