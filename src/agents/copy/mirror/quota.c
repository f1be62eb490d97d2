/* A deleted image frees its project's quota at the source, but its copy stays for the delay. If a
 * new image needs that room, the copy gives up its owner, and keeps it in a property. */
#include <stdio.h>
#include <string.h>

#include "agents/copy/migrate/state.h"
#include "agents/copy/mirror/mirror.h"

const char mirror_former_owner[] = "tessera_former_owner";

static int release(struct site_link *here, const char *id, const char *project, struct err *err)
{
    json_auto_t *image = NULL;
    int rv = migration_read(here, id, &image, err);
    if (rv != 0 || strcmp(json_str_or(image, "owner", ""), project) != 0) {
        return rv;
    }
    json_auto_t *have = merge_state(image, NULL), *want = merge_state(image, NULL);
    json_set_str(want, "owner", NULL);
    json_set_str(want, mirror_former_owner, project);
    return state_change(here, id, have, want, err);
}

bool mirror_exceeds_quota(struct worker *w, const struct item *i)
{
    const char *project = metadata_project(w->projects, i->owner);
    return project[0] != '\0' && migration_exceeds_quota(&w->target, project, i->size);
}

int mirror_free_quota(struct worker *w, const struct item *needy, struct err *err)
{
    const struct mirror *mi = mirror_of(w);
    const char *project = metadata_project(w->projects, needy->owner);
    for (size_t n = 0; n < mi->m.count; n++) {
        enum action action = mi->outcomes[n].action;
        bool deleted = action == ACTION_AWAIT_DELAY || action == ACTION_AWAIT_PURGE;
        int rv = deleted ? release(&w->target, mi->m.items[n].id, project, err) : 0;
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

int mirror_restore_owner(struct site_link *here, const char *id, struct err *err)
{
    json_auto_t *image = NULL;
    int rv = migration_read(here, id, &image, err);
    const char *owner = json_str(image, mirror_former_owner);
    if (rv != 0 || owner == NULL || json_str(image, "owner") != NULL) {
        return rv;
    }
    json_auto_t *have = merge_state(image, NULL), *want = merge_state(image, NULL);
    json_set_str(want, "owner", owner);
    json_object_del(want, mirror_former_owner);
    return state_change(here, id, have, want, err);
}
