/* tessera image link | links | unlink: URLs for tools that cannot log in. */
#include <string.h>

#include "cli/change.h"
#include "cli/image/audience.h"
#include "cli/image/commands.h"
#include "cli/image/images.h"
#include "cli/image/lookup.h"
#include "cli/image/versions.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/model/duration.h"

enum { LINK_ID = 16, LINK_PATH = 128 };

static const char mark[] = "/v1/links/";

static void links_path(const json_t *image, char path[LINK_PATH])
{
    (void)snprintf(path, LINK_PATH, "/v1/images/%.64s/links", json_str_or(image, "id", ""));
}

static int find_image(struct cli *cli, enum lookup_purpose purpose, json_t **image_out)
{
    /* A search for that name would put the secret into a query, which proxies log. */
    if (strstr(cli->argv[0], mark) != NULL) {
        (void)fputs("tessera: the first argument must be the image, not a link\n", stderr);
        return CLI_USAGE;
    }
    int rv = cli_connect_image(cli);
    if (rv != CLI_OK || (rv = lookup_id(cli, purpose, cli->argv[0], cli->image_id)) != CLI_OK) {
        return rv;
    }
    if (strcmp(cli->argv[0], cli->image_id) != 0) {
        return images_read(cli, cli->image_id, image_out);
    }
    /* Users can list and revoke their links to an image that they no longer see. */
    json_t *image = images_try(cli, cli->image_id);
    *image_out = image != NULL ? image : tsr_need(json_pack("{s:s}", "id", cli->image_id));
    return CLI_OK;
}

/* Only the URL goes to standard output, so that a script can take it from there. */
static void print_link(const struct cli *cli, const json_t *link, int64_t seconds)
{
    const char *end = json_str_or(link, "expires_at", "");
    int64_t from_us = 0, to_us = 0;
    (void)time_parse(json_str_or(link, "created_at", ""), &from_us);
    (void)time_parse(end, &to_us);
    if ((to_us - from_us) / 1000000 < seconds) {
        (void)fprintf(
            stderr, "tessera: warning: the link expires early, at %s, together with your %s\n", end,
            json_bool(link, "ends_with_login", false)
                ? "login, because Keystone does not tell the service your roles"
                : "application credential");
    } else if (!cli->quiet && !cli->json) {
        (void)fprintf(stderr, "Anybody with this link can download the image until %s.\n", end);
    }
    if (cli->json) {
        print_json(link);
    } else {
        (void)puts(json_str_or(link, "url", ""));
    }
}

int cmd_image_link(struct cli *cli)
{
    const char *life = cli_option(cli, "--for"), *file_name = cli_option(cli, "--file-name");
    char path[LINK_PATH];
    int64_t ms = 0;
    life = life != NULL ? life : "1h";
    if (life[strspn(life, "0123456789")] == '\0' || duration_parse(life, &ms) != 0 || ms < 1000) {
        (void)fputs("tessera: --for takes a duration such as 90s, 30m, 12h or 7d\n", stderr);
        return CLI_USAGE;
    }
    json_auto_t *link = NULL, *image = NULL;
    json_auto_t *body =
        json_pack("{s:I,s:s*}", "seconds", (json_int_t)(ms / 1000), "file_name", file_name);
    int rv = cli->argc == 1 && body != NULL ? find_image(cli, LOOKUP_TO_OPEN, &image) : CLI_USAGE;
    if (rv != CLI_OK) {
        return rv;
    }
    links_path(image, path);
    const struct change_request request = {
        "a link to image", json_str(image, "id"), "made", "POST", path, body};
    if ((rv = change_send(cli, &request, &link)) == CLI_OK) {
        print_link(cli, link, ms / 1000);
    }
    return rv;
}

/* Appends the links to @image, and if the operand is its name, those to its other versions too. */
static int read_links(struct cli *cli, const json_t *image, json_t *links)
{
    char path[LINK_PATH];
    json_auto_t *versions = NULL;
    links_path(image, path);
    int rv = images_read_pages(cli, path, "links", links);
    if (rv == CLI_OK && versions_by_name(cli->argv[0], image)) {
        rv = versions_read(cli, image, &versions);
    }
    for (size_t n = 0; n < json_array_size(versions) && rv == CLI_OK; n++) {
        const json_t *other = json_array_get(versions, n);
        links_path(other, path);
        if (!json_equal(json_object_get(other, "id"), json_object_get(image, "id"))) {
            rv = images_read_pages(cli, path, "links", links);
        }
    }
    return rv;
}

/* Says so if @link leads to another version than @image. */
static void tell_version(const json_t *link, const json_t *image, const char *tense)
{
    const char *id = json_str_or(link, "image", "");
    if (!str_ieq(id, json_str_or(image, "id", ""))) {
        (void)fflush(stdout);
        (void)fprintf(stderr, "tessera: link %s %s to the hidden version %s\n",
                      json_str_or(link, "id", ""), tense, id);
    }
}

/* The host may be unable to tell, as while Keystone is down. */
static const char *works_text(const json_t *link)
{
    const json_t *works = json_object_get(link, "works");
    if (!json_is_boolean(works)) {
        return "unknown";
    }
    return json_is_true(works) ? "yes" : "no";
}

int cmd_image_links(struct cli *cli)
{
    static const char *const titles[] = {"ID", "USER", "EXPIRES", "WORKS", "FILE?"};
    json_auto_t *links = json_array(), *image = NULL;
    int rv = cli->argc == 1 ? find_image(cli, LOOKUP_VERSIONS, &image) : CLI_USAGE;
    if (rv != CLI_OK || (rv = read_links(cli, image, links)) != CLI_OK) {
        return rv;
    }
    if (cli->json) {
        print_json(links);
        return CLI_OK;
    }
    struct table *t = table_new(titles, array_len(titles));
    for (size_t i = 0; i < json_array_size(links); i++) {
        const json_t *link = json_array_get(links, i);
        const char *cells[] = {json_str(link, "id"), json_str(link, "user_name"),
                               json_str(link, "expires_at"), works_text(link),
                               json_str(link, "file_name")};
        table_row(t, cells);
    }
    table_print(t);
    for (size_t i = 0; i < json_array_size(links); i++) {
        tell_version(json_array_get(links, i), image, "leads");
    }
    return CLI_OK;
}

/* Keeps the one link that @word means: its URL, its id, or a prefix of that. */
static int keep_named(json_t *links, const char *word)
{
    const char *in_url = strstr(word, mark);
    char id[LINK_ID + 1];
    (void)str_copy(id, sizeof(id), in_url != NULL ? in_url + strlen(mark) : word);
    for (size_t i = json_array_size(links); i-- > 0;) {
        if (id[0] == '\0' || !str_starts(json_str_or(json_array_get(links, i), "id", ""), id)) {
            (void)json_array_remove(links, i);
        }
    }
    if (json_array_size(links) == 1) {
        return CLI_OK;
    }
    (void)fputs(json_array_size(links) == 0
                    ? "tessera: the image has no such link\n"
                    : "tessera: several links begin like that: give the whole id\n",
                stderr);
    return CLI_REFUSED;
}

struct unlinking {
    json_t *image;
    bool all;
};

static int select_links(struct change *c)
{
    const struct unlinking *u = c->arg;
    json_auto_t *links = json_array();
    int rv = read_links(c->cli, u->image, links);
    if (rv != CLI_OK) {
        return rv;
    }
    if (c->cli->conn.stale) { /* the list may lack links that work on other hosts */
        (void)fputs("tessera: nothing was revoked, because this host has no quorum\n", stderr);
        return CLI_UNAVAILABLE;
    }
    if (!u->all && (rv = keep_named(links, c->cli->argv[1])) != CLI_OK) {
        return rv;
    }
    for (size_t i = 0; i < json_array_size(links); i++) {
        const char *id = json_str_or(json_array_get(links, i), "id", "");
        change_add(c, id, json_array_get(links, i), NULL, "link %s", id);
    }
    return CLI_OK;
}

static int revoke_link(struct change *c, json_t *link)
{
    const struct unlinking *u = c->arg;
    char path[2 * LINK_PATH];
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/links/%.64s",
                   json_str_or(link, "image", ""), json_str_or(link, "id", ""));
    int rv = change_call(c, "DELETE", path, NULL, NULL);
    if (rv == CLI_OK) {
        change_tell(c->cli, &c->subject);
        tell_version(link, u->image, "led");
    }
    return rv;
}

static void print_revoked(struct change *c)
{
    char count[COUNT_TEXT];
    if (c->cli->json) {
        print_json(c->done);
    } else {
        (void)printf("Revoked %s.\n", str_count(count, (int64_t)json_array_size(c->done), "link"));
    }
}

static bool has_links(struct cli *cli, const json_t *version, const void *arg)
{
    char path[LINK_PATH];
    json_auto_t *page = NULL;
    (void)arg;
    links_path(version, path);
    (void)connection_try(&cli->conn, "GET", path, NULL, &page);
    return json_array_size(json_arr(page, "links")) > 0;
}

int cmd_image_unlink(struct cli *cli)
{
    static const struct change_verb verb = {.done = "revoked",
                                            .several = true,
                                            .select = select_links,
                                            .act = revoke_link,
                                            .finish = print_revoked};
    json_auto_t *image = NULL;
    bool all = cli_flag(cli, "--all");
    int rv = cli->argc == (all ? 1 : 2) ? find_image(cli, LOOKUP_TO_UNLINK, &image) : CLI_USAGE;
    change_auto_t c = {.cli = cli, .verb = &verb, .arg = &(struct unlinking){image, all}};
    if (rv != CLI_OK || (rv = change_run(&c)) != CLI_OK || versions_by_name(cli->argv[0], image)) {
        return rv;
    }
    struct audience_change linked = {.state = "open through its links", .holds = has_links};
    return audience_change_others(cli, image, false, &linked);
}
