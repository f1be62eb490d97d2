#include "tessera/base/width.h"

#include <stdint.h>
#include <string.h>
#include <wchar.h>

#include "base/unicode_locale.h"
#include "tessera/base/str.h"

/* The character at @p, which is valid UTF-8; *size_out: its bytes. */
static uint32_t character(const char *p, size_t *size_out)
{
    const unsigned char *c = (const unsigned char *)p;
    size_t size = c[0] < 0x80 ? 1 : c[0] < 0xe0 ? 2 : c[0] < 0xf0 ? 3 : 4;
    uint32_t value = size == 1 ? c[0] : c[0] & (0x7fu >> size);
    for (size_t i = 1; i < size; i++) {
        value = value << 6 | (c[i] & 0x3fu);
    }
    *size_out = size;
    return value;
}

/* A character that the system does not know, or cannot print, counts as one column. */
static size_t width_of(uint32_t c)
{
    locale_t before = uselocale(unicode_locale());
    int width = wcwidth((wchar_t)c);
    (void)uselocale(before);
    return width >= 0 ? (size_t)width : 1;
}

size_t text_start(const char *text, size_t columns)
{
    size_t at = 0, used = 0, size, all = strlen(text);
    if (!utf8_valid(text, all)) {
        return all < columns ? all : columns;
    }
    while (text[at] != '\0') {
        used += width_of(character(text + at, &size));
        if (used > columns) {
            break;
        }
        at += size;
    }
    return at;
}

size_t text_width(const char *text)
{
    size_t width = 0, size, all = strlen(text);
    if (!utf8_valid(text, all)) {
        return all;
    }
    for (const char *p = text; *p != '\0'; p += size) {
        width += width_of(character(p, &size));
    }
    return width;
}

/* The offset of the longest end of @text that takes at most @columns. It does not begin with an
 * accent. */
static size_t text_end(const char *text, size_t columns)
{
    size_t at = 0, size, left = text_width(text);
    if (!utf8_valid(text, strlen(text))) {
        return left > columns ? left - columns : 0;
    }
    for (; text[at] != '\0'; at += size) {
        size_t width = width_of(character(text + at, &size));
        if (left <= columns && width > 0) {
            break;
        }
        left -= width;
    }
    return at;
}

void text_cut(char *text, size_t columns)
{
    enum { DOTS = 3 };
    if (text_width(text) <= columns) {
        return;
    }
    size_t room = columns > DOTS ? columns - DOTS : 0;
    size_t head = text_start(text, room / 2), tail = text_end(text, room - room / 2);
    size_t dots = tail - head < DOTS ? tail - head : DOTS; /* the text must not grow */
    memset(text + head, '.', dots);
    memmove(text + head + dots, text + tail, strlen(text + tail) + 1);
}
