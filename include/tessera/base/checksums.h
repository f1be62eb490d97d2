/* Reads the lists of checksums that vendors publish with their images. Pure. Thread: any. */
#ifndef TESSERA_BASE_CHECKSUMS_H
#define TESSERA_BASE_CHECKSUMS_H

#include <stdbool.h>
#include <stddef.h>

#include "tessera/base/checksum.h"
#include "tessera/base/err.h"

enum { CHECKSUMS_MAX = 1 << 20, CHECKSUMS_NAME = 64 }; /* bytes of a list; of a name in a message */

struct checksums_list {
    const char *text;
    size_t size;
    const char *name;  /* its path or URL */
    const char *where; /* messages say that the list is at this */
};

struct checksums_found {
    struct checksum sum;
    /* If the list's only checksum names another file: the end of that name, in printable ASCII. */
    char other_file[CHECKSUMS_NAME];
};

/* The algorithm that the first word of a heading or a tag names: "md5", "sha1", "sha256", "sha384",
 * "sha512", "blake2b" or "other". NULL: the word is no algorithm. */
const char *checksums_algorithm(const char *line);
/* The same for the name of a list, such as B2SUMS, SHA256SUMS.asc or disk.img.md5. */
const char *checksums_algorithm_of_list(const char *path);

/* Finds the strongest checksum of the file at @path in a list such as SHA256SUMS. The list has
 * lines "HEX  NAME" (GNU) or "SHA256 (NAME) = HEX" (BSD). Lines of the first kind are left out
 * if a heading or the list's name has an unknown algorithm, such as "# BLAKE2B HASH" or B2SUMS.
 * Other lines, such as those of a PGP signature, are ignored. A list with only one checksum may
 * name any file, or none. TSR_EINVAL, TSR_ENOMEM. */
int checksums_find(const struct checksums_list *list, const char *path, struct checksums_found *out,
                   struct err *err);
/* The same for the file at @url. */
int checksums_find_url(const struct checksums_list *list, const char *url,
                       struct checksums_found *out, struct err *err);

#endif
