/* Where this cluster has a chunk: in which image, and at which byte. It keeps only the beginning of
 * each digest, so the reader must compare the data. Thread: one writer, or any number of readers.
 */
#ifndef AGENTS_COPY_MIRROR_PLACES_H
#define AGENTS_COPY_MIRROR_PLACES_H

#include "tessera/model/manifest.h"

/* All zeros: empty. */
struct places {
    struct place *slots;
    size_t count, room;
    struct place_image *images;
    size_t image_count;
};

void places_add(struct places *p, const char *image, const struct manifest *m);
/* Returns the id of an image that probably has the chunk at *offset_out, or NULL. */
const char *places_find(const struct places *p, const struct chunk_id *chunk, uint64_t *offset_out);
void places_free(struct places *p);

#endif
