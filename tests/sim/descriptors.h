/* A host sends a slow client its data from a file, and names that by its descriptor. The simulated
 * file system has none, so the linker sends fs_fd and fs_close here (CMakeLists.txt). */
#ifndef TESSERA_TESTS_SIM_DESCRIPTORS_H
#define TESSERA_TESTS_SIM_DESCRIPTORS_H

#include "world.h"

void descriptors_enable(struct world *w); /* until then, all pieces are in memory */
/* What the client gets of a piece, valid until the next call. NULL: its file cannot be read. The
 * run fails if the host has closed that file. */
const void *descriptors_read(struct world *w, const struct replica_piece *piece);
uint64_t descriptors_opened_ms(const struct replica_piece *piece); /* of a piece in a file */

#endif
