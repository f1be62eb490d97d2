/* The commands are kept as {"image" or the kind of an entry: {id: [command]}}. Nobody changes that
 * object once it is published, so all threads share it. */
#include "tessera/meta/pending.h"

#include <string.h>

#include "meta/apply/apply.h"
#include "meta/view.h"
#include "tessera/base/assert.h"
#include "tessera/model/config.h"
#include "tessera/model/image_status.h"
#include "tessera/base/need.h"

enum { OUTCOMES_MAX = 64 };

static bool has_text(const json_t *object, const char *key, const char *text)
{
    return strcmp(json_str_or(object, key, ""), text) == 0;
}

/* A denial must not get lost for lack of memory. */
static void set(json_t *object, const char *key, json_t *value)
{
    tsr_assert(json_object_set_new(object, key, value) == 0);
}

static enum command_revokes revokes_of(const json_t *command)
{
    return command_find(json_str(command, "op"))->revokes;
}

/* --- collecting ------------------------------------------------------------------------------- */

static void file_under(json_t *pending, const char *subject, const char *id, json_t *command)
{
    if (json_obj(pending, subject) == NULL) {
        set(pending, subject, json_object());
    }
    json_t *by_id = json_obj(pending, subject);
    if (json_arr(by_id, id) == NULL) {
        set(by_id, id, json_array());
    }
    tsr_assert(json_array_append(json_arr(by_id, id), command) == 0);
}

static bool cannot_revoke(const json_t *setting)
{
    const struct config_setting *s = config_find_any(json_str_or(setting, "name", ""));
    return s != NULL && config_is_storable(s) && s->scope != CONFIG_ACCESS &&
           s->scope != CONFIG_TRUST;
}

static bool add_one(json_t *pending, json_t *command)
{
    if (!apply_knows(command)) {
        return false;
    }
    const char *id = json_str_or(command, "id", "");
    switch (revokes_of(command)) {
    case REVOKES_NOTHING:
        return true;
    case REVOKES_BY_SETTING:
        return cannot_revoke(command);
    case REVOKES_BY_ENTRY:
        if (dir_kind_find(json_str(command, "kind")) == DIR_UNKNOWN) {
            return false;
        }
        file_under(pending, json_str(command, "kind"), id, command);
        return true;
    default:
        file_under(pending, "image", id, command);
        return true;
    }
}

bool pending_add(json_t *pending, const char *data, size_t size)
{
    json_auto_t *command = json_parse(data, size);
    if (!has_text(command, "op", "batch")) {
        return add_one(pending, command);
    }
    bool known = apply_knows(command);
    const json_t *parts = json_arr(command, "commands");
    for (size_t i = 0; i < json_array_size(parts); i++) {
        known = add_one(pending, json_array_get(parts, i)) && known;
    }
    return known;
}

void pending_publish(struct meta *m, json_t *pending)
{
    pthread_mutex_lock(&m->watch_lock);
    json_t *old = atomic_exchange(&m->pending, pending);
    pthread_mutex_unlock(&m->watch_lock);
    json_decref(old);
    atomic_fetch_add(&m->directory, 1); /* tokens that were accepted are checked again */
}

json_t *pending_ref(struct meta *m)
{
    if (atomic_load(&m->pending) == NULL) {
        return NULL;
    }
    pthread_mutex_lock(&m->watch_lock);
    json_t *pending = json_incref(atomic_load(&m->pending));
    pthread_mutex_unlock(&m->watch_lock);
    return pending;
}

void pending_on_barrier(struct meta *m, void (*cb)(void *arg, int status), void *arg)
{
    m->on_barrier = cb;
    m->on_barrier_arg = arg;
}

/* --- the directory ---------------------------------------------------------------------------- */

static const json_t *commands_about(const struct meta_view *v, const char *subject, const char *id)
{
    return json_arr(json_obj(v->pending, subject), id);
}

static bool has_op(const json_t *commands, const char *op)
{
    for (size_t i = 0; i < json_array_size(commands); i++) {
        if (has_text(json_array_get(commands, i), "op", op)) {
            return true;
        }
    }
    return false;
}

bool pending_any(const struct meta_view *v)
{
    return json_object_size(v->pending) > 0;
}

bool pending_puts(const struct meta_view *v, enum dir_kind kind, const char *id)
{
    return has_op(commands_about(v, dir_kind_name(kind), id), "dir.put");
}

bool pending_puts_name(const struct meta_view *v, enum dir_kind kind, const char *name)
{
    const char *id;
    json_t *commands;
    json_object_foreach(json_obj(v->pending, dir_kind_name(kind)), id, commands)
    {
        for (size_t i = 0; i < json_array_size(commands); i++) {
            if (has_text(json_obj(json_array_get(commands, i), "value"), "name", name)) {
                return true;
            }
        }
    }
    return false;
}

bool pending_deletes(const struct meta_view *v, enum dir_kind kind, const char *id)
{
    return has_op(commands_about(v, dir_kind_name(kind), id), "dir.delete");
}

bool pending_changes(const struct meta_view *v, enum dir_kind kind, const json_t *entry,
                     const char *field)
{
    const json_t *commands = commands_about(v, dir_kind_name(kind), json_str_or(entry, "id", ""));
    const json_t *stored = json_object_get(entry, field);
    for (size_t i = 0; i < json_array_size(commands); i++) {
        const json_t *next = json_object_get(json_obj(json_array_get(commands, i), "value"), field);
        if (next != stored && !json_equal(next, stored)) {
            return true;
        }
    }
    return has_op(commands, "dir.delete");
}

/* --- images ----------------------------------------------------------------------------------- */

bool pending_names_image(const struct meta_view *v, const char *id)
{
    return commands_about(v, "image", id) != NULL;
}

bool pending_removes_member(const struct meta_view *v, const char *id, const char *project)
{
    const json_t *commands = commands_about(v, "image", id);
    for (size_t i = 0; i < json_array_size(commands); i++) {
        const json_t *command = json_array_get(commands, i);
        if (revokes_of(command) == REVOKES_MEMBER && has_text(command, "member", project)) {
            return true;
        }
    }
    return false;
}

static void update_fields(json_t *image, const json_t *fields, bool all_fields)
{
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)(uintptr_t)fields, key, value)
    {
        if (all_fields || strcmp(key, "owner") == 0 || strcmp(key, "visibility") == 0) {
            set(image, key, json_incref(value));
        }
    }
}

static void update_properties(json_t *image, const json_t *command)
{
    json_t *props = json_obj(image, "props");
    const json_t *unset = json_arr(command, "props_unset");
    update_fields(props, json_obj(command, "props_set"), true);
    for (size_t i = 0; i < json_array_size(unset); i++) {
        (void)json_object_del(props, json_string_value(json_array_get(unset, i)));
    }
}

static void update_tags(json_t *image, const json_t *command)
{
    json_t *tags = json_arr(image, "tags"), *tag = json_object_get(command, "tag");
    for (size_t i = json_array_size(tags); i-- > 0;) {
        if (json_equal(json_array_get(tags, i), tag)) {
            (void)json_array_remove(tags, i);
        }
    }
    if (tag != NULL && json_bool(command, "add", true)) {
        tsr_assert(json_array_append(tags, tag) == 0);
    }
}

static bool stops_downloads(const json_t *command)
{
    bool adopts_unseen = json_bool(command, "adopt", false) && !json_bool(command, "data", false);
    return revokes_of(command) == REVOKES_DOWNLOAD &&
           (adopts_unseen || has_text(command, "to", image_status_name(IMAGE_DEACTIVATED)));
}

static json_t *image_after(const json_t *image, const json_t *command, bool all_fields)
{
    json_t *next = tsr_need(json_deep_copy(image));
    if (stops_downloads(command)) {
        set(next, "status", json_string(image_status_name(IMAGE_DEACTIVATED)));
    }
    if (revokes_of(command) != REVOKES_BY_FIELDS) {
        return next;
    }
    update_fields(next, json_obj(command, "set"), all_fields);
    if (all_fields) {
        update_properties(next, command);
        update_tags(next, command);
    }
    if (all_fields && json_str(command, "disk_format") != NULL) {
        set(next, "disk_format", json_string(json_str(command, "disk_format")));
    }
    return next;
}

static bool contains(const json_t *array, const json_t *value)
{
    for (size_t i = 0; i < json_array_size(array); i++) {
        if (json_equal(json_array_get(array, i), value)) {
            return true;
        }
    }
    return false;
}

/* Each command may be refused or never be committed, so every selection of them counts. */
json_t *pending_image_outcomes(const struct meta_view *v, json_t *image, bool all_fields)
{
    const json_t *commands = commands_about(v, "image", json_str_or(image, "id", ""));
    json_auto_t *outcomes = tsr_need(json_pack("[O]", image));
    for (size_t i = 0; i < json_array_size(commands); i++) {
        const json_t *command = json_array_get(commands, i);
        size_t count = json_array_size(outcomes);
        if (revokes_of(command) == REVOKES_IMAGE || count > OUTCOMES_MAX) {
            return NULL;
        }
        for (size_t k = 0; k < count; k++) {
            json_auto_t *next = image_after(json_array_get(outcomes, k), command, all_fields);
            if (!contains(outcomes, next)) {
                tsr_assert(json_array_append(outcomes, next) == 0);
            }
        }
    }
    return json_incref(outcomes);
}
