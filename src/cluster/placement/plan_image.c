/* The rule for one image: which replicas stay, which hosts get one, and which replicas may be
 * deleted. This file turns the draft (draft.h) into a placement, and into the loads of the hosts.
 */
#include "cluster/placement/draft.h"
#include "cluster/placement/plan_series.h"
#include "cluster/placement/plan_unit.h"
#include "tessera/repair/room.h"

/* If no running host has a whole replica, a host whose replica is recorded as missing may still
 * have chunks that exist nowhere else. Such a host stays in the placement, so that it keeps them
 * and the others can fetch them. */
static bool may_have_remains(const struct draft *d, const struct spot *s)
{
    for (unsigned i = 0; i < d->count; i++) {
        if (d->spots[i].present && d->p->hosts[d->spots[i].host].up) {
            return false;
        }
    }
    return s->placed && !s->present && !d->p->hosts[s->host].lost;
}

/* Whether the host belongs in the new placement. Those that stay do, and so does the source of a
 * move. If the image is not @solid, so do all placed hosts that have or may have data of it,
 * because the others may have rotted. If it is, only a lost host keeps its place in addition, since
 * it may come back with its replica. */
static bool is_placed(const struct draft *d, const struct spot *s, bool solid)
{
    const struct plan_host *h = &d->p->hosts[s->host];
    bool needed = solid ? h->lost && !h->leaving : true;
    return s->stays || s->kept || (s->present && needed && (s->placed || d->stay < d->want)) ||
           (!solid && (may_have_remains(d, s) || draft_is_unseen(d, s)));
}

/* A placement has room for REPLICA_HOSTS_MAX hosts. Those that stay always get a place, and the
 * others share what is left. */
static void write_placement(const struct draft *d, bool solid, struct plan_change *out)
{
    unsigned others = REPLICA_HOSTS_MAX - d->stay;
    out->count = 0;
    for (unsigned i = 0; i < d->count; i++) {
        const struct spot *s = &d->spots[i];
        if (is_placed(d, s, solid) && (s->stays || others > 0)) {
            others -= !s->stays;
            out->placement[out->count++] = d->p->hosts[s->host].id;
        }
    }
}

static bool is_changed(const struct plan_image *image, const struct plan_change *out)
{
    bool same = out->count == image->placed;
    for (size_t i = 0; i < out->count && same; i++) {
        same = out->placement[i] == image->copies[i].host;
    }
    return !same;
}

/* Whether a leaving host must keep its replica for now. If only one other host has the data, that
 * host reads all of it before this one gives its replica up (repair/keeper.c). */
static bool is_held(const struct draft *d, const struct spot *s, bool solid)
{
    const struct plan_host *h = &d->p->hosts[s->host];
    if (draft_is_unseen(d, s)) {
        return h->leaving && !solid;
    }
    return h->leaving && s->present && (!solid || (d->want == 1 && h->up));
}

/* A drained host must keep this image until the hosts that stay have it. Operators want to know
 * when that makes no progress. As long as there is a readable source and a host that fetches, all
 * is well. Otherwise the hosts that are in the way are marked as awaited. Returns whether the image
 * waits for a host, or for the upgrade of one. */
static bool note_awaited(const struct draft *d)
{
    bool readable = false, fetched = d->stay < d->want, unsure = false, waits = false;
    for (unsigned i = 0; i < d->count; i++) {
        const struct spot *s = &d->spots[i];
        bool there = d->p->hosts[s->host].readable;
        readable = readable || (s->present && there);
        fetched = fetched || (s->stays && !s->present && there);
        unsure = unsure || (s->stays && !d->p->hosts[s->host].sure);
    }
    for (unsigned i = 0; i < d->count && !(readable && fetched); i++) {
        const struct spot *s = &d->spots[i];
        if (readable ? s->stays && !d->p->hosts[s->host].steady : s->present) {
            d->p->loads[s->host].awaited = waits = true;
        }
    }
    return waits || (unsure && !fetched);
}

/* What a unit lacks is only known when all its images are counted (plan_unit_counted). */
static void count_data(const struct draft *d, bool solid)
{
    struct plan_unit *unit = d->image->unit;
    if (unit == NULL) {
        d->p->image_bytes += d->size;
        d->p->lacking_bytes += d->size * (d->want - d->stay);
        return;
    }
    d->p->image_bytes += unit->want == 0 ? d->size : 0;
    unit->want = d->want > unit->want ? d->want : unit->want;
    unit->unsettled = unit->unsettled || !solid;
}

/* Before anything moves, the planner must know how full each host will be. So this adds the image
 * to the load of each host that stays, and counts it for each leaving host that must still keep it,
 * which is the progress of a drain. The second round has work if the image lacks hosts or zones, or
 * if its placement has to change. */
bool plan_count(struct plan *p, const struct plan_image *image)
{
    struct draft d;
    struct plan_change out;
    draft_begin(&d, p, image);
    bool solid = draft_is_solid(&d);
    p->image_count++;
    count_data(&d, solid);
    bool moving = false;
    for (unsigned i = 0; i < d.count; i++) {
        struct plan_load *load = &p->loads[d.spots[i].host];
        if (d.spots[i].present && plan_unit_set(image->unit, d.spots[i].host, UNIT_RECORDED)) {
            load->recorded += d.size;
            load->recorded_high += d.costs[p->hosts[d.spots[i].host].form].high.n;
        }
        if (d.spots[i].stays) {
            moving = moving || !d.spots[i].present;
            if (image->series != NULL) {
                (void)series_stays(image->series, d.spots[i].host);
            }
            draft_count_stay(&d, &d.spots[i]);
        } else if (is_held(&d, &d.spots[i], solid)) {
            load->held++;
            load->held_bytes += plan_unit_set(image->unit, d.spots[i].host, UNIT_HELD) ? d.size : 0;
            load->waiting += note_awaited(&d);
        }
    }
    p->moving += moving;
    write_placement(&d, solid, &out);
    return d.stay < d.want || is_changed(image, &out) || draft_lacks_zones(&d);
}

void plan_next(struct plan *p, const struct plan_image *image, struct plan_change *out)
{
    struct draft d;
    out->copies = 0;
    out->bytes = 0;
    bool gathered = image->unit != NULL && image->unit->gathered;
    if (gathered && !image->unit->has_goal) {
        draft_move_unit(p, image, out);
    }
    draft_begin(&d, p, image);
    out->short_of = out->roomless = out->at_line = false;
    out->replaces = d.replaces;
    bool leads = plan_series_meet(image->series);
    out->solid = draft_is_solid(&d);
    if (!out->solid) {
        draft_add_hosts(&d, out);
    } else {
        if (!gathered) {
            draft_choose_surplus(&d);
        }
        draft_move_replicas(&d, out, leads);
        draft_set_goal(&d);
    }
    write_placement(&d, out->solid, out);
    out->changed = is_changed(image, out);
}
