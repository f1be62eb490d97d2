/* Keeps notes of events in memory, from the apply pool that makes them until the leader's duties
 * store them. */
#include <string.h>

#include "meta/apply/apply.h"
#include "meta/events/events.h"
#include "tessera/base/assert.h"

int event_buffer_init(struct event_buffer *b)
{
    b->list = json_array();
    tsr_assert(pthread_mutex_init(&b->lock, NULL) == 0);
    return b->list != NULL ? event_budget_init(&b->budget) : TSR_ENOMEM;
}

void event_buffer_free(struct event_buffer *b)
{
    json_decref(b->list);
    event_budget_free(&b->budget);
    pthread_mutex_destroy(&b->lock);
}

void events_entry(struct apply *a)
{
    struct event_notes *n = &a->meta->events.notes;
    for (unsigned ring = 0; ring < STORED_RINGS; ring++) {
        if (n->more[ring] > 0) {
            n->list = n->list != NULL ? n->list : json_array();
            (void)json_array_append_new(n->list,
                                        json_pack("{s:I,s:i,s:i}", "index", (json_int_t)a->index,
                                                  "ring", (int)ring, "more", (int)n->more[ring]));
            n->more[ring] = 0;
        }
    }
}

static void forget_stored(json_t *list, uint64_t index)
{
    size_t gone = 0;
    while (gone < json_array_size(list) &&
           (uint64_t)json_int(json_array_get(list, gone), "index", 0) <= index) {
        gone++;
    }
    json_t *rest = gone == 0 ? NULL : json_array();
    for (size_t i = gone; rest != NULL && i < json_array_size(list); i++) {
        (void)json_array_append(rest, json_array_get(list, i));
    }
    if (rest != NULL) {
        (void)json_array_clear(list);
        (void)json_array_extend(list, rest);
        json_decref(rest);
    }
}

/* There is no room for another note, so it is only counted, together with the last ones of its
 * ring. */
static void count_in(json_t *list, json_t *note)
{
    int64_t ring = json_int(note, "ring", 0), more = json_int(note, "more", 1);
    for (size_t i = json_array_size(list); i-- > 0;) {
        json_t *old = json_array_get(list, i);
        if (json_int(old, "ring", 0) == ring && json_object_get(old, "more") != NULL) {
            (void)json_set_int(old, "more", json_int(old, "more", 0) + more);
            return;
        }
    }
    (void)json_array_append_new(list,
                                json_pack("{s:O,s:I,s:I}", "index", json_object_get(note, "index"),
                                          "ring", (json_int_t)ring, "more", (json_int_t)more));
}

/* One project's burst can fill the list from the reserve. Then the newest note of those is only
 * counted, and makes room for @note, which is within a share of the ordinary budget. */
static bool make_room(json_t *list, const json_t *note)
{
    if (json_object_get(note, "more") != NULL || json_bool(note, "reserved", false)) {
        return false;
    }
    for (size_t i = json_array_size(list); i-- > 0;) {
        if (json_bool(json_array_get(list, i), "reserved", false)) {
            json_auto_t *old = json_incref(json_array_get(list, i));
            (void)json_array_remove(list, i);
            (void)json_set_int(old, "index", json_int(note, "index", 0)); /* keeps the order */
            count_in(list, old);
            return true;
        }
    }
    return false;
}

void events_end(struct apply *a, bool committed)
{
    struct event_notes *n = &a->meta->events.notes;
    struct event_buffer *b = &a->meta->events;
    size_t i;
    json_t *note;
    if (committed && (n->list != NULL || n->stored != 0)) {
        pthread_mutex_lock(&b->lock);
        json_array_foreach(n->list, i, note)
        {
            if (json_array_size(b->list) < NOTES_MAX || make_room(b->list, note)) {
                (void)json_array_append(b->list, note);
            } else {
                count_in(b->list, note);
            }
        }
        forget_stored(b->list, n->stored);
        pthread_mutex_unlock(&b->lock);
    }
    json_decref(n->list);
    *n = (struct event_notes){0};
}
