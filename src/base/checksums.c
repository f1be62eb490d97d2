#include "tessera/base/checksums.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest_names.h"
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
    const char *algorithm;
} headings[] = {{"md5", "md5"},           {"sha1", "sha1"},        {"sha256", "sha256"},
                {"sha2256", "sha256"},    {"sha384", "sha384"},    {"sha2384", "sha384"},
                {"sha512", "sha512"},     {"sha2512", "sha512"},   {"b2", "blake2b"},
                {"blake2", "blake2b"},    {"blake2b", "blake2b"},  {"blake2b512", "blake2b"},
                {"b3", "other"},          {"blake2b256", "other"}, {"blake2s", "other"},
                {"blake2s256", "other"},  {"blake3", "other"},     {"sha224", "other"},
                {"sha3", "other"},        {"sha3256", "other"},    {"sha3384", "other"},
                {"sha3512", "other"},     {"sha512256", "other"},  {"whirlpool", "other"},
                {"rmd160", "other"},      {"ripemd160", "other"},  {"sm3", "other"},
                {"streebog256", "other"}, {"streebog512", "other"}};

const char *checksums_algorithm(const char *line)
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
        if (word[0] != headings[n].name[0] || !str_starts(word, headings[n].name)) {
            continue;
        }
        const char *rest = word + strlen(headings[n].name);
        if (*rest == 0 || strcmp(rest, "sum") == 0 || strcmp(rest, "sums") == 0) {
            return headings[n].algorithm;
        }
    }
    return NULL;
}

const char *checksums_algorithm_of_list(const char *path)
{
    char name[48];
    size_t end = strcspn(path, "?"), at = end;
    while (at > 0 && path[at - 1] != '/' && end - at < sizeof(name) - 1) {
        at--;
    }
    (void)snprintf(name, sizeof(name), "%.*s", (int)(end - at), path + at);
    char *dot = strrchr(name, '.');
    if (dot != NULL && (str_ieq(dot, ".txt") || str_ieq(dot, ".asc"))) {
        *dot = 0;
        dot = strrchr(name, '.');
    }
    const char *word = dot != NULL ? dot + 1 : name, *dash = strrchr(word, '-');
    const char *algorithm = strchr(word, ' ') == NULL ? checksums_algorithm(word) : NULL;
    if (algorithm == NULL && dash != NULL && strcasestr(dash, "sum") != NULL) {
        return checksums_algorithm(dash); /* as in release-B2SUMS */
    }
    return algorithm;
}

/* Whether base/checksum.h has @algorithm, or none is named. */
static bool is_known(const char *algorithm)
{
    if (algorithm == NULL) {
        return true;
    }
    const struct digest_name *found = digest_names_find(algorithm);
    return found != NULL && found->is_checksum;
}

/* --- the search ----------------------------------------------------------------------------- */

struct search {
    const char *path;
    bool known; /* the algorithm of the last heading, if there was one */
    size_t count, unknown_count, best_rank;
    bool ambiguous;
    struct checksum best;
    const char *best_name;
};

static void read_line(struct search *s, char *line)
{
    struct checksum sum;
    line += str_starts(line, "- ") ? 2 : 0; /* a signed text may escape any line (RFC 4880) */
    line += strspn(line, " \t\\");
    bool tagged = strspn(line, "0123456789abcdefABCDEF") < 2 * digest_size(DIGEST_MD5);
    if (tagged && strstr(line, ") =") == NULL && strstr(line, ")=") == NULL &&
        checksums_algorithm(line) != NULL) {
        s->known = is_known(checksums_algorithm(line));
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
        s->best_name = name;
        s->best_rank = rank;
        s->ambiguous = false;
    }
    s->ambiguous = s->ambiguous || (rank == s->best_rank && strcmp(s->best.hex, sum.hex) != 0);
}

static void show_name(const char *name, char out[CHECKSUMS_NAME])
{
    size_t size = strlen(name);
    (void)str_copy(out, CHECKSUMS_NAME,
                   name + (size < CHECKSUMS_NAME ? 0 : size - CHECKSUMS_NAME + 1));
    for (char *c = out; *c != 0; c++) {
        if (*c < ' ' || *c > '~') {
            *c = '?';
        }
    }
}

int checksums_find(const struct checksums_list *list, const char *path, struct checksums_found *out,
                   struct err *err)
{
    const char *where = list->where;
    size_t room = strlen(path) + 2;
    char_auto_t *text = plain_copy(list->text, list->size), *rooted = malloc(room);
    if (text == NULL || rooted == NULL) {
        return TSR_ENOMEM;
    }
    (void)snprintf(rooted, room, "/%s", path);
    struct search s = {.path = rooted,
                       .best_name = "",
                       .known = is_known(checksums_algorithm_of_list(list->name))};
    char *rest = NULL;
    for (char *line = strtok_r(text, "\r\n", &rest); line != NULL;
         line = strtok_r(NULL, "\r\n", &rest)) {
        read_line(&s, line);
    }
    if (s.count == 0) {
        return err_set(err, TSR_EINVAL, "The file at %s is not a list of %schecksums.", where,
                       s.unknown_count > 0 || !s.known ? "MD5, SHA-1, SHA-256 or SHA-512 " : "");
    }
    bool listed = s.best_rank >= sizeof(out->sum.hex);
    if (s.count > 1 && (!listed || s.ambiguous)) {
        return err_set(err, TSR_EINVAL, "The list at %s has %s for a file of this name.", where,
                       listed ? "different checksums" : "no checksum");
    }
    *out = (struct checksums_found){.sum = s.best};
    if (!listed && strcmp(s.best_name, "-") != 0) {
        show_name(s.best_name, out->other_file);
    }
    return 0;
}

int checksums_find_url(const struct checksums_list *list, const char *url,
                       struct checksums_found *out, struct err *err)
{
    size_t url_size = strcspn(url, "?#");
    char_auto_t *path = calloc(1, url_size + 1);
    if (path == NULL) {
        return TSR_ENOMEM;
    }
    if (percent_decode(url, url_size, false, path) < 0) {
        memcpy(path, url, url_size);
    }
    return checksums_find(list, path, out, err);
}
