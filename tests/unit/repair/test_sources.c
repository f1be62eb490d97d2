/* Which host is asked for a chunk: the one that failed least, then the one that is least busy. */
#include "replica/fetch.h"
#include "repair/scrubber/pace.h"
#include "test.h"

enum { SELF = 7 };

static struct source_set set;
static uint32_t tried;

/* The id of the next host; 0: none is left. */
static uint64_t next(void)
{
    int at = sources_pick(&set, &tried);
    return at < 0 ? 0 : set.hosts[at].id;
}

static void begin(size_t count)
{
    uint64_t ids[REPLICA_HOSTS_MAX + 2];
    for (size_t i = 0; i < count; i++) {
        ids[i] = 10 + i;
    }
    sources_init(&set, SELF, ids, count);
    tried = 0;
}

static void each_host_is_asked_once_in_order(void **state)
{
    (void)state;
    const uint64_t ids[] = {3, SELF, 5};
    sources_init(&set, SELF, ids, 3);
    check_int(set.count, 2); /* this host does not ask itself */
    tried = 0;
    check_int(next(), 3);
    check_int(next(), 5);
    check_int(next(), 0);
    begin(REPLICA_HOSTS_MAX + 2);
    check_int(set.count, REPLICA_HOSTS_MAX);
    for (unsigned i = 0; i < REPLICA_HOSTS_MAX; i++) {
        check_int(next(), 10 + i);
    }
    check_int(next(), 0);
    begin(0);
    check_int(next(), 0);
}

static void failures_weigh_more_than_calls_under_way(void **state)
{
    (void)state;
    begin(4);
    set.hosts[0].failed = 1;
    set.hosts[1].inflight = 15;
    set.hosts[2].inflight = 14;
    set.hosts[3].failed = 2;
    check_int(next(), 12);
    check_int(next(), 11);
    check_int(next(), 10);
    check_int(next(), 13);
    begin(2);
    set.hosts[0].failed = 5000; /* so often that one more makes no difference */
    set.hosts[1].failed = 100;
    set.hosts[0].inflight = 1;
    check_int(next(), 11);
}

static bool is_lost(int host, int status)
{
    struct search search = {0};
    set.nowhere = set.hidden = false;
    search_note(&search, &set, host, status);
    int outcome = search_end(&search, &(struct replica_ctx){0}, &set);
    check((outcome == TSR_EIO) == (status == TSR_ENOENT));
    return set.nowhere && !set.hidden;
}

/* Whether data is lost depends on the hosts that should have it. */
static void only_a_host_that_should_have_it_may_have_it(void **state)
{
    (void)state;
    begin(4);
    set.others = 1;
    check(!is_lost(0, TSR_ETIMEOUT));
    check(!is_lost(2, TSR_ETIMEOUT));
    check(is_lost(3, TSR_ETIMEOUT));
    check(is_lost(0, TSR_ENOENT));
    const int cannot_look[] = {TSR_EAGAIN, TSR_EIO, TSR_EFORBIDDEN, TSR_EBUSY, TSR_ENOMEM};
    for (size_t i = 0; i < array_len(cannot_look); i++) {
        check(!is_lost(0, cannot_look[i]) && !is_lost(3, cannot_look[i]));
    }
}

static void a_scrubber_rests_as_long_as_others_let_it(void **state)
{
    (void)state;
    struct chunk_id half = {{0x80}}, third = {{0x55, 0x55, 0x55}};
    check_int(scrub_pace_rest_ms(100, false), 25);
    check_int(scrub_pace_rest_ms(100, true), 400);
    check_int(scrub_pace_rest_ms(2499, true), 9996);
    check_int(scrub_pace_rest_ms(2501, true), 10000);
    check_int(scrub_pace_rest_ms(0, true), 0);
    check_int(scrub_pace_done(&half), 500);
    check_int(scrub_pace_done(&third), 333);
    check_int(scrub_pace_due_ms(8000, &half), 3500); /* an eighth is left at the end */
}

TEST_MAIN(cmocka_unit_test(each_host_is_asked_once_in_order),
          cmocka_unit_test(failures_weigh_more_than_calls_under_way),
          cmocka_unit_test(only_a_host_that_should_have_it_may_have_it),
          cmocka_unit_test(a_scrubber_rests_as_long_as_others_let_it))
