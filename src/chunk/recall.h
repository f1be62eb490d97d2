/* The service's use of its store's trash and quarantine: trash.c, quarantine.c and recall.c. */
#ifndef CHUNK_RECALL_H
#define CHUNK_RECALL_H

#include <stdatomic.h>

#include "tessera/chunk.h"

struct recall {
    atomic_bool room_wanted; /* see chunks_quarantine_yield */
    atomic_bool running;
    atomic_bool wanted;  /* something has come back, and the index must learn of it */
    atomic_bool recount; /* files may be gone that the index does not know as lost */
    /* Only the caller that has set `running` may use these fields. */
    bool waiting; /* the last pass left a manifest that may still come back */
    uint64_t due_ms, pause_ms, losses_seen;
};

/* recall.c. Only recall_open, recall_has and recall_chunk block. */
/* Ask this before you look under the final name, because the file may be on its way there. */
bool recall_may_find(struct chunks *c, enum chunk_kind kind, const struct chunk_id *id);
/* Opens an object that was not under its final name, and puts it back there if this host needs it.
 * Otherwise the place is `doubtful`. */
int recall_open(struct chunks *c, enum chunk_kind kind, const struct chunk_id *id,
                struct chunk_place *out);
/* The store's `has`, after an attempt to put the object back. */
int recall_has(struct chunks *c, enum chunk_kind kind, const struct chunk_id *id);
/* Tries to put a chunk back. Returns the room that it had in the trash, or 0. */
int64_t recall_chunk(struct chunks *c, const struct chunk_id *id);
/* Begins a pass over what is lost, if there is a reason. */
void recall_if_due(struct chunks *c);

/* trash.c */
/* The file stores of the disks that work. @out has room for DISKS_MAX. */
size_t chunks_working_disks(struct chunks *c, struct chunk_store **out);
/* Tells the disks how much of their space the trash must leave free, and what must go last. */
void trash_serve(struct chunks *c);
/* Blocking, every few seconds: notices what others did to the folders, and keeps space free. */
void trash_upkeep(struct chunks *c);

/* trash_end.c. Blocking: stores the claims of a surplus replica, whose manifest is about to enter
 * the trash with @due_s. Fails if the index cannot be read. A disk that cannot store them keeps the
 * data until then, so that a full disk can still drop replicas. */
int trash_end_keep_claims(struct chunks *c, const struct chunk_id *manifest, int64_t due_s);

/* Blocking: deletes the damaged files of a chunk whose good bytes the caller has. Returns the bytes
 * that they took. */
int64_t quarantine_delete(struct chunks *c, const struct chunk_id *id);
/* Blocking, every few seconds: does what chunks_quarantine_yield has asked for. */
void quarantine_upkeep(struct chunks *c);

#endif
