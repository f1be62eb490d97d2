/* tessera status */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli.h"
#include "cli/disk/commands.h"
#include "cli/health/commands.h"
#include "cli/health/rest.h"
#include "cli/health/status_check.h"
#include "cli/host/hosts.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/reason.h"

bool cmd_status_is_cache(const json_t *status)
{
    return strcmp(json_str_or(status, "role", ""), "cache") == 0;
}

const struct status_action status_actions[STATUS_ACTIONS] = {{"login", "Log in"},
                                                             {"download", "Download"},
                                                             {"upload", "Upload"},
                                                             {"address", "Client address"}};

static bool is_up(const json_t *s, const char *name)
{
    size_t i;
    json_t *host;
    json_array_foreach(json_arr(s, "hosts"), i, host)
    {
        if (strcmp(json_str_or(host, "name", ""), name) == 0) {
            return strcmp(json_str_or(host, "state", ""), "up") == 0;
        }
    }
    return false;
}

/* The loss of some host would do harm. Hosts that are down already cannot be lost any more. */
static const char *hosts_to_spare(const json_t *s)
{
    const json_t *tolerance = json_obj(s, "tolerance");
    bool down = false, unknown = false;
    size_t i;
    json_t *host;
    json_array_foreach(json_arr(tolerance, "hosts"), i, host)
    {
        const json_t *crash = json_obj(host, "crash");
        if (!is_up(s, json_str_or(host, "host", ""))) {
            down = true;
        } else if (json_bool(crash, "ok", false)) {
            return "not every host";
        } else if (json_bool(crash, "majority", false) && json_bool(crash, "address", false)) {
            unknown = json_obj(tolerance, "images") == NULL;
        }
    }
    return unknown ? "not known yet" : down ? "no further host" : "no host";
}

/* A cache does not say this. */
static void print_tolerance(const json_t *s)
{
    const json_t *tolerance = json_obj(s, "tolerance");
    bool host = json_bool(tolerance, "any_host", false),
         zone = json_bool(tolerance, "any_zone", false);
    if (tolerance != NULL) {
        (void)printf("Can lose        %s\n", host && zone ? "any one host, or any one zone"
                                             : !host      ? hosts_to_spare(s)
                                             : json_array_size(json_arr(tolerance, "zones")) > 0
                                                 ? "any one host, but not every zone"
                                                 : "any one host");
    }
}

/* No warning counts these images, because they lack nothing once their host is back. While all
 * hosts are up, REPLICAS_LOW says what is missing. */
static void print_degraded(const json_t *s)
{
    const json_t *hosts = json_arr(s, "hosts"),
                 *images = json_obj(json_obj(s, "tolerance"), "images");
    int64_t degraded = json_int(images, "degraded", 0);
    char text[COUNT_TEXT];
    bool all_up = true;
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        all_up = all_up && strcmp(json_str_or(json_array_get(hosts, i), "state", ""), "up") == 0;
    }
    if (degraded > 0 && !all_up) {
        (void)printf("Degraded        %s of %lld %s short of a replica\n",
                     str_count(text, degraded, "image"), (long long)json_int(images, "total", 0),
                     degraded == 1 ? "is" : "are");
    }
}

static void print_service(const json_t *service)
{
    for (size_t i = 0; i < STATUS_ACTIONS && service != NULL; i++) {
        const json_t *one = json_obj(service, status_actions[i].key);
        (void)printf("%-16s%s: %s\n", status_actions[i].title, json_str_or(one, "answer", "?"),
                     json_str_or(one, "reason", "?"));
    }
}

static void print_capacity(const json_t *capacity)
{
    char left[32], total[32], replicas[COUNT_TEXT];
    if (capacity == NULL) {
        return;
    }
    format_bytes(json_int(capacity, "free_bytes", -1), left);
    format_bytes(json_int(capacity, "total_bytes", -1), total);
    (void)printf("Capacity        %s of %s free for images with %s\n", left, total,
                 str_count(replicas, json_int(capacity, "replicas", 0), "replica"));
}

static void print_image_data(const json_t *data)
{
    char size[32], stored[32];
    if (json_int(data, "bytes", 0) <= 0) {
        return;
    }
    format_bytes(json_int(data, "bytes", -1), size);
    format_bytes(json_int(data, "taken_bytes", -1), stored);
    (void)printf("Image data      %s, stored in about %s for each replica\n", size, stored);
    int64_t sharing = json_int(data, "sharing_images", 0);
    if (sharing > 0) {
        (void)printf("Space taken     about %s for each replica, because %s blocks\n", stored,
                     sharing > 1 ? "snapshots share" : "a snapshot shares");
    }
    if (json_bool(data, "taken_estimated", false) && table_screen_width() > 0) {
        (void)puts(
            "                This is a rough estimate, until this host has counted the data.");
    }
}

static void print_deleted(const json_t *s)
{
    const json_t *deleted = json_obj(s, "deleted_images");
    int64_t count = json_int(deleted, "count", 0);
    char size[32];
    if (count > 0) {
        format_bytes(json_int(deleted, "bytes", 0), size);
        (void)printf("Deleted images  %lld, with %s, can still be undeleted\n", (long long)count,
                     size);
    }
}

/* The numbers are those of the last run of `tessera ceph sync`. */
static void print_ceph(const json_t *ceph)
{
    static const char *const facts[][2] = {{"waiting", "waiting"},
                                           {"posted", "being read back"},
                                           {"failed", "failed"},
                                           {"unsuitable", "not suitable"},
                                           {"removing", "deleted but still cloned"}};
    char ready[COUNT_TEXT];
    if (ceph == NULL) {
        return;
    }
    (void)printf("Ceph            %s: ", json_str_or(ceph, "pool", "?"));
    if (json_int(ceph, "ready", -1) < 0) {
        (void)puts("its images have not been counted");
        return;
    }
    (void)printf("%s ready", str_count(ready, json_int(ceph, "ready", 0), "image"));
    for (size_t i = 0; i < array_len(facts); i++) {
        if (json_int(ceph, facts[i][0], 0) > 0) {
            (void)printf(", %lld %s", (long long)json_int(ceph, facts[i][0], 0), facts[i][1]);
        }
    }
    (void)putchar('\n');
}

/* @kind: the member of each entry that names it. */
static void print_costs(const json_t *list, const char *kind, bool *first)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *entry = json_array_get(list, i);
        const char *cost = json_str(json_obj(entry, "crash"), "text");
        if (cost != NULL) {
            (void)printf("%sIf %s %s failed now, %s.\n", *first ? "\n" : "", kind,
                         json_str_or(entry, kind, "?"), cost);
            *first = false;
        }
    }
}

static void print_advice(const json_t *s)
{
    bool first = true;
    size_t i;
    json_t *w;
    if (json_bool(s, "ready", false)) { /* otherwise the warnings say what has happened already */
        print_costs(json_arr(json_obj(s, "tolerance"), "hosts"), "host", &first);
        print_costs(json_arr(json_obj(s, "tolerance"), "zones"), "zone", &first);
    }
    json_array_foreach(json_arr(s, "warnings"), i, w)
    {
        (void)printf("%s%s: %s\n", i == 0 ? "\n" : "", json_str_or(w, "code", "?"),
                     json_str_or(w, "text", ""));
        if (json_str(w, "remedy") != NULL) {
            (void)printf("    %s\n", json_str(w, "remedy"));
        }
    }
    json_array_foreach(json_arr(s, "notes"), i, w)
    {
        (void)printf("\nNote: %s.\n", json_str_or(w, "text", ""));
    }
}

/* A host that has images, or finds data beside its data_dir, gives other advice itself: forming a
 * new cluster would be wrong there. */
static void advise_new_host(struct cli *cli)
{
    json_auto_t *answer = NULL;
    cli->conn.timeout_ms = 1000;
    int status = connection_try(&cli->conn, "GET", "/v1/status", NULL, &answer);
    if (reason_of_reply(status, answer) == REASON_NEW_HOST) {
        (void)fputs("\nIf this host is new, do one of these:\n"
                    "  Form a new cluster with `tessera cluster init`.\n"
                    "  Or run `tessera cluster token create` on a host of an existing cluster,\n"
                    "  and then `tessera cluster join TOKEN` here.\n",
                    stderr);
    }
}

static void print_unprotected(const json_t *counts)
{
    for (size_t i = 0; i < json_array_size(counts); i++) {
        const json_t *count = json_array_get(counts, i);
        char images[COUNT_TEXT];
        (void)printf("%16sdoes not protect %s: %s\n", "",
                     str_count(images, json_int(count, "images", 0), "image"),
                     json_str_or(count, "why", "?"));
    }
}

static void print_runs(const json_t *runs)
{
    for (size_t i = 0; i < json_array_size(runs); i++) {
        const json_t *run = json_array_get(runs, i);
        char age[32];
        (void)printf("Last %-10s ", json_str_or(run, "kind", "run"));
        if (json_str(run, "good_at") != NULL) {
            format_duration((uint64_t)json_int(run, "age_seconds", 0), age);
            (void)printf("%s, %s ago", json_str(run, "good_at"), age);
        } else {
            (void)printf("no good one yet");
        }
        (void)printf(": %s (%s)\n", json_str_or(run, "subject", "?"), json_str_or(run, "id", "?"));
        print_unprotected(json_arr(run, "unprotected"));
    }
}

static void print_cluster(const json_t *s)
{
    json_t *endpoint = json_obj(s, "admin_endpoint");
    int64_t stale = json_int(s, "stale_seconds", -1);
    (void)printf("Cluster         %s (%s)\n", json_str_or(s, "name", "?"),
                 json_str_or(s, "cluster_id", "?"));
    (void)printf("Health          %s\n", json_str_or(s, "health", "?"));
    print_service(json_obj(s, "service"));
    print_tolerance(s);
    print_degraded(s);
    print_capacity(json_obj(s, "capacity"));
    print_image_data(json_obj(s, "image_data"));
    print_deleted(s);
    print_ceph(json_obj(s, "ceph"));
    (void)printf("Leader          %s, term %lld\n", json_str_or(s, "leader", "none"),
                 (long long)json_int(s, "term", 0));
    (void)printf("Admin endpoint  %s, epoch %lld\n", json_str_or(endpoint, "host", "none"),
                 (long long)json_int(endpoint, "epoch", 0));
    print_runs(json_arr(s, "runs"));
    (void)printf("Answered by     %s, applied %lld", json_str_or(s, "answered_by", "?"),
                 (long long)json_int(s, "applied", 0));
    if (!json_bool(s, "ready", false)) {
        (void)printf(stale < 0 ? ", has not reached a quorum yet" : ", data %lld s old",
                     (long long)stale);
    }
    (void)printf("\n\n");
    cmd_host_print_table(json_arr(s, "hosts"));
    disk_print_several(json_arr(s, "hosts"));
    if (json_obj(s, "authority_change") != NULL) {
        (void)putchar('\n');
        cmd_cert_print_change(json_obj(s, "authority_change"));
    }
}

static void print_cache(const json_t *s)
{
    const json_t *hosts = json_arr(s, "hosts");
    int64_t limit = json_int(s, "limit_bytes", 0);
    char used[32], most[32];
    format_bytes(json_int(s, "bytes", 0), used);
    format_bytes(limit, most);
    (void)printf("Cache           %s\n", json_str_or(s, "answered_by", "?"));
    (void)printf("Cluster         %s\n", json_str_or(s, "cluster_id", "?"));
    (void)printf("Health          %s\n", json_str_or(s, "health", "?"));
    (void)printf("Image data      %s (limit: %s)\n", used, limit > 0 ? most : "none");
    (void)printf("Downloads       %lld running\n", (long long)json_int(s, "downloads", 0));
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        (void)printf("%-16s%s %s\n", i == 0 ? "Image hosts" : "", json_str_or(host, "name", "?"),
                     json_str_or(host, "api_url", "?"));
    }
}

int cmd_status(struct cli *cli)
{
    json_auto_t *s = NULL, *ignored = tsr_need(json_object());
    const char *timeout = cli_option(cli, "--timeout");
    for (const char *codes; (codes = cli_option(cli, "--ignore")) != NULL;) {
        if (!status_check_add_codes(ignored, codes)) {
            return CLI_USAGE;
        }
    }
    bool checks = cli_flag(cli, "--check"), waits = cli_flag(cli, "--wait");
    if (cli->argc != 0 || cli_excludes(checks && waits, "--check", "--wait") ||
        cli_needs(timeout != NULL && !waits, "--timeout", "--wait") ||
        cli_needs(json_object_size(ignored) > 0 && !checks, "--ignore", "--check")) {
        return CLI_USAGE;
    }
    if (checks) {
        return status_check(cli, ignored);
    }
    int rv = waits ? rest_await(cli, timeout) : cli_connect(cli);
    if (rv != CLI_OK || (rv = cli_call(cli, "GET", "/v1/status", NULL, &s)) != CLI_OK) {
        if (rv == CLI_UNAVAILABLE && cli->conn.socket != NULL && !cli->json) {
            advise_new_host(cli);
        }
        return rv;
    }
    if (cli->json) {
        print_json(s);
        return CLI_OK;
    }
    if (cmd_status_is_cache(s)) {
        print_cache(s);
    } else {
        print_cluster(s);
    }
    print_advice(s);
    return CLI_OK;
}
