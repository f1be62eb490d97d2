/* What the service does by itself: which sessions are idle, to the millisecond, what is left of
 * them, and how little happens while nobody asks for anything. */
#include "chunk/chunks.h"
#include "one_host.h"

/* The numbers of the sessions that were not used for @ms, a bit for each. */
static unsigned idle_for(size_t ms)
{
    struct chunk_sessions_idle req = {0};
    unsigned found = 0;
    req.idle_ms = ms;
    check_ok(wait_call(&e, chunk_sessions_idle, &req));
    for (size_t i = 0; i < req.session_count; i++) {
        found |= 1u << req.sessions[i][1];
    }
    free(req.sessions);
    return found;
}

/* Who ends them comes again for the rest. */
static void of_many_idle_sessions_some_are_named(void **state)
{
    (void)state;
    enum { SESSIONS = 600, MOST = 256 };
    for (unsigned n = 0; n < SESSIONS; n++) {
        check_ok(env_put(&e, n, 1));
    }
    for (unsigned left = SESSIONS; left > 0;) {
        struct chunk_sessions_idle req = {0};
        check_ok(wait_call(&e, chunk_sessions_idle, &req));
        check_int(req.session_count, left < MOST ? left : MOST);
        for (size_t i = 0; i < req.session_count; i++) {
            const uint8_t *id = req.sessions[i];
            check_ok(env_session_end(&e, (unsigned)id[0] << 8 | id[1]));
            left--;
        }
        free(req.sessions);
    }
    check_int(idle_for(0), 0);
}

static void a_session_is_idle_from_its_last_use_on(void **state)
{
    (void)state;
    check_int(idle_for(0), 0);
    check_ok(env_put(&e, 1, 1));
    virtual_sleep(&v, 5000);
    check_ok(env_put(&e, 2, 2));
    check_int(idle_for(0), 1 << 1 | 1 << 2);
    check_int(idle_for(1), 1 << 1);
    check_int(idle_for(5000), 1 << 1);
    check_int(idle_for(5001), 0);
    check_ok(env_put(&e, 1, 1));
    check_int(idle_for(1), 0);
    check_ok(env_session_end(&e, 1));
    check_int(idle_for(0), 1 << 2);
    env_close(&e);
    virtual_sleep(&v, 5000);
    env_open(&e); /* as used now */
    check_int(idle_for(0), 1 << 2);
    check_int(idle_for(1), 0);
}

/* Not a moment before, and a collection ends only so many. The rest follows. */
static void sessions_expire_after_their_time(void **state)
{
    (void)state;
    enum { SESSIONS = 70, AT_ONCE = 64, LIFE_MS = 60000 };
    env_close(&e);
    e.reservation_ms = LIFE_MS;
    env_open(&e);
    for (unsigned n = 1; n <= SESSIONS; n++) {
        check_ok(env_put(&e, n, n));
    }
    v.now_ns += (uint64_t)(LIFE_MS - 1) * 1000000; /* without the collections in between */
    check_int(env_collect(&e), 0);
    check(env_has_file(&e, 1));
    v.now_ns += 1000000;
    check_int(env_collect(&e), AT_ONCE);
    check_int(env_collect(&e), 0); /* now it is known that those have ended */
    check_int(env_collect(&e), SESSIONS - AT_ONCE);
    check(!env_has_file(&e, 1));
}

/* The service looks every two seconds whether there is something to collect. */
static void what_a_session_leaves_is_collected_by_itself(void **state)
{
    (void)state;
    virtual_sleep(&v, 5000); /* the first time is over */
    check_ok(env_put(&e, 1, 1));
    check_ok(env_session_end(&e, 1));
    virtual_sleep(&v, 5000);
    check(env_has_file(&e, 1)); /* there is no hurry */
    virtual_sleep(&v, 30000);
    check(!env_has_file(&e, 1));
    check_ok(env_put(&e, 2, 2));
    e.chunks->options.reserve_bytes = INT64_MAX / 2;
    virtual_sleep(&v, 5000);
    check_code(env_put(&e, 3, 3), TSR_ENOSPC);
    virtual_sleep(&v, 5000);
    check(env_has_file(&e, 2));
    check_ok(env_session_end(&e, 2));
    virtual_sleep(&v, 2500);
    check(!env_has_file(&e, 2)); /* somebody waits for the room */
    uint64_t before = v.steps;
    virtual_sleep(&v, 20000);
    print_message("%u steps in 20 seconds\n", (unsigned)(v.steps - before));
    check(v.steps - before < 15); /* ten looks at the disk, and nothing to collect */
}

/* Somebody waits for the room, so it is not freed only at the next regular collection. */
static void room_that_is_wanted_is_free_soon(void **state)
{
    (void)state;
    enum { COLLECT_MS = 30000 };
    struct chunks_stats s;
    check_ok(env_put(&e, 1, 1));
    check_ok(env_put(&e, 2, 2));
    virtual_sleep(&v, COLLECT_MS + 5000); /* a regular one is over */
    chunks_stats(e.chunks, &s);
    env_close(&e);
    e.reserve_bytes = s.available_bytes - TEST_CHUNK / 2;
    env_open(&e);
    check_ok(env_session_end(&e, 1));
    virtual_sleep(&v, 10000);
    check(env_has_file(&e, 1)); /* nobody needs the room */
    check_code(env_put(&e, 3, 3), TSR_ENOSPC);
    virtual_sleep(&v, 3000);
    check(!env_has_file(&e, 1));
    check(env_has_file(&e, 2));
    check_ok(env_put(&e, 3, 3));
}

static void an_idle_service_does_little(void **state)
{
    (void)state;
    check_ok(env_put(&e, 1, 1));
    virtual_sleep(&v, 60000);
    uint64_t before = v.steps;
    virtual_sleep(&v, 600000);
    print_message("%u steps in ten minutes\n", (unsigned)(v.steps - before));
    check(v.steps - before < 500);
}

TEST_MAIN(CASE(a_session_is_idle_from_its_last_use_on), CASE(of_many_idle_sessions_some_are_named),
          CASE(sessions_expire_after_their_time),
          CASE(what_a_session_leaves_is_collected_by_itself),
          CASE(room_that_is_wanted_is_free_soon), CASE(an_idle_service_does_little))
