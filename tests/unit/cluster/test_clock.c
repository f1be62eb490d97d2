/* Which of several clocks the hosts go by. */
#include "cluster/clock/choice.h"
#include "tessera/base/assert.h"
#include "tessera/sys/expiry.h"
#include "test.h"

#define SECOND INT64_C(1000000)
#define DAY (86400 * SECOND)
#define AGREED (21000 * DAY)
#define IN_1970 (DAY - AGREED)
#define IN_2040 (4600 * DAY)

/* All times are relative to the agreed one. */
struct row {
    size_t hosts, heard;
    int64_t clocks[5];
    bool ran_on; /* the host has run since the clocks last agreed */
    int64_t time;
    bool agreed;
};

static struct clock_choice choose(const struct row *row)
{
    int64_t clocks[5];
    for (size_t i = 0; i < row->heard; i++) {
        clocks[i] = AGREED + row->clocks[i];
    }
    struct clock_choice choice = choice_of_time(
        &(struct clock_question){.clocks_us = clocks,
                                 .clock_count = row->heard,
                                 .host_count = row->hosts,
                                 .built_us = AGREED - 100 * DAY,
                                 .agreed_us = AGREED,
                                 .used_us = AGREED + (row->ran_on ? 0 : row->clocks[0]),
                                 .used_is_founded = row->ran_on});
    choice.time_us -= AGREED;
    return choice;
}

static void each_situation_has_its_time(void **state)
{
    (void)state;
    static const struct row rows[] = {
        /* small differences: the median, or of two the one in use */
        {3, 3, {0, SECOND, -2 * SECOND}, true, 0, true},
        {2, 2, {9 * SECOND, 0}, true, 0, true},
        /* a majority wins, but is doubted while another clock continues */
        {3, 3, {IN_2040, 0, SECOND}, false, SECOND, true},
        {3, 3, {IN_2040, 60 * DAY, 60 * DAY}, false, 60 * DAY, true},
        {3, 3, {0, DAY, DAY}, true, DAY, false},
        {5, 5, {0, -DAY, -DAY, 0, -DAY}, true, -DAY, false},
        /* impossible clocks have no say */
        {3, 3, {IN_1970, IN_1970, DAY}, false, DAY, false},
        {2, 2, {IN_1970, IN_1970}, false, 0, false},
        {1, 1, {IN_1970}, false, 0, false},
        /* of two that disagree, the one that continues */
        {2, 2, {IN_1970, DAY}, false, DAY, false},
        {2, 2, {IN_2040, DAY}, false, DAY, false},
        {2, 2, {-DAY, 2 * DAY}, false, 2 * DAY, false},
        {2, 2, {IN_2040, DAY}, true, 0, false},
        /* all agree, forward or back */
        {2, 2, {IN_2040, IN_2040}, true, IN_2040, true},
        {2, 2, {-DAY, -DAY}, true, -DAY, true},
        {1, 1, {IN_2040}, false, IN_2040, true},
        /* one of two, alone */
        {2, 1, {SECOND}, true, SECOND, true},
        {2, 1, {IN_2040}, true, 0, false},
        {2, 1, {DAY}, false, DAY, false},
        {2, 1, {-DAY}, false, 0, false},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        struct clock_choice choice = choose(&rows[i]);
        if (choice.time_us != rows[i].time || choice.agreed != rows[i].agreed) {
            fail_msg("row %zu: %lld us, agreed %d", i, (long long)choice.time_us, choice.agreed);
        }
    }
}

static uint64_t below(uint64_t *seed, uint64_t limit)
{
    *seed = *seed * 6364136223846793005u + 1442695040888963407u;
    return (*seed >> 20) % limit;
}

static void one_wrong_clock_among_several_never_gets_its_time_agreed(void **state)
{
    (void)state;
    uint64_t seed = 1;
    for (unsigned round = 0; round < 20000; round++) {
        struct row row = {.hosts = 2 + below(&seed, 4), .ran_on = below(&seed, 2) == 0};
        int64_t truth = row.ran_on ? 0 : (int64_t)below(&seed, 400) * DAY;
        row.heard = 1 + below(&seed, row.hosts);
        for (size_t i = 0; i < row.heard; i++) {
            row.clocks[i] = truth + (int64_t)below(&seed, SECOND);
        }
        row.clocks[below(&seed, row.heard)] = ((int64_t)below(&seed, 40000) - 20000) * DAY;
        struct clock_choice choice = choose(&row);
        check(!choice.agreed || !expiry_is_future(choice.time_us, truth));
        check(choice.time_us >= 0);
        check(!row.ran_on || choice.time_us <= SECOND);
    }
}

static void an_only_voter_follows_its_clock_but_proves_no_leap(void **state)
{
    (void)state;
    static const struct {
        int64_t clock, time;
        bool agreed;
    } rows[] = {{SECOND, SECOND, true},
                {DAY, DAY, false},
                {-DAY, -DAY, false},
                {IN_2040, IN_2040, false},
                {IN_1970, 0, false}};
    for (size_t i = 0; i < array_len(rows); i++) {
        int64_t clock = AGREED + rows[i].clock;
        struct clock_question q = {.clocks_us = &clock,
                                   .clock_count = 1,
                                   .host_count = 2,
                                   .built_us = AGREED - 100 * DAY,
                                   .agreed_us = AGREED,
                                   .used_us = AGREED,
                                   .used_is_founded = true,
                                   .only_voter = true};
        struct clock_choice choice = choice_of_time(&q);
        check_int(choice.time_us - AGREED, rows[i].time);
        check_int(choice.agreed, rows[i].agreed);
    }
}

TEST_MAIN(cmocka_unit_test(an_only_voter_follows_its_clock_but_proves_no_leap),
          cmocka_unit_test(each_situation_has_its_time),
          cmocka_unit_test(one_wrong_clock_among_several_never_gets_its_time_agreed))
