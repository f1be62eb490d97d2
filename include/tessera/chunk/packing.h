/* Whether this host stores new chunks packed, as zstd frames. It always reads both kinds of files,
 * and leaves those that it has as they are. Thread: any. */
#ifndef TESSERA_CHUNK_PACKING_H
#define TESSERA_CHUNK_PACKING_H

#include "tessera/chunk.h"
#include "tessera/model/space.h"

#define PACKING_SETTING "compress_images"

/* It is off until the cluster's setting is known. */
void chunks_set_packing(struct chunks *c, bool on);
bool chunks_packing(const struct chunks *c); /* @c may be NULL */
static inline enum space_form chunks_form(const struct chunks *c)
{
    return chunks_packing(c) ? SPACE_PACKED : SPACE_PLAIN;
}
/* Whether any of this host's disks has ever had a packed file. */
bool chunks_have_packed(const struct chunks *c);
/* The room that a chunk takes while that is on. @plain_room: its bytes without the zeros.
 * @frame_size: 0 if it has no frame. */
size_t chunk_room(size_t plain_room, size_t frame_size);
/* Whether such a chunk is then stored as its frame. One of random bytes and zeros shrinks, but no
 * more than a plain file with holes does. */
bool chunk_packing_saves(size_t plain_room, size_t frame_size);

#endif
