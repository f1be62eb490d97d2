/* What data costs on a host, compared with chunks whose sizes are all known. */
#include "test.h"

#include "tessera/model/space.h"

enum { CHUNK = 4096, KINDS = 300, CHUNKS_MAX = 900 };

static uint64_t drawn;

static int64_t draw(int64_t below)
{
    uint64_t z = drawn += 0x9e3779b97f4a7c15;
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
    z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
    return (int64_t)((z ^ (z >> 31)) % (uint64_t)below);
}

/* Kind 0 is the chunk of zeros. */
struct kind {
    int64_t room[SPACE_PACKED + 1];
    bool used, held;
};

/* Many names begin alike, so they meet in the table. */
static void draw_data(struct manifest *m, struct kind kinds[KINDS])
{
    int64_t among = 1 + draw(KINDS), held_one_in = 1 + draw(20);
    for (unsigned k = 1; k < KINDS; k++) {
        kinds[k].room[SPACE_PLAIN] = draw(2) == 0 ? CHUNK : 1 + draw(CHUNK);
        kinds[k].room[SPACE_PACKED] = 1 + draw(kinds[k].room[SPACE_PLAIN]);
        kinds[k].held = draw(held_one_in) == 0;
    }
    m->count = (uint32_t)draw(CHUNKS_MAX);
    m->size = (uint64_t)m->count * CHUNK;
    for (uint32_t n = 0; n < m->count; n++) {
        int64_t k = draw(among);
        m->chunks[n] =
            (struct chunk_id){.bytes = {[0] = (uint8_t)(k / 4), [31] = (uint8_t)(k % 4)}};
        kinds[k].used = k > 0;
    }
}

static int64_t sum(const struct kind kinds[KINDS], enum space_form form, bool without_held)
{
    int64_t bytes = 0;
    for (const struct kind *k = kinds; k < kinds + KINDS; k++) {
        if (k->used && !(without_held && k->held)) {
            bytes += form == SPACE_EITHER ? CHUNK : k->room[form];
        }
    }
    return bytes;
}

static enum space_form or_unknown(enum space_form form)
{
    return draw(3) == 0 ? SPACE_EITHER : form;
}

static void the_true_cost_is_within_the_range_whatever_is_known(void **state)
{
    (void)state;
    static struct chunk_id ids[CHUNKS_MAX];
    for (uint64_t seed = 1; seed <= 3000; seed++) {
        struct kind kinds[KINDS] = {0};
        struct manifest m = {.chunk_bytes = CHUNK, .chunks = ids};
        drawn = seed << 32;
        draw_data(&m, kinds);
        int64_t distinct = sum(kinds, SPACE_EITHER, false);
        check_int(space_distinct(&m).n, distinct);
        enum space_form measured = draw(2) == 0 ? SPACE_PLAIN : SPACE_PACKED;
        enum space_form form = draw(2) == 0 ? SPACE_PLAIN : SPACE_PACKED;
        const struct space_data data = {
            .length = {(int64_t)m.size},
            .distinct = {draw(2) == 0 ? distinct : SPACE_UNKNOWN},
            .measured = {draw(4) > 0 ? sum(kinds, measured, false) : SPACE_UNKNOWN},
            .measured_as = or_unknown(measured)};
        int64_t has = draw(4) > 0 ? distinct - sum(kinds, SPACE_EITHER, true) : SPACE_UNKNOWN;
        struct space_cost cost = space_cost(&data, (struct space_host){or_unknown(form), {has}});
        assert_in_range(sum(kinds, form, true), cost.low.n, cost.high.n);
    }
}

static void the_range_is_no_wider_than_it_must_be(void **state)
{
    (void)state;
    static const struct {
        int64_t stored, distinct;
        enum space_form measured_as, form;
        int64_t has, low, high;
    } rows[] = {
        {40, -1, SPACE_PACKED, SPACE_PACKED, 0, 40, 40},
        {40, -1, SPACE_PACKED, SPACE_PLAIN, 0, 40, 120},
        {40, -1, SPACE_PLAIN, SPACE_PLAIN, 0, 40, 40},
        {40, -1, SPACE_PLAIN, SPACE_PACKED, 0, 0, 40},
        {40, -1, SPACE_EITHER, SPACE_EITHER, 0, 0, 120},
        {40, 120, SPACE_EITHER, SPACE_PACKED, 88, 0, 32},   /* a quarter of it was lost */
        {-1, -1, SPACE_PACKED, SPACE_PACKED, 0, 0, 120},    /* nobody has tried to compress it */
        {120, -1, SPACE_EITHER, SPACE_PACKED, 0, 120, 120}, /* somebody has */
        {-1, 4, SPACE_EITHER, SPACE_PLAIN, 0, 4, 4},        /* one repeated chunk */
        {60, 4, SPACE_PACKED, SPACE_PACKED, 0, 2, 4},       /* the same, as 0.7.0 recorded it */
        {120, 120, SPACE_EITHER, SPACE_PLAIN, 100, 20, 20},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        struct space_data data = space_of_record(
            (struct plain_bytes){120}, (struct stored_bytes){rows[i].stored}, rows[i].measured_as);
        data.distinct.n = rows[i].distinct;
        struct space_cost cost =
            space_cost(&data, (struct space_host){rows[i].form, {rows[i].has}});
        check_int(cost.low.n, rows[i].low);
        check_int(cost.high.n, rows[i].high);
    }
    const struct space_data endless = space_of_length((struct plain_bytes){SPACE_UNKNOWN});
    check_int(space_cost(&endless, (struct space_host){0}).high.n, SPACE_UNKNOWN);
}

TEST_MAIN(cmocka_unit_test(the_true_cost_is_within_the_range_whatever_is_known),
          cmocka_unit_test(the_range_is_no_wider_than_it_must_be))
