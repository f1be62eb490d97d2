/* How far a download reads ahead, and what it does without memory. These hosts have no shared
 * chunks, so each chunk stays in its buffer. */
#include "cluster.h"

static struct cluster c;
static const uint64_t three[3] = {1, 2, 3};
static const uint64_t image_size = 21 * TEST_CHUNK + 1234;
static struct chunk_id id;

static int setup(void **state)
{
    (void)state;
    cluster_init(&c, 31);
    id = cluster_store(&c, 1, 1, image_size, three, 3);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_end(&c);
    return 0;
}

static struct replica_reader *opened(unsigned host, uint64_t offset, bool files, struct download *d)
{
    struct replica_reader *r;
    *d = (struct download){.c = &c};
    check_ok(replica_reader_open(&c.ctx[host], &id, offset, UINT64_MAX, three, 3, files,
                                 download_opened, d, &r));
    virtual_until(&c.v, &d->opened);
    check_ok(d->status);
    check_int(d->size, image_size);
    return r;
}

static void take(struct replica_reader *r, struct download *d)
{
    d->got = false;
    replica_reader_next(r, download_got, d);
    virtual_until(&c.v, &d->got);
    check_ok(d->status);
}

static size_t in_use(unsigned host)
{
    cluster_settle(&c);
    return bufpool_in_use(c.ctx[host].relay_buffers);
}

static void five_chunks_are_read_ahead(void **state)
{
    (void)state;
    struct download d;
    struct replica_reader *r = opened(4, 0, false, &d);
    check_int(in_use(4), 4); /* one of them is zero */
    for (unsigned i = 0; i < 6; i++) {
        take(r, &d);
        check_int(d.piece.size, TEST_CHUNK);
        check(!d.piece.file);
        check((d.piece.chunk != NULL) == (i != 3));
        check(in_use(4) >= 3 && in_use(4) <= 4);
    }
    replica_reader_close(r);
    check_int(in_use(4), 0);
    r = opened(4, 1, false, &d);
    take(r, &d);
    check_int(d.piece.size, TEST_CHUNK - 1);
    check(d.piece.chunk == NULL); /* it is a part of one */
    replica_reader_close(r);
}

/* More only while half of all buffers are free. */
static void beside_others_a_new_reader_has_one_buffer_and_a_fast_one_two(void **state)
{
    (void)state;
    static const struct {
        unsigned others, first, fast;
    } table[] = {{4, 4, 4}, {5, 3, 3}, {7, 1, 2}, {8, 1, 2}, {BUFFERS - 2, 1, 2}};
    struct bufpool *pool = c.ctx[4].relay_buffers;
    for (unsigned n = 0; n < array_len(table); n++) {
        void *taken[BUFFERS];
        struct download d;
        for (unsigned i = 0; i < table[n].others; i++) {
            taken[i] = bufpool_get(pool);
        }
        struct replica_reader *r = opened(4, 0, false, &d);
        take(r, &d);
        virtual_sleep(&c.v, 10);
        check_int(bufpool_in_use(pool), table[n].others + table[n].first);
        take(r, &d);
        virtual_sleep(&c.v, 10);
        check_int(bufpool_in_use(pool), table[n].others + table[n].fast);
        replica_reader_close(r);
        for (unsigned i = 0; i < table[n].others; i++) {
            bufpool_put(pool, taken[i]);
        }
    }
}

static void a_slow_client_has_two_chunks(void **state)
{
    (void)state;
    struct download d;
    struct replica_reader *r = opened(4, 0, false, &d);
    for (unsigned i = 0; i < 5; i++) {
        take(r, &d);
        virtual_sleep(&c.v, 1000);
    }
    check_int(in_use(4), 2);
    take(r, &d);
    take(r, &d); /* now it is fast again */
    check(in_use(4) >= 3);
    replica_reader_close(r);
}

static bool keep_piece(void *arg, size_t *again_out)
{
    (void)again_out;
    ++*(unsigned *)arg;
    return false;
}

static void a_client_may_be_slow_while_there_are_buffers(void **state)
{
    (void)state;
    struct download d;
    void *taken[BUFFERS];
    unsigned asked = 0, n = 0;
    struct replica_reader *r = opened(4, 0, false, &d);
    replica_reader_on_wanted(r, keep_piece, &asked);
    take(r, &d);
    virtual_sleep(&c.v, 10000);
    check_int(asked, 0);
    while (bufpool_in_use(c.ctx[4].relay_buffers) < BUFFERS) {
        taken[n++] = bufpool_get(c.ctx[4].relay_buffers);
    }
    struct download other;
    uint64_t from = loop_now_ms(&c.v.loop);
    struct replica_reader *s = opened(4, 0, false, &other);
    take(s, &other);
    check(asked > 0 && loop_now_ms(&c.v.loop) - from < 250);
    take(r, &d); /* and goes on */
    check_int(((const uint8_t *)d.piece.data)[9], image_byte(1, TEST_CHUNK + 9));
    replica_reader_close(r);
    replica_reader_close(s);
    while (n > 0) {
        bufpool_put(c.ctx[4].relay_buffers, taken[--n]);
    }
}

static void *waited_for;

static void waiter_cb(struct bufpool_waiter *waiter, void *buffer)
{
    (void)waiter;
    waited_for = buffer;
}

enum { WAITERS = 8 };
static void *handed[WAITERS]; /* what the waiters got */
static unsigned handed_count;

static void take_handed(struct bufpool_waiter *waiter, void *buffer)
{
    (void)waiter;
    handed[handed_count++] = buffer;
}

/* More wait than its memory is enough for, so they go on waiting. */
static void a_client_that_keeps_its_piece_loses_all_else(void **state)
{
    (void)state;
    struct bufpool *pool = c.ctx[4].relay_buffers;
    struct bufpool_waiter waiters[WAITERS];
    struct download d;
    void *taken[BUFFERS];
    unsigned asked = 0, n = 0;
    struct replica_reader *r = opened(4, 0, false, &d);
    replica_reader_on_wanted(r, keep_piece, &asked);
    take(r, &d);
    (void)in_use(4);
    while (bufpool_in_use(pool) < BUFFERS) {
        taken[n++] = bufpool_get(pool);
    }
    handed_count = 0;
    for (unsigned i = 0; i < WAITERS; i++) {
        waiters[i] = (struct bufpool_waiter){.cb = take_handed};
        list_init(&waiters[i].node);
        bufpool_wait(pool, &waiters[i]);
    }
    virtual_sleep(&c.v, 10000);
    check_int(handed_count, BUFFERS - n - 1); /* it keeps the piece that it has */
    check(bufpool_wanted(pool));
    check(asked > 0);
    for (unsigned i = 0; i < WAITERS; i++) {
        bufpool_unwait(pool, &waiters[i]);
    }
    while (handed_count > 0) {
        bufpool_put(pool, handed[--handed_count]);
    }
    while (n > 0) {
        bufpool_put(pool, taken[--n]);
    }
    take(r, &d); /* and goes on */
    check_int(((const uint8_t *)d.piece.data)[9], image_byte(1, TEST_CHUNK + 9));
    replica_reader_close(r);
}

/* A chunk that nobody had is asked for again after the client has given its memory up. */
static void a_client_that_stalls_does_not_see_a_short_failure(void **state)
{
    (void)state;
    struct bufpool *pool = c.ctx[4].relay_buffers;
    struct bufpool_waiter waiter = {.cb = waiter_cb};
    struct download d;
    void *taken[BUFFERS];
    unsigned asked = 0, n = 0;
    uint64_t at = 2 * TEST_CHUNK;
    struct replica_reader *r = opened(4, 0, false, &d);
    replica_reader_on_wanted(r, keep_piece, &asked);
    take(r, &d);
    (void)in_use(4);
    for (unsigned host = 1; host <= 3; host++) {
        sim_peers_down(c.peers, host, true);
    }
    take(r, &d); /* and the sixth chunk is asked for, in vain */
    virtual_sleep(&c.v, 1500);
    while (bufpool_in_use(pool) < BUFFERS) {
        taken[n++] = bufpool_get(pool);
    }
    list_init(&waiter.node);
    bufpool_wait(pool, &waiter);
    virtual_sleep(&c.v, 2000);
    check(asked > 0);
    bufpool_put(pool, waited_for);
    check_int(bufpool_in_use(pool), n + 1); /* the client keeps its piece */
    while (n > 0) {
        bufpool_put(pool, taken[--n]);
    }
    sim_peers_heal(c.peers);
    do {
        take(r, &d);
        at += d.piece.size;
    } while (d.piece.size > 0);
    check_int(at, image_size);
    take(r, &d); /* whoever asks again is told again */
    check_int(d.piece.size, 0);
    replica_reader_close(r);
}

/* A second after the first round. A host that has just restarted is not missed. */
static void whoever_cannot_be_reached_is_asked_twice(void **state)
{
    (void)state;
    struct chunks *own = c.ctx[4].chunks;
    for (unsigned round = 0; round < 4; round++) {
        unsigned back = round % 2;
        struct download d;
        c.ctx[4].chunks = round < 2 ? own : NULL; /* a witness has no store to look into first */
        struct replica_reader *r = opened(4, 0, false, &d);
        (void)in_use(4);
        for (unsigned host = 1; host <= 3; host++) {
            sim_peers_down(c.peers, host, true);
        }
        uint64_t from = loop_now_ms(&c.v.loop);
        take(r, &d);
        take(r, &d); /* now the sixth chunk is asked for */
        virtual_sleep(&c.v, 900);
        sim_peers_down(c.peers, 2, back == 0);
        for (unsigned n = 2; n < 5; n++) {
            take(r, &d);
        }
        d.got = false;
        replica_reader_next(r, download_got, &d);
        virtual_until(&c.v, &d.got);
        check_code(d.status, back != 0 ? 0 : TSR_EUNAVAILABLE);
        check_int(loop_now_ms(&c.v.loop) - from, 1000);
        replica_reader_close(r);
        sim_peers_heal(c.peers);
    }
    c.ctx[4].chunks = own;
}

struct counted {
    peer_handler_fn fn;
    void *arg;
    unsigned calls;
};

static void count_call(void *arg, struct peer_request *req)
{
    struct counted *counted = arg;
    counted->calls++;
    counted->fn(counted->arg, req);
}

/* The first one is preferred, but not while it is busier than others. */
static void calls_that_run_at_once_go_to_different_hosts(void **state)
{
    (void)state;
    struct counted counted[HOSTS + 1] = {0};
    struct peer_service before[HOSTS + 1];
    struct download d;
    for (unsigned host = 1; host <= 3; host++) {
        before[host] = c.services[host];
        counted[host].fn = c.services[host].handlers[PEER_CHUNK_GET].fn;
        counted[host].arg = c.services[host].handlers[PEER_CHUNK_GET].arg;
        c.services[host].handlers[PEER_CHUNK_GET].fn = count_call;
        c.services[host].handlers[PEER_CHUNK_GET].arg = &counted[host];
    }
    sim_peers_delay(c.peers, 1, 1);
    struct replica_reader *r = opened(4, 0, false, &d);
    (void)in_use(4);
    check_int(counted[1].calls, 2); /* four chunks at once */
    check_int(counted[2].calls, 1);
    check_int(counted[3].calls, 1);
    do {
        take(r, &d);
        cluster_settle(&c);
    } while (d.piece.size > 0);
    replica_reader_close(r);
    check_int(counted[1].calls, 15); /* then one at a time */
    check_int(counted[2].calls, 1);
    check_int(counted[3].calls, 1);
    for (unsigned host = 1; host <= 3; host++) {
        c.services[host] = before[host];
    }
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(CASE(five_chunks_are_read_ahead),
          CASE(beside_others_a_new_reader_has_one_buffer_and_a_fast_one_two),
          CASE(a_slow_client_has_two_chunks), CASE(a_client_may_be_slow_while_there_are_buffers),
          CASE(a_client_that_keeps_its_piece_loses_all_else),
          CASE(a_client_that_stalls_does_not_see_a_short_failure),
          CASE(calls_that_run_at_once_go_to_different_hosts),
          CASE(whoever_cannot_be_reached_is_asked_twice))
