/* Data that exists, and that its host cannot see or cannot name: disks that are away for long or
 * come back on another host, manifests that are damaged, and reads that fail for a while. */
#include <stdlib.h>

#include "fault.h"
#include "owed.h"

/* --- disks that are away -------------------------------------------------------------------- */

static void disk_returns(void *arg)
{
    struct sim_disk *d = arg;
    if (d->away && !d->gone && !d->shelved) {
        world_note(d->h->w, "host %u: %s is mounted again", d->h->n, d->root);
        sim_disk_away(d, false);
    }
}

/* It stays away while its host restarts. The operator may try to give it up meanwhile. */
bool fault_late_disk(struct sim_host *h)
{
    struct sim_disk *d = sim_disk_any(h);
    if (!h->up || d->away) {
        return false;
    }
    world_note(h->w, "host %u: %s is away", h->n, d->root);
    sim_disk_away(d, true);
    h->io_error = true;
    fault_later(h->w, 2000, 12000, disk_returns, d);
    if (world_below(h->w, 2) == 0) {
        (void)fault_crash(h, SIM_FS_KILL);
    }
    if (world_below(h->w, 3) == 0) {
        (void)operator_retire_disk(d);
    }
    return true;
}

static void disk_moves(void *arg)
{
    struct sim_disk *d = arg;
    struct sim_host *to = host_any(d->h->w);
    if (to == NULL || to->witness || d->h->w->retiring) {
        fault_later(d->h->w, 500, 500, disk_moves, d);
    } else if (sim_disk_move(d, to)) {
        world_note(to->w, "%s of host %u is now %s of host %u", d->root, d->h->n,
                   to->disks[to->disk_count - 1].root, to->n);
    }
}

/* The host is dead and is removed. Its disks lie on a shelf, until other hosts get them. */
bool fault_moved_disk(struct sim_host *h)
{
    struct world *w = h->w;
    if (w->host_count == SIM_HOSTS_MAX || hosts_live(w) < 3 || w->damaged != 0 ||
        operator_decides(w) || !fault_all_run(w) || !check_formed(w)) {
        return false;
    }
    world_note(w, "host %u is dead, but its disks are not", h->n);
    each_disk(d, h)
    {
        d->shelved = true;
        fault_later(w, 200, 6000, disk_moves, d);
    }
    host_replace(h);
    return true;
}

/* --- damage --------------------------------------------------------------------------------- */

/* The data of one of the newest images, whether or not it still has a record. 0: there is none. */
static uint32_t pick_content(struct sim_host *h)
{
    struct world *w = h->w;
    for (unsigned tries = 0; tries < 30 && w->image_count > 0; tries++) {
        unsigned newest = w->image_count < 24 ? w->image_count : 24;
        uint32_t content = clients_stored(w, w->image_count - 1 - (unsigned)world_below(w, newest));
        if (content != 0 && copy_exists(h, content_blobs(content)[0])) {
            return content;
        }
    }
    return 0;
}

static bool tamper(struct sim_disk *d, const struct blob *b)
{
    struct world *w = d->h->w;
    char buffer[SIM_DISK_PATH];
    const char *path = sim_disk_path(d, copy_file(d, b)->path, buffer);
    if (!sim_fs_tamper(d->fs, path, (enum sim_fs_tamper)world_below(w, 3),
                       world_below(w, copy_file(d, b)->size))) {
        return false;
    }
    world_note(w, "host %u: %s is damaged", d->h->n, path);
    d->h->spoiled_ms = world_ms(w);
    return true;
}

/* On one disk, on all disks of the host, or on all hosts. In a third of the cases a chunk is hit
 * instead, on all hosts that have this image, so that only other images' hosts may still have it.
 */
bool fault_bad_manifest(struct sim_host *h)
{
    struct world *w = h->w;
    uint32_t content = operator_decides(w) ? 0 : pick_content(h);
    if (content == 0) {
        return false;
    }
    const struct blob *manifest = content_blobs(content)[0];
    const struct blob *chunk = content_chunk_at(content, world_below(w, content_size(content)));
    const struct blob *b = chunk != NULL && world_below(w, 3) == 0 ? chunk : manifest;
    const struct sim_disk *one = sim_disk_any(h);
    unsigned reach = b == chunk ? 2 : (unsigned)world_below(w, 3), count = 0;
    owed_damage_begin(w);
    for (unsigned n = 1; n <= w->host_count; n++) {
        bool holds = w->hosts[n].gone || copy_exists(&w->hosts[n], manifest);
        each_disk(d, &w->hosts[n])
        {
            count += holds && (reach == 2 || d == one || (reach == 1 && d->h == h)) && tamper(d, b);
        }
    }
    owed_damage_end(w);
    (void)(world_below(w, 2) == 0 ? fault_scrub(w) : fault_crash(h, SIM_FS_KILL));
    return count > 0;
}

static void reads_work(void *arg)
{
    struct sim_disk *d = arg;
    sim_fs_fail(d->fs, 0, 0, 0, 0);
}

/* Only files cannot be read, so the disk seems to answer. A scrub meets many of them. */
bool fault_read_burst(struct sim_host *h)
{
    if (!h->up) {
        return false;
    }
    world_note(h->w, "host %u: reads fail", h->n);
    h->io_error = true;
    const struct sim_disk *one = world_below(h->w, 2) == 0 ? sim_disk_any(h) : NULL;
    each_disk(d, h)
    {
        if (one == NULL || d == one) {
            sim_fs_fail_reads(d->fs, world_below(h->w, 2) == 0 ? "/chunks/" : "/");
            fault_later(h->w, 300, 5000, reads_work, d);
        }
    }
    (void)fault_scrub(h->w);
    return true;
}

void fault_unseen_heal(struct sim_host *h)
{
    each_disk(d, h)
    {
        disk_returns(d);
    }
}
