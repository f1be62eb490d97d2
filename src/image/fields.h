/* Checks what clients put into an image: its fields (model/image_fields.h) and custom properties.
 * Pure. */
#ifndef IMAGE_FIELDS_H
#define IMAGE_FIELDS_H

#include "tessera/identity/rules.h"
#include "tessera/image.h"
#include "tessera/model/image_fields.h"

enum {
    IMAGE_PROPERTY_MAX = 65535, /* bytes of a custom property's value */
    IMAGE_SHORT = 128,
};

enum field_class field_class(const char *name);
/* Whether the protection of properties lets @caller do @act. It does not apply to the service's own
 * properties, of which clients can write only the history. */
bool field_allowed(const struct caller *caller, enum property_act act, const char *name,
                   const json_t *image);
/* Checks type, range, length and allowed words of @value for the field or custom property @name.
 * TSR_EINVAL. */
int field_check(const char *name, const json_t *value, struct err *err);
/* A checked value in its stored form: whole numbers as integers, tags sorted and without
 * duplicates. A new reference, or NULL when out of memory. */
json_t *field_value(const char *name, const json_t *value);
/* A copy for messages, cut between characters. */
const char *field_short(const char *text, char out[IMAGE_SHORT]);
/* Leaves out white space at both ends of @text, which has @size bytes. */
void field_strip(const char **text, size_t *size);
/* Text of 1 .. IMAGE_NAME_MAX characters. */
bool field_name_ok(const char *text);

#endif
