/* Disks come and go while their host runs: an operator adds, drains and removes them, and they die.
 * The operator repeats each order until it is done, and destroys a disk as soon as its host no
 * longer lists it. So a drain that ends too early loses data. */
#include <stdlib.h>
#include <string.h>

#include "copies.h"
#include "fault.h"
#include "tessera/chunk/disks.h"

enum { LOOK_MS = 400 };

static void answered(struct chunk_disk_change *req, int status)
{
    static const char *const names[] = {
        [DISK_ADD] = "add", [DISK_DRAIN] = "drain", [DISK_REMOVE] = "remove"};
    struct sim_disk *d = req->arg;
    world_note(d->h->w, "host %u: disk %s %s: %s", d->h->n, names[req->action], d->root,
               status == 0 ? "done" : req->err.msg);
    d->asked_life = 0;
    free(req);
}

static void ask(struct sim_disk *d, enum disk_action action)
{
    struct chunk_disk_change *req = malloc(sizeof(*req)); /* left behind if the host dies */
    tsr_assert(req != NULL);
    *req = (struct chunk_disk_change){
        .loop = d->h->worker, .cb = answered, .arg = d, .action = action, .path = d->root};
    d->asked_life = d->h->life;
    chunk_disk_change(d->h->chunks, req);
}

static void take_out(struct sim_disk *d, const struct disk_info *info)
{
    if (info == NULL) {
        world_note(d->h->w, "host %u: disk %s is taken out", d->h->n, d->root);
        sim_disk_destroy(d);
        d->plan = SIM_DISK_STAYS;
    } else if (d->gone ? info->state >= DISK_MISSING : info->state == DISK_DRAINED) {
        if (info->in_settings) { /* the host has to read its new settings */
            (void)fault_crash(d->h, SIM_FS_KILL);
        } else {
            ask(d, DISK_REMOVE);
        }
    } else if (!d->gone && !info->draining) {
        ask(d, DISK_DRAIN);
    }
}

static void follow_plan(void *arg)
{
    struct sim_disk *d = arg;
    struct sim_host *h = d->h;
    if (d->plan == SIM_DISK_STAYS || h->gone || d >= h->disks + h->disk_count) {
        return;
    }
    fault_later(h->w, LOOK_MS / 2, LOOK_MS, follow_plan, d);
    if (!host_runs(h) || h->stopping || d->asked_life == h->life) {
        return;
    }
    const struct disk_info *info = sim_disk_listed(d);
    if (d->plan == SIM_DISK_LEAVES) {
        take_out(d, info);
    } else if (info == NULL) {
        ask(d, DISK_ADD);
    } else {
        d->plan = SIM_DISK_STAYS;
    }
}

bool fault_disk_add(struct sim_host *h)
{
    struct sim_disk *d = h->up ? sim_disk_new(h) : NULL;
    if (d != NULL) {
        d->plan = SIM_DISK_COMES;
        follow_plan(d);
    }
    return d != NULL;
}

/* Lets any disk leave, if another one stays. NULL: none can. */
static struct sim_disk *pick_leaving(struct sim_host *h)
{
    unsigned staying = 0;
    each_disk(d, h)
    {
        staying += d->plan == SIM_DISK_STAYS;
    }
    struct sim_disk *d = sim_disk_any(h);
    if (!h->up || h->fragile || staying < 2 || d->plan != SIM_DISK_STAYS) {
        return NULL;
    }
    d->plan = SIM_DISK_LEAVES;
    d->in_settings = false;
    return d;
}

bool fault_disk_drain(struct sim_host *h)
{
    struct sim_disk *d = pick_leaving(h);
    if (d != NULL) {
        follow_plan(d);
    }
    return d != NULL;
}

bool fault_disk_dead(struct sim_host *h)
{
    bool may = fault_may_hurt(h) && copies_survive(h->w, h->n, true);
    struct sim_disk *d = may ? pick_leaving(h) : NULL;
    if (d == NULL) {
        return false;
    }
    world_note(h->w, "host %u: disk %s dies", h->n, d->root);
    fault_hurt(h);
    copies_spoiled(h);
    h->io_error = true;
    sim_disk_destroy(d);
    fault_later(h->w, 100, 6000, follow_plan, d);
    return true;
}

const struct sim_disk *fault_disk_unsettled(struct sim_host *h)
{
    for (unsigned i = 0; h->up && i < h->disk_count; i++) {
        const struct sim_disk *d = &h->disks[i];
        const struct disk_info *info = sim_disk_listed(d);
        if (d->plan != SIM_DISK_STAYS ||
            (d->gone ? info != NULL : info == NULL || info->state != DISK_OK)) {
            return d;
        }
    }
    return NULL;
}
