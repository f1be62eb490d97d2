/* Which ports of the other hosts are tried, how often, and when one counts as out of reach. */
#include "service.h"
#include "cluster/probes/reach.h"
#include "tessera/cluster/probes.h"

enum { PORTS = 3 };
static unsigned tries[4][PORTS]; /* by host and port */
static char urls[4][PORTS][64];
static int answers; /* 1: reached; 0: not; -1: none comes */
static bool data_port_dropped, filtered, host_2_unplugged;

static void tried(void *arg, struct cluster *c, uint64_t key, const char *url)
{
    unsigned host = (unsigned)(key & 0xff), port = (unsigned)(key >> 56);
    (void)arg;
    check(host < 4 && port < PORTS);
    tries[host][port]++;
    snprintf(urls[host][port], sizeof(urls[host][port]), "%s", url);
    if (filtered) {
        cluster_probe_filtered(c, key);
    } else if (host == 2 && host_2_unplugged) {
        cluster_probed(c, key, false);
    } else if (answers >= 0) {
        cluster_probed(c, key, answers != 0 && !(data_port_dropped && port == REACH_DATA));
    }
}

static void with_own_probes(void)
{
    w.o.probe = tried;
}

static void begin(void)
{
    answers = 1;
    data_port_dropped = filtered = host_2_unplugged = false;
    service_prepare = with_own_probes;
    service_open(3, 3);
    memset(tries, 0, sizeof(tries));
}

static void each_port_has_its_turn(void **state)
{
    (void)state;
    begin();
    passes(20000);
    for (unsigned host = 2; host <= 3; host++) {
        assert_in_range(tries[host][REACH_API], 19, 20);
        assert_in_range(tries[host][REACH_DATA], 9, 10);
        check_int(tries[host][REACH_CONSENSUS], tries[host][REACH_DATA]);
    }
    check_int(tries[1][REACH_API] + tries[1][REACH_DATA], 0);
    check_str(urls[2][REACH_API], "https://h2:9292");
    check_str(urls[2][REACH_DATA], "tls://h2:9293");
    check_str(urls[3][REACH_CONSENSUS], "tls://h3:9294");
    service_close();
}

static void one_try_at_a_time(void **state)
{
    (void)state;
    begin();
    answers = -1;
    passes(10000);
    check_int(tries[2][REACH_API], 1);
    check_int(tries[2][REACH_DATA], 1);
    answers = 1;
    for (uint64_t host = 2; host <= 3; host++) {
        for (uint64_t port = 0; port < PORTS; port++) {
            cluster_probed(w.c, host | port << 56, true);
        }
    }
    passes(2000);
    check(tries[2][REACH_API] >= 2);
    check_int(tries[2][REACH_DATA], 2);
    service_close();
}

static void the_third_failure_counts(void **state)
{
    (void)state;
    begin();
    answers = 0;
    while (tries[2][REACH_API] < 2) {
        passes(BEAT_MS);
    }
    check(!reach_missed(w.c, 2));
    while (tries[2][REACH_API] < 3) {
        passes(BEAT_MS);
    }
    check(reach_missed(w.c, 2));
    check(!reach_missed(w.c, 1));
    while (tries[2][REACH_DATA] < 2) {
        passes(BEAT_MS);
    }
    check(!reach_port_missed(w.c, 2, REACH_DATA));
    while (tries[2][REACH_DATA] < 3) {
        passes(BEAT_MS);
    }
    check(reach_port_missed(w.c, 2, REACH_DATA));
    check(reach_port_missed(w.c, 2, REACH_CONSENSUS));
    answers = 1;
    passes(2000);
    check(!reach_missed(w.c, 2));
    check(!reach_port_missed(w.c, 2, REACH_DATA));
    service_close();
}

/* What failed while a host was down says nothing about a firewall. */
static void the_ports_of_a_host_that_is_down_are_left_alone(void **state)
{
    (void)state;
    begin();
    answers = 0;
    w.hosts[2].silent = true;
    passes(DOWN_MS + 3000);
    check(!reach_port_missed(w.c, 2, REACH_DATA));
    check(reach_port_missed(w.c, 3, REACH_DATA));
    unsigned before = tries[2][REACH_DATA], api = tries[2][REACH_API];
    passes(10000);
    check_int(tries[2][REACH_DATA], before);
    check(tries[2][REACH_API] >= api + 9);
    service_close();
}

static bool port_is_blamed(const char *host)
{
    size_t i;
    json_t *one;
    ask("status", "{}");
    check_ok(answered(2000));
    json_array_foreach(json_arr(last.result, "warnings"), i, one)
    {
        if (strcmp(json_str_or(one, "code", ""), "PORT_BLOCKED") == 0 &&
            strcmp(json_str_or(one, "host", ""), host) == 0) {
            return strstr(json_str_or(one, "text", ""), ":9293") != NULL;
        }
    }
    return false;
}

static void the_data_port_is_blamed_if_a_host_that_is_down_answers_for_consensus(void **state)
{
    (void)state;
    begin();
    w.hosts[2].silent = true;
    passes(DOWN_MS + 10000);
    check(!port_is_blamed("host2"));
    data_port_dropped = true;
    passes(10000);
    check(port_is_blamed("host2"));
    answers = 0;
    passes(5000);
    check(!port_is_blamed("host2"));
    service_close();
}

static bool reports_misses(void)
{
    json_auto_t *report = json_object();
    reach_report(w.c, report);
    return json_array_size(json_arr(report, "unreached")) > 0;
}

/* After a switch has rebooted, the leader would otherwise take the address from a good holder. */
static void what_failed_without_a_quorum_is_not_reported_afterwards(void **state)
{
    (void)state;
    begin();
    answers = 0;
    w.no_majority = true;
    passes(15000);
    w.no_majority = false;
    passes(1000);
    check(reach_missed(w.c, 2) && !reports_misses());
    passes(3000);
    check(reports_misses());
    service_close();
}

/* Host 2 is silent for @away_ms, and then reports for a moment. */
static void stutters(unsigned times, uint64_t away_ms, bool link_is_down)
{
    for (unsigned i = 0; i < times; i++) {
        w.hosts[2].silent = true;
        host_2_unplugged = link_is_down;
        passes(away_ms);
        w.hosts[2].silent = host_2_unplugged = false;
        passes(3 * BEAT_MS);
    }
}

static void check_recorded(unsigned changes, const char *host_state)
{
    check_int(applied("host.state"), changes);
    check_str(json_str(command("host.state"), "state"), host_state);
}

static void a_flapping_host_is_down_until_it_reports_steadily(void **state)
{
    (void)state;
    begin();
    json_array_clear(w.commands);
    stutters(1, 3000, true);
    check_int(applied("host.state"), 0);
    stutters(1, 3000, true);
    check_recorded(1, "down");
    stutters(10, 3000, true);
    check_recorded(1, "down");
    passes(SUSPECT_MS);
    check_recorded(2, "up");
    stutters(1, 3000, true); /* the earlier flaps are forgotten */
    check_recorded(2, "up");
    service_close();
}

static void an_overloaded_host_is_up_with_each_report(void **state)
{
    (void)state;
    begin();
    json_array_clear(w.commands);
    stutters(10, 3000, false);
    check_int(applied("host.state"), 0);
    stutters(1, DOWN_MS + 2000, false);
    check_recorded(2, "up");
    service_close();
}

static void a_host_is_up_with_its_first_report_after_an_outage(void **state)
{
    (void)state;
    begin();
    json_array_clear(w.commands);
    stutters(1, 20000, true);
    check_recorded(2, "up");
    stutters(1, 70000, true);
    check_recorded(4, "up");
    service_close();
}

static void probes_that_the_own_firewall_drops_blame_nobody(void **state)
{
    (void)state;
    begin();
    answers = 0;
    w.hosts[2].told = json_pack("{s:[i]}", "unreached", 3);
    filtered = true;
    passes(15000);
    check(reach_missed(w.c, 3));
    check(!reach_cut(w.c, 3));
    filtered = false;
    passes(6000);
    check(reach_cut(w.c, 3));
    service_close();
}

TEST_MAIN(cmocka_unit_test(a_flapping_host_is_down_until_it_reports_steadily),
          cmocka_unit_test(an_overloaded_host_is_up_with_each_report),
          cmocka_unit_test(a_host_is_up_with_its_first_report_after_an_outage),
          cmocka_unit_test(probes_that_the_own_firewall_drops_blame_nobody),
          cmocka_unit_test(what_failed_without_a_quorum_is_not_reported_afterwards),
          cmocka_unit_test(the_data_port_is_blamed_if_a_host_that_is_down_answers_for_consensus),
          cmocka_unit_test(each_port_has_its_turn), cmocka_unit_test(one_try_at_a_time),
          cmocka_unit_test(the_third_failure_counts),
          cmocka_unit_test(the_ports_of_a_host_that_is_down_are_left_alone))
