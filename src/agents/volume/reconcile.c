/* Brings one volume into use and keeps it there: it looks, asks plan.c for a step, and takes it.
 *
 * A device is mounted only if its file system has the volume's id as its UUID. The label names the
 * attachment under which it was mounted last. So a host that starts while the service is down can
 * see whether another host has adopted the volume meanwhile. */
#include <string.h>

#include "agents/volume/connector.h"
#include "agents/volume/device.h"
#include "agents/volume/host.h"
#include "agents/volume/plan.h"
#include "tessera/base/assert.h"

enum { STEPS_MAX = 24, LONG_FAILED_RUNS = 30 };

struct run {
    struct volume_host *h;
    struct volume *v;
    struct plan_sight sight;
    struct err trouble; /* what the run reports if it stops now */
    bool done;
};

/* --- looking -------------------------------------------------------------------------------- */

static enum plan_service look_at_service(struct run *r)
{
    struct volume_host *h = r->h;
    struct volume *v = r->v;
    struct err why = {0};
    bool exists = false;
    int rv = volume_refresh(h, v, &why);
    if (rv == 0) {
        rv = volume_find_attachment(h, v, &exists, &why);
    }
    if (rv != 0) {
        (void)err_set(&r->trouble, rv, "%s", why.msg);
        return rv == TSR_EGONE ? SERVICE_LOST : SERVICE_SILENT;
    }
    bool complete = volume_is_attached(v);
    r->sight.attachment = complete ? ATTACHMENT_COMPLETE
                          : exists ? ATTACHMENT_OPEN
                                   : ATTACHMENT_NONE;
    if (h->daemon == NULL && (record_is_unformatted(v->stage) || !complete)) {
        return SERVICE_SILENT;
    }
    if (!complete && !host_owns(h, v->cloud)) {
        (void)err_set(&r->trouble, TSR_ECONFLICT,
                      "it belongs to host %s now; `tessera volume retire %s` forgets it here",
                      cinder_metadata(v->cloud, "tessera_host_name"), v->id);
        return SERVICE_LOST;
    }
    return SERVICE_OURS;
}

static enum plan_mount look_at_mount(const struct run *r)
{
    if (!device_is_mounted(r->v->dir)) {
        return MOUNT_NONE;
    }
    if (host_disk_is(r->h, r->v, "hung")) {
        return MOUNT_HUNG;
    }
    return device_is_working(r->v->dir) ? MOUNT_WORKING : MOUNT_BROKEN;
}

static bool is_unusable(struct run *r)
{
    const struct volume *v = r->v;
    if (cinder_status_is(v->cloud, "error")) {
        (void)cinder_explain(&r->h->cinder, v->id, &r->trouble);
        return true;
    }
    if (json_bool(v->cloud, "encrypted", false)) {
        (void)err_set(&r->trouble, TSR_ENOTSUP,
                      "type %s is encrypted: choose a type without encryption",
                      json_str_or(v->cloud, "volume_type", ""));
        return true;
    }
    return v->connection != NULL && connector_accepts(v->connection, &r->trouble) != 0;
}

/* Adds what the record and the last answers say. */
static const struct plan_sight *look(struct run *r)
{
    struct plan_sight *s = &r->sight;
    const struct volume *v = r->v;
    bool is_fresh = s->service == SERVICE_OURS && record_is_unformatted(v->stage);
    s->stage = v->stage;
    s->has_connection = v->connection != NULL;
    s->is_by_path = connector_is_by_path(v->connection);
    s->was_formatted = host_disk(r->h, v) != NULL ||
                       strcmp(cinder_metadata(v->cloud, "tessera_state"), "formatted") == 0;
    s->is_unwanted = is_fresh && !volume_is_as_wanted(r->h, v);
    s->is_unusable = is_fresh && !s->is_unwanted && !s->was_formatted && is_unusable(r);
    s->can_update = cinder_status_is(v->cloud, "in-use") || cinder_status_is(v->cloud, "attaching");
    s->is_long_failed = v->failed_mounts >= LONG_FAILED_RUNS;
    return s;
}

/* --- the steps. One that fails ends the run, unless it notes the failure in the sight. -------- */

static int stop(struct run *r, struct err *err)
{
    const struct plan_sight *s = &r->sight;
    r->done = true;
    if (s->service == SERVICE_OURS && s->mount == MOUNT_NONE && !record_is_unformatted(s->stage)) {
        r->v->failed_mounts++;
        (void)record_save(r->v, NULL); /* the trouble matters more */
    }
    return r->trouble.code == 0 ? 0 : err_set(err, r->trouble.code, "%s", r->trouble.msg);
}

/* A new volume that the service has never shown may only be late, so its record waits for a run. */
static int abandon(struct run *r, struct err *err)
{
    struct volume *v = r->v;
    if (volume_abandon(r->h, v, NULL) != 0 || v->stage != VOLUME_NEW) {
        return stop(r, err);
    }
    if (v->project[0] == '\0' && v->failed_mounts++ == 0) {
        (void)record_save(v, NULL); /* otherwise it waits for another run */
    } else {
        record_forget(v);
    }
    return stop(r, err);
}

/* Somebody else has used it, so from now on only the operator deletes it. */
static int keep(struct run *r, struct err *err)
{
    int rv = r->v->stage == VOLUME_NEW ? record_enter(r->v, VOLUME_OCCUPIED, err) : 0;
    return rv != 0 ? rv : stop(r, err);
}

static int discard(struct run *r, struct err *err)
{
    struct err why = {0};
    int rv = volume_clear(r->h, r->v, false, &why);
    if (rv == TSR_ECONFLICT) {
        r->trouble = why;
        return keep(r, err);
    }
    if (rv == 0) {
        rv = record_enter(r->v, VOLUME_RELEASED, &why);
    }
    if (rv == 0 && r->sight.is_unusable) {
        volumes_note_unusable(r->h, &r->trouble);
    }
    if (rv == 0) {
        rv = volume_destroy(r->h, r->v, &why);
    }
    if (rv != 0 && r->trouble.code == 0) {
        r->trouble = why;
    }
    return stop(r, err);
}

static int note_format(struct run *r, struct err *err)
{
    return record_enter(r->v, VOLUME_IN_USE, err);
}

static int exported(struct run *r, int rv, const struct err *why)
{
    r->sight.export = rv == 0 ? EXPORT_FRESH : EXPORT_FAILED;
    if (rv == 0) {
        r->sight.device = DEVICE_UNSEEN;
        r->trouble = (struct err){0};
    } else if (r->trouble.code == 0) {
        (void)err_set(&r->trouble, rv, "%s", why->msg);
    }
    if (r->h->cinder.down.code == 0) {
        r->sight.service = look_at_service(r);
    } else {
        r->sight.attachment = ATTACHMENT_NONE; /* unknown, so nothing may rely on it */
    }
    r->sight.mount = look_at_mount(r);
    return 0;
}

static int attach(struct run *r, struct err *err)
{
    struct err why = {0};
    int rv = volume_attach(r->h, r->v, &why);
    if (rv == TSR_ECONFLICT) {
        r->trouble = why;
        return keep(r, err);
    }
    return exported(r, rv, &why);
}

static int update(struct run *r, struct err *err)
{
    struct err why = {0};
    (void)err;
    return exported(r, volume_update(r->h, r->v, &why), &why);
}

static int connect_device(struct run *r, struct err *err)
{
    struct err why = {0};
    int rv = volume_connect(r->h, r->v, &why);
    (void)err;
    r->sight.device = rv == 0 ? DEVICE_CONNECTED : DEVICE_FAILED;
    if (rv != 0) {
        r->trouble = why;
    }
    return 0;
}

static int probe(struct run *r, struct err *err)
{
    struct plan_sight *s = &r->sight;
    const char *device = record_device(r->v);
    struct device_content content;
    (void)err;
    if (device_probe(device, &content, &r->trouble) != 0) {
        s->device = DEVICE_FAILED;
        return 0;
    }
    s->device = device_holds(&content, r->v->id) ? DEVICE_OURS
                : content.empty                  ? DEVICE_EMPTY
                                                 : DEVICE_OTHER;
    s->has_our_label = strncmp(content.label, r->v->attachment, DEVICE_LABEL) == 0;
    if (record_is_unformatted(s->stage) && s->device == DEVICE_OTHER) {
        (void)err_set(&r->trouble, TSR_EEXIST, "%s is not empty (%s), so it is not formatted",
                      device, content.type);
    } else if (!record_is_unformatted(s->stage) && s->device != DEVICE_OURS) {
        (void)err_set(
            &r->trouble, TSR_ECORRUPT,
            "%s has no file system with this volume's UUID (found: %s), so it is left untouched",
            device, content.empty ? "nothing" : content.type);
    } else if (s->service == SERVICE_SILENT && !s->has_our_label) {
        (void)err_set(
            &r->trouble, TSR_ECONFLICT,
            "another host may have adopted it, so it is not mounted until the service answers");
    }
    return 0;
}

static int complete(struct run *r, struct err *err)
{
    int rv = volume_complete(r->h, r->v, err);
    if (rv != 0) {
        return rv;
    }
    r->sight.service = look_at_service(r);
    if (r->sight.service == SERVICE_OURS && r->sight.attachment != ATTACHMENT_COMPLETE) {
        return err_set(err, TSR_EPROTO, "the service does not show its attachment as complete");
    }
    return 0;
}

static int format(struct run *r, struct err *err)
{
    r->sight.device = DEVICE_CONNECTED;
    r->sight.export = EXPORT_FRESH; /* it has served, even if it could not be replaced */
    r->trouble = (struct err){0};
    return volume_format(r->h, r->v, err);
}

/* XFS shuts itself down when its device is away for too long, until it is mounted again. */
static int unmount(struct run *r, struct err *err)
{
    r->sight.mount = MOUNT_NONE;
    return volume_unmount(r->v, true, err);
}

static int mount_device(struct run *r, struct err *err)
{
    struct volume *v = r->v;
    int rv = device_mount(record_device(v), v->dir, err);
    if (rv != 0) {
        return rv;
    }
    volume_say(v, "is mounted at %s", v->dir);
    r->sight.mount = MOUNT_WORKING;
    if (v->failed_mounts > 0) {
        v->failed_mounts = 0;
        (void)record_save(v, NULL); /* a full system disk must not keep the volume out of use */
    }
    return 0;
}

static int serve(struct run *r, struct err *err)
{
    r->done = true;
    return volume_serve(r->h, r->v, r->sight.device == DEVICE_OURS, err);
}

static int (*const steps[])(struct run *r, struct err *err) = {
    [STEP_STOP] = stop,
    [STEP_ABANDON] = abandon,
    [STEP_DISCARD] = discard,
    [STEP_KEEP] = keep,
    [STEP_NOTE_FORMAT] = note_format,
    [STEP_ATTACH] = attach,
    [STEP_UPDATE] = update,
    [STEP_CONNECT] = connect_device,
    [STEP_PROBE] = probe,
    [STEP_COMPLETE] = complete,
    [STEP_FORMAT] = format,
    [STEP_UNMOUNT] = unmount,
    [STEP_MOUNT] = mount_device,
    [STEP_SERVE] = serve,
};

int reconcile_volume(struct volume_host *h, struct volume *v, struct err *err)
{
    struct run r = {.h = h, .v = v};
    if (v->stage == VOLUME_RELEASED) {
        return h->daemon != NULL ? volume_retire_step(h, v, err) : 0;
    }
    r.sight.service = look_at_service(&r);
    r.sight.mount = look_at_mount(&r);
    for (int n = 0; n < STEPS_MAX; n++) {
        int rv = steps[plan_next(look(&r))](&r, err);
        if (rv != 0 || r.done) {
            return rv;
        }
    }
    return err_set(err, TSR_EIO, "its state keeps changing");
}
