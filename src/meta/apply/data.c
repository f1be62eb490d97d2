/* Commands on an image's data: an upload begins, ends or fails; and where the replicas are. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "meta/apply/apply.h"
#include "tessera/model/image_form.h"
#include "meta/usage.h"
#include "tessera/base/id.h"
#include "tessera/base/hosts.h"
#include "tessera/model/image_status.h"

enum { HASH_HEX = 64, HOST_TEXT = 24, REFUSAL_MAX = 500 };

/* How long a client may take to repeat an upload that broke off. TCP keeps sending to a lost host
 * for about 15 minutes (RFC 1122 4.2.3.5, tcp_retries2 of Linux). */
static const int64_t cut_life_us = 15 * 60 * INT64_C(1000000);

static bool is(const char *a, const char *b)
{
    return a != NULL && strcmp(a, b) == 0;
}

/* --- a session begins ----------------------------------------------------------------------- */

/* What each kind of session requires, and which status it leads to. */
static const struct session_kind {
    const char *kind;
    unsigned from;
    enum image_status to;
    bool formats;
} session_kinds[] = {
    {"upload", IMAGE_QUEUED, IMAGE_SAVING, true},
    {"stage", IMAGE_QUEUED, IMAGE_UPLOADING, false},
    {"import", IMAGE_QUEUED | IMAGE_UPLOADING, IMAGE_IMPORTING, true},
};

static const struct session_kind *session_kind_find(const char *kind)
{
    for (size_t i = 0; i < sizeof(session_kinds) / sizeof(session_kinds[0]); i++) {
        if (is(kind, session_kinds[i].kind)) {
            return &session_kinds[i];
        }
    }
    return NULL;
}

static int saving_check(struct apply *a, const json_t *image, const struct session_kind *kind)
{
    const char *status = json_str_or(image, "status", "");
    if (!image_status_in(image, kind->from)) {
        return apply_refuse(a, TSR_ECONFLICT,
                            "Image status transition from %s to %s is not allowed", status,
                            image_status_name(kind->to));
    }
    if (kind->formats &&
        (json_str(image, "disk_format") == NULL || json_str(image, "container_format") == NULL)) {
        return apply_refuse(
            a, TSR_EINVAL, "disk_format and container_format must be set before data is uploaded.");
    }
    return 0;
}

/* Some clients repeat a request when its connection breaks, and send only the rest of a body that
 * they have partly read. So after an upload that broke off, we only accept one whose announced
 * length is the same, because it is certainly complete. */
static int repeat_check(struct apply *a, const json_t *image, const json_t *cmd)
{
    const json_t *cut = json_obj(image, "cut");
    int64_t length = json_int(cmd, "length", -1);
    if (cut == NULL || !json_bool(cmd, "repeats", false) ||
        a->now - json_int(cut, "at", 0) > cut_life_us ||
        (length >= 0 && length == json_int(cut, "length", -1))) {
        return 0;
    }
    return apply_refuse(a, TSR_ECONFLICT,
                        "An upload to this image was interrupted, and this request may carry only "
                        "the rest of its data. Create a new image for the data.");
}

static void session_set(struct apply *a, json_t *image, const json_t *cmd, const char *kind)
{
    json_t *session = json_object();
    if (session == NULL) {
        a->w.error = TSR_ENOMEM;
        return;
    }
    put_str(a, session, "id", json_str(cmd, "session"));
    put_int(a, session, "host", json_int(cmd, "host", 0));
    put_int(a, session, "started_index", (int64_t)a->index);
    put_str(a, session, "kind", kind);
    if (json_int(cmd, "size", 0) > 0) {
        put_int(a, session, "reserved", json_int(cmd, "size", 0));
    }
    if (json_int(cmd, "length", -1) >= 0) {
        put_int(a, session, "length", json_int(cmd, "length", -1));
    }
    put_value(a, image, "session", session);
    json_object_del(image, "cut");
    json_object_del(image, "refusal");
}

bool apply_session_is(const json_t *image, const char *session)
{
    return session != NULL && is(json_str(json_obj(image, "session"), "id"), session);
}

static int finish(struct apply *a, const json_t *old, json_t *next, bool visible)
{
    apply_image_touch(a, next, visible);
    int rv = a->w.error != 0 ? a->w.error : apply_image_store(a, old, next);
    if (rv == 0) {
        apply_result(a, "image", json_incref(next));
    }
    return rv;
}

int apply_image_saving(struct apply *a, const json_t *cmd)
{
    const struct session_kind *kind = session_kind_find(json_str_or(cmd, "kind", "upload"));
    const char *session = json_str(cmd, "session");
    json_t *old = NULL, *next = NULL, *host = NULL;
    if (kind == NULL || !field_text_ok(session, false, 128)) {
        return apply_refuse(a, TSR_EINVAL, "Invalid upload session.");
    }
    int rv = apply_image(a, json_str(cmd, "id"), &old);
    if (rv == 0 && apply_session_is(old, session) && image_status_in(old, kind->to)) {
        apply_result(a, "image", old); /* the command was repeated */
        return 0;
    }
    if (rv == 0) {
        rv = saving_check(a, old, kind);
    }
    if (rv == 0) {
        rv = repeat_check(a, old, cmd);
    }
    if (rv == 0 && apply_host(a, (uint64_t)json_int(cmd, "host", 0), &host) != 0) {
        rv = a->w.error != 0 ? a->w.error : apply_refuse(a, TSR_EINVAL, "Unknown host.");
    }
    if (rv == 0 && (next = apply_copy(a, old)) != NULL) {
        put_str(a, next, "status", image_status_name(kind->to));
        session_set(a, next, cmd, kind->kind);
        rv = finish(a, old, next, true);
    }
    json_decref(host);
    json_decref(next);
    json_decref(old);
    return rv;
}

/* The running session will bring at least "bytes". Up to "want" are reserved for it, as far as the
 * quota allows. A reservation never shrinks. */
int apply_image_reserve(struct apply *a, const json_t *cmd)
{
    int64_t bytes = json_int(cmd, "bytes", -1), want = json_int(cmd, "want", bytes), room = 0;
    json_t *old = NULL, *next = NULL;
    if (bytes < 0 || want < bytes) {
        return apply_refuse(a, TSR_EINVAL, "Invalid size of an upload.");
    }
    int rv = apply_data_find(a, cmd, IMAGE_RECEIVING, &old);
    int64_t reserved = json_int(json_obj(old, "session"), "reserved", 0);
    if (rv == 0) {
        rv = apply_usage_room(a, old, &room);
    }
    if (rv == 0 && want > reserved && want - reserved > room) {
        want = room > 0 && reserved + room > bytes ? reserved + room : bytes;
    }
    if (rv == 0 && want > reserved && (next = apply_copy(a, old)) != NULL) {
        put_int(a, json_obj(next, "session"), "reserved", reserved = want);
        apply_image_touch(a, next, false);
        rv = a->w.error != 0 ? a->w.error : apply_image_store(a, old, next);
    }
    put_int(a, a->result, "reserved", reserved);
    json_decref(next);
    json_decref(old);
    return rv;
}

/* --- placement and replicas ----------------------------------------------------------------- */

static void host_text(int64_t id, char out[HOST_TEXT])
{
    snprintf(out, HOST_TEXT, "%lld", (long long)id);
}

static bool array_has_int(const json_t *array, int64_t n)
{
    size_t i;
    json_t *v;
    json_array_foreach(array, i, v)
    {
        if (json_is_integer(v) && json_integer_value(v) == n) {
            return true;
        }
    }
    return false;
}

/* Copies the host ids of @given into *out, each once. Hosts that left are skipped, and unknown ones
 * refused. *images_out: how many of them store images. */
static int hosts_of(struct apply *a, const json_t *given, const char *what, json_t **out,
                    int64_t *images_out)
{
    size_t i;
    json_t *v;
    *images_out = 0;
    if (!json_is_array(given)) {
        return apply_refuse(a, TSR_EINVAL, "Invalid value for '%s'.", what);
    }
    json_t *ids = json_array();
    int rv = ids == NULL ? (a->w.error = TSR_ENOMEM) : 0;
    json_array_foreach(given, i, v)
    {
        json_t *host = NULL;
        if (rv != 0 || !json_is_integer(v) || json_integer_value(v) <= 0) {
            rv = rv != 0 ? rv : apply_refuse(a, TSR_EINVAL, "Invalid value for '%s'.", what);
            break;
        }
        rv = apply_host(a, (uint64_t)json_integer_value(v), &host);
        if (rv != 0) {
            rv = a->w.error != 0 ? a->w.error
                                 : apply_refuse(a, TSR_EINVAL, "Unknown host in '%s'.", what);
            break;
        }
        if (!hosts_left(host) && !array_has_int(ids, json_integer_value(v))) {
            *images_out += host_has_role(host, "image") ? 1 : 0;
            if (json_array_append(ids, v) != 0) {
                rv = a->w.error = TSR_ENOMEM;
            }
        }
        json_decref(host);
    }
    if (rv != 0) {
        json_decref(ids);
        return rv;
    }
    *out = ids;
    return 0;
}

static void replicas_add(struct apply *a, json_t *replicas, const json_t *hosts, const char *state,
                         bool keep)
{
    size_t i;
    json_t *v;
    json_array_foreach(hosts, i, v)
    {
        char id[HOST_TEXT];
        host_text(json_integer_value(v), id);
        if (!keep || json_object_get(replicas, id) == NULL) {
            put_str(a, replicas, id, state);
        }
    }
}

/* --- a session ends ------------------------------------------------------------------------- */

static bool hex_ok(const json_t *v, size_t size, bool null_ok)
{
    if (json_is_null(v) || v == NULL) {
        return null_ok;
    }
    const char *text = json_string_value(v);
    return text != NULL && strlen(text) == size && strspn(text, "0123456789abcdef") == size;
}

static bool activate_fields_ok(const json_t *cmd)
{
    const json_t *virtual_size = json_object_get(cmd, "virtual_size");
    const json_t *algo = json_object_get(cmd, "os_hash_algo");
    const json_t *value = json_object_get(cmd, "os_hash_value");
    return hex_ok(json_object_get(cmd, "manifest"), HASH_HEX, false) &&
           json_int(cmd, "size", -1) >= 0 &&
           (virtual_size == NULL || json_is_null(virtual_size) ||
            (json_is_integer(virtual_size) && json_integer_value(virtual_size) >= 0)) &&
           hex_ok(json_object_get(cmd, "checksum"), 32, true) &&
           (algo == NULL || json_is_null(algo) || json_is_string(algo)) &&
           (value == NULL || json_is_null(value) ||
            field_text_ok(json_string_value(value), false, 255));
}

/* Whether there are enough durable copies. */
static int require_replicas(struct apply *a, const json_t *cmd, int64_t present)
{
    int64_t required = json_int(cmd, "write_replicas", 1), up;
    int rv = apply_hosts_up(a, &up);
    if (rv != 0) {
        return rv;
    }
    if (required > up) {
        required = up;
    }
    if (required < 1) {
        required = 1;
    }
#ifdef TSR_BREAK_ACTIVATE
    required = 0;
#endif
    if (present < required) {
        return apply_refuse(a, TSR_EUNAVAILABLE,
                            "The data is on %lld hosts; %lld are needed to store it safely.",
                            (long long)present, (long long)required);
    }
    return 0;
}

int apply_data_find(struct apply *a, const json_t *cmd, unsigned statuses, json_t **out)
{
    const char *id = json_str(cmd, "id"), *session = json_str(cmd, "session");
    struct key key;
    struct kv_val value;
    int rv = apply_image(a, id, out);
    if (rv == TSR_ENOENT && a->w.error == 0 && id != NULL && strlen(id) == META_IMAGE_ID_SIZE) {
        key_of_text(&key, id);
        int gone = writeset_get(&a->w, DB_TOMBSTONE, key_val(&key), &value);
        return gone == 0            ? apply_refuse(a, TSR_EGONE, "Image %s was deleted.", id)
               : gone == TSR_ENOENT ? rv
                                    : gone;
    }
    if (rv != 0) {
        return rv;
    }
    if (!apply_session_is(*out, session) || !image_status_in(*out, statuses)) {
        return apply_refuse(a, TSR_ECONFLICT,
                            "The upload session of image %s is no longer the current one.", id);
    }
    return 0;
}

static void seal_set(struct apply *a, const json_t *cmd, json_t *image, const json_t *replicas,
                     const json_t *placement)
{
    static const char *const copied[] = {"manifest", "size",         "virtual_size",
                                         "checksum", "os_hash_algo", "os_hash_value"};
    for (size_t i = 0; i < sizeof(copied) / sizeof(copied[0]); i++) {
        put_copy(a, image, copied[i], json_object_get(cmd, copied[i]));
    }
    json_t *states = json_object();
    if (states == NULL) {
        a->w.error = TSR_ENOMEM;
        return;
    }
    replicas_add(a, states, replicas, "present", false);
    replicas_add(a, states, placement, "missing", true);
    put_value(a, image, "replicas", states);
    put_copy(a, image, "placement", placement);
    put_str(a, image, "session", NULL);
    json_object_del(image, "stored"); /* of staged data that this replaces */
    json_object_del(image, IMAGE_FORM_MAP);
}

int apply_data_seal(struct apply *a, const json_t *cmd, json_t *image)
{
    json_t *replicas = NULL, *placement = NULL;
    int64_t present = 0, placed = 0;
    if (!activate_fields_ok(cmd)) {
        return apply_refuse(a, TSR_EINVAL, "Invalid data of an upload.");
    }
    int rv = hosts_of(a, json_object_get(cmd, "replicas"), "replicas", &replicas, &present);
    if (rv == 0) {
        rv = hosts_of(a, json_object_get(cmd, "placement"), "placement", &placement, &placed);
    }
    if (rv == 0) {
        rv = require_replicas(a, cmd, present);
    }
    if (rv == 0) {
        seal_set(a, cmd, image, replicas, placement);
    }
    json_decref(placement);
    json_decref(replicas);
    return rv;
}

int apply_data_require_replicas(struct apply *a, const json_t *cmd, const json_t *image)
{
    json_t *ids = json_array(), *known = NULL, *state;
    const char *id;
    int64_t present = 0;
    int rv = ids == NULL ? (a->w.error = TSR_ENOMEM) : 0;
    json_object_foreach(json_obj(image, "replicas"), id, state)
    {
        if (rv == 0 && is(json_string_value(state), "present") &&
            json_array_append_new(ids, json_integer((json_int_t)atoll(id))) != 0) {
            rv = a->w.error = TSR_ENOMEM;
        }
    }
    if (rv == 0) {
        rv = hosts_of(a, ids, "replicas", &known, &present);
    }
    if (rv == 0) {
        rv = require_replicas(a, cmd, present);
    }
    json_decref(known);
    json_decref(ids);
    return rv;
}

int apply_image_activate(struct apply *a, const json_t *cmd)
{
    json_t *old = NULL, *next = NULL;
    int rv = apply_data_find(a, cmd, IMAGE_SAVING | IMAGE_IMPORTING, &old);
    if (rv == 0 && (next = apply_copy(a, old)) != NULL) {
        rv = apply_data_seal(a, cmd, next);
        if (rv == 0) {
            put_str(a, next, "status", image_status_name(IMAGE_ACTIVE));
            rv = finish(a, old, next, true);
        }
    }
    json_decref(next);
    json_decref(old);
    return rv;
}

void apply_data_drop(struct apply *a, json_t *image)
{
    static const char *const cleared[] = {
        "size", "virtual_size", "checksum", "os_hash_algo", "os_hash_value", "manifest", "session"};
    for (size_t i = 0; i < sizeof(cleared) / sizeof(cleared[0]); i++) {
        put_str(a, image, cleared[i], NULL);
    }
    put_value(a, image, "placement", json_array());
    put_value(a, image, "replicas", json_object());
    json_object_del(image, "staged");
    json_object_del(image, "stored");
    json_object_del(image, IMAGE_FORM_MAP);
    put_str(a, image, "status", image_status_name(IMAGE_QUEUED));
}

/* For a later repeat_check. */
static void cut_set(struct apply *a, json_t *image, int64_t length)
{
    json_t *cut = json_object();
    if (cut == NULL) {
        a->w.error = TSR_ENOMEM;
        return;
    }
    put_int(a, cut, "at", a->now);
    put_int(a, cut, "length", length);
    put_value(a, image, "cut", cut);
}

int apply_image_abort(struct apply *a, const json_t *cmd)
{
    json_t *old = NULL, *next = NULL;
    int rv = apply_image(a, json_str(cmd, "id"), &old);
    if (rv == TSR_ENOENT && a->w.error == 0) {
        a->err = (struct err){0};
        return 0; /* the image was deleted meanwhile, so there is nothing to undo */
    }
    const char *refusal = json_str(cmd, "refusal");
    bool ends = apply_session_is(old, json_str(cmd, "session"));
    /* An upload may be refused before its session begins. */
    bool explains =
        field_text_ok(refusal, false, REFUSAL_MAX) && (ends || image_status_in(old, IMAGE_QUEUED));
    if (rv == 0 && (ends || explains) && (next = apply_copy(a, old)) != NULL) {
        if (ends) {
            apply_import_end(a, next, "The import was ended.");
            apply_data_drop(a, next);
        }
        if (ends && json_bool(cmd, "cut", false)) {
            cut_set(a, next, json_int(json_obj(old, "session"), "length", -1));
        }
        if (explains) {
            put_str(a, next, "refusal", refusal);
        }
        apply_image_touch(a, next, ends);
        rv = a->w.error != 0 ? a->w.error : apply_image_store(a, old, next);
    }
    json_decref(next);
    json_decref(old);
    return rv;
}

int apply_image_status(struct apply *a, const json_t *cmd)
{
    enum image_status to = image_status_find(json_str(cmd, "to"));
    json_t *old = NULL, *next = NULL;
    if (to != IMAGE_ACTIVE && to != IMAGE_DEACTIVATED) {
        return apply_refuse(a, TSR_EINVAL, "Invalid status.");
    }
    int rv = apply_image(a, json_str(cmd, "id"), &old);
    const char *status = json_str_or(old, "status", "");
    if (rv == 0 && !image_status_in(old, IMAGE_COMPLETE)) {
        rv = apply_refuse(a, TSR_EFORBIDDEN, "Not allowed to %s image in status '%s'",
                          to == IMAGE_ACTIVE ? "reactivate" : "deactivate", status);
    }
    if (rv == 0 && image_status_in(old, to)) {
        apply_result(a, "image", json_incref(old));
    } else if (rv == 0 && (next = apply_copy(a, old)) != NULL) {
        put_str(a, next, "status", image_status_name(to));
        rv = finish(a, old, next, true);
    }
    json_decref(next);
    json_decref(old);
    return rv;
}

/* --- the planner's and the replicators' commands -------------------------------------------- */

static bool has_left(struct apply *a, int64_t id)
{
    json_t *host = NULL;
    bool left = apply_host(a, (uint64_t)id, &host) == 0 && hosts_left(host);
    json_decref(host);
    return left;
}

/* A host that should no longer have a copy stays listed while it still has one. A host that left is
 * removed from the list, because nobody else would remove it. Otherwise the entry would be believed
 * when a host with that id joins again with other disks. */
static void place_set(struct apply *a, json_t *image, const json_t *placement)
{
    json_t *states = json_object(), *old = json_obj(image, "replicas"), *state;
    const char *id;
    if (states == NULL) {
        a->w.error = TSR_ENOMEM;
        return;
    }
    json_object_foreach(old, id, state)
    {
        if (array_has_int(placement, atoll(id)) ||
            (is(json_string_value(state), "present") && !has_left(a, atoll(id)))) {
            put_copy(a, states, id, state);
        }
    }
    replicas_add(a, states, placement, "missing", true);
    put_value(a, image, "replicas", states);
    put_copy(a, image, "placement", placement);
}

int apply_image_place(struct apply *a, const json_t *cmd)
{
    const json_t *version = json_object_get(cmd, "version");
    json_t *old = NULL, *next = NULL, *placement = NULL;
    int64_t images;
    int rv = apply_image_any(a, json_str(cmd, "id"), &old);
    if (rv == 0 && json_is_integer(version) &&
        json_integer_value(version) != json_int(old, "version", 0)) {
        rv = apply_refuse(a, TSR_EVERSION, "The image was changed meanwhile.");
    }
    if (rv == 0) {
        rv = hosts_of(a, json_object_get(cmd, "placement"), "placement", &placement, &images);
    }
    if (rv == 0 && (next = apply_copy(a, old)) != NULL) {
        place_set(a, next, placement);
        if (!json_equal(old, next)) {
            rv = finish(a, old, next, false);
        } else {
            apply_result(a, "image", json_incref(old));
        }
    }
    json_decref(placement);
    json_decref(next);
    json_decref(old);
    return rv;
}

static int collect_id(void *arg, struct kv_val key, struct kv_val value)
{
    (void)value;
    const char *p = key.data;
    if (key.size != HASH_HEX + 1 + META_IMAGE_ID_SIZE) {
        return TSR_ECORRUPT;
    }
    return json_array_append_new(arg, json_stringn(p + HASH_HEX + 1, META_IMAGE_ID_SIZE)) == 0
               ? 0
               : TSR_ENOMEM;
}

typedef void (*image_edit_fn)(struct apply *a, json_t *image, const json_t *cmd);

static int edit_one(struct apply *a, const char *id, image_edit_fn edit, const json_t *cmd)
{
    json_t *old = NULL;
    int rv = apply_image_any(a, id, &old);
    json_t *next = rv == 0 ? apply_copy(a, old) : NULL;
    if (next != NULL) {
        edit(a, next, cmd);
        if (!json_equal(old, next)) {
            apply_image_touch(a, next, false);
            rv = a->w.error != 0 ? a->w.error : apply_image_store(a, old, next);
        }
    }
    json_decref(next);
    json_decref(old);
    return rv;
}

/* Edits each image whose data is the command's "manifest". */
static int edit_all(struct apply *a, image_edit_fn edit, const json_t *cmd)
{
    struct key prefix;
    json_t *ids = json_array();
    if (ids == NULL) {
        a->w.error = TSR_ENOMEM;
        return TSR_ENOMEM;
    }
    key_of_manifest(&prefix, json_str(cmd, "manifest"), "");
    int rv = writeset_scan(&a->w, DB_MANIFEST, &prefix, collect_id, ids);
    for (size_t i = 0; i < json_array_size(ids) && rv == 0; i++) {
        rv = edit_one(a, json_string_value(json_array_get(ids, i)), edit, cmd);
        if (rv == TSR_ENOENT) {
            rv = TSR_ECORRUPT; /* an index entry without its image */
            a->w.error = rv;
        }
    }
    if (rv == 0) {
        put_int(a, a->result, "images", (int64_t)json_array_size(ids));
    } else if (a->err.code != rv && a->w.error == 0) {
        a->w.error = rv;
    }
    json_decref(ids);
    return rv;
}

static void replica_set(struct apply *a, json_t *image, const json_t *cmd)
{
    char text[HOST_TEXT];
    const char *state = json_str(cmd, "state");
    int64_t host = json_int(cmd, "host", 0);
    host_text(host, text);
    if (is(state, "present") || array_has_int(json_arr(image, "placement"), host)) {
        put_str(a, json_obj(image, "replicas"), text, state);
    } else {
        json_object_del(json_obj(image, "replicas"), text);
    }
}

int apply_image_replica(struct apply *a, const json_t *cmd)
{
    const char *state = json_str(cmd, "state");
    json_t *host = NULL;
    if (!hex_ok(json_object_get(cmd, "manifest"), HASH_HEX, false) ||
        (!is(state, "present") && !is(state, "missing"))) {
        return apply_refuse(a, TSR_EINVAL, "Invalid replica report.");
    }
    int rv = apply_host(a, (uint64_t)json_int(cmd, "host", 0), &host);
    if (rv == 0 && is(state, "present") && hosts_left(host)) {
        rv = apply_refuse(a, TSR_ECONFLICT, "The host left the cluster.");
    }
    json_decref(host);
    return rv == 0 ? edit_all(a, replica_set, cmd) : rv;
}

static void stored_set(struct apply *a, json_t *image, const json_t *cmd)
{
    int64_t bytes = json_int(cmd, "bytes", 0), size = image_form_length(image);
    put_int(a, image, "stored", bytes < size ? bytes : size);
}

/* A replica of the data takes "bytes" on a disk, because zeros are not stored. */
int apply_image_stored(struct apply *a, const json_t *cmd)
{
    if (!hex_ok(json_object_get(cmd, "manifest"), HASH_HEX, false) ||
        json_int(cmd, "bytes", -1) < 0) {
        return apply_refuse(a, TSR_EINVAL, "Invalid size of a replica.");
    }
    return edit_all(a, stored_set, cmd);
}
