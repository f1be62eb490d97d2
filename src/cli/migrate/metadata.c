#include "cli/migrate/metadata.h"

#include <stdlib.h>
#include <string.h>

#include "cli/transfer/checksum.h"
#include "cli/cli.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/image_status.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

static bool same_text(const json_t *a, const json_t *b, const char *key)
{
    return strcmp(json_str_or(a, key, ""), json_str_or(b, key, "")) == 0;
}

/* --- the metadata --------------------------------------------------------------------------- */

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

json_t *metadata_of(const json_t *image, const json_t *projects)
{
    json_t *metadata = cli_image_said(image);
    tsr_assert(metadata != NULL);
    (void)json_object_del(metadata, "id");
    (void)json_object_del(metadata, "tessera_data_is"); /* each service marks the data itself */
    (void)json_object_del(metadata, "tessera_missing_bytes");
    (void)json_set_str(metadata, "owner", metadata_project(projects, json_str(image, "owner")));
    (void)json_set_bool(metadata, "protected", json_bool(image, "protected", false));
    (void)json_object_set_new(metadata, "tags", sorted(json_arr(image, "tags")));
    return metadata;
}

/* --- changes -------------------------------------------------------------------------------- */

/* These fields always exist, and null unsets them. */
static bool is_field(const char *name)
{
    static const char *const fields[] = {"name", "owner", "disk_format", "container_format"};
    for (size_t i = 0; i < array_len(fields); i++) {
        if (strcmp(fields[i], name) == 0) {
            return true;
        }
    }
    return false;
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
            add_change(patch, is_field(name) ? "replace" : "remove", name,
                       is_field(name) ? null : NULL);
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

/* --- comparing ------------------------------------------------------------------------------ */

bool metadata_has_data(const json_t *image)
{
    return image_status_in(image, IMAGE_COMPLETE);
}

/* Version 0.2 made such copies of images whose size Glance did not know. */
static bool is_empty_copy(const json_t *glance, const json_t *tessera)
{
    return json_int(tessera, "size", -1) == 0 && json_int(glance, "size", -1) != 0 &&
           (same_text(glance, tessera, "name") || same_text(glance, tessera, "created_at"));
}

static enum step step_of_data(const json_t *glance, const json_t *tessera)
{
    if (image_status_in(glance, IMAGE_RECEIVING)) {
        return STEP_BUSY;
    }
    bool has = metadata_has_data(glance), there = metadata_has_data(tessera);
    if (!has && !image_status_in(glance, IMAGE_QUEUED)) {
        return STEP_DEAD;
    }
    if (tessera == NULL) {
        return STEP_NEW;
    }
    if (there && has && checksum_same(glance, tessera)) {
        return STEP_SAME;
    }
    if (there) {
        return has && is_empty_copy(glance, tessera) ? STEP_DATA : STEP_CLASH;
    }
    return has ? STEP_DATA : STEP_SAME;
}

enum step metadata_step(const json_t *glance, const json_t *tessera, const json_t *projects)
{
    enum step step = step_of_data(glance, tessera);
    if (step != STEP_SAME) {
        return step;
    }
    json_auto_t *from = metadata_of(tessera, NULL), *to = metadata_of(glance, projects);
    bool same = json_equal(from, to) && same_text(glance, tessera, "status");
    /* The times are copied last. So an image that has the age of its original is complete. */
    bool complete = same_text(glance, tessera, "created_at");
    if (same && complete && same_text(glance, tessera, "updated_at")) {
        return STEP_SAME;
    }
    bool later =
        strcmp(json_str_or(tessera, "updated_at", ""), json_str_or(glance, "updated_at", "")) > 0;
    return complete && later ? STEP_KEPT : STEP_CHANGED;
}

int metadata_refuse(enum step step, struct err *err)
{
    switch (step) {
    case STEP_CLASH:
        return err_set(err, TSR_ECONFLICT, "Tessera has different data under this id");
    case STEP_BUSY:
        return err_set(err, TSR_ECONFLICT,
                       "its data is being uploaded to Glance: run this again later");
    case STEP_DEAD:
        return err_set(err, TSR_ECONFLICT, "it has no data in Glance");
    default:
        return 0;
    }
}

void metadata_mark(const json_t *image, const json_t *projects, uint8_t out[32])
{
    static const char *const more[] = {"status",     "size",         "checksum",     "created_at",
                                       "updated_at", "os_hash_algo", "os_hash_value"};
    json_auto_t *metadata = metadata_of(image, projects);
    size_t size = 0;
    for (size_t i = 0; i < array_len(more); i++) {
        (void)json_object_set(metadata, more[i], json_object_get(image, more[i]));
    }
    char_auto_t *text = tsr_need(json_text(metadata, &size));
    digest_of(DIGEST_SHA256, text, size, out);
}
