#include "tessera/client/disk_host.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tessera/sys/clock.h"

enum { REPORT_MS = 500, REPORT_WAIT_MS = 15000 }; /* hosts report to the leader twice a second */

const json_t *disk_host_find(const json_t *host, const char *path)
{
    const json_t *disks = json_arr(host, "disks");
    for (size_t i = 0; i < json_array_size(disks); i++) {
        if (strcmp(json_str_or(json_array_get(disks, i), "path", ""), path) == 0) {
            return json_array_get(disks, i);
        }
    }
    return NULL;
}

static bool is_reported(const json_t *hosts, int64_t host_id, const char *path)
{
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        if (json_int(host, "id", 0) == host_id) {
            const json_t *disk = disk_host_find(json_obj(host, "report"), path);
            return strcmp(json_str_or(disk, "state", "missing"), "missing") != 0;
        }
    }
    return false;
}

void disk_host_await_report(struct connection *conn, int64_t host_id, const char *path)
{
    uint64_t end = clock_now_ms() + REPORT_WAIT_MS;
    for (bool done = false; !done && clock_now_ms() < end;) {
        json_auto_t *status = NULL;
        done = connection_try(conn, "GET", "/v1/status", NULL, &status) != 200 ||
               is_reported(json_arr(status, "hosts"), host_id, path);
        (void)usleep(REPORT_MS * 1000); /* also at the end, when the other hosts get the report */
    }
}
