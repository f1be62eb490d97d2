#include "tessera/base/redact.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"

#define BLANKS " \t\r\n"
#define DIGITS "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

/* Texts name URLs like "https://HOST:PORT," too. A longer "port" is a password that was cut off
 * before its "@". */
enum { PLACEHOLDER_MAX = 12, TICKET_MIN = 40, STARS = 3, SECRET_PART = 4 };

/* Returns where the port of "host:port" begins, if it is not a number. Otherwise NULL. */
static const char *bad_port(const char *authority, size_t size)
{
    const char *bracket = authority[0] == '[' ? memchr(authority, ']', size) : NULL;
    const char *from = bracket != NULL ? bracket : authority, *end = authority + size;
    const char *colon = memchr(from, ':', (size_t)(end - from));
    return colon != NULL && colon + 1 + strspn(colon + 1, DIGITS) < end ? colon + 1 : NULL;
}

/* Whether a server reads the segment of a path at @at as @word. */
static bool segment_is(const char *at, const char *word)
{
    for (; *word != '\0'; word++, at++) {
        long c = (unsigned char)*at;
        if (c == '%' && isxdigit((unsigned char)at[1]) && isxdigit((unsigned char)at[2])) {
            c = strtol((const char[]){at[1], at[2], '\0'}, NULL, 16);
            at += 2;
        }
        if (c != *word) {
            return false;
        }
    }
    return *at == '/';
}

/* The routes below /v1 whose next segment grants access: links, and the web page's download
 * tickets. A shorter segment is a placeholder, or belongs to another server. */
static const struct secret_route {
    const char *name, *alphabet;
    size_t size_min;
} secret_routes[] = {
    {"links", DIGITS "abcdefABCDEF%", PLACEHOLDER_MAX + 1},
    {"downloads", DIGITS LETTERS "-_%", TICKET_MIN},
};

static const struct secret_route *secret_route_at(const char *segment)
{
    for (size_t i = 0; i < array_len(secret_routes); i++) {
        if (segment_is(segment, secret_routes[i].name)) {
            return &secret_routes[i];
        }
    }
    return NULL;
}

/* Hides the secrets of these routes, because users may import from them. */
static bool redact_links(char *text)
{
    const struct secret_route *route = NULL;
    bool changed = false, v1 = false;
    for (char *at = text; (at = strpbrk(at, "/" BLANKS)) != NULL;) {
        if (*at++ != '/') {
            v1 = false;
            route = NULL;
        } else if (route == NULL) {
            route = v1 ? secret_route_at(at) : NULL;
            v1 = v1 || segment_is(at, "v1");
        } else if (strspn(at, route->alphabet) >= route->size_min) {
            memset(at, '*', strspn(at, route->alphabet));
            changed = true;
            route = NULL;
        }
    }
    return changed;
}

/* An "@" behind "?name=" ends an odd password, or it is part of a query. Nobody can tell which side
 * of it is secret then. */
static bool may_be_in_query(const char *rest, const char *at)
{
    const char *query = memchr(rest, '?', (size_t)(at - rest));
    return query != NULL && memchr(query, '=', (size_t)(at - query)) != NULL;
}

const char *redact_url(const char *url, char *out, size_t size)
{
    size_t scheme = strspn(url, LETTERS DIGITS "+.-");
    const char *rest = strncmp(url + scheme, "://", 3) == 0 ? url + scheme + 3 : url;
    const char *at = strrchr(rest, '@'), *path = rest + strcspn(rest, "/?#");
    const char *from = at != NULL    ? rest
                       : rest != url ? bad_port(rest, (size_t)(path - rest))
                                     : NULL;
    const char *tail = url; /* what follows the login */
    if (at != NULL) {
        tail = may_be_in_query(rest, at) ? "" : at;
    } else if (from != NULL) {
        tail = path;
    }
    size_t query = strcspn(tail, "?");
    bool has_query = tail[query] != '\0' && tail[query + 1] != '\0';
    (void)snprintf(out, size, "%.*s%s%.*s%s", from != NULL ? (int)(from - url) : 0, url,
                   from != NULL ? "***" : "", (int)query, tail, has_query ? "?***" : tail + query);
    if (size > 0) {
        (void)redact_links(out);
    }
    return out;
}

/* Finds the secret part of what follows a "://". @at: the last "@" of that word, or NULL. Returns
 * the length of the part, which may be 0. */
static size_t find_secret(const char *rest, const char *at, bool in_sentence, size_t *from_out)
{
    size_t authority = strcspn(rest, "/?#" BLANKS);
    const char *port = bad_port(rest, authority);
    *from_out = 0;
    /* A password with "/", "?" or "#" in it ends the authority early, and leaves a bad port. If it
     * begins with digits, the URL is even valid, and only a sentence can afford to hide it. */
    bool doubtful = in_sentence && memchr(rest, ':', authority) != NULL;
    if (at != NULL && (port != NULL || doubtful || memchr(rest, '@', authority) != NULL)) {
        return (size_t)(at - rest);
    }
    if (port == NULL || rest + authority - port <= PLACEHOLDER_MAX) {
        return 0;
    }
    *from_out = (size_t)(port - rest);
    return authority - *from_out;
}

bool redact_text(char *text)
{
    const char *in = text, *word_end = text, *at = NULL, *rest;
    char *out = text;
    bool changed = false, in_sentence = strpbrk(text, BLANKS) != NULL;
    while ((rest = strstr(in, "://")) != NULL) {
        size_t from;
        rest += 3;
        if (rest >= word_end) { /* once for each word, so that the time stays linear */
            word_end = rest + strcspn(rest, BLANKS);
            at = memrchr(rest, '@', (size_t)(word_end - rest));
        }
        size_t size = find_secret(rest, at != NULL && at >= rest ? at : NULL, in_sentence, &from);
        size_t stars = size < STARS ? size : STARS, kept = (size_t)(rest + from - in);
        changed = changed || size > stars || strspn(rest + from, "*") < stars;
        memmove(out, in, kept);
        memset(out + kept, '*', stars);
        out += kept + stars;
        in = rest + from + size;
    }
    memmove(out, in, strlen(in) + 1);
    return redact_links(text) || changed;
}

/* Hides queries, fragments, and what follows the paths of links and of download tickets. */
static bool redact_tails(char *text)
{
    const char *in = strstr(text, "://");
    char *out = in != NULL ? text + (in - text) : NULL;
    bool changed = false, v1 = false, secret_follows = false;
    while (in != NULL && *in != '\0') {
        char c = *in++;
        *out++ = c;
        if (c == '?' || c == '#' || (c == '/' && secret_follows)) {
            size_t size = strcspn(in, BLANKS), stars = size < STARS ? size : STARS;
            changed = changed || size > stars || strspn(in, "*") < stars;
            memset(out, '*', stars);
            out += stars;
            in += size;
        } else if (c == '/') {
            secret_follows = v1 && secret_route_at(in) != NULL;
            v1 = v1 || segment_is(in, "v1");
        } else if (strchr(BLANKS, c) != NULL) {
            v1 = secret_follows = false;
        }
    }
    if (out != NULL) {
        *out = '\0';
    }
    return changed;
}

bool redact_access(char *text)
{
    bool changed = redact_text(text);
    return redact_tails(text) || changed;
}

void redact_secret(char *text, const char *secret, size_t size)
{
    size_t part = size < SECRET_PART ? size : SECRET_PART, length = strlen(text);
    size_t out = 0, hidden_to = 0, stars = 0;
    for (size_t i = 0; i < length; i++) {
        if (i + part <= length && memmem(secret, size, text + i, part) != NULL) {
            hidden_to = i + part;
        }
        if (i >= hidden_to) {
            text[out++] = text[i];
            stars = 0;
        } else if (stars++ < STARS) {
            text[out++] = '*';
        }
    }
    text[out] = '\0';
}

/* Calls @fn for each string with a URL, until it returns true. */
static bool any_url(json_t *value, bool (*fn)(json_t *string))
{
    const char *key;
    json_t *member;
    size_t i;
    bool found =
        json_is_string(value) && strstr(json_string_value(value), "://") != NULL && fn(value);
    json_array_foreach(value, i, member)
    {
        found = found || any_url(member, fn);
    }
    json_object_foreach(value, key, member)
    {
        found = found || any_url(member, fn);
    }
    return found;
}

static bool is_url(json_t *string)
{
    (void)string;
    return true;
}

static bool fails(json_t *string, bool (*redact)(char *text))
{
    char *text = strdup(json_string_value(string));
    bool failed = text == NULL || (redact(text) && json_string_set(string, text) != 0);
    free(text);
    return failed;
}

static bool text_fails(json_t *string)
{
    return fails(string, redact_text);
}

static bool access_fails(json_t *string)
{
    return fails(string, redact_access);
}

static json_t *redact_strings(json_t *value, bool (*redaction_fails)(json_t *string))
{
    if (!any_url(value, is_url)) {
        return value;
    }
    json_t *copy = json_deep_copy(value);
    json_decref(value);
    if (any_url(copy, redaction_fails)) {
        json_decref(copy);
        return NULL;
    }
    return copy;
}

json_t *redact_json(json_t *value)
{
    return redact_strings(value, text_fails);
}

json_t *redact_json_access(json_t *value)
{
    return redact_strings(value, access_fails);
}
