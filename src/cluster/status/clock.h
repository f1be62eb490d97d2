/* Decides which of several clocks is right. Private to cluster/. */
#ifndef CLUSTER_STATUS_CLOCK_H
#define CLUSTER_STATUS_CLOCK_H

#include <stddef.h>
#include <stdint.h>

#include "cluster/health.h"

enum { CLOCK_SKEW_MS = 2000 }; /* a clock that deviates by more is reported and corrected */

/* @ahead_us: how far each clock is ahead of this host's, which is one of them (0). Returns the
 * median. If there are two in the middle, it is the one nearer to @used_us, which was used before.
 * Sorts the array, which must not be empty. */
int64_t clock_median(int64_t *ahead_us, size_t count, int64_t used_us);

void clock_report(struct cluster *c, json_t *report);         /* every host */
void clock_heard(struct cluster *c, struct host_seen *s);     /* leader: of a report */
void clock_duty(struct cluster *c);                           /* leader */
void clock_answer(struct cluster *c, json_t *answer);         /* leader, to a report */
void clock_answered(struct cluster *c, const json_t *answer); /* the others */

#endif
