/* Hosts tell the leader if clients would not find them at the virtual IP, and why. The leader then
 * gives the role to others. A witness never gets the role, so it does not need that network. */
#include "cluster/endpoint/endpoint.h"
#include "cluster/internal.h"
#include "cluster/members/hosts.h"
#include "tessera/base/warning.h"

void endpoint_report(struct cluster *c, json_t *report)
{
    json_t *trouble = endpoint_trouble(c->o.endpoint);
    json_set_bool(report, "lists_transfers", true);
    if (c->stops_soon) {
        json_set_bool(report, "stops_soon", true);
    }
    if (trouble != NULL) {
        json_object_set_new(report, "endpoint", trouble);
    }
}

bool endpoint_unfit(struct cluster *c, uint64_t host)
{
    const struct host_seen *s = health_seen(c, host);
    if (c->o.endpoint == NULL || s == NULL || s->report == NULL) {
        return false;
    }
    /* A host that does not report this does not have the setting yet, or has an older version. */
    return json_bool(json_obj(s->report, "endpoint"), "unfit", true);
}

bool endpoint_stops_soon(struct cluster *c, uint64_t host)
{
    const struct host_seen *s = health_seen(c, host);
    return s != NULL && health_fresh(c, host) && json_bool(s->report, "stops_soon", false);
}

void endpoint_warnings(struct cluster *c, json_t *list, const json_t *hosts)
{
    (void)c;
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        const json_t *reported = json_obj(json_obj(host, "report"), "endpoint");
        const char *text = json_str(reported, "text"), *hook = json_str(reported, "hook");
        const char *name = json_str_or(host, "name", "?");
        if (!hosts_have_role(host, "image") || !json_is_object(reported)) {
            continue;
        }
        if (text != NULL) {
            warning_add(list,
                        (struct warning){.code = "VIRTUAL_IP_FAILS", .host = name, .detail = text},
                        "host %s cannot take the virtual IP %s", name, text);
        }
        if (hook != NULL) {
            warning_add_detail(
                list,
                (struct warning){.code = "ENDPOINT_HOOK_FAILS", .host = name, .detail = hook});
        }
    }
}
