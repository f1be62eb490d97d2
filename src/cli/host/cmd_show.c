/* tessera host show */
#include <string.h>

#include "cli/host/commands.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"

/* A name goes before an id. */
static const json_t *find_host(const json_t *hosts, const char *word)
{
    const json_t *by_id = NULL;
    int64_t id = 0;
    bool is_number = str_to_i64(word, 0, INT64_MAX, &id) == 0;
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        if (strcmp(json_str_or(host, "name", ""), word) == 0) {
            return host;
        }
        if (is_number && json_int(host, "id", -1) == id) {
            by_id = host;
        }
    }
    return by_id;
}

static void print_since(const char *label, const char *state, const char *since)
{
    print_fact_format(label, "%s%s%s", state, since != NULL ? " since " : "",
                      since != NULL ? since : "");
}

static void print_disks(const json_t *disks)
{
    static const char *const titles[] = {"STATE", "FREE", "TOTAL", "DISK!"};
    if (json_array_size(disks) == 0) {
        return;
    }
    struct table *t = table_new(titles, array_len(titles));
    for (size_t i = 0; i < json_array_size(disks); i++) {
        const json_t *disk = json_array_get(disks, i);
        char available[32], total[32];
        format_bytes(json_int(disk, "free_bytes", -1), available);
        format_bytes(json_int(disk, "total_bytes", -1), total);
        const char *cells[] = {json_str(disk, "state"), available, total, json_str(disk, "path")};
        table_row(t, cells);
    }
    (void)putchar('\n');
    table_print(t);
}

static void print_host(const json_t *host)
{
    const json_t *report = json_obj(host, "report");
    char available[32], total[32];
    print_fact("Name", json_str(host, "name"));
    print_fact_format("ID", "%lld", (long long)json_int(host, "id", 0));
    const char *state = json_str_or(host, "state", "?");
    /* The time is that of the recorded state, and a suspicion is never recorded. */
    print_since("State", state,
                strcmp(state, "suspect") != 0 ? json_str(host, "state_since") : NULL);
    if (json_str(host, "last_answer") != NULL) {
        print_fact("Last answer", json_str(host, "last_answer"));
    }
    if (json_bool(host, "maintenance", false)) {
        print_since("Maintenance", "on", json_str(host, "maintenance_since"));
    }
    if (json_bool(host, "drain", false)) {
        print_since("Drain", "on", json_str(host, "drain_since"));
    } else if (json_bool(host, "drain_paused", false)) {
        print_fact("Drain", "paused");
    }
    print_fact("Role", json_string_value(json_array_get(json_arr(host, "roles"), 0)));
    print_fact_format("Raft", "%s%s", json_str_or(host, "raft_role", "?"),
                      json_bool(host, "leader", false) ? ", leader" : "");
    print_fact("Zone", json_str(host, "zone"));
    print_fact("Version", json_str_or(report, "version", json_str(host, "version")));
    print_fact("Joined", json_str(host, "joined_at"));
    print_fact("API", json_str(host, "api_url"));
    print_fact("Peer address", json_str(host, "peer_address"));
    print_fact("Raft address", json_str(host, "raft_address"));
    format_bytes(json_int(host, "available_bytes", -1), available);
    format_bytes(json_int(host, "total_bytes", -1), total);
    if (json_int(host, "total_bytes", -1) > 0) {
        print_fact_format("Space", "%s of %s free", available, total);
    }
    print_disks(json_arr(host, "disks"));
}

int cmd_host_show(struct cli *cli)
{
    json_auto_t *answer = NULL;
    if (cli->argc != 1) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK || (rv = cli_call(cli, "GET", "/v1/hosts", NULL, &answer)) != CLI_OK) {
        return rv;
    }
    const json_t *host = find_host(json_arr(answer, "hosts"), cli->argv[0]);
    if (host == NULL) {
        (void)fprintf(stderr, "tessera: there is no host %s\n", cli->argv[0]);
        return CLI_REFUSED;
    }
    (cli->json ? print_json : print_host)(host);
    return CLI_OK;
}
