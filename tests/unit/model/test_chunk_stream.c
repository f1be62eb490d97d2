/* The encoding of chunks, alone and as the records of a download. */
#include "test.h"

#include <stdlib.h>

#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/base/sparse.h"
#include "tessera/model/chunk_stream.h"
#include "tessera/sys/chunk_codec.h"

enum kind { ZEROS, TEXT, NOISE, KINDS };

static unsigned seed = 1;
static uint8_t plain[CHUNK_BYTES_MAX], frame[CHUNK_BYTES_MAX], again[CHUNK_BYTES_MAX];

static size_t dice(size_t sides)
{
    return (size_t)rand_r(&seed) / 128 % sides;
}

static void fill(uint8_t *data, size_t size, enum kind kind)
{
    for (size_t i = 0; i < size; i++) {
        data[i] = (uint8_t)(kind == ZEROS ? 0 : kind == TEXT ? 'a' + dice(4) : dice(256));
    }
}

static void the_sample_finds_a_compressible_part_anywhere(void **state)
{
    (void)state;
    enum { PART = CHUNK_BYTES_MAX / 5 };
    fill(again, sizeof(again), NOISE);
    check_int(chunk_codec_pack(again, sizeof(again), frame), 0);
    for (size_t at = 0; at + PART <= sizeof(plain); at += PART) {
        memcpy(plain, again, sizeof(plain));
        fill(plain + at, PART, ZEROS);
        size_t frame_size = chunk_codec_pack(plain, sizeof(plain), frame);
        check(frame_size > 0 && frame_size < sizeof(plain) - PART * 9 / 10);
        check_ok(chunk_codec_unpack_in_place(frame, frame_size, sizeof(plain)));
        check(memcmp(frame, plain, sizeof(plain)) == 0);
    }
}

static void only_one_whole_frame_of_the_right_size_unpacks(void **state)
{
    (void)state;
    enum { SIZE = 5000 };
    static const uint8_t skippable_frame[] = {0x50, 0x2a, 0x4d, 0x18, 0, 0, 0, 0};
    fill(plain, SIZE, TEXT);
    size_t size = chunk_codec_pack(plain, SIZE, frame);
    check_ok(chunk_codec_unpack(frame, size, again, SIZE));
    check_code(chunk_codec_unpack(frame, size, again, SIZE - 1), TSR_ECORRUPT);
    check_code(chunk_codec_unpack(frame, size, again, SIZE + 1), TSR_ECORRUPT);
    memcpy(frame + size, skippable_frame, sizeof(skippable_frame));
    check_code(chunk_codec_unpack(frame, size + sizeof(skippable_frame), again, SIZE),
               TSR_ECORRUPT);
    for (size_t cut = 0; cut < size; cut++) {
        check_code(chunk_codec_unpack(frame, cut, again, SIZE), TSR_ECORRUPT);
    }
}

static void add_record(const uint8_t *data, size_t size, struct buf *image, struct buf *body)
{
    uint8_t head[CHUNK_STREAM_HEAD];
    size_t frame_size = chunk_codec_pack(data, size, frame);
    size_t encoded = sparse_is_zero(data, size) ? 0 : frame_size > 0 ? frame_size : size;
    chunk_stream_head(size, encoded, head);
    check_ok(buf_append(image, data, size));
    check_ok(buf_append(body, head, sizeof(head)));
    check_ok(buf_append(body, frame_size > 0 ? frame : data, encoded));
}

static int collect(void *out, const void *data, size_t size)
{
    return buf_append(out, data, size);
}

static void a_body_gives_its_data_however_it_is_cut(void **state)
{
    (void)state;
    for (unsigned run = 1; run <= 100; run++) {
        buf_auto_t image = {0}, body = {0}, got = {0};
        struct chunk_stream stream = {.write = collect, .arg = &got};
        seed = run;
        for (unsigned i = 0; i < 8; i++) {
            size_t size = 1 + dice((size_t)1 << dice(19));
            fill(plain, size, (enum kind)dice(KINDS));
            add_record(plain, size, &image, &body);
            if ((size = chunk_codec_pack(plain, size, again)) > 0) { /* data that is a frame */
                add_record(again, size, &image, &body);
            }
        }
        for (size_t at = 0, size; at < body.size; at += size) {
            size = 1 + dice((size_t)1 << dice(14));
            size = size < body.size - at ? size : body.size - at;
            check_ok(chunk_stream_feed(&stream, body.data + at, size));
        }
        if (got.size != image.size || memcmp(got.data, image.data, got.size) != 0) {
            fail_msg("the data differs: seed %u", run);
        }
        chunk_stream_free(&stream);
    }
}

static void impossible_records_are_refused(void **state)
{
    (void)state;
    static const uint32_t sizes[][2] = {{0, 0}, {CHUNK_BYTES_MAX + 1, 0}, {4, 5}, {100, 4}};
    for (size_t i = 0; i < array_len(sizes); i++) {
        buf_auto_t body = {0}, got = {0};
        struct chunk_stream stream = {.write = collect, .arg = &got};
        buf_put_u32(&body, sizes[i][0]);
        buf_put_u32(&body, sizes[i][1]);
        buf_append_str(&body, "no frame");
        check_code(chunk_stream_feed(&stream, body.data, body.size), TSR_ECORRUPT);
        check_int(got.size, 0);
        chunk_stream_free(&stream);
    }
}

TEST_MAIN(cmocka_unit_test(the_sample_finds_a_compressible_part_anywhere),
          cmocka_unit_test(only_one_whole_frame_of_the_right_size_unpacks),
          cmocka_unit_test(a_body_gives_its_data_however_it_is_cut),
          cmocka_unit_test(impossible_records_are_refused))
