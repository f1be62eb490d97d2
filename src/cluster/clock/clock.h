/* One time for all hosts. Private to cluster/; control loop. */
#ifndef CLUSTER_CLOCK_CLOCK_H
#define CLUSTER_CLOCK_CLOCK_H

#include "tessera/cluster.h"

enum { CLOCK_SKEW_MS = 2000 }; /* a clock that deviates by more is reported and corrected */

/* From this call on, nothing is erased by a time that is not proven. free() ends it. */
struct cluster_clock *clock_new(const struct cluster_options *options);

/* Every host, several times a second. The leader chooses the time, and so does a host that has not
 * heard a leader for a while. */
void clock_tick(struct cluster *c);

void clock_report(struct cluster *c, json_t *report);                     /* every host */
void clock_heard(struct cluster *c, uint64_t host, const json_t *report); /* leader */
void clock_answer(struct cluster *c, json_t *answer);                     /* leader, to a report */
/* The others. @answer may have been on its way for up to @waited_ms. */
void clock_answered(struct cluster *c, const json_t *answer, uint64_t waited_ms);

/* Whether this process has compared its clock with those of the other hosts, or waited for them. */
bool clock_is_compared(const struct cluster *c);
/* Leader: how far a clock that shows @wall_us is ahead of the others; 0 if it is close enough. */
int64_t clock_skew_ms(struct cluster *c, int64_t wall_us);
/* Whether a join token ends later than any that is made now could. */
bool clock_token_is_misdated(struct cluster *c, int64_t expires_us);
/* The cluster's time when this process last saw it step forward, so that earlier dates may be too
 * early; 0: it has not. */
int64_t clock_corrected_at_us(struct cluster *c);
/* Dates from this one on were given by clocks that disagree; INT64_MAX: they agree. */
int64_t clock_disputed_from_us(struct cluster *c);

#endif
