/* Which flaws matter for which duty. A flaw either excludes a host, or only demotes it. A demoted
 * host does the duty unless another one ranks better, because a fault that all hosts share, such as
 * the pause of a SAN, must not leave the duty to nobody.
 *
 * The conditions for the expiry of a lease, for fencing and for a takeover are not here. They are
 * proofs, and these are preferences. */
#include "tessera/cluster/fitness.h"

#include "tessera/base/assert.h"
#include "tessera/cluster.h"

enum {
    NO_SERVER = FLAW_DOWN | FLAW_WITNESS,
    NO_CHANGES = FLAW_STOPPING | FLAW_NO_QUORUM | FLAW_NO_COMMIT | FLAW_BEHIND | FLAW_UNREACHABLE |
                 FLAW_DEAF,
    NO_STORAGE = FLAW_NO_IMAGE_DISK | FLAW_SYSTEM_DISK_HANGS, /* that disk has the chunk index */
};

static const struct {
    unsigned excluded;
    unsigned demoted[FITNESS_EXCLUDED - 1]; /* from the least to the worst */
} duties[DUTY_COUNT] = {
    /* A failed image disk is no flaw here, because its host passes on the data of others. A deaf
     * host might never learn of its grant. */
    [DUTY_HOLD_ADDRESS] = {NO_SERVER | FLAW_UNHEARD | FLAW_DEAF | FLAW_TOO_OLD,
                           {FLAWS_GOING_AWAY, FLAW_ISOLATED | FLAW_UNCONFIRMED, FLAWS_DISK_HANGS,
                            FLAW_NO_COMMIT | FLAW_HALTED | FLAW_MAYBE_DEAF | FLAW_NO_KEYSTONE,
                            FLAW_UNREACHABLE | FLAW_NO_ADDRESS}},
    /* Clients do not talk to the leader, so their network does not matter. But the holder renews
     * its lease at the leader's data port. A host that is too old leads only if no other one can,
     * as when the other of two hosts stops. */
    [DUTY_LEAD] = {FLAW_UNHEARD | FLAW_WITNESS | FLAW_REMOVED | FLAW_STOPPING | FLAW_NO_COMMIT |
                       FLAW_SYSTEM_DISK_HANGS | FLAW_CUT_OFF | FLAW_DEAF,
                   {FLAW_SLOW_LOG | FLAW_MAYBE_DEAF, FLAW_CLOSED, FLAW_DAMAGED, FLAW_TOO_OLD}},
    [DUTY_COMMIT] = {FLAW_UNHEARD | FLAW_NO_COMMIT | FLAW_SYSTEM_DISK_HANGS | FLAW_DEAF, {0}},
    [DUTY_READY] = {NO_CHANGES | FLAW_MAINTENANCE | FLAW_DAMAGED,
                    {FLAWS_DISK_HANGS, FLAW_NO_KEYSTONE}},
    /* Only writes are known to hang, and a frozen disk still reads. */
    [DUTY_READ] = {FLAW_STOPPING | FLAW_DAMAGED | FLAW_BEHIND, {FLAW_NO_KEYSTONE}},
    [DUTY_WRITE] = {NO_CHANGES, {FLAW_ISOLATED, FLAWS_DISK_HANGS, FLAW_NO_KEYSTONE}},
    [DUTY_STAY] = {FLAW_STOPPING | FLAW_MAINTENANCE, {0}},
    /* The host that redirects can serve the download itself, so it takes no risk. */
    [DUTY_TAKE_REDIRECTS] = {NO_SERVER | FLAW_STOPPING | FLAWS_GOING_AWAY | FLAW_NO_IMAGE_DISK |
                                 FLAWS_DISK_HANGS | FLAW_UNREACHABLE | FLAW_API_MISSED |
                                 FLAW_ISOLATED | FLAW_DEAF | FLAW_KEYSTONE_FAILS | FLAW_TOO_OLD,
                             {0}},
    /* A cache finds out by itself which hosts it reaches. It still asks these, but last. */
    [DUTY_CACHE_DOWNLOADS] = {FLAW_NO_REPLICAS | FLAWS_DISK_HANGS | FLAW_NO_KEYSTONE | FLAW_TOO_OLD,
                              {0}},
    [DUTY_CACHE_UPLOADS] = {FLAW_NO_COMMIT | FLAW_SYSTEM_DISK_HANGS | FLAW_DEAF | FLAW_NO_KEYSTONE |
                                FLAW_TOO_OLD,
                            {0}},
    [DUTY_RUN_WORK] = {NO_SERVER | FLAW_NO_COMMIT | FLAW_ISOLATED | FLAW_DEAF | FLAW_TOO_OLD,
                       {FLAW_SYSTEM_DISK_HANGS}},
    /* Once the better host is skipped, an isolated one can finish its uploads too. */
    [DUTY_TAKE_PIECES] = {0,
                          {FLAW_ISOLATED | FLAW_SKIPPED,
                           FLAW_NO_COMMIT | FLAW_SYSTEM_DISK_HANGS | FLAW_DEAF}},
    [DUTY_STORE] = {NO_STORAGE | FLAW_TOO_OLD, {FLAWS_GOING_AWAY | FLAW_SLOW_PEER}},
    /* A skipped host may still be able to fetch its replicas, so it stays in the placement. */
    [DUTY_RECEIVE] = {NO_SERVER | NO_STORAGE | FLAW_SKIPPED | FLAW_TOO_OLD, {0}},
    [DUTY_SOURCE] = {NO_SERVER | FLAW_NO_REPLICAS, {FLAW_CLOSED | FLAW_SKIPPED}},
    /* Nothing moves by this row, so one failure with Keystone is enough here. */
    [DUTY_SERVE] = {NO_SERVER,
                    {FLAWS_DISK_HANGS, FLAW_UNCONFIRMED, FLAW_NO_COMMIT | FLAW_DEAF,
                     FLAW_KEYSTONE_FAILS, FLAW_UNREACHABLE | FLAW_TOO_OLD}},
};

unsigned fitness_rank(enum duty duty, unsigned flaws)
{
    if ((flaws & duties[duty].excluded) != 0) {
        return FITNESS_EXCLUDED;
    }
    unsigned rank = FITNESS_EXCLUDED - 1;
    while (rank > 0 && (flaws & duties[duty].demoted[rank - 1]) == 0) {
        rank--;
    }
    return rank;
}

unsigned fitness_objections(enum duty duty, unsigned flaws, bool outranked)
{
    unsigned counted = duties[duty].excluded;
    for (unsigned i = 0; outranked && i < FITNESS_EXCLUDED - 1; i++) {
        counted |= duties[duty].demoted[i];
    }
    return flaws & counted;
}

const char *fitness_describe(unsigned flaws)
{
    static const struct {
        unsigned flaws;
        const char *text;
    } rows[] = {
        {FLAW_UNREACHABLE, "cannot be reached at its API"},
        {FLAW_TOO_OLD, "runs too old a version"},
        {FLAW_KEYSTONE_FAILS, "cannot use Keystone"},
        {FLAW_DEAF, "has a blocked consensus port"},
        {FLAW_NO_COMMIT, "has a full or failed system disk"},
        {FLAW_UNCONFIRMED, "has not been reached at its API lately"},
        {FLAWS_DISK_HANGS, "has a disk that hangs"},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        if ((flaws & rows[i].flaws) != 0) {
            return rows[i].text;
        }
    }
    return NULL;
}

unsigned fitness_flaws(const struct placement_host *h)
{
    return h->flaws | (h->up ? 0 : FLAW_DOWN) | (h->image_role ? 0 : FLAW_WITNESS) |
           (h->cannot.commit ? FLAW_NO_COMMIT : 0) | (h->cannot.serve ? FLAW_NO_REPLICAS : 0);
}

bool fitness_outranked(enum duty duty, unsigned flaws, const struct placement_host *hosts,
                       size_t count)
{
    unsigned rank = fitness_rank(duty, flaws);
    for (size_t i = 0; rank > 0 && i < count; i++) {
        unsigned other = fitness_flaws(&hosts[i]);
        if ((other & NO_SERVER) == 0 && fitness_rank(duty, other) < rank) {
            return true;
        }
    }
    return false;
}

bool fitness_suits(enum duty duty, const struct placement_host *h,
                   const struct placement_host *hosts, size_t count)
{
    unsigned flaws = fitness_flaws(h);
    return fitness_allows(duty, flaws) && !fitness_outranked(duty, flaws, hosts, count);
}
