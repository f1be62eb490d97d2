/* What operators ask of hosts: to lead, to leave, to take another role. Each refusal changes
 * nothing, and what is done is done in an order in which nothing is lost. */
#include "service.h"
#include "cluster/lease.h"

/* Refused with that text, and nothing was applied or handed over. */
static void check_refused(int code, const char *why)
{
    size_t before = json_array_size(w.commands);
    unsigned transfers = w.transfers;
    check_code(answered(9000), code);
    check_str(last.why, why);
    check_int(json_array_size(w.commands), before);
    check_int(w.transfers, transfers);
}

/* An image whose data is on these hosts. */
static void add_image(unsigned n, const char *replicas)
{
    char sum[129];
    memset(sum, 'a', 128);
    sum[128] = 0;
    create(&w.s, uuid(n));
    check_ok(run(&w.s, "{'op':'image.saving','id':'%s','session':'%032u','host':1,'kind':'upload'}",
                 uuid(n), n));
    check_ok(run(&w.s,
                 "{'op':'image.activate','id':'%s','session':'%032u','manifest':'%.56s%08x',"
                 "'size':5,'virtual_size':5,'checksum':'%.32s','os_hash_algo':'sha512',"
                 "'os_hash_value':'%s','replicas':%s,'placement':%s,'write_replicas':1}",
                 uuid(n), n, sum, n, sum, sum, replicas, replicas));
}

static void only_a_host_that_is_down_is_removed_without_force(void **state)
{
    (void)state;
    service_open(3, 3);
    ask("host.remove", "{'host':'nobody'}");
    check_refused(TSR_ENOENT, "there is no host named nobody");
    ask("host.remove", "{'host':'host3'}");
    passes(1000); /* until it is heard again */
    check_refused(TSR_ECONFLICT, "host host3 is up: stop it first, or use --force");
    w.hosts[3].silent = true;
    passes(DOWN_MS + 1000);
    ask("host.remove", "{'host':'host3'}");
    check_ok(answered(9000));
    check_int(applied("host.remove"), 1);
    check_int(json_int(command("host.remove"), "id", 0), 3);
    passes(1000);
    check(member_of(3 << 16 | 1) == NULL); /* and it leaves the group */
    check_int(w.group.member_count, 2);
    service_close();
}

/* Either host hands its vote over when it stops. */
static void of_two_hosts_one_is_removed_while_it_runs(void **state)
{
    (void)state;
    for (unsigned id = 1; id <= 2; id++) {
        char want[160];
        service_open(2, 2);
        passes(1000);
        ask("host.remove", "{'host':'host%u'}", id);
        passes(1000);
        snprintf(want, sizeof(want), "host host%u is up: stop it first, or use --force", id);
        check_refused(TSR_ECONFLICT, want);
        service_close();
    }
    service_open(2, 2);
    passes(1000);
    ask("host.remove", "{'host':'host2','force':true}");
    check_ok(answered(9000));
    check_int(w.group.member_count, 1); /* so it may be switched off now */
    service_close();
}

static void a_removal_is_no_success_while_the_quorum_needs_the_host(void **state)
{
    (void)state;
    service_open(2, 2);
    passes(1000);
    w.change_refused = TSR_EBUSY;
    ask("host.remove", "{'host':'host2','force':true}");
    check_code(answered(9000), TSR_EUNAVAILABLE);
    check(strstr(last.why, "leave it running until") != NULL);
    check_int(applied("host.remove"), 1);
    check_int(w.group.member_count, 2);
    w.change_refused = 0;
    passes(2000);
    check_int(w.group.member_count, 1); /* without another command */
    service_close();
}

static void a_host_that_was_stopped_a_moment_ago_is_removed(void **state)
{
    (void)state;
    service_open(3, 3);
    passes(1000);
    w.hosts[3].silent = true;
    ask("host.remove", "{'host':'host3'}");
    passes(SUSPECT_MS + 1000);
    check_ok(answered(9000));
    check_int(applied("host.remove"), 1);
    service_close();
}

static void a_new_leader_waits_until_it_knows_who_is_down(void **state)
{
    (void)state;
    service_open(3, 3);
    leads(true);
    ask("endpoint.move", "{'host':'host2'}");
    sim_run_for(w.sim, 100);
    check(!last.done);
    passes(500);
    check_ok(answered(9000));
    w.hosts[3].silent = true;
    leads(true);
    ask("endpoint.move", "{'host':'host3'}");
    passes(SUSPECT_MS + 500);
    check_refused(TSR_EUNAVAILABLE, "that host does not answer");
    leads(true);
    ask("host.remove", "{'host':'host3'}");
    passes(SUSPECT_MS + 500);
    check_ok(answered(9000));
    service_close();
}

/* Its last report is fresh for a while after its end. */
static void nobody_counts_on_a_host_that_stops(void **state)
{
    (void)state;
    service_open(3, 3);
    json_decref(w.hosts[3].told);
    w.hosts[3].told = json_pack("{s:b}", "draining", 1);
    passes(1000);
    ask("host.stop_check", "{'host':'host2'}");
    check_ok(answered(9000));
    check(!json_bool(last.result, "majority", true));
    ask("host.stop_check", "{'host':'host3'}");
    check_ok(answered(9000));
    check(json_bool(last.result, "majority", false));
    ask("endpoint.move", "{'host':'host3'}");
    passes(500);
    check_refused(TSR_EUNAVAILABLE, "that host is about to stop");
    service_close();
}

static void no_host_goes_without_which_nothing_could_be_changed(void **state)
{
    (void)state;
    service_open(3, 3);
    w.hosts[2].silent = w.hosts[3].silent = true;
    passes(DOWN_MS + 1000);
    for (unsigned force = 0; force < 2; force++) {
        w.hosts[3].silent = false;
        passes(1000);
        ask("host.remove", "{'host':'host3','force':true}"); /* the only other one that is up */
        check_refused(TSR_ECONFLICT, "without host host3 too few voters would be up for a quorum: "
                                     "first start or remove the hosts that are down");
    }
    ask("host.remove", "{'host':'host2'}");
    check_ok(answered(9000));
    service_close();
}

static void the_only_image_host_stays(void **state)
{
    (void)state;
    service_open(3, 3);
    for (unsigned id = 2; id <= 3; id++) {
        check_ok(run(&w.s, "{'op':'host.update','id':%u,'set':{'roles':['witness']}}", id));
    }
    passes(1000);
    ask("host.remove", "{'host':'host1','force':true}");
    check_refused(TSR_ECONFLICT, "host host1 is the only one that stores images");
    ask("host.role", "{'host':'host1','role':'witness'}");
    check_refused(TSR_ECONFLICT, "host host1 is the only one that stores images");
    ask("host.role", "{'host':'host2','role':'image'}");
    check_ok(answered(9000));
    ask("host.remove", "{'host':'host3','force':true}");
    check_ok(answered(9000));
    service_close();
}

static void a_host_with_the_only_replica_stays_unless_that_is_wanted(void **state)
{
    (void)state;
    service_open(3, 3);
    w.o.replicas = 1;
    cluster_reconfigure(w.c, &w.o); /* else the planner places the images anew */
    add_image(1, "[1,3]");
    add_image(2, "[3]");
    add_image(3, "[3]");
    passes(3000); /* the planner lets go of one of the two */
    ask("host.remove", "{'host':'host3','force':true}");
    check_refused(
        TSR_ECONFLICT,
        "the host has the only replica of 2 images (00000000-0000-4000-8000-000000000002 is one): "
        "drain it first, while it runs, or remove it with --lose-images");
    ask("host.remove", "{'host':'host3','force':true,'lose_images':true}");
    check_ok(answered(9000));
    service_close();
}

static void the_admin_endpoint_moves_before_its_holder_goes(void **state)
{
    (void)state;
    service_open(3, 3);
    ask("endpoint.move", "{'host':'host3'}");
    check_ok(answered(9000));
    check_int(json_int(command("endpoint.grant"), "host", 0), 3);
    check_int(json_int(command("endpoint.grant"), "epoch", 0), 2);
    json_array_clear(w.commands);
    ask("host.remove", "{'host':'host3','force':true}");
    check_ok(answered(9000));
    check_str(json_str(w.called, "method"), "endpoint.release"); /* it gave it back itself */
    check_int(w.called_host, 3);
    check_int(json_int(json_obj(w.called, "args"), "epoch", 0), 2);
    check_str(json_str(json_array_get(w.commands, 0), "op"), "endpoint.grant");
    check(json_int(json_array_get(w.commands, 0), "host", 0) != 3);
    check_str(json_str(json_array_get(w.commands, 1), "op"), "host.remove");
    service_close();
}

static void a_leader_that_is_to_go_hands_over_and_passes_the_request_on(void **state)
{
    (void)state;
    service_open(3, 3);
    ask("endpoint.move", "{'host':'host2'}");
    check_ok(answered(9000));
    ask("host.remove", "{'host':'host1','force':true}");
    sim_run_for(w.sim, 100);
    check_int(w.transfers, 1);
    check_int(applied("host.remove"), 0);
    handed_over_as(0);
    check_ok(answered(9000));
    check_str(json_str(w.called, "method"), "host.remove");
    check_str(json_str(json_obj(w.called, "args"), "host"), "host1");
    check_int(w.called_host, 2);
    check_int(applied("host.remove"), 0); /* the other one does it */
    service_close();
}

static void a_leader_that_nobody_replaces_stays_and_says_why(void **state)
{
    (void)state;
    service_open(3, 3);
    ask("endpoint.move", "{'host':'host2'}");
    check_ok(answered(9000));
    w.transfer_refused = TSR_EBUSY;
    ask("host.remove", "{'host':'host1','force':true}");
    passes(7000);
    check(!last.done); /* it tries for a while */
    passes(1000);
    check_code(answered(10), TSR_EBUSY);
    check_str(last.why, "this host is the leader, and no other can take over");
    check_int(applied("host.remove"), 0);
    service_close();
}

static void roles_change_only_where_no_replica_is_lost(void **state)
{
    (void)state;
    service_open(3, 3);
    ask("host.role", "{'host':'host3','role':'king'}");
    check_refused(TSR_EINVAL, "a host's role is image or witness");
    ask("host.role", "{'host':'nobody','role':'witness'}");
    check_refused(TSR_ENOENT, "there is no host named nobody");
    ask("host.role", "{'host':'host3','role':'image'}"); /* it has it */
    check_ok(answered(9000));
    check_int(applied("host.update"), 0);
    for (unsigned kind = 0; kind < 2; kind++) {
        w.hosts[3].told =
            json_pack("{s:i}", kind == 0 ? "replicas_present" : "replicas_missing", 1);
        passes(500);
        ask("host.role", "{'host':'host3','role':'witness'}");
        check_refused(TSR_ECONFLICT,
                      "host host3 holds 1 replica: drain it first, or remove it, run "
                      "`tessera host reset` on it, and join it again as a witness");
        json_decref(w.hosts[3].told);
        w.hosts[3].told = NULL;
    }
    w.hosts[3].silent = true;
    passes(SUSPECT_MS + 500);
    ask("host.role", "{'host':'host3','role':'witness'}");
    check_refused(TSR_EUNAVAILABLE, "host host3 does not say what it stores");
    w.hosts[3].silent = false;
    passes(1000);
    ask("host.role", "{'host':'host3','role':'witness'}");
    check_ok(answered(9000));
    char *set = json_text(json_object_get(command("host.update"), "set"), NULL);
    check_str(set, "{\"roles\":[\"witness\"]}");
    free(set);
    service_close();
}

static void leadership_goes_to_the_host_that_is_named(void **state)
{
    (void)state;
    service_open(3, 3);
    ask("leader.transfer", "{'host':'nobody'}");
    check_refused(TSR_ENOENT, "there is no host named nobody");
    ask("leader.transfer", "{'host':'host1'}");
    check_refused(TSR_ECONFLICT, "host host1 is already the leader");
    w.hosts[3].silent = true;
    passes(SUSPECT_MS + 500);
    ask("leader.transfer", "{'host':'host3'}");
    check_refused(TSR_EUNAVAILABLE, "host host3 does not answer");
    w.transfer_refused = TSR_ENOENT;
    ask("leader.transfer", "{'host':'host2'}");
    check_refused(TSR_ENOENT, "that host does not vote, so it cannot lead");
    w.transfer_refused = TSR_EBUSY;
    ask("leader.transfer", "{}");
    check_refused(TSR_EBUSY, "leadership cannot move now");
    w.transfer_refused = 0;
    ask("leader.transfer", "{'host':'host2'}");
    sim_run_for(w.sim, 10);
    check_int(w.transfer_to, 2 << 16 | 1);
    handed_over_as(TSR_ETIMEOUT);
    check_code(answered(100), TSR_ETIMEOUT);
    check_str(last.why, "the other host did not take over in time; this host still leads");
    ask("leader.transfer", "{'key':{'id':'000102030405060708090a0b0c0d0e0f','fp':'f'}}");
    sim_run_for(w.sim, 10);
    check_int(w.transfer_to, 2 << 16 | 1); /* host3 is still silent */
    handed_over_as(0);
    check_ok(answered(100));
    check_int(applied("batch"), 1); /* which keeps the key */
    check_str(json_str(command("batch"), "fp"), "f");
    leads(true);
    w.hosts[3].silent = false;
    passes(1000);
    ask("leader.transfer", "{'host':'host3'}");
    sim_run_for(w.sim, 10);
    handed_over_as(TSR_EBUSY);
    check_code(answered(100), TSR_EBUSY);
    check_str(last.why, "leadership did not move");
    ask("leader.transfer", "{'host':'host3'}");
    sim_run_for(w.sim, 10);
    handed_over_as(0);
    check_ok(answered(100));
    check_int(applied("batch"), 1); /* without a key nothing is kept */
    service_close();
}

static void what_the_leader_decides_is_passed_to_it(void **state)
{
    (void)state;
    service_open(3, 3);
    leads(false);
    w.call_answer = "{'moved':1}";
    ask("endpoint.move", "{'host':'host3'}");
    check_ok(answered(1000));
    check_int(w.called_host, 2);
    check_str(json_str(w.called, "method"), "endpoint.move");
    check_str(json_str(json_obj(w.called, "args"), "host"), "host3");
    check_int(json_int(last.result, "moved", 0), 1);
    w.call_code = TSR_ECONFLICT;
    w.call_answer = "{'error':'not now'}";
    ask("host.remove", "{'host':'host3'}");
    check_code(answered(1000), TSR_ECONFLICT);
    check_str(last.why, "not now");
    w.call_code = TSR_ENOENT;
    w.call_answer = "{'error':'no such method','reason':'unknown_request'}";
    ask("image.replicas", "{}");
    check_code(answered(1000), TSR_ENOTSUP);
    check_str(last.why, "the leader runs an older version, which cannot do that: upgrade it first");
    w.call_code = TSR_ECONNECT;
    w.call_answer = "{}";
    ask("image.replicas", "{}");
    check_code(answered(1000), TSR_ECONNECT);
    check(strstr(last.why, "check first whether it was made") != NULL);
    ask("endpoint.show", "{}"); /* any host knows that */
    check_ok(answered(1000));
    check_str(json_str(last.result, "host"), "host1");
    check_str(json_str(last.result, "url"), "https://h1:9292");
    w.group.leader = 0;
    ask("host.remove", "{'host':'host3'}");
    check_code(answered(1000), TSR_ENOQUORUM);
    w.group.leader = SELF << 16 | 1; /* elected, but not ready */
    ask("host.remove", "{'host':'host3'}");
    check_code(answered(1000), TSR_ENOTLEADER);
    ask("no.method", "{}");
    check_code(answered(1000), TSR_ENOENT);
    /* From another host it is not passed on again. */
    w.group.leader = 2 << 16 | 1;
    arrives(3, PEER_CONTROL, json_pack("{s:s,s:{}}", "method", "host.remove", "args"));
    sim_run_for(w.sim, 100);
    check_code(w.hosts[3].refused, TSR_ENOTLEADER);
    check_str(json_str(w.hosts[3].answer, "error"), "there is no leader at the moment");
    service_close();
}

static void the_admin_endpoint_moves_to_hosts_that_can_have_it(void **state)
{
    (void)state;
    service_open(3, 3);
    ask("endpoint.move", "{'host':'nobody'}");
    check_refused(TSR_ENOENT, "there is no host named nobody");
    ask("endpoint.move", "{'host':'host1'}");
    check_refused(TSR_ECONFLICT, "that host holds the admin endpoint already");
    check_ok(run(&w.s, "{'op':'host.update','id':3,'set':{'roles':['witness']}}"));
    ask("endpoint.move", "{'host':'host3'}");
    check_refused(TSR_ECONFLICT, "host host3 is a witness");
    w.hosts[2].silent = true;
    passes(SUSPECT_MS + 500);
    ask("endpoint.move", "{'host':'host2'}");
    check_refused(TSR_EUNAVAILABLE, "that host does not answer");
    ask("endpoint.move", "{}");
    check_refused(TSR_EUNAVAILABLE, "no other host can take the admin endpoint");
    service_close();
}

/* Its lease must have ended before another host gets it. */
static void a_holder_that_cannot_be_asked_is_waited_for(void **state)
{
    (void)state;
    service_open(3, 3);
    ask("endpoint.move", "{'host':'host2'}");
    check_ok(answered(9000));
    for (unsigned n = 0; n < 8; n++) {
        arrives(2, PEER_LEASE, json_pack("{s:i}", "epoch", 2));
        passes(250);
    }
    check_ok(w.hosts[2].refused);
    uint64_t renewed = sim_now_ms(w.sim);
    w.hosts[2].silent = true;
    ask("endpoint.move", "{'host':'host3'}");
    check_ok(answered(9000));
    check(sim_now_ms(w.sim) >= renewed + LEASE_EXPIRY_MS - 250);
    check(sim_now_ms(w.sim) < renewed + LEASE_EXPIRY_MS + 250);
    check_int(json_int(command("endpoint.grant"), "host", 0), 3);
    check_int(json_int(command("endpoint.grant"), "epoch", 0), 3);
    service_close();
}

static void a_host_that_ends_gives_its_duties_away_first(void **state)
{
    (void)state;
    bool done = false;
    service_open(3, 3);
    cluster_step_down(w.c, service_closed, &done);
    sim_run_for(w.sim, 100);
    check(!done);
    check(json_int(command("endpoint.grant"), "host", 0) > 1);
    check_int(w.transfers, 1);
    handed_over_as(0);
    check(done);
    service_close();
    done = false;
    service_open(1, 1); /* nobody else is there */
    w.transfer_refused = TSR_ENOENT;
    cluster_step_down(w.c, service_closed, &done);
    sim_run_for(w.sim, 100);
    check(done);
    service_close();
}

/* Without the admin endpoint it has at most to give away leadership. */
static void a_host_without_the_admin_endpoint_ends_sooner(void **state)
{
    (void)state;
    for (unsigned kind = 0; kind < 3; kind++) {
        bool done = false;
        service_open(3, 3);
        ask("endpoint.move", "{'host':'host2'}");
        check_ok(answered(9000));
        json_array_clear(w.commands);
        if (kind == 0) {
            leads(false);
        } else if (kind == 1) {
            w.transfer_refused = TSR_ENOENT;
        }
        cluster_step_down(w.c, service_closed, &done);
        check(!done); /* never inside the call */
        if (kind == 0) {
            sim_run_for(w.sim, 1000);
            check(json_bool(w.report, "draining", false)); /* nobody sends it anything now */
        }
        sim_run_for(w.sim, 100);
        check_int(w.transfers, kind == 2);
        if (kind == 2) {
            check(!done);
            handed_over_as(0);
        }
        check(done);
        check_int(applied("endpoint.grant"), 0);
        service_close();
    }
}

TEST_MAIN(cmocka_unit_test(a_host_without_the_admin_endpoint_ends_sooner),
          cmocka_unit_test(only_a_host_that_is_down_is_removed_without_force),
          cmocka_unit_test(of_two_hosts_one_is_removed_while_it_runs),
          cmocka_unit_test(a_removal_is_no_success_while_the_quorum_needs_the_host),
          cmocka_unit_test(a_host_that_was_stopped_a_moment_ago_is_removed),
          cmocka_unit_test(a_new_leader_waits_until_it_knows_who_is_down),
          cmocka_unit_test(nobody_counts_on_a_host_that_stops),
          cmocka_unit_test(no_host_goes_without_which_nothing_could_be_changed),
          cmocka_unit_test(the_only_image_host_stays),
          cmocka_unit_test(a_host_with_the_only_replica_stays_unless_that_is_wanted),
          cmocka_unit_test(the_admin_endpoint_moves_before_its_holder_goes),
          cmocka_unit_test(a_leader_that_is_to_go_hands_over_and_passes_the_request_on),
          cmocka_unit_test(a_leader_that_nobody_replaces_stays_and_says_why),
          cmocka_unit_test(roles_change_only_where_no_replica_is_lost),
          cmocka_unit_test(leadership_goes_to_the_host_that_is_named),
          cmocka_unit_test(what_the_leader_decides_is_passed_to_it),
          cmocka_unit_test(the_admin_endpoint_moves_to_hosts_that_can_have_it),
          cmocka_unit_test(a_holder_that_cannot_be_asked_is_waited_for),
          cmocka_unit_test(a_host_that_ends_gives_its_duties_away_first))
