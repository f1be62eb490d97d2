/* tessera volume list. It changes nothing, and shows this host's volumes without the service too.
 */
#include <string.h>

#include "agents/volume/device.h"
#include "agents/volume/host.h"
#include "cli/terminal/table.h"
#include "cli/volume/commands.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/client/interrupt.h"

static const char *state_of(const struct volume_host *h, const struct volume *v)
{
    if (v->stage >= VOLUME_DRAINING) {
        return "retiring";
    }
    return device_is_mounted(v->dir) ? json_str_or(host_disk(h, v), "state", "mounted")
                                     : "not mounted";
}

/* @v is NULL for another host's volume, and @cloud where the service does not show it. */
static json_t *describe(const struct volume_host *h, const struct volume *v, const json_t *cloud)
{
    const json_t *disk = v != NULL ? host_disk(h, v) : NULL;
    int64_t gib = json_int(cloud, "size", v != NULL ? v->size_gib : 0);
    json_t *out = json_pack("{s:O?}", "free_bytes", json_object_get(disk, "free_bytes"));
    (void)json_set_str(out, "id", v != NULL ? v->id : json_str(cloud, "id"));
    (void)json_set_str(out, "name", json_str(cloud, "name"));
    (void)json_set_str(out, "host",
                       cloud != NULL ? cinder_metadata(cloud, "tessera_host_name")
                                     : json_str(h->daemon, "host"));
    (void)json_set_str(out, "type", json_str(cloud, "volume_type"));
    (void)json_set_str(out, "zone", json_str(cloud, "availability_zone"));
    (void)json_set_str(out, "status", json_str(cloud, "status"));
    (void)json_set_int(out, "size_bytes", gib > 0 && gib <= INT32_MAX ? gib << GIB_SHIFT : 0);
    (void)json_set_str(out, "path", v != NULL ? v->dir : NULL);
    (void)json_set_str(out, "state", v != NULL ? state_of(h, v) : NULL);
    return out;
}

static json_t *describe_own(const struct volume_host *h)
{
    json_t *rows = json_array();
    for (const struct volume *v = h->volumes; v != NULL; v = v->next) {
        if (!v->gone) {
            (void)json_array_append_new(rows, describe(h, v, v->cloud));
        }
    }
    return json_pack("{s:o}", "volumes", rows);
}

void volumes_print_result(const struct cli *cli, const struct volume_host *h)
{
    if (cli->json) {
        json_auto_t *out = describe_own(h);
        interrupt_print(NULL);
        print_json(out);
        (void)fflush(stdout);
    }
}

void volumes_note_result(const struct cli *cli, const struct volume_host *h)
{
    if (cli->json) {
        json_auto_t *out = describe_own(h);
        char_auto_t *text = print_safe_json(out, JSON_INDENT(2));
        interrupt_print(text);
    }
}

static void print_rows(const json_t *rows)
{
    static const char *const titles[] = {"ID", "HOST", "TYPE?", "SIZE", "FREE?", "STATUS", "DISK"};
    struct table *table = table_new(titles, array_len(titles));
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        char size[32], room[32] = "-";
        format_bytes(json_int(row, "size_bytes", 0), size);
        if (json_int(row, "free_bytes", -1) >= 0) {
            format_bytes(json_int(row, "free_bytes", 0), room);
        }
        const char *cells[] = {json_str(row, "id"),
                               json_str_or(row, "host", "-"),
                               json_str_or(row, "type", "-"),
                               size,
                               room,
                               json_str_or(row, "status", "unknown"),
                               json_str_or(row, "state", "-")};
        table_row(table, cells);
    }
    table_print(table);
}

static int list(const struct cli *cli, struct volume_host *h, bool all, struct err *err)
{
    json_auto_t *found = NULL, *others = json_array();
    json_t *volume;
    size_t i;
    int rv = cinder_list(&h->cinder, "volumes/detail", &found, err);
    json_array_foreach(found, i, volume)
    {
        struct volume *v = records_find(h->volumes, json_str(volume, "id"));
        bool of_cluster = h->daemon != NULL &&
                          strcmp(cinder_metadata(volume, "tessera_cluster"), h->cluster) == 0;
        if (v != NULL) {
            json_decref(v->cloud);
            v->cloud = json_incref(volume);
        } else if (all ? of_cluster : host_owns(h, volume)) {
            (void)json_array_append_new(others, describe(h, NULL, volume));
        }
    }
    json_auto_t *out = describe_own(h);
    (void)json_array_extend(json_arr(out, "volumes"), others);
    if (cli->json) {
        print_json(out);
    } else {
        print_rows(json_arr(out, "volumes"));
    }
    return rv == 0 && all ? host_need_daemon(h, err) : rv;
}

int cmd_volume_list(struct cli *cli)
{
    const char *config = cli_option(cli, "--config");
    bool all = cli_flag(cli, "--all");
    struct volume_host h;
    struct err err = {0};
    if (cli->argc != 0) {
        return CLI_USAGE;
    }
    bool listed = volumes_open(&h, cli, config, false, &err) == 0 && list(cli, &h, all, &err) == 0;
    host_close(&h);
    return listed ? CLI_OK : volumes_fail(&err);
}
