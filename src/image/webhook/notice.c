#include "image/webhook/notice.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/json.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"
#include "tessera/meta/directory.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/model/image_fields.h"
#include "tessera/model/image_status.h"

enum { PAYLOAD_MAX = 128 * 1024 }; /* beside a command of up to 1.5 MiB */

/* What Glance calls the commands; a second name where it sends two messages. */
static const struct {
    const char *op, *types[2];
} kinds[] = {
    {"image.create", {"image.create", NULL}},
    {"image.update", {"image.update", NULL}},
    {"image.tag", {"image.update", NULL}},
    {"image.status", {"image.update", NULL}},
    {"image.saving", {"image.prepare", NULL}},
    {"import.start", {"image.prepare", NULL}},
    {"import.fail", {"task.failure", NULL}},
    {"image.activate", {"image.upload", "image.activate"}},
    {"import.finish", {"image.upload", "image.activate"}},
    {"image.delete", {"image.delete", NULL}},
    {"image.soft_delete", {"image.delete", NULL}},
    {"image.undelete", {"image.create", "image.activate"}},
    {"member.add", {"image.member.create", NULL}},
    {"member.status", {"image.member.update", NULL}},
    {"member.remove", {"image.member.delete", NULL}},
};

static bool is(const json_t *command, const char *op)
{
    return strcmp(json_str_or(command, "op", ""), op) == 0;
}

static bool deletes(const json_t *command)
{
    return is(command, "image.delete") || is(command, "image.soft_delete");
}

/* --- the image after the change --------------------------------------------------------------- */

static json_t *created(const json_t *given, int64_t now_us)
{
    json_t *image = image_fields_new(now_us);
    (void)json_object_set_new(image, "props", json_object());
    (void)json_object_update(image, (json_t *)(uintptr_t)given);
    return image;
}

static void change_tag(json_t *image, const char *tag, bool add)
{
    json_t *tags = json_arr(image, "tags"), *have;
    size_t i;
    json_array_foreach(tags, i, have)
    {
        if (strcmp(json_string_value(have), tag) == 0) {
            if (!add) {
                (void)json_array_remove(tags, i);
            }
            return;
        }
    }
    if (add) {
        (void)json_array_append_new(tags, json_string(tag));
    }
}

static void change_props(json_t *image, const json_t *command)
{
    json_t *props = json_obj(image, "props"), *name;
    size_t i;
    (void)json_object_update(image, json_obj(command, "set"));
    (void)json_object_update(props, json_obj(command, "props_set"));
    json_array_foreach(json_arr(command, "props_unset"), i, name)
    {
        (void)json_object_del(props, json_string_value(name));
    }
}

static void take_data(json_t *image, const json_t *command)
{
    static const char *const fields[] = {"size", "virtual_size", "checksum", "disk_format",
                                         "container_format"};
    for (size_t i = 0; i < array_len(fields); i++) {
        json_t *value = json_object_get(command, fields[i]);
        if (value != NULL) {
            (void)json_object_set(image, fields[i], value);
        }
    }
    (void)json_set_str(image, "status", image_status_name(IMAGE_ACTIVE));
}

json_t *notice_image(const json_t *record, const json_t *command, int64_t now_us)
{
    if (is(command, "image.create")) {
        return created(json_obj(command, "image"), now_us);
    }
    json_t *image = json_deep_copy(record);
    if (image == NULL) {
        return NULL;
    }
    if (is(command, "image.update")) {
        change_props(image, command);
    } else if (is(command, "image.tag")) {
        change_tag(image, json_str_or(command, "tag", ""), json_bool(command, "add", true));
    } else if (is(command, "image.status")) {
        (void)json_set_str(image, "status", json_str_or(command, "to", ""));
    } else if (is(command, "image.saving")) {
        (void)json_set_str(image, "status", image_status_name(IMAGE_SAVING));
    } else if (is(command, "import.start")) {
        (void)json_set_str(image, "status", image_status_name(IMAGE_IMPORTING));
    } else if (!deletes(command) && !is(command, "image.undelete")) {
        take_data(image, command);
    }
    (void)json_set_int(image, "updated_at", now_us);
    return image;
}

/* --- the payload ------------------------------------------------------------------------------ */

static json_t *time_of(int64_t us)
{
    char text[TIME_TEXT];
    time_format_seconds(us, text);
    return json_string(text);
}

json_t *notice_payload(const json_t *image, bool deleted, int64_t now_us)
{
    json_t *out = json_object();
    for (const struct image_field *f = image_fields; f->name != NULL; f++) {
        if ((f->flags & FIELD_NOTIFIED) != 0) {
            (void)json_object_set_new(out, f->name, image_field_shown(f, image));
        }
    }
    json_t *props = json_obj(image, "props");
    (void)json_set_str(out, "status", deleted ? "deleted" : json_str_or(image, "status", ""));
    (void)json_set_bool(out, "is_public",
                        strcmp(json_str_or(image, "visibility", ""), "public") == 0);
    (void)json_object_set_new(out, "properties",
                              props != NULL ? json_incref(props) : json_object());
    (void)json_set_bool(out, "deleted", deleted);
    (void)json_object_set_new(out, "deleted_at", deleted ? time_of(now_us) : json_null());
    return out;
}

static json_t *member_payload(struct meta_view *view, const json_t *command, int64_t now_us)
{
    const char *id = json_str_or(command, "id", ""), *project = json_str_or(command, "member", "");
    bool gone = is(command, "member.remove");
    json_auto_t *old = NULL;
    if (view != NULL && !is(command, "member.add")) {
        (void)meta_member_get(view, id, project, &old);
    }
    return json_pack(
        "{s:s, s:s, s:s, s:o, s:o, s:b, s:o}", "image_id", id, "member_id", project, "status",
        json_str_or(command, "status", json_str_or(old, "status", "pending")), "created_at",
        time_of(json_int(old, "created_at", now_us)), "updated_at", time_of(now_us), "deleted",
        gone, "deleted_at", gone ? time_of(now_us) : json_null());
}

/* NULL: the import is over. The task's input is left out, because its URL may be a secret. */
static json_t *failure_payload(struct meta_view *view, const json_t *record, const json_t *command,
                               int64_t now_us)
{
    const char *id = json_str(json_obj(record, "session"), "task");
    json_auto_t *task = NULL;
    if (id == NULL || meta_dir_get(view, DIR_TASK, id, &task) != 0) {
        return NULL;
    }
    return json_pack("{s:s, s:s?, s:s, s:n, s:s?, s:s?, s:s?, s:o, s:o, s:n, s:b, s:n}", "id", id,
                     "type", json_str(task, "type"), "status", "failure", "result", "owner",
                     json_str(task, "owner"), "message", json_str(command, "message"), "image_id",
                     json_str(record, "id"), "created_at", time_of(json_int(task, "created_at", 0)),
                     "updated_at", time_of(now_us), "expires_at", "deleted", 0, "deleted_at");
}

/* import.fail succeeds without effect when another command has ended the import just before it, so
 * its notice is stored in any case. The task knows which command came first. */
bool notice_confirm(struct meta_view *view, json_t *notice)
{
    json_t *payload = json_obj(notice, "payload");
    json_auto_t *task = NULL;
    if (strcmp(json_str_or(notice, "type", ""), "task.failure") != 0 ||
        meta_dir_get(view, DIR_TASK, json_str_or(payload, "id", ""), &task) != 0) {
        return true;
    }
    bool happened =
        json_equal(json_object_get(task, "message"), json_object_get(payload, "message"));
    (void)json_object_set_new(payload, "expires_at", time_of(json_int(task, "expires_at", 0)));
    return happened;
}

/* Huge properties are not worth a command that the log refuses. */
static void fit(json_t *payload)
{
    size_t size = 0;
    char_auto_t *text = json_text(payload, &size);
    if (size > PAYLOAD_MAX) {
        (void)json_object_set_new(payload, "properties", json_object());
    }
}

/* --- the commands ----------------------------------------------------------------------------- */

/* NULL: there is nothing to tell. @view is NULL if the store cannot be read. */
static json_t *payload_of(struct meta_view *view, const json_t *change, int64_t now_us)
{
    json_auto_t *record = NULL, *image = NULL;
    json_t *payload = NULL;
    if (str_starts(json_str_or(change, "op", ""), "member.")) {
        return member_payload(view, change, now_us);
    }
    if (is(change, "image.saving") && strcmp(json_str_or(change, "kind", ""), "stage") == 0) {
        return NULL; /* its import will be told */
    }
    if (view != NULL && is(change, "image.undelete")) {
        (void)soft_delete_get(view, json_str(change, "id"), &record);
    } else if (view != NULL && json_str(change, "id") != NULL) {
        (void)meta_image_get(view, json_str(change, "id"), &record);
    }
    if (is(change, "import.fail")) {
        payload = failure_payload(view, record, change, now_us);
    } else if ((image = notice_image(record, change, now_us)) != NULL) {
        payload = notice_payload(image, deletes(change), now_us);
        fit(payload);
    }
    return payload;
}

/* Ids grow with the time, so that the oldest come first. */
json_t *notice_put_named(json_t *value, unsigned n, uint64_t name)
{
    char id[48];
    (void)snprintf(id, sizeof(id), "%016llx%u%015llx", (unsigned long long)json_int(value, "at", 0),
                   n, (unsigned long long)(name & (UINT64_MAX >> 4)));
    return json_pack("{s:s, s:s, s:s, s:o, s:s}", "op", "dir.put", "kind",
                     dir_kind_name(DIR_NOTICE), "id", id, "value", value, "if", "any");
}

json_t *notice_put(struct loop *loop, json_t *value, unsigned n)
{
    uint64_t random;
    loop_random(loop, &random, sizeof(random));
    return notice_put_named(value, n, random >> 4);
}

/* What a batch is about: its first command that is neither a check nor bookkeeping. Notices go
 * right before it, because quota.check must stay first, and the last result is the answer. */
static const json_t *change_in(const json_t *command, size_t *place_out)
{
    const json_t *list = json_arr(command, "commands");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *one = json_array_get(list, i);
        if (!is(one, "quota.check") && !str_starts(json_str_or(one, "op", ""), "dir.")) {
            *place_out = i;
            return one;
        }
    }
    return command;
}

static const char *const *types_of(const json_t *change)
{
    for (size_t i = 0; i < array_len(kinds); i++) {
        if (is(change, kinds[i].op)) {
            return kinds[i].types;
        }
    }
    return NULL;
}

json_t *notice_with(struct meta *meta, struct loop *loop, json_t *command)
{
    size_t place = 0;
    const json_t *change = change_in(command, &place);
    const char *const *types = types_of(change);
    struct meta_view *view = NULL;
    if (types == NULL) {
        return command;
    }
    int64_t now_us = loop_wall_us(loop);
    (void)meta_view_open(meta, &view);
    json_auto_t *payload = payload_of(view, change, now_us);
    meta_view_close(view);
    if (payload == NULL) {
        return command;
    }
    bool failure = is(change, "import.fail");
    json_t *batch = json_deep_copy(command);
    /* A snapshot that only Ceph has comes back queued. */
    bool queued = is(change, "image.undelete") && image_status_in(payload, IMAGE_QUEUED);
    for (unsigned n = 0; n < (queued ? 1 : 2) && types[n] != NULL; n++) {
        json_t *value =
            json_pack("{s:s, s:I, s:O, s:s*}", "type", types[n], "at", (json_int_t)now_us,
                      "payload", payload, "priority", failure ? "ERROR" : NULL);
        batch = change_batch(batch, place + n, notice_put(loop, value, n));
    }
    if (failure) { /* events take the reason from the outer command */
        (void)json_object_set(batch, "message", json_object_get(change, "message"));
    }
    json_decref(command);
    return batch;
}

size_t notice_count(struct meta *meta, size_t max)
{
    meta_view_auto_t *view = NULL;
    size_t count = 0;
    if (meta_view_open(meta, &view) == 0) {
        (void)meta_dir_count(view, DIR_NOTICE, max, &count);
    }
    return count;
}

const json_t *notice_result(const json_t *result)
{
    const json_t *batch = json_arr(result, "results");
    size_t count = json_array_size(batch);
    return count > 0 ? json_array_get(batch, count - 1) : result;
}
