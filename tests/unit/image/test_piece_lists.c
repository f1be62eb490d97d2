/* What hosts exchange about an upload does not grow with the pieces that have arrived. */
#include "site.h"

enum { PIECES = 120 };

static peer_handler_fn serve_list;
static void (*send_reply)(struct peer_request *req, int code, struct peer_bytes head,
                          struct peer_bytes body);
static size_t listed_bytes;

static void count_reply(struct peer_request *req, int code, struct peer_bytes head,
                        struct peer_bytes body)
{
    listed_bytes += req->head.size + body.size;
    send_reply(req, code, head, body);
}

static void count_list(void *arg, struct peer_request *req)
{
    send_reply = req->reply;
    req->reply = count_reply;
    serve_list(arg, req);
}

static int setup(void **state)
{
    site_open(state);
    s.w.limits.image_size_cap = PIECES * PIECE;
    for (unsigned id = 1; id <= HOSTS; id++) {
        serve_list = s.w.c.services[id].handlers[PEER_PIECE_LIST].fn;
        s.w.c.services[id].handlers[PEER_PIECE_LIST].fn = count_list;
    }
    return 0;
}

/* Returns the bytes of the lists meanwhile. */
static size_t put_range(const struct upload_ids *u, uint32_t first, uint32_t end, uint64_t pause_ms)
{
    listed_bytes = 0;
    for (uint32_t number = first; number < end; number++) {
        check_ok(put(1 + number % HOSTS, u, number, 1));
        virtual_sleep(&s.w.c.v, pause_ms);
    }
    return listed_bytes;
}

static void late_pieces_cost_as_much_as_early_ones(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    start(&u, PIECES * PIECE);
    check_ok(put(1, &u, 0, 2));
    (void)put_range(&u, 1, 8, 0);
    size_t early = put_range(&u, 8, 16, 10000);
    (void)put_range(&u, 16, PIECES - 8, 0);
    virtual_sleep(&s.w.c.v, 5000);
    check(put_range(&u, PIECES - 8, PIECES, 10000) < early * 11 / 10);
    check_int(atomic_load(&s.hosts[checking()].slots[0].bytes), u.size); /* it has kept up */
    check_ok(put(2, &u, 0, 1)); /* replaced, far behind the window */
    check_ok(seal(1, &u, NULL));
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

/* Wherever a piece arrives between two lists, the assembly reads it long before the next one. */
static void a_piece_wakes_the_assembly(void **state)
{
    (void)state;
    enum { COUNT = 12, SOON_MS = 100 };
    struct upload_ids u = {0};
    start(&u, COUNT * PIECE);
    for (uint32_t number = 0; number < COUNT; number++) {
        virtual_sleep(&s.w.c.v, 1000 + 25 * number);
        (void)put_range(&u, number, number + 1, SOON_MS);
        check_int(atomic_load(&s.hosts[checking()].slots[0].bytes), (number + 1) * PIECE);
    }
}

static void a_supervisor_that_is_being_woken_closes_afterwards(void **state)
{
    (void)state;
    bool closed = false;
    pieces_supervisor_wake(&s.hosts[1]);
    pieces_supervisor_close(s.supervisors[1], set_true, &closed);
    check(!closed);
    virtual_until(&s.w.c.v, &closed);
    pieces_supervisor_free(s.supervisors[1]);
    check(atomic_load(&s.hosts[1].to_wake) == NULL);
    check_ok(pieces_supervisor_new(&s.ctx[1], &s.supervisors[1]));
}

static void take_set(void *out, int status, struct piece_set *set)
{
    check_ok(status);
    *(struct piece_set *)out = *set;
    set->found = NULL;
}

/* A bit for the id of each host that has the newest version of a piece. */
static unsigned holders(const struct piece_set *set, uint32_t number)
{
    unsigned ids = 0;
    for (size_t i = 0; i < set->host_count; i++) {
        ids |= (unsigned)(set->found[number - set->first].hosts >> i & 1) << set->hosts[i];
    }
    return ids;
}

static void compare_lists(unsigned host, const struct pieces_upload *upload, uint32_t first)
{
    struct piece_set all = {0}, own = {0}, range = {0};
    (void)pieces_list(&s.ctx[host], upload, take_set, &all);
    (void)pieces_list_own(&s.ctx[host], upload, take_set, &own);
    (void)pieces_list_range(&s.ctx[host], upload, first, 9, take_set, &range);
    while (all.found == NULL || own.found == NULL || range.found == NULL) {
        check(virtual_step(&s.w.c.v, UINT64_MAX));
    }
    check_int(own.host_count, all.host_count);
    for (uint32_t number = 0; number < upload->count; number++) {
        if (((holders(&all, number) | holders(&own, number)) >> host & 1) != 0) {
            check_int(holders(&own, number), holders(&all, number));
        }
        if (number >= first && number < first + 9) {
            check_int(holders(&range, number), holders(&all, number));
        }
    }
    piece_set_free(&all);
    piece_set_free(&own);
    piece_set_free(&range);
}

/* Random pieces, some of them sent twice. */
static void short_lists_agree_with_the_whole_one(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    struct pieces_upload upload;
    start(&u, 40 * PIECE);
    check_ok(pieces_find(&s.ctx[1], NULL, u.id, &upload, NULL));
    for (unsigned step = 0; step < 60; step++) {
        uint32_t number = (uint32_t)(virtual_random(&s.w.c.v) % upload.count);
        check_ok(put(1 + step % HOSTS, &u, number, step));
        virtual_sleep(&s.w.c.v, 100);
        for (unsigned host = 1; host <= HOSTS; host++) {
            compare_lists(host, &upload, number);
        }
    }
    pieces_release(&upload);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, site_close)
TEST_MAIN(CASE(late_pieces_cost_as_much_as_early_ones), CASE(short_lists_agree_with_the_whole_one),
          CASE(a_piece_wakes_the_assembly),
          CASE(a_supervisor_that_is_being_woken_closes_afterwards))
