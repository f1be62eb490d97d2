/* Which images would be lost with a host, by what the records say. */
#include "../meta/fixture.h"
#include "cluster/placement/last_replica.h"

/* Stored on @replicas. */
static void add_image(struct store *s, unsigned n, const char *replicas)
{
    char sum[129];
    const char *id = uuid(n);
    memset(sum, 'a', 128);
    sum[128] = 0;
    create(s, id);
    check_ok(run(s, "{'op':'image.saving','id':'%s','session':'%032u','host':1,'kind':'upload'}",
                 id, n));
    check_ok(run(s,
                 "{'op':'image.activate','id':'%s','session':'%032u','manifest':'%.56s%08x',"
                 "'size':5,'virtual_size':5,'checksum':'%.32s','os_hash_algo':'sha512',"
                 "'os_hash_value':'%s','replicas':%s,'placement':%s,'write_replicas':1}",
                 id, n, sum, n, sum, sum, replicas, replicas));
}

static uint64_t lost_with(struct store *s, uint64_t host)
{
    struct sole sole;
    last_replica_begin(&sole, host);
    check_ok(last_replica_step(&sole, s->m));
    return sole.count;
}

static void a_host_that_left_has_no_replica(void **state)
{
    (void)state;
    struct store s;
    store_open(&s);
    add_hosts(&s, 3);
    add_image(&s, 1, "[1,2]");
    add_image(&s, 2, "[2,3]");
    check_int(lost_with(&s, 1), 0);
    check_ok(run(&s, "{'op':'host.remove','id':1}"));
    check_int(lost_with(&s, 2), 1); /* the planner has not come to it yet */
    check_int(lost_with(&s, 3), 0);
    store_close(&s);
}

/* "Nothing would be lost" is said only after every record was read. */
static void a_store_that_fails_is_no_clearance(void **state)
{
    (void)state;
    struct store s;
    bool failed = true;
    unsigned after = 1;
    store_open(&s);
    add_hosts(&s, 3);
    add_image(&s, 1, "[1]");
    for (; failed; after++) {
        struct sole sole;
        last_replica_begin(&sole, 1);
        (void)kv_mem_fail_after(s.kv, after);
        int rv = last_replica_step(&sole, s.m);
        failed = kv_mem_failed(s.kv);
        (void)kv_mem_fail_after(s.kv, 0);
        check_code(rv, failed ? TSR_EIO : 0);
        check(rv != 0 || sole.count == 1);
    }
    check(after > 5);
    store_close(&s);
}

TEST_MAIN(cmocka_unit_test(a_host_that_left_has_no_replica),
          cmocka_unit_test(a_store_that_fails_is_no_clearance))
