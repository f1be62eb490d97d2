/* Commands on images: what users say about them (create, update, tag, delete). apply/data.c has the
 * life of their data (saving to active). */
#include <stdlib.h>
#include <string.h>

#include "meta/apply/apply.h"
#include "meta/index.h"
#include "meta/usage.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/model/image_fields.h"
#include "tessera/model/image_status.h"

/* --- storing -------------------------------------------------------------------------------- */

bool apply_image_is_active(const json_t *image)
{
    return image_status_in(image, IMAGE_COMPLETE);
}

static void note_manifest(struct apply *a, const json_t *image)
{
    const char *hex = json_str(image, "manifest");
    uint8_t name[32];
    if (hex != NULL && hex_decode(hex, strlen(hex), name, sizeof(name)) == 0) {
        manifest_list_add(&a->data, name);
        a->kinds |= META_DATA;
    }
}

/* Tells the hosts that keep the data when something about it has changed. The manifest names the
 * data, because that is what these hosts have. If the command is refused later, a manifest was
 * reported for nothing. */
static void note_data(struct apply *a, const json_t *old, const json_t *next)
{
    static const char *const fields[] = {"manifest", "placement", "replicas"};
    bool same = old != NULL && next != NULL &&
                apply_image_is_active(old) == apply_image_is_active(next) &&
                json_int(old, "undeleted_at", 0) == json_int(next, "undeleted_at", 0);
    for (size_t i = 0; i < array_len(fields) && same; i++) {
        same = json_equal(json_object_get(old, fields[i]), json_object_get(next, fields[i])) != 0;
    }
    if (!same) {
        note_manifest(a, old);
        note_manifest(a, next);
    }
}

int apply_image_store(struct apply *a, const json_t *old, json_t *next)
{
    const char *id = json_str(next != NULL ? next : old, "id");
    struct key key;
    struct index_keys before, after;
    json_t *members = NULL;
    int rv = old == NULL ? 0 : apply_members(a, id, &members); /* a new image has none */
    if (rv == 0) {
        rv = index_keys_of(&a->w, old, members, &before);
    }
    if (rv == 0) {
        rv = index_keys_of(&a->w, next, members, &after);
    }
    json_decref(members);
    if (rv == 0) {
        rv = apply_usage_change(a, old, next);
    }
    if (rv != 0) {
        return rv;
    }
    key_of_text(&key, id);
    if (next == NULL) {
        writeset_del(&a->w, DB_IMAGE, key_val(&key));
    } else {
        size_t size;
        char *text = json_text(next, &size);
        if (text == NULL) {
            a->w.error = TSR_ENOMEM;
            return TSR_ENOMEM;
        }
        const char *record = writeset_put_text(&a->w, DB_IMAGE, &key, text, size);
        free(text);
        json_decref(a->stored);
        a->stored = record == NULL ? NULL : json_incref(next);
        a->record = (struct meta_text){record, size};
    }
    index_change(&a->w, &before, &after);
    note_data(a, old, next);
    endings_note_image(a, old, next);
    return 0;
}

void apply_image_touch(struct apply *a, json_t *image, bool visible)
{
    put_int(a, image, "version", json_int(image, "version", 0) + 1);
    if (visible) {
        put_int(a, image, "updated_at", apply_time(a, json_int(image, "updated_at", 0)));
    }
}

/* Called after a change by a user. What hosts add later (session, hashes, replicas) always has
 * room. */
static int size_check(struct apply *a)
{
    return a->record.size <= IMAGE_METADATA_MAX
               ? 0
               : apply_refuse(a, TSR_ETOOBIG, "The image's metadata are over %d bytes.",
                              IMAGE_METADATA_MAX);
}

/* Stores a change of @old and returns {image}. Takes @next. */
static int finish(struct apply *a, const json_t *old, json_t *next, bool visible)
{
    int rv = 0;
    if (!json_equal(old, next)) {
        apply_image_touch(a, next, visible);
        rv = apply_image_store(a, old, next);
        rv = rv == 0 ? size_check(a) : rv;
    }
    if (rv == 0) {
        apply_result(a, "image", json_incref(next));
    }
    json_decref(next);
    return rv;
}

/* --- fields that clients set ---------------------------------------------------------------- */

static bool tags_ok(const json_t *tags)
{
    size_t i;
    json_t *tag;
    if (!json_is_array(tags)) {
        return false;
    }
    json_array_foreach(tags, i, tag)
    {
        if (!field_text_ok(json_string_value(tag), true, 255)) {
            return false;
        }
    }
    return true;
}

bool apply_location_ok(const json_t *location)
{
    return field_text_ok(json_str(location, "url"), false, 255) &&
           json_obj(location, "metadata") != NULL && json_object_size(location) == 2;
}

static bool locations_ok(const json_t *locations)
{
    size_t i;
    json_t *location;
    json_array_foreach((json_t *)(uintptr_t)locations, i, location)
    {
        if (!apply_location_ok(location)) {
            return false;
        }
    }
    return json_array_size(locations) > 0;
}

static bool field_ok(const struct image_field *f, const json_t *v)
{
    switch (f->kind) {
    case VALUE_TEXT_NULL:
    case VALUE_WORD_NULL: /* the proposing host may know more formats than this one */
        return json_is_null(v) || field_text_ok(json_string_value(v), true, 255);
    case VALUE_BOOL:
        return json_is_boolean(v);
    case VALUE_COUNT:
        return json_is_integer(v) && json_integer_value(v) >= 0 &&
               json_integer_value(v) <= INT32_MAX;
    case VALUE_WORD:
        return image_field_takes_word(f, json_string_value(v));
    case VALUE_TAGS:
        return tags_ok(v);
    case VALUE_LOCATIONS:
        return locations_ok(v);
    default:
        return false;
    }
}

/* Sets the fields of @set in @image. */
static int set_fields(struct apply *a, json_t *image, json_t *set)
{
    const char *name;
    json_t *value;
    json_object_foreach(set, name, value)
    {
        const struct image_field *f = image_field_find(name);
        if (f == NULL || (!image_field_is_settable(f) && f->class != FIELD_LOCATIONS)) {
            return apply_refuse(a, TSR_EINVAL, "Attribute '%s' cannot be set.", name);
        }
        if (!field_ok(f, value)) {
            return apply_refuse(a, TSR_EINVAL, "Invalid value for attribute '%s'.", name);
        }
        if (f->kind == VALUE_TAGS) {
            put_value(a, image, name, image_fields_sorted_tags(value));
        } else {
            put_copy(a, image, name, value);
        }
    }
    return 0;
}

static bool property_ok(const char *name, const json_t *value)
{
    return field_text_ok(name, true, 255) && (json_is_string(value) || json_is_null(value));
}

static int set_props(struct apply *a, json_t *props, json_t *set)
{
    const char *name;
    json_t *value;
    json_object_foreach(set, name, value)
    {
        if (!property_ok(name, value)) {
            return apply_refuse(a, TSR_EINVAL, "Invalid value for property '%s'.", name);
        }
        put_copy(a, props, name, value);
    }
    return 0;
}

/* --- create --------------------------------------------------------------------------------- */

static json_t *image_new(struct apply *a, const char *id)
{
    json_t *image = image_fields_new(a->now);
    if (image == NULL) {
        a->w.error = TSR_ENOMEM;
        return NULL;
    }
    put_str(a, image, "id", id);
    put_str(a, image, "manifest", NULL);
    put_value(a, image, "placement", json_array());
    put_value(a, image, "props", json_object());
    put_value(a, image, "replicas", json_object());
    put_str(a, image, "session", NULL);
    put_int(a, image, "version", 1);
    return image;
}

static int create_fill(struct apply *a, const json_t *given, json_t *image)
{
    json_t *plain = json_copy((json_t *)(uintptr_t)given);
    if (plain == NULL) {
        a->w.error = TSR_ENOMEM;
        return TSR_ENOMEM;
    }
    json_t *props = json_object_get(given, "props");
    json_object_del(plain, "id");
    json_object_del(plain, "props");
    int rv = set_fields(a, image, plain);
    json_decref(plain);
    if (rv == 0 && props != NULL) {
        if (!json_is_object(props)) {
            return apply_refuse(a, TSR_EINVAL, "Invalid value for attribute 'props'.");
        }
        rv = set_props(a, json_obj(image, "props"), props);
    }
    return rv;
}

int apply_image_create(struct apply *a, const json_t *cmd)
{
    const json_t *given = json_obj(cmd, "image");
    const char *id = json_str(given, "id");
    struct key key;
    struct kv_val value;
    if (id == NULL || !uuid_valid(id)) {
        return apply_refuse(a, TSR_EINVAL, "Invalid image id.");
    }
    key_of_text(&key, id);
    int rv = writeset_get(&a->w, DB_IMAGE, key_val(&key), &value);
    if (rv == TSR_ENOENT) {
        rv = writeset_get(&a->w, DB_TOMBSTONE, key_val(&key), &value);
    }
    if (rv == 0) {
        return apply_refuse(a, TSR_EEXIST, "Image ID %s already exists!", id);
    }
    if (rv != TSR_ENOENT) {
        return rv;
    }
    json_t *image = image_new(a, id);
    if (image == NULL) {
        return TSR_ENOMEM;
    }
    if (json_bool(cmd, "id_chosen", false)) {
        put_bool(a, image, "id_chosen", true);
    }
    rv = create_fill(a, given, image);
    if (rv == 0 && a->w.error == 0) {
        rv = apply_image_store(a, NULL, image);
        rv = rv == 0 ? size_check(a) : rv;
    }
    if (rv == 0) {
        apply_result(a, "image", json_incref(image));
    }
    json_decref(image);
    return rv;
}

/* --- update, tags, delete ------------------------------------------------------------------- */

static int check_version(struct apply *a, const json_t *cmd, const json_t *image)
{
    const json_t *version = json_object_get(cmd, "version");
    if (json_is_integer(version) && json_integer_value(version) != json_int(image, "version", 0)) {
        return apply_refuse(a, TSR_EVERSION, "The image was changed meanwhile.");
    }
    return 0;
}

static int check_formats(struct apply *a, const json_t *old, const json_t *next)
{
    static const char *const names[] = {"disk_format", "container_format"};
    if (image_status_in(old, IMAGE_QUEUED | IMAGE_IMPORTING)) {
        return 0;
    }
    for (int i = 0; i < 2; i++) {
        if (!json_equal(json_object_get(old, names[i]), json_object_get(next, names[i]))) {
            return apply_refuse(a, TSR_EFORBIDDEN,
                                "Attribute %s can be only replaced for a queued image.", names[i]);
        }
    }
    return 0;
}

static int change_fields(struct apply *a, const json_t *cmd, json_t *image)
{
    size_t i;
    json_t *name, *props = json_obj(image, "props");
    int rv = set_fields(a, image, json_obj(cmd, "set"));
    if (rv == 0) {
        rv = set_props(a, props, json_obj(cmd, "props_set"));
    }
    if (rv != 0) {
        return rv;
    }
    json_array_foreach(json_arr(cmd, "props_unset"), i, name)
    {
        if (json_is_string(name)) {
            /* if it is absent, there is nothing to do */
            json_object_del(props, json_string_value(name));
        }
    }
    return 0;
}

int apply_image_update(struct apply *a, const json_t *cmd)
{
    json_t *old = NULL;
    int rv = apply_image(a, json_str(cmd, "id"), &old);
    if (rv == 0) {
        rv = check_version(a, cmd, old);
    }
    json_t *next = rv == 0 ? apply_copy(a, old) : NULL;
    if (next != NULL) {
        rv = change_fields(a, cmd, next);
        if (rv == 0) {
            rv = check_formats(a, old, next);
        }
        if (rv == 0 && a->w.error == 0) {
            rv = finish(a, old, json_incref(next), true);
        }
    }
    json_decref(next);
    json_decref(old);
    return rv;
}

static size_t tag_find(const json_t *tags, const char *tag)
{
    size_t i;
    json_t *have;
    json_array_foreach(tags, i, have)
    {
        if (strcmp(json_string_value(have), tag) == 0) {
            return i;
        }
    }
    return SIZE_MAX;
}

static int change_tags(struct apply *a, const json_t *cmd, json_t *image)
{
    const char *tag = json_str(cmd, "tag");
    json_t *tags = json_arr(image, "tags");
    size_t at = tag_find(tags, tag);
    int64_t quota = json_int(cmd, "quota", -1);
    if (!json_bool(cmd, "add", true)) {
        if (at == SIZE_MAX) {
            return apply_refuse(a, TSR_ENOENT, "Image %s does not have tag %s",
                                json_str_or(image, "id", ""), tag);
        }
        json_array_remove(tags, at);
        return 0;
    }
    if (at != SIZE_MAX) {
        return 0;
    }
    if (quota >= 0 && (int64_t)json_array_size(tags) >= quota) {
        return apply_refuse(a, TSR_ETOOBIG, "The limit of %lld tags on an image is reached.",
                            (long long)quota);
    }
    if (json_array_append_new(tags, json_string(tag)) != 0) {
        a->w.error = TSR_ENOMEM;
        return TSR_ENOMEM;
    }
    put_value(a, image, "tags", image_fields_sorted_tags(tags));
    return 0;
}

int apply_image_tag(struct apply *a, const json_t *cmd)
{
    json_t *old = NULL;
    if (!field_text_ok(json_str(cmd, "tag"), true, 255)) {
        return apply_refuse(a, TSR_EINVAL, "Invalid tag.");
    }
    int rv = apply_image(a, json_str(cmd, "id"), &old);
    json_t *next = rv == 0 ? apply_copy(a, old) : NULL;
    if (next != NULL) {
        rv = change_tags(a, cmd, next);
        if (rv == 0 && a->w.error == 0 && !json_equal(old, next)) {
            apply_image_touch(a, next, true);
            rv = apply_image_store(a, old, next);
            rv = rv == 0 ? size_check(a) : rv;
        }
    }
    json_decref(next);
    json_decref(old);
    return rv;
}

static void delete_members(struct apply *a, const char *id, const json_t *members)
{
    size_t i;
    json_t *member;
    struct key key;
    json_array_foreach(members, i, member)
    {
        key_of_member(&key, id, json_str_or(member, "member_id", ""));
        writeset_del(&a->w, DB_MEMBER, key_val(&key));
    }
}

int apply_image_deletable(struct apply *a, const char *id, json_t **out)
{
    int rv = apply_image(a, id, out);
    if (rv == 0 && json_bool(*out, "protected", false)) {
        return apply_refuse(a, TSR_EFORBIDDEN, "Image %s is protected and cannot be deleted.", id);
    }
    return rv;
}

int apply_image_erase(struct apply *a, json_t *image)
{
    const char *id = json_str(image, "id");
    json_auto_t *members = NULL, *tombstone = json_object();
    struct key key;
    int rv = apply_members(a, id, &members);
    if (rv != 0) {
        return rv;
    }
    rv = apply_image_store(a, image, NULL);
    if (rv != 0) {
        return rv;
    }
    apply_import_end(a, image, "The image was deleted during the import.");
    delete_members(a, id, members);
    deleted_note(a, image, members);
    put_int(a, tombstone, "deleted_at", apply_time(a, json_int(image, "updated_at", 0)));
    key_of_text(&key, id);
    if (a->w.error == 0) {
        writeset_put_json(&a->w, DB_TOMBSTONE, &key, tombstone);
    }
    return a->w.error;
}

int apply_image_delete(struct apply *a, const json_t *cmd)
{
    json_auto_t *image = NULL;
    int rv = apply_image_deletable(a, json_str(cmd, "id"), &image);
    return rv != 0 ? rv : apply_image_erase(a, image);
}
