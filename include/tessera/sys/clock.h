/* The wall clock of this process: the system's clock, corrected by the time that the cluster agrees
 * on (cluster/clock/clock.c). Loops and new certificates use it, and the log uses the system's
 * clock. Any thread. */
#ifndef TESSERA_SYS_CLOCK_H
#define TESSERA_SYS_CLOCK_H

#include <stdint.h>

/* Microseconds since the epoch. */
int64_t clock_wall_us(void);
/* From now on this clock is @us ahead of the system's (negative: behind). */
void clock_correct(int64_t us);
/* Blocks the calling thread, which must not be a loop. */
void clock_sleep_ms(unsigned ms);

/* Monotonic time, for code that has no loop. */
uint64_t clock_now_ms(void);

#endif
