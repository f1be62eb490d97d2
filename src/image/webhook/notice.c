/* Adds the notices to a change before it is proposed.
 *
 * A preview shows which records the change would leave, and the notices describe those. That is
 * true only while no other change comes between, so the batch also gets a guard for each image. */
#include "image/webhook/notice.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "image/expected_change.h"
#include "image/webhook/describe.h"
#include "tessera/base/assert.h"
#include "tessera/base/json.h"
#include "tessera/meta/amend.h"
#include "tessera/meta/directory.h"

/* --- storing a notice ------------------------------------------------------------------------- */

/* Notices are sent in the order of their ids, which begin with @order. */
static json_t *put_in_order(json_t *value, uint64_t order, uint64_t name)
{
    char id[48];
    (void)snprintf(id, sizeof(id), "%016llx%016llx", (unsigned long long)order,
                   (unsigned long long)(name & (UINT64_MAX >> 4)));
    return json_pack("{s:s, s:s, s:s, s:o, s:s}", "op", "dir.put", "kind",
                     dir_kind_name(DIR_NOTICE), "id", id, "value", value, "if", "any");
}

static uint64_t random_name(struct loop *loop)
{
    uint64_t name;
    loop_random(loop, &name, sizeof(name));
    return name;
}

json_t *notice_put_named(json_t *value, uint64_t name)
{
    return put_in_order(value, (uint64_t)json_int(value, "at", 0), name);
}

json_t *notice_put(struct loop *loop, json_t *value)
{
    return notice_put_named(value, random_name(loop));
}

/* The time gives the order. But the clock of the host that made the previous change may be ahead of
 * this one's, so a new notice also follows all that are stored. */
static uint64_t next_order(struct meta_view *view, int64_t now_us)
{
    static const struct meta_dir_order newest = {
        .kind = DIR_NOTICE, .prefix = "", .descending = true};
    json_auto_t *list = NULL;
    char digits[17];
    (void)meta_dir_page(view, &newest, "", 1, &list);
    (void)snprintf(digits, sizeof(digits), "%.16s", json_str_or(json_array_get(list, 0), "id", ""));
    uint64_t after_stored = strtoull(digits, NULL, 16) + 1;
    return after_stored > (uint64_t)now_us ? after_stored : (uint64_t)now_us;
}

/* --- amending a change ------------------------------------------------------------------------ */

/* The commands that can change what messages tell. The others concern replicas, sessions and the
 * marks of mirrors. */
static bool is_told(const json_t *command)
{
    static const char *const ops[] = {
        "image.create",   "image.update", "image.tag",      "image.status",      "image.format",
        "image.promote",  "image.saving", "image.activate", "image.abort",       "image.requeue",
        "image.unstage",  "import.start", "import.finish",  "import.fail",       "image.delete",
        "image.undelete", "member.add",   "member.status",  "image.soft_delete", "member.remove"};
    for (size_t i = 0; i < array_len(ops); i++) {
        if (strcmp(json_str_or(command, "op", ""), ops[i]) == 0) {
            return !expected_is_check(command);
        }
    }
    return false;
}

/* The commands of a batch, or else @command itself. A new reference. */
static json_t *parts_of(json_t *command)
{
    json_t *parts = json_arr(command, "commands");
    return parts != NULL ? json_incref(parts) : json_pack("[O]", command);
}

/* Guards and notices go right before this position, because quota.check must stay first, and the
 * last result is the answer. It is the size of @parts if nothing is told. */
static size_t first_told(const json_t *parts)
{
    size_t i = 0;
    while (i < json_array_size(parts) && !is_told(json_array_get(parts, i))) {
        i++;
    }
    return i;
}

static bool has_record_of(const json_t *changes, const char *list, const char *key, const char *id)
{
    const json_t *records = json_arr(changes, list);
    for (size_t i = 0; i < json_array_size(records); i++) {
        const json_t *change = json_array_get(records, i), *next = json_obj(change, "next");
        if (strcmp(json_str_or(next != NULL ? next : json_obj(change, "old"), key, ""), id) == 0) {
            return true;
        }
    }
    return false;
}

static bool checks_version(const json_t *parts, const char *id)
{
    for (size_t i = 0; i < json_array_size(parts); i++) {
        const json_t *part = json_array_get(parts, i);
        if (is_told(part) && strcmp(json_str_or(part, "id", ""), id) == 0 &&
            json_is_integer(json_object_get(part, "version"))) {
            return true;
        }
    }
    return false;
}

/* Adds a guard for each image that exists and that @parts may change. A member has no version of
 * its own, so a change of members alone raises that of their image. */
static void add_guards(struct meta_view *view, const json_t *parts, const json_t *changes,
                       json_t *additions)
{
    json_auto_t *guarded = json_object();
    for (size_t i = 0; i < json_array_size(parts); i++) {
        const json_t *part = json_array_get(parts, i);
        const char *id = json_str(part, "id");
        json_auto_t *image = NULL;
        if (!is_told(part) || id == NULL || json_object_get(guarded, id) != NULL) {
            continue;
        }
        (void)json_set_bool(guarded, id, true);
        if (checks_version(parts, id) || meta_image_get(view, id, &image) != 0) {
            continue;
        }
        (void)json_array_append_new(additions, meta_guard(id, json_int(image, "version", 0)));
        if (has_record_of(changes, "members", "image_id", id) &&
            !has_record_of(changes, "images", "id", id)) {
            meta_guard_raise(image, additions);
        }
    }
}

static void add_notices(struct meta_view *view, struct loop *loop, const json_t *changes,
                        int64_t now_us, json_t *additions)
{
    json_auto_t *messages = describe_changes(changes, now_us);
    uint64_t order = next_order(view, now_us);
    for (size_t i = 0; i < json_array_size(messages); i++) {
        json_t *message = json_incref(json_array_get(messages, i));
        (void)json_array_append_new(additions, put_in_order(message, order + i, random_name(loop)));
    }
}

/* Takes @command, and returns a batch of it in which @additions begin at @place. */
static json_t *batch_with(json_t *command, size_t place, const json_t *additions)
{
    json_t *batch = json_deep_copy(command);
    for (size_t i = 0; i < json_array_size(additions); i++) {
        batch = change_batch(batch, place + i, json_incref(json_array_get(additions, i)));
    }
    if (json_str(command, "message") != NULL) { /* events take the reason from the outer command */
        (void)json_object_set(batch, "message", json_object_get(command, "message"));
    }
    if (meta_is_routine(command)) {
        (void)meta_mark_routine(batch);
    }
    json_decref(command);
    return batch;
}

json_t *notice_with(struct meta *meta, struct loop *loop, json_t *command)
{
    json_auto_t *parts = parts_of(command), *changes = NULL, *additions = json_array();
    meta_view_auto_t *view = NULL;
    size_t place = first_told(parts);
    if (place == json_array_size(parts)) {
        return command;
    }
    int64_t now_us = loop_wall_us(loop);
    if (meta_view_open(meta, &view) == 0 && meta_preview(view, command, now_us, &changes) == 0) {
        add_guards(view, parts, changes, additions);
        add_notices(view, loop, changes, now_us, additions);
    } else {
        /* Only the log may refuse a command, because it knows whether that is a repetition. If the
         * cause of the refusal has gone by then, the change must not pass without its notices. */
        (void)json_array_append_new(additions, meta_guard("", META_NO_VERSION));
        place = json_array_size(parts);
    }
    return batch_with(command, place, additions);
}

/* --- stored notices --------------------------------------------------------------------------- */

/* import.fail succeeds without effect when another command has ended the import just before it.
 * Releases before 2.0.0 stored its notice in any case, and the task knows which one came first. */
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
    (void)json_object_set_new(payload, "expires_at",
                              describe_time(json_int(task, "expires_at", 0)));
    return happened;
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
