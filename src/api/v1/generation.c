/* POST /v1/generation: a host that cannot connect to this one's other ports says to which
 * generation it belongs, and gets this host's in return (host/meet.c). It needs no token,
 * because the two may have no secret in common. */
#include "api/face.h"

static void meet(struct api_req *r)
{
    api_cluster_call(r, "generation.meet",
                     json_pack("{s:s,s:s}", "statement", json_str_or(r->body, "statement", ""),
                               "mac", json_str_or(r->body, "mac", "")),
                     200);
}

const struct api_route api_generation_routes[] = {
    {HTTP_METHOD_POST, "/v1/generation", meet, API_OPEN | API_JSON},
    {0},
};
