/* tessera image delete | purge: the images that are named, or those that a filter selects. */
#include <string.h>
#include <unistd.h>

#include "cli/image/commands.h"
#include "cli/image/deleted.h"
#include "cli/image/image_change.h"
#include "cli/image/images.h"
#include "cli/image/impact.h"
#include "cli/image/kind.h"
#include "cli/image/project.h"
#include "cli/image/selection.h"
#include "cli/image/version_notes.h"
#include "cli/terminal/table.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/model/image_facts.h"
#include "tessera/model/image_form.h"
#include "tessera/model/image_status.h"

enum { OWNERS_NAMED = 5 };

struct removal {
    struct filter filter;
    bool filtered, purges;
};

/* --- selecting ------------------------------------------------------------------------------ */

/* A script that names its images gets the host's own refusal, so nothing is foreseen for it. */
static int select_named(struct change *c, bool purges)
{
    int rv = purges ? image_change_select_deleted(c, LOOKUP_TO_DELETE)
                    : image_change_select(c, LOOKUP_TO_DELETE);
    if (rv == CLI_OK && !purges && (c->dry_run || change_has_person(c))) {
        selection_foresee_refusals(c);
    }
    return rv;
}

static int select_images(struct change *c)
{
    const struct removal *r = c->arg;
    if (!r->filtered) {
        return select_named(c, r->purges);
    }
    if (c->shown != NULL) { /* a server may have been booted meanwhile */
        in_use_free(r->filter.use);
        *r->filter.use = (struct in_use){0};
    }
    return selection_make(c, &r->filter);
}

/* --- showing -------------------------------------------------------------------------------- */

/* The cluster keeps only those deleted images that have their data. */
static void print_consequence(struct cli *cli, bool purges, json_t *images, FILE *stream)
{
    size_t kept = 0, all = json_object_size(images);
    const char *id;
    json_t *image;
    if (purges) {
        (void)fputs("This purges, and cannot be undone:\n", stream);
        return;
    }
    json_object_foreach(images, id, image)
    {
        kept += image_status_in(image, IMAGE_COMPLETE);
    }
    if (kept == 0 || deleted_delay(cli) == 0) {
        (void)fputs("This deletes, and cannot be undone:\n", stream);
    } else if (kept == all) {
        (void)fputs("This deletes, and can be undone for a while:\n", stream);
    } else {
        (void)fprintf(stream,
                      "This deletes, and can be undone for a while only for the images that have "
                      "their data (%zu of %zu):\n",
                      kept, all);
    }
}

static void print_named(json_t *images, const json_t *projects)
{
    const char *id;
    json_t *image;
    json_object_foreach(images, id, image)
    {
        const char *owner_id = json_str(image, "owner");
        char_auto_t *name = print_safe_json(json_object_get(image, "name"), 0);
        char_auto_t *owner =
            print_safe(owner_id != NULL ? json_str_or(projects, owner_id, owner_id) : "");
        (void)fprintf(stderr, "  %s  %s  of %s%s  created %s\n", id, name,
                      owner_id != NULL ? "project " : "no project", owner,
                      json_str_or(image, "created_at", "-"));
        if (kind_is_shelved(image)) {
            (void)fputs("    Warning: this is probably the only disk of a shelved server, which "
                        "cannot be unshelved without it.\n",
                        stderr);
        }
    }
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

static void print_preview(struct cli *cli, json_t *images, const json_t *projects)
{
    selection_print(cli, images, projects);
    if (has_snapshot(images) && deleted_may_stay_in_use(cli)) {
        (void)fputs("Snapshots of one server share their blocks, so only those that no other "
                    "snapshot uses become free.\n",
                    change_preview(cli));
    }
}

/* The preview may have gone to a file, so the question itself says whose images these are. */
static void word_question(struct change *c, json_t *images, const json_t *projects)
{
    json_auto_t *owners = tsr_need(json_object());
    buf_auto_t names = {0};
    char count[COUNT_TEXT];
    const char *id;
    json_t *image;
    json_object_foreach(images, id, image)
    {
        const char *owner = json_str_or(image, "owner", "");
        if (json_object_get(owners, owner) == NULL && json_object_size(owners) < OWNERS_NAMED) {
            (void)buf_printf(&names, "%s%s%s", names.size > 0 ? ", " : "",
                             owner[0] != '\0' ? "project " : "no project",
                             json_str_or(projects, owner, owner));
        }
        (void)json_set_bool(owners, owner, true);
    }
    change_question(c, CHANGE_NEEDS_YES, "%s of %s%s will be %s.",
                    str_count(count, (int64_t)json_object_size(images), "image"),
                    (const char *)tsr_need(names.data),
                    json_object_size(owners) > OWNERS_NAMED ? " and others" : "", c->verb->done);
}

static void show(struct change *c)
{
    const struct removal *r = c->arg;
    struct cli *cli = c->cli;
    bool previews = r->filtered || c->dry_run, asks = change_has_person(c);
    if (!previews && !asks) {
        return; /* a script needs no --yes for images that it names */
    }
    if (change_count(c) == 0) {
        (void)fputs(previews ? "No image is selected.\n" : "", change_preview(cli));
        return;
    }
    json_auto_t *images = change_records(c), *records = images_values(images);
    json_auto_t *projects = project_names(cli, records);
    print_consequence(cli, r->purges, images, previews ? change_preview(cli) : stderr);
    if (previews) {
        print_preview(cli, images, projects);
        word_question(c, images, projects);
    } else {
        print_named(images, projects);
        c->consent = CHANGE_ASKS_PERSON;
    }
    impact_tell_space(cli, images, r->purges);
    if (c->dry_run || asks) {
        impact_tell_servers(cli, r->filter.use, images, r->filtered);
    }
}

/* --- acting --------------------------------------------------------------------------------- */

/* A filter can select thousands of images, and an upload may finish while the others go. Glance and
 * hosts of 2.0.0 ignore the condition of the request, so this looks just before it. */
static int check_unchanged(struct change *c, const char *path, const json_t *image)
{
    json_auto_t *now = NULL;
    int status = connection_try_checked(&c->cli->conn, "GET", path, NULL, &now);
    if (status != 200) {
        (void)fprintf(stderr, "tessera: %s was not deleted, because it could not be read again\n",
                      c->subject.label);
        return outcome_tell_failure(c->cli, NULL, status, now);
    }
    json_auto_t *before = image_facts_of(image), *after = image_facts_of(now);
    if (json_equal(before, after)) {
        return CLI_OK;
    }
    (void)fprintf(stderr, "tessera: %s was not deleted: it has changed since it was selected\n",
                  c->subject.label);
    return CLI_REFUSED;
}

static int remove_image(struct change *c, json_t *image)
{
    const struct removal *r = c->arg;
    char path[128];
    (void)snprintf(path, sizeof(path), "%s/%.64s", r->purges ? "/v1/deleted-images" : "/v2/images",
                   json_str_or(image, "id", ""));
    bool looks = r->filtered && !r->purges && !c->cli->conn.checks_conditions;
    int rv = looks ? check_unchanged(c, path, image) : CLI_OK;
    if (rv == CLI_OK && (rv = change_call(c, "DELETE", path, NULL, NULL)) == CLI_OK &&
        !c->cli->json) {
        images_tell(image, r->purges ? "was purged" : "was deleted");
    }
    return rv;
}

/* The same command may have deleted the hidden versions too, so they are looked for at the end. */
static void finish(struct change *c)
{
    const struct removal *r = c->arg;
    image_change_print_done(c);
    (void)fflush(stdout);
    bool are_named = !r->filtered && !r->purges;
    for (size_t n = 0; are_named && n < json_array_size(c->done) && !interrupt_came(); n++) {
        version_notes_left(c->cli, json_array_get(c->done, n));
    }
}

/* --- the commands --------------------------------------------------------------------------- */

static bool has_good_words(const struct cli *cli, const struct removal *r)
{
    if (r->filtered && cli->argc > 0) {
        (void)fputs("tessera: give either images or filters, and each filter only once\n", stderr);
        return false;
    }
    return r->filtered ? filter_check_narrow(&r->filter) : cli->argc > 0;
}

static int run_removal(struct cli *cli, bool purges)
{
    const struct change_verb verb = {.done = purges ? "purged" : "deleted",
                                     .several = true,
                                     .select = select_images,
                                     .show = show,
                                     .act = remove_image,
                                     .finish = finish};
    json_auto_t *fields = json_object();
    in_use_auto_t use = {0};
    struct removal r = {.purges = purges};
    int words = cli->argc;
    if (!filter_take(cli, fields, &use, &r.filter)) {
        return CLI_USAGE;
    }
    r.filtered = cli->argc < words;
    r.filter.deleted = purges;
    change_auto_t c = {.cli = cli, .verb = &verb, .arg = &r, .yes = cli_flag(cli, "--yes")};
    c.dry_run = cli_flag(cli, "--dry-run");
    int rv = has_good_words(cli, &r) ? cli_connect_image(cli) : CLI_USAGE;
    return rv == CLI_OK ? change_run(&c) : rv;
}

int cmd_image_delete(struct cli *cli)
{
    return run_removal(cli, false);
}

int cmd_image_purge(struct cli *cli)
{
    return run_removal(cli, true);
}
