/* Finds out which projects are the same in both clouds. If Tessera uses Glance's Keystone, they
 * have the same ids. If Tessera has its own users, projects are found by their names. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/migrate/migration.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

/* One of the two identity services. */
struct side {
    struct site_link link;
    const char *prefix;
    char last[256]; /* the id at the end of the page that was read last */
};

/* --- reading -------------------------------------------------------------------------------- */

/* Adds a page of "projects" or "domains" to @all, which is {id: {name, domain}}. The query is @key
 * and @value, which may be empty. Returns as site_call. */
static int read_page(struct side *s, const char *things, const char *key, const char *value,
                     json_t *all, struct err *err)
{
    char path[1024];
    char_auto_t *encoded = cli_encode(value);
    json_auto_t *answer = NULL;
    json_t *thing;
    size_t i;
    (void)snprintf(path, sizeof(path), "%s/v3/%s%s%.900s", s->prefix, things, key, encoded);
    int status = site_call(&s->link, "GET", path, NULL, &answer, err);
    if (status == 200 && json_arr(answer, things) == NULL) {
        status = err_set(err, TSR_EPROTO, "%s does not list its %s", s->link.site->name, things);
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

/* --- matching ------------------------------------------------------------------------------- */

/* Returns {name: {id of the domain: id}}. */
static json_t *by_name(json_t *all)
{
    json_t *names = json_object(), *thing;
    const char *id;
    json_object_foreach(all, id, thing)
    {
        const char *name = json_str(thing, "name");
        if (json_obj(names, name) == NULL) {
            (void)json_object_set_new(names, name, json_object());
        }
        (void)json_set_str(json_obj(names, name), json_str(thing, "domain"), id);
    }
    return names;
}

/* Adds the ids in Tessera to @same, by those in Keystone. Removes what it finds from @missing. */
static void match(json_t *theirs, json_t *ours, const json_t *domains, json_t *same,
                  json_t *missing)
{
    json_auto_t *names = by_name(ours);
    json_t *thing;
    const char *id;
    json_object_foreach(theirs, id, thing)
    {
        const json_t *named = json_obj(names, json_str(thing, "name"));
        const char *found = json_str(named, json_str_or(domains, json_str(thing, "domain"), ""));
        if (domains != NULL && json_obj(ours, id) != NULL) { /* domains match only by name */
            found = id;
        }
        if (found != NULL) {
            (void)json_set_str(same, id, found);
            (void)json_object_del(missing, found);
        }
    }
}

/* Finds the @things of Keystone that Tessera has (@same), and the names of the others (@unknown,
 * may be NULL). A Keystone with list_limit may have no pages at all, so it is asked by name for
 * each of Tessera's that was not in its list. */
static int find_same(struct side *keystone, const char *things, json_t *ours, const json_t *domains,
                     json_t *same, json_t *unknown, struct err *err)
{
    json_auto_t *theirs = json_object(), *missing = json_copy(ours);
    json_t *thing;
    const char *id;
    int rv = read_list(keystone, things, theirs, err);
    match(theirs, ours, domains, same, missing);
    json_object_foreach(missing, id, thing)
    {
        if (rv == 0) {
            int status =
                read_page(keystone, things, "?name=", json_str(thing, "name"), theirs, err);
            rv = status == 400 ? 0 : code_of(status); /* Keystone allows no such name */
        }
    }
    match(theirs, ours, domains, same, missing);
    json_object_foreach(theirs, id, thing)
    {
        if (unknown != NULL && json_str(same, id) == NULL) {
            (void)json_set_str(unknown, id, json_str(thing, "name"));
        }
    }
    return rv;
}

static int match_projects(struct migration *m, struct side *tessera, struct side *keystone,
                          struct err *err)
{
    json_auto_t *projects = json_object(), *domains = json_object(), *same_domains = json_object();
    int rv = read_list(tessera, "projects", projects, err);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv; /* ENOENT: Tessera uses an external Keystone */
    }
    m->projects = json_object();
    rv = read_list(tessera, "domains", domains, err);
    if (rv != 0) {
        return rv;
    }
    rv = find_same(keystone, "domains", domains, NULL, same_domains, NULL, err);
    if (rv != 0) {
        return rv;
    }
    return find_same(keystone, "projects", projects, same_domains, m->projects, m->unknown, err);
}

int migration_projects(struct migration *m, struct err *err)
{
    struct side tessera = {.link = site_link_new(&m->tessera), .prefix = "/identity"};
    struct side keystone = {.link = site_link_new(&m->glance.keystone), .prefix = ""};
    int rv = match_projects(m, &tessera, &keystone, err);
    site_link_free(&keystone.link);
    site_link_free(&tessera.link);
    return rv;
}
