/* A step needs three things, always in this order: a turn to compare, a unit of its project's share
 * for the writer's chunk, and the buffers. Its requests stand together in the pool's queue, so that
 * uploads that need a single buffer neither overtake it nor come between them.
 *
 * The turn ends with the step, so that the next upload can compare while the hosts still store
 * this one's last chunk. The unit is kept until the writer has returned that. */
#include "image/compare/step_buffers.h"

#include "tessera/base/assert.h"
#include "tessera/base/poison.h"
#include "tessera/sys/turn.h"

static struct bufpool *pool_of(const struct step_buffers *b)
{
    return b->ctx->replica->upload_buffers;
}

static bool needs_turn(const struct step_buffers *b)
{
    return b->needed > 1 && b->ctx->compare_shares != NULL;
}

bool step_buffers_wanted(const struct step_buffers *b)
{
    return bufpool_wanted(pool_of(b)) || shares_wanted(b->ctx->upload_shares) ||
           (needs_turn(b) && shares_wanted(b->ctx->compare_shares));
}

bool step_buffers_scarce(const struct step_buffers *b)
{
    return bufpool_crowded(pool_of(b), 2) || step_buffers_wanted(b);
}

static void push_free(struct step_buffers *b, void *buffer)
{
    poison(buffer, bufpool_buffer_bytes(pool_of(b)));
    b->free[b->free_count++] = buffer;
}

static void *pop_free(struct step_buffers *b)
{
    void *buffer = b->free[--b->free_count];
    unpoison(buffer, bufpool_buffer_bytes(pool_of(b)));
    return buffer;
}

/* False: @buffer is NULL. */
static bool add(struct step_buffers *b, void *buffer)
{
    if (buffer != NULL) {
        b->owned++;
        push_free(b, buffer);
    }
    return buffer != NULL;
}

/* --- the queue ------------------------------------------------------------------------------ */

static void buffer_came(struct bufpool_waiter *waiter, void *buffer)
{
    struct step_buffers *b = container_of(waiter, struct step_request, waiter)->b;
    (void)add(b, buffer);
    b->on_change(b->arg);
}

static void ask_pool(struct step_buffers *b)
{
    for (unsigned i = 0; i < b->needed; i++) {
        if (!add(b, bufpool_get(pool_of(b)))) {
            bufpool_wait(pool_of(b), &b->requests[i].waiter);
        }
    }
}

static void leave_pool_queue(struct step_buffers *b)
{
    for (unsigned i = 0; b->state == STEP_AWAITS_POOL && i < COMPARE_STEP_BUFFERS; i++) {
        bufpool_unwait(pool_of(b), &b->requests[i].waiter);
    }
}

bool step_buffers_ask(struct step_buffers *b)
{
    if (b->state == STEP_NONE) {
        tsr_assert(b->owned == 0);
        b->state = STEP_AWAITS_TURN;
        if (needs_turn(b)) {
            (void)turn_queue(b->turn, b->ctx->compare_shares, b->project, 1, SHARE_KEPT);
        }
    }
    if (b->state == STEP_AWAITS_TURN && turn_poll(b->turn, false) != SHARE_WAITING) {
        b->state = STEP_AWAITS_SHARE;
        if (b->ctx->upload_shares != NULL) {
            (void)turn_queue(b->share, b->ctx->upload_shares, b->project, 1, SHARE_KEPT);
        }
    }
    if (b->state == STEP_AWAITS_SHARE && turn_poll(b->share, false) != SHARE_WAITING) {
        b->state = STEP_AWAITS_POOL;
        ask_pool(b);
    }
    if (b->state == STEP_AWAITS_POOL && b->owned >= b->needed) {
        leave_pool_queue(b);
        b->state = STEP_HELD;
    }
    return b->state == STEP_HELD;
}

void step_buffers_leave(struct step_buffers *b)
{
    leave_pool_queue(b);
    b->state = STEP_NONE;
    step_buffers_trim(b, false);
    turn_leave(b->turn);
}

void step_buffers_need_one(struct step_buffers *b)
{
    b->needed = 1;
    turn_leave(b->turn);
}

void step_buffers_need_all(struct step_buffers *b)
{
    tsr_assert(b->state == STEP_NONE);
    b->needed = COMPARE_STEP_BUFFERS;
#ifdef TSR_BREAK_STEP_BUFFERS
    b->needed--; /* a step begins without the writer's buffer, and waits for that with the others */
#endif
}

/* --- during a step -------------------------------------------------------------------------- */

static bool grow(struct step_buffers *b)
{
    return b->owned < STEP_BUFFERS_MAX && !step_buffers_scarce(b) &&
           add(b, bufpool_get(pool_of(b)));
}

void *step_buffers_take(struct step_buffers *b)
{
    tsr_assert(b->state == STEP_HELD);
    return b->free_count > 0 || grow(b) ? pop_free(b) : NULL;
}

void *step_buffers_take_ahead(struct step_buffers *b)
{
    return grow(b) ? step_buffers_take(b) : NULL;
}

void step_buffers_give(struct step_buffers *b, uint8_t **buffer)
{
    if (*buffer != NULL) {
        tsr_assert(b->free_count < b->owned);
        push_free(b, *buffer);
        *buffer = NULL;
    }
}

void step_buffers_trim(struct step_buffers *b, bool ahead)
{
    unsigned kept = b->state == STEP_NONE ? 0 : b->needed + ahead;
    while (b->state != STEP_AWAITS_POOL && b->owned > kept && b->free_count > 0) {
        b->owned--;
        bufpool_put(pool_of(b), pop_free(b));
    }
    if (b->state == STEP_NONE && b->owned == 0) {
        turn_leave(b->share);
    }
}

/* --- life ----------------------------------------------------------------------------------- */

int step_buffers_init(struct step_buffers *b, struct image_ctx *ctx, const char *project,
                      void (*on_change)(void *arg), void *arg)
{
    *b = (struct step_buffers){.ctx = ctx, .project = project, .on_change = on_change, .arg = arg};
    step_buffers_need_all(b);
    for (unsigned i = 0; i < COMPARE_STEP_BUFFERS; i++) {
        b->requests[i] = (struct step_request){.waiter.cb = buffer_came, .b = b};
        list_init(&b->requests[i].waiter.node);
    }
    b->turn = turn_new(ctx->loop, on_change, arg);
    b->share = turn_new(ctx->loop, on_change, arg);
    return b->turn != NULL && b->share != NULL ? 0 : TSR_ENOMEM;
}

void step_buffers_free(struct step_buffers *b)
{
    tsr_assert(b->state == STEP_NONE && b->owned == 0);
    turn_free(b->turn);
    turn_free(b->share);
}
