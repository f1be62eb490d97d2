/* Decides whether something may be erased or forgotten because its time is over
 * (docs/adr/0022-no-single-clock-decides.md).
 *
 * loop_wall_us is only the best guess of the time. It is good enough to refuse an expired token,
 * which works again if the guess is corrected. Whoever does something that cannot be undone asks
 * here. The cluster service says how far the time can be trusted. A process without one, such as a
 * cache, trusts its clock. Thread: any. */
#ifndef TESSERA_SYS_EXPIRY_H
#define TESSERA_SYS_EXPIRY_H

#include <pthread.h>

#include "tessera/sys/loop.h"

/* Clocks that differ by no more than this agree, and a date so far ahead is not in the future. */
#define EXPIRY_MARGIN_US (INT64_C(300) * 1000000)

/* The latest end that is certainly over, for things that last at most @life_us. It is the present,
 * unless the time is in doubt. Then it is the last proven time plus the running time since. */
int64_t expiry_horizon_us(struct loop *loop, int64_t life_us);
/* Whether a thing that lasts at most @life_us, until @end_us, may be erased. That is also so if a
 * wrong clock has dated it in the future, and it has lasted that long all the same. */
bool expiry_is_over(struct loop *loop, int64_t end_us, int64_t life_us);
/* A thing that is dated later than this was dated by a wrong clock, and has existed for more than
 * @life_us. INT64_MAX: this host cannot say that of any date. */
int64_t expiry_misdated_from_us(struct loop *loop, int64_t life_us);
/* Whether a date that is given now may turn out to be wrong. */
bool expiry_in_doubt(struct loop *loop);

static inline bool expiry_is_future(int64_t date_us, int64_t now_us)
{
    return date_us > now_us + EXPIRY_MARGIN_US;
}

/* --- what the cluster service knows --------------------------------------------------------- */

/* Times are in microseconds since 1970. */
struct time_trust {
    int64_t now_us;    /* the cluster's time */
    int64_t agreed_us; /* the time on which the clocks last agreed, plus the running time since */
    int64_t proven_us; /* this time has certainly come */
    int64_t steady_us; /* for how long this host has run since the cluster's time last stepped */
    bool disputed;     /* the clocks do not agree on now_us, or have not been compared yet */
    bool set_back;     /* the last step went back, so some dates may now be in the future */
};

/* Each process has one, which all its loops share. All zeros: the clock is trusted. */
struct expiry_state {
    pthread_mutex_t lock;
    bool published;
    uint64_t published_ns;
    struct time_trust trust;
};

void expiry_publish(struct loop *loop, const struct time_trust *trust);
/* What was last published, with the running time since then added. */
struct time_trust expiry_trust(struct loop *loop);

#endif
