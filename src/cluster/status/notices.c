/* What a host finds wrong with itself (cluster_options.warn), such as a certificate that ends soon.
 * It is part of the host's report, so that the status of every host shows it. */
#include "cluster/status/notices.h"

#include <string.h>

#include "cluster/internal.h"
#include "cluster/status/service_tokens.h"
#include "cluster/status/short_silence.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/model/warning.h"

static json_t *own_notices(struct cluster *c)
{
    json_t *list = tsr_need(json_array());
    if (c->o.warn != NULL) {
        c->o.warn(c->o.arg, list);
    }
    service_tokens_warn(c, list);
    short_silence_warn(c, list);
    return list;
}

bool notices_disk_failed(const struct host_report *report)
{
    for (size_t i = 0; report->stopped && i < json_array_size(report->notices); i++) {
        const json_t *notice = json_array_get(report->notices, i);
        if (strcmp(json_str_or(notice, "code", ""), WARNING_DISK_ERRORS) == 0) {
            return true;
        }
    }
    return false;
}

void notices_report(struct cluster *c, json_t *report)
{
    json_auto_t *list = own_notices(c);
    if (json_array_size(list) > 0) {
        json_object_set(report, "notices", list);
    }
}

/* Several hosts may tell the same about the whole cluster. */
static void add_notice(json_t *list, const json_t *notice)
{
    struct warning w = {.code = json_str(notice, "code"),
                        .host = json_str(notice, "host"),
                        .disk = json_str(notice, "disk"),
                        .reason = json_str(notice, "reason"),
                        .detail = json_str(notice, "detail")};
    const json_t *text = json_object_get(notice, "text");
    if (w.code == NULL || !json_is_string(text)) {
        return;
    }
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (json_equal(json_object_get(json_array_get(list, i), "text"), text)) {
            return;
        }
    }
    json_t *warning = warning_add(list, w, "%s", json_string_value(text));
    if (json_str(notice, "separate_host") != NULL) {
        json_set_str(warning, "separate_host", json_str(notice, "separate_host"));
    }
}

void notices_warnings(struct cluster *c, json_t *list, const struct hosts *hosts)
{
    service_tokens_warn(c, list);
    short_silence_warn(c, list);
    hosts_each(host, hosts) {
        const json_t *reported = host->report.notices;
        if (host->id == c->o.self || host->state != HOST_UP) {
            /* this host tells its present notices itself, and those of a host that is down are
             * old */
            continue;
        }
        for (size_t k = 0; k < json_array_size(reported); k++) {
            add_notice(list, json_array_get(reported, k));
        }
    }
}
