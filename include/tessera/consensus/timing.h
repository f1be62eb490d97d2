/* The times that depend on election_ms. Each must cover a number of election timeouts, and has a
 * least value that a short timeout does not lower, because disks and links get no faster by it.
 * Heartbeats come at least three times in a timeout, so these times also suit heartbeat_ms.
 * Thread: any; no state. */
#ifndef TESSERA_CONSENSUS_TIMING_H
#define TESSERA_CONSENSUS_TIMING_H

#include <stdint.h>

enum timing {
    TIMING_JUST_HEARD,   /* a member that runs, and has a good link, is heard within this time */
    TIMING_HEARD,        /* the same if it is busy, or a packet is lost */
    TIMING_IN_DOUBT,     /* a member has left heartbeats unanswered for too long */
    TIMING_CONTACT_LOST, /* without proof of a quorum for this long, a host is not ready */
    TIMING_ELECTION,     /* longer than an election takes */
    TIMING_LEADERLESS,   /* after this time without a leader, requests do not wait for one */
    TIMING_OWN_CLOCK,    /* without a word from a leader, a host chooses the time by itself */
    TIMING_QUORUM_GONE,  /* a host without a quorum refuses logins, since no election explains it */
    TIMING_FIRST_LEADER, /* a host that was started finds its leader in this time */
    TIMING_FIRST_QUORUM, /* the same if it also has to join, or to catch up */
    TIMING_FENCE_FIRST,  /* a migrated VM, a bond or a restarted process is back sooner */
    /* A turn to fence is so much longer than the deadline of either hook. Half of that is for a
     * call that begins late, and half for hosts that notice the silence at different times. */
    TIMING_FENCE_MARGIN,
    TIMINGS
};

uint64_t timing_ms(enum timing timing, uint64_t election_ms);
/* The setting suspect_ms, for the messages of consensus. Those may be rarer than reports. */
uint64_t timing_suspect_ms(uint64_t suspect_ms, uint64_t election_ms);

#endif
