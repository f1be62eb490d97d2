/* A replica that no placement wants is given up only while all those that count are there: also
 * when that changes in the middle of the drop. */
#include "meta/internal.h"
#include "replicas.h"

static const uint64_t three[] = {1, 2, 3};
static struct chunk_id id;
static unsigned times;
static char change[256]; /* what another host has to say, in the middle */

static void says(void)
{
    if (times++ == 0) {
        check_ok(enters("%s", change));
    }
}

/* The command with which host 3 gives its replica up. */
static bool gives_up(const char *command)
{
    return strstr(command, "\"image.replica\"") != NULL && strstr(command, "\"host\":3") != NULL &&
           strstr(command, "\"missing\"") != NULL;
}

static void before(const char *command)
{
    if (gives_up(command)) {
        says();
    }
}

/* Image 1 is on three hosts and belongs on two of them; only host 3 looks after its replicas. */
static void open_library(void)
{
    char hex[65];
    id = stored(1, three, 3, "[1,2]");
    hex_encode(id.bytes, 32, hex);
    snprintf(change, sizeof(change),
             "{'op':'image.replica','manifest':'%s','host':2,'state':'missing'}", hex);
    times = 0;
}

static void a_replica_too_many_is_told_and_dropped(void **state)
{
    (void)state;
    open_library();
    starts(3);
    virtual_sleep(&w.c.v, 30000);
    check(!is_present(1, 3));
    check_code(env_manifest_has(&w.c.envs[3], &id), TSR_ENOENT);
    check(is_whole(1, &id, 1) && is_whole(2, &id, 1));
}

/* Host 2 finds that its copy is gone, at one moment after the other. */
static void none_is_dropped_when_another_host_lost_its_own_a_moment_ago(void **state)
{
    (void)state;
    for (unsigned moment = 0; moment < 3; moment++) {
        open_library();
        w.confirmed = moment == 0 ? says : NULL;
        w.before = moment == 1 ? before : NULL;
        w.after = moment == 2 ? before : NULL;
        starts(3);
        virtual_sleep(&w.c.v, 60000);
        check(times > 0);
        check(is_whole(3, &id, 1));
        starts(2); /* which fetches it again */
        virtual_sleep(&w.c.v, 120000);
        check(is_present(1, 2) && is_whole(2, &id, 1));
        check_code(env_manifest_has(&w.c.envs[3], &id), TSR_ENOENT);
        teardown(NULL);
        setup(NULL);
    }
}

/* Host 2 came back with new disks, and has not found out yet what it lacks: its record says that
 * the replica is present. */
static void none_is_dropped_while_another_host_only_seems_to_have_it(void **state)
{
    (void)state;
    open_library();
    check_ok(env_manifest_drop(&w.c.envs[2], &id));
    starts(3);
    virtual_sleep(&w.c.v, 60000);
    check(is_present(1, 2) && is_whole(3, &id, 1));
    starts(2); /* which finds out, and fetches it */
    virtual_sleep(&w.c.v, 120000);
    check(is_present(1, 2) && is_whole(2, &id, 1));
    check_code(env_manifest_has(&w.c.envs[3], &id), TSR_ENOENT);
}

/* Its record says that it has a replica, but nobody can ask it. */
static void none_is_dropped_while_another_host_is_down(void **state)
{
    (void)state;
    open_library();
    check_ok(enters("{'op':'host.state','id':2,'state':'down'}"));
    starts(3);
    virtual_sleep(&w.c.v, 20 * 60 * 1000);
    check(is_present(1, 3) && is_whole(3, &id, 1));
    check_ok(enters("{'op':'host.state','id':2,'state':'up'}"));
    virtual_sleep(&w.c.v, 10000); /* nobody waits for the next look at everything */
    check(!is_present(1, 3));
    check_code(env_manifest_has(&w.c.envs[3], &id), TSR_ENOENT);
}

static void none_is_dropped_when_it_is_wanted_here_again(void **state)
{
    (void)state;
    for (unsigned moment = 0; moment < 3; moment++) {
        open_library();
        snprintf(change, sizeof(change), "{'op':'image.place','id':'%s','placement':[1,2,3]}",
                 image_id(1));
        w.confirmed = moment == 0 ? says : NULL;
        w.before = moment == 1 ? before : NULL;
        w.after = moment == 2 ? before : NULL;
        starts(3);
        virtual_sleep(&w.c.v, 60000);
        check(times > 0);
        check(is_whole(3, &id, 1));
        check(is_present(1, 3)); /* and said so again */
        teardown(NULL);
        setup(NULL);
    }
}

/* A second image with the same data is made in the middle. */
static void none_is_dropped_that_a_new_image_needs(void **state)
{
    (void)state;
    for (unsigned moment = 0; moment < 2; moment++) {
        char hex[65], hash[129];
        open_library();
        hex_encode(id.bytes, 32, hex);
        memset(hash, 'a', 128);
        hash[128] = '\0';
        check_ok(enters("{'op':'image.create','image':{'id':'%s','owner':'p1','disk_format':'raw',"
                        "'container_format':'bare'}}",
                        image_id(2)));
        check_ok(enters("{'op':'image.saving','id':'%s','session':'s','host':1,'kind':'upload'}",
                        image_id(2)));
        char long_change[1024];
        snprintf(long_change, sizeof(long_change),
                 "{'op':'image.activate','id':'%s','session':'s','manifest':'%s','size':%d,"
                 "'virtual_size':null,'checksum':'%.32s','os_hash_algo':'sha512',"
                 "'os_hash_value':'%s','replicas':[3],'placement':[3],'write_replicas':1}",
                 image_id(2), hex, IMAGE_SIZE, hash, hash);
        if (moment == 0) {
            check_ok(enters("%s", long_change)); /* before it looks */
        }
        starts(3);
        virtual_sleep(&w.c.v, 1);
        if (moment == 1) {
            check_ok(enters("%s", long_change));
        }
        virtual_sleep(&w.c.v, 60000);
        check(is_whole(3, &id, 1) || moment == 1);
        virtual_sleep(&w.c.v, 60000);
        check(is_whole(3, &id, 1)); /* fetched again, if it was gone already */
        check(is_present(2, 3));
        teardown(NULL);
        setup(NULL);
    }
}

/* One call of host 3's index or disk fails in the middle: the drop is made later, or once more. */
static void a_call_that_fails_only_delays_it(void **state)
{
    (void)state;
    for (unsigned after = 0; after < 60; after += 3) {
        open_library();
        sim_fs_fail(w.c.envs[3].fs, SIM_FS_ANY, after, TSR_EIO, 1);
        starts(3);
        virtual_sleep(&w.c.v, 20 * 60 * 1000);
        check_code(env_manifest_has(&w.c.envs[3], &id), TSR_ENOENT);
        check(!is_present(1, 3));
        check(is_whole(1, &id, 1) && is_whole(2, &id, 1));
        teardown(NULL);
        setup(NULL);
    }
}

/* Data that no record has here is looked at once, and the next look at everything would be ten
 * minutes later. */
static bool drops_it_when_a_read_fails(unsigned after, bool has_image)
{
    char hex[65];
    open_library();
    hex_encode(id.bytes, 32, hex);
    if (has_image) {
        check_ok(enters("{'op':'image.replica','manifest':'%s','host':3,'state':'missing'}", hex));
    } else {
        check_ok(enters("{'op':'image.delete','id':'%s'}", image_id(1)));
    }
    w.quorum = false;
    starts(3);
    virtual_sleep(&w.c.v, 30 * 1000);
    check_ok(env_manifest_has(&w.c.envs[3], &id));
    w.quorum = true;
    (void)kv_mem_fail_after(w.meta->kv, after);
    virtual_sleep(&w.c.v, 60 * 1000);
    bool failed = kv_mem_failed(w.meta->kv);
    (void)kv_mem_fail_after(w.meta->kv, 0);
    check_code(env_manifest_has(&w.c.envs[3], &id), TSR_ENOENT);
    teardown(NULL);
    setup(NULL);
    return failed;
}

static void a_record_that_cannot_be_read_only_delays_it(void **state)
{
    (void)state;
    for (unsigned has_image = 0; has_image < 2; has_image++) {
        unsigned after = 1;
        while (drops_it_when_a_read_fails(after, has_image != 0)) {
            check(++after < 2000);
        }
        check(after > 10);
    }
}

/* Older hosts keep all unused data while the directory has this entry. */
static void the_entry_for_older_hosts_keeps_nothing(void **state)
{
    (void)state;
    open_library();
    check_ok(enters("{'op':'dir.put','kind':'orphans','id':'keep','value':{'at':1}}"));
    check_ok(enters("{'op':'image.delete','id':'%s'}", image_id(1)));
    starts(3);
    virtual_sleep(&w.c.v, 60 * 1000);
    check_code(env_manifest_has(&w.c.envs[3], &id), TSR_ENOENT);
}

TEST_MAIN(with(a_replica_too_many_is_told_and_dropped),
          with(none_is_dropped_when_another_host_lost_its_own_a_moment_ago),
          with(none_is_dropped_while_another_host_only_seems_to_have_it),
          with(none_is_dropped_while_another_host_is_down),
          with(none_is_dropped_when_it_is_wanted_here_again),
          with(none_is_dropped_that_a_new_image_needs), with(a_call_that_fails_only_delays_it),
          with(a_record_that_cannot_be_read_only_delays_it),
          with(the_entry_for_older_hosts_keeps_nothing))
