/* One number for each host, which a part of the cluster service keeps for itself: for example, when
 * it last asked that host for something.
 *
 * Such a number is only meaningful as long as the host's entry in the table of health.c exists.
 * That entry goes when the host leaves the cluster, and when this host begins to lead. A note is
 * tied to the entry, and reads as 0 again once the entry is a new one. So no part needs code to
 * forget it. */
#ifndef CLUSTER_HOST_NOTES_H
#define CLUSTER_HOST_NOTES_H

#include "cluster/health.h"
#include "tessera/base/assert.h"

/* A zeroed one is valid. */
struct host_notes {
    struct host_note {
        uint64_t serial, value;
    } by_slot[CLUSTER_HOSTS_MAX];
};

/* Returns the place of the number for that host, to read or to write. */
static inline uint64_t *host_note(struct host_notes *notes, const struct host_seen *host)
{
    tsr_assert(host->slot < CLUSTER_HOSTS_MAX);
    struct host_note *note = &notes->by_slot[host->slot];
    if (note->serial != host->serial) {
        *note = (struct host_note){.serial = host->serial};
    }
    return &note->value;
}

#endif
