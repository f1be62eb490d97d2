#include "tessera/model/image_fields.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/str.h"

#define NAME(text) text, sizeof(text) - 1

const struct image_field image_fields[] = {
    {NAME("id"), FIELD_ID, VALUE_UUID, FIELD_STORED | FIELD_NOTIFIED,
     .description = "An identifier for the image"},
    {NAME("name"), FIELD_PLAIN, VALUE_TEXT_NULL, FIELD_STORED | FIELD_NOTIFIED,
     .description = "Descriptive name for the image", .max = IMAGE_NAME_MAX, .place = 1,
     .in_event = "name"},
    {NAME("status"), FIELD_READ_ONLY, VALUE_WORD, FIELD_STORED | FIELD_NOTIFIED,
     .description = "Status of the image",
     .words = "queued|saving|active|killed|deleted|uploading|importing|pending_delete|deactivated",
     .initial = "queued"},
    {NAME("visibility"), FIELD_PLAIN, VALUE_WORD, FIELD_STORED | FIELD_NOTIFIED,
     .description = "Scope of image accessibility", .words = "community|public|private|shared",
     .initial = "shared", .place = 2, .in_event = "visibility"},
    {NAME("protected"), FIELD_PLAIN, VALUE_BOOL, FIELD_STORED | FIELD_NOTIFIED,
     .description = "If true, image will not be deletable.", .place = 4, .in_event = "protection"},
    {NAME("os_hidden"), FIELD_PLAIN, VALUE_BOOL, FIELD_STORED | FIELD_NOTIFIED,
     .description = "If true, image will not appear in default image list response.", .place = 5,
     .in_event = "whether it is listed"},
    {NAME("checksum"), FIELD_READ_ONLY, VALUE_TEXT_NULL, FIELD_STORED | FIELD_NOTIFIED,
     .description = "md5 hash of image contents.", .max = 32},
    {NAME("os_hash_algo"), FIELD_HASH, VALUE_TEXT_NULL, FIELD_STORED,
     .description = "Algorithm to calculate os_hash_value", .max = 64},
    {NAME("os_hash_value"), FIELD_HASH, VALUE_TEXT_NULL, FIELD_STORED,
     .description = "Hexdigest of the image contents", .max = 128},
    {NAME("owner"), FIELD_OWNER, VALUE_TEXT_NULL, FIELD_STORED | FIELD_NOTIFIED,
     .description = "Owner of the image", .max = IMAGE_NAME_MAX, .place = 3, .in_event = "owner"},
    {NAME("size"), FIELD_READ_ONLY, VALUE_INT_NULL, FIELD_STORED | FIELD_NOTIFIED,
     .description = "Size of image file in bytes"},
    {NAME("virtual_size"), FIELD_READ_ONLY, VALUE_INT_NULL, FIELD_STORED | FIELD_NOTIFIED,
     .description = "Virtual size of image in bytes"},
    {NAME("container_format"), FIELD_FORMAT, VALUE_WORD_NULL, FIELD_STORED | FIELD_NOTIFIED,
     .description = "Format of the container",
     .words = "ami|ari|aki|bare|ovf|ova|docker|compressed|luks", .place = 9,
     .in_event = "container format"},
    {NAME("disk_format"), FIELD_FORMAT, VALUE_WORD_NULL, FIELD_STORED | FIELD_NOTIFIED,
     .description = "Format of the disk",
     .words = "ami|ari|aki|vhd|vhdx|vmdk|raw|qcow2|vdi|iso|ploop|gpt", .place = 8,
     .in_event = "disk format"},
    {NAME("created_at"), FIELD_READ_ONLY, VALUE_TIME, FIELD_STORED | FIELD_NOTIFIED,
     .description = "Date and time of image registration"},
    {NAME("updated_at"), FIELD_READ_ONLY, VALUE_TIME, FIELD_STORED | FIELD_NOTIFIED,
     .description = "Date and time of the last image modification"},
    {NAME("tags"), FIELD_PLAIN, VALUE_TAGS, FIELD_STORED | FIELD_NOTIFIED,
     .description = "List of strings related to the image", .place = 6, .in_event = "tags"},
    {NAME("direct_url"), FIELD_READ_ONLY, VALUE_TEXT, FIELD_BY_POLICY,
     .description = "URL to access the image file kept in external store"},
    {NAME("min_ram"), FIELD_PLAIN, VALUE_COUNT, FIELD_STORED | FIELD_NOTIFIED,
     .description = "Amount of ram (in MB) required to boot image.", .place = 11,
     .in_event = "memory needed", .label = "Minimum RAM", .unit = "MiB"},
    {NAME("min_disk"), FIELD_PLAIN, VALUE_COUNT, FIELD_STORED | FIELD_NOTIFIED,
     .description = "Amount of disk space (in GB) required to boot image.", .place = 10,
     .in_event = "disk needed", .label = "Minimum disk", .unit = "GiB"},
    {NAME("self"), FIELD_READ_ONLY, VALUE_TEXT, FIELD_LINK, .description = "An image self url"},
    {NAME("file"), FIELD_READ_ONLY, VALUE_TEXT, FIELD_LINK, .description = "An image file url"},
    {NAME("schema"), FIELD_READ_ONLY, VALUE_TEXT, FIELD_LINK, .description = "An image schema url"},
    {NAME("stores"), FIELD_READ_ONLY, VALUE_TEXT, 0,
     .description = "Store in which image data resides. Only present when the operator has enabled "
                    "multiple stores. May be a comma-separated list of store identifiers."},
    {NAME("locations"), FIELD_LOCATIONS, VALUE_LOCATIONS, FIELD_BY_POLICY,
     .description = "A set of URLs to access the image file kept in external store", .place = 12,
     .in_event = "locations"},
    {0},
};

const struct image_field *image_field_find(const char *name)
{
    for (const struct image_field *f = image_fields; f->name != NULL; f++) {
        if (strcmp(f->name, name) == 0) {
            return f;
        }
    }
    return NULL;
}

const struct image_field *image_field_at(unsigned place)
{
    for (const struct image_field *f = image_fields; place > 0 && f->name != NULL; f++) {
        if (f->place == place) {
            return f;
        }
    }
    return NULL;
}

unsigned image_fields_last_place(void)
{
    unsigned last = 0;
    for (const struct image_field *f = image_fields; f->name != NULL; f++) {
        last = f->place > last ? f->place : last;
    }
    return last;
}

bool image_field_is_settable(const struct image_field *field)
{
    return field->class == FIELD_PLAIN || field->class == FIELD_FORMAT ||
           field->class == FIELD_OWNER;
}

bool image_field_takes_null(const struct image_field *field)
{
    return field->kind == VALUE_TEXT_NULL || field->kind == VALUE_UUID_NULL ||
           field->kind == VALUE_INT_NULL || field->kind == VALUE_WORD_NULL;
}

bool image_field_takes_word(const struct image_field *field, const char *word)
{
    size_t size = word != NULL ? strlen(word) : 0;
    for (const char *at = field->words; size > 0 && *at != '\0';) {
        size_t n = strcspn(at, "|");
        if (n == size && memcmp(at, word, n) == 0) {
            return true;
        }
        at += n + (at[n] == '|');
    }
    return false;
}

static json_t *initial_value(const struct image_field *field, int64_t now_us)
{
    switch (field->kind) {
    case VALUE_TIME:
        return json_integer(now_us);
    case VALUE_BOOL:
        return json_false();
    case VALUE_COUNT:
        return json_integer(0);
    case VALUE_TAGS:
        return json_array();
    case VALUE_WORD:
        return json_string(field->initial);
    default:
        return json_null();
    }
}

json_t *image_fields_new(int64_t now_us)
{
    json_auto_t *image = json_object();
    for (const struct image_field *f = image_fields; f->name != NULL; f++) {
        if ((f->flags & FIELD_STORED) != 0 &&
            json_object_set_new_nocheck(image, f->name, initial_value(f, now_us)) != 0) {
            return NULL;
        }
    }
    return json_incref(image);
}

json_t *image_field_shown(const struct image_field *field, const json_t *record)
{
    char text[TIME_TEXT];
    if (field->kind != VALUE_TIME) {
        json_t *value = json_object_get(record, field->name);
        return value != NULL ? json_incref(value) : json_null();
    }
    time_format_seconds(json_int(record, field->name, 0), text);
    return json_string_nocheck(text);
}

static int compare_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

json_t *image_fields_sorted_tags(const json_t *tags)
{
    size_t n = json_array_size(tags);
    const char **texts = malloc((n + 1) * sizeof(*texts));
    json_t *out = texts != NULL ? json_array() : NULL;
    for (size_t i = 0; i < n && out != NULL; i++) {
        texts[i] = json_string_value(json_array_get(tags, i));
    }
    if (out != NULL && n > 1) {
        qsort(texts, n, sizeof(*texts), compare_text);
    }
    for (size_t i = 0; i < n && out != NULL; i++) {
        if (i > 0 && strcmp(texts[i], texts[i - 1]) == 0) {
            continue;
        }
        if (json_array_append_new(out, json_string(texts[i])) != 0) {
            json_decref(out);
            out = NULL;
        }
    }
    free(texts);
    return out;
}
