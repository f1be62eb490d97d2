/* When the cluster service tells the replicator to yield to downloads. */
#include "service.h"

static int64_t sent;

static void host_2_sends(int64_t mib_per_second, unsigned seconds)
{
    for (unsigned n = 0; n < 2 * seconds; n++) {
        sent += mib_per_second * 512 * 1024;
        json_decref(w.hosts[2].told);
        w.hosts[2].told = json_pack("{s:I}", "bytes_out", (json_int_t)sent);
        passes(500);
    }
}

static void moves_yield_while_another_host_serves_downloads(void **state)
{
    (void)state;
    service_open(3, 3);
    passes(5000);
    sent = (int64_t)100 * GIB; /* long ago */
    host_2_sends(1, 1);
    check(!w.yielding);
    host_2_sends(100, 2);
    check(w.yielding);
    sent = 0; /* it has restarted */
    host_2_sends(1, 4);
    check(!w.yielding);
    service_close();
}

static void nothing_yields_while_a_host_is_down(void **state)
{
    (void)state;
    service_open(3, 3);
    host_2_sends(100, 5);
    check(w.yielding);
    w.hosts[3].silent = true;
    host_2_sends(100, 20);
    check(!w.yielding);
    service_close();
}

TEST_MAIN(cmocka_unit_test(moves_yield_while_another_host_serves_downloads),
          cmocka_unit_test(nothing_yields_while_a_host_is_down))
