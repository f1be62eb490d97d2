/* Compares and copies the metadata of images between image services. */
#ifndef TESSERA_CLIENT_METADATA_H
#define TESSERA_CLIENT_METADATA_H

#include <stdbool.h>

#include "tessera/base/json.h"

/* Returns what a client may set in a new image that is like @record. That leaves out what the
 * service finds out itself, and `protected`, which is set last. New reference. */
json_t *metadata_settable(const json_t *record);
/* Returns all metadata of @image (as its service lists it) that a client may set, with the owner's
 * id in Tessera. @projects maps the ids here to those in Tessera (NULL: they are the same). New
 * reference. */
json_t *metadata_of(const json_t *image, const json_t *projects);
/* Returns the project's id in Tessera. Borrowed from one of the arguments. */
const char *metadata_project(const json_t *projects, const char *id);
/* Returns the JSON patch that turns the metadata @from into @to. It is empty if they are equal. */
json_t *metadata_patch(const json_t *from, const json_t *to);
/* Lists the names of the fields that differ: "owner, tags". */
void metadata_differences(const json_t *patch, char *out, size_t room);

bool metadata_has_data(const json_t *image);

#endif
