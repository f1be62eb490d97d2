/* Who sends a request: checks one of our own tokens against what this host has applied. keystone.c
 * does the same for the tokens of an external Keystone. */
#include <string.h>

#include "api/request.h"
#include "tessera/base/str.h"
#include "tessera/identity/administrators.h"
#include "tessera/identity/rules.h"
#include "tessera/meta.h"

void api_caller_policy(const struct api_options *o, struct caller *caller)
{
    caller->rules = o->rules;
    caller->properties = o->properties;
    caller->public_in_domain = o->public_in_domain;
    caller->host = o->self;
    administrators_judge(o->rules, caller);
}

void api_caller_rules(struct api_req *r)
{
    const char *mirror = http_header(r->http, "X-Tessera-Mirror");
    api_caller_policy(r->o, &r->caller);
    r->caller.expected = r->expected;
    (void)str_copy(r->caller.mirror_of, sizeof(r->caller.mirror_of), mirror != NULL ? mirror : "");
    (void)str_copy(r->caller.request_id, sizeof(r->caller.request_id), http_request_id(r->http));
}

/* Whether a service adds its own token to the request. */
static bool has_service(const struct api_options *o, const struct api_credentials *given,
                        struct meta_view *view)
{
    const char *token = given->service_token;
    struct caller service;
    return token != NULL && token[0] != '\0' &&
           identity_check(o->identity, view, token, loop_wall_us(o->loop), &service) == 0 &&
           service.scope == SCOPE_PROJECT && (service.roles & ROLE_SERVICE) != 0;
}

/* The access rules of an application credential limit the user, but not a service that acts for the
 * user. A token may always ask about itself. */
static int access_check(const struct api_options *o, const struct api_credentials *given,
                        struct meta_view *view, const struct caller *caller)
{
    static const char prefix[] = "/identity";
    const char *method = given->method, *path = given->path;
    if (!caller->ruled || has_service(o, given, view)) {
        return 0;
    }
    if ((given->flags & API_IDENTITY) == 0) {
        return identity_access_check(view, caller, "image", method, path);
    }
    if ((given->flags & API_ABOUT_TOKEN) != 0) {
        return 0;
    }
    int rv = identity_access_check(view, caller, "identity", method, path);
    if (rv == TSR_EUNAUTHORIZED && str_starts(path, prefix)) { /* as without our own prefix */
        rv = identity_access_check(view, caller, "identity", method, path + sizeof(prefix) - 1);
    }
    return rv;
}

int api_credentials_check(const struct api_options *o, const struct api_credentials *given,
                          struct caller *out)
{
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(o->meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = identity_check(o->identity, view, given->token, loop_wall_us(o->loop), out);
    if (rv == TSR_EUNAUTHORIZED && has_service(o, given, view)) {
        rv = identity_check_expired(o->identity, view, given->token, loop_wall_us(o->loop), out);
    }
    if (rv != 0) {
        return rv;
    }
    out->with_service = given->asks_service && has_service(o, given, view);
    return access_check(o, given, view, out);
}

bool api_asks_service(const struct api_req *r)
{
    if (r->route == NULL || http_header(r->http, "X-Service-Token") == NULL) {
        return false;
    }
    bool about_ceph =
        (r->route->flags & API_SERVICE) != 0 && r->o->image->limits->shown.ceph_pool != NULL;
    return about_ceph || policy_rules_name_services(r->o->rules);
}

int api_token_check(struct api_req *r)
{
    const struct api_credentials given = {.token = api_request_token(r),
                                          .service_token = http_header(r->http, "X-Service-Token"),
                                          .method = http_method_text(r->http),
                                          .path = http_path(r->http),
                                          .asks_service = api_asks_service(r),
                                          .flags = r->route->flags};
    struct caller caller = {0};
    int rv = api_credentials_check(r->o, &given, &caller);
    if (rv == 0) {
        bool keyed = r->caller.keyed;
        memcpy(caller.key_id, r->caller.key_id, sizeof(caller.key_id));
        memcpy(caller.key_fp, r->caller.key_fp, sizeof(caller.key_fp));
        r->caller = caller;
        r->caller.keyed = keyed;
        api_caller_rules(r);
    }
    return rv;
}

bool api_lacks_role(const struct api_req *r)
{
    return (r->route->flags & API_ADMIN) != 0 && !r->caller.local_admin &&
           !caller_is_admin(&r->caller);
}

void api_token_refuse(struct api_req *r, int status)
{
    if (status == TSR_EUNAUTHORIZED) {
        api_errorf(r, status, "The token is invalid, has expired or was revoked.");
    } else if (status != 0) {
        api_error(r, status, NULL);
    } else if (r->caller.admin_excluded) {
        api_errorf(r, TSR_EFORBIDDEN, API_ADMIN_EXCLUDED);
    } else {
        api_errorf(r, TSR_EFORBIDDEN, "This needs the role admin.");
    }
}

bool api_token_again(struct api_req *r)
{
    /* What Keystone says about a token does not depend on this cluster's state. */
    if ((r->route->flags & API_OPEN) != 0 || r->caller.local_admin || r->o->keystone != NULL) {
        return true;
    }
    int rv = api_token_check(r);
    if (rv != 0 || api_lacks_role(r)) {
        api_token_refuse(r, rv);
        return false;
    }
    return true;
}
