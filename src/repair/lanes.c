/* Fetches the chunks that a repair lacks. A lane fetches and stores one chunk after the other, and
 * several lanes work at a time, within the bandwidth limit and the repair's budget.
 *
 * Two snapshots of a server lack mostly the same chunks, so their repairs divide the work. A lane
 * passes over a chunk that another repair is fetching. When it comes back to it, it asks the store,
 * which also reserves the chunk for this repair. If the other one has failed, it fetches it. */
#include <stdlib.h>
#include <string.h>

#include "repair/repair_state.h"
#include "tessera/base/assert.h"

enum {
    OTHERS_AGAIN_MS = 20,           /* while other repairs are fetching all that is left */
    STORED_BY_OTHERS_MAX = 1000000, /* 4 TB, in about 32 MiB */
};

static void lane_next(struct lane *lane);
static void add_lanes(struct repair *r);

/* --- other repairs -------------------------------------------------------------------------- */

static const struct chunk_id *chunk_of(const struct lane *lane)
{
    return &lane->r->manifest.chunks[lane->n];
}

static bool is_under_way(const struct repair *r, const struct chunk_id *id)
{
    list_each(node, r->o.repairs)
    {
        const struct lane *lanes = container_of(node, struct repair, node)->lanes;
        for (unsigned i = 0; i < LANES_MAX; i++) {
            if (lanes[i].has_chunk && chunk_id_equal(chunk_of(&lanes[i]), id)) {
                return true;
            }
        }
    }
    return false;
}

/* Gives the lane the next missing chunk that no other lane is working on, if there is one. */
static void choose_chunk(struct lane *lane)
{
    struct repair *r = lane->r;
    lane->has_chunk = false;
    for (uint32_t at = r->next_missing; at < r->missing_count && !lane->has_chunk; at++) {
        if (!is_under_way(r, &r->manifest.chunks[r->missing[at]])) {
            lane->n = r->missing[at];
            lane->has_chunk = true;
            r->missing[at] = r->missing[r->next_missing++];
        }
    }
}

/* A repair that does not hear of the chunk only fetches it again. */
static void tell_others(const struct lane *lane)
{
    list_each(node, lane->r->o.repairs)
    {
        struct repair *other = container_of(node, struct repair, node);
        if (other != lane->r && other->stored_by_others.count < STORED_BY_OTHERS_MAX) {
            (void)id_set_add(&other->stored_by_others, chunk_of(lane));
        }
    }
}

/* --- a lane --------------------------------------------------------------------------------- */

/* A lane has nothing more to fetch. After the last one, the repair goes on. */
static void lane_idle(struct lane *lane, int status)
{
    struct repair *r = lane->r;
    if (lane->buffer != NULL) {
        void *buffer = lane->buffer;
        lane->buffer = NULL;
        bufpool_put(r->o.ctx->repair_buffers, buffer);
    }
    lane->busy = lane->has_chunk = false;
    if (status != 0 && r->status == 0) {
        r->status = status;
    }
    if (--r->lanes_busy == 0) {
        repair_lanes_ended(r);
    }
}

static unsigned lanes_allowed(const struct repair *r)
{
    tsr_assert(*r->o.running > 0);
    return digest_batch_is_on() ? LANES_MAX / *r->o.running : LANES;
}

/* Chunks are hashed in a batch only if they were asked for together. So a lane that has stored its
 * chunk rests until a batch of lanes is free, or the last one has stored, and that one wakes the
 * others. It also rests if another repair has begun, which needs its share of the buffers. */
static bool lane_rests(const struct repair *r)
{
    unsigned allowed = lanes_allowed(r), others = r->lanes_busy - 1;
    bool batch_is_free = others + DIGEST_BATCH <= allowed;
    return digest_batch_is_on() && (others >= allowed || (r->lanes_storing > 0 && !batch_is_free));
}

static void put_cb(struct chunk_put *req, int status)
{
    struct lane *lane = req->arg;
    frame_memory_put(&lane->frame);
    lane->r->lanes_storing--;
    if (status == 0) {
        tell_others(lane);
        lane->r->fetched_any = true;
        lane->r->o.stats->fetched_bytes += req->size;
        repair_note_partial(lane->r, lane->r->partial + req->size);
    }
    if (status == 0 || status == TSR_ENOSPC) {
        status = budget_spend(&lane->r->budget, (struct plain_bytes){(int64_t)req->size},
                              (struct stored_bytes){(int64_t)req->room}, status == 0);
    }
    if (status != 0 || lane_rests(lane->r)) {
        lane_idle(lane, status);
        return;
    }
    add_lanes(lane->r);
    lane_next(lane);
}

/* A chunk could not be fetched. The lane goes on with the next one, and the unused part of the
 * bandwidth limit is given back. But if many in a row found no source that answers, the repair
 * gives up. */
static void skip_chunk(struct lane *lane, int status)
{
    struct repair *r = lane->r;
    r->gap = r->gap != 0 ? r->gap : status;
    *r->o.next_ns -= lane->paced_ns;
    if (status == TSR_EUNAVAILABLE && ++r->unreachable >= UNREACHABLE_MAX) {
        lane_idle(lane, status);
    } else {
        lane_next(lane);
    }
}

static void fetched_cb(void *arg, int status, size_t size)
{
    struct lane *lane = arg;
    struct repair *r = lane->r;
    lane->fetch = NULL;
    if (status != 0) {
        skip_chunk(lane, status);
        return;
    }
    r->unreachable = 0;
    lane->put = (struct chunk_put){.loop = r->o.ctx->loop, .cb = put_cb, .arg = lane};
    memcpy(lane->put.session, r->session, SESSION_ID_SIZE);
    lane->put.id = r->manifest.chunks[lane->n];
    lane->put.data = lane->buffer;
    lane->put.size = size;
    lane->put.frame = lane->frame.data;
    lane->put.frame_size = lane->frame.size;
    r->lanes_storing++;
    chunk_put(r->o.ctx->chunks, &lane->put);
}

static void lane_fetch(struct lane *lane)
{
    struct repair *r = lane->r;
    struct fetch_options o = {
        .ctx = r->o.ctx,
        .pool = r->o.ctx->repair_buffers,
        .sources = &r->sources,
        .id = r->manifest.chunks[lane->n],
        .size = manifest_chunk_size(&r->manifest, lane->n),
        .flags = FETCH_MANY,
        .buffer = lane->buffer,
        .frame_out = &lane->frame,
        .cb = fetched_cb,
        .arg = lane,
    };
    lane->fetch = fetch_start(&o);
    if (lane->fetch == NULL) {
        lane_idle(lane, TSR_ENOMEM);
    }
}

static void lane_timer(struct timer *timer)
{
    struct lane *lane = container_of(timer, struct lane, timer);
    if (lane->has_chunk) {
        lane_fetch(lane);
    } else {
        lane_next(lane);
    }
}

static bool has_more_to_fetch(const struct repair *r)
{
    return !r->canceled && r->status == 0 && r->next_missing < r->missing_count;
}

/* Fetches the lane's chunk as soon as the bandwidth limit allows. */
static void lane_pace(struct lane *lane)
{
    struct repair *r = lane->r;
    uint64_t now = loop_now_ns(r->o.ctx->loop), wait_ms = 0;
    uint64_t rate = r->o.bytes_per_second(r->o.arg);
    lane->paced_ns =
        rate > 0 ? manifest_chunk_size(&r->manifest, lane->n) * 1000000000ull / rate : 0;
    if (rate > 0) {
        uint64_t start = *r->o.next_ns > now ? *r->o.next_ns : now;
        *r->o.next_ns = start + lane->paced_ns;
        wait_ms = (start - now) / 1000000;
    } else {
        wait_ms = r->o.pause_ms(r->o.arg);
    }
    if (wait_ms > 0) {
        timer_start(&lane->timer, wait_ms);
    } else {
        lane_fetch(lane);
    }
}

static void looked_cb(struct chunk_have *req, int status)
{
    struct lane *lane = req->arg;
    struct repair *r = lane->r;
    size_t size = manifest_chunk_size(&r->manifest, lane->n);
    if (status != 0 || r->canceled) {
        lane_idle(lane, status);
    } else if (!lane->present) {
        lane_pace(lane);
    } else {
        r->fetched_any = true;
        r->from_trash += req->from_trash;
        budget_skip(&r->budget, (struct plain_bytes){(int64_t)size});
        repair_note_partial(r, r->partial + size);
        lane_next(lane);
    }
}

static void lane_look(struct lane *lane)
{
    struct repair *r = lane->r;
    lane->have = (struct chunk_have){.loop = r->o.ctx->loop,
                                     .cb = looked_cb,
                                     .arg = lane,
                                     .ids = chunk_of(lane),
                                     .id_count = 1,
                                     .present = &lane->present};
    memcpy(lane->have.session, r->session, SESSION_ID_SIZE);
    chunk_have(r->o.ctx->chunks, &lane->have);
}

static void lane_next(struct lane *lane)
{
    if (!has_more_to_fetch(lane->r)) {
        lane_idle(lane, 0);
        return;
    }
    choose_chunk(lane);
    if (!lane->has_chunk) {
        timer_start(&lane->timer, OTHERS_AGAIN_MS);
    } else if (id_set_has(&lane->r->stored_by_others, chunk_of(lane))) {
        lane_look(lane);
    } else {
        lane_pace(lane);
    }
}

static void lane_buffer_cb(struct bufpool_waiter *waiter, void *buffer)
{
    struct lane *lane = container_of(waiter, struct lane, waiter);
    lane->waiting = false;
    lane->buffer = buffer;
    lane_next(lane);
}

static void lane_begin(struct repair *r, struct lane *lane)
{
    *lane = (struct lane){.r = r, .busy = true, .waiter.cb = lane_buffer_cb};
    timer_init(&lane->timer, r->o.ctx->loop, lane_timer);
    r->lanes_busy++;
}

/* Puts idle lanes to work, as far as there is memory for them. The caller's own lane is busy, so
 * the repair cannot end here. */
static void add_lanes(struct repair *r)
{
    tsr_assert(r->lanes_busy > 0);
    for (struct lane *lane = r->lanes; lane < r->lanes + LANES_MAX; lane++) {
        if (lane->busy || r->lanes_busy >= lanes_allowed(r) || !has_more_to_fetch(r)) {
            continue;
        }
        void *buffer = bufpool_get(r->o.ctx->repair_buffers);
        if (buffer == NULL) {
            return;
        }
        lane_begin(r, lane);
        lane->buffer = buffer;
        lane_next(lane);
    }
}

void lanes_start(struct repair *r)
{
    struct lane *first = &r->lanes[0];
    lane_begin(r, first);
    first->buffer = bufpool_get(r->o.ctx->repair_buffers);
    if (first->buffer == NULL) { /* one lane is necessary */
        first->waiting = true;
        bufpool_wait(r->o.ctx->repair_buffers, &first->waiter);
        return;
    }
    add_lanes(r);
    lane_next(first);
}

void lanes_cancel(struct repair *r)
{
    for (unsigned i = 0; i < LANES_MAX && r->lanes_busy > 0; i++) {
        struct lane *lane = &r->lanes[i];
        bool last = r->lanes_busy == 1;
        if (!lane->busy) {
            continue;
        }
        if (lane->waiting) {
            bufpool_unwait(r->o.ctx->repair_buffers, &lane->waiter);
            lane->waiting = false;
            lane_idle(lane, 0);
        } else if (lane->fetch != NULL) {
            fetch_cancel(lane->fetch); /* this returns the buffer */
            lane->fetch = NULL;
            lane->buffer = NULL;
            lane_idle(lane, 0);
        } else if (timer_running(&lane->timer)) {
            timer_stop(&lane->timer);
            lane_idle(lane, 0);
        } else {
            continue;
        }
        if (last) {
            return; /* it is gone, or about to be dropped */
        }
    }
}
