/* Decides which of several clocks is right (docs/adr/0022-no-single-clock-decides.md). Pure, and
 * private to cluster/. Times are in microseconds since 1970. */
#ifndef CLUSTER_CLOCK_CHOICE_H
#define CLUSTER_CLOCK_CHOICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct clock_question {
    int64_t *clocks_us; /* what the clocks that are heard show; the call sorts them */
    size_t clock_count; /* at least 1 */
    size_t host_count;  /* with the hosts that are silent */
    int64_t built_us;   /* when this program was built */
    int64_t agreed_us;  /* as in struct time_trust */
    int64_t used_us;    /* the cluster's time so far */
    /* That time is more than this host's guess after an outage of unknown length. So it is kept
     * rather than given up for a later clock that nothing confirms. */
    bool used_is_founded;
    bool only_voter; /* this host is, and it hears no other clock */
};

struct clock_choice {
    int64_t time_us;
    bool agreed;    /* otherwise the time is in doubt */
    bool unanimous; /* all clocks that are heard agree with each other, even if they are wrong */
};

struct clock_choice choice_of_time(const struct clock_question *q);

#endif
