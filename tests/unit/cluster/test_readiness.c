/* When a host says that it is ready, and how old it says its data may be. */
#include "service.h"

#include "cluster/lease_private.h"
#include "cluster/state.h"
#include "tessera/base/metric.h"

static struct cluster_health health(void)
{
    struct cluster_health h;
    passes(1000);
    cluster_health(w.c, &h);
    return h;
}

static void a_host_is_ready_while_it_can_serve_and_change(void **state)
{
    (void)state;
    service_open(3, 3);
    check(health().ready);
    bool *const hinders[] = {&w.group.log_full, &w.group.store_full};
    for (size_t i = 0; i < array_len(hinders); i++) {
        *hinders[i] = true;
        check(!health().ready);
        *hinders[i] = false;
        check(health().ready);
    }
    w.group.ready = false;
    check(!health().ready);
    w.group.ready = true;
    w.group.role = CONSENSUS_STANDBY;
    check(health().ready);
    w.group.role = CONSENSUS_SPARE;
    check(!health().ready);
    w.group.role = CONSENSUS_VOTER;
    check(health().ready);
    cluster_load_set(w.load, NULL, 0); /* it does not know where an upload could go */
    state_publish(w.c);
    struct cluster_health h;
    cluster_health(w.c, &h);
    check(!h.ready);
    check(health().ready);
    leads(false);
    check(health().ready);
    w.report_code = TSR_EFORBIDDEN; /* it was removed */
    check(!health().ready);
    w.report_code = 0;
    check(health().ready);
    service_close();
}

/* A restored cluster has its hosts at once, but with the orders and keys of the old one. */
static void a_host_is_not_ready_before_the_first_commands_of_its_cluster(void **state)
{
    (void)state;
    service_open(3, 3);
    json_t *commands = json_array();
    w.c->o.first_commands = &commands;
    check(!health().ready);
    json_decref(commands);
    commands = NULL;
    check(health().ready);
    service_close();
}

static void a_host_that_lacks_many_changes_says_so(void **state)
{
    (void)state;
    service_open(3, 3);
    static const struct {
        uint64_t changes;
        bool behind;
    } table[] = {{0, false}, {1000, false}, {1001, true}, {1000000, true}, {10, false}};
    for (size_t i = 0; i < array_len(table); i++) {
        w.group.behind = table[i].changes;
        check_int(health().behind, table[i].behind);
        check(health().ready);
    }
    w.group.installing = true;
    check(health().behind);
    service_close();
}

/* The group tells an older time when leadership moves. */
static void the_last_contact_is_never_forgotten(void **state)
{
    (void)state;
    struct cluster_health h;
    service_open(3, 3);
    w.no_majority = true;
    passes(1000);
    w.group.contact_ms -= 50000;
    passes(1000);
    cluster_health(w.c, &h);
    check(h.stale_ms <= 2500);
    service_close();
}

/* A process that stood still knows nothing of its lease but the time. */
static void the_admin_endpoint_ends_with_the_lease(void **state)
{
    (void)state;
    struct cluster_health h;
    service_open(3, 3);
    cluster_health(w.c, &h);
    check(h.endpoint && h.leader);
    atomic_store(&w.c->lease->until_ms, sim_now_ms(w.sim) + 1);
    cluster_health(w.c, &h);
    check(h.endpoint);
    atomic_store(&w.c->lease->until_ms, sim_now_ms(w.sim));
    cluster_health(w.c, &h);
    check(!h.endpoint);
    leads(false); /* this is known at once */
    cluster_health(w.c, &h);
    check(!h.leader);
    service_close();
}

/* While nobody leads, nobody judges whether clients reach this host. */
static void a_host_is_cut_off_only_by_a_leaders_word(void **state)
{
    (void)state;
    service_open(3, 3);
    leads(false);
    w.report_answer = "{'reports':{'1':{'unreachable':true}}}";
    check((health().flaws & FLAW_UNREACHABLE) != 0);
    w.group.leader = 0;
    w.report_answer = NULL;
    check((health().flaws & FLAW_UNREACHABLE) == 0);
    service_close();
}

/* For two seconds after the last sign of a majority. */
static void a_host_without_contact_is_ready_for_a_moment(void **state)
{
    (void)state;
    struct cluster_health h;
    service_open(3, 3);
    passes(1000);
    w.no_majority = true;
    uint64_t from = sim_now_ms(w.sim), seen = 0;
    for (h = (struct cluster_health){.ready = true}; h.ready; seen = sim_now_ms(w.sim) - from) {
        sim_run_for(w.sim, 50);
        cluster_health(w.c, &h);
        check(h.stale_ms <= sim_now_ms(w.sim) - from + 500);
    }
    assert_in_range(seen, 1500, 2600);
    w.no_majority = false;
    check(health().ready);
    service_close();
}

static void with_a_known_age(void)
{
    w.o.contact_age_ms = 70000;
    w.no_majority = true;
}

static void without_an_age(void)
{
    w.no_majority = true;
}

static void a_host_that_met_nobody_yet_goes_by_what_it_knew_before(void **state)
{
    (void)state;
    struct cluster_health h;
    service_prepare = with_a_known_age;
    service_open(3, 3);
    cluster_health(w.c, &h);
    check(!h.met && !h.ready);
    assert_in_range(h.stale_ms, 70000 + 3000, 70000 + 3100);
    service_close();
    service_prepare = without_an_age;
    service_open(3, 3);
    cluster_health(w.c, &h);
    check(!h.met && h.stale_ms == UINT64_MAX);
    assert_in_range(h.calm_ms, 3000, 3100); /* as long as it runs */
    w.no_majority = false;
    h = health();
    check(h.met && h.ready);
    check(h.stale_ms < 500);
    service_close();
    service_prepare = NULL;
}

/* A time without a leader is no change, and neither is the first one that is seen. */
static void changes_of_the_leader_are_counted(void **state)
{
    (void)state;
    static const struct {
        uint64_t leader;
        int changes;
    } rows[] = {{1, 0}, {0, 0}, {1, 0}, {2, 1}, {2, 0}, {0, 0}, {3, 1}, {1, 1}};
    service_open(3, 3);
    for (size_t i = 0; i < array_len(rows); i++) {
        int64_t before = metric_get(METRIC_leader_changes_total);
        w.group.leader = rows[i].leader != 0 ? rows[i].leader << 16 | 1 : 0;
        state_publish(w.c);
        check_int(metric_get(METRIC_leader_changes_total) - before, rows[i].changes);
    }
    leads(true);
    service_close();
}

TEST_MAIN(cmocka_unit_test(changes_of_the_leader_are_counted),
          cmocka_unit_test(the_last_contact_is_never_forgotten),
          cmocka_unit_test(the_admin_endpoint_ends_with_the_lease),
          cmocka_unit_test(a_host_is_cut_off_only_by_a_leaders_word),
          cmocka_unit_test(a_host_is_ready_while_it_can_serve_and_change),
          cmocka_unit_test(a_host_is_not_ready_before_the_first_commands_of_its_cluster),
          cmocka_unit_test(a_host_that_lacks_many_changes_says_so),
          cmocka_unit_test(a_host_without_contact_is_ready_for_a_moment),
          cmocka_unit_test(a_host_that_met_nobody_yet_goes_by_what_it_knew_before))
