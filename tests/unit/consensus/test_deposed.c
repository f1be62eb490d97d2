/* A command that names a term enters the log only through the leader of that term. */
#include "cluster.h"

static struct request *submit_in(struct cluster *w, unsigned host, uint64_t term)
{
    struct request *r = request_new(w, host);
    r->submit = (struct consensus_submit){
        .id = {0xee, (uint8_t)w->request_count}, .data = "down", .size = 4, .term = term};
    r->submit.cb = on_submit;
    r->submit.arg = r;
    consensus_submit(w->hosts[host].c, &r->submit);
    return r;
}

static struct cluster *formed(uint64_t seed, unsigned *leader_out)
{
    log_set_sink(no_log, NULL);
    struct cluster *w = cluster_new(seed, 3);
    cluster_form(w, 3);
    *leader_out = (unsigned)(cluster_leader(w) - w->hosts);
    return w;
}

static void only_the_leader_of_that_term_may_propose_it(void **state)
{
    (void)state;
    unsigned leader;
    struct cluster *w = formed(1, &leader);
    uint64_t term = w->hosts[leader].led_term;
    struct request *right = submit_in(w, leader, term), *other = submit_in(w, leader, term + 1);
    struct request *follower = submit_in(w, leader % 3 + 1, term);
    check(cluster_wait(w, all_ended, 5000));
    check_code(right->status, 0);
    check_code(other->status, TSR_ENOTLEADER);
    check_code(follower->status, TSR_ENOTLEADER);
    cluster_free(w);
}

/* The leader is cut off or paused, and the others elect another one meanwhile. */
static void it_is_not_passed_on_to_the_next_leader(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        unsigned old;
        struct cluster *w = formed(seed, &old);
        uint64_t term = w->hosts[old].led_term;
        net_isolate(w, old, true);
        struct request *verdict = submit_in(w, old, term), *plain = submit(w, old);
        if (seed % 2 == 0) {
            sim_group_pause(w->sim, old, sim_now_ms(w->sim) + 3000);
        }
        while (cluster_leader(w) == NULL || cluster_leader(w)->led_term == term) {
            sim_run_for(w->sim, 10);
        }
        net_heal(w);
        check(cluster_wait(w, all_ended, 20000));
        sim_run_for(w->sim, 2000);
        check(verdict->status != 0);
        check_int(store_ops(&cluster_leader(w)->store), plain->status == 0);
        cluster_free(w);
    }
}

TEST_MAIN(cmocka_unit_test(only_the_leader_of_that_term_may_propose_it),
          cmocka_unit_test(it_is_not_passed_on_to_the_next_leader))
