/* Keystone's policy decides who reads a project or a domain, and clouds differ in that. So each
 * question goes first with the user's token, and then with the service user's. The caller has
 * decided which projects the user may know. */
#include "identity/keystone/names.h"

#include <stdio.h>
#include <string.h>

#include "identity/keystone/internal.h"
#include "tessera/base/str.h"

struct naming {
    struct keystone *keystone;
    struct keystone_relay *relay;
    uint64_t deadline_ms; /* for all calls together */
    json_t *domains;      /* id -> its name, or null if nobody may read that */
};

static int ask_as(struct naming *n, const char *token, const char *path, const char *key,
                  json_t **value_out)
{
    json_auto_t *answer = NULL;
    struct keystone_request q = {.method = "GET",
                                 .path = path,
                                 .token = token,
                                 .aside = true,
                                 .large = true,
                                 .deadline_ms = n->deadline_ms};
    int rv = keystone_ask(n->keystone, &q, key, &answer, &n->relay->err);
    *value_out = rv == 0 ? json_incref(json_object_get(answer, key)) : NULL;
    return rv;
}

/* The member @key of the answer, or NULL. */
static json_t *ask_anyhow(struct naming *n, const char *path, const char *key)
{
    json_t *value = NULL;
    int rv = ask_as(n, n->relay->token, path, key, &value);
    if (rv == TSR_EFORBIDDEN || rv == TSR_EUNAUTHORIZED) {
        (void)ask_as(n, NULL, path, key, &value);
    }
    return value;
}

/* The owner of an image can be any text, which must not become another path. */
static json_t *ask_by_id(struct naming *n, const char *kind, const char *id)
{
    static const char plain[] = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_";
    enum { ID_MAX = 64 };
    char path[2 * ID_MAX];
    if (id[0] == '\0' || strlen(id) > ID_MAX || id[strspn(id, plain)] != '\0') {
        return NULL;
    }
    (void)snprintf(path, sizeof(path), "/%ss/%s", kind, id);
    return ask_anyhow(n, path, kind);
}

static const char *domain_name(struct naming *n, const char *id)
{
    if (json_object_get(n->domains, id) == NULL) {
        json_auto_t *domain = ask_by_id(n, "domain", id);
        json_t *name = json_object_get(domain, "name");
        (void)json_object_set(n->domains, id, name != NULL ? name : json_null());
    }
    return json_str(n->domains, id);
}

/* Adds the project to @named, by its id. */
static int add_project(struct naming *n, const json_t *project, json_t *named)
{
    const char *id = json_str(project, "id"), *name = json_str(project, "name");
    const char *domain = json_str_or(project, "domain_id", "");
    if (id == NULL || name == NULL) {
        return 0;
    }
    json_t *entry = json_pack("{s:s,s:s,s:s,s:s*}", "id", id, "name", name, "domain_id", domain,
                              "domain_name", domain_name(n, domain));
    return json_object_set_new(named, id, entry) == 0 ? 0 : TSR_ENOMEM;
}

static int add_projects(struct naming *n, const json_t *projects, json_t *named)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < json_array_size(projects); i++) {
        rv = add_project(n, json_array_get(projects, i), named);
    }
    return rv;
}

static int collect(struct naming *n, json_t *named)
{
    if (n->relay->names == KEYSTONE_NAMES_ONE) {
        json_auto_t *project = ask_by_id(n, "project", n->relay->project);
        return add_project(n, project, named);
    }
    json_auto_t *own = NULL;
    int rv = ask_as(n, n->relay->token, "/auth/projects", "projects", &own);
    if (rv != 0 || (rv = add_projects(n, own, named)) != 0) {
        return rv;
    }
    json_auto_t *all =
        n->relay->names == KEYSTONE_NAMES_ALL ? ask_anyhow(n, "/projects", "projects") : NULL;
    return add_projects(n, all, named);
}

int keystone_names_read(struct keystone *k, struct keystone_relay *relay)
{
    json_auto_t *domains = json_object(), *named = json_object(), *projects = json_array();
    if (domains == NULL || named == NULL || projects == NULL) {
        return TSR_ENOMEM;
    }
    struct naming n = {k, relay, keystone_deadline(k), domains};
    int rv = collect(&n, named);
    if (rv != 0) {
        return rv;
    }
    const char *id;
    json_t *entry;
    json_object_foreach(named, id, entry)
    {
        if (json_array_append(projects, entry) != 0) {
            return TSR_ENOMEM;
        }
    }
    relay->projects = json_incref(projects);
    return 0;
}
