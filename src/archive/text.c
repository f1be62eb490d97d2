#include "archive/text.h"

#include <string.h>

size_t text_encode(uint32_t c, char out[4])
{
    size_t size = c < 0x80 ? 1 : c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;
    for (size_t n = size - 1; n > 0; n--, c >>= 6) {
        out[n] = (char)(0x80 | (c & 0x3f));
    }
    out[0] = (char)(size == 1 ? c : (0xf00u >> size) | c);
    return size;
}

static void put(struct text *t, uint32_t byte)
{
    if (byte != 0) {
        t->take(t->arg, (char)byte);
    }
}

static void put_unit(struct text *t, uint32_t c)
{
    if (c == 0xfeff || (c & 0xfc00) == 0xd800) {
        t->surrogate = c & 0x3ff;
        return;
    }
    if ((c & 0xfc00) == 0xdc00) {
        c = 0x10000 + (t->surrogate << 10 | (c & 0x3ff));
    }
    char bytes[4];
    for (size_t n = 0, size = text_encode(c, bytes); n < size; n++) {
        put(t, (uint8_t)bytes[n]);
    }
}

static void take_byte(struct text *t, uint8_t byte)
{
    if (t->encoding == TEXT_BYTES || t->encoding == TEXT_UTF8) {
        put(t, byte);
    } else if (t->held_count == 0) {
        t->held[t->held_count++] = byte;
    } else {
        uint32_t first = t->held[--t->held_count], second = byte;
        put_unit(t, t->encoding == TEXT_BIG ? first << 8 | second : second << 8 | first);
    }
}

/* The first three bytes show the encoding. */
static void decide(struct text *t)
{
    uint8_t head[sizeof(t->held)];
    size_t count = t->held_count;
    memcpy(head, t->held, sizeof(head));
    t->held_count = 0;
    t->encoding = count < 2                                          ? TEXT_BYTES
                  : head[0] == 0 || memcmp(head, "\xfe\xff", 2) == 0 ? TEXT_BIG
                  : head[1] == 0 || memcmp(head, "\xff\xfe", 2) == 0 ? TEXT_LITTLE
                  : memcmp(head, "\xef\xbb\xbf", 3) == 0             ? TEXT_UTF8
                                                                     : TEXT_BYTES;
    for (size_t n = 0; n < count && t->encoding != TEXT_UTF8; n++) {
        take_byte(t, head[n]);
    }
}

void text_write(struct text *t, const void *data, size_t size)
{
    const uint8_t *bytes = data;
    for (size_t n = 0; n < size; n++) {
        if (t->encoding != TEXT_UNKNOWN) {
            take_byte(t, bytes[n]);
            continue;
        }
        t->held[t->held_count++] = bytes[n];
        if (t->held_count == sizeof(t->held)) {
            decide(t);
        }
    }
}

void text_end(struct text *t)
{
    if (t->encoding == TEXT_UNKNOWN) {
        decide(t);
    }
}
