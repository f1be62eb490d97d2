/* The trashes and quarantines of all disks together. Each has its own (chunk/trash_store.h). */
#include "chunk/disks/set.h"

#include "chunk/claim_files.h"

size_t disks_working(struct disks *set, struct chunk_store *out[DISKS_MAX])
{
    struct disk_group all;
    size_t count = 0;
    disks_members(set, &all);
    for (size_t i = 0; i < all.count; i++) {
        if (all.at[i]->health == DISK_OK) {
            out[count++] = all.at[i]->store;
        }
    }
    return count;
}

void disks_mend_scratch(struct disks *set)
{
    struct fs *fs = set->options.fs;
    struct fs_stat st;
    char list[DISK_FILE_PATH];
    if (fs_stat(fs, set->scratch, &st) == TSR_ENOENT &&
        fs_stat(fs, disk_join(list, set->data_dir, "disks.json"), &st) == 0) {
        (void)fs_mkdir(fs, set->scratch);
    }
}

/* --- room ----------------------------------------------------------------------------------- */

/* The store of @disk comes first. */
static size_t sharing(struct disks *set, const struct disk *disk, uint64_t device,
                      struct chunk_store *out[DISKS_MAX + 1])
{
    struct disk_group all;
    size_t count = 0;
    out[count++] = disk->store;
    disks_members(set, &all);
    for (size_t i = 0; device != 0 && i < all.count; i++) {
        if (all.at[i] != disk && all.at[i]->health == DISK_OK && all.at[i]->device == device) {
            out[count++] = all.at[i]->store;
        }
    }
    return count;
}

int64_t disk_trash_bytes(struct disks *set, const struct disk *disk, uint64_t device)
{
    struct chunk_store *stores[DISKS_MAX + 1];
    int64_t bytes = 0;
    for (size_t i = sharing(set, disk, device, stores); i > 0; i--) {
        bytes += trash_store_bytes(stores[i - 1]);
    }
    return bytes;
}

void disk_make_room(struct disks *set, struct disk *disk, int64_t bytes)
{
    struct chunk_store *stores[DISKS_MAX + 1];
    size_t count = sharing(set, disk, disk->device, stores);
    if (count > 1) { /* a put looks after its own trash */
        trash_store_make_room(stores, count, bytes);
    }
}

/* --- discarding ----------------------------------------------------------------------------- */

/* A failed disk keeps its file. If it returns, the survey finds that. */
int disks_discard(struct disks *set, enum chunk_kind kind, const struct chunk_id *id, int64_t due_s)
{
    struct disk_group holders, all;
    struct name_lock lock;
    name_lock_take(&set->names, &lock, id);
    disks_holders(set, kind, id, &holders);
    disks_members(set, &all);
    for (size_t i = 0; i < all.count; i++) {
        if (all.at[i]->health == DISK_OK && trash_store_withholds(all.at[i]->store, kind, id) &&
            !disk_group_has(&holders, all.at[i])) {
            holders.at[holders.count++] = all.at[i];
        }
    }
    int rv = disks_unless_all_failed(set, holders.count > 0 ? 0 : TSR_ENOENT);
    for (size_t i = 0; rv == 0 && i < holders.count; i++) {
        struct disk *disk = holders.at[i];
        rv = disk->health == DISK_OK ? trash_store_discard(disk->store, kind, id, due_s) : 0;
        if (rv == 0 || rv == TSR_ENOENT || disk_is_to_blame(set, disk, rv)) {
            disk_forget(set, disk, kind, id);
            rv = 0;
        }
    }
    name_lock_release(&set->names, &lock);
    return rv;
}

void disks_give_up(struct disks *set, enum chunk_kind kind, const struct chunk_id *id)
{
    struct chunk_store *stores[DISKS_MAX];
    for (size_t i = disks_working(set, stores); i > 0; i--) {
        trash_store_give_up(stores[i - 1], kind, id);
    }
}

/* What fits on no other disk goes for good, because its room is needed. Only what another host
 * lacks stays, and keeps the disk from being erased. */
static int drain_item(struct disks *set, struct disk *disk, const struct file_list_item *item)
{
    struct disk_group all;
    int rv = TSR_ENOSPC;
    disks_members(set, &all);
    for (size_t i = 0; rv == TSR_ENOSPC && i < all.count; i++) {
        if (disk_takes(set, all.at[i], CHUNK_DATA)) {
            if (item->kind == CHUNK_MANIFEST) {
                claim_files_copy(disk->store, all.at[i]->store, &item->id, item->number);
            }
            rv = trash_store_hand_over(disk->store, item, all.at[i]->store);
        }
    }
    return rv == TSR_ENOSPC && !item->needed && trash_store_evict(&disk->store, 1, 1) ? 0 : rv;
}

int disks_drain_trash(struct disks *set)
{
    struct disk_group all;
    struct file_list_item item;
    int rv = TSR_EEOF;
    disks_members(set, &all);
    for (size_t i = 0; i < all.count; i++) {
        struct disk *disk = all.at[i];
        if (disk->health != DISK_OK || !disk->draining) {
            continue;
        }
        if (file_list_first(trash_store_files(disk->store), &item)) {
            return drain_item(set, disk, &item);
        }
        rv = trash_store_withholds_any(disk->store) ? TSR_EIO : rv;
    }
    return rv;
}

/* --- finding -------------------------------------------------------------------------------- */

static bool may_have(const struct disk *disk, enum chunk_kind kind, const struct chunk_id *id)
{
    enum disk_state health = disk->health;
    return (health == DISK_OK || health == DISK_READ_ONLY) &&
           trash_store_may_find(disk->store, kind, id);
}

bool disks_may_find(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id)
{
    struct disks *set = container_of(s, struct disks, base);
    struct disk_group all;
    disks_members(set, &all);
    for (size_t i = 0; i < all.count; i++) {
        if (may_have(all.at[i], kind, id)) {
            return true;
        }
    }
    /* It may have been moved back, and is not noted yet. */
    return name_lock_is_held(&set->names, id);
}

/* A pass of tidy.c then spreads a manifest, or moves a chunk off a disk that is being drained. */
static int note_return(struct disks *set, struct disk *disk, enum chunk_kind kind,
                       const struct chunk_id *id)
{
    if (!set->tracking && !set->several) {
        return 0;
    }
    set->tidy.due_ms = 0;
    return disk_note(set, disk, kind, id);
}

int disks_find(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
               chunk_store_need_cb need, void *arg, struct chunk_place *out)
{
    struct disks *set = container_of(s, struct disks, base);
    struct disk_group all;
    struct name_lock lock;
    int rv = TSR_ENOENT;
    name_lock_take(&set->names, &lock, id);
    disks_members(set, &all);
    for (size_t i = 0; rv == TSR_ENOENT && i < all.count; i++) {
        struct disk *disk = all.at[i];
        if (!may_have(disk, kind, id)) {
            continue;
        }
        rv = trash_store_find(disk->store, kind, id, disk->health == DISK_OK ? need : NULL, arg,
                              out);
        if (rv == 0) {
            disk->available -= out->from_trash;
            out->doubtful = out->doubtful || note_return(set, disk, kind, id) != 0;
            disk_sign(disk, out);
        }
    }
    name_lock_release(&set->names, &lock);
    return rv;
}
