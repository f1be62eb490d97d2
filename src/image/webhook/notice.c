#include "image/webhook/notice.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/json.h"
#include "tessera/base/str.h"

enum { PAYLOAD_MAX = 128 * 1024 }; /* beside a command of up to 1.5 MiB */

/* What Glance calls the commands; a second name where it sends two messages. */
static const struct {
    const char *op, *types[2];
} kinds[] = {
    {"image.create", {"image.create", NULL}},
    {"image.update", {"image.update", NULL}},
    {"image.tag", {"image.update", NULL}},
    {"image.status", {"image.update", NULL}},
    {"image.activate", {"image.upload", "image.activate"}},
    {"import.finish", {"image.upload", "image.activate"}},
    {"image.delete", {"image.delete", NULL}},
    {"member.add", {"image.member.create", NULL}},
    {"member.status", {"image.member.update", NULL}},
    {"member.remove", {"image.member.delete", NULL}},
};

static bool is(const json_t *command, const char *op)
{
    return strcmp(json_str_or(command, "op", ""), op) == 0;
}

/* --- the image after the change --------------------------------------------------------------- */

static json_t *created(const json_t *given, int64_t now_us)
{
    json_t *image =
        json_pack("{s:s, s:i, s:i, s:b, s:s, s:[], s:{}, s:I, s:I}", "status", "queued", "min_disk",
                  0, "min_ram", 0, "protected", 0, "visibility", "shared", "tags", "props",
                  "created_at", (json_int_t)now_us, "updated_at", (json_int_t)now_us);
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
    (void)json_set_str(image, "status", "active");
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
    } else if (!is(command, "image.delete")) {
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
    static const char *const plain[] = {
        "id",         "name",  "min_disk",        "min_ram", "protected",
        "checksum",   "owner", "disk_format",     "size",    "virtual_size",
        "visibility", "tags",  "container_format"};
    json_t *out = json_object();
    for (size_t i = 0; i < array_len(plain); i++) {
        json_t *value = json_object_get(image, plain[i]);
        (void)json_object_set_new(out, plain[i], value != NULL ? json_incref(value) : json_null());
    }
    json_t *props = json_obj(image, "props");
    (void)json_set_str(out, "status", deleted ? "deleted" : json_str_or(image, "status", ""));
    (void)json_object_set_new(out, "created_at", time_of(json_int(image, "created_at", 0)));
    (void)json_object_set_new(out, "updated_at", time_of(json_int(image, "updated_at", 0)));
    (void)json_set_bool(out, "is_public",
                        strcmp(json_str_or(image, "visibility", ""), "public") == 0);
    (void)json_object_set_new(out, "properties",
                              props != NULL ? json_incref(props) : json_object());
    (void)json_set_bool(out, "deleted", deleted);
    (void)json_object_set_new(out, "deleted_at", deleted ? time_of(now_us) : json_null());
    return out;
}

static json_t *member_payload(const json_t *command, int64_t now_us)
{
    bool gone = is(command, "member.remove");
    return json_pack("{s:s?, s:s?, s:s, s:o, s:b, s:o}", "image_id", json_str(command, "id"),
                     "member_id", json_str(command, "member"), "status",
                     json_str_or(command, "status", "pending"), "updated_at", time_of(now_us),
                     "deleted", gone, "deleted_at", gone ? time_of(now_us) : json_null());
}

/* Huge properties are not worth a command that the log refuses. */
static void fit(json_t *payload)
{
    size_t size = 0;
    char *text = json_text(payload, &size);
    free(text);
    if (size > PAYLOAD_MAX) {
        (void)json_object_set_new(payload, "properties", json_object());
    }
}

/* --- the commands ----------------------------------------------------------------------------- */

static json_t *record_of(struct image_ctx *ctx, const char *id)
{
    struct meta_view *view = NULL;
    json_t *record = NULL;
    if (id != NULL && meta_view_open(ctx->meta, &view) == 0) {
        (void)meta_image_get(view, id, &record);
        meta_view_close(view);
    }
    return record;
}

static json_t *payload_of(struct image_ctx *ctx, const json_t *change, int64_t now_us)
{
    if (str_starts(json_str_or(change, "op", ""), "member.")) {
        return member_payload(change, now_us);
    }
    json_t *record = is(change, "image.create") ? NULL : record_of(ctx, json_str(change, "id"));
    json_t *image = notice_image(record, change, now_us);
    json_t *payload =
        image != NULL ? notice_payload(image, is(change, "image.delete"), now_us) : NULL;
    json_decref(image);
    json_decref(record);
    return payload;
}

/* Ids grow with the time, so that the oldest come first. */
static json_t *put_command(struct image_ctx *ctx, const char *type, unsigned n, json_t *payload,
                           int64_t now_us)
{
    char id[40];
    uint64_t random;
    loop_random(ctx->loop, &random, sizeof(random));
    (void)snprintf(id, sizeof(id), "%016llx%u%015llx", (unsigned long long)now_us, n,
                   (unsigned long long)(random >> 4));
    return json_pack("{s:s, s:s, s:s, s:{s:s, s:I, s:O}, s:s}", "op", "dir.put", "kind",
                     NOTICE_KIND, "id", id, "value", "type", type, "at", (json_int_t)now_us,
                     "payload", payload, "if", "absent");
}

json_t *notice_with(struct image_ctx *ctx, json_t *command)
{
    if (command == NULL || !ctx->limits->webhook) {
        return command;
    }
    const json_t *change =
        is(command, "batch") ? json_array_get(json_arr(command, "commands"), 0) : command;
    int64_t now_us = loop_wall_us(ctx->loop);
    for (size_t i = 0; i < array_len(kinds); i++) {
        json_t *payload = is(change, kinds[i].op) ? payload_of(ctx, change, now_us) : NULL;
        if (payload == NULL) {
            continue;
        }
        fit(payload);
        for (unsigned n = 0; n < 2 && kinds[i].types[n] != NULL; n++) {
            json_t *put = put_command(ctx, kinds[i].types[n], n, payload, now_us);
            command = put != NULL ? change_batch(command, n, put) : command;
        }
        json_decref(payload);
        break;
    }
    return command;
}

const json_t *notice_result(const json_t *result)
{
    const json_t *batch = json_arr(result, "results");
    size_t count = json_array_size(batch);
    return count > 0 ? json_array_get(batch, count - 1) : result;
}
