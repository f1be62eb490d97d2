/* A directory for chunks that have crossed the link, until this cluster has stored them. It is only
 * a cache: nothing is synced, and readers compare what they get with its digest. Thread: any, for
 * different chunks. */
#ifndef AGENTS_COPY_MIRROR_SPOOL_H
#define AGENTS_COPY_MIRROR_SPOOL_H

#include "tessera/base/buf.h"
#include "tessera/base/err.h"
#include "tessera/base/id.h"

struct spool {
    const char *path;
    int fd;
};

/* Creates the directory if necessary, and waits until no other process uses it. */
int spool_open(struct spool *s, const char *path, struct err *err);
int spool_put(const struct spool *s, const struct chunk_id *id, const struct buf *frame,
              struct err *err);
/* False: there is no such file, or it cannot be read. */
bool spool_get(const struct spool *s, const struct chunk_id *id, size_t size_max, struct buf *out);
void spool_drop(const struct spool *s, const struct chunk_id *id);
/* @clear: removes all chunks first. */
void spool_close(struct spool *s, bool clear);

#endif
