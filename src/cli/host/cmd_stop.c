/* tessera ok-to-stop | host maintenance: before hosts are stopped for a short while. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cluster/commands.h"
#include "cli/host/commands.h"
#include "cli/host/hosts.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/clock.h"

/* NULL: there is none. The maintenance begins whatever it says. */
static json_t *read_status(struct cli *cli)
{
    json_auto_t *status = NULL;
    int http = connection_try(&cli->conn, "GET", "/v1/status", NULL, &status);
    return http == 200 ? json_incref(status) : NULL;
}

/* What the stop of that host would cost. NULL: nothing. */
static const char *cost_of_stop(const json_t *status, const char *name)
{
    json_t *host;
    size_t i;
    json_array_foreach(json_arr(json_obj(status, "tolerance"), "hosts"), i, host)
    {
        if (strcmp(json_str_or(host, "host", ""), name) == 0) {
            return json_str(json_obj(host, "stop"), "text");
        }
    }
    return NULL;
}

/* One of two hosts answers its maintenance by handing over the leadership and its vote, and for a
 * moment no change is accepted. So the cost comes from the status @before. That may have shown such
 * a moment too, at the end of the other host's maintenance, so a cost must also last. */
static void warn_of_cost(struct cli *cli, json_t *before, const char *name)
{
    enum { LASTS_MS = 2000, LOOK_MS = 250 };
    json_auto_t *status = json_incref(before);
    uint64_t until_ms = clock_now_ms() + LASTS_MS;
    while (cost_of_stop(status, name) != NULL && clock_now_ms() < until_ms) {
        clock_sleep_ms(LOOK_MS);
        json_t *again = read_status(cli);
        if (again == NULL) {
            break;
        }
        json_decref(status);
        status = again;
    }
    if (cost_of_stop(status, name) != NULL) {
        (void)fprintf(stderr, "tessera: warning: if host %s stops now, %s\n", name,
                      cost_of_stop(status, name));
    }
    host_warn_of_failed_disks(cli, status, name);
}

/* Maintenance would move the admin endpoint at once, so it has to leave the host before. */
static int move_endpoint_away(struct cli *cli, const char *name)
{
    json_auto_t *endpoint = NULL;
    int rv = cli_call(cli, "GET", "/v1/admin-endpoint", NULL, &endpoint);
    bool holds = rv == CLI_OK && strcmp(json_str_or(endpoint, "host", ""), name) == 0;
    return holds ? cmd_endpoint_move_to(cli, NULL, true) : rv;
}

int cmd_host_maintenance(struct cli *cli)
{
    bool wait = cli_flag(cli, "--wait");
    bool on = cli->argc == 2 && strcmp(cli->argv[1], "on") == 0;
    if (cli->argc != 2 || (!on && strcmp(cli->argv[1], "off") != 0)) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv == CLI_OK && on && wait) {
        rv = move_endpoint_away(cli, cli->argv[0]);
    }
    if (rv != CLI_OK) {
        return rv;
    }
    json_auto_t *before = on && !cli->quiet ? read_status(cli) : NULL;
    rv = host_set_flag(cli, cli->argv[0], "maintenance", on);
    if (rv == CLI_OK && before != NULL) {
        warn_of_cost(cli, before, cli->argv[0]);
    }
    return rv;
}

static void print_verdict(const json_t *answer)
{
    const json_t *hosts = json_arr(answer, "hosts");
    (void)printf("Host%s %s", json_array_size(hosts) > 1 ? "s" : "",
                 json_array_size(hosts) == 0 ? json_str_or(answer, "host", "?") : "");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const char *name = json_string_value(json_array_get(hosts, i));
        (void)printf("%s%s", i > 0 ? ", " : "", name != NULL ? name : "?");
    }
    (void)printf(" %s be stopped%s.\n", json_bool(answer, "ok", false) ? "may" : "must not",
                 json_array_size(hosts) > 1 ? " together" : "");
}

static void print_transfers(const json_t *answer)
{
    char text[COUNT_TEXT];
    const json_t *list = json_arr(answer, "transfers");
    int64_t count = json_int(answer, "transfers_running", 0);
    if (count > 0) {
        (void)printf("  A stop waits for %s, for drain_timeout_ms at most:\n",
                     str_count(text, count, "running transfer"));
    }
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *t = json_array_get(list, i);
        const char *client = json_str_or(t, "client", "");
        (void)printf("    %s of %s by %s at %s%s, for %lld s\n", json_str_or(t, "kind", "?"),
                     json_str_or(t, "image", "an image"),
                     client[0] != '\0' ? client : "a local client",
                     json_bool(t, "virtual_ip", false) ? "the virtual IP on " : "",
                     json_str_or(t, "host", "?"), (long long)json_int(t, "seconds", 0));
    }
    if (count > (int64_t)json_array_size(list)) {
        (void)printf("    and %lld more\n", (long long)count - (long long)json_array_size(list));
    }
    if (json_array_size(json_arr(answer, "transfers_unknown")) > 0) {
        (void)puts("  These hosts did not list their transfers:");
        hosts_print_names(json_arr(answer, "transfers_unknown"), 0);
    }
}

/* Scripts read the standard output, so these lines go to standard error. */
static void print_imports(const json_t *images, const char *fate)
{
    enum { NAMED = 20 };
    char text[COUNT_TEXT];
    size_t count = json_array_size(images);
    if (count == 0) {
        return;
    }
    (void)fflush(stdout);
    (void)fprintf(stderr, "tessera: %s would %s:\n", str_count(text, (int64_t)count, "import"),
                  fate);
    for (size_t i = 0; i < count && i < NAMED; i++) {
        const char *id = json_string_value(json_array_get(images, i));
        (void)fprintf(stderr, "    of image %s\n", id != NULL ? id : "?");
    }
    if (count > NAMED) {
        (void)fprintf(stderr, "    and %zu more\n", count - NAMED);
    }
}

static void print_service(const json_t *answer)
{
    const char *unfit = json_str(answer, "unfit");
    bool majority = json_bool(answer, "majority", true),
         address = json_bool(answer, "address", true);
    if (!majority) {
        (void)puts("  The cluster would lose its quorum, and refuse changes until it is restored.");
    }
    if (!address) {
        (void)puts("  No host would hold the virtual IP.");
    }
    if (json_bool(answer, "too_few_copies", false)) {
        (void)fflush(stdout);
        (void)fputs("tessera: warning: after the stop, uploads are refused because of "
                    "strict_write_replicas\n",
                    stderr);
    }
    if (unfit != NULL) {
        (void)printf("  After the stop, %s.\n", unfit);
    }
    if ((!majority || !address || unfit != NULL) &&
        json_array_size(json_arr(answer, "not_counted_on")) > 0) {
        (void)puts("  These hosts are in maintenance or drained, so they may stop at any moment:");
        hosts_print_names(json_arr(answer, "not_counted_on"), 0);
    }
    if ((!majority || !address) && json_array_size(json_arr(answer, "deaf_hosts")) > 0) {
        (void)puts("  These hosts run, but a blocked consensus port keeps them from voting:");
        hosts_print_names(json_arr(answer, "deaf_hosts"), 0);
    }
    if (!majority && json_array_size(json_arr(answer, "hung_hosts")) > 0) {
        (void)puts("  These hosts run, but cannot vote while their system disks hang:");
        hosts_print_names(json_arr(answer, "hung_hosts"), 0);
    }
}

static void print_stop(const json_t *answer)
{
    char images[COUNT_TEXT];
    const char *first = json_str(answer, "unavailable_image");
    int64_t gone = json_int(answer, "images_unavailable", 0),
            risk = json_int(answer, "images_at_risk", 0);
    print_verdict(answer);
    if (json_array_size(json_arr(answer, "separate_hosts")) > 0) {
        (void)puts(
            "  These hosts run as a separate cluster (GENERATION_SPLIT), and may have images "
            "that this one lacks:");
        hosts_print_names(json_arr(answer, "separate_hosts"), 0);
    }
    if (json_array_size(json_arr(answer, "stopping_hosts")) > 0) {
        (void)puts("  These hosts are stopping already, and count as stopped:");
        hosts_print_names(json_arr(answer, "stopping_hosts"), 0);
    }
    print_service(answer);
    if (gone > 0) {
        (void)printf("  %s could not be downloaded%s%s.\n", str_count(images, gone, "image"),
                     first != NULL ? ", say " : "", first != NULL ? first : "");
    }
    if (gone > 1) {
        hosts_print_names(json_arr(answer, "unavailable_images"), gone);
    }
    if (json_array_size(json_arr(answer, "unseen_images")) > 0) {
        (void)puts("  These disks have failed, and may have the only copy:");
        hosts_print_names(json_arr(answer, "failed_disks"), 0);
    }
    if (json_array_size(json_arr(answer, "unanswered_hosts")) > 0) {
        (void)puts("  These hosts cannot confirm their replicas (they are down, in maintenance, "
                   "or without their disk):");
        hosts_print_names(json_arr(answer, "unanswered_hosts"), 0);
    }
    if (risk > 0) {
        (void)printf("  %s would be on one host only.\n", str_count(images, risk, "image"));
    }
    (void)hosts_print_unrecorded(answer);
    print_transfers(answer);
    print_imports(json_arr(answer, "imports_starting_again"), "start again from the beginning");
    print_imports(json_arr(answer, "imports_failing"),
                  "fail, as a copy always does, and must then be started again");
}

static void add_encoded(struct buf *path, const char *before, const char *text)
{
    char_auto_t *encoded = connection_encode(text);
    (void)buf_printf(path, "%s%s", before, encoded);
}

/* The caller frees the result. */
static char *stop_path(const struct cli *cli, const char *zone)
{
    struct buf path = {0};
    if (cli->argc == 1 && zone == NULL) {
        return host_path(cli->argv[0], "/ok-to-stop");
    }
    (void)buf_append_str(&path, "/v1/ok-to-stop");
    for (int i = 0; i < cli->argc; i++) {
        add_encoded(&path, i == 0 ? "?hosts=" : ",", cli->argv[i]);
    }
    if (zone != NULL) {
        add_encoded(&path, cli->argc == 0 ? "?zone=" : "&zone=", zone);
    }
    tsr_assert(!path.failed);
    return buf_detach(&path, NULL);
}

/* 0: the hosts may stop; 1: something would stop working. */
int cmd_ok_to_stop(struct cli *cli)
{
    const char *zone = cli_option(cli, "--zone");
    json_auto_t *answer = NULL;
    if (cli_option(cli, "--zone") != NULL || cli_flag(cli, "--zone")) {
        return CLI_USAGE; /* it must not count as the name of a host (syntax.h) */
    }
    if (cli->argc == 0 && zone == NULL) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    char_auto_t *path = stop_path(cli, zone);
    rv = cli_call(cli, "GET", path, NULL, &answer);
    if (rv == CLI_OK && cli->json) {
        print_json(answer);
    } else if (rv == CLI_OK && !cli->quiet) {
        print_stop(answer);
    }
    return rv == CLI_OK && !json_bool(answer, "ok", false) ? CLI_FAILED : rv;
}
