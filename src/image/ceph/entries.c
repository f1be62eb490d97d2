/* The entries of copies in Ceph, and the changes that are allowed.
 *
 * posted   Nova has made the copy. Until the image has data, it is the only one. With `missing`,
 *          the command has not found it.
 * writing  A command fills a temporary name.
 * ready    A command has found the image's hash in the copy. Only this state needs the hash.
 * failed   The pool has no usable copy.
 *
 * An entry outlives its image, until the command has removed the copy. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/model/image_status.h"
#include "tessera/base/need.h"
#include "tessera/image/ceph.h"
#include "tessera/meta/directory.h"
#include "tessera/meta/soft_delete.h"

enum { TEXT_MAX = 255, FORMER_POOLS_MAX = 8 };
/* How far the time in a generated id may be from that of its record, and a wide margin around it.
 */
enum { CREATION_MS = 5 * 60 * 1000, LOOKS_NEW_MS = 12 * CREATION_MS };

int ceph_entry_get(struct meta_view *view, const char *id, json_t **out)
{
    *out = NULL;
    int rv = strlen(id) < META_DIR_ID ? meta_dir_get(view, DIR_CEPH, id, out) : TSR_ENOENT;
    return rv == TSR_ENOENT ? 0 : rv;
}

bool ceph_entry_is(const json_t *entry, const char *state)
{
    return strcmp(json_str_or(entry, "state", ""), state) == 0;
}

bool ceph_entry_is_within_reach(const json_t *entry, const char *setting)
{
    return strncmp(json_str_or(entry, "pool", ""), setting, UUID_TEXT + 1) == 0 &&
           !json_bool(entry, "missing", false);
}

int ceph_entries_know_pool(struct meta_view *view, const char *pool, bool *out)
{
    json_auto_t *entries = NULL;
    int rv = meta_dir_with(view, DIR_CEPH, pool, &entries);
    *out = false;
    for (size_t i = 0; i < json_array_size(entries) && !*out; i++) {
        const json_t *entry = json_array_get(entries, i);
        *out = strcmp(json_str_or(entry, "pool", ""), pool) == 0 ||
               json_bool(json_obj(entry, "former_pools"), pool, false);
    }
    return rv;
}

/* Clones keep their parents in the former pools, and Nova puts their snapshots there. */
static void remember_pools(const json_t *old, json_t *entry)
{
    json_auto_t *pools = tsr_need(json_object());
    (void)json_object_update(pools, json_obj(old, "former_pools"));
    if (json_str(old, "pool") != NULL) {
        json_set_bool(pools, json_str(old, "pool"), true);
    }
    (void)json_object_del(pools, json_str_or(entry, "pool", ""));
    if (json_object_size(pools) > FORMER_POOLS_MAX) {
        (void)json_object_del(pools, json_object_iter_key(json_object_iter(pools)));
    }
    if (json_object_size(pools) > 0) {
        json_object_set(entry, "former_pools", pools);
    }
}

/* A generated id begins with the time of its generation (id_place). */
static bool id_is_near(const char *id, int64_t time_us, int64_t within_ms)
{
    char digits[13];
    if (!uuid_valid(id)) {
        return false;
    }
    (void)snprintf(digits, sizeof(digits), "%.8s%.4s", id, id + 9);
    return llabs(strtoll(digits, NULL, 16) - time_us / 1000) <= within_ms;
}

bool ceph_id_looks_generated(const char *id, int64_t now_us)
{
    return id_is_near(id, now_us, LOOKS_NEW_MS);
}

/* The time also decides for the records of older hosts, which never have the mark. */
bool ceph_id_is_generated(const json_t *record)
{
    return !json_bool(record, "id_chosen", false) &&
           id_is_near(json_str_or(record, "id", ""), json_int(record, "created_at", 0),
                      CREATION_MS);
}

/* An older host has accepted this snapshot without evidence, and no command has touched it yet.
 * @image may be NULL. */
static bool is_unproven(const json_t *entry, const json_t *image)
{
    return ceph_entry_is(entry, "posted") && json_str(entry, "rbd_id") == NULL &&
           !json_bool(entry, "proven", false) && !ceph_id_is_generated(image);
}

static json_t *entry_command(const char *op, const char *id, const json_t *old)
{
    return tsr_need(json_pack("{s:s,s:s,s:s,s:I}", "op", op, "kind", dir_kind_name(DIR_CEPH), "id",
                              id, "version", (json_int_t)json_int(old, "version", 0)));
}

int ceph_entry_put_command(const struct image_shown *shown, struct meta_view *view, const char *id,
                           const json_t *old, json_t *entry, json_t **out)
{
    int64_t restored_at = 0;
    int rv = meta_last_restore(view, &restored_at);
    if (rv != 0) {
        return rv;
    }
    /* A changed setting does not move a snapshot. */
    bool stays = ceph_entry_is(old, "posted") && ceph_entry_is(entry, "posted");
    if (stays && json_bool(old, "proven", false)) {
        json_set_bool(entry, "proven", true);
    }
    json_set_str(entry, "id", id);
    json_set_int(entry, "version", json_int(old, "version", 0) + 1);
    if (json_str(entry, "pool") == NULL) {
        json_set_str(entry, "pool", stays ? json_str(old, "pool") : shown->ceph_pool);
    }
    remember_pools(old, entry);
    json_set_int(entry, "restored_at", restored_at);
    *out = entry_command("dir.put", id, old);
    json_object_set(*out, "value", entry);
    return 0;
}

/* Also finds an image that delete_delay keeps. *out is NULL if there is none. */
static int read_image(struct meta_view *view, const char *id, json_t **out)
{
    static const char *const members[] = {"created_at",    "deleted", "id", "id_chosen",
                                          "os_hash_value", "status",  NULL};
    struct meta_text text;
    *out = NULL;
    int rv = soft_delete_any_text(view, id, &text);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    *out = json_parse_members(text.text, text.size, members);
    return *out != NULL ? 0 : TSR_ECORRUPT;
}

int ceph_entry_render(struct meta_view *view, json_t *entry)
{
    const char *id = json_str_or(entry, "id", "");
    json_auto_t *image = NULL;
    int64_t restored_at = 0;
    int rv = read_image(view, id, &image);
    if (rv != 0) {
        return rv;
    }
    rv = meta_last_restore(view, &restored_at);
    if (rv != 0) {
        return rv;
    }
    if (image != NULL) {
        json_set_str(entry, "image", soft_delete_marks(image) ? "kept" : "present");
    } else {
        json_set_str(entry, "image", meta_image_deleted(view, id) ? "deleted" : "unknown");
    }
    json_set_bool(entry, "inherited", json_int(entry, "restored_at", 0) != restored_at);
    json_object_del(entry, "restored_at");
    if (ceph_entry_is(entry, "posted")) {
        json_set_bool(entry, "proven", !is_unproven(entry, image));
    }
    return 0;
}

/* --- changes by the command ----------------------------------------------------------------- */

static bool is_line(const json_t *value)
{
    const char *text = json_string_value(value);
    size_t size = json_string_length(value);
    for (size_t i = 0; i < size; i++) {
        if ((unsigned char)text[i] < ' ' || text[i] == 0x7f) {
            return false;
        }
    }
    return size > 0 && size <= TEXT_MAX;
}

static int take_fields(const json_t *body, json_t *entry, struct err *err)
{
    static const char *const texts[] = {"state", "sha512", "rbd_id", "temp", "error"};
    for (size_t i = 0; i < array_len(texts); i++) {
        json_t *value = json_object_get(body, texts[i]);
        if (value == NULL || json_is_null(value)) {
            continue;
        }
        if (!is_line(value)) {
            return err_set(err, TSR_EINVAL, "'%s' must be one line of 1 to %d bytes.", texts[i],
                           TEXT_MAX);
        }
        json_object_set(entry, texts[i], value);
    }
    if (json_bool(body, "refused", false)) {
        json_set_bool(entry, "refused", true);
    }
    if (ceph_entry_is(entry, "posted") && json_bool(body, "missing", false)) {
        json_set_bool(entry, "missing", true);
    }
    bool complete = ceph_entry_is(entry, "posted") || ceph_entry_is(entry, "writing") ||
                    (ceph_entry_is(entry, "failed") && json_str(entry, "error") != NULL) ||
                    (ceph_entry_is(entry, "ready") && json_str(entry, "sha512") != NULL &&
                     json_str(entry, "rbd_id") != NULL);
    if (!complete || json_int(body, "version", -1) < 0) {
        return err_set(err, TSR_EINVAL,
                       "An entry needs a version, and the state posted, writing, failed with an "
                       "error, or ready with sha512 and rbd_id.");
    }
    return 0;
}

static int check_version(const json_t *old, int64_t version, struct err *err)
{
    return json_int(old, "version", 0) == version
               ? 0
               : err_set(err, TSR_ECONFLICT, "The entry was changed meanwhile.");
}

static int check_transition(const json_t *image, const json_t *old, const json_t *entry,
                            struct err *err)
{
    bool was_posted = ceph_entry_is(old, "posted");
    if (is_unproven(old, image) && json_str(entry, "rbd_id") != NULL) {
        return err_set(err, TSR_ECONFLICT,
                       "Nothing shows that the snapshot was made for this image.");
    }
    if (ceph_entry_is(entry, "posted")) {
        return was_posted ? 0 : err_set(err, TSR_ECONFLICT, "Only a service can post a snapshot.");
    }
    /* So a posted snapshot keeps its entry for as long as it is the only copy. */
    if (!image_status_in(image, IMAGE_COMPLETE)) {
        return err_set(err, TSR_ECONFLICT, "The image has no data.");
    }
    if (ceph_entry_is(entry, "ready") &&
        !json_equal(json_object_get(entry, "sha512"), json_object_get(image, "os_hash_value"))) {
        return err_set(err, TSR_ECONFLICT, "The copy in the pool does not have the image's hash.");
    }
    return 0;
}

int ceph_entry_change(const struct image_shown *shown, struct meta_view *view, const char *id,
                      const json_t *body, json_t **command_out, struct err *err)
{
    json_auto_t *entry = tsr_need(json_object()), *old = NULL, *image = NULL;
    int rv = take_fields(body, entry, err);
    if (rv != 0) {
        return rv;
    }
    rv = read_image(view, id, &image);
    if (rv != 0) {
        return rv;
    }
    if (image == NULL) {
        return err_set(err, TSR_ENOENT, "No image has this id.");
    }
    rv = ceph_entry_get(view, id, &old);
    if (rv != 0) {
        return rv;
    }
    rv = check_version(old, json_int(body, "version", 0), err);
    if (rv != 0) {
        return rv;
    }
    if (strcmp(json_str_or(body, "setting", shown->ceph_pool), shown->ceph_pool) != 0) {
        return err_set(err, TSR_ECONFLICT, "The setting ceph_pool was changed meanwhile.");
    }
    if (json_bool(body, "moved", false)) {
        json_set_str(entry, "pool", shown->ceph_pool);
    }
    rv = check_transition(image, old, entry, err);
    return rv != 0 ? rv : ceph_entry_put_command(shown, view, id, old, entry, command_out);
}

int ceph_entry_delete(struct meta_view *view, const char *id, int64_t version, json_t **command_out,
                      struct err *err)
{
    json_auto_t *old = NULL, *image = NULL;
    int rv = ceph_entry_get(view, id, &old);
    if (rv != 0) {
        return rv;
    }
    if (old == NULL) {
        return err_set(err, TSR_ENOENT, "No entry has this id.");
    }
    rv = check_version(old, version, err);
    if (rv != 0) {
        return rv;
    }
    rv = read_image(view, id, &image);
    if (rv != 0) {
        return rv;
    }
    if (image != NULL) {
        return err_set(err, TSR_ECONFLICT, "The entry stays until its image is deleted for good.");
    }
    *command_out = entry_command("dir.delete", id, old);
    return 0;
}
