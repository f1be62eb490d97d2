/* How many pieces are sent at once.
 *
 * A proxy may end each request after a fixed time. On a slow line, three pieces that share it may
 * all miss that limit, although each alone would meet it. So after such a cut only one is sent at a
 * time. A single broken connection looks the same, so the number rises again when pieces get
 * through, but more slowly after each cut. A zeroed one allows the most. Pure. */
#ifndef CLIENT_TRANSFER_SEND_LIMIT_H
#define CLIENT_TRANSFER_SEND_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

enum { SEND_LIMIT_MAX = 3 };

struct send_limit {
    unsigned cuts;
    uint64_t passed; /* pieces that got through since the last cut */
};

/* @more: pieces that got through, and are not yet counted in `passed`. */
unsigned send_limit_now(const struct send_limit *l, uint64_t more);
/* Pieces were cut off. Returns false if only one was being sent, so that fewer cannot help. */
bool send_limit_cut(struct send_limit *l);

#endif
