#include "chunk/name_set.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/err.h"

int name_set_order(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct chunk_id));
}

void name_set_free(struct name_set *set)
{
    free(set->ids);
    *set = (struct name_set){0};
}

/* Sets *@at to where the name is, or else to where it belongs. */
static bool find(const struct name_set *set, const struct chunk_id *id, size_t *at)
{
    size_t low = 0, high = set->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (name_set_order(&set->ids[middle], id) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    *at = low;
    return low < set->count && chunk_id_equal(&set->ids[low], id);
}

bool name_set_has(const struct name_set *set, const struct chunk_id *id)
{
    size_t at;
    return find(set, id, &at);
}

void name_set_remove(struct name_set *set, const struct chunk_id *id)
{
    size_t at;
    if (find(set, id, &at)) {
        set->count--;
        memmove(&set->ids[at], &set->ids[at + 1], (set->count - at) * sizeof(*id));
    }
}

/* The array grows by only an eighth, because these sets are most of a large host's memory. */
int name_set_append(struct name_set *set, const struct chunk_id *id)
{
    if (set->count == set->capacity) {
        size_t capacity = set->capacity + set->capacity / 8 + 4;
        struct chunk_id *ids = realloc(set->ids, capacity * sizeof(*ids));
        if (ids == NULL) {
            return TSR_ENOMEM;
        }
        set->ids = ids;
        set->capacity = capacity;
    }
    set->ids[set->count++] = *id;
    return 0;
}

int name_set_add(struct name_set *set, const struct chunk_id *id)
{
    size_t at;
    if (find(set, id, &at)) {
        return 0;
    }
    int rv = name_set_append(set, id);
    if (rv != 0) {
        return rv;
    }
    memmove(&set->ids[at + 1], &set->ids[at], (set->count - 1 - at) * sizeof(*id));
    set->ids[at] = *id;
    return 0;
}

int name_set_add_all(struct name_set *set, const struct name_set *other)
{
    if (other->count == 0) {
        return 0;
    }
    struct name_set both = {.capacity = set->count + other->count};
    both.ids = malloc(both.capacity * sizeof(*both.ids));
    if (both.ids == NULL) {
        return TSR_ENOMEM;
    }
    for (size_t own = 0, its = 0; own < set->count || its < other->count;) {
        int order = own < set->count ? -1 : 1;
        if (own < set->count && its < other->count) {
            order = name_set_order(&set->ids[own], &other->ids[its]);
        }
        both.ids[both.count++] = order <= 0 ? set->ids[own] : other->ids[its];
        own += order <= 0;
        its += order >= 0;
    }
    free(set->ids);
    *set = both;
    return 0;
}

void name_set_sort(struct name_set *set)
{
    if (set->count == 0) {
        return;
    }
    qsort(set->ids, set->count, sizeof(*set->ids), name_set_order);
    size_t kept = 1;
    for (size_t i = 1; i < set->count; i++) {
        if (!chunk_id_equal(&set->ids[kept - 1], &set->ids[i])) {
            set->ids[kept++] = set->ids[i];
        }
    }
    set->count = kept;
}

bool name_set_pop(struct name_set *set, struct chunk_id *out)
{
    if (set->count == 0) {
        return false;
    }
    *out = set->ids[--set->count];
    return true;
}
