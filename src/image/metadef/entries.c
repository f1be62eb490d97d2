/* Namespaces whose entries are records of their own.
 *
 * An edit works on a record with everything in it, or on one with only the entries that matter to
 * it: metadef_load_for reads these, and metadef_divide puts the entries that differ after the edit
 * into the command. So neither depends on how many entries there are. `places` of the namespace's
 * record counts the entries ever made, and each one but properties keeps its number as `place`,
 * which is their order. `bytes` is the size of everything. */
#include <stdlib.h>
#include <string.h>

#include "image/metadef/metadef.h"
#include "tessera/base/assert.h"
#include "tessera/meta/directory.h"

bool metadef_is_divided(const json_t *record)
{
    return json_object_get(record, "places") != NULL;
}

/* --- reading -------------------------------------------------------------------------------- */

/* The list in @record, which is made if it is missing. Borrowed; NULL: out of memory. */
static json_t *list_in(json_t *record, enum metadef_list list)
{
    const char *key = metadef_list_key(list);
    if (json_object_get(record, key) == NULL) {
        json_t *empty = list == METADEF_PROPERTIES ? json_object() : json_array();
        (void)json_object_set_new(record, key, empty);
    }
    return json_object_get(record, key);
}

static int list_add(json_t *to, const char *name, json_t *entry)
{
    int failed =
        json_is_object(to) ? json_object_set(to, name, entry) : json_array_append(to, entry);
    return failed == 0 ? 0 : TSR_ENOMEM;
}

static int load_one(struct meta_view *view, json_t *record, enum metadef_list list,
                    const char *name)
{
    char id[METADEF_ENTRY_ID];
    json_t *to = list_in(record, list);
    json_auto_t *row = NULL;
    if (name[0] == '\0' || !metadef_entry_id(json_str_or(record, "id", ""), list, name, id)) {
        return 0; /* nothing has this name */
    }
    int rv = to != NULL ? meta_dir_get(view, DIR_METADEF_ENTRY, id, &row) : TSR_ENOMEM;
    json_t *entry = json_obj(row, "entry");
    bool there = json_is_array(to) && metadef_find(to, json_str_or(entry, "name", "")) != NULL;
    if (rv == 0 && !there) {
        rv = list_add(to, name, entry);
    }
    return rv == TSR_ENOENT ? 0 : rv;
}

static int by_place(const void *left, const void *right)
{
    const json_t *const *a = left, *const *b = right;
    int64_t x = json_int(json_obj(*a, "entry"), "place", 0);
    int64_t y = json_int(json_obj(*b, "entry"), "place", 0);
    return x < y ? -1 : x > y;
}

static int load_all(struct meta_view *view, json_t *record, enum metadef_list list)
{
    char prefix[METADEF_ENTRY_ID];
    json_t *to = list_in(record, list);
    json_auto_t *rows = NULL;
    if (!metadef_entry_id(json_str_or(record, "id", ""), list, NULL, prefix)) {
        return TSR_ECORRUPT;
    }
    int rv = to != NULL ? meta_dir_list(view, DIR_METADEF_ENTRY, prefix, "", SIZE_MAX, &rows)
                        : TSR_ENOMEM;
    if (rv != 0) {
        return rv;
    }
    size_t n = json_array_size(rows);
    json_t **sorted = calloc(n + 1, sizeof(*sorted));
    if (sorted == NULL) {
        return TSR_ENOMEM;
    }
    for (size_t i = 0; i < n; i++) {
        sorted[i] = json_array_get(rows, i);
    }
    if (list != METADEF_PROPERTIES) {
        qsort(sorted, n, sizeof(*sorted), by_place);
    }
    for (size_t i = 0; rv == 0 && i < n; i++) {
        const char *name = json_str_or(sorted[i], "id", "") + strlen(prefix);
        rv = list_add(to, name, json_obj(sorted[i], "entry"));
    }
    free(sorted);
    return rv;
}

int metadef_load(struct meta_view *view, json_t *record, enum metadef_list list, const char *name)
{
    if (!metadef_is_divided(record)) {
        return 0;
    }
    return name != NULL ? load_one(view, record, list, name) : load_all(view, record, list);
}

/* --- what an edit reads --------------------------------------------------------------------- */

/* The list that an operation changes, and whether it needs all of it. */
struct need {
    enum metadef_list list;
    bool all;
};

static struct need need_of(enum metadef_op op)
{
    switch (op) {
    case METADEF_CLEAR_PROPERTIES:
        return (struct need){METADEF_PROPERTIES, true};
    case METADEF_CLEAR_OBJECTS:
        return (struct need){METADEF_OBJECTS, true};
    case METADEF_CLEAR_TAGS:
    case METADEF_TAGS_REPLACE:
        return (struct need){METADEF_TAGS, true};
    case METADEF_PROPERTY_CREATE:
    case METADEF_PROPERTY_UPDATE:
    case METADEF_PROPERTY_DELETE:
        return (struct need){METADEF_PROPERTIES, false};
    case METADEF_OBJECT_CREATE:
    case METADEF_OBJECT_UPDATE:
    case METADEF_OBJECT_DELETE:
        return (struct need){METADEF_OBJECTS, false};
    case METADEF_TAG_CREATE:
    case METADEF_TAG_UPDATE:
    case METADEF_TAG_DELETE:
    case METADEF_TAGS_APPEND:
        return (struct need){METADEF_TAGS, false};
    case METADEF_TYPE_CREATE:
    case METADEF_TYPE_DELETE:
        return (struct need){METADEF_TYPES, false};
    default: /* the answer shows the associations */
        return (struct need){METADEF_TYPES, true};
    }
}

int metadef_load_for(struct meta_view *view, json_t *record, const struct metadef_edit *edit)
{
    struct need need = need_of(edit->op);
    json_t *added;
    size_t i;
    int rv = 0;
    if (!metadef_is_divided(record)) {
        return 0;
    }
    for (enum metadef_list list = 0; list < METADEF_LISTS; list++) {
        rv = list_in(record, list) != NULL ? rv : TSR_ENOMEM;
    }
    if (rv != 0) {
        return rv;
    }
    if (need.all) {
        return load_all(view, record, need.list);
    }
    rv = load_one(view, record, need.list, edit->item);
    if (rv != 0) {
        return rv;
    }
    rv = load_one(view, record, need.list, json_str_or(edit->value, "name", ""));
    if (rv != 0) {
        return rv;
    }
    json_array_foreach(edit->value, i, added)
    {
        rv = load_one(view, record, need.list, json_str_or(added, "name", ""));
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* --- size ----------------------------------------------------------------------------------- */

static size_t text_size(const json_t *value)
{
    return json_dumpb(value, NULL, 0, JSON_COMPACT | JSON_ENCODE_ANY);
}

/* With the name and the signs around it, and without its place. */
static size_t entry_size(const char *name, json_t *entry)
{
    json_t *place = json_object_get(entry, "place");
    size_t own = place != NULL ? strlen("\"place\":,") + text_size(place) : 0;
    return text_size(entry) - own + 1 + (name != NULL ? strlen(name) + 3 : 0);
}

size_t metadef_size(const json_t *record)
{
    json_auto_t *own = json_copy((json_t *)(uintptr_t)record);
    json_t *entry;
    const char *name;
    size_t size = 0, i;
    for (enum metadef_list list = 0; list < METADEF_LISTS; list++) {
        json_t *entries = json_object_get(record, metadef_list_key(list));
        json_array_foreach(entries, i, entry)
        {
            size += entry_size(NULL, entry);
        }
        json_object_foreach(entries, name, entry)
        {
            size += entry_size(name, entry);
        }
        (void)json_object_del(own, metadef_list_key(list));
    }
    (void)json_object_del(own, "places");
    (void)json_object_del(own, "bytes");
    size += text_size(own);
    return size;
}

/* --- writing -------------------------------------------------------------------------------- */

/* Gives new entries their places. */
static int places_set(json_t *next, int64_t *places)
{
    json_t *entry;
    size_t i;
    int rv = 0;
    for (enum metadef_list list = METADEF_OBJECTS; list < METADEF_LISTS; list++) {
        json_array_foreach(json_arr(next, metadef_list_key(list)), i, entry)
        {
            if (rv == 0 && json_object_get(entry, "place") == NULL) {
                rv = json_set_int(entry, "place", (*places)++);
            }
        }
    }
    return rv;
}

/* Puts the entries of an array that are new or differ into @put, and the names of those that are
 * gone into @drop. */
static int array_changes(const json_t *old, const json_t *next, json_t *put, json_t *drop)
{
    json_t *entry;
    size_t i;
    int failed = 0;
    json_array_foreach(next, i, entry)
    {
        const json_t *was = metadef_find(old, json_str_or(entry, "name", ""));
        failed |= json_equal(was, entry) ? 0 : json_array_append(put, entry);
    }
    json_array_foreach(old, i, entry)
    {
        const char *name = json_str_or(entry, "name", "");
        failed |=
            metadef_find(next, name) != NULL ? 0 : json_array_append_new(drop, json_string(name));
    }
    return failed == 0 ? 0 : TSR_ENOMEM;
}

static int object_changes(json_t *old, json_t *next, json_t *put, json_t *drop)
{
    const char *name;
    json_t *entry;
    int failed = 0;
    json_object_foreach(next, name, entry)
    {
        bool same = json_equal(json_object_get(old, name), entry);
        failed |= same ? 0 : json_object_set(put, name, entry);
    }
    json_object_foreach(old, name, entry)
    {
        bool stays = json_object_get(next, name) != NULL;
        failed |= stays ? 0 : json_array_append_new(drop, json_string(name));
    }
    return failed == 0 ? 0 : TSR_ENOMEM;
}

/* Moves one list out of @next and into the command. @old: what the edit had of it; NULL: the list
 * has no records yet. @all: the edit had all of it. */
static int list_divide(json_t *command, json_t *next, enum metadef_list list, json_t *old, bool all)
{
    const char *key = metadef_list_key(list);
    json_auto_t *now = json_incref(json_object_get(next, key));
    int failed = now == NULL ? -1 : json_object_del(next, key);
    if (failed == 0 && (old == NULL || all)) {
        failed = json_object_set(json_obj(command, "put"), key, now);
        failed |=
            old != NULL ? json_object_set_new(json_obj(command, "clear"), key, json_true()) : 0;
    } else if (failed == 0) {
        json_t *put = json_is_object(now) ? json_object() : json_array(), *drop = json_array();
        failed = json_is_object(now) ? object_changes(old, now, put, drop)
                                     : array_changes(old, now, put, drop);
        failed |= json_object_set_new(json_obj(command, "put"), key, put);
        failed |= json_object_set_new(json_obj(command, "drop"), key, drop);
    }
    return failed == 0 ? 0 : TSR_ENOMEM;
}

int metadef_divide(const json_t *record, json_t *next, enum metadef_op op, json_t *command)
{
    bool divided = metadef_is_divided(record);
    struct need need = need_of(op);
    bool clears = need.all && op != METADEF_UPDATE;
    int64_t places = json_int(record, "places", 0);
    int rv = 0;
    if (!divided) { /* a new one, or one that had its entries inside until now */
        rv = json_set_int(next, "bytes", (int64_t)metadef_size(next));
    }
    if (rv != 0) {
        return rv;
    }
    rv = places_set(next, &places);
    if (rv != 0) {
        return rv;
    }
    if (json_set_int(next, "places", places) != 0 ||
        json_object_set_new(command, "put", json_object()) != 0 ||
        json_object_set_new(command, "drop", json_object()) != 0 ||
        json_object_set_new(command, "clear", json_object()) != 0) {
        return TSR_ENOMEM;
    }
    for (enum metadef_list list = 0; rv == 0 && list < METADEF_LISTS; list++) {
        json_t *old = divided ? json_object_get(record, metadef_list_key(list)) : NULL;
        rv = list_divide(command, next, list, old, clears && need.list == list);
    }
    return rv;
}
