/* tessera image set | unset | delete | undelete | purge | deactivate | reactivate */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/image/commands.h"
#include "cli/image/deleted.h"
#include "cli/image/fields.h"
#include "cli/image/image_patch.h"
#include "cli/image/images.h"
#include "cli/image/impact.h"
#include "cli/image/kind.h"
#include "cli/image/nova_values.h"
#include "cli/image/selection.h"
#include "cli/terminal/confirm.h"
#include "cli/terminal/table.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/model/image_form.h"
#include "tessera/model/image_status.h"

/* --- set and unset -------------------------------------------------------------------------- */

/* Each tag has a request of its own, so that tags which others set meanwhile stay. */
static int send_tags(struct cli *cli, const char *method, const json_t *tags)
{
    int rv = CLI_OK;
    for (size_t i = 0; i < json_array_size(tags) && rv == CLI_OK; i++) {
        buf_auto_t path = {0};
        char_auto_t *tag = connection_encode(json_string_value(json_array_get(tags, i)));
        (void)buf_printf(&path, "/v2/images/%s/tags/%s", cli->image_id, tag);
        rv = cli_call(cli, method, tsr_need(path.data), NULL, NULL);
    }
    return rv;
}

/* A tag is the end of a path. With "..", a request to delete it would name the image itself. */
static bool tags_fit_path(const json_t *tags)
{
    for (size_t i = 0; i < json_array_size(tags); i++) {
        const char *tag = json_string_value(json_array_get(tags, i));
        if (strlen(tag) <= 2 && tag[strspn(tag, ".")] == '\0') {
            (void)fprintf(stderr, "tessera: \"%s\" cannot be a tag\n", tag);
            return false;
        }
    }
    return true;
}

/* Applies @patch and the tags to the image that the first word names. */
static int change(struct cli *cli, const json_t *patch, const char *tag_method, const json_t *tags)
{
    int rv = cli_take_image(cli);
    if (rv != CLI_OK || (rv = image_patch_call(cli, cli->image_id, patch)) != CLI_OK) {
        return rv;
    }
    rv = send_tags(cli, tag_method, tags);
    if (rv != CLI_OK && (json_array_size(patch) > 0) + json_array_size(tags) > 1) {
        (void)fputs("tessera: the changes before that tag were made\n", stderr);
    }
    return rv == CLI_OK ? images_report(cli, cli->image_id, "was changed") : rv;
}

int cmd_image_set(struct cli *cli)
{
    json_auto_t *fields = json_object();
    json_auto_t *patch = json_array();
    json_t *value;
    const char *key;
    bool good = fields_take(cli, fields) && tags_fit_path(json_arr(fields, "tags")) &&
                json_object_size(fields) > 0 && cli->argc == 1;
    int rv = good ? cli_connect_image(cli) : CLI_USAGE;
    if (rv != CLI_OK || (rv = fields_resolve(cli, fields)) != CLI_OK) {
        return rv;
    }
    nova_values_warn(fields);
    json_object_foreach(fields, key, value)
    {
        if (strcmp(key, "tags") != 0) {
            image_patch_add(patch, "add", key, value);
        }
    }
    return change(cli, patch, "PUT", json_arr(fields, "tags"));
}

int cmd_image_unset(struct cli *cli)
{
    json_auto_t *keys = json_array(), *tags = json_array(), *patch = json_array();
    json_t *key;
    size_t i;
    bool good = fields_take_all(cli, "--property", keys) && fields_take_all(cli, "--tag", tags) &&
                tags_fit_path(tags) && json_array_size(keys) + json_array_size(tags) > 0 &&
                cli->argc == 1;
    json_array_foreach(keys, i, key)
    {
        good = good && fields_is_property(json_string_value(key));
        image_patch_add(patch, "remove", json_string_value(key), NULL);
    }
    int rv = good ? cli_connect_image(cli) : CLI_USAGE;
    return rv == CLI_OK ? change(cli, patch, "DELETE", tags) : rv;
}

/* --- verbs for several images --------------------------------------------------------------- */

struct verb {
    const char *method, *before, *after; /* the path has the image's id between them */
    const char *done;
    int (*read)(struct cli *cli, const char *word, json_t **image_out);
    void (*advise)(struct cli *cli, const char *id); /* after a success; may be NULL */
};

/* Finds all images first, so that a mistyped name changes nothing. @images: by id. */
static int read_all(struct cli *cli, const struct verb *verb, json_t *images)
{
    int rv = cli->argc > 0 ? cli_connect_image(cli) : CLI_USAGE;
    for (int i = 0; i < cli->argc && rv == CLI_OK; i++) {
        json_t *image = NULL;
        rv = verb->read(cli, cli->argv[i], &image);
        (void)json_object_set_new(images, json_str(image, "id"), image);
    }
    return rv;
}

/* Only administrators can read the mark, and only they can promote. */
static void advise_promotion(struct cli *cli, const char *id)
{
    char path[128];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/v1/mirror/images/%.64s", id);
    if (connection_try(&cli->conn, "GET", path, NULL, &answer) == 200 &&
        json_str(json_obj(answer, "mark"), "gone") != NULL) {
        (void)fprintf(stderr,
                      "tessera: the image is still mirrored, so a run will delete it again unless "
                      "the source has it. To keep it, run `tessera mirror promote %s` and `tessera "
                      "image reactivate %s`\n",
                      id, id);
    }
}

/* Goes on after a refusal, and returns the first one. */
static int apply_to_each(struct cli *cli, const struct verb *verb, json_t *images)
{
    json_auto_t *done = json_array();
    json_t *image;
    const char *id;
    int first = CLI_OK;
    json_object_foreach(images, id, image)
    {
        char path[128];
        (void)snprintf(path, sizeof(path), "%s/%.64s%s", verb->before, id, verb->after);
        int rv = cli_call(cli, verb->method, path, NULL, NULL);
        if (rv != CLI_OK) {
            first = first == CLI_OK ? rv : first;
        } else if (cli->json) {
            (void)json_array_append_new(
                done, json_pack("{s:s,s:s?}", "id", id, "name", json_str(image, "name")));
        } else {
            images_tell(image, verb->done);
        }
        if (rv == CLI_OK && verb->advise != NULL) {
            verb->advise(cli, id);
        }
    }
    if (cli->json) {
        print_json(done);
    }
    return first;
}

static int run_verb(struct cli *cli, const struct verb *verb)
{
    json_auto_t *images = json_object();
    int rv = read_all(cli, verb, images);
    return rv == CLI_OK ? apply_to_each(cli, verb, images) : rv;
}

int cmd_image_undelete(struct cli *cli)
{
    return run_verb(cli, &(struct verb){"POST", "/v1/deleted-images", "/undelete", "was undeleted",
                                        deleted_read, advise_promotion});
}

int cmd_image_deactivate(struct cli *cli)
{
    return run_verb(cli, &(struct verb){"POST", "/v2/images", "/actions/deactivate",
                                        "is deactivated", images_read, NULL});
}

int cmd_image_reactivate(struct cli *cli)
{
    return run_verb(cli, &(struct verb){"POST", "/v2/images", "/actions/reactivate", "is active",
                                        images_read, NULL});
}

/* --- delete and purge ----------------------------------------------------------------------- */

static const struct verb deletion = {"DELETE",      "/v2/images",          "",
                                     "was deleted", images_read_to_delete, NULL};
static const struct verb purge = {"DELETE",     "/v1/deleted-images", "",
                                  "was purged", deleted_read,         NULL};

static const char *consequence(struct cli *cli, const struct verb *verb, json_t *images)
{
    if (verb == &purge) {
        return "This purges, and cannot be undone:";
    }
    bool kept = deleted_delay(cli) > 0;
    const char *id;
    json_t *image;
    json_object_foreach(images, id, image)
    {
        kept = kept && image_status_in(image, IMAGE_COMPLETE);
    }
    return kept ? "This deletes, and can be undone for a while:"
                : "This deletes, and cannot be undone:";
}

static void print_named(struct cli *cli, const struct verb *verb, json_t *images)
{
    FILE *stream = cli_confirm_stream();
    bool terminal = isatty(fileno(stream)) == 1;
    const char *id;
    json_t *image;
    (void)fprintf(stream, "%s\n", consequence(cli, verb, images));
    json_object_foreach(images, id, image)
    {
        char_auto_t *name = print_safe_json(json_object_get(image, "name"), 0);
        (void)fprintf(stream, "  %s  %s%s%s\n", id, name, terminal ? "  created " : "",
                      terminal ? json_str_or(image, "created_at", "-") : "");
        if (kind_is_shelved(image)) {
            (void)fputs("    Warning: this is probably the only disk of a shelved server, which "
                        "cannot be unshelved without it.\n",
                        stream);
        }
    }
    if (!terminal) {
        json_auto_t *records = images_values(images);
        images_tell_times(cli, records);
    }
}

static int read_filtered(struct cli *cli, const struct filter *f, json_t *images)
{
    if (cli->argc > 0) {
        (void)fputs("tessera: give either images or filters, and each filter only once\n", stderr);
        return CLI_USAGE;
    }
    int rv = filter_check_narrow(f) ? cli_connect_image(cli) : CLI_USAGE;
    return rv == CLI_OK ? selection_make(cli, f, images) : rv;
}

static bool has_snapshot(json_t *images)
{
    const char *id;
    json_t *image;
    json_object_foreach(images, id, image)
    {
        if (json_str(image, IMAGE_FORM_SERVER) != NULL) {
            return true;
        }
    }
    return false;
}

static void preview(struct cli *cli, const struct verb *verb, json_t *images)
{
    if (json_object_size(images) == 0) {
        (void)fputs("No image is selected.\n", cli_confirm_stream());
        return;
    }
    (void)fprintf(cli_confirm_stream(), "%s\n", consequence(cli, verb, images));
    selection_print(cli, images);
    if (has_snapshot(images) && deleted_may_stay_in_use(cli)) {
        (void)fputs("Snapshots of one server share their blocks, so only those that no other "
                    "snapshot uses become free.\n",
                    cli_confirm_stream());
    }
}

static int end_dry_run(const struct cli *cli, json_t *images)
{
    (void)fputs("Nothing was changed, because of --dry-run.\n", cli_confirm_stream());
    if (cli->json) {
        json_auto_t *records = images_values(images);
        print_json(records);
    }
    return CLI_OK;
}

static int run_removal(struct cli *cli, const struct verb *verb)
{
    json_auto_t *fields = json_object(), *images = json_object();
    in_use_auto_t use = {0};
    struct filter f;
    int words = cli->argc;
    if (!filter_take(cli, fields, &use, &f)) {
        return CLI_USAGE;
    }
    bool filtered = cli->argc < words;
    bool yes = cli_flag(cli, "--yes"), dry_run = cli_flag(cli, "--dry-run");
    f.deleted = verb == &purge;
    int rv = filtered ? read_filtered(cli, &f, images) : read_all(cli, verb, images);
    if (rv != CLI_OK) {
        return rv;
    }
    bool any = json_object_size(images) > 0, previews = filtered || dry_run;
    bool asks = !yes && !dry_run && isatty(STDIN_FILENO) == 1;
    if (previews) {
        preview(cli, verb, images);
    } else if (asks) {
        print_named(cli, verb, images);
    }
    if (any && (previews || asks)) {
        impact_tell_space(cli, images, verb == &purge);
    }
    if (any && (dry_run || asks)) {
        impact_tell_servers(cli, &use, images, filtered, asks ? cli_confirm_stream() : stderr);
    }
    if (dry_run) {
        return end_dry_run(cli, images);
    }
    if (any && (filtered || asks)) { /* a script needs no --yes for images that it names */
        rv = cli_confirm(yes);
    }
    return rv == CLI_OK ? apply_to_each(cli, verb, images) : rv;
}

int cmd_image_delete(struct cli *cli)
{
    return run_removal(cli, &deletion);
}

int cmd_image_purge(struct cli *cli)
{
    return run_removal(cli, &purge);
}
