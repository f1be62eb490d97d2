#include "tessera/base/text_file.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/err.h"
#include "tessera/base/redact.h"
#include "tessera/base/str.h"

static const char spaces[] = " \t\v\f";

/* --- the whole text ------------------------------------------------------------------------- */

/* The size of the character at @text; 0: this is not UTF-8. */
static size_t character(const char *text, size_t left)
{
    unsigned char first = (unsigned char)text[0];
    size_t n = first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    return n <= left && utf8_valid(text, n) ? n : 0;
}

/* The replacement for a character that looks like a space or like nothing. */
static const char *plain(const char *text, size_t size)
{
    static const char *const table[][2] = {
        {"\xc2\xa0", " "},     /* no-break space */
        {"\xe2\x80\x87", " "}, /* figure space */
        {"\xe2\x80\xaf", " "}, /* narrow no-break space */
        {"\xe2\x80\x8b", ""},  /* zero width space */
        {"\xe2\x81\xa0", ""},  /* word joiner */
        {"\xef\xbb\xbf", ""},  /* byte-order mark, in the middle where files were joined */
    };
    for (size_t i = 0; i < array_len(table); i++) {
        if (strlen(table[i][0]) == size && memcmp(table[i][0], text, size) == 0) {
            return table[i][1];
        }
    }
    return NULL;
}

int text_clean(char *text, size_t size, enum text_kind kind, struct err *err)
{
    unsigned line = 1;
    size_t to = 0, n;
    for (size_t at = size >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0; at < size;
         at += n) {
        n = character(text + at, size - at);
        if (n == 0) {
            return err_set(err, TSR_EINVAL,
                           "line %u: byte 0x%02X is not UTF-8: save the file as UTF-8", line,
                           (unsigned char)text[at]);
        }
        if (text[at] == 0) {
            return err_set(err, TSR_EINVAL, "line %u: a 0 byte: save the file as text in UTF-8",
                           line);
        }
        if (text[at] == '\r') { /* Windows ends lines with "\r\n", old programs with "\r" alone */
            n += at + 1 < size && text[at + 1] == '\n';
            text[to++] = '\n';
            line++;
            continue;
        }
        line += text[at] == '\n';
        const char *other = kind == TEXT_LINES && n > 1 ? plain(text + at, n) : NULL;
        size_t out = other != NULL ? strlen(other) : n;
        memmove(text + to, other != NULL ? other : text + at, out);
        to += out;
    }
    text[to] = 0;
    return 0;
}

int text_secret(char *text, size_t size, struct err *err)
{
    size_t line = 0;
    while (line < size && text[line] != '\n' && text[line] != '\r') {
        line++;
    }
    return text_clean(text, line, TEXT_SECRET, err);
}

/* --- lines ------------------------------------------------------------------------------------ */

static void trim_end(char *text)
{
    size_t n = strlen(text);
    while (n > 0 && strchr(spaces, text[n - 1]) != NULL) {
        n--;
    }
    text[n] = 0;
}

static bool is_mark(char c, const char *marks)
{
    return c != 0 && strchr(marks, c) != NULL;
}

char *text_next(struct text_lines *lines)
{
    while (lines->next != NULL && *lines->next != 0) {
        char *line = lines->next, *end = strchr(line, '\n');
        lines->next = end != NULL ? end + 1 : NULL;
        lines->number++;
        if (end != NULL) {
            *end = 0;
        }
        size_t indent = strspn(line, spaces);
        line += indent;
        trim_end(line);
        if (*line != 0 && !is_mark(*line, lines->marks)) {
            lines->indented = indent > 0;
            return line;
        }
    }
    return NULL;
}

/* --- values ----------------------------------------------------------------------------------- */

/* The quote that closes the one at @open, or NULL. */
static char *closing(char *open)
{
    return strchr(open + 1, *open);
}

/* The quotes that word processors and websites make of " and '. */
static bool is_curly(const char *p)
{
    return (unsigned char)p[0] == 0xe2 && (unsigned char)p[1] == 0x80 &&
           (unsigned char)p[2] >= 0x98 && (unsigned char)p[2] <= 0x9f;
}

static bool same_kind(const char *one, const char *other)
{
    enum { DOUBLE = 4 }; /* U+2018 to U+201B are single, U+201C to U+201F double */
    return ((unsigned char)one[2] & DOUBLE) == ((unsigned char)other[2] & DOUBLE);
}

/* Whether a value or an item ends in front of @p. */
static bool ends_here(const char *p, const char *marks)
{
    const char *next = p + strspn(p, spaces);
    return *next == 0 || *next == ',' || *next == ':' || (next > p && is_mark(*next, marks));
}

void text_straighten(char *value, const char *marks)
{
    enum { CURLY = 3 };
    bool fresh = true; /* at the start, or after a comma */
    for (char *p = value; *p != 0; p++) {
        char *end = fresh && is_curly(p) ? p + CURLY : NULL;
        while (end != NULL && *end != 0 &&
               !(is_curly(end) && same_kind(p, end) && ends_here(end + CURLY, marks))) {
            end++;
        }
        if (end != NULL && *end != 0) {
            char quote = (unsigned char)p[2] < 0x9c ? '\'' : '"';
            size_t within = (size_t)(end - p) - CURLY;
            *p = quote;
            memmove(p + 1, p + CURLY, within);
            p += 1 + within;
            *p = quote;
            memmove(p + 1, end + CURLY, strlen(end + CURLY) + 1);
        }
        fresh = *p == ',' || (fresh && strchr(spaces, *p) != NULL);
    }
}

/* Ends @value where a comment begins. A quote only counts at the beginning of a word, so "John's"
 * has none. */
static int cut_comment(char *value, const char *marks, struct err *err)
{
    bool fresh = true; /* at the start, or after white space or a comma */
    for (char *p = value; *p != 0; p++) {
        if (fresh && is_mark(*p, marks)) {
            *p = 0;
            break;
        }
        if (fresh && (*p == '"' || *p == '\'')) {
            char *end = closing(p);
            if (end == NULL && p == value) {
                char shown[41];
                return err_set(err, TSR_EINVAL, "the quote before %s is not closed",
                               redact_url(p + 1, shown, sizeof(shown)));
            }
            p = end != NULL ? end : p;
        }
        fresh = strchr(spaces, *p) != NULL || *p == ',';
    }
    trim_end(value);
    return 0;
}

/* Removes the quotes if one pair encloses everything. */
static void unquote(char *value)
{
    size_t size = strlen(value);
    if (size >= 2 && (*value == '"' || *value == '\'') && closing(value) == value + size - 1) {
        memmove(value, value + 1, size - 2);
        value[size - 2] = 0;
    }
}

int text_value(char *value, const char *marks, struct err *err)
{
    text_straighten(value, marks);
    int rv = cut_comment(value, marks, err);
    if (rv == 0) {
        unquote(value);
    }
    return rv;
}

int text_list(char *value, const char *marks, struct err *err)
{
    int rv = text_value(value, marks, err);
    char *to = value, *item = value;
    while (rv == 0 && item != NULL) {
        char *end = strchr(item, ',');
        if (end != NULL) {
            *end = 0;
        }
        item += strspn(item, spaces);
        trim_end(item);
        unquote(item);
        if (*item == '"' || *item == '\'') {
            char shown[41];
            return err_set(err, TSR_EINVAL, "%s: a quote encloses one item of a list",
                           redact_url(item, shown, sizeof(shown)));
        }
        size_t size = strlen(item);
        memmove(to, item, size);
        to += size;
        *to = end != NULL ? ',' : 0;
        to += end != NULL;
        item = end != NULL ? end + 1 : NULL;
    }
    return rv;
}
