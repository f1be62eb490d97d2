/* Bodies without their zeros, for hosts that both support this (docs/internals/protocol.md):
 *
 *   runs of: zeros u32 | length u32 | `length` bytes; after the last run the body is zero
 *
 * The codecs are pure, and fuzzed with the frames around them. */
#ifndef PEER_PACKED_H
#define PEER_PACKED_H

#include <stddef.h>
#include <stdint.h>

enum { PACKED_RUN_HEAD = 8 };

/* The size of @body when it is packed. 0: packing saves too little for the copy that it needs. */
size_t packed_size(const void *body, size_t size);
/* @out has packed_size() bytes. */
void packed_write(const void *body, size_t size, uint8_t *out);

/* Unpacks data that arrives in pieces. A zero-initialised one is at the start of a body. */
struct unpacker {
    uint8_t head[PACKED_RUN_HEAD];
    size_t have;     /* of the head */
    size_t at, left; /* in the body; of the run */
};
/* @body has @body_size bytes. If it is NULL, the data is only checked. TSR_EPROTO. */
int unpacker_feed(struct unpacker *u, uint8_t *body, size_t body_size, const uint8_t *data,
                  size_t size);
/* There is no more data. */
int unpacker_end(const struct unpacker *u, uint8_t *body, size_t body_size);

#endif
