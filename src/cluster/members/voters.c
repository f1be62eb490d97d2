#include "cluster/members/voters.h"

unsigned voters_wanted(unsigned hosts)
{
    if (hosts <= 3) {
        return hosts;
    }
    return hosts >= VOTERS_MAX ? VOTERS_MAX : 3;
}

static bool votes(const struct voters_member *m)
{
    return m->role == CONSENSUS_VOTER;
}

static unsigned zone_votes(const struct voters_member *members, size_t count, unsigned zone)
{
    unsigned n = 0;
    for (size_t i = 0; i < count; i++) {
        n += votes(&members[i]) && members[i].zone == zone;
    }
    return n;
}

/* How many voters there should be. Five survive the loss of a zone only if no zone has more than
 * two of them. With three zones of which two have a single host, that is impossible, and three
 * voters, one in each zone, are safer. */
static unsigned wanted_in_zones(const struct voters_member *members, size_t count, unsigned hosts)
{
    unsigned zones = 0, seats = 0, wanted = voters_wanted(hosts);
    for (size_t i = 0; i < count; i++) {
        unsigned before = 0;
        for (size_t k = 0; k < i; k++) {
            before += members[k].zone == members[i].zone;
        }
        zones += before == 0;
        seats += before < 2;
    }
    return wanted == VOTERS_MAX && count >= VOTERS_MAX && zones >= 3 && seats < VOTERS_MAX ? 3
                                                                                           : wanted;
}

/* The member with the lowest rank is promoted. Those in maintenance or being drained come last.
 * Otherwise the zone with the fewest votes wins, and then an image host before a witness. */
static unsigned promote_rank(const struct voters_member *members, size_t count, size_t at)
{
    const struct voters_member *m = &members[at];
    return (m->may_go_away ? 1024u : 0) + 2 * zone_votes(members, count, m->zone) + !m->image;
}

static const struct voters_member *to_promote(const struct voters_member *members, size_t count)
{
    size_t best = count;
    for (size_t i = 0; i < count; i++) {
        const struct voters_member *m = &members[i];
        if (!votes(m) && m->recorded && m->fresh &&
            (best == count ||
             promote_rank(members, count, i) < promote_rank(members, count, best))) {
            best = i;
        }
    }
    return best < count ? &members[best] : NULL;
}

/* The voter with the highest rank is demoted: a lost one, then a silent one, then one in the zone
 * with the most votes, and then a witness before an image host. */
static unsigned demote_rank(const struct voters_member *members, size_t count, size_t at)
{
    const struct voters_member *m = &members[at];
    return (m->lost ? 2048u : 0) + (!m->fresh ? 1024u : 0) +
           2 * zone_votes(members, count, m->zone) + !m->image;
}

static const struct voters_member *to_demote(const struct voters_member *members, size_t count)
{
    size_t worst = count;
    for (size_t i = 0; i < count; i++) {
        if (votes(&members[i]) && !members[i].self &&
            (worst == count ||
             demote_rank(members, count, i) >= demote_rank(members, count, worst))) {
            worst = i; /* among equals, the last one */
        }
    }
    return worst < count ? &members[worst] : NULL;
}

/* Whether a vote should move to @standby, because its zone has at least two votes fewer than
 * another. The standby is promoted first and a voter demoted in a later round, so the cluster never
 * has too few voters. One more voter needs a larger majority, so all voters must be up. */
static bool spreads_votes(const struct voters_member *members, size_t count,
                          const struct voters_member *standby)
{
    unsigned most = 0;
    for (size_t i = 0; i < count; i++) {
        if (votes(&members[i]) && !(members[i].fresh && members[i].likely)) {
            return false;
        }
        unsigned n = zone_votes(members, count, members[i].zone);
        most = n > most ? n : most;
    }
    return standby->likely && !standby->may_go_away &&
           zone_votes(members, count, standby->zone) + 1 < most;
}

struct voters_change voters_next(const struct voters_member *members, size_t count, unsigned hosts)
{
    unsigned voters = 0;
    for (size_t i = 0; i < count; i++) {
        if (!members[i].recorded && !members[i].self) {
            return (struct voters_change){VOTERS_REMOVE, members[i].id};
        }
        voters += votes(&members[i]);
    }
    const struct voters_member *promote = to_promote(members, count);
    const struct voters_member *demote = to_demote(members, count);
    unsigned wanted = wanted_in_zones(members, count, hosts);
    if (voters < wanted) {
        return promote != NULL ? (struct voters_change){VOTERS_PROMOTE, promote->id}
                               : (struct voters_change){VOTERS_NOTHING, 0};
    }
    bool replace = demote != NULL && demote->lost && promote != NULL;
    if (demote != NULL && (voters > wanted || replace)) {
        return (struct voters_change){VOTERS_DEMOTE, demote->id};
    }
    if (promote != NULL && spreads_votes(members, count, promote)) {
        return (struct voters_change){VOTERS_PROMOTE, promote->id};
    }
    return (struct voters_change){VOTERS_NOTHING, 0};
}
