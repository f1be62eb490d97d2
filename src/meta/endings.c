/* Endings are rows of the tombstones' database, so snapshots and backups carry them. Their keys
 * begin with a zero, which no image's id has:
 *
 *   00 'd' manifest, image id   {index, active, deleted, deleted_at?}
 *   00 's' session              {index, image, manifest, active, deleted}
 *   00 'u' upload id            {index}
 *
 * Older versions apply the same commands without writing endings, and never look at these keys. So
 * endings are not part of the digest, and need no new command. An ending that a host lacks costs it
 * an orphan, and never data. */
#include "tessera/meta/endings.h"

#include <string.h>

#include "meta/apply/apply.h"
#include "meta/view.h"
#include "tessera/base/str.h"

static void key_of_ending(struct key *key, char kind, const char *name, const char *image_id)
{
    key_init(key);
    key_byte(key, ENDING_KEY_MARK);
    key_byte(key, (uint8_t)kind);
    key_short(key, name);
    key_short(key, image_id);
}

/* --- noting --------------------------------------------------------------------------------- */

/* Takes @ending, which may be NULL for lack of memory. */
static void store(struct apply *a, const struct key *key, json_t *ending)
{
    if (ending == NULL) {
        a->w.error = TSR_ENOMEM;
        return;
    }
    put_int(a, ending, "index", (int64_t)a->index);
    writeset_put_json(&a->w, DB_TOMBSTONE, key, ending);
    json_decref(ending);
}

/* Whether the image had @before, and does not have it any more. */
static bool has_ended(const char *before, const char *after)
{
    return before != NULL && (after == NULL || strcmp(before, after) != 0);
}

void endings_note_image(struct apply *a, const json_t *old, const json_t *next)
{
    const char *id = json_str(old, "id"), *manifest = json_str(old, "manifest");
    const char *session = json_str(json_obj(old, "session"), "id");
    struct key key;
    if (has_ended(manifest, json_str(next, "manifest"))) {
        key_of_ending(&key, 'd', manifest, id);
        store(a, &key,
              json_pack("{s:b,s:b,s:O*}", "active", apply_image_is_active(old), "deleted",
                        next == NULL, "deleted_at",
                        json_object_get(json_obj(old, "deleted"), "at")));
    }
    if (has_ended(session, json_str(json_obj(next, "session"), "id"))) {
        key_of_ending(&key, 's', session, "");
        store(a, &key,
              json_pack("{s:s,s:s?,s:b,s:b}", "image", id, "manifest", json_str(next, "manifest"),
                        "active", apply_image_is_active(next), "deleted", next == NULL));
    }
}

void endings_note_upload(struct apply *a, const char *upload_id)
{
    struct key key;
    key_of_ending(&key, 'u', upload_id, "");
    store(a, &key, json_object());
}

/* --- finding -------------------------------------------------------------------------------- */

static int find(struct meta_view *view, char kind, const char *name, const char *image_id,
                json_t **out)
{
    struct key key;
    key_of_ending(&key, kind, name, image_id);
    return view_get(view, DB_TOMBSTONE, &key, out);
}

int endings_of_data(struct meta_view *view, const char *manifest_hex, const char *image_id,
                    struct data_ending *out)
{
    json_auto_t *ending = NULL;
    int rv = find(view, 'd', manifest_hex, image_id, &ending);
    if (rv != 0) {
        return rv;
    }
    *out = (struct data_ending){.index = (uint64_t)json_int(ending, "index", 0),
                                .active = json_bool(ending, "active", false),
                                .deleted = json_bool(ending, "deleted", false),
                                .deleted_us = json_int(ending, "deleted_at", 0)};
    return 0;
}

int endings_of_session(struct meta_view *view, const char *session_hex, struct session_ending *out)
{
    json_auto_t *ending = NULL;
    int rv = find(view, 's', session_hex, "", &ending);
    if (rv != 0) {
        return rv;
    }
    *out = (struct session_ending){.index = (uint64_t)json_int(ending, "index", 0),
                                   .active = json_bool(ending, "active", false),
                                   .deleted = json_bool(ending, "deleted", false)};
    (void)str_copy(out->image_id, sizeof(out->image_id), json_str_or(ending, "image", ""));
    (void)str_copy(out->manifest_hex, sizeof(out->manifest_hex),
                   json_str_or(ending, "manifest", ""));
    return 0;
}

int endings_of_upload(struct meta_view *view, const char *upload_id)
{
    json_auto_t *ending = NULL;
    return find(view, 'u', upload_id, "", &ending);
}
