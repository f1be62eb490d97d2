#include "cluster/status/hung_disks.h"

#include <string.h>

bool hung_disks_system(const struct host_report *report)
{
    for (size_t i = 0; i < json_array_size(report->notices); i++) {
        const json_t *notice = json_array_get(report->notices, i);
        if (strcmp(json_str_or(notice, "reason", ""), "system_disk") == 0) {
            return true;
        }
    }
    return false;
}

bool hung_disks_any(const struct host_report *report)
{
    const char *state = json_str_or(json_array_get(report->disks, 0), "state", "");
    return hung_disks_system(report) ||
           (json_array_size(report->disks) == 1 && strcmp(state, "hung") == 0);
}
