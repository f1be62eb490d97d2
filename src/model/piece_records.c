#include "tessera/model/piece_records.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/err.h"
#include "tessera/base/sparse.h"
#include "tessera/base/str.h"
#include "tessera/sys/clock.h"
#include "tessera/sys/compress.h"

/* A transfer crawls if so many bytes have each taken so long, which is about 110 Mbit/s. */
enum { CRAWL_BYTES = 4 << 20, CRAWL_NS = 70 };
enum { HEAD_START_BYTES = 8 << 20 }; /* so that a short wait for a core decides nothing */
enum { SAVES_ONE_IN = 16 };          /* a smaller saving is not worth the time to unpack it */

/* Compressing does not help a busy host on a fast link. But a proxy before a slow link looks the
 * same. So a transfer that crawls is always compressed, which then takes only a small part of a
 * core. */
double piece_records_allowance(const struct link_meter *link, unsigned flows)
{
    const struct link_use *use = &link->recent;
    double crawl_ns = (double)CRAWL_NS * flows;
    if (!link_meter_knows(link)) {
        return crawl_ns;
    }
    double ns = 1000 * (double)use->busy_us / (double)use->bytes;
    bool crawls = use->bytes >= CRAWL_BYTES && ns > crawl_ns;
    return crawls || !link_meter_is_fast(link) ? ns : 0;
}

size_t piece_records_encode(struct piece_encoder *e, const void *data, size_t size, void *frame)
{
    tsr_assert(size > 0 && size <= PIECE_RECORD_MAX);
    e->bytes += (int64_t)size;
    if (sparse_is_zero(data, size)) {
        return 0;
    }
    if (1000 * (double)e->spent_us >= e->allowance * (double)(e->bytes + HEAD_START_BYTES)) {
        return size;
    }
    /* A cache computes no digest, so only the checksum would reveal a frame that was spoiled. */
    int64_t began_us = clock_running_us();
    size_t frame_size = compress_with_checksum(data, size, frame);
    e->spent_us += clock_running_us() - began_us;
    return frame_size > 0 && frame_size < size - size / SAVES_ONE_IN ? frame_size : size;
}

int64_t piece_records_size(const char *value)
{
    int64_t size = 0;
    bool valid = value != NULL && str_starts(value, PIECE_RECORDS_VALUE) &&
                 str_to_i64(value + strlen(PIECE_RECORDS_VALUE), 1, UINT32_MAX, &size) == 0;
    return valid ? size : -1;
}

long piece_records_decode(struct buf *body, size_t lacking, uint8_t out[PIECE_RECORD_MAX])
{
    struct chunk_record record;
    if (body->size < CHUNK_STREAM_HEAD) {
        return 0;
    }
    if (chunk_stream_read_head(body->data, &record) != 0 || record.size > PIECE_RECORD_MAX ||
        record.size > lacking || (record.size < PIECE_RECORD_MIN && record.size != lacking)) {
        return TSR_ECORRUPT;
    }
    if (body->size < CHUNK_STREAM_HEAD + record.encoded_size) {
        return 0;
    }
    int rv = chunk_stream_unpack(record, body->data + CHUNK_STREAM_HEAD, out);
    if (rv != 0) {
        return rv;
    }
    buf_consume(body, CHUNK_STREAM_HEAD + record.encoded_size);
    return (long)record.size;
}
