#include "tessera/base/pattern.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

/* A sensible expression needs a few hundred steps for a name. One such as (a+)+b would need years
 * for a name that a user has chosen, and reaches this limit within milliseconds. */
enum { STEPS_MAX = 100000, HEAP_MAX_KIB = 4096 };

struct pattern {
    pcre2_code *code;
    pcre2_match_context *limits;
    bool floats;
};

/* The length of the escape, the set in brackets, or the single byte at @at. */
static size_t token_size(const char *at)
{
    if (at[0] != '[') {
        return at[0] == '\\' && at[1] != '\0' ? 2 : 1;
    }
    size_t size = at[1] == '^' ? 2 : 1;
    size += at[size] == ']';
    while (at[size] != '\0' && at[size] != ']') {
        size += at[size] == '\\' && at[size + 1] != '\0' ? 2 : 1;
    }
    return size;
}

/* PCRE2 accepts two of Python's forms with another meaning: it takes {,3} for four characters, and
 * lets \Z match before a last line break. Returns a copy with {0,3} and \z, or NULL. */
static char *respelled(const char *expression)
{
    char *copy = calloc(2, strlen(expression) + 1), *to = copy;
    for (const char *at = expression; copy != NULL && *at != '\0'; at += token_size(at)) {
        if (str_starts(at, "{,") && at[2 + strspn(at + 2, "0123456789")] == '}') {
            to = stpcpy(to, "{0");
        } else if (str_starts(at, "\\Z")) {
            to = stpcpy(to, "\\z");
        } else {
            to = mempcpy(to, at, token_size(at));
        }
    }
    return copy;
}

/* PCRE2 knows whether each alternative begins with ^, \A or .*, but not that .+ does the same. */
static bool floats(const pcre2_code *code, const char *expression)
{
    enum { AT_START_OF_LINE = 2 };
    uint32_t options = 0, first = 0;
    (void)pcre2_pattern_info(code, PCRE2_INFO_ALLOPTIONS, &options);
    (void)pcre2_pattern_info(code, PCRE2_INFO_FIRSTCODETYPE, &first);
    bool takes_any_start = str_starts(expression, ".+") && strchr(expression, '|') == NULL;
    return (options & PCRE2_ANCHORED) == 0 && first != AT_START_OF_LINE && !takes_any_start;
}

int pattern_compile(const char *expression, struct pattern **out, struct err *err)
{
    char_auto_t *text = respelled(expression);
    struct pattern *p = calloc(1, sizeof(*p));
    if (text == NULL || p == NULL || (p->limits = pcre2_match_context_create(NULL)) == NULL) {
        pattern_free(p);
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    (void)pcre2_set_match_limit(p->limits, STEPS_MAX);
    (void)pcre2_set_heap_limit(p->limits, HEAP_MAX_KIB);
    int error;
    PCRE2_SIZE offset;
    p->code = pcre2_compile((PCRE2_SPTR)text, PCRE2_ZERO_TERMINATED,
                            PCRE2_UTF | PCRE2_UCP | PCRE2_NEVER_BACKSLASH_C, &error, &offset, NULL);
    if (p->code == NULL) {
        PCRE2_UCHAR why[160] = "";
        (void)pcre2_get_error_message(error, why, sizeof(why));
        pattern_free(p);
        return err_set(err, error == PCRE2_ERROR_HEAP_FAILED ? TSR_ENOMEM : TSR_EINVAL, "%s",
                       (const char *)why);
    }
    p->floats = floats(p->code, text);
    *out = p;
    return 0;
}

void pattern_free(struct pattern *pattern)
{
    if (pattern != NULL) {
        pcre2_code_free(pattern->code);
        pcre2_match_context_free(pattern->limits);
    }
    free(pattern);
}

enum pattern_result pattern_search(const struct pattern *pattern, const char *text)
{
    pcre2_match_data *match = pcre2_match_data_create(1, NULL);
    if (match == NULL) {
        return PATTERN_UNDECIDED;
    }
    int rv =
        pcre2_match(pattern->code, (PCRE2_SPTR)text, strlen(text), 0, 0, match, pattern->limits);
    pcre2_match_data_free(match);
    return rv >= 0 ? PATTERN_FOUND : rv == PCRE2_ERROR_NOMATCH ? PATTERN_ABSENT : PATTERN_UNDECIDED;
}

bool pattern_floats(const struct pattern *pattern)
{
    return pattern->floats;
}
