/* What a host does when its disk has less than the records say: it reports that, and it keeps
 * whatever is left. */
#include "damage.h"

static const uint64_t all[] = {1, 2, 3}, two[] = {1, 2};

static void loses(unsigned host, const struct chunk_id *id)
{
    check_ok(env_manifest_drop(&w.c.envs[host], id));
    (void)env_collect(&w.c.envs[host]);
}

static void manifest_path(const struct chunk_id *id, char path[128])
{
    char hex[65];
    hex_encode(id->bytes, 32, hex);
    snprintf(path, 128, "/images/manifests/%.2s/%s", hex, hex);
}

/* The other host is down, so no drop would ever correct the record. */
static void a_surplus_replica_that_is_gone_is_reported(void **state)
{
    (void)state;
    for (unsigned how = 0; how < 3; how++) {
        char path[128];
        struct chunk_id id = stored(1, all, 3, "[1]");
        check_ok(enters("{'op':'host.state','id':1,'state':'down'}"));
        manifest_path(&id, path);
        if (how == 0) {
            loses(3, &id);
        } else if (how == 1) {
            check_ok(fs_unlink(w.c.envs[3].fs, path));
        }
        starts(3);
        starts(2);
        virtual_sleep(&w.c.v, 3000);
        if (how == 2) { /* a reader finds the damage while the host runs */
            check(is_present(1, 3) && sim_fs_flip(w.c.envs[3].fs, path, 40, 1));
            check_code(env_manifest_get(&w.c.envs[3], &id), TSR_ECORRUPT);
            virtual_sleep(&w.c.v, 3000);
        }
        check(is_present(1, 2));
        /* If only the manifest is gone, it is fetched again, because the image needs a replica. */
        check(how == 0 ? !is_present(1, 3) : is_present(1, 3) && is_whole(3, &id, 1));
        teardown(NULL);
        setup(NULL);
    }
}

/* A host with new disks starts with an empty store, and learns of its replicas from the log. */
static void a_record_that_arrives_later_is_reported_too(void **state)
{
    char hex[65];
    (void)state;
    struct chunk_id id = stored(1, two, 2, "[1]");
    starts(3);
    virtual_sleep(&w.c.v, 3000);
    w.quorum = false;
    hex_encode(id.bytes, 32, hex);
    check_ok(enters("{'op':'image.replica','manifest':'%s','host':3,'state':'present'}", hex));
    virtual_sleep(&w.c.v, 20 * 1000);
    check(is_present(1, 3));
    w.quorum = true;
    virtual_sleep(&w.c.v, 3000);
    check(!is_present(1, 3));
}

/* There are more images than jobs may wait, and each repair takes long. */
static void reports_do_not_wait_for_repairs(void **state)
{
    enum { IMAGES = 700 };
    static const uint64_t one[] = {1};
    (void)state;
    for (unsigned n = 1; n <= IMAGES; n++) {
        char hex[65];
        struct chunk_id id = stored(n, one, 1, "[1,3]");
        hex_encode(id.bytes, 32, hex);
        check_ok(enters("{'op':'image.replica','manifest':'%s','host':3,'state':'present'}", hex));
        if (n % 200 == 0) { /* the numbers of the sessions repeat */
            cluster_store_again(&w.c, 1);
        }
    }
    starts(3);
    replicator_set_rate(w.replicators[3], 100);
    virtual_sleep(&w.c.v, 10 * 1000);
    for (unsigned n = 1; n <= IMAGES; n++) {
        check(!is_present(n, 3));
    }
}

static void nothing_is_reported_while_the_disk_is_away(void **state)
{
    (void)state;
    (void)stored(1, all, 3, "[1,2,3]");
    sim_fs_away(w.c.envs[3].fs, true);
    starts(3);
    virtual_sleep(&w.c.v, 20 * MINUTE);
    check(is_present(1, 3));
    sim_fs_away(w.c.envs[3].fs, false);
}

/* Both holders lack chunk 0, and each lacks one more. */
static void a_new_host_keeps_what_is_left_of_an_incomplete_image(void **state)
{
    (void)state;
    struct chunk_id id = stored(1, two, 2, "[1,2,3]");
    damages(1, 0);
    damages(2, 0);
    damages(1, 4);
    damages(2, 5);
    starts(3);
    virtual_sleep(&w.c.v, MINUTE);
    stops(3);
    cluster_store_again(&w.c, 3);
    w.c.ctx[3].boot[0]++;
    sim_peers_down(w.c.peers, 3, true);
    starts(3);
    virtual_sleep(&w.c.v, 25 * 60 * MINUTE);
    check(!is_present(1, 3));
    for (unsigned n = 0; n < CHUNKS; n++) {
        check_code(reads_chunk(3, n), n % 4 == 3 || n == 0 ? TSR_ENOENT : 0);
    }
    sim_peers_heal(w.c.peers);
    (void)stored(2, two, 2, "[1,2]"); /* other data changes nothing */
    virtual_sleep(&w.c.v, 2 * MINUTE);
    check(!is_present(1, 3));
    cluster_store_again(&w.c, 1);
    (void)cluster_store(&w.c, 1, 1, IMAGE_SIZE, two, 1); /* somebody uploads the same data */
    virtual_sleep(&w.c.v, 2 * MINUTE);
    check(is_present(1, 3) && is_whole(3, &id, 1));
}

/* Host 3 has the only good copy of a chunk but no manifest, and host 1 is away for a while. */
static void the_chunks_of_a_lost_manifest_stay_until_it_is_back(void **state)
{
    static const uint64_t both[] = {1, 3};
    char path[128];
    struct chunks_stats stats;
    (void)state;
    struct chunk_id id = stored(1, both, 2, "[1,3]");
    damages(1, 5);
    manifest_path(&id, path);
    check_ok(fs_unlink(w.c.envs[3].fs, path));
    cluster_store_again(&w.c, 3);
    sim_peers_down(w.c.peers, 1, true);
    starts(3);
    virtual_sleep(&w.c.v, 60 * MINUTE);
    sim_peers_heal(w.c.peers);
    virtual_sleep(&w.c.v, 2 * MINUTE);
    check(is_present(1, 3) && is_whole(3, &id, 1));
    chunks_stats(w.c.envs[3].chunks, &stats);
    check_int(stats.reserved_count, 0);
}

/* The restored records name host 1, and only the disks know that host 3 has the image, too. */
static void after_a_restore_a_replica_is_reported_once_the_image_needs_it(void **state)
{
    static const uint64_t both[] = {1, 3};
    (void)state;
    for (unsigned how = 0; how < 3; how++) {
        char hex[65];
        struct chunk_id id = stored(1, both, 2, "[1]");
        hex_encode(id.bytes, 32, hex);
        sim_peers_down(w.c.peers, 1, true); /* it cannot verify its replica, so this one stays */
        check_ok(enters("{'op':'image.replica','manifest':'%s','host':3,'state':'missing'}", hex));
        if (how > 0) {
            starts(3);
            virtual_sleep(&w.c.v, MINUTE);
            check(!is_present(1, 3));
        }
        check_ok(how == 2 ? enters("{'op':'image.replica','manifest':'%s','host':1,"
                                   "'state':'missing'}",
                                   hex)
                          : enters("{'op':'host.state','id':1,'state':'down'}"));
        if (how == 0) {
            starts(3);
        }
        virtual_sleep(&w.c.v, 5000);
        check(is_present(1, 3) && is_whole(3, &id, 1));
        teardown(NULL);
        setup(NULL);
    }
}

/* A pass repairs only what is placed here. The placement comes back when a drain is cancelled, or
 * when a host that has just started catches up with the log. Nobody reads the chunk again. */
static void a_lost_chunk_is_repaired_when_its_replica_is_placed_here_again(void **state)
{
    (void)state;
    for (unsigned lost_before_start = 0; lost_before_start < 2; lost_before_start++) {
        char path[128];
        (void)stored(1, all, 3, "[1]");
        check_ok(enters("{'op':'host.state','id':1,'state':'down'}")); /* so nothing is dropped */
        if (!lost_before_start) {
            starts(3);
            virtual_sleep(&w.c.v, 3000);
        }
        damages(3, 4);
        check_code(reads_chunk(3, 4), TSR_ECORRUPT);
        if (lost_before_start) {
            starts(3);
        }
        virtual_sleep(&w.c.v, 20 * 1000);
        path_of_chunk(4, path);
        check(!sim_fs_has(w.c.envs[3].fs, path));
        check_ok(enters("{'op':'image.place','id':'%s','placement':[1,3]}", image_id(1)));
        virtual_sleep(&w.c.v, 5000);
        check_ok(reads_chunk(3, 4));
        teardown(NULL);
        setup(NULL);
    }
}

TEST_MAIN(with(a_lost_chunk_is_repaired_when_its_replica_is_placed_here_again),
          with(after_a_restore_a_replica_is_reported_once_the_image_needs_it),
          with(a_surplus_replica_that_is_gone_is_reported),
          with(a_record_that_arrives_later_is_reported_too), with(reports_do_not_wait_for_repairs),
          with(nothing_is_reported_while_the_disk_is_away),
          with(a_new_host_keeps_what_is_left_of_an_incomplete_image),
          with(the_chunks_of_a_lost_manifest_stay_until_it_is_back))
