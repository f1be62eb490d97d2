/* Reads a file of sections as Python's configparser does for Glance: keys have any case, a value
 * may go on in lines that are indented further, [DEFAULT] gives its values to all sections, and
 * %(key)s stands for another value. Private to identity/. */
#ifndef IDENTITY_SECTIONS_H
#define IDENTITY_SECTIONS_H

#include "tessera/base/buf.h"
#include "tessera/base/err.h"
#include "tessera/base/json.h"

/* Reads and overwrites a @text that text_clean has cleaned. A line that begins a section or sets
 * one of the @keys, which end with NULL, never continues a value. *@out is {"defaults": KEYS,
 * "sections": [{"name", "line", "keys": KEYS}]}. TSR_EINVAL with the line in @err. */
int sections_read(char *text, const char *const *keys, json_t **out, struct err *err);
/* Appends the value that @section of @file has for @key to @out, with a line feed between its
 * lines, and gives the line where it begins. A %(key)s that the file does not set stays as it is.
 * TSR_ENOENT: there is no such value. TSR_EINVAL: it refers to itself, or becomes too long. */
int sections_value(const json_t *file, const json_t *section, const char *key, struct buf *out,
                   unsigned *line_out);

#endif
