/* Whether the disk of the log takes writes. Private to daemon/; control loop. */
#ifndef DAEMON_STORAGE_SYSTEM_DISK_H
#define DAEMON_STORAGE_SYSTEM_DISK_H

#include "tessera/base/err.h"
#include "tessera/base/json.h"

struct daemon;

int system_disk_watch(struct daemon *d, struct err *err);
/* Adds a notice while the disk hangs, or fails without having become read-only. */
void system_disk_warn(json_t *list);
/* Adds what the probes of this disk and of an only image disk show to this host's report. */
void system_disk_report(struct daemon *d, json_t *report);
void system_disk_end(void); /* waits for a probe that runs */

#endif
