/* What a change of an image tells others, stored together with it. */
#ifndef IMAGE_WEBHOOK_NOTICE_H
#define IMAGE_WEBHOOK_NOTICE_H

#include "tessera/image.h"

/* A meta_amend_fn. A change of images or of their members becomes a batch with its notices in
 * front, and any other command stays as it is. */
json_t *notice_with(struct meta *meta, struct loop *loop, json_t *command);
/* Takes @value, {type, at, payload, priority?}, and returns the command that stores it. NULL: out
 * of memory. */
json_t *notice_put(struct loop *loop, json_t *value);
/* The same with a message id that follows from `at` and the low 60 bits of @name. */
json_t *notice_put_named(json_t *value, uint64_t name);
/* Completes a stored notice before it is sent. False: what it tells of has not happened. */
bool notice_confirm(struct meta_view *view, json_t *notice);
/* How many are stored, but at most @max. */
size_t notice_count(struct meta *meta, size_t max);
/* The result of the change itself. */
const json_t *notice_result(const json_t *result);

#endif
