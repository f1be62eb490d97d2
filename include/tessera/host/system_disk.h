/* Whether the disk of the log takes writes, and what a host does while it does not. Thread: the
 * control loop. */
#ifndef TESSERA_HOST_SYSTEM_DISK_H
#define TESSERA_HOST_SYSTEM_DISK_H

#include "tessera/base/json.h"
#include "tessera/chunk/write_probe.h"
#include "tessera/sys/loop.h"
#include "tessera/sys/usable.h"

struct local_host;

/* A zeroed one is valid. */
struct system_disk {
    struct timer timer;
    struct write_probe probe;
    struct work work;
    uint64_t device; /* images may be on it too, and keep it busy */
    /* the probe's thread sets these two */
    int status;
    bool read_only;
    bool failed; /* the last probe has, and no change was applied since */

    char why[USABLE_WHY]; /* the host accepts no changes; "": it does */
    struct timer wait_timer;
    struct work wait_work;
    int wait_status;
};

/* Stops consensus, and keeps the host running as without a majority until somebody stops it. */
void system_disk_give_up(struct local_host *h, const char *why);
/* Adds a notice while the disk hangs or fails. */
void system_disk_warn(const struct local_host *h, json_t *list);

#endif
