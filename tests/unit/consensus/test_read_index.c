/* Rounds of reads, with single messages between whole hosts. */
#include "cluster.h"

/* A follower's word that its leader is the leader, given in the round @seq. */
static void confirm(struct host *leader, unsigned from, uint64_t seq)
{
    struct buf b = {0};
    struct message m = {
        .kind = MESSAGE_CONFIRM_REPLY,
        .confirm = {.term = core_term(leader->c->core), .seq = seq},
    };
    check_ok(message_encode(&m, &b));
    check_ok(consensus_receive(leader->c, leader->world->hosts[from].id, b.data, b.size));
    buf_free(&b);
}

/* An answer that was on its way for long says nothing of now: others may lead since. */
static void a_round_of_reads_counts_no_word_of_an_earlier_one(void **state)
{
    (void)state;
    struct cluster *w = cluster_new(46, 3);
    cluster_form(w, 3);
    struct host *leader = cluster_leader(w);
    unsigned follower = leader->n == 1 ? 2 : 1;
    struct request *before = read_at(w, leader->n);
    check(cluster_wait(w, all_ended, 1000));
    check_ok(before->status);
    uint64_t earlier = leader->c->reads.round_seq;
    net_isolate(w, leader->n, true);
    struct request *read = read_at(w, leader->n);
    sim_run_for(w->sim, 1);
    check(leader->c->reads.round && leader->c->reads.round_seq != earlier);
    confirm(leader, follower, earlier);
    sim_run_for(w->sim, 1);
    check_int(read->state, REQUEST_WAITING);
    confirm(leader, follower, leader->c->reads.round_seq);
    sim_run_for(w->sim, 1);
    check_int(read->state, REQUEST_DONE);
    check_ok(read->status);
    cluster_free(w);
}

/* Half of the voters die while a round waits for them. The others are a majority once the last host
 * has lost its vote, by a new role or by its removal. No further answer comes to tell the round. */
static void read_while_a_vote_goes(unsigned hosts, bool is_removed)
{
    struct cluster *w = cluster_new(46, hosts);
    cluster_form(w, hosts);
    struct host *leader = &w->hosts[1];
    check(cluster_leader(w) == leader);
    for (unsigned n = hosts / 2 + 1; n <= hosts; n++) {
        host_crash(w, n, SIM_FS_DROP);
    }
    struct request *read = read_at(w, 1);
    sim_run_for(w->sim, 50);
    check_int(read->state, REQUEST_WAITING);
    uint64_t last = w->hosts[hosts].id;
    check_ok(is_removed ? consensus_member_remove(leader->c, last, NULL, NULL)
                        : consensus_member_role(leader->c, last, CONSENSUS_STANDBY, NULL, NULL));
    check(cluster_wait(w, all_ended, 5000));
    check_ok(read->status);
    struct request *later = read_at(w, 1);
    check(cluster_wait(w, all_ended, 5000));
    check_ok(later->status);
    cluster_free(w);
}

static void a_round_ends_when_fewer_voters_make_its_answers_a_majority(void **state)
{
    (void)state;
    for (unsigned hosts = 2; hosts <= 6; hosts += 2) {
        read_while_a_vote_goes(hosts, false);
        read_while_a_vote_goes(hosts, true);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_round_of_reads_counts_no_word_of_an_earlier_one),
        cmocka_unit_test(a_round_ends_when_fewer_voters_make_its_answers_a_majority),
    };
    log_set_sink(no_log, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
