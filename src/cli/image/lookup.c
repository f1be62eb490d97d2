#include "cli/image/lookup.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "cli/identity/directory.h"
#include "cli/image/images.h"
#include "cli/terminal/table.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/redact.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

enum { MATCHES_SHOWN = 5 };

/* Whether there is an image with this id, or nobody can say. *@image_out gets its record, or NULL.
 */
static bool is_id(struct cli *cli, const char *word, json_t **image_out)
{
    char path[64];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.36s", word);
    int status = uuid_valid(word) ? connection_try(&cli->conn, "GET", path, NULL, &answer) : 404;
    *image_out = status == 200 ? json_incref(answer) : NULL;
    return status != 404;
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
    bool passed = order < 0 && !images_may_be_id_end(s->part);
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
        cli->conn.socket != NULL || (cli->conn.login != NULL && directory_is_admin(cli));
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
    bool only_listed = json_array_size(found) > 0 && !directory_is_admin(cli);
    return images_walk_both(cli, only_listed ? LISTED "&sort=id:desc" : VISIBLE "&sort=id:desc",
                            visit_by_part, &(struct search){word, found});
}

/* --- names in a verb that alters the image -------------------------------------------------- */

static const char *project_of_login(const struct cli *cli)
{
    return json_str(json_obj(cli->conn.login, "project"), "id");
}

static bool has_visibility(const json_t *image, const char *visibility)
{
    return strcmp(json_str_or(image, "visibility", ""), visibility) == 0;
}

bool lookup_is_callers(const struct cli *cli, const json_t *image)
{
    const char *own = project_of_login(cli), *owner = json_str(image, "owner");
    if (own == NULL || (owner != NULL && strcmp(owner, own) == 0)) {
        return true;
    }
    return directory_is_admin(cli) && (owner == NULL || has_visibility(image, "public"));
}

void lookup_explain_passed_over(const struct cli *cli, const char *word, const json_t *images)
{
    char_auto_t *shown = print_safe(word);
    bool hidden = false;
    for (size_t i = 0; i < json_array_size(images); i++) {
        hidden = hidden || lookup_is_callers(cli, json_array_get(images, i));
    }
    (void)fprintf(stderr,
                  hidden ? "tessera: no listed image%s has the name \"%s\", and a hidden one is "
                           "deleted only by its ID:\n"
                         : "tessera: no image%s has the name \"%s\". To change one of another "
                           "project, use its ID:\n",
                  project_of_login(cli) != NULL ? " of your project" : "", shown);
    print_candidates(images);
}

struct namesakes {
    json_t *found;       /* those of the best rank so far */
    json_t *passed_over; /* those that the name cannot mean */
    int rank;
};

/* As in lists, a hidden image comes after the others, and a community image without an owner last.
 */
static int visit_namesake(struct cli *cli, json_t *image, void *arg)
{
    struct namesakes *n = arg;
    bool unlisted = has_visibility(image, "community") && json_str(image, "owner") == NULL;
    int rank = 2 * unlisted + json_bool(image, "os_hidden", false);
    if (!lookup_is_callers(cli, image)) {
        (void)json_array_append(n->passed_over, image);
        return CLI_OK;
    }
    if (rank < n->rank) {
        n->rank = rank;
        (void)json_array_clear(n->found);
    }
    if (rank == n->rank) {
        (void)json_array_append(n->found, image);
    }
    return CLI_OK;
}

static int find_callers(struct cli *cli, const char *word, json_t *found, json_t *passed_over)
{
    char_auto_t *name = connection_encode(word);
    json_auto_t *parameters = tsr_need(json_sprintf(VISIBLE "&name=eq:%s", name));
    return images_walk_both(cli, json_string_value(parameters), visit_namesake,
                            &(struct namesakes){found, passed_over, INT_MAX});
}

/* --- the lookup ----------------------------------------------------------------------------- */

struct matches {
    json_t *found;
    json_t *foreign;     /* community images of other projects, which have the name */
    json_t *passed_over; /* images that have the name, but need their id for this purpose */
};

static int find_named(struct cli *cli, enum lookup_purpose purpose, const char *word,
                      const struct matches *m)
{
    bool alters = purpose == LOOKUP_TO_CHANGE || purpose == LOOKUP_TO_DELETE;
    int rv;
    if (alters && project_of_login(cli) != NULL) {
        rv = find_callers(cli, word, m->found, m->passed_over);
    } else {
        rv = find_by_name(cli, purpose == LOOKUP_TO_ANSWER ? OFFERED : LISTED, word, m->found);
        if (rv == CLI_OK && json_array_size(m->found) == 0 && purpose != LOOKUP_TO_ANSWER) {
            rv = find_unlisted(cli, word, m->found, m->foreign);
        }
    }
    if (purpose == LOOKUP_TO_DELETE && json_bool(json_array_get(m->found, 0), "os_hidden", false)) {
        (void)json_array_clear(m->passed_over);
        (void)json_array_extend(m->passed_over, m->found);
        (void)json_array_clear(m->found);
    }
    return rv;
}

/* An image may be called like the id of another one, say of the one that it was copied from. So an
 * id comes first, then a name, and then a part of an id. *@image_out is as with is_id. */
static int find(struct cli *cli, enum lookup_purpose purpose, const char *word,
                char id_out[CLI_IMAGE_ID], json_t **image_out)
{
    id_out[0] = '\0';
    if (is_id(cli, word, image_out)) {
        (void)str_copy(id_out, CLI_IMAGE_ID, word);
        return CLI_OK;
    }
    json_auto_t *found = json_array(), *foreign = json_array(), *passed_over = json_array();
    int rv = find_named(cli, purpose, word, &(struct matches){found, foreign, passed_over});
    size_t named = json_array_size(found);
    if (rv == CLI_OK && named == 0 && json_array_size(passed_over) > 0) {
        lookup_explain_passed_over(cli, word, passed_over);
        return CLI_REFUSED;
    }
    if (rv == CLI_OK && (named == 0 || purpose == LOOKUP_TO_DELETE) &&
        images_may_be_id_part(word)) {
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

int lookup_id(struct cli *cli, enum lookup_purpose purpose, const char *word,
              char id_out[CLI_IMAGE_ID])
{
    json_auto_t *image = NULL;
    return find(cli, purpose, word, id_out, &image);
}

int lookup_record(struct cli *cli, enum lookup_purpose purpose, const char *word,
                  json_t **image_out)
{
    char id[CLI_IMAGE_ID], path[64];
    int rv = find(cli, purpose, word, id, image_out);
    if (rv != CLI_OK || *image_out != NULL) {
        return rv;
    }
    (void)snprintf(path, sizeof(path), "/v2/images/%s", id);
    return cli_call(cli, "GET", path, NULL, image_out);
}
