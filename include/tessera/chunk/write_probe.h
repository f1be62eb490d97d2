/* When to probe a disk with a write, and when it counts as hung. A disk that has failed under an
 * idle host would otherwise look healthy until a client needs it. Real writes are the better
 * evidence, so a probe is due only after some seconds without one, and a probe that waits behind
 * other requests is no sign of a hang.
 *
 * The owner says how much time has passed by its timer, so a pause of the process does not count
 * against the disk. A zeroed struct is valid. Thread: the owner's loop, unless noted. */
#ifndef TESSERA_CHUNK_WRITE_PROBE_H
#define TESSERA_CHUNK_WRITE_PROBE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum { WRITE_PROBE_EVERY_MS = 4000 };

struct write_probe {
    uint64_t writes, served; /* as at the last tick */
    uint64_t quiet_ms; /* since the disk last showed that it works, or since the last probe began */
    atomic_bool running;
};

/* @writes is any number that changes with each real write that has succeeded, and @served one that
 * changes with each completed request for which a probe may have had to wait. True: the owner must
 * begin a probe now. */
bool write_probe_tick(struct write_probe *p, uint64_t writes, uint64_t served, uint64_t passed_ms);
void write_probe_end(struct write_probe *p); /* any thread */
/* Whether a probe has waited for @limit_ms, and the disk has completed nothing in that time. */
bool write_probe_hangs(const struct write_probe *p, uint64_t limit_ms);
/* Whether it has waited so long that the disk's last success is no fresh evidence any more. */
static inline bool write_probe_in_doubt(const struct write_probe *p)
{
    return write_probe_hangs(p, WRITE_PROBE_EVERY_MS / 2);
}

/* For the probes of a host's other disks (chunk/disk.c). Thread: the loop of @c. */
struct chunks;
/* The slow calls that its image disks on @device have completed (fs_guard.h). */
uint64_t chunks_slow_calls(struct chunks *c, uint64_t device);
bool chunks_disk_in_doubt(struct chunks *c); /* its only image disk */

#endif
