/* Checks that data is a plain disk, after a user has asked to unpack it. It must not be
 * compressed, an archive of any kind, a document or empty. Errors are TSR_EMEDIA with a sentence.
 * Pure. */
#ifndef TESSERA_ARCHIVE_PLAIN_H
#define TESSERA_ARCHIVE_PLAIN_H

#include <stddef.h>
#include <stdint.h>

#include "tessera/base/err.h"

/* The verdict depends only on so many bytes at each end. A zip's last record fits into the tail. */
enum { PLAIN_HEAD = 512, PLAIN_TAIL = (64 << 10) + 22 };

/* It begins as zeros. */
struct plain {
    uint64_t size;
    size_t tail_size;
    uint8_t head[PLAIN_HEAD], tail[2 * PLAIN_TAIL];
};

/* Refuses at once what the first bytes reveal. */
int plain_write(struct plain *p, const void *data, size_t size, struct err *err);
int plain_end(const struct plain *p, struct err *err);

#endif
