/* How the leader judges a host, to the millisecond, and what it makes of that for uploads, votes
 * and its own succession. */
#include "cluster/health_private.h"
#include "cluster/members/hosts.h"
#include "service.h"
#include "cluster/members/membership.h"

static uint64_t now;

static void begin(void)
{
    service_open(4, 3);
    now = cluster_now(w.c);
}

/* Host @id was last heard @ms ago, or never, since this leader looks at it. */
static void heard(uint64_t id, uint64_t ms, bool never)
{
    struct host_seen *s = health_seen(w.c, id);
    s->report_ms = never ? 0 : now - ms;
    s->first_ms = now - ms;
}

static struct placement_host placed(uint64_t id)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = health_hosts(w.c, hosts);
    for (size_t i = 0; i < count; i++) {
        if (hosts[i].id == id) {
            return hosts[i];
        }
    }
    fail_msg("host %u is not there", (unsigned)id);
    return hosts[0];
}

static struct voters_member member(uint64_t id)
{
    struct consensus_status st;
    struct voters_member out[MEMBERS_MAX];
    hosts_auto_t *hosts = NULL;
    check_ok(hosts_read(w.c, &hosts));
    consensus_status(w.o.consensus, &st);
    check_int(members_view(w.c, &st, hosts, out), w.host_count);
    return out[id - 1];
}

static void record(uint64_t id, const char *set)
{
    check_ok(run(&w.s, "{'op':'host.update','id':%u,'set':{%s}}", (unsigned)id, set));
}

static void a_host_is_fresh_until_the_time_to_suspect_it(void **state)
{
    (void)state;
    begin();
    heard(2, SUSPECT_MS - 1, false);
    check(health_fresh(w.c, 2) && !health_awaited(w.c, 2));
    check(placed(2).up && member(2).fresh && member(2).likely);
    heard(2, SUSPECT_MS, false);
    check(!health_fresh(w.c, 2) && !health_awaited(w.c, 2));
    check(!placed(2).up && !member(2).fresh && !member(2).likely);
    heard(SELF, 10 * SUSPECT_MS, false); /* this host is here */
    check(health_fresh(w.c, SELF) && !health_awaited(w.c, SELF));
    size_t known = w.c->health->count;
    check(health_seen(w.c, 0) == NULL && w.c->health->count == known); /* 0 is no host */
    check(placed(SELF).up && member(SELF).fresh && member(SELF).self);
    service_close();
}

static void a_new_leader_believes_the_record_for_as_long(void **state)
{
    (void)state;
    begin();
    heard(2, SUSPECT_MS - 1, true);
    check(!health_fresh(w.c, 2) && health_awaited(w.c, 2));
    check(placed(2).up && !member(2).fresh && member(2).likely);
    heard(2, SUSPECT_MS, true);
    check(!health_awaited(w.c, 2) && !placed(2).up && !member(2).likely);
    heard(2, SUSPECT_MS - 1, true);
    check_ok(run(&w.s, "{'op':'host.state','id':2,'state':'down'}"));
    check(!placed(2).up && !member(2).likely);
    service_close();
}

static void a_host_that_is_down_is_lost_after_the_time_for_repairs(void **state)
{
    (void)state;
    begin();
    for (unsigned never = 0; never < 2; never++) {
        check_ok(run(&w.s, "{'op':'host.state','id':2,'state':'down'}"));
        heard(2, REPAIR_MS, never == 1);
        check(!placed(2).lost && !member(2).lost);
        heard(2, REPAIR_MS + 1, never == 1);
        check(placed(2).lost && member(2).lost);
        check_ok(run(&w.s, "{'op':'host.state','id':2,'state':'up'}")); /* not yet recorded */
        check(!placed(2).lost && !member(2).lost);
    }
    check_ok(run(&w.s, "{'op':'host.state','id':1,'state':'down'}"));
    heard(SELF, REPAIR_MS + 1, false);
    check(!placed(SELF).lost && !member(SELF).lost);
    service_close();
}

static void hosts_that_will_be_switched_off_are_the_last_choice(void **state)
{
    (void)state;
    static const char *const flags[] = {"'drain':true", "'drain_paused':true",
                                        "'maintenance':true"};
    begin();
    check_int(placed(2).weight, 100);
    for (size_t i = 0; i < array_len(flags); i++) {
        record(2, flags[i]);
        struct placement_host h = placed(2);
        check(placement_is_last_choice(&h) && placement_is_open(&h));
        record(2, "'weight':0"); /* it gets nothing at all */
        check_int(placed(2).weight, 0);
        record(2, "'weight':100,'drain':false,'drain_paused':false,'maintenance':false");
    }
    record(2, "'weight':50,'zone':'far','roles':['witness']");
    check_int(placed(2).weight, 50);
    check_str(placed(2).zone, "far");
    check(!placed(2).image_role && !member(2).image && member(2).recorded);
    service_close();
}

/* Reports come to the leader only. Another host knows the records. */
static void a_host_that_does_not_lead_goes_by_the_records(void **state)
{
    (void)state;
    begin();
    check(placed(2).available_bytes > 0);
    leads(false);
    heard(2, 10 * REPAIR_MS, false);
    check(placed(2).up && !placed(2).lost);
    check_int(placed(2).available_bytes, -1);
    check_int(placed(2).total_bytes, -1);
    service_close();
}

static void a_silent_host_is_recorded_as_down_once(void **state)
{
    (void)state;
    begin();
    json_array_clear(w.commands);
    heard(2, DOWN_MS, false);
    health_duty(w.c);
    sim_run_for(w.sim, 2);
    check_int(applied("host.state"), 0);
    now = cluster_now(w.c);
    heard(2, DOWN_MS + 1, false);
    health_duty(w.c);
    health_duty(w.c); /* the command is still on its way */
    sim_run_for(w.sim, 2);
    check_int(applied("host.state"), 1);
    check_str(json_str(command("host.state"), "state"), "down");
    check_int(json_int(command("host.state"), "id", 0), 2);
    service_close();
}

static unsigned verdicts_of_a_round(void)
{
    json_array_clear(w.commands);
    health_duty(w.c);
    sim_run_for(w.sim, 2);
    now = cluster_now(w.c);
    return applied("host.state");
}

static void silence_before_a_rejoin_is_no_new_failure(void **state)
{
    (void)state;
    begin();
    check_int(verdicts_of_a_round(), 0);
    heard(2, 2 * DOWN_MS, false);
    check_ok(run(&w.s, "{'op':'host.add','rejoin':2,'name':'host2','roles':['image'],'api_url':'u',"
                       "'peer_address':'p','raft_address':'r','version':'1'}"));
    check_int(verdicts_of_a_round(), 0);
    check(!placed(2).up); /* it gets no data before it reports */
    health_seen(w.c, 2)->rejoined_ms -= DOWN_MS + 1;
    check_int(verdicts_of_a_round(), 1);
    check_str(json_str(command("host.state"), "state"), "down");
    service_close();
}

TEST_MAIN(cmocka_unit_test(a_host_is_fresh_until_the_time_to_suspect_it),
          cmocka_unit_test(a_new_leader_believes_the_record_for_as_long),
          cmocka_unit_test(a_host_that_is_down_is_lost_after_the_time_for_repairs),
          cmocka_unit_test(hosts_that_will_be_switched_off_are_the_last_choice),
          cmocka_unit_test(a_host_that_does_not_lead_goes_by_the_records),
          cmocka_unit_test(a_silent_host_is_recorded_as_down_once),
          cmocka_unit_test(silence_before_a_rejoin_is_no_new_failure))
