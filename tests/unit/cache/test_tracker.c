/* Whom the tracker names, and who may go to the image hosts. tests/sim/storm has whole storms. */
#include "cache/swarm/sources.h"
#include "sim_loop.h"
#include "tessera/cache/tracker.h"
#include "test.h"

static struct sim *sim;
static struct loop *loop;
static struct tracker *tracker;
static struct sources_answer answer; /* without the addresses */
static int status;

static int setup(void **state)
{
    (void)state;
    sim = sim_new(1);
    loop = sim_loop_new(sim, 0);
    tracker = tracker_new(1);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    tracker_free(tracker);
    sim_free(sim);
    return 0;
}

static void replied(struct peer_request *req, int code, struct peer_bytes head,
                    struct peer_bytes body)
{
    (void)req;
    (void)head;
    status = code;
    if (code == 0) {
        check_ok(sources_answer_decode(body, SOURCES_CHUNKS_MAX, &answer));
    }
}

/* Caches from 100 on are in a zone of their own. */
static int send_bytes(uint64_t cache, const void *data, size_t size)
{
    struct peer_request req = {
        .from_host = cache, .body = {data, size}, .loop = loop, .reply = replied};
    tracker_serve(
        tracker, &(struct tracker_caller){.address = "a:1", .zone = cache < 100 ? "a" : "b"}, &req);
    return status;
}

static int ask(uint64_t cache, struct sources_query query)
{
    struct buf body = {0};
    query.chunks = query.chunks > 0 ? query.chunks : 100;
    query.hosts = 3;
    check_ok(sources_query_encode(&query, &body));
    send_bytes(cache, body.data, body.size);
    buf_free(&body);
    return status;
}
#define ASK(cache, ...) ask(cache, (struct sources_query){__VA_ARGS__})
#define SAYS(cache, good) .verdict_count = 1, .verdicts = {{cache, good}}
#define HAS_ALL .have_count = 1, .have = {{0, 100}}

static unsigned names_for(uint64_t cache)
{
    check_ok(ASK(cache, .want_count = 1));
    return answer.peer_count;
}

static bool may_seed(uint64_t cache, uint32_t number, bool stranded)
{
    check_ok(ASK(cache, .room = 8, .want_count = 1, .want = {{number, stranded}}));
    return answer.offers[0].host != SOURCES_NONE;
}

static void the_hosts_give_three_copies_unless_all_names_fail(void **state)
{
    (void)state;
    check_ok(ASK(1, HAS_ALL));
    check(may_seed(2, 0, false) && may_seed(3, 0, false));
    check(!may_seed(4, 0, false));
    check(may_seed(4, 0, true));
}

static void a_seat_lasts_while_its_cache_mentions_it(void **state)
{
    (void)state;
    for (uint32_t cache = 1; cache <= 9; cache++) {
        check(may_seed(cache, cache, false));
    }
    for (unsigned second = 0; second < 100; second++) {
        sim_run_for(sim, 1000);
        check(!may_seed(10, 10, false));
        for (uint32_t cache = 1; cache <= 9; cache++) {
            check_ok(ASK(cache, .seeding_count = 1, .seeding = {cache}));
        }
    }
    sim_run_for(sim, 3000);
    check(may_seed(10, 10, false));
}

static void three_strikes_hide_a_cache_for_a_while(void **state)
{
    (void)state;
    check_ok(ASK(1, HAS_ALL));
    check_ok(ASK(2, .verdict_count = 3, .verdicts = {{1, false}, {1, false}, {1, false}}));
    check_ok(ASK(5, SAYS(1, false)));
    check_int(names_for(4), 1);
    check_ok(ASK(3, SAYS(1, false)));
    check_int(names_for(4), 0);
    sim_run_for(sim, 61000);
    check_int(names_for(4), 1);
    check_ok(ASK(2, SAYS(1, false)));
    check_ok(ASK(1, SAYS(1, true))); /* its own word does not count */
    check_int(names_for(4), 0);
    check_ok(ASK(3, SAYS(1, true)));
    check_int(names_for(4), 1);
}

static void the_own_zone_comes_first(void **state)
{
    (void)state;
    for (uint64_t cache = 1; cache <= 100; cache++) {
        check_ok(ASK(cache, HAS_ALL));
    }
    check_int(names_for(1), 3);
    check_int(names_for(101), 1);
    check_int(answer.peers[answer.offers[0].names[0]].id, 100);
}

static void a_fresh_start_replaces_what_was_told(void **state)
{
    (void)state;
    check_ok(ASK(1, HAS_ALL));
    check(answer.tell_again);
    check_ok(ASK(1, .fresh = true));
    check(!answer.tell_again);
    check_int(names_for(2), 0);
}

static void memory_is_bounded_and_idle_images_make_room(void **state)
{
    (void)state;
    uint32_t taken = 0;
    while (taken < 100 && ASK(1, .chunks = SOURCES_CHUNKS_MAX - taken) == 0) {
        taken++;
    }
    check_code(status, TSR_EBUSY);
    check_int(taken, 15);
    sim_run_for(sim, 3000);
    check_ok(ASK(1, .chunks = SOURCES_CHUNKS_MAX - taken));
}

static void damaged_queries_are_refused_or_get_a_valid_answer(void **state)
{
    (void)state;
    check_code(ASK(1, .want_count = 1, .want = {{100, false}}), TSR_EPROTO);
    check_code(ASK(1, .have_count = 1, .have = {{1, UINT32_MAX}}), TSR_EPROTO);
    check_code(ASK(1, .have_count = 2, .have = {{0, 9}, {8, 1}}), TSR_EPROTO);
    struct sources_query query = {.chunks = 100,
                                  .hosts = 3,
                                  .room = 2,
                                  HAS_ALL,
                                  .want_count = 2,
                                  .seeding_count = 1,
                                  .verdict_count = 1};
    struct buf body = {0};
    for (unsigned i = 0; i < 3000; i++) {
        buf_clear(&body);
        check_ok(sources_query_encode(&query, &body));
        check_code(send_bytes(1, body.data, sim_below(sim, body.size)), TSR_EPROTO);
        body.data[sim_below(sim, body.size)] = (char)sim_random(sim);
        int rv = send_bytes(1 + sim_below(sim, 200), body.data, body.size);
        check(rv == 0 || rv == TSR_EPROTO);
        sim_run_for(sim, 100);
    }
    buf_free(&body);
}

static void reported_holders_are_named_if_they_are_up(void **state)
{
    (void)state;
    const struct sources_query query = {.chunks = 100, .hosts = 3, .want_count = 1};
    struct buf body = {0};
    check_ok(sources_query_encode(&query, &body));
    struct peer_request req = {
        .from_host = 1, .body = {body.data, body.size}, .loop = loop, .reply = replied};
    json_t *holders = json_array();
    for (int id = 1; id <= 3; id++) {
        json_array_append_new(holders, json_pack("{si ss ss ss}", "id", id, "address", "a:1",
                                                 "zone", "a", "state", id == 3 ? "down" : "up"));
    }
    const struct tracker_caller caller = {.address = "a:1", .zone = "a", .holders = holders};
    check(tracker_asks_for_holders(tracker, &caller.manifest, &req));
    check(!tracker_asks_for_holders(tracker, &caller.manifest, &req));
    tracker_serve(tracker, &caller, &req);
    check(status == 0 && answer.tell_again && answer.peer_count == 1 && answer.peers[0].id == 2);
    check_int(names_for(4), 1);
    sim_run_for(sim, 11000);
    check(tracker_asks_for_holders(tracker, &caller.manifest, &req));
    json_decref(holders);
    buf_free(&body);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
TEST_MAIN(TEST(the_hosts_give_three_copies_unless_all_names_fail),
          TEST(a_seat_lasts_while_its_cache_mentions_it),
          TEST(three_strikes_hide_a_cache_for_a_while), TEST(the_own_zone_comes_first),
          TEST(a_fresh_start_replaces_what_was_told),
          TEST(reported_holders_are_named_if_they_are_up),
          TEST(memory_is_bounded_and_idle_images_make_room),
          TEST(damaged_queries_are_refused_or_get_a_valid_answer))
