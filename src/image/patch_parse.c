/* Converts the two formats of patches to one: [{"op", "path", "rest"?, "from"?, "value"?}]. path
 * and rest are decoded segments, and rest exists only below /locations and /tags.
 *
 * "move" is for tags and for custom properties. Clients do not choose it: the library that compares
 * two images for them writes it when tags are removed in front of others, and when a new property
 * has the value of one that is removed.
 *
 * White space around a part of a path does not count, as in Glance. But an image can be created
 * with a property whose name begins or ends with it. So such an operation also has "exact" (and a
 * "move" "from_exact"), the name with its white space: it counts if the image has that property. */
#include <stdlib.h>
#include <string.h>

#include "image/fields.h"
#include "image/patch.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"

enum { LEVELS_MAX = 2, POSITION_DIGITS_MAX = 6 };

/* Puts one part of a path into @op, with ~0 and ~1 replaced. TSR_EINVAL: bad escape. */
static int set_part(json_t *op, const char *key, const char *text, size_t size)
{
    char_auto_t *out = malloc(size + 1);
    size_t n = 0;
    if (out == NULL) {
        return TSR_ENOMEM;
    }
    for (size_t i = 0; i < size; i++) {
        char c = text[i];
        if (c == '~') {
            c = i + 1 < size ? text[i + 1] : '\0';
            if (c != '0' && c != '1') {
                return TSR_EINVAL;
            }
            c = c == '0' ? '~' : '/';
            i++;
        }
        out[n++] = c;
    }
    out[n] = '\0';
    return json_set_str(op, key, out);
}

static int bad_path(struct err *err)
{
    return err_set(err, TSR_EINVAL, "Invalid path in a JSON patch operation.");
}

bool patch_place_ok(const char *text)
{
    size_t digits = strspn(text, "0123456789");
    return strcmp(text, "-") == 0 || (digits > 0 && digits <= POSITION_DIGITS_MAX &&
                                      text[digits] == '\0' && (digits == 1 || text[0] != '0'));
}

/* Sets path (and rest) of @op from "/a" or "/a/b". */
static int set_path(json_t *op, const char *path, struct err *err)
{
    static const char *const keys[LEVELS_MAX] = {"path", "rest"};
    if (path[0] != '/') {
        return bad_path(err);
    }
    if (strstr(path, "//") != NULL || (path[1] != '\0' && path[strlen(path) - 1] == '/')) {
        return bad_path(err);
    }
    const char *at = path + 1;
    for (size_t level = 0;; level++) {
        size_t size = strcspn(at, "/"), part_size = size;
        const char *part = at;
        field_strip(&part, &part_size);
        int rv = level < LEVELS_MAX ? set_part(op, keys[level], part, part_size) : TSR_EINVAL;
        if (rv == 0 && part_size < size && level == 0 && at[size] == '\0') {
            rv = set_part(op, "exact", at, size);
        }
        if (rv != 0) {
            return rv == TSR_EINVAL ? bad_path(err) : rv;
        }
        if (at[size] == '\0') {
            break;
        }
        at += size + 1;
    }
    bool deep = json_object_get(op, "rest") != NULL;
    bool locations = strcmp(json_str_or(op, "path", ""), "locations") == 0;
    bool tag = deep && strcmp(json_str_or(op, "path", ""), "tags") == 0;
    if (tag && !patch_place_ok(json_str_or(op, "rest", ""))) {
        return bad_path(err);
    }
    if (deep && !locations && !tag) {
        return err_set(err, TSR_EINVAL, "Json path is limited to one level.");
    }
    if (locations && deep == (strcmp(json_str_or(op, "op", ""), "replace") == 0)) {
        /* the list is replaced as a whole; other operations address single entries */
        return bad_path(err);
    }
    return 0;
}

static const char *const verbs[] = {"add", "replace", "remove", "move"};
enum { VERBS_OLD = 3 }; /* without "move" */

/* Verb and path of one element, depending on the format. */
static int op_of(const json_t *element, bool v2_0, const char **verb_out, const char **path_out,
                 struct err *err)
{
    const char *verb = NULL, *path = NULL;
    if (v2_0) {
        for (size_t i = 0; i < VERBS_OLD; i++) {
            const json_t *named = json_object_get(element, verbs[i]);
            if (named != NULL && verb != NULL) {
                return err_set(err, TSR_EINVAL,
                               "Operation objects must contain only one of "
                               "add, replace and remove.");
            }
            if (named != NULL) {
                verb = verbs[i];
                path = json_string_value(named);
            }
        }
    } else {
        const char *op = json_str(element, "op");
        for (size_t i = 0; i < array_len(verbs) && op != NULL; i++) {
            verb = strcmp(op, verbs[i]) == 0 ? verbs[i] : verb;
        }
        path = json_str(element, "path");
    }
    if (verb == NULL) {
        return err_set(err, TSR_EINVAL, "Operations must be add, replace or remove.");
    }
    if (path == NULL) {
        return err_set(err, TSR_EINVAL, "An operation must have a path.");
    }
    *verb_out = verb;
    *path_out = path;
    return 0;
}

static int check_location(const json_t *op, struct err *err)
{
    json_t *value = json_object_get(op, "value");
    const char *verb = json_str_or(op, "op", "");
    if (strcmp(json_str_or(op, "path", ""), "locations") != 0 || strcmp(verb, "remove") == 0) {
        return 0;
    }
    if (strcmp(verb, "replace") == 0) {
        return field_check("locations", value, err);
    }
    if (json_str(value, "url") == NULL || json_obj(value, "metadata") == NULL) {
        return err_set(err, TSR_EINVAL, "A location has url and metadata.");
    }
    return 0;
}

static bool is_one_tag(const json_t *op)
{
    return strcmp(json_str_or(op, "path", ""), "tags") == 0 && json_str(op, "rest") != NULL;
}

static bool is_property(const json_t *op)
{
    return json_str(op, "rest") == NULL && field_class(json_str_or(op, "path", "")) == FIELD_CUSTOM;
}

/* The place of a tag, or the name of a property, that is moved to the path of @op. */
static int set_from(const json_t *element, json_t *op, struct err *err)
{
    const char *path = json_str(element, "from");
    json_auto_t *from = json_object();
    int rv = from == NULL ? TSR_ENOMEM : path == NULL ? TSR_EINVAL : set_path(from, path, NULL);
    if (rv != 0) {
        return rv != TSR_EINVAL
                   ? rv
                   : err_set(err, rv,
                             "Only a tag can be moved, to another place among the tags, "
                             "or a property, to another name.");
    }
    const char *exact = json_str(from, "exact");
    if (is_one_tag(op) && is_one_tag(from)) {
        rv = json_set_str(op, "from", json_str(from, "rest"));
    } else if (is_property(op) && (is_property(from) || exact != NULL)) {
        rv = json_set_str(op, "from", json_str(from, "path"));
        if (rv != 0) {
            return rv != TSR_EINVAL
                       ? rv
                       : err_set(err, rv,
                                 "Only a tag can be moved, to another place among the tags, "
                                 "or a property, to another name.");
        }
        if (exact != NULL) {
            rv = json_set_str(op, "from_exact", exact);
        }
    } else {
        rv = TSR_EINVAL;
    }
    return rv != TSR_EINVAL ? rv
                            : err_set(err, rv,
                                      "Only a tag can be moved, to another place among the tags, "
                                      "or a property, to another name.");
}

static int parse_one(const json_t *element, bool v2_0, json_t *op, struct err *err)
{
    const char *verb = NULL, *path = NULL;
    if (!json_is_object(element)) {
        return err_set(err, TSR_EINVAL, "Operations must be JSON objects.");
    }
    int rv = op_of(element, v2_0, &verb, &path, err);
    tsr_assert(rv != 0 || (verb != NULL && path != NULL));
    if (rv != 0) {
        return rv;
    }
    rv = json_set_str(op, "op", verb);
    if (rv != 0) {
        return rv;
    }
    rv = set_path(op, path, err);
    if (rv != 0 || strcmp(verb, "remove") == 0) {
        return rv;
    }
    if (strcmp(verb, "move") == 0) {
        return set_from(element, op, err);
    }
    json_t *value = json_object_get(element, "value");
    if (value == NULL) {
        return err_set(err, TSR_EINVAL, "Operation \"%s\" requires a member named \"value\".",
                       verb);
    }
    if (json_object_set(op, "value", value) != 0) {
        return TSR_ENOMEM;
    }
    return check_location(op, err);
}

int image_patch_parse(const json_t *body, bool v2_0, json_t **operations_out, struct err *err)
{
    size_t i;
    json_t *element;
    if (!json_is_array(body)) {
        return err_set(err, TSR_EINVAL, "Request body must be a JSON array of operation objects.");
    }
    json_auto_t *operations = json_array();
    if (operations == NULL) {
        return TSR_ENOMEM;
    }
    json_array_foreach((json_t *)(uintptr_t)body, i, element)
    {
        json_t *op = json_object();
        if (json_array_append_new(operations, op) != 0) {
            return TSR_ENOMEM;
        }
        int rv = parse_one(element, v2_0, op, err);
        if (rv != 0) {
            return rv;
        }
    }
    *operations_out = json_incref(operations);
    return 0;
}
