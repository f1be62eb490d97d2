/* Jansson's parser copies each character several times. Nearly all that hosts tell each other is
 * compact ASCII without escapes or fractions, and this file builds the same values from that
 * directly. Jansson gets all other texts, and so finds every error. The linker sends the calls here
 * (CMakeLists.txt). */
#include <string.h>

#include "shortcuts.h"
#include "tessera/base/json.h"

enum { DIGITS_MAX = 18 };

struct text {
    const char *at, *end;
};

/* Each of these returns NULL or false for whatever is not plain. */
static json_t *read_value(struct text *t);

static bool skip(struct text *t, char c)
{
    bool there = t->at < t->end && *t->at == c;
    t->at += there;
    return there;
}

static const char *read_string(struct text *t, size_t *size)
{
    if (!skip(t, '"')) {
        return NULL;
    }
    const char *from = t->at, *to = from;
    while (to < t->end && *to != '"' && *to != '\\' && *to >= ' ' && *to <= '~') {
        to++;
    }
    *size = (size_t)(to - from);
    t->at = to;
    return skip(t, '"') ? from : NULL;
}

static json_t *read_integer(struct text *t)
{
    bool negative = skip(t, '-');
    const char *from = t->at;
    json_int_t n = 0;
    while (t->at < t->end && *t->at >= '0' && *t->at <= '9' && t->at - from < DIGITS_MAX) {
        n = n * 10 + (*t->at++ - '0');
    }
    bool plain = t->at > from && (*from != '0' || t->at == from + 1);
    return plain ? json_integer(negative ? -n : n) : NULL;
}

static json_t *read_word(struct text *t, const char *word, json_t *value)
{
    while (*word != '\0' && skip(t, *word)) {
        word++;
    }
    return *word == '\0' ? value : NULL;
}

static bool read_item(struct text *t, json_t *into)
{
    size_t size = 0, before = json_object_size(into);
    if (json_is_array(into)) {
        return json_array_append_new(into, read_value(t)) == 0;
    }
    const char *key = read_string(t, &size);
    return key != NULL && skip(t, ':') &&
           json_object_setn_new_nocheck(into, key, size, read_value(t)) == 0 &&
           json_object_size(into) > before;
}

static json_t *read_items(struct text *t, json_t *into, char last)
{
    bool good = true;
    if (!skip(t, last)) {
        do {
            good = read_item(t, into);
        } while (good && skip(t, ','));
        good = good && skip(t, last);
    }
    if (!good) {
        json_decref(into);
    }
    return good ? into : NULL;
}

static json_t *read_value(struct text *t)
{
    size_t size = 0;
    const char *string = NULL;
    switch (t->at < t->end ? *t->at : '\0') {
    case '{':
        t->at++;
        return read_items(t, json_object(), '}');
    case '[':
        t->at++;
        return read_items(t, json_array(), ']');
    case '"':
        string = read_string(t, &size);
        return string != NULL ? json_stringn_nocheck(string, size) : NULL;
    case 't':
        return read_word(t, "true", json_true());
    case 'f':
        return read_word(t, "false", json_false());
    case 'n':
        return read_word(t, "null", json_null());
    default:
        return read_integer(t);
    }
}

json_t *__real_json_loadb(const char *data, size_t size, size_t flags, json_error_t *error);
json_t *__wrap_json_loadb(const char *data, size_t size, size_t flags, json_error_t *error);

json_t *__wrap_json_loadb(const char *data, size_t size, size_t flags, json_error_t *error)
{
    struct text t = {data, data + size};
    bool usual = flags == (JSON_REJECT_DUPLICATES | JSON_DECODE_ANY) && !shortcuts_off;
    json_t *value = usual ? read_value(&t) : NULL;
    if (value != NULL && t.at == t.end) {
        return value;
    }
    json_decref(value);
    return __real_json_loadb(data, size, flags, error);
}
