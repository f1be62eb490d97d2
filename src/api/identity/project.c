/* Projects. A member sees its own projects. Requests for others get 403 even if there is no such
 * project, because clients then use the given text as a project id. */
#include "api/identity/face.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/meta/directory.h"

enum { TAGS_MAX = 80, TAG_CHARACTERS_MAX = 255 };

json_t *ident_project_json(struct api_req *r, const json_t *record)
{
    const char *id = json_str_or(record, "id", "");
    const char *domain = json_str_or(record, "domain_id", "default");
    json_t *tags = json_arr(record, "tags"), *options = json_obj(record, "options");
    json_t *shown = json_pack("{s:s,s:s,s:s,s:s,s:b,s:s,s:b,s:o,s:o,s:o}", "id", id, "name",
                              json_str_or(record, "name", ""), "domain_id", domain, "description",
                              json_str_or(record, "description", ""), "enabled",
                              json_bool(record, "enabled", true), "parent_id", domain, "is_domain",
                              0, "tags", tags != NULL ? json_incref(tags) : json_array(), "options",
                              options != NULL ? json_incref(options) : json_object(), "links",
                              ident_links(r, "projects", id));
    ident_extra_show(record, shown);
    return shown;
}

/* --- reading -------------------------------------------------------------------------------- */

static bool has_tag(const json_t *project, const char *tag, size_t size)
{
    const json_t *item;
    size_t i;
    json_array_foreach(json_arr(project, "tags"), i, item)
    {
        if (json_string_length(item) == size && memcmp(json_string_value(item), tag, size) == 0) {
            return true;
        }
    }
    return false;
}

/* "a,b": counts the tags in the list, and how many of them the project has. */
static void count_tags(const json_t *project, const char *list, size_t *named, size_t *found)
{
    *named = *found = 0;
    while (*list != '\0') {
        size_t size = strcspn(list, ",");
        *named += 1;
        *found += has_tag(project, list, size);
        list += size + (list[size] == ',');
    }
}

static bool tags_wanted(const struct api_req *r, const json_t *project)
{
    static const struct {
        const char *param;
        bool all, negate;
    } filters[] = {{"tags", true, false},
                   {"tags-any", false, false},
                   {"not-tags", true, true},
                   {"not-tags-any", false, true}};
    for (size_t i = 0; i < array_len(filters); i++) {
        const char *list = api_param(r, filters[i].param);
        size_t named, found;
        if (list == NULL) {
            continue;
        }
        count_tags(project, list, &named, &found);
        if ((filters[i].all ? found == named : found > 0) == filters[i].negate) {
            return false;
        }
    }
    return true;
}

/* Callers with rights in one domain see its projects. */
static int project_listed(struct api_req *r, struct meta_view *view, const json_t *record,
                          json_t *items)
{
    (void)view;
    const char *domain = json_str_or(record, "domain_id", "default");
    bool wanted = ident_may(r, IDENT_READ, domain) && ident_filter_text(r, "domain_id", domain) &&
                  ident_filter_bool(r, "enabled", json_bool(record, "enabled", true)) &&
                  ident_filter_bool(r, "is_domain", false) &&
                  ident_filter_text(r, "parent_id", domain) && tags_wanted(r, record);
    return wanted ? ident_add(items, ident_project_json(r, record)) : 0;
}

void ident_project_list(struct api_req *r)
{
    if (ident_may_somewhere(r, IDENT_READ, "identity:list_projects")) {
        ident_list_named(r, DIR_PROJECT, "projects", project_listed);
    }
}

/* A project is visible to its members, and to callers who may read in its domain. TSR_ENOENT: it is
 * not visible to this caller. */
static int check_shown(struct api_req *r, struct meta_view *view, const json_t *project)
{
    const char *id = json_str_or(project, "id", "");
    unsigned roles = 0;
    if (strcmp(r->caller.project_id, id) == 0 ||
        ident_may(r, IDENT_READ, json_str_or(project, "domain_id", "default"))) {
        return 0;
    }
    int rv = r->caller.user_id[0] != '\0'
                 ? identity_roles_assigned(view, r->caller.user_id, SCOPE_PROJECT, id, &roles)
                 : 0;
    return rv != 0 || roles != 0 ? rv : TSR_ENOENT;
}

int ident_project_shown(struct api_req *r, struct meta_view *view, const char *id, json_t **out)
{
    json_auto_t *project = NULL;
    int rv = meta_dir_get(view, DIR_PROJECT, id, &project);
    if (rv != 0) {
        return rv;
    }
    rv = check_shown(r, view, project);
    if (rv != 0) {
        return rv;
    }
    *out = json_incref(project);
    return 0;
}

json_t *ident_project_read(struct api_req *r, const char *action)
{
    const char *id = r->args[0];
    json_t *record = NULL;
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return NULL;
    }
    int rv = ident_project_shown(r, view, id, &record);
    meta_view_close(view);
    if (rv == TSR_ENOENT) {
        if (ident_may_somewhere(r, IDENT_READ, action)) {
            ident_not_found(r, "project", id);
        }
    } else if (rv != 0) {
        api_error(r, rv, NULL);
    }
    return rv == 0 ? record : NULL;
}

/* The domain is the only project above, and there are none below. The lists have only projects on
 * which the user has a role, so they are empty. */
static void add_relatives(struct api_req *r, const char *domain, json_t *project)
{
    if (api_param(r, "parents_as_list") != NULL) {
        (void)json_object_set_new(project, "parents", json_array());
    } else if (api_param(r, "parents_as_ids") != NULL) {
        (void)json_object_set_new(project, "parents", json_pack("{s:n}", domain));
    }
    if (api_param(r, "subtree_as_list") != NULL) {
        (void)json_object_set_new(project, "subtree", json_array());
    } else if (api_param(r, "subtree_as_ids") != NULL) {
        (void)json_object_set_new(project, "subtree", json_null());
    }
}

void ident_project_get(struct api_req *r)
{
    json_auto_t *record = ident_project_read(r, "identity:get_project");
    if (record != NULL) {
        json_t *project = ident_project_json(r, record);
        add_relatives(r, json_str_or(record, "domain_id", "default"), project);
        ident_reply_one(r, 200, "project", project);
    }
}

struct ident_source ident_grants_on_projects(const char *user)
{
    struct ident_source from = {.kind = DIR_ASSIGNMENT};
    (void)snprintf(from.prefix, sizeof(from.prefix), "u:%.64s:p:", user);
    return from;
}

/* A user may have several roles on a project, which is shown for the first of them. */
static int is_first(struct meta_view *view, const json_t *grant, bool *out)
{
    char same[ASSIGNMENT_ID_MAX];
    json_auto_t *first = NULL;
    identity_assignment_id(json_str_or(grant, "user_id", ""), SCOPE_PROJECT,
                           json_str_or(grant, "project_id", ""), NULL, same);
    int rv = meta_dir_list(view, DIR_ASSIGNMENT, same, "", 1, &first);
    *out =
        strcmp(json_str_or(json_array_get(first, 0), "id", ""), json_str_or(grant, "id", "")) == 0;
    return rv;
}

int ident_granted_project(struct api_req *r, struct meta_view *view, const json_t *grant,
                          bool (*wanted)(struct api_req *r, const json_t *project), json_t *items)
{
    json_auto_t *project = NULL;
    bool first = false;
    int rv = is_first(view, grant, &first);
    if (rv != 0 || !first) {
        return rv;
    }
    rv = meta_dir_get(view, DIR_PROJECT, json_str_or(grant, "project_id", ""), &project);
    if (rv == 0 && wanted(r, project)) {
        rv = ident_add(items, ident_project_json(r, project));
    }
    return rv == TSR_ENOENT ? 0 : rv; /* deleted, and its grants are about to go */
}

static bool looks_like_id(const char *text)
{
    return uuid_valid(text) ||
           (strlen(text) == ID_HEX && strspn(text, "0123456789abcdef") == ID_HEX);
}

/* Counts the projects of that name that the caller may see. @out gets the id of the last one. */
static int find_by_name(struct api_req *r, struct meta_view *view, const char *name, size_t *found,
                        char out[IDENT_PROJECT_MAX])
{
    json_auto_t *domains = NULL;
    json_t *domain;
    size_t i;
    int rv = meta_dir_list(view, DIR_DOMAIN, "", "", IDENT_LIST_MAX, &domains);
    if (rv != 0) {
        return rv;
    }
    json_array_foreach(domains, i, domain)
    {
        json_auto_t *project = NULL;
        rv = meta_dir_find(view, DIR_PROJECT, json_str_or(domain, "id", ""), name, &project);
        if (rv == 0) {
            rv = check_shown(r, view, project);
        }
        if (rv == TSR_ENOENT) {
            continue;
        }
        if (rv != 0) {
            return rv;
        }
        (void)str_copy(out, IDENT_PROJECT_MAX, json_str_or(project, "id", ""));
        ++*found;
    }
    return 0;
}

int ident_project_named(struct api_req *r, struct meta_view *view, const char *text,
                        char out[IDENT_PROJECT_MAX])
{
    json_auto_t *project = NULL;
    size_t found = 0;
    (void)str_copy(out, IDENT_PROJECT_MAX, looks_like_id(text) ? text : "");
    if (r->o->keystone != NULL) {
        /* names in our own directory are not those of Keystone's projects */
        if (out[0] == '\0') {
            api_errorf(r, TSR_EINVAL, "Keystone manages the projects: give the id of %.100s.",
                       text);
        }
        return out[0] == '\0' ? TSR_EINVAL : 0;
    }
    int rv = ident_project_shown(r, view, text, &project);
    if (rv == 0) {
        (void)str_copy(out, IDENT_PROJECT_MAX, text);
        return 0;
    }
    rv = rv == TSR_ENOENT ? find_by_name(r, view, text, &found, out) : rv;
    if (rv != 0) {
        api_error(r, rv, NULL);
    } else if (found > 1) {
        rv = TSR_ECONFLICT;
        api_errorf(r, rv, "More than one project has the name %.100s; use its id.", text);
    } else if (out[0] == '\0') {
        rv = TSR_ENOENT;
        ident_not_found(r, "project", text);
    }
    return rv;
}

/* --- changing ------------------------------------------------------------------------------- */

bool ident_project_tags_ok(struct api_req *r, const json_t *given)
{
    const json_t *tags = json_object_get(given, "tags"), *tag;
    size_t i;
    bool ok = tags == NULL || (json_is_array(tags) && json_array_size(tags) <= TAGS_MAX);
    json_array_foreach(tags, i, tag)
    {
        ok = ok && json_is_string(tag) && utf8_length(json_string_value(tag)) <= TAG_CHARACTERS_MAX;
    }
    if (!ok) {
        api_errorf(r, TSR_EINVAL, "Invalid input for field 'tags'.");
    }
    return ok;
}

/* Checks the types of all fields that a project may have. @record is NULL for a new one. */
static bool fields_ok(struct api_req *r, const json_t *given, const json_t *record)
{
    if (!ident_name_field(r, given, IDENT_SHORT_NAME_MAX) ||
        !ident_text_field(r, given, "description", 4096) ||
        !ident_bytes_field(r, given, "domain_id", IDENTITY_ID_MAX) ||
        !ident_bytes_field(r, given, "parent_id", IDENTITY_ID_MAX) ||
        !ident_bool_field(r, given, "enabled") || !ident_bool_field(r, given, "is_domain") ||
        !ident_project_tags_ok(r, given) || !ident_options_ok(r, DIR_PROJECT, given, record)) {
        return false;
    }
    if (json_bool(given, "is_domain", false)) {
        api_errorf(r, TSR_EINVAL, "A project that acts as a domain is not supported.");
        return false;
    }
    return true;
}

static void copy_fields(const json_t *given, json_t *record)
{
    static const char *const keys[] = {"name", "description", "enabled", "tags"};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        json_t *value = json_object_get(given, keys[i]);
        if (value != NULL && !json_is_null(value)) {
            (void)json_object_set(record, keys[i], value);
        }
    }
    ident_options_merge(given, record);
    ident_extra_put(given, NULL, record);
}

void ident_project_put(struct api_req *r, json_t *record, json_t *domain, int status, json_t *reply)
{
    char conflict[ERR_MSG_SIZE], missing[ERR_MSG_SIZE];
    const char *id = json_str_or(record, "id", "");
    (void)snprintf(
        conflict, sizeof(conflict),
        "Conflict occurred attempting to store project - it is not permitted to have two "
        "projects with the same name in the same domain: %.64s.",
        json_str_or(record, "name", ""));
    (void)snprintf(missing, sizeof(missing), "Could not find project: %s.", id);
    struct ident_change change = {.status = status,
                                  .reply = reply,
                                  .bare = reply == NULL,
                                  .conflict = conflict,
                                  .missing = missing};
    json_t *commands = json_array();
    if (domain != NULL) {
        ident_depend_on(commands, DIR_DOMAIN, domain);
        change.several = true;
    }
    (void)json_array_append_new(
        commands, ident_put(DIR_PROJECT, id, record, domain != NULL ? "absent" : "present"));
    change.command = ident_batch(commands);
    ident_submit(r, &change);
}

/* Replies with the project. */
static void put_project(struct api_req *r, json_t *record, json_t *domain, int status)
{
    json_t *reply = json_pack("{s:o}", "project", ident_project_json(r, record));
    if (reply == NULL) {
        json_decref(record);
        api_error(r, TSR_ENOMEM, NULL);
        return;
    }
    ident_project_put(r, record, domain, status, reply);
}

void ident_project_create(struct api_req *r)
{
    char id[ID_HEX + 1];
    const json_t *given;
    if (!ident_may_somewhere(r, IDENT_CHANGE, "identity:create_project") ||
        (given = ident_body(r, "project")) == NULL || !fields_ok(r, given, NULL) ||
        !ident_name_fresh(r, given, NULL)) {
        return;
    }
    if (json_str(given, "name") == NULL) {
        api_errorf(r, TSR_EINVAL, "'name' is a required property");
        return;
    }
    const char *domain = json_str(given, "domain_id"), *parent = json_str(given, "parent_id");
    domain = domain != NULL ? domain : ident_default_domain(r);
    if (!ident_may(r, IDENT_CHANGE, domain)) {
        ident_forbidden(r, "identity:create_project");
        return;
    }
    if (parent != NULL && strcmp(parent, domain) != 0) {
        api_errorf(r, TSR_EINVAL, "Projects within projects are not supported.");
        return;
    }
    json_auto_t *found = ident_read(r, DIR_DOMAIN, domain);
    if (found == NULL) {
        return;
    }
    ident_new_id(r, id);
    json_t *record = json_pack("{s:s,s:s,s:s,s:b,s:[],s:{}}", "id", id, "domain_id", domain,
                               "description", "", "enabled", 1, "tags", "options");
    copy_fields(given, record);
    put_project(r, record, found, 201);
}

/* Whether somebody has a role there that an administrator of the domain could not take away. */
static bool is_mighty(struct api_req *r, const char *project)
{
    json_auto_t *grants = NULL;
    json_t *grant;
    struct meta_view *view = NULL;
    bool mighty = true; /* if it is unknown */
    size_t i;
    if (meta_view_open(r->o->meta, &view) == 0) {
        mighty = meta_dir_with(view, DIR_ASSIGNMENT, project, &grants) != 0;
        meta_view_close(view);
    }
    json_array_foreach(grants, i, grant)
    {
        const struct identity_role *role = identity_role_find(json_str(grant, "role_id"));
        mighty = mighty || (strcmp(json_str_or(grant, "project_id", ""), project) == 0 &&
                            role != NULL && (role->bit == ROLE_ADMIN || role->bit == ROLE_SERVICE));
    }
    return mighty;
}

json_t *ident_project_to_change(struct api_req *r, const char *action)
{
    json_t *record = ident_read_for(r, IDENT_CHANGE, action, DIR_PROJECT, r->args[0]);
    if (record != NULL && !ident_may(r, IDENT_CHANGE, NULL) && is_mighty(r, r->args[0])) {
        json_decref(record);
        ident_forbidden(r, action);
        return NULL;
    }
    return record;
}

void ident_project_update(struct api_req *r)
{
    json_t *record = ident_project_to_change(r, "identity:update_project");
    const json_t *given = record != NULL ? ident_body(r, "project") : NULL;
    if (given == NULL || !fields_ok(r, given, record) || !ident_name_fresh(r, given, record) ||
        !ident_updatable(r, DIR_PROJECT, record, given)) {
        json_decref(record);
        return;
    }
    const char *domain = json_str(given, "domain_id");
    if (domain != NULL && strcmp(domain, json_str_or(record, "domain_id", "")) != 0) {
        json_decref(record);
        api_errorf(r, TSR_EINVAL, "The domain of a project cannot be changed.");
        return;
    }
    /* Old tokens must not become valid again when the project is enabled again. */
    if (json_bool(record, "enabled", true) && !json_bool(given, "enabled", true)) {
        identity_void_tokens(record, loop_wall_us(r->o->loop));
    }
    copy_fields(given, record);
    put_project(r, record, NULL, 200);
}

void ident_project_delete(struct api_req *r)
{
    char missing[ERR_MSG_SIZE];
    json_auto_t *record = ident_project_to_change(r, "identity:delete_project");
    if (record == NULL || !ident_deletable(r, DIR_PROJECT, record)) {
        return;
    }
    json_auto_t *projects = json_pack("[O]", record);
    struct meta_view *view = ident_shares_ended(r, projects) ? api_view(r) : NULL;
    if (view == NULL) {
        return;
    }
    json_auto_t *commands = json_array();
    int rv = ident_appcred_end_project(view, json_str_or(record, "id", ""), commands);
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, NULL);
        return;
    }
    bool several = json_array_size(commands) > 0;
    (void)json_array_append_new(commands, ident_delete_checked(DIR_PROJECT, record));
    (void)snprintf(missing, sizeof(missing), "Could not find project: %.64s.", r->args[0]);
    ident_submit(r, &(struct ident_change){.command = ident_batch(json_incref(commands)),
                                           .several = several,
                                           .status = 204,
                                           .missing = missing});
}
