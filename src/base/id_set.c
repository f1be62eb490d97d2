/* The first byte of a name chooses one of 256 hash tables, which stores the next 16 bytes. Each
 * table grows by itself, so growing neither holds up a loop nor doubles the memory for a moment. */
#include "tessera/base/id_set.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/err.h"

enum { TABLES = 256, ROOM_MIN = 8 };

struct key {
    uint64_t hash, rest; /* hash 0: a free slot */
};

struct id_table {
    struct key *slots;
    size_t count, room; /* room is a power of two */
};

static struct key key_of(const struct chunk_id *id)
{
    struct key key;
    memcpy(&key, id->bytes + 1, sizeof(key));
    key.hash = key.hash != 0 ? key.hash : UINT64_MAX;
    return key;
}

/* The slot that has @key, or the free one where it belongs. */
static struct key *slot_of(const struct id_table *t, struct key key)
{
    for (size_t at = (size_t)key.hash;; at++) {
        struct key *slot = &t->slots[at & (t->room - 1)];
        if (slot->hash == 0 || (slot->hash == key.hash && slot->rest == key.rest)) {
            return slot;
        }
    }
}

static int grow(struct id_table *t)
{
    struct id_table larger = {.count = t->count, .room = t->room > 0 ? 2 * t->room : ROOM_MIN};
    larger.slots = calloc(larger.room, sizeof(*larger.slots));
    if (larger.slots == NULL) {
        return TSR_ENOMEM;
    }
    for (size_t i = 0; i < t->room; i++) {
        if (t->slots[i].hash != 0) {
            *slot_of(&larger, t->slots[i]) = t->slots[i];
        }
    }
    free(t->slots);
    *t = larger;
    return 0;
}

int id_set_add(struct id_set *set, const struct chunk_id *id)
{
    if (set->tables == NULL && (set->tables = calloc(TABLES, sizeof(*set->tables))) == NULL) {
        return TSR_ENOMEM;
    }
    struct id_table *t = &set->tables[id->bytes[0]];
    if (4 * t->count >= 3 * t->room && grow(t) != 0) {
        return TSR_ENOMEM;
    }
    struct key *slot = slot_of(t, key_of(id));
    if (slot->hash == 0) {
        *slot = key_of(id);
        t->count++;
        set->count++;
    }
    return 0;
}

bool id_set_has(const struct id_set *set, const struct chunk_id *id)
{
    if (set == NULL || set->tables == NULL) {
        return false;
    }
    const struct id_table *t = &set->tables[id->bytes[0]];
    return t->count > 0 && slot_of(t, key_of(id))->hash != 0;
}

void id_set_clear(struct id_set *set)
{
    for (size_t i = 0; set->tables != NULL && i < TABLES; i++) {
        free(set->tables[i].slots);
    }
    free(set->tables);
    *set = (struct id_set){0};
}
