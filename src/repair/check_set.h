/* Manifests that must be checked, each once, and some only after a while. Private to the
 * replicator. */
#ifndef REPAIR_CHECK_SET_H
#define REPAIR_CHECK_SET_H

#include <stdbool.h>
#include <stdint.h>

#include "tessera/base/list.h"
#include "tessera/base/map.h"
#include "tessera/chunk.h"

struct check_set {
    struct map by_id;
    struct list due, later; /* later: in order of time */
    size_t due_count;       /* of the first list */
};

void check_set_init(struct check_set *s);
void check_set_free(struct check_set *s);
/* Adds a manifest that must be checked now, even if it was waiting for later. TSR_ENOMEM. */
int check_set_add(struct check_set *s, const struct chunk_id *id);
/* Adds it for @due_ms, which is never before that of an earlier call. Changes nothing if it is in
 * the set. */
int check_set_add_later(struct check_set *s, const struct chunk_id *id, uint64_t due_ms);
/* Takes the next one that is due. */
bool check_set_next(struct check_set *s, uint64_t now_ms, struct chunk_id *out);
bool check_set_has_due(const struct check_set *s, uint64_t now_ms);

#endif
