#include "cli/host/sandbox.h"

#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/host/commands.h"
#include "cli/host/systemd.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/clouds.h"
#include "tessera/model/installed.h"
#include "tessera/model/ports.h"
#include "tessera/model/reason.h"

static const char unit[] = "tesserad.service";
/* It sorts before the operator's override.conf, which therefore wins. */
static const char drop_in_name[] = "10-virtual-ip.conf";
static const char drop_in[] = "# The tessera command wrote this, so that the service can set a "
                              "virtual IP.\n"
                              "[Service]\n"
                              "AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW\n"
                              "CapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW\n"
                              "RestrictAddressFamilies=AF_PACKET\n";

/* Returns SANDBOX_OPEN, _CLOSED or _UNKNOWN. @set: the name of a line in /proc/PID/status. */
static enum sandbox_state capabilities_of(pid_t pid, const char *set)
{
    const unsigned long long wanted = 1ull << CAP_NET_ADMIN | 1ull << CAP_NET_RAW;
    enum sandbox_state state = SANDBOX_UNKNOWN;
    char path[64], line[256];
    (void)snprintf(path, sizeof(path), "/proc/%d/status", (int)pid);
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return SANDBOX_UNKNOWN;
    }
    while (fgets(line, sizeof(line), file) != NULL) {
        if (str_starts(line, set)) {
            unsigned long long held = strtoull(line + strlen(set), NULL, 16);
            state = (held & wanted) == wanted ? SANDBOX_OPEN : SANDBOX_CLOSED;
        }
    }
    (void)fclose(file);
    return state;
}

enum sandbox_state sandbox_look(const struct cli *cli)
{
    pid_t pid = systemd_process_at(cli->conn.socket);
    enum sandbox_state state = capabilities_of(pid, "CapPrm:");
    if (state != SANDBOX_CLOSED) {
        return state;
    }
    if (!systemd_runs(pid)) {
        return SANDBOX_NO_UNIT;
    }
    if (capabilities_of(1, "CapBnd:") == SANDBOX_CLOSED) {
        return SANDBOX_CONTAINER;
    }
    return geteuid() == 0 ? SANDBOX_CLOSED : SANDBOX_NEEDS_ROOT;
}

static bool restart(void)
{
    return systemd_do(SYSTEMD_WORDS("daemon-reload")) && systemd_do(SYSTEMD_WORDS("restart", unit));
}

/* A running service may have a settings file with which it would not start again. */
static bool can_restart(void)
{
    struct config cfg;
    struct err err = {0};
    if (config_init_defaults(&cfg) != 0) {
        return false;
    }
    int rv = config_load(&cfg, installed_path(INSTALLED_HOST_SETTINGS), &err);
    config_free(&cfg);
    if (rv != 0 && rv != TSR_ENOENT) {
        (void)fprintf(stderr,
                      "tessera: tesserad was not restarted, because its settings are wrong: %s\n",
                      err.msg);
        return false;
    }
    return true;
}

bool sandbox_open(const struct cli *cli)
{
    if (!can_restart() || !systemd_drop_in(unit, drop_in_name, drop_in)) {
        return false;
    }
    if (!cli->quiet) {
        (void)fputs("tessera: restarting tesserad, so that it may set a virtual IP\n", stderr);
    }
    bool restarted = restart();
    if (restarted && sandbox_look(cli) == SANDBOX_OPEN) {
        return true;
    }
    (void)fputs("tessera: tesserad did not get CAP_NET_ADMIN and CAP_NET_RAW. Another drop-in of "
                "its unit may forbid them\n",
                stderr);
    if (systemd_drop_in(unit, drop_in_name, NULL) && systemd_do(SYSTEMD_WORDS("daemon-reload")) &&
        !restarted) {
        (void)systemd_do(SYSTEMD_WORDS("start", unit));
    }
    return false;
}

void sandbox_advise(enum sandbox_state state)
{
    const char *advice = "start it with CAP_NET_ADMIN and CAP_NET_RAW, because it is not "
                         "tesserad.service of this machine";
    if (state == SANDBOX_NEEDS_ROOT) {
        advice = "become root, and run `tessera host allow-virtual-ip`";
    } else if (state == SANDBOX_CONTAINER) {
        advice = "give this container CAP_NET_ADMIN and CAP_NET_RAW";
    }
    (void)fprintf(stderr, "tessera: before tesserad can set a virtual IP, %s\n", advice);
}

/* The host would refuse to form a cluster then, so its unit must stay as it is. */
static bool lacks_a_port(void)
{
    struct config cfg;
    struct err err = {0};
    if (config_init_defaults(&cfg) != 0) {
        return false;
    }
    int rv = config_load(&cfg, installed_path(INSTALLED_HOST_SETTINGS), &err);
    bool lacks = (rv == 0 || rv == TSR_ENOENT) && ports_check_free(&cfg, &err) != 0;
    config_free(&cfg);
    if (lacks) {
        (void)fprintf(stderr, "tessera: %s\n", err.msg);
    }
    return lacks;
}

int sandbox_prepare(struct cli *cli, bool needed)
{
    json_auto_t *answer = NULL;
    int http = connection_try(&cli->conn, "GET", "/v1/status", NULL, &answer);
    enum reason reason = reason_of_reply(http, answer);
    if ((reason != REASON_NEW_HOST && reason != REASON_NO_CLUSTER) ||
        (!needed && clouds_getenv("TESSERA_KEEP_SANDBOX") != NULL)) {
        return CLI_OK;
    }
    enum sandbox_state state = sandbox_look(cli);
    if (state == SANDBOX_OPEN || state == SANDBOX_UNKNOWN) {
        return CLI_OK;
    }
    if (state == SANDBOX_CLOSED && lacks_a_port()) {
        return CLI_REFUSED;
    }
    if (state == SANDBOX_CLOSED) {
        return sandbox_open(cli) || !needed ? CLI_OK : CLI_FAILED;
    }
    if (needed || (state == SANDBOX_NEEDS_ROOT && !cli->quiet)) {
        sandbox_advise(state);
    }
    return needed ? CLI_REFUSED : CLI_OK;
}

/* --- tessera host allow-virtual-ip ---------------------------------------------------------- */

static void print_allowed(const struct cli *cli, bool restarted)
{
    if (cli->json) {
        json_auto_t *out = json_pack("{s:b,s:b}", "allowed", true, "restarted", restarted);
        print_json(out);
    } else if (!cli->quiet) {
        (void)puts("This host may set a virtual IP.");
    }
}

int sandbox_allow_virtual_ip(struct cli *cli)
{
    json_auto_t *status = NULL;
    if (cli->argc != 0) {
        return CLI_USAGE;
    }
    int rv = cli_connect_locally(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    int http = connection_try(&cli->conn, "GET", "/v1/status", NULL, &status);
    if (http < 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", cli->conn.socket,
                      connection_trouble(&cli->conn, http, status));
        return CLI_UNAVAILABLE;
    }
    enum sandbox_state state = sandbox_look(cli);
    if (state == SANDBOX_OPEN) {
        /* It may have them only because of a line in its file, which the operator may remove. */
        bool is_ours = geteuid() == 0 && systemd_runs(systemd_process_at(cli->conn.socket));
        if (is_ours && (!systemd_drop_in(unit, drop_in_name, drop_in) ||
                        !systemd_do(SYSTEMD_WORDS("daemon-reload")))) {
            return CLI_FAILED;
        }
        print_allowed(cli, false);
        return CLI_OK;
    }
    if (state != SANDBOX_CLOSED) {
        sandbox_advise(state);
        return CLI_REFUSED;
    }
    if (!sandbox_open(cli)) {
        return CLI_FAILED;
    }
    rv = json_bool(status, "ready", false) ? cli_wait_ready(cli) : CLI_OK;
    if (rv == CLI_OK) {
        print_allowed(cli, true);
    }
    return rv;
}
