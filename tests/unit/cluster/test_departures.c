/* A host is to leave or to take another role, and something changes or fails in the middle: what is
 * tried again, for how long, and what is said in the end. */
#include "cluster/members/hosts.h"
#include "service.h"

/* The admin endpoint is elsewhere, so that host 1 only has to hand over leadership. */
static void open_without_endpoint(void)
{
    service_open(3, 3);
    ask("endpoint.move", "{'host':'host2'}");
    check_ok(answered(9000));
    json_array_clear(w.commands);
}

static void down(uint64_t id)
{
    w.hosts[id].silent = true;
    passes(DOWN_MS + 1000);
}

/* A host that joins under the name later would begin with them. */
static void orders_for_a_host_end_with_it(void **state)
{
    (void)state;
    static const char *const orders[] = {"drain", "drain_paused", "maintenance"};
    for (size_t i = 0; i < array_len(orders); i++) {
        service_open(3, 3);
        down(3);
        check_ok(run(&w.s, "{'op':'host.update','id':3,'set':{'%s':true}}", orders[i]));
        ask("host.remove", "{'host':'host3'}");
        check_ok(answered(9000));
        json_t *host = NULL;
        check_ok(hosts_read_one(w.c, 3, &host));
        check_str(json_str(host, "name"), "host3");
        check_str(json_str(host, "state"), "left");
        check(!json_bool(host, orders[i], true));
        json_decref(host);
        service_close();
    }
}

static void a_leader_that_nobody_replaces_in_time_tries_again(void **state)
{
    (void)state;
    open_without_endpoint();
    ask("host.remove", "{'host':'host1','force':true}");
    sim_run_for(w.sim, 100);
    handed_over_as(TSR_ETIMEOUT);
    sim_run_for(w.sim, 200);
    check_int(w.transfers, 2);
    check(!last.done);
    passes(8000);
    handed_over_as(TSR_ETIMEOUT);
    check_code(answered(10), TSR_ETIMEOUT);
    check_str(last.why, "this host is the leader, and no other host can take over");
    check_int(applied("host.remove"), 0);
    service_close();
}

/* The next leader is elected, but not ready; or nobody knows yet who it is. */
static void a_removal_waits_for_the_next_leader(void **state)
{
    (void)state;
    for (unsigned known = 0; known < 2; known++) {
        open_without_endpoint();
        w.call_code = TSR_ENOTLEADER;
        ask("host.remove", "{'host':'host1','force':true}");
        sim_run_for(w.sim, 100);
        check_int(w.transfers, 1);
        consensus_change_cb cb = w.transfer_cb;
        w.transfer_cb = NULL;
        leads(false);
        w.group.leader = known == 1 ? 2 << 16 | 1 : 0;
        cb(w.transfer_arg, 0);
        sim_run_for(w.sim, 2000);
        check(!last.done);
        w.group.leader = 2 << 16 | 1;
        w.call_code = 0;
        check_ok(answered(200));
        check_str(json_str(w.called, "method"), "host.remove");
        service_close();
    }
}

static void what_the_next_leader_says_is_the_answer(void **state)
{
    (void)state;
    static const char *const rows[][2] = {{"{'error':'not this one'}", "not this one"},
                                          {NULL, "the new leader did not answer"}};
    for (size_t i = 0; i < array_len(rows); i++) {
        open_without_endpoint();
        w.call_code = TSR_ECONFLICT;
        w.call_answer = rows[i][0];
        ask("host.remove", "{'host':'host1','force':true}");
        sim_run_for(w.sim, 100);
        handed_over_as(0);
        check_code(answered(100), TSR_ECONFLICT); /* and it is not asked again */
        check_str(last.why, rows[i][1]);
        service_close();
    }
}

/* Hosts 1 and 4 are witnesses, and host 3 is silent, so nobody can take the admin endpoint. */
static void a_holder_that_nobody_replaces_stays_until_somebody_can(void **state)
{
    (void)state;
    for (unsigned back = 0; back < 2; back++) {
        service_open(4, 4);
        ask("endpoint.move", "{'host':'host2'}");
        check_ok(answered(9000));
        w.transfer_refused = TSR_EBUSY; /* a witness would not go on leading */
        for (unsigned id = 1; id <= 4; id += 3) {
            check_ok(run(&w.s, "{'op':'host.update','id':%u,'set':{'roles':['witness']}}", id));
        }
        w.hosts[3].silent = true;
        passes(SUSPECT_MS + 500);
        json_array_clear(w.commands);
        ask("host.role", "{'host':'host2','role':'witness'}");
        passes(4000);
        check(!last.done);
        check_int(applied("host.update"), 0);
        if (back == 1) {
            w.hosts[3].silent = false;
            passes(2000);
            check_ok(answered(2000));
            check_int(json_int(command("endpoint.grant"), "host", 0), 3);
            check_int(json_int(command("host.update"), "id", 0), 2);
        } else {
            passes(4000);
            check_code(answered(10), TSR_EUNAVAILABLE);
            check_str(last.why, "no other host can take the admin endpoint");
            check_int(applied("host.update"), 0);
        }
        service_close();
    }
}

static void a_leader_takes_another_role_and_leads_on(void **state)
{
    (void)state;
    service_open(3, 3);
    w.transfer_refused = TSR_EBUSY; /* so it does not wait for that */
    json_array_clear(w.commands);
    ask("host.role", "{'host':'host1','role':'witness'}");
    check_ok(answered(1000));
    check_str(json_str(json_array_get(w.commands, 0), "op"),
              "endpoint.grant"); /* this went first */
    check_int(json_int(command("host.update"), "id", 0), SELF);
    service_close();

    /* A holder that becomes an image host keeps the admin endpoint. */
    service_open(3, 3);
    check_ok(run(&w.s, "{'op':'host.update','id':1,'set':{'roles':['witness']}}"));
    ask("host.role", "{'host':'host1','role':'image'}");
    check_ok(answered(1000));
    check_int(applied("host.update"), 1);
    check_int(applied("endpoint.grant"), 0);
    service_close();
}

static void a_host_in_doubt_stays_when_leadership_moves(void **state)
{
    (void)state;
    service_open(3, 3);
    passes(500);
    ask("host.remove", "{'host':'host3'}");
    sim_run_for(w.sim, 50);
    leads(false);
    check_code(answered(200), TSR_ENOTLEADER);
    check_str(last.why, "leadership changed meanwhile");
    check_int(applied("host.remove"), 0);
    service_close();
}

static void a_host_is_not_removed_by_itself_without_force(void **state)
{
    (void)state;
    open_without_endpoint();
    ask("host.remove", "{'host':'host1'}");
    check_code(answered(1000), TSR_ECONFLICT);
    check_str(last.why, "host host1 is up: stop it first, or use --force");
    check_int(w.transfers, 0);
    service_close();
}

/* More than one slice of records: what is found in the last of them counts, too. */
static void all_images_are_looked_at_before_a_host_goes(void **state)
{
    (void)state;
    enum { IMAGES = 4097 };
    service_open(3, 3);
    for (unsigned n = 1; n < IMAGES; n++) {
        create(&w.s, uuid(n));
    }
    image_on(IMAGES, 1, "[3]");
    down(3);
    ask("host.remove", "{'host':'host3'}");
    check_code(answered(9000), TSR_ECONFLICT);
    check(strstr(last.why, "the only replica of 1 image (") != NULL);
    check(strstr(last.why, uuid(IMAGES)) != NULL);
    service_close();
}

static int says(uint64_t from, const char *method)
{
    w.hosts[from].refused = TSR_EBUSY;
    arrives(from, PEER_CONTROL,
            json_pack("{s:s,s:{s:s,s:b}}", "method", method, "args", "host", "host2", "maintenance",
                      1));
    passes(1000);
    return w.hosts[from].refused;
}

/* It may run on, and somebody may use its local socket. */
static void a_host_that_was_removed_has_no_say(void **state)
{
    (void)state;
    service_open(4, 3);
    check_ok(says(4, "host.maintenance"));
    check_ok(says(4, "status"));
    down(4);
    ask("host.remove", "{'host':'host4'}");
    check_ok(answered(9000));
    check_code(says(4, "host.maintenance"), TSR_EFORBIDDEN);
    check_code(says(4, "status"), TSR_EFORBIDDEN);
    check_code(says(4, "host.rejoin"), TSR_EFORBIDDEN);
    check_str(json_str(w.hosts[4].answer, "error"),
              "this host was removed from the cluster: run `tessera host reset` on it, which "
              "keeps its images, and join it again");
    service_close();
}

static int says_as(uint64_t incarnation, enum peer_call_type type)
{
    w.hosts[4].refused = TSR_EBUSY;
    arrives(
        4, type,
        json_pack("{s:s,s:I}", "method", "status", "raft_id", (json_int_t)(4 << 16 | incarnation)));
    passes(10);
    return w.hosts[4].refused;
}

/* This host may have missed that the other one has joined again. */
static void a_removal_does_not_cover_a_later_incarnation(void **state)
{
    (void)state;
    service_open(4, 3);
    down(4);
    ask("host.remove", "{'host':'host4'}");
    check_ok(answered(9000));
    check_code(says_as(1, PEER_CONTROL), TSR_EFORBIDDEN);
    check_code(says_as(1, PEER_REPORT), TSR_EFORBIDDEN);
    check_ok(says_as(2, PEER_CONTROL));
    check_ok(says_as(2, PEER_REPORT));
    service_close();
}

TEST_MAIN(cmocka_unit_test(a_removal_does_not_cover_a_later_incarnation),
          cmocka_unit_test(orders_for_a_host_end_with_it),
          cmocka_unit_test(a_host_that_was_removed_has_no_say),
          cmocka_unit_test(a_leader_that_nobody_replaces_in_time_tries_again),
          cmocka_unit_test(a_removal_waits_for_the_next_leader),
          cmocka_unit_test(what_the_next_leader_says_is_the_answer),
          cmocka_unit_test(a_holder_that_nobody_replaces_stays_until_somebody_can),
          cmocka_unit_test(a_leader_takes_another_role_and_leads_on),
          cmocka_unit_test(a_host_in_doubt_stays_when_leadership_moves),
          cmocka_unit_test(a_host_is_not_removed_by_itself_without_force),
          cmocka_unit_test(all_images_are_looked_at_before_a_host_goes))
