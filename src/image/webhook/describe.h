/* The messages that tell a webhook of changed records, under the names that Glance gives them. */
#ifndef IMAGE_WEBHOOK_DESCRIBE_H
#define IMAGE_WEBHOOK_DESCRIBE_H

#include "tessera/base/json.h"

/* A new array of {type, at, payload, priority?} for @changes, as meta_preview gives them. It is
 * empty if users can see no difference. */
json_t *describe_changes(const json_t *changes, int64_t now_us);
/* A time as payloads have it. */
json_t *describe_time(int64_t us);

#endif
