/* Cluster API /v1 about where replicas should be: drain, maintenance, rebalance, and
 * what depends on a host. */
#include <string.h>

#include "api/v1/cluster.h"

static json_t *host_args(const struct api_req *r)
{
    return json_pack("{s:s}", "host", r->args[0]);
}

void api_drain_show(struct api_req *r)
{
    api_cluster_call_seen(r, "host.drain.show", host_args(r), 200);
}

void api_stop_check(struct api_req *r)
{
    api_cluster_call_seen(r, "host.stop_check", host_args(r), 200);
}

/* GET /v1/ok-to-stop?hosts=NAME,NAME&zone=ZONE, with at least one of the two. */
void api_stop_check_many(struct api_req *r)
{
    const char *names = api_param(r, "hosts"), *zone = api_param(r, "zone");
    json_auto_t *hosts = json_array();
    bool good = names != NULL || zone != NULL;
    for (const char *at = names; at != NULL && good;) {
        size_t size = strcspn(at, ",");
        good = size > 0 && json_array_size(hosts) < CLUSTER_HOSTS_MAX &&
               json_array_append_new(hosts, json_stringn(at, size)) == 0;
        at = at[size] == ',' ? at + size + 1 : NULL;
    }
    json_t *args = good ? json_pack("{s:O,s:s?}", "hosts", hosts, "zone", zone) : NULL;
    if (args == NULL) {
        api_errorf(r, TSR_EINVAL, "Name hosts (hosts=NAME,NAME), a zone (zone=ZONE), or both.");
        return;
    }
    api_cluster_call_seen(r, "hosts.stop_check", args, 200);
}

void api_rebalance_show(struct api_req *r)
{
    api_cluster_call(r, "rebalance.show", NULL, 200);
}

/* {"version": "..."}: the version of the plan that was shown. */
void api_rebalance_start(struct api_req *r)
{
    const char *version = json_str(r->body, "version");
    if (!json_is_object(r->body) || json_object_size(r->body) != 1 || version == NULL) {
        api_errorf(r, TSR_EINVAL, "The request body must be an object with the version of a plan.");
        return;
    }
    api_cluster_call(r, "rebalance.start", json_pack("{s:s}", "version", version), 204);
}

void api_rebalance_cancel(struct api_req *r)
{
    api_cluster_call(r, "rebalance.cancel", NULL, 204);
}
