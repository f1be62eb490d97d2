/* The calls for a cluster of two hosts (docs/two-hosts.md). They act on the host that answers, and
 * work without a majority. */
#include "api/v1/pair.h"

#include "api/v1/cluster.h"

/* POST /v1/takeover with {"check": bool, "accept_loss": bool}, both optional. Anything else is
 * refused, because a misspelt "check" would take over. */
void api_pair_takeover(struct api_req *r)
{
    json_t *check = json_object_get(r->body, "check");
    json_t *loss = json_object_get(r->body, "accept_loss");
    size_t known = (size_t)json_is_boolean(check) + (size_t)json_is_boolean(loss);
    if (!json_is_object(r->body) || json_object_size(r->body) != known) {
        api_errorf(r, TSR_EINVAL,
                   "The request body must be an object that contains only check and accept_loss, "
                   "which are true or false.");
        return;
    }
    api_cluster_call_seen(r, "takeover", json_deep_copy(r->body), 200);
}

/* POST /v1/fence/status */
void api_pair_fence_status(struct api_req *r)
{
    api_cluster_call(r, "fence.status", NULL, 200);
}
