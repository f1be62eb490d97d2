/* The record `change` in the database `meta` is: u64 through | u64 index | u64 term. It belongs to
 * this host, so it is in no digest and no snapshot.
 *
 * An older release applies commands and leaves the record alone. So it counts only if `through` is
 * the point of the store. Otherwise any entry up to that point may have been a change. */
#include "meta/last_change.h"

#include "meta/internal.h"

enum { CHANGE_SIZE = 3 * 8 };
static const char change_key[] = "change";

int last_change_read(struct kv *kv, struct kv_txn *txn, const struct fsm_point *at,
                     struct last_change *out)
{
    struct key key;
    struct kv_val value;
    const char *text = NULL;
    size_t size = 0;
    key_of_text(&key, change_key);
    int rv = kv_get(kv, txn, DB_META, key_val(&key), &value);
    if (rv != 0 && rv != TSR_ENOENT) {
        return rv;
    }
    *out = (struct last_change){.index = at->index, .term = at->term, .through = at->index};
    if (rv != 0 || record_decode(key_val(&key), value, &text, &size) != 0 || size != CHANGE_SIZE) {
        return 0;
    }
    const uint8_t *p = (const uint8_t *)text;
    if (be64_read(p) == at->index) {
        out->index = be64_read(p + 8);
        out->term = be64_read(p + 16);
    }
    return 0;
}

int last_change_write(struct kv *kv, struct kv_txn *txn, const struct last_change *change)
{
    struct key key, text;
    uint8_t value[RECORD_CRC_SIZE + CHANGE_SIZE];
    key_of_text(&key, change_key);
    key_of_number(&text, change->through);
    key_be64(&text, change->index);
    key_be64(&text, change->term);
    record_encode(key_val(&key), text.data, text.size, value);
    return kv_put(kv, txn, DB_META, key_val(&key), kv_val_of(value, sizeof(value)));
}

int last_change_get(struct meta *m, struct last_change *out)
{
    struct kv_txn *txn;
    struct store_point point;
    int rv = kv_begin(m->kv, false, &txn);
    if (rv != 0) {
        return rv;
    }
    rv = store_point_read(m->kv, txn, &point);
    if (rv == 0) {
        rv = point.importing ? TSR_EUNAVAILABLE : last_change_read(m->kv, txn, &point.at, out);
    }
    kv_abort(m->kv, txn);
    return rv;
}
