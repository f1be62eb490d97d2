#include "archive/name.h"

#include <stdbool.h>
#include <string.h>

#include "tessera/base/str.h"

#define FNV_BASIS UINT64_C(14695981039346656037)
#define FNV_PRIME UINT64_C(1099511628211)

/* The upper half of the encoding that a zip has unless it says otherwise (APPNOTE, appendix D). */
static const uint16_t cp437[128] = {
    0x00c7, 0x00fc, 0x00e9, 0x00e2, 0x00e4, 0x00e0, 0x00e5, 0x00e7, 0x00ea, 0x00eb, 0x00e8, 0x00ef,
    0x00ee, 0x00ec, 0x00c4, 0x00c5, 0x00c9, 0x00e6, 0x00c6, 0x00f4, 0x00f6, 0x00f2, 0x00fb, 0x00f9,
    0x00ff, 0x00d6, 0x00dc, 0x00a2, 0x00a3, 0x00a5, 0x20a7, 0x0192, 0x00e1, 0x00ed, 0x00f3, 0x00fa,
    0x00f1, 0x00d1, 0x00aa, 0x00ba, 0x00bf, 0x2310, 0x00ac, 0x00bd, 0x00bc, 0x00a1, 0x00ab, 0x00bb,
    0x2591, 0x2592, 0x2593, 0x2502, 0x2524, 0x2561, 0x2562, 0x2556, 0x2555, 0x2563, 0x2551, 0x2557,
    0x255d, 0x255c, 0x255b, 0x2510, 0x2514, 0x2534, 0x252c, 0x251c, 0x2500, 0x253c, 0x255e, 0x255f,
    0x255a, 0x2554, 0x2569, 0x2566, 0x2560, 0x2550, 0x256c, 0x2567, 0x2568, 0x2564, 0x2565, 0x2559,
    0x2558, 0x2552, 0x2553, 0x256b, 0x256a, 0x2518, 0x250c, 0x2588, 0x2584, 0x258c, 0x2590, 0x2580,
    0x03b1, 0x00df, 0x0393, 0x03c0, 0x03a3, 0x03c3, 0x00b5, 0x03c4, 0x03a6, 0x0398, 0x03a9, 0x03b4,
    0x221e, 0x03c6, 0x03b5, 0x2229, 0x2261, 0x00b1, 0x2265, 0x2264, 0x2320, 0x2321, 0x00f7, 0x2248,
    0x00b0, 0x2219, 0x00b7, 0x221a, 0x207f, 0x00b2, 0x25a0, 0x00a0};

struct letters {
    const uint8_t *at, *end;
    bool utf8;
};

static struct letters letters_of(const char *text, size_t size)
{
    const uint8_t *at = (const uint8_t *)text;
    return (struct letters){at, at + size, utf8_valid(text, size)};
}

/* The next code point, or 0 at the end. */
static uint32_t next(struct letters *l)
{
    if (l->at == l->end) {
        return 0;
    }
    uint32_t c = *l->at++;
    if (c < 0x80 || !l->utf8) {
        return c < 0x80 ? c : cp437[c - 0x80];
    }
    unsigned more = c >= 0xf0 ? 3 : c >= 0xe0 ? 2 : 1;
    for (c &= 0x3fu >> more; more > 0; more--) {
        c = c << 6 | (*l->at++ & 0x3fu);
    }
    return c;
}

static uint64_t mix(uint64_t hash, uint32_t c)
{
    return (hash ^ (c >= 'A' && c <= 'Z' ? c + ('a' - 'A') : c)) * FNV_PRIME;
}

static bool is_slash(char c)
{
    return c == '/' || c == '\\';
}

/* Adds the segments of a path, without those that are empty or a dot. */
static uint64_t mix_path(uint64_t hash, const char *path, size_t size)
{
    for (size_t at = 0, end = 0; at < size; at = ++end) {
        while (end < size && !is_slash(path[end])) {
            end++;
        }
        if (end == at || (end == at + 1 && path[at] == '.')) {
            continue;
        }
        struct letters l = letters_of(path + at, end - at);
        for (uint32_t c = '/'; c != 0; c = next(&l)) {
            hash = mix(hash, c);
        }
    }
    return hash;
}

/* macOS writes an accented letter as the plain one and a combining mark. */
static uint64_t mix_ascii(struct letters l)
{
    uint64_t hash = FNV_BASIS;
    bool in_run = false;
    for (uint32_t c = next(&l), after; c != 0; c = after) {
        after = next(&l);
        bool other = c >= 0x80 || (after >= 0x300 && after < 0x370);
        hash = other && in_run ? hash : mix(hash, other ? 0x80 : c);
        in_run = other;
    }
    return hash;
}

/* Writes @c as UTF-8, or a ? for a control character, and returns the number of bytes. */
static size_t encode(uint32_t c, char out[4])
{
    c = c < ' ' || (c >= 0x7f && c < 0xa0) ? '?' : c;
    size_t size = c < 0x80 ? 1 : c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;
    for (size_t n = size - 1; n > 0; n--, c >>= 6) {
        out[n] = (char)(0x80 | (c & 0x3f));
    }
    out[0] = (char)(size == 1 ? c : (0xf00u >> size) | c);
    return size;
}

static void show(struct letters l, char out[NAME_SHOWN])
{
    char bytes[4];
    size_t left = 0, used = 0;
    struct letters again = l;
    for (uint32_t c; (c = next(&again)) != 0;) {
        left += encode(c, bytes);
    }
    if (left >= NAME_SHOWN) {
        used = 3;
        memset(out, '.', used);
    }
    for (uint32_t c; (c = next(&l)) != 0;) {
        size_t size = encode(c, bytes);
        if (used + left < NAME_SHOWN) {
            memcpy(out + used, bytes, size);
            used += size;
        }
        left -= size;
    }
    out[used] = 0;
}

const char *name_base(const char *path)
{
    const char *base = path + strlen(path);
    while (base > path && !is_slash(base[-1])) {
        base--;
    }
    return base;
}

struct name name_of(const char *beside, const char *path, size_t size)
{
    size_t at = size;
    while (at > 0 && !is_slash(path[at - 1])) {
        at--;
    }
    struct letters base = letters_of(path + at, size - at);
    uint64_t folder = mix_path(FNV_BASIS, beside, (size_t)(name_base(beside) - beside));
    struct name name = {.path = mix_path(folder, path, size),
                        .base = mix_path(FNV_BASIS, path + at, size - at),
                        .ascii = mix_ascii(base)};
    show(base, name.shown);
    return name;
}

enum likeness name_likeness(const struct name *a, const struct name *b)
{
    return a->ascii != b->ascii || a->ascii == 0 ? LIKE_NOT
           : a->base != b->base                  ? LIKE_ASCII
           : a->path != b->path                  ? LIKE_BASE
                                                 : LIKE_PATH;
}
