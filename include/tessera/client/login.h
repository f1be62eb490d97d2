/* Logs in to Keystone, or to the cluster's own identity service, with the settings of a cloud
 * (clouds.h), and finds services in the catalog that comes with the token. It prints nothing. */
#ifndef TESSERA_CLIENT_LOGIN_H
#define TESSERA_CLIENT_LOGIN_H

#include "tessera/base/json.h"
#include "tessera/sys/http_client.h"

enum { LOGIN_URL = 512, LOGIN_TOKEN = 8192 };

/* Set @cloud, and zero the rest. Lifetime: login_get_token -> login_close. */
struct login {
    const json_t *cloud; /* borrowed */
    char *token;
    json_t *about; /* the token's user, project, roles and catalog; NULL with admin_token */
    int status;    /* of the last answer; 0: there was none */
    /* These are optional. */
    const char *auth_url;                  /* replaces that of the cloud */
    const struct http_client_request *how; /* replaces login_transport and the usual timeouts */
};

/* Logs in once; callers go through shared_token.h. Returns 0, TSR_EFORBIDDEN if the service refused
 * (see @l->status), or a code of http_client_call. */
int login_get_token(struct login *l, struct err *err);
/* The same for a caller that has sent login_body itself. */
int login_take_reply(struct login *l, const struct http_client_reply *reply, struct err *err);
void login_close(struct login *l);
/* Writes the URL of a service without a final slash: the one that the cloud's settings name, or the
 * catalog's for their region and interface. @types are its names, and end with NULL. Returns 0, or
 * TSR_ENOENT or TSR_ETOOBIG with @err. */
int login_service_url(const struct login *l, const char *const *types, char *out, size_t room,
                      struct err *err);
/* Sets the trust, the client certificate and the proxy of a request to a service of @cloud. */
void login_transport(const json_t *cloud, struct http_client_request *request);

/* The body of the request for a token. A new reference. */
json_t *login_body(const json_t *cloud);
/* Copies the address of a service. One without a scheme gets "https://", so that no password or
 * token travels in clear text unless the user has asked for that. False: it was cut to fit. */
bool login_full_url(const char *address, char *out, size_t room);
/* The same, and it drops the slashes and the version at the end. */
void login_root(const char *url, char *out, size_t room);
/* The URL that replaces the catalog's for this type of service, or NULL. */
const char *login_override(const json_t *cloud, const char *type);
/* The first endpoint of a service for the region and the interface of @cloud (NULL: a public one in
 * any region); borrowed. NULL: there is none. */
const json_t *login_endpoint(const json_t *cloud, const json_t *token, const char *type,
                             const json_t **service_out);
const char *login_region(const json_t *endpoint);

/* What helps after a login that did not work: @status is a negative code, of which the client says
 * @message, or an HTTP status. Returns NULL if the service's own words are enough; never for a
 * negative code. */
const char *login_advice(int status, const char *message);

#endif
