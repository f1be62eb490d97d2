#include "tessera/meta/event_text.h"

#include <string.h>

#include "meta/events/events.h"
#include "tessera/base/assert.h"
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
    const struct image_field *field = image_field_find(name);
    return field != NULL && field->in_event != NULL ? field->in_event : name;
}

/* Returns how the sentence about a step among the versions goes on after the image, or NULL. */
static const char *words_of_step(const char *step)
{
    static const char *const steps[][2] = {
        {"published", "was published as the current version"},
        {"restored", "was rolled back to this version"},
        {"replaced", "was replaced by another version, and this one is hidden"},
        {"withdrawn", "was rolled back, and this version is withdrawn"},
    };
    for (size_t i = 0; step != NULL && i < array_len(steps); i++) {
        if (strcmp(step, steps[i][0]) == 0) {
            return steps[i][1];
        }
    }
    return NULL;
}

/* The image's new owner reads the text, so it never has the former one, nor the name that the image
 * had under that one. */
static void append_values(struct buf *text, const char *field, const json_t *change)
{
    const json_t *old = json_obj(change, "old"), *next = json_obj(change, "new");
    char was[NOTE_NAME], is[NOTE_NAME];
    bool handed_over = json_object_get(next, "owner") != NULL;
    if (json_object_get(next, field) == NULL || (handed_over && strcmp(field, "name") == 0)) {
        return;
    }
    (void)event_name(json_str(old, field), was);
    (void)event_name(json_str(next, field), is);
    if (strcmp(field, "os_hidden") == 0) {
        (void)buf_printf(text, " (now %s)", json_bool(next, field, false) ? "hidden" : "listed");
    } else if (strcmp(field, "owner") == 0) {
        (void)event_name(json_str_or(next, "owner_name", json_str_or(next, field, "nobody")), is);
        (void)buf_printf(text, " (now %s)", is);
    } else if (strcmp(field, "name") == 0) {
        (void)buf_printf(text, " from \"%s\" to \"%s\"", was, is);
    } else {
        (void)buf_printf(text, " from %s to %s", was, is);
    }
}

json_t *event_text_updated(const json_t *object, const json_t *change)
{
    const json_t *changed = json_arr(change, "changed");
    const char *step = words_of_step(json_str(change, "version"));
    const char *joint = step != NULL ? ". Also changed: " : ": ";
    char name[NOTE_NAME];
    struct buf text = {0};
    (void)buf_printf(&text, "Image \"%s\" %s", name_of(object, name),
                     step != NULL ? step : "was changed");
    for (size_t i = 0; i < json_array_size(changed); i++) {
        const char *field = json_string_value(json_array_get(changed, i));
        field = field != NULL ? field : "?";
        if (step != NULL && (strcmp(field, "os_hidden") == 0 || strcmp(field, "properties") == 0)) {
            continue; /* the step consists of these */
        }
        (void)buf_printf(&text, "%s%s", joint, words_of(field));
        append_values(&text, field, change);
        joint = ", ";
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
