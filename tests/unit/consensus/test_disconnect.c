/* What was on its way when a connection broke is sent again at once, and a leader whose process has
 * ended is replaced at once. */
#include "cluster.h"

#include "tessera/consensus.h"

static unsigned target;

static bool loses(struct cluster *w, struct host *from, struct host *to, const struct message *m)
{
    (void)w;
    (void)from;
    return to->n == target && m->kind == MESSAGE_APPEND && m->append.count > 0;
}

enum { COMMANDS = 8, SIZE = 500000 };
static unsigned done;
static void applied(struct consensus_submit *req, int status, int code, const char *result,
                    size_t size)
{
    (void)req;
    (void)code;
    (void)result;
    (void)size;
    check_ok(status);
    done++;
}

/* How long the follower takes to have what was lost on the way, in ms. */
static unsigned catches_up(bool breaks)
{
    static char data[SIZE];
    struct consensus_submit commands[COMMANDS];
    struct cluster *w = cluster_new(71, 3);
    cluster_form(w, 3);
    sim_run_for(w->sim, 60000);
    unsigned leader = cluster_leader(w)->n;
    target = leader == 1 ? 2 : 1;
    w->drop = loses;
    memset(data, 'x', sizeof(data));
    memset(commands, 0, sizeof(commands));
    done = 0;
    for (unsigned i = 0; i < COMMANDS; i++) {
        commands[i] = (struct consensus_submit){.data = data, .size = sizeof(data), .cb = applied};
        commands[i].id[0] = (uint8_t)(i + 1);
        commands[i].id[15] = 7;
        consensus_submit(w->hosts[leader].c, &commands[i]);
    }
    sim_run_for(w->sim, 100);
    check_int(done, COMMANDS);
    w->drop = NULL;
    if (breaks) {
        net_break(w, leader, target);
    }
    uint64_t start = sim_now_ms(w->sim);
    check(cluster_wait(w, all_equal, 10000));
    unsigned took = (unsigned)(sim_now_ms(w->sim) - start);
    cluster_free(w);
    return took;
}

static void entries_that_were_lost_are_sent_again_at_once(void **state)
{
    (void)state;
    unsigned waits = catches_up(false), knows = catches_up(true);
    print_message("%u ms, after a break %u ms\n", waits, knows);
    check(knows * 2 < waits);
}

static void a_leader_that_has_ended_is_replaced_before_the_time_out(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        unsigned hosts = seed % 2 == 0 ? 3 : 5;
        struct cluster *w = cluster_new(seed, hosts);
        cluster_form(w, hosts);
        sim_run_for(w->sim, 1000 + seed * 7);
        struct host *dead = cluster_leader(w);
        struct consensus_status before = status_of(dead);
        host_crash(w, dead->n, SIM_FS_KILL);
        sim_run_for(w->sim, 30);
        for (unsigned n = 1; n <= hosts; n++) {
            if (n != dead->n) {
                consensus_peer_ended(w->hosts[n].c, before.self);
            }
        }
        check(cluster_wait(w, has_leader, 220));
        check_int(status_of(cluster_leader(w)).term, before.term + 1);
        cluster_free(w);
    }
}

/* Followers have no connections to each other, so the first message in each direction is late. */
static uint64_t opening_ms;
static bool opened[HOSTS_MAX + 1][HOSTS_MAX + 1];

static bool opens(struct cluster *w, struct host *from, struct host *to, const struct message *m)
{
    (void)m;
    if (!opened[from->n][to->n]) {
        opened[from->n][to->n] = true;
        w->arrives[from->n][to->n] = (sim_now_ms(w->sim) + opening_ms) * 1000;
    }
    return false;
}

/* How long three hosts need for a new leader, from when the second survivor has noticed. The host
 * that stands first notices @late_ms after the other one. @behind: the survivor that lacks an
 * entry, 1 or 2, or 0. */
static uint64_t replacement_ms(uint64_t seed, uint64_t late_ms, unsigned behind)
{
    struct cluster *w = cluster_new(seed, 3);
    cluster_form(w, 3);
    sim_run_for(w->sim, 1000 + seed % 50);
    unsigned dead = cluster_leader(w)->n, first = dead == 1 ? 2 : 1, second = 6 - dead - first;
    struct consensus_status before = status_of(&w->hosts[dead]);
    if (behind != 0) {
        target = behind == 1 ? first : second;
        w->drop = loses;
        (void)submit(w, dead);
        check(cluster_wait(w, all_ended, 100));
    }
    host_crash(w, dead, SIM_FS_KILL);
    memset(opened, 0, sizeof(opened));
    w->drop = opens;
    sim_run_for(w->sim, 5);
    consensus_peer_ended(w->hosts[second].c, before.self);
    sim_run_for(w->sim, late_ms);
    consensus_peer_ended(w->hosts[first].c, before.self);
    uint64_t start = sim_now_ms(w->sim);
    check(cluster_wait(w, has_leader, 5000));
    uint64_t took = sim_now_ms(w->sim) - start;
    check_int(status_of(cluster_leader(w)).term, before.term + 1);
    cluster_free(w);
    return took;
}

static void survivors_that_stand_at_once_do_not_split_the_vote(void **state)
{
    (void)state;
    uint64_t seed = 0;
    for (opening_ms = 0; opening_ms <= 150; opening_ms += 50) {
        for (uint64_t late_ms = 0; late_ms <= 125; late_ms += 25) {
            for (unsigned behind = 0; behind <= 2; behind++) {
                check(replacement_ms(++seed, late_ms, behind) < 170);
            }
        }
    }
}

/* The first survivor is refused by the second, which still believes in the leader. If the second
 * lacks an entry, it cannot win either, so the first must ask again. */
static void a_survivor_that_notices_late_costs_no_time_out(void **state)
{
    (void)state;
    opening_ms = 0;
    for (unsigned behind = 0; behind <= 2; behind++) {
        for (uint64_t late_ms = 160; late_ms <= 220; late_ms += 20) {
            check(replacement_ms(late_ms + behind, late_ms, behind) < 100);
        }
    }
}

/* A follower does not stand while it writes entries. */
static void survivors_that_are_still_writing_elect_one_when_that_is_done(void **state)
{
    (void)state;
    for (uint64_t write_ms = 100; write_ms <= 300; write_ms += 50) {
        struct cluster *w = cluster_new(write_ms, 3);
        cluster_form(w, 3);
        sim_run_for(w->sim, 1000);
        unsigned dead = cluster_leader(w)->n, one = dead % 3 + 1, other = one % 3 + 1;
        uint64_t id = status_of(&w->hosts[dead]).self;
        sim_pool_delay(w->hosts[one].log_pool, write_ms * 1000, write_ms * 1000);
        sim_pool_delay(w->hosts[other].log_pool, write_ms * 1000, write_ms * 1000);
        (void)submit(w, dead);
        sim_run_for(w->sim, 5);
        sim_pool_delay(w->hosts[one].log_pool, 100, 1000);
        sim_pool_delay(w->hosts[other].log_pool, 100, 1000);
        host_crash(w, dead, SIM_FS_KILL);
        sim_run_for(w->sim, 5);
        consensus_peer_ended(w->hosts[one].c, id);
        consensus_peer_ended(w->hosts[other].c, id);
        check(cluster_wait(w, has_leader, write_ms + 20));
        cluster_free(w);
    }
}

static void survivors_connect_while_they_wait(void **state)
{
    (void)state;
    opening_ms = 60;
    check(replacement_ms(1, 0, 0) < 90);
}

static void a_wrong_report_of_its_end_causes_no_election(void **state)
{
    (void)state;
    struct cluster *w = cluster_new(5, 3);
    cluster_form(w, 3);
    sim_run_for(w->sim, 1000);
    unsigned leader = cluster_leader(w)->n, cut = leader % 3 + 1;
    struct consensus_status before = status_of(cluster_leader(w));
    for (unsigned round = 0; round < 20; round++) {
        net_cut(w, leader, cut, true); /* one follower misses the leader for a while */
        consensus_peer_ended(w->hosts[cut].c, before.self);
        sim_run_for(w->sim, 20 * round);
        net_heal(w);
        sim_run_for(w->sim, 200);
        for (unsigned n = 1; n <= 3; n++) { /* a false report: heartbeats still arrive */
            consensus_peer_ended(w->hosts[n].c, before.self);
        }
        sim_run_for(w->sim, 200);
    }
    check_int(status_of(cluster_leader(w)).term, before.term);
    cluster_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entries_that_were_lost_are_sent_again_at_once),
        cmocka_unit_test(a_leader_that_has_ended_is_replaced_before_the_time_out),
        cmocka_unit_test(survivors_that_stand_at_once_do_not_split_the_vote),
        cmocka_unit_test(a_survivor_that_notices_late_costs_no_time_out),
        cmocka_unit_test(survivors_that_are_still_writing_elect_one_when_that_is_done),
        cmocka_unit_test(survivors_connect_while_they_wait),
        cmocka_unit_test(a_wrong_report_of_its_end_causes_no_election),
    };
    log_set_sink(no_log, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
