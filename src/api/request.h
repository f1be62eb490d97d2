/* How face.c begins a request, and learns who sends it. Handlers need only face.h. */
#ifndef API_REQUEST_H
#define API_REQUEST_H

#include "api/face.h"
#include "http/access.h"

struct api {
    struct api_options o;
    struct scrape *scrape; /* metrics.c: the requests that wait for a status, or NULL */
    struct api_turns turns;
    struct access_log grants; /* caches ask for them without HTTP */
    size_t live; /* requests whose memory is in use; some live longer than their connection */
};

/* request.c: calls the route's handler. A reply ends the request, and often a helper sends it in
 * the middle of the handler. So @r stays valid until the handler returns; only r->http is gone. */
void api_run_handler(struct api_req *r);
/* The client has disconnected. */
void api_aborted(struct http_req *http);

struct api_credentials {
    const char *token, *service_token; /* the second may be NULL */
    const char *method, *path;         /* for access rules */
    bool asks_service;                 /* also find out caller.with_service */
    unsigned flags;                    /* of the route */
};
/* caller.c: what this host knows now about one of our own tokens. */
int api_credentials_check(const struct api_options *o, const struct api_credentials *given,
                          struct caller *out);
/* Why a holder of the role admin is refused. */
#define API_ADMIN_EXCLUDED \
    "The rule context_is_admin of the policy file excludes this login from the administrators."
/* Adds this host's policy, which also decides whether the role admin counts. */
void api_caller_policy(const struct api_options *o, struct caller *caller);
/* Fills r->caller with what this host knows about the token now. */
int api_token_check(struct api_req *r);
/* Adds this host's policy and the request's id to r->caller. */
void api_caller_rules(struct api_req *r);
bool api_lacks_role(const struct api_req *r);
/* Replies with the error @status of api_token_check, or with 403 if that was 0. */
void api_token_refuse(struct api_req *r, int status);

#endif
