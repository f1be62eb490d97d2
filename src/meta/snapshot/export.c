/* Writes the store as a stream (model/stream.h), with one read transaction, and a cursor over one
 * primary database after the other. */
#include <stdlib.h>
#include <string.h>

#include "meta/internal.h"
#include "meta/snapshot/plain.h"
#include "meta/usage.h"
#include "tessera/base/buf.h"
#include "tessera/base/digest.h"
#include "tessera/base/log.h"

struct fsm_export {
    struct meta *meta;
    struct kv_txn *txn;
    struct kv_cursor *cursor; /* of @db; NULL: to be opened */
    struct digest *digest;
    struct buf out; /* made, but not returned yet */
    unsigned db;
    uint64_t count;
    bool ended;
    int error;
    bool backup, plain;               /* plain: without secrets */
    char unknown[PLAIN_UNKNOWN_TEXT]; /* a kind or field that was left out, or "" */
};

void meta_export_close(struct fsm_export *e)
{
    if (e == NULL) {
        return;
    }
    if (e->cursor != NULL) {
        kv_cursor_close(e->meta->kv, e->cursor);
    }
    kv_abort(e->meta->kv, e->txn);
    digest_free(e->digest);
    buf_free(&e->out);
    free(e);
}

static int export_header(struct fsm_export *e, const struct fsm_point *at)
{
    static const uint32_t versions[] = {[META_FORMAT] = STREAM_VERSION,
                                        [META_FORMAT_MARKS] = STREAM_VERSION_MARKS,
                                        [META_FORMAT_SETTINGS] = STREAM_VERSION_SETTINGS};
    int format = 0;
    bool maps = false;
    int rv = usage_format(e->meta->kv, e->txn, &format);
    if (rv != 0 || (rv = usage_has_mapped(e->meta->kv, e->txn, &maps)) != 0) {
        return rv;
    }
    buf_append(&e->out, STREAM_MAGIC, STREAM_MAGIC_SIZE);
    buf_put_u32(&e->out, maps ? STREAM_VERSION_MAPS : versions[format]);
    buf_put_u64(&e->out, at->index);
    buf_put_u64(&e->out, at->term);
    buf_append(&e->out, at->digest, FSM_DIGEST_SIZE);
    return e->out.failed ? TSR_ENOMEM : 0;
}

int meta_export_open(struct fsm *fsm, struct fsm_export **out, struct fsm_point *at)
{
    struct meta *m = meta_of(fsm);
    struct store_point point;
    struct fsm_export *e = calloc(1, sizeof(*e));
    if (e == NULL) {
        return TSR_ENOMEM;
    }
    e->meta = m;
    e->digest = digest_new(DIGEST_SHA256);
    int rv = e->digest == NULL ? TSR_ENOMEM : kv_begin(m->kv, false, &e->txn);
    if (rv == 0) {
        rv = store_point_read(m->kv, e->txn, &point);
    }
    if (rv == 0 && point.importing) {
        rv = TSR_EUNAVAILABLE;
    }
    if (rv == 0) {
        rv = export_header(e, &point.at);
    }
    if (rv != 0) {
        meta_export_close(e);
        return rv;
    }
    digest_update(e->digest, e->out.data, e->out.size);
    *at = point.at;
    *out = e;
    return 0;
}

static int export_end(struct fsm_export *e)
{
    uint8_t sum[32];
    size_t from = e->out.size;
    if (e->unknown[0] != '\0') {
        log_warn("meta",
                 "the backup without secrets leaves out records that this version does not know, "
                 "such as %s",
                 e->unknown);
    }
    buf_put_u8(&e->out, STREAM_END);
    buf_put_u64(&e->out, e->count);
    if (e->out.failed) {
        return TSR_ENOMEM;
    }
    digest_update(e->digest, e->out.data + from, e->out.size - from);
    digest_final(e->digest, sum);
    buf_append(&e->out, sum, sizeof(sum));
    e->ended = true;
    return e->out.failed ? TSR_ENOMEM : 0;
}

void meta_export_as_backup(struct fsm_export *e, bool secrets)
{
    e->backup = true;
    e->plain = !secrets;
}

static int export_append(struct fsm_export *e, struct kv_val key, struct kv_val value)
{
    size_t from = e->out.size;
    buf_put_u8(&e->out, STREAM_RECORD);
    buf_put_u8(&e->out, (uint8_t)e->db);
    buf_put_u32(&e->out, (uint32_t)key.size);
    buf_put_u32(&e->out, (uint32_t)value.size);
    buf_append(&e->out, key.data, key.size);
    buf_append(&e->out, value.data, value.size);
    if (e->out.failed) {
        return TSR_ENOMEM;
    }
    digest_update(e->digest, e->out.data + from, e->out.size - from);
    e->count++;
    return 0;
}

static int remove_secrets(struct fsm_export *e, struct kv_val key, json_t *record)
{
    if (e->db == DB_DIR) { /* the kind in a key ends with a zero */
        return plain_entry(key.data, record, e->unknown);
    }
    return e->db == DB_SETTING ? plain_settings(record) : plain_image(record);
}

static int export_plain(struct fsm_export *e, struct kv_val key, const char *text, size_t size)
{
    json_auto_t *record = json_parse(text, size);
    if (record == NULL) {
        return meta_report_damage(e->meta, e->db);
    }
    int rv = remove_secrets(e, key, record);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    char *edited = json_text(record, &size);
    uint8_t *value = malloc(size + RECORD_CRC_SIZE);
    rv = TSR_ENOMEM;
    if (edited != NULL && value != NULL) {
        record_encode(key, edited, size, value);
        rv = export_append(e, key, kv_val_of(value, size + RECORD_CRC_SIZE));
    }
    free(edited);
    free(value);
    return rv;
}

static int export_record(struct fsm_export *e, struct kv_val key, struct kv_val value)
{
    const char *text;
    size_t size;
    if (record_decode(key, value, &text, &size) != 0) {
        return meta_report_damage(e->meta, e->db);
    }
    if (e->plain && (e->db == DB_DIR || e->db == DB_SETTING ||
                     (e->db == DB_IMAGE && plain_image_has_urls(text, size)))) {
        return export_plain(e, key, text, size);
    }
    return export_append(e, key, value);
}

/* Adds the next record, or the end. */
static int export_step(struct fsm_export *e)
{
    struct kv *kv = e->meta->kv;
    struct kv_val key, value;
    enum kv_seek how = KV_NEXT;
    if (e->backup && e->db == DB_RESULT) {
        e->db++; /* a backup omits the stored results of commands */
    }
    if (e->db == DB_PRIMARY_COUNT) {
        return export_end(e);
    }
    if (e->cursor == NULL) {
        int rv = kv_cursor_open(kv, e->txn, e->db, &e->cursor);
        if (rv != 0) {
            return rv;
        }
        how = KV_FIRST;
    }
    int rv = kv_cursor_move(kv, e->cursor, how, &key, &value);
    if (rv == TSR_ENOENT) {
        kv_cursor_close(kv, e->cursor);
        e->cursor = NULL;
        e->db++;
        return 0;
    }
    return rv == 0 ? export_record(e, key, value) : rv;
}

long meta_export_read(struct fsm_export *e, void *data, size_t size)
{
    while (e->error == 0 && !e->ended && e->out.size < size) {
        e->error = export_step(e);
    }
    if (e->error != 0) {
        return e->error;
    }
    size_t n = e->out.size < size ? e->out.size : size;
    if (n > 0) {
        memcpy(data, e->out.data, n);
        buf_consume(&e->out, n);
    }
    return (long)n;
}
