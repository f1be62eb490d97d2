/* The answers of the status follow the probes between the hosts, and a leader that is cut off hands
 * over. */
#include "service.h"
#include "tessera/cluster/probes.h"
#include "tessera/peer/delivered.h"

static const json_t *status(void)
{
    ask("status", "{}");
    check_ok(answered(1000));
    return last.result;
}

static const char *answer(const char *action)
{
    return json_str(json_obj(json_obj(status(), "service"), action), "answer");
}

/* The text of the first warning with that code, or "". */
static const char *warning(const char *code)
{
    const json_t *list = json_arr(status(), "warnings");
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (strcmp(json_str(json_array_get(list, i), "code"), code) == 0) {
            return json_str(json_array_get(list, i), "text");
        }
    }
    return "";
}

static void reports_failing_path(unsigned from, unsigned to)
{
    w.hosts[from].told = json_pack("{s:[{s:i}]}", "failing_paths", "host", to);
}

static void an_upload_needs_a_working_path_to_enough_hosts(void **state)
{
    (void)state;
    service_open(2, 2);
    check_str(answer("upload"), "yes");
    w.hosts[2].loses_data = true;
    passes(20000);
    check_str(answer("upload"), "partly");
    check_str(warning("LINK_FAILS"),
              "host host2 runs, but does not answer data that host1 sends to h2:9293");
    reports_failing_path(2, 1);
    passes(1000);
    check_str(answer("upload"), "no");
    json_object_clear(w.hosts[2].told);
    w.hosts[2].loses_data = false;
    passes(7000);
    check_str(answer("upload"), "yes");
    check_str(warning("LINK_FAILS"), "");
    service_close();
}

static void a_third_host_makes_up_for_one_path(void **state)
{
    (void)state;
    service_open(3, 3);
    w.hosts[2].loses_data = true;
    passes(20000);
    check_str(answer("upload"), "yes");
    check_str(answer("download"), "yes");
    image_on(1, 1, "[2]");
    passes(20000);
    check_str(answer("download"), "partly");
    service_close();
}

static void one_lost_probe_changes_no_answer(void **state)
{
    (void)state;
    service_open(2, 2);
    for (unsigned ms = 0; ms < 60000; ms += 1000) {
        w.hosts[2].loses_data = ms % 20000 < 5000;
        passes(1000);
        check_str(answer("upload"), "yes");
    }
    service_close();
}

static void failures_of_a_host_that_was_down_do_not_count(void **state)
{
    (void)state;
    service_open(3, 3);
    w.hosts[2].silent = true;
    for (unsigned ms = 0; ms < 60000; ms += 500) {
        w.hosts[2].silent = ms < 30000;
        passes(500);
        check_str(warning("LINK_FAILS"), "");
    }
    service_close();
}

static void real_image_data_counts_as_an_answered_probe(void **state)
{
    (void)state;
    service_open(2, 2);
    w.hosts[2].loses_data = true;
    for (unsigned ms = 0; ms < 30000; ms += 1000) {
        peer_delivered_note(2, sim_now_ms(w.sim));
        passes(1000);
        check_str(warning("LINK_FAILS"), "");
    }
    passes(20000);
    check_str(answer("upload"), "partly");
    peer_delivered_note(2, 0); /* the next test's clock begins anew */
    service_close();
}

static void the_endpoint_leaves_a_host_that_reaches_no_other(void **state)
{
    (void)state;
    service_open(2, 2);
    w.hosts[2].loses_data = true;
    for (unsigned i = 0; i < 60 && warning("LINK_FAILS")[0] == '\0'; i++) {
        passes(500);
    }
    passes(5000); /* the other host's probes may come so much later */
    reports_failing_path(2, 1);
    passes(30000);
    check_int(applied("endpoint.grant"), 0); /* the other host is no better */
    json_object_clear(w.hosts[2].told);
    passes(4000);
    check_int(applied("endpoint.grant"), 0); /* it may only have been away */
    passes(5000);
    check_int(json_int(command("endpoint.grant"), "host", 0), 2);
    service_close();
}

static void system_disk_hangs(unsigned host)
{
    w.hosts[host].told = json_pack("{s:b}", "system_disk_hangs", true);
    passes(1000);
}

static void an_upload_needs_a_majority_whose_disks_take_writes(void **state)
{
    (void)state;
    service_open(3, 3);
    system_disk_hangs(2);
    check_str(answer("upload"), "partly"); /* without a virtual IP, clients may get to host2 */
    system_disk_hangs(3);
    check_str(answer("upload"), "no");
    service_close();
}

static void own_disk_hangs(void *arg, json_t *report)
{
    (void)arg;
    json_set_bool(report, "system_disk_hangs", true);
}

static bool is_left_out(void)
{
    struct cluster_health health;
    cluster_health(w.c, &health);
    return (health.outranked >> DUTY_READY & 1) != 0;
}

static void a_hung_disk_turns_clients_away_only_beside_a_better_host(void **state)
{
    (void)state;
    service_open(3, 3);
    check(!is_left_out());
    w.c->o.on_report = own_disk_hangs;
    system_disk_hangs(2);
    passes(1000);
    check(is_left_out());
    w.hosts[3].silent = true;
    passes(DOWN_MS + 2000);
    check(!is_left_out());
    service_close();
}

static void measure(void *arg, struct cluster *c, uint64_t host, const char *address)
{
    (void)arg, (void)address;
    cluster_packets_measured(c, host, (struct packet_loss){.arrives = 1500, .lost = 9000});
}

static void the_packet_size_is_named_for_a_host_that_seems_down(void **state)
{
    (void)state;
    service_open(3, 3);
    cluster_set_packet_probe(w.c, measure);
    w.hosts[2].silent = true;
    passes(15000);
    check_str(warning("LINK_FAILS"),
              "large packets from host1 to host host2 get lost, as with a wrong MTU: a packet size "
              "of 1500 bytes works, but 9000 bytes do not arrive");
    w.hosts[2].silent = false;
    passes(7000);
    check_str(warning("LINK_FAILS"), "");
    service_close();
}

static void only_votes(unsigned host)
{
    w.hosts[host].silent = w.hosts[host].still_votes = true;
}

static void a_leader_that_is_cut_off_hands_over_once(void **state)
{
    (void)state;
    service_open(3, 3);
    unsigned verdicts = applied("host.state");
    only_votes(2);
    only_votes(3);
    passes(DOWN_MS + 2000);
    check_int(w.transfers, 1);
    check_int(applied("host.state"), verdicts);
    handed_over_as(0);
    leads(true); /* the others were cut off too */
    passes(DOWN_MS + 2000);
    check_int(w.transfers, 1);
    check_int(applied("host.state"), verdicts + 2);
    service_close();
}

static void one_unreached_voter_is_no_reason_to_hand_over(void **state)
{
    (void)state;
    service_open(3, 3);
    only_votes(2);
    passes(DOWN_MS + 2000);
    check_int(w.transfers, 0);
    check_str(warning("HOST_DOWN"), "host host2 is down");
    service_close();
}

static void a_follower_whose_reports_get_no_answer_says_what_it_knows(void **state)
{
    (void)state;
    service_open(3, 3);
    w.report_answer = "{'hosts':[],'reports':{'1':{'unreachable':true}}}";
    leads(false);
    passes(DOWN_MS + 2000);
    check_str(answer("login"), "yes");

    w.report_code = TSR_ETIMEOUT;
    passes(DOWN_MS + 2000);
    check_str(answer("login"), "partly");
    w.group.log_full = true;
    passes(1000);
    check(strstr(warning("DISK_FULL"), "host1") != NULL);
    check(strstr(warning("API_UNREACHABLE"), "host1") != NULL); /* the leader's last verdict */
    check(json_object_get(w.report, "unreachable") == NULL);

    w.group.log_full = false;
    w.group.leader = 0;
    passes(1000);
    leads(false);
    passes(1000);
    check_str(answer("login"), "partly");
    w.report_code = 0;
    w.report_answer = "{'hosts':[],'reports':{'1':{}}}";
    passes(2000);
    check_str(answer("login"), "yes");
    check_str(warning("API_UNREACHABLE"), "");
    service_close();
}

TEST_MAIN(cmocka_unit_test(a_follower_whose_reports_get_no_answer_says_what_it_knows),
          cmocka_unit_test(a_hung_disk_turns_clients_away_only_beside_a_better_host),
          cmocka_unit_test(the_endpoint_leaves_a_host_that_reaches_no_other),
          cmocka_unit_test(real_image_data_counts_as_an_answered_probe),
          cmocka_unit_test(an_upload_needs_a_majority_whose_disks_take_writes),
          cmocka_unit_test(an_upload_needs_a_working_path_to_enough_hosts),
          cmocka_unit_test(a_third_host_makes_up_for_one_path),
          cmocka_unit_test(one_lost_probe_changes_no_answer),
          cmocka_unit_test(failures_of_a_host_that_was_down_do_not_count),
          cmocka_unit_test(the_packet_size_is_named_for_a_host_that_seems_down),
          cmocka_unit_test(a_leader_that_is_cut_off_hands_over_once),
          cmocka_unit_test(one_unreached_voter_is_no_reason_to_hand_over))
