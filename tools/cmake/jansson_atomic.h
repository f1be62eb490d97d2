/* Builds with the thread sanitizer read this before each source.
 *
 * jansson changes a reference count atomically, but first compares it with -1 by a plain read. That
 * race is harmless, yet a suppression for it would also hide the use of a value that another thread
 * has freed. So the count, which is jansson's only volatile member, is declared atomic here. */
#ifndef TOOLS_CMAKE_JANSSON_ATOMIC_H
#define TOOLS_CMAKE_JANSSON_ATOMIC_H

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <jansson_config.h>

/* Without the builtins, jansson uses ++ and --, which are atomic for such a member. */
#undef JSON_HAVE_ATOMIC_BUILTINS
#undef JSON_HAVE_SYNC_BUILTINS
#define JSON_HAVE_ATOMIC_BUILTINS 0
#define JSON_HAVE_SYNC_BUILTINS 0

#define volatile _Atomic
#include <jansson.h>
#undef volatile

#endif
