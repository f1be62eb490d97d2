/* Private to meta: the counters of projects, as apply and imports update them. */
#ifndef META_USAGE_H
#define META_USAGE_H

#include "tessera/meta/usage.h"

struct apply;

/* Deleted images that can be undeleted count under this name, which no project can have. */
extern const char usage_of_deleted[];
/* Whether there are images that release 0.3.0 would misread. It would show one that can be
 * undeleted, and let users change a mirrored one. The store has META_FORMAT_MARKS then. */
int usage_has_marked(struct kv *kv, struct kv_txn *txn, bool *out);

/* An image record changes from @old to @next (either may be NULL). Counts that, or refuses a change
 * that exceeds a limit (TSR_ETOOBIG). */
int apply_usage_change(struct apply *a, const json_t *old, const json_t *next);
/* How many more bytes the running session of @image may reserve; INT64_MAX: no limit. Negative if
 * the limit is below what is in use. */
int apply_usage_room(struct apply *a, const json_t *image, int64_t *out);
/* Adds one image to the counters outside of apply, when a store is rebuilt. */
int usage_count(struct kv *kv, struct kv_txn *txn, const json_t *image);

#endif
