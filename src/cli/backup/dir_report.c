#include "cli/backup/dir_report.h"

#include <stdio.h>
#include <string.h>

#include "tessera/client/clouds.h"
#include "tessera/client/local_socket.h"

enum { ASK_MS = 5000 };

/* The work needs no cluster, so a run by hand logs in only if an option says where. */
static bool find_cluster(struct cli *cli, bool scheduled)
{
    if (scheduled || cli->conn.socket != NULL || cli->url != NULL || cli->cloud_name != NULL) {
        return cli_connect(cli) == CLI_OK;
    }
    cli->conn.socket = clouds_getenv("TESSERA_SOCKET");
    if (cli->conn.socket == NULL) {
        local_socket_find(cli->conn.found_socket);
        cli->conn.socket = cli->conn.found_socket;
    }
    return cli_connect(cli) == CLI_OK;
}

static const json_t *find_run(const json_t *status, const char *kind, const char *subject)
{
    const json_t *runs = json_arr(status, "runs");
    for (size_t i = 0; i < json_array_size(runs); i++) {
        const json_t *run = json_array_get(runs, i);
        if (strcmp(json_str_or(run, "kind", ""), kind) == 0 &&
            strcmp(json_str_or(run, "subject", ""), subject) == 0) {
            return run;
        }
    }
    return NULL;
}

/* NULL: it is not known. */
static json_t *read_status(const struct cli *cli)
{
    json_auto_t *status = NULL;
    struct connection call = cli->conn;
    call.timeout_ms = ASK_MS;
    return connection_try(&call, "GET", "/v1/status", NULL, &status) == 200 ? json_incref(status)
                                                                            : NULL;
}

bool dir_report_had_backup(const struct cli *cli, const char *dir)
{
    json_auto_t *status = read_status(cli);
    return json_str(find_run(status, "backup", dir), "good_at") != NULL;
}

bool dir_report_has_fact(const struct cli *cli, const char *path, const char *fact)
{
    json_auto_t *status = read_status(cli);
    return json_int(json_obj(find_run(status, "backup", path), "facts"), fact, 0) != 0;
}

/* A run by hand may check any copy, so it concerns only a cluster that knows the directory. */
static bool concerns_cluster(const struct dir_report *r, bool failed)
{
    json_auto_t *status = read_status(r->cli);
    return find_run(status, r->run.kind, r->subject) != NULL ||
           (failed && find_run(status, "backup", r->dir) != NULL);
}

void dir_report_begin(struct dir_report *r, const char *dir, const char *name)
{
    (void)run_report_path(dir, r->dir);
    if (name != NULL) {
        (void)snprintf(r->subject, sizeof(r->subject), "%s with %.64s", r->dir, name);
    } else {
        (void)snprintf(r->subject, sizeof(r->subject), "%s", r->dir);
    }
    r->run.subject = r->subject;
    r->run.own_line = true;
    r->connected = find_cluster(r->cli, r->run.every_ms > 0);
    if (r->connected) {
        run_report_begin(&r->cli->conn, &r->run);
    } else {
        (void)fputs("tessera: warning: the status will not show this run\n", stderr);
    }
}

void dir_report_end(const struct dir_report *r, const char *error, json_t *facts)
{
    if (r->connected && (r->run.every_ms > 0 || concerns_cluster(r, error != NULL))) {
        run_report_end(&r->cli->conn, &r->run, error, json_incref(facts));
    }
}
