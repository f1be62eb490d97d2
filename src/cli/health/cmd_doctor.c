/* tessera doctor: what is wrong with this host and its cluster, and how to fix it. What the
 * cluster knows comes from its status. The rest is checked here, even if tesserad does not run. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/ceph/commands.h"
#include "cli/cluster/two_hosts.h"
#include "cli/health/checklist.h"
#include "cli/health/commands.h"
#include "cli/health/doctor.h"
#include "cli/volume/commands.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/need.h"
#include "tessera/base/redact.h"
#include "tessera/base/str.h"
#include "tessera/client/clouds.h"
#include "tessera/model/installed.h"
#include "tessera/model/reason.h"
#include "tessera/model/warning_causes.h"
#include "tessera/model/warning_codes.h"

void doctor_find(struct doctor *d, const char *code, const char *remedy, const char *fmt, ...)
{
    char text[1024];
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    (void)json_array_append_new(
        d->findings, json_pack("{s:s,s:s,s:s}", "code", code, "text", text, "remedy", remedy));
}

/* --- the cluster ---------------------------------------------------------------------------- */

static const json_t *self_of(const json_t *status)
{
    const json_t *hosts = json_arr(status, "hosts");
    const char *name = json_str_or(status, "answered_by", "");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        if (strcmp(json_str_or(json_array_get(hosts, i), "name", ""), name) == 0) {
            return json_array_get(hosts, i);
        }
    }
    return NULL;
}

/* A host's record may still have the version from before its restart. */
static const char *version_of(const json_t *host)
{
    return json_str_or(json_obj(host, "report"), "version", json_str_or(host, "version", ""));
}

static void check_versions(struct doctor *d, const json_t *hosts, const json_t *self)
{
    const char *own = version_of(self);
    for (size_t i = 0; i < json_array_size(hosts) && own[0] != '\0'; i++) {
        char remedy[200];
        const json_t *h = json_array_get(hosts, i);
        const char *version = version_of(h);
        if (strcmp(version, own) == 0 || version[0] == '\0') {
            continue;
        }
        (void)snprintf(remedy, sizeof(remedy),
                       "Finish the upgrade: install the newer version on %.100s, and restart it.",
                       json_str_or(strverscmp(version, own) < 0 ? h : self, "name", "?"));
        doctor_find(d, "VERSIONS_DIFFER", remedy, "host %s runs version %s, this one %s",
                    json_str_or(h, "name", "?"), version, own);
    }
}

/* A cache must run this release before the hosts get the next one. */
static void check_cache_versions(struct doctor *d, const json_t *self)
{
    json_auto_t *answer = NULL;
    const char *own = version_of(self);
    (void)connection_try(&d->cli->conn, "GET", "/v1/caches", NULL, &answer);
    const json_t *caches = json_arr(answer, "caches");
    for (size_t i = 0; i < json_array_size(caches); i++) {
        const json_t *cache = json_array_get(caches, i);
        const char *version = json_str_or(cache, "version", "");
        if (version[0] != '\0' && strverscmp(version, own) < 0) {
            doctor_find(d, "VERSIONS_DIFFER",
                        "Finish the upgrade: install the newer version on that hypervisor, and "
                        "restart its cache.",
                        "cache %s runs version %s, this host %s", json_str_or(cache, "name", "?"),
                        version, own);
        }
    }
}

/* "https://host:9292/x" -> "host:9292" */
static void address_in(const char *url, char out[300])
{
    const char *at = strstr(url, "://");
    (void)str_copy(out, 300, at != NULL ? at + 3 : url);
    out[strcspn(out, "/")] = '\0';
}

/* Says of the last finding which host it concerns, so that its cause can be found. @member is
 * `host` or `seen_by`. */
static void name_host(struct doctor *d, const char *member, const json_t *host)
{
    json_t *finding = json_array_get(d->findings, json_array_size(d->findings) - 1);
    if (json_str(host, "name") != NULL) {
        (void)json_set_str(finding, member, json_str(host, "name"));
    }
}

static void check_way_to(struct doctor *d, const json_t *host, const json_t *self)
{
    static const struct {
        const char *field, *port;
    } ways[] = {{"api_url", "API"}, {"peer_address", "peer"}, {"raft_address", "consensus"}};
    for (size_t i = 0; i < sizeof(ways) / sizeof(ways[0]); i++) {
        char address[300];
        address_in(json_str_or(host, ways[i].field, ""), address);
        const char *why = address[0] != '\0' ? doctor_reach(address) : NULL;
        if (why != NULL) {
            doctor_find(
                d, "UNREACHABLE",
                "Open that port in the firewalls between the two hosts, and check that it is "
                "the right address: `tessera host list`.",
                "the %s port of host %s (%s) cannot be reached from here: %s", ways[i].port,
                json_str_or(host, "name", "?"), address, why);
            name_host(d, "host", host);
            name_host(d, "seen_by", d->cli->url == NULL ? self : NULL);
        }
    }
}

/* The opposite direction: each host reports the APIs to which it cannot connect. */
static void check_way_from(struct doctor *d, const json_t *host, const json_t *self)
{
    const json_t *list = json_arr(json_obj(host, "report"), "unreached");
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (json_integer_value(json_array_get(list, i)) == json_int(self, "id", -1)) {
            doctor_find(d, "UNREACHABLE",
                        "Open the port of api_listen in this host's firewall, or correct "
                        "advertise_address and restart.",
                        "host %s cannot connect to the API of this one (%s)",
                        json_str_or(host, "name", "?"), json_str_or(self, "api_url", "?"));
            name_host(d, "host", self);
        }
    }
}

/* The warnings usually name the causes, but the virtual IP may be gone without any. */
static void check_address(struct doctor *d, const json_t *status)
{
    const json_t *address = json_obj(json_obj(status, "service"), "address");
    if (strcmp(json_str_or(address, "answer", ""), "no") == 0) {
        doctor_find(
            d, "ADDRESS_GONE",
            "Mend the other findings. Meanwhile clients can use a running host's own address.",
            "%s", json_str_or(address, "reason", "?"));
    }
}

/* The findings about this machine's settings stay in front, because no warning explains them. */
static void check_cluster(struct doctor *d, const json_t *status)
{
    const json_t *hosts = json_arr(status, "hosts"), *self = self_of(status);
    const json_t *warnings = json_arr(status, "warnings");
    json_t *own = d->findings;
    d->findings = tsr_need(warnings != NULL ? json_deep_copy(warnings) : json_array());
    for (size_t i = 0; i < json_array_size(d->findings); i++) {
        json_t *finding = json_array_get(d->findings, i);
        if (json_str(finding, "remedy") == NULL) { /* a cache gives none */
            (void)json_set_str(finding, "remedy", "");
        }
    }
    check_address(d, status);
    doctor_virtual_probe(d, hosts);
    check_versions(d, hosts, self);
    if (self != NULL && !cmd_status_is_cache(status)) {
        check_cache_versions(d, self);
    }
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *h = json_array_get(hosts, i);
        if (h != self && strcmp(json_str_or(h, "state", ""), "up") == 0) {
            check_way_to(d, h, self);
            check_way_from(d, h, self);
        }
    }
    warning_causes_apply(d->findings);
    (void)json_array_extend(own, d->findings);
    json_decref(d->findings);
    d->findings = own;
}

/* The operator may have meant these rules, so they are notes and no findings. */
static void note_policy(struct doctor *d, json_t *status)
{
    json_auto_t *policy = NULL;
    json_t *sentence;
    size_t i;
    if (connection_try(&d->cli->conn, "GET", "/v1/policy", NULL, &policy) != 200) {
        return;
    }
    json_array_foreach(json_arr(policy, "reach"), i, sentence)
    {
        if (json_arr(status, "notes") == NULL) {
            (void)json_object_set_new(status, "notes", json_array());
        }
        (void)json_array_append_new(json_arr(status, "notes"),
                                    json_pack("{s:s,s:s+}", "code", "POLICY_REACHES_OTHER_PROJECTS",
                                              "text", "in policy_file, ",
                                              json_string_value(sentence)));
    }
}

/* --- all of it ------------------------------------------------------------------------------ */

/* Whether clients get less than everything, or a host is away. */
static bool is_outage(const json_t *status)
{
    const json_t *hosts = json_arr(status, "hosts");
    bool outage = strcmp(json_str_or(status, "health", ""), "ERROR") == 0;
    const char *action;
    json_t *answer;
    json_object_foreach(json_obj(status, "service"), action, answer)
    {
        outage = outage || strcmp(json_str_or(answer, "answer", ""), "yes") != 0;
    }
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        outage = outage || strcmp(json_str_or(json_array_get(hosts, i), "state", ""), "up") != 0;
    }
    return outage;
}

static void tell(const struct doctor *d, const json_t *status)
{
    json_t *f;
    size_t i;
    char text[DIGEST_METHOD_TEXT];
    bool here = d->runs && d->cli->url == NULL; /* the host runs, on this machine */
    const char *hashing = here ? digest_batch_describe(text) : NULL;
    if (d->cli->json) {
        json_auto_t *out = json_pack("{s:b,s:O,s:O*,s:O*,s:s*}", "running", d->runs, "findings",
                                     d->findings, "notes", json_arr(status, "notes"), "setup",
                                     json_arr(status, "setup"), "hashing", hashing);
        print_json(out);
        return;
    }
    json_array_foreach(d->findings, i, f)
    {
        (void)printf("%s: %s\n    %s\n", json_str_or(f, "code", "?"), json_str_or(f, "text", ""),
                     json_str_or(f, "remedy", ""));
    }
    if (json_array_size(d->findings) == 0 && cmd_status_is_cache(status)) {
        (void)puts("nothing is wrong: the certificate, clock and disk of this cache, and the ports "
                   "of its image hosts were checked");
    } else if (json_array_size(d->findings) == 0) {
        char hosts[COUNT_TEXT];
        (void)printf(
            "nothing is wrong: settings, certificates, clocks, disks, versions and ports of "
            "%s were checked\n",
            str_count(hosts, (int64_t)json_array_size(json_arr(status, "hosts")), "host"));
    }
    json_array_foreach(json_arr(status, "notes"), i, f)
    {
        (void)printf("Note: %s.\n", json_str_or(f, "text", ""));
    }
    if (json_array_size(d->findings) > 0 && is_outage(status)) {
        checklist_print_interrupted(status); /* the other advice can wait */
        return;
    }
    if (hashing != NULL) {
        (void)printf("On this machine, %s.\n", hashing);
    }
    checklist_print(status);
}

static void find_no_access(struct doctor *d, const char *path)
{
    doctor_find(d, "NO_ACCESS", "Run the same command as root, for example with sudo.",
                "you may not use %s, so this host cannot be examined", path);
}

/* Reads and checks the settings, and chooses the socket. Returns false if nothing more can be
 * learned, because every further check would blame a host that may be well, or is not there. */
static bool examine_settings(struct doctor *d)
{
    struct cli *cli = d->cli;
    struct err err = {0};
    bool chooses_socket = cli->conn.socket == NULL && cli->url == NULL;
    if (chooses_socket && d->config_path == NULL && !local_socket_has_host()) {
        doctor_find(d, "NOT_A_HOST",
                    "Run this on a host, or log in and name a host with --url. If this host's "
                    "settings are elsewhere, name them with --config.",
                    "this machine has neither %s nor the data of a host",
                    installed_path(INSTALLED_HOST_SETTINGS));
        return false;
    }
    bool unreadable =
        d->config_path != NULL && access(d->config_path, R_OK) != 0 && errno == EACCES;
    bool loaded = d->config_path == NULL || config_load(&d->cfg, d->config_path, &err) == 0;
    if (chooses_socket) {
        local_socket_of(&d->cfg, cli->conn.found_socket);
        cli->conn.socket = cli->conn.found_socket;
    }
    if (cli->conn.socket != NULL && local_socket_is_forbidden(cli->conn.socket)) {
        find_no_access(d, cli->conn.socket);
        return false;
    }
    if (unreadable) {
        find_no_access(d, d->config_path);
        return cli->conn.socket == NULL || access(cli->conn.socket, W_OK) == 0;
    }
    if (!loaded) {
        doctor_find(d, "SETTINGS_WRONG", "Correct the settings file.", "%s", err.msg);
    } else if (cli->url == NULL) {
        doctor_settings(d);
        doctor_volumes(d);
    }
    return true;
}

/* The outcome of the trial is part of the status, but a follower shows it only once its report has
 * been to the leader and back. */
static void read_status_after(struct doctor *d, enum hook_trial trial, json_t **status)
{
    enum { REPORT_WAIT_MS = 3000, POLL_MS = 100 };
    for (unsigned waited = 0; waited < REPORT_WAIT_MS; waited += POLL_MS) {
        json_auto_t *later = NULL;
        if (connection_try(&d->cli->conn, "GET", "/v1/status", NULL, &later) != 200) {
            return;
        }
        json_decref(*status);
        *status = json_incref(later);
        bool shows_failure = json_str(json_obj(self_of(later), "report"), "fence_error") != NULL;
        if (trial == HOOK_NOT_TRIED || shows_failure == (trial == HOOK_FAILS)) {
            return;
        }
        (void)usleep(POLL_MS * 1000);
    }
}

static bool is_removed(const json_t *status)
{
    const json_t *warnings = json_arr(status, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const char *code = json_str_or(json_array_get(warnings, i), "code", "");
        if (strcmp(code, WARNING_HOST_REMOVED) == 0) {
            return true;
        }
    }
    return false;
}

static int examine(struct doctor *d)
{
    json_auto_t *status = NULL;
    if (!examine_settings(d)) {
        tell(d, NULL);
        return CLI_FAILED;
    }
    int rv = cli_connect(d->cli);
    if (rv != CLI_OK) {
        return rv;
    }
    int http = connection_try(&d->cli->conn, "GET", "/v1/status", NULL, &status);
    d->runs = http > 0;
    if (cmd_status_is_cache(status)) {
        check_cluster(d, status);
    } else if (http == 200) {
        if (!is_removed(status)) { /* such a host fences nobody, and refuses the trial */
            read_status_after(d, two_hosts_check_fence(d), &status);
        }
        check_cluster(d, status);
        note_policy(d, status);
        if (d->cli->url == NULL) {
            doctor_address(d, self_of(status));
            doctor_reverse_path(d, self_of(status));
        }
        if (json_obj(status, "ceph") != NULL && d->cli->url == NULL) {
            ceph_check_for_doctor(d);
        }
    } else if (http > 0 && config_is_cache(&d->cfg)) {
        doctor_find(d, "NO_CLUSTER", "See docs/hypervisors.md.", "%s",
                    json_str_or(json_obj(status, "error"), "message", "the cache refuses"));
    } else if (http > 0) {
        doctor_find(d, "NO_CLUSTER",
                    "Form a cluster with `tessera cluster init`, or join one with `tessera cluster "
                    "join TOKEN`. A host that has images can only join their cluster, or restore "
                    "it with `tessera restore FILE`. If the line says that this host asks to "
                    "rejoin, follow the status of another host instead.",
                    "%s", json_str_or(json_obj(status, "error"), "message", "the host refuses"));
        if (reason_of_reply(http, status) == REASON_NEW_HOST && d->config_path != NULL) {
            doctor_ports(d); /* it will need them as soon as it is in a cluster */
        }
    } else if (d->cli->url != NULL) {
        char url[sizeof(d->cli->conn.base)];
        doctor_find(d, "NOT_RUNNING", "Run `tessera doctor` on that host.",
                    "%s does not answer: %s", redact_url(d->cli->conn.base, url, sizeof(url)),
                    connection_trouble(&d->cli->conn, http, status));
    } else {
        doctor_machine(d);
    }
    tell(d, status);
    return json_array_size(d->findings) == 0 ? CLI_OK : CLI_FAILED;
}

int cmd_doctor(struct cli *cli)
{
    struct doctor d = {.cli = cli, .config_path = cli_option(cli, "--config")};
    if (cli->argc != 0) {
        return CLI_USAGE;
    }
    if (cli->conn.socket == NULL && cli->url == NULL && d.config_path == NULL) {
        cli->conn.socket = clouds_getenv("TESSERA_SOCKET"); /* options go before the environment */
    }
    if (d.config_path == NULL && access(installed_path(INSTALLED_HOST_SETTINGS), F_OK) == 0) {
        d.config_path = installed_path(INSTALLED_HOST_SETTINGS);
    }
    if (d.config_path == NULL && access(installed_path(INSTALLED_CACHE_SETTINGS), F_OK) == 0) {
        d.config_path = installed_path(INSTALLED_CACHE_SETTINGS);
    }
    if (config_init_defaults(&d.cfg) != 0) {
        return CLI_FAILED;
    }
    d.findings = json_array();
    int rv = examine(&d);
    json_decref(d.findings);
    config_free(&d.cfg);
    return rv;
}
