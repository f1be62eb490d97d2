#include "tessera/base/checksums.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

/* 2: @path ends with all of @name; 1: only their last parts are equal; 0: it is another file. */
static int match(const char *path, const char *name)
{
    name += str_starts(name, "./") ? 2 : 0;
    size_t size = strlen(name), path_size = strlen(path);
    if (size < path_size && path[path_size - size - 1] == '/' &&
        strcmp(path + path_size - size, name) == 0) {
        return 2;
    }
    const char *last = strrchr(name, '/'), *path_last = strrchr(path, '/');
    return last != NULL && path_last != NULL && strcmp(last, path_last) == 0;
}

/* A copy without a byte order mark. Windows writes UTF-16, whose ASCII characters remain when the
 * zero bytes are left out. */
static char *plain_copy(const char *list, size_t size)
{
    char *copy = malloc(size + 1), *to = copy;
    size_t at = 0;
    while (at < size && at < 3 && (unsigned char)list[at] >= 0x80) {
        at++;
    }
    for (; copy != NULL && at < size; at++) {
        *to = list[at];
        to += list[at] != 0;
    }
    if (copy != NULL) {
        *to = 0;
    }
    return copy;
}

/* --- headings ------------------------------------------------------------------------------- */

/* The digits of BLAKE2B look like those of SHA-512, and the digits of BLAKE3 like those of SHA-256.
 * Lists that mix them have headings: "# BLAKE2B HASH" (Gentoo), "### B2SUMS:" (Clonezilla). */
static const struct {
    const char *name; /* its letters and digits, without "sum" or "sums" */
    bool known;
} headings[] = {
    {"md5", true},         {"sha1", true},        {"sha256", true},      {"sha512", true},
    {"sha2256", true},     {"sha2512", true},     {"b2", false},         {"b3", false},
    {"blake2", false},     {"blake2b", false},    {"blake2b256", false}, {"blake2b512", false},
    {"blake2s", false},    {"blake2s256", false}, {"blake3", false},     {"sha3", false},
    {"sha3256", false},    {"sha3512", false},    {"sha512256", false},  {"whirlpool", false},
    {"rmd160", false},     {"ripemd160", false},  {"sm3", false},        {"streebog256", false},
    {"streebog512", false}};

/* Sets *@known if the first word of @line names an algorithm. */
static void read_heading(const char *line, bool *known)
{
    char word[24];
    size_t size = 0;
    line += strspn(line, "#=*[;/- \t");
    for (; isalnum((unsigned char)*line) || (*line != 0 && strchr("-_/", *line) != NULL); line++) {
        if (isalnum((unsigned char)*line) && size < sizeof(word) - 1) {
            word[size++] = (char)tolower((unsigned char)*line);
        }
    }
    word[size] = 0;
    for (size_t n = 0; n < array_len(headings) && *line != '.'; n++) { /* or it is a file's name */
        if (!str_starts(word, headings[n].name)) {
            continue;
        }
        const char *rest = word + strlen(headings[n].name);
        if (*rest == 0 || strcmp(rest, "sum") == 0 || strcmp(rest, "sums") == 0) {
            *known = headings[n].known;
        }
    }
}

/* --- the search ----------------------------------------------------------------------------- */

struct search {
    const char *path;
    bool known; /* the algorithm of the last heading, if there was one */
    size_t count, unknown_count, best_rank;
    bool ambiguous;
    struct checksum best;
};

static void read_line(struct search *s, char *line)
{
    struct checksum sum;
    line += str_starts(line, "- ") ? 2 : 0; /* a signed text may escape any line (RFC 4880) */
    line += strspn(line, " \t\\");
    bool tagged = strspn(line, "0123456789abcdefABCDEF") < 2 * digest_size(DIGEST_MD5);
    if (tagged && strstr(line, ") =") == NULL && strstr(line, ")=") == NULL) {
        read_heading(line, &s->known);
    }
    const char *name = checksum_parse_line(line, &sum);
    if (name == NULL) {
        return;
    }
    if (!tagged && !s->known) {
        s->unknown_count++;
        return;
    }
    size_t rank = (size_t)match(s->path, name) * sizeof(sum.hex) + strlen(sum.hex);
    s->count++;
    if (rank > s->best_rank) {
        s->best = sum;
        s->best_rank = rank;
        s->ambiguous = false;
    }
    s->ambiguous = s->ambiguous || (rank == s->best_rank && strcmp(s->best.hex, sum.hex) != 0);
}

int checksums_find(const char *list, size_t size, const char *path, const char *where,
                   struct checksum *out, struct err *err)
{
    size_t room = strlen(path) + 2;
    char_auto_t *text = plain_copy(list, size), *rooted = malloc(room);
    if (text == NULL || rooted == NULL) {
        return TSR_ENOMEM;
    }
    (void)snprintf(rooted, room, "/%s", path);
    struct search s = {.path = rooted, .known = true};
    char *rest = NULL;
    for (char *line = strtok_r(text, "\r\n", &rest); line != NULL;
         line = strtok_r(NULL, "\r\n", &rest)) {
        read_line(&s, line);
    }
    if (s.count == 0) {
        return err_set(err, TSR_EINVAL, "The file at %s is not a list of %schecksums.", where,
                       s.unknown_count > 0 ? "MD5, SHA-1, SHA-256 or SHA-512 " : "");
    }
    bool listed = s.best_rank >= sizeof(out->hex);
    if (s.count > 1 && (!listed || s.ambiguous)) {
        return err_set(err, TSR_EINVAL, "The list at %s has %s for a file of this name.", where,
                       listed ? "different checksums" : "no checksum");
    }
    *out = s.best;
    return 0;
}

int checksums_find_url(const char *list, size_t size, const char *url, const char *where,
                       struct checksum *out, struct err *err)
{
    size_t url_size = strcspn(url, "?#");
    char_auto_t *path = calloc(1, url_size + 1);
    if (path == NULL) {
        return TSR_ENOMEM;
    }
    if (percent_decode(url, url_size, false, path) < 0) {
        memcpy(path, url, url_size);
    }
    return checksums_find(list, size, path, where, out, err);
}
