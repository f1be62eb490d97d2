#include "agents/copy/migrate/origin.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/str.h"

static const char before_entry[] = " in ";

/* A URL with a password must not be stored. */
static bool is_plain_url(const char *url)
{
    struct http_client_url parts;
    return http_client_url_parse(url, &parts) == 0 && !parts.has_user;
}

static void append(char out[ORIGIN_TEXT], const char *text)
{
    size_t size = strlen(out);
    tsr_assert(str_copy(out + size, ORIGIN_TEXT - size, text));
}

static void format_digest(const char *url, size_t size, char out[ORIGIN_TEXT])
{
    uint8_t digest[32];
    digest_of(DIGEST_SHA256, url, size, digest);
    hex_encode(digest, sizeof(digest), out);
}

void origin_format(const struct site *glance, const char *entry, char out[ORIGIN_TEXT])
{
    const char *first = glance->servers[0].url;
    size_t room = ORIGIN_TEXT - (entry != NULL ? strlen(before_entry) + strlen(entry) : 0);
    if (!is_plain_url(first) || !str_copy(out, room, first)) {
        format_digest(first, strlen(first), out); /* it still tells this server from others */
        return;
    }
    if (entry == NULL) {
        return;
    }
    for (size_t n = 1; n < glance->server_count; n++) {
        const char *url = glance->servers[n].url;
        if (is_plain_url(url) && strlen(out) + 1 + strlen(url) < room) {
            append(out, " ");
            append(out, url);
        }
    }
    append(out, before_entry);
    append(out, entry);
}

bool origin_servers(const char *origin, struct site *glance)
{
    char words[ORIGIN_TEXT], *rest = words;
    (void)str_copy(words, sizeof(words), origin);
    const char *url = strsep(&rest, " ");
    if (!is_plain_url(url)) {
        return false;
    }
    glance->server_count = 0;
    for (; url != NULL && is_plain_url(url); url = strsep(&rest, " ")) {
        site_add_server(glance, url);
    }
    return true;
}

bool origin_is_in(const char *origin, const char *entry)
{
    const char *end = strstr(origin, before_entry);
    return end != NULL && strcmp(end + strlen(before_entry), entry) == 0;
}

/* Up to version 0.5, an address without a scheme meant plain HTTP, and its digest was stored. The
 * user now writes the same address with "http://". */
static bool had_no_scheme(const char *stored, const char *url, size_t size)
{
    static const char scheme[] = "http://";
    char digest[ORIGIN_TEXT];
    if (!str_starts(url, scheme)) {
        return false;
    }
    format_digest(url + strlen(scheme), size - strlen(scheme), digest);
    return strcmp(stored, digest) == 0;
}

enum origin_match origin_match(const char *stored, const char *ours, const char *entry)
{
    size_t size = strcspn(ours, " ");
    if ((strcspn(stored, " ") == size && strncmp(stored, ours, size) == 0) ||
        had_no_scheme(stored, ours, size)) {
        return ORIGIN_SAME;
    }
    bool same_entry = origin_is_in(stored, entry) && origin_is_in(ours, entry);
    return same_entry || strcmp(stored, entry) == 0 ? ORIGIN_UNSURE : ORIGIN_OTHER;
}
