/* tessera host list | role | rename | remove */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/host/commands.h"
#include "cli/host/hosts.h"
#include "cli/replica/commands.h"
#include "cli/terminal/confirm.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"

void cmd_host_print_table(const json_t *hosts)
{
    static const char *const titles[] = {"HOST", "ID",   "STATE", "ROLE", "RAFT",
                                         "ZONE", "FREE", "TOTAL", "API?"};
    struct table *t = table_new(titles, array_len(titles));
    size_t i;
    json_t *h;
    json_array_foreach(hosts, i, h)
    {
        char id[24], available[32], total[32], raft[32], state[48];
        (void)snprintf(state, sizeof(state), "%s%s", json_str_or(h, "state", "?"),
                       json_bool(h, "drain", false)          ? ", drain"
                       : json_bool(h, "drain_paused", false) ? ", drain paused"
                       : json_bool(h, "maintenance", false)  ? ", maintenance"
                                                             : "");
        (void)snprintf(id, sizeof(id), "%lld", (long long)json_int(h, "id", 0));
        format_bytes(json_int(h, "available_bytes", -1), available);
        format_bytes(json_int(h, "total_bytes", -1), total);
        (void)snprintf(raft, sizeof(raft), "%s%s", json_str_or(h, "raft_role", "?"),
                       json_bool(h, "leader", false) ? ", leader" : "");
        const char *zone = json_str_or(h, "zone", "");
        const char *role = json_string_value(json_array_get(json_arr(h, "roles"), 0));
        const char *cells[] = {json_str(h, "name"),
                               id,
                               state,
                               role,
                               raft,
                               zone[0] != '\0' ? zone : NULL,
                               available,
                               total,
                               json_str(h, "api_url")};
        table_row(t, cells);
    }
    table_print(t);
}

int cmd_host_list(struct cli *cli)
{
    json_auto_t *s = NULL;
    int rv = cli_connect(cli);
    if (rv != CLI_OK || (rv = cli_call(cli, "GET", "/v1/hosts", NULL, &s)) != CLI_OK) {
        return rv;
    }
    if (cli->json) {
        print_json(s);
    } else {
        cmd_host_print_table(json_arr(s, "hosts"));
    }
    return CLI_OK;
}

/* The cluster cannot ask a host that is down for its orphans, and so it refuses nothing. */
static void warn_of_orphans(const json_t *status, const char *name)
{
    json_t *item;
    size_t i;
    bool kept = json_obj(status, "generation") != NULL, away = false;
    json_array_foreach(json_arr(status, "notes"), i, item)
    {
        kept = kept || strcmp(json_str_or(item, "code", ""), "ORPHANS_KEPT") == 0;
    }
    json_array_foreach(json_arr(status, "hosts"), i, item)
    {
        away = away || (strcmp(json_str_or(item, "name", ""), name) == 0 &&
                        strcmp(json_str_or(item, "state", ""), "up") != 0 &&
                        cmd_scrub_host_has_images(item));
    }
    if (kept && away) {
        (void)fprintf(
            stderr,
            "tessera: warning: host %s is down, so nobody knows whether its disk has the only "
            "copy of data that the cluster lost track of in its restore or recovery\n",
            name);
    }
}

static void warn_of_choice(const json_t *status)
{
    json_t *item;
    size_t i;
    json_array_foreach(json_arr(status, "warnings"), i, item)
    {
        if (strcmp(json_str_or(item, "reason", ""), "superseded") == 0) {
            (void)fputs("tessera: warning: another host has taken over from this one. If you "
                        "remove it, clients return to this host, and lose the changes that they "
                        "have made there. Reset that host before it runs again\n",
                        stderr);
            return;
        }
    }
}

int cmd_host_remove(struct cli *cli)
{
    bool force = cli_flag(cli, "--force"), lose = cli_flag(cli, "--lose-images");
    bool yes = cli_flag(cli, "--yes");
    if (cli->argc != 1) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    json_auto_t *status = NULL;
    if (!cli->quiet) {
        (void)connection_try(&cli->conn, "GET", "/v1/status", NULL, &status);
    }
    if (!lose) {
        warn_of_orphans(status, cli->argv[0]);
    }
    warn_of_choice(status);
    rv = cli_confirm_loss(yes, lose ? "This removes the host from the cluster permanently. "
                                      "Images and orphans that "
                                      "only this host has are lost."
                                    : "This removes the host from the cluster permanently.");
    if (rv != CLI_OK) {
        return rv;
    }
    char_auto_t *path = host_path(cli->argv[0], force && lose ? "?force=true&lose_images=true"
                                                : force       ? "?force=true"
                                                : lose        ? "?lose_images=true"
                                                              : "");
    return cli_call(cli, "DELETE", path, NULL, NULL);
}

/* Sets @key of the host in the first argument to the second argument. */
static int host_change(struct cli *cli, const char *key)
{
    if (cli->argc != 2) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    json_auto_t *body = json_pack("{s:s}", key, cli->argv[1]);
    if (body == NULL) {
        (void)fprintf(stderr, "tessera: the %s is not UTF-8 text\n", key);
        return CLI_REFUSED;
    }
    char_auto_t *path = host_path(cli->argv[0], "");
    return cli_call(cli, "PATCH", path, body, NULL);
}

int cmd_host_role(struct cli *cli)
{
    return host_change(cli, "role");
}

int cmd_host_rename(struct cli *cli)
{
    int rv = host_change(cli, "name");
    if (rv == CLI_OK && !cli->json && !cli->quiet) {
        (void)printf("Host %s is now named %s. If its settings file has host_name = %s, that line\n"
                     "has no effect any more: correct it when convenient.\n",
                     cli->argv[0], cli->argv[1], cli->argv[0]);
    }
    return rv;
}
