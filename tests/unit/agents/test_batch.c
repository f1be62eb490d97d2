/* Several items at once, and the turns of those that need the same chunks, with real threads. */
#include "test.h"

#include <sched.h>
#include <stdatomic.h>

#include "agents/batch/batch.h"
#include "agents/batch/turn.h"

enum { ITEMS = 60, THREADS = 8, CHUNKS = 12 };

/* The threads only count, because a failed check must not leave one of them. */
static struct world {
    enum batch_result answers[ITEMS]; /* in company */
    unsigned chunks[ITEMS];           /* bits; 0 is the chunk of zeros */
    atomic_uint in_company[ITEMS], alone[ITEMS];
    atomic_uint running, on_thread[THREADS], users[CHUNKS], clashes;
    pthread_barrier_t all_began;
    struct turns turns;
} w;

static unsigned below(uint64_t *dice, unsigned limit)
{
    *dice = *dice * 6364136223846793005U + 1442695040888963407U;
    return (unsigned)(*dice >> 33) % limit;
}

static void begin_world(void)
{
    w = (struct world){.turns = TURNS_INIT};
}

static void take_chunks(struct turn *turn, unsigned bits)
{
    struct chunk_id ids[CHUNKS] = {0};
    size_t count = 0;
    for (unsigned n = 0; n < CHUNKS; n++) {
        if ((bits >> n & 1) != 0) {
            ids[count++].bytes[3] = (uint8_t)n;
        }
    }
    turn_take(turn, &w.turns, ids, count);
}

static enum batch_result use_chunks(void *arg, struct batch_item item)
{
    turn_auto_t turn = {0};
    unsigned bits = w.chunks[item.number];
    (void)arg;
    w.clashes += w.running++ > 0 && item.alone;
    w.clashes += w.on_thread[item.thread]++ > 0;
    take_chunks(&turn, bits);
    for (unsigned n = 1; n < CHUNKS; n++) {
        w.clashes += (bits >> n & 1) != 0 && w.users[n]++ > 0;
    }
    (void)sched_yield();
    for (unsigned n = 1; n < CHUNKS; n++) {
        w.users[n] -= bits >> n & 1;
    }
    (item.alone ? w.alone : w.in_company)[item.number]++;
    w.on_thread[item.thread]--;
    w.running--;
    return w.answers[item.number];
}

static void each_item_ends_once_and_no_chunk_is_used_twice_at_a_time(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 100; seed++) {
        uint64_t dice = seed;
        struct batch b = {.name = "test",
                          .count = below(&dice, ITEMS + 1),
                          .threads = 1 + below(&dice, THREADS),
                          .work = use_chunks};
        begin_world();
        for (size_t n = 0; n < b.count; n++) {
            unsigned luck = below(&dice, 50);
            w.answers[n] = luck == 0 ? BATCH_NO_ROOM : luck < 8 ? BATCH_REPEAT_ALONE : BATCH_DONE;
            w.chunks[n] = 1U << below(&dice, CHUNKS);
            w.chunks[n] |= 1U << below(&dice, CHUNKS);
        }
        batch_run(&b);
        check_int(w.clashes, 0);
        for (size_t n = 0; n < b.count; n++) {
            bool ended_in_company = w.in_company[n] > 0 && w.answers[n] == BATCH_DONE;
            check(w.in_company[n] <= 1);
            check_int(w.alone[n], !ended_in_company);
        }
    }
}

/* The first items end only when all threads have one. They all have the chunk of zeros. */
static enum batch_result meet(void *arg, struct batch_item item)
{
    turn_auto_t turn = {0};
    take_chunks(&turn, 1U | 2U << item.thread);
    if (item.number < THREADS && !item.alone) {
        (void)pthread_barrier_wait(&w.all_began);
    }
    (item.alone ? w.alone : w.in_company)[item.number]++;
    return item.alone ? BATCH_DONE : *(const enum batch_result *)arg;
}

static unsigned sum(const atomic_uint *counts)
{
    unsigned all = 0;
    for (size_t n = 0; n < ITEMS; n++) {
        all += counts[n];
    }
    return all;
}

/* Returns the number of threads that the next run would have. */
static unsigned run_meeting(enum batch_result answer)
{
    struct batch b = {
        .name = "test", .count = ITEMS, .threads = THREADS, .work = meet, .arg = &answer};
    begin_world();
    check_ok(pthread_barrier_init(&w.all_began, NULL, THREADS));
    batch_run(&b);
    check_ok(pthread_barrier_destroy(&w.all_began));
    return b.threads;
}

static void items_that_share_only_zeros_go_together(void **state)
{
    (void)state;
    check_int(run_meeting(BATCH_DONE), THREADS);
    check_int(sum(w.in_company), ITEMS);
    check_int(sum(w.alone), 0);
}

static void after_a_lack_of_room_all_go_singly(void **state)
{
    (void)state;
    check_int(run_meeting(BATCH_NO_ROOM), 1);
    check_int(sum(w.in_company), THREADS);
    check_int(sum(w.alone), ITEMS);
}

static void after_a_stop_nothing_begins(void **state)
{
    (void)state;
    (void)run_meeting(BATCH_STOP);
    check_int(sum(w.in_company), THREADS);
    check_int(sum(w.alone), 0);
}

TEST_MAIN(cmocka_unit_test(each_item_ends_once_and_no_chunk_is_used_twice_at_a_time),
          cmocka_unit_test(items_that_share_only_zeros_go_together),
          cmocka_unit_test(after_a_lack_of_room_all_go_singly),
          cmocka_unit_test(after_a_stop_nothing_begins))
