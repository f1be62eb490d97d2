/* /v1/certs: the certificates of hosts and for clients, and the replacement of the authority. */
#include "api/v1/cluster.h"

/* GET /v1/certs: of all hosts, from any host, also without a leader. */
static void certs_list(struct api_req *r)
{
    api_cluster_call(r, "cert.list", NULL, 200);
}

/* Calls @method with the only member that the body may have. */
static void call_with(struct api_req *r, const char *method, const char *key)
{
    const char *value = json_str(r->body, key);
    if (value == NULL || json_object_size(r->body) != 1) {
        api_errorf(r, TSR_EINVAL, "The request body must be an object that has only %s, a string.",
                   key);
        return;
    }
    api_cluster_call(r, method, json_pack("{s:s}", key, value), 204);
}

/* POST /v1/certs/renew {"host": name} */
static void certs_renew(struct api_req *r)
{
    call_with(r, "cert.renew", "host");
}

/* POST /v1/certs/authority {"step": "begin" | "finish" | "cancel"} */
static void certs_authority(struct api_req *r)
{
    call_with(r, "cert.rotate", "step");
}

/* PUT /v1/certs/installed {"certificate": PEM, "private_key": PEM, "dry_run": false} */
static void certs_install(struct api_req *r)
{
    const char *chain = NULL, *key = NULL;
    int dry_run = false;
    if (json_unpack(r->body, "{s:s,s:s,s?b!}", "certificate", &chain, "private_key", &key,
                    "dry_run", &dry_run) != 0) {
        api_errorf(r, TSR_EINVAL,
                   "The request body must have the strings certificate and private_key, and may "
                   "have the boolean dry_run.");
        return;
    }
    api_cluster_call(
        r, "cert.install",
        json_pack("{s:s,s:s,s:b}", "certificate", chain, "private_key", key, "dry_run", dry_run),
        dry_run ? 200 : 204);
}

static void certs_remove(struct api_req *r)
{
    api_cluster_call(r, "cert.remove", NULL, 204);
}

const struct api_route api_certs_routes[] = {
    {HTTP_METHOD_GET, "/v1/certs", certs_list, API_ADMIN | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/certs/renew", certs_renew, API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_POST, "/v1/certs/authority", certs_authority, API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_PUT, "/v1/certs/installed", certs_install, API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_DELETE, "/v1/certs/installed", certs_remove, API_ADMIN | API_READ | API_NO_BODY},
    {0},
};
