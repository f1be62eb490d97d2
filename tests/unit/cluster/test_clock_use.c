/* When a host goes by the others' clock, when by its own, and how far it trusts that time. */
#include "../meta/fixture.h"
#include "cluster/clock/clock.h"
#include "cluster/leading.h"
#include "cluster/members/hosts.h"
#include "tessera/base/log.h"
#include "tessera/sys/clock.h"
#include "tessera/sys/expiry.h"

enum { SELF = 1, FAR_US = CLOCK_SKEW_MS * 1000, NEAR_US = FAR_US / 2, STEP_US = FAR_US / 4 };
#define MINUTE (60 * INT64_C(1000000))
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)
#define YEAR (365 * DAY)
#define BEGIN (57 * YEAR)
#define SILENT INT64_MIN

static struct cluster c;
static struct store s;
static struct expiry_state expiry;
static uint64_t now_ms, elected_ms;
static int64_t true_us;
static int64_t off_us[4]; /* how far each host's clock is ahead of the true time, or SILENT */
static struct clock_anchor anchor;
static unsigned told, warned;

static uint64_t played_now(struct loop *loop)
{
    (void)loop;
    return now_ms * 1000000;
}

static int64_t own_clock(void *arg)
{
    (void)arg;
    return true_us + off_us[SELF];
}

static int64_t played_wall(struct loop *loop)
{
    (void)loop;
    return clock_anchored_us(&anchor, own_clock(NULL), (int64_t)now_ms * 1000);
}

/* How far the cluster's time is ahead of this host's clock. */
static int64_t ahead_us(void)
{
    return played_wall(NULL) - own_clock(NULL);
}

static struct expiry_state *played_expiry(struct loop *loop)
{
    (void)loop;
    return &expiry;
}

static const struct loop_ops played_ops = {
    .now_ns = played_now, .wall_us = played_wall, .expiry = played_expiry};
static struct loop loop = {.ops = &played_ops};

uint64_t cluster_now(struct cluster *cluster)
{
    (void)cluster;
    return now_ms;
}

void cluster_kick_minute(struct cluster *cluster)
{
    (void)cluster;
}

uint64_t leading_ms(struct cluster *cluster)
{
    (void)cluster;
    return now_ms - elected_ms;
}

int hosts_read(struct cluster *cluster, struct hosts **out)
{
    return hosts_load(cluster->o.meta, out);
}

void consensus_status(struct consensus *consensus, struct consensus_status *out)
{
    (void)consensus;
    out->member_count = 2;
    out->members[0].role = out->members[1].role = CONSENSUS_VOTER;
}

static void corrected(void *arg, const struct clock_anchor *next)
{
    check(arg == &told);
    told++;
    anchor = *next;
}

static void logged(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)line;
    warned += level == LOG_WARN;
}

/* This host starts with a clock that is off by @own_us, after it was off for @outage_us. */
static void boots(bool leader, int64_t outage_us, int64_t own_us)
{
    struct time_trust stored = expiry_trust(&loop);
    free(c.clock);
    true_us += outage_us;
    off_us[SELF] = own_us;
    anchor = CLOCK_UNANCHORED;
    told = warned = 0;
    elected_ms = now_ms = 500000;
    c = (struct cluster){.o = {.loop = &loop,
                               .meta = s.m,
                               .self = SELF,
                               .suspect_ms = 2000,
                               .built_us = BEGIN - YEAR,
                               .agreed_us = stored.agreed_us,
                               .proven_us = stored.proven_us,
                               .on_clock = corrected,
                               .own_clock_us = own_clock,
                               .arg = &told},
                         .leader = leader};
    c.clock = clock_new(&c.o);
}

static void begin(bool leader, int hosts)
{
    log_set_sink(logged, NULL);
    store_open(&s);
    add_hosts(&s, hosts);
    true_us = BEGIN;
    for (int id = 1; id <= 3; id++) {
        off_us[id] = id <= hosts ? 0 : SILENT;
    }
    anchor = CLOCK_UNANCHORED;
    expiry.published = false;
    boots(leader, 0, 0);
}

static int end(void **state)
{
    (void)state;
    free(c.clock);
    c.clock = NULL;
    store_close(&s);
    return 0;
}

/* That time passes, and then the other hosts report for some seconds. */
static void runs(int64_t us)
{
    for (int round = 0; round < 16; round++, us = 500000) {
        now_ms += (uint64_t)us / 1000;
        true_us += us;
        for (uint64_t id = 2; id <= 3; id++) {
            if (off_us[id] != SILENT) {
                json_auto_t *report =
                    json_pack("{s:I}", "wall_us", (json_int_t)(true_us + off_us[id]));
                clock_heard(&c, id, report);
            }
        }
        clock_tick(&c);
    }
}

static int64_t error_us(void)
{
    return loop_wall_us(&loop) - true_us;
}

/* How far the horizon for things that live long is behind the true time. */
static int64_t lag_us(void)
{
    return true_us - expiry_horizon_us(&loop, 100 * YEAR);
}

/* --- a host that follows ---------------------------------------------------------------------- */

/* The leader answers with a time that is so far ahead of this host's own clock. How far the host
 * goes by it. */
static int64_t hears_after(int64_t us, uint64_t waited_ms)
{
    json_t *answer = json_object();
    json_set_int(answer, "wall_us", true_us + off_us[SELF] + us);
    clock_answered(&c, answer, waited_ms);
    json_decref(answer);
    return ahead_us();
}

static int64_t hears(int64_t us)
{
    return hears_after(us, 0);
}

static void an_answer_that_was_held_up_does_not_set_the_time_back(void **state)
{
    (void)state;
    int64_t old_us = -2 * (int64_t)FAR_US;
    begin(false, 2);
    check_int(hears(0), 0);
    check_int(hears_after(old_us, 2 * (uint64_t)CLOCK_SKEW_MS), 0);
    check_int(warned, 0);
    check_int(hears_after(old_us, CLOCK_SKEW_MS), old_us); /* the wait does not explain it */
}

static void a_clock_is_corrected_from_two_seconds_until_it_is_within_one(void **state)
{
    (void)state;
    begin(false, 2);
    for (int sign = -1; sign <= 1; sign += 2) {
        boots(false, 0, 0);
        check_int(hears(sign * FAR_US), 0);
        check_int(told, 1); /* from now on the time is known */
        check_int(hears(0), 0);
        check_int(told, 1);
        check_int(hears(sign * (FAR_US + 1)), sign * (FAR_US + 1));
        check_int(hears(sign * (NEAR_US + 1)), sign * (NEAR_US + 1));
        check_int(told, 3);
        check_int(hears(sign * NEAR_US), 0);
        check_int(hears(sign * (NEAR_US + 1)), 0); /* it is right again, up to two seconds */
        check_int(told, 4);
        check_int(warned, 1); /* when it went wrong */
    }
}

static void small_differences_do_not_move_the_time(void **state)
{
    (void)state;
    int64_t off = 5 * (int64_t)FAR_US;
    begin(false, 2);
    check_int(hears(off), off);
    check_int(hears(off + STEP_US - 1), off);
    check_int(hears(off - STEP_US + 1), off);
    check_int(told, 1);
    check_int(hears(off + STEP_US), off + STEP_US);
    check_int(hears(off), off);
    check_int(told, 3);
}

static void an_answer_without_a_time_changes_nothing(void **state)
{
    (void)state;
    begin(false, 2);
    json_t *answer = json_object();
    clock_answered(&c, answer, 0); /* of an older version */
    json_decref(answer);
    check_int(told, 0);
    c.leader = true; /* elected while the answer was on its way */
    check_int(hears(10 * (int64_t)FAR_US), 0);
    check_int(told, 0);
}

static void a_survivor_keeps_the_time_whatever_happens_to_its_clock(void **state)
{
    (void)state;
    begin(false, 2);
    off_us[SELF] = -8 * HOUR;
    (void)hears(8 * HOUR);
    runs(MINUTE);
    check_int(error_us(), 0);
    off_us[SELF] = 14 * YEAR;
    check(lag_us() >= -3000000); /* even before it has noticed */
    check_int(error_us(), 0);
    runs(MINUTE);
    check_int(error_us(), 0);
    off_us[SELF] = 0;
    check_int(error_us(), 0); /* the old correction is not added to the corrected clock */
    runs(MINUTE);
    check_int(ahead_us(), 0);
    off_us[SELF] = -YEAR / 2;
    check_int(error_us(), 0);
}

static void a_single_host_follows_its_clock_at_once_unless_that_is_impossible(void **state)
{
    (void)state;
    begin(true, 1);
    runs(MINUTE);
    off_us[SELF] = -BEGIN;
    check_int(error_us(), 0);
    off_us[SELF] = DAY;
    check_int(error_us(), DAY);
}

/* --- the leader ------------------------------------------------------------------------------- */

static void a_new_leader_waits_for_the_others(void **state)
{
    (void)state;
    json_auto_t *answer = json_object();
    begin(true, 3);
    now_ms += c.o.suspect_ms;
    true_us += (int64_t)c.o.suspect_ms * 1000;
    clock_answer(&c, answer);
    check_int(told, 0);
    check(json_object_get(answer, "wall_us") == NULL); /* nobody may go by this clock yet */
    off_us[2] = off_us[3] = 9 * (int64_t)FAR_US;
    runs(0);
    clock_answer(&c, answer);
    check_int(json_int(answer, "wall_us", 0), true_us + 9 * (int64_t)FAR_US);
    json_auto_t *report = json_object();
    clock_report(&c, report); /* what its own clock shows */
    check_int(json_int(report, "wall_us", 0), true_us);
}

static void a_leader_that_was_paused_keeps_its_correction(void **state)
{
    (void)state;
    begin(true, 3);
    off_us[2] = off_us[3] = 9 * (int64_t)FAR_US;
    runs(0);
    now_ms += 10000; /* their reports are old now, but they were not silent */
    true_us += 10000000;
    clock_tick(&c);
    check_int(ahead_us(), 9 * (int64_t)FAR_US);
}

static void a_leader_with_a_dead_battery_goes_by_the_other_clock(void **state)
{
    (void)state;
    begin(true, 2);
    for (int64_t off = -56 * YEAR; off < 20 * YEAR; off += 70 * YEAR) {
        boots(true, DAY, off);
        check(lag_us() >= DAY - 3000000);
        runs(2 * HOUR);
        check_int(error_us(), 0);
        check(expiry_in_doubt(&loop));
        check(lag_us() >= DAY - 3000000);
        check_int(clock_skew_ms(&c, true_us), 0);
        check_int(clock_skew_ms(&c, true_us + off), off / 1000);
    }
}

static void in_doubt_ages_count_in_running_time(void **state)
{
    (void)state;
    begin(true, 2);
    boots(true, 60 * DAY, 14 * YEAR);
    runs(0);
    int64_t end_us = true_us + 7 * DAY;
    runs(7 * DAY - MINUTE);
    check(!expiry_is_over(&loop, end_us, 7 * DAY));
    runs(2 * MINUTE);
    check(expiry_is_over(&loop, end_us, 7 * DAY));
    check(expiry_in_doubt(&loop));
}

static void a_leap_at_a_start_is_believed_after_an_hour(void **state)
{
    (void)state;
    begin(true, 1);
    boots(true, 11 * YEAR, 0);
    runs(0);
    check_int(error_us(), 0);
    runs(HOUR - MINUTE);
    check(lag_us() > 10 * YEAR);
    boots(true, 0, 0); /* a restart is no proof */
    runs(0);
    check(expiry_in_doubt(&loop));
    runs(HOUR);
    check_int(lag_us(), 0);
    check(!expiry_in_doubt(&loop));
    check_int(clock_corrected_at_us(&c), 0);
}

static void clocks_that_all_agree_win_even_with_a_step_back(void **state)
{
    (void)state;
    begin(true, 2);
    runs(0);
    off_us[1] = off_us[2] = 14 * YEAR;
    runs(0);
    check_int(error_us(), 14 * YEAR);
    check(clock_corrected_at_us(&c) > true_us);
    runs(23 * HOUR);
    check(lag_us() >= -3000000);
    runs(2 * HOUR);
    check_int(lag_us(), -14 * YEAR);
    off_us[1] = off_us[2] = 0;
    runs(0);
    check_int(error_us(), 0);
    check(!expiry_in_doubt(&loop));
    check(expiry_trust(&loop).set_back);
}

/* Its clock continues where it stopped, as a machine without a battery restores it from a file. */
static void a_host_that_kept_running_knows_how_long_the_leader_was_off(void **state)
{
    (void)state;
    begin(true, 2);
    boots(true, DAY, -DAY);
    json_int_t now = true_us;
    json_auto_t *report = json_pack("{s:I,s:{s:I,s:I,s:I}}", "wall_us", now, "times", "now_us", now,
                                    "agreed_us", now, "proven_us", now);
    clock_heard(&c, 2, report);
    runs(0);
    check_int(error_us(), 0);
}

#define with(test) cmocka_unit_test_teardown(test, end)
TEST_MAIN(with(a_clock_is_corrected_from_two_seconds_until_it_is_within_one),
          with(an_answer_that_was_held_up_does_not_set_the_time_back),
          with(small_differences_do_not_move_the_time),
          with(an_answer_without_a_time_changes_nothing),
          with(a_survivor_keeps_the_time_whatever_happens_to_its_clock),
          with(a_new_leader_waits_for_the_others),
          with(a_leader_that_was_paused_keeps_its_correction),
          with(a_single_host_follows_its_clock_at_once_unless_that_is_impossible),
          with(a_leader_with_a_dead_battery_goes_by_the_other_clock),
          with(in_doubt_ages_count_in_running_time),
          with(a_leap_at_a_start_is_believed_after_an_hour),
          with(clocks_that_all_agree_win_even_with_a_step_back),
          with(a_host_that_kept_running_knows_how_long_the_leader_was_off))
