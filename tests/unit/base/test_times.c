/* The bounds of each part of a time. */
#include "test.h"

#include <time.h>

#include "tessera/base/str.h"

static void each_day_of_a_year_has_its_date(void **state)
{
    (void)state;
    static const int years[] = {1, 1900, 2000, 2023, 2024, 9999};
    for (size_t i = 0; i < array_len(years); i++) {
        for (int month = 0; month <= 13; month++) {
            for (int day = 0; day <= 32; day++) {
                char text[32], back[TIME_TEXT], want[64];
                struct tm tm = {.tm_year = years[i] - 1900, .tm_mon = month - 1, .tm_mday = day};
                int64_t us = 0, seconds = timegm(&tm); /* which also moves to a date that exists */
                bool exists = tm.tm_mon == month - 1 && tm.tm_mday == day;
                (void)snprintf(text, sizeof(text), "%04d-%02d-%02d", years[i], month, day);
                check_code(time_parse(text, &us), exists ? 0 : TSR_EINVAL);
                if (exists) {
                    check_int(us, seconds * 1000000);
                    time_format_seconds(us, back);
                    (void)snprintf(want, sizeof(want), "%sT00:00:00Z", text);
                    check_str(back, want);
                }
            }
        }
    }
}

static void each_part_of_a_time_has_bounds(void **state)
{
    (void)state;
    static const struct {
        const char *time; /* behind 2024-01-02 */
        int64_t us;       /* of the day; -1: refused */
    } rows[] = {
        {"T00", 0},
        {"t23", INT64_C(82800000000)},
        {"T24", -1},
        {"T2", -1},
        {"T0059", INT64_C(3540000000)},
        {"T00:59", INT64_C(3540000000)},
        {"T00:60", -1},
        {"T00:5", -1},
        {"T00:00:59", 59000000},
        {"T00:00:60", 60000000}, /* a leap second */
        {"T00:00:61", -1},
        {"T000059", 59000000},
        {"T00:0059", -1},
        {"T00:00:00.5", 500000},
        {"T00:00:00,000001", 1},
        {"T00:00:00.0000009", 0},
        {"T00:00:00.", -1},
        {"T00:00Z", 0},
        {"T00:00z", 0},
        {"T00:00ZZ", -1},
        {"T23:59+23:59", 0},
        {"T00:00-23:59", INT64_C(86340000000)},
        {"T00:00-2359", INT64_C(86340000000)},
        {"T00:00-23", INT64_C(82800000000)},
        {"T00:00-24", -1},
        {"T00:00-00:60", -1},
        {"T00:00-", -1},
        {"T00:00+", -1},
        {"T00:00-1", -1},
        {"T00:00-01:", -1},
        {"T00:00-01:3", -1},
        {"T00:00*01", -1},
        {"T", -1},
        {"X00", -1},
        {"T0/", -1},
        {"T0:", -1},
        {"-1", -1},
        {" ", -1},
    };
    const int64_t day = INT64_C(1704153600000000);
    for (size_t i = 0; i < array_len(rows); i++) {
        char text[64];
        int64_t us = day - 1;
        (void)snprintf(text, sizeof(text), "2024-01-02%s", rows[i].time);
        if (time_parse(text, &us) != (rows[i].us < 0 ? TSR_EINVAL : 0) || us != day + rows[i].us) {
            fail_msg("%s: %lld", text, (long long)(us - day));
        }
    }
}

static void times_beyond_four_digits_become_the_limits(void **state)
{
    (void)state;
    char text[TIME_TEXT];
    time_format_micros(INT64_MAX, text);
    check_str(text, "9999-12-31T23:59:59.000000Z");
    time_format_micros(INT64_MIN, text);
    check_str(text, "0000-01-01T00:00:00.000000Z");
    time_format_micros(-1, text);
    check_str(text, "1969-12-31T23:59:59.999999Z");
}

TEST_MAIN(cmocka_unit_test(times_beyond_four_digits_become_the_limits),
          cmocka_unit_test(each_day_of_a_year_has_its_date),
          cmocka_unit_test(each_part_of_a_time_has_bounds))
