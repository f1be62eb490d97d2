/* tessera disk list, and the same table in the output of other commands. */
#include <string.h>

#include "cli/disk/commands.h"
#include "tessera/base/assert.h"

/* Returns the disks of the host named @only, or of all hosts, each with its host's name. */
static json_t *collect(const json_t *hosts, const char *only)
{
    json_t *all = json_array();
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i), *disks = json_arr(host, "disks");
        const char *name = json_str_or(host, "name", "?");
        if (only != NULL && strcmp(only, name) != 0) {
            continue;
        }
        for (size_t k = 0; k < json_array_size(disks); k++) {
            json_t *disk = json_copy(json_array_get(disks, k));
            (void)json_set_str(disk, "host", name);
            (void)json_array_append_new(all, disk);
        }
    }
    return all;
}

static void format_number(int64_t value, const char *unit, char out[32])
{
    if (value >= 0) {
        (void)snprintf(out, 32, "%lld%s", (long long)value, unit);
    } else {
        (void)snprintf(out, 32, "-");
    }
}

static void add_row(struct table *t, const json_t *disk)
{
    char available[32], total[32], chunks[32], errors[32], scrub[32], scrubbed[32], trash[32];
    format_bytes(json_int(disk, "trash_bytes", -1), trash);
    format_bytes(json_int(disk, "free_bytes", -1), available);
    format_bytes(json_int(disk, "total_bytes", -1), total);
    format_number(json_int(disk, "chunks", -1), "", chunks);
    format_number(json_int(disk, "errors", -1), "", errors);
    format_number(json_int(disk, "scrub_percent", -1), " %", scrub);
    format_bytes(json_int(disk, "scrubbed_bytes", -1), scrubbed);
    const char *cells[] = {json_str(disk, "host"),
                           json_str(disk, "state"),
                           available,
                           total,
                           chunks,
                           errors,
                           scrub,
                           scrubbed,
                           trash,
                           json_str(disk, "path")};
    table_row(t, cells);
}

static void print_table(const json_t *disks)
{
    static const char *const titles[] = {"HOST",   "STATE", "FREE",      "TOTAL",  "CHUNKS",
                                         "ERRORS", "SCRUB", "SCRUBBED?", "TRASH?", "DISK!"};
    struct table *t = table_new(titles, array_len(titles));
    for (size_t i = 0; i < json_array_size(disks); i++) {
        add_row(t, json_array_get(disks, i));
    }
    table_print(t);
}

void disk_print_several(const json_t *hosts)
{
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        if (json_array_size(json_arr(json_array_get(hosts, i), "disks")) > 1) {
            json_auto_t *disks = collect(hosts, NULL);
            (void)putchar('\n');
            print_table(disks);
            return;
        }
    }
}

/* Says which hosts the list lacks, and refuses a name that no host has. */
static int check_hosts(const json_t *hosts, const char *only)
{
    bool found = false;
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        const char *name = json_str_or(host, "name", "?");
        bool wanted = only == NULL || strcmp(only, name) == 0;
        if (wanted && json_arr(host, "disks") == NULL) {
            (void)fprintf(stderr,
                          "tessera: host %s has not reported its disks: it is down, or "
                          "has yet to reach a new leader\n",
                          name);
        }
        found = found || wanted;
    }
    if (only != NULL && !found) {
        (void)fprintf(stderr, "tessera: no host is named %s\n", only);
        return CLI_REFUSED;
    }
    return CLI_OK;
}

int cmd_disk_list(struct cli *cli)
{
    json_auto_t *answer = NULL;
    const char *only = cli->argc == 1 ? cli->argv[0] : NULL;
    int rv = cli->argc > 1 ? CLI_USAGE : cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = cli_call(cli, "GET", "/v1/hosts", NULL, &answer);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = check_hosts(json_arr(answer, "hosts"), only);
    if (rv != CLI_OK) {
        return rv;
    }
    json_auto_t *out = json_pack("{s:o}", "disks", collect(json_arr(answer, "hosts"), only));
    if (cli->json) {
        print_json(out);
    } else {
        print_table(json_arr(out, "disks"));
    }
    return rv;
}
