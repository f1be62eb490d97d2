/* Events of hosts, of the admin endpoint and of settings. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "meta/apply/apply.h"
#include "meta/events/events.h"
#include "tessera/base/assert.h"
#include "tessera/model/config.h"
#include "tessera/base/hosts.h"
#include "tessera/base/scoped.h"
#include "tessera/meta/settings.h"
#include "tessera/model/duration.h"
#include "tessera/model/units.h"

/* --- hosts ---------------------------------------------------------------------------------- */

static bool text_differs(const struct event_change *c, const char *key)
{
    return strcmp(json_str_or(c->old, key, ""), json_str_or(c->next, key, "")) != 0;
}

static void tell_state(const struct event_change *c, const struct event_object *o, const char *name)
{
    const char *state = json_str_or(c->next, "state", "");
    bool joins = json_int(c->old, "incarnation", 0) != json_int(c->next, "incarnation", 0);
    if (joins) {
        event_tell(c, "host.joined", o, "Host %s joined the cluster%s%s.", name,
                   host_has_role(c->next, "image") ? "" : " as a witness",
                   c->old != NULL ? " again" : "");
    } else if (hosts_left(c->next)) {
        event_tell(c, "host.removed", o, "Host %s was removed from the cluster.", name);
    } else if (strcmp(state, "down") == 0) {
        event_tell(c, "host.down", o, "Host %s does not answer, and is marked down.", name);
    } else if (strcmp(state, "up") == 0 && strcmp(json_str_or(c->old, "state", ""), "down") == 0) {
        event_tell(c, "host.up", o, "Host %s is up again.", name);
    }
}

/* The fields that operators and new versions set. */
static void tell_host_fields(const struct event_change *c, const struct event_object *o,
                             const char *name)
{
    static const struct {
        const char *key, *kind_on, *kind_off, *on, *off;
    } flags[] = {
        {"drain", "host.drain_started", "host.drain_ended", "is being drained",
         "is no longer being drained"},
        {"maintenance", "host.maintenance_started", "host.maintenance_ended",
         "is in maintenance: its replicas are not rebuilt elsewhere",
         "is no longer in maintenance"},
    };
    bool paused = json_bool(c->next, "drain_paused", false);
    if (paused && !json_bool(c->old, "drain_paused", false)) {
        event_tell(c, "host.drain_paused", o, "The drain of host %s was paused.", name);
    }
    for (size_t i = 0; i < array_len(flags); i++) {
        bool on = json_bool(c->next, flags[i].key, false);
        if (on != json_bool(c->old, flags[i].key, false) && !(i == 0 && paused)) {
            event_tell(c, on ? flags[i].kind_on : flags[i].kind_off, o, "Host %s %s.", name,
                       on ? flags[i].on : flags[i].off);
        }
    }
    if (text_differs(c, "name")) {
        char old[NOTE_NAME];
        event_tell(c, "host.renamed", o, "Host %s is now named %s.",
                   event_name(json_str(c->old, "name"), old), name);
    }
    const char *cert = json_str(json_obj(c->next, "certificates"), "host"),
               *before = json_str(json_obj(c->old, "certificates"), "host");
    if (cert != NULL && before != NULL && strcmp(cert, before) != 0) {
        event_tell(c, "host.certificate_renewed", o, "Host %s has a new certificate.", name);
    }
    if (text_differs(c, "version")) {
        event_tell(c, "host.version_changed", o, "Host %s now runs version %.40s instead of %.40s.",
                   name, json_str_or(c->next, "version", "?"), json_str_or(c->old, "version", "?"));
    }
    bool moved = text_differs(c, "peer_address");
    bool known = json_str(c->next, "peer_address") != NULL; /* a restore removes the addresses */
    if (known && (moved || text_differs(c, "api_url"))) {
        event_tell(c, "host.address_changed", o, "Host %s now has the address %.200s.", name,
                   json_str_or(c->next, moved ? "peer_address" : "api_url", "?"));
    }
    if (!json_equal(json_object_get(c->old, "roles"), json_object_get(c->next, "roles"))) {
        event_tell(c, "host.role_changed", o, "Host %s is now %s.", name,
                   host_has_role(c->next, "image") ? "an image host" : "a witness");
    }
}

void event_of_host(const struct event_change *c)
{
    char name[NOTE_NAME], id[24];
    const json_t *host = c->next != NULL ? c->next : c->old;
    struct event_object o = {
        .ring = EVENTS_CLUSTER, .type = "host", .id = id, .name = json_str(host, "name")};
    (void)snprintf(id, sizeof(id), "%lld", (long long)json_int(host, "id", 0));
    event_name(o.name, name);
    bool joins = json_int(c->old, "incarnation", 0) != json_int(host, "incarnation", 0);
    if (joins || text_differs(c, "state")) {
        tell_state(c, &o, name);
    }
    if (!joins && !hosts_left(c->next)) { /* a removal also ends a drain, which is no news */
        tell_host_fields(c, &o, name);
    }
}

/* --- the admin endpoint and settings --------------------------------------------------------- */

void event_of_endpoint(const struct event_change *c)
{
    char name[NOTE_NAME], id[24], reason[NOTE_TEXT];
    struct key key;
    int64_t host = json_int(c->next, "host", 0);
    if (c->next == NULL || host == json_int(c->old, "host", 0)) {
        return; /* the same host has it, under a new lease */
    }
    key_of_number(&key, (uint64_t)host);
    json_t *record = event_record(c->a, DB_HOST, &key);
    struct event_object o = {
        .ring = EVENTS_CLUSTER, .type = "host", .id = id, .name = json_str(record, "name")};
    (void)snprintf(id, sizeof(id), "%lld", (long long)host);
    event_phrase(json_str(c->next, "reason"), reason);
    event_tell(c, "endpoint.moved", &o, "The admin endpoint is now host %s%s%s.",
               event_name(o.name, name), reason[0] != '\0' ? ": " : "", reason);
    json_decref(record);
}

/* Writes a stored value as an operator types it, but without secrets. NULL: there is no value. */
static const char *as_typed(const char *name, json_t *value, char out[NOTE_NAME])
{
    const struct config_setting *s = config_find_any(name); /* NULL: it is of a later release */
    buf_auto_t text = {0};
    if (json_is_boolean(value)) {
        return json_is_true(value) ? "yes" : "no";
    }
    if (json_is_integer(value) && s != NULL && s->type == CONFIG_DURATION &&
        json_integer_value(value) >= 0 && json_integer_value(value) <= s->max) {
        (void)duration_print(&text, json_integer_value(value) * CONFIG_SECOND);
    } else if (json_is_integer(value)) {
        (void)buf_printf(&text, "%lld", (long long)json_integer_value(value));
    } else if (json_is_string(value)) {
        json_auto_t *whole = s != NULL ? units_complete(s, value) : json_incref(value);
        char_auto_t *hidden =
            whole != NULL ? config_hide_secrets(name, json_string_value(whole)) : NULL;
        const char *quote = s == NULL || s->type >= CONFIG_STRING ? "\"" : "";
        (void)buf_printf(&text, "%s%s%s", quote, hidden != NULL ? hidden : "***", quote);
    } else {
        return NULL;
    }
    return event_name(text.data, out);
}

static void tell_setting(const struct event_change *c, const char *name, json_t *old, json_t *next)
{
    struct event_object o = {.ring = EVENTS_CLUSTER, .type = "setting", .id = name, .name = name};
    const struct config_setting *s = config_find_any(name);
    char old_text[NOTE_NAME], next_text[NOTE_NAME];
    const char *was = as_typed(name, old, old_text), *is = as_typed(name, next, next_text);
    const char *unset = s != NULL && config_find(name) == NULL ? s->fallback : NULL;
    if (json_equal(old, next) || (was == NULL && is == NULL)) {
        return;
    }
    if (is != NULL) {
        was = was != NULL ? was : unset;
        event_tell(c, "setting.changed", &o,
                   "Setting %.128s is now %s for all hosts, instead of %s.", name, is,
                   was != NULL ? was : "the value in their settings files");
    } else if (unset != NULL) {
        event_tell(c, "setting.changed", &o,
                   "Setting %.128s was cleared, so it is %s again, instead of %s.", name, unset,
                   was);
    } else {
        event_tell(c, "setting.changed", &o,
                   "Setting %.128s was cleared, so the hosts' settings files apply again, instead "
                   "of %s.",
                   name, was);
    }
}

void event_of_setting(const struct event_change *c, const char *name)
{
    if (strcmp(name, SETTINGS_RECORD) != 0) {
        tell_setting(c, name, json_object_get(c->old, "value"), json_object_get(c->next, "value"));
        return;
    }
    json_t *old = json_obj(c->old, "values"), *next = json_obj(c->next, "values"), *value;
    json_object_foreach(old, name, value)
    {
        if (json_object_get(next, name) == NULL) {
            tell_setting(c, name, value, NULL);
        }
    }
    json_object_foreach(next, name, value)
    {
        tell_setting(c, name, json_object_get(old, name), value);
    }
}
