/* Events of images: what projects do with them. */
#include <stdlib.h>
#include <stdio.h>
#include <string.h>

#include "meta/events/events.h"
#include "tessera/base/assert.h"
#include "tessera/model/image_status.h"
#include "tessera/base/str.h"
#include "tessera/meta/event_text.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/model/image_version.h"

/* --- what decides who sees an event ---------------------------------------------------------- */

/* Takes @value. Without it, readers show the event to fewer callers. */
static void put_if_short(json_t *note, const char *key, json_t *value, size_t bytes_max)
{
    size_t size = 0;
    char *text = value != NULL ? json_text(value, &size) : NULL;
    if (text != NULL && size <= bytes_max) {
        (void)json_object_set(note, key, value);
    }
    free(text);
    json_decref(value);
}

/* Everything that a rule of the policy can ask about. NULL: there is no memory. */
static json_t *rule_fields(const json_t *image)
{
    json_t *fields = json_object(), *value;
    const char *key;
    json_object_foreach((json_t *)(uintptr_t)image, key, value)
    {
        bool plain = json_is_string(value) || json_is_integer(value) || json_is_boolean(value);
        if ((plain || strcmp(key, "props") == 0) &&
            json_object_set_new(fields, key, json_deep_copy(value)) != 0) {
            json_decref(fields);
            return NULL;
        }
    }
    return fields;
}

static json_t *changed_properties(json_t *old, json_t *next)
{
    json_t *names = json_array(), *value;
    const char *key;
    json_object_foreach(next, key, value)
    {
        if (!json_equal(value, json_object_get(old, key))) {
            (void)json_array_append_new(names, json_string(key));
        }
    }
    json_object_foreach(old, key, value)
    {
        if (json_object_get(next, key) == NULL) {
            (void)json_array_append_new(names, json_string(key));
        }
    }
    return names;
}

void event_put_rights(const struct event_change *c, const json_t *image, json_t *note)
{
    enum { FIELDS_BYTES = 2048, NAMES_BYTES = 512 };
    put_if_short(note, "fields", rule_fields(image), FIELDS_BYTES);
    if (strcmp(json_str_or(note, "kind", ""), "image.updated") == 0) {
        put_if_short(note, "properties",
                     changed_properties(json_obj(c->old, "props"), json_obj(c->next, "props")),
                     NAMES_BYTES);
    }
}

/* --- the events ------------------------------------------------------------------------------ */

static bool differs(const json_t *old, const json_t *next, const char *member)
{
    return strcmp(json_str_or(old, member, ""), json_str_or(next, member, "")) != 0;
}

/* What the change means for the versions of the image's name, or NULL. */
static const char *version_step(const json_t *old, const json_t *next)
{
    const json_t *was = json_obj(old, "props"), *is = json_obj(next, "props");
    const char *state = differs(was, is, VERSION_STATE) ? json_str_or(is, VERSION_STATE, "") : "";
    if (old == NULL || next == NULL) {
        return NULL;
    }
    if (json_bool(next, "os_hidden", false)) {
        return strcmp(state, VERSION_WITHDRAWN) == 0 ? "withdrawn"
               : strcmp(state, VERSION_EARLIER) == 0 ? "replaced"
                                                     : NULL;
    }
    if (strcmp(state, VERSION_RESTORED) == 0) {
        return "restored";
    }
    bool dated = json_str(is, VERSION_PUBLISHED) != NULL && differs(was, is, VERSION_PUBLISHED);
    return dated ? "published" : NULL;
}

/* A project may be gone when somebody reads the event. */
static void put_owner_name(const struct event_change *c, json_t *values)
{
    json_auto_t *project = event_entry(c->a, DIR_PROJECT, json_str(values, "owner"));
    if (json_str(project, "name") != NULL) {
        (void)json_set_str(values, "owner_name", json_str(project, "name"));
    }
}

/* Adds `old` and `new` to @fields. They have no properties, because those can be protected. */
static void put_values(const struct event_change *c, json_t *fields)
{
    static const char *const names[] = {"name", "visibility", "owner", "os_hidden"};
    json_auto_t *old = json_object(), *next = json_object();
    for (size_t i = 0; i < array_len(names); i++) {
        json_t *was = json_object_get(c->old, names[i]), *is = json_object_get(c->next, names[i]);
        if (was != NULL && is != NULL && !json_equal(was, is)) {
            (void)json_object_set_new(old, names[i], json_deep_copy(was));
            (void)json_object_set_new(next, names[i], json_deep_copy(is));
        }
    }
    if (json_object_size(old) > 0) {
        put_owner_name(c, old);
        put_owner_name(c, next);
        (void)json_object_set(fields, "old", old);
        (void)json_object_set(fields, "new", next);
    }
}

static void tell_changed(const struct event_change *c, const struct event_object *o)
{
    json_auto_t *changed = event_text_changed(c->old, c->next);
    json_auto_t *object = json_pack("{s:s?,s:s?}", "id", o->id, "name", o->name);
    const char *step = version_step(c->old, c->next);
    if (json_array_size(changed) == 0) {
        return;
    }
    (void)json_object_set(o->fields, "changed", changed);
    if (step != NULL) {
        (void)json_set_str(o->fields, "version", step);
    }
    json_auto_t *text = event_text_updated(object, o->fields);
    if (text != NULL) {
        event_tell(c, "image.updated", o, "%s", json_string_value(text));
    }
}

/* The command that activates a copy names its original. It may be a part of a batch. */
static const char *original_in(const json_t *cmd)
{
    const char *id = json_str(cmd, "copy_of");
    const json_t *batch = json_arr(cmd, "commands");
    for (size_t i = 0; id == NULL && i < json_array_size(batch); i++) {
        id = json_str(json_array_get(batch, i), "copy_of");
    }
    return id;
}

/* The state of the image's data has changed. */
static void tell_status(const struct event_change *c, const struct event_object *o,
                        const char *name)
{
    const char *why = json_str(c->cmd, "message");
    if (image_status_in(c->old, IMAGE_COMPLETE) && image_status_in(c->next, IMAGE_QUEUED)) {
        (void)json_object_set_new(o->fields, "changed", json_pack("[s]", "status"));
        event_tell(c, "image.updated", o, "Image \"%s\" was empty, and is queued again.", name);
    } else if (image_status_in(c->next, IMAGE_DEACTIVATED)) {
        event_tell(c, "image.deactivated", o, "Image \"%s\" was deactivated.", name);
    } else if (image_status_in(c->old, IMAGE_DEACTIVATED)) {
        event_tell(c, "image.reactivated", o, "Image \"%s\" was reactivated.", name);
    } else if (image_status_in(c->next, IMAGE_ACTIVE)) {
        if (original_in(c->cmd) != NULL) { /* the text lacks it, because not all may see it */
            (void)json_set_str(o->fields, "copy_of", original_in(c->cmd));
        }
        event_tell(c, "image.uploaded", o, "Image \"%s\" has its data and can be used.", name);
    } else if (image_status_in(c->next, IMAGE_QUEUED)) {
        if (why != NULL && strlen(why) < NOTE_TEXT) {
            (void)json_set_str(o->fields, "detail", why);
        }
        event_tell(c, "image.upload_failed", o, "Image \"%s\" got no data%s%s", name,
                   why != NULL ? ": " : ", as its upload ended early.", why != NULL ? why : "");
    }
}

/* Whether the image was deleted or undeleted, or has other readers now. */
static bool changes_access(const json_t *old, const json_t *next)
{
    if (old == NULL || next == NULL) {
        return next == NULL;
    }
    return soft_delete_marks(old) != soft_delete_marks(next) || differs(old, next, "visibility") ||
           differs(old, next, "owner") ||
           image_status_in(old, IMAGE_DEACTIVATED) != image_status_in(next, IMAGE_DEACTIVATED);
}

/* No later event would tell that every project could read an image from the start. */
static const char *words_if_open(const json_t *image)
{
    const char *visibility = json_str_or(image, "visibility", "");
    return strcmp(visibility, "public") == 0      ? " It is public."
           : strcmp(visibility, "community") == 0 ? " It is a community image."
                                                  : "";
}

void event_of_image(const struct event_change *c)
{
    char name[NOTE_NAME];
    const json_t *image = c->next != NULL ? c->next : c->old;
    struct event_object o = {.ring = EVENTS_IMAGES,
                             .type = "image",
                             .id = json_str(image, "id"),
                             .name = json_str(image, "name"),
                             .owner = json_str(image, "owner"),
                             .image = image,
                             .fields = json_object(),
                             .audited = changes_access(c->old, c->next) ||
                                        original_in(c->cmd) != NULL ||
                                        version_step(c->old, c->next) != NULL};
    put_values(c, o.fields);
    event_name(o.name != NULL && o.name[0] != '\0' ? o.name : o.id, name);
    if (c->old == NULL) {
        event_tell(c, "image.created", &o, "Image \"%s\" was created.%s", name,
                   words_if_open(image));
    } else if (c->next == NULL && soft_delete_marks(c->old)) {
        event_tell(c, "image.purged", &o, "The deleted image \"%s\" was purged.", name);
    } else if (soft_delete_marks(c->old) && !soft_delete_marks(c->next)) {
        event_tell(c, "image.undeleted", &o, "Image \"%s\" was undeleted.", name);
    } else if (c->next == NULL || soft_delete_marks(c->old) != soft_delete_marks(c->next)) {
        event_tell(c, "image.deleted", &o, "Image \"%s\" was deleted.", name);
    } else if (strcmp(json_str_or(c->old, "status", ""), json_str_or(c->next, "status", "")) != 0) {
        tell_status(c, &o, name);
    } else {
        tell_changed(c, &o);
    }
    json_decref(o.fields);
}

/* Returns the kind of the event, or NULL if there is nothing to tell. */
static const char *describe_sharing(const struct event_change *c, const char *image,
                                    const char *project, char text[NOTE_TEXT])
{
    const char *status = json_str_or(c->next, "status", "");
    if (c->old == NULL) {
        (void)snprintf(text, NOTE_TEXT, "Image \"%s\" is shared with project %s.", image, project);
        return "image.shared";
    }
    if (c->next == NULL) {
        (void)snprintf(text, NOTE_TEXT, "Image \"%s\" is no longer shared with project %s.", image,
                       project);
        return "image.unshared";
    }
    (void)snprintf(text, NOTE_TEXT, "Project %s set the shared image \"%s\" to %s.", project, image,
                   status);
    return strcmp(status, json_str_or(c->old, "status", "")) != 0 ? "image.share_answered" : NULL;
}

/* Anybody can offer an image to any project's id, and must not learn that project's name from it.
 * So the image's owner gets a text of its own, with the id. */
void event_of_member(const struct event_change *c)
{
    const json_t *member = c->next != NULL ? c->next : c->old;
    const char *id = json_str(member, "member_id");
    char name[NOTE_NAME], project[NOTE_NAME], text[NOTE_TEXT];
    struct key key;
    if (str_starts(c->op, "image.")) {
        return; /* its members are deleted with it */
    }
    key_of_text(&key, json_str_or(member, "image_id", ""));
    json_auto_t *image = event_record(c->a, DB_IMAGE, &key);
    json_auto_t *with = event_entry(c->a, DIR_PROJECT, id), *fields = json_object();
    struct event_object o = {.ring = EVENTS_IMAGES,
                             .type = "image",
                             .id = json_str(member, "image_id"),
                             .name = json_str(image, "name"),
                             .owner = json_str(image, "owner"),
                             .image = image,
                             .fields = fields,
                             .audited = true};
    event_name(o.name != NULL && o.name[0] != '\0' ? o.name : o.id, name);
    const char *kind = describe_sharing(c, name, event_name(id, project), text);
    if (kind != NULL) {
        (void)json_set_str(fields, "owner_text", text);
        (void)describe_sharing(c, name, event_name(json_str_or(with, "name", id), project), text);
        event_tell(c, kind, &o, "%s", text);
    }
}

/* An event names a link by its id, which does not suffice for a download. */
void event_of_link(const struct event_change *c)
{
    const json_t *link = c->next != NULL ? c->next : c->old;
    char name[NOTE_NAME];
    struct key key;
    if (c->next == NULL && !json_bool(c->cmd, "revoked", false)) {
        return; /* it has expired */
    }
    key_of_text(&key, json_str_or(link, "image", ""));
    json_t *image = event_record(c->a, DB_IMAGE, &key);
    struct event_object o = {.ring = EVENTS_IMAGES,
                             .type = "image",
                             .id = json_str(link, "image"),
                             .name = json_str(image, "name"),
                             .owner = json_str(image, "owner"),
                             .image = image,
                             .audited = true};
    event_name(o.name != NULL && o.name[0] != '\0' ? o.name : o.id, name);
    event_tell(c, c->next != NULL ? "image.link_created" : "image.link_revoked", &o,
               "Link %s to image \"%s\" was %s.", json_str_or(link, "name", ""), name,
               c->next != NULL ? "created" : "revoked");
    json_decref(image);
}
