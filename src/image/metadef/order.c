/* Namespaces in the order of a page, read no further than the page needs.
 *
 * The directory has them in order of name and of id. The id of a new namespace begins with the time
 * when it was made, so these are in order of age, too. Older versions gave random ids. Their number
 * does not grow any more, so each page by age reads all of them, and merges them with the others.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "image/metadef/metadef.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/meta/directory.h"

enum { STEP = 32 /* whole namespaces that are in memory at once */ };

static const char by_age[] = "t"; /* begins the ids that tell the age; random ones have digits */

/* "t", 16 digits of the time, and 19 characters of a random UUID: as long as a UUID. */
void metadef_id(int64_t created_at, const uint8_t random[16], char out[UUID_TEXT + 1])
{
    char uuid[UUID_TEXT + 1];
    uuid_format(random, uuid);
    (void)snprintf(out, UUID_TEXT + 1, "%s%016" PRIx64 "%s", by_age, (uint64_t)created_at,
                   uuid + 17);
}

static bool tells_age(const json_t *record)
{
    return str_starts(json_str_or(record, "id", ""), by_age);
}

/* Of two that were made in the same microsecond, the one with a random id is the older one. */
static int age_compare(const json_t *a, const json_t *b)
{
    int64_t x = json_int(a, "created_at", 0), y = json_int(b, "created_at", 0);
    if (x != y) {
        return x < y ? -1 : 1;
    }
    if (tells_age(a) != tells_age(b)) {
        return tells_age(a) ? 1 : -1;
    }
    const char *key = tells_age(a) ? "id" : "name";
    return strcmp(json_str_or(a, key, ""), json_str_or(b, key, ""));
}

static int older_first(const void *a, const void *b)
{
    return age_compare(*(json_t *const *)a, *(json_t *const *)b);
}

static int newer_first(const void *a, const void *b)
{
    return older_first(b, a);
}

/* Removes what is in the namespaces, except for the associations. */
static void strip(const json_t *records)
{
    json_t *record;
    size_t i;
    json_array_foreach(records, i, record)
    {
        for (enum metadef_list list = 0; list < METADEF_TYPES; list++) {
            (void)json_object_del(record, metadef_list_key(list));
        }
    }
}

/* Reads the next ones after @after, and moves it on. */
static int read_step(struct meta_view *view, const struct meta_dir_order *index, size_t step,
                     char after[METADEF_NAME_BYTES + 1], json_t **out)
{
    int rv = meta_dir_page(view, index, after, step, out);
    size_t n = rv == 0 ? json_array_size(*out) : 0;
    if (n > 0) {
        const char *key = index->by_name ? "name" : "id";
        strip(*out);
        if (!str_copy(after, METADEF_NAME_BYTES + 1,
                      json_str_or(json_array_get(*out, n - 1), key, ""))) {
            json_decref(*out);
            *out = NULL;
            return TSR_ECORRUPT;
        }
    }
    return rv;
}

/* --- those with random ids ------------------------------------------------------------------ */

static int old_read(struct metadef_order *o, const json_t *marker)
{
    /* their ids are before those that tell the age */
    const struct meta_dir_order index = {.kind = DIR_METADEF, .prefix = "", .descending = true};
    char after[METADEF_NAME_BYTES + 1];
    size_t n = STEP;
    (void)str_copy(after, sizeof(after), by_age);
    while (n == STEP) {
        json_auto_t *records = NULL;
        json_t *record;
        size_t i;
        int rv = read_step(o->view, &index, STEP, after, &records);
        if (rv != 0) {
            return rv;
        }
        n = json_array_size(records);
        json_array_foreach(records, i, record)
        {
            int c = marker != NULL ? age_compare(record, marker) : 0;
            bool follows = marker == NULL || (o->index.descending ? c < 0 : c > 0);
            if (follows && json_array_append(o->old, record) != 0) {
                return TSR_ENOMEM;
            }
        }
    }
    return 0;
}

static int old_sort(struct metadef_order *o)
{
    o->old_count = json_array_size(o->old);
    o->sorted = calloc(o->old_count + 1, sizeof(*o->sorted));
    if (o->sorted == NULL) {
        return TSR_ENOMEM;
    }
    for (size_t i = 0; i < o->old_count; i++) {
        o->sorted[i] = json_array_get(o->old, i);
    }
    qsort(o->sorted, o->old_count, sizeof(*o->sorted),
          o->index.descending ? newer_first : older_first);
    return 0;
}

/* --- one after the other -------------------------------------------------------------------- */

bool metadef_order_exists(const struct metadef_page *page)
{
    return strcmp(page->field, "name") == 0 || strcmp(page->field, "id") == 0 ||
           strcmp(page->field, "created_at") == 0;
}

int metadef_order_open(struct meta_view *view, const struct metadef_page *page,
                       const json_t *marker, struct metadef_order *o)
{
    bool aged = strcmp(page->field, "created_at") == 0;
    *o = (struct metadef_order){.view = view,
                                .index = {.kind = DIR_METADEF,
                                          .by_name = strcmp(page->field, "name") == 0,
                                          .prefix = aged ? by_age : "",
                                          .descending = page->descending},
                                .step = page->limit < STEP ? page->limit + 1 : STEP,
                                .old = json_array()};
    if (o->old == NULL) {
        return TSR_ENOMEM;
    }
    if (marker != NULL && aged && !tells_age(marker)) {
        (void)snprintf(o->after, sizeof(o->after), "%s%016" PRIx64, by_age,
                       (uint64_t)json_int(marker, "created_at", 0));
    } else if (marker != NULL) {
        (void)str_copy(o->after, sizeof(o->after),
                       json_str_or(marker, o->index.by_name ? "name" : "id", ""));
    }
    int rv = aged ? old_read(o, marker) : 0;
    return rv == 0 ? old_sort(o) : rv;
}

/* The next one in the directory's own order, or NULL. */
static int head_of(struct metadef_order *o, json_t **out)
{
    if (o->at == json_array_size(o->records) && !o->end) {
        json_decref(o->records);
        o->records = NULL;
        o->at = 0;
        int rv = read_step(o->view, &o->index, o->step, o->after, &o->records);
        if (rv != 0) {
            o->records = NULL;
            return rv;
        }
        o->end = json_array_size(o->records) < o->step;
        o->step = STEP;
    }
    *out = json_array_get(o->records, o->at);
    return 0;
}

int metadef_order_next(struct metadef_order *o, json_t **out)
{
    json_t *head = NULL, *old = o->old_at < o->old_count ? o->sorted[o->old_at] : NULL;
    int rv = head_of(o, &head);
    if (rv != 0) {
        return rv;
    }
    int c = old != NULL && head != NULL ? age_compare(old, head) : 0;
    if (old != NULL && (head == NULL || (o->index.descending ? c > 0 : c < 0))) {
        o->old_at++;
        *out = old;
    } else {
        o->at += head != NULL;
        *out = head;
    }
    return 0;
}

void metadef_order_close(struct metadef_order *o)
{
    free(o->sorted);
    json_decref(o->records);
    json_decref(o->old);
}
