/* Locals that release themselves when their block ends, like jansson's json_auto_t, so that a
 * function can return early. Give each a value where you declare it, and do not jump past it with
 * `goto` or `case`. For views, see meta.h. */
#ifndef TESSERA_BASE_SCOPED_H
#define TESSERA_BASE_SCOPED_H

#include <stdlib.h>

#include "tessera/base/buf.h"

static inline void scoped_free(char **text)
{
    free(*text);
}

/* `char_auto_t *text = strdup(name);` */
#define char_auto_t char __attribute__((cleanup(scoped_free)))
/* `buf_auto_t text = {0};` To hand its memory on, use buf_detach. */
#define buf_auto_t struct buf __attribute__((cleanup(buf_free)))

/* Returns *@text, which its scope then no longer frees. To hand JSON on, use json_incref. */
static inline char *scoped_take(char **text)
{
    char *taken = *text;
    *text = NULL;
    return taken;
}

#endif
