/* More room: a larger volume where the back end can extend it, and otherwise another volume. */
#include <sys/statvfs.h>

#include "cli/volume/connector.h"
#include "cli/volume/device.h"
#include "cli/volume/host.h"

int volume_fit(struct volume_host *h, struct volume *v, struct err *err)
{
    char device[VOLUME_PATH];
    int64_t gib = json_int(v->cloud, "size", 0);
    if (gib <= v->size_gib) {
        return 0;
    }
    int rv = connector_extend(&h->settings, v->connection, err);
    if (rv != 0) {
        return rv;
    }
    rv = device_of_mount(v->dir, device, err);
    if (rv != 0) {
        return rv;
    }
    rv = device_await_size(device, gib, err);
    if (rv != 0) {
        return rv;
    }
    rv = device_tool((const char *[]){"xfs_growfs", "-d", v->dir, NULL}, NULL, NULL, err);
    if (rv != 0) {
        return rv;
    }
    host_say(h, v, "has %lld GiB", (long long)gib);
    v->size_gib = gib;
    v->fixed_size = false;
    return record_save(v, err);
}

int volume_extend(struct volume_host *h, struct volume *v, int64_t gib, struct err *err)
{
    int rv = 0;
    if (!cinder_status_is(v->cloud, "error_extending")) {
        json_t *body = json_pack("{s:{s:I}}", "os-extend", "new_size", (json_int_t)gib);
        rv = cinder_call(&h->cinder, "POST", body, NULL, err, "volumes/%s/action", v->id);
    }
    /* 202 promises nothing: only the size shows whether it worked. A policy may forbid it, too. */
    if (rv != 0 && rv != TSR_EFORBIDDEN) {
        return rv;
    }
    rv = volume_refresh(h, v, err);
    if (rv != 0) {
        return rv;
    }
    if (json_int(v->cloud, "size", 0) >= gib) {
        return volume_fit(h, v, err);
    }
    v->fixed_size = true;
    rv = record_save(v, err);
    if (rv != 0) {
        return rv;
    }
    return err_set(err, TSR_ENOTSUP, "the service cannot extend volume %s while it is attached",
                   v->id);
}

int64_t volume_next_size(const struct volume_host *h, const struct volume *v)
{
    int64_t gib = v->size_gib + (v->size_gib + 1) / 2;
    return gib < h->settings.size_max_gib ? gib : h->settings.size_max_gib;
}

struct space {
    double used, total;
};

static struct space space_of(const struct volume *v)
{
    struct statvfs st;
    if (!v->serves || statvfs(v->dir, &st) != 0) {
        return (struct space){0, 0};
    }
    return (struct space){.used = (double)(st.f_blocks - st.f_bavail) * (double)st.f_frsize,
                          .total = (double)st.f_blocks * (double)st.f_frsize};
}

static bool is_full(const struct volume_host *h, struct space space)
{
    double percent = (double)h->settings.grow_at_percent;
    return percent > 0 && space.total > 0 && space.used * 100 >= space.total * percent;
}

static bool can_extend(const struct volume_host *h, const struct volume *v)
{
    return v->serves && !v->fixed_size && v->size_gib < h->settings.size_max_gib;
}

int volumes_grow(struct volume_host *h, struct err *err)
{
    struct space all = {0, 0};
    int64_t count = 0;
    bool extensible = false;
    for (struct volume *v = h->volumes; v != NULL; v = v->next) {
        if (can_extend(h, v) && is_full(h, space_of(v))) {
            int rv = volume_extend(h, v, volume_next_size(h, v), err);
            if (rv == TSR_ENOTSUP) {
                host_say(h, v, "cannot be extended while it is attached");
            } else if (rv != 0) {
                return err_wrap(err, rv, "a full volume was not extended");
            }
        }
        struct space space = space_of(v);
        all.used += space.used;
        all.total += space.total;
        count += !v->gone && v->stage < VOLUME_DRAINING;
        extensible = extensible || can_extend(h, v);
    }
    if (count > 0 && (extensible || !is_full(h, all))) {
        return 0;
    }
    if (count >= h->settings.count_max) {
        return err_set(err, TSR_ENOSPC,
                       "the volumes are %.0f %% full and cannot grow: raise count_max or size_max "
                       "in volumes.conf",
                       all.used * 100 / all.total);
    }
    int rv = volumes_check_pause(h, err);
    return rv != 0 ? rv : volumes_add(h, err);
}
