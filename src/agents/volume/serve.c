/* Gives a mounted volume to the daemon. */
#include <string.h>

#include "agents/volume/device.h"
#include "agents/volume/host.h"

/* Somebody may have mounted another disk there. */
static int check_mounted(const struct volume *v, struct err *err)
{
    char device[VOLUME_PATH];
    struct device_content content;
    int rv = device_of_mount(v->dir, device, err);
    if (rv != 0) {
        return rv;
    }
    rv = device_probe(device, &content, err);
    if (rv != 0 || device_holds(&content, v->id)) {
        return rv;
    }
    return err_set(err, TSR_ECONFLICT, "another file system (%s) is mounted in its place", device);
}

int volume_claim(struct volume_host *h, struct volume *v, struct err *err)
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
        rv = device_give(v->dir, (uid_t)json_int(h->daemon, "uid", 0),
                         (gid_t)json_int(h->daemon, "gid", 0), err);
        if (rv != 0) {
            return rv;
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
    return v->serves && !is_claimed(h, v) ? volume_claim(h, v, err) : rv;
}

int volume_serve(struct volume_host *h, struct volume *v, bool checked, struct err *err)
{
    int rv = checked || host_disk_is(h, v, "ok") ? 0 : check_mounted(v, err);
    if (rv != 0) {
        return rv;
    }
    rv = device_label(v->dir, v->attachment, err);
    if (rv != 0 || h->daemon == NULL) {
        return rv;
    }
    rv = hand_over(h, v, err);
    if (rv != 0) {
        return rv;
    }
    return v->stage == VOLUME_DRAINING ? volume_retire_step(h, v, err) : volume_fit(h, v, err);
}
