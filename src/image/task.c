/* Tasks as clients see them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/redact.h"
#include "tessera/base/str.h"
#include "tessera/image/import.h"
#include "tessera/image/import_turns.h"
#include "tessera/meta/tasks.h"

enum { IMAGE_TASKS_MAX = 1000 }; /* of an image; older ones are not listed */

static json_t *time_json(const json_t *task, const char *name)
{
    char text[TIME_TEXT];
    const json_t *v = json_object_get(task, name);
    if (!json_is_integer(v)) {
        return json_null();
    }
    time_format_seconds(json_integer_value(v), text);
    return json_string(text);
}

enum { MIB = 1 << 20 };

bool image_task_waits(const json_t *task)
{
    return json_int(task, "bytes_done", -1) == 0 && json_int(task, "bytes_total", -1) == 0;
}

/* While it runs: numbers for programs, and a message for people, as Glance writes it. */
static int put_progress(const json_t *task, json_t *out)
{
    char text[64];
    int64_t done = json_int(task, "bytes_done", -1), total = json_int(task, "bytes_total", -1);
    if (done < 0) {
        return 0;
    }
    if (image_task_waits(task)) {
        (void)str_copy(text, sizeof(text), IMAGE_TASK_WAITS);
        total = -1;
        if (json_object_set_new(out, "waiting", json_true()) != 0) {
            return TSR_ENOMEM;
        }
    } else if (total >= 0) {
        (void)snprintf(text, sizeof(text), "Copied %lld of %lld MiB", (long long)(done / MIB),
                       (long long)((total + MIB - 1) / MIB));
    } else {
        (void)snprintf(text, sizeof(text), "Copied %lld MiB", (long long)(done / MIB));
    }
    int rv = json_set_str(out, "message", text);
    if (rv != 0) {
        return rv;
    }
    rv = json_set_int(out, "bytes_done", done);
    if (rv != 0) {
        return rv;
    }
    return json_object_set_new(out, "bytes_total", total >= 0 ? json_integer(total) : json_null());
}

json_t *image_task_render(const json_t *task, bool full)
{
    static const char *const always[] = {"id",       "type",       "status", "owner",
                                         "image_id", "request_id", "user_id"};
    static const char *const times[] = {"created_at", "updated_at", "expires_at"};
    static const char *const more[] = {"input", "result", "message"};
    json_t *out = json_object();
    int rv = out != NULL ? 0 : -1;
    for (size_t i = 0; i < array_len(always) && rv == 0; i++) {
        json_t *v = json_object_get(task, always[i]);
        rv = json_object_set_new(out, always[i], v != NULL ? json_incref(v) : json_null());
    }
    for (size_t i = 0; i < array_len(times) && rv == 0; i++) {
        rv = json_object_set_new(out, times[i], time_json(task, times[i]));
    }
    for (size_t i = 0; i < array_len(more) && full && rv == 0; i++) {
        json_t *v = json_object_get(task, more[i]);
        rv = json_object_set_new(out, more[i], v != NULL ? json_incref(v) : json_null());
    }
    if (rv == 0 && full) {
        rv = put_progress(task, out);
    }
    if (rv != 0) {
        json_decref(out);
        return NULL;
    }
    return redact_json(out); /* older versions stored passwords in messages */
}

bool image_task_visible(const struct caller *caller, const json_t *task)
{
    const char *owner = json_str(task, "owner");
    return caller->local_admin || caller_is_admin(caller) ||
           (owner != NULL && strcmp(owner, caller->project_id) == 0);
}

static bool take(void *arg, const struct meta_text *record)
{
    json_t *task = json_parse(record->text, record->size);
    return task == NULL || json_array_insert_new(arg, 0, task) == 0;
}

int image_task_list(struct meta_view *view, const char *image_id, json_t **array_out)
{
    const struct meta_task_query newest = {.image = image_id};
    struct meta_task_place place = {0};
    json_t *out = json_array();
    size_t count;
    int rv = out == NULL
                 ? TSR_ENOMEM
                 : meta_task_scan(view, &newest, &place, IMAGE_TASKS_MAX, take, out, &count);
    if (rv != 0) {
        json_decref(out);
        return rv;
    }
    *array_out = out;
    return 0;
}
