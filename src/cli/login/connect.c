/* Decides how the command reaches a host: over the local socket as the cluster's administrator, or
 * over the network with a token. All commands begin here. docs/login.md has the rules. */
#include "cli/login/connect.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/login/secret.h"
#include "tessera/base/assert.h"
#include "tessera/base/redact.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/clouds.h"
#include "tessera/client/login.h"

/* --- who logs in ---------------------------------------------------------------------------- */

/* The socket of a host on this machine goes before OS_CLOUD, which may be set for other programs.
 */
static void find_socket(struct cli *cli)
{
    if (cli->socket != NULL || cli->url != NULL || cli->cloud_name != NULL ||
        clouds_getenv("OS_AUTH_URL") != NULL) {
        return;
    }
    const char *cloud = clouds_getenv("OS_CLOUD");
    cli->socket = clouds_getenv("TESSERA_SOCKET");
    if (cli->socket == NULL) {
        local_socket_find(cli->found_socket);
        bool usable = access(cli->found_socket, W_OK) == 0;
        cli->socket = usable || (cloud == NULL && !clouds_rc_loaded()) ? cli->found_socket : NULL;
    }
    if (cli->socket != NULL && cloud != NULL && !cli->quiet) {
        (void)fprintf(stderr,
                      "tessera: this host's socket is used, not OS_CLOUD; add --os-cloud %s to log "
                      "in there\n",
                      cloud);
    }
}

static int ask_password(json_t *cloud)
{
    if (settings_method(cloud) != CLOUDS_PASSWORD || settings_text(cloud, "password") != NULL) {
        return CLI_OK;
    }
    char_auto_t *password = secret_ask("Password: ");
    if (password == NULL) {
        (void)fputs("tessera: the login has no password: set OS_PASSWORD, put it into secure.yaml, "
                    "or type it on a terminal\n",
                    stderr);
        return CLI_REFUSED;
    }
    (void)json_set_str(cloud, "password", password);
    return CLI_OK;
}

static int choose_cloud(struct cli *cli)
{
    struct err err = {0};
    bool rc_ignored = false;
    cli->cloud = clouds_chosen(cli->cloud_name, &rc_ignored, &err);
    if (cli->cloud == NULL) {
        (void)fprintf(stderr, "tessera: %s\n", err.msg);
        cli->own_codes = true; /* the command's usage would not help */
        return CLI_USAGE;
    }
    if (rc_ignored && cli->cloud_name == NULL && !cli->quiet) {
        (void)fputs("tessera: OS_CLOUD selects the login, so the loaded RC file is ignored\n",
                    stderr);
    }
    if (cli->ca_file != NULL) { /* --ca-file asks for a check, whatever the cloud says */
        (void)json_object_del(cli->cloud, "verify");
        (void)json_object_del(cli->cloud, "insecure");
    } else {
        cli->ca_file = settings_text(cli->cloud, "cacert");
    }
    return ask_password(cli->cloud);
}

/* --- the token ------------------------------------------------------------------------------ */

/* Logs in without a word. Returns the HTTP status, 201 if the login counts, or a negative code.
 * *why_out: what the service or the client said about a failure. */
static int try_login(struct cli *cli, const char *auth_url, json_t **why_out)
{
    struct err err = {0};
    struct http_client_request how = connect_limits(cli);
    login_transport(cli->cloud, &how);
    if (cli->ca_file != NULL) {
        how.ca_file = cli->ca_file;
    }
    struct login l = {.cloud = cli->cloud,
                      .token = cli->token,
                      .about = cli->login,
                      .auth_url = auth_url,
                      .how = &how};
    int rv = login_get_token(&l, &err);
    if (rv != 0) {
        *why_out = json_pack("{s:{s:s}}", "error", "message", err.msg);
        return l.status == 0 ? rv : l.status == 201 ? 500 : l.status;
    }
    cli->token = l.token;
    cli->login = l.about;
    return 201;
}

static int log_in(struct cli *cli, const char *auth_url)
{
    json_auto_t *why = NULL;
    int status = try_login(cli, auth_url, &why), rv = CLI_OK;
    const char *message = json_str_or(json_obj(why, "error"), "message", "");
    const char *advice = login_advice(status, message);
    if (status < 0) {
        char full[LOGIN_URL], url[LOGIN_URL];
        (void)login_full_url(auth_url, full, sizeof(full));
        (void)fprintf(stderr, "tessera: %s: %s. %s\n", redact_url(full, url, sizeof(url)), message,
                      advice);
        rv = CLI_UNAVAILABLE;
    } else if (status != 201) {
        rv = cli_fail(status, status == 404 ? NULL : why); /* it is not a matter of versions */
        if (advice != NULL) {
            (void)fprintf(stderr, "tessera: %s\n", advice);
        }
    }
    return rv;
}

/* Where an ended login is renewed: at the host that is in use if it serves identity. */
static const char *renewal_url(const struct cli *cli, char *memory, size_t size)
{
    (void)snprintf(memory, size, "%s/identity/v3", cli->base);
    return cli->knows_users ? memory : json_str_or(cli->cloud, "auth_url", "");
}

int connect_login_again(struct cli *cli)
{
    char url[sizeof(cli->base) + 16];
    if (cli->token == NULL || cli->cloud == NULL) {
        return CLI_REFUSED;
    }
    return log_in(cli, renewal_url(cli, url, sizeof(url)));
}

int connect_login_renew(struct cli *cli, json_t **why_out)
{
    char url[sizeof(cli->base) + 16];
    *why_out = NULL;
    if (cli->token == NULL || cli->cloud == NULL ||
        settings_method(cli->cloud) == CLOUDS_FIXED_TOKEN) {
        return 401;
    }
    return try_login(cli, renewal_url(cli, url, sizeof(url)), why_out);
}

/* --- where the requests go ------------------------------------------------------------------ */

/* Where the API begins of which @url names a part: its scheme, its host, and the path that a proxy
 * may have put before. */
static void copy_root(const char *url, char *out, size_t size)
{
    static const char *const parts[] = {"/identity", "/v1", "/v2", "/v3"};
    (void)login_full_url(url, out, size);
    char *scheme_end = strstr(out, "://");
    char *path = scheme_end != NULL ? strchr(scheme_end + 3, '/') : NULL;
    for (size_t i = 0; i < array_len(parts) && path != NULL; i++) {
        char *at = strstr(path, parts[i]);
        if (at != NULL) {
            *at = '\0';
        }
    }
    size_t n = strlen(out);
    while (n > 0 && out[n - 1] == '/') {
        out[--n] = '\0';
    }
}

/* Whether a cluster's own identity service made the catalog. Its image and identity services begin
 * at one place then. @cloud selects the endpoints, as in login_endpoint. */
static bool is_embedded(const json_t *cloud, const json_t *token)
{
    char image[LOGIN_URL], identity[LOGIN_URL];
    const json_t *service;
    copy_root(json_str_or(login_endpoint(cloud, token, "image", &service), "url", ""), image,
              sizeof(image));
    copy_root(json_str_or(login_endpoint(cloud, token, "identity", &service), "url", ""), identity,
              sizeof(identity));
    return image[0] != '\0' && strcmp(image, identity) == 0;
}

static void tell_ignored_override(const struct cli *cli)
{
    char root[LOGIN_URL];
    const char *override = login_override(cli->cloud, "image");
    if (cli->url == NULL || override == NULL || cli->quiet) {
        return;
    }
    copy_root(override, root, sizeof(root));
    if (strcmp(root, cli->base) != 0) {
        (void)fputs(
            "tessera: --url names the host, so image_endpoint_override is not used for it\n",
            stderr);
    }
}

static int choose_endpoint(struct cli *cli)
{
    static const char *const types[] = {"image", NULL};
    char url[LOGIN_URL];
    struct err err = {0};
    const struct login l = {.cloud = cli->cloud, .about = cli->login};
    bool found = login_service_url(&l, types, url, sizeof(url), &err) == 0;
    /* A token without a scope has no catalog. */
    bool has_catalog = json_array_size(json_arr(cli->login, "catalog")) > 0;
    cli->knows_users = login_override(cli->cloud, "image") == NULL &&
                       is_embedded(found ? cli->cloud : NULL, cli->login);
    if (cli->url == NULL && !found && has_catalog) {
        /* A cluster's own catalog has only one image service, so that no other can be meant. */
        (void)fprintf(stderr, "tessera: %s%s\n", err.msg,
                      cli->knows_users ? ", which is used"
                                       : ". Correct the login, or name a host with --url");
        if (!cli->knows_users) {
            return CLI_REFUSED;
        }
    }
    /* The cluster API is at the host that the user logged in to. With an external Keystone it is
     * where the image API is. */
    copy_root(cli->url != NULL             ? cli->url
              : cli->knows_users || !found ? json_str_or(cli->cloud, "auth_url", "")
                                           : url,
              cli->base, sizeof(cli->base));
    login_root(cli->url == NULL && found ? url : cli->base, cli->image_url, sizeof(cli->image_url));
    tell_ignored_override(cli);
    return CLI_OK;
}

int cli_connect(struct cli *cli)
{
    find_socket(cli);
    if (cli->socket != NULL && cli->cloud_name != NULL) {
        (void)fputs("tessera: --os-cloud cannot be combined with the local socket\n", stderr);
        return CLI_USAGE;
    }
    if (cli->socket != NULL) {
        (void)str_copy(cli->base, sizeof(cli->base), "http://localhost");
        (void)str_copy(cli->image_url, sizeof(cli->image_url), cli->base);
        return CLI_OK;
    }
    int rv = cli->cloud != NULL ? CLI_OK : choose_cloud(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = log_in(cli, json_str_or(cli->cloud, "auth_url", ""));
    return rv == CLI_OK ? choose_endpoint(cli) : rv;
}

int cli_connect_locally(struct cli *cli)
{
    int rv = cli_connect(cli);
    if (rv == CLI_OK && cli->socket == NULL) {
        local_socket_find(cli->found_socket);
        (void)fprintf(stderr,
                      "tessera: this works only on the host itself, and not with a login such as "
                      "that of an RC file; name its socket with --socket %s\n",
                      cli->found_socket);
        return CLI_USAGE;
    }
    return rv;
}

void connect_image_base(const struct cli *cli, char *out)
{
    (void)str_copy(out, sizeof(cli->base), cli->image_url);
}

int cli_connect_image(struct cli *cli)
{
    int rv = cli_connect(cli);
    if (rv == CLI_OK) {
        connect_image_base(cli, cli->base);
    }
    return rv;
}

void connect_describe(const struct cli *cli, struct site *out)
{
    *out = (struct site){.name = "Tessera",
                         .socket = cli->socket,
                         .ca_file = cli->ca_file,
                         .cloud = cli->cloud,
                         .fixed_token = cli->token};
}

struct http_client_request connect_limits(const struct cli *cli)
{
    return (struct http_client_request){.connect_timeout_ms = CLI_CONNECT_MS,
                                        .timeout_ms =
                                            cli->timeout_ms != 0 ? cli->timeout_ms : CLI_CALL_MS,
                                        .stop = cli->look,
                                        .arg = cli->look_arg};
}

static int renew_for_site(void *arg, char out[SITE_TOKEN], struct err *err)
{
    struct cli *cli = arg;
    if (connect_login_again(cli) != CLI_OK || !str_copy(out, SITE_TOKEN, cli->token)) {
        return err_set(err, TSR_EUNAUTHORIZED, "Tessera: the login failed");
    }
    return 0;
}

int connect_site(struct site *out, struct cli *cli, struct err *err)
{
    connect_describe(cli, out);
    site_add_server(out, cli->base);
    if (cli->token != NULL) {
        out->fixed_token = NULL;
        out->login = renew_for_site;
        out->arg = cli;
    }
    return site_open(out, err);
}
