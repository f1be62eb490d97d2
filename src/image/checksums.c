#include "image/checksums.h"

#include <stdlib.h>
#include <string.h>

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

static int find(char *text, const char *path, struct checksum *out, struct err *err)
{
    struct checksum sum, best = {0};
    size_t count = 0, best_rank = 0;
    bool ambiguous = false;
    char *rest = NULL;
    for (char *line = strtok_r(text, "\r\n", &rest); line != NULL;
         line = strtok_r(NULL, "\r\n", &rest)) {
        const char *name = checksum_parse_line(line, &sum);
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
        return err_set(err, TSR_EINVAL, "The file at checksum_url is not a list of checksums.");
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
    char_auto_t *text = plain_copy(list, size), *path = calloc(1, url_size + 1);
    int rv = text != NULL && path != NULL ? 0 : TSR_ENOMEM;
    if (rv != 0) {
        return rv;
    }
    if (percent_decode(url, url_size, false, path) < 0) {
        memcpy(path, url, url_size);
    }
    return find(text, path, out, err);
}
