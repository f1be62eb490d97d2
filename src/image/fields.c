#include "image/fields.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/image_version.h"

/* These names are no fields, but have rules of their own. */
static const struct image_field special[] = {
    {"location", .class = FIELD_RESERVED, .kind = VALUE_CUSTOM},
    {"deleted", .class = FIELD_RESERVED, .kind = VALUE_CUSTOM},
    {"deleted_at", .class = FIELD_RESERVED, .kind = VALUE_CUSTOM},
    {"kernel_id", .class = FIELD_CUSTOM, .kind = VALUE_UUID_NULL},
    {"ramdisk_id", .class = FIELD_CUSTOM, .kind = VALUE_UUID_NULL},
    {"cinder_encryption_key_deletion_policy", .class = FIELD_CUSTOM, .kind = VALUE_WORD,
     .words = "on_image_deletion|do_not_delete"},
};

static const struct image_field *field_find(const char *name)
{
    for (size_t i = 0; i < array_len(special); i++) {
        if (strcmp(special[i].name, name) == 0) {
            return &special[i];
        }
    }
    return image_field_find(name);
}

enum field_class field_class(const char *name)
{
    const struct image_field *f = field_find(name);
    if (f != NULL) {
        return f->class;
    }
    bool reserved = str_starts(name, "os_glance") && !image_version_is_history(name);
    return reserved ? FIELD_RESERVED : FIELD_CUSTOM;
}

bool field_allowed(const struct caller *caller, enum property_act act, const char *name,
                   const json_t *image)
{
    return str_starts(name, "os_glance") ||
           property_allowed(caller->properties, act, name, caller, image);
}

const char *field_short(const char *text, char out[IMAGE_SHORT])
{
    (void)str_copy(out, IMAGE_SHORT, text);
    size_t size = strlen(out);
    while (size > 0 && !utf8_valid(out, size)) {
        out[--size] = '\0';
    }
    return out;
}

void field_strip(const char **text, size_t *size)
{
    while (*size > 0 && isspace((unsigned char)(*text)[0])) {
        (*text)++;
        (*size)--;
    }
    while (*size > 0 && isspace((unsigned char)(*text)[*size - 1])) {
        (*size)--;
    }
}

bool field_name_ok(const char *text)
{
    return text != NULL && text[0] != '\0' && utf8_length(text) <= IMAGE_NAME_MAX;
}

/* --- values --------------------------------------------------------------------------------- */

static bool is_text(const json_t *value, size_t max)
{
    return json_is_string(value) && utf8_length(json_string_value(value)) <= max;
}

/* A JSON number without a fraction counts as a whole number, however it is written. */
static bool whole_number(const json_t *value, int64_t *out)
{
    if (json_is_integer(value)) {
        *out = json_integer_value(value);
        return true;
    }
    double real = json_is_real(value) ? json_real_value(value) : 0.5;
    if (!(real >= -9e15 && real <= 9e15) || real != (double)(int64_t)real) {
        return false;
    }
    *out = (int64_t)real;
    return true;
}

static bool is_count(const json_t *value)
{
    int64_t n;
    return whole_number(value, &n) && n >= 0 && n <= INT32_MAX;
}

static bool are_tags(const json_t *value)
{
    size_t i;
    json_t *tag;
    if (!json_is_array(value)) {
        return false;
    }
    json_array_foreach(value, i, tag)
    {
        if (!is_text(tag, IMAGE_NAME_MAX)) {
            return false;
        }
    }
    return true;
}

static bool are_locations(const json_t *value)
{
    size_t i;
    json_t *location;
    if (!json_is_array(value)) {
        return false;
    }
    json_array_foreach(value, i, location)
    {
        if (json_str(location, "url") == NULL || json_obj(location, "metadata") == NULL) {
            return false;
        }
    }
    return true;
}

static bool value_ok(const struct image_field *f, const json_t *value)
{
    int64_t n;
    switch (f->kind) {
    case VALUE_CUSTOM:
        return json_is_string(value) && json_string_length(value) <= IMAGE_PROPERTY_MAX;
    case VALUE_TEXT:
    case VALUE_TIME:
        return json_is_string(value);
    case VALUE_TEXT_NULL:
        return json_is_null(value) || is_text(value, f->max);
    case VALUE_UUID:
        return json_is_string(value) && uuid_valid(json_string_value(value));
    case VALUE_UUID_NULL: /* Nova takes "nokernel" for none */
        return json_is_null(value) ||
               (json_is_string(value) && (uuid_valid(json_string_value(value)) ||
                                          strcmp(json_string_value(value), "nokernel") == 0));
    case VALUE_BOOL:
        return json_is_boolean(value);
    case VALUE_COUNT:
        return is_count(value);
    case VALUE_INT_NULL:
        return json_is_null(value) || whole_number(value, &n);
    case VALUE_TAGS:
        return are_tags(value);
    case VALUE_LOCATIONS:
        return are_locations(value);
    case VALUE_WORD_NULL:
        return json_is_null(value) || image_field_takes_word(f, json_string_value(value));
    case VALUE_WORD:
        return image_field_takes_word(f, json_string_value(value));
    }
    return false;
}

/* Describes what a field accepts, for a message. "a|b|c" is shown as it is. */
static const char *wanted(const struct image_field *f, char out[160])
{
    static const char *const texts[VALUE_WORD_NULL + 1] = {
        [VALUE_CUSTOM] = "a string of up to 64 KiB",
        [VALUE_TEXT] = "a text",
        [VALUE_TIME] = "a text",
        [VALUE_UUID] = "a UUID",
        [VALUE_UUID_NULL] = "a UUID or null",
        [VALUE_BOOL] = "true or false",
        [VALUE_COUNT] = "a whole number from 0 to 2147483647",
        [VALUE_INT_NULL] = "a whole number or null",
        [VALUE_TAGS] = "a list of strings of up to 255 characters",
        [VALUE_LOCATIONS] = "a list of objects with url and metadata",
    };
    if (f->kind == VALUE_TEXT_NULL) {
        (void)snprintf(out, 160, "a string of up to %u characters, or null", f->max);
    } else if (f->words != NULL) {
        (void)snprintf(out, 160, "one of %s%s", f->words,
                       f->kind == VALUE_WORD_NULL ? ", or null" : "");
    } else {
        (void)str_copy(out, 160, texts[f->kind]);
    }
    return out;
}

enum { GIVEN_MAX = 40 }; /* how many bytes of the value a refusal shows */

static int refuse_value(const struct image_field *f, const char *name, const json_t *value,
                        struct err *err)
{
    char shown[IMAGE_SHORT], given[IMAGE_SHORT], takes[160];
    char_auto_t *text = json_text(value, NULL);
    bool cut = text != NULL && strlen(text) > GIVEN_MAX;
    if (cut) {
        text[GIVEN_MAX] = '\0';
    }
    (void)field_short(text != NULL ? text : "?", given); /* cut between characters */
    return err_set(err, TSR_EINVAL, "Invalid value for '%s': %s%s It takes %s.",
                   field_short(name, shown), given, cut ? "..." : ".", wanted(f, takes));
}

int field_check(const char *name, const json_t *value, struct err *err)
{
    static const struct image_field custom = {"", .class = FIELD_CUSTOM, .kind = VALUE_CUSTOM};
    const struct image_field *f = field_find(name);
    if (f == NULL && utf8_length(name) > IMAGE_NAME_MAX) {
        return err_set(err, TSR_EINVAL, "Property names may have up to %d characters.",
                       IMAGE_NAME_MAX);
    }
    if (!value_ok(f != NULL ? f : &custom, value)) {
        return refuse_value(f != NULL ? f : &custom, name, value, err);
    }
    return 0;
}

json_t *field_value(const char *name, const json_t *value)
{
    const struct image_field *f = field_find(name);
    int64_t n;
    if (f != NULL && f->kind == VALUE_TAGS) {
        return image_fields_sorted_tags(value);
    }
    if (f != NULL && f->kind == VALUE_COUNT && whole_number(value, &n)) {
        return json_integer(n);
    }
    return json_incref((json_t *)(uintptr_t)value);
}
