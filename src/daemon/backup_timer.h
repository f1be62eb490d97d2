/* Whether the packaged timer of the nightly backup is set up on this machine. The host reports
 * that, so that the status notices a schedule which was lost with a reinstallation. */
#ifndef DAEMON_BACKUP_TIMER_H
#define DAEMON_BACKUP_TIMER_H

#include "tessera/base/json.h"
#include "tessera/sys/loop.h"

/* It begins as zeros. */
struct backup_timer {
    struct work work;
    uint64_t next_look_ms;
    bool looking, known, set_up;
    bool found; /* belongs to the pool's thread while it is looking */
};

/* cluster_options.on_report. It tells what the last look has found, and begins the next one in a
 * pool, because the control thread must not wait for a disk. */
void backup_timer_report(void *daemon, json_t *report);

#endif
