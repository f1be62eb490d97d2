#include "cli/image/versions.h"

#include <string.h>

#include "cli/terminal/table.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/model/image_status.h"

void versions_spare(json_t *images, int64_t keep)
{
    json_auto_t *counts = tsr_need(json_object()), *surplus = tsr_need(json_array());
    for (size_t n = 0; n < json_array_size(images); n++) {
        json_t *image = json_array_get(images, n);
        const char *name = json_str_or(image, "name", ""), *owner = json_str_or(image, "owner", "");
        if (name[0] == '\0' || !image_status_in(image, IMAGE_ACTIVE)) {
            continue;
        }
        json_auto_t *key = tsr_need(json_sprintf("%zu %s%s", strlen(owner), owner, name));
        int64_t newer = json_int(counts, json_string_value(key), 0);
        (void)json_set_int(counts, json_string_value(key), newer + 1);
        if (newer >= keep) {
            (void)json_array_append(surplus, image);
        }
    }
    (void)json_array_clear(images);
    (void)json_array_extend(images, surplus);
}

/* --- notes ------------------------------------------------------------------------------------ */

/* The newest images with the name of @image, which are hidden if that is. A new reference. */
static json_t *read_namesakes(struct cli *cli, const json_t *image)
{
    char_auto_t *name = connection_encode(json_str_or(image, "name", ""));
    json_auto_t *page = NULL;
    json_auto_t *path =
        tsr_need(json_sprintf("/v2/images?visibility=all&limit=1000&name=eq:%s%s", name,
                              json_bool(image, "os_hidden", false) ? "&os_hidden=true" : ""));
    (void)connection_try(&cli->conn, "GET", json_string_value(path), NULL, &page);
    return json_incref(json_arr(page, "images"));
}

static bool have_same(const json_t *a, const json_t *b, const char *key)
{
    return strcmp(json_str_or(a, key, ""), json_str_or(b, key, "")) == 0;
}

static bool is_public(const json_t *image)
{
    return strcmp(json_str_or(image, "visibility", ""), "public") == 0;
}

void versions_tell_rivals(struct cli *cli, const json_t *image)
{
    /* Over the local socket, it is easy to forget --owner. */
    bool forgot_owner = json_str(image, "owner") == NULL && !is_public(image);
    json_auto_t *namesakes = forgot_owner || is_public(image) ? read_namesakes(cli, image) : NULL;
    for (size_t n = 0; n < json_array_size(namesakes); n++) {
        const json_t *other = json_array_get(namesakes, n);
        if (!have_same(image, other, "owner") && (forgot_owner || is_public(other))) {
            char_auto_t *owner = print_safe(json_str(other, "owner"));
            (void)fprintf(stderr,
                          "tessera: warning: image %s has this name too, and stays listed, because "
                          "it belongs to project %s\n",
                          json_str_or(other, "id", ""), owner);
        }
    }
}

/* Whether the owner of one of the two finds both by their name. */
static bool compete(const json_t *a, const json_t *b)
{
    bool hidden = json_bool(a, "os_hidden", false);
    return have_same(a, b, "owner") || (!hidden && (is_public(a) || is_public(b)));
}

void versions_tell_newest(struct cli *cli, const json_t *image)
{
    const char *id = json_str_or(image, "id", ""), *outdone = NULL;
    bool named = json_str_or(image, "name", "")[0] != '\0', passed = false;
    json_auto_t *namesakes = named ? read_namesakes(cli, image) : NULL;
    for (size_t n = 0; n < json_array_size(namesakes) && outdone == NULL; n++) {
        const json_t *other = json_array_get(namesakes, n);
        if (have_same(image, other, "id")) {
            passed = true;
        } else if (compete(image, other)) {
            outdone = json_str_or(other, "id", "");
        }
    }
    if (!passed || outdone == NULL) {
        return;
    }
    if (json_bool(image, "os_hidden", false)) {
        (void)fputs("tessera: note that an imported image counts as newly created, so --keep takes "
                    "this one for the newest hidden version of its name\n",
                    stderr);
        return;
    }
    (void)fprintf(stderr,
                  "tessera: warning: an imported image counts as newly created, so this is now the "
                  "newest of its name. Clients that ask for the most recent one get it in place of "
                  "%s. If it is an old version, run `tessera image set %s --hidden`\n",
                  outdone, id);
}
