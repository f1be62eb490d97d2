/* Applies the operations to a copy, in order. The differences at the end become the command. */
#include "image/patch.h"

#include <stdlib.h>
#include <string.h>

#include "image/create.h"
#include "image/fields.h"
#include "image/history.h"
#include "image/location.h"
#include "tessera/image/disk_formats.h"
#include "tessera/model/image_status.h"
#include "tessera/base/str.h"
#include "tessera/identity/rules.h"
#include "tessera/image/ceph.h"

struct patch {
    const json_t *record;
    const struct caller *caller;
    const struct image_limits *limits;
    bool v2_0;
    json_t *fields; /* shallow copy of the record */
    json_t *props;  /* copy of its custom properties */
    /* length of the longest list of tags that was given, before duplicates were removed */
    size_t tags_most;
    /* single tags were changed, so the list may be unsorted and have duplicates */
    bool tags_loose;
    json_t *source; /* a location whose data the image must get, or NULL */
    struct err *err;
};

static bool is(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static int put(json_t *object, const char *name, json_t *value)
{
    return value != NULL && json_object_set_new(object, name, value) == 0 ? 0 : TSR_ENOMEM;
}

static int set_field(struct patch *p, const char *name, const json_t *value)
{
    if (is(name, "tags")) {
        p->tags_loose = false; /* a list from field_value is sorted and has no duplicates */
        p->tags_most =
            json_array_size(value) > p->tags_most ? json_array_size(value) : p->tags_most;
    }
    enum image_action right;
    int rv = is(name, "visibility") && create_visibility_right(json_string_value(value), &right)
                 ? policy_image(p->caller, right, p->record, false, p->err)
                 : 0;
    return rv != 0 ? rv : put(p->fields, name, field_value(name, value));
}

/* Makes a copy of the list that can be changed in place. */
static json_t *tags_loosen(struct patch *p)
{
    if (!p->tags_loose) {
        p->tags_loose = put(p->fields, "tags", json_copy(json_object_get(p->fields, "tags"))) == 0;
    }
    return p->tags_loose ? json_object_get(p->fields, "tags") : NULL;
}

static int tag_check(const json_t *tag, struct err *err)
{
    json_auto_t *alone = json_pack("[O]", tag);
    return alone != NULL ? field_check("tags", alone, err) : TSR_ENOMEM;
}

size_t patch_place(const char *text, size_t count)
{
    return is(text, "-") ? count : (size_t)strtoul(text, NULL, 10);
}

static int no_tag(struct patch *p, const char *place)
{
    return err_set(p->err, TSR_ECONFLICT, "There is no tag at position %s.", place);
}

static int tag_add(struct patch *p, json_t *tags, const char *place, json_t *tag)
{
    size_t count = json_array_size(tags), at = patch_place(place, count);
    int quota = p->limits->tag_quota;
    if (at > count) {
        return no_tag(p, place);
    }
    if (quota >= 0 && count > 2 * (size_t)quota) {
        return err_blame(
            p->err, "image_tag_quota",
            err_set(p->err, TSR_ETOOBIG, "The limit of %d tags on an image is exceeded.", quota));
    }
    return json_array_insert(tags, at, tag) == 0 ? 0 : TSR_ENOMEM;
}

static int tag_remove(struct patch *p, json_t *tags, const char *place)
{
    size_t count = json_array_size(tags), at = patch_place(place, count);
    return at < count ? json_array_remove(tags, at) : no_tag(p, place);
}

static int tag_move(struct patch *p, json_t *tags, const char *from, const char *place)
{
    size_t count = json_array_size(tags);
    json_auto_t *tag = json_incref(json_array_get(tags, patch_place(from, count)));
    int rv = tag_remove(p, tags, from);
    return rv != 0 ? rv : tag_add(p, tags, place, tag);
}

/* Changes one tag by its place in the list that the client has read, as openstacksdk writes the
 * difference between two lists. So the list keeps its order until the patch is complete. Meanwhile
 * it may be longer than allowed at the end, but not endlessly, because each change moves the tags
 * after it. */
static int change_tag(struct patch *p, const json_t *op)
{
    const char *verb = json_str_or(op, "op", ""), *place = json_str_or(op, "rest", "");
    json_t *tags = tags_loosen(p), *tag = json_object_get(op, "value");
    int rv = tags == NULL ? TSR_ENOMEM : tag != NULL ? tag_check(tag, p->err) : 0;
    if (rv != 0) {
        return rv;
    }
    if (is(verb, "move")) {
        return tag_move(p, tags, json_str_or(op, "from", ""), place);
    }
    if (is(verb, "add")) {
        return tag_add(p, tags, place, tag);
    }
    if (is(verb, "remove")) {
        return tag_remove(p, tags, place);
    }
    size_t count = json_array_size(tags), at = patch_place(place, count);
    return at < count ? json_array_set(tags, at, tag) : no_tag(p, place);
}

/* Turns the list into its stored form. A list that only shrinks is not checked against the
 * limit. */
static int tags_settle(struct patch *p)
{
    const json_t *tags = json_object_get(p->fields, "tags");
    size_t before = json_array_size(json_object_get(p->record, "tags"));
    size_t after = json_array_size(tags);
    if (!p->tags_loose) {
        return 0;
    }
    if (after > before && after > p->tags_most) {
        p->tags_most = after;
    }
    return put(p->fields, "tags", field_value("tags", tags));
}

static int set_format(struct patch *p, const char *name, const json_t *value)
{
    if (!image_status_in(p->record, IMAGE_QUEUED | IMAGE_IMPORTING)) {
        return err_set(p->err, TSR_EFORBIDDEN,
                       "Attribute %s can be only replaced for a queued image.", name);
    }
    const char *format = is(name, "disk_format") ? json_string_value(value) : NULL;
    int rv = disk_formats_check_change(p->limits, p->caller, p->record, format, p->err);
    return rv != 0 ? rv : put(p->fields, name, field_value(name, value));
}

static int set_owner(struct patch *p, const json_t *value)
{
    int rv = policy_image(p->caller, ACT_CHANGE_OWNER, p->record, false, p->err);
    return rv != 0 ? rv : put(p->fields, "owner", field_value("owner", value));
}

static int change_custom(struct patch *p, const char *verb, const char *name, const json_t *value)
{
    char shown[IMAGE_SHORT];
    bool exists = json_object_get(p->props, name) != NULL;
    enum property_act act = is(verb, "remove") ? PROPERTY_DELETE
                            : exists           ? PROPERTY_UPDATE
                                               : PROPERTY_CREATE;
    if (exists && !is(verb, "add")) { /* a property that the caller may not see does not exist */
        exists = field_allowed(p->caller, PROPERTY_READ, name, p->record);
    }
    if (is(verb, "add") && exists && p->v2_0) {
        return err_set(p->err, TSR_ECONFLICT, "Property %s already present.",
                       field_short(name, shown));
    }
    if (!is(verb, "add") && !exists) {
        return err_set(p->err, TSR_ECONFLICT, "Property %s does not exist.",
                       field_short(name, shown));
    }
    if (!field_allowed(p->caller, act, name, p->record)) {
        return err_set(p->err, TSR_EFORBIDDEN, "Property '%s' is protected.",
                       field_short(name, shown));
    }
    if (is(verb, "remove")) {
        json_object_del(p->props, name);
        return 0;
    }
    return put(p->props, name, field_value(name, value));
}

/* Removes a property, and adds another one with its value. */
static int move_custom(struct patch *p, const char *from, const char *name)
{
    char shown[IMAGE_SHORT];
    json_auto_t *value = json_incref(json_object_get(p->props, from));
    if (value == NULL || !field_allowed(p->caller, PROPERTY_READ, from, p->record)) {
        return err_set(p->err, TSR_EINVAL, "There is no property %s that could be moved.",
                       field_short(from, shown));
    }
    int rv = field_check(name, value, p->err);
    if (rv != 0) {
        return rv;
    }
    rv = change_custom(p, "remove", from, NULL);
    if (rv != 0) {
        return rv;
    }
    return change_custom(p, "add", name, value);
}

static int change_locations(struct patch *p, const json_t *op)
{
    const char *verb = json_str_or(op, "op", "");
    json_t *list = NULL;
    int rv = location_check_scheme(json_object_get(op, "value"), p->err);
    if (rv != 0) {
        return rv;
    }
    if (!p->limits->shown.locations) {
        return err_blame(p->err, "show_multiple_locations",
                         err_set(p->err, TSR_EFORBIDDEN,
                                 "It's not allowed to %s locations if locations are invisible.",
                                 verb));
    }
    rv = policy_image(p->caller, is(verb, "remove") ? ACT_STORE_DELETE : ACT_LOCATIONS_PATCH,
                      p->record, false, p->err);
    if (rv != 0) {
        return rv;
    }
    if (p->source != NULL) {
        return err_set(p->err, TSR_EINVAL, "An image without data can be given one location.");
    }
    rv = location_change(p->limits, p->fields, verb, json_str(op, "rest"),
                         json_object_get(op, "value"), &list, &p->source, p->err);
    if (rv != 0) {
        return rv;
    }
    return list != NULL ? put(p->fields, "locations", list) : rv;
}

/* openstacksdk sends `stores` back unchanged, together with the user's changes. */
static bool is_echo(const struct patch *p, const char *verb, const char *name, const json_t *value)
{
    return is(name, "stores") && !is(verb, "remove") && json_is_string(value) &&
           p->limits->shown.store_id != NULL &&
           (is(json_string_value(value), p->limits->shown.store_id) ||
            ceph_is_both_stores(&p->limits->shown, json_string_value(value)));
}

/* The member @key of @op, or the member @exact if the image has a property of that name. */
static const char *name_of(const struct patch *p, const json_t *op, const char *key,
                           const char *exact)
{
    const char *name = json_str(op, exact);
    return name != NULL && json_object_get(p->props, name) != NULL ? name
                                                                   : json_str_or(op, key, "");
}

static int run(struct patch *p, const json_t *op)
{
    const char *verb = json_str_or(op, "op", ""), *name = name_of(p, op, "path", "exact");
    const json_t *value = json_object_get(op, "value");
    enum field_class class = field_class(name);
    bool remove = is(verb, "remove");
    char shown[IMAGE_SHORT];
    switch (class) {
    case FIELD_ID:
    case FIELD_HASH:
    case FIELD_READ_ONLY:
        if (is_echo(p, verb, name, value)) {
            return 0;
        }
        return err_set(p->err, TSR_EFORBIDDEN, "Attribute '%s' is read-only.", name);
    case FIELD_RESERVED:
        return err_set(p->err, TSR_EFORBIDDEN, "Attribute '%s' is reserved.",
                       field_short(name, shown));
    case FIELD_LOCATIONS:
        return change_locations(p, op);
    default:
        break;
    }
    if (json_str(op, "rest") != NULL) {
        return change_tag(p, op);
    }
    if (is(verb, "move")) {
        return move_custom(p, name_of(p, op, "from", "from_exact"), name);
    }
    int rv = remove ? 0 : field_check(name, value, p->err);
    if (rv != 0) {
        return rv;
    }
    if (class == FIELD_CUSTOM) {
        return change_custom(p, verb, name, value);
    }
    if (remove) {
        return err_set(p->err, TSR_EFORBIDDEN, "Property %s may not be removed.", name);
    }
    if (class == FIELD_FORMAT) {
        return set_format(p, name, value);
    }
    return class == FIELD_OWNER ? set_owner(p, value) : set_field(p, name, value);
}

/* Counts the client's own properties, without those that show the progress of an import. */
static size_t own_properties(json_t *props)
{
    size_t count = 0;
    const char *name;
    json_t *value;
    json_object_foreach(props, name, value)
    {
        count += !str_starts(name, "os_glance");
    }
    return count;
}

static int check_limits(const struct patch *p)
{
    size_t before = own_properties(json_object_get(p->record, "props"));
    size_t after = own_properties(p->props);
    int quota = p->limits->property_quota;
    if (quota >= 0 && after > (size_t)quota && after > before) {
        return err_blame(p->err, "image_property_quota",
                         err_set(p->err, TSR_ETOOBIG,
                                 "The limit of %d properties of an image is exceeded.", quota));
    }
    quota = p->limits->tag_quota;
    if (quota >= 0 && p->tags_most > (size_t)quota) {
        return err_blame(
            p->err, "image_tag_quota",
            err_set(p->err, TSR_ETOOBIG, "The limit of %d tags on an image is exceeded.", quota));
    }
    return 0;
}

static bool changes(const struct patch *p, const char *field)
{
    return !is(json_str_or(p->record, field, ""), json_str_or(p->fields, field, ""));
}

/* A client that gives a whole name to another owner states the time of each version again. The
 * command of release 2.1.0 does not know that. It sends a condition for the listed version, and
 * one that names the former owner for the hidden ones. */
static bool gives_whole_name(const struct patch *p, const json_t *operations)
{
    const json_t *condition = p->caller->expected;
    for (size_t i = 0; i < json_array_size(operations); i++) {
        if (is(name_of(p, json_array_get(operations, i), "path", "exact"), VERSION_PUBLISHED)) {
            return true;
        }
    }
    return json_object_get(condition, "owner") != NULL ||
           (condition != NULL && !json_bool(p->record, "os_hidden", false));
}

/* The history belongs to the former name and owner, and would make the image an earlier version of
 * its new ones. Mirrors and merges repeat a switch of another site, and bring its time along. */
static void forget_former_name(struct patch *p, const json_t *operations)
{
    int64_t published = image_version_published(p->props);
    bool leaves = changes(p, "name") || (changes(p, "owner") && !gives_whole_name(p, operations));
    bool brings_time = published != 0 && published != history_time(p->record);
    if (leaves && !brings_time && !history_is_mirrored(p->caller)) {
        image_version_forget(p->props);
    }
}

/* --- the difference ------------------------------------------------------------------------- */

static int diff_fields(const json_t *before, json_t *after, json_t *set)
{
    const char *name;
    json_t *value;
    json_object_foreach(after, name, value)
    {
        json_t *old = json_object_get(before, name);
        if (old != value && !json_equal(old, value) && json_object_set(set, name, value) != 0) {
            return TSR_ENOMEM;
        }
    }
    return 0;
}

static int diff_gone(json_t *before, const json_t *after, json_t *unset)
{
    const char *name;
    json_t *value;
    json_object_foreach(before, name, value)
    {
        if (json_object_get(after, name) == NULL &&
            json_array_append_new(unset, json_string(name)) != 0) {
            return TSR_ENOMEM;
        }
    }
    return 0;
}

static int command_of(const struct patch *p, json_t **command_out)
{
    json_t *old_props = json_object_get(p->record, "props");
    json_auto_t *set = json_object(), *props_set = json_object(), *props_unset = json_array();
    *command_out = NULL;
    if (set == NULL || props_set == NULL || props_unset == NULL) {
        return TSR_ENOMEM;
    }
    int rv = diff_fields(p->record, p->fields, set);
    if (rv != 0) {
        return rv;
    }
    rv = diff_fields(old_props, p->props, props_set);
    if (rv != 0) {
        return rv;
    }
    rv = diff_gone(old_props, p->props, props_unset);
    if (rv != 0 ||
        json_object_size(set) + json_object_size(props_set) + json_array_size(props_unset) == 0) {
        return rv;
    }

    *command_out = json_pack("{s:s, s:O, s:O, s:O, s:O, s:O}", "op", "image.update", "id",
                             json_object_get(p->record, "id"), "version",
                             json_object_get(p->record, "version"), "set", set, "props_set",
                             props_set, "props_unset", props_unset);
    return *command_out != NULL ? 0 : TSR_ENOMEM;
}

static int run_all(struct patch *p, const json_t *operations, json_t **command_out)
{
    for (size_t i = 0; i < json_array_size(operations); i++) {
        int rv = run(p, json_array_get(operations, i));
        if (rv != 0) {
            return rv;
        }
    }
    int rv = tags_settle(p);
    if (rv != 0) {
        return rv;
    }
    forget_former_name(p, operations);
    rv = check_limits(p);
    if (rv != 0) {
        return rv;
    }
    rv = disk_formats_check_properties(p->limits, p->fields, p->props, p->err);
    return rv != 0 ? rv : command_of(p, command_out);
}

int patch_evaluate(const json_t *record, const struct caller *caller, const json_t *operations,
                   bool v2_0, const struct image_limits *limits, json_t **command_out,
                   json_t **source_out, struct err *err)
{
    struct patch p = {
        .record = record, .caller = caller, .limits = limits, .v2_0 = v2_0, .err = err};
    json_t *props = json_object_get(record, "props");
    p.fields = json_copy((json_t *)(uintptr_t)record);
    p.props = props != NULL ? json_copy(props) : json_object();
    int rv =
        p.fields != NULL && p.props != NULL ? run_all(&p, operations, command_out) : TSR_ENOMEM;
    if (rv == 0 && p.source != NULL && *command_out != NULL) {
        json_decref(*command_out);
        *command_out = NULL;
        rv = err_set(err, TSR_EINVAL,
                     "A location whose data is to be fetched is a patch of its own.");
    }
    *source_out = rv == 0 ? json_incref(p.source) : NULL;
    json_decref(p.source);
    json_decref(p.fields);
    json_decref(p.props);
    return rv;
}
