/* Durations as people write them: "300s", "15min", "12h", "7d". Thread: any. */
#ifndef TESSERA_MODEL_DURATION_H
#define TESSERA_MODEL_DURATION_H

#include <stdint.h>

#include "tessera/base/buf.h"

/* *out is in milliseconds, and so is a number without a unit. 0 or TSR_EINVAL. */
int duration_parse(const char *text, int64_t *out);
/* Appends @v milliseconds in the largest unit that divides them. */
int duration_print(struct buf *out, int64_t v);

#endif
