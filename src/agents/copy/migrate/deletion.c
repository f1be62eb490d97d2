/* Deletes the copies of images that the source has deleted. */
#include <stdio.h>

#include "agents/copy/migrate/state.h"

/* A proxy whose Glance is away may answer 404 to everything, so the list must work, too. */
static int check_deleted(struct site_link *source, const char *id, struct err *err)
{
    json_auto_t *image = NULL, *page = NULL;
    int rv = migration_read(source, id, &image, err);
    if (rv != 0) {
        return rv;
    }
    if (image != NULL) {
        return err_set(err, TSR_ECONFLICT, "Glance still has it");
    }
    rv = migration_code(site_call(source, "GET", "/v2/images?limit=1", NULL, &page, err));
    if (rv != 0) {
        return rv;
    }
    if (json_arr(page, "images") == NULL) {
        return err_set(err, TSR_EPROTO, "Glance does not answer as an image service");
    }
    return 0;
}

int migration_delete(struct worker *w, const char *id, struct err *err)
{
    static const char patch[] = "[{\"op\":\"replace\",\"path\":\"/protected\",\"value\":false}]";
    char path[128];
    json_auto_t *unprotect = json_parse(patch, sizeof(patch) - 1);
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    (void)site_call(&w->target, "PATCH", path, unprotect, NULL, NULL);
    int status = site_call(&w->target, "DELETE", path, NULL, NULL, err);
    return status == 404 ? 0 : migration_code(status);
}

int migration_check_unchanged(struct worker *w, const char *id, struct err *err)
{
    json_auto_t *record = NULL, *local = NULL;
    const char *change = NULL;
    int rv;
    if ((rv = state_read_base(&w->target, id, &record, err)) != 0 ||
        (rv = migration_read(&w->target, id, &local, err)) != 0 || local == NULL) {
        return rv;
    }
    if (record == NULL || json_bool(record, "promoted", false)) {
        return err_set(err, TSR_ECONFLICT, "no record says whether it has changed in Tessera");
    }
    rv = state_find_change(w, local, json_obj(record, "image"), &change, err);
    return change != NULL ? err_set(err, TSR_ECONFLICT, "%s in Tessera", change) : rv;
}

int migration_remove(struct worker *w, const char *id, struct err *err)
{
    int rv = check_deleted(&w->source, id, err);
    if (rv != 0 || (rv = migration_check_unchanged(w, id, err)) != 0) {
        return rv;
    }
    return migration_delete(w, id, err);
}
