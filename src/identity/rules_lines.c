/* Policy files that only look like YAML: with uneven indentation, tabs, curly quotes, or a bare @
 * or ! as a rule. Released versions accept them, so this reader must not change. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "identity/rules_file.h"
#include "tessera/base/text_file.h"

enum { LINE_MAX_SIZE = 16384 };

static char *trimmed(char *text)
{
    while (isspace((unsigned char)*text)) {
        text++;
    }
    size_t n = strlen(text);
    while (n > 0 && isspace((unsigned char)text[n - 1])) {
        text[--n] = '\0';
    }
    return text;
}

/* Finds the end of a value that may be in quotes, and removes the quotes. NULL: they are not
 * closed. */
static char *scalar(char *text, char **value_out)
{
    char quote = *text;
    if (quote != '"' && quote != '\'') {
        return NULL;
    }
    char *to = text, *from = text + 1;
    *value_out = text;
    for (; *from != '\0'; from++) {
        if (*from == quote && quote == '\'' && from[1] == '\'') {
            from++;
        } else if (*from == '\\' && quote == '"' && from[1] != '\0') {
            from++;
        } else if (*from == quote) {
            *to = '\0';
            return from + 1;
        }
        *to++ = *from;
    }
    return NULL;
}

/* Splits `name: rule` at the colon. Both may be in quotes. NULL: there is no colon. */
static char *split(char *line, char **name_out)
{
    char *rest;
    *name_out = line;
    if (*line == '"' || *line == '\'') {
        rest = scalar(line, name_out);
        rest = rest != NULL ? rest + strspn(rest, " \t") : NULL;
        return rest != NULL && *rest == ':' ? rest + 1 : NULL;
    }
    rest = strstr(line, ": ");
    if (rest == NULL && line[strlen(line) - 1] == ':') {
        rest = line + strlen(line) - 1;
    }
    if (rest == NULL) {
        return NULL;
    }
    *rest = '\0';
    return rest + 1;
}

static int read_line(const struct rules_sink *sink, char *line, struct err *err)
{
    text_straighten(line, "#");
    char *name, *value = split(line, &name), *comment;
    if (value == NULL) {
        return err_set(err, TSR_EINVAL, "name: rule is expected");
    }
    value = trimmed(value);
    text_straighten(value, "#");
    if (*value == '"' || *value == '\'') {
        char *end = scalar(value, &value);
        end = end != NULL ? trimmed(end) : NULL;
        if (end == NULL || (*end != '\0' && *end != '#')) {
            return err_set(err, TSR_EINVAL, "the quotes do not close");
        }
    } else if (*value != '\0' && strchr("|>[{&*", *value) != NULL) {
        return err_set(err, TSR_EINVAL, "a rule is one line of text");
    } else if ((comment = strstr(value, " #")) != NULL) {
        *comment = '\0';
        value = trimmed(value);
    }
    return sink->add(sink->arg, trimmed(name), value, err);
}

struct lines {
    char *next;      /* the text that is still to be read */
    unsigned number; /* of the line that was read last */
    /* indentation of the first rule; a line that is indented more continues a rule */
    size_t indent;
    bool begun;
};

static char *take_line(struct lines *in)
{
    char *line = in->next;
    in->next += strcspn(line, "\n");
    if (*in->next == '\n') {
        *in->next++ = '\0';
    }
    in->number++;
    return line;
}

/* Whether the next line continues the rule above it, as PyYAML wraps long ones. */
static bool goes_on(const struct lines *in)
{
    size_t indent = strspn(in->next, " "), size = strcspn(in->next, "\n");
    const char *text = in->next + indent, *colon = strstr(text, ": ");
    bool names =
        (colon != NULL && colon < in->next + size) || (size > 0 && in->next[size - 1] == ':');
    return in->begun && indent > in->indent && indent < size && *text != '#' && !names;
}

/* Reads one rule and joins its lines into @out. False: it does not fit. */
static bool take_rule(struct lines *in, char *out, size_t room)
{
    char *line = take_line(in);
    size_t used = strlen(line);
    if (used >= room) {
        return false;
    }
    memcpy(out, line, used + 1);
    while (goes_on(in)) {
        line = trimmed(take_line(in));
        /* In double quotes, a backslash at the end of a line removes the line break. */
        bool glued = used > 0 && out[used - 1] == '\\';
        used -= glued;
        if (used + strlen(line) + 2 > room) {
            return false;
        }
        used += (size_t)snprintf(out + used, room - used, "%s%s", glued ? "" : " ", line);
    }
    return true;
}

int rules_lines_read(const struct rules_sink *sink, char *text, struct err *err)
{
    char line[LINE_MAX_SIZE];
    struct lines in = {.next = text};
    while (*in.next != '\0') {
        struct err why = {0};
        size_t indent = strspn(in.next, " ");
        unsigned number = in.number + 1;
        if (in.next[indent] == '#' || in.next[indent] == '\n') {
            (void)take_line(&in);
            continue;
        }
        in.indent = in.begun ? in.indent : indent;
        in.begun = true;
        if (!take_rule(&in, line, sizeof(line))) {
            return err_set(err, TSR_EINVAL, "line %u: longer than %d bytes", number,
                           LINE_MAX_SIZE - 1);
        }
        char *start = trimmed(line);
        if (*start == '\0' || *start == '#' || strcmp(start, "---") == 0) {
            continue;
        }
        int rv = read_line(sink, start, &why);
        if (rv != 0) {
            return err_set(err, rv, "line %u: %.220s", number, why.msg);
        }
    }
    return 0;
}
