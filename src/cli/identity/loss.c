#include "cli/identity/loss.h"

#include <string.h>

#include "cli/identity/directory.h"
#include "cli/terminal/table.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

json_t *loss_credentials(struct cli *cli, const struct loss *loss)
{
    char path[DIRECTORY_PATH];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/identity/v3/users/%.128s/application_credentials",
                   loss->user_id);
    if (connection_try(&cli->conn, "GET", path, NULL, &answer) != 200) {
        return NULL;
    }
    json_t *names = tsr_need(json_array()), *credential;
    size_t i;
    json_array_foreach(json_arr(answer, "application_credentials"), i, credential)
    {
        if (loss->project_id == NULL ||
            strcmp(json_str_or(credential, "project_id", ""), loss->project_id) == 0) {
            (void)json_array_append(names, json_object_get(credential, "name"));
        }
    }
    return names;
}

void loss_tell_credentials(const json_t *names)
{
    (void)fflush(stdout);
    if (names == NULL) {
        (void)fputs(
            "tessera: note that this deletes application credentials, if the user had any\n",
            stderr);
    }
    for (size_t i = 0; i < json_array_size(names); i++) {
        char_auto_t *name = print_safe(json_string_value(json_array_get(names, i)));
        (void)fprintf(stderr, "tessera: the user's application credential %s was deleted\n", name);
    }
}

/* NULL unless the "user", "project" or "domain" is seen to be enabled. A new reference. */
static json_t *read_enabled(struct cli *cli, const char *kind, const char *id)
{
    char path[DIRECTORY_PATH];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/identity/v3/%ss/%.128s", kind, id);
    (void)connection_try(&cli->conn, "GET", path, NULL, &answer);
    json_t *record = json_obj(answer, kind);
    return json_bool(record, "enabled", false) ? json_incref(record) : NULL;
}

static bool takes_logins(struct cli *cli, const char *kind, const char *id)
{
    json_auto_t *record = read_enabled(cli, kind, id);
    json_auto_t *domain =
        record != NULL ? read_enabled(cli, "domain", json_str_or(record, "domain_id", "")) : NULL;
    return domain != NULL;
}

/* The role on a domain administers only that domain. */
static bool makes_administrator(struct cli *cli, const json_t *assignment)
{
    const json_t *scope = json_obj(assignment, "scope");
    const char *project = json_str(json_obj(scope, "project"), "id");
    return json_obj(scope, "domain") == NULL &&
           takes_logins(cli, "user", json_str_or(json_obj(assignment, "user"), "id", "")) &&
           (project == NULL || takes_logins(cli, "project", project));
}

static bool is_lost(const struct loss *loss, const json_t *assignment)
{
    const char *project = json_str_or(json_obj(json_obj(assignment, "scope"), "project"), "id", "");
    const char *user = json_str_or(json_obj(assignment, "user"), "id", "");
    return (loss->user_id == NULL || strcmp(user, loss->user_id) == 0) &&
           (loss->project_id == NULL || strcmp(project, loss->project_id) == 0);
}

static bool has_administrator(struct cli *cli, const json_t *assignments, const struct loss *loss,
                              bool lost)
{
    for (size_t i = 0; i < json_array_size(assignments); i++) {
        const json_t *assignment = json_array_get(assignments, i);
        if (is_lost(loss, assignment) == lost && makes_administrator(cli, assignment)) {
            return true;
        }
    }
    return false;
}

bool loss_ends_administration(struct cli *cli, const struct loss *loss)
{
    char path[DIRECTORY_PATH];
    json_auto_t *roles = NULL, *answer = NULL;
    (void)connection_try(&cli->conn, "GET", "/identity/v3/roles?name=admin", NULL, &roles);
    (void)snprintf(path, sizeof(path), "/identity/v3/role_assignments?role.id=%.128s",
                   json_str_or(json_array_get(json_arr(roles, "roles"), 0), "id", "admin"));
    (void)connection_try(&cli->conn, "GET", path, NULL, &answer);
    const json_t *assignments = json_arr(answer, "role_assignments");
    return has_administrator(cli, assignments, loss, true) &&
           !has_administrator(cli, assignments, loss, false);
}
