#include "cli/image/project.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/clouds.h"
#include "tessera/client/login.h"

bool project_has_form_of_id(const char *word)
{
    size_t digits = strspn(word, "0123456789abcdef");
    return uuid_valid(word) || (digits >= ID_HEX && word[digits] == '\0');
}

/* Adds the ids of the projects at @path that @word names to the keys of @found. Returns the status.
 */
static int collect(struct connection *identity, const char *path, const char *word, json_t *found)
{
    json_auto_t *answer = NULL, *projects = json_array();
    json_t *project;
    size_t i;
    int status = connection_try(identity, "GET", path, NULL, &answer);
    (void)json_array_extend(projects, json_arr(answer, "projects"));
    (void)json_array_append(projects, json_obj(answer, "project"));
    json_array_foreach(projects, i, project)
    {
        const char *id = json_str_or(project, "id", "");
        if (strcmp(id, word) == 0 || str_ieq(json_str_or(project, "name", ""), word)) {
            (void)json_set_bool(found, id, true);
        }
    }
    return status;
}

/* The same connection, but to the identity service. */
static struct connection identity_of(const struct cli *cli)
{
    struct connection identity = cli->conn;
    const char *auth_url =
        cli->conn.socket == NULL ? settings_text(cli->conn.cloud, "auth_url") : NULL;
    if (auth_url != NULL && !cli->conn.knows_users) {
        login_root(auth_url, identity.base, sizeof(identity.base));
    } else {
        (void)snprintf(identity.base, sizeof(identity.base), "%.500s/identity", cli->conn.base);
    }
    return identity;
}

/* Returns 200 if all projects were searched, and otherwise the status of that attempt. */
static int search(const struct cli *cli, const char *word, json_t *found)
{
    struct connection identity = identity_of(cli);
    char path[3 * PROJECT_ID_TEXT + 32];
    char_auto_t *encoded = connection_encode(word);
    (void)snprintf(path, sizeof(path), "/v3/projects/%s", encoded);
    int by_id = collect(&identity, path, word, found), status = 200;
    if (json_object_size(found) == 0) {
        (void)snprintf(path, sizeof(path), "/v3/projects?name=%s", encoded);
        status = collect(&identity, path, word, found);
    }
    if (json_object_size(found) == 0) { /* everybody may list their own projects */
        (void)collect(&identity, "/v3/auth/projects", word, found);
    }
    return status == 200 && by_id != 404 ? by_id : status;
}

enum use { USE_PLAIN, USE_AS_MEMBER, USE_EVEN_IF_DELETED };

/* No project with the id @word was found. A tenant cannot check an id, and a login to a domain does
 * not see the projects of other domains. */
static int judge_unknown_id(const struct cli *cli, const char *word, int status, enum use use)
{
    bool denied = status == 200 && json_obj(cli->conn.login, "domain") == NULL;
    if (denied) {
        (void)fprintf(stderr, "tessera: %sno project has the ID %s\n",
                      use == USE_EVEN_IF_DELETED ? "warning: " : "", word);
        return use == USE_EVEN_IF_DELETED ? CLI_OK : CLI_REFUSED;
    }
    if (use == USE_AS_MEMBER && !cli->quiet) {
        (void)fputs("tessera: note that your login cannot check whether a project has this ID\n",
                    stderr);
    }
    return CLI_OK;
}

static int resolve(struct cli *cli, const char *word, enum use use, char id_out[PROJECT_ID_TEXT])
{
    json_auto_t *found = json_object();
    int status = search(cli, word, found);
    size_t count = json_object_size(found);
    (void)str_copy(id_out, PROJECT_ID_TEXT,
                   count == 1 ? json_object_iter_key(json_object_iter(found)) : word);
    if (count == 1) {
        return CLI_OK;
    }
    if (count == 0 && project_has_form_of_id(word)) {
        return judge_unknown_id(cli, word, status, use);
    }
    if (status < 0 || status >= 500) {
        (void)fprintf(
            stderr, "tessera: the identity service did not answer which project \"%s\" is\n", word);
        return CLI_UNAVAILABLE;
    }
    (void)fprintf(stderr,
                  count > 1       ? "tessera: several domains have a project \"%s\": use its ID\n"
                  : status == 200 ? "tessera: there is no project \"%s\"\n"
                                  : "tessera: you cannot look up a project named \"%s\". Use its "
                                    "ID, which its users see with `tessera whoami`\n",
                  word);
    return CLI_REFUSED;
}

int project_resolve(struct cli *cli, const char *word, char id_out[PROJECT_ID_TEXT])
{
    return resolve(cli, word, USE_PLAIN, id_out);
}

int project_resolve_member(struct cli *cli, const char *word, char id_out[PROJECT_ID_TEXT])
{
    return resolve(cli, word, USE_AS_MEMBER, id_out);
}

int project_resolve_former(struct cli *cli, const char *word, char id_out[PROJECT_ID_TEXT])
{
    return resolve(cli, word, USE_EVEN_IF_DELETED, id_out);
}

bool project_is_found(const struct cli *cli, const char *word)
{
    json_auto_t *found = json_object();
    (void)search(cli, word, found);
    return json_object_size(found) > 0;
}

static bool names_all_owners(const json_t *names, const json_t *images)
{
    for (size_t i = 0; i < json_array_size(images); i++) {
        const char *owner = json_str(json_array_get(images, i), "owner");
        if (owner != NULL && json_str(names, owner) == NULL) {
            return false;
        }
    }
    return true;
}

static void add_name(json_t *names, const json_t *project)
{
    if (json_str(project, "id") != NULL) {
        (void)json_set_str(names, json_str(project, "id"), json_str(project, "name"));
    }
}

json_t *project_names(const struct cli *cli, const json_t *images)
{
    enum { NAMES_MS = 3000 }; /* ids will do, so nobody waits long for names */
    json_t *names = tsr_need(json_object());
    json_auto_t *all = NULL;
    json_auto_t *own = NULL;
    add_name(names, json_obj(cli->conn.login, "project"));
    if (images != NULL && names_all_owners(names, images)) {
        return names;
    }
    struct connection identity = identity_of(cli);
    identity.timeout_ms = NAMES_MS;
    if (connection_try(&identity, "GET", "/v3/projects", NULL, &all) == 403) {
        (void)connection_try(&identity, "GET", "/v3/auth/projects", NULL, &own);
    }
    const json_t *projects = json_arr(own != NULL ? own : all, "projects");
    for (size_t i = 0; i < json_array_size(projects); i++) {
        add_name(names, json_array_get(projects, i));
    }
    return names;
}

int project_own(const struct cli *cli, char id_out[PROJECT_ID_TEXT])
{
    const char *id = json_str(json_obj(cli->conn.login, "project"), "id");
    if (id == NULL) {
        (void)fputs("tessera: this needs a login to a project\n", stderr);
        return CLI_REFUSED;
    }
    (void)str_copy(id_out, PROJECT_ID_TEXT, id);
    return CLI_OK;
}
