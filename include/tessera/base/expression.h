/* The regular expressions of Glance's protected properties. Pure. */
#ifndef TESSERA_BASE_EXPRESSION_H
#define TESSERA_BASE_EXPRESSION_H

#include <stdbool.h>
#include <stddef.h>

#include "tessera/base/err.h"

/* Writes @text as regcomp reads it. TSR_EINVAL: regcomp has nothing like it. */
int expression_posix(const char *text, char *out, size_t size, struct err *err);
/* Whether a search, as Glance makes it, can find @text in names that do not begin with it. */
bool expression_floats(const char *text);
/* TSR_EINVAL: regcomp would need too much time or memory for @text. */
int expression_check_cost(const char *text, struct err *err);

#endif
