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
 * The survivor of two hosts misses no revocation (cluster/members/survivor.c). It accepts logins,
 * and has these limits only if an operator has set them.
 *
 * A host that lags behind a leader learns from it what was revoked, or else refuses every user
 * (cluster/members/missed.c). It does not learn what was created or allowed, so it sends a client
 * on with 503 where it would refuse a request for good, unless no change could alter that refusal.
 *
 * A superseded host is a majority by itself, but users and rights now change on the host that has
 * taken over (cluster/members/superseded.c). So it refuses everything that needs rights. So does
 * a host that knows that it was removed, because it will never hear of a change again.
 *
 * Users of the local socket are root on this host, and keep all rights. */
#include "api/stale.h"

#include <string.h>

#include "api/impossible.h"
#include "api/request.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"
#include "tessera/meta/pending.h"
#include "tessera/meta/soft_delete.h"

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

static struct stale_access access_of(const struct api_options *o)
{
    struct cluster_health health;
    cluster_health(o->cluster, &health);
    return cluster_stale_access(&health, &o->stale);
}

bool api_stale_reads(const struct api_options *o)
{
    return access_of(o).public_images;
}

bool api_stale_goes_on(struct api_req *r)
{
    struct cluster_health health;
    cluster_health(r->o->cluster, &health);
    /* Root's rights are never revoked. */
    health.uninformed = health.uninformed && !r->caller.local_admin;
    if (cluster_stale_access(&health, &r->o->stale).public_images) {
        return true;
    }
    api_errorf(r, TSR_ENOQUORUM, "%s",
               health.uninformed ? "This host lacks recent changes, so it cannot check access "
                                   "rights. Ask another host."
                                 : "The service has no quorum at present.");
    return false;
}

bool api_stale_survives(const struct api_options *o)
{
    struct cluster_health health;
    cluster_health(o->cluster, &health);
    return health.survivor && cluster_stale_access(&health, &o->stale).why == NULL;
}

/* After a wrong takeover the other host has new images, and clients should look for them there. */
bool api_stale_knows_image(const struct api_options *o, struct meta_view *view, const char *id)
{
    struct meta_text record;
    if (!api_stale_survives(o) || pending_names_image(view, id)) {
        return false;
    }
    return soft_delete_any_text(view, id, &record) == 0 || meta_image_deleted(view, id);
}

bool api_stale_doubts_image(const struct api_req *r, const char *id)
{
    meta_view_auto_t *view = NULL;
    return r->stale && uuid_valid(id) &&
           (meta_view_open(r->o->meta, &view) != 0 || !api_stale_knows_image(r->o, view, id));
}

/* A revoked link leaves no record, so the survivor cannot tell it from one that never existed. */
bool api_stale_doubts_link(const struct api_req *r, const char *link_id)
{
    meta_view_auto_t *view = NULL;
    return r->stale && !impossible_path(r) &&
           (!api_stale_survives(r->o) || meta_view_open(r->o->meta, &view) != 0 ||
            pending_puts_name(view, DIR_LINK, link_id));
}

static bool may_lack_credentials(const struct api_req *r)
{
    const char *token = api_request_token(r);
    meta_view_auto_t *view = NULL;
    if (r->o->keystone != NULL || is_login(r)) {
        return r->o->keystone == NULL;
    }
    return token != NULL && str_starts(token, "tsr1.") &&
           (meta_view_open(r->o->meta, &view) != 0 ||
            !identity_token_ended(r->o->identity, view, token, loop_wall_us(r->o->loop)));
}

/* Whether the route looks in what the program itself has, and not in the store. */
static bool is_built_in(const struct api_route *route)
{
    static const char *const beginnings[] = {"/v2/schemas/",
                                             "/ui/{}/",
                                             "/identity/v3/services/",
                                             "/identity/v3/endpoints/",
                                             "/identity/v3/groups/",
                                             "/identity/v3/credentials/",
                                             "/identity/v3/OS-INHERIT/"};
    for (size_t i = 0; i < array_len(beginnings); i++) {
        if (str_starts(route->pattern, beginnings[i])) {
            return true;
        }
    }
    return false;
}

static bool depends_on_log(const struct api_req *r, int status)
{
    if (status == 400) {
        return r->unknown_marker;
    }
    if (status == 404) {
        return !impossible_path(r) && !is_built_in(r->route);
    }
    return status == 401 || status == 403 || status == 409;
}

bool api_stale_doubts_refusal(const struct api_req *r, int status)
{
    struct cluster_health health;
    if (r->confirmed || r->certain || r->route == NULL || r->o->cluster == NULL ||
        !depends_on_log(r, status)) {
        return false;
    }
    cluster_health(r->o->cluster, &health);
    return health.lags && (status != 401 || may_lack_credentials(r));
}

bool api_stale_caller(const struct api_options *o, struct caller *caller)
{
    if (access_of(o).rights && !caller->rights_ended) {
        return false;
    }
    caller->shares_ended = true;
    caller->rights_ended = caller->rights_ended || o->keystone == NULL;
    return true;
}

static bool route_checks_rights(const struct api_req *r)
{
    return (r->route->flags & (API_OPEN | API_LINK)) != API_OPEN || is_login(r);
}

/* Whether the answer depends on rights that a host without a majority may not know. */
static bool depends_on_rights(const struct api_req *r)
{
    return r->o->cluster != NULL && !r->caller.local_admin && route_checks_rights(r);
}

/* For a moment after each start, a host cannot distinguish a healthy cluster from a lost one. One
 * of two hosts learns at the barrier what is pending, and whether it is still in step. */
bool api_stale_needs_barrier(const struct api_req *r)
{
    struct cluster_health health;
    if (!depends_on_rights(r)) {
        return false;
    }
    cluster_health(r->o->cluster, &health);
    return !health.met || health.frozen || (health.may_survive && is_login(r)) ||
           (cluster_stale_lasts(&health) && api_stale_survives(r->o));
}

bool api_stale_token_again(struct api_req *r)
{
    return r->caller.rights_ended || api_token_again(r);
}

bool api_stale_rights(struct api_req *r)
{
    struct cluster_health health;
    if (r->confirmed || !depends_on_rights(r)) {
        return true;
    }
    cluster_health(r->o->cluster, &health);
    if (is_login(r)) {
        return access_of(r->o).logins || refuse(r, "nobody can log in.");
    }
    if (!r->stale && !cluster_stale_lasts(&health)) {
        return true;
    }
    if (!api_stale_caller(r->o, &r->caller)) {
        return true;
    }
    r->stale = true;
    return !r->caller.rights_ended || needs_no_rights(r) ||
           refuse(r, "access rights cannot be checked any more.");
}

static bool changes_something(const struct api_req *r)
{
    return r->route->method != HTTP_METHOD_GET && r->route->method != HTTP_METHOD_HEAD;
}

/* A cache sends the data of a snapshot without a token, because the upload has its own secret. */
static bool serves_a_user(const struct api_req *r)
{
    return !r->local && (route_checks_rights(r) || (r->route->flags & API_DATA) != 0);
}

static bool refuse_if_superseded(struct api_req *r)
{
    struct cluster_health health = {.superseded = false};
    if (r->o->cluster != NULL && serves_a_user(r)) {
        cluster_health(r->o->cluster, &health);
    }
    if (health.superseded) {
        api_errorf(r, TSR_EUNAVAILABLE,
                   "Another host has taken over from this one, so ask that host. This one is "
                   "superseded, and answers only on its local socket.");
    }
    return health.superseded;
}

bool api_stale_may_begin(struct api_req *r)
{
    struct cluster_health health = {.removed = false};
    bool changes = changes_something(r) && (r->route->flags & API_UNFORMED) == 0;
    if (r->o->cluster != NULL && (changes || serves_a_user(r))) {
        cluster_health(r->o->cluster, &health);
    }
    if (health.removed) {
        http_set_header(r->http, "X-Tessera-Removed", "true");
        api_error(r, TSR_ENOQUORUM, NULL);
        return false;
    }
    return !refuse_if_superseded(r);
}

bool api_stale_may_acknowledge(struct api_req *r)
{
    return r->route == NULL || !changes_something(r) || !refuse_if_superseded(r);
}

bool api_stale_token(struct api_req *r)
{
    struct cluster_health health;
    meta_view_auto_t *view = NULL;
    struct caller caller;
    int64_t now = loop_wall_us(r->o->loop);
    if (!needs_no_rights(r) || api_stale_survives(r->o) || meta_view_open(r->o->meta, &view) != 0) {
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
