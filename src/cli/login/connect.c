/* Decides how the command reaches a host: over the local socket as the cluster's administrator, or
 * over the network with a token. All commands begin here. docs/login.md has the rules. */

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/login/secret.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/clouds.h"
#include "tessera/client/login.h"
#include "tessera/client/user_file.h"
#include "tessera/sys/cert_file.h"

enum { CA_FILE_MAX = 4 * 1024 * 1024 };

/* --- who logs in ---------------------------------------------------------------------------- */

/* The socket of a host on this machine goes before OS_CLOUD, which may be set for other programs.
 */
static void find_socket(struct cli *cli)
{
    if (cli->conn.socket != NULL || cli->url != NULL || cli->cloud_name != NULL ||
        clouds_getenv("OS_AUTH_URL") != NULL) {
        return;
    }
    const char *cloud = clouds_getenv("OS_CLOUD");
    cli->conn.socket = clouds_getenv("TESSERA_SOCKET");
    if (cli->conn.socket == NULL) {
        local_socket_find(cli->conn.found_socket);
        bool usable = access(cli->conn.found_socket, W_OK) == 0;
        cli->conn.socket =
            usable || (cloud == NULL && !clouds_rc_loaded()) ? cli->conn.found_socket : NULL;
    }
    if (cli->conn.socket != NULL && cloud != NULL && !cli->quiet) {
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
    cli->conn.cloud = clouds_chosen(cli->cloud_name, &rc_ignored, &err);
    if (cli->conn.cloud == NULL) {
        (void)fprintf(stderr, "tessera: %s\n", err.msg);
        cli->own_codes = true; /* the command's usage would not help */
        return CLI_USAGE;
    }
    if (rc_ignored && cli->cloud_name == NULL && !cli->quiet) {
        (void)fputs("tessera: OS_CLOUD selects the login, so the loaded RC file is ignored\n",
                    stderr);
    }
    if (cli->conn.ca_file != NULL) { /* --ca-file asks for a check, whatever the cloud says */
        (void)json_object_del(cli->conn.cloud, "verify");
        (void)json_object_del(cli->conn.cloud, "insecure");
    } else {
        cli->conn.ca_file = settings_text(cli->conn.cloud, "cacert");
    }
    return ask_password(cli->conn.cloud);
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
    const char *override = login_override(cli->conn.cloud, "image");
    if (cli->url == NULL || override == NULL || cli->quiet) {
        return;
    }
    copy_root(override, root, sizeof(root));
    if (strcmp(root, cli->conn.base) != 0) {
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
    const struct login l = {.cloud = cli->conn.cloud, .about = cli->conn.login};
    bool found = login_service_url(&l, types, url, sizeof(url), &err) == 0;
    /* A token without a scope has no catalog. */
    bool has_catalog = json_array_size(json_arr(cli->conn.login, "catalog")) > 0;
    cli->conn.knows_users = login_override(cli->conn.cloud, "image") == NULL &&
                            is_embedded(found ? cli->conn.cloud : NULL, cli->conn.login);
    if (cli->url == NULL && !found && has_catalog) {
        /* A cluster's own catalog has only one image service, so that no other can be meant. */
        (void)fprintf(stderr, "tessera: %s%s\n", err.msg,
                      cli->conn.knows_users ? ", which is used"
                                            : ". Correct the login, or name a host with --url");
        if (!cli->conn.knows_users) {
            return CLI_REFUSED;
        }
    }
    /* The cluster API is at the host that the user logged in to. With an external Keystone it is
     * where the image API is. */
    copy_root(cli->url != NULL                  ? cli->url
              : cli->conn.knows_users || !found ? json_str_or(cli->conn.cloud, "auth_url", "")
                                                : url,
              cli->conn.base, sizeof(cli->conn.base));
    login_root(cli->url == NULL && found ? url : cli->conn.base, cli->conn.image_url,
               sizeof(cli->conn.image_url));
    tell_ignored_override(cli);
    return CLI_OK;
}

/* After a failed login, whose error seldom points to these causes. */
static void tell_faults_of_files(const struct cli *cli)
{
    struct cert_facts facts;
    buf_auto_t trusted = {0};
    const char *path = cli->conn.ca_file;
    if (clouds_rc_is_from_windows()) {
        (void)fputs(
            "tessera: the RC file has the line ends of Windows (CRLF), so the shell may not "
            "have run all of it. Convert it with `sed -i 's/\\r$//' FILE`, and load it "
            "again\n",
            stderr);
    }
    struct stat st;
    if (path != NULL && stat(path, &st) == 0 && S_ISREG(st.st_mode) &&
        user_file_load(path, CA_FILE_MAX, &trusted) == 0 && trusted.size > 0 &&
        cert_trusted_facts(trusted.data, &facts, NULL) == 0 && facts.mild) {
        (void)fprintf(stderr, "tessera: %s: %s\n", path, facts.trouble);
    }
}

int cli_connect(struct cli *cli)
{
    find_socket(cli);
    if (cli->conn.socket != NULL && cli->cloud_name != NULL) {
        (void)fputs("tessera: --os-cloud cannot be combined with the local socket\n", stderr);
        return CLI_USAGE;
    }
    if (cli->conn.socket != NULL) {
        (void)str_copy(cli->conn.base, sizeof(cli->conn.base), "http://localhost");
        (void)str_copy(cli->conn.image_url, sizeof(cli->conn.image_url), cli->conn.base);
        return CLI_OK;
    }
    connection_keep_open(&cli->conn);
    int rv = cli->conn.cloud != NULL ? CLI_OK : choose_cloud(cli);
    if (rv == CLI_OK) {
        rv = cli_exit_code(connection_log_in(&cli->conn));
    }
    if (rv != CLI_OK) {
        tell_faults_of_files(cli);
        return rv;
    }
    return choose_endpoint(cli);
}

int cli_connect_locally(struct cli *cli)
{
    int rv = cli_connect(cli);
    if (rv == CLI_OK && cli->conn.socket == NULL) {
        local_socket_find(cli->conn.found_socket);
        (void)fprintf(stderr,
                      "tessera: this works only on the host itself, and not with a login such as "
                      "that of an RC file; name its socket with --socket %s\n",
                      cli->conn.found_socket);
        return CLI_USAGE;
    }
    return rv;
}

int cli_connect_image(struct cli *cli)
{
    int rv = cli_connect(cli);
    if (rv == CLI_OK) {
        memcpy(cli->conn.base, cli->conn.image_url, CONNECTION_URL);
    }
    return rv;
}

int cli_connect_socket(struct cli *cli)
{
    cli->conn.socket = cli->conn.socket != NULL ? cli->conn.socket : getenv("TESSERA_SOCKET");
    if (cli->conn.socket == NULL || cli->conn.socket[0] == '\0') {
        local_socket_find(cli->conn.found_socket);
        cli->conn.socket = cli->conn.found_socket;
    }
    return cli_connect(cli);
}
