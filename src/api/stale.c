/* Rights on a host without a majority.
 *
 * Such a host does not learn that a token was revoked, a user was disabled, or an image is no
 * longer shared. So it lets nobody log in, and it relies on the rights that it knows for
 * `stale_rights_max` after it last met a majority. After that it serves what every user may read,
 * which is public images, until `stale_reads_max` is over. So hypervisors can still boot from
 * these. Tokens that end meanwhile stay valid for that, because nobody can get a new one. An
 * external Keystone knows the present rights of its users. Then only memberships of images end,
 * which the cluster itself manages.
 *
 * Users of the local socket are root on this host, and keep all rights. */
#include "api/stale.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/meta.h"

/* For requests without a read barrier: hosts elect a new leader within seconds, which is no reason
 * to refuse. */
enum { ALONE_MS = 10000 };

/* Whether the answer concerns only public images, or nothing that belongs to anybody. */
static bool needs_no_rights(const struct api_req *r)
{
    static const char *const patterns[] = {"/v2/images/{}", "/v2/images/{}/file", "/v2/schemas/{}",
                                           "/v2/info/import", "/v2/info/stores"};
    const char *visibility = api_param(r, "visibility");
    if (r->route->method != HTTP_METHOD_GET) {
        return false;
    }
    for (size_t i = 0; i < array_len(patterns); i++) {
        if (strcmp(r->route->pattern, patterns[i]) == 0) {
            return true;
        }
    }
    /* A list without the user's own images would look complete. */
    return strcmp(r->route->pattern, "/v2/images") == 0 && visibility != NULL &&
           strcmp(visibility, "public") == 0;
}

static bool is_login(const struct api_req *r)
{
    const unsigned flags = API_OPEN | API_IDENTITY | API_JSON;
    return (r->route->flags & flags) == flags;
}

static bool refuse(struct api_req *r, const char *what)
{
    api_errorf(r, TSR_ENOQUORUM, "The service has no quorum at present: %s", what);
    return false;
}

bool api_stale_reads(const struct api_options *o)
{
    struct cluster_health health;
    cluster_health(o->cluster, &health);
    return o->stale.reads.max_ms > 0 && health.stale_ms <= (uint64_t)o->stale.reads.max_ms;
}

bool api_stale_caller(const struct api_options *o, struct caller *caller)
{
    struct cluster_health health;
    cluster_health(o->cluster, &health);
    if (health.stale_ms <= (uint64_t)o->stale.rights.max_ms && !caller->rights_ended) {
        return false;
    }
    caller->shares_ended = true;
    caller->rights_ended = caller->rights_ended || o->keystone == NULL;
    return true;
}

bool api_stale_matters(const struct api_req *r)
{
    return r->o->cluster != NULL && !r->caller.local_admin &&
           ((r->route->flags & (API_OPEN | API_LINK)) != API_OPEN || is_login(r));
}

bool api_stale_rights(struct api_req *r)
{
    struct cluster_health health;
    if (r->confirmed || !api_stale_matters(r)) {
        return true;
    }
    cluster_health(r->o->cluster, &health);
    if (!r->stale && (health.ready || health.stale_ms <= ALONE_MS)) {
        return true;
    }
    if (is_login(r)) {
        return refuse(r, "nobody can log in.");
    }
    if (!api_stale_caller(r->o, &r->caller)) {
        return true;
    }
    r->stale = true;
    return !r->caller.rights_ended || needs_no_rights(r) ||
           refuse(r, "access rights cannot be checked any more.");
}

bool api_stale_may_change(struct api_req *r)
{
    struct cluster_health health = {.removed = false};
    enum http_method method = r->route->method;
    bool changes = method != HTTP_METHOD_GET && method != HTTP_METHOD_HEAD;
    if (changes && r->o->cluster != NULL && (r->route->flags & API_UNFORMED) == 0) {
        cluster_health(r->o->cluster, &health);
    }
    if (health.removed) {
        api_error(r, TSR_ENOQUORUM, NULL);
    }
    return !health.removed;
}

bool api_stale_token(struct api_req *r)
{
    struct cluster_health health;
    meta_view_auto_t *view = NULL;
    struct caller caller;
    int64_t now = loop_wall_us(r->o->loop);
    if (!needs_no_rights(r) || meta_view_open(r->o->meta, &view) != 0) {
        return false;
    }
    cluster_health(r->o->cluster, &health);
    int rv = identity_check_expired(r->o->identity, view, api_request_token(r), now, &caller);
    if (rv != 0 || caller.ruled || (uint64_t)(now - caller.expires_us) / 1000 > health.stale_ms) {
        return false;
    }
    r->caller = caller;
    r->caller.rights_ended = true;
    return true;
}
