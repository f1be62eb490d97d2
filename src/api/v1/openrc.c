/* GET /v1/openrc: the OS_* variables with which clients of a cloud reach this cluster, as a file
 * for a shell. It contains no password: the shell asks for one. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/identity/face.h"
#include "api/url_fit.h"
#include "tessera/base/buf.h"
#include "tessera/base/quote.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/cluster/authority.h"
#include "tessera/meta/directory.h"
#include "tessera/model/login_variables.h"

static int put_domain(struct buf *out, struct meta_view *view, const char *variable,
                      const char *domain_id)
{
    json_auto_t *domain = NULL;
    int rv = meta_dir_get(view, DIR_DOMAIN, domain_id, &domain);
    (void)quote_export(out, variable, json_str_or(domain, "name", "Default"));
    return rv == TSR_ENOENT ? 0 : rv;
}

/* The scope of the login: a project, by name if the caller may see it, else by id; or that of the
 * token if there is no project. */
static int put_scope(struct buf *out, struct api_req *r, struct meta_view *view, const char *id)
{
    json_auto_t *project = NULL;
    if (id[0] == '\0' && r->caller.scope == SCOPE_SYSTEM) {
        (void)quote_export(out, "OS_SYSTEM_SCOPE", "all");
        return 0;
    }
    if (id[0] == '\0') {
        return r->caller.domain_id[0] != '\0'
                   ? put_domain(out, view, "OS_DOMAIN_NAME", r->caller.domain_id)
                   : 0;
    }
    int rv = ident_project_shown(r, view, id, &project);
    if (rv != 0) {
        (void)quote_export(out, "OS_PROJECT_ID", id);
        return rv == TSR_ENOENT ? 0 : rv;
    }
    (void)quote_export(out, "OS_PROJECT_NAME", json_str_or(project, "name", ""));
    return put_domain(out, view, "OS_PROJECT_DOMAIN_NAME",
                      json_str_or(project, "domain_id", "default"));
}

/* In a terminal the password is asked for each time, because the present one may be mistyped or
 * another user's. In a script it is only asked for if none is set. This works the same in sh, bash
 * and zsh. */
static void put_password(struct buf *out, const char *user)
{
    static const char ask[] =
        "if [ \"${-#*i}\" != \"$-\" ] || [ -z \"${OS_PASSWORD:-}\" ]; then\n"
        "    printf 'Password of %s%s: ' \"$OS_USERNAME\" \\\n"
        "        \"${OS_PASSWORD:+ (Enter: the one that is set)}\" >&2\n"
        "    stty -echo 2>/dev/null; IFS= read -r os_given; stty echo 2>/dev/null; echo >&2\n"
        "    export OS_PASSWORD=\"${os_given:-${OS_PASSWORD:-}}\"\n"
        "    unset os_given\n"
        "fi\n";
    (void)quote_export(out, "OS_USERNAME", user);
    buf_append_str(out, ask);
}

/* For an administrator of the service: the administrators' project, if the file's user can log in
 * there. Or "". */
static int project_of_admins(struct api_req *r, struct meta_view *view, char out[IDENT_PROJECT_MAX])
{
    const char *user = r->caller.user_id, *other = api_param(r, "user");
    json_auto_t *project = NULL;
    unsigned roles = 0;
    int rv = ident_may(r, IDENT_CHANGE, NULL)
                 ? meta_dir_find(view, DIR_PROJECT, "default", "admin", &project)
                 : TSR_ENOENT;
    const char *id = json_str_or(project, "id", "");
    bool sure = user[0] == '\0' || (other != NULL && other[0] != '\0');
    if (rv == 0 && !sure) {
        rv = identity_roles_assigned(view, user, SCOPE_PROJECT, id, &roles);
    }
    (void)str_copy(out, IDENT_PROJECT_MAX, rv == 0 && (sure || roles != 0) ? id : "");
    return rv == TSR_ENOENT ? 0 : rv;
}

/* The project of a caller whose token has none: that of the administrators, or else the first one
 * on which the caller has a role, or "". */
static int project_usual(struct api_req *r, struct meta_view *view, char out[IDENT_PROJECT_MAX])
{
    char prefix[IDENTITY_ID_MAX + 8];
    json_auto_t *grants = NULL;
    int rv = project_of_admins(r, view, out);
    if (rv == 0 && out[0] == '\0' && r->caller.user_id[0] != '\0' &&
        r->caller.scope != SCOPE_DOMAIN) {
        (void)snprintf(prefix, sizeof(prefix), "u:%.64s:p:", r->caller.user_id);
        rv = meta_dir_list(view, DIR_ASSIGNMENT, prefix, "", 1, &grants);
        (void)str_copy(out, IDENT_PROJECT_MAX,
                       json_str_or(json_array_get(grants, 0), "project_id", ""));
    }
    if (rv != 0 && rv != TSR_ENOENT) {
        api_error(r, rv, NULL);
        return rv;
    }
    return 0;
}

/* The id of the project: that in the query, or the token's, or the usual one. */
static int project_wanted(struct api_req *r, struct meta_view *view, char out[IDENT_PROJECT_MAX])
{
    const char *asked = api_param(r, "project");
    out[0] = '\0';
    if (asked != NULL && asked[0] != '\0') {
        return ident_project_named(r, view, asked, out);
    }
    if (r->caller.project_id[0] != '\0') {
        (void)str_copy(out, IDENT_PROJECT_MAX, r->caller.project_id);
        return 0;
    }
    return project_usual(r, view, out);
}

/* Who logs in with the file. */
struct login_user {
    char name[IDENTITY_NAME_BYTES + 1], domain[IDENTITY_ID_MAX + 1];
};

/* The users of one name, in the domains that the caller may read. */
struct namesakes {
    size_t count, with_role; /* the latter have a role on the file's project */
};

/* One with a role on the project is taken rather than another that was found before. */
static int look_in(struct api_req *r, struct meta_view *view, const char *domain,
                   const char *project, struct namesakes *found, struct login_user *out)
{
    json_auto_t *user = NULL;
    unsigned roles = 0;
    int rv = ident_may(r, IDENT_READ, domain)
                 ? meta_dir_find(view, DIR_USER, domain, out->name, &user)
                 : TSR_ENOENT;
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    rv = identity_roles_assigned(view, json_str_or(user, "id", ""), SCOPE_PROJECT, project, &roles);
    if (rv != 0 && rv != TSR_ENOENT) {
        return rv;
    }
    if (roles != 0 || found->count == 0) {
        (void)str_copy(out->domain, sizeof(out->domain), domain);
    }
    found->count++;
    found->with_role += roles != 0;
    return 0;
}

/* A caller who may not look users up gets the name with the domain that @out has. */
static int user_named(struct api_req *r, struct meta_view *view, const char *project,
                      struct login_user *out, struct err *err)
{
    json_auto_t *domains = NULL;
    struct namesakes found = {0};
    int rv = meta_dir_list(view, DIR_DOMAIN, "", "", IDENT_LIST_MAX, &domains);
    for (size_t i = 0; i < json_array_size(domains) && rv == 0; i++) {
        rv = look_in(r, view, json_str_or(json_array_get(domains, i), "id", ""), project, &found,
                     out);
    }
    if (rv == 0 && found.count == 0 && ident_may(r, IDENT_READ, out->domain)) {
        return err_set(err, TSR_ENOENT, "Could not find user: %.100s.", out->name);
    }
    if (rv == 0 && found.count > 1 && found.with_role != 1) {
        return err_set(err, TSR_ECONFLICT, "More than one user has the name %.100s; use its id.",
                       out->name);
    }
    return rv;
}

/* The user in the query, by id or by name, or the caller. */
static int user_wanted(struct api_req *r, struct meta_view *view, const char *project,
                       struct login_user *out, struct err *err)
{
    const struct caller *c = &r->caller;
    const char *asked = api_param(r, "user");
    json_auto_t *record = NULL;
    (void)str_copy(out->domain, sizeof(out->domain),
                   c->user_domain_id[0] != '\0' ? c->user_domain_id : "default");
    if (asked == NULL || asked[0] == '\0') {
        (void)str_copy(out->name, sizeof(out->name),
                       c->user_name[0] != '\0' ? c->user_name : "admin");
        return 0;
    }
    (void)str_copy(out->name, sizeof(out->name), asked);
    int rv = meta_dir_get(view, DIR_USER, asked, &record);
    const char *domain = json_str_or(record, "domain_id", "default");
    if (rv == 0 && (ident_may(r, IDENT_READ, domain) || ident_self(r, asked))) {
        (void)str_copy(out->name, sizeof(out->name), json_str_or(record, "name", ""));
        (void)str_copy(out->domain, sizeof(out->domain), domain);
        return 0;
    }
    return rv == 0 || rv == TSR_ENOENT ? user_named(r, view, project, out, err) : rv;
}

/* While the cluster's authority is being replaced, clients need the certificates of both. */
static void put_authority_change(struct buf *out, struct meta_view *view)
{
    json_auto_t *record = NULL;
    if (meta_dir_get(view, DIR_SECRET, "ca", &record) == 0 &&
        authority_step(record) != AUTHORITY_STEADY) {
        buf_printf(out, "# The cluster's authority is being replaced: copy certs/ca.pem of a host "
                        "to the\n# file that OS_CACERT names. It has both certificates now.\n");
    }
}

static int write_rc(struct api_req *r, struct meta_view *view, const char *origin,
                    const char *interface, const char *project, struct buf *out, struct err *err)
{
    struct login_user user;
    char url[IDENT_URL_MAX];
    (void)snprintf(url, sizeof(url), "%s/identity/v3", origin);
    buf_printf(out, "# Read by a shell: . openrc\n%s", login_variables_unset);
    if (r->o->own_authority) {
        put_authority_change(out, view);
    }
    (void)quote_export(out, "OS_AUTH_URL", url);
    (void)quote_export(out, "OS_AUTH_TYPE", "password");
    (void)quote_export(out, "OS_IDENTITY_API_VERSION", "3");
    (void)quote_export(out, "OS_IMAGE_API_VERSION", "2");
    (void)quote_export(out, "OS_REGION_NAME", r->o->region);
    (void)quote_export(out, "OS_INTERFACE", interface);
    (void)quote_export(out, "OS_ENDPOINT_TYPE", interface);
    int rv = put_scope(out, r, view, project);
    if (rv != 0) {
        return rv;
    }
    rv = user_wanted(r, view, project, &user, err);
    if (rv != 0) {
        return rv;
    }
    rv = put_domain(out, view, "OS_USER_DOMAIN_NAME", user.domain);
    put_password(out, user.name);
    return rv;
}

/* Only the caller knows which authorities the file's user trusts, so it gets the certificate. */
static json_t *render(const struct url_fit *fit, const char *origin, const char *text)
{
    const char *chain = url_fit_installed(fit, origin);
    json_t *installed = chain != NULL ? json_pack("{s:s,s:s}", "url", origin, "pem", chain) : NULL;
    return json_pack("{s:s,s:o*}", "openrc", text, "installed_certificate", installed);
}

static void openrc(struct api_req *r)
{
    char project[IDENT_PROJECT_MAX], origin[512];
    const char *interface = api_param(r, "interface"), *format = api_param(r, "format");
    if (r->o->keystone != NULL) {
        r->certain = true;
        api_errorf(r, TSR_ECONFLICT, "Users log in at Keystone: OS_AUTH_URL is %.200s",
                   r->o->keystone_uri);
        return;
    }
    struct meta_view *view = api_view(r);
    buf_auto_t out = {0};
    url_fit_auto_t fit = {0};
    struct err err = {0};
    if (view == NULL) {
        return;
    }
    interface = interface != NULL ? interface : "public";
    int rv = ident_origin(r, view, interface, origin, sizeof(origin));
    if (rv != 0) {
        meta_view_close(view);
        api_errorf(r, rv, "%s",
                   rv == TSR_EINVAL ? "The interface must be public, internal or admin."
                                    : err_text(rv));
        return;
    }
    if (project_wanted(r, view, project) != 0) {
        meta_view_close(view);
        return;
    }
    rv = url_fit_open(r, view, &fit);
    if (rv == 0) {
        rv = write_rc(r, view, origin, interface, project, &out, &err);
    }
    meta_view_close(view);
    buf_append(&out, "", 1);
    if (rv != 0 || out.failed) {
        api_error(r, rv != 0 ? rv : TSR_ENOMEM, &err);
    } else if (format != NULL && strcmp(format, "json") == 0) {
        api_json(r, 200, render(&fit, origin, (const char *)out.data));
    } else {
        api_text(r, 200, "text/plain; charset=utf-8", (const char *)out.data);
    }
}

const struct api_route api_openrc_routes[] = {
    {HTTP_METHOD_GET, "/v1/openrc", openrc, API_READ | API_NO_BODY},
    {0},
};
