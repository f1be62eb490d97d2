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
        struct upload_ids u;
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

TEST_MAIN(cmocka_unit_test(pieces_and_their_seal_succeed_soon))
