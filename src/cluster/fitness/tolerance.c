#include "tessera/cluster/tolerance.h"

#include <string.h>

uint64_t tolerance_host(const struct tolerance *t, uint64_t id)
{
    for (size_t i = 0; i < t->count; i++) {
        if (t->hosts[i].id == id) {
            return host_set_of(i);
        }
    }
    return 0;
}

uint64_t tolerance_zone(const struct tolerance *t, const char *zone)
{
    uint64_t set = 0;
    for (size_t i = 0; i < t->count; i++) {
        set |= strcmp(t->hosts[i].zone, zone) == 0 ? host_set_of(i) : 0;
    }
    return set;
}

uint64_t tolerance_flawed(const struct tolerance *t, unsigned flaws)
{
    uint64_t set = 0;
    for (size_t i = 0; i < t->count; i++) {
        set |= (t->hosts[i].flaws & flaws) != 0 ? host_set_of(i) : 0;
    }
    return set & t->up;
}

uint64_t tolerance_fit(const struct tolerance *t, enum duty duty, unsigned ignored)
{
    return t->up & ~tolerance_flawed(t, fitness_objections(duty, ~ignored, false));
}

static unsigned least(unsigned a, unsigned b)
{
    return a < b ? a : b;
}

/* Counts the zones of the hosts in @set, up to @most. */
static unsigned zone_count(const struct tolerance *t, uint64_t set, unsigned most)
{
    unsigned count = 0;
    for (; set != 0 && count < most; count++) {
        set &= ~tolerance_zone(t, t->hosts[__builtin_ctzll(set)].zone);
    }
    return count;
}

/* --- what is lacking now -------------------------------------------------------------------- */

/* If the cluster has too few hosts for its own setting, FEW_IMAGE_HOSTS says so for all images. */
static unsigned replicas_due(const struct tolerance *t, const struct image_group *group)
{
    uint64_t staying = t->image_hosts & ~t->leaving;
    unsigned wanted = group->wanted != 0 ? (unsigned)group->wanted : t->replicas;
    bool capped = t->joining != 0 || host_set_size(staying) < t->replicas;
    return capped ? least(wanted, host_set_size(staying & ~t->joining)) : wanted;
}

uint64_t tolerance_hiders(const struct tolerance *t, const struct image_group *group)
{
    uint64_t holders = group->unrecorded ? t->image_hosts : group->whole | group->awaited;
    return t->image_hosts & (t->hiding | (holders & ~t->serving));
}

unsigned tolerance_lacks(const struct tolerance *t, const struct image_group *group)
{
    uint64_t whole = group->whole & t->image_hosts, awaited = group->awaited & t->image_hosts;
    uint64_t expected = whole | (awaited & ~t->full);
    unsigned due = replicas_due(t, group), lacks = whole == 0 ? LACK_WHOLE : 0;
    /* Hosts with damaged replicas may have all chunks between them. If not, they say DATA_LOST. */
    if (((whole != 0 ? whole : awaited) & t->serving) == 0 ||
        (whole == 0 && tolerance_hiders(t, group) != 0)) {
        return lacks | LACK_HOST;
    }
    if (host_set_size(expected) < due) {
        return lacks | LACK_REPLICA;
    }
    unsigned zones = zone_count(t, t->image_hosts & ~t->leaving & ~t->joining, due);
    return zones > 1 && zone_count(t, expected, zones) < zones ? lacks | LACK_ZONE : lacks;
}

bool tolerance_is_degraded(const struct tolerance *t, const struct image_group *group)
{
    return host_set_size(group->whole & t->image_hosts & t->serving) < replicas_due(t, group);
}

uint64_t tolerance_decisive_zone(const struct tolerance *t)
{
    unsigned voters = host_set_size(t->voters);
    for (size_t i = 0; i < t->count && voters >= 3; i++) {
        uint64_t zone = tolerance_zone(t, t->hosts[i].zone);
        if (t->hosts[i].zone[0] != '\0' && host_set_size(zone) < t->count &&
            host_set_size(t->voters & ~zone) <= voters / 2) {
            return zone;
        }
    }
    return 0;
}

/* --- what a loss would cost ----------------------------------------------------------------- */

static uint64_t may_be_switched_off(const struct tolerance *t)
{
    uint64_t emptied = t->leaving;
    for (size_t i = 0; i < t->group_count && emptied != 0; i++) {
        emptied &= ~t->groups[i].whole;
    }
    return t->in_maintenance | emptied;
}

/* Handover, fencing and the address without a lease need exactly two members (members/pair.c). */
static bool is_pair(const struct tolerance *t)
{
    return t->count == 2 && host_set_size(t->voters) == 2 && t->former_voters == 0;
}

/* The most votes that one of @voting could get from them. */
static unsigned most_votes(const struct tolerance *t, uint64_t voting)
{
    unsigned most = 0;
    for (uint64_t rest = voting; rest != 0; rest &= rest - 1) {
        unsigned votes = host_set_size(voting & ~t->hosts[__builtin_ctzll(rest)].apart);
        most = votes > most ? votes : most;
    }
    return most;
}

/* Those of the running hosts @left that a blocked port keeps from voting with the others. */
static uint64_t deaf_among(const struct tolerance *t, uint64_t left)
{
    uint64_t deaf = tolerance_flawed(t, FLAW_DEAF) & left, voting = t->voters & left & ~deaf;
    if (most_votes(t, voting) == host_set_size(voting)) {
        return deaf;
    }
    for (uint64_t rest = voting; rest != 0; rest &= rest - 1) {
        deaf |= t->hosts[__builtin_ctzll(rest)].apart & voting;
    }
    return deaf;
}

/* A disk that hangs may only be frozen for a backup. That is a
 * reason to put off a planned step, but none to warn of a crash. */
static unsigned passing_flaws(enum loss loss)
{
    return loss == LOSS_CRASH ? FLAWS_DISK_HANGS : 0;
}

/* @left: the hosts that still run. */
static bool keeps_majority(const struct tolerance *t, uint64_t lost, uint64_t left, enum loss loss)
{
    uint64_t voters = loss == LOSS_REMOVE ? t->voters & ~lost : t->voters;
    uint64_t able = tolerance_fit(t, DUTY_COMMIT, passing_flaws(loss));
    uint64_t voting = voters & left & able;
    if (t->stalled) {
        return false;
    }
    if (most_votes(t, voting) > (host_set_size(voters) + t->former_voters) / 2) {
        return true;
    }
    /* One of two voters can go on alone, if both work until then. */
    if (!is_pair(t) || voting == 0 || (t->voters & ~(t->up & able)) != 0) {
        return false;
    }
    uint64_t other = t->voters & ~voting;
    return loss == LOSS_CRASH && (other & lost) != 0 ? (voting & t->fences) != 0
                                                     : (other & t->hands_over) != 0;
}

/* The address needs a lease from a majority, except that one of two voters keeps or borrows it. */
static bool keeps_address(const struct tolerance *t, uint64_t left, bool majority)
{
    if ((t->addressable & t->up) == 0) {
        return true;
    }
    uint64_t holders = t->addressable & left;
    if (majority) {
        return (holders & tolerance_fit(t, DUTY_HOLD_ADDRESS, 0)) != 0;
    }
    uint64_t survivors = is_pair(t) ? holders & t->voters & t->hands_over : 0;
    return (t->borrows ? survivors : survivors & t->endpoint) != 0;
}

/* How well the best host of @set would serve clients. */
static unsigned best_service(const struct tolerance *t, uint64_t set, unsigned ignored)
{
    unsigned best = FITNESS_EXCLUDED;
    for (; set != 0; set &= set - 1) {
        size_t i = (size_t)__builtin_ctzll(set);
        best = least(best, fitness_rank(DUTY_SERVE, t->hosts[i].flaws & ~ignored));
    }
    return best;
}

/* The hosts at which clients would arrive, if they all rank worse than the best one does now. So a
 * fault that all hosts share forbids no stop. But if hosts with a virtual IP miss each other's
 * API, the lost one may be the only one that clients could reach. */
static uint64_t unfit_among(const struct tolerance *t, uint64_t left, unsigned ignored)
{
#ifdef TSR_BREAK_STOP_UNFIT
    return 0;
#endif
    uint64_t entries = t->up & ((t->addressable & t->up) != 0 ? t->addressable : t->image_hosts);
    unsigned unproven = (entries & t->addressable & ~left) != 0 ? FLAW_UNCONFIRMED : 0;
    unsigned now = best_service(t, entries, ignored | unproven);
    return best_service(t, entries & left, ignored) > now ? entries & left : 0;
}

/* A host that the others cannot call gives its replicas only to its own clients. That is enough if
 * all clients must come to it. */
static uint64_t sources_among(const struct tolerance *t, uint64_t left)
{
    uint64_t good = left & ~tolerance_flawed(t, fitness_objections(DUTY_SOURCE, ~0u, true));
    return good != 0 ? good : left;
}

struct loss_cost tolerance_cost(const struct tolerance *t, uint64_t lost, enum loss loss)
{
    uint64_t excused = loss == LOSS_REMOVE ? 0 : may_be_switched_off(t) & t->up & ~lost;
    uint64_t left = t->up & ~lost & ~excused;
    struct loss_cost cost = {.excused = excused, .deaf = deaf_among(t, left)};
    cost.majority = keeps_majority(t, lost, left, loss);
    cost.address = keeps_address(t, left, cost.majority);
    /* What costs the majority is not named a second time. */
    unsigned named = cost.majority ? 0 : fitness_objections(DUTY_COMMIT, ~0u, false);
    cost.unfit = cost.address ? unfit_among(t, left, passing_flaws(loss) | named) : 0;
    uint64_t receivers = t->image_hosts & tolerance_fit(t, DUTY_RECEIVE, passing_flaws(loss));
    cost.too_few_copies = cost.majority && host_set_size(receivers) >= t->strict_copies &&
                          (receivers & lost) != 0 &&
                          host_set_size(receivers & left) < t->strict_copies;
    uint64_t sources = sources_among(t, left);
    for (size_t i = 0; i < t->group_count; i++) {
        uint64_t serving = t->groups[i].whole & t->serving;
        unsigned hosts = (serving & lost) != 0 ? host_set_size(serving & sources) : 2;
        cost.unavailable += hosts == 0 ? t->groups[i].count : 0;
        cost.at_risk += hosts == 1 ? t->groups[i].count : 0;
    }
    return cost;
}
