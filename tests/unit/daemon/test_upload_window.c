/* Uploads share a budget, and send their pieces to a played host that answers in any order, fails,
 * and refuses. As a real one, it takes no piece that would leave a gap. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/cache/upload_window.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "test.h"

enum { PIECE = 8192, PIECES_MAX = 24, UPLOADS = 4, SERVERS = 64, ANSWER_MS = 6 };
enum fate { COMPLETES, IS_REFUSED, IS_LEFT };

static struct sending {
    struct upload_window *window;
    uint8_t data[PIECES_MAX * PIECE];
    size_t size, given;
    bool ended;
    enum fate fate;
    unsigned fateful; /* the piece that is refused, or at which the client leaves */
    struct timer feed;
    /* What the host has seen. */
    unsigned admitted, asked_first;
    bool stored[PIECES_MAX], overtaken;
} uploads[UPLOADS];

static struct {
    struct loop *loop;
    struct pool *pool;
    struct http_server *server;
    unsigned port, seed, running, borrowed, most_borrowed;
    bool troubles;
} w;

/* --- the host ------------------------------------------------------------------------------- */

struct request {
    struct timer timer;
    struct http_req *req;
    struct sending *upload;
    unsigned number;
    bool has_body;
};

static unsigned dice(unsigned sides)
{
    return (unsigned)rand_r(&w.seed) % sides;
}

static size_t piece_size(const struct sending *u, unsigned number)
{
    size_t left = u->size - (size_t)number * PIECE;
    return left < PIECE ? left : PIECE;
}

static void piece_digest(const struct sending *u, unsigned number, uint8_t out[DIGEST_MAX])
{
    digest_of(DIGEST_SHA256, u->data + (size_t)number * PIECE, piece_size(u, number), out);
}

static void forget(struct http_req *req)
{
    struct request *r = http_data(req);
    if (r != NULL) {
        timer_stop(&r->timer);
        http_set_data(req, NULL);
        free(r);
    }
}

static void on_body(struct http_req *req, int status, const char *body, size_t size)
{
    struct request *r = http_data(req);
    if (status == 0) {
        check_int(size, piece_size(r->upload, r->number));
        check(memcmp(body, r->upload->data + (size_t)r->number * PIECE, size) == 0);
        r->has_body = true;
        timer_start(&r->timer, dice(3 * ANSWER_MS));
    }
}

static void store(struct http_req *req, struct sending *u, unsigned number)
{
    uint8_t sum[DIGEST_MAX];
    char hex[65], text[100];
    piece_digest(u, number, sum);
    hex_encode(sum, 32, hex);
    u->stored[number] = true;
    u->overtaken = u->overtaken || (number > 0 && !u->stored[number - 1]);
    http_reply(req, 200, NULL, text,
               (size_t)snprintf(text, sizeof(text), "{\"sha256\":\"%s\"}", hex));
}

/* It runs before the admission, and again after the body. */
static void decide(struct timer *timer)
{
    struct request *r = container_of(timer, struct request, timer), was = *r;
    struct sending *u = r->upload;
    bool fails = w.troubles && dice(8) == 0;
    bool refuses =
        u->fate == IS_REFUSED && r->number == u->fateful && (r->has_body || dice(2) == 0);
    if (!fails && !refuses && !r->has_body) {
        u->admitted += r->number == u->admitted;
        http_body_collect(r->req, PIECE, on_body);
        return;
    }
    forget(was.req);
    if (refuses) {
        http_reply(was.req, 413, NULL, "no room", 7);
    } else if (!fails) {
        store(was.req, u, was.number);
    } else if (dice(2) == 0) {
        http_cut(was.req);
    } else {
        http_reply(was.req, 503, NULL, NULL, 0);
    }
}

static void serve(void *arg, struct http_req *req)
{
    (void)arg;
    struct request *r = tsr_need(calloc(1, sizeof(*r)));
    r->req = req;
    r->upload = &uploads[http_path(req)[1] - '0'];
    r->number = (unsigned)strtoul(http_header(req, "X-Tessera-Piece"), NULL, 10);
    r->upload->asked_first += http_header(req, "Expect") != NULL;
    check(r->number <= r->upload->admitted);
    http_set_data(req, r);
    http_on_abort(req, forget);
    http_body_hear_out(req);
    timer_init(&r->timer, w.loop, decide);
    timer_start(&r->timer, dice(2));
}

/* --- the cache ------------------------------------------------------------------------------ */

static size_t server(void *arg, size_t n, char out[HTTP_PROXY_ADDRESS])
{
    (void)arg, (void)n;
    (void)snprintf(out, HTTP_PROXY_ADDRESS, "127.0.0.1:%u", w.port);
    return SERVERS;
}

static bool accepts(void *arg, const struct conn *conn)
{
    (void)arg, (void)conn;
    return true;
}

static struct tls *no_tls(void *arg)
{
    (void)arg;
    return NULL;
}

static void closed(void *arg)
{
    (void)arg;
    thread_pool_free(w.pool);
    uv_loop_stop(w.loop);
}

static void end(struct sending *u, enum fate fate)
{
    check_int(u->fate, fate);
    timer_stop(&u->feed);
    upload_window_free(&u->window);
    if (--w.running == 0) {
        http_server_close(w.server, 0, closed, NULL);
    }
}

static void put(void *arg, struct http_caller *caller, const char *fields, struct http_call call)
{
    struct sending *u = arg;
    buf_auto_t head = {0};
    check_ok(buf_printf(&head, "PUT /%d HTTP/1.1\r\nHost: x\r\n%sContent-Length: %zu\r\n\r\n",
                        (int)(u - uploads), fields, call.size));
    call.head = head.data;
    call.wait_ms = 60000;
    http_caller_start(caller, &call);
}

static void check_result(struct sending *u)
{
    uint8_t sum[DIGEST_MAX];
    char got[65], expected[65];
    struct digest *all = digest_new(DIGEST_SHA256);
    for (unsigned n = 0; (size_t)n * PIECE < u->size; n++) {
        check(u->stored[n]);
        piece_digest(u, n, sum);
        digest_update(all, sum, 32);
    }
    digest_final(all, sum);
    digest_free(all);
    hex_encode(sum, 32, expected);
    check_int(upload_window_result(u->window, got), u->size);
    check_str(got, expected);
}

static void moved(void *arg)
{
    struct sending *u = arg;
    w.most_borrowed = w.borrowed > w.most_borrowed ? w.borrowed : w.most_borrowed;
    if (upload_window_is_done(u->window)) {
        check_result(u);
        end(u, COMPLETES);
        return;
    }
    if (upload_window_is_idle(u->window) && dice(4) == 0) {
        upload_window_give_back(u->window);
    }
    if (!u->ended && !upload_window_is_full(u->window)) {
        timer_start(&u->feed, 0);
    }
}

static void failed(void *arg, struct http_kept_reply *reply)
{
    size_t size = 0;
    check_str(http_kept_body(reply, &size), "no room");
    http_kept_free(reply);
    end(arg, IS_REFUSED);
}

static void feed(struct timer *timer)
{
    struct sending *u = container_of(timer, struct sending, feed);
    size_t at = u->given, size = 1 + dice(PIECE - 1);
    if (u->fate == IS_LEFT && at >= (size_t)u->fateful * PIECE) {
        end(u, IS_LEFT);
        return;
    }
    size = size < u->size - at ? size : u->size - at;
    u->given += size;
    u->ended = size == 0;
    upload_window_append(u->window, u->data + at, size);
}

static void begin(struct sending *u, enum fate fate)
{
    struct http_caller *caller = http_caller_new(&(struct http_caller_options){
        .loop = w.loop, .server = server, .accepts = accepts, .tls = no_tls});
    memset(u, 0, sizeof(*u));
    u->size = PIECES_MAX * PIECE - (dice(2) == 0 ? 0 : dice(PIECE));
    u->fate = fate;
    u->fateful = dice(PIECES_MAX - 1);
    for (size_t i = 0; i < u->size; i++) {
        u->data[i] = (uint8_t)dice(256);
    }
    u->window = upload_window_new(&(struct upload_window_options){.loop = w.loop,
                                                                  .encoder_pool = w.pool,
                                                                  .caller = caller,
                                                                  .borrowed = &w.borrowed,
                                                                  .piece_bytes = PIECE,
                                                                  .put = put,
                                                                  .moved = moved,
                                                                  .failed = failed,
                                                                  .arg = u});
    http_caller_free(caller);
    timer_init(&u->feed, w.loop, feed);
    timer_start(&u->feed, 0);
}

/* @taken: what other uploads have of the budget all the time. */
static void run(unsigned seed, unsigned count, unsigned taken, bool troubles)
{
    w.seed = seed;
    w.running = count;
    w.borrowed = w.most_borrowed = taken;
    w.troubles = troubles;
    check_ok(uv_loop_create("window", &w.loop));
    check_ok(thread_pool_new("encoder", 1, &w.pool));
    check_ok(http_server_new(w.loop, NULL, serve, NULL, &w.server));
    check_ok(http_server_listen(w.server, "127.0.0.1:0", NULL, &w.port, NULL));
    for (unsigned i = 0; i < count; i++) {
        begin(&uploads[i], troubles && i > 0 ? dice(3) : COMPLETES);
    }
    uv_loop_run(w.loop);
    uv_loop_free(w.loop);
    check_int(w.borrowed, taken);
    check(w.most_borrowed <= UPLOAD_WINDOW_BUDGET);
}

/* The host's pauses are random, and a busy machine changes their order. */
static void pieces_overtake_each_other(void **state)
{
    (void)state;
    unsigned seed = 0;
    do {
        check(++seed < 50);
        run(seed, 1, 0, false);
        check(w.most_borrowed < UPLOAD_WINDOW_PIECES);
    } while (!uploads[0].overtaken || w.most_borrowed != UPLOAD_WINDOW_PIECES - 1);
}

static void without_a_share_one_piece_is_sent_at_a_time(void **state)
{
    (void)state;
    run(1, 1, UPLOAD_WINDOW_BUDGET, false);
    check(!uploads[0].overtaken);
    check_int(uploads[0].asked_first, 0);
}

static void uploads_end_in_any_way_and_return_their_share(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= 8; seed++) {
        run(seed, UPLOADS, 0, true);
    }
}

TEST_MAIN(cmocka_unit_test(pieces_overtake_each_other),
          cmocka_unit_test(without_a_share_one_piece_is_sent_at_a_time),
          cmocka_unit_test(uploads_end_in_any_way_and_return_their_share))
