/* How long requests wait while there is no leader. A new one is soon there after the old one died,
 * but if a majority is missing, waiting helps nobody. */
#include "cluster.h"

enum { LONG_MS = 60000, LEADERLESS_MS = 4000 /* with the default election_ms */ };

static struct cluster *three(uint64_t seed)
{
    struct cluster *w = cluster_new(seed, 3);
    cluster_form(w, 3);
    sim_run_for(w->sim, 10000);
    return w;
}

static struct request *read_for(struct cluster *w, unsigned n, uint64_t timeout_ms)
{
    struct request *r = request_new(w, n);
    r->is_read = true;
    r->read.cb = on_read;
    r->read.arg = r;
    r->read.timeout_ms = timeout_ms;
    consensus_read_index(w->hosts[n].c, &r->read);
    return r;
}

static void all_ok(struct cluster *w)
{
    check(cluster_wait(w, all_ended, LONG_MS));
    for (unsigned i = 0; i < w->request_count; i++) {
        check_code(w->requests[i].status, 0);
    }
}

static bool without_leader(struct cluster *w)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        if (w->hosts[n].c != NULL && status_of(&w->hosts[n]).leader == 0) {
            return true;
        }
    }
    return false;
}

static void requests_wait_for_the_next_leader(void **state)
{
    (void)state;
    struct cluster *w = three(1);
    unsigned dead = cluster_leader(w)->n;
    host_crash(w, dead, SIM_FS_KILL);
    check(cluster_wait(w, without_leader, 5000));
    for (unsigned n = 1; n <= 3; n++) {
        if (n != dead) {
            (void)submit(w, n);
            (void)read_for(w, n, LONG_MS);
        }
    }
    all_ok(w);
    cluster_free(w);
}

static void requests_wait_for_hosts_that_have_just_started(void **state)
{
    (void)state;
    struct cluster *w = three(2);
    for (unsigned n = 1; n <= 3; n++) {
        host_crash(w, n, SIM_FS_KILL);
    }
    for (unsigned n = 1; n <= 3; n++) {
        host_start(w, n);
        (void)submit(w, n);
        (void)read_for(w, n, LONG_MS);
    }
    all_ok(w);
    cluster_free(w);
}

/* Four seconds after the host last knew a leader, it refuses the requests that wait, and all that
 * come later. */
static void without_a_majority_nobody_waits_for_long(void **state)
{
    (void)state;
    struct cluster *w = three(3);
    unsigned n = cluster_leader(w)->n == 1 ? 2 : 1;
    net_isolate(w, n, true);
    check(cluster_wait(w, without_leader, 5000));
    uint64_t began = sim_now_ms(w->sim);
    for (unsigned round = 0; round < 5; round++) {
        struct request *change = submit_as(w, n, 1000 + round, "set", LONG_MS);
        struct request *read = read_for(w, n, LONG_MS);
        if (round == 0) {
            sim_run_for(w->sim, LEADERLESS_MS - TICK_MS - 1);
            check_int(change->state, REQUEST_WAITING);
            check_int(read->state, REQUEST_WAITING);
        }
        sim_run_for(w->sim, TICK_MS + 1);
        check_int(change->state, REQUEST_DONE);
        check_int(read->state, REQUEST_DONE);
        check_code(change->status, TSR_ENOQUORUM);
        check_code(read->status, TSR_ENOQUORUM);
    }
    check(sim_now_ms(w->sim) - began < LEADERLESS_MS + 10 * TICK_MS);
    net_isolate(w, n, false);
    check(cluster_wait(w, all_equal, 10000));
    (void)submit(w, n);
    check(cluster_wait(w, all_ended, 1000));
    check_code(w->requests[w->request_count - 1].status, 0);
    cluster_free(w);
}

int main(void)
{
    log_set_sink(no_log, NULL);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_wait_for_the_next_leader),
        cmocka_unit_test(requests_wait_for_hosts_that_have_just_started),
        cmocka_unit_test(without_a_majority_nobody_waits_for_long),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
