/* Lists the projects of both clouds, with their names and those of their domains. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agents/copy/migrate/migration.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/connection.h"

/* One of the two identity services. */
struct side {
    struct site_link *link;
    const char *prefix;
    char last[256]; /* the id at the end of the page that was read last */
};

/* Adds a page of "projects" or "domains" to @all, which is {id: {name, domain}}. The query is @key
 * and @value, which may be empty. Returns as site_call. */
static int read_page(struct side *s, const char *things, const char *key, const char *value,
                     json_t *all, struct err *err)
{
    char path[1024];
    char_auto_t *encoded = connection_encode(value);
    json_auto_t *answer = NULL;
    json_t *thing;
    size_t i;
    (void)snprintf(path, sizeof(path), "%s/v3/%s%s%.900s", s->prefix, things, key, encoded);
    int status = site_call(s->link, "GET", path, NULL, &answer, err);
    if (status == 200 && json_arr(answer, things) == NULL) {
        status = err_set(err, TSR_EPROTO, "%s does not list its %s", s->link->site->name, things);
    }
    json_array_foreach(status == 200 ? json_arr(answer, things) : NULL, i, thing)
    {
        (void)str_copy(s->last, sizeof(s->last), json_str_or(thing, "id", ""));
        (void)json_object_set_new(all, s->last,
                                  json_pack("{s:s,s:s}", "name", json_str_or(thing, "name", ""),
                                            "domain", json_str_or(thing, "domain_id", "")));
    }
    return status;
}

static int code_of(int status)
{
    return status == 200 ? 0 : status == 404 ? TSR_ENOENT : status < 0 ? status : TSR_EFORBIDDEN;
}

/* Keystone may cut a list without saying so. So this asks for more until nothing new comes, which
 * also ends the reading if the marker is ignored or refused. TSR_ENOENT: there is no such list. */
static int read_list(struct side *s, const char *things, json_t *all, struct err *err)
{
    size_t known = 0;
    int status = read_page(s, things, "", "", all, err);
    while (status == 200 && json_object_size(all) > known) {
        known = json_object_size(all);
        status = read_page(s, things, "?marker=", s->last, all, err);
    }
    return known > 0 && (status == 400 || status == 404) ? 0 : code_of(status);
}

/* A Keystone with list_limit may have no pages at all, so it is asked for each of the @names. */
static int read_named(struct side *s, const char *things, json_t *names, json_t *all,
                      struct err *err)
{
    const char *name;
    json_t *unused;
    json_object_foreach(names, name, unused)
    {
        int status = read_page(s, things, "?name=", name, all, err);
        if (status != 200 && status != 400) { /* 400: Keystone allows no such name */
            return code_of(status);
        }
    }
    return 0;
}

static json_t *full_name(const char *domain, const json_t *project)
{
    return json_sprintf("%s/%s", domain, json_str(project, "name"));
}

static const char *domain_of(const json_t *project, const json_t *domains)
{
    return json_str(json_obj(domains, json_str_or(project, "domain", "")), "name");
}

static json_t *unlisted_domains(json_t *ours, json_t *domains)
{
    json_t *names = json_object(), *thing;
    const char *id;
    json_object_foreach(ours, id, thing)
    {
        json_set_bool(names, json_str_or(thing, "domain", ""), true);
    }
    json_object_foreach(domains, id, thing)
    {
        json_object_del(names, json_str(thing, "name"));
    }
    return names;
}

static json_t *unlisted_projects(json_t *ours, json_t *projects, const json_t *domains)
{
    json_auto_t *listed = json_object();
    json_t *names = json_object(), *project;
    const char *id;
    json_object_foreach(projects, id, project)
    {
        const char *domain = domain_of(project, domains);
        json_auto_t *name = full_name(domain != NULL ? domain : "", project);
        json_set_bool(listed, json_string_value(name), true);
    }
    json_object_foreach(ours, id, project)
    {
        json_auto_t *name = full_name(json_str_or(project, "domain", ""), project);
        if (json_obj(projects, id) == NULL && !json_bool(listed, json_string_value(name), false)) {
            json_set_bool(names, json_str(project, "name"), true);
        }
    }
    return names;
}

/* Also asks for the namesakes of @ours, which may be NULL. */
static int read_projects(struct side *s, json_t *ours, json_t **out, struct err *err)
{
    json_auto_t *projects = json_object(), *domains = json_object();
    json_t *project;
    const char *id;
    int rv;
    if ((rv = read_list(s, "projects", projects, err)) != 0 ||
        (rv = read_list(s, "domains", domains, err)) != 0) {
        return rv;
    }
    json_auto_t *domain_names = unlisted_domains(ours, domains);
    rv = read_named(s, "domains", domain_names, domains, err);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *project_names = unlisted_projects(ours, projects, domains);
    rv = read_named(s, "projects", project_names, projects, err);
    if (rv != 0) {
        return rv;
    }
    json_object_foreach(projects, id, project)
    {
        json_set_str(project, "domain", domain_of(project, domains));
    }
    *out = json_incref(projects);
    return 0;
}

int migration_own_projects(struct site_link *target, json_t **out, struct err *err)
{
    int rv = read_projects(&(struct side){.link = target, .prefix = "/identity"}, NULL, out, err);
    return rv == TSR_ENOENT ? 0 : rv;
}

int migration_their_projects(struct migration *m, json_t *ours, json_t **out, struct err *err)
{
    site_link_auto_t keystone = site_link_new(&m->source.keystone);
    return read_projects(&(struct side){.link = &keystone, .prefix = ""}, ours, out, err);
}
