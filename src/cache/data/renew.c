/* Keeps the grant of a copy valid while it is demanded. The grant itself is extended, because the
 * user's token may have ended. If that is refused, as after a long outage, the newest demand asks
 * again. A new grant also names the image's present holders. */
#include "cache/data/private.h"

enum { RETRY_MS = 2000, WAYS = 2 };

static void renewed(void *arg, const struct answer *answer)
{
    struct copy *copy = arg;
    copy->renewal = NULL;
    if (answer->status != TSR_EUNAVAILABLE && answer->copy != copy) {
        copy->refusals++;
    }
}

void renew_if_due(struct copy *copy)
{
    uint64_t now = cache_now(copy->cache);
    bool due = now >= copy->grant.renew_ms, tried = copy->asked_ms >= copy->grant.renew_ms;
    bool retry = (due || supply_trouble(copy) != 0) && now - copy->asked_ms >= RETRY_MS;
    if (list_empty(&copy->demands) || copy->renewal != NULL || !((due && !tried) || retry)) {
        return;
    }
    json_t *request;
    if (copy->grant.renew_ms != 0 && copy->refusals % WAYS == 0) {
        request = json_object();
        cache_grant_put(request, &copy->grant.signed_terms);
    } else {
        request = json_incref(container_of(copy->demands.prev, struct demand, node)->request);
    }
    copy->asked_ms = now;
    copy->renewal = cache_ask_start(copy->cache, request, copy, renewed, copy);
    json_decref(request);
}

bool renew_refused(const struct copy *copy)
{
    return copy->refusals >= WAYS;
}
