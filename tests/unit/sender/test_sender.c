/* Streams share a budget, and go to a played host that admits, answers and refuses in any order. As
 * a real one, it takes no piece that would leave a gap. */
#include "test.h"

#include <stdio.h>

#include "../chunk/virtual.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/scoped.h"
#include "tessera/model/piece_records.h"
#include "tessera/sender.h"

enum { PIECE = 8192, PIECES_MAX = 24, STREAMS = 4 };
enum { RENEW_MS = 100, ANSWER_MS = 30, PAUSE_MS = 10 * RENEW_MS, CHECK_MS = 1000 };
enum fate {
    COMPLETES,
    IS_LEFT,
    PIECE_REFUSED,
    PIECE_LOST,
    EXPIRES,
    CHECK_FAILS,
    CHECK_STANDS,
    FATES
};

struct played_line {
    struct timer timer;
    struct played *stream;
    struct sender_call call;
    bool busy, is_admitted;
};

static struct played {
    struct sender *sender;
    uint8_t data[PIECES_MAX * PIECE];
    size_t size, given;
    bool ended, attended, refuses_records;
    enum fate fate;
    unsigned fateful; /* the piece at which the fate strikes */
    struct timer feed;
    struct played_line lines[SENDER_LINES];
    /* What the host has seen. */
    unsigned admitted, awaited, seals;
    uint64_t heard_ms;
    bool stored[PIECES_MAX], overtaken;
} streams[STREAMS];

static struct virtual v;
static unsigned running, borrowed, most_borrowed;
static bool all_ended;

static unsigned dice(unsigned sides)
{
    return (unsigned)(virtual_random(&v) % sides);
}

/* --- the host ------------------------------------------------------------------------------- */

static size_t piece_size(const struct played *p, unsigned number)
{
    size_t left = p->size - (size_t)number * PIECE;
    return left < PIECE ? left : PIECE;
}

static void piece_digest(const struct played *p, unsigned number, uint8_t out[DIGEST_MAX])
{
    digest_of(DIGEST_SHA256, p->data + (size_t)number * PIECE, piece_size(p, number), out);
}

static void reply(struct played_line *l, int status, json_t *answer)
{
    l->busy = false;
    sender_answered(l->stream->sender, l->call.line, status, answer);
    json_decref(answer);
}

static void check_body(const struct played *p, const struct sender_call *c)
{
    static uint8_t plain[PIECE_RECORD_MAX];
    char header[64];
    const void *bytes = c->body;
    size_t size = c->size;
    (void)snprintf(header, sizeof(header), "X-Tessera-Piece: %u", c->number);
    check_str(c->headers[0], header);
    if (c->header_count == 2) {
        buf_auto_t records = {0};
        check_ok(buf_append(&records, c->body, c->size));
        size = (size_t)piece_records_decode(&records, c->plain_size, plain);
        bytes = plain;
        check_int(records.size, 0);
    }
    check_int(size, piece_size(p, c->number));
    check_int(c->plain_size, size);
    check(memcmp(bytes, p->data + (size_t)c->number * PIECE, size) == 0);
}

static void take_piece(struct played_line *l)
{
    struct played *p = l->stream;
    unsigned number = l->call.number;
    uint8_t sum[DIGEST_MAX];
    char hex[65];
    if (number == p->fateful && (p->fate == PIECE_REFUSED || p->fate == PIECE_LOST) &&
        (l->is_admitted || dice(2) == 0)) {
        reply(l, p->fate == PIECE_REFUSED ? 413 : 200 * (int)dice(2), NULL);
        return;
    }
    if (!l->is_admitted) {
        l->is_admitted = true;
        p->admitted += number == p->admitted;
        timer_start(&l->timer, dice(8) == 0 ? 3 * RENEW_MS : dice(ANSWER_MS));
        if (l->call.is_awaited && dice(8) > 0) {
            sender_admitted(p->sender, l->call.line);
        }
        return;
    }
    check_body(p, &l->call);
    if (p->refuses_records && l->call.header_count == 2) {
        reply(l, 400, NULL);
        return;
    }
    p->stored[number] = true;
    p->overtaken = p->overtaken || (number > 0 && !p->stored[number - 1]);
    piece_digest(p, number, sum);
    hex_encode(sum, 32, hex);
    reply(l, 200, json_pack("{s:s}", "sha256", hex));
}

static void check_seal(const struct played *p, const char *rest)
{
    uint8_t sum[DIGEST_MAX];
    char hex[65], expected[128];
    struct digest *all = digest_new(DIGEST_SHA256);
    for (unsigned n = 0; (size_t)n * PIECE < p->size; n++) {
        check(p->stored[n]);
        piece_digest(p, n, sum);
        digest_update(all, sum, 32);
    }
    digest_final(all, sum);
    digest_free(all);
    hex_encode(sum, 32, hex);
    (void)snprintf(expected, sizeof(expected), "/seal?size=%zu&digest=%s", p->size, hex);
    check_str(rest, expected);
}

/* A good check takes several times as long as one may stand still. */
static void take_seal(struct played_line *l)
{
    struct played *p = l->stream;
    bool is_over = ++p->seals > 20 && p->fate != CHECK_STANDS;
    check_seal(p, l->call.rest);
    reply(l, is_over && p->fate == CHECK_FAILS ? 415 : 202,
          json_pack("{s:s, s:i}", "state", is_over ? "complete" : "checking", "bytes_checked",
                    p->fate == CHECK_STANDS ? 1 : (int)p->seals));
}

static void decide(struct timer *timer)
{
    static const int passing[] = {204, 204, 0, 503, 429};
    struct played_line *l = container_of(timer, struct played_line, timer);
    if (l->call.kind == SENDER_PIECE) {
        take_piece(l);
    } else if (l->call.kind == SENDER_SEAL) {
        take_seal(l);
    } else {
        reply(l, l->stream->fate == EXPIRES ? 409 : passing[dice(array_len(passing))], NULL);
    }
}

/* --- the owner ------------------------------------------------------------------------------ */

static void carry(void *arg, const struct sender_call *call)
{
    struct played *p = arg;
    struct played_line *l = &p->lines[call->line];
    uint64_t now = loop_now_ms(&v.loop);
    check(!l->busy);
    check(call->kind != SENDER_PIECE || call->number <= p->admitted);
    check(call->kind == SENDER_SEAL || now - p->heard_ms <= (p->attended ? 1 : 5) * RENEW_MS);
    p->heard_ms = now;
    p->awaited += call->is_awaited;
    l->call = *call;
    l->busy = true;
    l->is_admitted = false;
    timer_start(&l->timer, dice(ANSWER_MS));
}

static const struct link_meter *link_of(void *arg)
{
    static const struct link_meter unknown;
    (void)arg;
    return &unknown;
}

static void leave(struct played *p)
{
    timer_stop(&p->feed);
    for (size_t i = 0; i < SENDER_LINES; i++) {
        timer_stop(&p->lines[i].timer);
    }
    sender_free(&p->sender);
    all_ended = --running == 0;
}

static void on_ended(void *arg, enum sender_outcome outcome)
{
    static const enum sender_outcome outcomes[FATES] = {
        [COMPLETES] = SENDER_ACTIVE,    [PIECE_REFUSED] = SENDER_REFUSED,
        [PIECE_LOST] = SENDER_SILENT,   [EXPIRES] = SENDER_REFUSED,
        [CHECK_FAILS] = SENDER_REFUSED, [CHECK_STANDS] = SENDER_UNKNOWN};
    struct played *p = arg;
    check(p->fate != IS_LEFT);
    check_int(outcome, p->size == 0 ? SENDER_EMPTY : outcomes[p->fate]);
    check(outcome != SENDER_ACTIVE || p->seals > 20);
    leave(p);
}

static void on_moved(void *arg)
{
    struct played *p = arg;
    bool pauses = p->given / PIECE == p->fateful;
    most_borrowed = borrowed > most_borrowed ? borrowed : most_borrowed;
    if (!p->ended && !sender_is_full(p->sender) && !timer_running(&p->feed)) {
        timer_start(&p->feed, pauses ? PAUSE_MS : 0);
    }
}

static void feed(struct timer *timer)
{
    struct played *p = container_of(timer, struct played, feed);
    size_t at = p->given, size = 1 + dice(PIECE - 1);
    if (p->fate == IS_LEFT && at >= (size_t)p->fateful * PIECE) {
        leave(p);
        return;
    }
    size = size < p->size - at ? size : p->size - at;
    p->given += size;
    p->ended = size == 0;
    sender_append(p->sender, p->data + at, size);
}

static void begin(struct played *p, enum fate fate, size_t size)
{
    static const unsigned varying_bits[] = {0, 3, 255};
    json_auto_t *begun = json_pack("{s:i, s:b}", "piece_bytes", PIECE, "accepts_records", true);
    memset(p, 0, sizeof(*p));
    p->size = size;
    p->fate = fate;
    p->fateful = 1 + dice(PIECES_MAX - 2);
    p->attended = dice(2) == 0;
    p->refuses_records = dice(4) == 0;
    p->heard_ms = loop_now_ms(&v.loop);
    for (size_t i = 0, bits = 0; i < p->size; i++) {
        bits = i % PIECE == 0 ? varying_bits[dice(3)] : bits;
        p->data[i] = (uint8_t)(dice(256) & bits);
    }
    for (size_t i = 0; i < SENDER_LINES; i++) {
        p->lines[i].stream = p;
        timer_init(&p->lines[i].timer, &v.loop, decide);
    }
    p->sender = sender_new(&(struct sender_options){.loop = &v.loop,
                                                    .encoder_pool = &v.pools[0].base,
                                                    .borrowed = &borrowed,
                                                    .renew_ms = RENEW_MS,
                                                    .attended = p->attended,
                                                    .check_wait_ms = CHECK_MS,
                                                    .call = carry,
                                                    .link = link_of,
                                                    .moved = on_moved,
                                                    .ended = on_ended,
                                                    .arg = p},
                           begun);
    timer_init(&p->feed, &v.loop, feed);
    timer_start(&p->feed, 0);
}

/* @taken: what other streams have of the budget all the time. The first stream completes. */
static void run(unsigned seed, unsigned count, unsigned taken, size_t most)
{
    virtual_init(&v, seed);
    running = count;
    all_ended = false;
    borrowed = most_borrowed = taken;
    for (unsigned i = 0; i < count; i++) {
        size_t lacking = most == 0 || dice(2) == 0 ? 0 : dice(PIECE);
        begin(&streams[i], i > 0 ? dice(FATES) : COMPLETES, most - lacking);
    }
    virtual_until(&v, &all_ended);
    virtual_sleep(&v, PAUSE_MS); /* pieces that were being encoded are freed */
    check(timer_heap_first(&v.timers) == NULL);
    timer_heap_free(&v.timers);
    check_int(borrowed, taken);
    check(most_borrowed <= SENDER_BUDGET);
}

static void pieces_overtake_each_other(void **state)
{
    (void)state;
    run(1, 1, 0, PIECES_MAX * PIECE);
    check(streams[0].overtaken);
    check_int(most_borrowed, SENDER_PIECES - 1);
}

static void without_a_share_one_piece_is_sent_at_a_time(void **state)
{
    (void)state;
    run(1, 1, SENDER_BUDGET, PIECES_MAX * PIECE);
    check(!streams[0].overtaken);
    check_int(streams[0].awaited, 0);
}

static void a_stream_without_data_is_not_sealed(void **state)
{
    (void)state;
    run(1, 1, 0, 0);
    check_int(streams[0].seals, 0);
}

static void streams_end_in_any_way_and_return_their_share(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= 60; seed++) {
        run(seed, STREAMS, 0, PIECES_MAX * PIECE);
    }
}

TEST_MAIN(cmocka_unit_test(pieces_overtake_each_other),
          cmocka_unit_test(without_a_share_one_piece_is_sent_at_a_time),
          cmocka_unit_test(a_stream_without_data_is_not_sealed),
          cmocka_unit_test(streams_end_in_any_way_and_return_their_share))
