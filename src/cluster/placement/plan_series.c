#include "cluster/placement/plan_series.h"

bool plan_series_meet(struct series *s)
{
    bool leads = s != NULL && !s->met;
    if (leads) {
        s->met = true;
    }
    return leads;
}

struct space_cost plan_series_cost(const struct plan *p, const struct series *s, int host)
{
    const struct plan_image all = {.data = series_data(s, series_bytes(s))};
    return plan_cost(p, &all, p->hosts[host].form);
}

bool plan_series_is_paid(struct series *s, int host)
{
    const struct series_host *on = series_on(s, host);
    return on != NULL && on->gained;
}

void plan_series_add(struct series *s, int host)
{
    bool first = series_on(s, host) == NULL;
    struct series_host *on = s != NULL ? series_stays(s, host) : NULL;
    if (on != NULL && first) {
        on->gained = true;
    }
}

bool plan_series_remove(struct series *s, int host)
{
    struct series_host *on = series_on(s, host);
    if (on != NULL && on->images > 0) {
        on->images--;
    }
    return on == NULL || !on->lost;
}

void plan_series_move(struct plan *p, struct series *s, int from, int to, int64_t weight)
{
    struct series_host *source = series_on(s, from), *target = series_on(s, to);
    if (source != NULL && target != NULL) {
        p->loads[from].used -=
            (int64_t)((double)series_bytes(s) * p->loads[from].inflation) - weight;
        target->images += source->images;
        source->images = 0;
        source->lost = true;
    }
}

bool plan_series_is_fewer(struct series *s, int a, int b)
{
    const struct series_host *on_a = series_on(s, a), *on_b = series_on(s, b);
    unsigned x = on_a != NULL ? on_a->images : 0, y = on_b != NULL ? on_b->images : 0;
    return x != y ? x < y : a > b;
}

/* As for a single image, a move must bring both hosts nearer to their shares. */
bool plan_series_is_better(const struct plan *p, struct series *s, int from, int to, bool leads)
{
    const struct series_host *there = series_on(s, to);
    const struct plan_load *source = &p->loads[from], *target = &p->loads[to];
    if (!leads) {
        return there != NULL && there->images > 0 && plan_series_is_fewer(s, from, to);
    }
    double half = (double)plan_series_cost(p, s, to).high.n / 2;
    return there == NULL && p->uneven && !p->hosts[to].left_out && !target->uncertain &&
           source->shares && (double)source->used - source->target > half &&
           target->target - (double)target->used > half;
}
