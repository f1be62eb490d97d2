#include "tessera/meta/directory.h"

#include <string.h>

#include "meta/view.h"

/* Reads the entry to which one key of the name index points. */
static int take_named(struct meta_view *v, enum dir_kind kind, struct kv_val key,
                      struct kv_val value, json_t *out)
{
    char id[DIR_ID_MAX + 1];
    const char *text;
    size_t size;
    json_t *entry = NULL;
    if (record_decode(key, value, &text, &size) != 0 || size > DIR_ID_MAX) {
        return meta_report_damage(v->meta, DB_DIR_NAME);
    }
    memcpy(id, text, size);
    id[size] = '\0';
    int rv = meta_dir_get(v, kind, id, &entry);
    if (rv == TSR_ENOENT) {
        return meta_report_damage(v->meta, DB_DIR_NAME);
    }
    if (rv == 0 && json_array_append_new(out, entry) != 0) {
        rv = TSR_ENOMEM;
    }
    return rv;
}

int meta_dir_in_page(struct meta_view *v, enum dir_kind kind, const char *domain, const char *after,
                     size_t limit, json_t **array_out)
{
    struct kv_cursor *cursor;
    struct kv_val key, value;
    struct key prefix, from;
    json_t *out = json_array();
    if (out == NULL) {
        return TSR_ENOMEM;
    }
    key_of_dir_name(&prefix, dir_kind_name(kind), domain, "");
    key_of_dir_name(&from, dir_kind_name(kind), domain, after);
    if (after[0] != '\0') {
        key_byte(&from, 0); /* the next possible key */
    }
    int rv = kv_cursor_open(v->meta->kv, v->txn, DB_DIR_NAME, &cursor);
    if (rv != 0) {
        json_decref(out);
        return rv;
    }
    key = key_val(&from);
    rv = kv_cursor_move(v->meta->kv, cursor, KV_GE, &key, &value);
    while (rv == 0 && json_array_size(out) < limit && val_starts(key, &prefix)) {
        rv = take_named(v, kind, key, value, out);
        rv = rv == 0 ? kv_cursor_move(v->meta->kv, cursor, KV_NEXT, &key, &value) : rv;
    }
    kv_cursor_close(v->meta->kv, cursor);
    if (rv != 0 && rv != TSR_ENOENT) {
        json_decref(out);
        return rv;
    }
    *array_out = out;
    return 0;
}

int meta_dir_in(struct meta_view *v, enum dir_kind kind, const char *domain, json_t **array_out)
{
    return meta_dir_in_page(v, kind, domain, "", SIZE_MAX, array_out);
}

/* --- pages ---------------------------------------------------------------------------------- */

static void order_key(const struct meta_dir_order *order, const char *text, struct key *out)
{
    if (order->by_name) {
        key_of_dir_name(out, dir_kind_name(order->kind), "", text);
    } else {
        key_of_dir(out, dir_kind_name(order->kind), text);
    }
}

/* Moves to the first entry after @after. */
static int page_start(struct meta_view *v, const struct meta_dir_order *order,
                      const struct key *prefix, const char *after, struct kv_cursor *cursor,
                      struct kv_val *key, struct kv_val *value)
{
    struct key from = *prefix, next;
    if (order->descending) {
        key_after_prefix(&from);
    }
    if (after[0] != '\0') {
        order_key(order, after, &next);
        if (!order->descending) {
            key_byte(&next, 0); /* the next possible key */
        }
        int c = bytes_compare(next.data, next.size, from.data, from.size);
        from = (order->descending ? c < 0 : c > 0) ? next : from;
    }
    *key = key_val(&from);
    int rv = kv_cursor_move(v->meta->kv, cursor, KV_GE, key, value);
    if (order->descending && (rv == 0 || rv == TSR_ENOENT)) {
        rv = kv_cursor_move(v->meta->kv, cursor, rv == 0 ? KV_PREV : KV_LAST, key, value);
    }
    return rv;
}

static int take_one(struct meta_view *v, const struct meta_dir_order *order, struct kv_val key,
                    struct kv_val value, json_t *out)
{
    json_t *entry = NULL;
    if (order->by_name) {
        return take_named(v, order->kind, key, value, out);
    }
    int rv = view_parse(v, DB_DIR, key, value, &entry);
    return rv == 0 && json_array_append_new(out, entry) != 0 ? TSR_ENOMEM : rv;
}

int meta_dir_page(struct meta_view *v, const struct meta_dir_order *order, const char *after,
                  size_t limit, json_t **array_out)
{
    struct kv_cursor *cursor;
    struct kv_val key, value;
    struct key prefix;
    if (strlen(order->prefix) > DIR_ID_MAX || strlen(after) > DIR_ID_MAX) {
        return TSR_EINVAL;
    }
    json_t *out = json_array();
    int rv = out != NULL ? kv_cursor_open(v->meta->kv, v->txn,
                                          order->by_name ? DB_DIR_NAME : DB_DIR, &cursor)
                         : TSR_ENOMEM;
    if (rv != 0) {
        json_decref(out);
        return rv;
    }
    order_key(order, order->prefix, &prefix);
    rv = page_start(v, order, &prefix, after, cursor, &key, &value);
    while (rv == 0 && json_array_size(out) < limit && val_starts(key, &prefix)) {
        rv = take_one(v, order, key, value, out);
        if (rv == 0) {
            rv = kv_cursor_move(v->meta->kv, cursor, order->descending ? KV_PREV : KV_NEXT, &key,
                                &value);
        }
    }
    kv_cursor_close(v->meta->kv, cursor);
    if (rv != 0 && rv != TSR_ENOENT) {
        json_decref(out);
        return rv;
    }
    *array_out = out;
    return 0;
}

/* --- all entries ---------------------------------------------------------------------------- */

/* Returns 0 to go on, 1 to end, or TSR_E*. */
typedef int (*entry_fn)(struct meta_view *v, struct kv_val key, struct kv_val value, void *arg);

/* The entries after the id @after; "": all. */
static int each_entry(struct meta_view *v, enum dir_kind kind, const char *after, entry_fn fn,
                      void *arg)
{
    struct kv_cursor *cursor;
    struct kv_val key, value;
    struct key prefix, from;
    key_of_dir(&prefix, dir_kind_name(kind), "");
    key_of_dir(&from, dir_kind_name(kind), after);
    if (after[0] != '\0') {
        key_byte(&from, 0); /* the next possible key */
    }
    int rv = kv_cursor_open(v->meta->kv, v->txn, DB_DIR, &cursor);
    if (rv != 0) {
        return rv;
    }
    key = key_val(&from);
    rv = kv_cursor_move(v->meta->kv, cursor, KV_GE, &key, &value);
    while (rv == 0 && val_starts(key, &prefix)) {
        rv = fn(v, key, value, arg);
        rv = rv == 0 ? kv_cursor_move(v->meta->kv, cursor, KV_NEXT, &key, &value) : rv;
    }
    kv_cursor_close(v->meta->kv, cursor);
    return rv == TSR_ENOENT || rv == 1 ? 0 : rv;
}

static int count_one(struct meta_view *v, struct kv_val key, struct kv_val value, void *arg)
{
    size_t *left = arg;
    (void)v, (void)key, (void)value;
    return --*left == 0;
}

int meta_dir_count(struct meta_view *v, enum dir_kind kind, size_t max, size_t *count_out)
{
    size_t left = max;
    int rv = max > 0 ? each_entry(v, kind, "", count_one, &left) : 0;
    *count_out = max - left;
    return rv;
}

struct with {
    const char *part;
    json_t *out;
    size_t left; /* entries to look at */
    char *after; /* gets the id of the last one */
};

static int take_with(struct meta_view *v, struct kv_val key, struct kv_val value, void *arg)
{
    struct with *w = arg;
    const char *text;
    size_t size;
    json_t *entry = NULL;
    if (record_decode(key, value, &text, &size) != 0) {
        return meta_report_damage(v->meta, DB_DIR);
    }
    if (memmem(text, size, w->part, strlen(w->part)) != NULL) {
        int rv = view_parse(v, DB_DIR, key, value, &entry);
        if (rv != 0 || json_array_append_new(w->out, entry) != 0) {
            return rv != 0 ? rv : TSR_ENOMEM;
        }
    }
    if (--w->left > 0) {
        return 0;
    }
    const char *id = memchr(key.data, 0, key.size); /* behind the kind */
    size_t id_size = key.size - (size_t)(++id - (const char *)key.data);
    if (id_size >= META_DIR_ID) {
        return meta_report_damage(v->meta, DB_DIR);
    }
    memcpy(w->after, id, id_size);
    w->after[id_size] = '\0';
    return 1;
}

int meta_dir_with_some(struct meta_view *v, enum dir_kind kind, const char *part,
                       char after[META_DIR_ID], size_t count, json_t *array)
{
    struct with w = {part, array, count, after};
    int rv = each_entry(v, kind, after, take_with, &w);
    return rv == 0 && w.left == 0 ? TSR_EAGAIN : rv;
}

int meta_dir_with(struct meta_view *v, enum dir_kind kind, const char *part, json_t **array_out)
{
    char after[META_DIR_ID] = "";
    json_t *out = json_array();
    int rv = out != NULL ? meta_dir_with_some(v, kind, part, after, SIZE_MAX, out) : TSR_ENOMEM;
    if (rv != 0) {
        json_decref(out);
        return rv;
    }
    *array_out = out;
    return 0;
}

int meta_is_drill(struct meta_view *v, bool *drill_out)
{
    json_auto_t *lineage = NULL;
    int rv = meta_dir_get(v, DIR_GENERATION, "current", &lineage);
    *drill_out = json_bool(lineage, "drill", false);
    return rv == TSR_ENOENT ? 0 : rv;
}

int meta_last_restore(struct meta_view *v, int64_t *at_out)
{
    json_auto_t *restores = NULL;
    int rv = meta_dir_list(v, DIR_RESTORED, "", "", SIZE_MAX, &restores);
    *at_out = 0;
    for (size_t i = 0; i < json_array_size(restores); i++) {
        int64_t at = json_int(json_array_get(restores, i), "at", 0);
        *at_out = at > *at_out ? at : *at_out;
    }
    return rv;
}
