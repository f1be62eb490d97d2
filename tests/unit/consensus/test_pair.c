/* The offer of a vote by one of two voters. */
#include "cluster.h"

#include "tessera/consensus/pair.h"

static struct consensus_pair pair_of(struct cluster *w, unsigned n)
{
    struct consensus_pair p;
    consensus_pair(w->hosts[n].c, &p);
    return p;
}

/* Host 1 leads, and host 2 has offered its vote. */
static struct cluster *offered(void)
{
    struct cluster *w = cluster_new(3, 2);
    cluster_form(w, 2);
    sim_run_for(w->sim, 500);
    consensus_offer_vote(w->hosts[1].c);
    check(!pair_of(w, 1).offered);
    consensus_offer_vote(w->hosts[2].c);
    check(pair_of(w, 2).offered);
    check_int(pair_of(w, 2).offer_term, 0); /* it is not durable yet */
    while (pair_of(w, 2).offer_term == 0) {
        check(sim_step(w->sim));
    }
    check_int(pair_of(w, 2).offer_term, pair_of(w, 1).term);
    check_int(pair_of(w, 2).offer_membership, pair_of(w, 1).membership);
    return w;
}

static void an_offer_survives_a_power_cut_and_ends_with_the_membership(void **state)
{
    (void)state;
    struct cluster *w = offered();
    host_crash(w, 2, SIM_FS_DROP);
    check_ok(
        consensus_member_role(w->hosts[1].c, pair_of(w, 1).other, CONSENSUS_STANDBY, NULL, NULL));
    sim_run_for(w->sim, 2000);
    net_isolate(w, 2, true);
    host_start(w, 2);
    sim_run_for(w->sim, 2000);
    check(pair_of(w, 2).votes && pair_of(w, 2).offered);
    net_heal(w);
    sim_run_for(w->sim, 3000);
    check(!pair_of(w, 2).votes && !pair_of(w, 2).offered);
    cluster_free(w);
}

static void an_offer_ends_with_its_term(void **state)
{
    (void)state;
    struct cluster *w = offered();
    net_isolate(w, 2, true);
    sim_run_for(w->sim, 3000);
    check(pair_of(w, 2).offered);
    net_heal(w);
    sim_run_for(w->sim, 5000);
    check(pair_of(w, 2).votes && !pair_of(w, 2).offered);
    cluster_free(w);
}

static void a_halted_host_acknowledges_nothing(void **state)
{
    (void)state;
    struct cluster *w = offered();
    uint64_t commit = status_of(&w->hosts[1]).commit_index;
    consensus_halt(w->hosts[2].c);
    (void)submit(w, 1);
    sim_run_for(w->sim, 12000);
    check_int(status_of(&w->hosts[1]).commit_index, commit);
    check(pair_of(w, 2).stopped && !pair_of(w, 2).current);
    cluster_free(w);
}

static void leave_room(struct cluster *w, unsigned n, int64_t bytes)
{
    sim_fs_limit(w->hosts[n].fs, (int64_t)sim_fs_used(w->hosts[n].fs) + bytes);
    sim_run_for(w->sim, 1500);
}

static void give_role(struct cluster *w, unsigned leader, enum consensus_role role)
{
    check_ok(consensus_member_role(w->hosts[leader].c, pair_of(w, leader).other, role, NULL, NULL));
    sim_run_for(w->sim, 1500);
}

static void hands_its_vote_over(struct cluster *w, unsigned full)
{
    unsigned other = 3 - full;
    struct request *waiting = submit(w, other);
    sim_run_for(w->sim, 100);
    consensus_offer_vote(w->hosts[full].c);
    sim_run_for(w->sim, 200);
    check_int(pair_of(w, full).offer_term, pair_of(w, other).term);
    give_role(w, other, CONSENSUS_STANDBY);
    check(cluster_wait(w, all_ended, 2000));
    check_code(waiting->status, 0);
    check(!pair_of(w, full).votes);
}

static struct cluster *one_full(unsigned full, bool copy_on_write)
{
    struct cluster *w = cluster_new(3, 2);
    cluster_form(w, 2);
    sim_run_for(w->sim, 500);
    sim_fs_copy_on_write(w->hosts[full].fs, copy_on_write);
    leave_room(w, full, 0);
    hands_its_vote_over(w, full);
    return w;
}

static void a_full_leader_or_follower_has_room_to_hand_its_vote_over(void **state)
{
    (void)state;
    for (unsigned full = 1; full <= 2; full++) {
        cluster_free(one_full(full, false));
        cluster_free(one_full(full, true));
    }
}

static void a_host_that_is_full_when_its_vote_returns_can_give_it_back(void **state)
{
    (void)state;
    struct cluster *w = one_full(2, false);
    give_role(w, 1, CONSENSUS_VOTER);
    hands_its_vote_over(w, 2);
    cluster_free(w);
}

static void a_host_without_its_vote_stays_full_until_it_has_a_margin(void **state)
{
    (void)state;
    struct cluster *w = one_full(2, false);
    leave_room(w, 2, 31 << 20);
    check(status_of(&w->hosts[2]).log_full);
    leave_room(w, 2, 33 << 20);
    check(!status_of(&w->hosts[2]).log_full);
    cluster_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_offer_survives_a_power_cut_and_ends_with_the_membership),
        cmocka_unit_test(an_offer_ends_with_its_term),
        cmocka_unit_test(a_halted_host_acknowledges_nothing),
        cmocka_unit_test(a_full_leader_or_follower_has_room_to_hand_its_vote_over),
        cmocka_unit_test(a_host_that_is_full_when_its_vote_returns_can_give_it_back),
        cmocka_unit_test(a_host_without_its_vote_stays_full_until_it_has_a_margin),
    };
    log_set_sink(no_log, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
