/* Copies the projects that an image is shared with, and their answers. */
#include <stdio.h>
#include <string.h>

#include "cli/migrate/migration.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"

/* Returns {project: status}, with the ids that the projects have in Tessera. */
static int read_members(struct site_link *link, const char *id, const json_t *projects,
                        json_t **out, struct err *err)
{
    char path[128];
    json_auto_t *answer = NULL;
    json_t *member;
    size_t i;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s/members", id);
    int status = site_call(link, "GET", path, NULL, &answer, err);
    if (status == 200 && json_arr(answer, "members") == NULL) { /* that is not "no members" */
        status = err_set(err, TSR_EPROTO, "%s does not list its members", link->site->name);
    }
    *out = json_object();
    json_array_foreach(status == 200 ? json_arr(answer, "members") : NULL, i, member)
    {
        (void)json_set_str(*out, metadata_project(projects, json_str_or(member, "member_id", "")),
                           json_str_or(member, "status", "pending"));
    }
    return status == 200 ? 0 : status < 0 ? status : TSR_EINVAL;
}

static int set_member(struct site_link *to, const char *id, const char *project, const char *was,
                      const char *status, struct err *err)
{
    char path[700];
    int got = 200;
    char_auto_t *encoded = cli_encode(project);
    if (was == NULL) {
        json_auto_t *body = json_pack("{s:s}", "member", project);
        (void)snprintf(path, sizeof(path), "/v2/images/%.64s/members", id);
        got = site_call(to, "POST", path, body, NULL, err);
        was = "pending";
    }
    if (got == 200 && strcmp(was, status) != 0) {
        json_auto_t *body = json_pack("{s:s}", "status", status);
        (void)snprintf(path, sizeof(path), "/v2/images/%.64s/members/%.500s", id, encoded);
        got = site_call(to, "PUT", path, body, NULL, err);
    }
    return got == 200 ? 0 : got < 0 ? got : TSR_EINVAL;
}

static int remove_member(struct site_link *to, const char *id, const char *project, struct err *err)
{
    char path[700];
    char_auto_t *encoded = cli_encode(project);
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s/members/%.500s", id, encoded);
    int got = site_call(to, "DELETE", path, NULL, NULL, err);
    return got == 204 || got == 404 ? 0 : got < 0 ? got : TSR_EINVAL;
}

static int change_members(struct site_link *to, const char *id, const json_t *have,
                          const json_t *want, struct err *err)
{
    const char *project;
    json_t *status;
    int rv = 0;
    json_object_foreach((json_t *)(uintptr_t)want, project, status)
    {
        rv = set_member(to, id, project, json_str(have, project), json_string_value(status), err);
        if (rv != 0) {
            return rv;
        }
    }
    json_object_foreach((json_t *)(uintptr_t)have, project, status)
    {
        if (json_object_get(want, project) == NULL) {
            rv = remove_member(to, id, project, err);
        }
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

int migration_members_fit(struct worker *w, const char *id, struct err *err)
{
    int64_t most = w->m->rules.members;
    json_auto_t *members = NULL;
    int rv = most >= 0 ? read_members(&w->glance, id, NULL, &members, err) : 0;
    if (rv == 0 && most >= 0 && json_object_size(members) > (size_t)most) {
        rv = err_set(err, TSR_ETOOBIG, "it has %zu members, and Tessera allows %lld",
                     json_object_size(members), (long long)most);
    }
    return rv;
}

static void note_strangers(struct worker *w, json_t *members)
{
    const char *project;
    json_t *status;
    json_object_foreach(w->strangers != NULL ? members : NULL, project, status)
    {
        const char *name = json_str(w->m->unknown, project);
        if (name != NULL) {
            *w->strangers = *w->strangers != NULL ? *w->strangers : json_object();
            (void)json_set_str(*w->strangers, project, name);
        }
    }
}

int migration_members(struct worker *w, const char *id, bool look, struct err *err)
{
    json_auto_t *have = NULL, *want = NULL;
    int rv =
        read_members(&w->tessera, id, NULL, &have, err); /* first, or we may undo a newer run */
    if (rv != 0) {
        return rv;
    }
    rv = read_members(&w->glance, id, w->m->projects, &want, err);
    if (rv != 0) {
        return rv;
    }
    note_strangers(w, want);
    if (!json_equal(have, want)) {
        rv = look ? err_set(err, TSR_ECONFLICT, "its members differ")
                  : change_members(&w->tessera, id, have, want, err);
    }
    return rv;
}
