/* Events of the directory: users and their rights, and the state of its work that the cluster keeps
 * there. */
#include <stdio.h>
#include <string.h>

#include "meta/events/events.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/meta/usage.h"
#include "tessera/model/units.h"

/* The column `events` of meta/kinds.h. */
struct telling {
    void (*tell)(const struct event_change *c);
    const char *word, *event; /* for tell_named; the name of the event begins with `event` */
};

static const struct event_object cluster_object = {.ring = EVENTS_CLUSTER, .type = "cluster"};

/* --- users, projects and the like ------------------------------------------------------------ */

/* Is it deleted together with something else? Then the event of that is enough. */
static bool goes_along(const struct event_change *c, enum dir_kind kind)
{
    return c->next == NULL && strcmp(c->op, "dir.delete") == 0 &&
           dir_kind_find(json_str(c->cmd, "kind")) != kind;
}

static bool differs(const struct event_change *c, const char *key)
{
    const json_t *old = json_object_get(c->old, key), *next = json_object_get(c->next, key);
    return old != next && !json_equal(old, next); /* NULL is equal to nothing */
}

static void tell_named(const struct event_change *c, const char *kind, const struct telling *k)
{
    char name[NOTE_NAME], event[48];
    const json_t *entry = c->next != NULL ? c->next : c->old;
    struct event_object o = {
        .ring = EVENTS_CLUSTER, .type = kind, .id = c->id, .name = json_str(entry, "name")};
    const char *what = "changed";
    event_name(o.name != NULL ? o.name : c->id, name);
    if (c->old == NULL || c->next == NULL) {
        what = c->old == NULL ? "created" : "deleted";
    } else if (differs(c, "enabled")) {
        what = json_bool(c->next, "enabled", true) ? "enabled" : "disabled";
    } else if (differs(c, "password")) {
        event_tell(c, "user.password_changed", &o,
                   json_str(c->next, "password") != NULL ? "User %s has a new password."
                                                         : "User %s no longer has a password.",
                   name);
        return;
    } else if (json_equal(c->old, c->next)) {
        return;
    }
    (void)snprintf(event, sizeof(event), "%s.%s", k->event, what);
    event_tell(c, event, &o, "%s %s was %s.", k->word, name, what);
}

/* Returns the name of another entry, or its id if it has no name, as with an external Keystone. */
static const char *name_of(const struct event_change *c, enum dir_kind kind, const char *id,
                           char out[NOTE_NAME])
{
    json_t *entry = event_entry(c->a, kind, id);
    event_name(json_str_or(entry, "name", id), out);
    json_decref(entry);
    return out;
}

/* A user got a role somewhere, or lost it. */
static void tell_assignment(const struct event_change *c)
{
    const json_t *entry = c->next != NULL ? c->next : c->old;
    const char *project = json_str(entry, "project_id"), *domain = json_str(entry, "domain_id");
    const char *user_id = json_str(entry, "user_id");
    char user[NOTE_NAME], role[NOTE_NAME], where[NOTE_NAME] = "";
    const char *word = project != NULL ? "project " : domain != NULL ? "domain " : "the cluster";
    if (c->old != NULL && c->next != NULL) {
        return;
    }
    if (project != NULL || domain != NULL) {
        name_of(c, project != NULL ? DIR_PROJECT : DIR_DOMAIN, project != NULL ? project : domain,
                where);
    }
    name_of(c, DIR_USER, user_id, user);
    name_of(c, DIR_ROLE, json_str(entry, "role_id"), role);
    struct event_object o = {
        .ring = EVENTS_CLUSTER, .type = "user", .id = user_id, .name = user, .audited = true};
    if (c->next != NULL) {
        event_tell(c, "role.assigned", &o, "User %s got the role %s on %s%s.", user, role, word,
                   where);
    } else {
        event_tell(c, "role.revoked", &o, "User %s lost the role %s on %s%s.", user, role, word,
                   where);
    }
}

/* Appends a limit of @entry as an operator types it. @unset is what applies if it has none. */
static void append_limit(struct buf *text, const json_t *entry, int limit, const char *unset)
{
    const json_t *value = json_object_get(entry, meta_limit_names[limit]);
    int64_t number = json_integer_value(value);
    bool counts_mib = limit == LIMIT_SIZE || limit == LIMIT_STAGE;
    if (!json_is_integer(value) || number < 0) {
        (void)buf_append_str(text, number < 0 ? "no limit" : unset);
    } else if (counts_mib && number <= INT64_MAX / CONFIG_MIB) {
        (void)units_print_size(text, number * CONFIG_MIB);
    } else if (limit == LIMIT_STORAGE) {
        (void)units_print_size(text, number);
    } else {
        (void)buf_printf(text, "%lld", (long long)number);
    }
}

static void tell_quota(const struct event_change *c)
{
    char name[NOTE_NAME];
    struct event_object o = {.ring = EVENTS_CLUSTER, .type = "project", .id = c->id};
    bool is_default = strcmp(c->id, meta_quota_all) == 0;
    const char *unset = is_default ? "no limit" : "the default";
    buf_auto_t changes = {0};
    for (int limit = 0; limit < LIMIT_NUMBER; limit++) {
        const char *key = meta_limit_names[limit];
        const json_t *was = json_object_get(c->old, key), *is = json_object_get(c->next, key);
        if (was != is && !json_equal(was, is)) {
            (void)buf_printf(&changes, "%s%s from ", changes.size > 0 ? ", " : ": ", key);
            append_limit(&changes, c->old, limit, unset);
            (void)buf_append_str(&changes, " to ");
            append_limit(&changes, c->next, limit, unset);
        }
    }
    if (changes.size == 0) {
        return;
    }
    if (is_default) {
        event_tell(c, "quota.changed", &o, "The default quotas were changed%s.", changes.data);
    } else {
        o.name = name_of(c, DIR_PROJECT, c->id, name);
        event_tell(c, "quota.changed", &o, "The quotas of project %s were changed%s.", name,
                   changes.data);
    }
}

/* --- the cluster's work ---------------------------------------------------------------------- */

static void tell_token(const struct event_change *c)
{
    if (c->old == NULL) {
        event_tell(c, "token.created", &cluster_object, "A join token was created.");
    }
}

static void tell_scrub(const struct event_change *c)
{
    event_tell(c, "scrub.started", &cluster_object, "A scrub was started on all hosts.");
}

/* The entry is the last change that an operator made to a host's disks. */
static void tell_disk(const struct event_change *c)
{
    static const char *const changes[][2] = {
        {"disk.added", "was added"},
        {"disk.adopted", "was adopted"},
        {"disk.drain_started", "is being drained"},
        {"disk.drain_canceled", "is no longer being drained"},
        {"disk.refetch_started", "is no longer waited for"},
        {"disk.removed", "was removed"},
        {"disk.abandoned", "was removed, and the loss of its data was accepted"},
    };
    struct event_object o = {.ring = EVENTS_CLUSTER,
                             .type = "host",
                             .id = c->id,
                             .name = json_str_or(c->next, "host", "?")};
    char path[NOTE_NAME];
    event_name(json_str_or(c->next, "path", "?"), path);
    for (size_t i = 0; i < array_len(changes); i++) {
        if (strcmp(json_str_or(c->next, "event", ""), changes[i][0]) == 0) {
            event_tell(c, changes[i][0], &o, "Disk %s of host %s %s.", path, o.name, changes[i][1]);
        }
    }
}

static void tell_rebalance(const struct event_change *c)
{
    static const char *const states[][3] = {
        {"running", "rebalance.started", "A rebalance was started."},
        {"paused", "rebalance.paused", "The rebalance was paused."},
        {"done", "rebalance.ended", "The rebalance is complete."},
        {"canceled", "rebalance.canceled", "The rebalance was canceled."},
    };
    const char *state = json_str_or(c->next, "state", "");
    for (size_t i = 0; i < array_len(states); i++) {
        if (strcmp(state, states[i][0]) == 0) {
            event_tell(c, states[i][1], &cluster_object, "%s", states[i][2]);
        }
    }
}

static void tell_orphans(const struct event_change *c)
{
    if (strcmp(c->id, c->next == NULL ? "keep" : "removed") == 0) {
        event_tell(c, "orphans.removed", &cluster_object,
                   "The hosts were told to delete orphaned data.");
    }
}

static void tell_restored(const struct event_change *c)
{
    event_tell(c, "backup.restored", &cluster_object, "The cluster was restored from a backup.");
}

/* The entry is the lineage (cluster/generation.h), whose first generation has just begun. A restore
 * has an entry of its own. */
static void tell_generation(const struct event_change *c)
{
    const json_t *newest = json_array_get(json_arr(c->next, "generations"), 0);
    const char *cause = json_str_or(newest, "cause", "");
    char name[NOTE_NAME], id[24];
    struct key key;
    key_of_number(&key, (uint64_t)json_int(newest, "host", 0));
    json_auto_t *host = event_record(c->a, DB_HOST, &key);
    struct event_object o = {
        .ring = EVENTS_CLUSTER, .type = "host", .id = id, .name = json_str(host, "name")};
    (void)snprintf(id, sizeof(id), "%lld", (long long)json_int(newest, "host", 0));
    event_name(o.name != NULL ? o.name : id, name);
    if (strcmp(cause, "takeover") == 0) {
        event_tell(c, "cluster.taken_over", &o, "Host %s took over, and goes on alone.", name);
    } else if (json_object_get(newest, "rollback") != NULL) {
        event_tell(c, "cluster.recovered", &o,
                   "Host %s found that the cluster has two histories, and goes on with its own.",
                   name);
    } else if (strcmp(cause, "recovery") == 0) {
        event_tell(c, "cluster.recovered", &o,
                   "Host %s took over by force, and may lack the other hosts' last changes.", name);
    }
}

static void tell_backup(const struct event_change *c)
{
    if (c->next != NULL) {
        event_tell(c, "backup.created", &cluster_object, "A backup of the cluster was sent%s.",
                   json_bool(c->next, "secrets", false) ? ", with its secrets" : "");
    }
}

/* The record of the cluster's authority (include/tessera/cluster/authority.h). */
static void tell_installed_cert(const struct event_change *c)
{
    if (c->next != NULL) {
        event_tell(c, "certificate.installed", &cluster_object,
                   "The certificate %.12s was installed for clients.",
                   json_str_or(c->next, "fingerprint", "?"));
    } else {
        event_tell(c, "certificate.removed", &cluster_object,
                   "The installed certificate was removed.");
    }
}

static void tell_authority(const struct event_change *c)
{
    if (strcmp(c->id, "clients") == 0) {
        tell_installed_cert(c);
        return;
    }
    const char *before = json_str_or(c->old, "step", ""), *now = json_str_or(c->next, "step", "");
    if (strcmp(c->id, "ca") != 0 || c->old == NULL || c->next == NULL || strcmp(before, now) == 0) {
        return;
    }
    if (strcmp(now, "trust") == 0) {
        event_tell(c, "authority.change_started", &cluster_object,
                   "A new certificate authority was created: hosts trust both.");
    } else if (strcmp(now, "issue") == 0) {
        event_tell(c, "authority.changed", &cluster_object,
                   "The hosts are getting certificates from the new authority.");
    } else if (strcmp(before, "issue") == 0) {
        event_tell(c, "authority.change_ended", &cluster_object,
                   "The hosts no longer trust the old certificate authority.");
    } else {
        event_tell(c, "authority.change_canceled", &cluster_object,
                   "The rotation of the certificate authority was canceled.");
    }
}

/* --- by kind --------------------------------------------------------------------------------- */

#define SILENT NULL, NULL, NULL
#define NAMED(word, event) NULL, word, event
#define TOLD(function) function, NULL, NULL

static const struct telling tellings[] = {
#define X(constant, name, wakes, expiry, goes_with, if_lost, events, backup) {events},
    DIR_KIND_TABLE(X)
#undef X
};

bool event_covers_kind(enum dir_kind kind)
{
    return tellings[kind].tell != NULL || tellings[kind].word != NULL;
}

void event_of_entry(const struct event_change *c, enum dir_kind kind)
{
    const struct telling *k = &tellings[kind];
    if (goes_along(c, kind)) {
        return;
    }
    if (k->word != NULL) {
        tell_named(c, dir_kind_name(kind), k);
    } else if (k->tell != NULL) {
        k->tell(c);
    }
}
