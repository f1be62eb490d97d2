/* The quarantine: damaged files that this host keeps for a person to look at.
 *
 * A damaged file may be all that is left of its chunk, so it does not count as free space. It goes
 * only if room is needed, and this host has the good bytes: in a file, or in a put that replaces
 * it. Thread: any; these calls do not wait for a disk. */
#ifndef TESSERA_CHUNK_QUARANTINE_H
#define TESSERA_CHUNK_QUARANTINE_H

#include "tessera/chunk.h"

/* Whether a damaged file of the chunk is there. A put of the chunk can then take its room. */
bool chunks_quarantine_has(struct chunks *c, const struct chunk_id *id);
/* Somebody lacks room. The damaged files that have been replaced go within a few seconds. */
void chunks_quarantine_yield(struct chunks *c);

#endif
