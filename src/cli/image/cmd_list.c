/* tessera image list */
#include <stdlib.h>
#include <string.h>

#include "cli/image/commands.h"
#include "cli/image/deleted.h"
#include "cli/image/fields.h"
#include "cli/image/images.h"
#include "cli/image/order.h"
#include "cli/image/project.h"
#include "cli/image/wrong_format.h"
#include "cli/login/connect.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/id.h"
#include "tessera/model/image_status.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/width.h"

struct filter {
    const char *text, *status, *format; /* NULL: any */
    json_t *fields;                     /* as of fields_take */
    bool all, pending, wrong, deleted;
    bool failed; /* of the queued images, only those whose import has failed */
    struct order order;
    int64_t limit;
};

/* The images that were chosen so far. */
struct choice {
    const struct filter *filter;
    char project[PROJECT_ID_TEXT]; /* the own one, for pending images */
    json_t *images;
    int64_t wanted; /* so many more may come from the list that is being read */
};

/* --- choosing ------------------------------------------------------------------------------- */

static void add_parameter(struct buf *path, const char *name, const char *value)
{
    if (value != NULL) {
        (void)buf_printf(path, "&%s=", name);
        (void)percent_encode(path, value, false);
    }
}

/* The API has no filter for a part of a name, and would take a property such as "limit" for a
 * parameter of its own. */
static bool matches(const struct filter *f, const json_t *image)
{
    const char *key;
    json_t *value;
    json_object_foreach(f->fields, key, value)
    {
        if (json_is_string(value) && !json_equal(value, json_object_get(image, key))) {
            return false;
        }
    }
    return (f->text == NULL || strcasestr(json_str_or(image, "name", ""), f->text) != NULL) &&
           (!f->failed || strcmp(images_condition(image), "failed") == 0) &&
           (!f->wrong || wrong_format(image).kind != DATA_UNREMARKABLE ||
            wrong_format_missing_bytes(image) > 0);
}

/* The API also lists a project's own images as pending, and all images for an administrator. */
static int check_pending(struct cli *cli, const json_t *image, const char *project, bool *out)
{
    char path[256];
    json_auto_t *member = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s/members/%.64s",
                   json_str_or(image, "id", ""), project);
    bool own = strcmp(json_str_or(image, "owner", ""), project) == 0;
    bool absent = own || cli_try(cli, "GET", path, NULL, NULL) == 404;
    int rv = absent ? CLI_OK : cli_call(cli, "GET", path, NULL, &member);
    *out = strcmp(json_str_or(member, "status", ""), "pending") == 0;
    return rv;
}

static int consider(struct cli *cli, json_t *image, void *arg)
{
    struct choice *c = arg;
    bool wanted = matches(c->filter, image);
    int rv = wanted && c->filter->pending ? check_pending(cli, image, c->project, &wanted) : CLI_OK;
    if (rv != CLI_OK || !wanted) {
        return rv;
    }
    (void)json_array_append(c->images, image);
    return --c->wanted > 0 ? CLI_OK : IMAGES_ENOUGH;
}

static int read_list(struct cli *cli, struct choice *c, bool hidden)
{
    const struct filter *f = c->filter;
    const char *usual = f->pending ? "shared" : f->all ? "all" : NULL;
    buf_auto_t path = {0};
    json_t *tag;
    size_t i;
    (void)buf_append_str(&path, "/v2/images?limit=1000");
    add_parameter(&path, "visibility", json_str_or(f->fields, "visibility", usual));
    add_parameter(&path, "member_status", f->pending ? "pending" : NULL);
    add_parameter(&path, "os_hidden", hidden ? "true" : NULL);
    add_parameter(&path, "owner", json_str(f->fields, "owner"));
    add_parameter(&path, "status", f->failed ? image_status_name(IMAGE_QUEUED) : f->status);
    add_parameter(&path, "disk_format", f->format);
    json_array_foreach(json_arr(f->fields, "tags"), i, tag)
    {
        add_parameter(&path, "tag", json_string_value(tag));
    }
    c->wanted = f->order.count == 0 ? f->limit : INT64_MAX; /* the API sends the newest first */
    return images_walk(cli, tsr_need(path.failed ? NULL : path.data), "images", consider, c);
}

static int choose(struct cli *cli, const struct filter *f, json_t *images)
{
    struct choice c = {.filter = f, .images = images};
    bool hidden = json_bool(f->fields, "os_hidden", false);
    int rv = fields_resolve(cli, f->fields);
    if (rv == CLI_OK && f->pending) {
        rv = project_own(cli, c.project);
    }
    if (rv == CLI_OK && !hidden) {
        rv = read_list(cli, &c, false);
    }
    return rv == CLI_OK && (hidden || f->all) ? read_list(cli, &c, true) : rv;
}

/* --- printing ------------------------------------------------------------------------------- */

static void print_wrong(const json_t *list)
{
    static const char *const titles[] = {"ID", "NAME", "FORMAT", "DATA IS", "WHAT MENDS IT!"};
    struct table *t = table_new(titles, array_len(titles));
    json_t *image;
    size_t i;
    json_array_foreach((json_t *)(uintptr_t)list, i, image)
    {
        char advice[160] = MISSING_ADVICE;
        const char *is =
            wrong_format_missing_bytes(image) > 0 ? "cut off" : wrong_format(image).name;
        if (wrong_format_missing_bytes(image) == 0) {
            wrong_format_advice(wrong_format(image), json_str_or(image, "id", "?"), advice);
        }
        const char *cells[] = {json_str(image, "id"), json_str(image, "name"),
                               json_str(image, "disk_format"), is, advice};
        table_row(t, cells);
    }
    table_print(t);
}

static const char *id_end(const json_t *image, size_t length)
{
    const char *id = json_str_or(image, "id", "");
    return strlen(id) > length ? id + strlen(id) - length : id;
}

/* The shortest end of the ids that tells the images apart. Their start would not, because it is the
 * time at which they were made. Each length begins behind a hyphen, or within the last group. */
static size_t short_id_length(const json_t *images)
{
    static const size_t lengths[] = {8, 12, 17, 22, 27};
    for (size_t n = 0; n < array_len(lengths); n++) {
        json_auto_t *seen = json_object();
        for (size_t i = 0; i < json_array_size(images); i++) {
            (void)json_set_bool(seen, id_end(json_array_get(images, i), lengths[n]), true);
        }
        if (json_object_size(seen) == json_array_size(images)) {
            return lengths[n];
        }
    }
    return UUID_TEXT;
}

/* Every command takes the end of an id, so ids yield their room on a narrow terminal. */
static size_t id_length(const json_t *images)
{
    enum { OTHER_COLUMNS = 73 };
    size_t screen = table_screen_width(), widest = 0;
    for (size_t i = 0; i < json_array_size(images); i++) {
        size_t width = text_width(json_str_or(json_array_get(images, i), "name", ""));
        widest = width > widest ? width : widest;
    }
    bool fits = screen == 0 || UUID_TEXT + widest + OTHER_COLUMNS <= screen;
    return fits ? UUID_TEXT : short_id_length(images);
}

/* A terminal gets the day alone, and at most a few columns of the owner. */
static void print_images(const json_t *images, const json_t *names)
{
    enum { DAY = 10, OWNER_WIDTH = 15 };
    static const char *const titles[] = {"ID",        "NAME",          "STATUS",   "SIZE",
                                         "FORMAT?\?", "VISIBILITY?\?", "CREATED?", "OWNER?"};
    struct table *t = table_new(titles, array_len(titles));
    size_t length = id_length(images);
    bool brief = table_screen_width() > 0;
    for (size_t i = 0; i < json_array_size(images); i++) {
        const json_t *image = json_array_get(images, i);
        const char *owner_id = json_str_or(image, "owner", "-");
        char size[32], created[TIME_TEXT];
        char_auto_t *owner = tsr_need(strdup(json_str_or(names, owner_id, owner_id)));
        format_bytes(json_int(image, "size", -1), size);
        (void)str_copy(created, brief ? DAY + 1 : sizeof(created),
                       json_str_or(image, "created_at", "-"));
        text_cut(owner, brief ? OWNER_WIDTH : SIZE_MAX);
        const char *cells[] = {id_end(image, length),
                               json_str(image, "name"),
                               images_condition(image),
                               size,
                               json_str(image, "disk_format"),
                               json_str(image, "visibility"),
                               created,
                               owner};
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
    static const struct order newest = {.count = 1, .keys = {{ORDER_CREATED, true}}};
    json_auto_t *names = NULL;
    if ((!cli->json && !f->wrong) || order_uses(&f->order, ORDER_OWNER)) {
        names = project_names(cli, images);
        add_offerers(cli, images, names);
    }
    if (f->order.count > 0 || (f->limit < INT64_MAX && f->all)) { /* hidden images came last */
        order_sort(f->order.count > 0 ? &f->order : &newest, names, images);
    }
    while ((int64_t)json_array_size(images) > f->limit) {
        (void)json_array_remove(images, json_array_size(images) - 1);
    }
    if (cli->json) {
        print_json(images);
    } else if (f->wrong) {
        print_wrong(images);
    } else {
        print_images(images, names);
    }
}

/* --- the command ---------------------------------------------------------------------------- */

/* The API answers a misspelled status with an empty list. It parses "in:a,b" itself. */
static bool check_status(const char *status)
{
    /* The first three are statuses of Glance, which no image has here. */
    static const char *const others[] = {"killed", "deleted", "pending_delete", "failed"};
    bool good = status == NULL || strchr(status, ':') != NULL ||
                image_status_find(status) != IMAGE_STATUS_UNKNOWN;
    for (size_t i = 0; i < array_len(others) && !good; i++) {
        good = strcmp(status, others[i]) == 0;
    }
    if (!good) {
        (void)fputs("tessera: --status takes queued, saving, uploading, importing, active, "
                    "deactivated or failed\n",
                    stderr);
    }
    return good;
}

static bool take_filter(struct cli *cli, struct filter *f)
{
    f->text = cli_option(cli, "--search");
    f->status = cli_option(cli, "--status");
    f->format = cli_option(cli, "--disk-format");
    if (!fields_take(cli, f->fields) || !check_status(f->status)) {
        return false;
    }
    const char *sort = cli_option(cli, "--sort"), *limit = cli_option(cli, "--limit");
    if (limit != NULL && str_to_i64(limit, 1, INT64_MAX, &f->limit) != 0) {
        (void)fputs("tessera: --limit takes a whole number from 1 on\n", stderr);
        return false;
    }
    f->failed = f->status != NULL && strcmp(f->status, "failed") == 0;
    f->deleted = cli_flag(cli, "--deleted");
    f->pending = cli_flag(cli, "--pending");
    f->wrong = cli_flag(cli, "--wrong-format");
    f->all = cli_flag(cli, "--all") || f->wrong; /* guests are still started from hidden images */
    if (f->deleted && (sort != NULL || f->pending || f->wrong)) {
        (void)fputs("tessera: --deleted does not go with --sort, --pending or --wrong-format\n",
                    stderr);
        return false;
    }
    return (sort == NULL || order_parse(sort, &f->order)) && cli->argc == 0;
}

/* The list of deleted images has no filters, so this does those of read_list. */
static bool matches_deleted(const struct filter *f, const json_t *image)
{
    const json_t *wanted = json_arr(f->fields, "tags"), *tags = json_arr(image, "tags");
    for (size_t i = 0; i < json_array_size(wanted); i++) {
        bool has = false;
        for (size_t k = 0; k < json_array_size(tags) && !has; k++) {
            has = json_equal(json_array_get(wanted, i), json_array_get(tags, k)) != 0;
        }
        if (!has) {
            return false;
        }
    }
    return matches(f, image) &&
           (json_bool(image, "os_hidden", false) || !json_bool(f->fields, "os_hidden", false)) &&
           (f->status == NULL || strcmp(f->status, json_str_or(image, "status", "")) == 0) &&
           (f->format == NULL || strcmp(f->format, json_str_or(image, "disk_format", "")) == 0);
}

static int list_deleted(struct cli *cli, const struct filter *f)
{
    json_auto_t *entries = json_array(), *chosen = json_array();
    int rv = fields_resolve(cli, f->fields);
    if (rv != CLI_OK || (rv = deleted_read_all(cli, entries)) != CLI_OK) {
        return rv;
    }
    for (size_t i = 0; i < json_array_size(entries); i++) {
        json_t *entry = json_array_get(entries, i);
        if ((int64_t)json_array_size(chosen) < f->limit &&
            matches_deleted(f, json_obj(entry, "image"))) {
            (void)json_array_append(chosen, entry);
        }
    }
    deleted_print(cli, chosen);
    return CLI_OK;
}

int cmd_image_list(struct cli *cli)
{
    json_auto_t *fields = json_object();
    json_auto_t *images = json_array();
    struct filter f = {.fields = fields, .limit = INT64_MAX};
    if (!take_filter(cli, &f)) {
        return CLI_USAGE;
    }
    int rv = cli_connect_image(cli);
    if (rv == CLI_OK && f.deleted) {
        return list_deleted(cli, &f);
    }
    if (rv != CLI_OK || (rv = choose(cli, &f, images)) != CLI_OK) {
        return rv;
    }
    print_list(cli, &f, images);
    return CLI_OK;
}
