/* When a host goes by the others' clock, and when by its own again. */
#include "cluster/leading.h"
#include "cluster/status/clock.h"
#include "tessera/base/log.h"
#include "test.h"

enum { SELF = 1, FAR_US = CLOCK_SKEW_MS * 1000, NEAR_US = FAR_US / 2, STEP_US = FAR_US / 4 };

static struct cluster c;
static struct host_seen seen[5];
static size_t seen_count;
static uint64_t leader_since_ms;
static uint64_t now_ms;
static int64_t own_us, ahead_us; /* this host's clock, and how far the cluster's is ahead */
static unsigned told, warned;
static bool silent[5];

static uint64_t played_now(struct loop *loop)
{
    (void)loop;
    return now_ms * 1000000;
}

static int64_t played_wall(struct loop *loop)
{
    (void)loop;
    return own_us + ahead_us;
}

static const struct loop_ops played_ops = {.now_ns = played_now, .wall_us = played_wall};
static struct loop loop = {.ops = &played_ops};

uint64_t cluster_now(struct cluster *cluster)
{
    (void)cluster;
    return now_ms;
}

uint64_t leading_ms(struct cluster *cluster)
{
    (void)cluster;
    return now_ms - leader_since_ms;
}

size_t health_count(struct cluster *cluster)
{
    (void)cluster;
    return seen_count;
}

struct host_seen *health_at(struct cluster *cluster, size_t index)
{
    (void)cluster;
    return &seen[index];
}

uint64_t leading_silence_ms(struct cluster *cluster, const struct host_seen *s)
{
    (void)cluster;
    return now_ms - s->report_ms;
}

bool health_fresh(struct cluster *cluster, uint64_t id)
{
    (void)cluster;
    return !silent[id];
}

static void corrected(void *arg, int64_t us)
{
    check(arg == &told);
    told++;
    ahead_us = us;
}

static void logged(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)line;
    warned += level == LOG_WARN;
}

static void begin(bool leader)
{
    log_set_sink(logged, NULL);
    now_ms = 500000;
    own_us = 1800000000000000;
    ahead_us = told = warned = 0;
    memset(silent, 0, sizeof(silent));
    c = (struct cluster){
        .o = {.loop = &loop, .self = SELF, .suspect_ms = 2000, .on_clock = corrected, .arg = &told},
        .leader = leader};
    leader_since_ms = now_ms;
    memset(seen, 0, sizeof(seen));
    seen_count = 0;
}

static void passes(uint64_t ms)
{
    now_ms += ms;
    own_us += (int64_t)ms * 1000;
}

/* --- a host that follows ---------------------------------------------------------------------- */

/* The leader answers with a time that is so far ahead of this host's own clock. How far the host
 * goes by it. */
static int64_t hears(int64_t us)
{
    json_t *answer = json_object();
    json_set_int(answer, "wall_us", own_us + us);
    clock_answered(&c, answer);
    json_decref(answer);
    return ahead_us;
}

static void a_clock_is_corrected_from_two_seconds_until_it_is_within_one(void **state)
{
    (void)state;
    for (int sign = -1; sign <= 1; sign += 2) {
        begin(false);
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
    begin(false);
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
    begin(false);
    json_t *answer = json_object();
    clock_answered(&c, answer); /* of an older version */
    json_decref(answer);
    check_int(told, 0);
    c.leader = true; /* elected while the answer was on its way */
    check_int(hears(10 * (int64_t)FAR_US), 0);
    check_int(told, 0);
}

/* --- the leader ------------------------------------------------------------------------------- */

/* Host @id reports a clock that is so far ahead of this host's own. */
static void reports(uint64_t id, int64_t us)
{
    struct host_seen *s = &seen[id - 1];
    json_t *report = json_object();
    if (us != INT64_MIN) {
        json_set_int(report, "wall_us", own_us + us);
    }
    seen_count = seen_count < id ? id : seen_count;
    *s = (struct host_seen){.id = id, .report = host_report_decode(report), .report_ms = now_ms};
    clock_heard(&c, s);
    s->report = host_report_none;
    json_decref(report);
}

static void a_leader_goes_by_the_clocks_of_most_hosts_that_it_hears(void **state)
{
    (void)state;
    int64_t day = 86400 * 1000000ll;
    begin(true);
    reports(1, 0);
    reports(2, day);
    reports(3, day + 10);
    passes(700); /* what was reported goes on */
    clock_duty(&c);
    check_int(ahead_us, day);
    silent[3] = true; /* of two clocks, the one in use stays */
    clock_duty(&c);
    check_int(ahead_us, day);
    silent[2] = true;
    passes(c.o.suspect_ms);
    clock_duty(&c);
    check_int(ahead_us, 0);
    silent[2] = silent[3] = false;
    reports(2, INT64_MIN); /* it does not know the time */
    reports(3, INT64_MIN);
    clock_duty(&c);
    check_int(ahead_us, 0);
}

static void a_leader_that_has_hardly_listened_keeps_its_correction(void **state)
{
    (void)state;
    begin(true);
    passes(10 * c.o.suspect_ms);
    reports(2, 9 * (int64_t)FAR_US);
    reports(3, 9 * (int64_t)FAR_US);
    clock_duty(&c);
    silent[2] = silent[3] =
        true; /* after a pause their reports are old, but they were not silent */
    clock_duty(&c);
    check_int(ahead_us, 9 * (int64_t)FAR_US);
}

static void a_new_leader_waits_for_the_others(void **state)
{
    (void)state;
    json_t *answer = json_object();
    begin(true);
    reports(1, 0);
    passes(c.o.suspect_ms);
    clock_answer(&c, answer);
    check_int(told, 0);
    check(json_object_get(answer, "wall_us") == NULL); /* nobody may go by this clock yet */
    passes(1);
    clock_answer(&c, answer);
    check_int(told, 1);
    check_int(json_int(answer, "wall_us", 0), own_us);
    reports(2, 9 * (int64_t)FAR_US);
    reports(3, 9 * (int64_t)FAR_US);
    clock_answer(&c, answer);
    check_int(json_int(answer, "wall_us", 0), own_us + 9 * (int64_t)FAR_US);
    json_t *report = json_object();
    clock_report(&c, report); /* what its own clock shows */
    check_int(json_int(report, "wall_us", 0), own_us);
    json_decref(report);
    json_decref(answer);
}

TEST_MAIN(cmocka_unit_test(a_clock_is_corrected_from_two_seconds_until_it_is_within_one),
          cmocka_unit_test(small_differences_do_not_move_the_time),
          cmocka_unit_test(an_answer_without_a_time_changes_nothing),
          cmocka_unit_test(a_leader_goes_by_the_clocks_of_most_hosts_that_it_hears),
          cmocka_unit_test(a_leader_that_has_hardly_listened_keeps_its_correction),
          cmocka_unit_test(a_new_leader_waits_for_the_others))
