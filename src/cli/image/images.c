#include "cli/image/images.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/identity/directory.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/redact.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/image_status.h"

enum { MATCHES_SHOWN = 5 };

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

/* Visits the images of the list with these parameters, and then the hidden ones. */
static int walk_both(struct cli *cli, const char *parameters, images_visit *visit, void *arg)
{
    char path[256];
    (void)snprintf(path, sizeof(path), "/v2/images?%s&limit=1000", parameters);
    int rv = images_walk(cli, path, "images", visit, arg);
    if (rv != CLI_OK) {
        return rv;
    }
    (void)snprintf(path, sizeof(path), "/v2/images?%s&os_hidden=true&limit=1000", parameters);
    return images_walk(cli, path, "images", visit, arg);
}

int images_walk_all(struct cli *cli, images_visit *visit, void *arg)
{
    return walk_both(cli, "visibility=all", visit, arg);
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

/* Whether there is an image with this id, or nobody can say. */
static bool is_id(struct cli *cli, const char *word)
{
    char path[64];
    (void)snprintf(path, sizeof(path), "/v2/images/%.36s", word);
    return uuid_valid(word) && connection_try(&cli->conn, "GET", path, NULL, NULL) != 404;
}

/* The lists in which a name is looked up, as parameters. Every member of every project may make a
 * community image with any name. So a name usually means an image of the caller's default list,
 * which has only the caller's own community images. */
#define LISTED "member_status=accepted"
#define OFFERED "visibility=shared&member_status=all"
#define COMMUNITY "visibility=community"
#define VISIBLE "visibility=all&member_status=all"

/* Adds the first images of the list @scope with that name. Hidden ones count if there is no other.
 */
static int find_by_name(struct cli *cli, const char *scope, const char *word, json_t *found)
{
    char_auto_t *name = connection_encode(word);
    int rv = CLI_OK;
    for (int hidden = 0; hidden <= 1 && rv == CLI_OK && json_array_size(found) == 0; hidden++) {
        json_auto_t *page = NULL;
        json_auto_t *path = json_sprintf("/v2/images?%s&limit=%d&name=eq:%s%s", scope,
                                         MATCHES_SHOWN + 1, name, hidden ? "&os_hidden=true" : "");
        rv = cli_call(cli, "GET", json_string_value(path), NULL, &page);
        (void)json_array_extend(found, json_arr(page, "images"));
    }
    return rv;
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

static bool may_be_end(const char *word)
{
    return fits_id(word, UUID_TEXT - strnlen(word, UUID_TEXT));
}

bool images_may_be_id_part(const char *word)
{
    return fits_id(word, 0) || may_be_end(word);
}

struct search {
    const char *part;
    json_t *found;
};

static bool has_image(const json_t *images, const char *id)
{
    for (size_t i = 0; i < json_array_size(images); i++) {
        if (strcmp(json_str_or(json_array_get(images, i), "id", ""), id) == 0) {
            return true;
        }
    }
    return false;
}

/* The API has no filter for a part of an id. The images come from the highest id down, so the
 * search for a start can end early. */
static int visit_by_part(struct cli *cli, json_t *image, void *arg)
{
    const struct search *s = arg;
    const char *id = json_str_or(image, "id", "");
    size_t size = strlen(s->part), all = strlen(id);
    int order = strncmp(id, s->part, size);
    (void)cli;
    if ((order == 0 || (all > size && strcmp(id + all - size, s->part) == 0)) &&
        !has_image(s->found, id)) {
        (void)json_array_append(s->found, image);
    }
    bool passed = order < 0 && !may_be_end(s->part);
    return passed || json_array_size(s->found) > MATCHES_SHOWN ? IMAGES_ENOUGH : CLI_OK;
}

static void print_candidates(const json_t *images)
{
    for (size_t i = 0; i < json_array_size(images) && i < MATCHES_SHOWN; i++) {
        const json_t *image = json_array_get(images, i);
        char_auto_t *name = print_safe_json(json_object_get(image, "name"), 0);
        char_auto_t *owner = print_safe(json_str(image, "owner"));
        (void)fprintf(stderr, "  %s  %s, created %s, owner %s  %s\n", json_str_or(image, "id", ""),
                      json_str_or(image, "visibility", ""), json_str_or(image, "created_at", ""),
                      owner, name);
    }
    if (json_array_size(images) > MATCHES_SHOWN) {
        (void)fputs("  and more\n", stderr);
    }
}

/* @word matches no image, or several. @named of them have it as their name. */
static void explain_mismatch(const char *word, const json_t *found, size_t named)
{
    size_t count = json_array_size(found);
    char_auto_t *shown = tsr_need(strdup(word));
    (void)redact_access(shown);
    (void)fprintf(stderr,
                  count == 0       ? "tessera: No image found with ID or name \"%s\"\n"
                  : named == count ? "tessera: several images have the name \"%s\". Use an ID:\n"
                  : named == 0     ? "tessera: the IDs of several images begin or end with %s:\n"
                               : "tessera: several images have %s as their name or in their ID:\n",
                  shown);
    print_candidates(found);
}

/* No listed image has the name, but community images may. An administrator looks after the images
 * of all projects, and only an administrator can make one without an owner: those are added to
 * @found. The others are added to @foreign. */
static int find_unlisted(struct cli *cli, const char *word, json_t *found, json_t *foreign)
{
    json_auto_t *all = json_array();
    int rv = find_by_name(cli, COMMUNITY, word, all);
    /* A fixed token shows no roles, and may be a tenant's. */
    bool is_admin =
        cli->conn.socket != NULL || (cli->conn.login != NULL && directory_has_role(cli, "admin"));
    for (size_t i = 0; i < json_array_size(all); i++) {
        json_t *image = json_array_get(all, i);
        bool counts = is_admin || json_str(image, "owner") == NULL;
        (void)json_array_append(counts ? found : foreign, image);
    }
    return rv;
}

/* Its owner chooses an image's id too, so even a part of an id may find a stranger's image. */
static void tell_if_foreign(const struct cli *cli, const json_t *image)
{
    const char *owner = json_str(image, "owner");
    const char *own = json_str_or(json_obj(cli->conn.login, "project"), "id", "");
    if (owner != NULL && strcmp(owner, own) != 0 &&
        strcmp(json_str_or(image, "visibility", ""), "community") == 0) {
        char_auto_t *shown = print_safe(owner);
        (void)fprintf(stderr, "tessera: note that this is the community image %s of project %s\n",
                      json_str_or(image, "id", ""), shown);
    }
}

/* Adds the images whose id begins or ends with @word to @found, which has those of that name. A
 * stranger's image must not make such a name ambiguous, unless the caller could delete that image.
 */
static int find_by_part(struct cli *cli, const char *word, json_t *found)
{
    bool only_listed = json_array_size(found) > 0 && !directory_has_role(cli, "admin");
    return walk_both(cli, only_listed ? LISTED "&sort=id:desc" : VISIBLE "&sort=id:desc",
                     visit_by_part, &(struct search){word, found});
}

/* An image may be called like the id of another one, say of the one that it was copied from. So an
 * id comes first, then a name, and then a part of an id. With @only, a name must not be a part of
 * another image's id either. */
static int find_image(struct cli *cli, const char *scope, const char *word, bool only,
                      char id_out[CLI_IMAGE_ID])
{
    id_out[0] = '\0';
    if (is_id(cli, word)) {
        (void)str_copy(id_out, CLI_IMAGE_ID, word);
        return CLI_OK;
    }
    json_auto_t *found = json_array(), *foreign = json_array();
    int rv = find_by_name(cli, scope, word, found);
    if (rv == CLI_OK && json_array_size(found) == 0 && strcmp(scope, LISTED) == 0) {
        rv = find_unlisted(cli, word, found, foreign);
    }
    size_t named = json_array_size(found);
    if (rv == CLI_OK && (named == 0 || only) && images_may_be_id_part(word)) {
        rv = find_by_part(cli, word, found);
    }
    if (rv != CLI_OK) {
        return rv;
    }
    size_t count = json_array_size(found);
    if (count > 1 || (count == 0 && !uuid_valid(word))) {
        explain_mismatch(word, found, named);
        if (count == 0 && json_array_size(foreign) > 0) {
            (void)fputs("Other projects have community images of that name. If you trust the "
                        "owner of one, use its ID:\n",
                        stderr);
            print_candidates(foreign);
        }
        return CLI_REFUSED;
    }
    tell_if_foreign(cli, json_array_get(found, 0));
    /* For an unknown id, the caller's next call says what is wrong. */
    (void)str_copy(id_out, CLI_IMAGE_ID, json_str_or(json_array_get(found, 0), "id", word));
    return CLI_OK;
}

int cli_find_image(struct cli *cli, const char *word, char id_out[CLI_IMAGE_ID])
{
    return find_image(cli, LISTED, word, false, id_out);
}

int images_find_offered(struct cli *cli, const char *word, char id_out[CLI_IMAGE_ID])
{
    return find_image(cli, OFFERED, word, false, id_out);
}

static int find_and_read(struct cli *cli, const char *word, bool only, json_t **image_out)
{
    char id[CLI_IMAGE_ID], path[64];
    int rv = find_image(cli, LISTED, word, only, id);
    if (rv != CLI_OK) {
        return rv;
    }
    (void)snprintf(path, sizeof(path), "/v2/images/%s", id);
    return cli_call(cli, "GET", path, NULL, image_out);
}

int images_read(struct cli *cli, const char *word, json_t **image_out)
{
    return find_and_read(cli, word, false, image_out);
}

int images_read_to_delete(struct cli *cli, const char *word, json_t **image_out)
{
    return find_and_read(cli, word, true, image_out);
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
        (void)fprintf(stderr, "tessera: image %s stays without data: delete it\n", id);
    }
}
