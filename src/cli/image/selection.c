#include "cli/image/selection.h"

#include <string.h>
#include <unistd.h>

#include "cli/identity/directory.h"
#include "cli/image/images.h"
#include "cli/image/kind.h"
#include "cli/image/project.h"
#include "cli/terminal/confirm.h"
#include "cli/terminal/table.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

static int list_matching(struct cli *cli, const struct filter *f, json_t *images, json_t *skipped)
{
    if (f->deleted) {
        json_auto_t *entries = tsr_need(json_array());
        int rv = filter_choose_deleted(cli, f, entries);
        for (size_t n = 0; n < json_array_size(entries); n++) {
            (void)json_array_append(images, json_obj(json_array_get(entries, n), "image"));
        }
        return rv;
    }
    int rv = filter_choose(cli, f, images);
    if (rv != CLI_OK || (rv = filter_choose_skipped(cli, f, images, skipped)) != CLI_OK) {
        return rv;
    }
    json_auto_t *names = order_uses(&f->order, ORDER_OWNER) ? project_names(cli, images) : NULL;
    filter_arrange(f, names, images);
    return rv;
}

static bool policy_allows_deletion(struct cli *cli, const json_t *image)
{
    char path[128];
    json_auto_t *answer = NULL;
    const char *id = json_str_or(image, "id", "");
    (void)snprintf(path, sizeof(path), "/v1/rights?images=%.64s", id);
    if (connection_try(&cli->conn, "GET", path, NULL, &answer) != 200) {
        return true; /* the deletion itself will show it */
    }
    const json_t *rights = json_arr(json_obj(answer, "images"), id);
    for (size_t n = 0; n < json_array_size(rights); n++) {
        const char *right = json_string_value(json_array_get(rights, n));
        if (right != NULL && strcmp(right, "delete_image") == 0) {
            return true;
        }
    }
    return false;
}

/* A tenant's list also has the public images of others. A policy file may let a tenant delete such
 * images, but a filter takes them only if --owner names their project. */
static bool is_foreign(struct cli *cli, const struct filter *f, const json_t *image)
{
    const char *own = json_str_or(json_obj(cli->conn.login, "project"), "id", "");
    if (directory_has_role(cli, "admin") || strcmp(json_str_or(image, "owner", ""), own) == 0) {
        return false;
    }
    return json_str(f->fields, "owner") == NULL ||
           (!f->deleted && !policy_allows_deletion(cli, image));
}

/* NULL: the image is taken. */
static const char *why_left_out(struct cli *cli, const struct filter *f, const json_t *image)
{
    if (is_foreign(cli, f, image)) {
        return "it belongs to another project";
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

static void say_left_out(const json_t *image, const char *why)
{
    char_auto_t *name = print_safe(json_str(image, "name"));
    (void)fprintf(stderr, "tessera: %s (%s) is left out, because %s\n", name,
                  json_str_or(image, "id", ""), why);
}

static void spare_shelved(struct cli *cli, const struct filter *f, json_t *selection)
{
    json_auto_t *images = images_values(selection);
    json_auto_t *disks = in_use_shelved_disks(cli, f->use, images);
    for (void *at = json_object_iter(disks); at != NULL; at = json_object_iter_next(disks, at)) {
        say_left_out(json_obj(selection, json_object_iter_key(at)),
                     "its server is shelved, and it may be that server's only disk");
        (void)json_object_del(selection, json_object_iter_key(at));
    }
}

int selection_make(struct cli *cli, const struct filter *f, json_t *selection)
{
    json_auto_t *images = tsr_need(json_array()), *skipped = tsr_need(json_array());
    int rv = list_matching(cli, f, images, skipped);
    for (size_t n = 0; rv == CLI_OK && n < json_array_size(images); n++) {
        json_t *image = json_array_get(images, n);
        const char *why = why_left_out(cli, f, image);
        if (why == NULL) {
            (void)json_object_set(selection, json_str_or(image, "id", ""), image);
        } else {
            say_left_out(image, why);
        }
    }
    spare_shelved(cli, f, selection);
    for (size_t n = 0; rv == CLI_OK && n < json_array_size(skipped); n++) {
        const json_t *image = json_array_get(skipped, n);
        if (!is_foreign(cli, f, image)) {
            say_left_out(image, json_bool(image, "os_hidden", false)
                                    ? "it is hidden, and --all was not given"
                                    : "it is a community image, and --all was not given");
        }
    }
    return rv;
}

void selection_print(const struct cli *cli, json_t *selection)
{
    json_auto_t *images = images_values(selection), *names = project_names(cli, images);
    char size[32], count[COUNT_TEXT];
    int64_t bytes = 0;
    FILE *stream = cli_confirm_stream();
    bool terminal = isatty(fileno(stream)) == 1;
    for (size_t n = 0; n < json_array_size(images); n++) {
        const json_t *image = json_array_get(images, n);
        const char *owner_id = json_str_or(image, "owner", "-");
        char_auto_t *owner = print_safe(json_str_or(names, owner_id, owner_id));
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
