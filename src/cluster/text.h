/* Texts in buffers of a fixed size. Private to cluster/. */
#ifndef CLUSTER_TEXT_H
#define CLUSTER_TEXT_H

#include <string.h>

#include "tessera/base/str.h"

/* Removes a character at the end that was cut, because JSON would not take the text. */
static inline void text_end_whole(char *text)
{
    size_t size = strlen(text);
    while (!utf8_valid(text, size)) {
        size--;
    }
    text[size] = '\0';
}

#endif
