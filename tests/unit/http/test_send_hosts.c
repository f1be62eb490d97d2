/* The choice of a host for each piece, with three senders on a virtual clock. */
#include "tessera/http/send_hosts.h"
#include "test.h"

enum { HOSTS = 3, SENDERS = 3, PIECE = 32 << 20, STEP_MS = 100, NEVER = 1 << 30 };

struct outcome {
    uint64_t took_ms;
    unsigned stored[HOSTS], taken_back;
};

/* A piece takes @piece_ms on its host. */
static struct outcome upload(unsigned pieces, const uint64_t piece_ms[HOSTS])
{
    struct send_hosts h;
    struct send_attempt attempts[SENDERS];
    struct outcome o = {0};
    bool busy[SENDERS] = {false};
    send_hosts_init(&h, HOSTS);
    for (unsigned waiting = pieces; pieces > 0; o.took_ms += STEP_MS) {
        check(o.took_ms < NEVER / 100);
        for (unsigned i = 0; i < SENDERS; i++) {
            struct send_attempt *a = &attempts[i];
            bool stored = busy[i] && o.took_ms - a->began_ms >= piece_ms[a->host];
            if (stored || (busy[i] && send_hosts_overdue(&h, a, o.took_ms))) {
                send_hosts_end(&h, a, stored, o.took_ms);
                busy[i] = false;
                o.stored[a->host] += stored;
                o.taken_back += !stored;
                pieces -= stored;
                waiting += !stored;
            }
            if (!busy[i] && waiting > 0) {
                check(send_hosts_begin(&h, o.took_ms, a));
                a->bytes = PIECE;
                busy[i] = true;
                waiting--;
            }
        }
    }
    send_hosts_close(&h);
    return o;
}

static void the_fast_hosts_set_the_pace(void **state)
{
    static const struct {
        unsigned pieces;
        uint64_t piece_ms[HOSTS], most_ms;
        unsigned taken_back;
    } rows[] = {
        {90, {500, 500, 500}, 15100, 0},
        {90, {500, 1500, 500}, 20000, 0},        /* it gets fewer */
        {90, {60000, 500, 500}, 17500, 1},       /* the first one is slow */
        {90, {500, NEVER, NEVER}, 19000, 2},     /* two are silent */
        {2, {500, NEVER, 500}, 6000, 1},         /* the last piece */
        {600, {500, 500, NEVER}, 105000, 2},     /* it is tried again after a minute */
        {9, {100000, 200000, 90000}, 500000, 0}, /* the client's line is slow */
    };
    (void)state;
    for (size_t i = 0; i < array_len(rows); i++) {
        struct outcome o = upload(rows[i].pieces, rows[i].piece_ms);
        assert_in_range(o.took_ms, 0, rows[i].most_ms);
        check_int(o.taken_back, rows[i].taken_back);
    }
    check_int(upload(90, rows[0].piece_ms).stored[2], 30);
}

static void store_one(struct send_hosts *h, unsigned host, int64_t bytes, uint64_t took_ms)
{
    struct send_attempt a;
    check(send_hosts_begin(h, 0, &a));
    check_int(a.host, host);
    a.bytes = bytes;
    send_hosts_end(h, &a, true, took_ms);
}

static void a_small_piece_is_no_measure_for_a_large_one(void **state)
{
    struct send_hosts h;
    struct send_attempt a;
    (void)state;
    send_hosts_init(&h, 2);
    store_one(&h, 0, 65536, 100);
    check(send_hosts_begin(&h, 0, &a));
    a.bytes = PIECE;
    check(!send_hosts_overdue(&h, &a, 60000));
    store_one(&h, 0, PIECE, 1000);
    store_one(&h, 0, 0, 10);
    check(!send_hosts_overdue(&h, &a, 7000));
    check(send_hosts_overdue(&h, &a, 7001));
    send_hosts_close(&h);
}

static void a_slow_host_is_waited_for_when_the_others_have_failed(void **state)
{
    struct send_hosts h;
    struct send_attempt a;
    (void)state;
    send_hosts_init(&h, 2);
    store_one(&h, 0, PIECE, 100);
    check(send_hosts_begin(&h, 0, &a));
    check(send_hosts_overdue(&h, &a, 5000));
    send_hosts_end(&h, &a, false, 5000);
    send_hosts_fail(&h, 0);
    check(send_hosts_begin(&h, 5000, &a));
    check_int(a.host, 1);
    check(!send_hosts_overdue(&h, &a, NEVER));
    send_hosts_fail(&h, 1);
    check(!send_hosts_begin(&h, NEVER, &a));
    send_hosts_close(&h);
}

static void a_host_that_is_avoided_comes_after_all_others(void **state)
{
    struct send_hosts h;
    struct send_attempt a;
    (void)state;
    send_hosts_init(&h, 2);
    send_hosts_avoid(&h, 1);
    for (unsigned i = 0; i < 3; i++) {
        check(send_hosts_begin(&h, NEVER, &a));
        check_int(a.host, 0);
    }
    send_hosts_fail(&h, 0);
    check(send_hosts_begin(&h, NEVER, &a));
    check_int(a.host, 1);
    send_hosts_close(&h);
}

TEST_MAIN(cmocka_unit_test(a_host_that_is_avoided_comes_after_all_others),
          cmocka_unit_test(the_fast_hosts_set_the_pace),
          cmocka_unit_test(a_small_piece_is_no_measure_for_a_large_one),
          cmocka_unit_test(a_slow_host_is_waited_for_when_the_others_have_failed))
