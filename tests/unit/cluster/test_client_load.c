/* When the cluster service tells the replicator to yield to downloads. */
#include "service.h"

#include "tessera/base/metric.h"

static int64_t sent;
static bool light; /* older hosts never say so */

static void host_2_sends(int64_t mib_per_second, unsigned seconds)
{
    for (unsigned n = 0; n < 2 * seconds; n++) {
        sent += mib_per_second * 512 * 1024;
        json_decref(w.hosts[2].told);
        w.hosts[2].told = json_pack("{s:I}", "bytes_out", (json_int_t)sent);
        if (light) {
            json_set_bool(w.hosts[2].told, "light_load", true);
        }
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

static void nothing_yields_to_a_light_load(void **state)
{
    (void)state;
    service_open(3, 3);
    light = true;
    host_2_sends(20, 5);
    check(!w.yielding);
    light = false;
    host_2_sends(20, 2);
    check(w.yielding);
    service_close();
}

/* For how many of @count reports this host calls its load light. The amounts are per report. */
static unsigned light_reports(unsigned count, int64_t mib, int64_t waited_ms)
{
    unsigned found = 0;
    for (unsigned n = 0; n < count; n++) {
        metric_add(METRIC_client_bytes_out_total, mib * 1024 * 1024);
        metric_add(METRIC_download_wait_seconds_total, waited_ms);
        passes(500);
        found += json_bool(w.report, "light_load", false);
    }
    return found;
}

static void a_load_is_light_while_its_clients_set_the_pace(void **state)
{
    (void)state;
    service_open(3, 3);
    leads(false);
    passes(1000);
    check_int(light_reports(1, 40, 300), 1); /* a download begins, and fills its buffers */
    check_int(light_reports(20, 10, 20), 20);
    check_int(light_reports(20, 55, 0), 0); /* a full link of 1 Gbit/s */
    check_int(light_reports(20, 28, 0), 0); /* which a drain shares */
    check(light_reports(20, 10, 0) >= 18);
    check_int(light_reports(20, 10, 450), 0); /* a busy disk */
    check(light_reports(20, 10, 0) >= 18);
    metric_add(METRIC_downloads_active, 8);
    check_int(light_reports(20, 10, 0), 0); /* a crowd on a thin link */
    metric_add(METRIC_downloads_active, -8);
    service_close();
}

TEST_MAIN(cmocka_unit_test(nothing_yields_to_a_light_load),
          cmocka_unit_test(a_load_is_light_while_its_clients_set_the_pace),
          cmocka_unit_test(moves_yield_while_another_host_serves_downloads),
          cmocka_unit_test(nothing_yields_while_a_host_is_down))
