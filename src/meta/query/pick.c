/* Finds the first of many images in order, and never holds more of them than are asked for. */
#include <stdlib.h>
#include <string.h>

#include "meta/query/query.h"

void *query_room(void *items, size_t count, size_t *capacity, size_t item)
{
    if (count < *capacity) {
        return items;
    }
    size_t more = *capacity == 0 ? 64 : 2 * *capacity;
    void *grown = realloc(items, more * item);
    if (grown != NULL) {
        *capacity = more;
    }
    return grown;
}

void picks_clear(struct picks *p)
{
    for (size_t i = 0; i < p->count; i++) {
        free(p->items[i].place.data);
    }
    p->count = 0;
}

void picks_free(struct picks *p)
{
    picks_clear(p);
    free(p->items);
    *p = (struct picks){0};
}

static size_t pick_slot(const struct picks *p, const struct order *o, const struct place *place)
{
    size_t low = 0, high = p->count;
    while (low < high) {
        size_t mid = (low + high) / 2;
        if (place_compare(o, &p->items[mid].place, place) < 0) {
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    return low;
}

int picks_offer(struct picks *p, const struct order *o, const struct place *after,
                const struct meta_text *text, size_t most)
{
    struct place place = {0};
    json_t *image = order_fields(o, text);
    int rv = image == NULL ? TSR_ECORRUPT : place_of(o, image, &place);
    json_decref(image);
    if (rv != 0) {
        return rv;
    }
    struct pick *items = query_room(p->items, p->count, &p->capacity, sizeof(*items));
    if (items == NULL) {
        free(place.data);
        return TSR_ENOMEM;
    }
    p->items = items;
    size_t at = pick_slot(p, o, &place);
    if ((after != NULL && place_compare(o, &place, after) <= 0) || at >= most) {
        free(place.data);
        return 0;
    }
    if (p->count == most) {
        p->count--;
        free(items[p->count].place.data);
    }
    memmove(&items[at + 1], &items[at], (p->count - at) * sizeof(*items));
    items[at] = (struct pick){place, *text};
    p->count++;
    return 0;
}
