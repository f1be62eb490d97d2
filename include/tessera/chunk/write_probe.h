/* When to probe a disk with a write, and when it counts as hung. A disk that has failed under an
 * idle host would otherwise look healthy until a client needs it. Real writes are the better
 * evidence, so a probe is due only after some seconds without one, and a probe that waits behind
 * real writes is no sign of a hang.
 *
 * The owner says how much time has passed by its timer, so a pause of the process does not count
 * against the disk. A zeroed struct is valid. Thread: the owner's loop, unless noted. */
#ifndef TESSERA_CHUNK_WRITE_PROBE_H
#define TESSERA_CHUNK_WRITE_PROBE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum { WRITE_PROBE_EVERY_MS = 5000 };

struct write_probe {
    uint64_t writes;   /* as at the last tick */
    uint64_t quiet_ms; /* since the last real write, or since the last probe began */
    atomic_bool running;
};

/* @writes is any number that changes with each real write that has succeeded. True: the owner must
 * begin a probe now. */
bool write_probe_tick(struct write_probe *p, uint64_t writes, uint64_t passed_ms);
void write_probe_end(struct write_probe *p); /* any thread */
/* Whether a probe has waited for @limit_ms, and no other write has succeeded in that time. */
bool write_probe_hangs(struct write_probe *p, uint64_t limit_ms);

#endif
