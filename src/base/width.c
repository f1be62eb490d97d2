#include "tessera/base/width.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/str.h"

struct range {
    uint32_t first, last;
};

/* Unicode 15: marks that combine, and characters without a width. */
static const struct range none[] = {
    {0x0300, 0x036f}, {0x0483, 0x0489},   {0x0591, 0x05bd}, {0x0610, 0x061a}, {0x064b, 0x065f},
    {0x0900, 0x0902}, {0x093c, 0x093c},   {0x0941, 0x0948}, {0x094d, 0x094d}, {0x0e31, 0x0e31},
    {0x0e34, 0x0e3a}, {0x0e47, 0x0e4e},   {0x1ab0, 0x1aff}, {0x1dc0, 0x1dff}, {0x200b, 0x200f},
    {0x202a, 0x202e}, {0x2060, 0x2064},   {0x20d0, 0x20ff}, {0xfe00, 0xfe0f}, {0xfe20, 0xfe2f},
    {0xfeff, 0xfeff}, {0xe0100, 0xe01ef},
};
/* East Asian Width W and F, and emoji. */
static const struct range wide[] = {
    {0x1100, 0x115f},   {0x231a, 0x231b},   {0x23e9, 0x23ec},   {0x2614, 0x2615},
    {0x26a1, 0x26a1},   {0x2705, 0x2705},   {0x274c, 0x274c},   {0x2795, 0x2797},
    {0x2b50, 0x2b50},   {0x2e80, 0x303e},   {0x3041, 0x4dbf},   {0x4e00, 0xa4cf},
    {0xa960, 0xa97f},   {0xac00, 0xd7a3},   {0xf900, 0xfaff},   {0xfe30, 0xfe6f},
    {0xff00, 0xff60},   {0xffe0, 0xffe6},   {0x1f300, 0x1f64f}, {0x1f680, 0x1f6ff},
    {0x1f900, 0x1f9ff}, {0x1fa70, 0x1faff}, {0x20000, 0x3fffd},
};

static bool is_in(const struct range *ranges, size_t count, uint32_t c)
{
    for (size_t i = 0; i < count && ranges[i].first <= c; i++) {
        if (c <= ranges[i].last) {
            return true;
        }
    }
    return false;
}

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

static size_t width_of(uint32_t c)
{
    return is_in(none, array_len(none), c) ? 0 : is_in(wide, array_len(wide), c) ? 2 : 1;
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
