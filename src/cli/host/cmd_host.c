/* tessera host list | role | rename | remove */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/change.h"
#include "cli/host/commands.h"
#include "cli/host/hosts.h"
#include "cli/replica/commands.h"
#include "cli/replica/replica_loss.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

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

struct removal {
    bool force, lose;
};

/* The API takes a host's name or its id. *@host_out is borrowed, and stays NULL if the status has
 * no such host. */
static int find_host(const json_t *status, const char *word, json_t **host_out)
{
    json_t *host;
    size_t i;
    json_array_foreach(json_arr(status, "hosts"), i, host)
    {
        char id[24];
        (void)snprintf(id, sizeof(id), "%lld", (long long)json_int(host, "id", 0));
        if (strcmp(json_str_or(host, "name", ""), word) != 0 && strcmp(id, word) != 0) {
            continue;
        }
        if (*host_out != NULL) {
            (void)fprintf(
                stderr,
                "tessera: %s is the name of one host and the ID of another. `tessera host "
                "list` shows the other word for each\n",
                word);
            return CLI_REFUSED;
        }
        *host_out = host;
    }
    return CLI_OK;
}

static void print_images(FILE *out, json_t *images, const char *one_text, const char *many_text)
{
    char count[COUNT_TEXT];
    const char *id;
    json_t *name;
    size_t size = json_object_size(images);
    if (size > 0) {
        (void)fprintf(out, "%s %s:\n", str_count(count, (int64_t)size, "image"),
                      size == 1 ? one_text : many_text);
    }
    json_object_foreach(images, id, name)
    {
        char_auto_t *safe = print_safe(json_string_value(name));
        (void)fprintf(out, "  %s  %s\n", id, safe);
    }
}

static void print_loss(FILE *out, json_t *lost, json_t *stranded)
{
    print_images(out, lost, "has no intact replica on another host, and is lost with this one",
                 "have no intact replica on another host, and are lost with this one");
    print_images(out, stranded, "has its other replicas only on hosts that are down",
                 "have their other replicas only on hosts that are down");
}

/* A host that the status does not show is left to the leader, which knows why. */
static int select_host(struct change *c)
{
    const struct removal *r = c->arg;
    json_auto_t *status = NULL;
    json_t *host = NULL;
    (void)connection_try(&c->cli->conn, "GET", "/v1/status", NULL, &status);
    int rv = find_host(status, c->cli->argv[0], &host);
    if (rv != CLI_OK) {
        return rv;
    }
    const char *name = json_str_or(host, "name", c->cli->argv[0]);
    if (c->shown == NULL && !c->cli->quiet) {
        if (!r->lose) {
            warn_of_orphans(status, name);
        }
        warn_of_choice(status);
    }
    json_auto_t *lost = tsr_need(json_object()), *stranded = tsr_need(json_object());
    if (r->lose && (rv = replica_loss_of_host(c->cli, name, lost, stranded)) != CLI_OK) {
        return rv;
    }
    if (c->shown == NULL) {
        print_loss(change_preview(c->cli), lost, stranded);
    }
    json_t *facts = json_pack("[O?,b,O]", json_object_get(host, "id"),
                              strcmp(json_str_or(host, "state", ""), "up") == 0, lost);
    change_add(c, name, lost, tsr_need(facts), "host %s", name);
    change_question(c, CHANGE_ASKS_PERSON, "This removes host %s from the cluster permanently.%s",
                    name, r->lose ? " Images and orphans that only this host has are lost." : "");
    return CLI_OK;
}

static int remove_host(struct change *c, json_t *lost)
{
    const struct removal *r = c->arg;
    char_auto_t *path =
        host_path(c->cli->argv[0], r->force && r->lose ? "?force=true&lose_images=true"
                                   : r->force          ? "?force=true"
                                   : r->lose           ? "?lose_images=true"
                                                       : "");
    int rv = change_call(c, "DELETE", path, NULL, NULL);
    if (rv == CLI_OK) {
        change_tell(c->cli, &c->subject);
    }
    if (rv == CLI_OK && r->lose && c->cli->json) {
        json_auto_t *answer = tsr_need(json_pack("{s:O}", "lost_images", lost));
        print_json(answer);
    }
    return rv;
}

int cmd_host_remove(struct cli *cli)
{
    static const struct change_verb verb = {
        .done = "removed", .select = select_host, .act = remove_host};
    struct removal r = {.force = cli_flag(cli, "--force")};
    r.lose = cli_flag(cli, "--lose-images");
    change_auto_t c = {.cli = cli, .verb = &verb, .arg = &r, .yes = cli_flag(cli, "--yes")};
    int rv = cli->argc == 1 ? cli_connect(cli) : CLI_USAGE;
    return rv == CLI_OK ? change_run(&c) : rv;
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
    return change_send(
        cli, &(struct change_request){"host", cli->argv[0], "changed", "PATCH", path, body}, NULL);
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
