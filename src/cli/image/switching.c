#include "cli/image/switching.h"

#include <string.h>

#include "cli/image/audience.h"
#include "cli/image/faults.h"
#include "cli/image/images.h"
#include "cli/image/project.h"
#include "cli/image/version_notes.h"
#include "cli/image/versions.h"
#include "cli/terminal/table.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/model/image_version.h"

/* What was read before the switch. */
struct before {
    const json_t *image;
    json_t *members; /* of the image, as of audience_members */
    json_t *listed;  /* the other listed versions */
    json_t *loser;   /* the latest of them, or NULL */
};

/* Whether the name did not find the @winner before. */
static bool has_arrived(const struct before *b, const json_t *winner)
{
    return versions_state(b->image) != VERSIONS_LISTED ||
           !json_equal(json_object_get(b->image, "name"), json_object_get(winner, "name"));
}

/* --- asking ----------------------------------------------------------------------------------- */

static void add_parameter(struct buf *path, const char *name, const char *value)
{
    if (value != NULL) {
        char_auto_t *encoded = connection_encode(value);
        (void)buf_printf(path, "%s%s=%s", strchr(path->data, '?') != NULL ? "&" : "?", name,
                         encoded);
    }
}

/* Returns the status. */
static int ask(struct cli *cli, const char *name, const json_t *fields, json_t **answer_out)
{
    buf_auto_t path = {0};
    (void)buf_append_str(&path, "/v1/image-replacement");
    (void)tsr_need(path.data);
    add_parameter(&path, "name", name);
    add_parameter(&path, "visibility", json_str(fields, "visibility"));
    add_parameter(&path, "owner", json_str(fields, "owner"));
    return connection_try_checked(&cli->conn, "GET", tsr_need(path.failed ? NULL : path.data), NULL,
                                  answer_out);
}

/* Glance answers an unknown path with the list of its versions. */
static bool lacks_route(int status)
{
    return status == 404 || status == 300;
}

static int refuse_other_service(void)
{
    (void)fputs("tessera: --replace needs Tessera 2.0 or later on the host that is asked\n",
                stderr);
    return CLI_REFUSED;
}

int switching_ask(struct cli *cli, const char *name, const json_t *fields, json_t **ids_out)
{
    json_auto_t *answer = NULL;
    int status = ask(cli, name, fields, &answer);
    if (lacks_route(status)) {
        return refuse_other_service();
    }
    if (status != 200) {
        return outcome_tell_failure(cli, NULL, status, answer);
    }
    if (ids_out != NULL) {
        *ids_out = json_incref(json_arr(answer, "replaces"));
    }
    return CLI_OK;
}

/* --- hosts of 2.0.0 --------------------------------------------------------------------------- */

/* Whether a switch without the rules could give the name to more projects than the loser has. */
static bool could_open(struct cli *cli, const struct before *b)
{
    if (audience_is_everybody(b->image) || audience_is_everybody(b->loser)) {
        return audience_compare(b->image, b->loser) > 0;
    }
    if (b->members == NULL || json_object_size(b->members) == 0) {
        return b->members == NULL;
    }
    json_auto_t *known = audience_members(cli, b->loser);
    size_t count = json_object_size(known);
    return json_object_update(known, b->members) != 0 || json_object_size(known) > count;
}

static bool needs_rules(struct cli *cli, const struct switching *s, const struct before *b)
{
    const char *own = json_str_or(b->image, "visibility", "");
    if (s->is_rollback || (s->visibility != NULL && strcmp(s->visibility, own) != 0)) {
        return true;
    }
    bool is_wanted = s->visibility != NULL && audience_is_everybody(b->image);
    return b->loser != NULL && !is_wanted && could_open(cli, b);
}

/* The question is about a name that no version has, so that it is not refused for their sake. */
static int check_host(struct cli *cli, const json_t *image)
{
    json_auto_t *answer = NULL;
    int status = ask(cli, json_str(image, "id"), NULL, &answer);
    if (lacks_route(status) || (status == 200 && !json_bool(answer, "history", false))) {
        (void)fputs("tessera: this switch needs Tessera 2.1 or later on the host that is asked, "
                    "because an older one could open the name to other projects\n",
                    stderr);
        return CLI_REFUSED;
    }
    return status == 200 ? CLI_OK : outcome_tell_failure(cli, NULL, status, answer);
}

/* Another host than the one that was asked may have made the switch, and one of 2.0.0 ignores what
 * it does not know. */
static int check_winner(struct cli *cli, const struct switching *s, const struct before *b,
                        const json_t *winner)
{
    const char *now = json_str_or(winner, "visibility", "");
    bool is_open = s->visibility == NULL && b->loser != NULL && has_arrived(b, winner) &&
                   audience_is_everybody(winner) && audience_compare(winner, b->loser) > 0;
    /* Somebody may have opened the loser since it was read. */
    json_auto_t *loser = is_open ? images_try(cli, json_str_or(b->loser, "id", "")) : NULL;
    if ((is_open && audience_compare(winner, loser) > 0) ||
        (s->visibility != NULL && strcmp(now, s->visibility) != 0) ||
        (s->is_rollback && image_version_is(winner, VERSION_EARLIER))) {
        (void)fprintf(stderr,
                      "tessera: image %s is listed now, and is %s. But the host has switched as "
                      "release 2.0.0 does, so check the image's visibility and members\n",
                      json_str_or(winner, "id", ""), now);
        return CLI_FAILED;
    }
    return CLI_OK;
}

/* --- what has changed ------------------------------------------------------------------------- */

/* A rollback needs these ids. */
static void tell_hidden(struct cli *cli, const json_t *listed_before)
{
    for (size_t n = 0; n < json_array_size(listed_before) && !cli->quiet; n++) {
        const char *id = json_str_or(json_array_get(listed_before, n), "id", "");
        json_auto_t *now = images_try(cli, id);
        if (json_bool(now, "os_hidden", false)) {
            (void)fprintf(stderr, "tessera: the previous version is now hidden: %s\n", id);
        }
    }
}

/* Names the members that the winner has lost. Without a loser nothing says who had the name, so it
 * keeps them, and these are named too. */
static void tell_members(struct cli *cli, const struct before *b, const json_t *winner)
{
    if (json_object_size(b->members) == 0 || audience_is_everybody(winner)) {
        return;
    }
    json_auto_t *now = audience_members(cli, winner), *names = project_names(cli, NULL);
    const char *project;
    json_t *member;
    json_object_foreach(b->members, project, member)
    {
        char_auto_t *name = print_safe(json_str_or(names, project, project));
        if (now != NULL && json_object_get(now, project) == NULL) {
            (void)fprintf(stderr,
                          "tessera: project %s has lost this version, because the name is not "
                          "shared with it\n",
                          name);
        } else if (b->loser == NULL) {
            (void)fprintf(stderr,
                          "tessera: note that no other version was listed, so this one stays "
                          "shared with project %s\n",
                          name);
        }
    }
}

static void tell_visibility(const struct before *b, const json_t *winner)
{
    const char *now = json_str_or(winner, "visibility", "");
    if (audience_compare(b->image, winner) != 0) {
        (void)fprintf(stderr, "tessera: this version was %s, and is now %s, as the name was\n",
                      json_str_or(b->image, "visibility", ""), now);
    } else if (b->loser == NULL && audience_is_everybody(winner)) {
        (void)fprintf(stderr,
                      "tessera: note that no other version was listed, so this one stays %s, and "
                      "every project can read it\n",
                      now);
    }
}

static void tell_changes(struct cli *cli, const struct switching *s, const struct before *b,
                         const json_t *winner)
{
    bool arrived = has_arrived(b, winner);
    tell_hidden(cli, b->listed);
    if (arrived && s->visibility == NULL) {
        tell_visibility(b, winner);
    }
    if (arrived || b->loser != NULL) {
        tell_members(cli, b, winner);
    }
    if (b->loser != NULL) {
        version_notes_lost(cli, b->loser, winner);
    }
    version_notes_rivals(cli, winner);
}

/* --- switching -------------------------------------------------------------------------------- */

static int send_switch(struct cli *cli, const json_t *image, struct switching *s,
                       json_t **winner_out)
{
    const char *id = json_str_or(image, "id", "");
    char label[64];
    buf_auto_t path = {0};
    json_auto_t *answer = NULL, *probe = NULL;
    (void)buf_printf(&path, "/v1/images/%.64s/replace", id);
    (void)tsr_need(path.data);
    add_parameter(&path, "name", s->name);
    add_parameter(&path, "visibility", s->visibility);
    add_parameter(&path, "from", s->from);
    const char *target = tsr_need(path.failed ? NULL : path.data);
    /* Without a name in the request, it would switch whatever name the image has by now. */
    json_auto_t *condition = tsr_need(json_pack("{s:s?, s:s?}", "name", json_str(image, "name"),
                                                "owner", json_str(image, "owner")));
    cli->conn.condition = s->change == NULL ? condition : NULL;
    int status = s->change != NULL
                     ? change_try(s->change, "POST", target, NULL, &answer)
                     : connection_try_checked(&cli->conn, "POST", target, NULL, &answer);
    cli->conn.condition = NULL;
    s->was_made = status == 200;
    s->is_unfit = status == 415;
    if (s->was_made) {
        *winner_out = json_incref(answer);
        return CLI_OK;
    }
    /* The same status says that the image is gone. */
    if (lacks_route(status) && lacks_route(ask(cli, NULL, NULL, &probe))) {
        return refuse_other_service();
    }
    (void)snprintf(label, sizeof(label), "image %.36s", id);
    const struct outcome_subject subject = {.label = label, .done = "made the listed version"};
    return outcome_tell_failure(cli, &subject, status, answer);
}

int switching_make(struct cli *cli, const json_t *image, struct switching *s, json_t **winner_out)
{
    const char *id = json_str_or(image, "id", "");
    if (faults_is_lost(cli, image)) {
        (void)fprintf(stderr, "tessera: the data of image %s is lost, so it replaces nothing\n",
                      id);
        return CLI_REFUSED;
    }
    json_auto_t *planned = tsr_need(json_deep_copy(image)), *listed = NULL, *winner = NULL;
    if (s->name != NULL) {
        (void)json_set_str(planned, "name", s->name);
    }
    int rv = versions_read_listed(cli, planned, &listed);
    if (rv != CLI_OK) {
        return rv;
    }
    json_auto_t *members = audience_members(cli, image);
    const struct before b = {image, members, listed, json_array_get(listed, 0)};
    if ((needs_rules(cli, s, &b) && (rv = check_host(cli, image)) != CLI_OK) ||
        (rv = send_switch(cli, image, s, &winner)) != CLI_OK ||
        (rv = check_winner(cli, s, &b, winner)) != CLI_OK) {
        return rv;
    }
    tell_changes(cli, s, &b, winner);
    *winner_out = json_incref(winner);
    return CLI_OK;
}

int switching_make_and_tell(struct cli *cli, const json_t *image, struct switching *s)
{
    json_auto_t *winner = NULL;
    int rv = switching_make(cli, image, s, &winner);
    if (rv == CLI_OK && cli->json) {
        print_json(winner);
    } else if (rv == CLI_OK) {
        json_auto_t *what =
            tsr_need(json_sprintf("(%.36s) is the listed version", json_str_or(image, "id", "")));
        images_tell(winner, json_string_value(what));
    }
    return rv;
}
