#include "tessera/model/chunk_stream.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/sys/chunk_codec.h"
#include "tessera/sys/http_client.h"

void chunk_stream_head(size_t size, size_t encoded_size, uint8_t out[CHUNK_STREAM_HEAD])
{
    tsr_assert(size > 0 && size <= CHUNK_BYTES_MAX && encoded_size <= size);
    const uint32_t sizes[] = {htole32((uint32_t)size), htole32((uint32_t)encoded_size)};
    memcpy(out, sizes, CHUNK_STREAM_HEAD);
}

bool chunk_stream_is_in(const struct http_client_reply *reply)
{
    char type[64];
    return http_client_header(reply, "Content-Type", type, sizeof(type)) &&
           strcmp(type, CHUNK_STREAM_TYPE) == 0;
}

int chunk_stream_read_head(const void *head, struct chunk_record *out)
{
    struct reader r = reader_of(head, CHUNK_STREAM_HEAD);
    out->size = read_u32(&r);
    out->encoded_size = read_u32(&r);
    bool valid = out->size > 0 && out->size <= CHUNK_BYTES_MAX && out->encoded_size <= out->size;
    return valid ? 0 : TSR_ECORRUPT;
}

int chunk_stream_unpack(struct chunk_record record, const void *encoded, void *out)
{
    if (record.encoded_size == 0) {
        memset(out, 0, record.size);
        return 0;
    }
    if (record.encoded_size == record.size) {
        memcpy(out, encoded, record.size);
        return 0;
    }
    return chunk_codec_unpack(encoded, record.encoded_size, out, record.size);
}

static int begin_record(struct chunk_stream *s)
{
    s->got = 0;
    int rv = chunk_stream_read_head(s->head, &s->record);
    if (rv != 0) {
        return rv;
    }
    if (s->frame == NULL) {
        s->frame = malloc(CHUNK_BYTES_MAX);
        s->plain = malloc(CHUNK_BYTES_MAX);
    }
    return s->frame != NULL && s->plain != NULL ? 0 : TSR_ENOMEM;
}

static int end_record(struct chunk_stream *s)
{
    s->head_got = 0;
    if (s->record.encoded_size == s->record.size) {
        return 0; /* its bytes were passed on as they came */
    }
    int rv = chunk_stream_unpack(s->record, s->frame, s->plain);
    return rv != 0 ? rv : s->write(s->arg, s->plain, s->record.size);
}

/* Takes bytes that all belong to the head, or all to the rest, of the present record. */
static int take(struct chunk_stream *s, const uint8_t *data, size_t size)
{
    if (s->head_got < CHUNK_STREAM_HEAD) {
        memcpy(s->head + s->head_got, data, size);
        s->head_got += size;
        return s->head_got == CHUNK_STREAM_HEAD ? begin_record(s) : 0;
    }
    s->got += size;
    if (s->record.encoded_size == s->record.size) {
        return s->write(s->arg, data, size);
    }
    memcpy(s->frame + s->got - size, data, size);
    return 0;
}

int chunk_stream_feed(struct chunk_stream *s, const void *data, size_t size)
{
    int rv = 0;
    for (size_t at = 0, count; at < size && rv == 0; at += count) {
        size_t wanted = s->head_got < CHUNK_STREAM_HEAD ? CHUNK_STREAM_HEAD - s->head_got
                                                        : s->record.encoded_size - s->got;
        count = wanted < size - at ? wanted : size - at;
        rv = take(s, (const uint8_t *)data + at, count);
        if (rv == 0 && s->head_got == CHUNK_STREAM_HEAD && s->got == s->record.encoded_size) {
            rv = end_record(s);
        }
    }
    return rv;
}

void chunk_stream_free(struct chunk_stream *s)
{
    free(s->frame);
    free(s->plain);
    *s = (struct chunk_stream){0};
}
