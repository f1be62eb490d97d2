/* Brings one volume into use and keeps it there.
 *
 * A device is mounted only if its file system has the volume's id as its UUID. The label names the
 * attachment under which it was mounted last. So a host that starts while the service is down can
 * see whether another host has adopted the volume meanwhile. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/disk/owner.h"
#include "cli/volume/connector.h"
#include "cli/volume/device.h"
#include "cli/volume/host.h"

/* --- mounting ------------------------------------------------------------------------------- */

/* TSR_ECORRUPT: the device is not this volume. */
static int mount_checked(struct volume_host *h, struct volume *v, const char *device,
                         struct err *err)
{
    struct device_content content;
    if (device_probe(device, &content, err) != 0) {
        return TSR_ECORRUPT;
    }
    if (!device_holds(&content, v->id)) {
        return err_set(
            err, TSR_ECORRUPT,
            "%s has no file system with this volume's UUID (found: %s), so it is left untouched",
            device, content.empty ? "nothing" : content.type);
    }
    if (!volume_is_attached(v) && strncmp(content.label, v->attachment, DEVICE_LABEL) != 0) {
        return err_set(
            err, TSR_ECONFLICT,
            "another host may have adopted it, so it is not mounted until the service answers");
    }
    int rv = device_mount(device, v->dir, err);
    if (rv == 0) {
        host_say(h, v, "is mounted at %s", v->dir);
    }
    return rv;
}

static int mount_as_recorded(struct volume_host *h, struct volume *v, struct err *err)
{
    char device[VOLUME_PATH];
    int rv = connector_connect(&h->settings, v->connection, device, err);
    return rv != 0 ? rv : mount_checked(h, v, device, err);
}

static int mount_attached(struct volume_host *h, struct volume *v, struct err *err)
{
    char device[VOLUME_PATH];
    if (volume_is_attached(v) && v->connection != NULL) {
        int rv = mount_as_recorded(h, v, err);
        if (rv != TSR_ECORRUPT && rv != TSR_EIO) {
            return rv;
        }
        /* The target may have moved. Whatever is in its old place must not be disconnected. */
        if (rv == TSR_ECORRUPT && !connector_is_exact(v->connection)) {
            json_decref(v->connection);
            v->connection = NULL;
        }
    }
    int rv = volume_attach(h, v, device, err);
    return rv != 0 ? rv : mount_checked(h, v, device, err);
}

/* XFS shuts itself down when its device is away for too long, until it is mounted again. */
static bool is_working(const struct volume *v)
{
    struct stat st;
    return device_is_mounted(v->dir) && stat(v->dir, &st) == 0;
}

static int keep_mounted(struct volume_host *h, struct volume *v, struct err *err)
{
    char device[VOLUME_PATH];
    struct device_content content;
    int rv = 0;
    if (!is_working(v) || !volume_is_attached(v)) {
        /* An attachment that we do not know is no reason to stop using a working disk. */
        rv = volume_is_attached(v) ? 0 : volume_clear(h, v, false, err);
        if (rv != 0) {
            return rv;
        }
        rv = device_unmount(v->dir, true, err);
        if (rv != 0) {
            return rv;
        }
        rv = mount_attached(h, v, err);
    } else if (!host_disk_is(h, v, "ok")) { /* somebody may have mounted another disk there */
        rv = device_of_mount(v->dir, device, err);
        if (rv != 0) {
            return rv;
        }
        rv = device_probe(device, &content, err);
        if (rv != 0) {
            return rv;
        }
        if (!device_holds(&content, v->id)) {
            return err_set(err, TSR_ECONFLICT, "another file system (%s) is mounted in its place",
                           device);
        }
    }
    if (rv != 0) {
        return rv;
    }
    return device_label(v->dir, v->attachment, err);
}

/* --- handing it to the daemon --------------------------------------------------------------- */

int reconcile_claim(struct volume_host *h, struct volume *v, struct err *err)
{
    json_t *body = json_pack("{s:o}", "metadata", host_metadata(h, "formatted"));
    int rv = cinder_call(&h->cinder, "POST", body, NULL, err, "volumes/%s/metadata", v->id);
    return rv != 0 ? rv : volume_refresh(h, v, err);
}

static bool is_claimed(const struct volume_host *h, const struct volume *v)
{
    return host_owns(h, v->cloud) &&
           strcmp(cinder_metadata(v->cloud, "tessera_state"), "formatted") == 0 &&
           strcmp(cinder_metadata(v->cloud, "tessera_host_name"),
                  json_str_or(h->daemon, "host", "")) == 0;
}

static int hand_over(struct volume_host *h, struct volume *v, struct err *err)
{
    bool adopted = v->stage == VOLUME_ADOPTED;
    bool arrives = host_disk(h, v) == NULL || host_disk_is(h, v, "missing");
    int rv = 0;
    if (host_disk(h, v) == NULL || (adopted && !host_disk_is(h, v, "ok"))) {
        int error = disk_owner_give(v->dir, (uid_t)json_int(h->daemon, "uid", 0),
                                    (gid_t)json_int(h->daemon, "gid", 0));
        if (error != 0 || chmod(v->dir, 0700) != 0) {
            return err_set(err, TSR_EIO, "it cannot be given to the user of tesserad: %s",
                           strerror(error != 0 ? error : errno));
        }
        rv = host_disk_call(h, v, adopted ? "adopt" : "add", adopted ? "host_is_off" : NULL, err);
    }
    if (rv == 0 && adopted) {
        rv = record_enter(v, VOLUME_IN_USE, err);
    }
    if (rv == 0 && arrives) {
        host_await_disk(h, v);
    }
    v->serves = rv == 0 && v->stage == VOLUME_IN_USE && host_disk_is(h, v, "ok");
    /* This also follows a host that was renamed, or that was reset and has a new id. */
    return v->serves && !is_claimed(h, v) ? reconcile_claim(h, v, err) : rv;
}

/* --- the whole ------------------------------------------------------------------------------ */

/* The service has not said what the volume's state is, for the reason in @err. */
static int tend_alone(struct volume_host *h, struct volume *v, int cause, struct err *err)
{
    struct err why = {0};
    if (v->stage != VOLUME_NEW && v->connection != NULL && !device_is_mounted(v->dir) &&
        mount_as_recorded(h, v, &why) != 0) {
        return err_set(err, why.code, "%s", why.msg);
    }
    return cause;
}

static int tend_lost(struct volume_host *h, struct volume *v, int cause)
{
    volume_abandon(h, v);
    if (v->stage == VOLUME_NEW) {
        record_forget(v);
    }
    return cause;
}

int reconcile_volume(struct volume_host *h, struct volume *v, struct err *err)
{
    if (v->stage == VOLUME_RELEASED) {
        return h->daemon != NULL ? volume_retire_step(h, v, err) : 0;
    }
    int rv = volume_refresh(h, v, err);
    if (rv != 0) {
        return rv == TSR_EGONE ? tend_lost(h, v, rv) : tend_alone(h, v, rv, err);
    }
    if (h->daemon == NULL && (v->stage == VOLUME_NEW || !volume_is_attached(v))) {
        return 0; /* only the daemon knows which host this is */
    }
    if (!volume_is_attached(v) && !host_owns(h, v->cloud)) {
        rv = err_set(err, TSR_ECONFLICT,
                     "it belongs to host %s now; `tessera volume retire %s` forgets it here",
                     cinder_metadata(v->cloud, "tessera_host_name"), v->id);
        return tend_lost(h, v, rv);
    }
    if (host_disk_is(h, v, "hung") && device_is_mounted(v->dir)) {
        return 0; /* the daemon warns of it, and a look would hang this run too */
    }
    rv = v->stage == VOLUME_NEW ? volume_format(h, v, err) : 0;
    if (rv != 0) {
        return rv;
    }
    rv = keep_mounted(h, v, err);
    if (rv != 0 || h->daemon == NULL) {
        return rv;
    }
    rv = hand_over(h, v, err);
    if (rv != 0) {
        return rv;
    }
    return v->stage == VOLUME_DRAINING ? volume_retire_step(h, v, err) : volume_fit(h, v, err);
}
