/* Which disk has which object. A lookup touches no disk, so a hung one delays only its own.
 *
 * The exception is the time after a start. Listing millions of chunks takes minutes on hard disks,
 * so the host serves first. Until a directory was scanned, lookups ask the disk for the file. */
#include "chunk/disks/set.h"

/* --- lookups -------------------------------------------------------------------------------- */

void disks_members(struct disks *set, struct disk_group *out)
{
    pthread_mutex_lock(&set->lock);
    *out = set->members;
    pthread_mutex_unlock(&set->lock);
}

bool disk_group_has(const struct disk_group *group, const struct disk *disk)
{
    for (size_t i = 0; i < group->count; i++) {
        if (group->at[i] == disk) {
            return true;
        }
    }
    return false;
}

static struct shard *shard_of(struct disk *disk, enum chunk_kind kind, const struct chunk_id *id)
{
    return &disk->shards[kind][id->bytes[0]];
}

enum rank { STAYS, DRAINS, DOUBTFUL, UNREADABLE };

static enum rank rank_of(const struct disk *disk)
{
    if (disk->health == DISK_OK) {
        return disk->draining ? DRAINS : STAYS;
    }
    return disk->health == DISK_READ_ONLY || disk->health == DISK_FAILING ? DOUBTFUL : UNREADABLE;
}

static void find_unscanned(struct disks *set, enum chunk_kind kind, unsigned shard,
                           struct disk_group *out)
{
    out->count = 0;
    pthread_mutex_lock(&set->lock);
    for (size_t i = 0; i < set->members.count; i++) {
        struct disk *disk = set->members.at[i];
        if (rank_of(disk) != UNREADABLE && disk->shards[kind][shard].unscanned) {
            out->at[out->count++] = disk;
        }
    }
    pthread_mutex_unlock(&set->lock);
}

/* The answers are not remembered, because the file may be deleted before they could be. */
static int ask_unscanned(struct disks *set, enum chunk_kind kind, const struct chunk_id *id,
                         struct disk_group *holders)
{
    struct disk_group asked;
    int error = 0;
    find_unscanned(set, kind, id->bytes[0], &asked);
    holders->count = 0;
    for (size_t i = 0; i < asked.count; i++) {
        struct disk *disk = asked.at[i];
        int rv = disk_has(set, disk, kind, id) ? 0 : disk->store->ops->has(disk->store, kind, id);
        if (rv != TSR_ENOENT && !disk_is_to_blame(set, disk, rv)) {
            holders->at[holders->count++] = disk;
            error = rv != 0 ? rv : error;
        }
    }
    return error;
}

int disks_holders(struct disks *set, enum chunk_kind kind, const struct chunk_id *id,
                  struct disk_group *out)
{
    struct disk_group found;
    int rv = ask_unscanned(set, kind, id, &found);
    out->count = 0;
    pthread_mutex_lock(&set->lock); /* ranks change only with the lock */
    for (enum rank rank = STAYS; rank < UNREADABLE; rank++) {
        for (size_t i = 0; i < set->members.count; i++) {
            struct disk *disk = set->members.at[i];
            if (rank_of(disk) == rank && (disk_group_has(&found, disk) ||
                                          name_set_has(&shard_of(disk, kind, id)->names, id))) {
                out->at[out->count++] = disk;
            }
        }
    }
    pthread_mutex_unlock(&set->lock);
    return rv;
}

int disks_look_up(struct disks *set, enum chunk_kind kind, const struct chunk_id *id)
{
    struct disk_group holders;
    int rv = disks_holders(set, kind, id, &holders);
    return holders.count > 0 && holders.at[0]->health == DISK_OK ? rv : TSR_ENOENT;
}

bool disks_have(struct disks *set, enum chunk_kind kind, const struct chunk_id *id)
{
    return disks_look_up(set, kind, id) == 0;
}

bool disk_has(struct disks *set, struct disk *disk, enum chunk_kind kind, const struct chunk_id *id)
{
    pthread_mutex_lock(&set->lock);
    bool has = name_set_has(&shard_of(disk, kind, id)->names, id);
    pthread_mutex_unlock(&set->lock);
    return has;
}

static int gather_names(struct disks *set, enum chunk_kind kind, unsigned shard, enum rank worst,
                        struct name_set *out)
{
    int rv = 0;
    name_set_free(out);
    pthread_mutex_lock(&set->lock);
    for (size_t i = 0; rv == 0 && i < set->members.count; i++) {
        const struct disk *disk = set->members.at[i];
        if (rank_of(disk) <= worst) {
            rv = name_set_add_all(out, &disk->shards[kind][shard].names);
        }
    }
    pthread_mutex_unlock(&set->lock);
    return rv;
}

int disks_names(struct disks *set, enum chunk_kind kind, unsigned shard, struct name_set *out)
{
    return gather_names(set, kind, shard, DOUBTFUL, out);
}

int disks_working_names(struct disks *set, enum chunk_kind kind, unsigned shard,
                        struct name_set *out)
{
    size_t found = 0;
    int rv = kind == CHUNK_DATA ? disks_scan_shard(set, shard, &found) : 0;
    return rv != 0 ? rv : gather_names(set, kind, shard, DRAINS, out);
}

/* --- changes -------------------------------------------------------------------------------- */

int disk_note(struct disks *set, struct disk *disk, enum chunk_kind kind, const struct chunk_id *id)
{
    struct name_set *names = &shard_of(disk, kind, id)->names;
    pthread_mutex_lock(&set->lock);
    size_t before = names->count;
    int rv = name_set_add(names, id);
    disk->counts[kind] += names->count - before;
    pthread_mutex_unlock(&set->lock);
    return rv;
}

void disk_forget(struct disks *set, struct disk *disk, enum chunk_kind kind,
                 const struct chunk_id *id)
{
    struct shard *shard = shard_of(disk, kind, id);
    pthread_mutex_lock(&set->lock);
    size_t before = shard->names.count;
    name_set_remove(&shard->names, id);
    shard->removals++;
    disk->counts[kind] -= before - shard->names.count;
    pthread_mutex_unlock(&set->lock);
}

/* With the lock. */
static void clear_shard(struct disk *disk, enum chunk_kind kind, struct shard *shard)
{
    disk->counts[kind] -= shard->names.count;
    name_set_free(&shard->names);
    shard->removals++;
}

void disk_forget_all(struct disks *set, struct disk *disk)
{
    pthread_mutex_lock(&set->lock);
    for (unsigned i = 0; i < 2 * SHARDS; i++) {
        clear_shard(disk, i / SHARDS, &disk->shards[i / SHARDS][i % SHARDS]);
    }
    pthread_mutex_unlock(&set->lock);
}

/* --- scans ---------------------------------------------------------------------------------- */

/* With the lock. */
static int take_listing(struct disk *disk, enum chunk_kind kind, struct shard *shard,
                        const struct name_set *listing)
{
    size_t before = shard->names.count;
    int rv = name_set_add_all(&shard->names, listing);
    disk->counts[kind] += shard->names.count - before;
    if (rv == 0 && shard->unscanned) {
        shard->unscanned = false;
        disk->unscanned--;
    }
    return rv;
}

/* Whoever adds or removes a file notes that afterwards. So a new file that the listing has missed
 * is in the shard anyway. But a removal that was noted meanwhile would be undone, so the directory
 * is then listed again. */
static int scan_shard(struct disks *set, struct disk *disk, enum chunk_kind kind, unsigned n,
                      enum disk_scan how, size_t *found)
{
    struct shard *shard = &disk->shards[kind][n];
    struct name_set listing = {0};
    unsigned removals;
    int rv;
    pthread_mutex_lock(&set->lock);
    do {
        removals = shard->removals;
        pthread_mutex_unlock(&set->lock);
        rv = file_store_names(disk->store, kind, n, &listing);
        pthread_mutex_lock(&set->lock);
    } while (rv == 0 && removals != shard->removals);
    if (rv == 0) {
        if (how == SCAN_ANEW) {
            clear_shard(disk, kind, shard);
        }
        rv = take_listing(disk, kind, shard, &listing);
    }
    pthread_mutex_unlock(&set->lock);
    *found += listing.count;
    name_set_free(&listing);
    return rv;
}

static int scan_kind(struct disks *set, struct disk *disk, enum chunk_kind kind, enum disk_scan how)
{
    size_t found = 0;
    int rv = 0;
    for (unsigned n = 0; rv == 0 && n < SHARDS; n++) {
        rv = scan_shard(set, disk, kind, n, how, &found);
    }
    return rv;
}

int disk_scan(struct disks *set, struct disk *disk, enum disk_scan how)
{
    int rv = scan_kind(set, disk, CHUNK_MANIFEST, how);
    if (rv != 0) {
        return rv;
    }
    bool seems_drained = disk->draining && disk->counts[CHUNK_MANIFEST] == 0;
    if (how != SCAN_MANIFESTS || seems_drained) {
        return scan_kind(set, disk, CHUNK_DATA, how);
    }
    pthread_mutex_lock(&set->lock);
    for (unsigned n = 0; n < SHARDS; n++) {
        disk->shards[CHUNK_DATA][n].unscanned = true;
    }
    disk->unscanned = SHARDS;
    pthread_mutex_unlock(&set->lock);
    return 0;
}

int disks_scan_shard(struct disks *set, unsigned shard, size_t *found)
{
    struct disk_group disks;
    find_unscanned(set, CHUNK_DATA, shard, &disks);
    for (size_t i = 0; i < disks.count; i++) {
        int rv = scan_shard(set, disks.at[i], CHUNK_DATA, shard, SCAN_IN_USE, found);
        if (rv != 0 && disk_scan_failed(set, disks.at[i], rv) != 0) {
            return rv;
        }
    }
    return 0;
}

static void recheck(struct disks *set, struct disk *disk)
{
    struct name_set names = {0};
    struct name_lock lock;
    struct chunk_id id;
    for (unsigned i = 0; i < 2 * SHARDS; i++) {
        enum chunk_kind kind = i / SHARDS;
        (void)disks_names(set, kind, i % SHARDS, &names);
        while (name_set_pop(&names, &id) && disk->health == DISK_OK) {
            name_lock_take(&set->names, &lock, &id);
            if (disk_has(set, disk, kind, &id) &&
                disk->store->ops->has(disk->store, kind, &id) == TSR_ENOENT) {
                disk_forget(set, disk, kind, &id);
            }
            name_lock_release(&set->names, &lock);
        }
    }
    name_set_free(&names);
    disks_note_change(set);
}

void disks_recheck(struct disks *set, const struct chunk_store *store)
{
    struct disk_group all;
    disks_members(set, &all);
    for (size_t i = 0; i < all.count; i++) {
        if (all.at[i]->store == store) {
            recheck(set, all.at[i]);
        }
    }
}
