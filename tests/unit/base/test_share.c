/* Shares among projects: how much each gets, and that all who wait are served. */
#include "test.h"

#include "tessera/base/share.h"

static unsigned takes(struct shares *s, const char *project)
{
    unsigned count = 0;
    while (share_take(s, project)) {
        count++;
    }
    return count;
}

static void each_project_leaves_units_to_others(void **state)
{
    (void)state;
    struct shares *s = shares_new((struct share_limits){.units = 32});
    check_int(takes(s, "a"), 24);
    check_int(takes(s, "b"), 6);
    check_int(takes(s, SHARE_CLUSTER), 1);
    for (unsigned i = 0; i < 24; i++) {
        share_give(s, "a");
    }
    check_int(takes(s, "b"), 17); /* of what the cluster leaves */
    shares_free(s);
}

static void spare_units_are_for_those_who_have_none(void **state)
{
    (void)state;
    static const char *const projects[] = {"a", "b", "c", ""};
    static const unsigned spares[] = {0, 2, SHARE_NO_LIMIT};
    for (size_t n = 0; n < array_len(spares); n++) {
        struct shares *s = shares_new((struct share_limits){.units = 1, .spare = spares[n]});
        for (size_t i = 0; i < array_len(projects); i++) {
            check_int(takes(s, projects[i]), i <= spares[n]);
        }
        shares_free(s);
    }
}

static void a_lone_project_gets_what_the_units_were_chosen_for(void **state)
{
    (void)state;
    for (unsigned count = 1; count < 200; count++) {
        struct shares *s = shares_new((struct share_limits){.units = SHARE_UNITS_FOR(count)});
        check_int(takes(s, "a"), count);
        shares_free(s);
    }
}

/* "a" asks first each time, and had it all. */
static void a_rate_ends_up_divided_equally(void **state)
{
    (void)state;
    struct shares *s = shares_new((struct share_limits){.units = 64});
    unsigned a = 0, b = 0;
    check_int(takes(s, "a"), 48);
    for (unsigned round = 0; round < 300; round++) {
        shares_refill(s, 1);
        a += takes(s, "a") * (round >= 200);
        b += takes(s, "b") * (round >= 200);
    }
    check(a + b >= 99 && a + b <= 101 && a >= 45 && b >= 45);
    shares_refill(s, UINT64_MAX); /* a long pause saves up nothing */
    check_int(takes(s, "b"), 48);
    shares_free(s);
}

/* --- random work ------------------------------------------------------------------------------ */

enum { PROJECTS = 6, WORKS = 40, STEPS = 1500 };

/* It holds single units, or has a turn that grows and shrinks, as an upload's buffers do. */
struct played {
    struct share_turn turn;
    unsigned project, units;
    bool single, waits;
    uint64_t number;
};

static struct played all[WORKS];
static struct share_limits limits;
static uint64_t seed, queued;
static unsigned wakes;

static unsigned below(unsigned n)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(seed >> 33) % n;
}

static const char *name_of(const struct played *p)
{
    static const char *const names[PROJECTS] = {"a", "b", "c", "d", "", SHARE_CLUSTER};
    return names[p->project];
}

/* @project PROJECTS: of all. */
static unsigned held_by(unsigned project)
{
    unsigned sum = 0;
    for (const struct played *p = all; p < all + WORKS; p++) {
        sum += project == PROJECTS || p->project == project ? p->units : 0;
    }
    return sum;
}

/* The rule, as the manual states it. */
static bool may_have_more(unsigned project)
{
    unsigned own = held_by(project), total = held_by(PROJECTS);
    return own == 0 ? total < limits.units + limits.spare
                    : total < limits.units && 3 * (limits.units - total - 1) >= own;
}

/* Only the project's other units count against a turn that grows. */
static bool may_grow(const struct played *p)
{
    unsigned total = held_by(PROJECTS);
    return total < limits.units && 3 * (limits.units - total - 1) >= held_by(p->project) - p->units;
}

static void on_wake(struct share_turn *turn)
{
    struct played *p = container_of(turn, struct played, turn);
    check(p->waits && may_have_more(p->project));
    for (const struct played *other = all; other < all + WORKS; other++) {
        bool same = other->project == p->project;
        check(!other->waits || !same || other->number >= p->number); /* in their order */
        check(!other->waits || held_by(p->project) == 0 || held_by(other->project) > 0);
    }
    p->waits = false;
    p->units = 1;
    wakes++;
}

static void give_back(struct shares *s, struct played *p, uint64_t now)
{
    bool held = p->units > 0;
    p->units -= held;
    p->waits = false;
    if (p->single && held) {
        share_give(s, name_of(p));
    } else if (p->units > 0) {
        check(share_resize(s, &p->turn, p->units, SHARE_KEPT));
    } else if (!p->single) {
        share_leave(s, &p->turn, now);
    }
}

static void ask(struct shares *s, struct played *p, uint64_t now)
{
    bool may = may_have_more(p->project), got;
    if (p->single) {
        got = share_take(s, name_of(p));
    } else if (p->units > 0) {
        may = may_grow(p);
        got = share_resize(s, &p->turn, p->units + 1, SHARE_KEPT);
    } else {
        got = share_queue(s, &p->turn, name_of(p), 1, SHARE_KEPT, now);
        p->waits = !got;
        p->number = queued++;
    }
    check_int(got, may);
    p->units += got;
}

static void check_all(struct shares *s, uint64_t now)
{
    bool any = false;
    for (struct played *p = all; p < all + WORKS; p++) {
        check(!p->waits || !may_have_more(p->project)); /* nobody waits in vain */
        check(share_poll(s, &p->turn, true, now) != SHARE_RECALLED);
        any = any || p->waits;
    }
    check(held_by(PROJECTS) <= limits.units + limits.spare);
    check_int(shares_wanted(s), any);
}

static void the_rule_holds_and_nobody_waits_in_vain(void **state)
{
    (void)state;
    for (unsigned start = 1; start <= 40; start++) {
        uint64_t now = 0;
        seed = start;
        limits = (struct share_limits){.units = 2 + below(30), .spare = below(4)};
        struct shares *s = shares_new(limits);
        for (struct played *p = all; p < all + WORKS; p++) {
            unsigned project = below(2) == 0 ? 0 : below(PROJECTS); /* one of them is a crowd */
            *p = (struct played){.turn.wake = on_wake, .project = project, .single = below(5) == 0};
        }
        for (unsigned step = 0; step < STEPS; step++) {
            struct played *p = &all[below(WORKS)];
            now += below(SHARE_PATIENCE_MS / 4);
            if (below(5) < 2) {
                give_back(s, p, now);
            } else if (!p->waits && p->units + 1 < limits.units) {
                ask(s, p, now);
            }
            check_all(s, now);
        }
        while (held_by(PROJECTS) > 0) { /* only holders act, and that serves all who wait */
            struct played *p = &all[below(WORKS)];
            if (p->units > 0) {
                give_back(s, p, now);
            }
        }
        check(!shares_wanted(s));
        shares_free(s);
    }
    check(wakes > 1000);
}

TEST_MAIN(cmocka_unit_test(each_project_leaves_units_to_others),
          cmocka_unit_test(spare_units_are_for_those_who_have_none),
          cmocka_unit_test(a_lone_project_gets_what_the_units_were_chosen_for),
          cmocka_unit_test(a_rate_ends_up_divided_equally),
          cmocka_unit_test(the_rule_holds_and_nobody_waits_in_vain))
