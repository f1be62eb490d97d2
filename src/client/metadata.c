#include "tessera/client/metadata.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/image_fields.h"
#include "tessera/model/image_status.h"
#include "tessera/model/image_version.h"

/* --- the metadata --------------------------------------------------------------------------- */

bool metadata_has_data(const json_t *image)
{
    return image_status_in(image, IMAGE_COMPLETE);
}

/* An export adds these to the record. Properties may have the same names, but are texts. */
static bool is_of_export(const char *key, const json_t *value)
{
    return !json_is_string(value) &&
           (strcmp(key, "members") == 0 || strcmp(key, "replicas_wanted") == 0);
}

json_t *metadata_settable(const json_t *record)
{
    json_t *out = json_copy((json_t *)(uintptr_t)record), *value;
    const char *key;
    void *next;
    for (const struct image_field *f = image_fields; f->name != NULL; f++) {
        if (f->class != FIELD_ID && !image_field_is_settable(f)) {
            (void)json_object_del(out, f->name);
        }
    }
    (void)json_object_del(out, "protected");
    json_object_foreach_safe(out, next, key, value)
    {
        if (json_is_null(value) || is_of_export(key, value) ||
            (str_starts(key, "os_glance_") && !image_version_is_history(key))) {
            (void)json_object_del(out, key);
        }
    }
    return out;
}

const char *metadata_project(const json_t *projects, const char *id)
{
    const char *there = id != NULL ? json_str(projects, id) : NULL;
    return there != NULL ? there : id;
}

static int compare_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static json_t *sorted(const json_t *tags)
{
    size_t count = json_array_size(tags);
    const char **texts = tsr_need(calloc(count + 1, sizeof(*texts)));
    json_t *out = tsr_need(json_array());
    for (size_t i = 0; i < count; i++) {
        const char *tag = json_string_value(json_array_get(tags, i));
        texts[i] = tag != NULL ? tag : "";
    }
    qsort(texts, count, sizeof(*texts), compare_text);
    for (size_t i = 0; i < count; i++) {
        (void)json_array_append_new(out, json_string(texts[i]));
    }
    free(texts);
    return out;
}

/* A Glance without schema-image.json takes any text where the API wants an image's id. */
static void rename_invalid_id(json_t *metadata, const char *key, const char *new_key)
{
    const char *value = json_str(metadata, key);
    if (value != NULL && !uuid_valid(value) && strcmp(value, "nokernel") != 0) {
        json_set_str(metadata, new_key, value);
        json_object_del(metadata, key);
    }
}

json_t *metadata_of(const json_t *image, const json_t *projects)
{
    json_t *metadata = metadata_settable(image);
    tsr_assert(metadata != NULL);
    (void)json_object_del(metadata, "id");
    (void)json_object_del(metadata, "tessera_data_is"); /* each service marks the data itself */
    (void)json_object_del(metadata, "tessera_missing_bytes");
    (void)json_object_del(metadata, "tessera_unbootable");
    rename_invalid_id(metadata, "kernel_id", "glance_kernel_id");
    rename_invalid_id(metadata, "ramdisk_id", "glance_ramdisk_id");
    (void)json_set_str(metadata, "owner", metadata_project(projects, json_str(image, "owner")));
    (void)json_set_bool(metadata, "protected", json_bool(image, "protected", false));
    (void)json_object_set_new(metadata, "tags", sorted(json_arr(image, "tags")));
    return metadata;
}

/* --- changes -------------------------------------------------------------------------------- */

/* These fields always exist, and null unsets them. */
static bool is_field(const char *name)
{
    const struct image_field *field = image_field_find(name);
    return field != NULL && image_field_is_settable(field) && image_field_takes_null(field);
}

/* RFC 6901 section 3. */
static char *pointer_to(const char *name)
{
    struct buf out = {0};
    (void)buf_append(&out, "/", 1);
    for (const char *p = name; *p != '\0'; p++) {
        if (*p == '~' || *p == '/') {
            (void)buf_append_str(&out, *p == '~' ? "~0" : "~1");
        } else {
            (void)buf_append(&out, p, 1);
        }
    }
    tsr_assert(!out.failed);
    return buf_detach(&out, NULL);
}

static void add_change(json_t *patch, const char *op, const char *name, json_t *value)
{
    char_auto_t *path = pointer_to(name);
    json_t *change = json_pack("{s:s,s:s}", "op", op, "path", path);
    if (value != NULL) {
        (void)json_object_set(change, "value", value);
    }
    (void)json_array_append_new(patch, change);
}

json_t *metadata_patch(const json_t *from, const json_t *to)
{
    json_t *patch = json_array(), *value, *null = json_null();
    const char *name;
    json_object_foreach((json_t *)(uintptr_t)to, name, value)
    {
        json_t *was = json_object_get(from, name);
        if (json_is_null(value) ? was != NULL && !json_is_null(was) : !json_equal(was, value)) {
            add_change(patch, was != NULL || is_field(name) ? "replace" : "add", name, value);
        }
    }
    json_object_foreach((json_t *)(uintptr_t)from, name, value)
    {
        if (json_object_get(to, name) == NULL && !json_is_null(value)) {
            if (is_field(name)) {
                add_change(patch, "replace", name, null);
            } else {
                add_change(patch, "remove", name, NULL);
            }
        }
    }
    return patch;
}

void metadata_differences(const json_t *patch, char *out, size_t room)
{
    size_t i, n = 0;
    json_t *change;
    out[0] = '\0';
    json_array_foreach(patch, i, change)
    {
        int size = snprintf(out + n, room - n, "%s%.60s", i > 0 ? ", " : "",
                            json_str_or(change, "path", "/") + 1);
        n = size > 0 && n + (size_t)size < room ? n + (size_t)size : n;
    }
}
