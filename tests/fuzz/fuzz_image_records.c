/* A request's body of records, for a piece (model/piece_records.h) and for missing chunks
 * (body_decoder.h). Input: the size of the piece u24, the size of each read u8, and the body.
 *
 * A piece never gets more bytes than it lacks, and holds no more than one record and one read. What
 * it takes is what the other decoder gets, however the body is cut. That one is silent once it is
 * freed, and a frame that it keeps unpacks to its chunk. As data, the input is the same after
 * encoding and decoding. */
#include "../unit/chunk/virtual.h"

#include "fuzz.h"
#include "image/missing/body_decoder.h"
#include "tessera/base/digest.h"
#include "tessera/base/metric.h"
#include "tessera/base/scoped.h"
#include "tessera/model/piece_records.h"
#include "tessera/sys/chunk_codec.h"

enum { PIECE_MAX = 1 << 20 };

static uint8_t plain[PIECE_RECORD_MAX];

/* True: the body is exactly the piece. */
static bool decode_piece(struct fuzz_in in, size_t step, size_t size, struct buf *out)
{
    buf_auto_t body = {0};
    long n = 0;
    while (in.size > 0 && n == 0) {
        struct fuzz_in part = fuzz_take(&in, step);
        fuzz_check(body.size < CHUNK_STREAM_HEAD + PIECE_RECORD_MAX);
        fuzz_check(buf_append(&body, part.data, part.size) == 0);
        while ((n = piece_records_decode(&body, size - out->size, plain)) > 0) {
            fuzz_check(buf_append(out, plain, (size_t)n) == 0 && out->size <= size);
            fuzz_check(n >= PIECE_RECORD_MIN || out->size == size);
        }
    }
    fuzz_check(n == 0 || n == TSR_ECORRUPT);
    return body.size == 0 && out->size == size;
}

struct receiver {
    struct body_decoder *decoder;
    struct buf *data;
    bool called;
    int status;
};

static void check_frame(const struct body_frame *frame, const void *data, size_t size)
{
    struct chunk_id name;
    char_auto_t *unpacked = malloc(size);
    digest_of(DIGEST_SHA256, data, size, name.bytes);
    fuzz_check(chunk_id_equal(&name, &frame->chunk));
    fuzz_check(chunk_codec_unpack(frame->data, frame->size, unpacked, size) == 0);
    fuzz_check(memcmp(unpacked, data, size) == 0);
}

static void on_record(void *arg, int status, const void *data, size_t size)
{
    struct receiver *r = arg;
    r->called = true;
    r->status = status;
    fuzz_check(status == TSR_ECORRUPT || (status == 0 && size > 0 && size <= CHUNK_BYTES_MAX));
    fuzz_check(status != 0 || buf_append(r->data, data, size) == 0);
    if (body_decoder_frame(r->decoder) != NULL) {
        check_frame(body_decoder_frame(r->decoder), data, size);
    }
}

/* True: the body consists of whole records. After PIECE_MAX, it gives up in the middle of one. */
static bool decode_chunks(struct fuzz_in in, size_t step, struct buf *out)
{
    struct virtual v;
    virtual_init(&v, 1);
    struct replica_ctx ctx = {.loop = &v.loop, .cpu_pool = &v.pools[0].base};
    struct chunk_record first = {0};
    if (in.size >= CHUNK_STREAM_HEAD && chunk_stream_read_head(in.data, &first) == 0) {
        ctx.chunk_bytes = (uint32_t)first.size;
    }
    struct receiver r = {.data = out};
    struct body_decoder *d = body_decoder_new(&ctx, on_record, &r);
    r.decoder = d;
    body_decoder_keep_frames(d);
    bool needs_more = true;
    while (in.size > 0 && needs_more) {
        struct fuzz_in part = fuzz_take(&in, step);
        needs_more = body_decoder_feed(d, part.data, part.size);
        while (!needs_more && r.status == 0 && out->size <= PIECE_MAX) {
            virtual_until(&v, &r.called);
            r.called = false;
            needs_more = r.status == 0 && body_decoder_feed(d, NULL, 0);
        }
    }
    bool whole = needs_more && !body_decoder_is_within_record(d);
    body_decoder_free(d);
    virtual_sleep(&v, 1);
    fuzz_check(!r.called && metric_get(METRIC_uploads_active) == 0);
    return whole;
}

static bool begins_with(const struct buf *all, const struct buf *part)
{
    return all->size >= part->size &&
           (part->size == 0 || memcmp(all->data, part->data, part->size) == 0);
}

static void encode_and_decode(struct fuzz_in in)
{
    uint8_t head[CHUNK_STREAM_HEAD];
    buf_auto_t body = {0};
    size_t size =
        piece_records_encode(&(struct piece_encoder){.allowance = 1}, in.data, in.size, plain);
    chunk_stream_head(in.size, size, head);
    fuzz_check(buf_append(&body, head, sizeof(head)) == 0);
    fuzz_check(buf_append(&body, size < in.size ? plain : in.data, size) == 0);
    fuzz_check(piece_records_decode(&body, in.size, plain) == (long)in.size);
    fuzz_check(memcmp(plain, in.data, in.size) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    size_t piece_size = fuzz_uint(&in, 3) % PIECE_MAX, step = 1 + (size_t)fuzz_u8(&in);
    buf_auto_t piece = {0}, at_once = {0}, chunks = {0};
    bool taken = decode_piece(in, step, piece_size, &piece);
    fuzz_check(decode_piece(in, SIZE_MAX, piece_size, &at_once) == taken);
    fuzz_check(at_once.size == piece.size && begins_with(&at_once, &piece));
    bool whole = decode_chunks(in, step, &chunks);
    fuzz_check(begins_with(&chunks, &piece));
    fuzz_check(!taken || (whole && chunks.size == piece.size));
    if (in.size > 0) {
        encode_and_decode(fuzz_take(&in, PIECE_RECORD_MAX));
    }
    return 0;
}
