/* Reads a rule by recursive descent: or < and < not < ( ... ) | check. */
#include "tessera/model/rule.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

struct reader_state {
    const char *at;
    struct rule_tree *tree;
    int depth;
    struct err *err;
    int rv;
};

static int fail(struct reader_state *s, int code, const char *what)
{
    if (s->rv == 0) {
        s->rv = err_set(s->err, code, "%s near \"%.40s\"", what, s->at);
    }
    return -1;
}

static int node_new(struct reader_state *s, enum rule_kind kind, int left, int right)
{
    if (s->tree->count == RULE_NODES_MAX) {
        return fail(s, TSR_EINVAL, "the rule is too long");
    }
    s->tree->nodes[s->tree->count] = (struct rule_node){.kind = kind, .left = left, .right = right};
    return s->tree->count++;
}

static void skip_blanks(struct reader_state *s)
{
    while (isspace((unsigned char)*s->at)) {
        s->at++;
    }
}

/* Whether the next word is @text, and if so, skips it. */
static bool word(struct reader_state *s, const char *text)
{
    size_t size = strlen(text);
    skip_blanks(s);
    if (strncasecmp(s->at, text, size) != 0 ||
        (s->at[size] != '\0' && strchr(" \t\r\n(", s->at[size]) == NULL)) {
        return false;
    }
    s->at += size;
    return true;
}

/* The size of the check at s->at. It ends at a blank or a parenthesis outside of quotes and
 * %(...)s. */
static size_t check_size(const char *text)
{
    char quote = '\0';
    int open = 0;
    size_t i = 0;
    for (; text[i] != '\0'; i++) {
        char c = text[i];
        if (quote != '\0') {
            quote = c == quote ? '\0' : quote;
        } else if (c == '\'' || c == '"') {
            quote = c;
        } else if (c == '(' && i > 0 && text[i - 1] == '%') {
            open = 1;
        } else if (c == ')' && open != 0) {
            open = 0;
        } else if (isspace((unsigned char)c) || c == '(' || c == ')') {
            break;
        }
    }
    return i;
}

/* The colon between key and value, outside of quotes. */
static const char *colon_of(const char *text, size_t size)
{
    char quote = '\0';
    for (size_t i = 0; i < size; i++) {
        if (quote != '\0') {
            quote = text[i] == quote ? '\0' : quote;
        } else if (text[i] == '\'' || text[i] == '"') {
            quote = text[i];
        } else if (text[i] == ':') {
            return text + i;
        }
    }
    return NULL;
}

static enum rule_kind kind_of(const char *key)
{
    return strcmp(key, "role") == 0   ? RULE_ROLE
           : strcmp(key, "rule") == 0 ? RULE_NAMED
                                      : RULE_CHECK;
}

static int check(struct reader_state *s)
{
    size_t size = check_size(s->at);
    const char *colon = colon_of(s->at, size);
    if (size == 1 && (*s->at == '@' || *s->at == '!')) {
        return node_new(s, *s->at++ == '@' ? RULE_TRUE : RULE_FALSE, -1, -1);
    }
    if (size == 0 || colon == NULL || colon == s->at || colon == s->at + size - 1) {
        return fail(s, TSR_EINVAL, "a check like role:member is expected");
    }
    char *key = strndup(s->at, (size_t)(colon - s->at));
    char *value = strndup(colon + 1, size - (size_t)(colon + 1 - s->at));
    int n = key != NULL && value != NULL ? node_new(s, kind_of(key), -1, -1)
                                         : fail(s, TSR_ENOMEM, "out of memory");
    if (n < 0) {
        free(key);
        free(value);
        return -1;
    }
    s->tree->nodes[n].key = key;
    s->tree->nodes[n].value = value;
    s->at += size;
    return n;
}

static int either(struct reader_state *s);

static int single(struct reader_state *s)
{
    int n;
    if (++s->depth > RULE_DEPTH_MAX) {
        return fail(s, TSR_EINVAL, "the rule is too deep");
    }
    if (word(s, "not")) {
        int inner = single(s);
        n = inner < 0 ? -1 : node_new(s, RULE_NOT, inner, -1);
    } else if (*s->at == '(') {
        s->at++;
        n = either(s);
        skip_blanks(s);
        if (n >= 0 && *s->at++ != ')') {
            s->at--;
            return fail(s, TSR_EINVAL, "a parenthesis is not closed");
        }
    } else {
        n = check(s);
    }
    s->depth--;
    return n;
}

static int both(struct reader_state *s)
{
    int left = single(s);
    while (left >= 0 && word(s, "and")) {
        int right = single(s);
        left = right < 0 ? -1 : node_new(s, RULE_AND, left, right);
    }
    return left;
}

static int either(struct reader_state *s)
{
    int left = both(s);
    while (left >= 0 && word(s, "or")) {
        int right = both(s);
        left = right < 0 ? -1 : node_new(s, RULE_OR, left, right);
    }
    return left;
}

int rule_parse(const char *text, struct rule_tree *out, struct err *err)
{
    struct reader_state s = {.at = text, .tree = out, .err = err};
    *out = (struct rule_tree){.nodes = calloc(RULE_NODES_MAX, sizeof(*out->nodes)), .root = -1};
    if (out->nodes == NULL) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    if (strlen(text) > RULE_TEXT_MAX) {
        s.at = "";
        (void)fail(&s, TSR_EINVAL, "the rule is too long");
    }
    skip_blanks(&s);
    if (s.rv == 0 && *s.at == '\0') {
        out->root = node_new(&s, RULE_TRUE, -1, -1); /* an empty rule allows everybody */
    } else if (s.rv == 0) {
        out->root = either(&s);
        skip_blanks(&s);
        if (out->root >= 0 && *s.at != '\0') {
            (void)fail(&s, TSR_EINVAL, "\"and\" or \"or\" is expected");
        }
    }
    if (s.rv != 0) {
        rule_free(out);
    }
    return s.rv;
}

void rule_free(struct rule_tree *tree)
{
    for (int i = 0; i < tree->count; i++) {
        free(tree->nodes[i].key);
        free(tree->nodes[i].value);
    }
    free(tree->nodes);
    *tree = (struct rule_tree){.root = -1};
}
