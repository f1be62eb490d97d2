#include "cluster/placement/plan_walk.h"

#include "cluster/placement/refusals.h"
#include "tessera/meta/usage.h"
#include "tessera/repair/image_data.h"

struct slice {
    struct plan_walk *w;
    plan_each_fn each;
    void *arg;
};

static bool gather(void *arg, const struct meta_text *text)
{
    struct image_data data;
    if (image_data_decode(text, &data) == 0) {
        series_add(arg, &data);
    }
    return true;
}

/* The record of the plain image with which a series began does not tell of it. So in a library with
 * mapped images, a round before the others finds the series. Returns as plan_walk_step. */
static int find_series(struct plan_walk *w, struct meta *meta, size_t max)
{
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(meta, &view);
    if (rv != 0) {
        return rv;
    }
    if (meta_usage_has_mapped(view)) {
        rv = meta_walk_step_in(&w->walk, view, max, gather, &w->series);
        if (rv != 0 || !w->walk.ended) {
            return rv != 0 ? rv : TSR_EAGAIN;
        }
    }
    w->has_series = true;
    meta_walk_begin(&w->walk);
    return 0;
}

static void join_series(struct plan_walk *w, struct plan_record *record)
{
    struct series *series = series_find(&w->series, record->id, record->series);
    if (series != NULL) {
        record->image.series = series;
        record->image.size = record->series[0] != '\0' ? series_bytes(series) / series->count : 0;
        record->image.data = series_data(series, record->image.size);
    }
}

static bool visit(void *arg, const struct meta_text *text)
{
    struct slice *s = arg;
    struct plan_record record;
    struct plan_change change;
    if (!plan_record_read(text, &record)) {
        return true;
    }
    join_series(s->w, &record);
    if (s->w->refusals != NULL) {
        refusals_find(s->w->refusals, record.manifest, &record.image);
    }
    if (!s->w->second) {
        s->w->needed = plan_count(&s->w->plan, &record.image) || s->w->needed;
        return true;
    }
    plan_next(&s->w->plan, &record.image, &change);
    return s->each(s->arg, &record, &change);
}

void plan_walk_begin(struct plan_walk *w, const struct plan_host *hosts, size_t count,
                     unsigned replicas, unsigned least, bool balance)
{
    plan_begin(&w->plan, hosts, count, replicas, least, balance);
    plan_walk_end(w);
    w->second = w->needed = w->whole = w->has_series = false;
    w->refusals = NULL;
    meta_walk_begin(&w->walk);
}

void plan_walk_end(struct plan_walk *w)
{
    series_clear(&w->series);
}

/* The walk has two rounds. The first one only counts what each host holds, because the second one
 * needs the totals to decide about each image. In a small library, both fit into one call. */
int plan_walk_step(struct plan_walk *w, struct meta *meta, size_t max, plan_each_fn each, void *arg)
{
    struct slice s = {.w = w, .each = each, .arg = arg};
    int rv = w->has_series ? 0 : find_series(w, meta, max);
    if (rv != 0) {
        return rv;
    }
    rv = meta_walk_step(&w->walk, meta, max, visit, &s);
    if (rv != 0 || !w->walk.ended) {
        return rv != 0 ? rv : TSR_EAGAIN;
    }
    if (w->second) {
        return 0;
    }
    size_t count = w->walk.looked;
    plan_counted(&w->plan);
    w->second = true;
    meta_walk_begin(&w->walk);
    w->needed = w->needed || (w->plan.balance && w->plan.uneven);
    if (!w->needed && !w->whole) {
        return 0;
    }
    return count < max / 2 ? plan_walk_step(w, meta, max - count, each, arg) : TSR_EAGAIN;
}
