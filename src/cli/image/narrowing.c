#include "cli/image/narrowing.h"

#include "cli/image/audience.h"
#include "cli/terminal/table.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

/* A new record like @image, but with that visibility. */
static json_t *with_visibility(const json_t *image, const char *visibility)
{
    json_t *copy = tsr_need(json_deep_copy(image));
    (void)json_set_str(copy, "visibility", visibility);
    return copy;
}

static bool remove_member(struct cli *cli, const char *id, const char *project)
{
    char_auto_t *encoded = connection_encode(project), *shown = print_safe(project);
    json_auto_t *path = tsr_need(json_sprintf("/v2/images/%.64s/members/%s", id, encoded));
    json_auto_t *answer = NULL;
    int status =
        connection_try_checked(&cli->conn, "DELETE", json_string_value(path), NULL, &answer);
    if (status == 204) {
        (void)fprintf(stderr,
                      "tessera: project %s has lost the version %s, because the name is not shared "
                      "with it\n",
                      shown, id);
    }
    return status == 204 || status == 404;
}

/* Removes the members of @version that the @named image lacks. False: it may still have some. */
static bool remove_surplus(struct cli *cli, const json_t *version, const json_t *named)
{
    json_auto_t *members = audience_members(cli, version);
    json_auto_t *allowed =
        json_object_size(members) > 0 ? audience_members(cli, named) : tsr_need(json_object());
    bool done = members != NULL && allowed != NULL;
    for (void *at = json_object_iter(members); at != NULL && done;
         at = json_object_iter_next(members, at)) {
        const char *project = json_object_iter_key(at);
        done = json_object_get(allowed, project) != NULL ||
               remove_member(cli, json_str_or(version, "id", ""), project);
    }
    return done;
}

static bool is_wider(struct cli *cli, const json_t *version, const void *named)
{
    (void)cli;
    return audience_compare(version, named) > 0;
}

/* The dormant members of a version come alive when it is shared, and only then can be removed. */
static int narrow(struct cli *cli, const json_t *version, const void *named)
{
    const char *visibility = json_str(named, "visibility");
    int rv = audience_set(cli, version, "visibility", visibility);
    json_auto_t *now = with_visibility(version, visibility);
    if (rv != CLI_OK || !audience_is_members(now) || remove_surplus(cli, now, named)) {
        return rv;
    }
    (void)fprintf(stderr,
                  "tessera: the former members of version %s could not be removed, so it has to "
                  "become private\n",
                  json_str_or(version, "id", ""));
    return audience_set(cli, now, "visibility", "private");
}

int narrowing_of_others(struct cli *cli, const json_t *image, bool by_name, const char *visibility)
{
    char state[64];
    json_auto_t *named = with_visibility(image, visibility);
    (void)snprintf(state, sizeof(state), "more open than %s", visibility);
    struct audience_change wider = {.state = state, .holds = is_wider, .end = narrow, .arg = named};
    return audience_change_others(cli, image, by_name, &wider);
}
