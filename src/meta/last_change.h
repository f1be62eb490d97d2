/* The record of tessera/meta/last_change.h, inside a transaction. */
#ifndef META_LAST_CHANGE_H
#define META_LAST_CHANGE_H

#include "meta/schema.h"
#include "tessera/meta/last_change.h"

/* @at: the point of the store. */
int last_change_read(struct kv *kv, struct kv_txn *txn, const struct fsm_point *at,
                     struct last_change *out);
int last_change_write(struct kv *kv, struct kv_txn *txn, const struct last_change *change);

#endif
