#include "identity/sections.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "tessera/base/str.h"

#define BLANKS " \t\v\f"

enum { LINE_SIZE = 2048, VALUE_MAX = 1 << 16, REFERENCES_DEEP_MAX = 10, REFERENCES_MAX = 1000 };

/* --- lines ---------------------------------------------------------------------------------- */

struct reading {
    json_t *file;
    json_t *keys;  /* of the current section: {key: {"line", "texts": [one for each line]}} */
    json_t *texts; /* of the value that may go on, or NULL */
    size_t indent; /* of that value's first line */
    unsigned line;
};

static int no_memory(struct err *err)
{
    return err_set(err, TSR_ENOMEM, "out of memory");
}

static size_t trimmed_size(const char *text, size_t size)
{
    while (size > 0 && strchr(BLANKS, text[size - 1]) != NULL) {
        size--;
    }
    return size;
}

/* Only a # behind a closing bracket and a blank begins a comment, since names may have one. */
static void cut_comment(char *line)
{
    for (char *at = strchr(line, ']'); at != NULL; at = strchr(at + 1, ']')) {
        size_t blanks = strspn(at + 1, BLANKS);
        if (blanks > 0 && at[1 + blanks] == '#') {
            at[1] = '\0';
        }
    }
}

static int begin_section(struct reading *r, char *line, struct err *err)
{
    cut_comment(line);
    char *end = strrchr(line, ']');
    if (end == NULL || end == line + 1) {
        return err_set(err, TSR_EINVAL, "line %u: [expression] is expected", r->line);
    }
    *end = '\0';
    r->texts = NULL;
    if (strcmp(line + 1, "DEFAULT") == 0) {
        r->keys = json_obj(r->file, "defaults");
        return 0;
    }
    json_t *section = json_pack("{s:s,s:i,s:{}}", "name", line + 1, "line", (int)r->line, "keys");
    r->keys = json_obj(section, "keys");
    return json_array_append_new(json_arr(r->file, "sections"), section) == 0 ? 0 : no_memory(err);
}

static void lower(char *text)
{
    for (; *text != '\0'; text++) {
        *text = (char)tolower((unsigned char)*text);
    }
}

static int begin_value(struct reading *r, char *line, struct err *err)
{
    size_t sign = strcspn(line, "=:");
    if (r->keys == NULL || sign == 0 || line[sign] == '\0') {
        return err_set(err, TSR_EINVAL, "line %u: %s is expected", r->line,
                       r->keys == NULL ? "[expression]" : "create, read, update or delete = WHO");
    }
    const char *text = line + sign + 1 + strspn(line + sign + 1, BLANKS);
    line[trimmed_size(line, sign)] = '\0';
    lower(line);
    if (json_object_get(r->keys, line) != NULL) {
        return err_set(err, TSR_EINVAL, "line %u: %.60s is there twice", r->line, line);
    }
    json_t *value = json_pack("{s:i,s:[s]}", "line", (int)r->line, "texts", text);
    r->texts = json_arr(value, "texts");
    return json_object_set_new(r->keys, line, value) == 0 ? 0 : no_memory(err);
}

static bool stands_alone(const char *line, const char *const *keys)
{
    size_t sign = strcspn(line, "=:"), size = trimmed_size(line, sign);
    for (; line[sign] != '\0' && *keys != NULL; keys++) {
        if (strlen(*keys) == size && strncasecmp(line, *keys, size) == 0) {
            return true;
        }
    }
    return line[0] == '[';
}

static int read_line(struct reading *r, char *line, const char *const *keys, struct err *err)
{
    size_t indent = strspn(line, BLANKS);
    line += indent;
    if (line[0] == '\0' || line[0] == '#' || line[0] == ';') {
        return 0;
    }
    if (r->texts != NULL && indent > r->indent && !stands_alone(line, keys)) {
        return json_array_append_new(r->texts, json_string(line)) == 0 ? 0 : no_memory(err);
    }
    r->indent = indent;
    return line[0] == '[' ? begin_section(r, line, err) : begin_value(r, line, err);
}

int sections_read(char *text, const char *const *keys, json_t **out, struct err *err)
{
    json_auto_t *file = json_pack("{s:{},s:[]}", "defaults", "sections");
    struct reading r = {.file = file};
    if (file == NULL) {
        return no_memory(err);
    }
    while (*text != '\0') {
        char *line = text;
        size_t size = strcspn(line, "\n");
        text += size + (line[size] == '\n');
        r.line++;
        if (size >= LINE_SIZE) {
            return err_set(err, TSR_EINVAL, "line %u: too long", r.line);
        }
        line[trimmed_size(line, size)] = '\0';
        int rv = read_line(&r, line, keys, err);
        if (rv != 0) {
            return rv;
        }
    }
    *out = json_incref(file);
    return 0;
}

/* --- values --------------------------------------------------------------------------------- */

struct expansion {
    const json_t *keys, *defaults;
    struct buf *out;
    unsigned references;
};

static const json_t *find(const struct expansion *e, const char *key)
{
    const json_t *own = json_obj(e->keys, key);
    return own != NULL ? own : json_obj(e->defaults, key);
}

/* The value that a %(key)s at @text names, or NULL. */
static const json_t *referred(const struct expansion *e, const char *text)
{
    char key[256] = "";
    if (!str_starts(text, "%(")) {
        return NULL;
    }
    size_t size = strcspn(text + 2, ")");
    if (size >= sizeof(key) || !str_starts(text + 2 + size, ")s")) {
        return NULL;
    }
    memcpy(key, text + 2, size);
    lower(key);
    return find(e, key);
}

static bool expand(struct expansion *e, const json_t *value, unsigned depth)
{
    const json_t *texts = json_arr(value, "texts");
    if (depth > REFERENCES_DEEP_MAX || ++e->references > REFERENCES_MAX) {
        return false;
    }
    for (size_t n = 0; n < json_array_size(texts); n++) {
        (void)buf_append_str(e->out, n > 0 ? "\n" : "");
        for (const char *at = json_string_value(json_array_get(texts, n)); *at != '\0'; at++) {
            const json_t *other = referred(e, at);
            if (other == NULL) {
                (void)buf_append(e->out, at, 1);
                at += str_starts(at, "%%");
            } else if (expand(e, other, depth + 1)) {
                at += strcspn(at, ")") + 1;
            } else {
                return false;
            }
        }
    }
    return e->out->size <= VALUE_MAX;
}

int sections_value(const json_t *file, const json_t *section, const char *key, struct buf *out,
                   unsigned *line_out)
{
    struct expansion e = {json_obj(section, "keys"), json_obj(file, "defaults"), out, 0};
    const json_t *value = find(&e, key);
    if (value == NULL) {
        return TSR_ENOENT;
    }
    *line_out = (unsigned)json_int(value, "line", 0);
    if (!expand(&e, value, 0)) {
        return TSR_EINVAL;
    }
    return out->failed ? TSR_ENOMEM : 0;
}
