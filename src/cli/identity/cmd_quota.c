/* tessera quota show [PROJECT] | set PROJECT|--default NAME=VALUE... */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/change.h"
#include "cli/identity/commands.h"
#include "cli/image/project.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

static const struct {
    const char *name, *usage, *unit;
} limits[] = {
    {"image_size_total", "size_bytes", "MiB"},     {"image_stage_total", "stage_bytes", "MiB"},
    {"image_count_total", "images", "images"},     {"image_count_uploading", "uploading", "images"},
    {"user_storage_quota", "size_bytes", "bytes"},
};

/* With an external Keystone there is only the id. The caller frees. */
static char *project_name(struct cli *cli, const char *id)
{
    char path[200];
    json_auto_t *answer = NULL;
    const json_t *own = json_obj(cli->conn.login, "project");
    if (strcmp(json_str_or(own, "id", ""), id) == 0) {
        return tsr_need(strdup(json_str_or(own, "name", id)));
    }
    (void)snprintf(path, sizeof(path), "/identity/v3/projects/%.100s", id);
    int status =
        strcmp(id, "default") == 0 ? 0 : connection_try(&cli->conn, "GET", path, NULL, &answer);
    return tsr_need(
        strdup(status == 200 ? json_str_or(json_obj(answer, "project"), "name", id) : id));
}

static void print_quota(struct cli *cli, const json_t *quota)
{
    char_auto_t *project = project_name(cli, json_str_or(quota, "project_id", "-"));
    static const char *const titles[] = {"PROJECT", "LIMIT", "VALUE", "UNIT", "SET", "USED"};
    struct table *t = table_new(titles, array_len(titles));
    for (size_t i = 0; i < array_len(limits); i++) {
        char value[32], used[32];
        int64_t limit = json_int(json_obj(quota, "limits"), limits[i].name, -1);
        int64_t have = json_int(json_obj(quota, "usage"), limits[i].usage, -1);
        bool own = json_object_get(json_obj(quota, "own"), limits[i].name) != NULL;
        (void)snprintf(value, sizeof(value), "%lld", (long long)limit);
        if (strcmp(limits[i].unit, "images") == 0) {
            (void)snprintf(used, sizeof(used), "%lld", (long long)have);
        } else {
            format_bytes(have, used);
        }
        const char *cells[] = {project,
                               limits[i].name,
                               limit < 0 ? "none" : value,
                               limits[i].unit,
                               own ? "here" : "by default",
                               have < 0 ? "" : used};
        table_row(t, cells);
    }
    table_print(t);
}

/* The caller frees. */
static char *path_of(const char *project)
{
    char_auto_t *name = connection_encode(project);
    char *path = NULL;
    tsr_assert(asprintf(&path, "/v1/quotas/%s", name) >= 0);
    return path;
}

/* In the API, "default" stands for the limits of all projects. */
static int check_unambiguous(const struct cli *cli, const char *word)
{
    if (strcmp(word, "default") != 0 || !project_is_found(cli, word)) {
        return CLI_OK;
    }
    (void)fputs("tessera: default is also the name of a project. Give that project's ID. The "
                "default limits are set with --default, and shown without a name\n",
                stderr);
    return CLI_REFUSED;
}

/* Whether the caller means the project of the login, and may not see the quotas of others. */
static bool sees_only_own(struct cli *cli)
{
    const json_t *own = json_obj(cli->conn.login, "project");
    bool meant = cli->argc == 0 || strcmp(cli->argv[0], json_str_or(own, "id", "")) == 0 ||
                 strcmp(cli->argv[0], json_str_or(own, "name", "")) == 0;
    return meant && cli->conn.token != NULL &&
           connection_try(&cli->conn, "GET", "/v1/quotas/default", NULL, NULL) == 403;
}

/* @project NULL: that of the login. */
static int show_one(struct cli *cli, const char *project)
{
    json_auto_t *answer = NULL;
    char_auto_t *path = project != NULL ? path_of(project) : tsr_need(strdup("/v1/quota"));
    int rv = cli_call(cli, "GET", path, NULL, &answer);
    if (rv == CLI_OK && cli->json) {
        json_auto_t *shown =
            json_pack(project == NULL && cli->argc == 0 ? "[O?]" : "O?", json_obj(answer, "quota"));
        print_json(shown); /* without PROJECT it is a list, whoever asks */
    } else if (rv == CLI_OK) {
        print_quota(cli, json_obj(answer, "quota"));
    }
    return rv;
}

/* The images of a deleted project still count under its id. */
static int show_named(struct cli *cli, const char *word)
{
    char id[PROJECT_ID_TEXT];
    int rv = project_has_form_of_id(word) ? project_resolve_former(cli, word, id)
                                          : check_unambiguous(cli, word);
    return rv == CLI_OK ? show_one(cli, word) : rv;
}

int cmd_quota_show(struct cli *cli)
{
    json_auto_t *answer = NULL;
    json_t *quota;
    size_t i;
    if (cli->argc > 1) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv == CLI_OK && sees_only_own(cli)) {
        return show_one(cli, NULL);
    }
    if (rv != CLI_OK) {
        return rv;
    }
    if (cli->argc == 1) {
        return show_named(cli, cli->argv[0]);
    }
    rv = cli_call(cli, "GET", "/v1/quotas", NULL, &answer);
    if (rv == CLI_OK && cli->json) {
        print_json(json_arr(answer, "quotas"));
    } else if (rv == CLI_OK) {
        json_array_foreach(json_arr(answer, "quotas"), i, quota)
        {
            print_quota(cli, quota);
        }
    }
    return rv;
}

/* A plain number is in the limit's own unit. */
static bool parse_value(const char *name, const char *text, int64_t *out)
{
    const char *unit = "bytes"; /* the host refuses a name that it does not know */
    for (size_t i = 0; i < array_len(limits); i++) {
        unit = strcmp(limits[i].name, name) == 0 ? limits[i].unit : unit;
    }
    bool is_size = strcmp(unit, "images") != 0;
    int64_t unit_bytes = strcmp(unit, "MiB") == 0 ? 1 << 20 : 1;
    if (str_to_i64(text, -1, INT64_MAX, out) == 0) {
        return true;
    }
    if (!is_size || str_to_size(text, out) != 0) {
        (void)fprintf(stderr, "tessera: %s takes a whole number%s or -1 for no limit, not %s\n",
                      name, is_size ? ", a size like 500M or 10G," : "", text);
        return false;
    }
    if (*out % unit_bytes != 0) {
        (void)fprintf(stderr, "tessera: %s counts whole MiB, so it cannot be %s\n", name, text);
        return false;
    }
    *out /= unit_bytes;
    return true;
}

/* "NAME=VALUE" into @out; nothing after "=": null. */
static bool take_limit(const char *word, json_t *out)
{
    const char *eq = strchr(word, '=');
    int64_t value = 0;
    if (eq == NULL || eq == word) {
        return false;
    }
    char name[64];
    (void)snprintf(name, sizeof(name), "%.*s", (int)(eq - word), word);
    if (eq[1] != 0 && !parse_value(name, eq + 1, &value)) {
        return false;
    }
    return json_object_set_new(out, name, eq[1] != 0 ? json_integer(value) : json_null()) == 0;
}

/* The limits of a deleted project can still be removed. */
static int find_project(struct cli *cli, const char *word, json_t *given,
                        char id_out[PROJECT_ID_TEXT])
{
    const char *name;
    json_t *value;
    bool only_removes = true;
    (void)str_copy(id_out, PROJECT_ID_TEXT, word);
    if (!project_has_form_of_id(word)) {
        return check_unambiguous(cli, word); /* the host looks a name up */
    }
    json_object_foreach(given, name, value)
    {
        only_removes = only_removes && json_is_null(value);
    }
    return only_removes ? project_resolve_former(cli, word, id_out)
                        : project_resolve(cli, word, id_out);
}

int cmd_quota_set(struct cli *cli)
{
    bool all = cli_flag(cli, "--default");
    int first = all ? 0 : 1;
    if (cli->argc <= first) {
        return CLI_USAGE;
    }
    json_t *given = json_object();
    json_auto_t *body = json_pack("{s:o}", "limits", given);
    for (int i = first; i < cli->argc; i++) {
        if (!take_limit(cli->argv[i], given)) {
            return CLI_USAGE;
        }
    }
    char project[PROJECT_ID_TEXT] = "default";
    int rv = cli_connect(cli);
    if (rv != CLI_OK ||
        (!all && (rv = find_project(cli, cli->argv[0], given, project)) != CLI_OK)) {
        return rv;
    }
    char_auto_t *path = path_of(project);
    rv = change_send(
        cli, &(struct change_request){"the quota of", project, "set", "PUT", path, body}, NULL);
    return rv == CLI_OK ? show_one(cli, project) : rv;
}
