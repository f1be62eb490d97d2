/* The wall clock of this process: the system's clock, as long as it keeps the time that the cluster
 * agrees on (cluster/clock/clock.c). Loops and new certificates use it, and the log uses the
 * system's clock. Any thread. */
#ifndef TESSERA_SYS_CLOCK_H
#define TESSERA_SYS_CLOCK_H

#include <stdint.h>

/* Somebody may set the system's clock at any moment, and the cluster needs a while to judge that.
 * So its time is tied to the running time, which nobody can set. Each reading compares the two. */
struct clock_anchor {
    int64_t base_us;      /* the cluster's time minus the running time */
    int64_t tolerance_us; /* the system's clock is used while it deviates by no more than this */
    /* It is also used whenever it shows this time or a later one; INT64_MAX: never. */
    int64_t believed_from_us;
};
/* The anchor of a process that simply uses the system's clock, as each does at its start. */
#define CLOCK_UNANCHORED ((struct clock_anchor){.believed_from_us = INT64_MIN})
/* The time that @anchor gives while the system's clock shows @system_us. */
int64_t clock_anchored_us(const struct clock_anchor *anchor, int64_t system_us, int64_t running_us);

/* Microseconds since the epoch. */
int64_t clock_wall_us(void);
int64_t clock_system_us(void);
/* The time since the machine started, including its sleep. loop_now_ns reads the same clock. */
int64_t clock_running_us(void);
/* From now on clock_wall_us follows @anchor. */
void clock_set_anchor(const struct clock_anchor *anchor);
/* Blocks the calling thread, which must not be a loop. */
void clock_sleep_ms(unsigned ms);

/* Monotonic time, for code that has no loop. */
uint64_t clock_now_ms(void);

#endif
