/* Remembers the outcomes of commands for RESULT_WINDOW entries. So a command that arrives twice,
 * because of a change of leader or a client's idempotency key, is applied once and gets the same
 * answer. Of a long image only the id is kept, and the answer has the image as it is then.
 *
 * Value: u32 crc | u64 index (big endian) | u32 code as positive number | u8 has fp | fp[16] |
 * text. The text is not part of the effect digest, so hosts of two versions may word a refusal
 * differently. */
#include "meta/apply/apply.h"

#include <stdlib.h>
#include <string.h>

#include "meta/amend.h"
#include "meta/view.h"
#include "tessera/base/digest.h"
#include "tessera/base/str.h"

enum { RESULT_HEAD = 8 + 4 + 1 + 16 };

static int result_decode(struct kv_val key, struct kv_val value, struct result_record *out)
{
    const char *text;
    size_t size;
    if (record_decode(key, value, &text, &size) != 0 || size < RESULT_HEAD) {
        return TSR_ECORRUPT;
    }
    const uint8_t *p = (const uint8_t *)text;
    *out = (struct result_record){.index = be64_read(p), .has_fp = p[12] != 0};
    uint32_t code = (uint32_t)p[8] << 24 | (uint32_t)p[9] << 16 | (uint32_t)p[10] << 8 | p[11];
    out->code = -(int)code;
    memcpy(out->fp, p + 13, sizeof(out->fp));
    out->text = text + RESULT_HEAD;
    out->size = size - RESULT_HEAD;
    return 0;
}

int result_get(struct apply *a, const uint8_t id[COMMAND_ID_SIZE], struct result_record *out)
{
    struct kv_val value, key = kv_val_of(id, COMMAND_ID_SIZE);
    int rv = writeset_get(&a->w, DB_RESULT, key, &value);
    return rv != 0 ? rv : result_decode(key, value, out);
}

bool result_of_another(struct meta_view *v, const uint8_t id[COMMAND_ID_SIZE],
                       const uint8_t fp[RESULT_FP_SIZE])
{
    struct result_record record;
    struct kv_val value, key = kv_val_of(id, COMMAND_ID_SIZE);
    int rv = kv_get(v->meta->kv, v->txn, DB_RESULT, key, &value);
    return rv == 0 && result_decode(key, value, &record) == 0 &&
           (!record.has_fp || memcmp(record.fp, fp, RESULT_FP_SIZE) != 0);
}

/* The outcome of a command's last attempt. TSR_ECORRUPT: its record is damaged. */
static int read_last(struct meta_view *v, const uint8_t id[COMMAND_ID_SIZE],
                     struct result_record *out)
{
    uint8_t attempt[COMMAND_ID_SIZE];
    memcpy(attempt, id, sizeof(attempt));
    do {
        struct kv_val value, key = kv_val_of(attempt, sizeof(attempt));
        int rv = kv_get(v->meta->kv, v->txn, DB_RESULT, key, &value);
        if (rv != 0) {
            return rv;
        }
        if (result_decode(key, value, out) != 0) {
            return meta_report_damage(v->meta, DB_RESULT);
        }
    } while (out->code != 0 && amend_follow(v, attempt));
    return 0;
}

int meta_outcome(struct meta_view *v, const uint8_t id[COMMAND_ID_SIZE], int *code_out,
                 json_t **out)
{
    struct result_record record;
    int rv = read_last(v, id, &record);
    if (rv != 0) {
        return rv;
    }
    *out = json_parse(record.text, record.size);
    *code_out = record.code;
    return *out != NULL ? 0 : TSR_ECORRUPT;
}

int result_put(struct apply *a, const uint8_t id[COMMAND_ID_SIZE],
               const struct result_record *record)
{
    struct key key, order, head;
    key_init(&key);
    key_bytes(&key, id, COMMAND_ID_SIZE);
    key_of_result_order(&order, record->index, id);
    uint32_t code = (uint32_t)-record->code;
    key_of_number(&head, record->index);
    for (int shift = 24; shift >= 0; shift -= 8) {
        key_byte(&head, (uint8_t)(code >> shift));
    }
    key_byte(&head, record->has_fp ? 1 : 0);
    key_bytes(&head, record->fp, sizeof(record->fp));

    size_t size = RESULT_HEAD + record->size;
    uint8_t *value = writeset_alloc(&a->w, size + 4);
    if (value == NULL) {
        return a->w.error;
    }
    memcpy(value + 4, head.data, RESULT_HEAD);
    memcpy(value + 4 + RESULT_HEAD, record->text, record->size);
    record_seal(key_val(&key), value, size);
    int rv = kv_put(a->w.kv, a->w.txn, DB_RESULT, key_val(&key), kv_val_of(value, size + 4));
    if (rv == 0) {
        rv = kv_put(a->w.kv, a->w.txn, DB_RESULT_ORDER, key_val(&order), kv_val_of("", 0));
    }
    digest_update(a->digest, "r", 1);
    digest_update(a->digest, id, COMMAND_ID_SIZE);
    digest_update(a->digest, head.data, head.size);
    return rv;
}

/* Finds the oldest outcome; TSR_ENOENT if there is none. */
static int oldest(struct apply *a, struct key *out)
{
    struct kv_cursor *cursor;
    struct kv_val key, value;
    int rv = kv_cursor_open(a->w.kv, a->w.txn, DB_RESULT_ORDER, &cursor);
    if (rv != 0) {
        return rv;
    }
    rv = kv_cursor_move(a->w.kv, cursor, KV_FIRST, &key, &value);
    if (rv == 0 && key.size != 8 + COMMAND_ID_SIZE) {
        rv = TSR_ECORRUPT;
    }
    if (rv == 0) { /* the key is only valid until the next write */
        key_init(out);
        key_bytes(out, key.data, key.size);
    }
    kv_cursor_close(a->w.kv, cursor);
    return rv;
}

/* Deletes one old outcome; TSR_ENOENT if the oldest one is not from before @before. */
static int evict_one(struct apply *a, uint64_t before)
{
    struct key old;
    int rv = oldest(a, &old);
    if (rv != 0 || be64_read(old.data) >= before) {
        return rv != 0 ? rv : TSR_ENOENT;
    }
    rv = kv_del(a->w.kv, a->w.txn, DB_RESULT_ORDER, key_val(&old));
    if (rv == 0) {
        rv = kv_del(a->w.kv, a->w.txn, DB_RESULT, kv_val_of(old.data + 8, COMMAND_ID_SIZE));
    }
    digest_update(a->digest, "e", 1);
    digest_update(a->digest, old.data, old.size);
    return rv == TSR_ENOENT ? TSR_ECORRUPT : rv;
}

int result_evict(struct apply *a, unsigned commands)
{
    uint64_t before = a->index > RESULT_WINDOW ? a->index - RESULT_WINDOW : 0, count;
    int rv = kv_count(a->w.kv, a->w.txn, DB_RESULT, &count);
    /* This deletes more than one entry can add, so that the backlog of a busy time shrinks. */
    for (unsigned i = 0; rv == 0 && i < 2 * commands + 2; i++, count--) {
        bool many = count > a->meta->results_max;
        if (!many && before == 0) {
            return 0;
        }
        rv = evict_one(a, many ? a->index : before);
    }
    return rv == TSR_ENOENT ? 0 : rv;
}

/* If the table is full, some outcomes were deleted for that reason, and all that are left are
 * newer. */
int result_born_min(struct apply *a, uint64_t *out)
{
    uint64_t count;
    struct key key;
    *out = a->index > RESULT_WINDOW ? a->index - RESULT_WINDOW : 0;
    int rv = kv_count(a->w.kv, a->w.txn, DB_RESULT, &count);
    if (rv != 0 || count < a->meta->results_max) {
        return rv;
    }
    rv = oldest(a, &key);
    if (rv == 0 && be64_read(key.data) > *out) {
        *out = be64_read(key.data);
    }
    return rv;
}

/* --- long ones ------------------------------------------------------------------------------ */

static const char brief_start[] = "{\"brief\":true,";

char *result_brief(const json_t *image)
{
    json_t *brief =
        json_pack("{s:b,s:{s:O*,s:O*}}", "brief", 1, "image", "id", json_object_get(image, "id"),
                  "session", json_object_get(image, "session"));
    char *text = brief != NULL ? json_text(brief, NULL) : NULL;
    json_decref(brief);
    return text;
}

bool result_is_brief(const struct result_record *record)
{
    return record->size > sizeof(brief_start) &&
           memcmp(record->text, brief_start, sizeof(brief_start) - 1) == 0;
}

void result_brief_id(const struct result_record *record, char out[META_IMAGE_ID_SIZE + 1])
{
    json_t *brief = json_parse(record->text, record->size);
    (void)str_copy(out, META_IMAGE_ID_SIZE + 1, json_str_or(json_obj(brief, "image"), "id", ""));
    json_decref(brief);
}

int result_whole(const struct result_record *record, json_t *image, json_t **out)
{
    if (image == NULL) {
        return TSR_EGONE;
    }
    json_t *brief = json_parse(record->text, record->size);
    json_t *session = json_object_get(json_obj(brief, "image"), "session");
    int rv = session != NULL ? json_object_set(image, "session", session) : 0;
    if (session == NULL) {
        (void)json_object_del(image, "session");
    }
    json_decref(brief);
    *out = json_pack("{s:o}", "image", image);
    return rv == 0 && *out != NULL ? 0 : TSR_ENOMEM;
}

void result_fingerprint(const char *fp, struct result_record *out)
{
    uint8_t hash[32];
    out->has_fp = fp != NULL;
    memset(out->fp, 0, sizeof(out->fp));
    if (fp != NULL) {
        digest_of(DIGEST_SHA256, fp, strlen(fp), hash);
        memcpy(out->fp, hash, sizeof(out->fp));
    }
}

int meta_result_get(struct meta_view *v, const uint8_t id[COMMAND_ID_SIZE], const char *fp,
                    int *code, json_t **result)
{
    struct result_record record, own;
    int rv = read_last(v, id, &record);
    if (rv != 0) {
        return rv;
    }
    result_fingerprint(fp, &own);
    if (own.has_fp != record.has_fp || memcmp(own.fp, record.fp, sizeof(own.fp)) != 0) {
        return TSR_EUNPROCESSABLE;
    }
    *code = record.code;
    if (result_is_brief(&record)) {
        char image_id[META_IMAGE_ID_SIZE + 1];
        json_t *image = NULL;
        result_brief_id(&record, image_id);
        rv = meta_image_get(v, image_id, &image);
        rv = rv == 0 || rv == TSR_ENOENT ? result_whole(&record, image, result) : rv;
        if (rv == TSR_EGONE) {
            *code = rv;
            *result = json_pack("{s:s}", "msg", "The image was deleted since.");
            rv = *result != NULL ? 0 : TSR_ENOMEM;
        }
        return rv;
    }
    *result = json_parse(record.text, record.size);
    return *result != NULL ? 0 : meta_report_damage(v->meta, DB_RESULT);
}

bool amend_follow(struct meta_view *v, uint8_t id[COMMAND_ID_SIZE])
{
    uint8_t next[COMMAND_ID_SIZE];
    struct kv_val value;
    memcpy(next, id, sizeof(next));
    next[ATTEMPT_BYTE]++;
    if (kv_get(v->meta->kv, v->txn, DB_RESULT, kv_val_of(next, sizeof(next)), &value) != 0) {
        return false;
    }
    memcpy(id, next, sizeof(next));
    return true;
}
