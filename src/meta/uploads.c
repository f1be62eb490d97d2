/* Uploads in pieces by project, because each upload and import of a project looks at those of the
 * same project, and must not pay for the others.
 *
 * Like `task_order`, this index belongs to each host alone, and is part of neither the digest nor
 * snapshots. A host corrects it whenever it starts, because an older program that ran in between
 * has left it as it was.
 *
 *   project 00 upload id -> nothing */
#include "meta/uploads.h"

#include <string.h>

#include "meta/apply/apply.h"
#include "meta/view.h"
#include "tessera/meta/uploads.h"
#include "tessera/meta/kinds.h"

enum { UPLOAD_ID_SIZE = 36 }; /* the text of a UUID; uploads with another id are not valid */

static void project_key(struct key *k, const char *project)
{
    key_init(k);
    key_short(k, project);
    key_byte(k, 0);
}

/* False: the upload is not in the index. */
static bool place_key(struct key *k, const char *id, const json_t *entry)
{
    const char *project = json_str(entry, "project_id");
    if (project == NULL || strlen(id) != UPLOAD_ID_SIZE) {
        return false;
    }
    project_key(k, project);
    key_text(k, id);
    return true;
}

void uploads_set(struct apply *a, const char *id, const json_t *old, const json_t *next)
{
    struct key from, to;
    bool was = place_key(&from, id, old), is = place_key(&to, id, next);
    if (was && is && from.size == to.size && memcmp(from.data, to.data, to.size) == 0) {
        return;
    }
    if (was) {
        writeset_del(&a->w, DB_UPLOADS, key_val(&from));
    }
    if (is) {
        writeset_put(&a->w, DB_UPLOADS, key_val(&to), kv_val_of("", 0));
    }
}

/* --- making it ------------------------------------------------------------------------------ */

static int add_upload(struct kv *kv, struct kv_txn *txn, struct kv_val key, struct kv_val value,
                      bool *any_out)
{
    static const char *const kept[] = {"id", "project_id", NULL};
    struct key place;
    struct kv_val nothing;
    const char *text;
    size_t size;
    json_t *entry =
        record_decode(key, value, &text, &size) == 0 ? json_parse_members(text, size, kept) : NULL;
    if (entry == NULL) {
        return TSR_ECORRUPT;
    }
    int rv = 0;
    if (place_key(&place, json_str_or(entry, "id", ""), entry)) {
        rv = kv_get(kv, txn, DB_UPLOADS, key_val(&place), &nothing);
    }
    if (rv == TSR_ENOENT) {
        rv = kv_put(kv, txn, DB_UPLOADS, key_val(&place), kv_val_of("", 0));
        *any_out = true;
    }
    json_decref(entry);
    return rv;
}

/* Adds what is missing. *count_out: how many there are then, if all belong there. */
static int add_all(struct kv *kv, struct kv_txn *txn, uint64_t *count_out, bool *any_out)
{
    struct kv_cursor *cursor;
    struct kv_val key, value;
    struct key prefix;
    *count_out = 0;
    int rv = kv_cursor_open(kv, txn, DB_DIR, &cursor);
    if (rv != 0) {
        return rv;
    }
    key_of_dir(&prefix, dir_kind_name(DIR_UPLOAD), "");
    key = key_val(&prefix);
    rv = kv_cursor_move(kv, cursor, KV_GE, &key, &value);
    while (rv == 0 && val_starts(key, &prefix)) {
        rv = add_upload(kv, txn, key, value, any_out);
        (*count_out)++;
        rv = rv == 0 ? kv_cursor_move(kv, cursor, KV_NEXT, &key, &value) : rv;
    }
    kv_cursor_close(kv, cursor);
    return rv == TSR_ENOENT ? 0 : rv;
}

int uploads_build(struct kv *kv, struct kv_txn *txn, bool *any_out)
{
    uint64_t wanted, count;
    *any_out = false;
    int rv = add_all(kv, txn, &wanted, any_out);
    rv = rv == 0 ? kv_count(kv, txn, DB_UPLOADS, &count) : rv;
    if (rv == 0 && count > wanted) { /* some are of uploads that are over */
        *any_out = true;
        rv = kv_drop(kv, txn, DB_UPLOADS);
        rv = rv == 0 ? add_all(kv, txn, &wanted, any_out) : rv;
    }
    return rv;
}

/* --- reading it ----------------------------------------------------------------------------- */

/* TSR_ENOENT: the upload is gone. Only an index that could not be corrected has such places. */
static int upload_text(struct meta_view *v, struct kv_val place, struct meta_text *out)
{
    char id[UPLOAD_ID_SIZE + 1] = {0};
    struct key key;
    if (place.size <= UPLOAD_ID_SIZE) {
        return meta_report_damage(v->meta, DB_UPLOADS);
    }
    memcpy(id, (const char *)place.data + place.size - UPLOAD_ID_SIZE, UPLOAD_ID_SIZE);
    key_of_dir(&key, dir_kind_name(DIR_UPLOAD), id);
    return view_text(v, DB_DIR, &key, out);
}

static int entry_text(struct meta_view *v, struct kv_val key, struct kv_val value,
                      struct meta_text *out)
{
    return record_decode(key, value, &out->text, &out->size) == 0
               ? 0
               : meta_report_damage(v->meta, DB_DIR);
}

int meta_upload_scan(struct meta_view *v, const char *project,
                     bool (*cb)(void *arg, const struct meta_text *record), void *arg)
{
    struct kv_cursor *cursor;
    struct key prefix;
    struct kv_val key, value;
    struct meta_text text;
    bool more = true;
    if (project != NULL) {
        project_key(&prefix, project);
    } else {
        key_of_dir(&prefix, dir_kind_name(DIR_UPLOAD), "");
    }
    int rv = kv_cursor_open(v->meta->kv, v->txn, project != NULL ? DB_UPLOADS : DB_DIR, &cursor);
    if (rv != 0) {
        return rv;
    }
    key = key_val(&prefix);
    rv = kv_cursor_move(v->meta->kv, cursor, KV_GE, &key, &value);
    while (rv == 0 && more && val_starts(key, &prefix)) {
        rv = project != NULL ? upload_text(v, key, &text) : entry_text(v, key, value, &text);
        if (rv == 0) {
            more = cb(arg, &text);
        }
        if (rv == 0 || (rv == TSR_ENOENT && project != NULL)) {
            rv = kv_cursor_move(v->meta->kv, cursor, KV_NEXT, &key, &value);
        }
    }
    kv_cursor_close(v->meta->kv, cursor);
    return rv == TSR_ENOENT ? 0 : rv;
}
