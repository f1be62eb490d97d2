#include "tessera/base/metric.h"

#include <stdatomic.h>
#include <stddef.h>

#include "tessera/base/metric_family.h"
#include "tessera/base/prometheus.h"

static atomic_int_least64_t values[METRIC_COUNT];

void metric_add(enum metric metric, int64_t n)
{
    atomic_fetch_add_explicit(&values[metric], n, memory_order_relaxed);
}

void metric_set(enum metric metric, int64_t value)
{
    atomic_store_explicit(&values[metric], value, memory_order_relaxed);
}

int64_t metric_get(enum metric metric)
{
    return atomic_load_explicit(&values[metric], memory_order_relaxed);
}

enum kind { KIND_COUNTER, KIND_GAUGE, KIND_MILLISECONDS };

static const struct row {
    const char *name, *label, *label_value, *help;
    enum kind kind;
} rows[METRIC_COUNT] = {
#define X(name, kind, help) {"tessera_" #name, NULL, NULL, help, KIND_##kind},
    TSR_METRICS(X)
#undef X
#define X(name, label, value, help) {"tessera_" #name "_total", #label, #value, help, KIND_COUNTER},
        TSR_LABELED_METRICS(X)
#undef X
};

static int render_row(struct buf *out, const struct row *row, long long value)
{
    const struct prometheus_label labels[] = {{row->label, row->label_value}, {0}};
    if (row->help != NULL) {
        (void)metric_family_begin(out, row->name);
    }
    if (row->kind == KIND_MILLISECONDS) {
        return prometheus_sample(out, row->name, labels, "%lld.%03lld", value / 1000, value % 1000);
    }
    return prometheus_sample(out, row->name, labels, "%lld", value);
}

int metric_render(struct buf *out)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < METRIC_COUNT; i++) {
        rv = render_row(out, &rows[i], metric_get((enum metric)i));
    }
    return rv;
}
