#include "image/webhook/describe.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/meta/event_text.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/model/image_fields.h"
#include "tessera/model/image_status.h"

enum { PAYLOADS_MAX = 128 * 1024 }; /* beside a command of up to 1.5 MiB */

struct description {
    const json_t *changes;
    int64_t now_us;
    json_t *messages;
    size_t payload_bytes; /* of the images so far */
};

static void add(struct description *d, const char *type, const char *priority, json_t *payload)
{
    (void)json_array_append_new(d->messages, json_pack("{s:s, s:I, s:O, s:s*}", "type", type, "at",
                                                       (json_int_t)d->now_us, "payload", payload,
                                                       "priority", priority));
}

json_t *describe_time(int64_t us)
{
    char text[TIME_TEXT];
    time_format_seconds(us, text);
    return json_string(text);
}

/* --- images ----------------------------------------------------------------------------------- */

static size_t size_of(const json_t *value)
{
    size_t size = 0;
    free(json_text(value, &size));
    return size;
}

static json_t *image_payload(struct description *d, const json_t *image, bool deleted)
{
    json_t *out = json_object();
    for (const struct image_field *f = image_fields; f->name != NULL; f++) {
        if ((f->flags & FIELD_NOTIFIED) != 0) {
            (void)json_object_set_new(out, f->name, image_field_shown(f, image));
        }
    }
    if (deleted) {
        (void)json_set_str(out, "status", "deleted");
        (void)json_object_set_new(out, "updated_at", describe_time(d->now_us));
    }
    (void)json_set_bool(out, "is_public",
                        strcmp(json_str_or(image, "visibility", ""), "public") == 0);
    (void)json_object_set(out, "properties", json_obj(image, "props"));
    (void)json_set_bool(out, "deleted", deleted);
    (void)json_object_set_new(out, "deleted_at", deleted ? describe_time(d->now_us) : json_null());
    /* Huge properties are not worth a command that the log refuses. */
    if (d->payload_bytes + size_of(out) > PAYLOADS_MAX) {
        (void)json_object_set_new(out, "properties", json_object());
    }
    d->payload_bytes += size_of(out);
    return out;
}

/* Adds one message about @image, or two if there is a @second type. */
static void tell_image(struct description *d, const json_t *image, const char *first,
                       const char *second)
{
    json_auto_t *payload = image_payload(d, image, strcmp(first, "image.delete") == 0);
    add(d, first, NULL, payload);
    if (second != NULL) {
        add(d, second, NULL, payload);
    }
}

/* The task that was importing @image, if the change has made it fail. */
static const json_t *failed_task(const struct description *d, const json_t *image)
{
    const json_t *tasks = json_arr(d->changes, "tasks");
    const json_t *id = json_object_get(json_obj(image, "session"), "task");
    for (size_t i = 0; i < json_array_size(tasks); i++) {
        const json_t *task = json_obj(json_array_get(tasks, i), "next");
        if (json_equal(json_object_get(task, "id"), id) &&
            strcmp(json_str_or(task, "status", ""), "failure") == 0) {
            return task;
        }
    }
    return NULL;
}

/* The task's input is left out, because its URL may be a secret. */
static void tell_failure(struct description *d, const json_t *task, const json_t *image)
{
    json_auto_t *payload = json_pack(
        "{s:s, s:s?, s:s, s:n, s:s?, s:s?, s:s?, s:o, s:o, s:o, s:b, s:n}", "id",
        json_str(task, "id"), "type", json_str(task, "type"), "status", "failure", "result",
        "owner", json_str(task, "owner"), "message", json_str(task, "message"), "image_id",
        json_str(image, "id"), "created_at", describe_time(json_int(task, "created_at", 0)),
        "updated_at", describe_time(d->now_us), "expires_at",
        describe_time(json_int(task, "expires_at", 0)), "deleted", 0, "deleted_at");
    add(d, "task.failure", "ERROR", payload);
}

static void describe_status(struct description *d, const json_t *old, const json_t *next)
{
    const json_t *task = failed_task(d, old);
    if (task != NULL) {
        tell_failure(d, task, old);
    } else if (image_status_in(next, IMAGE_SAVING | IMAGE_IMPORTING)) {
        tell_image(d, next, "image.prepare", NULL);
    } else if (image_status_in(next, IMAGE_COMPLETE) && !image_status_in(old, IMAGE_COMPLETE)) {
        tell_image(d, next, "image.upload", "image.activate");
    } else if (!image_status_in(next, IMAGE_UPLOADING)) { /* of staging, only the import is told */
        tell_image(d, next, "image.update", NULL);
    }
}

static bool fields_differ(const json_t *old, const json_t *next)
{
    json_auto_t *changed = event_text_changed(old, next);
    return json_array_size(changed) > 0 ||
           !json_equal(json_object_get(old, "virtual_size"), json_object_get(next, "virtual_size"));
}

static bool exists(const json_t *image)
{
    return image != NULL && !soft_delete_marks(image);
}

static void describe_image(struct description *d, const json_t *old, const json_t *next)
{
    if (!exists(old) && exists(next)) {
        /* An undeleted snapshot that only Ceph has comes back queued. */
        bool has_data = image_status_in(next, IMAGE_COMPLETE);
        tell_image(d, next, "image.create", has_data ? "image.activate" : NULL);
    } else if (exists(old) && !exists(next)) {
        tell_image(d, old, "image.delete", NULL);
    } else if (exists(old) && image_status_of(old) != image_status_of(next)) {
        describe_status(d, old, next);
    } else if (exists(old) && fields_differ(old, next)) {
        tell_image(d, next, "image.update", NULL);
    }
}

/* --- members ---------------------------------------------------------------------------------- */

static bool image_is_erased(const struct description *d, const json_t *id)
{
    const json_t *images = json_arr(d->changes, "images");
    for (size_t i = 0; i < json_array_size(images); i++) {
        const json_t *change = json_array_get(images, i);
        if (json_obj(change, "next") == NULL &&
            json_equal(json_object_get(json_obj(change, "old"), "id"), id)) {
            return true;
        }
    }
    return false;
}

static void describe_member(struct description *d, const json_t *old, const json_t *next)
{
    bool gone = next == NULL;
    const json_t *member = gone ? old : next;
    if (member == NULL || image_is_erased(d, json_object_get(member, "image_id"))) {
        return;
    }
    json_auto_t *payload =
        json_pack("{s:s, s:s, s:s, s:o, s:o, s:b, s:o}", "image_id", json_str(member, "image_id"),
                  "member_id", json_str(member, "member_id"), "status", json_str(member, "status"),
                  "created_at", describe_time(json_int(member, "created_at", 0)), "updated_at",
                  describe_time(d->now_us), "deleted", gone, "deleted_at",
                  gone ? describe_time(d->now_us) : json_null());
    if (gone) {
        add(d, "image.member.delete", NULL, payload);
    } else {
        add(d, old == NULL ? "image.member.create" : "image.member.update", NULL, payload);
    }
}

json_t *describe_changes(const json_t *changes, int64_t now_us)
{
    struct description d = {.changes = changes, .now_us = now_us, .messages = json_array()};
    const json_t *images = json_arr(changes, "images"), *members = json_arr(changes, "members");
    for (size_t i = 0; i < json_array_size(images); i++) {
        const json_t *change = json_array_get(images, i);
        describe_image(&d, json_obj(change, "old"), json_obj(change, "next"));
    }
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *change = json_array_get(members, i);
        describe_member(&d, json_obj(change, "old"), json_obj(change, "next"));
    }
    return d.messages;
}
