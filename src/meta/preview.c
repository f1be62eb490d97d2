/* Shows what a command would change, by running `apply` on a view and dropping its writes. */
#include <string.h>

#include "meta/apply/apply.h"
#include "meta/view.h"
#include "tessera/meta/amend.h"
#include "tessera/meta/kinds.h"

/* The list of the preview that @w belongs in, or NULL. */
static const char *list_of(const struct write *w)
{
    if (w->db == DB_IMAGE) {
        return "images";
    }
    if (w->db == DB_MEMBER) {
        return "members";
    }
    return w->db == DB_DIR && dir_kind_find(w->key.data) == DIR_TASK ? "tasks" : NULL;
}

static int add_change(struct meta_view *view, const struct write *w, json_t *list)
{
    json_auto_t *old = NULL, *next = NULL;
    struct key key;
    key_init(&key);
    key_bytes(&key, w->key.data, w->key.size);
    int rv = view_get(view, w->db, &key, &old);
    if (rv != 0 && rv != TSR_ENOENT) {
        return rv;
    }
    if (!w->del && (rv = record_parse(w->key, w->value, &next)) != 0) {
        return rv;
    }
    json_t *change = json_pack("{s:O*, s:O*}", "old", old, "next", next);
    return json_array_append_new(list, change) == 0 ? 0 : TSR_ENOMEM;
}

static int collect(struct meta_view *view, const struct writeset *writes, json_t **changes_out)
{
    json_auto_t *changes = json_pack("{s:[], s:[], s:[]}", "images", "members", "tasks");
    int rv = changes != NULL ? 0 : TSR_ENOMEM;
    for (size_t i = 0; rv == 0 && i < writes->count; i++) {
        const char *list = list_of(&writes->items[i]);
        if (list != NULL) {
            rv = add_change(view, &writes->items[i], json_arr(changes, list));
        }
    }
    if (rv == 0) {
        *changes_out = json_incref(changes);
    }
    return rv;
}

int meta_preview(struct meta_view *view, const json_t *command, int64_t now_us,
                 json_t **changes_out)
{
    if (!apply_knows(command)) {
        return TSR_EINVAL;
    }
    struct apply a = {
        .meta = view->meta, .index = view->index + 1, .now = now_us, .result = json_object()};
    if (a.result == NULL) {
        return TSR_ENOMEM;
    }
    writeset_init(&a.w, view->meta->kv, view->txn);
    int code = apply_find(json_str(command, "op"))(&a, command);
    int rv = a.w.error != 0 ? a.w.error : code;
    if (rv == 0) {
        rv = collect(view, &a.w, changes_out);
    }
    json_decref(a.result);
    json_decref(a.stored);
    manifest_list_free(&a.data);
    writeset_free(&a.w);
    return rv;
}
