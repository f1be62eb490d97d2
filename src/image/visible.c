#include "tessera/image/visible.h"

#include <string.h>

#include "image/fields.h"
#include "image/metadef/metadef.h"
#include "tessera/model/old_text.h"
#include "tessera/base/str.h"
#include "tessera/model/warning.h"
#include "tessera/identity/rules.h"
#include "tessera/image.h"
#include "tessera/image/import.h"
#include "tessera/meta/event_text.h"

static bool is(const char *a, const char *b)
{
    return a != NULL && strcmp(a, b) == 0;
}

static bool is_admin(const struct caller *caller)
{
    return caller->local_admin || caller_is_admin(caller);
}

/* Turns the result of a single request into that of this file. */
static int seen_if_found(int rv)
{
    return rv == 0 ? 1 : rv == TSR_ENOENT || rv == TSR_EFORBIDDEN ? 0 : rv;
}

/* --- images --------------------------------------------------------------------------------- */

bool image_visible_without_policy(const struct caller *caller)
{
    bool reads = caller->scope == SCOPE_PROJECT && (caller->roles & ROLE_READER) != 0 &&
                 !caller->rights_ended;
    return caller->local_admin || ((reads || caller_is_admin(caller)) &&
                                   policy_rules_ask(caller->rules, "get_image", caller, NULL) < 0);
}

bool image_all_visible(const struct caller *caller)
{
    return is_admin(caller) && image_visible_without_policy(caller);
}

static int may(struct meta_view *view, const struct caller *caller, const char *id,
               enum image_action action)
{
    struct err err = {0};
    json_auto_t *image = NULL;
    int rv = image_find(view, caller, id, action, &image, &err);
    return seen_if_found(rv);
}

int image_visible(struct meta_view *view, const struct caller *caller, const char *id)
{
    return image_all_visible(caller) ? 1 : may(view, caller, id, ACT_SHOW);
}

int image_visible_filter(struct meta_view *view, const struct caller *caller, json_t *items)
{
    for (size_t i = image_all_visible(caller) ? 0 : json_array_size(items); i-- > 0;) {
        int seen = may(view, caller, json_str_or(json_array_get(items, i), "id", ""), ACT_SHOW);
        if (seen < 0) {
            return seen;
        }
        if (seen == 0) {
            (void)json_array_remove(items, i);
        }
    }
    return 0;
}

static bool property_seen(const struct caller *caller, const json_t *image, const char *name)
{
    return field_class(name) != FIELD_CUSTOM || str_starts(name, "os_glance") ||
           property_allowed(caller->properties, PROPERTY_READ, name, caller, image);
}

void image_protect(const struct caller *caller, const json_t *image, json_t *fields)
{
    const char *name;
    json_t *value;
    void *next;
    if (caller->properties == NULL) {
        return;
    }
    json_object_foreach_safe(fields, next, name, value)
    {
        if (!property_seen(caller, image, name)) {
            (void)json_object_del(fields, name);
        }
    }
}

/* What a task or an event knows of its image. */
struct trace {
    const char *id, *owner;
    const json_t *fields; /* as they were then; NULL: unknown */
};

/* Whether the caller may do @action, which only reads, to the image, or could when it existed. */
static int may_trace(struct meta_view *view, const struct caller *caller, const struct trace *t,
                     enum image_action action)
{
    struct meta_text text;
    int rv = meta_image_text(view, t->id, &text);
    if (rv != TSR_ENOENT) {
        return rv == 0 ? may(view, caller, t->id, action) : rv;
    }
    if (t->fields != NULL) {
        return policy_image(caller, action, t->fields, false, NULL) == 0;
    }
    json_auto_t *known = json_pack("{s:s,s:s*}", "id", t->id, "owner", t->owner);
    return known != NULL ? policy_image_certain(caller, action, known) : TSR_ENOMEM;
}

/* --- texts ---------------------------------------------------------------------------------- */

/* Makes the text of @object again, without the images among @parts that the caller does not see. */
static int hide_parts(struct meta_view *view, const struct caller *caller, json_t *object,
                      json_t *parts)
{
    for (size_t i = 0; i < json_array_size(parts); i++) {
        const json_t *part = json_array_get(parts, i);
        struct trace t = {.id = json_str_or(part, "image", "")};
        int seen = json_is_string(part) ? 1 : may_trace(view, caller, &t, ACT_SHOW);
        if (seen < 0) {
            return seen;
        }
        if (seen == 0 && json_array_set_new(parts, i, json_string("[hidden]")) != 0) {
            return TSR_ENOMEM;
        }
    }
    return warning_join(object, parts);
}

int image_warning_protect(struct meta_view *view, const struct caller *caller, json_t *warning)
{
    json_t *parts = json_arr(warning, "parts");
    if (parts == NULL || image_all_visible(caller)) {
        return 0;
    }
    return hide_parts(view, caller, warning, parts);
}

int image_text_protect(struct meta_view *view, const struct caller *caller, json_t *object)
{
    const char *text = json_str(object, "text");
    if (text == NULL || image_all_visible(caller)) {
        return 0;
    }
    json_auto_t *parts = old_text_parts(text), *shown = json_object();
    int rv = parts != NULL ? hide_parts(view, caller, shown, parts) : TSR_ENOMEM;
    if (rv != 0) {
        return rv;
    }
    return json_object_set(object, "text", json_object_get(shown, "text")) == 0 ? 0 : TSR_ENOMEM;
}

/* --- tasks ---------------------------------------------------------------------------------- */

int image_task_is_visible(struct meta_view *view, const struct caller *caller, const json_t *task)
{
    struct trace t = {.id = json_str_or(task, "image_id", ""), .owner = json_str(task, "owner")};
    if (!image_task_visible(caller, task)) {
        return 0;
    }
    return image_all_visible(caller) ? 1 : may_trace(view, caller, &t, ACT_SHOW);
}

/* The image's record, or a new reference to @otherwise if it was deleted. */
static int record_or(struct meta_view *view, const char *id, json_t *otherwise, json_t **out)
{
    int rv = meta_image_get(view, id, out);
    if (rv == TSR_ENOENT) {
        *out = json_incref(otherwise);
    }
    return rv == TSR_ENOENT ? 0 : rv;
}

int image_task_protect(struct meta_view *view, const struct caller *caller, json_t *rendered)
{
    json_t *input = json_obj(rendered, "input"), *given = json_obj(input, "image_properties");
    json_auto_t *image = NULL;
    if (caller->properties == NULL || given == NULL) {
        return 0;
    }
    int rv = record_or(view, json_str_or(rendered, "image_id", ""), given, &image);
    if (rv != 0) {
        return rv;
    }
    input = json_deep_copy(input); /* the task's record shares it */
    image_protect(caller, image, json_obj(input, "image_properties"));
    return json_object_set_new(rendered, "input", input) == 0 ? 0 : TSR_ENOMEM;
}

/* --- events --------------------------------------------------------------------------------- */

/* Whether the caller may read one of the changed properties. If the event does not name them, the
 * caller must be able to read all that the image has. */
static bool reads_changed(const struct caller *caller, const json_t *names, const json_t *image)
{
    const char *name;
    json_t *value;
    for (size_t i = 0; i < json_array_size(names); i++) {
        name = json_string_value(json_array_get(names, i));
        if (name != NULL && property_seen(caller, image, name)) {
            return true;
        }
    }
    json_object_foreach(json_obj(image, "props"), name, value)
    {
        if (!property_seen(caller, image, name)) {
            return false;
        }
    }
    return names == NULL;
}

/* Takes @field out of the list @changed, and returns whether it was in there. */
static bool take_out(json_t *changed, const char *field)
{
    size_t before = json_array_size(changed);
    for (size_t i = before; i-- > 0;) {
        if (is(json_string_value(json_array_get(changed, i)), field)) {
            (void)json_array_remove(changed, i);
        }
    }
    return json_array_size(changed) < before;
}

/* That properties were changed is hidden from a caller who may read none of them. */
static int protect_update(struct meta_view *view, const struct caller *caller, json_t *event,
                          const char *id)
{
    json_auto_t *image = NULL;
    int rv = record_or(view, id, json_obj(event, "fields"), &image);
    if (rv != 0) {
        return rv;
    }
    bool reads = reads_changed(caller, json_arr(event, "properties"), image);
    if (reads) {
        return 1;
    }
    if (json_arr(event, "changed") == NULL &&
        json_object_set_new(event, "changed", old_text_changed(json_str_or(event, "text", ""))) !=
            0) {
        return 0; /* nobody knows what the text reveals */
    }
    json_t *changed = json_arr(event, "changed");
    if (!take_out(changed, "properties")) {
        return 1;
    }
    if (json_array_size(changed) == 0) {
        return 0;
    }
    json_t *text = event_text_updated(json_obj(event, "object"), event);
    return json_object_set_new(event, "text", text) == 0 ? 1 : TSR_ENOMEM;
}

/* The detail of a failed import is the message of its task, and may contain a URL. */
static int protect_failure(const struct caller *caller, json_t *event)
{
    const json_t *task = json_obj(event, "task");
    if (task == NULL || image_task_visible(caller, task)) {
        return 1;
    }
    (void)json_object_del(event, "detail");
    json_t *text = event_text_no_data(json_obj(event, "object"));
    return json_object_set_new(event, "text", text) == 0 ? 1 : TSR_ENOMEM;
}

/* The owner of a copy may have got it from somebody else, and never have seen its original. */
static int protect_original(struct meta_view *view, const struct caller *caller, json_t *event)
{
    struct trace t = {.id = json_str(event, "copy_of")};
    int seen = image_all_visible(caller) ? 1 : may_trace(view, caller, &t, ACT_SHOW);
    if (seen == 0) {
        (void)json_object_del(event, "copy_of");
    }
    return seen < 0 ? seen : 1;
}

/* The event names a member, and only the present owner sees all members. */
static int members_seen(struct meta_view *view, const struct caller *caller, const struct trace *t)
{
    json_auto_t *image = NULL;
    int rv = record_or(view, t->id, NULL, &image);
    bool owns = is(image != NULL ? json_str(image, "owner") : t->owner, caller->project_id);
    if (rv != 0 || !(owns || is_admin(caller))) {
        return rv;
    }
    rv = may_trace(view, caller, t, ACT_MEMBER_LIST);
    return rv == 1 ? may_trace(view, caller, t, ACT_MEMBER_GET) : rv;
}

static int namespace_seen(struct meta_view *view, const struct caller *caller, const char *name)
{
    struct err err = {0};
    json_auto_t *record = NULL;
    if (policy_image(caller, ACT_METADEF_WRITE, NULL, false, NULL) == 0) {
        return 1; /* sees all of them, so also those that were deleted */
    }
    int rv = metadef_record(view, caller, name, &record, &err);
    return seen_if_found(rv);
}

int image_event_visible(struct meta_view *view, const struct caller *caller, json_t *event)
{
    const json_t *object = json_obj(event, "object");
    const char *kind = json_str_or(event, "kind", "");
    struct trace t = {.id = json_str(object, "id"),
                      .owner = json_str(event, "owner"),
                      .fields = json_obj(event, "fields")};
    if (is_admin(caller) && caller->rules == NULL && caller->properties == NULL) {
        return 1;
    }
    if (is(json_str(object, "type"), "metadef")) {
        return namespace_seen(view, caller, json_str_or(object, "name", ""));
    }
    if (is(json_str(object, "type"), "warning") && is_admin(caller)) {
        int rv = json_arr(event, "images") != NULL ? image_warning_protect(view, caller, event)
                                                   : image_text_protect(view, caller, event);
        return rv != 0 ? rv : 1;
    }
    if (!is(json_str(object, "type"), "image") || t.id == NULL) {
        return is_admin(caller);
    }
    int seen = image_all_visible(caller) ? 1 : may_trace(view, caller, &t, ACT_SHOW);
    if (seen != 1) {
        return seen;
    }
    if (str_starts(kind, "image.share") || is(kind, "image.unshared")) {
        return members_seen(view, caller, &t);
    }
    if (is(kind, "image.updated") && caller->properties != NULL) {
        return protect_update(view, caller, event, t.id);
    }
    if (json_str(event, "copy_of") != NULL) {
        return protect_original(view, caller, event);
    }
    return is(kind, "image.upload_failed") ? protect_failure(caller, event) : 1;
}
