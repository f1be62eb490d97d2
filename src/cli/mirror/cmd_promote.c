/* tessera mirror list and tessera mirror promote. Neither needs the source. */
#include <stdio.h>
#include <string.h>

#include "cli/login/connect.h"
#include "cli/migrate/state.h"
#include "cli/mirror/commands.h"
#include "cli/mirror/mirror.h"
#include "cli/terminal/confirm.h"
#include "cli/terminal/meter.h"
#include "tessera/base/assert.h"
#include "tessera/base/image_status.h"
#include "tessera/base/str.h"

static void collect(void *arg, const json_t *mark)
{
    if (!json_bool(mark, "promoted", false)) {
        (void)json_array_append(arg, (json_t *)(uintptr_t)mark);
    }
}

static int read_marks(struct cli *cli, json_t *marks)
{
    struct site site;
    struct err err = {0};
    if (connect_site(&site, cli, &err) != 0) {
        return migration_say(&err);
    }
    site.name = "this cluster";
    site_link_auto_t link = site_link_new(&site);
    return mirror_each_mark(&link, collect, marks, &err) == 0 ? CLI_OK : migration_say(&err);
}

static const char *state_of(const json_t *mark, char *memory, size_t room)
{
    const char *gone = json_str(mark, "gone");
    if (gone == NULL) {
        return json_bool(mark, "whole", false) ? "copied" : "no data yet";
    }
    if (strcmp(gone, "deleted") != 0) {
        return "deletion pending at the source";
    }
    char age[32];
    format_duration((uint64_t)json_int(mark, "gone_ms", 0) / 1000, age);
    (void)snprintf(memory, room, "deleted at the source, noted %s ago", age);
    return memory;
}

int cmd_mirror_list(struct cli *cli)
{
    static const char *const titles[] = {"ID", "NAME", "STATUS", "SOURCE?", "MIRROR!"};
    json_auto_t *marks = json_array();
    int rv = cli->argc == 0 ? cli_connect(cli) : CLI_USAGE;
    if (rv != CLI_OK || (rv = read_marks(cli, marks)) != CLI_OK) {
        return rv;
    }
    if (cli->json) {
        json_auto_t *out = json_pack("{s:O}", "images", marks);
        print_json(out);
        return CLI_OK;
    }
    struct table *t = table_new(titles, array_len(titles));
    for (size_t n = 0; n < json_array_size(marks); n++) {
        const json_t *mark = json_array_get(marks, n);
        char state[80];
        const char *cells[] = {json_str(mark, "id"), json_str(mark, "name"),
                               json_str(mark, "status"), json_str(mark, "from"),
                               state_of(mark, state, sizeof(state))};
        table_row(t, cells);
    }
    table_print(t);
    return CLI_OK;
}

/* --- promoting ------------------------------------------------------------------------------ */

static bool has_mark(const json_t *marks, const char *id)
{
    for (size_t n = 0; n < json_array_size(marks); n++) {
        if (strcmp(json_str_or(json_array_get(marks, n), "id", ""), id) == 0) {
            return true;
        }
    }
    return false;
}

/* Finds all images first, so that a mistyped name promotes none. */
static int read_named(struct cli *cli, json_t *marks)
{
    for (int n = 0; n < cli->argc; n++) {
        char id[CLI_IMAGE_ID], path[128];
        json_auto_t *answer = NULL;
        int rv = cli_find_image(cli, cli->argv[n], id);
        if (rv != CLI_OK) {
            return rv;
        }
        (void)snprintf(path, sizeof(path), "/v1/mirror/images/%s", id);
        rv = cli_call(cli, "GET", path, NULL, &answer);
        if (rv != CLI_OK) {
            return rv;
        }
        if (json_obj(answer, "mark") == NULL) {
            (void)fprintf(stderr, "tessera: this cluster has no mirrored image %s\n", id);
            return CLI_FAILED;
        }
        if (!has_mark(marks, id)) {
            collect(marks, json_obj(answer, "mark"));
        }
    }
    return CLI_OK;
}

/* The way back asks whether the source was restored since. If this fails, it assumes so. */
static void record_generation(struct cli *cli, const json_t *mark)
{
    const char *generation = json_str_or(mark, "generation", "");
    char path[128];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/v1/merge-bases/%.64s", json_str_or(mark, "id", ""));
    if (generation[0] != '\0') {
        (void)cli_try(cli, "GET", path, NULL, &answer);
    }
    json_t *record = json_obj(answer, "merge_base");
    if (json_bool(record, "promoted", false)) {
        json_set_str(json_obj(record, "image"), STATE_GENERATION, generation);
        (void)cli_call(cli, "PUT", path, record, NULL);
    }
}

/* Adds the ids to @result, and to its lists of those that users cannot download yet. */
static int promote_each(struct cli *cli, const json_t *marks, json_t *result)
{
    for (size_t n = 0; n < json_array_size(marks); n++) {
        const json_t *mark = json_array_get(marks, n);
        json_t *id = json_object_get(mark, "id");
        char path[128];
        (void)snprintf(path, sizeof(path), "/v1/mirror/images/%.64s", json_str_or(mark, "id", ""));
        int rv = cli_call(cli, "DELETE", path, NULL, NULL);
        if (rv != CLI_OK) {
            return rv;
        }
        (void)json_array_append(json_arr(result, "promoted"), id);
        record_generation(cli, mark);
        /* A full quota must not hold up a failover. */
        if (json_str(mark, "gone") != NULL &&
            mirror_restore_owner(cli, json_string_value(id)) != CLI_OK) {
            (void)fprintf(
                stderr, "tessera: %s may have no owner; its property %s then names the last one\n",
                json_string_value(id), mirror_former_owner);
        }
        if (!metadata_has_data(mark)) {
            (void)json_array_append(json_arr(result, "without_data"), id);
        } else if (image_status_in(mark, IMAGE_DEACTIVATED) || !json_bool(mark, "whole", false)) {
            (void)json_array_append(json_arr(result, "deactivated"), id);
        }
    }
    return CLI_OK;
}

static void print_promoted(const json_t *result)
{
    char images[COUNT_TEXT];
    const json_t *deactivated = json_arr(result, "deactivated");
    const json_t *empty = json_arr(result, "without_data");
    printf("Promoted %s.\n",
           str_count(images, (int64_t)json_array_size(json_arr(result, "promoted")), "image"));
    for (size_t n = 0; n < json_array_size(deactivated); n++) {
        printf("%s is deactivated.\n", json_string_value(json_array_get(deactivated, n)));
    }
    for (size_t n = 0; n < json_array_size(empty); n++) {
        printf("%s has no data.\n", json_string_value(json_array_get(empty, n)));
    }
}

/* After a failover, only the status can say whose images have no owner here. */
static void warn_unpaired(struct cli *cli)
{
    json_auto_t *status = NULL;
    json_t *warning;
    size_t i;
    (void)cli_try(cli, "GET", "/v1/status", NULL, &status);
    json_array_foreach(json_arr(status, "warnings"), i, warning)
    {
        if (strcmp(json_str_or(warning, "code", ""), "OWNERS_UNPAIRED") == 0) {
            (void)fprintf(stderr, "tessera: warning: %s. %s\n", json_str_or(warning, "text", ""),
                          json_str_or(warning, "remedy", ""));
        }
    }
}

int cmd_mirror_promote(struct cli *cli)
{
    char text[160], images[COUNT_TEXT];
    bool all = cli_flag(cli, "--all"), yes = cli_flag(cli, "--yes");
    json_auto_t *marks = json_array();
    json_auto_t *result = json_pack("{s:[],s:[],s:[]}", "promoted", "deactivated", "without_data");
    int rv = all == (cli->argc == 0) ? cli_connect(cli) : CLI_USAGE;
    if (rv != CLI_OK || (rv = all ? read_marks(cli, marks) : read_named(cli, marks)) != CLI_OK) {
        return rv;
    }
    (void)snprintf(text, sizeof(text), "%s will stop following the source.",
                   str_count(images, (int64_t)json_array_size(marks), "image"));
    if (all && json_array_size(marks) > 0 && (rv = cli_confirm_loss(yes, text)) != CLI_OK) {
        return rv;
    }
    rv = promote_each(cli, marks, result);
    if (cli->json) {
        print_json(result);
    } else if (!cli->quiet) {
        print_promoted(result);
        warn_unpaired(cli);
    }
    return rv;
}
