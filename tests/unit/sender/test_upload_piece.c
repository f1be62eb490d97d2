/* A sender encodes a piece while it fills, and a host's decoder gets the same bytes back. */
#include "test.h"

#include "../chunk/virtual.h"
#include "sender/upload_piece.h"
#include "tessera/base/scoped.h"
#include "tessera/model/piece_records.h"

enum { PIECE = 3 << 20, READ_MAX = 64 << 10, AMPLE_NS = 1000000 };
/* The bits that vary in each byte. */
enum { ZEROS = 0, TEXT = 3, NOISE = 255 };

static struct virtual v;
static uint8_t data[2 * PIECE];
static unsigned callbacks;

static void count_callback(void *arg)
{
    (void)arg;
    callbacks++;
}

static struct upload_piece *new_piece(void)
{
    return upload_piece_new(&v.loop, &v.pools[0].base, PIECE, count_callback, NULL);
}

static size_t up_to(size_t most, size_t left)
{
    size_t size = 1 + virtual_random(&v) % most;
    return size < left ? size : left;
}

static void fill(size_t at, size_t size, uint8_t kind)
{
    for (size_t i = at; i < at + size; i++) {
        data[i] = (uint8_t)(virtual_random(&v) >> 24) & kind;
    }
}

static void check_decodes(const struct buf *records, const uint8_t *expected, size_t size)
{
    static uint8_t plain[PIECE_RECORD_MAX];
    buf_auto_t body = {0};
    size_t got = 0;
    for (size_t at = 0, count; at < records->size; at += count) {
        count = up_to(READ_MAX, records->size - at);
        check_ok(buf_append(&body, records->data + at, count));
        for (long n; (n = piece_records_decode(&body, size - got, plain)) != 0; got += (size_t)n) {
            check(n > 0 && memcmp(plain, expected + got, (size_t)n) == 0);
        }
    }
    check_int(got, size);
    check_int(body.size, 0);
}

/* Returns the size of all bodies. */
static size_t send_all(size_t size, double allowance)
{
    static struct upload_piece *pieces[2];
    size_t read = 0, wire = 0;
    for (size_t from = 0; from < size; from += PIECE) {
        struct upload_piece *p = pieces[0] != NULL ? pieces[0] : new_piece();
        pieces[0] = pieces[1] != NULL ? pieces[1] : new_piece();
        pieces[1] = p;
        while (!upload_piece_encode(p, allowance, read == size)) {
            size_t count = upload_piece_is_full(p) ? 0 : up_to(READ_MAX, size - read);
            upload_piece_append(p, data + read, count);
            read += count;
            if (virtual_random(&v) % 8 == 0) {
                (void)virtual_ready_step(&v);
            }
        }
        upload_piece_pass_surplus(p, pieces[0]);
        const struct buf *plain = upload_piece_plain(p), *records = upload_piece_records(p);
        check_int(plain->size, size - from < PIECE ? size - from : PIECE);
        check(memcmp(plain->data, data + from, plain->size) == 0);
        if (records != NULL) {
            check_decodes(records, data + from, plain->size);
        }
        wire += records != NULL ? records->size : plain->size;
        upload_piece_clear(p);
    }
    return wire;
}

static void any_data_arrives_and_never_grows(void **state)
{
    (void)state;
    static const uint8_t kinds[] = {ZEROS, TEXT, NOISE, NOISE};
    static const size_t sizes[] = {1, 2 << 20, PIECE - 1, PIECE, PIECE + 1, sizeof(data)};
    for (unsigned seed = 0; seed < 16; seed++) {
        virtual_init(&v, seed + 1);
        size_t size = seed < array_len(sizes) ? sizes[seed] : up_to(sizeof(data), SIZE_MAX);
        for (size_t at = 0, run; at < size; at += run) {
            run = up_to(PIECE / 3, size - at);
            fill(at, run, kinds[virtual_random(&v) % array_len(kinds)]);
        }
        check(send_all(size, seed % 3 == 2 ? 0 : AMPLE_NS) <= size);
    }
}

static void only_what_gains_is_encoded(void **state)
{
    (void)state;
    virtual_init(&v, 1);
    fill(0, PIECE, NOISE);
    check_int(send_all(PIECE, AMPLE_NS), PIECE);
    fill(0, PIECE, TEXT);
    check(send_all(PIECE, AMPLE_NS) < PIECE / 2);
    check_int(send_all(PIECE, 0), PIECE);
    fill(0, PIECE, ZEROS);
    check(send_all(PIECE, 0) < 1000);
}

static void a_piece_can_be_freed_while_it_is_encoded(void **state)
{
    (void)state;
    virtual_init(&v, 1);
    struct upload_piece *p = new_piece();
    upload_piece_append(p, data, READ_MAX);
    check(!upload_piece_encode(p, AMPLE_NS, true));
    callbacks = 0;
    upload_piece_free(&p);
    virtual_sleep(&v, 1);
    check_int(callbacks, 0);
}

TEST_MAIN(cmocka_unit_test(any_data_arrives_and_never_grows),
          cmocka_unit_test(only_what_gains_is_encoded),
          cmocka_unit_test(a_piece_can_be_freed_while_it_is_encoded))
