/* Health checks for load balancers. They need no token, tell the truth, and name no host. */
#include <stdlib.h>
#include <string.h>

#include "api/face.h"
#include "api/v1/cluster.h"
#include "tessera/meta.h"

static void answer(struct api_req *r, bool good, const char *why_not)
{
    api_text(r, good ? 200 : 503, "text/plain", good ? "OK\n" : why_not);
}

static bool draining(const struct api_req *r)
{
    return r->o->draining != NULL && atomic_load(r->o->draining);
}

static bool quorum(const struct api_req *r)
{
    struct cluster_health health;
    if (r->o->cluster == NULL) {
        return false;
    }
    cluster_health(r->o->cluster, &health);
    return health.ready;
}

/* The host catches up with the others, and answers nothing before it has. */
static bool behind(const struct api_req *r)
{
    struct cluster_health health = {.behind = false};
    if (r->o->cluster != NULL) {
        cluster_health(r->o->cluster, &health);
    }
    return health.ready && health.behind;
}

/* The process answers. */
static void live(struct api_req *r)
{
    answer(r, true, "");
}

/* Records of this host's store are damaged, so other hosts answer better. */
static bool damaged(struct api_req *r)
{
    return r->o->meta != NULL && meta_damaged(r->o->meta) > 0;
}

/* The other hosts cannot connect to this host's API, though they talk to it. */
static bool cut(const struct api_req *r)
{
    struct cluster_health health = {.cut = false};
    if (r->o->cluster != NULL) {
        cluster_health(r->o->cluster, &health);
    }
    return health.cut;
}

/* An operator is about to stop this host. */
static bool in_maintenance(const struct api_req *r)
{
    struct cluster_health health = {.in_maintenance = false};
    if (r->o->cluster != NULL) {
        cluster_health(r->o->cluster, &health);
    }
    return health.in_maintenance;
}

/* That counts only while another image host is up whose disks answer. */
static bool disk_hangs(const struct api_req *r)
{
    struct cluster_health health = {.disk_hangs = false};
    if (r->o->cluster != NULL) {
        cluster_health(r->o->cluster, &health);
    }
    return health.disk_hangs;
}

/* The host welcomes new requests: it belongs to a cluster that has a leader, and it is not
 * stopping. */
static void ready(struct api_req *r)
{
    answer(r,
           !draining(r) && !in_maintenance(r) && quorum(r) && !damaged(r) && !cut(r) &&
               !disk_hangs(r) && !behind(r),
           draining(r)         ? "stopping\n"
           : in_maintenance(r) ? "maintenance\n"
           : damaged(r)        ? "damaged store\n"
           : cut(r)            ? "clients cannot reach this host\n"
           : disk_hangs(r)     ? "a disk hangs\n"
           : behind(r)         ? "catching up\n"
                               : "no leader\n");
}

/* Images can be read here, even if they may be stale. */
static void readable(struct api_req *r)
{
    struct cluster_health health = {.applied = 0};
    if (r->o->cluster != NULL) {
        cluster_health(r->o->cluster, &health);
    }
    bool good = health.applied > 0 &&
                (health.ready || cluster_stale_access(&health, &r->o->stale).public_images);
    answer(r, good && !draining(r) && !damaged(r) && !behind(r),
           draining(r)  ? "stopping\n"
           : damaged(r) ? "damaged store\n"
           : behind(r)  ? "catching up\n"
                        : "no data to serve\n");
}

/* Changes and uploads are accepted here. */
static void writable(struct api_req *r)
{
    bool formed = false;
    if (r->o->meta != NULL) {
        meta_view_auto_t *view = NULL;
        json_auto_t *cluster = NULL;
        if (meta_view_open(r->o->meta, &view) == 0) {
            formed = meta_cluster_get(view, &cluster) == 0;
        }
    }
    answer(r, formed && quorum(r) && !draining(r) && !cut(r) && !disk_hangs(r) && !behind(r),
           draining(r)     ? "stopping\n"
           : cut(r)        ? "clients cannot reach this host\n"
           : disk_hangs(r) ? "a disk hangs\n"
           : behind(r)     ? "catching up\n"
                           : "no quorum\n");
}

/* This host holds the admin endpoint now. */
static void admin(struct api_req *r)
{
    struct cluster_health health = {.endpoint = false};
    if (r->o->cluster != NULL) {
        cluster_health(r->o->cluster, &health);
    }
    answer(r, health.endpoint, "not the admin endpoint\n");
}

static void maintenance(struct api_req *r)
{
    answer(r, !draining(r) && !in_maintenance(r), draining(r) ? "stopping\n" : "maintenance\n");
}

static void healthcheck(struct api_req *r)
{
    bool good = !draining(r) && !in_maintenance(r) && quorum(r) && !disk_hangs(r) && !behind(r);
    api_text(r, good ? 200 : 503, "text/plain", good ? "OK" : "UNAVAILABLE");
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
