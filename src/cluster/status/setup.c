#include "cluster/status/setup.h"

#include <string.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/members/hosts.h"
#include "tessera/model/duration.h"
#include "tessera/base/hosts.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/cluster/generation.h"
#include "tessera/meta/settings.h"
#include "tessera/sys/http_client.h"
#include "tessera/model/warning_codes.h"

/* Takes the reference to @text. An item that is done has no command. */
static json_t *item(const char *name, json_t *text, const char *command)
{
    return tsr_need(json_pack("{s:s,s:b,s:o,s:s}", "item", name, "done", command == NULL, "text",
                              text, "command", command != NULL ? command : ""));
}

/* Marks an item that is open only while a host is down. */
static json_t *interrupted(json_t *open)
{
    json_set_bool(open, "interrupted", true);
    return open;
}

/* NULL: this host has no settings file. */
static json_t *settings_in_use(struct cluster *c)
{
    return c->o.settings_user != NULL ? c->o.settings_user->describe(c->o.arg) : NULL;
}

/* Returns the first warning with this @code, or NULL. */
static const json_t *warning_of(const json_t *status, const char *code)
{
    const json_t *warnings = json_arr(status, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        if (strcmp(json_str_or(json_array_get(warnings, i), "code", ""), code) == 0) {
            return json_array_get(warnings, i);
        }
    }
    return NULL;
}

static bool is_held_back(struct cluster *c, const char *name)
{
    json_auto_t *record = NULL;
    return settings_read(c->o.meta, &record) == 0 &&
           json_str_or(json_obj(record, "held"), name, "")[0] != '\0';
}

/* A text if @url names the machine of a host, or NULL. */
static json_t *tied_to_host(struct cluster *c, const char *url)
{
    struct http_client_url given, own;
    hosts_auto_t *hosts = NULL;
    if (http_client_url_parse(url, &given) != 0 || hosts_read(c, &hosts) != 0) {
        return NULL;
    }
    hosts_each(host, hosts) {
        if (str_ieq(given.host, host->name) ||
            (http_client_url_parse(host->api_url, &own) == 0 && str_ieq(given.host, own.host))) {
            return json_sprintf("Clients are given the address %s, which fails with host %s.", url,
                                host->name);
        }
    }
    return NULL;
}

static const char set_virtual_ip[] = "tessera config set virtual_ip ADDRESS/PREFIX";

static json_t *address_item(struct cluster *c, const json_t *status)
{
    if (cluster_lineage(c)->drill) {
        return item("address", json_string("A drill needs no address for clients."), NULL);
    }
    json_auto_t *settings = settings_in_use(c);
    const char *ip = json_str_or(json_obj(settings, "virtual_ip"), "value", "");
    const char *url = json_str_or(json_obj(settings, "public_endpoint"), "value", "");
    json_auto_t *tied = tied_to_host(c, url);
    enum address_state state = endpoint_address(c);
    if (state == ADDRESS_NONE && url[0] != '\0' && tied == NULL) {
        return item("address", json_sprintf("Clients are given the address %s.", url), NULL);
    }
    if (ip[0] == '\0' && (is_held_back(c, "virtual_ip") || is_held_back(c, "public_endpoint"))) {
        return item("address", json_string("The restore holds back the address for clients."),
                    "tessera config confirm");
    }
    if (ip[0] == '\0' && tied != NULL) {
        return item("address", json_incref(tied), set_virtual_ip);
    }
    if (ip[0] == '\0') {
        return item("address", json_string("Clients have no address that outlives a host."),
                    set_virtual_ip);
    }
    const json_t *fails = warning_of(status, WARNING_VIRTUAL_IP_FAILS);
    if (fails != NULL) {
        return item("address",
                    json_sprintf("Not every image host can take the virtual IP %s (%s).", ip,
                                 json_str_or(fails, "text", "")),
                    "ip address show");
    }
    if (state == ADDRESS_NONE || state == ADDRESS_GONE || state == ADDRESS_UNKNOWN) {
        return item("address", json_sprintf("No host is known to have the virtual IP %s.", ip),
                    "tessera admin-endpoint show");
    }
    if (tied != NULL) {
        return item("address", json_incref(tied), "tessera config set public_endpoint ''");
    }
    return item("address", json_sprintf("Clients can use the virtual IP %s.", ip), NULL);
}

/* --- failover ------------------------------------------------------------------------------- */

static bool has_third_vote(const struct tolerance *t)
{
    return host_set_size(t->voters) >= 3;
}

/* A hook counts only after it has answered a call for the other host's state. */
static bool both_fence(const struct tolerance *t)
{
    return t->count == 2 && host_set_size(t->fences) == 2;
}

static json_t *failover_item(const struct tolerance *t)
{
    if (host_set_size(t->image_hosts & ~t->leaving) < 2) {
        return item("failover", json_string("Failover needs a second host for the images."),
                    "tessera cluster token create");
    }
    uint64_t answering = t->voters & t->up;
    bool spares_a_vote = host_set_size(answering) > host_set_size(t->voters) / 2 + 1;
    if (answering != t->voters && !spares_a_vote) {
        return item("failover", json_string("Failover waits until more hosts with a vote are up."),
                    "tessera status");
    }
    if (has_third_vote(t)) {
        return item("failover",
                    json_sprintf("Failover is automatic, because %u hosts have a vote.",
                                 host_set_size(t->voters)),
                    NULL);
    }
    if (both_fence(t)) {
        return item("failover", json_string("Failover is automatic, because both hosts can fence."),
                    NULL);
    }
    if (t->count > 2) {
        return item("failover", json_string("Failover waits until a third host has a vote."),
                    "tessera status");
    }
    return item("failover",
                json_string("Automatic failover needs a witness, or fencing on both hosts."),
                "tessera cluster token create --role witness");
}

bool setup_is_complete_pair(struct cluster *c, const struct tolerance *t)
{
    if (host_set_size(t->image_hosts) != 2 || t->leaving != 0 ||
        (!has_third_vote(t) && !both_fence(t))) {
        return false;
    }
    meta_view_auto_t *view = NULL;
    json_auto_t *stored = NULL, *settings = settings_in_use(c);
    if (meta_view_open(c->o.meta, &view) != 0) {
        return false;
    }
    bool is_stored = meta_setting_get(view, "replicas", &stored) == 0 && json_is_integer(stored);
    return !is_stored && !json_bool(json_obj(settings, "replicas"), "given", true);
}

/* --- backups -------------------------------------------------------------------------------- */

/* From the worst to the best. */
enum backup_state {
    BACKUP_NONE,
    BACKUP_BY_HAND,
    BACKUP_HOST_GONE,
    BACKUP_TIMER_GONE,
    BACKUP_HOST_DOWN,
    BACKUP_AWAITED,
    BACKUP_FAILING,
    BACKUP_CURRENT,
};

/* A good run shows that there was a schedule. Whether there still is one, only its host can say.
 * Of a schedule on another machine, nothing is known until it is overdue. */
static enum backup_state schedule_state_of(const json_t *facts, const json_t *hosts)
{
    int64_t id = json_int(facts, "host_id", 0);
    for (size_t i = 0; i < json_array_size(hosts) && id != 0; i++) {
        const json_t *host = json_array_get(hosts, i);
        if (json_int(host, "id", 0) != id || hosts_left(host)) {
            continue;
        }
        if (strcmp(json_str_or(host, "state", ""), "down") == 0) {
            return BACKUP_HOST_DOWN;
        }
        bool has_timer = json_bool(json_obj(host, "report"), "backup_timer", true);
        return json_int(facts, "by_timer", 0) > 0 && !has_timer ? BACKUP_TIMER_GONE
                                                                : BACKUP_CURRENT;
    }
    return id != 0 ? BACKUP_HOST_GONE : BACKUP_CURRENT;
}

static enum backup_state backup_state_of(const json_t *run, const json_t *hosts)
{
    bool scheduled = json_int(run, "every_seconds", 0) > 0;
    bool good = json_str(run, "good_at") != NULL;
    /* Only a run with --data reports how much it has read. */
    bool has_data = json_int(json_obj(run, "facts"), "read_bytes", -1) >= 0;
    if (strcmp(json_str_or(run, "kind", ""), "backup") != 0) {
        return BACKUP_NONE;
    }
    if (!scheduled) {
        return has_data && good ? BACKUP_BY_HAND : BACKUP_NONE;
    }
    if (json_str(run, "ended_at") == NULL) {
        return BACKUP_AWAITED;
    }
    if (!has_data) {
        return BACKUP_NONE;
    }
    enum backup_state schedule = schedule_state_of(json_obj(run, "facts"), hosts);
    if (schedule != BACKUP_CURRENT) {
        return schedule;
    }
    bool fails = json_str(run, "error") != NULL || json_bool(run, "overdue", false);
    return good && !fails ? BACKUP_CURRENT : BACKUP_FAILING;
}

static json_t *backup_item(const json_t *runs, const json_t *hosts)
{
    static const char schedule[] = "tessera backup schedule DIRECTORY";
    enum backup_state best = BACKUP_NONE;
    const char *place = "";
    bool beside_data = false;
    for (size_t i = 0; i < json_array_size(runs); i++) {
        const json_t *run = json_array_get(runs, i);
        enum backup_state state = backup_state_of(run, hosts);
        if (state > best) {
            best = state;
            place = json_str_or(run, "subject", "");
            beside_data = json_int(json_obj(run, "facts"), "beside_data", 0) > 0;
        }
    }
    switch (best) {
    case BACKUP_CURRENT:
        return item("backup",
                    json_sprintf("Scheduled backups with data go to %s.%s", place,
                                 beside_data ? " That is on the file system of the host's own "
                                               "data, and would be lost with it."
                                             : ""),
                    NULL);
    case BACKUP_FAILING:
        return item("backup", json_sprintf("The backup to %s has failed or is overdue.", place),
                    "tessera doctor");
    case BACKUP_AWAITED:
        return item("backup", json_sprintf("The first backup to %s has not ended yet.", place),
                    "tessera backup schedule");
    case BACKUP_HOST_DOWN:
        return interrupted(item("backup",
                                json_sprintf("The host that backs up to %s is down.", place),
                                "tessera doctor"));
    case BACKUP_TIMER_GONE:
        return item("backup",
                    json_sprintf("The host that backed up to %s has lost its schedule.", place),
                    schedule);
    case BACKUP_HOST_GONE:
        return item("backup", json_sprintf("The host that backed up to %s was removed.", place),
                    schedule);
    case BACKUP_BY_HAND:
        return item("backup", json_sprintf("The backup in %s has no schedule.", place), schedule);
    case BACKUP_NONE:
        break;
    }
    return item("backup", json_string("No backup with image data is scheduled."), schedule);
}

/* --- the list ------------------------------------------------------------------------------- */

static json_t *undelete_item(int64_t delay_s)
{
    enum { NOTICED_S = 3600 }; /* nobody notices a wrong deletion much sooner */
    static const char command[] = "tessera config set delete_delay 7d";
    buf_auto_t delay = {0};
    if (delay_s <= 0 || duration_print(&delay, delay_s * 1000) != 0) {
        return item("undelete", json_string("Deleted images cannot be undeleted."), command);
    }
    if (delay_s < NOTICED_S) {
        return item("undelete",
                    json_sprintf("Deleted images can be undeleted for only %s.", delay.data),
                    command);
    }
    return item("undelete", json_sprintf("Deleted images can be undeleted for %s.", delay.data),
                NULL);
}

json_t *setup_render(struct cluster *c, const struct tolerance *t, const json_t *status)
{
    const json_t *runs = json_arr(status, "runs"), *deleted = json_obj(status, "deleted_images");
    if (t->count == 0 || runs == NULL || deleted == NULL) { /* this host cannot know */
        return json_array();
    }
    return json_pack("[o,o,o,o]", address_item(c, status), failover_item(t),
                     backup_item(runs, json_arr(status, "hosts")),
                     undelete_item(json_int(deleted, "delete_delay", 0)));
}
