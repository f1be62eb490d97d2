/* The trashes and quarantines of all disks together. Each disk has its own (chunk/aside.h). */
#include "chunk/disks/set.h"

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
        bytes += aside_trash_bytes(stores[i - 1]);
    }
    return bytes;
}

void disk_make_room(struct disks *set, struct disk *disk, int64_t bytes)
{
    struct chunk_store *stores[DISKS_MAX + 1];
    size_t count = sharing(set, disk, disk->device, stores);
    if (count > 1) { /* a put looks after its own trash */
        aside_make_room(stores, count, bytes);
    }
}

/* --- discarding ----------------------------------------------------------------------------- */

/* A failed disk keeps its file. If it returns, the survey finds that. */
int disks_discard(struct disks *set, enum chunk_kind kind, const struct chunk_id *id, int64_t due_s)
{
    struct disk_group holders;
    struct claim claim;
    disks_claim(set, &claim, id);
    disks_holders(set, kind, id, &holders);
    int rv = disks_unless_all_failed(set, holders.count > 0 ? 0 : TSR_ENOENT);
    for (size_t i = 0; rv == 0 && i < holders.count; i++) {
        struct disk *disk = holders.at[i];
        rv = disk->health == DISK_OK ? aside_discard(disk->store, kind, id, due_s) : 0;
        if (rv == 0 || rv == TSR_ENOENT || disk_is_to_blame(set, disk, rv)) {
            disk_forget(set, disk, kind, id);
            rv = 0;
        }
    }
    disks_release(set, &claim);
    return rv;
}
