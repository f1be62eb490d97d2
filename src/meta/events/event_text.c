#include "tessera/meta/event_text.h"

#include <string.h>

#include "meta/events/events.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"

static const struct {
    const char *member; /* of the image's record */
    const char *field;  /* in `changed` */
    const char *words;
} fields[] = {
    {"name", "name", "name"},
    {"visibility", "visibility", "visibility"},
    {"owner", "owner", "owner"},
    {"protected", "protected", "protection"},
    {"os_hidden", "os_hidden", "whether it is listed"},
    {"tags", "tags", "tags"},
    {"props", "properties", "properties"},
    {"disk_format", "disk_format", "disk format"},
    {"container_format", "container_format", "container format"},
    {"min_disk", "min_disk", "disk needed"},
    {"min_ram", "min_ram", "memory needed"},
    {"locations", "locations", "locations"},
};

json_t *event_text_changed(const json_t *old, const json_t *next)
{
    json_t *changed = json_array();
    for (size_t i = 0; i < array_len(fields); i++) {
        const json_t *was = json_object_get(old, fields[i].member);
        const json_t *is = json_object_get(next, fields[i].member);
        if (was != is && !json_equal(was, is)) {
            (void)json_array_append_new(changed, json_string(fields[i].field));
        }
    }
    return changed;
}

static const char *name_of(const json_t *object, char out[NOTE_NAME])
{
    const char *name = json_str_or(object, "name", "");
    return event_name(name[0] != '\0' ? name : json_str(object, "id"), out);
}

/* A field of a later version is shown by its name. */
static const char *words_of(const char *field)
{
    for (size_t i = 0; field != NULL && i < array_len(fields); i++) {
        if (strcmp(fields[i].field, field) == 0) {
            return fields[i].words;
        }
    }
    return field != NULL ? field : "?";
}

json_t *event_text_updated(const json_t *object, const json_t *changed)
{
    char name[NOTE_NAME];
    struct buf text = {0};
    (void)buf_printf(&text, "Image \"%s\" was changed", name_of(object, name));
    for (size_t i = 0; i < json_array_size(changed); i++) {
        (void)buf_printf(&text, "%s%s", i == 0 ? ": " : ", ",
                         words_of(json_string_value(json_array_get(changed, i))));
    }
    (void)buf_append_str(&text, ".");
    json_t *out = text.failed ? NULL : json_stringn(text.data, text.size);
    buf_free(&text);
    return out;
}

json_t *event_text_no_data(const json_t *object)
{
    char name[NOTE_NAME];
    return json_sprintf("Image \"%s\" got no data.", name_of(object, name));
}
