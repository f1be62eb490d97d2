/* Moves an image's data through a pipe between the daemon and rbd. The deadline of these calls is
 * one without progress. They return the codes of rbd.h, or TSR_EUNAVAILABLE for the daemon. */
#ifndef AGENTS_CEPH_COPY_H
#define AGENTS_CEPH_COPY_H

#include "agents/ceph/rbd.h"
#include "tessera/base/digest.h"
#include "tessera/client/connection.h"

enum { CEPH_HASH = 2 * DIGEST_MAX + 1 };

/* Downloads @image into the new RBD image @name. 0: rbd has got all data, which had the image's
 * size and hash, and has ended well. */
int ceph_copy_in(struct connection *conn, const struct ceph_rbd *r, const json_t *image,
                 const char *name, struct err *err);
/* The SHA-512 of the snapshot of @name, which must have @size bytes. */
int ceph_copy_hash(const struct ceph_rbd *r, const char *name, int64_t size,
                   char hash_out[CEPH_HASH], struct err *err);
/* The same, and it uploads the data to the image with the id @name. TSR_EUNPROCESSABLE: the daemon
 * refuses this data. TSR_ECONFLICT: the image takes none now. */
int ceph_copy_back(struct connection *conn, const struct ceph_rbd *r, const char *name,
                   int64_t size, char hash_out[CEPH_HASH], struct err *err);

#endif
