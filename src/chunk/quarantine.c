#include "tessera/chunk/quarantine.h"

#include "chunk/chunks.h"
#include "chunk/disks/set.h"
#include "tessera/base/log.h"
#include "tessera/base/scoped.h"

enum { READS_PER_UPKEEP = 16 };

bool chunks_quarantine_has(struct chunks *c, const struct chunk_id *id)
{
    struct chunk_store *stores[DISKS_MAX];
    for (size_t i = chunks_working_disks(c, stores); i > 0; i--) {
        struct file_list_item item = {.id = *id, .kind = CHUNK_DATA, .number = -1};
        if (file_list_next(trash_store_damaged_files(stores[i - 1]), &item)) {
            return true;
        }
    }
    return false;
}

void chunks_quarantine_yield(struct chunks *c)
{
    atomic_store(&c->recall.room_wanted, true);
}

/* The free space of each disk is asked for only every few seconds, so we correct it ourselves. */
static int64_t delete_on_disks(struct disks *set, const struct chunk_id *id)
{
    struct disk_group all;
    int64_t sum = 0;
    disks_members(set, &all);
    for (size_t i = 0; i < all.count; i++) {
        struct disk *disk = all.at[i];
        int64_t freed = disk->health == DISK_OK ? trash_store_delete_damaged(disk->store, id) : 0;
        disk->available += freed;
        disk->vacated += freed;
        sum += freed;
    }
    return sum;
}

int64_t quarantine_delete(struct chunks *c, const struct chunk_id *id)
{
    char hex[2 * sizeof(id->bytes) + 1];
    int64_t freed =
        c->disks != NULL ? delete_on_disks(c->disks, id) : trash_store_delete_damaged(c->store, id);
    if (freed > 0) {
        hex_encode(id->bytes, sizeof(id->bytes), hex);
        log_info("chunk", "the disk is full: a damaged copy has left the quarantine chunk=%s", hex);
    }
    return freed;
}

void quarantine_upkeep(struct chunks *c)
{
    struct chunk_store *stores[DISKS_MAX];
    buf_auto_t found = {0};
    if (!disk_is_fine(c) || !atomic_exchange(&c->recall.room_wanted, false)) {
        return;
    }
    for (size_t i = chunks_working_disks(c, stores); i > 0; i--) {
        const struct trash_time any = {.now_s = INT64_MAX};
        file_list_due(trash_store_damaged_files(stores[i - 1]), &(struct chunk_trash_entry){0}, any,
                      SIZE_MAX, &found);
    }
    const struct chunk_trash_entry *entries = (const void *)found.data;
    unsigned deleted = 0;
    for (size_t i = 0; i < found.size / sizeof(*entries) && !c->closing; i++) {
        const struct chunk_id *id = &entries[i].id;
        if (deleted == READS_PER_UPKEEP) {
            chunks_quarantine_yield(c); /* the next upkeep goes on */
            return;
        }
        if (c->store->ops->has(c->store, CHUNK_DATA, id) == 0 && chunk_look(c, id, false) == 0) {
            deleted += quarantine_delete(c, id) > 0;
        }
    }
}
