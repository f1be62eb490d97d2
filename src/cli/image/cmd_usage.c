/* tessera usage: which projects' images take the room. It adds up the images themselves, because
 * the counters of quotas know no kinds, and no images without an owner. Only those counters know
 * the data that is not an image yet. */
#include <stdlib.h>
#include <string.h>

#include "cli/image/commands.h"
#include "cli/image/deleted.h"
#include "cli/image/kind.h"
#include "cli/image/project.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"

struct usage {
    char only[PROJECT_ID_TEXT]; /* the one project whose images the caller sees all of; "": all */
    json_t *names;
    json_t *rows; /* by project; "" has the images without one */
};

/* --- adding up ------------------------------------------------------------------------------ */

/* Borrowed. NULL: the project is not shown. */
static json_t *row_of(struct usage *u, const char *project)
{
    if (json_obj(u->rows, project) == NULL && (u->only[0] == 0 || strcmp(u->only, project) == 0)) {
        json_t *row =
            json_pack("{s:s?, s:s?, s:i, s:i, s:i, s:i, s:i, s:i, s:i}", "project_id",
                      project[0] != 0 ? project : NULL, "name", json_str(u->names, project),
                      "images", 0, "size_bytes", 0, "snapshot_bytes", 0, "backup_bytes", 0,
                      "deleted_bytes", 0, "staged_bytes", 0, "unfinished_bytes", 0);
        (void)json_object_set_new(u->rows, project, tsr_need(row));
    }
    return json_obj(u->rows, project);
}

static void add(struct usage *u, const json_t *image, const char *key, int64_t more)
{
    json_t *row = row_of(u, json_str_or(image, "owner", ""));
    if (row != NULL) {
        (void)json_set_int(row, key, json_int(row, key, 0) + more);
    }
}

static int add_image(struct cli *cli, const json_t *image, void *usage)
{
    int64_t size = json_int(image, "size", 0);
    enum kind kind = kind_of_image(image);
    (void)cli;
    add(usage, image, "images", 1);
    add(usage, image, "size_bytes", size);
    if (kind != KIND_IMAGE) {
        add(usage, image, kind == KIND_BACKUP ? "backup_bytes" : "snapshot_bytes", size);
    }
    return CLI_OK;
}

static int add_deleted(struct cli *cli, const json_t *image, void *usage)
{
    (void)cli;
    add(usage, image, "deleted_bytes", json_int(image, "size", 0));
    return CLI_OK;
}

/* A quota's size is that of the images, and of the uploads and imports that are under way. */
static void add_quota(struct usage *u, const json_t *quota)
{
    const json_t *used = json_obj(quota, "usage");
    json_t *row =
        json_int(used, "uploading", 0) > 0 ? row_of(u, json_str_or(quota, "project_id", "")) : NULL;
    if (row != NULL) {
        int64_t more = json_int(used, "size_bytes", 0) - json_int(row, "size_bytes", 0);
        (void)json_set_int(row, "staged_bytes", json_int(used, "stage_bytes", 0));
        (void)json_set_int(row, "unfinished_bytes", more > 0 ? more : 0);
    }
}

static int add_quotas(struct cli *cli, struct usage *u)
{
    json_auto_t *answer = NULL;
    const char *path = u->only[0] != 0 ? "/v1/quota" : "/v1/quotas?owners=true";
    int rv = cli_call(cli, "GET", path, NULL, &answer);
    const json_t *quotas = json_arr(answer, "quotas");
    add_quota(u, json_obj(answer, "quota"));
    for (size_t n = 0; n < json_array_size(quotas); n++) {
        add_quota(u, json_array_get(quotas, n));
    }
    return rv;
}

/* The figure is null while the host cannot tell. */
static void add_taken(struct cli *cli, struct usage *u)
{
    json_auto_t *answer = NULL;
    (void)connection_try(&cli->conn, "GET", "/v1/space", NULL, &answer);
    const char *project;
    json_t *row;
    json_object_foreach(u->rows, project, row)
    {
        bool empty = json_int(row, "size_bytes", 0) + json_int(row, "deleted_bytes", 0) == 0;
        int64_t bytes = empty ? 0 : json_int(json_obj(answer, "taken_by_project"), project, -1);
        (void)json_object_set_new(row, "taken_bytes",
                                  bytes >= 0 ? json_integer(bytes) : json_null());
    }
}

/* --- printing ------------------------------------------------------------------------------- */

static const char *label_of(const json_t *row)
{
    return json_str_or(row, "name", json_str_or(row, "project_id", "(no project)"));
}

static int64_t under_way(const json_t *row)
{
    return json_int(row, "staged_bytes", 0) + json_int(row, "unfinished_bytes", 0);
}

static int64_t total_of(const json_t *row)
{
    return json_int(row, "size_bytes", 0) + json_int(row, "deleted_bytes", 0) + under_way(row);
}

static int larger_first(const void *a, const void *b)
{
    const json_t *one = *(json_t *const *)a, *other = *(json_t *const *)b;
    if (total_of(one) != total_of(other)) {
        return total_of(one) > total_of(other) ? -1 : 1;
    }
    return strcmp(label_of(one), label_of(other));
}

static json_t *sorted_rows(const struct usage *u)
{
    json_t **rows = tsr_need(calloc(json_object_size(u->rows) + 1, sizeof(json_t *)));
    json_t *sorted = tsr_need(json_array()), *row;
    const char *project;
    size_t count = 0;
    json_object_foreach(u->rows, project, row)
    {
        rows[count++] = row;
    }
    qsort(rows, count, sizeof(json_t *), larger_first);
    for (size_t n = 0; n < count; n++) {
        (void)json_array_append(sorted, rows[n]);
    }
    free(rows);
    return sorted;
}

/* Scripts take the id from the seventh column, or from the last one. So the two columns that appear
 * only while a project has such data follow it, and a script then gets the id once more. */
static void print_rows(const json_t *rows, bool with_taken)
{
    bool unfinished = false;
    for (size_t n = 0; n < json_array_size(rows); n++) {
        unfinished |= under_way(json_array_get(rows, n)) > 0;
    }
    const struct {
        const char *title, *key;
        bool shown;
    } columns[] = {
        {"SIZE", "size_bytes", true},
        {unfinished ? "IN SNAPSHOTS?" : "IN SNAPSHOTS", "snapshot_bytes", true},
        {unfinished ? "IN BACKUPS?" : "IN BACKUPS", "backup_bytes", true},
        {"DELETED", "deleted_bytes", true},
        {"ID?", "project_id", true},
        {"TAKEN", "taken_bytes", with_taken},
        {"STAGED", "staged_bytes", unfinished},
        {"UNFINISHED", "unfinished_bytes", unfinished},
        {"ID", "project_id", unfinished && table_screen_width() == 0},
    };
    enum { BEFORE = 2, MOST = BEFORE + array_len(columns) };
    const char *titles[MOST] = {"PROJECT", "IMAGES"}, *keys[MOST] = {0};
    size_t shown = BEFORE;
    for (size_t k = 0; k < array_len(columns); k++) {
        if (columns[k].shown) {
            titles[shown] = columns[k].title;
            keys[shown++] = columns[k].key;
        }
    }
    struct table *t = table_new(titles, shown);
    for (size_t n = 0; n < json_array_size(rows); n++) {
        const json_t *row = json_array_get(rows, n);
        char count[32], sizes[MOST][32];
        const char *cells[MOST] = {label_of(row), count};
        (void)snprintf(count, sizeof(count), "%lld", (long long)json_int(row, "images", 0));
        for (size_t k = BEFORE; k < shown; k++) {
            format_bytes(json_int(row, keys[k], -1), sizes[k]);
            cells[k] = json_str_or(row, keys[k], sizes[k]); /* only the id is a text */
        }
        table_row(t, cells);
    }
    table_print(t);
}

int cmd_usage(struct cli *cli)
{
    int rv = cli->argc == 0 ? cli_connect_image(cli) : CLI_USAGE;
    if (rv != CLI_OK) {
        return rv;
    }
    json_auto_t *names = project_names(cli, NULL), *rows = tsr_need(json_object());
    struct usage u = {.names = names, .rows = rows};
    if (connection_try(&cli->conn, "GET", "/v1/quotas/default", NULL, NULL) == 403) {
        rv = project_own(cli, u.only);
    }
    if (rv != CLI_OK || (rv = cli_each_image(cli, add_image, &u)) != CLI_OK ||
        (rv = deleted_each(cli, add_deleted, &u)) != CLI_OK ||
        (rv = add_quotas(cli, &u)) != CLI_OK) {
        return rv;
    }
    const char *project;
    json_t *name;
    json_object_foreach(names, project, name)
    {
        (void)row_of(&u, project); /* also those without images */
    }
    bool is_admin = u.only[0] == 0;
    bool with_taken = is_admin && (cli->json || table_screen_width() > 0);
    if (with_taken) {
        add_taken(cli, &u);
    }
    json_auto_t *sorted = sorted_rows(&u);
    if (cli->json) {
        print_json(sorted);
    } else {
        print_rows(sorted, with_taken);
    }
    return CLI_OK;
}
