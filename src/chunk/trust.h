/* Whether a start can trust the index. These calls block, and nobody else may write the index. */
#ifndef CHUNK_TRUST_H
#define CHUNK_TRUST_H

#include "chunk/chunks.h"

/* Notes durably that the index is in use, and prepares its check if it needs one. */
int trust_open(struct chunks *c, struct err *err);
/* Notes durably that the index describes the disks. TSR_EBUSY: that is not certain. */
int trust_close(struct chunks *c);

#endif
