/* tessera config list | get | set: settings of the whole cluster. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cluster/commands.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

static char *value_text(const json_t *value)
{
    char *text =
        tsr_need(json_is_string(value) ? strdup(json_string_value(value)) : json_text(value, NULL));
    return text;
}

int cmd_config_list(struct cli *cli)
{
    static const char *const titles[] = {"SETTING", "VALUE", "SET", "IN THE FILE"};
    json_auto_t *answer = NULL;
    json_t *s;
    size_t i;
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = cli_call(cli, "GET", "/v1/settings", NULL, &answer);
    if (rv != CLI_OK) {
        return rv;
    }
    if (cli->json) {
        print_json(json_arr(answer, "settings"));
    } else {
        struct table *t = table_new(titles, array_len(titles));
        json_array_foreach(json_arr(answer, "settings"), i, s)
        {
            char_auto_t *value = value_text(json_object_get(s, "value"));
            char_auto_t *file = value_text(json_object_get(s, "file_value"));
            const char *cells[] = {json_str(s, "name"), value,
                                   json_bool(s, "set", false) ? "for the cluster" : "by the hosts",
                                   file};
            table_row(t, cells);
        }
        table_print(t);
    }
    return rv;
}

int cmd_config_get(struct cli *cli)
{
    json_auto_t *answer = NULL;
    json_t *s, *found = NULL;
    size_t i;
    if (cli->argc != 1) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = cli_call(cli, "GET", "/v1/settings", NULL, &answer);
    if (rv != CLI_OK) {
        return rv;
    }
    json_array_foreach(json_arr(answer, "settings"), i, s)
    {
        found = strcmp(json_str_or(s, "name", ""), cli->argv[0]) == 0 ? s : found;
    }
    if (found == NULL) {
        (void)fprintf(stderr, "tessera: the cluster has no setting %s\n", cli->argv[0]);
        rv = CLI_REFUSED;
    } else if (cli->json) {
        print_json(found);
    } else {
        char_auto_t *value = value_text(json_object_get(found, "value"));
        (void)puts(value);
    }
    return rv;
}

/* Without a value, what the hosts' files say counts again. */
int cmd_config_set(struct cli *cli)
{
    int64_t number = 0;
    if (cli->argc != 1 && cli->argc != 2) {
        return CLI_USAGE;
    }
    bool whole = cli->argc == 2 && str_to_i64(cli->argv[1], INT64_MIN, INT64_MAX, &number) == 0;
    json_t *value = cli->argc == 1 ? json_null()
                    : whole        ? json_integer((json_int_t)number)
                                   : json_string(cli->argv[1]);
    json_auto_t *body = tsr_need(json_pack("{s:o}", "value", value));
    char_auto_t *name = cli_encode(cli->argv[0]), *path = NULL;
    tsr_assert(asprintf(&path, "/v1/settings/%s", name) >= 0);
    int rv = cli_connect(cli);
    return rv == CLI_OK ? cli_call(cli, "PUT", path, body, NULL) : rv;
}
