/* Downloads that have ended, and wait to be reported as image.send. When many wait, those with the
 * same subject are added up. Thread: one at a time. */
#ifndef TESSERA_BASE_READINGS_H
#define TESSERA_BASE_READINGS_H

#include "tessera/base/json.h"

enum {
    READINGS_BATCH_MAX = 500,
    READINGS_STORE_MS = 2000, /* a process that stops waits for it */
};

/* Set `max`, and leave the rest zero. */
struct readings {
    size_t max;
    size_t lost; /* downloads for which there was no room; the owner resets it */
    json_t *all; /* by subject, the oldest first */
    uint64_t serial;
};

/* @subject says who got which image. NULL counts as lost. */
void readings_add(struct readings *r, const json_t *subject, int64_t now_us, int64_t bytes,
                  bool complete);
size_t readings_count(const struct readings *r);
/* Removes the oldest: {type, at, priority?, payload: the subject + {bytes_sent, requests}}. NULL:
 * there is none. */
json_t *readings_take(struct readings *r);
void readings_free(struct readings *r);

#endif
