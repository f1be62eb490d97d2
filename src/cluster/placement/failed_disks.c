#include "cluster/placement/failed_disks.h"

/* A disk without an id was never used. */
static bool has_failed(const json_t *disk)
{
    return !json_bool(disk, "usable", true) && json_str(disk, "id") != NULL;
}

bool failed_disks_any(const struct host_report *report)
{
    const json_t *disks = report->disks;
    for (size_t i = 0; i < json_array_size(disks); i++) {
        if (has_failed(json_array_get(disks, i))) {
            return true;
        }
    }
    return report->disk != REPORT_DISK_OK;
}

void failed_disks_name(const struct host_report *report, json_t *paths)
{
    const json_t *disks = report->disks;
    for (size_t i = 0; i < json_array_size(disks); i++) {
        const json_t *disk = json_array_get(disks, i);
        if (has_failed(disk)) {
            (void)json_array_append_new(paths, json_string(json_str_or(disk, "path", "?")));
        }
    }
}

bool failed_disks_known(const struct host_report *report)
{
    const json_t *disks = report->disks;
    bool other = false;
    for (size_t i = 0; i < json_array_size(disks); i++) {
        const json_t *disk = json_array_get(disks, i);
        if (has_failed(disk) && json_int(disk, "chunks", 0) == 0) {
            return false;
        }
        other = other || json_bool(disk, "takes_chunks", false);
    }
    return other;
}

/* FNV-1a, with the text's final zero. */
static uint64_t mix(uint64_t sum, const char *text)
{
    do {
        sum = (sum ^ (unsigned char)*text) * UINT64_C(0x100000001b3);
    } while (*text++ != '\0');
    return sum;
}

uint64_t failed_disks_stamp(const struct host_report *report)
{
    static const char *const summaries[] = {
        [REPORT_DISK_OK] = "", [REPORT_DISK_GONE] = "gone", [REPORT_DISK_FAILING] = "read-only"};
    const json_t *disks = report->disks;
    uint64_t sum = mix(UINT64_C(0xcbf29ce484222325), summaries[report->disk]);
    for (size_t i = 0; i < json_array_size(disks); i++) {
        const json_t *disk = json_array_get(disks, i);
        sum = mix(mix(sum, json_str_or(disk, "id", "")), has_failed(disk) ? "failed" : "");
    }
    return sum;
}
