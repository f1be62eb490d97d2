/* The lines in which changes wait for their turn: their order, their limits, and several threads.
 */
#include "../chunk/virtual.h"
#include "test.h"

#include <semaphore.h>

#include "tessera/meta/turn.h"

static struct virtual v;
static struct meta *meta;

static int begin(void **state)
{
    struct kv *kv;
    struct err err = {0};
    (void)state;
    virtual_init(&v, 1);
    check_ok(kv_mem_open(meta_database_count, &kv));
    check_ok(meta_open(kv, &meta, &err));
    return 0;
}

static int end(void **state)
{
    (void)state;
    check(timer_heap_first(&v.timers) == NULL);
    timer_heap_free(&v.timers);
    meta_close(meta);
    return 0;
}

struct change {
    struct meta_turn turn;
    unsigned attempts;
};

static void count_attempt(struct meta_turn *turn)
{
    container_of(turn, struct change, turn)->attempts++;
}

static void lose(struct change *c, const char *image)
{
    c->turn.meta = meta;
    c->turn.loop = &v.loop;
    c->turn.cb = count_attempt;
    meta_turn_wait(&c->turn, image);
    virtual_sleep(&v, 0);
}

static void finish(struct change *c)
{
    meta_turn_end(&c->turn);
    virtual_sleep(&v, 0);
}

static void the_first_keeps_its_turn_and_other_images_do_not_wait(void **state)
{
    (void)state;
    struct change first = {0}, second = {0}, third = {0}, other = {0};
    lose(&first, "a");
    lose(&second, "a");
    lose(&third, "a");
    lose(&other, "b");
    lose(&first, "a");
    check(first.attempts == 2 && second.attempts == 0 && other.attempts == 1);
    lose(&first, "b"); /* so it holds up nobody while it waits */
    check(first.attempts == 2 && second.attempts == 1 && third.attempts == 0);
    finish(&second);
    finish(&other);
    check(first.attempts == 3 && third.attempts == 1);
    finish(&first);
    finish(&third);
}

static void nobody_waits_behind_a_change_that_gets_no_answer(void **state)
{
    (void)state;
    struct change first = {0}, second = {0}, late = {0};
    lose(&first, "a");
    lose(&second, "a");
    virtual_sleep(&v, META_TURN_STALL_MS - 1);
    check_int(second.attempts, 0);
    virtual_sleep(&v, 2);
    lose(&late, "a");
    check(second.attempts == 1 && late.attempts == 1);
    finish(&late);
    lose(&first, "a"); /* the line moves again */
    lose(&second, "a");
    check_int(second.attempts, 1);
    finish(&first);
    check_int(second.attempts, 2);
    finish(&second);
}

static void nobody_waits_long_behind_a_change_that_always_loses(void **state)
{
    (void)state;
    struct change first = {0}, second = {0};
    lose(&first, "a");
    lose(&second, "a");
    for (unsigned ms = 0; ms < META_TURN_WAIT_MS; ms += 1000) {
        check_int(second.attempts, 0);
        lose(&first, "a");
        virtual_sleep(&v, 1000);
    }
    virtual_sleep(&v, 1);
    lose(&second, "a");
    check_int(second.attempts, 2);
    finish(&second);
    finish(&first);
}

/* --- real threads ----------------------------------------------------------------------------- */

enum { LOOPS = 4, CHANGES = 400 };

struct threaded {
    struct meta_turn turn;
    struct task task;
    unsigned attempts;
};

static sem_t ended;

static void attempt_twice(struct meta_turn *turn)
{
    struct threaded *t = container_of(turn, struct threaded, turn);
    if (++t->attempts == 1) {
        meta_turn_wait(turn, "a");
        return;
    }
    meta_turn_end(turn);
    (void)sem_post(&ended);
}

static void join_line(struct task *task)
{
    meta_turn_wait(&container_of(task, struct threaded, task)->turn, "a");
}

static void changes_on_several_threads_are_each_called_once_for_each_wait(void **state)
{
    (void)state;
    static struct threaded changes[CHANGES];
    struct loop *loops[LOOPS];
    check_ok(sem_init(&ended, 0, 0));
    for (size_t i = 0; i < LOOPS; i++) {
        check_ok(uv_loop_create("worker", &loops[i]));
        check_ok(uv_loop_start_thread(loops[i]));
    }
    for (size_t i = 0; i < CHANGES; i++) {
        changes[i] =
            (struct threaded){.turn = {.meta = meta, .loop = loops[i % LOOPS], .cb = attempt_twice},
                              .task.run = join_line};
        loop_post(changes[i].turn.loop, &changes[i].task);
    }
    for (size_t i = 0; i < CHANGES; i++) {
        check_ok(sem_wait(&ended));
    }
    for (size_t i = 0; i < LOOPS; i++) {
        uv_loop_stop(loops[i]);
        uv_loop_join(loops[i]);
        uv_loop_free(loops[i]);
    }
    for (size_t i = 0; i < CHANGES; i++) {
        check_int(changes[i].attempts, 2);
    }
    check_ok(sem_destroy(&ended));
}

#define with(f) cmocka_unit_test_setup_teardown(f, begin, end)

TEST_MAIN(with(the_first_keeps_its_turn_and_other_images_do_not_wait),
          with(nobody_waits_behind_a_change_that_gets_no_answer),
          with(nobody_waits_long_behind_a_change_that_always_loses),
          with(changes_on_several_threads_are_each_called_once_for_each_wait))
