/* Turns the regular expressions of Glance, which are Python's, into those of regcomp.
 *
 * regcomp takes \d for the letter d, and a backslash within brackets for a backslash. A rule would
 * then silently protect other properties than the operator meant. What regcomp cannot do is refused
 * here, with its name. */
#include "tessera/base/expression.h"

#include <ctype.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/str.h"

struct writer {
    char *out;
    size_t size, used;
};

static void put(struct writer *w, const char *text)
{
    for (; *text != '\0'; text++) {
        if (w->used < w->size) {
            w->out[w->used] = *text;
        }
        w->used++;
    }
}

static void put_char(struct writer *w, char c)
{
    put(w, (const char[]){c, '\0'});
}

static int unknown(char letter, struct err *err)
{
    return err_set(err, TSR_EINVAL, "\\%c cannot be used in an expression here", letter);
}

static const char *class_of(char letter)
{
    return letter == 'd'   ? "[:digit:]"
           : letter == 'w' ? "_[:alnum:]"
           : letter == 's' ? "[:space:]"
                           : NULL;
}

/* The characters that mean something in their place have a place of their own: ] is the first one,
 * and then come ^ and - at the end. */
struct set {
    bool negated, bracket, caret, hyphen;
    char body[1024];
    struct writer w;
};

static void put_set(struct writer *w, struct set *s)
{
    bool first = s->w.used == 0 && !s->bracket && !s->negated; /* where ^ would negate */
    s->body[s->w.used] = '\0';
    if (first && s->caret) {
        put(w, s->hyphen ? "[-^]" : "\\^");
        return;
    }
    put(w, s->negated ? "[^" : "[");
    put(w, s->bracket ? "]" : "");
    put(w, s->body);
    put(w, s->caret ? "^" : "");
    put(w, s->hyphen ? "-]" : "]");
}

/* An escaped character within brackets. */
static int set_escape(struct set *s, char c, struct err *err)
{
    bool special = strchr("]^-", c) != NULL;
    if (class_of(c) != NULL) {
        put(&s->w, class_of(c));
    } else if (isalnum((unsigned char)c) || c == '\0') {
        return unknown(c, err);
    } else if (special && s->w.used > 1 && s->body[s->w.used - 1] == '-') {
        return err_set(err, TSR_EINVAL, "\\%c cannot end a range here", c);
    } else if (!special) {
        put_char(&s->w, c);
    }
    s->bracket = s->bracket || c == ']';
    s->caret = s->caret || c == '^';
    s->hyphen = s->hyphen || c == '-';
    return 0;
}

/* [...], from behind its first bracket on. Returns its end, or NULL. */
static const char *read_set(const char *at, struct writer *w, struct err *err)
{
    struct set s = {0};
    bool after_class = false; /* then a hyphen is no range */
    s.w = (struct writer){.out = s.body, .size = sizeof(s.body) - 1};
    s.negated = *at == '^';
    at += s.negated;
    s.bracket = *at == ']';
    at += s.bracket;
    for (; *at != ']' || s.w.used > s.w.size; at++) {
        const char *end = *at == '[' && at[1] == ':' ? strstr(at, ":]") : NULL;
        if (*at == '\0' || s.w.used + 16 > s.w.size) {
            (void)err_set(err, TSR_EINVAL, *at == '\0' ? "a [ has no ]" : "a [...] is too long");
            return NULL;
        }
        if (*at == '-' && after_class) {
            s.hyphen = true;
            after_class = false;
        } else if (*at == '\\') {
            at++;
            after_class = class_of(*at) != NULL;
            if (set_escape(&s, *at, err) != 0) {
                return NULL;
            }
        } else if (end != NULL) { /* a class of POSIX, as [:alnum:] */
            for (; at <= end; at++) {
                put_char(&s.w, *at);
            }
            put_char(&s.w, *at);
            after_class = true;
        } else {
            put_char(&s.w, *at);
            after_class = false;
        }
    }
    put_set(w, &s);
    return at;
}

/* Returns the last character of what it has read, or NULL. */
static const char *read_part(const char *at, struct writer *w, struct err *err)
{
    if (*at == '[') {
        return read_set(at + 1, w, err);
    }
    if (*at == '(' && at[1] == '?') {
        put(w, "(");
        if (at[2] != ':') {
            (void)err_set(err, TSR_EINVAL, "(?%.1s cannot be used in an expression here", at + 2);
        }
        return at[2] == ':' ? at + 2 : NULL;
    }
    if (*at != '\\') {
        put_char(w, *at);
        return at;
    }
    char c = at[1];
    const char *same = c == 'd'   ? "[0-9]"
                       : c == 'D' ? "[^0-9]"
                       : c == 'A' ? "^"
                       : c == 'Z' ? "$"
                                  : "";
    if (same[0] == '\0' && isalnum((unsigned char)c) && strchr("wWsSbB", c) == NULL) {
        (void)unknown(c, err);
        return NULL;
    }
    put(w, same);
    if (same[0] == '\0') {
        put(w, "\\");
        put_char(w, c);
    }
    return c != '\0' ? at + 1 : at;
}

static bool reaches_start(const char *at)
{
    return *at == '^' || str_starts(at, "\\A") || str_starts(at, ".*") || str_starts(at, ".+");
}

bool expression_floats(const char *text)
{
    struct writer nowhere = {0};
    struct err err = {0};
    unsigned depth = 0, leading = 0; /* open groups, and those of them with nothing in front */
    bool first = true;               /* a match would begin here */
    for (const char *at = text; at != NULL && *at != '\0';) {
        if (*at == '(') {
            depth++;
            leading += first;
        } else if (*at == '|') {
            first = depth == leading;
        } else if (*at == ')' && depth > 0) {
            leading -= depth == leading;
            depth--;
        } else if (first && !reaches_start(at)) {
            return true;
        } else {
            first = false;
        }
        at = read_part(at, &nowhere, &err);
        at = at != NULL ? at + 1 : NULL;
    }
    return false;
}

/* --- the time that regcomp takes ------------------------------------------------------------ */

enum { WAYS_MAX = 20000, GROUPS_MAX = 1024 };

/* With nested repeats, regcomp may need unlimited memory or time. This counts them as if all were
 * nested. */
static bool repeats_too_much(const char *expression)
{
    enum { TIMES_MAX = 1 << 12 };
    unsigned long times = 1;
    for (const char *at = expression; *at != '\0' && times <= TIMES_MAX; at++) {
        if (strchr("*+?", *at) != NULL) {
            times *= 2;
        } else if (*at == '{') {
            char *end;
            unsigned long low = strtoul(at + 1, &end, 10);
            unsigned long high = *end == ',' ? strtoul(end + 1, NULL, 10) : 0;
            unsigned long most = high > low ? high : low + 1;
            times *= most < TIMES_MAX ? most : TIMES_MAX + 1;
        }
    }
    return times > TIMES_MAX;
}

/* In how many ways the parts of an open group match the empty text. */
struct empty_ways {
    uint64_t alternatives; /* those before the last | */
    uint64_t branch;       /* the parts since then, without the last one */
    uint64_t run;          /* those of them behind the last that needs a character */
    uint64_t last;
};

static uint64_t capped(uint64_t ways)
{
    return ways > WAYS_MAX ? WAYS_MAX + 1 : ways;
}

static void add_part(struct empty_ways *g, uint64_t ways)
{
    g->branch = capped(g->branch * g->last);
    g->run = g->last == 0 ? 1 : capped(g->run * g->last);
    g->last = ways;
}

/* Applies the quantifier at @at to *@ways, and returns its last character. */
static const char *repeat_part(const char *at, uint64_t *ways, bool *loops)
{
    unsigned long least = *at == '+', most = least + 1;
    bool endless = *at != '?';
    if (*at == '{') {
        char *end;
        most = least = strtoul(at + 1, &end, 10);
        endless = str_starts(end, ",}");
        if (*end == ',') {
            most = strtoul(end + 1, &end, 10) + (endless ? least + 1 : 0);
        }
        at = *end == '}' ? end : at;
    }
    uint64_t sum = 0, power = 1;
    for (unsigned long times = 0; times <= most && times <= WAYS_MAX; times++) {
        sum += times >= least ? power : 0;
        power = capped(power * *ways);
    }
    *loops = *loops || (endless && *ways > 0);
    *ways = capped(sum);
    return at;
}

/* If @text repeats a part that may be empty, as in (a*)+, regcomp follows each way to match the
 * empty text, and their number can grow exponentially. */
static bool repeats_empty_too_much(const char *text)
{
    static const struct empty_ways opened = {.branch = 1, .run = 1, .last = 1};
    struct empty_ways groups[GROUPS_MAX] = {opened}, *g = groups;
    struct writer nowhere = {0};
    struct err err = {0};
    bool loops = false, many = false;
    for (const char *at = text; at != NULL && *at != '\0';) {
        uint64_t whole = capped(g->alternatives + g->branch * g->last);
        if (*at == '(' && g < groups + GROUPS_MAX - 1) {
            *++g = opened;
        } else if (*at == ')' && g > groups) {
            add_part(--g, whole);
        } else if (*at == '|') {
            *g = opened;
            g->alternatives = whole;
        } else if (strchr("*+?{", *at) != NULL) {
            at = repeat_part(at, &g->last, &loops);
        } else {
            bool anchor = *at == '\\' ? strchr("AZbB<>`'", at[1]) : strchr("^$", *at);
            add_part(g, anchor);
        }
        many = many || g->run * g->last > WAYS_MAX;
        at = read_part(at, &nowhere, &err);
        at = at != NULL ? at + 1 : NULL;
    }
    return loops && many;
}

static int check_cost(const char *text, struct err *err)
{
    if (repeats_too_much(text)) {
        return err_set(err, TSR_EINVAL, "more than twelve repeats (* + ? {})");
    }
    if (repeats_empty_too_much(text)) {
        return err_set(err, TSR_EINVAL, "too many repeats of a part that may be empty");
    }
    return 0;
}

/* --- the whole expression ------------------------------------------------------------------- */

int expression_posix(const char *text, char *out, size_t size, struct err *err)
{
    struct writer w = {.out = out, .size = size - 1};
    for (const char *at = text; *at != '\0'; at++) {
        at = read_part(at, &w, err);
        if (at == NULL) {
            return TSR_EINVAL;
        }
    }
    if (w.used > w.size) {
        return err_set(err, TSR_EINVAL, "the expression is too long");
    }
    out[w.used] = '\0';
    return check_cost(text, err);
}
