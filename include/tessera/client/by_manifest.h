/* Reads an image by its manifest, from any host of any cluster, or over the local socket. Nothing
 * is returned that was not compared with its digest. Calls block and print nothing. Thread: any,
 * each with its own link. */
#ifndef TESSERA_CLIENT_BY_MANIFEST_H
#define TESSERA_CLIENT_BY_MANIFEST_H

#include "tessera/model/manifest.h"
#include "tessera/client.h"

struct by_manifest {
    struct site_link *link;
    const char *image; /* its id */
    /* Use the routes of administrators, which include staged data and bill nobody. */
    bool for_backup;
    /* Only for by_manifest_fetch; may be NULL. With "?form=stored", administrators get the stored
     * manifest of a mapped image, as backups always do. Any other image has only one. */
    const char *query;
};

/* Both calls fail with a sentence in @err, and with one of these codes or that of the connection:
 *
 *   TSR_ENOENT        the image is gone, has no data, or no host has that
 *   TSR_EUNAVAILABLE  the data cannot be read at present
 *   TSR_ECORRUPT      what arrived is not what was asked for
 *   TSR_ENOTSUP       the host does not know the route
 *   TSR_EUNAUTHORIZED, TSR_EFORBIDDEN, and TSR_EINVAL for any other refusal */

/* Gets the manifest and its name. The caller releases @out with manifest_free. */
int by_manifest_fetch(const struct by_manifest *from, struct manifest *out, struct chunk_id *id_out,
                      struct err *err);

/* Reads @count chunks from chunk @first on with one request, and continues if the connection
 * breaks. Chunk @first + n is put at @out + n * m->chunk_bytes. Chunks travel compressed.
 * *good_out (may be NULL) is the number of leading chunks that are right, also after a failure. */
int by_manifest_read(const struct by_manifest *from, const struct manifest *m, uint32_t first,
                     uint32_t count, void *out, uint32_t *good_out, struct err *err);

/* Whether @data, which has manifest_chunk_size bytes, is chunk @n. */
bool by_manifest_is_chunk(const struct manifest *m, uint32_t n, const void *data);
/* @data has @count chunks from @first on. Returns how many come before the first wrong one. */
uint32_t by_manifest_count_good(const struct manifest *m, uint32_t first, uint32_t count,
                                const char *data);

#endif
