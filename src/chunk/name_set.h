/* A set of names of chunks or manifests, as a sorted array. A host has millions of names in memory,
 * and a `struct map` would need four times as much for each. All zero is the empty set. */
#ifndef CHUNK_NAME_SET_H
#define CHUNK_NAME_SET_H

#include <stdbool.h>
#include <stddef.h>

#include "tessera/base/id.h"

struct name_set {
    struct chunk_id *ids;
    size_t count, capacity;
};

void name_set_free(struct name_set *set);
bool name_set_has(const struct name_set *set, const struct chunk_id *id);
void name_set_remove(struct name_set *set, const struct chunk_id *id);
/* These return 0, or TSR_ENOMEM without a change. */
int name_set_add(struct name_set *set, const struct chunk_id *id);
int name_set_add_all(struct name_set *set, const struct name_set *other);
/* For many names in any order: append them, and sort the set before any other use. */
int name_set_append(struct name_set *set, const struct chunk_id *id);
void name_set_sort(struct name_set *set);
/* Takes the last name. False: the set is empty. */
bool name_set_pop(struct name_set *set, struct chunk_id *out);
/* Compares two names, or two structs that begin with one, as qsort wants it. */
int name_set_order(const void *a, const void *b);

#endif
