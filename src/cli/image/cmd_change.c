/* tessera image set | unset | undelete | deactivate | reactivate */
#include <stdlib.h>
#include <string.h>

#include "cli/image/replace.h"
#include "cli/image/commands.h"
#include "cli/image/fields.h"
#include "cli/image/image_change.h"
#include "cli/image/image_patch.h"
#include "cli/image/images.h"
#include "cli/image/nova_values.h"
#include "cli/image/project.h"
#include "cli/terminal/table.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

/* --- set and unset -------------------------------------------------------------------------- */

/* Each tag has a request of its own, so that tags which others set meanwhile stay. */
static int send_tags(struct change *c, const char *id, const char *method, const json_t *tags)
{
    int rv = CLI_OK;
    for (size_t i = 0; i < json_array_size(tags) && rv == CLI_OK; i++) {
        buf_auto_t path = {0};
        char_auto_t *tag = connection_encode(json_string_value(json_array_get(tags, i)));
        (void)buf_printf(&path, "/v2/images/%s/tags/%s", id, tag);
        rv = change_call(c, method, tsr_need(path.data), NULL, NULL);
    }
    return rv;
}

/* A tag is the end of a path. With "..", a request to delete it would name the image itself. */
static bool tags_fit_path(const json_t *tags)
{
    for (size_t i = 0; i < json_array_size(tags); i++) {
        const char *tag = json_string_value(json_array_get(tags, i));
        if (strlen(tag) <= 2 && tag[strspn(tag, ".")] == '\0') {
            (void)fprintf(stderr, "tessera: \"%s\" cannot be a tag\n", tag);
            return false;
        }
    }
    return true;
}

struct edit {
    const json_t *patch, *tags;
    const char *tag_method;
    bool makes_shared;
};

/* An image keeps its members while it is not shared, and the API shows them only while it is. */
static void tell_returned_members(struct cli *cli, const char *id)
{
    char path[128];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s/members", id);
    if (connection_try(&cli->conn, "GET", path, NULL, &answer) != 200) {
        (void)fputs("tessera: note that former members, if there are any, have access again\n",
                    stderr);
        return;
    }
    const json_t *members = json_arr(answer, "members");
    json_auto_t *names = json_array_size(members) > 0 ? project_names(cli, NULL) : NULL;
    for (size_t i = 0; i < json_array_size(members); i++) {
        const char *member = json_str_or(json_array_get(members, i), "member_id", "");
        char_auto_t *name = print_safe(json_str_or(names, member, member));
        char_auto_t *member_id = print_safe(member);
        (void)fprintf(stderr,
                      "tessera: warning: project %s is a former member, and has access again. To "
                      "end that, run `tessera image unshare %s %s`\n",
                      name, id, member_id);
    }
}

static int apply_edit(struct change *c, json_t *image)
{
    const struct edit *e = c->arg;
    const char *id = json_str_or(image, "id", "");
    char path[128];
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    int rv = json_array_size(e->patch) > 0 ? change_call(c, "PATCH", path, e->patch, NULL) : CLI_OK;
    if (rv != CLI_OK) {
        return rv;
    }
    if (e->makes_shared && strcmp(json_str_or(image, "visibility", ""), "shared") != 0) {
        tell_returned_members(c->cli, id);
    }
    rv = send_tags(c, id, e->tag_method, e->tags);
    if (rv != CLI_OK && (json_array_size(e->patch) > 0) + json_array_size(e->tags) > 1) {
        (void)fputs("tessera: the changes before that tag were made\n", stderr);
    }
    return rv == CLI_OK ? images_report(c->cli, id, "was changed") : rv;
}

/* Other changes would be requests of their own, and a refused switch would leave them behind. */
static int set_replacing(struct cli *cli, const json_t *fields)
{
    const char *name = json_str(fields, "name");
    if (json_object_size(fields) > (name != NULL ? 1 : 0)) {
        (void)fputs("tessera: --replace goes only with --name. Make the other changes first\n",
                    stderr);
        return CLI_USAGE;
    }
    int rv = cli_connect_image(cli);
    return rv == CLI_OK ? replace_with_operand(cli, name) : rv;
}

int cmd_image_set(struct cli *cli)
{
    json_auto_t *fields = json_object();
    json_auto_t *patch = json_array();
    json_t *value;
    const char *key;
    bool good = fields_take(cli, fields) && tags_fit_path(json_arr(fields, "tags"));
    if (good && cli_flag(cli, "--replace")) {
        return cli->argc == 1 ? set_replacing(cli, fields) : CLI_USAGE;
    }
    good = good && json_object_size(fields) > 0 && cli->argc == 1;
    int rv = good ? cli_connect_image(cli) : CLI_USAGE;
    if (rv != CLI_OK || (rv = fields_resolve(cli, fields)) != CLI_OK) {
        return rv;
    }
    nova_values_warn(fields);
    json_object_foreach(fields, key, value)
    {
        if (strcmp(key, "tags") != 0) {
            image_patch_add(patch, "add", key, value);
        }
    }
    struct edit e = {.patch = patch,
                     .tags = json_arr(fields, "tags"),
                     .tag_method = "PUT",
                     .makes_shared = strcmp(json_str_or(fields, "visibility", ""), "shared") == 0};
    return image_change_one(cli, "changed", apply_edit, &e);
}

int cmd_image_unset(struct cli *cli)
{
    json_auto_t *keys = json_array(), *tags = json_array(), *patch = json_array();
    json_t *key;
    size_t i;
    bool good = fields_take_all(cli, "--property", keys) && fields_take_all(cli, "--tag", tags) &&
                tags_fit_path(tags) && json_array_size(keys) + json_array_size(tags) > 0 &&
                cli->argc == 1;
    json_array_foreach(keys, i, key)
    {
        good = good && fields_is_property(json_string_value(key));
        image_patch_add(patch, "remove", json_string_value(key), NULL);
    }
    int rv = good ? cli_connect_image(cli) : CLI_USAGE;
    struct edit e = {.patch = patch, .tags = tags, .tag_method = "DELETE"};
    return rv == CLI_OK ? image_change_one(cli, "changed", apply_edit, &e) : rv;
}

/* --- verbs for several images --------------------------------------------------------------- */

struct action {
    const char *before, *after; /* the path has the image's id between them */
    const char *done, *result;  /* "deactivated", and "is deactivated" */
    bool undeletes;
};

static int select_images(struct change *c)
{
    const struct action *a = c->arg;
    return a->undeletes ? image_change_select_deleted(c) : image_change_select(c, LOOKUP_TO_CHANGE);
}

/* Only administrators can read the mark, and only they can promote. */
static void advise_promotion(struct cli *cli, const char *id)
{
    char path[128];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/v1/mirror/images/%.64s", id);
    if (connection_try(&cli->conn, "GET", path, NULL, &answer) == 200 &&
        json_str(json_obj(answer, "mark"), "gone") != NULL) {
        (void)fprintf(stderr,
                      "tessera: the image is still mirrored, so a run will delete it again unless "
                      "the source has it. To keep it, run `tessera mirror promote %s` and `tessera "
                      "image reactivate %s`\n",
                      id, id);
    }
}

static int apply_action(struct change *c, json_t *image)
{
    const struct action *a = c->arg;
    const char *id = json_str_or(image, "id", "");
    char path[128];
    (void)snprintf(path, sizeof(path), "%s/%.64s%s", a->before, id, a->after);
    int rv = change_call(c, "POST", path, NULL, NULL);
    if (rv == CLI_OK && !c->cli->json) {
        images_tell(image, a->result);
    }
    if (rv == CLI_OK && a->undeletes) {
        advise_promotion(c->cli, id);
    }
    return rv;
}

static int run_action(struct cli *cli, struct action *a)
{
    const struct change_verb verb = {.done = a->done,
                                     .several = true,
                                     .select = select_images,
                                     .act = apply_action,
                                     .finish = image_change_print_done};
    change_auto_t c = {.cli = cli, .verb = &verb, .arg = a};
    int rv = cli->argc > 0 ? cli_connect_image(cli) : CLI_USAGE;
    return rv == CLI_OK ? change_run(&c) : rv;
}

int cmd_image_undelete(struct cli *cli)
{
    return run_action(cli, &(struct action){"/v1/deleted-images", "/undelete", "undeleted",
                                            "was undeleted", true});
}

int cmd_image_deactivate(struct cli *cli)
{
    return run_action(cli, &(struct action){"/v2/images", "/actions/deactivate", "deactivated",
                                            "is deactivated", false});
}

int cmd_image_reactivate(struct cli *cli)
{
    return run_action(cli, &(struct action){"/v2/images", "/actions/reactivate", "reactivated",
                                            "is active", false});
}
