/* Turns the writes of a command into notes of what they mean.
 *
 * It reads the writes before they reach the store, so that it can compare each record with its old
 * value. Notes are not essential: if there is no memory or a record is damaged, a note is missing,
 * and the command still succeeds. Only a store that cannot be read ends apply, as everywhere. Many
 * changes at once cost little, because only some of them get a note each second. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "meta/apply/apply.h"
#include "meta/events/events.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/quote.h"
#include "tessera/base/str.h"
#include "tessera/meta/amend.h"
#include "tessera/model/image_version.h"

/* --- one note ------------------------------------------------------------------------------- */

static const char *shorten(const char *name, size_t most, char *out)
{
    size_t at = 0, shown = 0;
    for (const char *p = name != NULL ? name : ""; *p != '\0'; p++) {
        bool begins = ((unsigned char)*p & 0xc0) != 0x80;
        if (begins && ++shown > most) { /* each has at most 4 bytes */
            memcpy(out + at, "...", 3);
            at += 3;
            break;
        }
        bool second = (unsigned char)*p == 0xc2 && (unsigned char)p[1] < 0xa0; /* U+0080 .. 9F */
        p += second;
        out[at++] = second || (unsigned char)*p < ' ' || *p == 0x7f ? ' ' : *p;
    }
    out[at] = '\0';
    return out;
}

const char *event_name(const char *name, char out[NOTE_NAME])
{
    return shorten(name, 48, out);
}

const char *event_phrase(const char *text, char out[NOTE_TEXT])
{
    return shorten(text, 120, out);
}

json_t *event_record(struct apply *a, unsigned db, const struct key *key)
{
    struct kv_val value;
    json_t *record = NULL;
    int rv = kv_get(a->w.kv, a->w.txn, db, key_val(key), &value);
    if (rv != 0 && rv != TSR_ENOENT && a->w.error == 0) {
        a->w.error = rv;
    }
    return rv == 0 && record_parse(key_val(key), value, &record) == 0 ? record : NULL;
}

json_t *event_entry(struct apply *a, enum dir_kind kind, const char *id)
{
    struct key key;
    if (id == NULL || strlen(id) > DIR_ID_MAX) {
        return NULL;
    }
    key_of_dir(&key, dir_kind_name(kind), id);
    return event_record(a, DB_DIR, &key);
}

static void put_host(struct apply *a, json_t *note, int64_t id)
{
    struct key key;
    key_of_number(&key, (uint64_t)id);
    json_t *host = event_record(a, DB_HOST, &key);
    if (host != NULL) {
        (void)json_set_str(note, "host", json_str_or(host, "name", ""));
    }
    json_decref(host);
}

/* Adds who asked for it: the command says so, or the task that it ends. */
static void put_who(const struct event_change *c, json_t *note)
{
    static const char *const texts[] = {"user",    "user_id",    "user_domain",
                                        "project", "project_id", "request_id"};
    const json_t *who = json_obj(c->cmd, "who");
    const char *task = json_str(json_obj(c->old, "session"), "task");
    json_t *record = NULL;
    if (who == NULL) {
        who = record = event_entry(c->a, DIR_TASK, task);
    }
    if (record != NULL) {
        (void)json_object_set_new(note, "task",
                                  json_pack("{s:s?}", "owner", json_str(record, "owner")));
    }
    for (size_t i = 0; i < array_len(texts); i++) {
        const char *text = json_str(who, texts[i]);
        if (text != NULL && strlen(text) <= 4 * 255) {
            (void)json_set_str(note, texts[i], text);
        }
    }
    if (json_int(who, "host", 0) > 0) {
        put_host(c->a, note, json_int(who, "host", 0));
    }
    json_decref(record);
    if (json_str(note, "user") == NULL && json_str(note, "user_id") != NULL) { /* tasks have ids */
        json_t *user = event_entry(c->a, DIR_USER, json_str(note, "user_id"));
        if (user != NULL) {
            (void)json_set_str(note, "user", json_str(user, "name"));
        }
        json_decref(user);
    }
}

/* Every host that applies a change logs it, so a request id can be found in all logs. A user's name
 * is unique only in its domain, and a request over the local socket has only a host. */
static void log_note(const json_t *note)
{
    char text[2 * NOTE_TEXT], user[NOTE_NAME], request[NOTE_NAME], id[NOTE_NAME], host[NOTE_NAME];
    const json_t *object = json_obj(note, "object");
    bool image = strcmp(json_str_or(object, "type", ""), "image") == 0;
    const char *former = json_str(json_obj(note, "old"), "owner");
    char owner[NOTE_NAME], rest[NOTE_NAME + 32] = "";
    if (former != NULL) {
        (void)snprintf(rest, sizeof(rest), " former_owner=\"%s\"",
                       quote_log(former, owner, sizeof(owner)));
    }
    log_info("event", "%s request=%s image=%s user=\"%s\" text=\"%s\" user_id=%s via=%s%s",
             json_str_or(note, "kind", "?"),
             quote_log(json_str_or(note, "request_id", "-"), request, sizeof(request)),
             image ? json_str_or(object, "id", "-") : "-",
             quote_log(json_str_or(note, "user", ""), user, sizeof(user)),
             quote_log(json_str_or(note, "text", ""), text, sizeof(text)),
             quote_log(json_str_or(note, "user_id", "-"), id, sizeof(id)),
             quote_log(json_str_or(note, "host", "-"), host, sizeof(host)), rest);
}

void event_tell(const struct event_change *c, const char *kind, const struct event_object *object,
                const char *fmt, ...)
{
    struct apply *a = c->a;
    char text[NOTE_TEXT];
    va_list args;
    struct event_buffer *b = &a->meta->events;
    struct event_grant grant = event_budget_take(c, object);
    if (!grant.kept && !object->audited) {
        return;
    }
    va_start(args, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    for (size_t size = strlen(text); size > 0 && !utf8_valid(text, size);) {
        text[--size] = '\0';
    }
    json_t *note =
        json_pack("{s:I,s:i,s:I,s:s,s:s,s:{s:s,s:s?,s:s?}}", "index", (json_int_t)a->index, "ring",
                  (int)grant.ring, "at", (json_int_t)a->now, "kind", kind, "text", text, "object",
                  "type", object->type, "id", object->id, "name", object->name);
    if (note == NULL) {
        return;
    }
    put_who(c, note);
    if (object->fields != NULL) {
        (void)json_object_update(note, object->fields);
    }
    log_note(note);
    if (!grant.kept) {
        json_decref(note);
        return;
    }
    if (grant.reserved) {
        (void)json_set_bool(note, "reserved", true);
    }
    if (object->owner != NULL) {
        (void)json_set_str(note, "owner", object->owner);
    }
    if (object->image != NULL) {
        event_put_rights(c, object->image, note);
    }
    struct event_notes *notes = &b->notes;
    notes->list = notes->list != NULL ? notes->list : json_array();
    (void)json_array_append_new(notes->list, note);
}

/* --- the writes of a command ---------------------------------------------------------------- */

/* Commands that change only where and how images are stored. */
static bool is_upkeep(const char *op)
{
    static const char *const ops[] = {
        "image.place",     "image.replica", "image.reserve", "image.saving",  "image.stage",
        "image.unstage",   "import.start",  "import.assign", "import.claim",  "task.expire",
        "import.progress", "quota.check",   "image.stored",  "import.restart"};
    for (size_t i = 0; i < array_len(ops); i++) {
        if (strcmp(op, ops[i]) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_all_upkeep(const json_t *cmd)
{
    const json_t *batch = json_arr(cmd, "commands");
    for (size_t i = 0; i < json_array_size(batch); i++) {
        const json_t *one = json_array_get(batch, i);
        bool for_webhook = dir_kind_find(json_str(one, "kind")) == DIR_NOTICE || meta_is_guard(one);
        if (!for_webhook && !is_upkeep(json_str_or(one, "op", ""))) {
            return false;
        }
    }
    return batch != NULL || is_upkeep(json_str_or(cmd, "op", ""));
}

/* False for the commands that come in the largest bursts, where that is clear without a record. */
static bool may_be_audited(const struct event_change *c)
{
    const json_t *set = json_obj(c->cmd, "set");
    if (strcmp(c->op, "image.update") == 0) {
        return json_object_get(set, "visibility") != NULL ||
               json_object_get(set, "owner") != NULL ||
               json_object_get(json_obj(c->cmd, "props_set"), VERSION_STATE) != NULL ||
               json_object_get(json_obj(c->cmd, "props_set"), VERSION_PUBLISHED) != NULL;
    }
    return strcmp(c->op, "image.create") != 0 && strcmp(c->op, "image.activate") != 0;
}

static json_t *written(const struct write *w)
{
    json_t *record = NULL;
    return !w->del && record_parse(w->key, w->value, &record) == 0 ? record : NULL;
}

/* Returns the last part of a key, after its first 0 byte, as text. */
static const char *key_rest(const struct key *key)
{
    const uint8_t *zero = memchr(key->data, 0, key->size);
    return zero != NULL ? (const char *)zero + 1 : "";
}

/* Notices up to which index the leader has stored events. */
static void note_stored(struct apply *a, const struct write *w, const struct key *key)
{
    json_t *head = strcmp(key_rest(key), "head") == 0 ? written(w) : NULL;
    if (head != NULL) {
        a->meta->events.notes.stored = (uint64_t)json_int(head, "index", 0);
    }
    json_decref(head);
}

static void tell_change(struct event_change *c, const struct write *w, const struct key *key)
{
    json_t *old = event_record(c->a, w->db, key), *next = written(w);
    c->old = old;
    c->next = next;
    c->id = key_rest(key);
    if (old == NULL && next == NULL) {
        return;
    }
    switch (w->db) {
    case DB_IMAGE:
        event_of_image(c);
        break;
    case DB_MEMBER:
        event_of_member(c);
        break;
    case DB_HOST:
        event_of_host(c);
        break;
    case DB_ENDPOINT:
        event_of_endpoint(c);
        break;
    case DB_SETTING:
        event_of_setting(c, (const char *)key->data);
        break;
    default:
        event_of_entry(c, dir_kind_find((const char *)key->data));
        break;
    }
    json_decref(old);
    json_decref(next);
}

static void note_write(struct event_change *c, const struct write *w)
{
    struct apply *a = c->a;
    struct key key;
    bool image = w->db == DB_IMAGE || w->db == DB_MEMBER;
    key_init(&key);
    key_bytes(&key, w->key.data, w->key.size);
    if (key.size >= sizeof(key.data)) {
        return;
    }
    key.data[key.size] = 0; /* keys of text are read as text */
    if (w->db == DB_DIR && dir_kind_find((const char *)key.data) == DIR_EVENT) {
        note_stored(a, w, &key);
    } else if (image && is_all_upkeep(c->cmd)) {
        return;
    } else if (w->db == DB_DIR && !event_covers_kind(dir_kind_find((const char *)key.data))) {
        return;
    } else if (!image || may_be_audited(c) || !event_budget_only_counts(c)) {
        tell_change(c, w, &key); /* only this reads the old value */
    }
}

/* The commands that form a cluster also fill its directory, and one event is enough for that. */
static bool makes_cluster(struct apply *a, const struct write *w)
{
    struct key key;
    key_of_text(&key, "cluster");
    if (w->db != DB_CLUSTER || w->key.size != key.size ||
        memcmp(w->key.data, key.data, key.size) != 0) {
        return false;
    }
    json_t *old = event_record(a, DB_CLUSTER, &key);
    json_decref(old);
    return old == NULL;
}

void events_note(struct apply *a, const json_t *cmd)
{
    static const struct event_object cluster = {.ring = EVENTS_CLUSTER, .type = "cluster"};
    struct event_change c = {.a = a, .cmd = cmd, .op = json_str_or(cmd, "op", "")};
    event_budget_refill(&a->meta->events.budget, a->now);
    for (size_t i = 0; i < a->w.count && a->w.items[i].db <= DB_DIR; i++) {
        const struct write *w = &a->w.items[i];
        if (makes_cluster(a, w)) {
            event_tell(&c, "cluster.created", &cluster, "The cluster was created.");
            return;
        }
        if (w->db != DB_CLUSTER && w->db != DB_TOMBSTONE) {
            note_write(&c, w);
        }
    }
}
