#include "cluster/status/warning_advice.h"

#include <string.h>

#include "tessera/base/assert.h"

static const struct {
    const char *code;
    enum warning_severity severity;
    const char *remedy;
} codes[] = {
#define X(code, severity, meaning, remedy, ...) {#code, SEVERITY_##severity, remedy},
    WARNING_CODES(X)
#undef X
};

enum warning_severity warning_explain(json_t *warnings)
{
    static const char *const names[] = {"ok", "warning", "error"};
    enum warning_severity worst = SEVERITY_OK;
    size_t i;
    json_t *w;
    json_array_foreach(warnings, i, w)
    {
        const char *code = json_str_or(w, "code", "");
        enum warning_severity severity = SEVERITY_WARNING;
        for (size_t k = 0; k < array_len(codes); k++) {
            if (strcmp(codes[k].code, code) == 0) {
                severity = codes[k].severity;
                if (json_str(w, "remedy") == NULL) { /* a special case may have its own */
                    json_set_str(w, "remedy", codes[k].remedy);
                }
            }
        }
        json_set_str(w, "severity", names[severity]);
        worst = severity > worst ? severity : worst;
    }
    return worst;
}

void warning_advice_one_voter(json_t *warnings, const struct hosts *hosts)
{
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        json_t *warning = json_array_get(warnings, i);
        const struct host *host = hosts_by_name(hosts, json_str_or(warning, "host", ""));
        if (strcmp(json_str_or(warning, "code", ""), WARNING_ONE_VOTER) != 0 || host == NULL ||
            host->state != HOST_UP) {
            continue;
        }
        const char *step = "Wait until it has caught up";
        if (host->report.cannot.commit) {
            step = host->in_maintenance ? "Free up space on it, and end its maintenance"
                                        : "Free up space on it";
        } else if (host->in_maintenance) {
            step = "End its maintenance when the work is done";
        }
        json_object_set_new(warning, "remedy",
                            json_sprintf("%s. It gets its vote back automatically.", step));
    }
}

void warning_advice_defer(json_t *warnings)
{
    static const char *const need_changes[] = {
        WARNING_CEPH_STRAYS,      WARNING_DATA_LOST,          WARNING_DISK_NEARFULL,
        WARNING_EVEN_VOTERS,      WARNING_FEW_IMAGE_HOSTS,    WARNING_IMAGES_UNPROTECTED,
        WARNING_MAINTENANCE_LONG, WARNING_NO_HOST_IN_SERVICE, WARNING_ONE_REPLICA,
        WARNING_ONE_VOTER,        WARNING_RUN_FAILED,         WARNING_RUN_OVERDUE};
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        json_t *warning = json_array_get(warnings, i);
        for (size_t k = 0; k < array_len(need_changes); k++) {
            if (strcmp(json_str_or(warning, "code", ""), need_changes[k]) == 0) {
                json_set_str(warning, "remedy",
                             "Restore the quorum first. The status then says what to do.");
            }
        }
    }
}
