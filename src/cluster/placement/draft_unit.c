/* What the draft of one image does for the other images with its manifest. */
#include "cluster/placement/draft.h"
#include "cluster/placement/plan_unit.h"

void draft_count_stay(struct draft *d, const struct spot *s)
{
    struct plan_unit *unit = d->image->unit;
    struct plan_load *load = &d->p->loads[s->host];
    if (plan_unit_set(unit, s->host, UNIT_STAYS)) {
        draft_load_add(d, s->host, s->present);
        if (!s->present) {
            (void)plan_unit_set(unit, s->host, UNIT_COMING);
        }
    } else if (s->present && plan_unit_has(unit, s->host, UNIT_COMING)) {
        /* The host has the data, and has only not yet reported that for an earlier image. */
        struct space_cost cost = draft_cost_on(d, s->host);
        load->used += draft_weight_on(d, s->host) - cost.high.n;
        load->coming -= cost.high.n;
        load->coming_low -= cost.low.n;
        plan_unit_unset(unit, s->host, UNIT_COMING);
    }
}

void draft_set_goal(const struct draft *d)
{
    struct plan_unit *unit = d->image->unit;
    if (unit == NULL || unit->has_goal) {
        return;
    }
    unit->has_goal = true;
    for (const struct spot *s = d->spots; s < d->spots + d->count; s++) {
        if (s->stays) {
            (void)plan_unit_set(unit, s->host, UNIT_GOAL);
        }
    }
}

/* No single image may have all hosts of the unit, so this drafts one that has. */
void draft_move_unit(struct plan *p, const struct plan_image *image, struct plan_change *out)
{
    struct plan_image whole = *image;
    struct plan_change change = {0};
    struct draft d;
    whole.replicas = image->unit->want;
    whole.count = 0;
    for (int i = 0; i < (int)p->count && whole.count < PLAN_COPIES_MAX; i++) {
        if (plan_unit_has(image->unit, i, UNIT_STAYS)) {
            whole.copies[whole.count++] = (struct plan_copy){p->hosts[i].id, true};
        }
    }
    whole.placed = whole.count;
    draft_begin(&d, p, &whole);
    if (draft_is_solid(&d)) {
        draft_move_replicas(&d, &change, true);
    }
    draft_set_goal(&d);
    out->bytes += change.bytes;
}
