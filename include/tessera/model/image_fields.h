/* The fields that the Image API defines for every image. Whatever else an image has is a custom
 * property. Code that validates, stores, shows or copies all fields walks this table.
 *
 * The table also decides what the log's commands store. Older records do not have a new
 * stored field, and hosts of the previous release would not store it. So it needs more than its row
 * (docs/CONTRIBUTING.md). Thread: any. */
#ifndef TESSERA_MODEL_IMAGE_FIELDS_H
#define TESSERA_MODEL_IMAGE_FIELDS_H

#include <stdbool.h>
#include <stddef.h>

#include "tessera/base/json.h"

enum { IMAGE_NAME_MAX = 255 }; /* characters: names, tags, keys, owners, members */

/* Who may set a field, and when. */
enum field_class {
    FIELD_CUSTOM,
    FIELD_ID,
    FIELD_PLAIN,  /* may be set on create and patch */
    FIELD_FORMAT, /* may be set only before there is data */
    FIELD_OWNER,
    FIELD_HASH, /* read-only on patch, ignored on create */
    FIELD_READ_ONLY,
    FIELD_RESERVED,
    FIELD_LOCATIONS, /* reserved on create; patches have rules of their own */
};

enum value_kind {
    VALUE_CUSTOM,    /* the text of a custom property */
    VALUE_TEXT,      /* text of any length */
    VALUE_TEXT_NULL, /* or null; up to `max` characters */
    VALUE_TIME,      /* microseconds in the record, and text for clients */
    VALUE_UUID,
    VALUE_UUID_NULL,
    VALUE_BOOL,
    VALUE_COUNT, /* 0 .. 2^31 - 1 */
    VALUE_INT_NULL,
    VALUE_TAGS,
    VALUE_LOCATIONS,
    VALUE_WORD, /* one of `words` */
    VALUE_WORD_NULL,
};

enum field_flag {
    FIELD_STORED = 1,    /* every record has it */
    FIELD_LINK = 2,      /* a path in the API, which follows from the image's id */
    FIELD_BY_POLICY = 4, /* the policy may hide it from somebody who sees the image */
    FIELD_NOTIFIED = 8,  /* Glance's notifications have it, and so do webhooks */
};

/* The custom properties have this `place` among the fields. */
enum { IMAGE_PROPERTIES_PLACE = 7 };

struct image_field {
    const char *name;
    size_t name_size;
    enum field_class class;
    enum value_kind kind;
    unsigned flags;
    unsigned max;
    const char *description;  /* in the schema */
    const char *words;        /* "a|b|c" */
    const char *initial;      /* the word that a new image has */
    unsigned place;           /* in events and `image show`, from 1; 0: clients cannot change it */
    const char *in_event;     /* what the text of an event calls it */
    const char *label, *unit; /* of a VALUE_COUNT in `image show` */
};

/* In the order of the schema. A row without a name ends it. */
extern const struct image_field image_fields[];

/* These two return NULL if there is no such field. */
const struct image_field *image_field_find(const char *name);
const struct image_field *image_field_at(unsigned place);
unsigned image_fields_last_place(void);

/* Whether a client may give it a value both in a new image and by a patch. */
bool image_field_is_settable(const struct image_field *field);
bool image_field_takes_null(const struct image_field *field);
/* @word may be NULL. */
bool image_field_takes_word(const struct image_field *field, const char *word);

/* The stored fields of an image that is created at @now_us, before it gets the client's values. A
 * new reference, or NULL when out of memory. */
json_t *image_fields_new(int64_t now_us);
/* The value that clients see of a stored @field in @record. A new reference, or NULL when out
 * of memory. */
json_t *image_field_shown(const struct image_field *field, const json_t *record);
/* The stored form of a list of texts as tags: sorted, and without duplicates. A new reference, or
 * NULL when out of memory. */
json_t *image_fields_sorted_tags(const json_t *tags);

#endif
