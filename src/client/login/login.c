#include "tessera/client/login.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/model/old_text.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/clouds.h"

enum { LOGIN_MS = 60000 };

/* --- who logs in ---------------------------------------------------------------------------- */

/* Returns {"id"} or {"name"}: "user_domain" stands for user_domain_id or user_domain_name. NULL:
 * neither is set. */
static json_t *reference(const json_t *cloud, const char *key)
{
    const char *id = settings_service_text(cloud, key, "id");
    const char *name = settings_service_text(cloud, key, "name");
    if (id != NULL) {
        return json_pack("{s:s}", "id", id);
    }
    return name != NULL ? json_pack("{s:s}", "name", name) : NULL;
}

/* Beside a project, `domain` is that of the user and the project. Otherwise it is the scope. */
static json_t *domain_of(const json_t *cloud, const char *key)
{
    const char *fallback = settings_text(cloud, "default_domain");
    json_t *domain = reference(cloud, key);
    if (domain == NULL && (settings_text(cloud, "project_id") != NULL ||
                           settings_text(cloud, "project_name") != NULL)) {
        domain = reference(cloud, "domain");
    }
    domain = domain != NULL ? domain : reference(cloud, "default_domain");
    if (domain != NULL) {
        return domain;
    }
    return json_pack("{s:s}", "id", fallback != NULL ? fallback : "default");
}

static json_t *user_of(const json_t *cloud)
{
    const char *id = settings_text(cloud, "user_id"), *name = settings_text(cloud, "username");
    if (id != NULL) {
        return json_pack("{s:s}", "id", id);
    }
    return json_pack("{s:s,s:o}", "name", name != NULL ? name : "", "domain",
                     domain_of(cloud, "user_domain"));
}

static json_t *credential_of(const json_t *cloud)
{
    const char *id = settings_text(cloud, "application_credential_id");
    const char *name = settings_text(cloud, "application_credential_name");
    const char *secret = settings_text(cloud, "application_credential_secret");
    json_t *out = json_pack("{s:s}", "secret", secret != NULL ? secret : "");
    if (id != NULL) {
        (void)json_set_str(out, "id", id);
    } else {
        (void)json_set_str(out, "name", name);
        (void)json_object_set_new(out, "user", user_of(cloud));
    }
    return out;
}

static json_t *scope_of(const json_t *cloud)
{
    const char *id = settings_text(cloud, "project_id"),
               *name = settings_text(cloud, "project_name");
    const char *trust = settings_text(cloud, "trust_id");
    if (id != NULL) {
        return json_pack("{s:{s:s}}", "project", "id", id);
    }
    if (name != NULL) {
        return json_pack("{s:{s:s,s:o}}", "project", "name", name, "domain",
                         domain_of(cloud, "project_domain"));
    }
    if (trust != NULL) {
        return json_pack("{s:{s:s}}", "OS-TRUST:trust", "id", trust);
    }
    if (settings_text(cloud, "system_scope") != NULL) {
        return json_pack("{s:{s:b}}", "system", "all", true);
    }
    json_t *domain = reference(cloud, "domain");
    return domain != NULL ? json_pack("{s:o}", "domain", domain) : NULL;
}

json_t *login_body(const json_t *cloud)
{
    const char *token = json_str_or(cloud, "token", "");
    enum settings_method method = settings_method(cloud);
    json_t *identity, *scope = NULL;
    if (method == CLOUDS_CREDENTIAL) { /* it has its own scope */
        identity = json_pack("{s:[s],s:o}", "methods", "application_credential",
                             "application_credential", credential_of(cloud));
    } else if (method != CLOUDS_PASSWORD) {
        identity = json_pack("{s:[s],s:{s:s}}", "methods", "token", "token", "id", token);
        scope = scope_of(cloud);
    } else {
        json_t *user = user_of(cloud);
        (void)json_set_str(user, "password", json_str_or(cloud, "password", ""));
        identity = json_pack("{s:[s],s:{s:o}}", "methods", "password", "password", "user", user);
        scope = scope_of(cloud);
    }
    json_t *auth = json_pack("{s:o}", "identity", identity);
    if (scope != NULL) {
        (void)json_object_set_new(auth, "scope", scope);
    }
    return json_pack("{s:o}", "auth", auth);
}

/* --- the token ------------------------------------------------------------------------------ */

void login_transport(const json_t *cloud, struct http_client_request *request)
{
    const char *ca_file = settings_text(cloud, "cacert");
    ca_file = ca_file != NULL ? ca_file : clouds_getenv("REQUESTS_CA_BUNDLE");
    request->ca_file = ca_file != NULL ? ca_file : clouds_getenv("CURL_CA_BUNDLE");
    request->any_certificate = !settings_verifies(cloud);
    request->cert_file = settings_text(cloud, "cert");
    request->key_file = settings_text(cloud, "key");
    request->proxy_from_environment = true;
}

void login_close(struct login *l)
{
    free(l->token);
    json_decref(l->about);
    l->token = NULL;
    l->about = NULL;
}

/* Keystone answers a good password with a receipt if the user's rules ask for more. */
static const char second_factor[] = "the password is right, but the account needs a second factor";

int login_take_reply(struct login *l, const struct http_client_reply *reply, struct err *err)
{
    char token[LOGIN_TOKEN];
    json_auto_t *answer =
        reply->body.size > 0 ? json_parse(reply->body.data, reply->body.size) : NULL;
    int rv = 0;
    l->status = reply->status;
    if (l->status == 401 && json_obj(answer, "receipt") != NULL) {
        rv = err_set(err, TSR_EFORBIDDEN, "%s", second_factor);
    } else if (l->status >= 300) {
        rv = err_set(
            err, TSR_EFORBIDDEN, "%s",
            json_str_or(json_obj(answer, "error"), "message", "the service refused the login"));
    } else if (!http_client_header(reply, "X-Subject-Token", token, sizeof(token)) ||
               token[0] == '\0') {
        rv = err_set(err, TSR_EFORBIDDEN, "the answer to the login contains no token");
    } else {
        login_close(l);
        l->token = tsr_need(strdup(token));
        l->about = json_incref(json_obj(answer, "token"));
    }
    return rv;
}

int login_get_token(struct login *l, struct err *err)
{
    char root[LOGIN_URL], url[LOGIN_URL + 32];
    struct http_client_request request = {.timeout_ms = LOGIN_MS};
    struct http_client_reply reply = {0};
    l->status = 0;
    if (settings_method(l->cloud) == CLOUDS_FIXED_TOKEN) {
        login_close(l);
        l->token = tsr_need(strdup(json_str_or(l->cloud, "token", "")));
        return 0;
    }
    if (l->how != NULL) {
        request = *l->how;
    } else {
        login_transport(l->cloud, &request);
    }
    login_root(l->auth_url != NULL ? l->auth_url : json_str_or(l->cloud, "auth_url", ""), root,
               sizeof(root));
    (void)snprintf(url, sizeof(url), "%s/v3/auth/tokens", root);
    json_auto_t *body = login_body(l->cloud);
    char_auto_t *text = tsr_need(json_text(body, &request.body_size));
    request.method = "POST";
    request.url = url;
    request.body = text;
    request.content_type = "application/json";
    int rv = http_client_call(&request, &reply, err);
    if (rv == 0) {
        rv = login_take_reply(l, &reply, err);
    }
    http_client_reply_free(&reply);
    return rv;
}

/* --- where the services are ----------------------------------------------------------------- */

bool login_full_url(const char *address, char *out, size_t room)
{
    bool whole = address[0] == '\0' || str_starts(address + strcspn(address, ":/"), "://");
    int size = snprintf(out, room, "%s%s", whole ? "" : "https://", address);
    return size >= 0 && (size_t)size < room;
}

void login_root(const char *url, char *out, size_t room)
{
    (void)login_full_url(url, out, room);
    for (int again = 2; again > 0; again--) {
        size_t size = strlen(out);
        while (size > 0 && out[size - 1] == '/') {
            out[--size] = '\0';
        }
        const char *last = strrchr(out, '/');
        if (last != NULL && last[1] == 'v' && strchr("23", last[2]) != NULL && last[2] != '\0' &&
            strspn(last + 3, ".0123456789") == strlen(last + 3)) {
            out[last - out] = '\0';
        }
    }
}

/* "publicURL" is an old name of "public". */
static bool is_interface(const json_t *endpoint, const char *wanted)
{
    size_t size = strcspn(wanted, "U");
    const char *is = json_str_or(endpoint, "interface", "");
    return strlen(is) == size && strncmp(is, wanted, size) == 0;
}

/* The setting for this type of service, or else the one for all. */
static const char *setting(const json_t *cloud, const char *type, const char *key)
{
    const char *own = settings_service_text(cloud, type, key);
    return own != NULL ? own : settings_text(cloud, key);
}

static const char *interface_of(const json_t *cloud, const char *type)
{
    const char *wanted = setting(cloud, type, "interface");
    return wanted != NULL ? wanted : "public";
}

static bool is_service(const json_t *service, const json_t *cloud, const char *type)
{
    const char *other_type = settings_service_text(cloud, type, "service_type");
    const char *name = settings_service_text(cloud, type, "service_name");
    return strcmp(json_str_or(service, "type", ""), other_type != NULL ? other_type : type) == 0 &&
           (name == NULL || strcmp(json_str_or(service, "name", name), name) == 0);
}

const char *login_region(const json_t *endpoint)
{
    return json_str_or(endpoint, "region_id", json_str_or(endpoint, "region", ""));
}

const json_t *login_endpoint(const json_t *cloud, const json_t *token, const char *type,
                             const json_t **service_out)
{
    const char *wanted = interface_of(cloud, type), *region = setting(cloud, type, "region_name");
    json_t *service, *endpoint;
    size_t i, j;
    json_array_foreach(json_arr(token, "catalog"), i, service)
    {
        bool right = is_service(service, cloud, type);
        json_array_foreach(right ? json_arr(service, "endpoints") : NULL, j, endpoint)
        {
            if (is_interface(endpoint, wanted) &&
                (region == NULL || strcmp(region, login_region(endpoint)) == 0)) {
                *service_out = service;
                return endpoint;
            }
        }
    }
    return NULL;
}

const char *login_override(const json_t *cloud, const char *type)
{
    const char *url = settings_service_text(cloud, type, "endpoint_override");
    return url != NULL ? url : settings_service_text(cloud, type, "endpoint");
}

static int no_endpoint(const struct login *l, const char *type, struct err *err)
{
    const json_t *service, *other = login_endpoint(NULL, l->about, type, &service);
    const char *region = setting(l->cloud, type, "region_name");
    const char *in_region = region != NULL ? " in region " : "";
    const char *elsewhere = other != NULL ? "; it has a public one in region " : "";
    return err_set(err, TSR_ENOENT,
                   "the catalog has no %.20s endpoint of the %.20s service%s%.50s%s%.50s",
                   interface_of(l->cloud, type), type, in_region, region != NULL ? region : "",
                   elsewhere, login_region(other));
}

int login_service_url(const struct login *l, const char *const *types, char *out, size_t room,
                      struct err *err)
{
    const json_t *service;
    const char *url = NULL;
    tsr_assert(types[0] != NULL);
    for (size_t i = 0; url == NULL && types[i] != NULL; i++) {
        url = login_override(l->cloud, types[i]);
    }
    if (url == NULL && settings_method(l->cloud) == CLOUDS_FIXED_TOKEN) {
        url = settings_text(l->cloud, "endpoint");
    }
    for (size_t i = 0; url == NULL && types[i] != NULL; i++) {
        url = json_str(login_endpoint(l->cloud, l->about, types[i], &service), "url");
    }
    if (url == NULL) {
        return no_endpoint(l, types[0], err);
    }
    if (!login_full_url(url, out, room)) {
        return err_set(err, TSR_ETOOBIG, "the URL of the %.20s service is too long", types[0]);
    }
    for (size_t n = strlen(out); n > 0 && out[n - 1] == '/'; n--) {
        out[n - 1] = '\0';
    }
    return 0;
}

/* --- when it does not work ------------------------------------------------------------------- */

static const char *certificate_advice(const char *message)
{
    if (old_text_curl_says(message, CAUSE_CERTIFICATE_NAME)) {
        return "Its certificate is for other names: use one of them in OS_AUTH_URL.";
    }
    if (old_text_curl_says(message, CAUSE_CERTIFICATE_TIME)) {
        return "Check the clock of this computer, or ask an administrator to renew the "
               "certificate.";
    }
    return old_text_curl_says(message, CAUSE_CA_FILE)
               ? "OS_CACERT or --ca-file must name a readable file with certificates (PEM)."
               : "This computer does not know the authority of that certificate: name its file "
                 "with --ca-file or OS_CACERT. A cluster's own authority is in the ca.pem that its "
                 "administrators have. The named file replaces all that is trusted, so with a "
                 "Keystone on HTTPS, join ca.pem with the authorities that you already trust, and "
                 "name the result. On Debian: cat ca.pem /etc/ssl/certs/ca-certificates.crt > "
                 "cas.pem. docs/certificates.md has lines for any system.";
}

static bool has_proxy(void)
{
    static const char *const names[] = {"https_proxy", "HTTPS_PROXY", "http_proxy", "all_proxy",
                                        "ALL_PROXY"};
    bool found = false;
    for (size_t i = 0; i < array_len(names); i++) {
        found = found || clouds_getenv(names[i]) != NULL;
    }
    return found;
}

/* Keystone gives all refusals one status, so only its words tell them apart. */
static const char *refusal_advice(const char *message)
{
    if (strcmp(message, second_factor) == 0 ||
        strstr(message, "Insufficient auth methods") != NULL) {
        return "this command cannot ask for a second factor. Log in with an application "
               "credential, or with a token";
    }
    if (strstr(message, "password is expired") != NULL) {
        return "change the password first, in your cloud's dashboard or through its administrator";
    }
    if (strstr(message, "account is locked") != NULL ||
        strstr(message, "account is disabled") != NULL) {
        return "ask an administrator of the identity service to open the account";
    }
    return "check the user, the password and the project of your login (OS_* variables, or "
           "clouds.yaml)";
}

const char *login_advice(int status, const char *message)
{
    if (status == TSR_EUNAUTHORIZED) {
        return certificate_advice(message);
    }
    if (status < 0 && old_text_curl_says(message, CAUSE_CLIENT_FILES)) {
        return "The settings cert and key (OS_CERT, OS_KEY) must name readable PEM files.";
    }
    if (status < 0 && has_proxy()) {
        return "Check the address in OS_AUTH_URL, and the proxy that your environment names "
               "(https_proxy and the like). Hosts in no_proxy are reached directly.";
    }
    if (status < 0) {
        return old_text_curl_says(message, CAUSE_UNKNOWN_NAME)
                   ? "Check the name in OS_AUTH_URL, and the network."
                   : "Check the network and the address in OS_AUTH_URL. If only that host is down, "
                     "name another one there.";
    }
    if (status == 401) {
        return refusal_advice(message);
    }
    if (status == 300 || status == 404) {
        return "OS_AUTH_URL must name an identity service, like https://HOST:9292/identity/v3";
    }
    return NULL;
}
