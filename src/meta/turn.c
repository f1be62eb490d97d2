/* Keeps the lines of tessera/meta/turn.h.
 *
 * Invariant: a line exists exactly while one change has its turn. A change that waits is woken
 * either by its predecessor or by its own timer, whichever takes it off the list under the lock. */
#include "tessera/meta/turn.h"

#include <stdlib.h>
#include <string.h>

#include "meta/internal.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"

struct meta_line {
    struct meta_turn *first; /* it has the turn */
    struct list waiting;     /* of struct meta_turn */
    uint64_t moved_ms;       /* when a change that had the turn last got an answer */
    char image_id[];
};

static void run(struct task *task)
{
    struct meta_turn *turn = container_of(task, struct meta_turn, task);
    timer_stop(&turn->timer);
    turn->cb(turn);
}

static void wake(struct meta_turn *turn)
{
    turn->task.run = run;
    loop_post(turn->loop, &turn->task);
}

/* --- under the lock --------------------------------------------------------------------------- */

static void give_turn(struct meta_line *line, struct meta_turn *turn)
{
    line->first = turn;
    line->moved_ms = loop_now_ms(turn->loop);
    wake(turn);
}

/* Lets @turn, which is on the list, wait for as long as the limits allow, or else go on now. */
static void wait_or_leave(struct meta_turn *turn)
{
    uint64_t now = loop_now_ms(turn->loop), stalled_ms = turn->line->moved_ms + META_TURN_STALL_MS;
    uint64_t due_ms = stalled_ms < turn->until_ms ? stalled_ms : turn->until_ms;
    if (now < due_ms) {
        timer_start(&turn->timer, due_ms - now);
        return;
    }
    list_remove(&turn->link);
    turn->line = NULL;
    wake(turn);
}

static struct meta_line *line_for(struct meta *m, const char *image_id)
{
    size_t size = strlen(image_id) + 1;
    struct meta_line *line = map_get(&m->lines, image_id, size);
    if (line == NULL) {
        line = tsr_need(calloc(1, sizeof(*line) + size));
        memcpy(line->image_id, image_id, size);
        list_init(&line->waiting);
        (void)tsr_need(map_put(&m->lines, image_id, size, line) == 0 ? line : NULL);
    }
    return line;
}

static void pass_on(struct meta *m, struct meta_line *line)
{
    struct list *next = list_pop(&line->waiting);
    if (next != NULL) {
        give_turn(line, container_of(next, struct meta_turn, link));
        return;
    }
    (void)map_del(&m->lines, line->image_id, strlen(line->image_id) + 1);
    free(line);
}

/* --- on the loop of the change ---------------------------------------------------------------- */

static void on_timer(struct timer *timer)
{
    struct meta_turn *turn = container_of(timer, struct meta_turn, timer);
    pthread_mutex_lock(&turn->meta->lines_lock);
    if (turn->line->first != turn) { /* otherwise its task is on the way */
        wait_or_leave(turn);
    }
    pthread_mutex_unlock(&turn->meta->lines_lock);
}

void meta_turn_wait(struct meta_turn *turn, const char *image_id)
{
    struct meta *m = turn->meta;
    if (turn->until_ms == 0) {
        turn->until_ms = loop_now_ms(turn->loop) + META_TURN_WAIT_MS;
        timer_init(&turn->timer, turn->loop, on_timer);
    }
    if (turn->line != NULL && strcmp(turn->line->image_id, image_id) != 0) {
        meta_turn_end(turn); /* a batch has now lost at another of its images */
    }
    pthread_mutex_lock(&m->lines_lock);
    struct meta_line *line = turn->line = line_for(m, image_id);
    if (line->first == NULL || line->first == turn) {
        give_turn(line, turn);
    } else {
        list_push(&line->waiting, &turn->link);
        wait_or_leave(turn);
    }
    pthread_mutex_unlock(&m->lines_lock);
}

void meta_turn_end(struct meta_turn *turn)
{
    if (turn->line == NULL) {
        return;
    }
    pthread_mutex_lock(&turn->meta->lines_lock);
    tsr_assert(turn->line->first == turn);
    pass_on(turn->meta, turn->line);
    pthread_mutex_unlock(&turn->meta->lines_lock);
    turn->line = NULL;
}
