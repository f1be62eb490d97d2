/* More room: a larger volume where that works, and otherwise another volume. The service does not
 * tell a full pool from a back end that cannot extend at all, so a full volume is always tried
 * again. */
#include <time.h>

#include "agents/volume/connector.h"
#include "agents/volume/device.h"
#include "agents/volume/host.h"

enum {
    FIT_TRIES = 2,       /* in one run, because a target may show the new size late */
    PASSING_MAX = 3,     /* after more failures in a row, another volume is added */
    URGENT_PERCENT = 95, /* or after the first one, if the volumes are this full */
    EAGER_TRIES = 10,    /* after these, the service is asked only now and then */
    PAUSE_S = 600,
    UNDELETED_MAX = 2,
};

static void note_failure(struct volume *v)
{
    v->failed_growths++;
    v->failed_growth_s = time(NULL);
    (void)record_save(v, NULL); /* the failure itself is reported */
}

static int fit_once(struct volume_host *h, struct volume *v, int64_t gib, struct err *err)
{
    int rv = volume_note_device(v, err);
    if (rv != 0) {
        return rv;
    }
    rv = connector_extend(&h->settings, v->connection, v->device, err);
    if (rv != 0) {
        return rv;
    }
    rv = device_await_size(record_device(v), gib, err);
    if (rv != 0) {
        return rv;
    }
    return device_tool((const char *[]){"xfs_growfs", "-d", v->dir, NULL}, NULL, NULL, err);
}

static bool is_larger_in_cloud(const struct volume *v)
{
    return json_int(v->cloud, "size", 0) > v->size_gib;
}

int volume_fit(struct volume_host *h, struct volume *v, struct err *err)
{
    int64_t gib = json_int(v->cloud, "size", 0);
    if (!is_larger_in_cloud(v)) {
        return 0;
    }
    for (int tries = 1;; tries++) {
        int rv = fit_once(h, v, gib, err);
        if (rv == 0) {
            break;
        }
        note_failure(v);
        if (tries == FIT_TRIES) {
            return rv;
        }
    }
    volume_say(v, "has %lld GiB", (long long)gib);
    v->size_gib = gib;
    v->failed_growths = 0;
    return record_save(v, err);
}

/* Only an administrator of the cloud, or a new attachment, ends these states. */
static bool is_stuck(const struct volume *v)
{
    return cinder_status_is(v->cloud, "error_extending") || cinder_status_is(v->cloud, "extending");
}

static int ask_to_extend(struct volume_host *h, struct volume *v, int64_t gib, struct err *err)
{
    int rv = 0;
    if (!is_stuck(v)) {
        json_t *body = json_pack("{s:{s:I}}", "os-extend", "new_size", (json_int_t)gib);
        rv = cinder_call(&h->cinder, "POST", body, NULL, err, "volumes/%s/action", v->id);
    }
    /* 202 promises nothing: only the size shows whether it worked. A policy may forbid it, too. */
    if (rv != 0 && rv != TSR_EFORBIDDEN) {
        return rv;
    }
    rv = volume_refresh(h, v, err);
    if (rv != 0 || json_int(v->cloud, "size", 0) >= gib) {
        return rv;
    }
    return err_set(err, TSR_ENOTSUP,
                   "the service cannot extend volume %s while it is attached, or has no room",
                   v->id);
}

int volume_extend(struct volume_host *h, struct volume *v, int64_t gib, struct err *err)
{
    int rv = ask_to_extend(h, v, gib, err);
    return rv != 0 ? rv : volume_fit(h, v, err);
}

int64_t volume_next_size(const struct volume_host *h, const struct volume *v)
{
    int64_t gib = v->size_gib + (v->size_gib + 1) / 2;
    return gib < h->settings.size_max_gib ? gib : h->settings.size_max_gib;
}

static struct device_space space_of(const struct volume *v)
{
    return v->serves ? device_space(v->dir) : (struct device_space){0, 0};
}

static bool is_full(struct device_space space, int64_t percent)
{
    return percent > 0 && space.total > 0 && space.used * 100 >= space.total * (double)percent;
}

static bool may_extend(const struct volume_host *h, const struct volume *v)
{
    return v->serves && !is_stuck(v) && v->size_gib < h->settings.size_max_gib;
}

static bool is_paused(const struct volume *v)
{
    int64_t now = time(NULL);
    return v->failed_growths >= EAGER_TRIES && v->failed_growth_s <= now &&
           v->failed_growth_s > now - PAUSE_S;
}

int volume_grow(struct volume_host *h, struct volume *v, struct err *err)
{
    if (!may_extend(h, v) || is_larger_in_cloud(v) || is_paused(v) ||
        !is_full(space_of(v), h->settings.grow_at_percent)) {
        return 0;
    }
    int rv = ask_to_extend(h, v, volume_next_size(h, v), err);
    if (rv == 0) {
        return volume_fit(h, v, err);
    }
    if (h->cinder.down.code != 0) {
        return rv; /* which says nothing about this volume */
    }
    note_failure(v);
    v->refused = rv == TSR_ENOTSUP || rv == TSR_ETOOBIG;
    if (rv == TSR_ENOTSUP) {
        volume_say(v, "cannot be extended while it is attached, or its pool has no room");
        return 0;
    }
    return err_wrap(err, rv, "a full volume was not extended");
}

int volumes_make_room(struct volume_host *h, struct err *err)
{
    struct device_space all = {0, 0};
    int64_t count = 0, undeleted = 0, fewest_failures = INT64_MAX;
    for (const struct volume *v = h->volumes; v != NULL; v = v->next) {
        struct device_space space = space_of(v);
        all.used += space.used;
        all.total += space.total;
        count += !v->gone && v->stage < VOLUME_DRAINING;
        undeleted += !v->gone && v->stage == VOLUME_RELEASED;
        if (may_extend(h, v) && !v->refused && v->failed_growths < fewest_failures) {
            fewest_failures = v->failed_growths;
        }
    }
    bool one_grows = fewest_failures <= (is_full(all, URGENT_PERCENT) ? 0 : PASSING_MAX);
    if (count > 0 && (one_grows || !is_full(all, h->settings.grow_at_percent))) {
        return 0;
    }
    if (count >= h->settings.count_max) {
        return err_set(err, TSR_ENOSPC,
                       "the volumes are %.0f %% full and cannot grow: raise count_max or size_max "
                       "in volumes.conf",
                       all.used * 100 / all.total);
    }
    if (undeleted >= UNDELETED_MAX) {
        return err_set(err, TSR_ECONFLICT, "no volume is added while %lld others cannot be deleted",
                       (long long)undeleted);
    }
    int rv = volumes_check_pause(h, err);
    return rv != 0 ? rv : volumes_add(h, err);
}
