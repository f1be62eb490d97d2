/* Whether this host needs objects that a host is about to delete for good. */
#ifndef TESSERA_CHUNK_NEED_H
#define TESSERA_CHUNK_NEED_H

#include "tessera/chunk/trash.h"

/* These numbers travel between hosts. */
enum chunk_need_answer {
    NEED_NONE,    /* nothing here refers to it */
    NEED_HAS,     /* something does, and the copy here has just been hashed */
    NEED_LACKS,   /* something does, and there is no good copy here */
    NEED_UNKNOWN, /* something does, but the copy was not read: ask again */
};

/* Hashes what is needed here, but only for about a second. A bad copy is noted as lost, so the
 * replicator fetches it. */
struct chunk_need {
    CHUNK_REQ_FIELDS(chunk_need);
    const struct chunk_trash_entry *entries;
    size_t count;
    uint8_t *answers; /* the caller's array of `count` bytes */
    /* out */
    bool partial; /* a disk is away, so NEED_NONE proves nothing */
};
void chunk_need(struct chunks *c, struct chunk_need *req);

#endif
