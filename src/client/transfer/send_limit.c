#include "client/transfer/send_limit.h"

enum { CUTS_MAX = 8 };

unsigned send_limit_now(const struct send_limit *l, uint64_t more)
{
    uint64_t step = UINT64_C(1) << (2 * l->cuts); /* 4, 16, 64 pieces for each further sender */
    uint64_t earned = 1 + (l->passed + more) / step;
    return l->cuts > 0 && earned < SEND_LIMIT_MAX ? (unsigned)earned : SEND_LIMIT_MAX;
}

bool send_limit_cut(struct send_limit *l)
{
    bool several = send_limit_now(l, 0) > 1;
    if (several && l->cuts < CUTS_MAX) {
        l->cuts++;
    }
    l->passed = 0;
    return several;
}
