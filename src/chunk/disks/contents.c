/* Which disk has which object. A lookup touches no disk, so a hung one delays only its own. */
#include <stdlib.h>
#include <string.h>

#include "chunk/disks/set.h"

/* --- locks of names ------------------------------------------------------------------------- */

static bool is_locked(struct disks *set, const struct chunk_id *id)
{
    list_each(node, &set->name_locks)
    {
        if (chunk_id_equal(&container_of(node, struct name_lock, node)->id, id)) {
            return true;
        }
    }
    return false;
}

bool disks_name_is_locked(struct disks *set, const struct chunk_id *id)
{
    pthread_mutex_lock(&set->lock);
    bool locked = is_locked(set, id);
    pthread_mutex_unlock(&set->lock);
    return locked;
}

void disks_lock_name(struct disks *set, struct name_lock *lock, const struct chunk_id *id)
{
    *lock = (struct name_lock){.id = *id};
    pthread_mutex_lock(&set->lock);
    while (is_locked(set, id)) {
        pthread_cond_wait(&set->released, &set->lock);
    }
    list_push(&set->name_locks, &lock->node);
    pthread_mutex_unlock(&set->lock);
}

void disks_unlock_name(struct disks *set, struct name_lock *lock)
{
    pthread_mutex_lock(&set->lock);
    list_remove(&lock->node);
    pthread_cond_broadcast(&set->released);
    pthread_mutex_unlock(&set->lock);
}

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

static struct map *shard_of(struct contents *contents, enum chunk_kind kind,
                            const struct chunk_id *id)
{
    return &contents->names[kind][id->bytes[0]];
}

enum rank { STAYS, DRAINS, DOUBTFUL, UNREADABLE };

static enum rank rank_of(const struct disk *disk)
{
    if (disk->health == DISK_OK) {
        return disk->draining ? DRAINS : STAYS;
    }
    return disk->health == DISK_READ_ONLY || disk->health == DISK_FAILING ? DOUBTFUL : UNREADABLE;
}

void disks_holders(struct disks *set, enum chunk_kind kind, const struct chunk_id *id,
                   struct disk_group *out)
{
    out->count = 0;
    pthread_mutex_lock(&set->lock); /* ranks change only with the lock */
    for (enum rank rank = STAYS; rank < UNREADABLE; rank++) {
        for (size_t i = 0; i < set->members.count; i++) {
            struct disk *disk = set->members.at[i];
            if (rank_of(disk) == rank &&
                map_get(shard_of(&disk->contents, kind, id), id, sizeof(*id)) != NULL) {
                out->at[out->count++] = disk;
            }
        }
    }
    pthread_mutex_unlock(&set->lock);
}

bool disks_have(struct disks *set, enum chunk_kind kind, const struct chunk_id *id)
{
    struct disk_group holders;
    disks_holders(set, kind, id, &holders);
    return holders.count > 0 && holders.at[0]->health == DISK_OK;
}

bool disk_has(struct disks *set, struct disk *disk, enum chunk_kind kind, const struct chunk_id *id)
{
    pthread_mutex_lock(&set->lock);
    bool has = map_get(shard_of(&disk->contents, kind, id), id, sizeof(*id)) != NULL;
    pthread_mutex_unlock(&set->lock);
    return has;
}

static int compare_names(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct chunk_id));
}

int disks_names(struct disks *set, enum chunk_kind kind, unsigned shard, struct buf *out)
{
    int rv = 0;
    buf_free(out);
    pthread_mutex_lock(&set->lock);
    for (size_t i = 0; i < set->members.count; i++) {
        const struct disk *disk = set->members.at[i];
        size_t at = 0, size;
        const void *key;
        void *value;
        while (rv == 0 && rank_of(disk) != UNREADABLE &&
               map_next(&disk->contents.names[kind][shard], &at, &key, &size, &value)) {
            rv = buf_append(out, key, size);
        }
    }
    pthread_mutex_unlock(&set->lock);
    if (out->size > 0) {
        qsort(out->data, out->size / sizeof(struct chunk_id), sizeof(struct chunk_id),
              compare_names);
    }
    return rv;
}

bool names_pop(struct buf *names, struct chunk_id *out)
{
    if (names->size == 0) {
        return false;
    }
    memcpy(out, names->data + names->size - sizeof(*out), sizeof(*out));
    while (names->size > 0 && compare_names(out, names->data + names->size - sizeof(*out)) == 0) {
        names->size -= sizeof(*out);
    }
    return true;
}

/* --- changes -------------------------------------------------------------------------------- */

int disk_note(struct disks *set, struct disk *disk, enum chunk_kind kind, const struct chunk_id *id)
{
    struct map *shard = shard_of(&disk->contents, kind, id);
    pthread_mutex_lock(&set->lock);
    size_t before = shard->count;
    int rv = map_put(shard, id, sizeof(*id), disk);
    disk->counts[kind] += shard->count - before;
    pthread_mutex_unlock(&set->lock);
    return rv;
}

void disk_forget(struct disks *set, struct disk *disk, enum chunk_kind kind,
                 const struct chunk_id *id)
{
    pthread_mutex_lock(&set->lock);
    if (map_del(shard_of(&disk->contents, kind, id), id, sizeof(*id)) != NULL) {
        disk->counts[kind]--;
    }
    pthread_mutex_unlock(&set->lock);
}

static void swap_contents(struct disks *set, struct disk *disk, struct contents *other)
{
    pthread_mutex_lock(&set->lock);
    for (unsigned kind = 0; kind < 2; kind++) {
        size_t count = 0;
        for (unsigned n = 0; n < SHARDS; n++) {
            struct map shard = other->names[kind][n];
            other->names[kind][n] = disk->contents.names[kind][n];
            disk->contents.names[kind][n] = shard;
            count += shard.count;
        }
        disk->counts[kind] = count;
    }
    pthread_mutex_unlock(&set->lock);
}

static void free_contents(struct contents *contents)
{
    for (unsigned i = 0; i < 2 * SHARDS; i++) {
        map_free(&contents->names[i / SHARDS][i % SHARDS]);
    }
}

void disk_forget_all(struct disks *set, struct disk *disk)
{
    struct contents contents = {0};
    swap_contents(set, disk, &contents);
    free_contents(&contents);
}

struct scan {
    struct disks *set;
    struct disk *disk;
    bool in_use;
    struct contents found;
};

/* The file may have been deleted since it was listed, and even have been written again. */
static int note_listed(struct scan *s, enum chunk_kind kind, const struct chunk_id *id)
{
    struct chunk_store *store = s->disk->store;
    int rv = disk_note(s->set, s->disk, kind, id);
    if (rv != 0 || !s->set->blobs_shrank || store->ops->has(store, kind, id) != TSR_ENOENT) {
        return rv;
    }
    disk_forget(s->set, s->disk, kind, id);
    return store->ops->has(store, kind, id) == 0 ? disk_note(s->set, s->disk, kind, id) : 0;
}

static int scan_one(void *arg, enum chunk_kind kind, const struct chunk_id *id, size_t size)
{
    struct scan *s = arg;
    (void)size;
    return s->in_use ? note_listed(s, kind, id)
                     : map_put(shard_of(&s->found, kind, id), id, sizeof(*id), s->disk);
}

int disk_scan(struct disks *set, struct disk *disk, bool in_use)
{
    struct scan scan = {.set = set, .disk = disk, .in_use = in_use};
    int rv = disk->store->ops->each(disk->store, scan_one, &scan);
    if (rv == 0 && !in_use) {
        swap_contents(set, disk, &scan.found);
    }
    free_contents(&scan.found);
    return rv;
}

static void recheck(struct disks *set, struct disk *disk)
{
    struct buf names = {0};
    struct name_lock lock;
    struct chunk_id id;
    for (unsigned i = 0; i < 2 * SHARDS; i++) {
        enum chunk_kind kind = i / SHARDS;
        (void)disks_names(set, kind, i % SHARDS, &names);
        while (names_pop(&names, &id) && disk->health == DISK_OK) {
            disks_lock_name(set, &lock, &id);
            if (disk_has(set, disk, kind, &id) &&
                disk->store->ops->has(disk->store, kind, &id) == TSR_ENOENT) {
                disk_forget(set, disk, kind, &id);
            }
            disks_unlock_name(set, &lock);
        }
    }
    buf_free(&names);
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
