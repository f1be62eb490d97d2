/* Commands on the directory: small records of identity and cluster, by kind and id. Names are
 * unique within a kind and domain. */
#include <string.h>

#include "meta/apply/apply.h"
#include "meta/uploads.h"
#include "tessera/base/map.h"
#include "tessera/meta/kinds.h"

/* The key in the name index, if @value has a name. False if it has none. */
static bool name_key(struct key *key, const char *kind, const json_t *value)
{
    const char *name = json_str(value, "name");
    if (name == NULL) {
        return false;
    }
    key_of_dir_name(key, kind, dir_domain(kind, value), name);
    return true;
}

/* Whether another entry has this name. */
static int name_check(struct apply *a, const struct key *key, const char *id)
{
    struct kv_val value;
    const char *text;
    size_t size;
    int rv = writeset_get(&a->w, DB_DIR_NAME, key_val(key), &value);
    if (rv == TSR_ENOENT) {
        return 0;
    }
    if (rv == 0) {
        rv = record_decode(key_val(key), value, &text, &size);
    }
    if (rv != 0) {
        a->w.error = rv;
        return rv;
    }
    if (size != strlen(id) || memcmp(text, id, size) != 0) {
        return apply_refuse(a, TSR_EEXIST, "The name is in use.");
    }
    return 0;
}

static int put_check(struct apply *a, const json_t *cmd, bool exists)
{
    const char *mode = json_str_or(cmd, "if", "any");
    if (strcmp(mode, "absent") == 0) {
        return exists ? apply_refuse(a, TSR_EEXIST, "The id is in use.") : 0;
    }
    if (strcmp(mode, "present") == 0) {
        return exists ? 0 : apply_refuse(a, TSR_ENOENT, "No such entry.");
    }
    return strcmp(mode, "any") == 0 ? 0 : apply_refuse(a, TSR_EINVAL, "Invalid condition.");
}

/* A command that was made from one version of the entry applies only to that version
 * (docs/adr/0002). */
static int version_check(struct apply *a, const json_t *cmd, const json_t *old)
{
    const json_t *made_from = json_object_get(cmd, "version");
    if (made_from == NULL) {
        return 0;
    }
    if (!json_is_integer(made_from)) {
        return apply_refuse(a, TSR_EINVAL, "Invalid version of a directory entry.");
    }
    return json_integer_value(made_from) == json_int(old, "version", 0)
               ? 0
               : apply_refuse(a, TSR_EVERSION, "The entry was changed meanwhile.");
}

static int ids_ok(struct apply *a, const char *kind, const char *id)
{
    if (!dir_kind_ok(kind)) {
        return apply_refuse(a, TSR_EINVAL, "Invalid kind of a directory entry.");
    }
    if (id == NULL || *id == 0 || strlen(id) > DIR_ID_MAX) {
        return apply_refuse(a, TSR_EINVAL, "Invalid id of a directory entry.");
    }
    return 0;
}

static void dir_store(struct apply *a, const char *kind, const char *id, const json_t *old,
                      const json_t *value)
{
    struct key key, name;
    if (dir_kind_find(kind) == DIR_UPLOAD) {
        uploads_set(a, id, old, value);
        if (value == NULL) {
            endings_note_upload(a, id);
        }
    }
    if (old != NULL && name_key(&name, kind, old)) {
        writeset_del(&a->w, DB_DIR_NAME, key_val(&name));
    }
    key_of_dir(&key, kind, id);
    if (value == NULL) {
        writeset_del(&a->w, DB_DIR, key_val(&key));
        return;
    }
    writeset_put_json(&a->w, DB_DIR, &key, value);
    if (name_key(&name, kind, value)) {
        writeset_put_text(&a->w, DB_DIR_NAME, &name, id, strlen(id));
    }
}

int apply_dir_put(struct apply *a, const json_t *cmd)
{
    const char *kind = json_str(cmd, "kind"), *id = json_str(cmd, "id");
    const json_t *given = json_obj(cmd, "value");
    json_t *old = NULL, *value = NULL;
    struct key key, name;
    int rv = ids_ok(a, kind, id);
    if (rv == 0 && (given == NULL || strcmp(json_str_or(given, "id", id), id) != 0)) {
        rv = apply_refuse(a, TSR_EINVAL, "Invalid value of a directory entry.");
    }
    if (rv == 0) {
        key_of_dir(&key, kind, id);
        rv = writeset_get_json(&a->w, DB_DIR, &key, &old);
        rv = rv == TSR_ENOENT ? 0 : rv;
    }
    if (rv == 0) {
        rv = put_check(a, cmd, old != NULL);
    }
    if (rv == 0) {
        rv = version_check(a, cmd, old);
    }
    if (rv == 0 && name_key(&name, kind, given)) {
        rv = name_check(a, &name, id);
    }
    if (rv == 0 && (value = apply_copy(a, given)) != NULL) {
        put_str(a, value, "id", id);
        dir_store(a, kind, id, old, value);
        if (json_obj(cmd, "answer") != NULL) {
            /* what the client is told, also when it repeats the request */
            apply_result(a, "answer", apply_copy(a, json_obj(cmd, "answer")));
        }
    }
    json_decref(value);
    json_decref(old);
    return rv;
}

/* --- deleting, with what hangs on it -------------------------------------------------------- */
/* What a deletion removes. A domain has users and projects, and these have assignments and more.
 * Each kind is read only once, however many entries are deleted. */

struct gone {
    struct map users, projects, domains; /* by id */
    /* the id, if there is only one and JSON writes it without escapes */
    const char *only;
};

struct belongings {
    const struct gone *gone;
    json_t *found; /* array of values */
};

static bool owned(const json_t *entry, const char *field, const char *other_field,
                  const struct map *ids)
{
    const char *owner = json_str(entry, field);
    owner = owner != NULL ? owner : json_str(entry, other_field);
    return owner != NULL && ids->count > 0 && map_get(ids, owner, strlen(owner)) != NULL;
}

static int belongings_match(void *arg, struct kv_val key, struct kv_val value)
{
    struct belongings *b = arg;
    const struct gone *gone = b->gone;
    const char *text;
    size_t size;
    json_t *entry;
    int rv = record_decode(key, value, &text, &size);
    if (rv != 0 ||
        (gone->only != NULL && memmem(text, size, gone->only, strlen(gone->only)) == NULL)) {
        return rv; /* most entries can be recognized without parsing */
    }
    rv = record_parse(key, value, &entry);
    if (rv != 0) {
        return rv;
    }
    bool goes = owned(entry, "user_id", "user", &gone->users) ||
                owned(entry, "project_id", "project", &gone->projects) ||
                owned(entry, "domain_id", "domain_id", &gone->domains);
    if (goes && json_array_append(b->found, entry) != 0) {
        rv = TSR_ENOMEM;
    }
    json_decref(entry);
    return rv;
}

static int drop_with_id(struct apply *a, enum dir_kind kind, const struct map *ids)
{
    const void *id;
    size_t at = 0, size;
    void *unused;
    while (map_next(ids, &at, &id, &size, &unused) != 0) {
        struct key key;
        struct kv_val value;
        key_of_dir(&key, dir_kind_name(kind), "");
        key_bytes(&key, id, size);
        int rv = writeset_get(&a->w, DB_DIR, key_val(&key), &value);
        if (rv == 0) {
            writeset_del(&a->w, DB_DIR, key_val(&key));
        } else if (rv != TSR_ENOENT) {
            return rv;
        }
    }
    return 0;
}

/* Where the ids of deleted entries of @kind are noted. NULL: nothing belongs to them. */
static struct map *ids_of(struct gone *gone, enum dir_kind kind)
{
    return kind == DIR_USER      ? &gone->users
           : kind == DIR_PROJECT ? &gone->projects
           : kind == DIR_DOMAIN  ? &gone->domains
                                 : NULL;
}

static int remember(struct map *ids, const char *id)
{
    return map_put(ids, id, strlen(id), ids);
}

/* Deletes the entries of @kind that belong to something deleted, and adds their ids to @ids (may be
 * NULL). */
static int drop_belongings(struct apply *a, const char *kind, const struct gone *gone,
                           struct map *ids)
{
    struct belongings b = {gone, json_array()};
    struct key prefix;
    key_of_dir(&prefix, kind, "");
    int rv =
        b.found == NULL ? TSR_ENOMEM : writeset_scan(&a->w, DB_DIR, &prefix, belongings_match, &b);
    size_t i;
    json_t *entry;
    json_array_foreach(b.found, i, entry)
    {
        const char *id = json_str_or(entry, "id", "");
        if (rv == 0) {
            dir_store(a, kind, id, entry, NULL);
            rv = ids != NULL ? remember(ids, id) : 0;
        }
    }
    json_decref(b.found);
    if (rv != 0) {
        a->w.error = rv;
    }
    return rv;
}

/* Deletes what belongs to the domains of @gone, and adds their users and projects to it. */
static int drop_of_domains(struct apply *a, struct gone *gone)
{
    const struct gone domains = {.domains = gone->domains, .only = gone->only};
    int rv = 0;
    for (enum dir_kind kind = 0; rv == 0 && kind < DIR_UNKNOWN; kind++) {
        if ((dir_kind_row(kind)->goes_with & DIR_WITH_DOMAIN) != 0) {
            rv = drop_belongings(a, dir_kind_name(kind), &domains, ids_of(gone, kind));
        }
    }
    gone->only = NULL;
    return rv;
}

/* Deletes the entries of @kind that go with the users and projects of @gone. */
static int drop_of_owners(struct apply *a, enum dir_kind kind, const struct gone *gone)
{
    unsigned with = dir_kind_row(kind)->goes_with;
    struct gone owners = {.only = gone->only};
    if ((with & DIR_WITH_PROJECT_OF_ID) != 0) {
        return drop_with_id(a, kind, &gone->projects);
    }
    if ((with & DIR_WITH_USER) != 0) {
        owners.users = gone->users;
    }
    if ((with & DIR_WITH_PROJECT) != 0) {
        owners.projects = gone->projects;
    }
    return owners.users.count + owners.projects.count > 0
               ? drop_belongings(a, dir_kind_name(kind), &owners, NULL)
               : 0;
}

static bool is_plain(const char *id)
{
    for (const char *p = id; *p != 0; p++) {
        if ((unsigned char)*p < ' ' || *p == '"' || *p == '\\' || *p == '/') {
            return false;
        }
    }
    return true;
}

static int dir_drop(struct apply *a, const char *kind, const char *id, const json_t *old)
{
    struct gone gone = {.only = is_plain(id) ? id : NULL};
    struct map *ids = ids_of(&gone, dir_kind_find(kind));
    dir_store(a, kind, id, old, NULL);
    if (ids == NULL) {
        return 0;
    }
    int rv = remember(ids, id);
    if (rv == 0 && gone.domains.count > 0) {
        rv = drop_of_domains(a, &gone);
    }
    for (enum dir_kind other = 0; rv == 0 && other < DIR_UNKNOWN; other++) {
        rv = drop_of_owners(a, other, &gone);
    }
    map_free(&gone.domains);
    map_free(&gone.users);
    map_free(&gone.projects);
    if (rv != 0) {
        a->w.error = rv;
    }
    return rv;
}

int apply_dir_delete(struct apply *a, const json_t *cmd)
{
    const char *kind = json_str(cmd, "kind"), *id = json_str(cmd, "id");
    json_t *old = NULL;
    struct key key;
    int rv = ids_ok(a, kind, id);
    if (rv == 0) {
        key_of_dir(&key, kind, id);
        rv = writeset_get_json(&a->w, DB_DIR, &key, &old);
        if (rv == TSR_ENOENT) {
            rv = apply_refuse(a, TSR_ENOENT, "No such entry.");
        }
    }
    if (rv == 0) {
        rv = version_check(a, cmd, old);
    }
    if (rv == 0) {
        rv = dir_drop(a, kind, id, old);
    }
    json_decref(old);
    return rv;
}
