/* The checksum that a vendor publishes for a file, as `image upload` takes it. It is that of the
 * file as it was published, before any unpacking. Calls that return an exit code print the reason
 * for a failure. */
#ifndef CLI_IMAGE_VENDOR_SUM_H
#define CLI_IMAGE_VENDOR_SUM_H

#include "cli/cli.h"
#include "client/transfer/pieces_sums.h"
#include "tessera/base/checksums.h"
#include "tessera/base/digest.h"
#include "tessera/base/err.h"

/* A zeroed one expects nothing. */
struct vendor_sum {
    const char *option; /* the one that was given, or NULL */
    const char *list;   /* a URL or a path, until the list has been read */
    const char *algo;   /* NULL: no checksum is known */
    char hex[2 * DIGEST_MAX + 1];
    char other_file[CHECKSUMS_NAME]; /* see checksums_found */
    struct digest *digest;           /* of the data so far */
};

/* Takes --sha256, --sha512, --checksum and --checksum-url. False: they are wrong, as it says. */
bool vendor_sum_take(struct cli *cli, struct vendor_sum *out);
/* Reads the list, if there is one, and finds the checksum of @source, a path or a URL. */
int vendor_sum_look_up(struct vendor_sum *v, const char *source);
/* Compares the first @size bytes of a file. @sums: see pieces_read_for_checksum; may be NULL.
 */
int vendor_sum_check_file(const struct vendor_sum *v, int fd, int64_t size, const char *path,
                          struct piece_sums *sums);

/* Makes v->digest for data that is read only once. It stays NULL if no checksum is known. */
void vendor_sum_begin(struct vendor_sum *v);
/* Compares v->digest, if there is one, and frees it. TSR_ECORRUPT. */
int vendor_sum_end(struct vendor_sum *v, struct err *err);

#endif
