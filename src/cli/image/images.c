#include "cli/image/images.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/image/lookup.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/image_status.h"

int images_walk(struct cli *cli, const char *first, const char *key, images_visit *visit, void *arg)
{
    json_auto_t *path = tsr_need(json_string(first));
    while (json_is_string(path)) {
        json_auto_t *page = NULL;
        int rv = cli_call(cli, "GET", json_string_value(path), NULL, &page);
        const json_t *items = json_arr(page, key);
        for (size_t i = 0; i < json_array_size(items) && rv == CLI_OK; i++) {
            rv = visit(cli, json_array_get(items, i), arg);
        }
        if (rv != CLI_OK) {
            return rv == IMAGES_ENOUGH ? CLI_OK : rv;
        }
        json_decref(path);
        path = json_incref(json_object_get(page, "next"));
    }
    return CLI_OK;
}

static int append(struct cli *cli, json_t *item, void *all)
{
    (void)cli;
    (void)json_array_append(all, item);
    return CLI_OK;
}

int images_read_pages(struct cli *cli, const char *first, const char *key, json_t *all)
{
    return images_walk(cli, first, key, append, all);
}

int images_walk_both(struct cli *cli, const char *parameters, images_visit *visit, void *arg)
{
    int rv = CLI_OK;
    for (int hidden = 0; hidden <= 1 && rv == CLI_OK; hidden++) {
        json_auto_t *path = tsr_need(json_sprintf("/v2/images?%s%s&limit=1000", parameters,
                                                  hidden ? "&os_hidden=true" : ""));
        rv = images_walk(cli, json_string_value(path), "images", visit, arg);
    }
    return rv;
}

int images_walk_all(struct cli *cli, images_visit *visit, void *arg)
{
    return images_walk_both(cli, "visibility=all", visit, arg);
}

json_t *images_values(json_t *by_id)
{
    json_t *records = tsr_need(json_array()), *record;
    const char *id;
    json_object_foreach(by_id, id, record)
    {
        (void)json_array_append(records, record);
    }
    return records;
}

struct each {
    int (*fn)(struct cli *cli, const json_t *image, void *arg);
    void *arg;
};

static int visit_with_data(struct cli *cli, json_t *image, void *arg)
{
    const struct each *each = arg;
    return image_status_in(image, IMAGE_COMPLETE) ? each->fn(cli, image, each->arg) : CLI_OK;
}

int cli_each_image(struct cli *cli, int (*fn)(struct cli *cli, const json_t *image, void *arg),
                   void *arg)
{
    return images_walk_all(cli, visit_with_data, &(struct each){fn, arg});
}

bool images_import_failed(const json_t *image)
{
    return image_status_in(image, IMAGE_QUEUED) &&
           json_str_or(image, "os_glance_failed_import", "")[0] != '\0';
}

const char *images_condition(const json_t *image)
{
    return images_import_failed(image) ? "failed" : json_str_or(image, "status", "?");
}

json_t *images_about(struct cli *cli, const json_t *image)
{
    char path[128];
    json_auto_t *about = NULL;
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/about", json_str_or(image, "id", ""));
    return connection_try(&cli->conn, "GET", path, NULL, &about) == 200 ? json_incref(about) : NULL;
}

bool images_rights_include(const json_t *rights, const char *name)
{
    for (size_t n = 0; n < json_array_size(rights); n++) {
        const char *right = json_string_value(json_array_get(rights, n));
        if (right != NULL && strcmp(right, name) == 0) {
            return true;
        }
    }
    return false;
}

/* Whether @word has the form of an id's characters from @offset on. A shorter word is more likely
 * the name of an image that is gone. */
static bool fits_id(const char *word, size_t offset)
{
    enum { PART_MIN = 6 };
    char id[] = "00000000-0000-0000-0000-000000000000";
    size_t size = strlen(word);
    if (size < PART_MIN || size >= UUID_TEXT) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        id[offset + i] = word[i];
    }
    return uuid_valid(id);
}

bool images_may_be_id_end(const char *word)
{
    return fits_id(word, UUID_TEXT - strnlen(word, UUID_TEXT));
}

bool images_may_be_id_part(const char *word)
{
    return fits_id(word, 0) || images_may_be_id_end(word);
}

int cli_find_image(struct cli *cli, const char *word, char id_out[CLI_IMAGE_ID])
{
    return lookup_id(cli, LOOKUP_TO_READ, word, id_out);
}

int images_read(struct cli *cli, const char *word, json_t **image_out)
{
    return lookup_record(cli, LOOKUP_TO_READ, word, image_out);
}

json_t *images_try(struct cli *cli, const char *id)
{
    char path[128];
    json_auto_t *image = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    bool known = connection_try(&cli->conn, "GET", path, NULL, &image) == 200 && !cli->conn.stale;
    return known ? json_incref(image) : NULL;
}

void images_tell(const json_t *image, const char *what)
{
    (void)fputs("Image \"", stdout);
    print_text(json_str_or(image, "name", json_str(image, "id")));
    (void)printf("\" %s.\n", what);
}

void images_tell_times(const struct cli *cli, const json_t *images)
{
    (void)fflush(stdout);
    for (size_t n = 0; n < json_array_size(images) && !cli->quiet; n++) {
        const json_t *image = json_array_get(images, n);
        (void)fprintf(stderr, "  %s  created %s\n", json_str_or(image, "id", ""),
                      json_str_or(image, "created_at", "-"));
    }
}

int images_report(struct cli *cli, const char *id, const char *what)
{
    char path[128];
    json_auto_t *image = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    if (connection_try(&cli->conn, "GET", path, NULL, &image) !=
        200) { /* the change was made all the same */
        json_decref(image);
        image = json_pack("{s:s}", "id", id);
    }
    if (cli->json) {
        print_json(image);
    } else {
        images_tell(image, what);
    }
    return CLI_OK;
}

int cli_take_image(struct cli *cli)
{
    int rv = cli_find_image(cli, cli->argv[0], cli->image_id);
    cli->argv[0] = cli->image_id;
    return rv;
}

void cli_discard_image(struct cli *cli, const char *id)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    int status = connection_try(&cli->conn, "DELETE", path, NULL, NULL);
    if (status != 204 && status != 404) {
        (void)fprintf(
            stderr,
            "tessera: image %s may still exist, with or without its data, because no host has "
            "confirmed its deletion. Check that with `tessera image show %s`\n",
            id, id);
    }
}
