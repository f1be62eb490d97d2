#include "tessera/meta/event_text.h"

#include "meta/events/events.h"
#include "tessera/base/buf.h"
#include "tessera/model/image_fields.h"

static bool differs(const json_t *old, const json_t *next, const char *member)
{
    const json_t *was = json_object_get(old, member), *is = json_object_get(next, member);
    return was != is && !json_equal(was, is);
}

json_t *event_text_changed(const json_t *old, const json_t *next)
{
    json_t *changed = json_array();
    for (unsigned place = 1, last = image_fields_last_place(); place <= last; place++) {
        const struct image_field *field = image_field_at(place);
        if (field != NULL && differs(old, next, field->name)) {
            (void)json_array_append_new(changed, json_string(field->name));
        } else if (place == IMAGE_PROPERTIES_PLACE && differs(old, next, "props")) {
            (void)json_array_append_new(changed, json_string("properties"));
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
static const char *words_of(const char *name)
{
    if (name == NULL) {
        return "?";
    }
    const struct image_field *field = image_field_find(name);
    return field != NULL && field->in_event != NULL ? field->in_event : name;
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
