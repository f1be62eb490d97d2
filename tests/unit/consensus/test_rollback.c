/* The only voter of two members goes back to an earlier state of its disk. */
#include "cluster.h"

#include "tessera/consensus/rollback.h"

enum { SEEDS = 150, PATH_SIZE = 256 };

static struct rollback_split splits[3];

static void on_split(void *arg, const struct rollback_split *split)
{
    splits[((struct host *)arg)->n] = *split;
}

/* Without @watches the host is like one of an older release. */
static void start(struct cluster *w, unsigned n, bool watches)
{
    struct host *h = &w->hosts[n];
    struct err err = {0};
    check_ok(host_open(w, n, &err));
    if (watches) {
        rollback_watch(h->c, on_split, h);
    }
    h->incarnation++;
    check_ok(consensus_start(h->c));
}

struct copying {
    struct fs *from, *to;
    const char *dir;
};

static int copy_one(void *arg, const char *name, bool is_dir)
{
    const struct copying *c = arg;
    char path[PATH_SIZE], *data = NULL;
    size_t size = 0;
    check(snprintf(path, sizeof(path), "%s/%s", c->dir, name) < PATH_SIZE);
    check_ok(fs_mkdirs(c->to, c->dir));
    if (is_dir) {
        return fs_list(c->from, path, copy_one, &(struct copying){c->from, c->to, path});
    }
    check_ok(fs_read_file(c->from, path, 64 * 1024 * 1024, &data, &size));
    check_ok(fs_write_file(c->to, path, data, size));
    free(data);
    return 0;
}

struct image {
    struct fs *fs;
    unsigned tx_count;
};

static struct image take_image(struct host *h)
{
    struct image image = {sim_fs_new(1), h->store.tx_count};
    check_ok(fs_list(h->fs, "raft", copy_one, &(struct copying){h->fs, image.fs, "raft"}));
    return image;
}

static void go_back(struct cluster *w, struct host *h, struct image image)
{
    sim_fs_free(h->fs);
    h->fs = image.fs;
    h->store.tx_count = h->store.tx_synced = image.tx_count;
    store_index(&h->store);
    memset(w->digest_known, 0, INDEX_MAX * sizeof(*w->digest_known));
}

static void change(struct cluster *w, uint64_t count)
{
    check(cluster_wait(w, has_leader, 5000));
    for (uint64_t i = 0; i < count; i++) {
        (void)submit(w, 1);
        sim_run_for(w->sim, 20);
    }
}

/* Host 1 is the only voter, and host 2 its standby. Both are off. */
static struct cluster *pair(uint64_t seed, bool cuts)
{
    struct cluster *w = cluster_new(seed, 2);
    memset(splits, 0, sizeof(splits));
    host_start(w, 2);
    check(cluster_add(w, 2));
    change(w, 2);
    check(cluster_wait(w, all_equal, 5000));
    host_crash(w, 2, SIM_FS_KILL);
    host_crash(w, 1, SIM_FS_KILL);
    w->snapshot_entries = cuts ? 4 : w->snapshot_entries;
    w->snapshot_trailing = cuts ? 1 : w->snapshot_trailing;
    return w;
}

static void boot_alone(struct cluster *w, bool watches)
{
    for (uint64_t boots = 1 + sim_below(w->sim, 3); boots > 0; boots--) {
        start(w, 1, watches);
        change(w, sim_below(w->sim, 2) * sim_below(w->sim, 12));
        sim_run_for(w->sim, 100);
        if (boots > 1) {
            host_crash(w, 1, SIM_FS_KILL);
        }
    }
}

static void go_back_and_meet(uint64_t seed, bool voter_watches, bool standby_watches, bool cuts)
{
    struct cluster *w = pair(seed, cuts);
    struct image image = take_image(&w->hosts[1]);
    boot_alone(w, voter_watches);
    start(w, 2, standby_watches);
    change(w, 1 + sim_below(w->sim, 8));
    sim_run_for(w->sim, 1000);
    check(cluster_wait(w, all_equal, 5000));
    check(splits[1].reason == NULL && splits[2].reason == NULL);
    uint64_t last = status_of(&w->hosts[2]).last_index;
    host_crash(w, 2, SIM_FS_KILL);
    host_crash(w, 1, SIM_FS_KILL);
    go_back(w, &w->hosts[1], image);
    boot_alone(w, voter_watches);
    start(w, 2, standby_watches);
    sim_run_for(w->sim, 3000);
    if (!voter_watches) { /* a shorter log shows when it grows */
        (void)submit(w, 1);
        sim_run_for(w->sim, 3000);
    }
    if ((splits[1].reason == NULL && splits[2].reason == NULL) || w->hosts[2].fatal != 0 ||
        status_of(&w->hosts[2]).last_index != last) {
        fail_msg("seed %llu: the rollback is not noticed in time", (unsigned long long)seed);
    }
    cluster_free(w);
}

static void the_voter_notices_it_whatever_the_standby_runs(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        go_back_and_meet(seed, true, seed % 2 == 0, seed % 3 == 0);
    }
}

static void the_standby_notices_it_in_an_older_voter(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        go_back_and_meet(seed, false, true, false);
    }
}

/* The standby must never have an entry that a power cut takes from the voter. */
static void crashes_and_cuts_are_no_rollback(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS / 3; seed++) {
        struct cluster *w = pair(seed, seed % 2 == 0);
        start(w, 1, true);
        start(w, 2, true);
        for (unsigned round = 0; round < 10; round++) {
            unsigned n = 1 + (unsigned)sim_below(w->sim, 2);
            net_isolate(w, 2, sim_below(w->sim, 4) == 0);
            sim_run_for(w->sim, sim_below(w->sim, 400));
            change(w, sim_below(w->sim, 6));
            (void)submit(w, 1);
            for (uint64_t steps = sim_below(w->sim, 8); steps > 0; steps--) {
                check(sim_step(w->sim));
            }
            host_crash(w, n, SIM_FS_DROP);
            start(w, n, true);
        }
        net_heal(w);
        sim_run_for(w->sim, 2000);
        check(splits[1].reason == NULL && splits[2].reason == NULL);
        check(cluster_wait(w, all_equal, 10000));
        check_int(rollback_alone_after(w->hosts[1].c), 0);
        cluster_free(w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_voter_notices_it_whatever_the_standby_runs),
        cmocka_unit_test(the_standby_notices_it_in_an_older_voter),
        cmocka_unit_test(crashes_and_cuts_are_no_rollback),
    };
    log_set_sink(no_log, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
