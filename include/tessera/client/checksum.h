/* Compares data with the size and the checksum in an image's record, as an image service shows it.
 * Downloads, exports, imports and migrations all decide by it. */
#ifndef TESSERA_CLIENT_CHECKSUM_H
#define TESSERA_CLIENT_CHECKSUM_H

#include <stdbool.h>
#include <stdint.h>

#include "tessera/base/digest.h"
#include "tessera/base/err.h"
#include "tessera/base/json.h"

struct checksum_state {
    int64_t size;          /* what the record says; -1: it has no size */
    int64_t got;           /* bytes so far */
    struct digest *digest; /* NULL: the record has no checksum */
    /* private */
    const char *want; /* borrowed from the record */
};

/* Uses `os_hash_value`, or `checksum` if the algorithm is unknown. Returns TSR_EINVAL if the record
 * has a checksum that cannot be used. Call checksum_free in either case. */
int checksum_init(struct checksum_state *c, const json_t *image, struct err *err);
void checksum_free(struct checksum_state *c);
void checksum_add(struct checksum_state *c, const void *data, size_t size);
/* Forgets all data. */
void checksum_reset(struct checksum_state *c);
/* Returns TSR_EEOF if the data has another length, and TSR_ECORRUPT if it has another checksum.
 * Only checksum_reset and checksum_free may follow. */
int checksum_finish(struct checksum_state *c);

/* Whether nothing in two records of images with data shows that the data differs. */
bool checksum_same(const json_t *a, const json_t *b);

#endif
