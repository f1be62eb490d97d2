/* Finds out which hosts answer now, whatever the records say about them. All are asked at once.
 * Thread: the loop's. */
#ifndef IMAGE_UPLOAD_ROLL_CALL_H
#define IMAGE_UPLOAD_ROLL_CALL_H

#include "tessera/image.h"

struct roll_call;

/* @on_change runs, never inside this call, when a host has answered or is not awaited any more. */
struct roll_call *roll_call_start(struct image_ctx *ctx, const struct placement_host *hosts,
                                  size_t count, void (*on_change)(void *arg), void *arg);
/* Returns the first of the hosts that has answered and was not returned before, or 0. */
uint64_t roll_call_next(struct roll_call *r);
/* Whether an answer is still worth waiting for. */
bool roll_call_waits(const struct roll_call *r);
/* No callback comes afterwards. @r may be NULL. */
void roll_call_end(struct roll_call *r);

#endif
