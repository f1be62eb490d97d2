/* tessera image list */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/image/commands.h"
#include "cli/image/deleted.h"
#include "cli/image/faults.h"
#include "cli/image/filter.h"
#include "cli/image/images.h"
#include "cli/image/order.h"
#include "cli/image/project.h"
#include "cli/image/short_id.h"
#include "cli/image/wrong_format.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/width.h"

enum { OTHER_COLUMNS = 73 }; /* the width of a list without ids and names */
enum { STATUS_TEXT = 64 };

/* --- printing ------------------------------------------------------------------------------- */

static void print_wrong(struct cli *cli, const json_t *list)
{
    static const char *const titles[] = {"ID", "NAME", "FORMAT", "DATA IS", "WHAT MENDS IT!"};
    struct format_offer offer = {.cli = cli};
    struct table *t = table_new(titles, array_len(titles));
    json_t *image;
    size_t i;
    json_array_foreach((json_t *)(uintptr_t)list, i, image)
    {
        char advice[160] = MISSING_ADVICE;
        const char *is =
            wrong_format_missing_bytes(image) > 0 ? "cut off" : wrong_format(image).name;
        if (wrong_format_missing_bytes(image) == 0) {
            wrong_format_advice(wrong_format(image), json_str_or(image, "id", "?"), &offer, advice);
        }
        const char *cells[] = {json_str(image, "id"), json_str(image, "name"),
                               json_str(image, "disk_format"), is, advice};
        table_row(t, cells);
    }
    table_print(t);
}

/* Nova gives all backups of a server one name, and may make several on one day. Returns whether the
 * images differ in their names, or in the first @length characters of their times. */
static bool are_distinct(const json_t *images, int length)
{
    json_auto_t *seen = json_object();
    for (size_t i = 0; i < json_array_size(images); i++) {
        const json_t *image = json_array_get(images, i);
        json_auto_t *key = json_sprintf("%.*s %s", length, json_str_or(image, "created_at", ""),
                                        json_str_or(image, "name", ""));
        (void)json_set_bool(seen, json_string_value(key), true);
    }
    return json_object_size(seen) == json_array_size(images);
}

/* Scripts compare the column STATUS with the words of the Image API, so only a terminal gets more.
 * It has the mark of a hidden image, because a narrow terminal leaves VISIBILITY out. */
static void format_status(const json_t *image, const json_t *faults, char out[STATUS_TEXT])
{
    const struct fault_words *fault = faults_find(faults, image);
    bool marked = json_bool(image, "os_hidden", false) && isatty(STDOUT_FILENO) == 1;
    (void)snprintf(out, STATUS_TEXT, "%s%s", fault != NULL ? fault->mark : images_condition(image),
                   marked ? ", hidden" : "");
}

/* A terminal gets the day alone if that is enough, and at most a few columns of the owner. */
static void print_images(const json_t *images, const json_t *names, const json_t *faults)
{
    enum { DAY = 10, OWNER_WIDTH = 15 };
    const char *time_title = are_distinct(images, 0) ? "CREATED?" : "CREATED";
    const char *const titles[] = {"ID",        "NAME",          "STATUS",   "SIZE",
                                  "FORMAT?\?", "VISIBILITY?\?", time_title, "OWNER?"};
    struct table *t = table_new(titles, array_len(titles));
    size_t length = short_id_length(images, OTHER_COLUMNS);
    bool brief = table_screen_width() > 0, by_day = brief && are_distinct(images, DAY);
    for (size_t i = 0; i < json_array_size(images); i++) {
        const json_t *image = json_array_get(images, i);
        const char *owner_id = json_str_or(image, "owner", "-");
        char size[32], created[TIME_TEXT], status[STATUS_TEXT];
        char_auto_t *owner = tsr_need(strdup(json_str_or(names, owner_id, owner_id)));
        format_bytes(json_int(image, "size", -1), size);
        format_status(image, faults, status);
        (void)str_copy(created, by_day ? DAY + 1 : sizeof(created),
                       json_str_or(image, "created_at", "-"));
        text_cut(owner, brief ? OWNER_WIDTH : SIZE_MAX);
        const char *cells[] = {
            short_id_end(image, length),    json_str(image, "name"),       status,  size,
            json_str(image, "disk_format"), json_str(image, "visibility"), created, owner};
        table_row(t, cells);
    }
    table_print(t);
}

static void print_deleted(struct cli *cli, const json_t *entries)
{
    static const char *const titles[] = {"ID",          "NAME",   "SIZE",   "DELETED?\?",
                                         "KEPT UNTIL?", "OWNER?", "CREATED"};
    if (json_array_size(entries) == 0 && deleted_delay(cli) == 0) {
        (void)fputs("tessera: this cluster keeps no deleted images, because the setting "
                    "delete_delay is off\n",
                    stderr);
    }
    if (cli->json) {
        print_json(entries);
        return;
    }
    json_auto_t *images = json_array();
    for (size_t i = 0; i < json_array_size(entries); i++) {
        (void)json_array_append(images, json_obj(json_array_get(entries, i), "image"));
    }
    json_auto_t *names = project_names(cli, images);
    size_t length = short_id_length(images, OTHER_COLUMNS);
    bool terminal = table_screen_width() > 0;
    struct table *t = table_new(titles, array_len(titles) - (terminal ? 0 : 1));
    for (size_t i = 0; i < json_array_size(entries); i++) {
        const json_t *entry = json_array_get(entries, i), *image = json_obj(entry, "image");
        const char *owner = json_str_or(image, "owner", "-");
        char size[32];
        format_bytes(json_int(image, "size", -1), size);
        const char *cells[] = {short_id_end(image, length),
                               json_str(image, "name"),
                               size,
                               json_str(entry, "deleted_at"),
                               json_str(entry, "purge_at"),
                               json_str_or(names, owner, owner),
                               json_str(image, "created_at")};
        table_row(t, cells);
    }
    table_print(t);
}

/* A project may not look up another one, but learns the name of one that offers an image. */
static void add_offerers(struct cli *cli, const json_t *images, json_t *names)
{
    for (size_t i = 0; i < json_array_size(images); i++) {
        const json_t *image = json_array_get(images, i);
        const char *owner = json_str(image, "owner");
        if (owner != NULL && json_object_get(names, owner) == NULL &&
            strcmp(json_str_or(image, "visibility", ""), "shared") == 0) {
            json_auto_t *about = images_about(cli, image);
            (void)json_set_str(names, owner, json_str(about, "owner_name"));
        }
    }
}

static void print_list(struct cli *cli, const struct filter *f, json_t *images)
{
    json_auto_t *names = NULL;
    if ((!cli->json && !f->wrong) || order_uses(&f->order, ORDER_OWNER)) {
        names = project_names(cli, images);
        add_offerers(cli, images, names);
    }
    filter_arrange(f, names, images);
    if (cli->json) {
        print_json(images);
    } else if (f->wrong) {
        print_wrong(cli, images);
    } else {
        json_auto_t *faults = isatty(STDOUT_FILENO) == 1 ? faults_read(cli, NULL) : NULL;
        print_images(images, names, faults);
        faults_mention_unnamed(faults);
    }
}

/* --- the command ---------------------------------------------------------------------------- */

static int list_deleted(struct cli *cli, const struct filter *f)
{
    json_auto_t *entries = json_array();
    int rv = filter_choose_deleted(cli, f, entries);
    if (rv == CLI_OK) {
        print_deleted(cli, entries);
    }
    return rv;
}

/* People take the list of an owner or a member for all that the project has. */
static int mention_skipped(struct cli *cli, const struct filter *f, const json_t *images)
{
    json_auto_t *skipped = json_array();
    char count[COUNT_TEXT];
    bool of_project = json_str(f->fields, "owner") != NULL || f->member != NULL;
    bool wanted = of_project && f->limit == INT64_MAX;
    int rv = wanted ? filter_choose_skipped(cli, f, images, skipped) : CLI_OK;
    if (json_array_size(skipped) > 0) {
        (void)fprintf(stderr, "tessera: --all also shows %s: %s\n",
                      f->member != NULL ? "the hidden images that are shared with that project"
                                        : "that project's hidden and community images",
                      str_count(count, (int64_t)json_array_size(skipped), "more image"));
    }
    return rv;
}

static bool conflicts_with_member(const struct filter *f)
{
    const char *visibility = json_str_or(f->fields, "visibility", "shared");
    char flag[32];
    (void)snprintf(flag, sizeof(flag), "--%s", visibility);
    return cli_excludes(f->deleted, "--shared-with", "--deleted") ||
           cli_excludes(f->pending, "--shared-with", "--pending") ||
           cli_excludes(strcmp(visibility, "shared") != 0, "--shared-with", flag);
}

int cmd_image_list(struct cli *cli)
{
    json_auto_t *fields = json_object();
    json_auto_t *images = json_array();
    in_use_auto_t use = {0};
    struct filter f;
    char member_id[PROJECT_ID_TEXT];
    const char *member = cli_option(cli, "--shared-with");
    if (!filter_take(cli, fields, &use, &f) || cli->argc != 0 ||
        (member != NULL && conflicts_with_member(&f))) {
        return CLI_USAGE;
    }
    int rv = cli_connect_image(cli);
    if (rv == CLI_OK && member != NULL) {
        rv = project_resolve_former(cli, member, member_id);
        f.member = member_id;
    }
    if (rv == CLI_OK && f.deleted) {
        return list_deleted(cli, &f);
    }
    if (rv != CLI_OK || (rv = filter_choose(cli, &f, images)) != CLI_OK) {
        return rv;
    }
    print_list(cli, &f, images);
    return mention_skipped(cli, &f, images);
}
