#include "cluster/placement/plan_walk.h"

#include "cluster/placement/refusals.h"
#include "tessera/meta/manifests.h"
#include "tessera/meta/usage.h"
#include "tessera/repair/image_data.h"

struct slice {
    struct plan_walk *w;
    plan_each_fn each;
    void *arg;
    struct meta_view *view;
    int status;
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

struct same_manifest {
    const struct series_table *table;
    unsigned images;
    struct series *series; /* that began with one of them */
};

static bool note_image(void *arg, const char *id)
{
    struct same_manifest *found = arg;
    found->images++;
    found->series = found->series != NULL ? found->series : series_find(found->table, id, "");
    return true;
}

/* Sets *@out to the unit of the image, or to NULL if no other image has its manifest. Without
 * memory it counts as such an image, too. Returns 0, or an error of the store. */
static int find_unit(const struct slice *s, const struct plan_record *record,
                     struct plan_unit **out)
{
    struct plan_walk *w = s->w;
    struct same_manifest found = {.table = &w->series};
    *out = plan_unit_find(&w->units, record->manifest);
    if (*out != NULL || w->second) {
        return 0;
    }
    int rv = meta_manifest_ids(s->view, record->manifest, note_image, &found);
    if (rv == 0 && found.images > 1) {
        *out = plan_unit_add(&w->units, record->manifest, &record->image);
    }
    if (*out != NULL) {
        (*out)->series = found.series;
    }
    return rv;
}

/* A copy of the image with which a series began needs the chunks that the series has. So it stays
 * with the series, and weighs nothing, just as that image. */
static void join_others(struct plan_walk *w, struct plan_record *record, struct plan_unit *unit)
{
    struct series *series = series_find(&w->series, record->id, record->series);
    series = series == NULL && unit != NULL ? unit->series : series;
    record->image.shares_manifest = unit != NULL;
    if (series == NULL && unit != NULL) {
        record->image.unit = unit;
        record->image.size = unit->size;
        record->image.data = unit->data;
    } else if (series != NULL) {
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
    struct plan_unit *unit;
    if (!plan_record_read(text, &record)) {
        return true;
    }
    if ((s->status = find_unit(s, &record, &unit)) != 0) {
        return false;
    }
    join_others(s->w, &record, unit);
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
    plan_unit_clear(&w->units);
}

static int visit_slice(struct slice *s, struct meta *meta, size_t max)
{
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(meta, &view);
    if (rv != 0) {
        return rv;
    }
    s->view = view;
    rv = meta_walk_step_in(&s->w->walk, view, max, visit, s);
    return rv != 0 ? rv : s->status;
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
    rv = visit_slice(&s, meta, max);
    if (rv != 0 || !w->walk.ended) {
        return rv != 0 ? rv : TSR_EAGAIN;
    }
    if (w->second) {
        return 0;
    }
    size_t count = w->walk.looked;
    plan_counted(&w->plan);
    plan_unit_counted(&w->plan, &w->units);
    w->second = true;
    meta_walk_begin(&w->walk);
    /* Images with one manifest may have parted although the hosts are even. */
    w->needed = w->needed || (w->plan.balance && (w->plan.uneven || w->units.first != NULL));
    if (!w->needed && !w->whole) {
        return 0;
    }
    return count < max / 2 ? plan_walk_step(w, meta, max - count, each, arg) : TSR_EAGAIN;
}
