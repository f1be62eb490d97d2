#include "cli/env_file.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

static const char blanks[] = " \t", line_ends[] = "\r\n", escaped[] = "\"\\`$";

/* @at is behind the opening @quote. Returns the place behind the closing one, or NULL. */
static const char *read_quoted(const char *at, char quote, struct buf *value)
{
    for (; *at != quote; at++) {
        if (*at == '\0') {
            return NULL;
        }
        bool escapes = quote == '"' && at[0] == '\\' && at[1] != '\0';
        if (escapes && at[1] == '\n') {
            at++;
            continue;
        }
        if (escapes && strchr(escaped, at[1]) != NULL) {
            at++;
        }
        (void)buf_append(value, at, 1);
    }
    return at + 1;
}

/* Returns the end of the value that begins at @at, or NULL if it would swallow a further line. */
static const char *read_value(const char *at, struct buf *value)
{
    at += strspn(at, blanks);
    while (*at == '"' || *at == '\'') {
        at = read_quoted(at + 1, *at, value);
        if (at == NULL) {
            return NULL;
        }
        at += strspn(at, blanks);
    }
    size_t kept = value->size; /* without the blanks at its end */
    for (; *at != '\0' && strchr(line_ends, *at) == NULL; at++) {
        bool escapes = *at == '\\';
        if (escapes && *++at == '\0') {
            return NULL;
        }
        if (strchr(line_ends, *at) == NULL) {
            (void)buf_append(value, at, 1);
        }
        if (escapes || strchr(blanks, *at) == NULL) {
            kept = value->size;
        }
    }
    value->size = kept;
    return at;
}

struct assignment {
    const char *begin, *end;
    char *value; /* NULL: there is none */
};

/* If there is none, begin and end are where one can be added. */
static struct assignment find_last(const char *text, const char *name)
{
    struct assignment last = {0};
    const char *at = text + strspn(text, " \t\r\n");
    while (*at != '\0') {
        buf_auto_t value = {0};
        const char *end = at + strcspn(at, line_ends), *sign = at + strcspn(at, "=\r\n");
        bool assigns = *at != '#' && *at != ';' && *sign == '=';
        if (assigns) {
            end = read_value(sign + 1, &value);
        }
        if (end == NULL) {
            break;
        }
        size_t size = strlen(name);
        if (assigns && strncmp(at, name, size) == 0 &&
            at + size + strspn(at + size, blanks) == sign) {
            free(last.value);
            last = (struct assignment){
                at, end, tsr_need(strndup(value.size > 0 ? value.data : "", value.size))};
        }
        at = end + strspn(end, " \t\r\n");
    }
    if (last.value == NULL) {
        last.begin = last.end = at;
    }
    return last;
}

char *env_file_get(const char *text, const char *name, const char *fallback)
{
    char *value = find_last(text, name).value;
    return value != NULL ? value : tsr_need(strdup(fallback));
}

static void append_value(struct buf *out, const char *value)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-";
    if (value[strspn(value, plain)] == '\0') {
        (void)buf_append_str(out, value);
        return;
    }
    (void)buf_append_str(out, "\"");
    for (const char *at = value; *at != '\0'; at++) {
        (void)buf_printf(out, strchr(escaped, *at) != NULL ? "\\%c" : "%c", *at);
    }
    (void)buf_append_str(out, "\"");
}

char *env_file_set(const char *text, const char *name, const char *value)
{
    struct buf out = {0};
    struct assignment old = find_last(text, name);
    bool is_new = old.value == NULL;
    free(old.value);
    (void)buf_append(&out, text, (size_t)(old.begin - text));
    bool continued = out.size >= 2 && strcmp(out.data + out.size - 2, "\\\n") == 0;
    if (is_new && out.size > 0 && (old.begin[-1] != '\n' || continued)) {
        (void)buf_append_str(&out, "\n");
    }
    (void)buf_printf(&out, "%s=", name);
    append_value(&out, value);
    (void)buf_printf(&out, "%s%s", is_new ? "\n" : "", old.end);
    tsr_assert(!out.failed);
    return buf_detach(&out, NULL);
}

/* --- the words of a value ------------------------------------------------------------------- */

static const char *find_word(const char *value, const char *word)
{
    size_t size = strlen(word);
    for (const char *at = strstr(value, word); at != NULL; at = strstr(at + 1, word)) {
        if ((at == value || isspace((unsigned char)at[-1])) &&
            (at[size] == '\0' || isspace((unsigned char)at[size]))) {
            return at;
        }
    }
    return NULL;
}

bool env_file_has_word(const char *value, const char *word)
{
    return find_word(value, word) != NULL;
}

char *env_file_with_word(const char *value, const char *word, bool present)
{
    char *out = tsr_need(calloc(strlen(value) + strlen(word) + 2, 1)), *end = out;
    for (const char *at = find_word(value, word); at != NULL; at = find_word(value, word)) {
        end = mempcpy(end, value, (size_t)(at - value));
        value = at + strlen(word);
        value += strspn(value, " \t");
    }
    end = stpcpy(end, value);
    while (end > out && isspace((unsigned char)end[-1])) {
        *--end = '\0';
    }
    if (present) {
        (void)stpcpy(end > out ? stpcpy(end, " ") : end, word);
    }
    return out;
}
