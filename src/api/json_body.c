#include "api/json_body.h"

#include <string.h>

/* Anybody can send a login. The largest real one has a token or a password, and a scope. */
enum { LOGIN_BYTES_MAX = 32 * 1024 };

static bool has_login_limit(const struct api_req *r)
{
    return strcmp(r->route->pattern, "/identity/v3/auth/tokens") == 0 &&
           r->o->json_body_max > LOGIN_BYTES_MAX;
}

void json_body_collect(struct api_req *r, http_body_cb cb)
{
    http_body_collect(r->http, has_login_limit(r) ? LOGIN_BYTES_MAX : r->o->json_body_max, cb);
}

bool json_body_arrived(struct api_req *r, int status)
{
    if (status == 0 || status == TSR_EEOF) { /* after the latter, the abort callback follows */
        return status == 0;
    }
    if (status == TSR_ETOOBIG && has_login_limit(r)) {
        api_errorf(r, status, "Request body is too large: a login may have %d KiB.",
                   LOGIN_BYTES_MAX / 1024);
    } else if (status == TSR_ETOOBIG) {
        api_error_setting(r, status, "json_body_max", "Request body is too large.");
    } else if (status == TSR_EUNAVAILABLE) {
        api_errorf(r, status,
                   "The request body came too slowly while other requests needed its memory. "
                   "Send it again.");
    } else {
        api_errorf(r, status == TSR_EPROTO ? TSR_EINVAL : status,
                   "The request body could not be read.");
    }
    return false;
}
