/* What HELLO agrees on: bodies without their zeros, and requests that announce another one. Both
 * ends of a connection may know these, or not. */
#include "peer/packed.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/metric.h"
#include "world.h"

/* Sparse bodies of any size, in pieces of any size, come out as they were. */
static void a_packed_body_comes_out_as_it_went_in(void **state)
{
    (void)state;
    enum { BYTES = 300 * 1024 };
    uint8_t *body = malloc(BYTES), *out = malloc(BYTES), *wire = malloc(2 * BYTES);
    srandom(11);
    unsigned packed = 0;
    for (unsigned round = 0; round < 300; round++) {
        size_t size = (size_t)random() % BYTES + 1;
        memset(body, 0, BYTES);
        memset(out, 0xee, BYTES);
        for (long n = random() % 30 + 1; n > 0; n--) {
            size_t at = (size_t)random() % size, length = (size_t)random() % 20000;
            memset(body + at, (int)random() | 1, length < size - at ? length : size - at);
        }
        size_t wire_size = packed_size(body, size);
        if (wire_size == 0) {
            continue;
        }
        packed++;
        check(wire_size < size);
        packed_write(body, size, wire);
        struct unpacker u = {0};
        for (size_t at = 0; at < wire_size;) {
            size_t n = (size_t)random() % 9000 + 1;
            n = n < wire_size - at ? n : wire_size - at;
            check_ok(unpacker_feed(&u, out, size, wire + at, n));
            at += n;
        }
        check_ok(unpacker_end(&u, out, size));
        check_mem(out, body, size);
    }
    check(packed > 100);
    free(body);
    free(out);
    free(wire);
}

static int unpack(const void *wire, size_t size, size_t body_size)
{
    uint8_t body[64];
    struct unpacker u = {0};
    int rv = unpacker_feed(&u, body, body_size, wire, size);
    return rv != 0 ? rv : unpacker_end(&u, body, body_size);
}

static void a_run_outside_of_its_body_is_refused(void **state)
{
    (void)state;
    check_ok(unpack("\2\0\0\0\2\0\0\0ab", 10, 4));
    check_code(unpack("\2\0\0\0\2\0\0\0ab", 10, 3), TSR_EPROTO);
    check_code(unpack("\5\0\0\0\1\0\0\0a", 9, 4), TSR_EPROTO);
    check_code(unpack("\1\0\0\0\xff\xff\xff\xff!", 9, 4), TSR_EPROTO);
    check_code(unpack("\1\0\0\0\0\0\0\0", 8, 4), TSR_EPROTO);     /* an empty run */
    check_code(unpack("\0\0\0\0\2\0\0\0a", 9, 4), TSR_EPROTO);    /* cut off in a run, */
    check_code(unpack("\0\0\0\0\1\0\0\0a\0", 10, 4), TSR_EPROTO); /* and in a head */
}

/* Of 4 MiB with 8 KiB of data in it, either way. */
static void zeros_do_not_travel(void **state)
{
    (void)state;
    struct world *w = world_new(64 << 20);
    memset(w->chunk, 0, CHUNK);
    memset(w->chunk + CHUNK / 2, 'd', 8192);
    w->chunk[CHUNK - 1] = 'z';
    int64_t before = metric_get(METRIC_peer_bytes_in_total);
    struct probe put, get;
    probe_start(&put, w->net, 2, PEER_CHUNK_HAVE, text("put"), (struct peer_bytes){w->chunk, CHUNK},
                0);
    test_run_until(w->loop, &put.done, 10000);
    probe_start(&get, w->net, 2, PEER_CHUNK_GET, text("get"), nothing(), 0);
    test_run_until(w->loop, &get.done, 10000);
    const struct probe *both[] = {&put, &get};
    for (unsigned i = 0; i < 2; i++) {
        check_ok(both[i]->status);
        check_int(both[i]->body_size, CHUNK);
        check_int(both[i]->first, 0);
        check_int(both[i]->last, 'z');
    }
    check(metric_get(METRIC_peer_bytes_in_total) - before < 64 * 1024); /* three bodies */
    world_free(w);
}

/* --- requests that announce another one ----------------------------------------------------- */

static void announce_more(struct world *w, struct probe *p)
{
    *p = (struct probe){.call = {.host_id = 2,
                                 .type = PEER_CHUNK_PUT,
                                 .body = {w->chunk, CHUNK},
                                 .more = true,
                                 .cb = probe_cb,
                                 .arg = p}};
    peer_call_start(w->net, &p->call);
}

/* A handler that waited for a request which the server does not read would wait in vain. */
static void more_is_announced_only_while_the_server_has_memory_for_it(void **state)
{
    (void)state;
    struct world *w = world_new(2 * CHUNK);
    struct probe first, second;
    announce_more(w, &first);
    announce_more(w, &second);
    run_until_held(w, 2);
    check(w->held[0]->more);
    check(!w->held[1]->more);
    answer_all(w);
    test_run_until(w->loop, &second.done, 10000);
    world_free(w);
}

static void with_batches_a_server_borrows_the_memory_that_others_leave(void **state)
{
    (void)state;
    if (!digest_batch_force(true)) {
        skip();
    }
    struct world *w = world_new(CHUNK), *idle = world_new(2 * CHUNK);
    struct probe puts[4];
    for (size_t i = 0; i < array_len(puts); i++) {
        announce_more(w, &puts[i]);
    }
    run_until_held(w, 3);
    check(w->held[1]->more);
    check(!w->held[2]->more);
    answer_all(w);
    run_until_held(w, 1);
    answer_all(w);
    test_run_until(w->loop, &puts[3].done, 10000);
    check_int(w->held_bytes_max, 3 * CHUNK);
    world_free(w);
    world_free(idle);
    (void)digest_batch_force(false);
}

/* --- a host of the first release ------------------------------------------------------------ */

struct old_host {
    struct listener *listener;
    struct conn *conn;
    struct frame_stream stream;
    struct conn_write write;
    uint8_t reply[FRAME_HEADER], *body;
    unsigned hellos, bodies;
    size_t body_size;
    bool closed;
};

static void old_written_cb(struct conn_write *write, int status)
{
    (void)write;
    (void)status;
}

/* It knows no HELLO, and no flags in a request. */
static void old_answer(struct old_host *h)
{
    const struct frame *f = &h->stream.frame;
    bool hello = f->type == PEER_HELLO;
    h->hellos += hello;
    h->bodies += !hello;
    check_int(h->stream.header[3], 0);
    frame_encode(
        &(struct frame){
            .type = f->type, .reply = true, .code = hello ? TSR_ENOTSUP : 0, .call = f->call},
        h->reply);
    h->write = (struct conn_write){
        .cb = old_written_cb, .iov = {{h->reply, FRAME_HEADER}}, .iov_count = 1, .fd = -1};
    conn_write(h->conn, &h->write);
}

static void old_read_cb(struct conn *conn, void *arg, int status, const void *data, size_t size)
{
    struct old_host *h = arg;
    const uint8_t *at = data;
    (void)conn;
    while (status == 0) {
        int event = frame_stream_feed(&h->stream, &at, &size);
        if (event == FRAME_READY) {
            h->body_size = h->stream.frame.body_size;
            frame_stream_place(&h->stream, NULL, h->body_size == CHUNK ? h->body : NULL);
        } else if (event == FRAME_COMPLETE) {
            old_answer(h);
        } else {
            check_int(event, FRAME_MORE);
            return;
        }
    }
}

static void old_accept_cb(struct listener *listener, void *arg, struct conn *conn)
{
    struct old_host *h = arg;
    (void)listener;
    h->conn = conn;
    frame_stream_init(&h->stream);
    conn_read_start(conn, old_read_cb, h);
}

static void old_closed_cb(struct conn *conn, void *arg)
{
    (void)conn;
    *(bool *)arg = true;
}

static void a_host_of_the_first_release_gets_whole_bodies(void **state)
{
    (void)state;
    struct world *w = world_new(64 << 20);
    struct old_host old = {.body = malloc(CHUNK)};
    struct err err = {0};
    check_ok(listener_open(w->loop, "127.0.0.1:0", w->server_tls, old_accept_cb, &old,
                           &old.listener, &err));
    w->port = listener_port(old.listener);
    memset(w->chunk, 0, CHUNK);
    w->chunk[CHUNK - 1] = 'z';
    struct probe put;
    announce_more(w, &put);
    test_run_until(w->loop, &put.done, 10000);
    check_ok(put.status);
    check_int(old.hellos, 1);
    check_int(old.bodies, 1);
    check_mem(old.body, w->chunk, CHUNK);
    conn_close(old.conn, old_closed_cb, &old.closed);
    test_run_until(w->loop, &old.closed, 5000);
    listener_close(old.listener);
    free(old.body);
    world_free(w);
}

TEST_MAIN(cmocka_unit_test(a_packed_body_comes_out_as_it_went_in),
          cmocka_unit_test(a_run_outside_of_its_body_is_refused),
          cmocka_unit_test(zeros_do_not_travel),
          cmocka_unit_test(with_batches_a_server_borrows_the_memory_that_others_leave),
          cmocka_unit_test(more_is_announced_only_while_the_server_has_memory_for_it),
          cmocka_unit_test(a_host_of_the_first_release_gets_whole_bodies))
