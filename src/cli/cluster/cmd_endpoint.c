/* tessera admin-endpoint show | move [HOST] [--wait], and tessera leader transfer [HOST] */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/change.h"
#include "cli/cli.h"
#include "cli/cluster/commands.h"
#include "tessera/base/str.h"

static void print_endpoint(struct cli *cli, const json_t *e)
{
    if (cli->json) {
        print_json(e);
        return;
    }
    (void)printf("%s, epoch %lld, %s (%s)\n", json_str_or(e, "host", "?"),
                 (long long)json_int(e, "epoch", 0),
                 json_str_or(e, "url", json_str_or(e, "address", "?")),
                 json_str_or(e, "reason", ""));
}

int cmd_endpoint_show(struct cli *cli)
{
    json_auto_t *e = NULL;
    int rv = cli_connect(cli);
    if (rv == CLI_OK && (rv = cli_call(cli, "GET", "/v1/admin-endpoint", NULL, &e)) == CLI_OK) {
        print_endpoint(cli, e);
    }
    return rv;
}

/* A request that goes to the virtual IP loses its connection by the very move that it asks for.
 * Then the record shows whether the role has left the host of @before for the @wanted one. */
static bool has_moved(struct cli *cli, const json_t *before, const char *wanted)
{
    enum { LOOKS = 20, PAUSE_MS = 200 };
    bool moved = false;
    for (int i = 0; i < LOOKS && !moved; i++) {
        json_auto_t *now = NULL;
        (void)usleep(PAUSE_MS * 1000);
        moved = connection_try(&cli->conn, "GET", "/v1/admin-endpoint", NULL, &now) == 200 &&
                json_int(now, "epoch", 0) > json_int(before, "epoch", 0) &&
                json_int(now, "host_id", 0) != json_int(before, "host_id", 0) &&
                (wanted == NULL || strcmp(json_str_or(now, "host", ""), wanted) == 0);
    }
    return moved;
}

/* With "wait", each request waits for a moment, and says so if transfers still run. */
static int ask_until_moved(struct cli *cli, const json_t *body)
{
    char text[COUNT_TEXT];
    int64_t told = 0;
    for (;;) {
        json_auto_t *answer = NULL;
        int rv = change_send(cli,
                             &(struct change_request){"the admin endpoint", NULL, "moved", "POST",
                                                      "/v1/admin-endpoint", body},
                             &answer);
        int64_t running = rv == CLI_OK ? json_int(answer, "transfers", 0) : 0;
        if (running <= 0) {
            return rv;
        }
        if (running != told && !cli->quiet) {
            (void)fprintf(stderr, "tessera: waiting for %s at the virtual IP\n",
                          str_count(text, running, "transfer"));
        }
        told = running;
    }
}

int cmd_endpoint_move_to(struct cli *cli, const char *wanted, bool wait)
{
    json_auto_t *before = NULL;
    bool may_break = cli->conn.socket == NULL &&
                     connection_try(&cli->conn, "GET", "/v1/admin-endpoint", NULL, &before) == 200;
    json_auto_t *body = json_pack("{s:s*,s:o*}", "host", wanted, "wait", wait ? json_true() : NULL);
    int rv = body != NULL ? ask_until_moved(cli, body) : CLI_USAGE;
    if (rv == CLI_UNAVAILABLE && may_break && has_moved(cli, before, wanted)) {
        (void)fprintf(stderr, "tessera: the answer was lost, but the admin endpoint has moved\n");
        rv = CLI_OK;
    }
    return rv;
}

int cmd_endpoint_move(struct cli *cli)
{
    bool wait = cli_flag(cli, "--wait");
    if (cli->argc > 1) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = cmd_endpoint_move_to(cli, cli->argc == 1 ? cli->argv[0] : NULL, wait);
    return rv == CLI_OK ? cmd_endpoint_show(cli) : rv;
}

int cmd_leader_transfer(struct cli *cli)
{
    if (cli->argc > 1) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    json_auto_t *body = cli->argc == 1 ? json_pack("{s:s}", "host", cli->argv[0]) : NULL;
    return change_send(cli,
                       &(struct change_request){"the lead", NULL, "transferred", "POST",
                                                "/v1/leader/transfer", body},
                       NULL);
}
