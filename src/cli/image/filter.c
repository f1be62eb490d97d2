#include "cli/image/filter.h"

#include <string.h>
#include <time.h>

#include "cli/image/deleted.h"
#include "cli/image/fields.h"
#include "cli/image/filter_query.h"
#include "cli/image/images.h"
#include "cli/image/kind.h"
#include "cli/image/project.h"
#include "cli/image/wrong_format.h"
#include "tessera/base/assert.h"
#include "tessera/base/letter_case.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/duration.h"
#include "tessera/model/image_status.h"

/* The images that were chosen so far. */
struct choice {
    const struct filter *filter;
    char project[PROJECT_ID_TEXT]; /* the own one, for pending images */
    bool asks_members;             /* the service cannot list what a project was given */
    json_t *images;
    int64_t wanted; /* so many more may come from the list that is being read */
};

/* --- choosing ------------------------------------------------------------------------------- */

/* The service has applied only what it understands (filter_query.h). */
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
    return !f->impossible &&
           (f->text == NULL || letter_case_contains(json_str_or(image, "name", ""), f->text)) &&
           (f->kind == NULL || kind_of_image(image) == kind_named(f->kind)) &&
           (!f->failed || strcmp(images_condition(image), "failed") == 0) &&
           (!f->wrong || wrong_format(image).kind != DATA_UNREMARKABLE ||
            wrong_format_missing_bytes(image) > 0);
}

static bool is_old_enough(const struct filter *f, const json_t *record, const char *key)
{
    int64_t us;
    return f->age == NULL ||
           (time_parse(json_str_or(record, key, ""), &us) == 0 && us / 1000 <= f->newest_ms);
}

/* Whether @project is a member with @status, or for NULL with any. */
static int check_member(struct cli *cli, const json_t *image, const char *project,
                        const char *status, bool *out)
{
    char path[256];
    json_auto_t *member = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s/members/%.64s",
                   json_str_or(image, "id", ""), project);
    bool absent = connection_try(&cli->conn, "GET", path, NULL, NULL) == 404;
    int rv = absent ? CLI_OK : cli_call(cli, "GET", path, NULL, &member);
    *out = member != NULL &&
           (status == NULL || strcmp(json_str_or(member, "status", ""), status) == 0);
    return rv;
}

static int consider(struct cli *cli, json_t *image, void *arg)
{
    struct choice *c = arg;
    bool wanted = matches(c->filter, image) && is_old_enough(c->filter, image, "created_at");
    int rv = CLI_OK;
    /* The API also lists a project's own images as pending, and all images for an administrator. */
    if (wanted && c->filter->pending) {
        wanted = strcmp(json_str_or(image, "owner", ""), c->project) != 0;
        rv = wanted ? check_member(cli, image, c->project, "pending", &wanted) : CLI_OK;
    } else if (wanted && c->asks_members) {
        rv = check_member(cli, image, c->filter->member, NULL, &wanted);
    }
    if (rv != CLI_OK || !wanted) {
        return rv;
    }
    (void)json_array_append(c->images, image);
    return --c->wanted > 0 ? CLI_OK : IMAGES_ENOUGH;
}

/* Returns the visibility that lists what @member was given. NULL: the service refuses it, as Glance
 * does, and has to be asked about each shared image. */
static json_t *offered_to(struct cli *cli, const char *member)
{
    static const char probe[] = "/v2/images?limit=0&visibility=offered:any";
    bool refused = connection_try(&cli->conn, "GET", probe, NULL, NULL) == 400;
    return refused ? NULL : tsr_need(json_sprintf("offered:%s", member));
}

static int read_list(struct cli *cli, struct choice *c, bool hidden)
{
    const struct filter *f = c->filter;
    /* The versions of one project's names include its community images, whoever asks. */
    bool takes_all = f->all || (json_str(f->fields, "owner") != NULL &&
                                (json_str(f->fields, "name") != NULL || f->keep > 0));
    const char *usual = f->pending || f->member != NULL ? "shared" : takes_all ? "all" : NULL;
    json_auto_t *offered = f->member != NULL ? offered_to(cli, f->member) : NULL;
    const char *visibility =
        offered != NULL ? json_string_value(offered) : json_str_or(f->fields, "visibility", usual);
    char_auto_t *path = filter_query_path(f, visibility, hidden);
    c->asks_members = f->member != NULL && offered == NULL;
    /* The API sends the newest first. */
    c->wanted = f->order.count == 0 && !f->unused ? f->limit : INT64_MAX;
    return images_walk(cli, path, "images", consider, c);
}

static bool is_needed(const struct filter *f, const json_t *image)
{
    return f->unused && in_use_has(f->use, image);
}

static int drop_needed(struct cli *cli, const struct filter *f, json_t *images)
{
    int rv = in_use_require(cli, f->use);
    for (size_t n = 0; n < json_array_size(images) && rv == CLI_OK; n++) {
        rv = in_use_require_for(f->use, json_array_get(images, n), stderr);
    }
    for (size_t n = json_array_size(images); n-- > 0;) {
        if (rv != CLI_OK || is_needed(f, json_array_get(images, n))) {
            (void)json_array_remove(images, n);
        }
    }
    return rv;
}

int filter_choose(struct cli *cli, const struct filter *f, json_t *images)
{
    struct choice c = {.filter = f, .images = images};
    bool hidden = json_bool(f->fields, "os_hidden", false);
    int rv = fields_resolve_filter(cli, f->fields);
    if (rv == CLI_OK && f->pending) {
        rv = project_own(cli, c.project);
    }
    if (rv == CLI_OK && !hidden) {
        rv = read_list(cli, &c, false);
    }
    if (rv == CLI_OK && (hidden || f->all)) {
        rv = read_list(cli, &c, true);
    }
    return rv == CLI_OK && f->unused ? drop_needed(cli, f, images) : rv;
}

/* A list has the community images of the caller's own project, and those of others only on request.
 * Where the limit has cut it short, an absent image says nothing. */
static bool is_skipped(const struct filter *f, const json_t *chosen_ids, const json_t *image)
{
    bool whole = (int64_t)json_object_size(chosen_ids) < f->limit;
    if (json_object_get(chosen_ids, json_str_or(image, "id", "")) != NULL || is_needed(f, image)) {
        return false;
    }
    if (json_bool(image, "os_hidden", false) && !json_bool(f->fields, "os_hidden", false)) {
        return true;
    }
    return whole && json_str(f->fields, "visibility") == NULL &&
           strcmp(json_str_or(image, "visibility", ""), "community") == 0;
}

int filter_choose_skipped(struct cli *cli, const struct filter *f, const json_t *chosen,
                          json_t *skipped)
{
    if (f->all || f->deleted || f->pending) {
        return CLI_OK;
    }
    json_auto_t *chosen_ids = tsr_need(json_object()), *all = tsr_need(json_array());
    struct filter wider = *f;
    wider.all = true;
    wider.limit = INT64_MAX;
    struct choice c = {.filter = &wider, .images = all};
    int rv = json_bool(f->fields, "os_hidden", false) ? CLI_OK : read_list(cli, &c, false);
    if (rv != CLI_OK || (rv = read_list(cli, &c, true)) != CLI_OK) {
        return rv;
    }
    for (size_t n = 0; n < json_array_size(chosen); n++) {
        (void)json_set_bool(chosen_ids, json_str_or(json_array_get(chosen, n), "id", ""), true);
    }
    for (size_t n = 0; n < json_array_size(all); n++) {
        if (is_skipped(f, chosen_ids, json_array_get(all, n))) {
            (void)json_array_append(skipped, json_array_get(all, n));
        }
    }
    return CLI_OK;
}

void filter_sort(const struct filter *f, const json_t *names, json_t *images)
{
    static const struct order newest = {.count = 1, .keys = {{ORDER_CREATED, true}}};
    if (f->order.count > 0 || f->all) { /* hidden images came last */
        order_sort(f->order.count > 0 ? &f->order : &newest, names, images);
    }
}

void filter_arrange(const struct filter *f, const json_t *names, json_t *images)
{
    filter_sort(f, names, images);
    while ((int64_t)json_array_size(images) > f->limit) {
        (void)json_array_remove(images, json_array_size(images) - 1);
    }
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
    return matches(f, image) && !is_needed(f, image) &&
           (json_bool(image, "os_hidden", false) || !json_bool(f->fields, "os_hidden", false)) &&
           (f->status == NULL || strcmp(f->status, json_str_or(image, "status", "")) == 0) &&
           (f->format == NULL || strcmp(f->format, json_str_or(image, "disk_format", "")) == 0);
}

int filter_choose_deleted(struct cli *cli, const struct filter *f, json_t *chosen)
{
    json_auto_t *entries = json_array();
    int rv = fields_resolve_filter(cli, f->fields);
    if (rv != CLI_OK || (rv = deleted_read_all(cli, entries)) != CLI_OK) {
        return rv;
    }
    if (f->unused && (rv = in_use_require(cli, f->use)) != CLI_OK) {
        return rv;
    }
    for (size_t i = 0; i < json_array_size(entries) && rv == CLI_OK; i++) {
        json_t *entry = json_array_get(entries, i), *image = json_obj(entry, "image");
        if ((int64_t)json_array_size(chosen) < f->limit && is_old_enough(f, entry, "deleted_at") &&
            matches_deleted(f, image)) {
            rv = f->unused ? in_use_require_for(f->use, image, stderr) : CLI_OK;
            (void)json_array_append(chosen, entry);
        }
    }
    return rv;
}

/* --- the options ---------------------------------------------------------------------------- */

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

/* Settings take "90" for milliseconds and "6m" for minutes. Somebody who means days or months would
 * delete nearly everything, so both are refused here. */
static bool parse_age(struct filter *f)
{
    int64_t ms;
    struct timespec now;
    const char *unit = f->age + strspn(f->age, "0123456789 ");
    if (unit[0] == 0 || strcmp(unit, "m") == 0 || duration_parse(f->age, &ms) != 0) {
        (void)fputs("tessera: --older-than takes a time such as 90d, 12h or 30min\n", stderr);
        return false;
    }
    (void)clock_gettime(CLOCK_REALTIME, &now);
    f->newest_ms = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000 - ms;
    return true;
}

static bool take_keep(struct cli *cli, struct filter *f)
{
    const char *keep = cli_option(cli, "--keep");
    if (keep != NULL && str_to_i64(keep, 1, INT64_MAX, &f->keep) != 0) {
        (void)fputs("tessera: --keep takes a whole number from 1 on\n", stderr);
        return false;
    }
    bool hidden = json_bool(f->fields, "os_hidden", false);
    return !cli_needs(keep != NULL && !hidden, "--keep", "--hidden");
}

bool filter_take(struct cli *cli, json_t *fields, struct in_use *use, struct filter *f)
{
    *f = (struct filter){.fields = fields, .use = use, .limit = INT64_MAX};
    f->text = cli_option(cli, "--search");
    f->status = cli_option(cli, "--status");
    f->format = cli_option(cli, "--disk-format");
    if (!fields_take_properties(cli, f->fields, &f->impossible) || !fields_take(cli, f->fields) ||
        !check_status(f->status) || !take_keep(cli, f)) {
        return false;
    }
    f->kind = cli_option(cli, "--kind");
    f->age = cli_option(cli, "--older-than");
    if (f->kind != NULL && kind_named(f->kind) == KIND_COUNT) {
        (void)fputs("tessera: --kind takes image, snapshot or backup\n", stderr);
        return false;
    }
    const char *sort = cli_option(cli, "--sort"), *limit = cli_option(cli, "--limit");
    if (limit != NULL && str_to_i64(limit, 1, INT64_MAX, &f->limit) != 0) {
        (void)fputs("tessera: --limit takes a whole number from 1 on\n", stderr);
        return false;
    }
    f->failed = f->status != NULL && strcmp(f->status, "failed") == 0;
    f->deleted = cli_flag(cli, "--deleted");
    f->unused = cli_flag(cli, "--unused");
    f->pending = cli_flag(cli, "--pending");
    f->wrong = cli_flag(cli, "--wrong-format");
    f->all = cli_flag(cli, "--all") || f->wrong; /* guests are still started from hidden images */
    if (f->deleted && (sort != NULL || f->pending || f->wrong)) {
        (void)fputs("tessera: --deleted does not go with --sort, --pending or --wrong-format\n",
                    stderr);
        return false;
    }
    return (sort == NULL || order_parse(sort, &f->order)) && (f->age == NULL || parse_age(f));
}

static bool is_blank(const char *text)
{
    return text != NULL && text[strspn(text, " \t\n")] == 0;
}

static bool has_blank_value(const struct filter *f)
{
    const char *key;
    json_t *value;
    size_t i;
    bool found = is_blank(f->text) || is_blank(f->format);
    json_object_foreach(f->fields, key, value)
    {
        found = found || is_blank(json_string_value(value));
    }
    json_array_foreach(json_arr(f->fields, "tags"), i, value)
    {
        found = found || is_blank(json_string_value(value));
    }
    return found;
}

bool filter_check_narrow(const struct filter *f)
{
    if (has_blank_value(f)) {
        (void)fputs("tessera: a filter has an empty value\n", stderr);
        return false;
    }
    if (f->text == NULL && f->status == NULL && f->format == NULL && f->kind == NULL &&
        f->age == NULL && !f->wrong && !f->unused && json_object_size(f->fields) == 0) {
        (void)fputs("tessera: --all, --sort and --limit alone select nothing: add a filter such as "
                    "--owner or --older-than\n",
                    stderr);
        return false;
    }
    return true;
}
