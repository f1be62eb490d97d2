#include "sender/upload_piece.h"

#include <stdlib.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/model/piece_records.h"
#include "tessera/sender.h"
#include "tessera/sys/clock.h"

enum { STEP_BYTES = 16 * PIECE_RECORD_MAX }; /* then other uploads have their turn in the pool */

struct upload_piece {
    struct pool *pool;
    size_t bytes;
    struct buf plain;      /* its memory never moves, so the loop appends while the pool reads */
    void (*cb)(void *arg); /* NULL: the piece is freed when its work is done */
    void *arg;
    bool working; /* the members below belong to the pool */

    struct work work;
    int64_t submitted_us;
    size_t from, to; /* the plain bytes of this work */
    bool is_last;
    struct piece_encoder encoder;
    struct buf records;
    size_t recorded; /* the plain bytes in `records` */
};

/* --- in the pool ---------------------------------------------------------------------------- */

static size_t at_most(size_t size, size_t limit)
{
    return size < limit ? size : limit;
}

static void add_record(struct upload_piece *p, size_t size, const void *encoded,
                       size_t encoded_size)
{
    uint8_t head[CHUNK_STREAM_HEAD];
    chunk_stream_head(size, encoded_size, head);
    (void)buf_append(&p->records, head, sizeof(head));
    (void)buf_append(&p->records, encoded, encoded_size);
    p->recorded += size;
}

static void add_plain_records(struct upload_piece *p, size_t to)
{
    while (p->recorded < to) {
        size_t size = at_most(to - p->recorded, PIECE_RECORD_MAX);
        add_record(p, size, p->plain.data + p->recorded, size);
    }
}

static bool has_shrunk(const struct upload_piece *p)
{
    return !p->records.failed && p->records.size + p->to / 16 < p->recorded;
}

/* Plain records are added as late as possible, so a piece in which nothing shrinks is not copied.
 */
static void encode(struct work *work)
{
    struct upload_piece *p = container_of(work, struct upload_piece, work);
    uint8_t frame[PIECE_RECORD_MAX];
    p->encoder.spent_us += clock_running_us() - p->submitted_us;
    for (size_t at = p->from; at < p->to; at += PIECE_RECORD_MAX) {
        size_t size = at_most(p->to - at, PIECE_RECORD_MAX);
        size_t encoded_size = piece_records_encode(&p->encoder, p->plain.data + at, size, frame);
        if (encoded_size < size) {
            add_plain_records(p, at);
            add_record(p, size, frame, encoded_size);
        }
    }
    if (p->is_last && has_shrunk(p)) {
        add_plain_records(p, p->to);
    }
}

/* --- on the loop ---------------------------------------------------------------------------- */

static void on_encoded(struct work *work)
{
    struct upload_piece *p = container_of(work, struct upload_piece, work);
    p->working = false;
    if (p->cb != NULL) {
        p->cb(p->arg);
    } else {
        upload_piece_free(&p);
    }
}

struct upload_piece *upload_piece_new(struct loop *loop, struct pool *pool, size_t bytes,
                                      void (*cb)(void *arg), void *arg)
{
    struct upload_piece *p = tsr_need(malloc(sizeof(*p)));
    *p = (struct upload_piece){.pool = pool,
                               .bytes = bytes,
                               .cb = cb,
                               .arg = arg,
                               .work = {.loop = loop, .run = encode, .done = on_encoded}};
    if (buf_reserve(&p->plain, bytes + SENDER_APPEND_MAX) != 0) {
        tsr_out_of_memory();
    }
    return p;
}

void upload_piece_free(struct upload_piece **handle)
{
    struct upload_piece *p = *handle;
    *handle = NULL;
    if (p != NULL && p->working) {
        p->cb = NULL;
    } else if (p != NULL) {
        buf_free(&p->plain);
        buf_free(&p->records);
        free(p);
    }
}

void upload_piece_append(struct upload_piece *p, const void *data, size_t size)
{
    tsr_assert(size <= p->plain.capacity - p->plain.size);
    if (size > 0) {
        (void)buf_append(&p->plain, data, size);
    }
}

bool upload_piece_is_full(const struct upload_piece *p)
{
    return p->plain.size >= p->bytes;
}

bool upload_piece_encode(struct upload_piece *p, double allowance, bool ended)
{
    if (p->working || p->is_last) {
        return !p->working;
    }
    size_t waiting = at_most(p->plain.size, p->bytes) - p->to;
    p->is_last = (ended || upload_piece_is_full(p)) && waiting <= STEP_BYTES;
    if (p->is_last || waiting >= STEP_BYTES) {
        p->from = p->to;
        p->to += at_most(waiting, STEP_BYTES);
        p->encoder.allowance = allowance;
        p->submitted_us = clock_running_us();
        p->working = true;
        pool_submit(p->pool, &p->work);
    }
    return false;
}

const struct buf *upload_piece_plain(const struct upload_piece *p)
{
    return &p->plain;
}

void upload_piece_pass_surplus(struct upload_piece *p, struct upload_piece *next)
{
    upload_piece_append(next, p->plain.data + p->to, p->plain.size - p->to);
    p->plain.size = p->to;
}

const struct buf *upload_piece_records(const struct upload_piece *p)
{
    return has_shrunk(p) ? &p->records : NULL;
}

void upload_piece_clear(struct upload_piece *p)
{
    tsr_assert(!p->working);
    buf_clear(&p->plain);
    buf_clear(&p->records);
    p->to = p->recorded = 0;
    p->is_last = false;
    p->encoder = (struct piece_encoder){0};
}
