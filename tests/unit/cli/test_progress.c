/* How often a command looks at a job that it follows. */
#include "test.h"

#include "cli/terminal/progress.h"

static void a_look_that_waited_for_an_election_causes_no_long_pause(void **state)
{
    (void)state;
    check(progress_pause_ms(1000) > progress_pause_ms(10));
    check_int(progress_pause_ms(60000), 10000);
}

TEST_MAIN(cmocka_unit_test(a_look_that_waited_for_an_election_causes_no_long_pause))
