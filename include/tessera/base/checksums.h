/* Reads the lists of checksums that vendors publish with their images. Pure. Thread: any. */
#ifndef TESSERA_BASE_CHECKSUMS_H
#define TESSERA_BASE_CHECKSUMS_H

#include <stdbool.h>
#include <stddef.h>

#include "tessera/base/checksum.h"
#include "tessera/base/err.h"

enum { CHECKSUMS_MAX = 1 << 20 }; /* bytes of a list */

/* Finds the strongest checksum of the file at @path in a list such as SHA256SUMS. The list has
 * lines "HEX  NAME" (GNU) or "SHA256 (NAME) = HEX" (BSD). Lines of the first kind are left out
 * under a heading that names an unknown algorithm, such as "# BLAKE2B HASH". Other lines, such as
 * those of a PGP signature, are ignored. A list with only one checksum may name any file, or none.
 * Messages say that the list is at @where. TSR_EINVAL, TSR_ENOMEM. */
int checksums_find(const char *list, size_t size, const char *path, const char *where,
                   struct checksum *out, struct err *err);
/* The same for the file at @url. */
int checksums_find_url(const char *list, size_t size, const char *url, const char *where,
                       struct checksum *out, struct err *err);

#endif
