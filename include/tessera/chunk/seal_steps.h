/* Shows that a seal is working. It may take minutes, because it syncs up to 256 directories, and
 * hashes the chunks that this process has not seen yet. */
#ifndef TESSERA_CHUNK_SEAL_STEPS_H
#define TESSERA_CHUNK_SEAL_STEPS_H

#include "tessera/chunk.h"

/* A number that changes with each step of a seal under @session. Thread: any. */
uint32_t chunk_seal_steps(struct chunks *c, const uint8_t session[SESSION_ID_SIZE]);

#endif
