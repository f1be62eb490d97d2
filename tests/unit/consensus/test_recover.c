/* A majority is lost for good: the last host goes on alone, with everything that was acknowledged.
 * And what the record of votes says about earlier starts. */
#include "cluster.h"

#include "consensus/disk/vote.h"

static void write_some(struct cluster *w, unsigned n, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        submit(w, n);
    }
    check(cluster_wait(w, all_ended, 20000));
}

static bool is_alone(struct cluster *w, unsigned n)
{
    struct consensus_status st = status_of(&w->hosts[n]);
    return st.member_count == 1 && st.members[0].id == w->hosts[n].id &&
           st.members[0].role == CONSENSUS_VOTER;
}

static void the_last_host_goes_on_alone(void **state)
{
    (void)state;
    static const enum sim_fs_crash_mode modes[] = {SIM_FS_KILL, SIM_FS_DROP, SIM_FS_KEEP,
                                                   SIM_FS_RANDOM};
    log_set_sink(no_log, NULL);
    for (unsigned n = 1; n <= 3; n++) {
        struct cluster *w = cluster_new(70 + n, 4);
        struct err err = {0};
        w->snapshot_entries = n == 2 ? 20 : w->snapshot_entries;
        w->snapshot_trailing = n == 2 ? 5 : w->snapshot_trailing;
        cluster_form(w, 3);
        write_some(w, n, 60);
        check(cluster_wait(w, all_equal, 5000));
        uint64_t term = status_of(&w->hosts[n]).term;
        unsigned acked = w->acked;
        for (unsigned i = 1; i <= 3; i++) {
            host_crash(w, i, i == n ? modes[n] : SIM_FS_DROP);
        }
        host_start(w, n); /* with the others it would wait for them */
        sim_run_for(w->sim, 20000);
        check(!has_leader(w));
        host_crash(w, n, SIM_FS_KILL);

        check_ok(host_open(w, n, &err));
        check(consensus_last_term(w->hosts[n].c) >= 1 &&
              consensus_last_term(w->hosts[n].c) <= term);
        uint64_t before = core_last_index(w->hosts[n].c->core);
        check_ok(consensus_recover(w->hosts[n].c));
        check_int(w->hosts[n].c->applied, before + 1);
        host_crash(w, n, SIM_FS_DROP); /* it is durable */
        host_start(w, n);
        check(cluster_wait(w, has_leader, 5000));
        check(is_alone(w, n));
        check(status_of(&w->hosts[n]).term > term);
        check(cluster_wait(w, all_equal, 5000));
        check(core_last_index(w->hosts[n].c->core) > before);
        check_acked(w);
        write_some(w, n, 10);
        check_int(w->acked, acked + 10);
        host_start(w, 4); /* a new host instead of one that was lost */
        check(cluster_add(w, 4));
        check(cluster_promote(w, 4));
        write_some(w, 4, 10);
        check(cluster_wait(w, all_equal, 5000));
        check_acked(w);
        cluster_free(w);
    }
    log_set_sink(NULL, NULL);
}

/* A disk that cannot take the new membership leaves the old one. */
static void a_recovery_that_fails_at_any_call_can_be_repeated(void **state)
{
    (void)state;
    unsigned calls = 0;
    log_set_sink(no_log, NULL);
    for (bool done = false; !done; calls++) {
        struct cluster *w = cluster_new(80, 3);
        struct err err = {0};
        cluster_form(w, 3);
        write_some(w, 1, 20);
        check(cluster_wait(w, all_equal, 5000));
        for (unsigned i = 1; i <= 3; i++) {
            host_crash(w, i, SIM_FS_KILL);
        }
        check_ok(host_open(w, 2, &err));
        sim_fs_fail(w->hosts[2].fs, SIM_FS_ANY, calls, TSR_EIO, 1);
        done = consensus_recover(w->hosts[2].c) == 0;
        sim_fs_fail(w->hosts[2].fs, SIM_FS_ANY, 0, TSR_EIO, 0);
        host_crash(w, 2, SIM_FS_KILL);
        if (!done) {
            check_ok(host_open(w, 2, &err));
            check_ok(consensus_recover(w->hosts[2].c));
            host_crash(w, 2, SIM_FS_DROP);
        }
        host_start(w, 2);
        check(cluster_wait(w, has_leader, 5000));
        check(is_alone(w, 2));
        check(cluster_wait(w, all_equal, 5000));
        check_acked(w);
        cluster_free(w);
    }
    check(calls > 3);
    log_set_sink(NULL, NULL);
}

/* --- starts -------------------------------------------------------------------------------------
 */

static void each_start_has_a_higher_number(void **state)
{
    (void)state;
    struct fs *fs = sim_fs_new(3);
    uint64_t last = 0, starts;
    check(!consensus_prepared(fs, "raft"));
    check_ok(consensus_prepare(fs, "raft"));
    check_ok(fs_sync_dir(fs, ".")); /* as the host's files do, which are written next */
    check(consensus_prepared(fs, "raft"));
    check(!consensus_exists(fs, "raft"));
    for (unsigned i = 0; i < 20; i++) {
        check_ok(consensus_begin(fs, "raft", &starts));
        check(starts > last);
        last = starts;
        sim_fs_crash(fs, i, i % 2 == 0 ? SIM_FS_DROP : SIM_FS_RANDOM);
        check_ok(consensus_prepare(fs, "raft")); /* changes nothing any more */
    }
    sim_fs_fail(fs, SIM_FS_WRITE | SIM_FS_OPEN, 0, TSR_EIO, SIM_FS_FOREVER);
    check(consensus_begin(fs, "raft", &starts) != 0);
    check_int(starts, 0);
    sim_fs_free(fs);
}

/* Releases without generations refuse every version but 1. */
static void the_mark_of_a_fork_outlasts_later_votes(void **state)
{
    (void)state;
    struct fs *fs = sim_fs_new(4);
    struct vote vote;
    uint64_t starts;
    check_ok(consensus_prepare(fs, "raft"));
    for (unsigned marked = 0; marked <= 1; marked++) {
        check_ok(marked ? consensus_mark_forked(fs, "raft") : 0);
        check_ok(consensus_begin(fs, "raft", &starts));
        check_ok(vote_load(fs, "raft", &vote, NULL));
        vote.term++;
        check_ok(vote_store(fs, "raft", &vote));
        for (unsigned copy = 0; copy < 2; copy++) {
            char *page = NULL;
            size_t size = 0;
            check_ok(fs_read_file(fs, copy ? "raft/vote2" : "raft/vote1", 4096, &page, &size));
            check(memcmp(page + 8, marked ? "\1\0\1\0" : "\1\0\0\0", 4) == 0);
            free(page);
        }
    }
    check_int(vote.term, 2);
    sim_fs_free(fs);
}

TEST_MAIN(cmocka_unit_test(the_mark_of_a_fork_outlasts_later_votes),
          cmocka_unit_test(the_last_host_goes_on_alone),
          cmocka_unit_test(a_recovery_that_fails_at_any_call_can_be_repeated),
          cmocka_unit_test(each_start_has_a_higher_number))
