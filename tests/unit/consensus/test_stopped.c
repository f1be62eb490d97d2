/* A host whose log cannot be written goes on answering: it has no leader, and refuses at once. */
#include "cluster.h"
#include "tessera/consensus.h"

static void nobody_waits_for_a_host_that_cannot_write(void **state)
{
    (void)state;
    struct cluster *w = cluster_new(7, 3);
    cluster_form(w, 3);
    struct host *h = cluster_leader(w);
    unsigned n = h->n;
    sim_fs_fail(h->fs, SIM_FS_SYNC, 0, TSR_EIO, 1);
    struct request *sent = submit(w, n), *read = read_at(w, n);
    sim_run_for(w->sim, 100);
    check_code(h->fatal, TSR_EIO);
    check_int(h->led_term, 0);                                /* it knows that it leads no more */
    check(sent->status == TSR_ETIMEOUT || sent->status == 0); /* the others may have it */
    check(read->status == TSR_ENOQUORUM || read->status == 0);
    struct consensus_status st = status_of(h);
    check(st.stopped && !st.ready && st.leader == 0 && st.state == CONSENSUS_FOLLOWER);
    struct request *late = submit(w, n), *look = read_at(w, n);
    sim_run_for(w->sim, 10);
    check_code(late->status, TSR_EUNAVAILABLE);
    check_code(look->status, TSR_ENOQUORUM);
    check(!consensus_unsettled(&late->submit));
    check(cluster_wait(w, all_ended, 10000));
    host_crash(w, n, SIM_FS_KILL);
    check(cluster_wait(w, has_leader, 3000)); /* the others go on */
    host_start(w, n);
    check(cluster_wait(w, all_equal, 10000));
    check_acked(w);
    cluster_free(w);
}

int main(void)
{
    log_set_sink(no_log, NULL);
    const struct CMUnitTest tests[] = {cmocka_unit_test(nobody_waits_for_a_host_that_cannot_write)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
