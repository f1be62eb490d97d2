/* How many snapshots may be in a step of their comparison at once (ADR 0030). */
#ifndef TESSERA_IMAGE_COMPARE_LIMITS_H
#define TESSERA_IMAGE_COMPARE_LIMITS_H

#include "tessera/base/share.h"

/* A step has a window, the unfinished chunk of new bytes, and a chunk for the writer. */
enum { COMPARE_STEP_BUFFERS = 3 };

/* The limits of compare_shares on a host with so many @buffers for uploads, which are at least
 * those of one step. The workers' pools serve their queues side by side, so several steps may each
 * lack only their last buffer. There are so few turns that a buffer is left even then. */
static inline struct share_limits compare_limits(unsigned buffers)
{
    unsigned units = (buffers + 3) / 4;
    unsigned further = (buffers - 1) / (COMPARE_STEP_BUFFERS - 1) - units;
    return (struct share_limits){.units = units, .spare = further < 2 ? further : 2};
}

#endif
