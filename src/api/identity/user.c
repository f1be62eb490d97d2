/* Users. A user sees itself and its projects and may change its own password. The rest is for
 * administrators and readers. Passwords are hashed before they are submitted. */
#include "api/identity/face.h"
#include "tessera/meta/directory.h"
#include "tessera/meta.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PASSWORD_MAX = 4096 };

/* Without the hash, which nobody ever sees. */
static json_t *user_json(struct api_req *r, const json_t *record)
{
    static const char *const optional[] = {"default_project_id", "email", "description"};
    const char *id = json_str_or(record, "id", "");
    json_t *options = json_obj(record, "options");
    json_t *user = json_pack("{s:s,s:s,s:s,s:b,s:n,s:o,s:o}", "id", id, "name",
                             json_str_or(record, "name", ""), "domain_id",
                             json_str_or(record, "domain_id", "default"), "enabled",
                             json_bool(record, "enabled", true), "password_expires_at", "options",
                             options != NULL ? json_incref(options) : json_object(), "links",
                             ident_links(r, "users", id));
    for (size_t i = 0; i < sizeof(optional) / sizeof(optional[0]); i++) {
        const char *value = json_str(record, optional[i]);
        if (value != NULL) {
            (void)json_set_str(user, optional[i], value);
        }
    }
    ident_extra_show(record, user);
    return user;
}

/* --- reading -------------------------------------------------------------------------------- */

/* Keystone also finds users by these. Here nobody comes from elsewhere, and passwords do not
 * expire. */
static bool passes_foreign_filters(const struct api_req *r)
{
    return ident_filter_text(r, "idp_id", NULL) && ident_filter_text(r, "protocol_id", NULL) &&
           ident_filter_text(r, "unique_id", NULL) &&
           ident_filter_text(r, "password_expires_at", NULL);
}

/* Callers with rights in one domain see its users. */
static int user_listed(struct api_req *r, struct meta_view *view, const json_t *record,
                       json_t *items)
{
    (void)view;
    const char *domain = json_str_or(record, "domain_id", "default");
    bool wanted = ident_may(r, IDENT_READ, domain) && ident_filter_text(r, "domain_id", domain) &&
                  ident_filter_bool(r, "enabled", json_bool(record, "enabled", true)) &&
                  passes_foreign_filters(r);
    return wanted ? ident_add(items, user_json(r, record)) : 0;
}

void ident_user_list(struct api_req *r)
{
    if (ident_may_somewhere(r, IDENT_READ, "identity:list_users")) {
        ident_list_named(r, DIR_USER, "users", user_listed);
    }
}

/* For the user itself, and for callers who may read it. */
static json_t *read_shown(struct api_req *r, const char *action)
{
    return ident_self(r, r->args[0]) ? ident_read(r, DIR_USER, r->args[0])
                                     : ident_read_for(r, IDENT_READ, action, DIR_USER, r->args[0]);
}

void ident_user_get(struct api_req *r)
{
    json_auto_t *record = read_shown(r, "identity:get_user");
    if (record != NULL) {
        json_t *user = user_json(r, record);
        ident_reply_one(r, 200, "user", user);
    }
}

static bool project_wanted(struct api_req *r, const json_t *project)
{
    const char *domain = json_str_or(project, "domain_id", "default");
    return (ident_self(r, r->args[0]) || ident_may(r, IDENT_READ, domain)) &&
           ident_filter_text(r, "name", json_str_or(project, "name", "")) &&
           ident_filter_text(r, "domain_id", domain) &&
           ident_filter_bool(r, "enabled", json_bool(project, "enabled", true));
}

static int project_listed(struct api_req *r, struct meta_view *view, const json_t *grant,
                          json_t *items)
{
    return ident_granted_project(r, view, grant, project_wanted, items);
}

void ident_user_projects(struct api_req *r)
{
    json_auto_t *user = read_shown(r, "identity:list_user_projects");
    if (user != NULL) {
        struct ident_source grants = ident_grants_on_projects(r->args[0]);
        ident_long_list(r, "projects", &grants, project_listed);
    }
}

/* There are no groups, so no user is in one. */
void ident_user_groups(struct api_req *r)
{
    json_auto_t *user = read_shown(r, "identity:list_groups_for_user");
    if (user != NULL) {
        ident_reply_list(r, "groups", json_array());
    }
}

/* --- fields --------------------------------------------------------------------------------- */

/* @record is NULL for a new user. */
static bool fields_ok(struct api_req *r, const json_t *given, const json_t *record)
{
    if (!ident_name_field(r, given, IDENTITY_NAME_MAX) ||
        !ident_bytes_field(r, given, "password", PASSWORD_MAX) ||
        !ident_bytes_field(r, given, "domain_id", IDENTITY_ID_MAX) ||
        !ident_bytes_field(r, given, "default_project_id", IDENTITY_ID_MAX) ||
        !ident_text_field(r, given, "email", 1024) ||
        !ident_text_field(r, given, "description", 4096) ||
        !ident_bool_field(r, given, "enabled")) {
        return false;
    }
    return ident_options_ok(r, DIR_USER, given, record);
}

/* NULL if @given sets none. An empty password would let everybody in, so it counts as none. */
static const char *password_of(const json_t *given)
{
    const char *password = json_str_or(given, "password", "");
    return password[0] != '\0' ? password : NULL;
}

/* null removes an optional text. */
static void copy_fields(const json_t *given, json_t *record)
{
    static const char *const own[] = {"default_project_id", "email", NULL};
    static const char *const keys[] = {"name", "enabled", "default_project_id", "email",
                                       "description"};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        json_t *value = json_object_get(given, keys[i]);
        if (json_is_null(value) && i >= 2) {
            (void)json_object_del(record, keys[i]);
        } else if (value != NULL && !json_is_null(value)) {
            (void)json_object_set(record, keys[i], value);
        }
    }
    ident_options_merge(given, record);
    ident_extra_put(given, own, record);
}

/* Deletes the application credentials of a disabled user, as Keystone does. Otherwise somebody who
 * had made one in the user's name could log in again when the user is enabled. One may be stored
 * just before the command that disables, so the command that enables deletes them too. */
static int end_credentials(struct api_req *r, const char *user, json_t *commands)
{
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(r->o->meta, &view);
    if (rv != 0) {
        return rv;
    }
    return ident_appcred_end(view, user, NULL, 0, commands);
}

/* Takes @record, and @commands, which come before it in the same batch. */
static void put_user(struct api_req *r, json_t *commands, json_t *record, const char *condition,
                     int status)
{
    char conflict[ERR_MSG_SIZE], missing[ERR_MSG_SIZE];
    const char *id = json_str_or(record, "id", "");
    (void)snprintf(conflict, sizeof(conflict),
                   "Conflict occurred attempting to store user - Duplicate entry found with name "
                   "%.64s at domain ID %.64s.",
                   json_str_or(record, "name", ""), json_str_or(record, "domain_id", ""));
    (void)snprintf(missing, sizeof(missing), "Could not find user: %s.", id);
    struct ident_change change = {
        .status = status,
        .reply = status == 204 ? NULL : json_pack("{s:o}", "user", user_json(r, record)),
        .conflict = conflict,
        .missing = missing};
    change.several = json_array_size(commands) > 0;
    (void)json_array_append_new(commands, ident_put(DIR_USER, id, record, condition));
    change.command = ident_batch(commands);
    ident_submit(r, &change);
}

/* --- create --------------------------------------------------------------------------------- */

static void create_with(struct api_req *r, const char *hash, json_t *unused)
{
    (void)unused;
    char id[ID_HEX + 1];
    const json_t *given = json_obj(r->body, "user");
    const char *domain = json_str(given, "domain_id");
    domain = domain != NULL ? domain : ident_default_domain(r);
    if (!ident_may(r, IDENT_CHANGE, domain)) {
        ident_forbidden(r, "identity:create_user");
        return;
    }
    json_auto_t *found = ident_read(r, DIR_DOMAIN, domain);
    if (found == NULL) {
        return;
    }
    ident_new_id(r, id);
    json_t *record =
        json_pack("{s:s,s:s,s:b,s:{}}", "id", id, "domain_id", domain, "enabled", 1, "options");
    copy_fields(given, record);
    if (hash != NULL) {
        (void)json_set_str(record, "password", hash);
    }
    json_t *commands = json_array();
    ident_depend_on(commands, DIR_DOMAIN, found);
    put_user(r, commands, record, "absent", 201);
}

void ident_user_create(struct api_req *r)
{
    const json_t *given;
    if (!ident_may_somewhere(r, IDENT_CHANGE, "identity:create_user") ||
        (given = ident_body(r, "user")) == NULL || !fields_ok(r, given, NULL) ||
        !ident_name_fresh(r, given, NULL)) {
        return;
    }
    if (json_str(given, "name") == NULL) {
        api_errorf(r, TSR_EINVAL, "'name' is a required property");
        return;
    }
    const char *password = password_of(given);
    if (password == NULL) {
        create_with(r, NULL, NULL);
        return;
    }
    ident_hash(r, password, NULL, create_with);
}

/* --- update --------------------------------------------------------------------------------- */

/* Whether the user has a role that allows more than an administrator of its domain may do. Each
 * role on the system does, because it reads everything. */
static bool is_mighty(struct api_req *r, const char *user)
{
    char prefix[IDENTITY_ID_MAX + 8];
    json_auto_t *grants = NULL;
    json_t *grant;
    struct meta_view *view = NULL;
    bool mighty = true; /* if it is unknown */
    size_t i;
    (void)snprintf(prefix, sizeof(prefix), "u:%.64s:", user);
    if (meta_view_open(r->o->meta, &view) == 0) {
        mighty = meta_dir_list(view, DIR_ASSIGNMENT, prefix, "", IDENT_LIST_MAX, &grants) != 0;
        meta_view_close(view);
    }
    json_array_foreach(grants, i, grant)
    {
        const struct identity_role *role = identity_role_find(json_str(grant, "role_id"));
        bool here = strcmp(json_str_or(grant, "domain_id", ""), r->caller.domain_id) == 0;
        bool system = json_str(grant, "system") != NULL;
        mighty = mighty || (role != NULL && !here &&
                            (system || role->bit == ROLE_ADMIN || role->bit == ROLE_SERVICE));
    }
    return mighty;
}

/* Returns the user if the caller may change it. An administrator of a domain may not change users
 * who administer more than that. */
static json_t *read_to_change(struct api_req *r, const char *action)
{
    json_t *record = ident_read_for(r, IDENT_CHANGE, action, DIR_USER, r->args[0]);
    if (record != NULL && !ident_may(r, IDENT_CHANGE, NULL) && is_mighty(r, r->args[0])) {
        json_decref(record);
        ident_forbidden(r, action);
        return NULL;
    }
    return record;
}

/* The record is read after the hash was made, so that others have little time to change it
 * meanwhile. */
static void update_with(struct api_req *r, const char *hash, json_t *unused)
{
    (void)unused;
    const json_t *given = json_obj(r->body, "user");
    json_t *record = read_to_change(r, "identity:update_user");
    if (record == NULL) {
        return;
    }
    const char *domain = json_str(given, "domain_id");
    if (domain != NULL && strcmp(domain, json_str_or(record, "domain_id", "")) != 0) {
        json_decref(record);
        api_errorf(r, TSR_EINVAL, "The domain of a user cannot be changed.");
        return;
    }
    bool was_enabled = json_bool(record, "enabled", true);
    bool disabled = was_enabled && !json_bool(given, "enabled", true);
    json_auto_t *commands = json_array();
    int rv = disabled || !was_enabled ? end_credentials(r, r->args[0], commands) : 0;
    if (rv != 0) {
        json_decref(record);
        api_error(r, rv, NULL);
        return;
    }
    /* null or empty: the user can no longer log in with a password */
    bool removed = hash == NULL && json_object_get(given, "password") != NULL;
    if (hash != NULL || removed || disabled) {
        identity_void_tokens(record, loop_wall_us(r->o->loop));
    }
    copy_fields(given, record);
    if (hash != NULL) {
        (void)json_set_str(record, "password", hash);
    } else if (removed) {
        (void)json_object_del(record, "password");
    }
    put_user(r, json_incref(commands), record, "present", 200);
}

void ident_user_update(struct api_req *r)
{
    json_auto_t *record = read_to_change(r, "identity:update_user");
    const json_t *given = record != NULL ? ident_body(r, "user") : NULL;
    bool ok = given != NULL && fields_ok(r, given, record) && ident_name_fresh(r, given, record);
    if (!ok) {
        return;
    }
    const char *password = password_of(given);
    if (password == NULL) {
        update_with(r, NULL, NULL);
        return;
    }
    ident_hash(r, password, NULL, update_with);
}

void ident_user_delete(struct api_req *r)
{
    char missing[ERR_MSG_SIZE];
    json_auto_t *record = read_to_change(r, "identity:delete_user");
    if (record == NULL) {
        return;
    }
    (void)snprintf(missing, sizeof(missing), "Could not find user: %.64s.", r->args[0]);
    ident_submit(r, &(struct ident_change){.command = ident_delete_checked(DIR_USER, record),
                                           .status = 204,
                                           .missing = missing});
}

/* --- own password --------------------------------------------------------------------------- */
/* The original password is checked like a login, and failures count towards the same limit.
 * The change is made from the record as it was before that check, so it cannot undo a reset that
 * an administrator makes meanwhile. */

struct password_op {
    struct identity_login req;
    struct api_req *r;
    json_t *body, *record;
    char client[API_CLIENT_TEXT];
};

static void store_password(struct api_req *r, const char *hash, json_t *record)
{
    (void)json_set_str(record, "password", hash);
    identity_void_tokens(record, loop_wall_us(r->o->loop));
    put_user(r, json_array(), json_incref(record), "present", 204);
}

static void original_checked(struct identity_login *req, int status, const struct err *err)
{
    struct password_op *op = req->arg;
    struct api_req *r = op->r;
    if (!api_release(r)) {
        if (status != 0) {
            api_error(r, status, err);
        } else if (ident_option_is_set(op->record, "lock_password")) {
            api_errorf(r, TSR_EINVAL,
                       "You cannot change your password, because your user has the option "
                       "lock_password. Ask an administrator to reset it.");
        } else {
            ident_hash(r, password_of(json_obj(r->body, "user")), op->record, store_password);
        }
    }
    json_decref(op->body);
    json_decref(op->record);
    free(op);
}

void ident_user_password(struct api_req *r)
{
    const json_t *given;
    if (!ident_self(r, r->args[0])) {
        ident_forbidden(r, "identity:change_password");
        return;
    }
    if ((given = ident_body(r, "user")) == NULL ||
        !ident_bytes_field(r, given, "password", PASSWORD_MAX)) {
        return;
    }
    const char *original = json_str(given, "original_password");
    if (original == NULL || password_of(given) == NULL) {
        api_errorf(r, TSR_EINVAL, "'password' and 'original_password' are required properties");
        return;
    }
    json_auto_t *record = ident_read(r, DIR_USER, r->args[0]);
    if (record == NULL) {
        return;
    }
    struct password_op *op = calloc(1, sizeof(*op));
    json_t *body =
        json_pack("{s:{s:{s:[s],s:{s:{s:s,s:s}}},s:s}}", "auth", "identity", "methods", "password",
                  "password", "user", "id", r->args[0], "password", original, "scope", "unscoped");
    if (op == NULL || body == NULL) {
        free(op);
        json_decref(body);
        api_error(r, TSR_ENOMEM, NULL);
        return;
    }
    op->r = r;
    op->body = body;
    op->record = json_incref(record);
    op->req.loop = r->o->loop;
    op->req.body = body;
    api_client(r, op->client);
    op->req.client = op->client;
    op->req.cb = original_checked;
    op->req.arg = op;
    api_hold(r);
    identity_login_start(r->o->identity, &op->req);
}
