#include "cli/image/deleted.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/image/images.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/image_status.h"

static const char list_path[] = "/v1/deleted-images";

static int later_first(const void *a, const void *b)
{
    return strcmp(json_str_or(*(json_t *const *)b, "deleted_at", ""),
                  json_str_or(*(json_t *const *)a, "deleted_at", ""));
}

int deleted_read_all(struct cli *cli, json_t *entries)
{
    json_auto_t *read = json_array();
    int rv = images_read_pages(cli, list_path, "deleted_images", read);
    size_t count = json_array_size(read);
    json_t **sorted = tsr_need(calloc(count + 1, sizeof(json_t *)));
    for (size_t i = 0; i < count; i++) {
        sorted[i] = json_array_get(read, i);
    }
    qsort(sorted, count, sizeof(json_t *), later_first);
    for (size_t i = 0; i < count; i++) {
        (void)json_array_append(entries, sorted[i]);
    }
    free(sorted);
    return rv;
}

int deleted_each(struct cli *cli, int (*fn)(struct cli *cli, const json_t *image, void *arg),
                 void *arg)
{
    json_auto_t *entries = json_array();
    if (connection_try(&cli->conn, "GET", list_path, NULL, NULL) == 404) {
        return CLI_OK;
    }
    int rv = images_read_pages(cli, list_path, "deleted_images", entries);
    for (size_t i = 0; rv == CLI_OK && i < json_array_size(entries); i++) {
        const json_t *image = json_obj(json_array_get(entries, i), "image");
        rv = image_status_in(image, IMAGE_COMPLETE) ? fn(cli, image, arg) : CLI_OK;
    }
    return rv;
}

int64_t deleted_delay(struct cli *cli)
{
    json_auto_t *page = NULL;
    return connection_try(&cli->conn, "GET", list_path, NULL, &page) == 200
               ? json_int(page, "delete_delay", 0)
               : 0;
}

bool deleted_may_stay_in_use(struct cli *cli)
{
    json_auto_t *page = NULL;
    return connection_try(&cli->conn, "GET", list_path, NULL, &page) == 200 &&
           json_bool(page, "snapshots_share_blocks", false);
}

/* --- finding -------------------------------------------------------------------------------- */

bool deleted_is_kept(struct cli *cli, const char *id)
{
    char path[256];
    (void)str_copy(path, sizeof(path), list_path);
    for (;;) {
        json_auto_t *page = NULL;
        if (connection_try(&cli->conn, "GET", path, NULL, &page) != 200) {
            return false;
        }
        const json_t *entries = json_arr(page, "deleted_images");
        for (size_t i = 0; i < json_array_size(entries); i++) {
            if (str_ieq(json_str_or(json_obj(json_array_get(entries, i), "image"), "id", ""), id)) {
                return true;
            }
        }
        const char *next = json_str_or(page, "next", ""); /* its marker rises */
        if (!str_starts(next, list_path) || strcmp(next, path) <= 0 ||
            !str_copy(path, sizeof(path), next)) {
            return false;
        }
    }
}

static bool has_id_part(const json_t *image, const char *word)
{
    const char *id = json_str_or(image, "id", "");
    size_t size = strlen(word), all = strlen(id);
    return images_may_be_id_part(word) &&
           (str_starts(id, word) || (all > size && strcmp(id + all - size, word) == 0));
}

static void explain_mismatch(const char *word, const json_t *found)
{
    if (json_array_size(found) == 0) {
        (void)fprintf(stderr,
                      "tessera: no deleted image has the ID or name \"%s\". Only those that "
                      "`tessera image list --deleted` shows are still kept.\n",
                      word);
        return;
    }
    (void)fprintf(stderr, "tessera: several deleted images match \"%s\". Use an ID:\n", word);
    for (size_t i = 0; i < json_array_size(found); i++) {
        const json_t *entry = json_array_get(found, i), *image = json_obj(entry, "image");
        (void)fprintf(stderr, "  %s  deleted %s  created %s\n", json_str_or(image, "id", ""),
                      json_str_or(entry, "deleted_at", ""), json_str_or(image, "created_at", ""));
    }
}

static bool is_among(const json_t *images, const json_t *image)
{
    for (size_t i = 0; i < json_array_size(images); i++) {
        if (json_equal(json_array_get(images, i), image)) {
            return true;
        }
    }
    return false;
}

json_t *deleted_find(struct cli *cli, enum lookup_purpose purpose, const json_t *entries,
                     const char *word)
{
    json_auto_t *namesakes = json_array(), *meant = json_array(), *found = json_array();
    for (size_t i = 0; i < json_array_size(entries); i++) {
        json_t *image = json_obj(json_array_get(entries, i), "image");
        if (strcmp(json_str_or(image, "id", ""), word) == 0) {
            return image;
        }
        if (strcmp(json_str_or(image, "name", ""), word) == 0) {
            (void)json_array_append(namesakes, image);
        }
    }
    if (lookup_among(cli, purpose, namesakes, meant) != CLI_OK) {
        return NULL;
    }
    for (size_t i = 0; i < json_array_size(entries); i++) {
        json_t *entry = json_array_get(entries, i), *image = json_obj(entry, "image");
        if (is_among(meant, image) || has_id_part(image, word)) {
            (void)json_array_append(found, entry);
        }
    }
    if (json_array_size(found) != 1) {
        explain_mismatch(word, found);
        return NULL;
    }
    return json_obj(json_array_get(found, 0), "image");
}
