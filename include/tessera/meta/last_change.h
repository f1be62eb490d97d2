/* Where the last command is that a user may have been told of (meta_is_routine). The log forgets
 * old entries, so the store keeps that place. Thread: any. */
#ifndef TESSERA_META_LAST_CHANGE_H
#define TESSERA_META_LAST_CHANGE_H

#include "tessera/meta.h"

/* All entries after @index, up to @through, have only routine commands. The entry at @index may be
 * routine too, if a snapshot or an older release has hidden what came before it. */
struct last_change {
    uint64_t index, term;
    uint64_t through;
};
int last_change_get(struct meta *m, struct last_change *out);

#endif
