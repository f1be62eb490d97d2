/* tessera user list | create | delete | disable | enable | grant | revoke */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/identity/commands.h"
#include "cli/identity/directory.h"
#include "cli/terminal/confirm.h"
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

static int send_grant(struct cli *cli, const struct grant *g, bool give)
{
    char path[DIRECTORY_PATH];
    (void)snprintf(path, sizeof(path), "/identity/v3/projects/%s/users/%s/roles/%s", g->project_id,
                   g->user_id, g->role_id);
    if (!give && connection_try(&cli->conn, "GET", path, NULL, NULL) == 404 && !cli->conn.stale) {
        (void)fprintf(stderr, "tessera: the user was not granted the role %s on project %s\n",
                      g->role, g->project);
        return CLI_REFUSED;
    }
    int rv = cli_call(cli, give ? "PUT" : "DELETE", path, NULL, NULL);
    if (rv == CLI_OK && give && str_ieq(g->role, "admin")) {
        (void)fputs("tessera: note that the role admin gives control of the whole service, not "
                    "only of this project\n",
                    stderr);
    }
    return rv;
}

static int change_grant(struct cli *cli, bool give)
{
    struct directory d;
    const char *domain = cli_option(cli, "--domain");
    struct grant g = {.project = cli_option(cli, "--project")};
    g.role = cli_option(cli, "--role");
    int rv = cli->argc == 1 && g.project != NULL ? directory_open(&d, cli, domain) : CLI_USAGE;
    if (rv != CLI_OK || (rv = directory_find(&d, "user", cli->argv[0], g.user_id)) != CLI_OK ||
        (rv = find_grant(&d, &g)) != CLI_OK || (rv = send_grant(cli, &g, give)) != CLI_OK) {
        return rv;
    }
    if (cli->json) {
        json_auto_t *answer = json_pack("{s:s,s:s,s:s,s:b}", "user_id", g.user_id, "project_id",
                                        g.project_id, "role_id", g.role_id, "granted", give);
        print_json(answer);
    } else if (!cli->quiet) {
        (void)printf("User %s %s has the role %s on project %s.\n", cli->argv[0],
                     give ? "now" : "no longer", g.role, g.project);
    }
    return CLI_OK;
}

int cmd_user_grant(struct cli *cli)
{
    return change_grant(cli, true);
}

int cmd_user_revoke(struct cli *cli)
{
    return change_grant(cli, false);
}

/* --- creating and deleting ------------------------------------------------------------------ */

/* A user whose role was refused is removed, so that the same command can be run again. */
static int grant_or_remove(struct cli *cli, struct grant *g, const json_t *user)
{
    char path[DIRECTORY_PATH];
    (void)str_copy(g->user_id, sizeof(g->user_id), json_str_or(user, "id", ""));
    (void)snprintf(path, sizeof(path), "/identity/v3/users/%s", g->user_id);
    int rv = send_grant(cli, g, true);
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

int cmd_user_delete(struct cli *cli)
{
    char id[DIRECTORY_ID];
    struct directory d;
    const char *domain = cli_option(cli, "--domain");
    bool yes = cli_flag(cli, "--yes");
    int rv = cli->argc == 1 ? directory_open(&d, cli, domain) : CLI_USAGE;
    if (rv != CLI_OK || (rv = directory_find(&d, "user", cli->argv[0], id)) != CLI_OK) {
        return rv;
    }
    return directory_delete(&d, "user", id, cli->argv[0], yes);
}

/* --- disabling and enabling ----------------------------------------------------------------- */

static int confirm_disabling(const struct cli *cli, const char *id, bool yes)
{
    if (strcmp(json_str_or(json_obj(cli->conn.login, "user"), "id", ""), id) == 0) {
        (void)fprintf(
            stderr, "tessera: %s is the user of your own login; use another login to disable it\n",
            cli->argv[0]);
        return CLI_REFUSED;
    }
    return cli_confirm_loss(yes, "This ends the user's logins, and deletes the user's application "
                                 "credentials for good.");
}

static int set_enabled(struct cli *cli, bool enabled)
{
    char id[DIRECTORY_ID], path[DIRECTORY_PATH];
    struct directory d;
    json_auto_t *answer = NULL;
    const char *domain = cli_option(cli, "--domain");
    bool yes = cli_flag(cli, "--yes");
    int rv = cli->argc == 1 ? directory_open(&d, cli, domain) : CLI_USAGE;
    if (rv != CLI_OK || (rv = directory_find(&d, "user", cli->argv[0], id)) != CLI_OK) {
        return rv;
    }
    if (!enabled && (rv = confirm_disabling(cli, id, yes)) != CLI_OK) {
        return rv;
    }
    json_auto_t *body = json_pack("{s:{s:b}}", "user", "enabled", enabled);
    (void)snprintf(path, sizeof(path), "/identity/v3/users/%s", id);
    if ((rv = cli_call(cli, "PATCH", path, body, &answer)) != CLI_OK) {
        return rv;
    }
    if (cli->json) {
        print_json(json_obj(answer, "user"));
    } else if (!cli->quiet) {
        (void)printf("User %s is %s.\n", cli->argv[0], enabled ? "enabled" : "disabled");
    }
    return CLI_OK;
}

int cmd_user_disable(struct cli *cli)
{
    return set_enabled(cli, false);
}

int cmd_user_enable(struct cli *cli)
{
    return set_enabled(cli, true);
}
