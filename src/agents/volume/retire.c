/* The end of a volume. It is deleted only after the daemon has given up its disk. */
#include "agents/volume/host.h"

int volume_destroy(struct volume_host *h, struct volume *v, struct err *err)
{
    int rv = volume_refresh(h, v, err);
    if (rv == TSR_EGONE || (rv == 0 && !volume_is_attached(v) && !host_owns(h, v->cloud))) {
        rv = volume_abandon(h, v, err);
        if (rv == 0) {
            record_forget(v);
        }
        return rv;
    }
    if (rv != 0) {
        return rv;
    }
    rv = volume_detach(h, v, err);
    if (rv != 0) {
        return rv;
    }
    rv = volume_clear(h, v, false, err);
    if (rv != 0) {
        return rv;
    }
    rv = cinder_delete(&h->cinder, v->id, err);
    if (rv != 0) {
        return rv;
    }
    record_forget(v);
    return 0;
}

int volume_retire_step(struct volume_host *h, struct volume *v, struct err *err)
{
    int rv = 0;
    if (v->stage == VOLUME_DRAINING && host_disk_is(h, v, "ok")) { /* the drain was cancelled */
        return record_enter(v, VOLUME_IN_USE, err);
    }
    if (v->stage == VOLUME_DRAINING && host_disk_is(h, v, "drained")) {
        rv = record_enter(v, VOLUME_RELEASED, err);
    }
    if (rv != 0 || v->stage != VOLUME_RELEASED) {
        return rv;
    }
    rv = host_disk(h, v) != NULL ? host_disk_call(h, v, "remove", NULL, err) : 0;
    if (rv == TSR_ECONFLICT) {
        (void)record_enter(v, VOLUME_DRAINING, NULL);
    }
    return rv != 0 ? rv : volume_destroy(h, v, err);
}

static bool is_last(const struct volume_host *h, const struct volume *v)
{
    for (const struct volume *other = h->volumes; other != NULL; other = other->next) {
        if (other != v && host_disk_is(h, other, "ok")) {
            return false;
        }
    }
    return true;
}

/* The chunks of the last volume need the local disks, which the daemon spares while volumes are
 * wanted. */
static int drain(struct volume_host *h, struct volume *v, struct err *err)
{
    bool opens = is_last(h, v) && json_bool(h->daemon, "volumes_wanted", false);
    int rv = opens ? host_tell(h, "wanted", json_false(), err) : 0;
    if (rv == 0) {
        rv = host_disk_call(h, v, "drain", NULL, err);
    }
    if (rv != 0 && opens) {
        (void)host_tell(h, "wanted", json_true(), NULL);
    }
    if (rv != 0) {
        return rv;
    }
    if (opens && h->settings.count_max > 0) {
        volume_say(v, "is the last one; the next sync creates another, unless count_max is 0");
    }
    return record_enter(v, VOLUME_DRAINING, err);
}

bool volume_can_drain(const struct volume_host *h, const struct volume *v)
{
    return host_disk_is(h, v, "ok") || host_disk_is(h, v, "draining") ||
           host_disk_is(h, v, "drained");
}

int volume_retire(struct volume_host *h, struct volume *v, bool accept_loss, struct err *err)
{
    int rv = volume_refresh(h, v, err);
    if (rv != 0 && rv != TSR_EGONE) {
        return rv;
    }
    if (volume_can_drain(h, v)) {
        return drain(h, v, err);
    }
    bool ours = rv == 0 && (volume_is_attached(v) || host_owns(h, v->cloud));
    if (host_disk(h, v) != NULL) { /* the daemon refuses if the disk may hold an only copy */
        rv = host_disk_call(h, v, "remove", accept_loss ? "accept_data_loss" : NULL, err);
    } else if (ours && !accept_loss && v->stage != VOLUME_NEW && v->stage != VOLUME_RELEASED) {
        rv = err_set(err, TSR_ECONFLICT,
                     "volume %s is not a disk of this host, so its contents are unknown; "
                     "--accept-data-loss deletes it anyway",
                     v->id);
    } else {
        rv = 0;
    }
    return rv != 0 ? rv : record_enter(v, VOLUME_RELEASED, err);
}
