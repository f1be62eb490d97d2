#include "image/checksums.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/str.h"

static const char hex_digits[] = "0123456789abcdefABCDEF";
static const struct {
    const char *name, *other_names[2];
    size_t digits;
} algos[] = {{"md5", {"md5", "md5"}, 32},
             {"sha1", {"sha-1", "sha-1"}, 40},
             {"sha256", {"sha-256", "sha2-256"}, 64},
             {"sha512", {"sha-512", "sha2-512"}, 128}};

/* @tag: the algorithm that is named, or NULL. */
static bool take_hex(const char *tag, const char *hex, size_t digits, struct checksum *out)
{
    for (size_t n = 0; n < array_len(algos) && strspn(hex, hex_digits) == digits; n++) {
        if (digits == algos[n].digits &&
            (tag == NULL || str_ieq(tag, algos[n].name) || str_ieq(tag, algos[n].other_names[0]) ||
             str_ieq(tag, algos[n].other_names[1]))) {
            *out = (struct checksum){.algo = algos[n].name};
            for (size_t k = 0; k < digits; k++) {
                out->hex[k] = (char)tolower((unsigned char)hex[k]);
            }
            return true;
        }
    }
    return false;
}

static char *trim(char *text)
{
    size_t size = strlen(text);
    while (size > 0 && isspace((unsigned char)text[size - 1])) {
        text[--size] = 0;
    }
    return text + strspn(text, " \t");
}

bool checksum_parse(const char *text, struct checksum *out)
{
    char copy[4 * DIGEST_MAX];
    if (!str_copy(copy, sizeof(copy), text)) {
        return false;
    }
    char *colon = strchr(copy, ':'), *hex = trim(colon != NULL ? colon + 1 : copy);
    if (colon != NULL) {
        *colon = 0;
    }
    return take_hex(colon != NULL ? trim(copy) : NULL, hex, strlen(hex), out);
}

/* Returns the name of the file that @line has a checksum of, or NULL. */
static char *parse_line(char *line, struct checksum *out)
{
    line = trim(line);
    line += line[0] == '\\'; /* GNU tools mark names with escapes so */
    size_t word = strcspn(line, " \t");
    if (take_hex(NULL, line, word, out)) {
        char *name = trim(line + word);
        return name + (name[0] == '*');
    }
    char *open = strchr(line, '('), *close = strrchr(line, ')'), *equals = strrchr(line, '=');
    if (open == NULL || close == NULL || equals == NULL || close < open || equals < close) {
        return NULL;
    }
    *open = *close = 0;
    char *hex = trim(equals + 1);
    return take_hex(trim(line), hex, strlen(hex), out) ? open + 1 : NULL;
}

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

static int find(char *text, const char *path, struct checksum *out, struct err *err)
{
    struct checksum sum, best = {0};
    size_t count = 0, best_rank = 0;
    bool ambiguous = false;
    char *rest = NULL;
    for (char *line = strtok_r(text, "\r\n", &rest); line != NULL;
         line = strtok_r(NULL, "\r\n", &rest)) {
        const char *name = parse_line(line, &sum);
        if (name == NULL) {
            continue;
        }
        size_t rank = (size_t)match(path, name) * sizeof(sum.hex) + strlen(sum.hex);
        count++;
        if (rank > best_rank) {
            best = sum;
            best_rank = rank;
            ambiguous = false;
        }
        ambiguous = ambiguous || (rank == best_rank && strcmp(best.hex, sum.hex) != 0);
    }
    if (count == 0) {
        return err_set(err, TSR_EINVAL, "The file at checksum_url is no list of checksums.");
    }
    if (count > 1 && (best_rank < sizeof(sum.hex) || ambiguous)) {
        return err_set(err, TSR_EINVAL, "The list at checksum_url has %s for the file in 'uri'.",
                       best_rank < sizeof(sum.hex) ? "no checksum" : "different checksums");
    }
    *out = best;
    return 0;
}

int checksums_find(const char *list, size_t size, const char *url, struct checksum *out,
                   struct err *err)
{
    size_t url_size = strcspn(url, "?#");
    char *text = plain_copy(list, size), *path = calloc(1, url_size + 1);
    int rv = text != NULL && path != NULL ? 0 : TSR_ENOMEM;
    if (rv == 0 && percent_decode(url, url_size, false, path) < 0) {
        memcpy(path, url, url_size);
    }
    rv = rv == 0 ? find(text, path, out, err) : rv;
    free(text);
    free(path);
    return rv;
}
