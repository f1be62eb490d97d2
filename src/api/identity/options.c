/* The "options" of users, projects and domains. As in Keystone, a change names only the options
 * that it sets, and null removes one. An option that promises a protection is either enforced or
 * refused. identity/login.c enforces ignore_lockout_failure_attempts. */
#include "api/identity/face.h"

#include <string.h>

#include "tessera/base/assert.h"

static const struct option {
    const char *name;
    bool of_users;       /* otherwise of projects and domains */
    const char *lacking; /* not NULL: what the service would need to enforce it */
} options[] = {
    {"immutable", false, NULL},
    {"lock_password", true, NULL},
    {"ignore_lockout_failure_attempts", true, NULL},
    /* These three exempt a user from rules that the service does not have. */
    {"ignore_change_password_upon_first_use", true, NULL},
    {"ignore_password_expiry", true, NULL},
    {"ignore_user_inactivity", true, NULL},
    {"multi_factor_auth_enabled", true, "multi-factor authentication"},
    {"multi_factor_auth_rules", true, "multi-factor authentication"},
};

static const struct option *option_named(enum dir_kind kind, const char *name)
{
    for (size_t i = 0; i < array_len(options); i++) {
        if (options[i].of_users == (kind == DIR_USER) && strcmp(options[i].name, name) == 0) {
            return &options[i];
        }
    }
    return NULL;
}

static bool asks_for_nothing(const json_t *value)
{
    return json_is_false(value) || (json_is_array(value) && json_array_size(value) == 0);
}

/* Earlier releases stored any option. A client may send such a one back with the other fields. */
static bool option_ok(struct api_req *r, enum dir_kind kind, const char *name, const json_t *value,
                      const json_t *stored)
{
    const struct option *option = option_named(kind, name);
    if (option == NULL) {
        if (stored != NULL && (json_is_null(value) || json_equal(value, stored))) {
            return true;
        }
        api_errorf(r, TSR_EINVAL, "Invalid input for field 'options': a %s has no option '%.*s'.",
                   dir_kind_name(kind), IDENT_SHORT_NAME_MAX, name);
        return false;
    }
    if (json_is_null(value)) {
        return true;
    }
    if (option->lacking != NULL && !asks_for_nothing(value)) {
        api_errorf(r, TSR_EINVAL, "The option '%s' is not supported: this service has no %s.", name,
                   option->lacking);
        return false;
    }
    if (option->lacking == NULL && !json_is_boolean(value)) {
        api_errorf(r, TSR_EINVAL, "Invalid input for option '%s': true or false is expected.",
                   name);
        return false;
    }
    return true;
}

bool ident_options_ok(struct api_req *r, enum dir_kind kind, const json_t *given,
                      const json_t *record)
{
    json_t *wanted = json_object_get(given, "options"), *value;
    const char *name;
    if (wanted != NULL && !json_is_object(wanted)) {
        api_errorf(r, TSR_EINVAL, "Invalid input for field 'options'.");
        return false;
    }
    json_object_foreach(wanted, name, value)
    {
        if (!option_ok(r, kind, name, value, json_object_get(json_obj(record, "options"), name))) {
            return false;
        }
    }
    return true;
}

void ident_options_merge(const json_t *given, json_t *record)
{
    json_t *wanted = json_obj(given, "options"), *value;
    const char *name;
    if (wanted == NULL) {
        return;
    }
    json_t *merged = json_object();
    (void)json_object_update(merged, json_obj(record, "options"));
    json_object_foreach(wanted, name, value)
    {
        if (json_is_null(value)) {
            (void)json_object_del(merged, name);
        } else {
            (void)json_object_set(merged, name, value);
        }
    }
    (void)json_object_set_new(record, "options", merged);
}

bool ident_option_is_set(const json_t *record, const char *name)
{
    return json_bool(json_obj(record, "options"), name, false);
}

/* --- immutable ------------------------------------------------------------------------------ */

static bool refuse_immutable(struct api_req *r, const char *verb, enum dir_kind kind,
                             const json_t *record)
{
    api_errorf(r, TSR_EFORBIDDEN,
               "Unable to %s immutable %s resource: %.64s. Set resource option \"immutable\" to "
               "false first.",
               verb, dir_kind_name(kind), json_str_or(record, "id", ""));
    return false;
}

bool ident_updatable(struct api_req *r, enum dir_kind kind, const json_t *record,
                     const json_t *given)
{
    const json_t *wanted = json_object_get(json_obj(given, "options"), "immutable");
    size_t fields = json_object_size(given) - (json_str(given, "id") != NULL);
    bool only_lifts = fields == 1 && (json_is_false(wanted) || json_is_null(wanted));
    return !ident_option_is_set(record, "immutable") || only_lifts ||
           refuse_immutable(r, "update", kind, record);
}

bool ident_deletable(struct api_req *r, enum dir_kind kind, const json_t *record)
{
    return !ident_option_is_set(record, "immutable") || refuse_immutable(r, "delete", kind, record);
}
