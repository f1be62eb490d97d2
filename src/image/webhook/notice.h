/* What a change of an image tells others, stored together with it. */
#ifndef IMAGE_WEBHOOK_NOTICE_H
#define IMAGE_WEBHOOK_NOTICE_H

#include "tessera/image.h"

/* A meta_amend_fn. A change of an image or of its members becomes a batch with its notices in
 * front, and any other command stays as it is. */
json_t *notice_with(struct meta *meta, struct loop *loop, json_t *command);
/* Takes @value, {type, at, payload, priority?}, and returns the command that stores it. @n orders
 * notices of the same time. NULL: out of memory. */
json_t *notice_put(struct loop *loop, json_t *value, unsigned n);
/* The same with a message id that follows from `at`, @n and the low 60 bits of @name. */
json_t *notice_put_named(json_t *value, unsigned n, uint64_t name);
/* Completes a stored notice before it is sent. False: what it tells of has not happened. */
bool notice_confirm(struct meta_view *view, json_t *notice);
/* How many are stored, but at most @max. */
size_t notice_count(struct meta *meta, size_t max);
/* The result of the change itself. */
const json_t *notice_result(const json_t *result);

/* Pure parts. The image after @command, made from its record (NULL for image.create). */
json_t *notice_image(const json_t *record, const json_t *command, int64_t now_us);
/* The fields that Glance tells of an image's record. */
json_t *notice_payload(const json_t *image, bool deleted, int64_t now_us);

#endif
