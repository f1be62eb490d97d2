#include "cli/image/audience.h"

#include <string.h>

#include "cli/image/versions.h"
#include "cli/outcome.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/interrupt.h"
#include "tessera/model/image_version.h"

int audience_compare(const json_t *a, const json_t *b)
{
    return image_version_openness(json_str(a, "visibility")) -
           image_version_openness(json_str(b, "visibility"));
}

bool audience_is_everybody(const json_t *image)
{
    return image_version_openness(json_str(image, "visibility")) > image_version_openness("shared");
}

bool audience_is_members(const json_t *image)
{
    return strcmp(json_str_or(image, "visibility", ""), "shared") == 0;
}

json_t *audience_members(struct cli *cli, const json_t *image)
{
    char path[128];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s/members", json_str_or(image, "id", ""));
    if (audience_is_members(image) &&
        connection_try_checked(&cli->conn, "GET", path, NULL, &answer) != 200) {
        return NULL;
    }
    json_t *by_project = tsr_need(json_object());
    const json_t *members = json_arr(answer, "members");
    for (size_t n = 0; n < json_array_size(members); n++) {
        json_t *member = json_array_get(members, n);
        (void)json_object_set(by_project, json_str_or(member, "member_id", ""), member);
    }
    return by_project;
}

int audience_call(struct cli *cli, const json_t *version, const char *method, const char *path,
                  const json_t *body)
{
    char label[64];
    json_auto_t *answer = NULL;
    int status = connection_try_checked(&cli->conn, method, path, body, &answer);
    if ((status >= 200 && status < 300) || status == 404) {
        return CLI_OK;
    }
    (void)snprintf(label, sizeof(label), "the version %.36s", json_str_or(version, "id", ""));
    return outcome_tell_failure(cli, &(struct outcome_subject){label, "changed", true}, status,
                                answer);
}

/* Listed images that merely share a name, as Nova's backups do, are no versions of each other. But
 * a name that was typed had only one listed image, so a second one is the winner of a switch. */
static bool is_other_version(const json_t *image, const json_t *other, bool by_name)
{
    return strcmp(json_str_or(image, "id", ""), json_str_or(other, "id", "")) != 0 &&
           (by_name || versions_state(image) != VERSIONS_LISTED ||
            versions_state(other) != VERSIONS_LISTED);
}

int audience_change_others(struct cli *cli, const json_t *image, bool by_name,
                           struct audience_change *change)
{
    json_auto_t *versions = NULL;
    bool ends = by_name && change->end != NULL;
    int first = versions_read(cli, image, &versions);
    for (size_t n = 0; n < json_array_size(versions) && !interrupt_came(); n++) {
        const json_t *other = json_array_get(versions, n);
        if (!is_other_version(image, other, by_name) || !change->holds(cli, other, change->arg)) {
            continue;
        }
        int rv = ends ? change->end(cli, other, change->arg) : AUDIENCE_STAYS;
        if (rv != CLI_OK && rv != AUDIENCE_STAYS) {
            first = first == CLI_OK ? rv : first;
            continue;
        }
        change->ended += rv == CLI_OK;
        (void)fprintf(stderr, "tessera: the %s version %s %s %s\n",
                      versions_state(other) == VERSIONS_LISTED ? "listed" : "hidden",
                      json_str_or(other, "id", ""), rv == CLI_OK ? "is no longer" : "stays",
                      change->state);
    }
    if (!ends || (first == CLI_OK && !interrupt_came())) {
        return CLI_OK;
    }
    (void)fprintf(stderr,
                  "tessera: other versions of the name may still be %s. To see them, run `tessera "
                  "image versions %s`\n",
                  change->state, json_str_or(image, "id", ""));
    return first != CLI_OK ? first : CLI_FAILED;
}
