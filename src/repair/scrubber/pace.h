/* How fast a scrubber works. Pure.
 *
 * The names of chunks are digests, so they are spread evenly. The name that a pass has reached
 * therefore tells which part of the store it has read, and the pass moves along the names as time
 * goes by. */
#ifndef REPAIR_SCRUBBER_PACE_H
#define REPAIR_SCRUBBER_PACE_H

#include <stdbool.h>
#include <stdint.h>

#include "tessera/base/id.h"

/* When a pass that must end within @period_ms reaches @at, counted from its beginning. */
uint64_t scrub_pace_due_ms(uint64_t period_ms, const struct chunk_id *at);
/* How long the disk rests after an object that took @work_ms. @others: others use the disk, too. */
uint64_t scrub_pace_rest_ms(uint64_t work_ms, bool others);
/* The fraction of all names up to @at, in thousandths. */
unsigned scrub_pace_done(const struct chunk_id *at);

#endif
