/* Moves the replicas of a solid image, for the sake of zones and balance. */
#include "cluster/placement/draft.h"
#include "cluster/placement/plan_series.h"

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

static void load_remove(struct draft *d, int host)
{
    d->p->loads[host].used -= draft_weight_on(d, host);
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
            if (d->spots[k].stays && is_better(d, (int)k, spare->host, lacks, true)) {
                load_remove(d, d->spots[k].host);
                draft_load_add(d, spare->host, true);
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
    bool lacks = draft_lacks_zones(d),
         even = d->p->balance && d->p->uneven && is_over(d, d->spots[at].host);
    for (int i = 0; (lacks || even) && i < (int)d->p->count; i++) {
        bool evens = even && !d->p->hosts[i].left_out && !d->p->loads[i].uncertain;
        if (d->p->hosts[i].sure && is_better(d, at, i, lacks, evens) && draft_has_room(d, i) &&
            !draft_is_spot(d, i) && (best < 0 || draft_fullness(d, i) < draft_fullness(d, best))) {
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
        if (d->p->hosts[i].sure && d->p->loads[i].shares && !draft_is_spot(d, i) &&
            draft_has_room(d, i) && draft_zones_used(d, at, i) >= draft_zones_used(d, -1, -1) &&
            plan_series_is_better(d->p, d->image->series, from, i, leads) &&
            (best < 0 || draft_fullness(d, i) < draft_fullness(d, best))) {
            best = i;
        }
    }
    return best;
}

void draft_move_replicas(struct draft *d, struct plan_change *out, bool leads)
{
    struct series *series = d->image->series;
    unsigned count = d->count;
    for (unsigned i = 0; i < count; i++) {
        int to = d->spots[i].stays ? best_move(d, (int)i) : -1;
        bool follows = to < 0 && d->spots[i].stays && series != NULL && d->p->balance;
        to = follows ? series_move(d, (int)i, false) : to;
        bool takes_all = follows && leads && to < 0;
        if ((to = takes_all ? series_move(d, (int)i, true) : to) < 0) {
            continue;
        }
        if (plan_series_remove(series, d->spots[i].host)) {
            load_remove(d, d->spots[i].host);
        }
        draft_add_copy(d, to, out);
        if (takes_all) {
            plan_series_move(d->p, series, d->spots[i].host, to,
                             draft_weight_on(d, d->spots[i].host));
        }
        d->spots[d->count] = d->spots[i];
        d->spots[d->count].stays = false;
        d->spots[d->count++].kept = true;
        d->spots[i] = (struct spot){.host = to, .stays = true};
    }
}
