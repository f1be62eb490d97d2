/* The rule for failed allocations: a function that can report an error returns TSR_ENOMEM. One that
 * cannot uses tsr_need. An assertion is wrong there, because a lack of memory is no bug of ours. */
#ifndef TESSERA_BASE_NEED_H
#define TESSERA_BASE_NEED_H

#include <stddef.h>

#include "tessera/base/assert.h"

/* Returns @allocated, or ends the process if that is NULL. */
static inline void *tsr_need(void *allocated)
{
    if (allocated == NULL) {
        tsr_out_of_memory();
    }
    return allocated;
}

#endif
