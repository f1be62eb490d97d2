/* tessera user list | create | delete | disable | enable | grant | revoke */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/identity/commands.h"
#include "cli/identity/directory.h"
#include "cli/identity/loss.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

/* --- listing -------------------------------------------------------------------------------- */

/* Gives each user the array "roles", whose items have a role's name and its scope. */
static void add_roles(json_t *users, const json_t *assignments)
{
    json_auto_t *by_user = tsr_need(json_object());
    json_t *item;
    size_t i;
    json_array_foreach(users, i, item)
    {
        (void)json_object_set_new(item, "roles", json_array());
        (void)json_object_set(by_user, json_str_or(item, "id", ""), json_arr(item, "roles"));
    }
    json_array_foreach(assignments, i, item)
    {
        (void)json_array_append_new(
            json_arr(by_user, json_str_or(json_obj(item, "user"), "id", "")),
            json_pack("{s:s?,s:O?}", "name", json_str(json_obj(item, "role"), "name"), "scope",
                      json_obj(item, "scope")));
    }
}

static void format_roles(const json_t *roles, struct buf *out)
{
    json_t *role;
    size_t i;
    json_array_foreach(roles, i, role)
    {
        const json_t *scope = json_obj(role, "scope"), *domain = json_obj(scope, "domain");
        (void)buf_printf(
            out, "%s%s on %s%s", i > 0 ? ", " : "", json_str_or(role, "name", "?"),
            domain != NULL ? "domain " : "",
            json_obj(scope, "system") != NULL
                ? "the system"
                : json_str_or(domain != NULL ? domain : json_obj(scope, "project"), "name", "?"));
    }
}

static void print_users(struct directory *d, const json_t *users)
{
    static const char *const titles[] = {"ID?", "NAME", "DOMAIN", "ENABLED", "ROLES"};
    struct table *t = table_new(titles, array_len(titles));
    json_auto_t *domains = directory_domain_names(d);
    json_t *user;
    size_t i;
    json_array_foreach(users, i, user)
    {
        buf_auto_t roles = {0};
        format_roles(json_arr(user, "roles"), &roles);
        const char *domain = json_str_or(user, "domain_id", "");
        const char *cells[] = {json_str_or(user, "id", ""), json_str_or(user, "name", ""),
                               json_str_or(domains, domain, domain),
                               json_bool(user, "enabled", true) ? "yes" : "no",
                               roles.size > 0 ? roles.data : "none"};
        table_row(t, cells);
    }
    table_print(t);
}

int cmd_user_list(struct cli *cli)
{
    char path[DIRECTORY_PATH] = "/identity/v3/users";
    struct directory d;
    json_auto_t *answer = NULL, *grants = NULL;
    const char *domain = cli_option(cli, "--domain");
    int rv = cli->argc == 0 ? directory_open(&d, cli, domain) : CLI_USAGE;
    if (rv != CLI_OK) {
        return rv;
    }
    if (domain != NULL) {
        (void)snprintf(path, sizeof(path), "/identity/v3/users?domain_id=%s", d.domain);
    }
    if ((rv = cli_call(cli, "GET", path, NULL, &answer)) != CLI_OK ||
        (rv = cli_call(cli, "GET", "/identity/v3/role_assignments?include_names=true", NULL,
                       &grants)) != CLI_OK) {
        return rv;
    }
    add_roles(json_arr(answer, "users"), json_arr(grants, "role_assignments"));
    if (cli->json) {
        print_json(json_arr(answer, "users"));
    } else {
        print_users(&d, json_arr(answer, "users"));
    }
    return CLI_OK;
}

/* --- roles ---------------------------------------------------------------------------------- */

struct grant {
    const char *project, *role; /* as the user typed them */
    char project_id[DIRECTORY_ID], role_id[DIRECTORY_ID], user_id[DIRECTORY_ID];
};

static int find_grant(struct directory *d, struct grant *g)
{
    g->role = g->role != NULL ? g->role : "member";
    int rv = directory_find(d, "project", g->project, g->project_id);
    return rv == CLI_OK ? directory_find(d, "role", g->role, g->role_id) : rv;
}

static void grant_path(const struct grant *g, char out[DIRECTORY_PATH])
{
    (void)snprintf(out, DIRECTORY_PATH, "/identity/v3/projects/%s/users/%s/roles/%s", g->project_id,
                   g->user_id, g->role_id);
}

static int send_grant(struct cli *cli, const struct grant *g)
{
    char path[DIRECTORY_PATH];
    grant_path(g, path);
    int rv = change_send(
        cli, &(struct change_request){"the role", g->role, "granted", "PUT", path, NULL}, NULL);
    if (rv == CLI_OK && str_ieq(g->role, "admin")) {
        (void)fputs("tessera: note that the role admin gives control of the whole service, not "
                    "only of this project\n",
                    stderr);
    }
    return rv;
}

static int take_grant(struct cli *cli, struct directory *d, struct grant *g)
{
    const char *domain = cli_option(cli, "--domain");
    g->project = cli_option(cli, "--project");
    g->role = cli_option(cli, "--role");
    int rv = cli->argc == 1 && g->project != NULL ? directory_open(d, cli, domain) : CLI_USAGE;
    if (rv != CLI_OK || (rv = directory_find(d, "user", cli->argv[0], g->user_id)) != CLI_OK) {
        return rv;
    }
    return find_grant(d, g);
}

static void print_grant_json(const struct grant *g, bool granted)
{
    json_auto_t *answer = json_pack("{s:s,s:s,s:s,s:b}", "user_id", g->user_id, "project_id",
                                    g->project_id, "role_id", g->role_id, "granted", granted);
    print_json(answer);
}

int cmd_user_grant(struct cli *cli)
{
    struct directory d;
    struct grant g = {0};
    int rv = take_grant(cli, &d, &g);
    if (rv != CLI_OK || (rv = send_grant(cli, &g)) != CLI_OK) {
        return rv;
    }
    if (cli->json) {
        print_grant_json(&g, true);
    } else if (!cli->quiet) {
        (void)printf("User %s now has the role %s on project %s.\n", cli->argv[0], g.role,
                     g.project);
    }
    return CLI_OK;
}

static int select_grant(struct change *c)
{
    const struct grant *g = c->arg;
    struct cli *cli = c->cli;
    char path[DIRECTORY_PATH];
    grant_path(g, path);
    if (connection_try(&cli->conn, "GET", path, NULL, NULL) == 404 && !cli->conn.stale) {
        (void)fprintf(stderr, "tessera: the user was not granted the role %s on project %s\n",
                      g->role, g->project);
        return CLI_REFUSED;
    }
    const struct loss loss = {g->user_id, g->project_id};
    json_auto_t *role = NULL, *credentials = loss_credentials(cli, &loss);
    (void)snprintf(path, sizeof(path), "/identity/v3/roles/%s", g->role_id);
    (void)connection_try(&cli->conn, "GET", path, NULL, &role);
    if (str_ieq(json_str_or(json_obj(role, "role"), "name", g->role), "admin") &&
        loss_ends_administration(cli, &loss)) {
        change_question(c, CHANGE_NEEDS_YES,
                        "This takes the role admin on project %s from user %s, and deletes the "
                        "user's application credentials for it. " LOSS_LAST_ADMINISTRATOR,
                        g->project, cli->argv[0]);
    }
    change_add(c, g->role_id, credentials, json_incref(credentials), "the role %s of user %s",
               g->role, cli->argv[0]);
    return CLI_OK;
}

/* Appends the names of the roles that the user has on the project, and returns whether the one of
 * @g is among them. */
static bool list_roles(struct cli *cli, const struct grant *g, bool implied_too, struct buf *names)
{
    char path[DIRECTORY_PATH];
    json_auto_t *answer = NULL;
    json_t *assignment;
    size_t i;
    bool found = false;
    (void)snprintf(
        path, sizeof(path),
        "/identity/v3/role_assignments?include_names=true&user.id=%s&scope.project.id=%s%s",
        g->user_id, g->project_id, implied_too ? "&effective=true" : "");
    (void)connection_try(&cli->conn, "GET", path, NULL, &answer);
    json_array_foreach(json_arr(answer, "role_assignments"), i, assignment)
    {
        const json_t *role = json_obj(assignment, "role");
        (void)buf_printf(names, "%s%s", i > 0 ? ", " : "", json_str_or(role, "name", "?"));
        found = found || strcmp(json_str_or(role, "id", ""), g->role_id) == 0;
    }
    return found;
}

static int revoke_grant(struct change *c, json_t *credentials)
{
    const struct grant *g = c->arg;
    struct cli *cli = c->cli;
    char path[DIRECTORY_PATH];
    buf_auto_t granted = {0}, effective = {0};
    grant_path(g, path);
    int rv = change_call(c, "DELETE", path, NULL, NULL);
    if (rv != CLI_OK) {
        return rv;
    }
    (void)list_roles(cli, g, false, &granted);
    bool implied = granted.size > 0 && list_roles(cli, g, true, &effective);
    if (implied) {
        (void)fprintf(
            stderr,
            "tessera: warning: the grant was revoked, but user %s still has the role %s on "
            "project %s, because it is implied by the roles that remain: %s\n",
            cli->argv[0], g->role, g->project, granted.data);
    }
    if (cli->json) {
        print_grant_json(g, false);
    } else if (!cli->quiet && !implied) {
        (void)printf("User %s no longer has the role %s on project %s.\n", cli->argv[0], g->role,
                     g->project);
        if (granted.size > 0) {
            (void)printf("These roles remain there: %s.\n", granted.data);
        }
    }
    loss_tell_credentials(credentials);
    return CLI_OK;
}

int cmd_user_revoke(struct cli *cli)
{
    static const struct change_verb verb = {
        .done = "revoked", .select = select_grant, .act = revoke_grant};
    struct directory d;
    struct grant g = {0};
    change_auto_t c = {.cli = cli, .verb = &verb, .arg = &g, .yes = cli_flag(cli, "--yes")};
    int rv = take_grant(cli, &d, &g);
    return rv == CLI_OK ? change_run(&c) : rv;
}

/* --- creating ------------------------------------------------------------------------------- */

/* A user whose role was refused is removed, so that the same command can be run again. */
static int grant_or_remove(struct cli *cli, struct grant *g, const json_t *user)
{
    char path[DIRECTORY_PATH];
    (void)str_copy(g->user_id, sizeof(g->user_id), json_str_or(user, "id", ""));
    (void)snprintf(path, sizeof(path), "/identity/v3/users/%s", g->user_id);
    int rv = send_grant(cli, g);
    if (rv != CLI_OK && connection_try(&cli->conn, "DELETE", path, NULL, NULL) != 204) {
        (void)fprintf(stderr,
                      "tessera: the user may exist without the role: run `tessera user delete %s`, "
                      "and try again\n",
                      g->user_id);
    }
    return rv;
}

/* @password: NULL if the caller has chosen it. */
static void print_created(const struct cli *cli, json_t *user, const struct grant *g,
                          const char *password)
{
    if (cli->json) {
        (void)json_set_str(user, "password", password);
        print_json(user);
        return;
    }
    (void)printf("Created user %s with id %s.\n", cli->argv[0], json_str_or(user, "id", ""));
    if (g->project != NULL) {
        (void)printf("The user has the role %s on project %s.\n", g->role, g->project);
    } else {
        (void)puts(
            "The user has no project yet; `tessera user grant USER --project PROJECT` adds one.");
    }
    if (password != NULL) {
        (void)printf("Password (shown only now): %s\n", password);
    }
}

int cmd_user_create(struct cli *cli)
{
    struct directory d;
    json_auto_t *user = NULL;
    const char *domain = cli_option(cli, "--domain"), *file = cli_option(cli, "--password-file");
    struct grant g = {.project = cli_option(cli, "--project")};
    g.role = cli_option(cli, "--role");
    if (cli->argc != 1 || cli_needs(g.role != NULL && g.project == NULL, "--role", "--project")) {
        return CLI_USAGE;
    }
    char_auto_t *password = directory_password(file);
    int rv = password != NULL ? directory_open(&d, cli, domain) : CLI_FAILED;
    if (rv != CLI_OK) {
        return rv;
    }
    rv = g.project != NULL ? find_grant(&d, &g) : CLI_OK;
    if (rv != CLI_OK) {
        return rv;
    }
    json_t *fields = json_pack("{s:s,s:s,s:s*}", "name", cli->argv[0], "password", password,
                               "default_project_id", g.project != NULL ? g.project_id : NULL);
    rv = directory_create(&d, "user", fields, &user);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = g.project != NULL ? grant_or_remove(cli, &g, user) : CLI_OK;
    if (rv == CLI_OK) {
        print_created(cli, user, &g, file == NULL ? password : NULL);
    }
    return rv;
}

/* --- deleting, disabling and enabling ------------------------------------------------------- */

struct ending {
    struct directory d;
    bool deletes;
};

/* Its record is {user, credentials, last_administrator}. */
static int select_user(struct change *c)
{
    struct ending *e = c->arg;
    json_auto_t *user = NULL;
    int rv = directory_select(c, &e->d, "user", e->deletes ? "delete" : "disable", &user);
    if (rv != CLI_OK) {
        return rv;
    }
    const struct loss loss = {.user_id = json_str_or(user, "id", "")};
    bool last = loss_ends_administration(c->cli, &loss);
    json_auto_t *record =
        tsr_need(json_pack("{s:O,s:o*,s:b}", "user", user, "credentials",
                           loss_credentials(c->cli, &loss), "last_administrator", last));
    char_auto_t *who = directory_describe(&e->d, user);
    change_add(c, loss.user_id, record, json_incref(record), "user %s", c->cli->argv[0]);
    if (e->deletes) {
        change_question(c, CHANGE_NEEDS_YES,
                        "This deletes user %s with its role assignments and application "
                        "credentials, and ends its logins.",
                        who);
    } else {
        change_question(c, CHANGE_ASKS_PERSON,
                        "This ends the logins of user %s, and deletes the user's application "
                        "credentials for good.",
                        who);
    }
    if (last) {
        change_question(c, CHANGE_ASKS_PERSON, LOSS_LAST_ADMINISTRATOR);
    }
    return CLI_OK;
}

static void print_enabled(const struct cli *cli, const json_t *answer, bool enabled)
{
    if (cli->json) {
        print_json(json_obj(answer, "user"));
    } else if (!cli->quiet) {
        (void)printf("User %s is %s.\n", cli->argv[0], enabled ? "enabled" : "disabled");
    }
}

static int disable(struct change *c, const json_t *user)
{
    char path[DIRECTORY_PATH];
    json_auto_t *body = json_pack("{s:{s:b}}", "user", "enabled", false), *answer = NULL;
    (void)snprintf(path, sizeof(path), "/identity/v3/users/%.128s", json_str_or(user, "id", ""));
    int rv = change_call(c, "PATCH", path, body, &answer);
    if (rv == CLI_OK) {
        print_enabled(c->cli, answer, false);
    }
    return rv;
}

static int end_user(struct change *c, json_t *record)
{
    const struct ending *e = c->arg;
    const json_t *user = json_obj(record, "user");
    int rv = e->deletes ? directory_delete(c, "user", user) : disable(c, user);
    if (rv != CLI_OK) {
        return rv;
    }
    loss_tell_credentials(json_arr(record, "credentials"));
    if (json_bool(record, "last_administrator", false)) {
        (void)fputs("tessera: warning: " LOSS_LAST_ADMINISTRATOR "\n", stderr);
    }
    return CLI_OK;
}

static int run_ending(struct cli *cli, bool deletes)
{
    const struct change_verb verb = {
        .done = deletes ? "deleted" : "disabled", .select = select_user, .act = end_user};
    struct ending e = {.deletes = deletes};
    const char *domain = cli_option(cli, "--domain");
    change_auto_t c = {.cli = cli, .verb = &verb, .arg = &e, .yes = cli_flag(cli, "--yes")};
    int rv = cli->argc == 1 ? directory_open(&e.d, cli, domain) : CLI_USAGE;
    return rv == CLI_OK ? change_run(&c) : rv;
}

int cmd_user_delete(struct cli *cli)
{
    return run_ending(cli, true);
}

int cmd_user_disable(struct cli *cli)
{
    return run_ending(cli, false);
}

int cmd_user_enable(struct cli *cli)
{
    char id[DIRECTORY_ID], path[DIRECTORY_PATH];
    struct directory d;
    const char *domain = cli_option(cli, "--domain");
    int rv = cli->argc == 1 ? directory_open(&d, cli, domain) : CLI_USAGE;
    if (rv != CLI_OK || (rv = directory_find(&d, "user", cli->argv[0], id)) != CLI_OK) {
        return rv;
    }
    json_auto_t *body = json_pack("{s:{s:b}}", "user", "enabled", true), *answer = NULL;
    (void)snprintf(path, sizeof(path), "/identity/v3/users/%s", id);
    rv = change_send(cli,
                     &(struct change_request){"user", cli->argv[0], "enabled", "PATCH", path, body},
                     &answer);
    if (rv == CLI_OK) {
        print_enabled(cli, answer, true);
    }
    return rv;
}
