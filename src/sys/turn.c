/* Any thread may grant a turn, and then posts its task. That happens under the lock of the shares,
 * so no task is posted after the turn has left them. One that was posted before frees the turn. */
#include "tessera/sys/turn.h"

#include <stdlib.h>

#include "tessera/base/assert.h"
#include "tessera/sys/loop.h"

struct turn {
    struct share_turn share;
    struct shares *shares; /* NULL: it neither waits nor holds anything */
    struct loop *loop;
    struct task task;
    atomic_bool posted;
    void (*on_change)(void *arg); /* NULL: the owner has freed it */
    void *arg;
};

static void woken(struct task *task)
{
    struct turn *t = container_of(task, struct turn, task);
    loop_arrived(t->loop);
    atomic_store(&t->posted, false);
    if (t->on_change != NULL) {
        t->on_change(t->arg);
    } else {
        free(t);
    }
}

static void wake(struct share_turn *share)
{
    struct turn *t = container_of(share, struct turn, share);
    if (!atomic_exchange(&t->posted, true)) {
        loop_expect(t->loop);
        loop_post(t->loop, &t->task);
    }
}

struct turn *turn_new(struct loop *loop, void (*on_change)(void *arg), void *arg)
{
    struct turn *t = malloc(sizeof(*t));
    if (t != NULL) {
        *t = (struct turn){.share.wake = wake,
                           .loop = loop,
                           .task.run = woken,
                           .on_change = on_change,
                           .arg = arg};
    }
    return t;
}

void turn_free(struct turn *t)
{
    if (t == NULL) {
        return;
    }
    turn_leave(t);
    t->on_change = NULL;
    if (!atomic_load(&t->posted)) {
        free(t);
    }
}

bool turn_queue(struct turn *t, struct shares *shares, const char *project, unsigned units,
                enum share_use use)
{
    if (shares != t->shares) {
        turn_leave(t);
    }
    t->shares = shares;
    return share_queue(shares, &t->share, project, units, use, loop_now_ms(t->loop));
}

bool turn_resize(struct turn *t, unsigned units, enum share_use use)
{
    return share_resize(t->shares, &t->share, units, use);
}

enum share_state turn_poll(struct turn *t, bool crawls)
{
    return t->shares != NULL ? share_poll(t->shares, &t->share, crawls, loop_now_ms(t->loop))
                             : SHARE_NONE;
}

void turn_leave(struct turn *t)
{
    if (t->shares != NULL) {
        share_leave(t->shares, &t->share, loop_now_ms(t->loop));
        t->shares = NULL;
    }
}
