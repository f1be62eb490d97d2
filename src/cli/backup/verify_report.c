#include "cli/backup/verify_report.h"

#include <stdio.h>
#include <string.h>

#include "tessera/client/clouds.h"
#include "tessera/client/local_socket.h"

enum { ASK_MS = 5000 };

/* A verification needs no cluster, so one by hand logs in only if an option says where. */
static bool find_cluster(struct cli *cli, bool scheduled)
{
    if (scheduled || cli->socket != NULL || cli->url != NULL || cli->cloud_name != NULL) {
        return cli_connect(cli) == CLI_OK;
    }
    cli->socket = clouds_getenv("TESSERA_SOCKET");
    if (cli->socket == NULL) {
        local_socket_find(cli->found_socket);
        cli->socket = cli->found_socket;
    }
    return cli_connect(cli) == CLI_OK;
}

static bool has_run(const json_t *status, const char *kind, const char *subject)
{
    const json_t *runs = json_arr(status, "runs");
    for (size_t i = 0; i < json_array_size(runs); i++) {
        const json_t *run = json_array_get(runs, i);
        if (strcmp(json_str_or(run, "kind", ""), kind) == 0 &&
            strcmp(json_str_or(run, "subject", ""), subject) == 0) {
            return true;
        }
    }
    return false;
}

/* A run by hand may check any copy, so it concerns only a cluster that knows the directory. */
static bool concerns_cluster(const struct verify_report *r, bool failed)
{
    json_auto_t *status = NULL;
    struct cli call = *r->cli;
    call.timeout_ms = ASK_MS;
    if (cli_try(&call, "GET", "/v1/status", NULL, &status) != 200) {
        return false;
    }
    return has_run(status, "verify", r->subject) ||
           (failed && has_run(status, "backup", r->subject));
}

void verify_report_begin(struct verify_report *r, const char *dir)
{
    r->run.kind = "verify";
    r->run.subject = run_report_path(dir, r->subject);
    r->run.own_line = true;
    r->connected = find_cluster(r->cli, r->run.every_ms > 0);
    if (r->connected) {
        run_report_begin(r->cli, &r->run);
    } else {
        (void)fputs("tessera: warning: the status will not show this run\n", stderr);
    }
}

void verify_report_end(const struct verify_report *r, const char *error, json_t *facts)
{
    if (r->connected && (r->run.every_ms > 0 || concerns_cluster(r, error != NULL))) {
        run_report_end(r->cli, &r->run, error, json_incref(facts));
    }
}
