/* Turns this host's downloads into notices of the type image.send. */
#ifndef IMAGE_WEBHOOK_DOWNLOAD_METER_H
#define IMAGE_WEBHOOK_DOWNLOAD_METER_H

#include "tessera/image.h"

/* NULL: out of memory. */
struct download_meter *download_meter_new(struct loop *loop, struct meta *meta);
/* Stores what is left, and ends with @cb, perhaps within this call. No download may end any more.
 */
void download_meter_close(struct download_meter *m, void (*cb)(void *arg), void *arg);

/* Who gets which image. NULL: out of memory. */
json_t *download_meter_subject(const struct caller *caller, const json_t *record);
/* Counts a download that has ended. Thread: any. */
void download_meter_add(struct download_meter *m, const json_t *subject, int64_t bytes,
                        bool complete);
/* False while the receiver is far behind. Thread: any. */
bool download_meter_has_room(const struct download_meter *m);

#endif
