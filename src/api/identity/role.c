/* Roles (there are four fixed ones, which everybody may see), and who has which role where. */
#include "api/identity/face.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/str.h"
#include "tessera/meta/directory.h"

/* --- roles ---------------------------------------------------------------------------------- */

static json_t *role_json(struct api_req *r, const struct identity_role *role)
{
    return json_pack("{s:s,s:s,s:n,s:n,s:{},s:o}", "id", role->id, "name", role->name, "domain_id",
                     "description", "options", "links", ident_links(r, "roles", role->id));
}

void ident_role_list(struct api_req *r)
{
    const char *domain = api_param(r, "domain_id");
    json_t *list = json_array();
    for (size_t i = 0; i < IDENTITY_ROLES; i++) {
        /* "domain_id=" asks for roles without a domain, and all of ours are. */
        if (ident_filter_text(r, "name", identity_role_table[i].name) &&
            (domain == NULL || domain[0] == '\0')) {
            (void)json_array_append_new(list, role_json(r, &identity_role_table[i]));
        }
    }
    ident_reply_list(r, "roles", list);
}

void ident_role_get(struct api_req *r)
{
    const struct identity_role *role = identity_role_find(r->args[0]);
    if (role == NULL) {
        ident_not_found(r, "role", r->args[0]);
        return;
    }
    ident_reply_one(r, 200, "role", role_json(r, role));
}

static json_t *role_brief(struct api_req *r, const struct identity_role *role)
{
    return json_pack("{s:s,s:s,s:o}", "id", role->id, "name", role->name, "links",
                     ident_links(r, "roles", role->id));
}

/* {"prior_role", "implies"}: only the next role, which may imply others. */
static json_t *inference_json(struct api_req *r, const struct identity_role *role)
{
    json_t *implies = json_array();
    for (size_t i = 0; i < IDENTITY_ROLES; i++) {
        const struct identity_role *each = &identity_role_table[i];
        if (identity_roles_implied(each->bit) == (identity_roles_implied(role->bit) & ~role->bit)) {
            (void)json_array_append_new(implies, role_brief(r, each));
        }
    }
    return json_pack("{s:o,s:o}", "prior_role", role_brief(r, role), "implies", implies);
}

void ident_role_implies(struct api_req *r)
{
    const struct identity_role *role = identity_role_find(r->args[0]);
    if (role == NULL) {
        ident_not_found(r, "role", r->args[0]);
        return;
    }
    ident_reply_one(r, 200, "role_inference", inference_json(r, role));
}

/* Without the roles that imply none. */
void ident_role_inferences(struct api_req *r)
{
    json_t *list = json_array();
    for (size_t i = 0; i < IDENTITY_ROLES; i++) {
        const struct identity_role *role = &identity_role_table[i];
        if (identity_roles_implied(role->bit) != role->bit) {
            (void)json_array_append_new(list, inference_json(r, role));
        }
    }
    ident_reply_one(r, 200, "role_inferences", list);
}

/* --- grants --------------------------------------------------------------------------------- */
/* /{projects|domains}/{target}/users/{u}/roles[/{r}], /system/users/{u}/roles[/{r}] */

struct grant {
    enum caller_scope scope;
    const char *target, *user, *role; /* role NULL: all */
};

static struct grant grant_of(const struct api_req *r)
{
    const char *where = r->segments.segment[2];
    if (strcmp(where, "system") == 0) {
        return (struct grant){SCOPE_SYSTEM, "all", r->args[0], r->args[1]};
    }
    return (struct grant){strcmp(where, "projects") == 0 ? SCOPE_PROJECT : SCOPE_DOMAIN, r->args[0],
                          r->args[1], r->args[2]};
}

/* An administrator of a domain gives and takes only member and reader there, because an
 * administrator of a project administers the whole service. */
static bool role_allowed(const struct api_req *r, enum ident_right right, const char *id)
{
    const struct identity_role *role = identity_role_find(id);
    return right == IDENT_READ || role == NULL || role->bit == ROLE_MEMBER ||
           role->bit == ROLE_READER || ident_may(r, IDENT_CHANGE, NULL);
}

/* Both the user and the target must be where the caller has the right. So an administrator of one
 * domain gives no roles in it to users of others. False: the reply was made. */
static bool ends_known(struct api_req *r, struct meta_view *view, enum ident_right right,
                       const struct grant *g)
{
    if (g->scope != SCOPE_SYSTEM) {
        enum dir_kind kind = g->scope == SCOPE_PROJECT ? DIR_PROJECT : DIR_DOMAIN;
        json_auto_t *target = ident_get_for(r, view, right, kind, g->target);
        if (target == NULL) {
            return false;
        }
    }
    json_auto_t *user = ident_get_for(r, view, right, DIR_USER, g->user);

    return user != NULL;
}

/* Whether target, user and role exist, and the caller may ask for @action there. If not, the reply
 * was made. */
static bool grant_known(struct api_req *r, enum ident_right right, const char *action,
                        const struct grant *g)
{
    if (!ident_may_somewhere(r, right, action)) {
        return false;
    }
    if (g->scope == SCOPE_SYSTEM && !ident_may(r, right, NULL)) {
        ident_forbidden(r, action);
        return false;
    }
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return false;
    }
    bool known = ends_known(r, view, right, g);
    meta_view_close(view);
    if (known && g->role != NULL && identity_role_find(g->role) == NULL) {
        ident_not_found(r, "role", g->role);
        return false;
    }
    if (known && !role_allowed(r, right, g->role)) {
        ident_forbidden(r, action);
        return false;
    }
    return known;
}

/* A credential with a role that its user does not have is invalid, and must stay so when the role
 * is given again. So such credentials are deleted first. Hosts of the first release left some
 * behind. */
static int end_dead(struct meta_view *view, const struct grant *g, json_t *commands)
{
    unsigned roles = 0;
    if (g->scope != SCOPE_PROJECT) {
        return 0;
    }
    int rv = identity_roles_assigned(view, g->user, g->scope, g->target, &roles);
    return rv != 0 ? rv
                   : ident_appcred_end(view, g->user, g->target, identity_roles_implied(roles),
                                       commands);
}

/* An assignment that outlived its user or its target could no longer be revoked. TSR_ENOENT: one of
 * them was deleted since the check. */
static int depend_on_ends(struct meta_view *view, const struct grant *g, json_t *commands)
{
    json_auto_t *user = NULL, *target = NULL;
    enum dir_kind kind = g->scope == SCOPE_PROJECT ? DIR_PROJECT : DIR_DOMAIN;
    int rv = meta_dir_get(view, DIR_USER, g->user, &user);
    if (rv != 0) {
        return rv;
    }
    ident_depend_on(commands, DIR_USER, user);
    if (g->scope != SCOPE_SYSTEM && (rv = meta_dir_get(view, kind, g->target, &target)) == 0) {
        ident_depend_on(commands, kind, target);
    }
    return rv;
}

void ident_grant_put(struct api_req *r)
{
    char id[ASSIGNMENT_ID_MAX];
    struct grant g = grant_of(r);
    struct meta_view *view;
    if (!grant_known(r, IDENT_CHANGE, "identity:create_grant", &g) ||
        (view = api_view(r)) == NULL) {
        return;
    }
    json_t *commands = json_array();
    int rv = depend_on_ends(view, &g, commands);
    if (rv == 0) {
        rv = end_dead(view, &g, commands);
    }
    meta_view_close(view);
    if (rv != 0) {
        json_decref(commands);
        api_error(r, rv, NULL);
        return;
    }
    identity_assignment_id(g.user, g.scope, g.target, g.role, id);
    const char *key = g.scope == SCOPE_PROJECT  ? "project_id"
                      : g.scope == SCOPE_DOMAIN ? "domain_id"
                                                : "system";
    json_t *value = json_pack("{s:s,s:s,s:s}", "user_id", g.user, key, g.target, "role_id", g.role);
    (void)json_array_append_new(commands, ident_put(DIR_ASSIGNMENT, id, value, "any"));
    ident_submit(r, &(struct ident_change){
                        .command = ident_batch(commands), .status = 204, .several = true});
}

static void grant_missing(const struct grant *g, char out[ERR_MSG_SIZE])
{
    (void)snprintf(out, ERR_MSG_SIZE,
                   "Could not find role assignment with role: %.40s, user or group: %.40s, "
                   "project, domain, or system: %.40s.",
                   g->role, g->user, g->target);
}

void ident_grant_head(struct api_req *r)
{
    char id[ASSIGNMENT_ID_MAX], missing[ERR_MSG_SIZE];
    struct grant g = grant_of(r);
    struct meta_view *view;
    json_auto_t *record = NULL;
    if (!grant_known(r, IDENT_READ, "identity:check_grant", &g) || (view = api_view(r)) == NULL) {
        return;
    }
    identity_assignment_id(g.user, g.scope, g.target, g.role, id);
    int rv = meta_dir_get(view, DIR_ASSIGNMENT, id, &record);
    meta_view_close(view);
    if (rv == TSR_ENOENT) {
        grant_missing(&g, missing);
        api_errorf(r, rv, "%s", missing);
    } else if (rv != 0) {
        api_error(r, rv, NULL);
    } else {
        api_empty(r, 204);
    }
}

/* Also deletes all of the user's application credentials for the project, whichever role is taken
 * away, as Keystone does. Their tokens end with them. */
void ident_grant_delete(struct api_req *r)
{
    char id[ASSIGNMENT_ID_MAX], missing[ERR_MSG_SIZE];
    struct grant g = grant_of(r);
    struct meta_view *view;
    json_auto_t *record = NULL;
    if (!grant_known(r, IDENT_CHANGE, "identity:revoke_grant", &g) ||
        (view = api_view(r)) == NULL) {
        return;
    }
    json_t *commands = json_array();
    identity_assignment_id(g.user, g.scope, g.target, g.role, id);
    /* If there is no such grant, the log knows whether an earlier copy of this request deleted
     * it. */
    int rv = meta_dir_get(view, DIR_ASSIGNMENT, id, &record);
    bool there = rv == 0;
    if (there && g.scope == SCOPE_PROJECT) {
        rv = ident_appcred_end(view, g.user, g.target, 0, commands);
    }
    meta_view_close(view);
    if (rv != 0 && rv != TSR_ENOENT) {
        json_decref(commands);
        api_error(r, rv, NULL);
        return;
    }
    grant_missing(&g, missing);
    (void)json_array_append_new(commands, ident_delete(DIR_ASSIGNMENT, id));
    ident_submit(r, &(struct ident_change){.command = ident_batch(commands),
                                           .status = 204,
                                           .missing = missing,
                                           .several = there});
}

void ident_grant_list(struct api_req *r)
{
    char id[ASSIGNMENT_ID_MAX];
    struct grant g = grant_of(r);
    struct meta_view *view;
    json_auto_t *grants = NULL;
    json_t *grant;
    size_t i;
    if (!grant_known(r, IDENT_READ, "identity:list_grants", &g) || (view = api_view(r)) == NULL) {
        return;
    }
    identity_assignment_id(g.user, g.scope, g.target, NULL, id);
    int rv = meta_dir_list(view, DIR_ASSIGNMENT, id, "", IDENT_LIST_MAX, &grants);
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, NULL);
        return;
    }
    json_t *list = json_array();
    json_array_foreach(grants, i, grant)
    {
        const struct identity_role *role = identity_role_find(json_str(grant, "role_id"));
        if (role != NULL) {
            (void)json_array_append_new(list, role_json(r, role));
        }
    }
    ident_reply_list(r, "roles", list);
}

/* --- GET /role_assignments ------------------------------------------------------------------ */

static bool is_flag(const struct api_req *r, const char *name)
{
    const char *value = api_param(r, name);
    return value != NULL && !str_ieq(value, "false") && strcmp(value, "0") != 0;
}

/* Callers with rights in one domain see the roles on the domain and on its projects. */
static bool ends_seen(const struct api_req *r, struct meta_view *view, const json_t *grant)
{
    json_auto_t *project = NULL, *user = NULL;
    const char *domain = json_str(grant, "domain_id"), *id = json_str(grant, "project_id");
    if (ident_may(r, IDENT_READ, NULL)) {
        return true;
    }
    if (id != NULL && meta_dir_get(view, DIR_PROJECT, id, &project) == 0) {
        domain = json_str_or(project, "domain_id", "default");
    }
    return ident_may(r, IDENT_READ, domain) &&
           meta_dir_get(view, DIR_USER, json_str_or(grant, "user_id", ""), &user) == 0 &&
           ident_may(r, IDENT_READ, json_str_or(user, "domain_id", "default"));
}

/* There are no groups, and no inherited roles. */
static bool scope_wanted(const struct api_req *r, const json_t *grant)
{
    const char *system = api_param(r, "scope.system");
    return ident_filter_text(r, "scope.project.id", json_str(grant, "project_id")) &&
           ident_filter_text(r, "scope.domain.id", json_str(grant, "domain_id")) &&
           (system == NULL || json_str(grant, "system") != NULL) &&
           ident_filter_text(r, "group.id", NULL) &&
           ident_filter_text(r, "scope.OS-INHERIT:inherited_to", NULL);
}

/* {"id"[, "name", "domain": {"id", "name"}]} */
static json_t *named(struct meta_view *view, enum dir_kind kind, const char *id, bool names)
{
    json_t *out = json_pack("{s:s}", "id", id);
    json_auto_t *record = NULL, *domain = NULL;
    if (!names || meta_dir_get(view, kind, id, &record) != 0) {
        return out;
    }
    (void)json_set_str(out, "name", json_str_or(record, "name", ""));
    const char *domain_id = json_str(record, "domain_id");
    if (domain_id != NULL && meta_dir_get(view, DIR_DOMAIN, domain_id, &domain) == 0) {
        (void)json_object_set_new(
            out, "domain",
            json_pack("{s:s,s:s}", "id", domain_id, "name", json_str_or(domain, "name", "")));
    }
    return out;
}

/* Keystone's assignments have no id. Here pages use it. */
static json_t *assignment_json(struct api_req *r, struct meta_view *view, const json_t *grant,
                               const struct identity_role *role)
{
    bool names = is_flag(r, "include_names");
    char url[IDENT_URL_MAX], link[IDENT_URL_MAX + 256], id[ASSIGNMENT_ID_MAX];
    const char *user = json_str_or(grant, "user_id", ""), *project = json_str(grant, "project_id");
    const char *domain = json_str(grant, "domain_id");
    json_t *scope =
        project != NULL  ? json_pack("{s:o}", "project", named(view, DIR_PROJECT, project, names))
        : domain != NULL ? json_pack("{s:o}", "domain", named(view, DIR_DOMAIN, domain, names))
                         : json_pack("{s:{s:b}}", "system", "all", 1);
    json_t *role_value = json_pack("{s:s}", "id", role->id);
    if (names) {
        (void)json_set_str(role_value, "name", role->name);
    }
    identity_assignment_id(user,
                           project != NULL  ? SCOPE_PROJECT
                           : domain != NULL ? SCOPE_DOMAIN
                                            : SCOPE_SYSTEM,
                           project != NULL ? project : domain, role->id, id);
    ident_url(r, url);
    (void)snprintf(link, sizeof(link), "%s/%s%s/users/%.64s/roles/%.64s", url,
                   project != NULL  ? "projects/"
                   : domain != NULL ? "domains/"
                                    : "system",
                   project != NULL  ? project
                   : domain != NULL ? domain
                                    : "",
                   user, role->id);
    return json_pack("{s:s,s:o,s:o,s:o,s:{s:s}}", "id", id, "role", role_value, "user",
                     named(view, DIR_USER, user, names), "scope", scope, "links", "assignment",
                     link);
}

/* Whether the caller asks for its own roles: "role assignment list --auth-user". */
static bool asks_for_own(const struct api_req *r)
{
    const char *user = api_param(r, "user.id");
    return user != NULL && ident_self(r, user);
}

/* With "effective", adds the roles that this one implies, too. */
static int assignment_listed(struct api_req *r, struct meta_view *view, const json_t *grant,
                             json_t *items)
{
    const struct identity_role *role = identity_role_find(json_str(grant, "role_id"));
    if ((!asks_for_own(r) && !ends_seen(r, view, grant)) || role == NULL ||
        !scope_wanted(r, grant)) {
        return 0;
    }
    unsigned roles = is_flag(r, "effective") ? identity_roles_implied(role->bit) : role->bit;
    int rv = 0;
    for (size_t i = 0; i < IDENTITY_ROLES && rv == 0; i++) {
        const struct identity_role *each = &identity_role_table[i];
        if ((roles & each->bit) != 0 && ident_filter_text(r, "role.id", each->id)) {
            rv = ident_add(items, assignment_json(r, view, grant, each));
        }
    }
    return rv;
}

void ident_assignment_list(struct api_req *r)
{
    const char *user = api_param(r, "user.id");
    struct ident_source from = {.kind = DIR_ASSIGNMENT};
    if (!asks_for_own(r) && !ident_may_somewhere(r, IDENT_READ, "identity:list_role_assignments")) {
        return;
    }
    if (user != NULL) {
        (void)snprintf(from.prefix, sizeof(from.prefix), "u:%.64s:", user);
    } else {
        from.part = api_param(r, "scope.project.id");
    }
    ident_long_list(r, "role_assignments", &from, assignment_listed);
}
