#include "tessera/cluster.h"

#include "cluster/members/hosts.h"
#include "tessera/base/assert.h"
#include "tessera/base/metric_family.h"
#include "tessera/base/prometheus.h"

static const struct family {
    const char *name, *key;
} families[] = {
    {"tessera_disk_usable", "usable"},           {"tessera_disk_draining", "drain"},
    {"tessera_disk_size_bytes", "total_bytes"},  {"tessera_disk_free_bytes", "free_bytes"},
    {"tessera_disk_trash_bytes", "trash_bytes"}, {"tessera_disk_chunks", "chunks"},
    {"tessera_disk_errors_total", "errors"},     {"tessera_disk_scrub_percent", "scrub_percent"},
};

/* An unknown value is left out. */
static int render_sample(const struct family *f, const json_t *disk, struct buf *out)
{
    const json_t *member = json_object_get(disk, f->key);
    int64_t value = json_is_boolean(member) ? json_is_true(member) : json_int(disk, f->key, -1);
    if (value < 0) {
        return 0;
    }
    const struct prometheus_label labels[] = {{"path", json_str_or(disk, "path", "")}, {0}};
    return prometheus_sample(out, f->name, labels, "%lld", (long long)value);
}

int disk_metric_render(const json_t *status, struct buf *out)
{
    hosts_auto_t *hosts = hosts_decode(json_arr(status, "hosts"));
    const struct host *self = hosts_by_name(hosts, json_str_or(status, "answered_by", ""));
    const json_t *disks = self != NULL ? self->disks : NULL;
    int rv = 0;
    for (size_t i = 0; i < array_len(families) && rv == 0; i++) {
        const struct family *f = &families[i];
        rv = metric_family_begin(out, f->name);
        for (size_t k = 0; k < json_array_size(disks) && rv == 0; k++) {
            rv = render_sample(f, json_array_get(disks, k), out);
        }
    }
    return rv;
}
