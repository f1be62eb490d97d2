/* Requests wait for hosts that are slow or stalled, but not for those that are dead or broken. */
#include "cluster.h"
#include "tessera/consensus/contact.h"

enum { LONG_MS = 60000, READ_MS = 1000 };

static struct cluster *formed(unsigned hosts)
{
    struct cluster *w = cluster_new(1, hosts);
    cluster_form(w, hosts);
    sim_run_for(w->sim, 10000);
    return w;
}

static unsigned follower(struct cluster *w)
{
    return cluster_leader(w)->n == 1 ? 2 : 1;
}

static void heal(void *arg)
{
    net_heal(arg);
}

/* This network would deliver messages to a host that is paused. */
static void stall(struct cluster *w, unsigned n, uint64_t ms)
{
    sim_group_pause(w->sim, n, sim_now_ms(w->sim) + ms);
    net_isolate(w, n, true);
    sim_after(w->sim, 0, ms * 1000, heal, NULL, w);
}

static struct request *read_for(struct cluster *w, unsigned n, uint64_t timeout_ms)
{
    struct request *r = request_new(w, n);
    r->is_read = true;
    r->floor = w->acked_index;
    r->read = (struct consensus_read){.timeout_ms = timeout_ms, .cb = on_read, .arg = r};
    consensus_read_index(w->hosts[n].c, &r->read);
    return r;
}

static void ends_between(struct request *r, int status, uint64_t min_ms, uint64_t max_ms)
{
    uint64_t began_ms = sim_now_ms(r->world->sim);
    check(cluster_wait(r->world, all_ended, LONG_MS));
    check_code(r->status, status);
    assert_in_range(sim_now_ms(r->world->sim) - began_ms, min_ms, max_ms);
}

static void changes_wait_for_a_stalled_partner(void **state)
{
    (void)state;
    for (unsigned stalled = 1; stalled <= 2; stalled++) {
        struct cluster *w = formed(2);
        unsigned n = 3 - stalled;
        stall(w, stalled, 11000);
        struct request *early = submit_as(w, n, 1, "set", 0);
        struct request *barrier = read_for(w, n, CHANGE_TIMEOUT_MS);
        sim_run_for(w->sim, 6000);
        struct request *read = read_for(w, n, READ_MS);
        sim_run_for(w->sim, TICK_MS);
        check_code(read->status, TSR_ENOQUORUM); /* so the survivor answers at once */
        ends_between(submit_as(w, n, 2, "set", 0), 0, 4900, 8000);
        check_code(early->status, 0);
        check_code(barrier->status, 0);
        cluster_free(w);
    }
}

static void a_partner_that_stays_silent_is_given_up(void **state)
{
    (void)state;
    struct cluster *w = formed(2);
    host_crash(w, 2, SIM_FS_KILL);
    ends_between(submit_as(w, 1, 1, "set", 0), TSR_ENOQUORUM, 12000, 13500);
    ends_between(submit_as(w, 1, 2, "set", 0), TSR_ENOQUORUM, 0, TICK_MS);
    cluster_free(w);
}

static void a_partner_counts_as_dead_until_it_is_heard_again(void **state)
{
    (void)state;
    struct cluster *w = formed(2);
    host_crash(w, 2, SIM_FS_KILL);
    sim_run_for(w->sim, 100);
    consensus_peer_ended(w->hosts[1].c, w->hosts[2].id);
    ends_between(submit_as(w, 1, 1, "set", 0), TSR_ENOQUORUM, 3500, 5500);
    host_start(w, 2);
    sim_run_for(w->sim, 5000);
    stall(w, 2, 7000);
    ends_between(submit_as(w, 1, 2, "set", 0), 0, 7000, 10000);
    cluster_free(w);
}

static void a_leader_counts_only_the_voters_that_answer(void **state)
{
    (void)state;
    for (unsigned hosts = 2; hosts <= 5; hosts++) {
        struct cluster *w = formed(hosts);
        unsigned leader = cluster_leader(w)->n, alive = hosts;
        for (unsigned n = 1; n <= hosts; n++) {
            if (n != leader) {
                host_crash(w, n, SIM_FS_KILL);
                consensus_peer_ended(w->hosts[leader].c, w->hosts[n].id);
                alive--;
            }
            assert_int_equal(consensus_majority_answers(w->hosts[leader].c), alive > hosts / 2);
        }
        cluster_free(w);
    }
}

static void answers_from_before_a_pause_prove_no_majority(void **state)
{
    (void)state;
    struct cluster *w = formed(3);
    unsigned leader = cluster_leader(w)->n;
    check(consensus_majority_answers(w->hosts[leader].c));
    stall(w, leader, 3000);
    sim_run_for(w->sim, 2999);
    check(!consensus_majority_answers(w->hosts[leader].c));
    cluster_free(w);
}

static void a_pause_of_the_host_itself_is_no_silence(void **state)
{
    (void)state;
    for (unsigned n = 1; n <= 3; n++) {
        struct cluster *w = formed(3);
        struct request *read = read_for(w, n, READ_MS), *change = submit_as(w, n, 1, "set", 0);
        stall(w, n, 15000);
        ends_between(change, 0, 15000, 18000);
        check_code(read->status, 0);
        cluster_free(w);
    }
}

/* The follower needs @ms to apply a change that the leader has acknowledged. */
static void fall_behind(struct cluster *w, unsigned n, uint64_t ms)
{
    struct host *h = &w->hosts[n];
    h->c->options.apply_pool = sim_pool_new(w->sim, n, 1, ms * 1000, ms * 1000);
    ends_between(submit(w, cluster_leader(w)->n), 0, 0, 200);
}

static void reads_wait_for_a_slow_disk_but_not_for_one_that_hangs(void **state)
{
    (void)state;
    struct cluster *w = formed(3);
    unsigned n = follower(w);
    fall_behind(w, n, 20000);
    ends_between(read_for(w, n, READ_MS), TSR_ETIMEOUT, 8000, 8200);
    ends_between(read_for(w, n, READ_MS), TSR_ETIMEOUT, 3700, 4100);
    ends_between(read_for(w, n, READ_MS), TSR_ETIMEOUT, 1000, 1100);
    check(cluster_wait(w, all_equal, LONG_MS));
    fall_behind(w, n, 7000);
    ends_between(read_for(w, n, READ_MS), 0, 6800, 7200);
    cluster_free(w);
}

static bool is_question(struct cluster *w, struct host *from, struct host *to,
                        const struct message *m)
{
    (void)w, (void)from, (void)to;
    return m->kind == MESSAGE_READ_ASK;
}

static void reads_wait_for_a_late_leader_but_only_once_for_a_deaf_one(void **state)
{
    (void)state;
    struct cluster *w = formed(3);
    unsigned n = follower(w);
    w->drop = is_question;
    ends_between(read_for(w, n, READ_MS), TSR_ETIMEOUT, 8000, 8100);
    ends_between(read_for(w, n, READ_MS), TSR_ETIMEOUT, 1000, 1100);
    w->drop = NULL;
    ends_between(read_for(w, n, READ_MS), 0, 0, 300);
    w->drop = is_question;
    struct request *late = read_for(w, n, READ_MS);
    sim_run_for(w->sim, 3000);
    w->drop = NULL;
    ends_between(late, 0, 0, 300);
    net_isolate(w, n, true);
    ends_between(read_for(w, n, READ_MS), TSR_ENOQUORUM, 1000, 1200);
    cluster_free(w);
}

int main(void)
{
    log_set_sink(no_log, NULL);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(changes_wait_for_a_stalled_partner),
        cmocka_unit_test(a_partner_that_stays_silent_is_given_up),
        cmocka_unit_test(a_partner_counts_as_dead_until_it_is_heard_again),
        cmocka_unit_test(a_leader_counts_only_the_voters_that_answer),
        cmocka_unit_test(answers_from_before_a_pause_prove_no_majority),
        cmocka_unit_test(a_pause_of_the_host_itself_is_no_silence),
        cmocka_unit_test(reads_wait_for_a_slow_disk_but_not_for_one_that_hangs),
        cmocka_unit_test(reads_wait_for_a_late_leader_but_only_once_for_a_deaf_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
