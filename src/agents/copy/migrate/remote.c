#include "agents/copy/migrate/remote.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/clouds.h"
#include "tessera/client/login.h"

enum { LOGIN_MS = 60000 };

/* --- what Keystone tells -------------------------------------------------------------------- */

static void add_server(struct site *site, const char *url)
{
    char root[SITE_URL];
    login_root(url, root, sizeof(root));
    site_add_server(site, root);
}

/* Adds the endpoints that @service has in @region. @interface NULL: all of them. */
static void add_endpoints(struct site *site, const json_t *service, const char *region,
                          const char *interface)
{
    json_t *endpoint;
    size_t i;
    json_array_foreach(json_arr(service, "endpoints"), i, endpoint)
    {
        if (strcmp(login_region(endpoint), region) == 0 &&
            (interface == NULL || strcmp(json_str_or(endpoint, "interface", ""), interface) == 0)) {
            add_server(site, json_str_or(endpoint, "url", ""));
        }
    }
}

static bool has_endpoint(const json_t *service, const char *region, const char *url)
{
    char root[SITE_URL];
    json_t *endpoint;
    size_t i;
    json_array_foreach(json_arr(service, "endpoints"), i, endpoint)
    {
        login_root(json_str_or(endpoint, "url", ""), root, sizeof(root));
        if (strcmp(login_region(endpoint), region) == 0 && strcmp(root, url) == 0) {
            return true;
        }
    }
    return false;
}

/* Platform9 runs several Glances on one database, and each has only the data that was sent to it.
 * Most data is on the hosts of its image library, behind the admin endpoint and "image-cluster". */
static void add_data_servers(struct site *site, const json_t *token, const json_t *service,
                             const char *region)
{
    json_t *other;
    size_t i;
    add_endpoints(site, service, region, "admin");
    add_endpoints(site, service, region, "public");
    json_array_foreach(json_arr(token, "catalog"), i, other)
    {
        if (strcmp(json_str_or(other, "type", ""), "image-cluster") == 0) {
            add_endpoints(site, other, region, NULL);
        }
    }
}

/* Takes the servers of the image service, and what identifies them. */
static void take_servers(struct remote *r, const json_t *token)
{
    const char *told = settings_text(r->cloud, "image_endpoint_override");
    const json_t *service = NULL;
    const json_t *endpoint = login_endpoint(r->cloud, token, "image", &service);
    const char *region = login_region(endpoint);
    r->site.server_count = 0;
    add_server(&r->site, told != NULL ? told : json_str_or(endpoint, "url", ""));
    if (endpoint != NULL) {
        (void)snprintf(r->entry, sizeof(r->entry), "%.100s/%.63s",
                       json_str_or(service, "id", "image"), region);
    }
    bool in_catalog = has_endpoint(service, region, r->site.servers[0].url);
    if (in_catalog) {
        add_data_servers(&r->site, token, service, region);
    }
    origin_format(&r->site, in_catalog ? r->entry : NULL, r->origin);
}

static void take_rights(struct remote *r, const json_t *token)
{
    json_t *role;
    size_t i;
    json_array_foreach(json_arr(token, "roles"), i, role)
    {
        r->admin = r->admin || str_ieq(json_str_or(role, "name", ""), "admin");
    }
    (void)snprintf(r->who, sizeof(r->who), "user %.60s of project %.60s",
                   json_str_or(json_obj(token, "user"), "name", "?"),
                   json_str_or(json_obj(token, "project"), "name", "-"));
}

/* Unlike login_get_token, it trusts the fingerprints that the user has named. */
static int log_in(const void *arg, struct login *l, struct err *err)
{
    const struct remote *r = arg;
    struct site keystone = {.name = r->keystone.name, .pins = r->keystone.pins, .cloud = r->cloud};
    site_add_server(&keystone, r->keystone.servers[0].url);
    struct site_link link = {.site = &keystone};
    struct http_client_reply reply = {0};
    struct err why = {0};
    size_t size = 0;
    json_auto_t *body = login_body(r->cloud);
    char_auto_t *text = json_text(body, &size);
    struct http_client_request request = {.method = "POST",
                                          .body = text,
                                          .body_size = size,
                                          .content_type = "application/json",
                                          .timeout_ms = LOGIN_MS};
    int status = site_transfer(&link, "/v3/auth/tokens", &request, &reply, &why), rv = 0;
    if (status == TSR_EUNAUTHORIZED) {
        return err_set(err, status, "%s: %s", r->keystone.name, why.msg);
    }
    if (status < 0) {
        return err_set(err, status, "%s at %.100s does not answer: %.120s", r->keystone.name,
                       r->keystone.servers[0].url, why.msg);
    }
    if (login_take_reply(l, &reply, &why) != 0) {
        site_refusal_at(&link, "/v3/auth/tokens", &reply, err);
        rv = TSR_EUNAUTHORIZED;
    }
    http_client_reply_free(&reply);
    return rv;
}

/* --- opening -------------------------------------------------------------------------------- */

static int check_found(struct remote *r, const char *name, struct err *err)
{
    if (r->site.servers[0].url[0] == '\0') {
        const char *region = settings_text(r->cloud, "region_name");
        return err_set(err, TSR_ENOENT, "the catalog of cloud %.40s has no image service%s%.60s",
                       name, region != NULL ? " in region " : "", region != NULL ? region : "");
    }
    if (!r->admin) {
        return err_set(err, TSR_EFORBIDDEN,
                       "%s does not have the role admin in cloud %.40s, so %s would hide the "
                       "images of other projects",
                       r->who, name, r->site.name);
    }
    return 0;
}

int remote_open(struct remote *r, const char *service, const char *identity, const char *name,
                const struct site_pins *pins, struct err *err)
{
    *r = (struct remote){.site = {.name = service}, .keystone = {.name = identity}};
    r->cloud = clouds_find(name, err);
    if (r->cloud == NULL) {
        return TSR_ENOENT;
    }
    if (settings_method(r->cloud) == CLOUDS_FIXED_TOKEN) {
        return err_set(
            err, TSR_EINVAL,
            "cloud %.40s has auth_type admin_token, but a migration needs a login to Keystone",
            name);
    }
    if (str_ieq(json_str_or(r->cloud, "verify", ""), "false") && pins->count == 0) {
        return err_set(err, TSR_EINVAL,
                       "cloud %.40s says verify: false; name its authority with cacert instead, or "
                       "its certificates with --fingerprint",
                       name);
    }
    add_server(&r->keystone, settings_text(r->cloud, "auth_url"));
    r->site.pins = r->keystone.pins = pins;
    r->site.cloud = r->keystone.cloud = r->cloud;
    r->site.login = r->keystone.login = (struct login_way){log_in, r};
    r->site.token = r->keystone.token = shared_token_new(r->cloud);
    int status = 0;
    struct err why = {0};
    int rv = shared_token_begin(r->site.token, r->site.login, &status, &why);
    if (rv != 0) {
        return err_set(err, rv, "%s", why.msg);
    }
    r->token = json_incref(shared_token_about(r->site.token));
    take_servers(r, r->token);
    take_rights(r, r->token);
    return check_found(r, name, err);
}

/* `keystone register` adds "(tessera_before URL)" to the description of an endpoint. */
static const char mark[] = "(tessera_before ";

bool remote_has_note(const json_t *endpoint)
{
    return strstr(json_str_or(endpoint, "description", ""), mark) != NULL;
}

static void restore_url(json_t *endpoint)
{
    const char *note = strstr(json_str_or(endpoint, "description", ""), mark);
    const char *url = note != NULL ? note + strlen(mark) : "", *end = strchr(url, ')');
    if (end != NULL && str_starts(url, "http")) {
        (void)json_object_set_new(endpoint, "url", json_stringn(url, (size_t)(end - url)));
    }
}

bool remote_before_register(struct remote *r)
{
    char present[SITE_URL];
    json_t *service, *endpoint;
    size_t i, j;
    json_array_foreach(json_arr(r->token, "catalog"), i, service){
        json_array_foreach(json_arr(service, "endpoints"), j, endpoint){restore_url(endpoint);
}
}
(void)str_copy(present, sizeof(present), r->site.servers[0].url);
take_servers(r, r->token);
return strcmp(present, r->site.servers[0].url) != 0;
}

void remote_close(struct remote *r)
{
    shared_token_free(r->site.token);
    r->site.token = r->keystone.token = NULL;
    json_decref(r->cloud);
    json_decref(r->token);
    r->cloud = r->token = NULL;
}
