#include "tessera/consensus/timing.h"

/* A follower stands for election after one or two timeouts, and the votes may take a third. A
 * leader proves its quorum once in each timeout. A host that was started must also wait for the
 * others to connect, and to miss a leader that died together with it. */
enum { PROOF = 2, ELECTION = 3, START = 2 * ELECTION };

static const struct {
    unsigned timeouts, least_ms;
} timings[TIMINGS] = {
    [TIMING_JUST_HEARD] = {1, 500},           [TIMING_HEARD] = {1, 1000},
    [TIMING_IN_DOUBT] = {PROOF, 1000},        [TIMING_CONTACT_LOST] = {PROOF, 2000},
    [TIMING_ELECTION] = {ELECTION, 1500},     [TIMING_LEADERLESS] = {ELECTION, 4000},
    [TIMING_OWN_CLOCK] = {ELECTION, 5000},    [TIMING_QUORUM_GONE] = {ELECTION, 10000},
    [TIMING_FIRST_LEADER] = {START, 0},       [TIMING_FIRST_QUORUM] = {START, 10000},
    [TIMING_FENCE_FIRST] = {ELECTION, 12000}, [TIMING_FENCE_MARGIN] = {ELECTION, 5000},
};

static uint64_t longer(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms > b_ms ? a_ms : b_ms;
}

uint64_t timing_ms(enum timing timing, uint64_t election_ms)
{
    return longer(timings[timing].least_ms, timings[timing].timeouts * election_ms);
}

uint64_t timing_suspect_ms(uint64_t suspect_ms, uint64_t election_ms)
{
    return longer(suspect_ms, election_ms);
}
