#include "cli/image/lookup.h"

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
#include "tessera/model/image_status.h"
#include "tessera/model/image_version.h"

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
        (void)fprintf(stderr, "  %s  %s%s, created %s, owner %s  %s\n",
                      json_str_or(image, "id", ""),
                      json_bool(image, "os_hidden", false) ? "hidden, " : "",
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

/* --- who asks ------------------------------------------------------------------------------- */

/* A fixed token shows neither its project nor its roles, so the service is asked, once. If that
 * fails, the token must not get the reach of the local socket. Glance lacks the call. */
static const json_t *token_rights(const struct cli *cli)
{
    static json_t *rights;
    if (rights == NULL) {
        struct connection conn = cli->conn;
        json_auto_t *answer = NULL;
        int status = connection_try_checked(&conn, "GET", "/v1/rights", NULL, &answer);
        bool lacks_call = status == 404 || status == 300;
        rights = status == 200 && json_is_object(answer)
                     ? json_incref(answer)
                     : tsr_need(json_pack("{s:s*}", "project", lacks_call ? NULL : ""));
    }
    return rights;
}

const char *lookup_project(const struct cli *cli)
{
    if (cli->conn.socket != NULL) {
        return NULL;
    }
    return cli->conn.login != NULL ? json_str_or(json_obj(cli->conn.login, "project"), "id", "")
                                   : json_str(token_rights(cli), "project");
}

/* @otherwise is the answer for a fixed token about which the service says nothing. */
static bool is_admin(const struct cli *cli, bool otherwise)
{
    bool has_fixed_token = cli->conn.socket == NULL && cli->conn.login == NULL;
    return has_fixed_token ? json_bool(token_rights(cli), "admin", otherwise)
                           : directory_is_admin(cli);
}

/* --- what a name means ---------------------------------------------------------------------- */

enum reach { REACH_SEEN, REACH_USED, REACH_OWN };
enum hidden { HIDDEN_NEVER, HIDDEN_IF_ALONE, HIDDEN_STANDS_FOR_ALL };

static const struct {
    enum reach reach;
    enum hidden hidden;
} rules[] = {
    [LOOKUP_TO_READ] = {REACH_SEEN, HIDDEN_IF_ALONE},
    [LOOKUP_TO_ANSWER] = {REACH_SEEN, HIDDEN_IF_ALONE},
    [LOOKUP_TO_OPEN] = {REACH_USED, HIDDEN_IF_ALONE},
    [LOOKUP_TO_CHANGE] = {REACH_OWN, HIDDEN_IF_ALONE},
    [LOOKUP_TO_PUBLISH] = {REACH_OWN, HIDDEN_NEVER},
    [LOOKUP_TO_DELETE] = {REACH_OWN, HIDDEN_NEVER},
    [LOOKUP_VERSIONS] = {REACH_SEEN, HIDDEN_STANDS_FOR_ALL},
    [LOOKUP_TO_UNLINK] = {REACH_USED, HIDDEN_STANDS_FOR_ALL},
    [LOOKUP_TO_CLOSE] = {REACH_OWN, HIDDEN_STANDS_FOR_ALL},
};

static bool has_visibility(const json_t *image, const char *visibility)
{
    return strcmp(json_str_or(image, "visibility", ""), visibility) == 0;
}

static bool is_hidden(const json_t *image)
{
    return json_bool(image, "os_hidden", false);
}

static bool has_accepted(struct cli *cli, const char *project, const json_t *image)
{
    if (project[0] == '\0' || !has_visibility(image, "shared")) {
        return false;
    }
    char_auto_t *encoded = connection_encode(project);
    json_auto_t *member = NULL;
    json_auto_t *path =
        tsr_need(json_sprintf("/v2/images/%s/members/%s", json_str_or(image, "id", ""), encoded));
    (void)connection_try(&cli->conn, "GET", json_string_value(path), NULL, &member);
    return strcmp(json_str_or(member, "status", ""), "accepted") == 0;
}

bool lookup_reaches(struct cli *cli, enum lookup_purpose purpose, const json_t *image)
{
    enum reach reach = rules[purpose].reach;
    if (reach == REACH_SEEN) {
        return true;
    }
    const char *own = lookup_project(cli), *owner = json_str(image, "owner");
    if (own == NULL || (owner != NULL && strcmp(owner, own) == 0)) {
        return true;
    }
    if (!is_admin(cli, true)) {
        return reach == REACH_USED;
    }
    return owner == NULL || has_visibility(image, "public") ||
           (reach == REACH_USED && has_accepted(cli, own, image));
}

/* The images that have one name, and the parts into which `choose` divides them. */
struct namesakes {
    json_t *usual;       /* those of the caller's lists */
    json_t *unlisted;    /* the community images that these lists lack; may be NULL */
    json_t *found;       /* those that the name means */
    json_t *passed_over; /* those that need their id */
};

static bool has_owner_of(const json_t *images, const json_t *image)
{
    for (size_t i = 0; i < json_array_size(images); i++) {
        if (strcmp(json_str_or(json_array_get(images, i), "owner", ""),
                   json_str_or(image, "owner", "")) == 0) {
            return true;
        }
    }
    return false;
}

/* No listed image has the name, but the @hidden ones do. */
static void choose_hidden(enum hidden rule, json_t *hidden, const struct namesakes *n)
{
    bool is_alone =
        json_array_size(hidden) == 1 && image_version_published(json_array_get(hidden, 0)) == 0;
    if (rule == HIDDEN_NEVER || (rule == HIDDEN_IF_ALONE && !is_alone)) {
        (void)json_array_clear(n->passed_over);
        (void)json_array_extend(n->passed_over, hidden);
        return;
    }
    for (size_t i = 0; i < json_array_size(hidden); i++) {
        if (!has_owner_of(n->found, json_array_get(hidden, i))) {
            (void)json_array_append(n->found, json_array_get(hidden, i));
        }
    }
}

/* This alone decides what a name means. A stranger's community image never takes the name from a
 * hidden image of the caller's lists, but the listed version of that hidden image does. */
static void choose(struct cli *cli, enum lookup_purpose purpose, const struct namesakes *n)
{
    json_auto_t *hidden = tsr_need(json_array());
    (void)json_array_clear(n->found);
    (void)json_array_clear(n->passed_over);
    for (size_t i = 0; i < json_array_size(n->usual); i++) {
        json_t *image = json_array_get(n->usual, i);
        json_t *part = is_hidden(image) ? hidden : n->found;
        (void)json_array_append(lookup_reaches(cli, purpose, image) ? part : n->passed_over, image);
    }
    if (json_array_size(n->found) > 0) {
        return;
    }
    bool has_hidden = json_array_size(hidden) > 0;
    for (size_t i = 0; i < json_array_size(n->unlisted); i++) {
        json_t *image = json_array_get(n->unlisted, i);
        /* Only an administrator can make an image without an owner. */
        bool trusted = json_str(image, "owner") == NULL || is_admin(cli, false);
        if (!trusted || !lookup_reaches(cli, purpose, image)) {
            (void)json_array_append(n->passed_over, image);
        } else if (!has_hidden || has_owner_of(hidden, image)) {
            (void)json_array_append(is_hidden(image) ? hidden : n->found, image);
        }
    }
    if (json_array_size(n->found) == 0 && json_array_size(hidden) > 0) {
        choose_hidden(rules[purpose].hidden, hidden, n);
    }
}

static int refuse_passed_over(struct cli *cli, enum lookup_purpose purpose, const json_t *images)
{
    const json_t *first = json_array_get(images, 0);
    char_auto_t *name = print_safe(json_str(first, "name"));
    bool is_limited = rules[purpose].reach != REACH_SEEN && lookup_project(cli) != NULL;
    (void)fprintf(stderr,
                  is_hidden(first) && lookup_reaches(cli, purpose, first)
                      ? "tessera: no listed image%s has the name \"%s\", and a hidden one needs "
                        "its ID:\n"
                      : "tessera: no image%s has the name \"%s\". For one of another project, use "
                        "its ID:\n",
                  is_limited ? " of your project" : "", name);
    print_candidates(images);
    return CLI_REFUSED;
}

static void tell_if_hidden(enum lookup_purpose purpose, const json_t *found)
{
    const json_t *image = json_array_get(found, 0);
    if (json_array_size(found) == 1 && is_hidden(image)) {
        (void)fprintf(stderr,
                      rules[purpose].hidden == HIDDEN_STANDS_FOR_ALL
                          ? "tessera: note that all images of this name are hidden, such as %s\n"
                          : "tessera: note that this is the hidden image %s\n",
                      json_str_or(image, "id", ""));
    }
}

int lookup_among(struct cli *cli, enum lookup_purpose purpose, const json_t *namesakes,
                 json_t *found)
{
    json_auto_t *usual = tsr_need(json_deep_copy(namesakes)), *others = tsr_need(json_array());
    choose(cli, purpose, &(struct namesakes){usual, NULL, found, others});
    tell_if_hidden(purpose, found);
    return json_array_size(found) == 0 && json_array_size(others) > 0
               ? refuse_passed_over(cli, purpose, others)
               : CLI_OK;
}

/* --- the lookup ----------------------------------------------------------------------------- */

static int read_named(struct cli *cli, const char *scope, const char *word, bool hidden,
                      json_t *images)
{
    char_auto_t *name = connection_encode(word);
    json_auto_t *path = tsr_need(json_sprintf("/v2/images?%s&limit=1000&name=eq:%s%s", scope, name,
                                              hidden ? "&os_hidden=true" : ""));
    return images_read_pages(cli, json_string_value(path), "images", images);
}

static int read_unlisted(struct cli *cli, const char *word, const struct namesakes *n)
{
    int rv = read_named(cli, COMMUNITY, word, false, n->unlisted);
    if (rv != CLI_OK || (rv = read_named(cli, COMMUNITY, word, true, n->unlisted)) != CLI_OK) {
        return rv;
    }
    for (size_t i = json_array_size(n->unlisted); i-- > 0;) {
        if (has_image(n->usual, json_str_or(json_array_get(n->unlisted, i), "id", ""))) {
            (void)json_array_remove(n->unlisted, i);
        }
    }
    return CLI_OK;
}

/* Most names have a listed image, which one request finds. */
static int find_named(struct cli *cli, enum lookup_purpose purpose, const char *word,
                      const struct namesakes *n)
{
    const char *scope = purpose == LOOKUP_TO_ANSWER ? OFFERED : LISTED;
    enum lookup_purpose preferred = purpose == LOOKUP_VERSIONS ? LOOKUP_TO_UNLINK : purpose;
    int rv = read_named(cli, scope, word, false, n->usual);
    choose(cli, preferred, n);
    if (rv != CLI_OK || json_array_size(n->found) > 0) {
        return rv;
    }
    if ((rv = read_named(cli, scope, word, true, n->usual)) != CLI_OK ||
        (purpose != LOOKUP_TO_ANSWER && (rv = read_unlisted(cli, word, n)) != CLI_OK)) {
        return rv;
    }
    choose(cli, preferred, n);
    if (json_array_size(n->found) == 0 && preferred != purpose) {
        choose(cli, purpose, n);
    }
    tell_if_hidden(purpose, n->found);
    return CLI_OK;
}

/* Whether the name has only found community images of strangers, in a verb that changes nothing. */
static bool is_of_strangers(enum lookup_purpose purpose, const struct namesakes *n)
{
    const json_t *first = json_array_get(n->passed_over, 0);
    return rules[purpose].reach != REACH_OWN && json_array_size(n->usual) == 0 &&
           json_str(first, "owner") != NULL;
}

/* An image may be called like the id of another one, say of the one that it was copied from. So an
 * id comes first, then a name, and then a part of an id. *@image_out may stay NULL. */
static int find(struct cli *cli, enum lookup_purpose purpose, const char *word,
                char id_out[CLI_IMAGE_ID], json_t **image_out)
{
    id_out[0] = '\0';
    if (is_id(cli, word, image_out)) {
        (void)str_copy(id_out, CLI_IMAGE_ID, word);
        return CLI_OK;
    }
    json_auto_t *usual = tsr_need(json_array()), *unlisted = tsr_need(json_array());
    json_auto_t *found = tsr_need(json_array()), *passed_over = tsr_need(json_array());
    const struct namesakes n = {usual, unlisted, found, passed_over};
    int rv = find_named(cli, purpose, word, &n);
    size_t named = json_array_size(found);
    if (rv == CLI_OK && named == 0 && json_array_size(passed_over) > 0 &&
        !is_of_strangers(purpose, &n)) {
        return refuse_passed_over(cli, purpose, passed_over);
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
        if (count == 0 && json_array_size(passed_over) > 0) {
            (void)fputs("Other projects have community images of that name. If you trust the "
                        "owner of one, use its ID:\n",
                        stderr);
            print_candidates(passed_over);
        }
        return CLI_REFUSED;
    }
    tell_if_foreign(cli, json_array_get(found, 0));
    /* A change must expect the record that had the name, which a second read may no longer show.
     * But only that read tells whether an image without data is being uploaded. */
    if (purpose != LOOKUP_TO_READ && image_status_in(json_array_get(found, 0), IMAGE_COMPLETE)) {
        *image_out = json_incref(json_array_get(found, 0));
    }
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
