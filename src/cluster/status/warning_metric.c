#include "tessera/cluster.h"

#include <string.h>

#include "cluster/status/service.h"
#include "cluster/status/warning_advice.h"
#include "tessera/base/assert.h"
#include "tessera/base/metric_family.h"
#include "tessera/base/prometheus.h"

#define SEVERITY_TEXT_WARNING "warning"
#define SEVERITY_TEXT_ERROR "error"

static const struct {
    const char *code, *severity;
} rows[] = {
#define X(code, severity, ...) {#code, SEVERITY_TEXT_##severity},
    WARNING_CODES(X)
#undef X
        {"OTHER", SEVERITY_TEXT_WARNING},
};
enum { ROW_COUNT = sizeof(rows) / sizeof(rows[0]), ROW_OTHER = ROW_COUNT - 1 };

static size_t row_of(const char *code)
{
    size_t i = 0;
    while (i < ROW_OTHER && strcmp(rows[i].code, code) != 0) {
        i++;
    }
    return i;
}

/* A value that the status does not have is left out, because 0 would say that all is well. */
static int render_gauges(const json_t *status, struct buf *out)
{
    static const struct {
        const char *name, *part, *object, *key;
    } gauges[] = {
        {"tessera_survives_host_loss", "tolerance", NULL, "any_host"},
        {"tessera_survives_zone_loss", "tolerance", NULL, "any_zone"},
        {"tessera_images_unavailable", "tolerance", "images", "unavailable"},
        {"tessera_images_few_replicas", "tolerance", "images", "few_replicas"},
        {"tessera_images_few_zones", "tolerance", "images", "few_zones"},
        {"tessera_capacity_bytes", "capacity", NULL, "total_bytes"},
        {"tessera_capacity_free_bytes", "capacity", NULL, "free_bytes"},
        {"tessera_deleted_images", "deleted_images", NULL, "count"},
        {"tessera_deleted_images_bytes", "deleted_images", NULL, "bytes"},
    };
    int rv = 0;
    for (size_t i = 0; i < array_len(gauges) && rv == 0; i++) {
        const json_t *part = json_obj(status, gauges[i].part);
        const json_t *in = gauges[i].object != NULL ? json_obj(part, gauges[i].object) : part;
        const json_t *value = json_object_get(in, gauges[i].key);
        if (json_is_boolean(value) || json_is_integer(value)) {
            (void)metric_family_begin(out, gauges[i].name);
            rv = prometheus_sample(out, gauges[i].name, NULL, "%lld",
                                   json_is_true(value) ? 1 : (long long)json_integer_value(value));
        }
    }
    return rv;
}

static int render_service(const json_t *service, struct buf *out)
{
    if (service == NULL) {
        return 0;
    }
    int rv = metric_family_begin(out, "tessera_service");
    for (enum service_action action = 0; action < SERVICE_ACTIONS && rv == 0; action++) {
        const char *name = service_action_name(action), *value = "0";
        const char *answer = json_str_or(json_obj(service, name), "answer", "");
        if (strcmp(answer, service_level_name(SERVICE_YES)) == 0) {
            value = "1";
        } else if (strcmp(answer, service_level_name(SERVICE_PARTLY)) == 0) {
            value = "0.5";
        }
        const struct prometheus_label labels[] = {{"action", name}, {0}};
        rv = prometheus_sample(out, "tessera_service", labels, "%s", value);
    }
    return rv;
}

int warning_metric_render(const json_t *status, struct buf *out)
{
    const json_t *warnings = json_arr(status, "warnings");
    unsigned counts[ROW_COUNT] = {0};
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        counts[row_of(json_str_or(json_array_get(warnings, i), "code", ""))]++;
    }
    int rv = metric_family_begin(out, "tessera_warnings");
    for (size_t i = 0; i < ROW_COUNT && rv == 0; i++) {
        const struct prometheus_label labels[] = {
            {"code", rows[i].code}, {"severity", rows[i].severity}, {0}};
        rv = prometheus_sample(out, "tessera_warnings", labels, "%u", counts[i]);
    }
    if (rv != 0) {
        return rv;
    }
    rv = render_service(json_obj(status, "service"), out);
    return rv == 0 ? render_gauges(status, out) : rv;
}
