#include <stdio.h>
#include <string.h>

#include "image/change.h"
#include "image/pieces/pieces.h"
#include "tessera/base/str.h"
#include "tessera/meta/uploads.h"

static const char *const names[] = {[PIECES_COMING] = "uploading",
                                    [PIECES_CHECKING] = "checking",
                                    [PIECES_COMPLETE] = "complete",
                                    [PIECES_FAILED] = "failed"};

const char *pieces_state_name(enum pieces_state state)
{
    return names[state];
}

/* The 32 digits of a UUID. */
static int key_of(const char *id, uint8_t out[SESSION_ID_SIZE])
{
    char hex[2 * SESSION_ID_SIZE];
    size_t n = 0;
    if (!uuid_valid(id)) {
        return TSR_ECORRUPT;
    }
    for (const char *p = id; *p != '\0'; p++) {
        if (*p != '-') {
            hex[n++] = *p;
        }
    }
    return hex_decode(hex, n, out, SESSION_ID_SIZE);
}

/* The mark ends with any later change, which only an older version makes. */
static bool is_expired(const json_t *entry)
{
    return json_int(entry, "expired", -1) == json_int(entry, "version", 0);
}

int pieces_read(const json_t *entry, struct pieces_upload *out)
{
    const char *state = json_str_or(entry, "state", "");
    *out = (struct pieces_upload){.id = json_str_or(entry, "id", ""),
                                  .image = json_str_or(entry, "name", ""),
                                  .size = json_int(entry, "size", 0),
                                  .created_at = json_int(entry, "created_at", 0),
                                  .expires_at = json_int(entry, "expires_at", 0),
                                  .dropped_at = json_int(entry, "dropped_at", 0),
                                  .host = (uint64_t)json_int(entry, "host", 0),
                                  .expired = is_expired(entry),
                                  .unreadable = json_obj(entry, "unreadable")};
    int64_t bytes = json_int(entry, "piece_bytes", 0);
    if (out->size <= 0 || bytes <= 0 || bytes > UINT32_MAX ||
        (out->size - 1) / bytes >= UINT32_MAX || key_of(out->id, out->key) != 0) {
        return TSR_ECORRUPT;
    }
    out->piece_bytes = (uint32_t)bytes;
    out->count = (uint32_t)((out->size - 1) / bytes + 1);
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(state, names[i]) == 0) {
            out->state = (enum pieces_state)i;
            return 0;
        }
    }
    return TSR_ENOTSUP;
}

int pieces_read_or_say(const json_t *entry, struct pieces_upload *out, struct err *err)
{
    int rv = pieces_read(entry, out);
    if (rv == TSR_ENOTSUP) {
        return err_set(err, TSR_EUNAVAILABLE,
                       "This host has an older version, which does not know the state of the "
                       "upload. Ask another host, or give the upload up.");
    }
    return rv != 0 ? err_set(err, rv, "%s", err_text(rv)) : 0;
}

uint32_t pieces_size(const struct pieces_upload *u, uint32_t number)
{
    int64_t left = u->size - (int64_t)number * u->piece_bytes;
    return left < u->piece_bytes ? (uint32_t)left : u->piece_bytes;
}

int pieces_accepted(enum pieces_state state, struct err *err)
{
    if (state != PIECES_CHECKING && state != PIECES_COMPLETE) {
        return 0;
    }
    return err_set(err, TSR_ECONFLICT, "The upload is %s: it takes no more pieces.",
                   state == PIECES_CHECKING ? "being checked" : "complete");
}

int pieces_still_accepted(struct image_ctx *ctx, const char *id, struct err *err)
{
    struct meta_view *view = NULL;
    struct pieces_upload u;
    json_t *entry = NULL;
    int rv = meta_view_open(ctx->meta, &view);
    if (rv == 0) {
        rv = meta_dir_get(view, "upload", id, &entry);
        meta_view_close(view);
    }
    if (rv == TSR_ENOENT || (rv == 0 && is_expired(entry))) {
        rv = err_set(err, TSR_ENOENT, "No upload found with ID %s", id);
    }
    rv = rv == 0 ? pieces_read_or_say(entry, &u, err) : rv;
    rv = rv == 0 ? pieces_accepted(u.state, err) : rv;
    json_decref(entry);
    return rv;
}

/* TSR_ENOENT: the upload is over, or the caller may not do that to its image. */
static int may(struct meta_view *view, const struct caller *caller, const json_t *entry,
               enum image_action action)
{
    json_t *image = NULL;
    struct err why = {0};
    if (is_expired(entry)) {
        return TSR_ENOENT;
    }
    int rv = image_find(view, caller, json_str_or(entry, "name", ""), action, &image, &why);
    json_decref(image);
    return rv == TSR_EFORBIDDEN ? TSR_ENOENT : rv;
}

int pieces_visible(struct meta_view *view, const struct caller *caller, const json_t *entry)
{
    int rv = may(view, caller, entry, ACT_UPLOAD);
    return rv == 0 ? may(view, caller, entry, ACT_SHOW) : rv;
}

/* A user who may not upload to the image gets the same answer as one who guesses an id. */
int pieces_find_entry(struct image_ctx *ctx, const struct caller *caller, const char *id,
                      json_t **entry_out, struct err *err)
{
    struct meta_view *view = NULL;
    json_t *entry = NULL;
    int rv = meta_view_open(ctx->meta, &view);
    if (rv == 0) {
        rv = uuid_valid(id) ? meta_dir_get(view, "upload", id, &entry) : TSR_ENOENT;
        rv = rv == 0 ? may(view, caller, entry, ACT_UPLOAD) : rv;
        meta_view_close(view);
    }
    if (rv != 0) {
        json_decref(entry);
        return rv == TSR_ENOENT ? err_set(err, TSR_ENOENT, "No upload found with ID %s",
                                          uuid_valid(id) ? id : "")
                                : err_set(err, rv, "%s", err_text(rv));
    }
    *entry_out = entry;
    return 0;
}

int pieces_find(struct image_ctx *ctx, const struct caller *caller, const char *id,
                json_t **entry_out, struct err *err)
{
    struct pieces_upload u;
    json_t *entry = NULL;
    int rv = pieces_find_entry(ctx, caller, id, &entry, err);
    if (rv != 0) {
        return rv;
    }
    rv = pieces_read_or_say(entry, &u, err);
    if (rv != 0) {
        json_decref(entry);
        return rv;
    }
    *entry_out = entry;
    return 0;
}

struct reading {
    const json_t *before;
    size_t at; /* in @before: all entries ahead of it come before the next one */
    json_t *all;
    int rv;
};

/* The entry in @before with this stored text, borrowed, or NULL. A change of an entry gives it
 * another version. */
static json_t *same_as_before(struct reading *r, const struct meta_text *record)
{
    char id[UUID_TEXT + 1] = "";
    int64_t version = 0;
    struct json_member m;
    json_t *entry = NULL;
    size_t at = 0;
    int c = -1;
    while (r->at < json_array_size(r->before) &&
           json_member_next(record->text, record->size, &at, &m)) {
        if (json_member_is(&m, "id", 2)) {
            (void)json_member_plain(&m, id, sizeof(id));
        } else if (json_member_is(&m, "version", 7)) {
            (void)json_member_int(&m, &version);
        }
    }
    while (id[0] != '\0' && c < 0 && (entry = json_array_get(r->before, r->at)) != NULL) {
        c = strcmp(json_str_or(entry, "id", ""), id);
        r->at += c < 0;
    }
    return c == 0 && version != 0 && json_int(entry, "version", 0) == version ? entry : NULL;
}

static bool read_one(void *arg, const struct meta_text *record)
{
    struct reading *r = arg;
    json_t *entry = json_incref(same_as_before(r, record));
    entry = entry != NULL ? entry : json_parse(record->text, record->size);
    r->rv = entry != NULL && json_array_append_new(r->all, entry) == 0 ? 0 : TSR_ENOMEM;
    return r->rv == 0;
}

int pieces_entries(struct meta_view *view, const json_t *before, json_t **array_out)
{
    struct reading r = {.before = before, .all = json_array()};
    int rv = r.all != NULL ? meta_upload_scan(view, NULL, read_one, &r) : TSR_ENOMEM;
    rv = rv == 0 ? r.rv : rv;
    if (rv != 0) {
        json_decref(r.all);
        return rv;
    }
    *array_out = r.all;
    return 0;
}

json_t *pieces_entry(const json_t *entries, const char *id)
{
    size_t low = 0, high = json_array_size(entries);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        json_t *entry = json_array_get(entries, middle);
        int c = strcmp(json_str_or(entry, "id", ""), id);
        if (c == 0) {
            return entry;
        }
        if (c < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return NULL;
}

int64_t pieces_expiry(const struct image_ctx *ctx, unsigned part)
{
    int64_t life_us = ctx->pieces->life_ms * 1000;
    return life_us == 0 ? 0 : loop_wall_us(ctx->loop) + life_us / (int64_t)part;
}

/* Takes @value, which was made from @entry. */
static json_t *put_value(const json_t *entry, json_t *value)
{
    int64_t version = json_int(entry, "version", 0);
    if (value == NULL || json_set_int(value, "version", version + 1) != 0) {
        json_decref(value);
        return NULL;
    }
    return json_pack("{s:s, s:s, s:s, s:s, s:I, s:o}", "op", "dir.put", "kind", "upload", "id",
                     json_str_or(entry, "id", ""), "if", "present", "version", (json_int_t)version,
                     "value", value);
}

/* The same, and the upload lives on. */
static json_t *put(struct image_ctx *ctx, const json_t *entry, json_t *value, unsigned life_part)
{
    if (value != NULL && json_set_int(value, "expires_at", pieces_expiry(ctx, life_part)) != 0) {
        json_decref(value);
        return NULL;
    }
    return put_value(entry, value);
}

json_t *pieces_expire(const json_t *entry)
{
    json_t *value = json_copy((json_t *)(uintptr_t)entry);
    if (value != NULL && json_set_int(value, "expired", json_int(entry, "version", 0) + 1) != 0) {
        json_decref(value);
        return NULL;
    }
    return put_value(entry, value);
}

json_t *pieces_give(const json_t *entry, const char *project)
{
    json_t *value = json_copy((json_t *)(uintptr_t)entry);
    if (value != NULL && json_set_str(value, "project_id", project) != 0) {
        json_decref(value);
        return NULL;
    }
    return put_value(entry, value);
}

json_t *pieces_change(struct image_ctx *ctx, const json_t *entry, enum pieces_state state,
                      uint64_t host, const struct err *why)
{
    enum { COMPLETE_PART = 24 }; /* a 24th of the life, so that clients can see how it ended */
    json_t *value = json_copy((json_t *)(uintptr_t)entry);
    json_t *changed =
        json_pack("{s:s, s:I, s:s?, s:o, s:s?, s:n}", "state", names[state], "host",
                  (json_int_t)host, "error", why != NULL ? why->msg : NULL, "error_status",
                  why != NULL ? json_integer(err_http_status(why->code)) : json_null(),
                  "error_reason", why != NULL ? err_reason(why->code) : NULL, "dropped_at");
    int rv = value != NULL && changed != NULL ? json_object_update(value, changed) : -1;
    json_decref(changed);
    if (rv != 0) {
        json_decref(value);
        return NULL;
    }
    if (state != PIECES_CHECKING) {
        (void)json_object_del(value, "seal_digest");
    }
    return put(ctx, entry, value, state == PIECES_COMPLETE ? COMPLETE_PART : 1);
}

int pieces_note_unreadable(json_t *command, const struct chunk_piece *piece)
{
    char number[16];
    json_t *value = json_object_get(command, "value"), *before = json_obj(value, "unreadable");
    json_t *all = before != NULL ? json_copy(before) : json_object(); /* the entry shares it */
    (void)snprintf(number, sizeof(number), "%u", piece->number);
    int rv = all != NULL ? json_set_int(all, number, piece->at_us) : TSR_ENOMEM;
    rv = rv == 0 && json_object_set(value, "unreadable", all) != 0 ? TSR_ENOMEM : rv;
    json_decref(all);
    return rv;
}

json_t *pieces_renew(struct image_ctx *ctx, const json_t *entry, unsigned part)
{
    return put(ctx, entry, json_copy((json_t *)(uintptr_t)entry), part);
}

json_t *pieces_yield(struct image_ctx *ctx, const json_t *entry)
{
    struct err why = {0};
    (void)err_set(&why, TSR_ENOSPC,
                  "The hosts are full, and the upload gave its room to one that began earlier. "
                  "Make room, and send everything again.");
    json_t *command = pieces_change(ctx, entry, PIECES_FAILED, 0, &why);
    json_t *value = json_object_get(command, "value");
    if (command != NULL &&
        (json_set_int(value, "dropped_at", loop_wall_us(ctx->loop)) != 0 ||
         json_set_int(value, "expires_at", pieces_expiry(ctx, PIECES_LACKS_PART)) != 0)) {
        json_decref(command);
        return NULL;
    }
    return command;
}

json_t *pieces_delete(const json_t *entry)
{
    return json_pack("{s:s, s:s, s:s, s:I}", "op", "dir.delete", "kind", "upload", "id",
                     json_str_or(entry, "id", ""), "version",
                     (json_int_t)json_int(entry, "version", 0));
}

static void ignore(void *arg, int status, json_t *result, const struct err *err)
{
    (void)arg;
    (void)status;
    (void)result;
    (void)err;
}

void pieces_submit(struct image_ctx *ctx, json_t *command)
{
    if (command != NULL) {
        change_submit(ctx, command, NULL, RESULT_NONE, ignore, NULL);
    }
}

void pieces_room_lacks(struct image_ctx *ctx, const json_t *entry)
{
    int64_t end = pieces_expiry(ctx, PIECES_LACKS_PART), now = loop_wall_us(ctx->loop);
    int64_t expires_at = json_int(entry, "expires_at", 0);
    if (end != 0 && (expires_at > end || expires_at - now < (end - now) / 2)) {
        pieces_submit(ctx, pieces_renew(ctx, entry, PIECES_LACKS_PART));
    }
}

static json_t *time_json(int64_t us)
{
    char text[TIME_TEXT];
    if (us == 0) {
        return json_null();
    }
    time_format_seconds(us, text);
    return json_string(text);
}

json_t *pieces_render(const json_t *entry)
{
    struct pieces_upload u;
    if (pieces_read(entry, &u) != 0) {
        return NULL;
    }
    return json_pack("{s:s, s:s, s:I, s:I, s:I, s:s, s:O?, s:O?, s:O?, s:o, s:o, s:s?, s:s?}", "id",
                     u.id, "image", u.image, "size", (json_int_t)u.size, "piece_bytes",
                     (json_int_t)u.piece_bytes, "piece_count", (json_int_t)u.count, "state",
                     names[u.state], "error", json_object_get(entry, "error"), "error_status",
                     json_object_get(entry, "error_status"), "error_reason",
                     json_object_get(entry, "error_reason"), "created_at", time_json(u.created_at),
                     "expires_at", time_json(u.expires_at), "fingerprint",
                     json_str(entry, "fingerprint"), "digest", json_str(entry, "digest"));
}
