/* The options that describe an image, for `image upload`, `image set` and `image list`. */
#ifndef CLI_IMAGE_FIELDS_H
#define CLI_IMAGE_FIELDS_H

#include "cli/cli.h"

/* Takes the options out of the words, and sets the Image API's fields in @fields. Returns false,
 * with the reason printed, if a value is wrong. */
bool fields_take(struct cli *cli, json_t *fields);
/* The same for the four flags of the visibility. */
bool fields_take_visibility(struct cli *cli, json_t *fields);
/* The same for --property alone. The last value for a key counts, and *replaced_out (which may be
 * NULL) is set if it has replaced another one. */
bool fields_take_properties(struct cli *cli, json_t *fields, bool *replaced_out);
/* Replaces a project's name in "owner" with its id. Call it after the login. */
int fields_resolve(struct cli *cli, json_t *fields);
/* The same for a filter, which may also name a project that was deleted. */
int fields_resolve_filter(struct cli *cli, json_t *fields);
/* Takes each use of a repeatable option, and appends its value to @values. */
bool fields_take_all(struct cli *cli, const char *option, json_t *values);
/* Whether @key can name a property. If not, it prints the reason. */
bool fields_is_property(const char *key);

#endif
