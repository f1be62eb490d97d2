/* Health checks for load balancers. They need no token, tell the truth, and name no host. */
#include <stdlib.h>
#include <string.h>

#include "api/face.h"
#include "api/v1/cluster.h"
#include "tessera/base/assert.h"
#include "tessera/meta.h"

static void answer(struct api_req *r, bool good, const char *why_not)
{
    api_text(r, good ? 200 : 503, "text/plain", good ? "OK\n" : why_not);
}

/* With the flaws that this thread knows sooner than the cluster service. */
static struct cluster_health health_of(const struct api_req *r)
{
    struct cluster_health health = {.ready = false};
    if (r->o->cluster != NULL) {
        cluster_health(r->o->cluster, &health);
    }
    bool stopping = r->o->draining != NULL && atomic_load(r->o->draining);
    bool damaged = r->o->meta != NULL && meta_damaged(r->o->meta) > 0;
    health.flaws &= ~(unsigned)(FLAW_STOPPING | FLAW_DAMAGED);
    health.flaws |= (stopping ? FLAW_STOPPING : 0) | (damaged ? FLAW_DAMAGED : 0);
    if (!health.ready) {
        health.flaws |= FLAW_NO_QUORUM;
    } else if (health.behind) { /* without a quorum it cannot catch up, and serves what it has */
        health.flaws |= FLAW_BEHIND;
    }
    return health;
}

static unsigned objections(const struct api_req *r, enum duty duty)
{
    struct cluster_health health = health_of(r);
    return fitness_objections(duty, health.flaws, (health.outranked >> duty & 1) != 0);
}

/* Why the host refuses all users, whatever its flaws are (stale.c). NULL: it does not. */
static const char *why_no_users(const struct api_req *r)
{
    struct cluster_health health = health_of(r);
    if (health.removed) {
        return "removed from the cluster\n";
    }
    return health.superseded ? "another host has taken over\n" : NULL;
}

/* @able: the route's own condition. @otherwise: the reason if no flaw has a text for it. */
static void answer_for(struct api_req *r, enum duty duty, bool able, const char *otherwise)
{
    static const struct {
        unsigned flaws;
        const char *text;
    } reasons[] = {
        {FLAW_STOPPING, "stopping\n"},
        {FLAW_MAINTENANCE, "maintenance\n"},
        {FLAW_DAMAGED, "damaged store\n"},
        {FLAW_UNREACHABLE, "clients cannot reach this host\n"},
        {FLAWS_DISK_HANGS, "a disk hangs\n"},
        {FLAW_BEHIND, "catching up\n"},
        {FLAW_ISOLATED, "image data reaches no other host\n"},
        {FLAW_DEAF, "consensus port blocked\n"},
        {FLAW_NO_KEYSTONE, "cannot use Keystone\n"},
    };
    const char *refusal = why_no_users(r);
    if (duty != DUTY_STAY && refusal != NULL) {
        answer(r, false, refusal);
        return;
    }
    unsigned flaws = objections(r, duty);
    for (size_t i = 0; i < array_len(reasons); i++) {
        if ((flaws & reasons[i].flaws) != 0) {
            answer(r, false, reasons[i].text);
            return;
        }
    }
    answer(r, able && flaws == 0, otherwise);
}

/* The process answers. */
static void live(struct api_req *r)
{
    answer(r, true, "");
}

/* The host welcomes new requests. */
static void ready(struct api_req *r)
{
    answer_for(r, DUTY_READY, true, "no leader\n");
}

static void healthcheck(struct api_req *r)
{
    bool good = objections(r, DUTY_READY) == 0 && why_no_users(r) == NULL;
    api_text(r, good ? 200 : 503, "text/plain", good ? "OK" : "UNAVAILABLE");
}

/* Images can be read here, even if they may be stale. */
static void readable(struct api_req *r)
{
    struct cluster_health health = health_of(r);
    bool has_data = health.applied > 0 &&
                    (health.ready || cluster_stale_access(&health, &r->o->stale).public_images);
    answer_for(r, DUTY_READ, has_data, "no data to serve\n");
}

static bool is_formed(const struct api_req *r)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *cluster = NULL;
    return r->o->meta != NULL && meta_view_open(r->o->meta, &view) == 0 &&
           meta_cluster_get(view, &cluster) == 0;
}

/* Changes and uploads are accepted here. */
static void writable(struct api_req *r)
{
    answer_for(r, DUTY_WRITE, is_formed(r), "no quorum\n");
}

/* This host holds the admin endpoint now. */
static void admin(struct api_req *r)
{
    answer(r, health_of(r).endpoint, "not the admin endpoint\n");
}

static void maintenance(struct api_req *r)
{
    answer_for(r, DUTY_STAY, true, "maintenance\n");
}

/* The four answers of the status, for users who may not read the rest of it. */
static void service(struct api_req *r)
{
    api_cluster_call(r, "service", NULL, 200);
}

const struct api_route api_health_routes[] = {
    {HTTP_METHOD_GET, "/health/live", live, API_OPEN | API_UNFORMED},
    {HTTP_METHOD_GET, "/health/ready", ready, API_OPEN | API_UNFORMED},
    {HTTP_METHOD_GET, "/health/read", readable, API_OPEN | API_UNFORMED},
    {HTTP_METHOD_GET, "/health/write", writable, API_OPEN | API_UNFORMED},
    {HTTP_METHOD_GET, "/health/admin", admin, API_OPEN | API_UNFORMED},
    {HTTP_METHOD_GET, "/health/maintenance", maintenance, API_OPEN | API_UNFORMED},
    {HTTP_METHOD_GET, "/health/service", service, API_OPEN | API_NO_BODY},
    {HTTP_METHOD_GET, "/healthcheck", healthcheck, API_OPEN | API_UNFORMED},
    {HTTP_METHOD_GET, "/metrics", api_metrics, API_NO_BODY},
    {0},
};
