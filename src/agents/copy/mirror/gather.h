/* Puts parts of one image of the source together from its chunks, several at a time. A chunk that
 * the image has more than once crosses the link once. */
#ifndef AGENTS_COPY_MIRROR_GATHER_H
#define AGENTS_COPY_MIRROR_GATHER_H

#include "agents/copy/mirror/chunks.h"

struct gather {
    struct chunks *chunks;
    const char *image;
    bool stored_form; /* as in struct by_manifest */
    struct manifest manifest;
    struct chunk_id id; /* of the manifest */
    /* private */
    struct repeat *repeats; /* one for each chunk */
    int64_t held_bytes;
};

/* Reads the manifest from the source. Call gather_close in either case. */
int gather_open(struct gather *g, struct chunks *chunks, const char *image, bool stored_form,
                struct err *err);
/* Whether the manifest has only chunks of zeros there. */
bool gather_is_zero(const struct gather *g, uint64_t offset, size_t size);
int gather_read(struct gather *g, uint64_t offset, size_t size, char *out, struct err *err);
/* This cluster has stored that part, so the spool keeps only what later parts need. */
void gather_release(struct gather *g, uint64_t offset, size_t size);
void gather_close(struct gather *g);

#endif
