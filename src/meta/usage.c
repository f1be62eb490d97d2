/* Counters of what projects have stored. apply_image_store updates them with each image record, and
 * enforces the quotas.
 *
 * The counters of a project are one record with four numbers, which is deleted when all are 0. They
 * are derived from the image records, like the indexes. So they are rebuilt after a snapshot was
 * imported, and once when a store of format 1 is opened. */
#include "meta/usage.h"

#include <string.h>

#include "meta/apply/apply.h"
#include "meta/view.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/model/image_form.h"
#include "tessera/model/image_map.h"
#include "tessera/model/image_status.h"
#include "tessera/meta/directory.h"
#include "tessera/meta/settings.h"
#include "tessera/meta/soft_delete.h"

enum { USAGE_NUMBERS = 4, USAGE_SIZE = USAGE_NUMBERS * 8, CRC = 4 };
#define MIB (INT64_C(1) << 20)

const char *const meta_limit_names[LIMIT_NUMBER] = {
    [LIMIT_SIZE] = "image_size_total",      [LIMIT_STAGE] = "image_stage_total",
    [LIMIT_COUNT] = "image_count_total",    [LIMIT_UPLOADING] = "image_count_uploading",
    [LIMIT_STORAGE] = "user_storage_quota",
};
const char meta_quota_all[] = "*";
const char usage_of_deleted[] = "\xff"; /* no valid UTF-8 */
static const char usage_of_marked[] = "\xfe";
static const char usage_of_mapped[] = "\xfd";

int meta_limit_find(const char *name)
{
    for (int i = 0; name != NULL && i < LIMIT_NUMBER; i++) {
        if (strcmp(meta_limit_names[i], name) == 0) {
            return i;
        }
    }
    return -1;
}

int64_t meta_limit_counted(enum meta_limit limit, int64_t value)
{
    if (value < 0 || (limit != LIMIT_SIZE && limit != LIMIT_STAGE)) {
        return value < 0 ? -1 : value;
    }
    return value > INT64_MAX / MIB ? INT64_MAX : value * MIB;
}

int64_t meta_usage_counter(const struct meta_usage *usage, enum meta_limit limit)
{
    switch (limit) {
    case LIMIT_STAGE:
        return usage->stage;
    case LIMIT_COUNT:
        return usage->count;
    case LIMIT_UPLOADING:
        return usage->uploading;
    default:
        return usage->size;
    }
}

/* --- one image ------------------------------------------------------------------------------ */

void meta_usage_of(const json_t *image, struct meta_usage *out)
{
    int64_t size = json_int(image, "size", 0);
    int64_t reserved = json_int(json_obj(image, "session"), "reserved", 0);
    *out = (struct meta_usage){.count = 1};
    if (image_status_in(image, IMAGE_UPLOADING)) {
        out->stage = json_obj(image, "staged") != NULL ? size : reserved;
        out->uploading = 1;
    } else if (image_status_in(image, IMAGE_SAVING | IMAGE_IMPORTING)) {
        out->size = size > reserved ? size : reserved;
        out->uploading = 1;
    } else {
        out->size = size;
    }
}

static const char *counted_for(const json_t *image)
{
    return soft_delete_marks(image) ? usage_of_deleted : json_str(image, "owner");
}

static bool is_marked(const json_t *image)
{
    return soft_delete_marks(image) || json_obj(image, "mirror") != NULL;
}

static struct meta_usage usage_for(const json_t *image, const char *owner)
{
    struct meta_usage usage = {0};
    const char *own = counted_for(image);
    if (owner == usage_of_marked) {
        usage.count = is_marked(image);
    } else if (owner == usage_of_mapped) {
        usage.count = image_form_is_mapped(image);
    } else if (own != NULL && strcmp(own, owner) == 0) {
        meta_usage_of(image, &usage);
    }
    return usage;
}

/* --- the record ----------------------------------------------------------------------------- */

static void usage_key(struct key *key, const char *project)
{
    key_init(key);
    key_short(key, project);
    key_byte(key, 0); /* a key is never empty */
}

static bool usage_decode(const struct key *key, struct kv_val value, struct meta_usage *out)
{
    const char *text;
    size_t size;
    if (record_decode(key_val(key), value, &text, &size) != 0 || size != USAGE_SIZE) {
        return false;
    }
    const uint8_t *p = (const uint8_t *)text;
    *out = (struct meta_usage){.size = (int64_t)be64_read(p),
                               .stage = (int64_t)be64_read(p + 8),
                               .count = (int64_t)be64_read(p + 16),
                               .uploading = (int64_t)be64_read(p + 24)};
    return true;
}

/* @out: USAGE_SIZE + CRC bytes. */
static void usage_encode(const struct key *key, const struct meta_usage *usage, uint8_t *out)
{
    struct key numbers;
    key_init(&numbers);
    key_be64(&numbers, (uint64_t)usage->size);
    key_be64(&numbers, (uint64_t)usage->stage);
    key_be64(&numbers, (uint64_t)usage->count);
    key_be64(&numbers, (uint64_t)usage->uploading);
    record_encode(key_val(key), numbers.data, numbers.size, out);
}

static bool usage_empty(const struct meta_usage *u)
{
    return u->size == 0 && u->stage == 0 && u->count == 0 && u->uploading == 0;
}

/* A sum that is too large wraps around, alike on all hosts, and is right again when the image that
 * claimed an absurd size is gone. */
static int64_t number_moved(int64_t sum, int64_t before, int64_t after)
{
    return (int64_t)((uint64_t)sum + (uint64_t)after - (uint64_t)before);
}

static void usage_move(struct meta_usage *usage, const struct meta_usage *before,
                       const struct meta_usage *after)
{
    usage->size = number_moved(usage->size, before->size, after->size);
    usage->stage = number_moved(usage->stage, before->stage, after->stage);
    usage->count = number_moved(usage->count, before->count, after->count);
    usage->uploading = number_moved(usage->uploading, before->uploading, after->uploading);
}

int meta_usage_get(struct meta_view *v, const char *project, struct meta_usage *out)
{
    struct key key;
    struct kv_val value;
    usage_key(&key, project);
    *out = (struct meta_usage){0};
    int rv = kv_get(v->meta->kv, v->txn, DB_USAGE, key_val(&key), &value);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    return usage_decode(&key, value, out) ? 0 : meta_report_damage(v->meta, DB_USAGE);
}

/* The sums that belong to no project have keys that are not UTF-8, and key_short marks a key that
 * it has shortened with the byte 1. */
static bool names_project(struct kv_val key)
{
    return key.size > 1 && utf8_valid(key.data, key.size - 1) &&
           memchr(key.data, 1, key.size) == NULL;
}

int meta_usage_owners(struct meta_view *v, const char *after, size_t limit, json_t *ids)
{
    struct kv_cursor *cursor;
    struct key from;
    usage_key(&from, after);
    key_after_prefix(&from);
    struct kv_val key = key_val(&from), value;
    int rv = kv_cursor_open(v->meta->kv, v->txn, DB_USAGE, &cursor);
    if (rv != 0) {
        return rv;
    }
    rv = kv_cursor_move(v->meta->kv, cursor, KV_GE, &key, &value);
    while (rv == 0 && json_array_size(ids) < limit) {
        if (names_project(key) &&
            json_array_append_new(ids, json_stringn(key.data, key.size - 1)) != 0) {
            rv = TSR_ENOMEM;
            break;
        }
        rv = kv_cursor_move(v->meta->kv, cursor, KV_NEXT, &key, &value);
    }
    kv_cursor_close(v->meta->kv, cursor);
    return rv == TSR_ENOENT ? 0 : rv;
}

/* w->error tells whether the result is valid. */
static int format_needed(struct writeset *w)
{
    struct key key;
    struct kv_val value;
    key_of_text(&key, SETTINGS_RECORD);
    if (writeset_get(w, DB_SETTING, key_val(&key), &value) == 0) {
        return META_FORMAT_SETTINGS;
    }
    usage_key(&key, usage_of_marked);
    return writeset_get(w, DB_USAGE, key_val(&key), &value) == 0 ? META_FORMAT_MARKS : META_FORMAT;
}

int usage_format(struct kv *kv, struct kv_txn *txn, int *out)
{
    struct writeset w;
    writeset_init(&w, kv, txn);
    *out = format_needed(&w);
    int rv = w.error;
    writeset_free(&w);
    return rv;
}

int usage_has_mapped(struct kv *kv, struct kv_txn *txn, bool *out)
{
    struct key key;
    struct kv_val value;
    usage_key(&key, usage_of_mapped);
    int rv = kv_get(kv, txn, DB_USAGE, key_val(&key), &value);
    *out = rv == 0;
    return rv == TSR_ENOENT ? 0 : rv;
}

bool meta_usage_has_mapped(struct meta_view *v)
{
    bool any = false;
    return usage_has_mapped(v->meta->kv, v->txn, &any) == 0 && any;
}

int usage_needs_maps(struct kv *kv, struct kv_txn *txn, bool *out)
{
    struct key key;
    struct kv_val value;
    const char *text;
    size_t size;
    key_of_text(&key, SHARING_SETTING);
    int rv = kv_get(kv, txn, DB_SETTING, key_val(&key), &value);
    if (rv == 0 && record_decode(key_val(&key), value, &text, &size) == 0) {
        json_auto_t *setting = json_parse(text, size);
        if (json_bool(setting, "value", false)) {
            *out = true;
            return 0;
        }
    }
    return rv == 0 || rv == TSR_ENOENT ? usage_has_mapped(kv, txn, out) : rv;
}

int usage_note_format(struct apply *a)
{
    struct key key;
    json_auto_t *version = json_object();
    put_int(a, version, "format", format_needed(&a->w));
    key_of_text(&key, "version");
    writeset_put_json(&a->w, DB_META, &key, version);
    return a->w.error;
}

/* --- limits --------------------------------------------------------------------------------- */

/* Applies the values of @entry over those in @out. */
static void quota_over(const json_t *entry, struct meta_quota *out)
{
    for (int i = 0; i < LIMIT_NUMBER; i++) {
        const json_t *value = json_object_get(entry, meta_limit_names[i]);
        if (json_is_integer(value)) {
            out->limit[i] = json_integer_value(value) < 0 ? -1 : json_integer_value(value);
        }
    }
}

static void quota_none(struct meta_quota *out)
{
    for (int i = 0; i < LIMIT_NUMBER; i++) {
        out->limit[i] = -1;
    }
}

int meta_quota_get(struct meta_view *v, const char *project, struct meta_quota *out)
{
    const char *ids[] = {meta_quota_all, project};
    int rv = 0;
    quota_none(out);
    for (size_t i = 0; i < array_len(ids) && rv == 0; i++) {
        json_t *entry = NULL;
        rv = ids[i] == NULL ? TSR_ENOENT : meta_dir_get(v, DIR_QUOTA, ids[i], &entry);
        quota_over(entry, out);
        json_decref(entry);
        rv = rv == TSR_ENOENT ? 0 : rv;
    }
    return rv;
}

static int apply_quota(struct apply *a, const char *project, struct meta_quota *out)
{
    const char *ids[] = {meta_quota_all, project};
    int rv = 0;
    quota_none(out);
    for (size_t i = 0; i < array_len(ids) && rv == 0; i++) {
        json_t *entry = NULL;
        struct key key;
        if (strlen(ids[i]) > DIR_ID_MAX) {
            continue; /* no entry has such an id */
        }
        key_of_dir(&key, dir_kind_name(DIR_QUOTA), ids[i]);
        rv = writeset_get_json(&a->w, DB_DIR, &key, &entry);
        quota_over(entry, out);
        json_decref(entry);
        rv = rv == TSR_ENOENT ? 0 : rv;
    }
    return rv;
}

/* --- keeping them --------------------------------------------------------------------------- */

/* Rounds up. */
static long long in_units(int64_t count, int64_t unit)
{
    int64_t whole = count / unit;
    return (long long)(count % unit != 0 ? whole + 1 : whole);
}

int meta_limit_exceeded(struct err *err, enum meta_limit limit, int64_t value, int64_t others,
                        int64_t own)
{
    const char *const what[LIMIT_NUMBER] = {
        [LIMIT_SIZE] = "MiB of image data",
        [LIMIT_STAGE] = "MiB of staged data",
        [LIMIT_COUNT] = value == 1 ? "image" : "images",
        [LIMIT_UPLOADING] =
            value == 1 ? "upload or import at a time" : "uploads and imports at a time",
        [LIMIT_STORAGE] = value == 1 ? "byte of image data" : "bytes of image data",
    };
    int64_t unit = limit == LIMIT_SIZE || limit == LIMIT_STAGE ? MIB : 1;
    return err_set(err, TSR_ETOOBIG,
                   "The project's limit %s is %lld %s: other images use %lld, and this one needs "
                   "%lld.",
                   meta_limit_names[limit], (long long)value, what[limit], in_units(others, unit),
                   in_units(own, unit));
}

/* Refuses a change that raises a counter above its limit. @own: what the image itself counts after
 * the change. */
static int limits_check(struct apply *a, const char *owner, const struct meta_usage *before,
                        const struct meta_usage *after, const struct meta_usage *own)
{
    struct meta_quota quota;
    bool raised = false;
    for (int i = 0; i < LIMIT_NUMBER; i++) {
        raised = raised || meta_usage_counter(after, (enum meta_limit)i) >
                               meta_usage_counter(before, (enum meta_limit)i);
    }
    int rv = raised ? apply_quota(a, owner, &quota) : TSR_ENOENT;
    for (int i = 0; i < LIMIT_NUMBER && rv == 0; i++) {
        enum meta_limit limit = (enum meta_limit)i;
        int64_t have = meta_usage_counter(before, limit), want = meta_usage_counter(after, limit);
        int64_t most = meta_limit_counted(limit, quota.limit[i]);
        if (most >= 0 && want > have && want > most) {
            int64_t needs = meta_usage_counter(own, limit);
            rv = meta_limit_exceeded(&a->err, limit, quota.limit[i], want - needs, needs);
        }
    }
    return rv == TSR_ENOENT ? 0 : rv;
}

static int usage_load(struct apply *a, const struct key *key, struct meta_usage *out)
{
    struct kv_val value;
    *out = (struct meta_usage){0};
    int rv = writeset_get(&a->w, DB_USAGE, key_val(key), &value);
    if (rv == 0 && !usage_decode(key, value, out)) {
        rv = a->w.error = TSR_ECORRUPT;
    }
    return rv == TSR_ENOENT ? 0 : rv;
}

static int change_of(struct apply *a, const char *owner, const json_t *old, const json_t *next)
{
    struct meta_usage from = usage_for(old, owner), to = usage_for(next, owner), before, after;
    struct key key;
    if (memcmp(&from, &to, sizeof(from)) == 0) {
        return 0;
    }
    usage_key(&key, owner);
    int rv = usage_load(a, &key, &before);
    if (rv != 0) {
        return rv;
    }
    after = before;
    usage_move(&after, &from, &to);
    bool limited =
        owner != usage_of_deleted && owner != usage_of_marked && owner != usage_of_mapped;
    rv = !limited ? 0 : limits_check(a, owner, &before, &after, &to);
    if (rv != 0) {
        return rv;
    }
    if (usage_empty(&after)) {
        writeset_del(&a->w, DB_USAGE, key_val(&key));
    } else {
        uint8_t value[USAGE_SIZE + CRC];
        usage_encode(&key, &after, value);
        writeset_put(&a->w, DB_USAGE, key_val(&key), kv_val_of(value, sizeof(value)));
    }
    return a->w.error;
}

static int change_marked(struct apply *a, const json_t *old, const json_t *next)
{
    int rv = change_of(a, usage_of_marked, old, next);
    return rv != 0 ? rv : usage_note_format(a);
}

int apply_usage_change(struct apply *a, const json_t *old, const json_t *next)
{
    const char *from = counted_for(old), *to = counted_for(next);
    int rv = from != NULL ? change_of(a, from, old, next) : 0;
    if (rv == 0 && to != NULL && (from == NULL || strcmp(from, to) != 0)) {
        rv = change_of(a, to, old, next);
    }
    if (rv == 0) {
        rv = change_of(a, usage_of_mapped, old, next);
    }
    return rv == 0 && is_marked(old) != is_marked(next) ? change_marked(a, old, next) : rv;
}

int apply_usage_room(struct apply *a, const json_t *image, int64_t *out)
{
    const char *owner = json_str(image, "owner");
    struct meta_usage usage;
    struct meta_quota quota;
    struct key key;
    bool stage = image_status_in(image, IMAGE_UPLOADING);
    *out = INT64_MAX;
    if (owner == NULL) {
        return 0;
    }
    usage_key(&key, owner);
    int rv = usage_load(a, &key, &usage);
    if (rv == 0) {
        rv = apply_quota(a, owner, &quota);
    }
    for (int i = 0; i < LIMIT_NUMBER && rv == 0; i++) {
        enum meta_limit limit = (enum meta_limit)i;
        int64_t most = meta_limit_counted(limit, quota.limit[i]);
        bool counts = stage ? limit == LIMIT_STAGE : limit == LIMIT_SIZE || limit == LIMIT_STORAGE;
        if (counts && most >= 0 && most - meta_usage_counter(&usage, limit) < *out) {
            *out = most - meta_usage_counter(&usage, limit);
        }
    }
    return rv;
}

/* --- counting again ------------------------------------------------------------------------- */

static int count_for(struct kv *kv, struct kv_txn *txn, const json_t *image, const char *owner)
{
    struct meta_usage usage = {0}, own = usage_for(image, owner), none = {0};
    struct kv_val value;
    struct key key;
    usage_key(&key, owner);
    int rv = kv_get(kv, txn, DB_USAGE, key_val(&key), &value);
    if (rv == 0 && !usage_decode(&key, value, &usage)) {
        return TSR_ECORRUPT;
    }
    if (rv != 0 && rv != TSR_ENOENT) {
        return rv;
    }
    usage_move(&usage, &none, &own);
    uint8_t out[USAGE_SIZE + CRC];
    usage_encode(&key, &usage, out);
    return kv_put(kv, txn, DB_USAGE, key_val(&key), kv_val_of(out, sizeof(out)));
}

int usage_count(struct kv *kv, struct kv_txn *txn, const json_t *image)
{
    const char *owner = counted_for(image);
    int rv = owner != NULL ? count_for(kv, txn, image, owner) : 0;
    if (rv == 0 && image_form_is_mapped(image)) {
        rv = count_for(kv, txn, image, usage_of_mapped);
    }
    return rv == 0 && is_marked(image) ? count_for(kv, txn, image, usage_of_marked) : rv;
}
