/* Moves the replicas of a solid image, for the sake of zones and balance. */
#include "cluster/placement/draft.h"
#include "cluster/placement/plan_series.h"
#include "cluster/placement/plan_unit.h"

/* Whether the host exceeds its share by more than half the image. Then a move brings both hosts
 * nearer to their shares. So moves come to an end, and hardly a byte is moved in vain. */
static bool is_over(const struct draft *d, int host)
{
    const struct plan_load *load = &d->p->loads[host];
    return load->shares &&
           (double)load->used - load->target > (double)draft_cost_on(d, host).high.n / 2;
}

static bool is_under(const struct draft *d, int host)
{
    const struct plan_load *load = &d->p->loads[host];
    return load->shares &&
           load->target - (double)load->used > (double)draft_cost_on(d, host).high.n / 2;
}

/* Whether the replica at spot @at would be better on host @to. It would if the image then uses more
 * zones. With @even it also would if the zones stay the same, and the move is from a host above its
 * share to one below. @lacks is the result of lacks_zones. */
static bool is_better(const struct draft *d, int at, int to, bool lacks, bool even)
{
    even = even && d->image->series == NULL && is_under(d, to) && is_over(d, d->spots[at].host);
    if (!d->p->loads[to].shares || (!even && !lacks)) {
        return false;
    }
    unsigned now = d->p->zones > 1 ? draft_zones_used(d, -1, -1) : 1;
    unsigned then = d->p->zones > 1 ? draft_zones_used(d, at, to) : 1;
    return then > now || (then == now && even);
}

static bool is_goal(const struct draft *d, int host)
{
    return plan_unit_has(d->image->unit, host, UNIT_GOAL);
}

/* Whether the image comes nearer to the goal of its unit, and keeps its zones, if the replica at
 * spot @at gives way to one on host @to. */
static bool nears_goal(const struct draft *d, int at, int to)
{
    return is_goal(d, to) && !is_goal(d, d->spots[at].host) &&
           draft_zones_used(d, at, to) >= draft_zones_used(d, -1, -1);
}

/* Whether a replica can move to the host, as far as the record goes. A host that the record names
 * is usually about to delete its replica. But it never does while another image needs the data
 * (repair/wanted.h), and that must not keep this image from joining the other one. */
static bool may_move_to(const struct draft *d, int host)
{
    for (const struct spot *s = d->spots; s < d->spots + d->count; s++) {
        if (s->host == host && (s->stays || s->kept || !d->image->shares_manifest)) {
            return false;
        }
    }
    return d->p->hosts[host].sure;
}

void draft_choose_surplus(struct draft *d)
{
    for (unsigned i = 0; i < d->count; i++) {
        struct spot *spare = &d->spots[i];
        if (spare->stays || !spare->placed || !spare->present || !draft_can_stay(d, spare) ||
            !d->p->hosts[spare->host].sure) {
            continue;
        }
        bool lacks = draft_lacks_zones(d);
        for (unsigned k = 0; k < d->count; k++) {
            if (d->spots[k].stays && (nears_goal(d, (int)k, spare->host) ||
                                      is_better(d, (int)k, spare->host, lacks, !d->follows))) {
                draft_load_remove(d, d->spots[k].host);
                if (plan_unit_set(d->image->unit, spare->host, UNIT_STAYS)) {
                    draft_load_add(d, spare->host, true);
                }
                d->spots[k].stays = false;
                spare->stays = true;
                break;
            }
        }
    }
}

/* The best host to replace the one at spot @at, or -1. This costs a copy, so it is only done for
 * zones, or if the hosts differ by too much. */
static int best_move(const struct draft *d, int at)
{
    int best = -1;
    bool lacks = draft_lacks_zones(d);
    bool waits = d->image->unit != NULL && !d->image->unit->gathered; /* until all are solid */
    bool even = d->p->balance && d->p->uneven && !waits && is_over(d, d->spots[at].host);
    for (int i = 0; (lacks || even) && i < (int)d->p->count; i++) {
        bool evens = even && !d->p->hosts[i].left_out && !d->p->loads[i].uncertain;
        if (is_better(d, at, i, lacks, evens) && draft_has_room(d, i) && may_move_to(d, i) &&
            (best < 0 || draft_fullness(d, i) < draft_fullness(d, best))) {
            best = i;
        }
    }
    return best;
}

/* In a rebalance: the host to which the replica at spot @at moves with its series, or -1. */
static int series_move(const struct draft *d, int at, bool leads)
{
    int from = d->spots[at].host, best = -1;
    for (unsigned i = 0; i < d->count; i++) {
        if (!leads && d->spots[i].stays &&
            plan_series_is_fewer(d->image->series, d->spots[i].host, from)) {
            return -1; /* that one goes first */
        }
    }
    for (int i = 0; i < (int)d->p->count; i++) {
        if (d->p->loads[i].shares && may_move_to(d, i) && draft_has_room(d, i) &&
            draft_zones_used(d, at, i) >= draft_zones_used(d, -1, -1) &&
            plan_series_is_better(d->p, d->image->series, from, i, leads) &&
            (best < 0 || draft_fullness(d, i) < draft_fullness(d, best))) {
            best = i;
        }
    }
    return best;
}

/* In a rebalance: the host of its unit's goal to which the replica at spot @at moves, or -1. */
static int unit_move(const struct draft *d, int at)
{
    int best = -1;
    unsigned most = draft_zones_used(d, -1, -1);
    for (int i = 0; i < (int)d->p->count; i++) {
        if (!is_goal(d, i) || !may_move_to(d, i) || !draft_has_room(d, i)) {
            continue;
        }
        unsigned zones = draft_zones_used(d, at, i);
        if (zones > most || (best < 0 && nears_goal(d, at, i))) {
            best = i;
            most = zones;
        }
    }
    return best;
}

static void move_replica(struct draft *d, int at, struct plan_change *out, bool leads)
{
    struct series *series = d->image->series;
    int from = d->spots[at].host;
    int to = d->follows && d->image->unit->gathered ? unit_move(d, at) : best_move(d, at);
    bool with_series = to < 0 && series != NULL && d->p->balance;
    to = with_series ? series_move(d, at, false) : to;
    bool takes_all = with_series && leads && to < 0;
    if ((to = takes_all ? series_move(d, at, true) : to) < 0) {
        return;
    }
    if (plan_series_remove(series, from)) {
        draft_load_remove(d, from);
    }
    draft_add_copy(d, to, out);
    if (takes_all) {
        plan_series_move(d->p, series, from, to, draft_weight_on(d, from));
    }
    d->spots[d->count] = d->spots[at];
    d->spots[d->count].stays = false;
    d->spots[d->count++].kept = true;
    d->spots[at] = (struct spot){.host = to, .stays = true};
}

/* Replicas outside the goal of the unit go first, so that all its images leave the same hosts. */
void draft_move_replicas(struct draft *d, struct plan_change *out, bool leads)
{
    int count = (int)d->count;
    for (int i = 0; i < count; i++) {
        if (d->spots[i].stays && !is_goal(d, d->spots[i].host)) {
            move_replica(d, i, out, leads);
        }
    }
    for (int i = 0; i < count && d->follows; i++) {
        if (d->spots[i].stays && d->spots[i].present && is_goal(d, d->spots[i].host)) {
            move_replica(d, i, out, leads);
        }
    }
}
