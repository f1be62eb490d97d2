/* tessera ceph list: what the cluster has recorded about each image's copy. It does not ask Ceph.
 */
#include "agents/ceph/catalog.h"
#include "agents/ceph/plan.h"
#include "cli/ceph/access.h"
#include "cli/ceph/commands.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"

static const char *reason_of_state(const struct ceph_case *c, enum ceph_state state)
{
    switch (state) {
    case CEPH_UNSUITABLE:
        return json_int(c->image, "size", 0) == 0
                   ? "it has no data"
                   : "only active raw images that are not compressed are copied";
    case CEPH_MISSING:
        return ceph_plan_entry(c) != NULL || ceph_plan_is_in_former_pool(c)
                   ? json_str(c->entry, "error")
                   : "it was made in another Ceph cluster";
    case CEPH_KEPT:
        return "its image may come back";
    case CEPH_REMOVING:
        return "its image is deleted, and it leaves with the last clone";
    default:
        return json_str(c->entry, "error");
    }
}

static void add_row(json_t *rows, const struct ceph_catalog *catalog, const char *id)
{
    static const char *const names[] = {
        [CEPH_READY] = "ready",           [CEPH_WAITING] = "waiting", [CEPH_WRITING] = "writing",
        [CEPH_POSTED] = "posted",         [CEPH_MISSING] = "missing", [CEPH_FAILED] = "failed",
        [CEPH_UNSUITABLE] = "unsuitable", [CEPH_KEPT] = "kept",       [CEPH_REMOVING] = "removing"};
    struct ceph_case c = {.image = json_object_get(catalog->images, id),
                          .entry = json_object_get(catalog->entries, id),
                          .pool = json_str(catalog->service, "pool")};
    enum ceph_state state = ceph_plan_state(&c);
    (void)json_array_append_new(rows, json_pack("{s:s,s:s?,s:O?,s:s,s:s?,s:s?}", "id", id, "name",
                                                json_str(c.image, "name"), "size",
                                                json_object_get(c.image, "size"), "state",
                                                names[state], "reason", reason_of_state(&c, state),
                                                "pool", json_str(c.entry, "pool")));
}

static void print_rows(const json_t *rows)
{
    static const char *const titles[] = {"ID", "NAME", "SIZE", "STATE", "REASON!"};
    struct table *table = table_new(titles, array_len(titles));
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        char size[32] = "-";
        if (json_int(row, "size", -1) >= 0) {
            format_bytes(json_int(row, "size", 0), size);
        }
        table_row(table, (const char *[]){json_str(row, "id"), json_str(row, "name"), size,
                                          json_str(row, "state"), json_str(row, "reason")});
    }
    table_print(table);
}

static int list(struct cli *cli, struct ceph_catalog *catalog)
{
    json_auto_t *rows = tsr_need(json_array());
    struct err err = {0};
    const char *id;
    json_t *value;
    if (ceph_catalog_read(&cli->conn, catalog, &err) != 0) {
        (void)fprintf(stderr, "tessera: %s\n", err.msg);
        return CLI_UNAVAILABLE;
    }
    json_object_foreach(catalog->images, id, value)
    {
        add_row(rows, catalog, id);
    }
    json_object_foreach(catalog->entries, id, value)
    {
        if (json_object_get(catalog->images, id) == NULL) {
            add_row(rows, catalog, id);
        }
    }
    if (cli->json) {
        json_auto_t *all =
            json_pack("{s:s,s:O}", "pool", json_str(catalog->service, "pool"), "images", rows);
        print_json(all);
    } else {
        print_rows(rows);
    }
    return CLI_OK;
}

int cmd_ceph_list(struct cli *cli)
{
    struct ceph_catalog catalog = {0};
    int rv = cli->argc != 0 ? CLI_USAGE : ceph_access_catalog(cli, &catalog);
    if (rv == CLI_OK) {
        rv = list(cli, &catalog);
    }
    ceph_catalog_free(&catalog);
    return rv;
}
