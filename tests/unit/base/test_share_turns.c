/* The queue of shares: who gets a turn, and whose turn is recalled. */
#include "test.h"

#include "tessera/base/share.h"

enum { UNITS = 384, PATIENCE = SHARE_PATIENCE_MS };

static struct shares *s;
static uint64_t now;

static bool queue(struct share_turn *t, const char *project, unsigned units)
{
    return share_queue(s, t, project, units, SHARE_RECALLABLE, now);
}

static enum share_state state_of(struct share_turn *t)
{
    return share_poll(s, t, false, now);
}

static void leave_all(struct share_turn *turns, size_t count)
{
    for (size_t n = 0; n < count; n++) {
        share_leave(s, &turns[n], now);
    }
}

static int begin(void **state)
{
    (void)state;
    s = shares_new((struct share_limits){.units = UNITS, .programs = 1});
    now = 1000;
    return 0;
}

static int end(void **state)
{
    (void)state;
    shares_free(s);
    return 0;
}

static void a_project_leaves_room_for_another(void **state)
{
    (void)state;
    struct share_turn t[3] = {0};
    check(queue(&t[0], "a", 170) && !queue(&t[1], "a", 170));
    check(queue(&t[2], "b", 170));
    now += 100 * PATIENCE; /* a project that is served recalls nobody */
    check(state_of(&t[0]) == SHARE_HELD && state_of(&t[2]) == SHARE_HELD);
    leave_all(t, 3);
}

static void projects_alternate(void **state)
{
    (void)state;
    struct share_turn t[6] = {0};
    for (size_t n = 0; n < 6; n++) {
        check_int(queue(&t[n], n < 4 ? "a" : "b", 300), n == 0);
    }
    static const size_t order[] = {0, 4, 1, 5, 2, 3};
    for (size_t n = 0; n < 6; n++) {
        check_int(state_of(&t[order[n]]), SHARE_HELD);
        share_leave(s, &t[order[n]], now);
    }
}

static void each_recall_doubles_the_next_turn(void **state)
{
    (void)state;
    struct share_turn t[2] = {0};
    check(queue(&t[0], "a", 300));
    for (uint64_t safe = PATIENCE; safe <= 8 * PATIENCE; safe *= 2) {
        check(!queue(&t[1], "b", 100));
        now += safe - 1;
        check_int(state_of(&t[0]), SHARE_HELD);
        now++;
        check_int(state_of(&t[0]), SHARE_RECALLED);
        check(!queue(&t[0], "a", 300) && state_of(&t[1]) == SHARE_HELD);
        share_leave(s, &t[1], now);
    }
    leave_all(t, 2);
}

static void a_turn_that_crawls_never_delays_a_newcomer_for_long(void **state)
{
    (void)state;
    struct share_turn crawler = {0};
    check(queue(&crawler, "a", 300));
    for (int round = 0; round < 6; round++) {
        struct share_turn other = {0};
        const char *project = round % 2 == 0 ? "a" : "b";
        check(!queue(&other, project, 100));
        now += PATIENCE;
        check_int(share_poll(s, &crawler, true, now), SHARE_RECALLED);
        check(!queue(&crawler, "a", 300) && state_of(&other) == SHARE_HELD);
        share_leave(s, &other, now);
    }
    leave_all(&crawler, 1);
}

static void small_turns_pass_a_large_one_only_for_a_while(void **state)
{
    (void)state;
    struct share_turn t[4] = {0};
    check(queue(&t[0], "a", 100) && !queue(&t[1], "b", 340));
    now += PATIENCE / 2;
    check(queue(&t[2], "c", 50));
    now += PATIENCE / 2;
    check(!queue(&t[3], "d", 50) && !share_resize(s, &t[2], 51, SHARE_RECALLABLE));
    leave_all(&t[0], 1);
    leave_all(&t[2], 1);
    check(state_of(&t[1]) == SHARE_HELD && state_of(&t[3]) == SHARE_WAITING);
    leave_all(t, 4);
}

/* --- random imports --------------------------------------------------------------------------- */

enum { IMPORTS = 24, PROJECTS = 4, TICK_MS = 2000, TICKS_MAX = 40000 };

struct played {
    struct share_turn turn;
    char project[2];
    unsigned starts, cancels; /* ticks */
    unsigned units, grows_to, work, done;
    enum share_use use;
    bool crawls, ended;
};

static uint64_t seed;

static unsigned below(unsigned n)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(seed >> 33) % n;
}

static struct played random_import(void)
{
    struct played p = {.project = {(char)('a' + below(PROJECTS))}, .units = 52};
    p.starts = below(200);
    p.cancels = below(8) == 0 ? p.starts + below(50) : UINT32_MAX;
    p.work = 1 + below(below(4) == 0 ? 150 : 10);
    p.use = below(5) == 0 ? SHARE_PROGRAM : SHARE_RECALLABLE;
    p.grows_to = p.use == SHARE_RECALLABLE ? 52 + below(400) * below(2) : 0;
    p.crawls = below(4) == 0;
    return p;
}

/* As a job does it: a pause loses all its work. */
static void act(struct played *p, unsigned tick)
{
    bool held = tick > p->starts && p->turn.state != SHARE_WAITING;
    enum share_state state = share_poll(s, &p->turn, p->crawls, now - below(3));
    check(!held || state >= SHARE_HELD); /* only its owner ends a turn */
    check(state != SHARE_RECALLED || p->use == SHARE_RECALLABLE);
    bool asks = tick == p->starts || state == SHARE_RECALLED;
    if (state == SHARE_HELD && p->grows_to > p->units && below(p->work) == 0) {
        p->units = p->grows_to;
        asks = !share_resize(s, &p->turn, p->units, SHARE_RECALLABLE);
    }
    if (asks) {
        p->done = 0;
        (void)share_queue(s, &p->turn, p->project, p->units, p->use, now);
    } else if (state == SHARE_HELD && ++p->done == p->work - 1) {
        p->use = SHARE_KEPT;
        p->grows_to = 0;
        p->units = 40;
        check(share_resize(s, &p->turn, p->units, p->use));
    }
    p->ended = p->done == p->work || tick == p->cancels;
    if (p->ended) {
        share_leave(s, &p->turn, now);
    }
}

static void check_limits(const struct played *all, unsigned programs_max)
{
    unsigned held = 0, programs = 0, waiting = 0;
    for (const struct played *p = all; p < all + IMPORTS; p++) {
        waiting += p->turn.state == SHARE_WAITING;
        if (p->turn.state >= SHARE_HELD) {
            held += p->units < UNITS ? p->units : UNITS;
            programs += p->use == SHARE_PROGRAM;
        }
    }
    check(held <= UNITS && programs <= programs_max);
    check(waiting == 0 || held > 0);
}

static void the_limits_hold_and_every_import_ends(void **state)
{
    (void)state;
    unsigned recalls = 0;
    for (unsigned start = 1; start <= 150; start++) {
        struct played all[IMPORTS];
        unsigned programs = 1 + start % 2, left = IMPORTS;
        seed = start;
        s = shares_new((struct share_limits){.units = UNITS, .programs = programs});
        for (size_t n = 0; n < IMPORTS; n++) {
            all[n] = random_import();
        }
        for (unsigned tick = 0; left > 0; tick++) {
            if (tick == TICKS_MAX) {
                fail_msg("seed %u: %u imports never end", start, left);
            }
            now += TICK_MS;
            for (struct played *p = all; p < all + IMPORTS; p++) {
                if (!p->ended && tick >= p->starts) {
                    act(p, tick);
                    left -= p->ended;
                    recalls += p->ended ? p->turn.recalls : 0;
                    check_limits(all, programs);
                }
            }
        }
        shares_free(s);
    }
    check(recalls > 500);
}

#define T(name) cmocka_unit_test_setup_teardown(name, begin, end)
TEST_MAIN(T(a_project_leaves_room_for_another), T(projects_alternate),
          T(each_recall_doubles_the_next_turn),
          T(a_turn_that_crawls_never_delays_a_newcomer_for_long),
          T(small_turns_pass_a_large_one_only_for_a_while),
          cmocka_unit_test(the_limits_hold_and_every_import_ends))
