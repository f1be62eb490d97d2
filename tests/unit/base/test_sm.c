/* Checked transitions. */
#include "tessera/base/sm.h"
#include "test.h"

#include <stdlib.h>

enum door { OPEN, CLOSED, LOCKED };

static const struct sm_state door_states[] = {
    [OPEN] = {"open", SM_TO(CLOSED)},
    [CLOSED] = {"closed", SM_TO(OPEN) | SM_TO(LOCKED)},
    [LOCKED] = {"locked", 0},
};

static jmp_buf after_failure;
static char failure[128];

/* It takes the place of the real one, which would end the program. */
void tsr_assert_fail(const char *expr, const char *file, int line)
{
    check_str(file, __FILE__);
    check(line > __LINE__);
    (void)snprintf(failure, sizeof(failure), "%s", expr);
    longjmp(after_failure, 1);
}

/* Its real source also has the real tsr_assert_fail. */
void tsr_out_of_memory(void)
{
    abort();
}

static enum door door;

/* Returns what has failed, or an empty text. */
static const char *move(enum door from, enum door to)
{
    door = from;
    failure[0] = '\0';
    if (setjmp(after_failure) == 0) {
        sm_move(door_states, door, to);
    }
    return failure;
}

static void a_listed_transition_changes_the_state(void **state)
{
    (void)state;
    check_str(move(CLOSED, OPEN), "");
    check_int(door, OPEN);
    check_str(move(CLOSED, LOCKED), "");
    check_int(door, LOCKED);
}

static void a_state_may_always_stay(void **state)
{
    (void)state;
    check_str(move(LOCKED, LOCKED), "");
}

static void any_other_transition_fails_with_both_names(void **state)
{
    (void)state;
    check_str(move(OPEN, LOCKED), "the state \"locked\" must not follow \"open\"");
    check_int(door, OPEN);
    check_str(move(LOCKED, CLOSED), "the state \"closed\" must not follow \"locked\"");
}

TEST_MAIN(cmocka_unit_test(a_listed_transition_changes_the_state),
          cmocka_unit_test(a_state_may_always_stay),
          cmocka_unit_test(any_other_transition_fails_with_both_names))
