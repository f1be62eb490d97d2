/* Begins the draft for one image, and chooses the hosts that keep it. */
#include "cluster/placement/draft.h"
#include "cluster/placement/plan_series.h"
#include "cluster/placement/plan_unit.h"
#include "tessera/repair/room.h"

bool draft_is_unseen(const struct draft *d, const struct spot *s)
{
    return s->placed && !s->present && d->p->hosts[s->host].blind;
}

struct space_cost draft_cost_on(const struct draft *d, int host)
{
    return d->image->series != NULL && series_on(d->image->series, host) == NULL
               ? plan_series_cost(d->p, d->image->series, host)
               : d->costs[d->p->hosts[host].form];
}

const struct plan_refusal *draft_refusal_of(const struct draft *d, int host)
{
    for (size_t i = 0; i < d->image->refusal_count; i++) {
        if (d->image->refusals[i].host == d->p->hosts[host].id) {
            return &d->image->refusals[i];
        }
    }
    return NULL;
}

bool draft_has_refused(const struct draft *d, int host, bool line)
{
    const struct plan_refusal *r = draft_refusal_of(d, host);
#ifdef TSR_BREAK_PLAIN_REPAIR
    r = d->p->hosts[host].form == SPACE_PLAIN ? NULL : r;
#endif
    return r != NULL && (line || !r->at_line || d->p->hosts[host].room < r->needs.low.n);
}

bool draft_is_stuck(const struct draft *d, const struct spot *s, bool line)
{
    return !s->present && draft_has_refused(d, s->host, line);
}

/* --- who stays ------------------------------------------------------------------------------ */

bool draft_stops_at_line(const struct draft *d, unsigned copies)
{
    return !d->drains && room_stops_at_line(copies, d->p->least);
}

bool draft_has_stopped_at_line(const struct draft *d, const struct spot *s)
{
    return d->replaces && draft_stops_at_line(d, d->good) && draft_is_stuck(d, s, true);
}

bool draft_can_stay(const struct draft *d, const struct spot *s)
{
    const struct plan_host *h = &d->p->hosts[s->host];
    return !h->lost && !h->leaving && !draft_is_stuck(d, s, false) &&
           !draft_has_stopped_at_line(d, s);
}

/* The lower the rank, the sooner a host is chosen to stay. Normally placed replicas that exist come
 * first, then other existing ones, and last those that must be fetched. But that would undo every
 * move, whose new host has no replica yet. A move puts the new host early in the placement, so with
 * `ordered` only that order counts. */
static unsigned rank_of(const struct draft *d, const struct spot *s)
{
    return d->ordered ? !s->placed : s->present ? !s->placed : 2;
}

unsigned draft_zones_used(const struct draft *d, int without, int with)
{
    unsigned zones[REPLICA_HOSTS_MAX + 1], n = 0;
    for (unsigned i = 0; i <= d->count; i++) {
        int host = i == d->count                            ? with
                   : d->spots[i].stays && (int)i != without ? d->spots[i].host
                                                            : -1;
        bool known = host < 0;
        for (unsigned k = 0; k < n && !known; k++) {
            known = zones[k] == d->p->loads[host].zone;
        }
        if (!known) {
            zones[n++] = d->p->loads[host].zone;
        }
    }
    return n;
}

bool draft_lacks_zones(const struct draft *d)
{
    unsigned most = d->want < d->p->zones ? d->want : d->p->zones;
    return most > 1 && draft_zones_used(d, -1, -1) < most;
}

/* Chooses the hosts that stay, by their rank, until there are as many as the image wants. */
static void pick_holders(struct draft *d, bool ordered)
{
    d->ordered = ordered;
    d->stay = 0;
    for (unsigned i = 0; i < d->count; i++) {
        d->spots[i].stays = false;
    }
    for (unsigned rank = 0; rank < 3 && d->stay < d->want; rank++) {
        for (unsigned i = 0; i < d->count && d->stay < d->want; i++) {
            struct spot *s = &d->spots[i];
            if (!s->stays && rank_of(d, s) == rank && draft_can_stay(d, s)) {
                s->stays = true;
                d->stay++;
            }
        }
    }
}

unsigned plan_wanted(const struct plan *p, const struct plan_image *image)
{
    unsigned want = image->replicas != 0 ? image->replicas : p->replicas;
    want = want < p->most ? want : p->most;
    return want < REPLICA_HOSTS_MAX ? want : REPLICA_HOSTS_MAX;
}

static void count_copies(struct draft *d)
{
    d->good = 0;
    d->replaces = d->drains = false;
    for (unsigned i = 0; i < d->count; i++) {
        const struct spot *s = &d->spots[i];
        const struct plan_host *h = &d->p->hosts[s->host];
        d->good += s->present && !h->lost;
        d->replaces = d->replaces || (s->present && h->lost);
        d->drains = d->drains || (h->leaving && (s->present || draft_is_unseen(d, s)));
    }
}

void draft_begin(struct draft *d, struct plan *p, const struct plan_image *image)
{
    d->p = p;
    d->image = image;
    d->size = image->size > 0 ? image->size : 0;
    for (enum space_form form = SPACE_EITHER; form <= SPACE_PACKED; form++) {
        d->costs[form] = plan_cost(p, image, form);
    }
    d->stay = d->count = 0;
    d->follows = image->unit != NULL && image->unit->has_goal;
    d->want = plan_wanted(p, image);
    for (size_t i = 0; i < image->count; i++) {
        int host = plan_find(p, image->copies[i].host);
        if (host >= 0) { /* otherwise the host left, or does not store images any more */
            d->spots[d->count++] = (struct spot){
                .host = host, .placed = i < image->placed, .present = image->copies[i].present};
        }
    }
    count_copies(d);
    pick_holders(d, p->balance);
    if (!p->balance && d->count > d->stay && draft_lacks_zones(d)) {
        unsigned zones = draft_zones_used(d, -1, -1);
        pick_holders(d, true);
        pick_holders(d, draft_zones_used(d, -1, -1) > zones);
    }
}

bool draft_is_solid(const struct draft *d)
{
    for (unsigned i = 0; i < d->count; i++) {
        const struct spot *s = &d->spots[i];
        if (s->stays && (!s->present || !d->p->hosts[s->host].sure)) {
            return false;
        }
    }
    return d->want > 0 && d->stay == d->want;
}
