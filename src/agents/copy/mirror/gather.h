/* Puts parts of one image of the source together from its chunks, several at a time. A chunk that
 * the image has more than once crosses the link once. */
#ifndef AGENTS_COPY_MIRROR_GATHER_H
#define AGENTS_COPY_MIRROR_GATHER_H

#include "agents/copy/mirror/chunks.h"
#include "tessera/client/missing_chunks.h"

#define GATHER_STORED_FORM "?form=stored"

struct gather {
    struct chunks *chunks;
    const char *image;
    const char *query; /* as in struct by_manifest, or "" */
    struct manifest manifest;
    char name[65]; /* of the manifest, in hexadecimal digits */
    /* private */
    struct repeat *repeats; /* one for each chunk */
    int64_t held_bytes;
    struct turn turn;
};

/* Reads the manifest from the source, and waits until no other open image shares a chunk with it.
 * Call gather_close in either case. */
int gather_open(struct gather *g, struct chunks *chunks, const char *image, const char *query,
                struct err *err);
/* Whether that has failed because the source does not give this form, so that another may help. */
bool gather_is_refused(int status);
/* Whether the manifest has only chunks of zeros there. */
bool gather_is_zero(const struct gather *g, uint64_t offset, size_t size);
/* Chunks that are not in @choice stay zeros. NULL: all are read. */
int gather_read(struct gather *g, const struct chunk_choice *choice, uint64_t offset, size_t size,
                char *out, struct err *err);
/* This cluster has stored that part, so the spool keeps only what later parts need. */
void gather_release(struct gather *g, uint64_t offset, size_t size);
void gather_close(struct gather *g);

#endif
