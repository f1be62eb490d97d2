/* tessera scrub start | status: makes the hosts verify everything that they store, and shows how
 * far they are. */
#include <stdio.h>
#include <string.h>

#include "cli/change.h"
#include "cli/cli.h"
#include "cli/disk/commands.h"
#include "cli/replica/commands.h"
#include "tessera/base/assert.h"

/* Why an image host does not begin now, or NULL. */
static const char *why_not_now(const json_t *host)
{
    const json_t *report = json_obj(host, "report");
    if (strcmp(json_str_or(host, "state", ""), "up") != 0 || json_int(report, "applied", -1) < 0) {
        return "is not up, and begins when it is back";
    }
    if (json_obj(report, "scrub") != NULL) {
        return NULL;
    }
    return "is still starting, and begins when it is ready";
}

bool cmd_scrub_host_has_images(const json_t *host)
{
    const char *role = json_string_value(json_array_get(json_arr(host, "roles"), 0));
    return role != NULL && strcmp(role, "image") == 0;
}

/* The request was taken. Not every host can follow it. */
static void tell_who_scrubs(struct cli *cli)
{
    json_auto_t *answer = NULL;
    json_t *host;
    size_t i;
    const char *who = "all hosts";
    int status = connection_try(&cli->conn, "GET", "/v1/hosts", NULL, &answer);
    json_array_foreach(json_arr(status == 200 ? answer : NULL, "hosts"), i, host)
    {
        const char *why = cmd_scrub_host_has_images(host) ? why_not_now(host) : NULL;
        if (why != NULL) {
            (void)printf("host %s %s\n", json_str_or(host, "name", "?"), why);
            who = "the other hosts";
        }
    }
    (void)printf("A scrub has started on %s; `tessera scrub status` shows its progress\n", who);
}

int cmd_scrub_start(struct cli *cli)
{
    if (cli->argc != 0) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = change_send(
        cli, &(struct change_request){"the scrub", NULL, "begun", "POST", "/v1/scrub", NULL}, NULL);
    if (rv == CLI_OK && !cli->quiet && !cli->json) {
        tell_who_scrubs(cli);
    }
    return rv;
}

/* "2026-01-02T03:04:05Z" without its seconds. */
static void short_time(const char *text, char out[20])
{
    (void)snprintf(out, 20, "%.16s", text != NULL ? text : "-");
    char *t = strchr(out, 'T');
    if (t != NULL) {
        *t = ' ';
    }
}

static void scrub_row(struct table *t, const json_t *host)
{
    const json_t *scrub = json_obj(json_obj(host, "report"), "scrub");
    const json_t *now = json_obj(scrub, "now"), *last = json_obj(scrub, "last");
    const json_t *shown = now != NULL ? now : last;
    char state[16] = "waits", begun[20], next[20], bytes[32], damaged[32];
    if (scrub == NULL) {
        (void)snprintf(state, sizeof(state), "?"); /* of a witness, or a host that starts */
    } else if (now != NULL) {
        (void)snprintf(state, sizeof(state), "%lld %%%s", (long long)json_int(now, "percent", 0),
                       json_bool(scrub, "paused", false) ? " paused" : "");
    }
    short_time(json_str(last, "ended_at"), begun);
    short_time(json_str(scrub, "next_at"), next);
    format_bytes(json_int(shown, "bytes", -1), bytes);
    long long bad = json_int(shown, "bad", 0), gone = json_int(shown, "gone", 0);
    (void)snprintf(damaged, sizeof(damaged), "%lld", bad + gone);
    const char *cells[] = {json_str(host, "name"), state, bytes, damaged, begun, next};
    table_row(t, cells);
}

static void scrub_table(const json_t *hosts)
{
    static const char *const titles[] = {"HOST",    "PASS",       "READ",
                                         "DAMAGED", "LAST ENDED", "NEXT BEGINS"};
    struct table *t = table_new(titles, array_len(titles));
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        scrub_row(t, json_array_get(hosts, i));
    }
    table_print(t);
    disk_print_several(hosts);
}

static void scrub_json(const json_t *hosts)
{
    json_auto_t *out = json_array();
    json_t *host;
    size_t i;
    json_array_foreach(hosts, i, host)
    {
        (void)json_array_append_new(out,
                                    json_pack("{s:s?,s:O*,s:O?}", "host", json_str(host, "name"),
                                              "disks", json_arr(host, "disks"), "scrub",
                                              json_obj(json_obj(host, "report"), "scrub")));
    }
    print_json(out);
}

int cmd_scrub_status(struct cli *cli)
{
    json_auto_t *answer = NULL;
    int rv = cli->argc != 0 ? CLI_USAGE : cli_connect(cli);
    if (rv != CLI_OK || (rv = cli_call(cli, "GET", "/v1/hosts", NULL, &answer)) != CLI_OK) {
        return rv;
    }
    if (cli->json) {
        scrub_json(json_arr(answer, "hosts"));
    } else {
        scrub_table(json_arr(answer, "hosts"));
    }
    return CLI_OK;
}
