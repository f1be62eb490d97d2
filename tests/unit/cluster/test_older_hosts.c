/* A host that returns with a version before the previous release. */
#include "service.h"

#include "cluster/fitness/judge.h"
#include "cluster/placement/planner.h"

static void runs(unsigned id, const char *version)
{
    json_decref(w.hosts[id].told);
    w.hosts[id].told = json_pack("{s:s}", "version", version);
    passes(2000);
}

static const json_t *warning_of_age(void)
{
    ask("status", "{}");
    check_ok(answered(1000));
    const json_t *warnings = json_arr(last.result, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        if (strcmp(json_str_or(json_array_get(warnings, i), "code", ""), "HOST_TOO_OLD") == 0) {
            return json_array_get(warnings, i);
        }
    }
    return NULL;
}

static bool may(unsigned id, enum duty duty)
{
    return fitness_allows(duty, judge_flaws(w.c, id));
}

static void the_status_names_it_until_it_is_upgraded(void **state)
{
    (void)state;
    service_open(3, 3);
    runs(3, "2.0.0");
    check_str(json_str(warning_of_age(), "host"), "host3");
    check_str(json_str(warning_of_age(), "text"),
              "host host3 runs version 2.0.0, which is too old to run beside 9: upgrade it");
    runs(3, "2.1.0");
    check(warning_of_age() == NULL);
    service_close();
}

/* After a stop of all hosts, each record is older than its host's program. */
static void an_old_record_alone_costs_a_host_nothing(void **state)
{
    (void)state;
    service_open(3, 3);
    check_ok(run(&w.s, "{'op':'host.update','id':3,'set':{'version':'0.3.0'}}"));
    leads(true);
    passes(2000);
    check(warning_of_age() == NULL);
    check(may(3, DUTY_HOLD_ADDRESS) && may(3, DUTY_RECEIVE));
    service_close();
}

static void it_gets_no_duties_but_its_replicas_can_be_read(void **state)
{
    (void)state;
    service_open(3, 3);
    runs(2, "2.0.0");
    check(!may(2, DUTY_RECEIVE));
    check(!may(2, DUTY_RUN_WORK));
    check(may(2, DUTY_SOURCE));
    check_int(judge_pick_holder(w.c, SELF), 3);
    ask("endpoint.move", "{'host':'host2'}");
    check_code(answered(9000), TSR_ECONFLICT);
    check_str(last.why, "that host runs too old a version: upgrade it first");
    service_close();
}

static void the_admin_endpoint_leaves_it(void **state)
{
    (void)state;
    service_open(3, 3);
    ask("endpoint.move", "{'host':'host2'}");
    check_ok(answered(9000));
    runs(2, "2.0.0");
    passes(3000);
    check_int(json_int(command("endpoint.grant"), "host", 0), SELF);
    check_str(json_str(command("endpoint.grant"), "reason"),
              "moved because the holder runs too old a version");
    service_close();
}

static void no_replica_is_placed_on_it_until_it_is_upgraded(void **state)
{
    (void)state;
    service_open(3, 3);
    runs(3, "2.0.0");
    image_on(1, 10, "[1,2]");
    passes(60000);
    check_int(applied("image.place"), 0);
    runs(3, "2.1.0");
    passes(60000);
    check_int(applied("image.place"), 1);
    service_close();
}

static void no_replica_is_dropped_in_favour_of_its_own(void **state)
{
    (void)state;
    struct plan_host hosts[CLUSTER_HOSTS_MAX];
    service_open(3, 3);
    runs(3, "2.0.0");
    check_int(planner_hosts(w.c, hosts), 3);
    check(hosts[1].sure);
    check(!hosts[2].sure);
    check(!hosts[2].lost);
    service_close();
}

/* Otherwise it would miss its partner after that one's orderly stop, and switch it off. */
static void as_one_of_two_it_still_takes_the_vote_of_a_host_that_leaves(void **state)
{
    (void)state;
    service_open(2, 2);
    runs(2, "2.0.0");
    check_int(applied("host.state"), 0);
    ask("host.maintenance", "{'host':'host1','maintenance':true}");
    check_ok(answered(9000));
    passes(2000);
    check(w.transfers > 0);
    service_close();
}

TEST_MAIN(cmocka_unit_test(the_status_names_it_until_it_is_upgraded),
          cmocka_unit_test(an_old_record_alone_costs_a_host_nothing),
          cmocka_unit_test(it_gets_no_duties_but_its_replicas_can_be_read),
          cmocka_unit_test(the_admin_endpoint_leaves_it),
          cmocka_unit_test(no_replica_is_placed_on_it_until_it_is_upgraded),
          cmocka_unit_test(no_replica_is_dropped_in_favour_of_its_own),
          cmocka_unit_test(as_one_of_two_it_still_takes_the_vote_of_a_host_that_leaves))
