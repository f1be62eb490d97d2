/* Turns for which a loop waits, while another thread gives the units back. */
#include "own_loop.h"

#include <pthread.h>
#include <sched.h>

#include "tessera/sys/turn.h"

static struct shares *one_unit(void)
{
    return shares_new((struct share_limits){.units = 1});
}

static void set_done(void *arg)
{
    (void)arg;
    done = true;
}

static void never(void *arg)
{
    (void)arg;
    fail_msg("a turn that was freed was called");
}

static void *give(void *shares)
{
    share_give(shares, "other");
    return NULL;
}

/* The first turn is freed before, while or after the other thread grants it. */
static void a_turn_is_woken_unless_it_was_freed(void **state)
{
    (void)state;
    struct shares *s = one_unit();
    for (unsigned round = 0; round < 100; round++) {
        struct turn *gone = turn_new(loop, never, NULL), *next = turn_new(loop, set_done, NULL);
        pthread_t thread;
        check(share_take(s, "other"));
        check(!turn_queue(gone, s, "a", 1, SHARE_KEPT) && !turn_queue(next, s, "b", 1, SHARE_KEPT));
        check_int(pthread_create(&thread, NULL, give, s), 0);
        while (round % 2 == 0 && turn_poll(gone, false) != SHARE_HELD) {
            sched_yield();
        }
        turn_free(gone);
        done = false;
        test_run_until(loop, &done, 10000);
        check_int(pthread_join(thread, NULL), 0);
        check_int(turn_poll(next, false), SHARE_HELD);
        turn_free(next);
    }
    shares_free(s);
}

/* Each wants what the other has. */
static void whoever_waits_holds_nothing(void **state)
{
    (void)state;
    struct shares *left = one_unit(), *right = one_unit();
    struct turn *a = turn_new(loop, set_done, NULL), *b = turn_new(loop, never, NULL);
    check(turn_queue(a, left, "a", 1, SHARE_KEPT) && turn_queue(b, right, "b", 1, SHARE_KEPT));
    check(!turn_queue(a, right, "a", 1, SHARE_KEPT));
    check(turn_queue(b, left, "b", 1, SHARE_KEPT));
    test_run_until(loop, &done, 10000);
    check_int(turn_poll(a, false), SHARE_HELD);
    turn_free(a);
    turn_free(b);
    shares_free(left);
    shares_free(right);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
TEST_MAIN(T(a_turn_is_woken_unless_it_was_freed), T(whoever_waits_holds_nothing))
