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

static int resolve(struct cli *cli, const char *word, bool warn_unchecked,
                   char id_out[PROJECT_ID_TEXT])
{
    json_auto_t *found = json_object();
    int status = search(cli, word, found);
    size_t count = json_object_size(found);
    (void)str_copy(id_out, PROJECT_ID_TEXT,
                   count == 1 ? json_object_iter_key(json_object_iter(found)) : word);
    /* A tenant cannot check an id, and the images of a deleted project still have its id. */
    if (count == 1 || (count == 0 && project_has_form_of_id(word))) {
        if (count == 0 && status == 200) {
            (void)fprintf(stderr, "tessera: warning: no project has the ID %s\n", word);
        } else if (count == 0 && warn_unchecked) {
            (void)fputs(
                "tessera: note that your login cannot check whether a project has this ID\n",
                stderr);
        }
        return CLI_OK;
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
    return resolve(cli, word, false, id_out);
}

int project_resolve_member(struct cli *cli, const char *word, char id_out[PROJECT_ID_TEXT])
{
    return resolve(cli, word, !cli->quiet, id_out);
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
