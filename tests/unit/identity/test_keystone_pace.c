/* The queue of look-ups between crowds of clients and a model of Keystone, on a virtual clock. That
 * Keystone has a number of workers, takes the calls in order, and also finishes those that the host
 * has given up. */
#include "identity/keystone/internal.h"
#include "sim_loop.h"
#include "test.h"

enum {
    SECOND = 1000,
    TIMEOUT_MS = 15 * SECOND,
    THREADS = 32,
    TICK_MS = 10,
    CLIENTS_MAX = KEYSTONE_WAITING_MAX,
    SEEDS = 5,
};

struct client {
    struct keystone_turn turn;
    enum { IDLE, QUEUED, CALLING } state;
    uint64_t answer_ms; /* when Keystone answers its call */
    bool repeats;       /* it comes back with a new token as soon as it has a reply */
    bool hangs;         /* its user's directory does not answer */
};

static struct {
    struct sim *sim;
    struct keystone_pace pace;
    uint64_t now_ms;
    uint64_t min_ms, max_ms; /* what Keystone needs for a token */
    size_t workers;          /* 0: as many as there are calls */
    uint64_t free_ms[THREADS];
    uint64_t pause_end_ms;
    struct client clients[CLIENTS_MAX];
    size_t used;
    bool seems_down;                          /* a time-out was no overload, so the host probes */
    uint64_t probe_began_ms, probe_answer_ms; /* the latter is 0 if no probe runs */
    unsigned served, refused, outages;        /* of the clients that do not hang */
} w;

static void begin(uint64_t seed, size_t workers, uint64_t min_ms, uint64_t max_ms)
{
    if (w.sim != NULL) {
        sim_free(w.sim);
    }
    memset(&w, 0, sizeof(w));
    w.sim = sim_new(seed);
    w.now_ms = SECOND;
    w.workers = workers;
    w.min_ms = min_ms;
    w.max_ms = max_ms;
    keystone_pace_init(&w.pace, TIMEOUT_MS, THREADS);
}

static uint64_t later(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms > b_ms ? a_ms : b_ms;
}

static uint64_t time_of_answer(void)
{
    uint64_t work_ms = w.min_ms + sim_random(w.sim) % (w.max_ms - w.min_ms + 1);
    uint64_t start_ms = later(w.now_ms, w.pause_end_ms), *first_free = w.free_ms;
    if (w.workers == 0) {
        return start_ms + work_ms;
    }
    for (size_t i = 1; i < w.workers; i++) {
        first_free = w.free_ms[i] < *first_free ? &w.free_ms[i] : first_free;
    }
    *first_free = later(*first_free, start_ms) + work_ms;
    return *first_free;
}

static void start_calls(void)
{
    struct keystone_turn *turn;
    while ((turn = keystone_pace_next(&w.pace, w.now_ms)) != NULL) {
        struct client *c = container_of(turn, struct client, turn);
        check(turn->deadline_ms > w.now_ms);
        c->state = CALLING;
        c->answer_ms = c->hangs ? UINT64_MAX : time_of_answer();
    }
    check(w.pace.window >= 1);
    check(w.pace.running <= THREADS);
}

static void enqueue(struct client *c)
{
    c->state = QUEUED;
    keystone_pace_add(&w.pace, &c->turn, w.now_ms);
    start_calls();
}

static void arrive(size_t count, struct client kind)
{
    for (size_t i = 0; count > 0; i++) {
        check(i < CLIENTS_MAX);
        if (w.clients[i].state == IDLE) {
            w.clients[i] = kind;
            enqueue(&w.clients[i]);
            w.used = i < w.used ? w.used : i + 1;
            count--;
        }
    }
}

static void step(struct client *c)
{
    bool answered = c->state == CALLING && c->answer_ms <= w.now_ms;
    if (c->state == IDLE || (!answered && w.now_ms < c->turn.deadline_ms)) {
        return;
    }
    if (c->state == CALLING) {
        bool is_outage = !answered && !keystone_pace_is_overload(&w.pace, c->turn.waited, w.now_ms);
        w.outages += is_outage;
        w.seems_down = is_outage || (w.seems_down && !answered);
        keystone_pace_ended(&w.pace, &c->turn, answered, w.now_ms);
        start_calls();
    }
    list_remove(&c->turn.link);
    c->state = IDLE;
    w.served += answered;
    w.refused += !answered && !c->hangs;
    if (c->repeats) {
        enqueue(c);
    }
}

/* As probe.c does it. */
static void probe(void)
{
    if (w.probe_answer_ms != 0 && w.now_ms >= w.probe_answer_ms) {
        keystone_pace_probed(&w.pace, w.probe_began_ms, w.now_ms);
        w.probe_answer_ms = 0;
        start_calls();
    } else if (w.now_ms >= w.probe_began_ms + TIMEOUT_MS) {
        w.probe_answer_ms = 0;
    }
    bool is_due = w.now_ms % SECOND == 0 && w.now_ms >= w.probe_began_ms + 5 * SECOND;
    if (w.seems_down && is_due && w.probe_answer_ms == 0) {
        w.probe_began_ms = w.now_ms;
        w.probe_answer_ms = time_of_answer();
    }
}

/* Meanwhile, so many clients of this @kind arrive in a second. */
static void run_with(uint64_t ms, uint64_t per_second, struct client kind)
{
    for (uint64_t end_ms = w.now_ms + ms; w.now_ms < end_ms;) {
        uint64_t before = w.now_ms * per_second / SECOND;
        w.now_ms += TICK_MS;
        for (size_t i = 0; i < w.used; i++) {
            step(&w.clients[i]);
        }
        probe();
        arrive(w.now_ms * per_second / SECOND - before, kind);
    }
}

static const struct client once;

static void run(uint64_t ms, uint64_t per_second)
{
    run_with(ms, per_second, once);
}

static void one_slow_answer_costs_no_client(void **state)
{
    (void)state;
    for (uint64_t slow_ms = SECOND; slow_ms < TIMEOUT_MS; slow_ms += 700) {
        begin(1, 0, slow_ms, slow_ms);
        arrive(1, once);
        run(slow_ms, 0);
        w.min_ms = w.max_ms = SECOND;
        arrive(400, once);
        run(TIMEOUT_MS, 0);
        check_int(w.served, 401);
    }
}

static void a_pause_costs_no_client_that_can_still_be_served(void **state)
{
    (void)state;
    for (uint64_t pause_ms = SECOND; pause_ms < TIMEOUT_MS; pause_ms += SECOND) {
        begin(1, 0, 200, 200);
        w.pause_end_ms = w.now_ms + pause_ms;
        arrive(100, once);
        run(TIMEOUT_MS, 0);
        check_int(w.served, 100);
    }
}

/* Serving the newest first would fail this test and the next one. */
static void clients_that_keep_the_queue_filled_starve_nobody(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        begin(seed, 0, 800, 1200);
        arrive(70 * seed, (struct client){.repeats = true});
        run(60 * SECOND, 1);
        check_int(w.refused, 0);
    }
}

static void a_crowd_is_served_beside_a_steady_stream(void **state)
{
    (void)state;
    begin(1, 0, SECOND, SECOND);
    arrive(350, once);
    run(60 * SECOND, 30);
    check_int(w.refused, 0);
}

/* Lets the stream run for two minutes, and returns the share of Keystone's capacity, in percent,
 * that clients got in the second one. */
static uint64_t use_of_capacity(uint64_t per_second)
{
    run(60 * SECOND, per_second);
    w.served = w.outages = 0;
    run(60 * SECOND, per_second);
    size_t at_once = w.workers != 0 ? w.workers : THREADS;
    return 100 * (w.served * (w.min_ms + w.max_ms) / 2) / (at_once * 60 * SECOND);
}

static void an_overload_does_not_collapse(void **state)
{
    (void)state;
    static const struct {
        size_t workers;
        uint64_t ms;
    } keystones[] = {{0, 750}, {0, 3000}, {1, 750}, {2, 750}, {2, 1500}, {4, 3000}, {16, 1500}};
    for (size_t i = 0; i < array_len(keystones); i++) {
        uint64_t ms = keystones[i].ms;
        for (uint64_t spread_ms = 0; spread_ms < ms; spread_ms += ms / 2) {
            begin(ms, keystones[i].workers, ms - spread_ms, ms + spread_ms);
            check(use_of_capacity(60) >= 80);
            check_int(w.outages, 0);
        }
    }
}

static void an_overload_does_not_collapse_when_keystone_becomes_slower(void **state)
{
    (void)state;
    for (uint64_t ms = 2 * SECOND; ms < TIMEOUT_MS; ms += 4 * SECOND) {
        begin(1, 0, SECOND, SECOND);
        run(60 * SECOND, 60);
        w.min_ms = w.max_ms = ms;
        check(use_of_capacity(60) >= 80);
        check_int(w.outages, 0);
    }
}

static void a_directory_that_hangs_is_no_overload_and_keeps_the_window(void **state)
{
    (void)state;
    begin(1, 0, 200, 200);
    arrive(8, (struct client){.hangs = true});
    run(TIMEOUT_MS, 1);
    check_int(w.outages, 8);
    check_int(w.pace.window, THREADS);
}

/* Another user comes at every @period_s, from @first_s on. Returns how many were refused. */
static unsigned hang_beside_others(uint64_t ms, uint64_t per_second, int first_s, int period_s)
{
    begin(ms, 0, ms / 2, ms * 3 / 2);
    for (int second = 0; second < 120; second++) {
        run_with(SECOND, per_second, (struct client){.hangs = true});
        arrive(second >= first_s && second % period_s == 0, once);
    }
    run(TIMEOUT_MS, 0);
    check(w.served > 0);
    return w.refused;
}

static void tokens_that_hang_do_not_displace_the_others(void **state)
{
    (void)state;
    check_int(hang_beside_others(200, 5, 0, 1), 0);
    check_int(hang_beside_others(200, 25, 0, 1), 0);
    check_int(hang_beside_others(20, 40, 30, 1), 0);
    check_int(hang_beside_others(20, 40, 2, 1), 0);
    check_int(hang_beside_others(20, 40, 2, 20), 0);
}

/* If all threads hang before another user comes, this looks like a pause until the first probe. The
 * user whose time ends in that second is refused. */
static void hanging_tokens_look_like_a_pause_only_until_the_probe(void **state)
{
    (void)state;
    check(hang_beside_others(20, 40, 0, 1) <= 1);
    check(hang_beside_others(20, 40, 0, 20) <= 1);
}

static void the_probe_frees_the_threads_that_a_pause_would_spare(void **state)
{
    (void)state;
    begin(1, 0, 200, 200);
    arrive(THREADS, (struct client){.hangs = true});
    run(TIMEOUT_MS, 0);
    arrive(THREADS / 2, (struct client){.hangs = true});
    arrive(1, once);
    run(2 * SECOND, 0);
    check_int(w.served, 1);
}

/* Keystone then needs long for the calls that it got during the pause. */
static void an_overload_does_not_collapse_when_keystone_returns_slower(void **state)
{
    (void)state;
    for (size_t workers = 2; workers <= 4; workers += 2) {
        for (uint64_t per_second = 20; per_second <= 60; per_second += 40) {
            begin(1, workers, 20, 20);
            run(10 * SECOND, per_second);
            w.pause_end_ms = w.now_ms + 20 * SECOND;
            w.min_ms = w.max_ms = 375 * workers;
            check(use_of_capacity(per_second) >= 75);
        }
    }
}

/* Each call that is given up stays in Keystone's own queue. Serving the oldest first throughout the
 * pause would put 600 there, and no later call would be answered in time. */
static void a_long_pause_does_not_fill_the_queue_of_keystone(void **state)
{
    (void)state;
    begin(1, 4, 200, 200);
    run(10 * SECOND, 15);
    w.pause_end_ms = w.now_ms + 40 * SECOND;
    run(50 * SECOND, 15);
    w.served = 0;
    run(20 * SECOND, 15);
    check(w.served >= 20 * 15);
}

static void any_history_is_forgotten_after_an_idle_time_out(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        begin(seed, 0, 0, 0);
        for (int phase = 0; phase < 6; phase++) {
            w.max_ms = sim_random(w.sim) % (2 * TIMEOUT_MS);
            run(10 * SECOND, sim_random(w.sim) % 20);
        }
        run(2 * TIMEOUT_MS, 0);
        w.min_ms = w.max_ms = 6 * SECOND;
        w.served = 0;
        arrive(2 * THREADS, once);
        run(TIMEOUT_MS, 0);
        check_int(w.served, 2 * THREADS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_slow_answer_costs_no_client),
        cmocka_unit_test(a_pause_costs_no_client_that_can_still_be_served),
        cmocka_unit_test(clients_that_keep_the_queue_filled_starve_nobody),
        cmocka_unit_test(a_crowd_is_served_beside_a_steady_stream),
        cmocka_unit_test(an_overload_does_not_collapse),
        cmocka_unit_test(an_overload_does_not_collapse_when_keystone_becomes_slower),
        cmocka_unit_test(a_directory_that_hangs_is_no_overload_and_keeps_the_window),
        cmocka_unit_test(tokens_that_hang_do_not_displace_the_others),
        cmocka_unit_test(hanging_tokens_look_like_a_pause_only_until_the_probe),
        cmocka_unit_test(the_probe_frees_the_threads_that_a_pause_would_spare),
        cmocka_unit_test(an_overload_does_not_collapse_when_keystone_returns_slower),
        cmocka_unit_test(a_long_pause_does_not_fill_the_queue_of_keystone),
        cmocka_unit_test(any_history_is_forgotten_after_an_idle_time_out),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    sim_free(w.sim);
    return failed;
}
