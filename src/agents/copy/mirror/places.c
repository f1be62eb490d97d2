#include "agents/copy/mirror/places.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/need.h"
#include "tessera/base/str.h"

struct place {
    uint64_t key;
    uint32_t image; /* from 1; 0: the slot is free */
    uint32_t number;
};

struct place_image {
    char id[40];
    uint32_t chunk_bytes;
};

static uint64_t key_of(const struct chunk_id *chunk)
{
    uint64_t key;
    memcpy(&key, chunk->bytes, sizeof(key));
    return key;
}

/* The slot with @key, or the free one where it belongs. */
static struct place *slot_of(const struct places *p, uint64_t key)
{
    size_t at = key & (p->room - 1);
    while (p->slots[at].image != 0 && p->slots[at].key != key) {
        at = (at + 1) & (p->room - 1);
    }
    return &p->slots[at];
}

static void grow(struct places *p)
{
    struct place *old = p->slots;
    size_t room = p->room;
    p->room = room > 0 ? 2 * room : 1024;
    p->slots = tsr_need(calloc(p->room, sizeof(*p->slots)));
    for (size_t i = 0; i < room; i++) {
        if (old[i].image != 0) {
            *slot_of(p, old[i].key) = old[i];
        }
    }
    free(old);
}

void places_add(struct places *p, const char *image, const struct manifest *m)
{
    p->images = tsr_need(realloc(p->images, (p->image_count + 1) * sizeof(*p->images)));
    struct place_image *added = &p->images[p->image_count++];
    (void)str_copy(added->id, sizeof(added->id), image);
    added->chunk_bytes = m->chunk_bytes;
    for (uint32_t n = 0; n < m->count; n++) {
        if (chunk_id_is_zero(&m->chunks[n])) {
            continue;
        }
        if (4 * p->count >= 3 * p->room) {
            grow(p);
        }
        uint64_t key = key_of(&m->chunks[n]);
        struct place *slot = slot_of(p, key);
        p->count += slot->image == 0;
        *slot = (struct place){.key = key, .image = (uint32_t)p->image_count, .number = n};
    }
}

const char *places_find(const struct places *p, const struct chunk_id *chunk, uint64_t *offset_out)
{
    const struct place *slot = p->room > 0 ? slot_of(p, key_of(chunk)) : NULL;
    if (slot == NULL || slot->image == 0) {
        return NULL;
    }
    const struct place_image *image = &p->images[slot->image - 1];
    *offset_out = (uint64_t)slot->number * image->chunk_bytes;
    return image->id;
}

void places_free(struct places *p)
{
    free(p->slots);
    free(p->images);
    *p = (struct places){0};
}
