#include "disks.h"

#include <stdio.h>
#include <string.h>

#include "copies.h"
#include "tessera/chunk/disks.h"

struct sim_disk *sim_disk_from(struct sim_host *h, struct sim_disk *first)
{
    for (struct sim_disk *d = first; d < h->disks + h->disk_count; d++) {
        if (!d->gone) {
            return d;
        }
    }
    return NULL;
}

struct sim_disk *sim_disk_any(struct sim_host *h)
{
    struct sim_disk *d = sim_disk_from(h, &h->disks[world_below(h->w, h->disk_count)]);
    return d != NULL ? d : sim_disk_from(h, h->disks);
}

const char *sim_disk_path(const struct sim_disk *d, const char *name, char buffer[SIM_DISK_PATH])
{
    if (d->mount_size == 0) {
        return name;
    }
    size_t size = strlen(name) + 1;
    tsr_assert(d->mount_size + size <= SIM_DISK_PATH);
    memcpy(buffer, d->root, d->mount_size);
    memcpy(buffer + d->mount_size, name, size);
    return buffer;
}

static uint64_t true_time_ns(void *sim)
{
    return (uint64_t)SIM_START_US * 1000 + sim_now_ns(sim);
}

bool sim_disks_are_small(const struct sim_host *h)
{
    return (h->n + choice_draw(h->w->seed, "small hosts", 2)) % 2 == 0;
}

static void give_size(struct sim_disk *d)
{
    struct world *w = d->h->w;
    int64_t own = (int64_t)(100 + world_below(w, 200)) << 20;
    int64_t others = sim_disks_are_small(d->h) ? 0 : (int64_t)(200 + world_below(w, 300)) << 20;
    sim_fs_size(d->fs, own + others / 4, others);
}

struct sim_disk *sim_disk_new(struct sim_host *h)
{
    if (h->disk_count == SIM_DISKS_MAX) {
        return NULL;
    }
    struct sim_disk *d = &h->disks[h->disk_count++];
    *d =
        (struct sim_disk){.h = h, .fs = sim_fs_new(world_below(h->w, UINT64_MAX)), .root = "blobs"};
    sim_fs_clock(d->fs, true_time_ns, h->w->sim);
    if (h->w->reserve_bytes != 0 && h->w->story == NULL) {
        give_size(d);
    }
    if (d != h->disks) { /* the operator makes the directory, durably */
        (void)snprintf(d->root, sizeof(d->root), "/d%u/blobs", h->disk_count);
        d->mount_size = strlen(d->root) - strlen("blobs");
        tsr_assert(fs_mkdirs(d->fs, d->root) == 0);
        sim_fs_crash(d->fs, 0, SIM_FS_KEEP);
    }
    copies_watch_disk(d);
    return d;
}

void sim_disks_new(struct sim_host *h)
{
    h->data_fs = sim_fs_new(world_below(h->w, UINT64_MAX));
    h->disk_count = 0;
    (void)sim_disk_new(h);
    for (uint64_t more = h->w->one_disk ? 0 : world_below(h->w, 3); more > 0; more--) {
        sim_disk_new(h)->in_settings = true;
    }
}

void sim_disk_destroy(struct sim_disk *d)
{
    d->gone = true;
    sim_fs_away(d->fs, true);
}

void sim_disk_away(struct sim_disk *d, bool away)
{
    d->away = away;
    d->h->may_keep_orphans = d->h->may_keep_orphans || away;
    sim_fs_away(d->fs, away);
}

bool sim_disks_away(struct sim_host *h)
{
    each_disk(d, h)
    {
        if (d->away) {
            return true;
        }
    }
    return false;
}

bool sim_disk_move(struct sim_disk *d, struct sim_host *to)
{
    char mount[sizeof(d->root)];
    struct sim_disk *moved = sim_disk_new(to);
    if (moved == NULL) {
        return false;
    }
    sim_fs_copy(moved->fs, d->fs);
    sim_fs_watch(moved->fs, NULL, NULL);
    (void)snprintf(mount, sizeof(mount), "%.*s", (int)moved->mount_size - 1, moved->root);
    if (strcmp(d->root, moved->root) != 0) {
        tsr_assert(fs_mkdirs(moved->fs, mount) == 0);
        tsr_assert(fs_rename(moved->fs, d->root, moved->root) == 0);
    }
    sim_fs_crash(moved->fs, 0, SIM_FS_KEEP);
    copies_watch_disk(moved);
    moved->adopted = true;
    sim_disk_destroy(d);
    return true;
}

const struct disk_info *sim_disk_listed(const struct sim_disk *d)
{
    static struct disk_info all[DISKS_MAX];
    size_t count = chunks_disks(d->h->chunks, all);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(all[i].path, d->root) == 0) {
            return &all[i];
        }
    }
    return NULL;
}

static struct fs *fs_of(void *arg, const char *path)
{
    struct sim_host *h = arg;
    for (unsigned i = 0; i < h->disk_count; i++) {
        if (strcmp(h->disks[i].root, path) == 0) {
            return h->disks[i].fs;
        }
    }
    world_fail(h->w, "host %u looks for a disk at %s", h->n, path);
}

int sim_disks_open(struct sim_host *h, struct disks_options *options, struct chunk_store **out,
                   struct err *err)
{
    const char *paths[SIM_DISKS_MAX];
    struct disks_options own = *options;
    own.fs = h->data_fs;
    own.fs_of = fs_of;
    own.paths = paths;
    own.arg = h;
    own.threads = h->w->one_disk; /* they only start with a second disk, but allow the probe */
    each_disk(d, h)
    {
        if (d->in_settings) {
            paths[own.path_count++] = d->root;
        }
    }
    return disks_open(&own, out, err);
}

int sim_disks_try_write(struct local_host *host, bool *read_only)
{
    *read_only = sim_host_of(host)->read_only;
    return *read_only ? TSR_EIO : 0;
}

int sim_disks_look_at_data_dir(struct local_host *host, char why[USABLE_WHY])
{
    (void)snprintf(why, USABLE_WHY, "data_dir is on a read-only file system");
    return sim_host_of(host)->read_only ? TSR_EIO : 0;
}

void sim_disks_crash(struct sim_host *h, enum sim_fs_crash_mode mode)
{
    sim_fs_crash(h->data_fs, world_below(h->w, UINT64_MAX), mode);
    each_disk(d, h)
    {
        sim_fs_crash(d->fs, world_below(h->w, UINT64_MAX), mode);
        sim_fs_away(d->fs, d->away);
    }
}
