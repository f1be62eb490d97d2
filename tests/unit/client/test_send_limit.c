/* How many pieces are sent at once behind a proxy that cuts long requests. */
#include "test.h"

#include "client/transfer/send_limit.h"

static void one_broken_connection_slows_only_a_few_pieces(void **state)
{
    (void)state;
    struct send_limit l = {0};
    check_int(send_limit_now(&l, 0), SEND_LIMIT_MAX);
    check(send_limit_cut(&l));
    check_int(send_limit_now(&l, 0), 1);
    check(!send_limit_cut(&l));
    check_int(send_limit_now(&l, 8), SEND_LIMIT_MAX);
}

static void a_line_that_carries_fewer_loses_few_pieces(void **state)
{
    (void)state;
    for (unsigned carries = 1; carries < SEND_LIMIT_MAX; carries++) {
        struct send_limit l = {0};
        unsigned lost = 0;
        for (unsigned piece = 0; piece < 1000; piece++, l.passed++) {
            if (send_limit_now(&l, 0) > carries) {
                lost += send_limit_now(&l, 0);
                check(send_limit_cut(&l));
            }
        }
        check(lost <= 15);
    }
}

TEST_MAIN(cmocka_unit_test(one_broken_connection_slows_only_a_few_pieces),
          cmocka_unit_test(a_line_that_carries_fewer_loses_few_pieces))
