/* Private to meta: the counters of projects, as apply and imports update them. */
#ifndef META_USAGE_H
#define META_USAGE_H

#include "tessera/meta/usage.h"

struct apply;

/* Deleted images that can be undeleted count under this name, which no project can have. */
extern const char usage_of_deleted[];
/* The oldest format that no release would misread. Release 0.3.0 would show an image that can be
 * undeleted, and let users change a mirrored one. Release 0.4.0 would ignore stored settings. */
int usage_format(struct kv *kv, struct kv_txn *txn, int *out);
/* Whether any image is mapped, including those that can be undeleted. */
int usage_has_mapped(struct kv *kv, struct kv_txn *txn, bool *out);
/* The same, or share_snapshot_blocks is on. */
int usage_needs_maps(struct kv *kv, struct kv_txn *txn, bool *out);
/* Gives the store that format, after a command has changed what it depends on. */
int usage_note_format(struct apply *a);

/* An image record changes from @old to @next (either may be NULL). Counts that, or refuses a change
 * that exceeds a limit (TSR_ETOOBIG). */
int apply_usage_change(struct apply *a, const json_t *old, const json_t *next);
/* How many more bytes the running session of @image may reserve; INT64_MAX: no limit. Negative if
 * the limit is below what is in use. */
int apply_usage_room(struct apply *a, const json_t *image, int64_t *out);
/* Adds one image to the counters outside of apply, when a store is rebuilt. */
int usage_count(struct kv *kv, struct kv_txn *txn, const json_t *image);

#endif
