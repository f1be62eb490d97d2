/* Long answers take turns. Each round of the worker's loop runs one slice, however many answers
 * there are. So a request that needs a few rounds waits for a few slices, and not for all of them.
 * Projects alternate, as in the lanes of a pool, however many answers each of them awaits. See
 * face.h. */
#include "api/request.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest.h"

static void turns_next(struct task *task)
{
    struct api_turns *t = container_of(task, struct api_turns, task);
    struct list *link = list_pop(&t->waiting);
    tsr_assert(link != NULL);
    if (!list_empty(&t->waiting)) {
        loop_post(t->loop, &t->task);
    }
    struct api_turn *turn = container_of(link, struct api_turn, link);
    t->round = turn->round;
    turn->run(turn); /* may free it, or wait again */
}

void api_turns_init(struct api_turns *t, struct loop *loop)
{
    t->loop = loop;
    t->task.run = turns_next;
    list_init(&t->waiting);
}

static const struct api_turn *turn_at(struct list *link)
{
    return container_of(link, struct api_turn, link);
}

void api_turns_add(struct api_turns *t, struct api_turn *turn, const char *project)
{
    bool first = list_empty(&t->waiting);
    struct list *own = t->waiting.prev, *before = t->waiting.prev;
    turn->party = crc32c(0, project, strlen(project));
    while (own != &t->waiting && turn_at(own)->party != turn->party) {
        own = own->prev;
    }
    turn->round = (own != &t->waiting ? turn_at(own)->round : t->round) + 1;
    while (before != &t->waiting && turn_at(before)->round > turn->round) {
        before = before->prev;
    }
    list_insert_before(before->next, &turn->link);
    if (first) {
        loop_post(t->loop, &t->task);
    }
}

void api_turn_wait(struct api_req *r, struct api_turn *turn)
{
    api_turns_add(&r->api->turns, turn, r->caller.project_id);
}

bool api_turn_over(const struct api_req *r, uint64_t started_ns)
{
    return loop_now_ns(r->o->loop) - started_ns > API_TURN_NS;
}

/* --- steps ---------------------------------------------------------------------------------- */

/* A view that is held prevents the reuse of its pages. */
enum { STEPS_MS = 60000 };

static void view_end(struct api_steps *s)
{
    if (s->leave_view != NULL) {
        s->leave_view(s);
    }
    meta_view_close(s->view);
    s->view = NULL;
}

static void steps_dead(struct api_req *r)
{
    view_end(r->state);
}

static void steps_run(struct api_steps *s)
{
    struct api_req *r = s->r;
    uint64_t now_ns = loop_now_ns(r->o->loop);
    int rv;
    tsr_assert(r->state == s); /* or the view would outlive a request that dies */
    do {
        rv = s->step(s);
    } while (rv == TSR_EAGAIN && !api_turn_over(r, now_ns));
    if (rv == TSR_EAGAIN && loop_now_ms(r->o->loop) - s->started_ms <= STEPS_MS) {
        api_hold(r);
        api_turn_wait(r, &s->turn);
        return;
    }
    r->state = NULL;
    r->on_dead = NULL;
    view_end(s);
    s->end(s, r, rv == TSR_EAGAIN ? TSR_EUNAVAILABLE : rv);
}

static void steps_turn(struct api_turn *turn)
{
    struct api_steps *s = container_of(turn, struct api_steps, turn);
    if (api_release(s->r)) {
        s->end(s, NULL, TSR_ECANCELED);
    } else {
        steps_run(s);
    }
}

void api_steps_start(struct api_steps *s)
{
    s->turn.run = steps_turn;
    s->started_ms = loop_now_ms(s->r->o->loop);
    s->r->state = s;
    s->r->on_dead = steps_dead;
    steps_run(s);
}
