/* Application credentials: a secret of one user for one project, with some of the user's roles
 * there. Only the user makes them. The user and administrators can list and delete them, and
 * readers of the system can list them. The secret is shown once. A token from a credential can
 * neither make nor delete credentials, unless its credential is unrestricted. */
#include "api/identity/face.h"

#include <stdio.h>
#include <string.h>

#include "api/request.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/meta/directory.h"

enum { SECRET_BYTES = 48 };
/* A command has a limited size, and tenants must not be able to keep their project from being
 * deleted. Further credentials stay listed, but nobody can log in with them. */
enum { ENDED_WITH_PROJECT_MAX = 4096 };

static json_t *appcred_json(struct api_req *r, const json_t *record)
{
    char expires[TIME_TEXT], url[IDENT_URL_MAX], link[IDENT_URL_MAX + 200];
    const char *id = json_str_or(record, "id", ""), *user = json_str_or(record, "user_id", "");
    int64_t expires_us = json_int(record, "expires_at", 0);
    json_t *roles = json_array(), *item;
    size_t i;
    json_array_foreach(json_arr(record, "roles"), i, item)
    {
        const struct identity_role *role = identity_role_find(json_string_value(item));
        if (role != NULL) {
            (void)json_array_append_new(
                roles, json_pack("{s:s,s:s,s:n}", "id", role->id, "name", role->name, "domain_id"));
        }
    }
    /* Without the Z that all other times have, because Keystone leaves it out here and clients rely
     * on that. */
    time_format_micros(expires_us, expires);
    expires[strcspn(expires, "Z")] = 0;
    ident_url(r, url);
    (void)snprintf(link, sizeof(link), "%s/users/%.64s/application_credentials/%.64s", url, user,
                   id);
    json_t *shown =
        json_pack("{s:s,s:s,s:s?,s:s,s:s,s:o,s:s?,s:b,s:{s:s}}", "id", id, "name",
                  json_str_or(record, "name", ""), "description", json_str(record, "description"),
                  "project_id", json_str_or(record, "project_id", ""), "user_id", user, "roles",
                  roles, "expires_at", expires_us != 0 ? expires : NULL, "unrestricted",
                  json_bool(record, "unrestricted", false), "links", "self", link);
    if (json_arr(record, "access_rules") != NULL) {
        (void)json_object_set(shown, "access_rules", json_object_get(record, "access_rules"));
    }
    return shown;
}

/* --- reading -------------------------------------------------------------------------------- */

static int appcred_listed(struct api_req *r, struct meta_view *view, const json_t *record,
                          json_t *items)
{
    (void)view;
    bool wanted = ident_filter_text(r, "name", json_str(record, "name"));
    return wanted ? ident_add(items, appcred_json(r, record)) : 0;
}

void ident_appcred_list(struct api_req *r)
{
    if (ident_self(r, r->args[0]) ||
        ident_system_reader(r, "identity:list_application_credentials")) {
        ident_long_list(r, "application_credentials",
                        &(struct ident_source){.kind = DIR_APPCRED, .owner = r->args[0]},
                        appcred_listed);
    }
}

/* Returns the record if it belongs to that user. Otherwise replies and returns NULL. */
static json_t *read_own(struct api_req *r)
{
    json_t *record = ident_read(r, DIR_APPCRED, r->args[1]);
    if (record != NULL && strcmp(json_str_or(record, "user_id", ""), r->args[0]) != 0) {
        json_decref(record);
        ident_not_found(r, "application credential", r->args[1]);
        return NULL;
    }
    return record;
}

void ident_appcred_get(struct api_req *r)
{
    json_auto_t *record = NULL;
    if ((!ident_self(r, r->args[0]) &&
         !ident_system_reader(r, "identity:get_application_credential")) ||
        (record = read_own(r)) == NULL) {
        return;
    }
    json_t *shown = appcred_json(r, record);
    ident_reply_one(r, 200, "application_credential", shown);
}

/* --- changing ------------------------------------------------------------------------------- */

/* The ids of the requested roles, all of which the caller must have. If none are named, these are
 * the caller's own roles. */
static json_t *wanted_roles(struct api_req *r, const json_t *given)
{
    unsigned want = 0;
    const json_t *asked = json_arr(given, "roles"), *item;
    size_t i;
    json_array_foreach(asked, i, item)
    {
        const char *id = json_str(item, "id"), *name = json_str(item, "name");
        unsigned bit = 0;
        for (size_t k = 0; k < IDENTITY_ROLES; k++) {
            const struct identity_role *role = &identity_role_table[k];
            bool fits = id != NULL ? strcmp(id, role->id) == 0
                                   : name != NULL && strcmp(name, role->name) == 0;
            bit |= fits ? role->bit : 0;
        }
        if (bit == 0 || (r->caller.roles & bit) == 0) {
            api_errorf(r, TSR_EINVAL, "Invalid application credential: a role that is not yours.");
            return NULL;
        }
        want |= bit;
    }
    want = want != 0 ? want : r->caller.roles;
    json_t *roles = json_array();
    for (size_t k = 0; k < IDENTITY_ROLES; k++) {
        if ((want & identity_role_table[k].bit) != 0) {
            (void)json_array_append_new(roles, json_string(identity_role_table[k].id));
        }
    }
    return roles;
}

static bool fields_ok(struct api_req *r, const json_t *given, int64_t *expires_out)
{
    const char *expires = json_str(given, "expires_at");
    *expires_out = 0;
    if (!ident_name_field(r, given, IDENTITY_NAME_MAX) || !ident_name_fresh(r, given, NULL) ||
        !ident_bytes_field(r, given, "secret", 4096) ||
        !ident_text_field(r, given, "description", 4096) ||
        !ident_text_field(r, given, "expires_at", 64) ||
        !ident_bool_field(r, given, "unrestricted")) {
        return false;
    }
    if (json_str_or(given, "name", "")[0] == '\0') {
        api_errorf(r, TSR_EINVAL, "'name' is a required property");
        return false;
    }
    if (expires != NULL &&
        (time_parse(expires, expires_out) != 0 || *expires_out <= loop_wall_us(r->o->loop))) {
        api_errorf(r, TSR_EINVAL, "Invalid input for field 'expires_at'.");
        return false;
    }
    return ident_access_fields_ok(r, given);
}

/* An empty secret would let everybody in, so it counts as none, as in Keystone.
 * The request's body keeps the plain secret, and the reply takes it from there. */
static const char *chosen_secret(struct api_req *r, json_t *given)
{
    uint8_t random[SECRET_BYTES];
    char text[SECRET_BYTES / 3 * 4 + 1];
    if (json_str_or(given, "secret", "")[0] == '\0') {
        loop_random(r->o->loop, random, sizeof(random));
        base64url_encode(random, sizeof(random), text);
        (void)json_set_str(given, "secret", text);
    }
    return json_str(given, "secret");
}

/* The caller may have been disabled while the secret was hashed, or may be before the command is
 * applied. So the command depends on the entries behind the caller's token, and the token is
 * checked again after they were read. False: the reply was made. */
static bool depend_on_caller(struct api_req *r, json_t *commands)
{
    const struct {
        enum dir_kind kind;
        const char *id;
    } parents[] = {{DIR_USER, r->caller.user_id},
                   {DIR_PROJECT, r->caller.project_id},
                   {DIR_APPCRED, r->caller.appcred_id}};
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return false;
    }
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < array_len(parents) && parents[i].id[0] != '\0'; i++) {
        json_auto_t *record = NULL;
        rv = meta_dir_get(view, parents[i].kind, parents[i].id, &record);
        if (rv == 0) {
            ident_depend_on(commands, parents[i].kind, record);
        }
    }
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv == TSR_ENOENT ? TSR_EUNAUTHORIZED : rv, NULL);
        return false;
    }
    return api_token_again(r);
}

static void create_with(struct api_req *r, const char *hash, json_t *unused)
{
    (void)unused;
    char id[ID_HEX + 1], conflict[ERR_MSG_SIZE];
    const json_t *given = json_obj(r->body, "application_credential");
    const char *name = json_str_or(given, "name", "");
    int64_t expires = 0;
    json_auto_t *commands = json_array(), *rules = NULL, *puts = NULL;
    if (!depend_on_caller(r, commands) || !fields_ok(r, given, &expires) ||
        !ident_access_rules(r, given, &rules, &puts)) {
        return;
    }
    json_t *roles = wanted_roles(r, given);
    if (roles == NULL) {
        return;
    }
    ident_new_id(r, id);
    json_t *record = json_pack("{s:s,s:s,s:s,s:s,s:s,s:s,s:s?,s:o,s:b}", "id", id, "name", name,
                               "domain", r->caller.user_id, "user_id", r->caller.user_id,
                               "project_id", r->caller.project_id, "secret", hash, "description",
                               json_str(given, "description"), "roles", roles, "unrestricted",
                               json_bool(given, "unrestricted", false));
    if (expires != 0) {
        (void)json_set_int(record, "expires_at", expires);
    }
    if (rules != NULL) {
        (void)json_object_set(record, "access_rules", rules);
        (void)json_array_extend(commands, puts);
    }
    json_t *shown = appcred_json(r, record);
    (void)json_set_str(shown, "secret", json_str(given, "secret"));
    (void)snprintf(conflict, sizeof(conflict),
                   "Conflict occurred attempting to store application credential - Duplicate entry "
                   "found with name %.64s.",
                   name);
    (void)json_array_append_new(commands, ident_put(DIR_APPCRED, id, record, "absent"));
    ident_submit(
        r, &(struct ident_change){.command = ident_batch(json_incref(commands)),
                                  .several = true,
                                  .status = 201,
                                  .secret = true,
                                  .reply = json_pack("{s:o}", "application_credential", shown),
                                  .conflict = conflict});
}

void ident_appcred_create(struct api_req *r)
{
    json_t *given;
    int64_t expires;
    if (!ident_self(r, r->args[0]) || r->caller.scope != SCOPE_PROJECT || ident_appcred_bound(r)) {
        ident_forbidden(r, "identity:create_application_credential");
        return;
    }
    if ((given = ident_body(r, "application_credential")) == NULL) {
        return;
    }
    json_auto_t *roles = fields_ok(r, given, &expires) ? wanted_roles(r, given) : NULL;
    if (roles == NULL) {
        return;
    }
    const char *secret = chosen_secret(r, given);
    if (secret == NULL) {
        api_error(r, TSR_ENOMEM, NULL);
        return;
    }
    ident_hash(r, secret, NULL, create_with);
}

void ident_appcred_delete(struct api_req *r)
{
    static const char action[] = "identity:delete_application_credential";
    if (!ident_self(r, r->args[0]) && !ident_admin(r, action)) {
        return;
    }
    if (ident_appcred_bound(r)) {
        ident_forbidden(r, action);
        return;
    }
    json_auto_t *record = read_own(r);
    if (record == NULL) {
        return;
    }
    ident_submit(
        r, &(struct ident_change){.command = ident_delete(DIR_APPCRED, r->args[1]), .status = 204});
}

/* --- their end with a role or a project ----------------------------------------------------- */

static unsigned roles_named(const json_t *record)
{
    unsigned roles = 0;
    const json_t *item;
    size_t i;
    json_array_foreach(json_arr(record, "roles"), i, item)
    {
        const struct identity_role *role = identity_role_find(json_string_value(item));
        roles |= role != NULL ? role->bit : 0;
    }
    return roles;
}

int ident_appcred_end(struct meta_view *view, const char *user, const char *project, unsigned roles,
                      json_t *commands)
{
    json_auto_t *own = NULL;
    json_t *record;
    size_t i;
    int rv = meta_dir_in(view, DIR_APPCRED, user, &own);
    json_array_foreach(own, i, record)
    {
        bool there = project == NULL || strcmp(json_str_or(record, "project_id", ""), project) == 0;
        if (there && (roles == 0 || (roles_named(record) & ~roles) != 0)) {
            (void)json_array_append_new(commands,
                                        ident_delete(DIR_APPCRED, json_str_or(record, "id", "")));
        }
    }
    return rv;
}

int ident_appcred_end_project(struct meta_view *view, const char *project, json_t *commands)
{
    json_auto_t *found = NULL;
    json_t *record;
    size_t i;
    int rv = meta_dir_with(view, DIR_APPCRED, project, &found);
    json_array_foreach(found, i, record)
    {
        if (json_array_size(commands) < ENDED_WITH_PROJECT_MAX &&
            strcmp(json_str_or(record, "project_id", ""), project) == 0) {
            (void)json_array_append_new(commands,
                                        ident_delete(DIR_APPCRED, json_str_or(record, "id", "")));
        }
    }
    return rv;
}
