/* A leader that did not run for a while blames nobody for it, and still notices real silence. */
#include "cluster/leading.h"
#include "service.h"

/* The leader does not run for @ms. Nothing has arrived when it runs again, as after a suspend. */
static void pauses(uint64_t ms)
{
    sim_group_pause(w.sim, SELF, sim_now_ms(w.sim) + ms);
    sim_run_for(w.sim, ms + 1);
}

static struct placement_host shared(uint64_t id)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX] = {{0}};
    check_int(cluster_load_get(w.load, hosts), w.host_count);
    return hosts[id - 1];
}

static void a_pause_of_any_length_changes_nothing(void **state)
{
    (void)state;
    static const uint64_t lengths[] = {400, SUSPECT_MS, DOWN_MS + 1000, 2 * REPAIR_MS};
    service_open(4, 3);
    image_on(1, 1, "[1,2,3]");
    create(&w.s, uuid(2));
    check_ok(run(&w.s, "{'op':'image.saving','id':'%s','session':'s','host':2}", uuid(2)));
    json_array_clear(w.commands);
    for (size_t i = 0; i < 8 * array_len(lengths); i++) {
        passes(1000 + sim_below(w.sim, 500));
        pauses(lengths[i % array_len(lengths)]);
        check(shared(2).up && shared(3).up && shared(4).up); /* uploads go to all of them */
        sim_run_for(w.sim, 600);
        check_int(json_array_size(w.commands), 0);
    }
    service_close();
}

static void a_report_from_before_the_pause_is_no_evidence(void **state)
{
    (void)state;
    service_open(3, 3);
    pauses(DOWN_MS);
    check(!health_fresh(w.c, 2) && health_awaited(w.c, 2));
    passes(BEAT_MS);
    check(health_fresh(w.c, 2) && !health_awaited(w.c, 2));
    service_close();
}

static void silence_adds_up_across_pauses(void **state)
{
    (void)state;
    service_open(4, 3);
    w.hosts[4].silent = true;
    passes(DOWN_MS / 2);
    pauses(10 * REPAIR_MS);
    passes(DOWN_MS / 2 - 1000);
    check_int(applied("host.state"), 0);
    passes(1500);
    check_int(applied("host.state"), 1);
    check_int(json_int(command("host.state"), "id", 0), 4);
    pauses(10 * REPAIR_MS);
    passes(1000);
    check(!shared(4).up && !shared(4).lost);
    passes(REPAIR_MS);
    check(shared(4).lost);
    service_close();
}

/* Each round comes late, as on a machine with far too much load. */
static void a_leader_that_stalls_all_the_time_still_finds_a_dead_host(void **state)
{
    (void)state;
    service_open(4, 3);
    w.hosts[4].silent = true;
    for (unsigned i = 0; i < 40; i++) {
        pauses(1000);
        passes(10);
    }
    check_int(applied("host.state"), 1);
    check_int(json_int(command("host.state"), "id", 0), 4);
    service_close();
}

static void ages_count_only_while_this_host_runs_and_leads(void **state)
{
    (void)state;
    service_open(3, 3);
    uint64_t before = leading_ms(w.c);
    passes(1000);
    check_int(leading_ms(w.c), before + 1000);
    pauses(REPAIR_MS);
    check(leading_ms(w.c) - before - 1000 < 2 * LEADING_ROUND_MS);
    leads(false);
    sim_run_for(w.sim, REPAIR_MS);
    leads(true);
    sim_run_for(w.sim, 1000);
    check_int(leading_ms(w.c), 1000);
    check_int(applied("host.state"), 0);
    service_close();
}

TEST_MAIN(cmocka_unit_test(a_pause_of_any_length_changes_nothing),
          cmocka_unit_test(a_report_from_before_the_pause_is_no_evidence),
          cmocka_unit_test(silence_adds_up_across_pauses),
          cmocka_unit_test(a_leader_that_stalls_all_the_time_still_finds_a_dead_host),
          cmocka_unit_test(ages_count_only_while_this_host_runs_and_leads))
