/* tessera cluster init | token create | join TOKEN. init and join act on this machine's host, over
 * its local socket, and return when the host has come up as part of the cluster. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/change.h"
#include "cli/cluster/commands.h"
#include "cli/health/checklist.h"
#include "cli/host/sandbox.h"
#include "tessera/base/hosts.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/model/reason.h"

enum { READY_WAIT_MS = 60000, GONE_MS = 15000, ADDRESS_WAIT_MS = 15000, POLL_MS = 100 };
enum { CATCH_UP_READS = 30 }; /* the host holds each for up to a second */

static void pause_ms(unsigned ms)
{
    (void)usleep(ms * 1000);
}

/* The host starts again after forming: wait until it says that it is ready. */
int cli_wait_ready(struct cli *cli)
{
    unsigned gone = 0;
    for (unsigned waited = 0; waited < READY_WAIT_MS && gone < GONE_MS; waited += POLL_MS) {
        json_auto_t *status = NULL;
        int http = connection_try(&cli->conn, "GET", "/v1/status", NULL, &status);
        bool ready = http == 200 && json_bool(status, "ready", false) &&
                     json_str(status, "cluster_id") != NULL &&
                     json_array_size(json_arr(status, "hosts")) > 0;
        if (ready) {
            return CLI_OK;
        }
        gone = http == TSR_ECONNECT ? gone + POLL_MS : 0;
        pause_ms(POLL_MS);
    }
    if (gone >= GONE_MS) {
        (void)fprintf(stderr, "tessera: tesserad did not start again; its log says why\n");
    } else {
        (void)fprintf(stderr,
                      "tessera: the host did not become ready within %d s. Can it and the others"
                      " reach each other at their peer_listen and raft_listen? See its log\n",
                      READY_WAIT_MS / 1000);
    }
    return CLI_UNAVAILABLE;
}

void cli_print_notes(const json_t *answer)
{
    const json_t *notes = json_arr(answer, "notes");
    for (size_t i = 0; i < json_array_size(notes); i++) {
        const char *note = json_string_value(json_array_get(notes, i));
        (void)printf("%s\n", note != NULL ? note : "");
    }
}

static void print_next_steps(struct cli *cli, const json_t *answer, const json_t *status)
{
    /* The admin endpoint is at the virtual IP if there is one, so its URL outlives this host. */
    json_auto_t *endpoint = NULL;
    (void)connection_try(&cli->conn, "GET", "/v1/admin-endpoint", NULL, &endpoint);
    const char *url = json_str_or(endpoint, "url", json_str(answer, "api_url"));
    if (url != NULL &&
        connection_try(&cli->conn, "GET", "/ui/", NULL, NULL) == 200) { /* it can be turned off */
        (void)printf("web UI: %s/ui/\n", url);
    }
    checklist_print(status);
    /* An image without an owner cannot be shared. A host cannot look up the projects of a Keystone.
     */
    bool knows_projects =
        connection_try(&cli->conn, "GET", "/identity/v3/projects?name=admin", NULL, NULL) == 200;
    (void)printf("\nNext steps:\n"
                 "  Upload an image with `tessera image upload FILE --owner %s`.\n"
                 "  To add a host, run `tessera cluster token create` here, and then\n"
                 "  `tessera cluster join TOKEN` on the new host.\n"
                 "  If this will be the only host, run `tessera config set replicas 1`.\n",
                 knows_projects ? "admin" : "PROJECT_ID");
}

/* --- the virtual IP ------------------------------------------------------------------------- */

static bool is_virtual_ip(const char *text)
{
    struct config cfg;
    struct err err = {0};
    if (config_init_defaults(&cfg) != 0) {
        return false;
    }
    bool good = config_set(&cfg, "virtual_ip", text, &err) == 0 && cfg.virtual_ip.count > 0;
    config_free(&cfg);
    if (err.code != 0) {
        (void)fprintf(stderr, "tessera: %s\n", err.msg);
    } else if (!good) {
        (void)fputs("tessera: --virtual-ip needs an address with the prefix length of its network, "
                    "such as 10.0.0.10/24\n",
                    stderr);
    }
    return good;
}

static bool has_address(struct cli *cli)
{
    json_auto_t *status = NULL;
    if (connection_try(&cli->conn, "GET", "/v1/status", NULL, &status) != 200) {
        return false;
    }
    const json_t *address = json_obj(json_obj(status, "service"), "address");
    return strcmp(json_str_or(address, "answer", ""), "yes") == 0;
}

static int set_virtual_ip(struct cli *cli, const char *address)
{
    json_auto_t *body = json_pack("{s:s}", "value", address);
    int rv = cli_call(cli, "PUT", "/v1/settings/virtual_ip", body, NULL);
    if (rv != CLI_OK) {
        (void)fputs("tessera: the cluster was formed, but it has no virtual IP. Give it one with "
                    "`tessera config set virtual_ip ADDRESS/PREFIX`\n",
                    stderr);
        return rv;
    }
    for (unsigned waited = 0; waited < ADDRESS_WAIT_MS; waited += POLL_MS) {
        if (has_address(cli)) {
            return CLI_OK;
        }
        pause_ms(POLL_MS);
    }
    (void)fputs("tessera: the cluster was formed, but this host has not taken the virtual IP. "
                "`tessera doctor` says why\n",
                stderr);
    return CLI_FAILED;
}

static const json_t *setting_named(const json_t *settings, const char *name)
{
    for (size_t i = 0; i < json_array_size(settings); i++) {
        const json_t *setting = json_array_get(settings, i);
        if (strcmp(json_str_or(setting, "name", ""), name) == 0) {
            return setting;
        }
    }
    return NULL;
}

static bool keeps_images(const json_t *host)
{
    const json_t *roles = json_arr(host, "roles");
    for (size_t i = 0; i < json_array_size(roles); i++) {
        const char *role = json_string_value(json_array_get(roles, i));
        if (role != NULL && strcmp(role, "image") == 0) {
            return !hosts_left(host) && !json_bool(host, "drain", false);
        }
    }
    return false;
}

/* Whoever adds a third host may expect more room from it. Nobody expects that of the second. */
static void advise_on_room(const json_t *status, int64_t replicas)
{
    const json_t *hosts = json_arr(status, "hosts");
    const char *self = json_str_or(status, "answered_by", "");
    int64_t count = 0;
    bool is_one = false;
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        if (keeps_images(host)) {
            count++;
            is_one = is_one || strcmp(json_str_or(host, "name", "?"), self) == 0;
        }
    }
    if (is_one && count > 2 && count <= replicas) {
        (void)fprintf(stderr,
                      "tessera: `replicas` is %lld, so this host gets a replica of every image: it "
                      "adds safety, but no room\n",
                      (long long)replicas);
    }
}

/* A new host is ready while it still applies the log, and until then its status shows the hosts of
 * an earlier time. A read that is not stale proves that it has all earlier changes. */
static bool await_caught_up(struct cli *cli)
{
    for (unsigned reads = 0; reads < CATCH_UP_READS; reads++) {
        int http = connection_try(&cli->conn, "GET", "/v1/settings", NULL, NULL);
        if (http != 503 && !cli->conn.stale) {
            return http == 200;
        }
        pause_ms(POLL_MS);
    }
    return false;
}

/* Only the join shows the cluster's settings. A cache has no checklist, and gets no advice. */
static void advise_joined(struct cli *cli)
{
    json_auto_t *status = NULL, *answer = NULL;
    enum sandbox_state state = sandbox_look(cli);
    if (connection_try(&cli->conn, "GET", "/v1/status", NULL, &status) != 200 ||
        json_arr(status, "setup") == NULL ||
        connection_try(&cli->conn, "GET", "/v1/settings", NULL, &answer) != 200) {
        return;
    }
    const json_t *settings = json_arr(answer, "settings");
    if ((state == SANDBOX_NO_UNIT || state == SANDBOX_CONTAINER) &&
        json_str_or(setting_named(settings, "virtual_ip"), "value", "")[0] != '\0') {
        sandbox_advise(state);
    }
    if (!cli->json) {
        advise_on_room(status, json_int(setting_named(settings, "replicas"), "value", 0));
    }
}

/* --- the commands --------------------------------------------------------------------------- */

static void print_formed(const json_t *answer)
{
    (void)printf("%s is part of cluster %s\n", json_str_or(answer, "host", "this host"),
                 json_str_or(answer, "cluster_id", "?"));
    if (json_str(answer, "admin_password") != NULL) {
        (void)printf("password of user admin: %s\n", json_str(answer, "admin_password"));
    }
    cli_print_notes(answer);
    (void)fflush(stdout);
}

/* *answer_out is set if the host was formed, even if it has not become ready. */
static int form(struct cli *cli, const char *path, const json_t *body, bool has_virtual_ip,
                json_t **answer_out)
{
    int rv = cli_connect_locally(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = sandbox_prepare(cli, has_virtual_ip);
    if (rv != CLI_OK) {
        return rv;
    }
    const struct change_request request = {"this host", NULL, "made part of the cluster",
                                           "POST",      path, body};
    rv = change_send(cli, &request, answer_out);
    if (rv != CLI_OK) {
        return rv;
    }
    if (!cli->json) { /* the password is shown only once, and the wait can be long */
        print_formed(*answer_out);
    }
    bool withheld = cli->json && json_str(*answer_out, "admin_password") != NULL;
    interrupt_say(withheld ? "\ntessera: interrupted, but the cluster was formed. The password of "
                             "user admin was not shown, so reset it\n"
                           : "\ntessera: interrupted, but this host is part of the cluster\n");
    return cli_wait_ready(cli);
}

int cmd_cluster_init(struct cli *cli)
{
    const char *name = cli_option(cli, "--name"), *address = cli_option(cli, "--virtual-ip");
    const char *file = cli_option(cli, "--admin-password-file");
    if (cli->argc != 0 || (address != NULL && !is_virtual_ip(address))) {
        return CLI_USAGE;
    }
    json_auto_t *body = json_object(), *answer = NULL, *status = NULL;
    if (name != NULL) {
        (void)json_set_str(body, "name", name);
    }
    if (file != NULL) {
        char_auto_t *password = cli_first_line(file);
        if (password == NULL) {
            return CLI_FAILED;
        }
        (void)json_set_str(body, "admin_password", password);
    }
    int rv = form(cli, "/v1/init", body, address != NULL, &answer);
    bool ready = rv == CLI_OK;
    if (ready && address != NULL) {
        rv = set_virtual_ip(cli, address);
    }
    if (ready && connection_try(&cli->conn, "GET", "/v1/status", NULL, &status) == 200) {
        (void)json_object_set(answer, "setup", json_arr(status, "setup"));
    }
    if (answer != NULL && cli->json) {
        print_json(answer);
    } else if (ready && !cli->quiet) {
        print_next_steps(cli, answer, status);
    }
    return rv;
}

/* A token that was broken into lines arrives as several words. */
int cmd_cluster_join(struct cli *cli)
{
    char token[8192];
    size_t size = 0;
    if (cli->argc < 1) {
        return CLI_USAGE;
    }
    for (int i = 0; i < cli->argc; i++) {
        size_t word = strlen(cli->argv[i]);
        if (size + word >= sizeof(token)) {
            return CLI_USAGE;
        }
        memcpy(token + size, cli->argv[i], word);
        size += word;
    }
    token[size] = '\0';
    json_auto_t *body = json_pack("{s:s}", "token", token), *answer = NULL;
    int rv = form(cli, "/v1/join-cluster", body, false, &answer);
    if (rv == CLI_OK && await_caught_up(cli) && !cli->quiet) {
        advise_joined(cli);
    }
    const json_t *warnings = json_arr(answer, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const char *text = json_string_value(json_array_get(warnings, i));
        (void)fprintf(stderr, "tessera: warning: %s\n", text != NULL ? text : "?");
    }
    if (answer != NULL && cli->json) {
        print_json(answer);
    }
    return rv;
}

int cmd_cluster_token(struct cli *cli)
{
    json_auto_t *answer = NULL;
    const char *role = cli_option(cli, "--role");
    const char *uses_text = cli_option(cli, "--uses");
    int64_t uses = 0;
    if (cli->argc != 0) {
        return CLI_USAGE;
    }
    if (uses_text != NULL && (role == NULL || strcmp(role, "cache") != 0 ||
                              str_to_i64(uses_text, 1, INT64_MAX, &uses) != 0)) {
        (void)fputs("tessera: --uses needs a positive number, and --role cache\n", stderr);
        return CLI_USAGE;
    }
    json_auto_t *body = role != NULL ? json_pack("{s:s}", "role", role) : NULL;
    if (uses > 0) {
        (void)json_set_int(body, "uses", uses);
    }
    int rv = cli_connect(cli);
    const struct change_request request = {"a token",         NULL, "made", "POST",
                                           "/v1/join-tokens", body};
    if (rv == CLI_OK && (rv = change_send(cli, &request, &answer)) == CLI_OK) {
        if (cli->json) {
            print_json(answer);
        } else {
            (void)printf("%s\n", json_str_or(answer, "token", ""));
        }
    }
    return rv;
}
