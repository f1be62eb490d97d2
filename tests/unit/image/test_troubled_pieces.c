/* Pieces and their seal succeed soon, whichever hosts are in trouble, and when. */
#include "site.h"
#include "troubles.h"

enum { COUNT = 3, PIECE_MS = PIECE / PART * PART_MS + 200 };

static void pace(void)
{
    virtual_sleep(&s.w.c.v, PART_MS);
}

static void pieces_and_their_seal_succeed_soon(void **state)
{
    while_sending = pace;
    for (unsigned seed = 1; seed <= troubles_seeds(); seed++) {
        struct upload_ids u = {0};
        struct err err;
        char error[ERR_MSG_SIZE];
        (void)site_open(state);
        start(&u, COUNT * PIECE);
        troubles_begin(&s.w, seed, (COUNT + 1) * PIECE_MS);
        for (uint32_t n = 0; n < COUNT; n++) {
            uint64_t from_ms = troubles_now();
            troubles_expect(put_bytes(1, &u, n, 1, PIECE, &err) == 0, "a piece failed", err.msg);
            troubles_expect_soon(from_ms, PIECE_MS);
        }
        uint64_t from_ms = troubles_now();
        troubles_expect(seal(1, &u, &err) == 0, "the seal failed", err.msg);
        troubles_expect(strcmp(settled(&u, error), "complete") == 0, "the check failed", error);
        troubles_expect_soon(from_ms, 5000);
        troubles_end(u.image, COUNT * PIECE);
        (void)site_close(state);
    }
}

/* The first peer that is asked to keep a piece dies instead. */
static struct {
    peer_handler_fn serve;
    unsigned victim;
} keeping;

static void keep_or_die(void *arg, struct peer_request *req)
{
    if (keeping.victim != 0) {
        keeping.serve(arg, req);
        return;
    }
    keeping.victim = (unsigned)((struct pieces_host *)arg - s.hosts);
    trouble_begin(keeping.victim, DEAD);
    peer_reply(req, TSR_ECONNECT, (struct peer_bytes){0}, (struct peer_bytes){0});
}

static void a_host_that_dies_after_its_seal_is_replaced(void **state)
{
    while_sending = NULL;
    for (unsigned count = 2; count <= HOSTS; count++) {
        struct upload_ids u = {0};
        (void)site_open(state);
        start(&u, PIECE);
        troubles_init(&s.w, 1, count);
        keeping.victim = 0;
        keeping.serve = s.w.c.services[2].handlers[PEER_PIECE_KEEP].fn;
        for (unsigned id = 2; id <= HOSTS; id++) {
            s.w.c.services[id].handlers[PEER_PIECE_KEEP].fn = keep_or_die;
        }
        check_ok(put(1, &u, 0, 1));
        check(keeping.victim != 0);
        check_int(kept(), count > 2 ? 2 : 1);
        check_ok(seal(1, &u, NULL));
        check_str(settled(&u, NULL), "complete");
        troubles_end(u.image, PIECE);
        (void)site_close(state);
    }
}

TEST_MAIN(cmocka_unit_test(pieces_and_their_seal_succeed_soon),
          cmocka_unit_test(a_host_that_dies_after_its_seal_is_replaced))
