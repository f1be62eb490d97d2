/* When a disk has failed, and when it is back.
 *
 * One failed call may be a bad sector, so a probe decides: it reads the identity file, and then
 * writes and syncs a small file. Nothing is created where the identity is missing. A disk that
 * returns is scanned before it counts, because late calls or another machine may have changed it.
 */
#include <string.h>

#include "chunk/disks/set.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/chunk/write_probe.h"
#include "tessera/sys/fs_guard.h"

const char *disk_state_name(enum disk_state state)
{
    static const char *const names[] = {"ok",        "draining", "drained", "missing",
                                        "read-only", "failing",  "hung",    "refused"};
    return names[state];
}

static bool seems_empty(const struct disk *disk)
{
    return !disk_may_have_chunks(disk) && disk->counts[CHUNK_MANIFEST] == 0 &&
           !trash_store_withholds_any(disk->store);
}

enum disk_state disk_state_of(const struct disk *disk)
{
    if (disk->health != DISK_OK || !disk->draining) {
        return disk->health;
    }
    bool empty = disk->writing == 0 && seems_empty(disk) && disk->listed_empty;
    return empty ? DISK_DRAINED : DISK_DRAINING;
}

void disks_note_change(struct disks *set)
{
    set->epoch++;
    set->tidy.due_ms = 0;
}

void disk_set_health(struct disks *set, struct disk *disk, enum disk_state health,
                     const char *cause)
{
    pthread_mutex_lock(&set->lock);
    enum disk_state before = disk->health;
    bool news = before != health || disk->cause[0] == '\0';
    if (before == DISK_OK || health == DISK_OK) {
        disk->failed_at_ms = disks_now(set);
        disk->refetching = false;
    }
    if (before != health) {
        disks_note_change(set);
    }
    disk->health = health;
    (void)str_copy(disk->cause, sizeof(disk->cause), cause);
    pthread_mutex_unlock(&set->lock);
    if (news && health == DISK_OK && disk->unscanned > 0) {
        log_info("chunk", "the disk %s is in use", disk->path);
    } else if (news && health == DISK_OK) {
        log_info("chunk", "the disk %s is in use chunks=%llu", disk->path,
                 atomic_load(&disk->counts[CHUNK_DATA]));
    } else if (news) {
        log_error("chunk", "the disk %s is %s: %s", disk->path, disk_state_name(health), cause);
    }
}

/* --- probes --------------------------------------------------------------------------------- */

struct finding {
    enum disk_state health;
    const char *cause; /* NULL: this process lacks memory or files, so nothing is known */
};

static struct finding finding_of(struct disk *disk, int rv)
{
    if (rv == 0) {
        return (struct finding){DISK_OK, ""};
    }
    if (fs_guard_hung(disk->fs)) {
        return (struct finding){DISK_HUNG, "a call has not returned within disk_timeout_ms"};
    }
    if (rv == TSR_EIO && fs_guard_read_only(disk->fs)) {
        return (struct finding){DISK_READ_ONLY, "its file system became read-only after an error"};
    }
    switch (rv) {
    case TSR_ENOMEM:
    case TSR_EBUSY:
        return (struct finding){DISK_FAILING, NULL};
    case TSR_ENOENT:
        return (struct finding){DISK_MISSING, "it is not mounted, or its files are gone"};
    case TSR_ECORRUPT:
    case TSR_ETOOBIG:
        return (struct finding){DISK_REFUSED, "its identity file is damaged"};
    case TSR_EFORBIDDEN:
        return (struct finding){DISK_FAILING, "the service's user may not use it"};
    default:
        return (struct finding){DISK_FAILING, err_text(rv)};
    }
}

static struct disk *member_with(struct disks *set, const struct chunk_owner *found)
{
    struct disk_group all;
    disks_members(set, &all);
    for (size_t i = 0; i < all.count; i++) {
        if (all.at[i]->listed &&
            memcmp(found->uuid, all.at[i]->store->uuid, sizeof(found->uuid)) == 0) {
            return all.at[i];
        }
    }
    return NULL;
}

/* service.c adds which of this host's disks it is. */
static const char *describe_other(const struct disks *set, const struct disk *disk,
                                  const struct chunk_owner *found)
{
    if (disk->found != NULL) {
        return "another disk of this host is mounted in its place, so the mounts may be swapped";
    }
    if (strcmp(found->cluster_id, set->options.cluster_id) != 0) {
        return "a disk of another cluster is mounted in its place";
    }
    return found->host_id != set->options.host_id ? "a disk of another host is mounted in its place"
                                                  : "another disk is mounted in its place";
}

/* Only reads. The identity may still name @former_id. */
static struct finding identify(struct disks *set, struct disk *disk, uint64_t former_id)
{
    struct chunk_owner owner;
    struct fs_space space;
    struct fs_stat dir;
    int rv = chunk_owner_read(disk->fs, disk->path, &owner);
    bool other = rv == 0 && memcmp(owner.uuid, disk->store->uuid, sizeof(owner.uuid)) != 0;
    disk->found = other ? member_with(set, &owner) : NULL;
    if (rv != 0 || (rv = fs_space(disk->fs, disk->path, &space)) != 0 ||
        (rv = fs_stat(disk->fs, disk->path, &dir)) != 0) {
        return finding_of(disk, rv);
    }
    if (other) {
        return (struct finding){DISK_REFUSED, describe_other(set, disk, &owner)};
    }
    if (strcmp(owner.cluster_id, set->options.cluster_id) != 0 ||
        (owner.host_id != set->options.host_id && owner.host_id != former_id)) {
        return (struct finding){DISK_REFUSED, "it belongs to another host now"};
    }
    /* A copy has the same identity, but may have other chunks. It must return like any disk. */
    if (disk->health == DISK_OK && disk->inode != 0 &&
        (disk->inode != dir.inode || disk->device != space.device)) {
        return (struct finding){DISK_MISSING, "it was mounted again or replaced by a copy"};
    }
    disk->total = space.total;
    disk->available = file_store_available(&space, disk_trash_bytes(set, disk, space.device));
    disk->device = space.device;
    disk->pool = space.pool;
    disk->inode = dir.inode;
    return space.read_only ? (struct finding){DISK_READ_ONLY, "its file system is read-only"}
                           : finding_of(disk, 0);
}

/* A full disk has not failed. */
static int try_write(struct disk *disk)
{
    int rv = file_store_probe(disk->store);
    return rv == TSR_ENOSPC ? 0 : rv;
}

void disk_check(struct disks *set, struct disk *disk, bool write)
{
    struct finding found = identify(set, disk, set->options.host_id);
    if (found.health == DISK_OK && write) {
        found = finding_of(disk, try_write(disk));
    }
    if (found.health != DISK_OK && found.cause != NULL) {
        disk->errors++;
        disk_set_health(set, disk, found.health, found.cause);
    }
}

bool disk_is_to_blame(struct disks *set, struct disk *disk, long rv)
{
    if (rv >= 0 || rv == TSR_ENOENT || rv == TSR_ENOSPC || rv == TSR_ECORRUPT || rv == TSR_ENOMEM ||
        rv == TSR_EBUSY) {
        return false;
    }
    disk->errors++;
    if (disk->health == DISK_OK) {
        disk_check(set, disk, true);
    }
    return disk->health != DISK_OK;
}

int disk_scan_failed(struct disks *set, struct disk *disk, int rv)
{
    struct finding found = finding_of(disk, rv);
    if (found.cause == NULL) {
        return rv;
    }
    if (!disk_is_to_blame(set, disk, rv)) {
        disk_set_health(set, disk, found.health, "its files cannot be listed");
    }
    return 0;
}

void disk_confirm_drained(struct disks *set, struct disk *disk)
{
    if (disk->health != DISK_OK || !disk->draining || !seems_empty(disk)) {
        return;
    }
    int rv = disk_scan(set, disk, SCAN_IN_USE);
    disk->listed_empty = rv == 0 && seems_empty(disk);
    if (!seems_empty(disk)) {
        disks_note_change(set);
    }
    if (rv != 0 && disk_scan_failed(set, disk, rv) != 0) {
        disks_tidy_later(set);
    }
}

/* --- coming back ---------------------------------------------------------------------------- */

/* The host has joined again under a new id. */
static int renew_identity(struct disks *set, struct disk *disk, struct disk_entry *entry)
{
    const struct disks_options *o = &set->options;
    uint64_t former_id = entry->host_id;
    int rv = chunk_owner_write(disk->fs, disk->path, o->cluster_id, o->host_id, entry->uuid);
    if (rv != 0) {
        return rv;
    }
    entry->host_id = o->host_id;
    rv = disk_list_write(o->fs, o->data_dir, &set->list, NULL);
    if (rv != 0) {
        entry->host_id = former_id;
    }
    return rv;
}

static int prepare_disk(struct disks *set, struct disk *disk, struct disk_entry *entry)
{
    if (entry->host_id != set->options.host_id) {
        int rv = renew_identity(set, disk, entry);
        if (rv != 0) {
            return rv;
        }
    }
    return file_store_prepare(disk->store);
}

static void attach(struct disks *set, struct disk *disk, struct disk_entry *entry)
{
    struct finding found = identify(set, disk, entry->host_id);
    bool ours = found.health == DISK_OK || found.health == DISK_READ_ONLY;
    if (found.health == DISK_OK) {
        int rv = prepare_disk(set, disk, entry);
        found = finding_of(disk, rv == 0 || rv == TSR_ENOSPC ? try_write(disk) : rv);
    }
    if (ours && found.health != disk->health) {
        int rv = disk_scan(set, disk, set->starting ? SCAN_MANIFESTS : SCAN_ANEW);
        disk->listed_empty = rv == 0 && disk->draining && seems_empty(disk);
        found = rv == 0 ? found : finding_of(disk, rv);
    }
    if (found.cause != NULL) {
        disk_set_health(set, disk, found.health, found.cause);
    }
}

void disk_watch(struct disks *set, struct disk *disk)
{
    uint64_t now = disks_now(set);
    if (disk->health == DISK_OK) {
        bool write = now >= disk->write_probe_ms;
        disk->write_probe_ms = write ? now + WRITE_PROBE_EVERY_MS : disk->write_probe_ms;
        disk_check(set, disk, write);
    } else if (disk->listed) {
        attach(set, disk, disk_list_find(&set->list, disk->name));
    }
    if (disk->listed && disk->health != DISK_OK && !disk->refetching &&
        now >= disk->failed_at_ms + set->options.refetch_ms) {
        log_warn("chunk", "the disk %s is not back: its chunks are fetched again", disk->path);
        disk->refetching = true;
        disks_note_change(set);
    }
}

void disks_watch(struct disks *set)
{
    if (pthread_mutex_trylock(&set->changing) != 0) {
        return;
    }
    for (size_t i = 0; i < set->members.count; i++) {
        if (set->several) { /* the service watches a host's only disk */
            disk_watch(set, set->members.at[i]);
        }
        obstacles_look(set, set->members.at[i]);
    }
    pthread_mutex_unlock(&set->changing);
}
