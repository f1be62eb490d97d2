#include "tessera/client/format.h"

#include <stdio.h>

#include "tessera/base/assert.h"

void format_bytes(int64_t bytes, char out[32])
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
    double v = (double)bytes;
    size_t unit = 0;
    while (v >= 1024 && unit + 1 < array_len(units)) {
        v /= 1024;
        unit++;
    }
    if (bytes < 0) {
        (void)snprintf(out, 32, "-");
        return;
    }
    (void)snprintf(out, 32, unit == 0 ? "%.0f %s" : "%.1f %s", v, units[unit]);
}

void format_duration(uint64_t seconds, char out[32])
{
    if (seconds < 90) {
        (void)snprintf(out, 32, "%u s", (unsigned)seconds);
    } else if (seconds < 90 * 60) {
        (void)snprintf(out, 32, "%u min", (unsigned)((seconds + 30) / 60));
    } else if (seconds >= 48 * 3600) {
        (void)snprintf(out, 32, "%u days", (unsigned)((seconds + 12 * 3600) / (24 * 3600)));
    } else if (seconds % 3600 < 60) {
        (void)snprintf(out, 32, "%u h", (unsigned)(seconds / 3600));
    } else {
        (void)snprintf(out, 32, "%u h %u min", (unsigned)(seconds / 3600),
                       (unsigned)(seconds / 60 % 60));
    }
}
