/* Runs commands against the store.
 *
 * All given entries share one write transaction. For each command we decode it, look for a recorded
 * outcome, run its function on a write set, write that set, and record the outcome. For each entry
 * the digest makes one step. At the end come the point, the commit, and the watches.
 *
 * A refusal drops the write set, and is recorded as the outcome. Any other error (store, memory,
 * damage, an operation of a newer version) aborts the whole transaction and is returned. The host
 * then stops, with the store as it was before the call. */
#include "meta/apply/apply.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "meta/index.h"
#include "meta/last_change.h"
#include "tessera/base/digest.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/meta/kinds.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/meta/uploads.h"

apply_fn apply_find(const char *op)
{
    const struct command_row *row = command_find(op);
    return row != NULL ? row->fn : NULL;
}

static int newest_version(apply_fn fn)
{
    if (fn == apply_quota_check) {
        return META_QUOTA_VERSION;
    }
    return fn == apply_image_create ? META_CREATE_VERSION : META_COMMAND_VERSION;
}

bool apply_knows(const json_t *cmd)
{
    apply_fn fn = apply_find(json_str(cmd, "op"));
    if (fn == NULL || json_int(cmd, "v", 1) > newest_version(fn)) {
        return false;
    }
    if (fn != apply_batch) {
        return true;
    }
    size_t i;
    json_t *inner;
    json_array_foreach(json_arr(cmd, "commands"), i, inner)
    {
        apply_fn inner_fn = apply_find(json_str(inner, "op"));
        if (inner_fn == NULL || json_int(inner, "v", 1) > newest_version(inner_fn)) {
            return false;
        }
    }
    return true;
}

/* --- helpers for command functions ---------------------------------------------------------- */

int apply_refuse(struct apply *a, int code, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    a->err.code = code;
    if (vsnprintf(a->err.msg, sizeof(a->err.msg), fmt, args) < 0) {
        a->err.msg[0] = 0;
    }
    va_end(args);
    size_t size = strlen(a->err.msg); /* text that is cut within a character is not valid */
    while (size > 0 && !utf8_valid(a->err.msg, size)) {
        a->err.msg[--size] = 0;
    }
    return code;
}

static void oom(struct apply *a)
{
    if (a->w.error == 0) {
        a->w.error = TSR_ENOMEM;
    }
}

void put_value(struct apply *a, json_t *object, const char *key, json_t *value)
{
    if (value == NULL || json_object_set_new(object, key, value) != 0) {
        oom(a);
    }
}

void put_copy(struct apply *a, json_t *object, const char *key, const json_t *value)
{
    put_value(a, object, key, value == NULL ? json_null() : json_deep_copy(value));
}

void put_str(struct apply *a, json_t *object, const char *key, const char *value)
{
    put_value(a, object, key, value == NULL ? json_null() : json_string(value));
}

void put_int(struct apply *a, json_t *object, const char *key, int64_t value)
{
    put_value(a, object, key, json_integer(value));
}

void put_bool(struct apply *a, json_t *object, const char *key, bool value)
{
    put_value(a, object, key, json_boolean(value));
}

void apply_result(struct apply *a, const char *key, json_t *value)
{
    put_value(a, a->result, key, value);
}

json_t *apply_copy(struct apply *a, const json_t *value)
{
    json_t *copy = json_deep_copy(value);
    if (copy == NULL) {
        oom(a);
    }
    return copy;
}

int64_t apply_time(const struct apply *a, int64_t old)
{
    return a->now > old ? a->now : old;
}

bool field_text_ok(const char *text, bool empty_ok, size_t max)
{
    if (text == NULL || (!empty_ok && *text == 0)) {
        return false;
    }
    size_t size = strlen(text);
    return size <= 4 * max && utf8_length(text) <= max;
}

int apply_image_any(struct apply *a, const char *id, json_t **out)
{
    struct key key;
    if (id == NULL || strlen(id) != META_IMAGE_ID_SIZE) {
        return apply_refuse(a, TSR_ENOENT, "No image found with ID %s", id == NULL ? "" : id);
    }
    key_of_text(&key, id);
    int rv = writeset_get_json(&a->w, DB_IMAGE, &key, out);
    if (rv == TSR_ENOENT) {
        return apply_refuse(a, TSR_ENOENT, "No image found with ID %s", id);
    }
    return rv;
}

int apply_image(struct apply *a, const char *id, json_t **out)
{
    json_auto_t *image = NULL;
    int rv = apply_image_any(a, id, &image);
    if (rv != 0) {
        return rv;
    }
    if (soft_delete_marks(image)) {
        return apply_refuse(a, TSR_ENOENT, "No image found with ID %s", id);
    }
    *out = json_incref(image);
    return 0;
}

int apply_host(struct apply *a, uint64_t id, json_t **out)
{
    struct key key;
    key_of_number(&key, id);
    int rv = writeset_get_json(&a->w, DB_HOST, &key, out);
    if (rv == TSR_ENOENT) {
        return apply_refuse(a, TSR_ENOENT, "No host with id %llu", (unsigned long long)id);
    }
    return rv;
}

/* --- one command ---------------------------------------------------------------------------- */

int apply_batch(struct apply *a, const json_t *cmd)
{
    const json_t *list = json_arr(cmd, "commands");
    if (list == NULL) {
        return apply_refuse(a, TSR_EINVAL, "A batch needs commands.");
    }
    json_t *results = json_array(), *outer = a->result;
    int rv = results == NULL ? TSR_ENOMEM : 0;
    size_t i;
    json_t *inner;
    json_array_foreach(list, i, inner)
    {
        apply_fn fn = apply_find(json_str(inner, "op"));
        if (rv != 0) {
            break;
        }
        a->result = json_object();
        if (fn == NULL || fn == apply_batch) {
            rv = apply_refuse(a, TSR_EINVAL, "A batch cannot hold a batch.");
        } else {
            rv = a->result == NULL ? TSR_ENOMEM : fn(a, inner);
        }
        if (rv != 0) {
            a->refused_at = (int)i;
            json_decref(a->result);
        } else if (json_array_append_new(results, a->result) != 0) {
            rv = TSR_ENOMEM;
        }
    }
    a->result = outer;
    if (rv == TSR_ENOMEM) {
        oom(a);
    }
    if (rv != 0) {
        json_decref(results);
        return rv;
    }
    apply_result(a, "results", results);
    return 0;
}

static unsigned kinds_of(const struct writeset *w)
{
    unsigned kinds = 0;
    for (size_t i = 0; i < w->count; i++) {
        switch (w->items[i].db) {
        case DB_IMAGE:
        case DB_TOMBSTONE:
        case DB_MEMBER:
            kinds |= META_IMAGES;
            break;
        case DB_HOST:
            kinds |= META_HOSTS;
            break;
        case DB_ENDPOINT:
            kinds |= META_ENDPOINT;
            break;
        case DB_DIR:
            kinds |= dir_kind_row(dir_kind_find(w->items[i].key.data))->wakes;
            break;
        case DB_SETTING:
        case DB_CLUSTER:
            kinds |= META_SETTINGS;
            break;
        default:
            break;
        }
    }
    return kinds;
}

/* {"msg": ...}, and for a batch also which command it was. */
static json_t *refusal_json(const struct apply *a)
{
    json_t *o = json_object();
    if (o != NULL && (json_set_str(o, "msg", a->err.msg) != 0 ||
                      (a->refused_at >= 0 && json_set_int(o, "failed", a->refused_at) != 0))) {
        json_decref(o);
        return NULL;
    }
    return o;
}

static int outcome_json(struct fsm_command *c, int code, json_t *value)
{
    if (value == NULL) {
        return TSR_ENOMEM;
    }
    c->result = json_text(value, &c->result_size);
    c->code = code;
    return c->result == NULL ? TSR_ENOMEM : 0;
}

/* Most outcomes are {"image": ...} with the image that the command has just stored, whose text
 * exists already. */
static int outcome_image(struct apply *a, struct fsm_command *c)
{
    static const char before[] = "{\"image\":";
    size_t head = sizeof(before) - 1, size = head + a->record.size + 1;
    char *text = malloc(size + 1);
    if (text == NULL) {
        return TSR_ENOMEM;
    }
    memcpy(text, before, head);
    memcpy(text + head, a->record.text, a->record.size);
    memcpy(text + size - 1, "}", 2);
    c->result = text;
    c->result_size = size;
    c->code = 0;
    return 0;
}

static int outcome_result(struct apply *a, struct fsm_command *c, int code)
{
    bool image = code == 0 && a->stored != NULL && json_object_size(a->result) == 1 &&
                 json_object_get(a->result, "image") == a->stored;
    return image ? outcome_image(a, c) : outcome_json(c, code, a->result);
}

/* The outcome is not recorded: the command did not run, and would be refused again in the same
 * way. */
static int outcome_unrecorded(struct apply *a, struct fsm_command *c)
{
    json_t *value = refusal_json(a);
    int rv = outcome_json(c, a->err.code, value);
    json_decref(value);
    return rv;
}

/* Whether the outcome is too long for the image in it, which can be read again. Of a batch, the
 * last command is what the client asked for, and the others go with it. */
static bool is_long_image(const struct apply *a, size_t size)
{
    const json_t *batch = json_arr(a->result, "results"), *asked = a->result;
    size_t count = json_array_size(batch), most = RESULT_IMAGE_MAX;
    if (count > 0) {
        asked = json_array_get(batch, count - 1);
        most = RESULT_TEXT_MAX;
    }
    return size > most && a->stored != NULL && json_object_get(asked, "image") == a->stored;
}

static int run(struct apply *a, struct fsm_command *c, const json_t *cmd)
{
    writeset_reset(&a->w);
    a->err = (struct err){0};
    a->refused_at = -1;
    a->result = json_object();
    if (a->result == NULL) {
        return TSR_ENOMEM;
    }
    int code = apply_find(json_str(cmd, "op"))(a, cmd);
    int rv = a->w.error;
    if (rv == 0 && code != 0 && a->err.code != code) {
        rv = code; /* an error that apply_refuse did not report is no refusal */
    }
    if (rv == 0 && code != 0) {
        writeset_reset(&a->w);
        json_decref(a->result);
        a->result = refusal_json(a);
    }
    if (rv == 0) {
        rv = outcome_result(a, c, code);
    }
    if (rv == 0 && code == 0 && is_long_image(a, c->result_size)) {
        a->brief = result_brief(a->stored);
        rv = a->brief != NULL ? 0 : TSR_ENOMEM;
    }
    if (rv == 0) {
        a->kinds |= kinds_of(&a->w);
        if (code == 0) {
            events_note(a, cmd);
        }
        rv = writeset_flush(&a->w, a->digest);
    }
    json_decref(a->result);
    json_decref(a->stored);
    a->stored = NULL;
    return rv;
}

/* Adds the last member "by" to the outcome's text: who asked (identity/repeat.h). The texts are not
 * part of the state's digest, and those that the first release stored lack it. */
static int add_asker(struct result_record *r, const char *by, char **text_out)
{
    enum { ASKER_MAX = 64 };
    static const char before[] = "\"by\":\"";
    size_t room = r->size + ASKER_MAX + sizeof(before) + 4;
    if (by == NULL || *by == '\0' || strlen(by) > ASKER_MAX ||
        strspn(by, "0123456789abcdef") != strlen(by) || r->size < 2 ||
        r->text[r->size - 1] != '}') {
        return 0;
    }
    *text_out = malloc(room);
    if (*text_out == NULL) {
        return TSR_ENOMEM;
    }
    int n = snprintf(*text_out, room, "%.*s%s%s%s\"}", (int)r->size - 1, r->text,
                     r->size > 2 ? "," : "", before, by);
    r->text = *text_out;
    r->size = (size_t)n;
    return 0;
}

static int record_outcome(struct apply *a, const struct fsm_command *c, const json_t *cmd)
{
    char *text = NULL;
    struct result_record r = {
        .index = a->index, .code = c->code, .text = c->result, .size = c->result_size};
    if (a->brief != NULL) {
        r.text = a->brief;
        r.size = strlen(a->brief);
    } else if (r.size > RESULT_TEXT_MAX) {
        r.text = "{}";
        r.size = 2;
    }
    result_fingerprint(json_str(cmd, "fp"), &r);
    int rv = add_asker(&r, json_str(cmd, "by"), &text);
    rv = rv == 0 ? result_put(a, c->id, &r) : rv;
    free(text);
    return rv;
}

/* The same outcome as the first time, except that a long image is returned as it is now. */
static int outcome_again(struct apply *a, struct fsm_command *c, const struct result_record *old)
{
    char id[META_IMAGE_ID_SIZE + 1];
    struct key key;
    json_t *image = NULL, *whole = NULL;
    if (!result_is_brief(old)) {
        json_t *value = json_parse(old->text, old->size);
        (void)json_object_del(value, "by");
        int written = value != NULL ? outcome_json(c, old->code, value) : TSR_ECORRUPT;
        json_decref(value);
        return written;
    }
    result_brief_id(old, id);
    key_of_text(&key, id);
    int rv = writeset_get_json(&a->w, DB_IMAGE, &key, &image);
    if (rv != 0 && rv != TSR_ENOENT) {
        return rv;
    }
    if (soft_delete_marks(image)) {
        json_decref(image);
        image = NULL;
    }
    rv = result_whole(old, image, &whole);
    if (rv == TSR_EGONE) {
        apply_refuse(a, rv, "The image was deleted since.");
        a->refused_at = -1;
        return outcome_unrecorded(a, c);
    }
    rv = rv == 0 ? outcome_json(c, 0, whole) : rv;
    json_decref(whole);
    return rv;
}

static int apply_decoded(struct apply *a, struct fsm_command *c, const json_t *cmd)
{
    if (!apply_knows(cmd)) {
        log_error("meta", "entry %llu holds a command of a newer version (op=%s v=%lld)",
                  (unsigned long long)a->index, json_str_or(cmd, "op", "?"),
                  (long long)json_int(cmd, "v", 1));
        return TSR_ENOTSUP;
    }
    const char *fp = json_str(cmd, "fp");
    struct result_record old, own;
    writeset_reset(&a->w);
    int rv = result_get(a, c->id, &old);
#ifdef TSR_BREAK_RESULTS
    rv = TSR_ENOENT;
#endif
    if (rv == 0) {
        result_fingerprint(fp, &own);
        if (own.has_fp != old.has_fp || memcmp(own.fp, old.fp, sizeof(own.fp)) != 0) {
            apply_refuse(a, TSR_EUNPROCESSABLE, "%s", err_text(TSR_EUNPROCESSABLE));
            a->refused_at = -1;
            return outcome_unrecorded(a, c);
        }
        c->duplicate = true;
        return outcome_again(a, c, &old);
    }
    if (rv != TSR_ENOENT) {
        return rv;
    }
    if ((uint64_t)json_int(cmd, "born", 0) < a->born_min) {
        apply_refuse(a, TSR_EUNKNOWN, "The request is too old to tell whether it was done before.");
        a->refused_at = -1;
        return outcome_unrecorded(a, c);
    }
    rv = run(a, c, cmd);
    rv = rv == 0 ? record_outcome(a, c, cmd) : rv;
    free(a->brief);
    a->brief = NULL;
    return rv;
}

static int apply_command(struct apply *a, struct fsm_command *c, struct last_change *change)
{
    json_t *cmd = json_parse(c->data, c->size);
    if (!json_is_object(cmd)) {
        log_error("meta", "entry %llu holds a command that cannot be read",
                  (unsigned long long)a->index);
        json_decref(cmd);
        return TSR_ECORRUPT;
    }
    if (change->index != a->index && !meta_is_routine(cmd)) {
        change->index = a->index;
        change->term = a->term;
    }
    int rv = apply_decoded(a, c, cmd);
    json_decref(cmd);
    return rv;
}

/* --- entries -------------------------------------------------------------------------------- */

static int apply_entry(struct apply *a, const struct fsm_entry *entry, struct fsm_point *at,
                       struct last_change *change)
{
    if (entry->index <= at->index) {
        log_error("meta", "entry %llu comes after %llu was applied",
                  (unsigned long long)entry->index, (unsigned long long)at->index);
        return TSR_EINVAL;
    }
    struct key head;
    key_of_number(&head, entry->index);
    digest_reset(a->digest);
    digest_update(a->digest, at->digest, FSM_DIGEST_SIZE);
    digest_update(a->digest, head.data, head.size);
    a->index = entry->index;
    a->term = entry->term;
    a->now = entry->wall_us;
    int rv = result_born_min(a, &a->born_min);
    for (unsigned i = 0; i < entry->count && rv == 0; i++) {
        rv = apply_command(a, &entry->commands[i], change);
    }
    events_entry(a);
    if (rv == 0) {
        rv = result_evict(a, entry->count);
    }
    if (rv != 0) {
        return rv;
    }
    digest_final(a->digest, at->digest);
    at->index = entry->index;
    at->term = entry->term;
    return store_ring_write(a->w.kv, a->w.txn, at);
}

/* Applies the entries, and records how far the store is after them. */
static int apply_entries(struct apply *a, const struct fsm_entry *entries, unsigned n,
                         struct store_point *point)
{
    struct last_change change = {0};
    int rv = last_change_read(a->w.kv, a->w.txn, &point->at, &change);
    for (unsigned i = 0; i < n && rv == 0; i++) {
        rv = apply_entry(a, &entries[i], &point->at, &change);
    }
    change.through = point->at.index;
    rv = rv == 0 ? last_change_write(a->w.kv, a->w.txn, &change) : rv;
    return rv == 0 ? store_point_write(a->w.kv, a->w.txn, point) : rv;
}

static void drop_outcomes(struct fsm_entry *entries, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        for (unsigned k = 0; k < entries[i].count; k++) {
            free(entries[i].commands[k].result);
            entries[i].commands[k].result = NULL;
            entries[i].commands[k].result_size = 0;
        }
    }
}

static void clear_outcomes(struct fsm_entry *entries, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        for (unsigned k = 0; k < entries[i].count; k++) {
            struct fsm_command *c = &entries[i].commands[k];
            c->code = 0;
            c->result = NULL;
            c->result_size = 0;
            c->duplicate = false;
        }
    }
}

int meta_apply(struct fsm *fsm, struct fsm_entry *entries, unsigned n)
{
    struct meta *m = meta_of(fsm);
    struct kv_txn *txn;
    clear_outcomes(entries, n);
    if (m->broken) {
        return TSR_ECORRUPT;
    }
    int rv = kv_begin(m->kv, true, &txn);
    if (rv != 0) {
        return rv;
    }
    struct apply a = {.meta = m, .digest = m->digest};
    struct store_point point = {.at = m->at};
    writeset_init(&a.w, m->kv, txn);
    rv = apply_entries(&a, entries, n, &point);
    if (rv == 0) {
        rv = meta_keep_mark(m, txn);
    }
    writeset_free(&a.w);
    if (rv == 0) {
        rv = kv_commit(m->kv, txn);
    } else {
        kv_abort(m->kv, txn);
    }
    events_end(&a, rv == 0); /* before anybody knows that the entries are applied */
    if (rv != 0) {
        manifest_list_free(&a.data);
        drop_outcomes(entries, n);
        if (rv == TSR_ECORRUPT) {
            atomic_fetch_add(&m->damaged, 1);
        }
        log_error("meta", "entries from %llu cannot be applied: %s",
                  n == 0 ? 0ull : (unsigned long long)entries[0].index, err_text(rv));
        return rv;
    }
    m->at = point.at;
    atomic_store(&m->applied, point.at.index);
    meta_watch_notify(m, a.kinds, &a.data);
    manifest_list_free(&a.data);
    return 0;
}
