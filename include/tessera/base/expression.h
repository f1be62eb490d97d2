/* The regular expressions of Glance's protected properties. Pure. */
#ifndef TESSERA_BASE_EXPRESSION_H
#define TESSERA_BASE_EXPRESSION_H

#include <stdbool.h>
#include <stddef.h>

#include "tessera/base/err.h"

/* Writes @text as regcomp reads it. TSR_EINVAL: regcomp has nothing like it, or would need too much
 * time or memory. */
int expression_posix(const char *text, char *out, size_t size, struct err *err);
/* Whether a search, as Glance makes it, can find @text in names that do not begin with it. */
bool expression_floats(const char *text);

#endif
