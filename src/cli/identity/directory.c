#include "cli/identity/directory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

enum { NAME_BYTES_MAX = 1020 }; /* 255 characters of UTF-8 */

int directory_open(struct directory *d, struct cli *cli, const char *domain)
{
    *d = (struct directory){.cli = cli};
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    if (!cli->conn.knows_users &&
        connection_try(&cli->conn, "GET", "/identity/v3", NULL, NULL) == 404) {
        (void)fputs("tessera: an external Keystone manages the users and projects of this service: "
                    "use `openstack user` and `openstack project`\n",
                    stderr);
        return CLI_REFUSED;
    }
    (void)str_copy(d->domain, sizeof(d->domain),
                   json_str_or(json_obj(cli->conn.login, "domain"), "id", "default"));
    return domain != NULL ? directory_find(d, "domain", domain, d->domain) : CLI_OK;
}

static bool is_in_domain(const char *kind)
{
    return strcmp(kind, "user") == 0 || strcmp(kind, "project") == 0;
}

/* @id_out is empty if nothing has this id or name. */
static int look_up(struct directory *d, const char *kind, const char *encoded,
                   char id_out[DIRECTORY_ID])
{
    char path[DIRECTORY_PATH + 3 * NAME_BYTES_MAX], plural[16];
    json_auto_t *one = NULL, *list = NULL;
    int rv = CLI_OK;
    (void)snprintf(plural, sizeof(plural), "%.10ss", kind);
    (void)snprintf(path, sizeof(path), "/identity/v3/%s/%s", plural, encoded);
    const json_t *found =
        connection_try(&d->cli->conn, "GET", path, NULL, &one) == 200 ? json_obj(one, kind) : NULL;
    if (found == NULL) {
        (void)snprintf(path, sizeof(path), "/identity/v3/%s?name=%s%s%s", plural, encoded,
                       is_in_domain(kind) ? "&domain_id=" : "",
                       is_in_domain(kind) ? d->domain : "");
        rv = cli_call(d->cli, "GET", path, NULL, &list);
        found = json_array_get(json_arr(list, plural), 0);
    }
    (void)str_copy(id_out, DIRECTORY_ID, json_str_or(found, "id", ""));
    return rv;
}

int directory_find(struct directory *d, const char *kind, const char *word,
                   char id_out[DIRECTORY_ID])
{
    bool possible = word[0] != '\0' && strlen(word) <= NAME_BYTES_MAX; /* "" would be no filter */
    char_auto_t *encoded = connection_encode(word);
    int rv = possible ? look_up(d, kind, encoded, id_out) : CLI_OK;
    if (rv == CLI_OK && (!possible || id_out[0] == '\0')) {
        (void)fprintf(
            stderr, "tessera: there is no %s named %s%s\n", kind, word,
            is_in_domain(kind)          ? "; for one of another domain, add --domain or give the id"
            : strcmp(kind, "role") == 0 ? "; the roles are admin, member, reader and service"
                                        : "");
        return CLI_REFUSED;
    }
    return rv;
}

int directory_create(struct directory *d, const char *kind, json_t *fields, json_t **out)
{
    char path[DIRECTORY_PATH];
    json_auto_t *answer = NULL;
    if (fields == NULL) { /* json_pack has refused a string */
        (void)fputs("tessera: names must be UTF-8 text\n", stderr);
        return CLI_REFUSED;
    }
    (void)json_set_str(fields, "domain_id", d->domain);
    json_auto_t *body = json_pack("{s:o}", kind, fields);
    (void)snprintf(path, sizeof(path), "/identity/v3/%ss", kind);
    int rv = change_send(
        d->cli,
        &(struct change_request){kind, json_str(fields, "name"), "created", "POST", path, body},
        &answer);
    *out = json_incref(json_obj(answer, kind));
    if (rv == CLI_OK && json_str(*out, "id") == NULL) {
        (void)fprintf(stderr, "tessera: the service did not answer with the new %s\n", kind);
        rv = CLI_FAILED;
    }
    return rv;
}

int directory_read(struct directory *d, const char *kind, const char *id, json_t **out)
{
    char path[DIRECTORY_PATH];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/identity/v3/%ss/%s", kind, id);
    int rv = cli_call(d->cli, "GET", path, NULL, &answer);
    *out = json_incref(json_obj(answer, kind));
    return rv;
}

int directory_select(struct change *c, struct directory *d, const char *kind, const char *verb,
                     json_t **out)
{
    char id[DIRECTORY_ID];
    const char *word = c->cli->argv[0];
    int rv = directory_find(d, kind, word, id);
    if (rv != CLI_OK) {
        return rv;
    }
    if (strcmp(json_str_or(json_obj(c->cli->conn.login, kind), "id", ""), id) == 0) {
        (void)fprintf(stderr,
                      "tessera: %s is the %s of your own login; use another login to %s it\n", word,
                      kind, verb);
        return CLI_REFUSED;
    }
    return directory_read(d, kind, id, out);
}

char *directory_describe(struct directory *d, const json_t *record)
{
    json_auto_t *domains = directory_domain_names(d);
    const char *domain = json_str_or(record, "domain_id", "");
    char *text = NULL;
    int size = asprintf(&text, "%s (%s) of domain %s", json_str_or(record, "name", "-"),
                        json_str_or(record, "id", ""), json_str_or(domains, domain, domain));
    return tsr_need(size >= 0 ? text : NULL);
}

int directory_delete(struct change *c, const char *kind, const json_t *record)
{
    char path[DIRECTORY_PATH];
    const char *id = json_str_or(record, "id", "");
    (void)snprintf(path, sizeof(path), "/identity/v3/%ss/%s", kind, id);
    int rv = change_call(c, "DELETE", path, NULL, NULL);
    if (rv == CLI_OK && c->cli->json) {
        json_auto_t *answer = json_pack("{s:s,s:b}", "id", id, "deleted", true);
        print_json(answer);
    } else if (rv == CLI_OK && !c->cli->quiet) {
        (void)printf("Deleted %s.\n", c->subject.label);
    }
    return rv;
}

json_t *directory_domain_names(struct directory *d)
{
    json_auto_t *answer = NULL;
    json_t *names = tsr_need(json_object()), *domain;
    size_t i;
    (void)connection_try(&d->cli->conn, "GET", "/identity/v3/domains", NULL, &answer);
    json_array_foreach(json_arr(answer, "domains"), i, domain)
    {
        (void)json_set_str(names, json_str_or(domain, "id", ""), json_str(domain, "name"));
    }
    return names;
}

static bool has_role(const struct cli *cli, const char *role)
{
    const json_t *roles = json_arr(cli->conn.login, "roles");
    bool found = cli->conn.login == NULL;
    for (size_t i = 0; i < json_array_size(roles); i++) {
        found = found || str_ieq(json_str_or(json_array_get(roles, i), "name", ""), role);
    }
    return found;
}

/* A policy file can ask more of an administrator than the role, and only the hosts know that. A
 * process has one login, so they are asked once. */
bool directory_is_admin(const struct cli *cli)
{
    static bool asked, is_admin;
    if (cli->conn.login == NULL || !has_role(cli, "admin")) {
        return cli->conn.login == NULL;
    }
    if (!asked) {
        struct connection conn = cli->conn;
        json_auto_t *rights = NULL;
        (void)connection_try(&conn, "GET", "/v1/rights", NULL, &rights);
        is_admin = json_bool(rights, "admin", true);
        asked = true;
    }
    return is_admin;
}

bool directory_has_admin_role(const struct cli *cli)
{
    return has_role(cli, "admin");
}

char *directory_password(const char *file)
{
    uint8_t random[12];
    if (file != NULL) {
        return cli_first_line(file);
    }
    char *text = tsr_need(malloc(2 * sizeof(random) + 1));
    tsr_assert(getrandom(random, sizeof(random), 0) == sizeof(random));
    hex_encode(random, sizeof(random), text);
    return text;
}
