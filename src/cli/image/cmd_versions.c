/* tessera image versions | rollback, and `image set --replace` */
#include <string.h>

#include "cli/image/commands.h"
#include "cli/image/faults.h"
#include "cli/image/fields.h"
#include "cli/image/image_change.h"
#include "cli/image/image_patch.h"
#include "cli/image/images.h"
#include "cli/image/narrowing.h"
#include "cli/image/switching.h"
#include "cli/image/versions.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/image_status.h"
#include "tessera/model/image_version.h"

/* @image may be NULL. */
static bool is(const json_t *image, enum version_state state)
{
    return image != NULL && versions_state(image) == state;
}

/* --- image versions --------------------------------------------------------------------------- */

static json_t *describe(const json_t *version)
{
    static const char *const states[] = {[VERSIONS_LISTED] = "listed",
                                         [VERSIONS_EARLIER] = VERSION_EARLIER,
                                         [VERSIONS_UNMARKED] = "unmarked",
                                         [VERSIONS_WITHDRAWN] = VERSION_WITHDRAWN};
    bool restored = is(version, VERSIONS_LISTED) && image_version_is(version, VERSION_RESTORED);
    return tsr_need(json_pack(
        "{s:s?,s:s,s:b,s:s?,s:s?,s:s?,s:s?,s:s?}", "id", json_str(version, "id"), "state",
        states[versions_state(version)], "restored", restored, "published",
        json_str(version, VERSION_PUBLISHED), "created_at", json_str(version, "created_at"),
        "build", json_str(version, VERSION_BUILD), "status", json_str(version, "status"),
        "visibility", json_str(version, "visibility")));
}

static void print_table(const json_t *rows)
{
    static const char *const titles[] = {"ID",     "STATE",  "PUBLISHED",  "CREATED?",
                                         "BUILD?", "STATUS", "VISIBILITY?"};
    struct table *t = table_new(titles, array_len(titles));
    for (size_t n = 0; n < json_array_size(rows); n++) {
        const json_t *row = json_array_get(rows, n);
        char published[TIME_TEXT] = "-";
        int64_t us;
        if (time_parse(json_str_or(row, "published", ""), &us) == 0) {
            time_format_seconds(us, published);
        }
        const char *cells[] = {
            json_str(row, "id"),         json_str(row, "state"), published,
            json_str(row, "created_at"), json_str(row, "build"), json_str(row, "status"),
            json_str(row, "visibility")};
        table_row(t, cells);
    }
    table_print(t);
}

int cmd_image_versions(struct cli *cli)
{
    json_auto_t *image = NULL, *versions = NULL, *rows = tsr_need(json_array());
    int rv = cli->argc == 1 ? cli_connect_image(cli) : CLI_USAGE;
    if (rv != CLI_OK ||
        (rv = lookup_record(cli, LOOKUP_VERSIONS, cli->argv[0], &image)) != CLI_OK ||
        (rv = versions_read(cli, image, &versions)) != CLI_OK) {
        return rv;
    }
    if (json_array_size(versions) == 0) { /* it has no name */
        (void)json_array_append(versions, image);
    }
    for (size_t n = 0; n < json_array_size(versions); n++) {
        (void)json_array_append_new(rows, describe(json_array_get(versions, n)));
    }
    if (cli->json) {
        print_json(rows);
    } else {
        print_table(rows);
    }
    return CLI_OK;
}

/* --- image rollback --------------------------------------------------------------------------- */

/* NULL: a rollback can go to @version. @bad may be NULL. */
static const char *why_skipped(struct cli *cli, const json_t *version, const json_t *bad)
{
    if (!image_status_in(version, IMAGE_ACTIVE)) {
        return "it is not active";
    }
    if (bad != NULL && versions_are_equal(version, bad, false)) {
        return "it has the same data and properties as the bad one";
    }
    json_auto_t *faults = faults_read(cli, json_str(version, "id"));
    return faults_find(faults, version) != NULL ? "it cannot be downloaded" : NULL;
}

/* The last earlier one of the @versions that can take the place of @bad, or NULL. */
static const json_t *find_target(struct cli *cli, const json_t *versions, const json_t *bad)
{
    for (size_t n = 0; n < json_array_size(versions); n++) {
        const json_t *version = json_array_get(versions, n);
        if (!is(version, VERSIONS_EARLIER)) {
            continue;
        }
        const char *why = why_skipped(cli, version, bad);
        if (why == NULL) {
            return version;
        }
        (void)fprintf(stderr, "tessera: the earlier version %s is skipped, because %s\n",
                      json_str_or(version, "id", ""), why);
    }
    return NULL;
}

/* An id means that version. A name means the listed one, or else one that somebody has hidden by
 * hand. NULL: there is none, as after the deletion of the listed version. */
static const json_t *find_bad(const json_t *versions, const json_t *image, bool by_name)
{
    for (size_t n = 0; n < json_array_size(versions); n++) {
        const json_t *version = json_array_get(versions, n);
        bool was_listed = is(version, VERSIONS_UNMARKED) && image_version_published(version) != 0;
        if (by_name ? is(version, VERSIONS_LISTED) || was_listed
                    : json_equal(json_object_get(version, "id"), json_object_get(image, "id"))) {
            return version;
        }
    }
    return by_name ? NULL : image;
}

/* No switch marks a version that was hidden by hand. @bad may be NULL. */
static int withdraw_if_unmarked(struct cli *cli, const json_t *bad)
{
    if (!is(bad, VERSIONS_UNMARKED) || image_version_published(bad) == 0) {
        return CLI_OK;
    }
    json_auto_t *mark = tsr_need(json_string(VERSION_WITHDRAWN));
    json_t *patch = tsr_need(json_array());
    image_patch_add(patch, "add", VERSION_STATE, mark);
    return image_patch_send(cli, json_str_or(bad, "id", ""), patch,
                            "the bad version is hidden, but was not marked as withdrawn");
}

/* A hidden version without a history may be a good one that release 2.0.0 has replaced. */
static int check_bad(const json_t *versions, const json_t *bad)
{
    bool has_listed = is(json_array_get(versions, 0), VERSIONS_LISTED);
    if (is(json_array_get(versions, 1), VERSIONS_LISTED)) {
        (void)fputs("tessera: several images are listed under this name. Choose the good one from "
                    "`tessera image versions`, and run `tessera image set ID --replace`\n",
                    stderr);
        return CLI_REFUSED;
    }
    if (is(bad, VERSIONS_EARLIER) ||
        (is(bad, VERSIONS_UNMARKED) && has_listed && image_version_published(bad) == 0)) {
        (void)fprintf(stderr,
                      "tessera: a rollback takes the ID of the bad version, and this one is not "
                      "listed. To go back to it, run `tessera image set %s --replace`\n",
                      json_str_or(bad, "id", ""));
        return CLI_REFUSED;
    }
    return CLI_OK;
}

static int leave_listed(struct cli *cli, const json_t *listed, const json_t *bad)
{
    const char *id = json_str_or(listed, "id", "");
    int rv = withdraw_if_unmarked(cli, bad);
    if (rv != CLI_OK) {
        return rv;
    }
    (void)fprintf(stderr,
                  "tessera: %s. To withdraw the listed version too, run `tessera image rollback "
                  "%s`\n",
                  bad == listed ? "the name was rolled back already" : "that version is withdrawn",
                  id);
    json_auto_t *what = tsr_need(json_sprintf("(%.36s) stays the listed version", id));
    return images_report(cli, id, json_string_value(what));
}

/* By a name it undoes the last publication, and by an id it withdraws that version. Either can be
 * repeated without going back further. */
static int roll_back(struct change *c, json_t *image)
{
    struct cli *cli = c->cli;
    json_auto_t *versions = NULL;
    bool by_name = versions_by_name(cli->argv[0], image);
    int rv = versions_read(cli, image, &versions);
    const json_t *bad = find_bad(versions, image, by_name), *first = json_array_get(versions, 0);
    const json_t *listed = is(first, VERSIONS_LISTED) ? first : NULL;
    if (rv != CLI_OK || (rv = check_bad(versions, bad)) != CLI_OK) {
        return rv;
    }
    if (listed != NULL && (by_name ? image_version_is(listed, VERSION_RESTORED) : listed != bad)) {
        return leave_listed(cli, listed, bad);
    }
    const json_t *target = find_target(cli, versions, bad);
    if (target == NULL) {
        (void)fputs("tessera: the history has no earlier version that can be used. Choose one from "
                    "`tessera image versions`, and run `tessera image set ID --replace`\n",
                    stderr);
        return CLI_REFUSED;
    }
    struct switching s = {.visibility = json_str(c->arg, "visibility"),
                          .from = json_str(listed, "id"),
                          .is_rollback = true};
    rv = switching_make_and_tell(cli, target, &s);
    return rv == CLI_OK ? withdraw_if_unmarked(cli, bad) : rv;
}

int cmd_image_rollback(struct cli *cli)
{
    json_auto_t *fields = tsr_need(json_object());
    bool good = fields_take_visibility(cli, fields) && cli->argc == 1;
    int rv = good ? cli_connect_image(cli) : CLI_USAGE;
    return rv == CLI_OK ? image_change_for(cli, LOOKUP_TO_CLOSE, "rolled back", roll_back, fields)
                        : rv;
}

/* --- image set --replace ---------------------------------------------------------------------- */

struct repetition {
    const char *build;
    json_t *published; /* the listed versions that had the name of the build */
    bool is_pending;   /* an image that may be published still has that name */
};

static int visit_published(struct cli *cli, json_t *image, void *arg)
{
    const struct repetition *r = arg;
    if (strcmp(json_str_or(image, VERSION_BUILD, ""), r->build) == 0 &&
        lookup_reaches(cli, LOOKUP_TO_PUBLISH, image)) {
        (void)json_array_append(r->published, image);
    }
    return CLI_OK;
}

static int visit_pending(struct cli *cli, json_t *image, void *arg)
{
    struct repetition *r = arg;
    bool was_replaced = is(image, VERSIONS_EARLIER) || is(image, VERSIONS_WITHDRAWN);
    r->is_pending |= !was_replaced && lookup_reaches(cli, LOOKUP_TO_PUBLISH, image);
    return CLI_OK;
}

/* A job that is run again gives the name of a build that its first run has renamed. If that build
 * is the listed version of @name, this puts its id in place of the operand. */
static int take_published_build(struct cli *cli, const char *name)
{
    json_auto_t *published = tsr_need(json_array());
    struct repetition r = {.build = cli->argv[0], .published = published};
    char_auto_t *encoded = connection_encode(name), *build = connection_encode(r.build);
    json_auto_t *listed =
        tsr_need(json_sprintf("/v2/images?visibility=all&limit=1000&name=eq:%s", encoded));
    json_auto_t *named = tsr_need(json_sprintf("visibility=all&name=eq:%s", build));
    int rv = images_walk(cli, json_string_value(listed), "images", visit_published, &r);
    if (rv != CLI_OK || json_array_size(published) != 1 ||
        (rv = images_walk_both(cli, json_string_value(named), visit_pending, &r)) != CLI_OK ||
        r.is_pending) {
        return rv;
    }
    (void)fputs("tessera: that build was published under this name already\n", stderr);
    (void)str_copy(cli->image_id, CLI_IMAGE_ID,
                   json_str_or(json_array_get(published, 0), "id", ""));
    cli->argv[0] = cli->image_id;
    return CLI_OK;
}

/* If the image is listed under the name already, a visibility closes the name as it does without
 * --replace. */
static int switch_selected(struct change *c, json_t *image)
{
    struct switching *s = c->arg;
    s->change = c;
    int rv = switching_make_and_tell(c->cli, image, s);
    bool stays = is(image, VERSIONS_LISTED) &&
                 (s->name == NULL || strcmp(s->name, json_str_or(image, "name", "")) == 0);
    if (rv != CLI_OK || !stays || s->visibility == NULL) {
        return rv;
    }
    return narrowing_of_others(c->cli, image, versions_by_name(c->cli->argv[0], image),
                               s->visibility);
}

/* Other changes would be requests of their own, and a refused switch would leave them behind. */
int cmd_image_set_replacing(struct cli *cli, const json_t *fields)
{
    struct switching s = {.name = json_str(fields, "name"),
                          .visibility = json_str(fields, "visibility")};
    if (json_object_size(fields) > (size_t)(s.name != NULL) + (size_t)(s.visibility != NULL)) {
        (void)fputs("tessera: --replace goes only with --name and a visibility. Make the other "
                    "changes first\n",
                    stderr);
        return CLI_USAGE;
    }
    int rv = cli_connect_image(cli);
    if (rv == CLI_OK && s.name != NULL && !uuid_valid(cli->argv[0])) {
        rv = take_published_build(cli, s.name);
    }
    return rv == CLI_OK ? image_change_for(cli, LOOKUP_TO_PUBLISH, "made the listed version",
                                           switch_selected, &s)
                        : rv;
}
