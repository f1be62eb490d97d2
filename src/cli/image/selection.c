#include "cli/image/selection.h"

#include <string.h>
#include <unistd.h>

#include "cli/image/versions.h"
#include "cli/identity/directory.h"
#include "cli/image/image_change.h"
#include "cli/image/images.h"
#include "cli/image/kind.h"
#include "cli/image/project.h"
#include "cli/terminal/table.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

enum { RIGHTS_AT_ONCE = 100 }; /* the most that the API takes */

/* All images that match, in the order in which the limit counts. */
static int list_matching(struct cli *cli, const struct filter *f, json_t *images, json_t *skipped)
{
    struct filter unlimited = *f;
    unlimited.limit = INT64_MAX;
    if (f->deleted) {
        json_auto_t *entries = tsr_need(json_array());
        int rv = filter_choose_deleted(cli, &unlimited, entries);
        for (size_t n = 0; n < json_array_size(entries); n++) {
            (void)json_array_append(images, json_obj(json_array_get(entries, n), "image"));
        }
        return rv;
    }
    int rv = filter_choose(cli, &unlimited, images);
    if (rv != CLI_OK || (rv = filter_choose_skipped(cli, &unlimited, images, skipped)) != CLI_OK) {
        return rv;
    }
    if (f->keep > 0 && (rv = versions_spare(cli, images, f->keep)) != CLI_OK) {
        return rv;
    }
    json_auto_t *names = order_uses(&f->order, ORDER_OWNER) ? project_names(cli, images) : NULL;
    filter_sort(f, names, images);
    return rv;
}

/* --- rights --------------------------------------------------------------------------------- */

/* A new object, whose keys are the ids of those @images that the host says the caller may not
 * delete. Where it does not answer, the deletion itself will show it. */
static json_t *find_forbidden(struct cli *cli, const json_t *images)
{
    json_t *forbidden = tsr_need(json_object());
    for (size_t first = 0; first < json_array_size(images); first += RIGHTS_AT_ONCE) {
        buf_auto_t path = {0};
        json_auto_t *answer = NULL;
        const char *id;
        json_t *rights;
        for (size_t n = first; n < json_array_size(images) && n < first + RIGHTS_AT_ONCE; n++) {
            (void)buf_printf(&path, "%s%s", n == first ? "/v1/rights?images=" : ",",
                             json_str_or(json_array_get(images, n), "id", ""));
        }
        (void)connection_try(&cli->conn, "GET", tsr_need(path.data), NULL, &answer);
        json_object_foreach(json_obj(answer, "images"), id, rights)
        {
            if (!images_rights_include(rights, "delete_image")) {
                (void)json_set_bool(forbidden, id, true);
            }
        }
    }
    return forbidden;
}

#define FORBIDDEN "you have no right to that, or it is the read-only copy of a mirror"

void selection_foresee_refusals(struct change *c)
{
    json_auto_t *by_id = change_records(c), *images = images_values(by_id);
    json_auto_t *forbidden = find_forbidden(c->cli, images);
    const char *id;
    json_t *image;
    json_object_foreach(by_id, id, image)
    {
        if (json_object_get(forbidden, id) != NULL) {
            change_foresee_refusal(c, id, FORBIDDEN);
        } else if (json_bool(image, "protected", false)) {
            change_foresee_refusal(c, id, "it is protected");
        }
    }
}

/* --- the fate of each image ----------------------------------------------------------------- */

static bool is_of_others(const struct cli *cli, const json_t *image)
{
    const char *own = json_str_or(json_obj(cli->conn.login, "project"), "id", "");
    return !directory_is_admin(cli) && strcmp(json_str_or(image, "owner", ""), own) != 0;
}

/* A tenant's list also has the public images of others. A policy file may let a tenant delete such
 * images, but a filter takes them only if --owner names their project. Without that option, --name
 * reaches no further than a name as an operand. */
static bool is_foreign(struct cli *cli, const struct filter *f, const json_t *image)
{
    bool by_name = json_str(f->fields, "name") != NULL;
    return json_str(f->fields, "owner") == NULL &&
           (is_of_others(cli, image) || (by_name && !lookup_reaches(cli, LOOKUP_TO_DELETE, image)));
}

#define FOREIGN "it belongs to another project"

/* NULL: its record shows no reason. */
static const char *why_left_out(struct cli *cli, const struct filter *f, const json_t *image)
{
    if (is_foreign(cli, f, image)) {
        return FOREIGN;
    }
    if (kind_is_shelved(image)) {
        return "it is probably the only disk of a shelved server. If that server is gone, give the "
               "ID in place of the filter";
    }
    if (f->kind != NULL && kind_named(f->kind) == KIND_IMAGE && kind_is_volume_snapshot(image)) {
        return "it is the snapshot of a server on a volume, and not a template. To take it, give "
               "the ID in place of the filter";
    }
    return !f->deleted && json_bool(image, "protected", false) ? "it is protected" : NULL;
}

/* The second selection names only the images that the user has said yes to. */
static void leave_out(struct change *c, json_t *image, const char *why)
{
    const char *id = json_str_or(image, "id", "");
    if (c->shown != NULL) {
        image_change_add(c, image);
        change_foresee_refusal(c, id, why);
        return;
    }
    char_auto_t *name = print_safe(json_str(image, "name"));
    (void)fprintf(stderr, "tessera: %s (%s) is left out, because %s\n", name, id, why);
}

/* Asks Nova and the host about the @candidates, and returns how many of them will go. */
static int64_t take_candidates(struct change *c, const struct filter *f, const json_t *candidates)
{
    json_auto_t *disks = in_use_shelved_disks(c->cli, f->use, candidates);
    json_auto_t *forbidden = f->deleted ? NULL : find_forbidden(c->cli, candidates);
    int64_t taken = 0;
    for (size_t n = 0; n < json_array_size(candidates); n++) {
        json_t *image = json_array_get(candidates, n);
        const char *id = json_str_or(image, "id", "");
        bool allowed = json_object_get(forbidden, id) == NULL;
        if (!allowed && is_of_others(c->cli, image)) {
            leave_out(c, image, FOREIGN);
        } else if (json_object_get(disks, id) != NULL) {
            leave_out(c, image, "its server is shelved, and it may be that server's only disk");
        } else if (allowed) {
            image_change_add(c, image);
            taken++;
        } else {
            image_change_add(c, image);
            change_foresee_refusal(c, id, FORBIDDEN);
        }
    }
    return taken;
}

/* Each round looks at as many images as the limit still has room for. The second selection has no
 * limit, because a new image must not displace one that was shown. */
static void take_matching(struct change *c, const struct filter *f, const json_t *images)
{
    int64_t room = c->shown != NULL ? INT64_MAX : f->limit;
    for (size_t n = 0; n < json_array_size(images) && room > 0;) {
        json_auto_t *candidates = tsr_need(json_array());
        for (; n < json_array_size(images) && (int64_t)json_array_size(candidates) < room; n++) {
            json_t *image = json_array_get(images, n);
            const char *why = why_left_out(c->cli, f, image);
            if (why != NULL) {
                leave_out(c, image, why);
            } else {
                (void)json_array_append(candidates, image);
            }
        }
        room -= take_candidates(c, f, candidates);
    }
}

int selection_make(struct change *c, const struct filter *f)
{
    json_auto_t *images = tsr_need(json_array()), *skipped = tsr_need(json_array());
    int rv = list_matching(c->cli, f, images, skipped);
    if (rv != CLI_OK) {
        return rv;
    }
    take_matching(c, f, images);
    for (size_t n = 0; n < json_array_size(skipped); n++) {
        json_t *image = json_array_get(skipped, n);
        if (!is_foreign(c->cli, f, image)) {
            leave_out(c, image,
                      json_bool(image, "os_hidden", false)
                          ? "it is hidden, and --all was not given"
                          : "it is a community image, and --all was not given");
        }
    }
    return CLI_OK;
}

/* --- the preview ---------------------------------------------------------------------------- */

void selection_print(const struct cli *cli, json_t *selection, const json_t *projects)
{
    json_auto_t *images = images_values(selection);
    char size[32], count[COUNT_TEXT];
    int64_t bytes = 0;
    FILE *stream = change_preview(cli);
    bool terminal = isatty(fileno(stream)) == 1;
    for (size_t n = 0; n < json_array_size(images); n++) {
        const json_t *image = json_array_get(images, n);
        const char *owner_id = json_str_or(image, "owner", "-");
        char_auto_t *owner = print_safe(json_str_or(projects, owner_id, owner_id));
        char_auto_t *name = print_safe(json_str(image, "name"));
        bytes += json_int(image, "size", 0);
        format_bytes(json_int(image, "size", -1), size);
        (void)fprintf(stream, "  %s  %10s  %-12s  ", json_str_or(image, "id", ""), size, owner);
        if (terminal) {
            (void)fprintf(stream, "%s  ", json_str_or(image, "created_at", "-"));
        }
        (void)fprintf(stream, "%s\n", name);
    }
    format_bytes(bytes, size);
    (void)fprintf(stream, "In all: %s with %s.\n",
                  str_count(count, (int64_t)json_array_size(images), "image"), size);
    if (!terminal) {
        images_tell_times(cli, images);
    }
}
