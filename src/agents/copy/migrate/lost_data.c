#include "agents/copy/migrate/lost_data.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/need.h"

int lost_data_read(struct site_link *here, json_t **faults_out, struct err *err)
{
    json_auto_t *reply = NULL, *states = tsr_need(json_object());
    int rv = migration_code(site_call(here, "GET", "/v1/image-faults", NULL, &reply, err));
    if (rv != 0) {
        return err_wrap(err, rv, "it is unknown whether this cluster has the data of its images");
    }
    const json_t *away = json_arr(reply, "unavailable"), *images = json_arr(reply, "images");
    for (size_t i = 0; i < json_array_size(away) && rv == 0; i++) {
        const char *id = json_string_value(json_array_get(away, i));
        rv = json_set_int(states, id != NULL ? id : "?", DATA_STATE_UNAVAILABLE);
    }
    for (size_t i = 0; i < json_array_size(images) && rv == 0; i++) {
        const json_t *image = json_array_get(images, i);
        if (strcmp(json_str_or(image, "fault", ""), "data_lost") == 0) {
            rv = json_set_int(states, json_str_or(image, "id", "?"), DATA_STATE_LOST);
        }
    }
    if (rv != 0) {
        tsr_out_of_memory();
    }
    enum data_state unnamed = DATA_STATE_SERVED;
    if (json_bool(reply, "more_lost", false)) {
        unnamed = DATA_STATE_LOST;
    } else if (json_bool(reply, "more_unavailable", false)) {
        unnamed = DATA_STATE_UNAVAILABLE;
    }
    *faults_out = tsr_need(json_pack("{s:O,s:i}", "states", states, "unnamed", (int)unnamed));
    return 0;
}

static bool any_is_present(const json_t *replicas)
{
    for (size_t i = 0; i < json_array_size(replicas); i++) {
        if (strcmp(json_str_or(json_array_get(replicas, i), "state", ""), "present") == 0) {
            return true;
        }
    }
    return false;
}

int lost_data_has_replica(struct site_link *here, const char *id, bool *out, struct err *err)
{
    char path[128];
    json_auto_t *about = NULL;
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/replicas", id);
    int rv = migration_code(site_call(here, "GET", path, NULL, &about, err));
    *out = any_is_present(json_arr(about, "replicas")) ||
           any_is_present(json_arr(about, "other_replicas"));
    return rv;
}

int lost_data_find(struct site_link *here, const json_t *faults, const char *id,
                   enum data_state *out, struct err *err)
{
    enum data_state unnamed = (enum data_state)json_int(faults, "unnamed", DATA_STATE_SERVED);
    *out = (enum data_state)json_int(json_obj(faults, "states"), id, DATA_STATE_SERVED);
    if (*out != DATA_STATE_SERVED || unnamed == DATA_STATE_SERVED) {
        return 0;
    }
    bool has_replica = false;
    int rv = lost_data_has_replica(here, id, &has_replica, err);
    if (rv == 0 && !has_replica) {
        *out = unnamed;
    }
    return rv;
}

const char *lost_data_text(enum data_state state)
{
    switch (state) {
    case DATA_STATE_LOST:
        return "this cluster has lost its data, so keep the original. The warning DATA_LOST of "
               "`tessera status` says how to bring the data back";
    case DATA_STATE_UNAVAILABLE:
        return "this cluster cannot serve its data, because hosts or disks are out of service. "
               "Keep the original, and repeat this when they are back";
    default:
        return NULL;
    }
}

int lost_data_mark_items(struct migration *m, struct err *err)
{
    site_link_auto_t here = site_link_new(&m->target);
    json_auto_t *faults = NULL;
    int rv = lost_data_read(&here, &faults, err);
    for (struct item *i = m->items; i < m->items + m->count && rv == 0; i++) {
        enum data_state state = DATA_STATE_SERVED;
        bool may_have_data = i->size > 0 || json_object_get(json_obj(faults, "states"), i->id);
        if (i->why == NULL && may_have_data) {
            rv = lost_data_find(&here, faults, i->id, &state, err);
        }
        if (state != DATA_STATE_SERVED) {
            i->why = tsr_need(strdup(lost_data_text(state)));
        }
    }
    return rv;
}
