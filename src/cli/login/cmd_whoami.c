/* tessera whoami: as whom the other commands act, and where they send their requests. */
#include <stdio.h>

#include "cli/login/commands.h"
#include "cli/terminal/table.h"
#include "tessera/base/redact.h"

static void print_named(const char *label, const json_t *thing)
{
    if (thing == NULL) {
        return;
    }
    (void)printf("%-10s", label);
    print_text(json_str_or(thing, "name", "?"));
    (void)fputs(" (", stdout);
    print_text(json_str_or(thing, "id", "?"));
    (void)fputs(json_obj(thing, "domain") != NULL ? ") in domain " : ")", stdout);
    print_text(json_str_or(json_obj(thing, "domain"), "name", ""));
    (void)putchar('\n');
}

static void print_login(const json_t *login, const char *endpoint)
{
    const json_t *roles = json_arr(login, "roles");
    if (login == NULL) {
        (void)puts("User      unknown, because a fixed token is used");
    }
    print_named("User", json_obj(login, "user"));
    print_named("Project", json_obj(login, "project"));
    print_named("Domain", json_obj(login, "domain"));
    for (size_t i = 0; i < json_array_size(roles); i++) {
        (void)fputs(i == 0 ? "Roles     " : "", stdout);
        print_text(json_str_or(json_array_get(roles, i), "name", "?"));
        (void)fputs(i + 1 < json_array_size(roles) ? ", " : "\n", stdout);
    }
    (void)fputs("Endpoint  ", stdout);
    print_text(endpoint);
    (void)putchar('\n');
}

int cmd_whoami(struct cli *cli)
{
    char url[sizeof(cli->conn.image_url)];
    int rv = cli_connect(cli);
    if (rv == CLI_OK && cli->conn.socket != NULL) { /* nothing has shown yet that it may be used */
        rv = cli_call(cli, "GET", "/versions", NULL, NULL);
    }
    if (rv != CLI_OK) {
        return rv;
    }
    (void)redact_url(cli->conn.image_url, url, sizeof(url));
    if (cli->json) {
        json_auto_t *answer = json_pack(
            "{s:O?,s:O?,s:O?,s:O?}", "user", json_obj(cli->conn.login, "user"), "project",
            json_obj(cli->conn.login, "project"), "domain", json_obj(cli->conn.login, "domain"),
            "roles", json_arr(cli->conn.login, "roles"));
        (void)json_set_str(answer, "endpoint", cli->conn.socket == NULL ? url : NULL);
        (void)json_set_str(answer, "socket", cli->conn.socket);
        print_json(answer);
    } else if (cli->conn.socket != NULL) {
        (void)printf("User      the cluster's administrator, without a login\nSocket    %s\n",
                     cli->conn.socket);
    } else {
        print_login(cli->conn.login, url);
    }
    return CLI_OK;
}
