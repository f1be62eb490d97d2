/* tessera image share | unshare | accept | reject: the members of an image. */
#include <stdlib.h>
#include <string.h>

#include "cli/image/commands.h"
#include "cli/image/images.h"
#include "cli/image/project.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

enum { MEMBER_PATH = 3 * PROJECT_ID_TEXT + 128 };

static void member_path(const char *id, const char *project, char out[MEMBER_PATH])
{
    char_auto_t *encoded = connection_encode(project);
    (void)snprintf(out, MEMBER_PATH, "/v2/images/%.64s/members/%s", id, encoded);
}

/* Returns the project's membership, or NULL. */
static json_t *find_member(struct cli *cli, const char *id, const char *project)
{
    char path[MEMBER_PATH];
    json_t *member = NULL;
    member_path(id, project, path);
    if (connection_try(&cli->conn, "GET", path, NULL, &member) != 200 ||
        json_str(member, "member_id") == NULL) {
        json_decref(member);
        return NULL;
    }
    return member;
}

/* A private image keeps its former members, and a public one has other users. So only the owner can
 * decide to change its visibility. */
static int check_shareable(const json_t *image, const char *project)
{
    const char *visibility = json_str_or(image, "visibility", "");
    if (strcmp(json_str_or(image, "owner", ""), project) == 0) {
        (void)fputs("tessera: the image belongs to that project\n", stderr);
    } else if (json_str(image, "owner") == NULL) {
        (void)fputs("tessera: an image without an owner cannot be shared. Give it one with the "
                    "option --owner of `image set`\n",
                    stderr);
    } else if (strcmp(visibility, "shared") != 0) {
        (void)fprintf(
            stderr,
            "tessera: a %s image cannot be shared. First run `tessera image set --shared %s`\n",
            visibility, json_str_or(image, "id", ""));
    } else {
        return CLI_OK;
    }
    return CLI_REFUSED;
}

static int share(struct cli *cli, const json_t *image, const char *project)
{
    char text[MEMBER_PATH];
    const char *id = json_str_or(image, "id", "");
    json_auto_t *member = find_member(cli, id, project),
                *body = json_pack("{s:s}", "member", project);
    (void)snprintf(text, sizeof(text), "/v2/images/%.64s/members", id);
    int rv = member == NULL ? cli_call(cli, "POST", text, body, &member) : CLI_OK;
    if (rv == CLI_OK && cli->json) {
        print_json(member);
    } else if (rv == CLI_OK) {
        (void)snprintf(text, sizeof(text), "is shared with project %s", project);
        images_tell(image, text);
        if (strcmp(json_str_or(member, "status", ""), "accepted") != 0) {
            (void)printf("That project can use it as %s,\nand lists it after accepting it.\n", id);
        }
    }
    return rv;
}

int cmd_image_share(struct cli *cli)
{
    char project[PROJECT_ID_TEXT];
    json_auto_t *image = NULL;
    int rv = cli->argc == 2 ? cli_connect_image(cli) : CLI_USAGE;
    if (rv != CLI_OK || (rv = images_read(cli, cli->argv[0], &image)) != CLI_OK ||
        (rv = project_resolve_member(cli, cli->argv[1], project)) != CLI_OK ||
        (rv = check_shareable(image, project)) != CLI_OK) {
        return rv;
    }
    return share(cli, image, project);
}

/* The API says that the project is no member of an image with another visibility, although the
 * membership is only suspended. */
static int check_members_apply(struct cli *cli)
{
    json_auto_t *image = NULL;
    int rv = images_read(cli, cli->image_id, &image);
    const char *visibility = json_str_or(image, "visibility", "");
    if (rv == CLI_OK && strcmp(visibility, "shared") != 0) {
        (void)fprintf(stderr,
                      "tessera: members cannot be removed while the image is %s. It keeps them, "
                      "and they have access whenever its visibility is shared again\n",
                      visibility);
        rv = CLI_REFUSED;
    }
    return rv;
}

int cmd_image_unshare(struct cli *cli)
{
    char project[PROJECT_ID_TEXT], text[MEMBER_PATH];
    int rv = cli->argc == 2 ? cli_connect_image(cli) : CLI_USAGE;
    if (rv != CLI_OK || (rv = cli_take_image(cli)) != CLI_OK ||
        (rv = check_members_apply(cli)) != CLI_OK) {
        return rv;
    }
    /* A member may be a deleted project, or any text that another client has sent. */
    json_auto_t *member = find_member(cli, cli->image_id, cli->argv[1]);
    (void)str_copy(project, sizeof(project), json_str_or(member, "member_id", ""));
    if (member == NULL && (rv = project_resolve(cli, cli->argv[1], project)) != CLI_OK) {
        return rv;
    }
    member_path(cli->image_id, project, text);
    rv = cli_call(cli, "DELETE", text, NULL, NULL);
    (void)snprintf(text, sizeof(text), "is no longer shared with project %s", project);
    return rv == CLI_OK ? images_report(cli, cli->image_id, text) : rv;
}

static int answer(struct cli *cli, const char *status, const char *done)
{
    char project[PROJECT_ID_TEXT], path[MEMBER_PATH];
    const char *other = cli_option(cli, "--project");
    int rv = cli->argc == 1 ? cli_connect_image(cli) : CLI_USAGE;
    if (rv == CLI_OK) {
        rv = other != NULL ? project_resolve(cli, other, project) : project_own(cli, project);
    }
    if (rv != CLI_OK || (rv = images_find_offered(cli, cli->argv[0], cli->image_id)) != CLI_OK) {
        return rv;
    }
    json_auto_t *body = json_pack("{s:s}", "status", status);
    member_path(cli->image_id, project, path);
    rv = cli_call(cli, "PUT", path, body, NULL);
    return rv == CLI_OK ? images_report(cli, cli->image_id, done) : rv;
}

int cmd_image_accept(struct cli *cli)
{
    return answer(cli, "accepted", "was accepted");
}

int cmd_image_reject(struct cli *cli)
{
    return answer(cli, "rejected", "was rejected");
}
