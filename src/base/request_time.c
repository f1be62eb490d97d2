#include "tessera/base/request_time.h"

#include <stdatomic.h>
#include <stddef.h>

#include "tessera/base/metric_family.h"
#include "tessera/base/prometheus.h"

#define METRIC "tessera_request_duration_seconds"

/* Metadata is answered within milliseconds, and image data may take half an hour. X(seconds, ns) */
#define BOUNDS(X)            \
    X("0.001", 1000000)      \
    X("0.0025", 2500000)     \
    X("0.005", 5000000)      \
    X("0.01", 10000000)      \
    X("0.025", 25000000)     \
    X("0.05", 50000000)      \
    X("0.1", 100000000)      \
    X("0.25", 250000000)     \
    X("0.5", 500000000)      \
    X("1", 1000000000)       \
    X("2.5", 2500000000)     \
    X("5", 5000000000)       \
    X("10", 10000000000)     \
    X("30", 30000000000)     \
    X("60", 60000000000)     \
    X("300", 300000000000)   \
    X("1800", 1800000000000) \
    X("+Inf", UINT64_MAX)

static const struct {
    const char *text;
    uint64_t ns;
} bounds[] = {
#define X(seconds, nanoseconds) {seconds, nanoseconds},
    BOUNDS(X)
#undef X
};
enum { BOUND_COUNT = sizeof(bounds) / sizeof(bounds[0]) };

static struct {
    atomic_uint_least64_t counts[BOUND_COUNT]; /* each without those of the lower bounds */
    atomic_uint_least64_t sum_ns;
} times[REQUEST_KIND_COUNT];

void request_time_add(enum request_kind kind, uint64_t ns)
{
    size_t i = 0;
    while (ns > bounds[i].ns) {
        i++;
    }
    atomic_fetch_add_explicit(&times[kind].counts[i], 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&times[kind].sum_ns, ns, memory_order_relaxed);
}

static int render_kind(struct buf *out, enum request_kind kind, const char *name)
{
    enum { SECOND = 1000000000 };
    const struct prometheus_label labels[] = {{"kind", name}, {0}};
    unsigned long long count = 0;
    for (size_t i = 0; i < BOUND_COUNT; i++) {
        count += atomic_load_explicit(&times[kind].counts[i], memory_order_relaxed);
        const struct prometheus_label bucket[] = {labels[0], {"le", bounds[i].text}, {0}};
        (void)prometheus_sample(out, METRIC "_bucket", bucket, "%llu", count);
    }
    unsigned long long ns = atomic_load_explicit(&times[kind].sum_ns, memory_order_relaxed);
    (void)prometheus_sample(out, METRIC "_sum", labels, "%llu.%09llu", ns / SECOND, ns % SECOND);
    return prometheus_sample(out, METRIC "_count", labels, "%llu", count);
}

int request_time_render(struct buf *out)
{
    static const char *const names[REQUEST_KIND_COUNT] = {
#define X(kind) #kind,
        REQUEST_KINDS(X)
#undef X
    };
    int rv = metric_family_begin(out, METRIC);
    for (size_t i = 0; i < REQUEST_KIND_COUNT && rv == 0; i++) {
        rv = render_kind(out, (enum request_kind)i, names[i]);
    }
    return rv;
}
