/* Image data in the body of an HTTP reply, with its chunks encoded as in sys/chunk_codec.h. Only
 * Tessera's own commands ask for this. The body is a series of records:
 *
 *   plain size u32, encoded size u32, then the encoded bytes; little-endian
 *
 * A record has 1 to CHUNK_BYTES_MAX plain bytes. They are zeros if the encoded size is 0, follow as
 * they are if the sizes are equal, and are a zstd frame otherwise. */
#ifndef TESSERA_MODEL_CHUNK_STREAM_H
#define TESSERA_MODEL_CHUNK_STREAM_H

#include "tessera/model/manifest.h"

/* A client asks with this header, and sees from the reply's media type whether it gets records. */
#define CHUNK_STREAM_HEADER "X-Tessera-Encoding"
#define CHUNK_STREAM_VALUE "chunks"
#define CHUNK_STREAM_REQUEST CHUNK_STREAM_HEADER ": " CHUNK_STREAM_VALUE
#define CHUNK_STREAM_TYPE "application/vnd.tessera.chunks"

enum { CHUNK_STREAM_HEAD = 8 };
void chunk_stream_head(size_t size, size_t encoded_size, uint8_t out[CHUNK_STREAM_HEAD]);

struct chunk_record {
    size_t size, encoded_size;
};
/* TSR_ECORRUPT: no record has such sizes. */
int chunk_stream_read_head(const void *head, struct chunk_record *out);
/* Writes the plain bytes of a record to @out. TSR_ECORRUPT, TSR_ENOMEM. */
int chunk_stream_unpack(struct chunk_record record, const void *encoded, void *out);

/* Decodes a body. It begins as zeros, except for the first two. Thread: not that of a loop. */
struct chunk_stream {
    int (*write)(void *arg, const void *data, size_t size); /* gets the plain bytes */
    void *arg;
    /* private */
    uint8_t head[CHUNK_STREAM_HEAD];
    struct chunk_record record;
    size_t head_got, got;
    uint8_t *frame, *plain;
};
/* Takes the next bytes of the body. Returns 0, the error of `write`, TSR_ECORRUPT or TSR_ENOMEM,
 * and must not be called again after a failure. The caller knows how much data it expects, and so
 * notices a body that ends early. */
int chunk_stream_feed(struct chunk_stream *s, const void *data, size_t size);
void chunk_stream_free(struct chunk_stream *s);

struct http_client_reply;
/* Whether the body of this reply consists of records. */
bool chunk_stream_is_in(const struct http_client_reply *reply);

#endif
