/* When a sender compresses, and which records a host takes. */
#include "test.h"

#include <stdlib.h>

#include "tessera/base/scoped.h"
#include "tessera/model/piece_records.h"

enum { MIB = 1 << 20, AMPLE_NS = 1000000 };

static unsigned seed = 1;
static uint8_t plain[PIECE_RECORD_MAX], frame[PIECE_RECORD_MAX], again[PIECE_RECORD_MAX];

static void fill_with_text(void)
{
    for (size_t i = 0; i < sizeof(plain); i++) {
        plain[i] = (uint8_t)('a' + rand_r(&seed) / 128 % 4);
    }
}

static long decode(size_t size, size_t encoded_size, size_t lacking)
{
    uint8_t head[CHUNK_STREAM_HEAD];
    buf_auto_t body = {0};
    chunk_stream_head(size, encoded_size, head);
    check_ok(buf_append(&body, head, sizeof(head)));
    check_ok(buf_append(&body, frame, encoded_size));
    return piece_records_decode(&body, lacking, again);
}

static void the_size_of_a_record_is_bounded(void **state)
{
    (void)state;
    check_int(decode(PIECE_RECORD_MAX, 0, MIB), PIECE_RECORD_MAX);
    check_int(decode(PIECE_RECORD_MAX + 1, 0, MIB), TSR_ECORRUPT);
    check_int(decode(PIECE_RECORD_MIN, 0, MIB), PIECE_RECORD_MIN);
    check_int(decode(PIECE_RECORD_MIN - 1, 0, MIB), TSR_ECORRUPT);
    check_int(decode(PIECE_RECORD_MAX, 0, PIECE_RECORD_MAX - 1), TSR_ECORRUPT);
    check_int(decode(1, 0, 1), 1);
    check_int(decode(1, 0, 0), TSR_ECORRUPT);
}

static void no_flipped_bit_changes_the_data(void **state)
{
    (void)state;
    enum { SIZE = 600 };
    fill_with_text();
    size_t size =
        piece_records_encode(&(struct piece_encoder){.allowance = AMPLE_NS}, plain, SIZE, frame);
    check(size < SIZE / 2);
    check_int(decode(SIZE, size, SIZE), SIZE);
    for (size_t bit = 0; bit < 8 * size; bit++) {
        frame[bit / 8] ^= (uint8_t)(1 << bit % 8);
        long got = decode(SIZE, size, SIZE);
        check(got == TSR_ECORRUPT || (got == SIZE && memcmp(again, plain, SIZE) == 0));
        frame[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
}

/* As when the guests leave a cache no core. */
static void an_encoder_that_is_behind_the_link_only_omits_zeros(void **state)
{
    (void)state;
    struct piece_encoder e = {.allowance = 10, .spent_us = 100000};
    fill_with_text();
    check_int(piece_records_encode(&e, plain, sizeof(plain), frame), sizeof(plain));
    check_int(piece_records_encode(&e, memset(again, 0, sizeof(again)), sizeof(again), frame), 0);
    e.bytes += 10 * (int64_t)MIB;
    check(piece_records_encode(&e, plain, sizeof(plain), frame) < sizeof(plain) / 2);
}

/* A request on a socket that was used before. The rates are in MB/s. */
static void transfer(struct link_meter *m, int64_t bytes, int64_t link, int64_t receiver)
{
    int64_t before = rand_r(&seed);
    link_meter_restart(m);
    for (int64_t sent = 0; sent <= bytes; sent += 1 + rand_r(&seed) % 65536) {
        int64_t busy_us = sent / (link < receiver ? link : receiver);
        int dice = rand_r(&seed) / 128 % 20; /* a burst, a late acknowledgment, or the truth */
        uint64_t rate = dice == 0 ? 5000 : dice < 6 ? 5 : (uint64_t)link;
        link_meter_add(m, (struct link_use){before + sent, before + busy_us}, rate * 1000000);
    }
}

static void the_choice_follows_the_link_whatever_came_before(void **state)
{
    (void)state;
    static const struct {
        int64_t link, receiver;
        unsigned flows;
        bool compresses;
    } cases[] = {
        {12, 300, 1, true},    /* 100 Mbit/s */
        {117, 300, 1, true},   /* 1 Gbit/s */
        {1170, 300, 1, false}, /* 10 Gbit/s */
        {390, 10, 3, false},   /* the same with busy hosts */
        {3000, 4, 3, true},    /* a tunnel of 100 Mbit/s */
    };
    struct link_meter m = {0};
    check(piece_records_allowance(&m, 1) > 0);
    for (unsigned round = 0; round < 100; round++) {
        size_t i = (size_t)rand_r(&seed) % (sizeof(cases) / sizeof(cases[0]));
        transfer(&m, 64 * (int64_t)MIB, cases[i].link, cases[i].receiver);
        for (unsigned small = 0; small < 50; small++) { /* these say nothing about the link */
            transfer(&m, 100000, 1, 1);
        }
        check_int(piece_records_allowance(&m, cases[i].flows) > 0, cases[i].compresses);
    }
}

TEST_MAIN(cmocka_unit_test(the_size_of_a_record_is_bounded),
          cmocka_unit_test(no_flipped_bit_changes_the_data),
          cmocka_unit_test(an_encoder_that_is_behind_the_link_only_omits_zeros),
          cmocka_unit_test(the_choice_follows_the_link_whatever_came_before))
