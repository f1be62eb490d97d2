/* Which backups the rules of retention keep. */
#include "agents/backup/retention.h"

#include <stdlib.h>
#include <time.h>

#include "test.h"

enum { DAY = 86400, COUNT_MAX = 60, ROUNDS = 1000 };
static const int64_t monday = 1799031600; /* 2027-01-04T03:00:00Z */

struct directory {
    struct retention_backup backups[COUNT_MAX];
    size_t count;
};

static const char *date_of(time_t at, const char *format, char out[16])
{
    struct tm date;
    check(strftime(out, 16, format, gmtime_r(&at, &date)) > 0);
    return out;
}

static void prune(const struct retention *rules, struct directory *d)
{
    size_t kept = 0;
    retention_apply(rules, d->backups, d->count);
    for (size_t i = 0; i < d->count; i++) {
        if (d->backups[i].kept) {
            d->backups[kept++] = d->backups[i];
        }
    }
    d->count = kept;
}

static struct directory random_directory(unsigned *seed)
{
    struct directory d = {.count = 1 + (size_t)rand_r(seed) % COUNT_MAX};
    int64_t at = monday + rand_r(seed) % (20 * DAY), gap = DAY << rand_r(seed) % 7;
    for (size_t i = 0; i < d.count; i++, at -= rand_r(seed) % gap) {
        d.backups[i] = (struct retention_backup){.made_at = at, .complete = true};
    }
    return d;
}

static struct retention random_rules(unsigned *seed)
{
    struct retention rules;
    for (size_t rule = 0; rule < KEEP_RULES; rule++) {
        rules.keep[rule] = (size_t)rand_r(seed) % 4;
    }
    return rules;
}

static void nightly_runs_leave_days_weeks_and_months(void **state)
{
    static const char *const expected[] = {"2027-01-04", "2027-01-03", "2027-01-02", "2026-12-27",
                                           "2026-12-20", "2026-11-29", "2026-10-25"};
    const struct retention rules = {
        {[KEEP_LAST] = 1, [KEEP_DAILY] = 2, [KEEP_WEEKLY] = 2, [KEEP_MONTHLY] = 2}};
    struct directory d = {0};
    char date[16];
    (void)state;
    for (int64_t at = monday - INT64_C(400) * DAY; at <= monday; at += DAY) {
        memmove(d.backups + 1, d.backups, d.count++ * sizeof(d.backups[0]));
        d.backups[0] = (struct retention_backup){.made_at = at, .complete = true};
        prune(&rules, &d);
    }
    check_int(d.count, 7);
    for (size_t i = 0; i < d.count; i++) {
        check_str(date_of(d.backups[i].made_at, "%F", date), expected[i]);
    }
}

static void one_rule_keeps_the_newest_of_each_calendar_period(void **state)
{
    static const char *const formats[KEEP_RULES] = {NULL, "%F", "%G-%V", "%Y-%m", "%Y"};
    (void)state;
    for (unsigned round = 0, seed = 1; round < ROUNDS; round++) {
        struct directory d = random_directory(&seed);
        struct retention rules = {0};
        size_t rule = KEEP_DAILY + round % 4, periods = 0;
        char newer[16] = "", period[16];
        rules.keep[rule] = 1 + (size_t)rand_r(&seed) % 9;
        retention_apply(&rules, d.backups, d.count);
        for (size_t i = 0; i < d.count; i++) {
            bool first = strcmp(date_of(d.backups[i].made_at, formats[rule], period), newer) != 0;
            periods += first;
            check_int(d.backups[i].kept, first && periods <= rules.keep[rule]);
            memcpy(newer, period, sizeof(newer));
        }
    }
}

static void a_second_prune_deletes_nothing_even_after_a_wrong_clock(void **state)
{
    (void)state;
    for (unsigned round = 0, seed = 2; round < ROUNDS; round++) {
        struct directory d = random_directory(&seed);
        struct retention rules = random_rules(&seed);
        d.backups[round % d.count].made_at = rand_r(&seed);
        prune(&rules, &d);
        size_t kept = d.count;
        prune(&rules, &d);
        check_int(d.count, kept);
    }
}

static void a_damaged_backup_keeps_its_place_and_takes_no_other(void **state)
{
    (void)state;
    for (unsigned round = 0, seed = 3; round < ROUNDS; round++) {
        struct directory intact = random_directory(&seed), damaged = intact, rest = {0};
        struct retention rules = random_rules(&seed);
        for (size_t i = 0; i < damaged.count; i++) {
            damaged.backups[i].complete = rand_r(&seed) % 3 > 0;
            if (damaged.backups[i].complete) {
                rest.backups[rest.count++] = damaged.backups[i];
            }
        }
        retention_apply(&rules, intact.backups, intact.count);
        retention_apply(&rules, damaged.backups, damaged.count);
        retention_apply(&rules, rest.backups, rest.count);
        for (size_t i = 0, k = 0; i < damaged.count; i++) {
            check(damaged.backups[i].kept || !intact.backups[i].kept);
            if (damaged.backups[i].complete && rest.backups[k++].kept) {
                check(damaged.backups[i].kept);
            }
        }
    }
}

static void add_backup(struct directory *d, int64_t at, bool doubted)
{
    memmove(d->backups + 1, d->backups, d->count++ * sizeof(d->backups[0]));
    d->backups[0] = (struct retention_backup){.made_at = at, .doubted = doubted, .complete = true};
}

static size_t count_sure(const struct directory *d)
{
    size_t count = 0;
    for (size_t i = 0; i < d->count; i++) {
        count += !d->backups[i].doubted;
    }
    return count;
}

static void a_doubted_date_takes_no_period_of_another_backup(void **state)
{
    (void)state;
    for (unsigned round = 0, seed = 4; round < ROUNDS; round++) {
        struct directory d = random_directory(&seed);
        struct retention rules = random_rules(&seed);
        rules.keep[KEEP_MONTHLY]++;
        prune(&rules, &d);
        struct directory undisturbed = d;
        for (int night = 0; night < 20; night++) {
            add_backup(&d, rand_r(&seed), true);
            prune(&rules, &d);
            check_int(count_sure(&d), undisturbed.count);
        }
        /* Afterwards they count only for --keep, like further backups of the last night. */
        add_backup(&d, monday + INT64_C(30) * DAY, false);
        add_backup(&undisturbed, monday + INT64_C(30) * DAY, false);
        rules.keep[KEEP_LAST] = 1;
        prune(&rules, &d);
        prune(&rules, &undisturbed);
        check(count_sure(&d) >= undisturbed.count);
    }
}

static void keep_goes_on_while_the_time_is_in_doubt(void **state)
{
    (void)state;
    struct directory alone = {0}, with_periods = {0};
    add_backup(&alone, monday, false);
    add_backup(&with_periods, monday, false);
    for (int night = 0; night < 200; night++) {
        add_backup(&alone, night, true);
        prune(&(struct retention){{[KEEP_LAST] = 3}}, &alone);
        add_backup(&with_periods, night, true);
        prune(&(struct retention){{[KEEP_LAST] = 3, [KEEP_DAILY] = 2}}, &with_periods);
    }
    check_int(alone.count, 3);
    check_int(with_periods.count, 4);
    check_int(count_sure(&with_periods), 1);
}

TEST_MAIN(cmocka_unit_test(a_doubted_date_takes_no_period_of_another_backup),
          cmocka_unit_test(keep_goes_on_while_the_time_is_in_doubt),
          cmocka_unit_test(nightly_runs_leave_days_weeks_and_months),
          cmocka_unit_test(one_rule_keeps_the_newest_of_each_calendar_period),
          cmocka_unit_test(a_second_prune_deletes_nothing_even_after_a_wrong_clock),
          cmocka_unit_test(a_damaged_backup_keeps_its_place_and_takes_no_other))
