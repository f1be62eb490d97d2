/* Connections on which nothing moves any more. The loop's clock is put forward, so nobody waits. */
#include "raw.h"

enum { TICK_MS = 10000, STALLED_MS = 3 * TICK_MS };

static uint64_t stalled(void)
{
    struct peer_counters now;
    peer_counters(&now);
    return now.stalled;
}

static void half_a_request_is_waited_for_for_half_a_minute(void **state)
{
    (void)state;
    struct world *w = world_new(64 << 20);
    struct raw silent, half, slow;
    uint8_t frame[FRAME_HEADER];
    uint64_t before = stalled();
    frame_encode(&(struct frame){.type = PEER_CONTROL, .call = 1, .body_size = 100}, frame);
    raw_open(w, &silent);
    raw_open(w, &half);
    raw_open(w, &slow);
    raw_send(w, &half, frame, sizeof(frame) - 1);
    raw_send(w, &slow, frame, sizeof(frame));
    run_for(w->loop, 20);
    for (uint64_t ms = 0; ms < STALLED_MS; ms += TICK_MS) {
        check(!half.ended);
        pass(w->loop, TICK_MS + 1);
        raw_send(w, &slow, frame, 1); /* a byte of the body */
        run_for(w->loop, 20);
    }
    pass(w->loop, TICK_MS + 1);
    test_run_until(w->loop, &half.ended, 5000);
    check_int(stalled() - before, 1);
    pass(w->loop, 20 * STALLED_MS);
    check(!silent.ended && !slow.ended); /* no request has begun; or its body still comes */
    raw_close(w, &silent);
    raw_close(w, &half);
    raw_close(w, &slow);
    world_free(w);
}

static void a_reader_that_takes_no_answer_is_left(void **state)
{
    (void)state;
    struct world *w = world_new(64 << 20);
    struct raw deaf;
    uint8_t frames[8][FRAME_HEADER];
    uint64_t before = stalled();
    for (unsigned i = 0; i < 8; i++) { /* more than the sockets take */
        frame_encode(&(struct frame){.type = PEER_CHUNK_GET, .call = i}, frames[i]);
    }
    raw_open(w, &deaf);
    conn_read_stop(deaf.conn);
    raw_send(w, &deaf, frames, sizeof(frames));
    run_for(w->loop, 100);
    unsigned taken = w->released;
    for (unsigned i = 0; i < 5 && stalled() == before; i++) {
        check_int(w->released, taken);
        pass(w->loop, TICK_MS + 1);
        run_for(w->loop, 20);
    }
    check_int(stalled() - before, 1);
    run_for(w->loop, 20);
    check(w->released > taken); /* the memory of the others is free again */
    raw_close(w, &deaf);
    world_free(w);
}

/* A host that is gone without a word: the next call must not wait for it. */
static void a_server_that_is_silent_for_5_s_is_left_when_a_call_times_out(void **state)
{
    (void)state;
    struct world *w = world_new(64 << 20);
    struct probe p;
    uint64_t before = stalled();
    for (uint64_t ms = 3000; ms <= 6000; ms += 3000) {
        probe_start(&p, w->net, 2, PEER_SEAL, text("x"), nothing(), ms);
        run_until_held(w, 1);
        pass(w->loop, ms + 1);
        test_run_until(w->loop, &p.done, 5000);
        check_code(p.status, TSR_ETIMEOUT);
        check_int(stalled() - before, ms > 5000);
        answer_all(w);
        probe_start(&p, w->net, 2, PEER_CONTROL, text("x"), nothing(), 0);
        test_run_until(w->loop, &p.done, 5000);
        check_ok(p.status);
    }
    world_free(w);
}

static void put_start(struct world *w, struct probe *p)
{
    probe_start(p, w->net, 2, PEER_CHUNK_PUT, text("x"), (struct peer_bytes){w->chunk, CHUNK},
                TICK_MS);
}

/* The server takes one chunk at a time, and needs six seconds for each. */
static void a_call_waits_for_as_long_as_the_calls_ahead_of_it_move(void **state)
{
    (void)state;
    struct world *w = world_new(1);
    struct probe p[6];
    for (size_t i = 0; i < array_len(p); i++) {
        put_start(w, &p[i]);
    }
    for (size_t i = 0; i < array_len(p); i++) {
        run_until_held(w, 1);
        pass(w->loop, 6000);
        answer_one(w);
        test_run_until(w->loop, &p[i].done, 5000);
        check_ok(p[i].status);
    }
    world_free(w);
}

static void a_stuck_call_times_out_although_later_calls_move(void **state)
{
    (void)state;
    struct world *w = world_new(64 << 20);
    struct probe stuck, later;
    put_start(w, &stuck);
    run_until_held(w, 1);
    run_for(w->loop, 600); /* the client sees that its request has arrived */
    for (unsigned i = 0; i < 4 && !stuck.done; i++) {
        pass(w->loop, 3000);
        probe_start(&later, w->net, 2, PEER_CHUNK_GET, text("x"), nothing(), TICK_MS);
        test_run_until(w->loop, &later.done, 5000);
        check_ok(later.status);
    }
    check(stuck.done);
    check_code(stuck.status, TSR_ETIMEOUT);
    world_free(w);
}

/* The second chunk is larger than the sockets' buffers, so it is canceled while it is written. */
static void a_canceled_upload_does_not_end_the_others(void **state)
{
    (void)state;
    struct world *w = world_new(1);
    struct probe first, canceled, last;
    char *body = malloc(PEER_BODY_MAX);
    assert_non_null(body);
    memset(body, 'b', PEER_BODY_MAX);
    put_start(w, &first);
    probe_start(&canceled, w->net, 2, PEER_CHUNK_PUT, text("x"),
                (struct peer_bytes){body, PEER_BODY_MAX}, 0);
    put_start(w, &last);
    run_until_held(w, 1);
    peer_call_cancel(w->net, &canceled.call);
    test_run_until(w->loop, &canceled.done, 5000);
    check_code(canceled.status, TSR_ECANCELED);
    memset(body, 0, PEER_BODY_MAX);

    answer_one(w);
    run_until_held(w, 1);
    check_int(w->held[0]->body.size, PEER_BODY_MAX);
    check_int(((const char *)w->held[0]->body.data)[PEER_BODY_MAX - 1], 'b');
    answer_one(w);
    run_until_held(w, 1);
    answer_one(w);
    test_run_until(w->loop, &last.done, 5000);
    check_ok(first.status);
    check_ok(last.status);
    free(body);
    world_free(w);
}

TEST_MAIN(cmocka_unit_test(a_call_waits_for_as_long_as_the_calls_ahead_of_it_move),
          cmocka_unit_test(a_stuck_call_times_out_although_later_calls_move),
          cmocka_unit_test(a_canceled_upload_does_not_end_the_others),
          cmocka_unit_test(half_a_request_is_waited_for_for_half_a_minute),
          cmocka_unit_test(a_reader_that_takes_no_answer_is_left),
          cmocka_unit_test(a_server_that_is_silent_for_5_s_is_left_when_a_call_times_out))
