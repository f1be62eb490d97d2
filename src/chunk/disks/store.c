/* The calls of a chunk store, spread over the disks.
 *
 * What is only on a failed disk is "not found", so the layers above treat it like any other lost
 * chunk. If no disk works, the result is TSR_EIO, as it is when a host's only disk is gone. */
#include <stdlib.h>
#include <string.h>

#include "chunk/disks/set.h"
#include "tessera/base/log.h"
#include "tessera/base/metric.h"
#include "tessera/base/sparse.h"

static struct disks *of(struct chunk_store *s)
{
    return container_of(s, struct disks, base);
}

/* The store that gets all calls, or NULL if there are several. */
static struct chunk_store *only(struct chunk_store *s)
{
    return of(s)->several ? NULL : of(s)->blobs->store;
}

/* An object has left the only disk, whose contents may be noted already. Returns @rv. */
static int note_deletion(struct disks *set, enum chunk_kind kind, const struct chunk_id *id, int rv)
{
    if ((rv == 0 || rv == TSR_ENOENT) && set->tracking) {
        disk_forget(set, set->blobs, kind, id);
    }
    return rv;
}

int disks_unless_all_failed(struct disks *set, int rv)
{
    struct disk_group all;
    disks_members(set, &all);
    for (size_t i = 0; i < all.count; i++) {
        if (all.at[i]->health == DISK_OK) {
            return rv;
        }
    }
    return TSR_EIO;
}

/* --- good and bad copies -------------------------------------------------------------------- */

static int read_copy(struct disk *disk, enum chunk_kind kind, const struct chunk_id *id,
                     struct disk_copy *copy)
{
    struct chunk_store *s = disk->store;
    struct chunk_place place;
    struct buf *data = &copy->bytes;
    long n = s->ops->open(s, kind, id, &place);
    if (n != 0) {
        return (int)n;
    }
    buf_clear(data);
    n = place.size > OBJECT_MAX ? TSR_ECORRUPT : buf_reserve(data, place.size + 1);
    n = n == 0 ? s->ops->read(s, &place, data->data, place.size, 0) : n;
    s->ops->close(s, &place);
    if (n < 0) {
        return (int)n;
    }
    data->size = (size_t)n;
    copy->packed = place.packed;
    return chunk_file_verify((struct chunk_file){data->data, data->size, copy->packed}, id);
}

static int quarantine_copy(struct disks *set, struct disk *disk, enum chunk_kind kind,
                           const struct chunk_id *id)
{
    disk->errors++;
    int rv = disk->health == DISK_OK ? disk->store->ops->quarantine(disk->store, kind, id) : 0;
    if (rv == TSR_EEXIST) {
        return TSR_EIO; /* two reads have given different answers */
    }
    if (rv == 0 || rv == TSR_ENOENT || disk_is_to_blame(set, disk, rv)) {
        disk_forget(set, disk, kind, id);
        return 0;
    }
    return rv;
}

int disks_read_good(struct disks *set, enum chunk_kind kind, const struct chunk_id *id,
                    struct disk_copy *copy, struct disk **out)
{
    struct disk_group holders;
    int result = TSR_ENOENT;
    disks_holders(set, kind, id, &holders);
    for (size_t i = 0; i < holders.count; i++) {
        struct disk *disk = holders.at[i];
        int rv = read_copy(disk, kind, id, copy);
        if (rv == 0) {
            *out = disk;
            return 0;
        }
        if (rv == TSR_ECORRUPT) {
            char hex[65];
            hex_encode(id->bytes, sizeof(id->bytes), hex);
            log_error("chunk", "a copy is bad disk=%s name=%s", disk->path, hex);
            metric_add(METRIC_chunks_bad_total, 1);
            rv = quarantine_copy(set, disk, kind, id);
        }
        if (rv == 0 || rv == TSR_ENOENT) {
            disk_forget(set, disk, kind, id);
            disks_note_change(set);
        } else if (!disk_is_to_blame(set, disk, rv)) {
            result = rv;
        }
    }
    return result;
}

/* The caller does not say which copy it has read, and that one may have been replaced since. */
static int set_quarantine(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id)
{
    struct chunk_store *one = only(s);
    if (one != NULL) {
        of(s)->blobs->errors++;
        return note_deletion(of(s), kind, id, one->ops->quarantine(one, kind, id));
    }
    struct disk_group holders;
    struct name_lock lock;
    struct disk_copy copy = {0};
    size_t good = 0;
    int rv = 0;
    name_lock_take(&of(s)->names, &lock, id);
    disks_holders(of(s), kind, id, &holders);
    for (size_t i = 0; rv == 0 && i < holders.count; i++) {
        rv = read_copy(holders.at[i], kind, id, &copy);
        good += rv == 0;
        if (disk_is_to_blame(of(s), holders.at[i], rv)) {
            rv = 0;
        } else if (rv == TSR_ECORRUPT || rv == TSR_EIO || rv == TSR_ENOENT) {
            rv = quarantine_copy(of(s), holders.at[i], kind, id);
        }
    }
    name_lock_release(&of(s)->names, &lock);
    buf_free(&copy.bytes);
    return good > 0 && good == holders.count ? TSR_EEXIST : rv;
}

/* --- put ------------------------------------------------------------------------------------ */

/* A disk has the manifests as long as it has chunks, so that it explains them on its own. */
bool disk_takes(const struct disks *set, const struct disk *disk, enum chunk_kind kind)
{
    if (disk->health != DISK_OK) {
        return false;
    }
    return kind == CHUNK_MANIFEST ? !disk->draining || disk_may_have_chunks(disk)
                                  : !disk->draining && !(disk->is_blobs && set->volumes_wanted);
}

static int64_t room_for_chunks(const struct disks *set, const struct disk *disk)
{
    int64_t room = disk->available - set->options.reserve_bytes, vacated = disk->vacated;
    return vacated > 0 && vacated > room ? vacated : room;
}

/* Draws a disk with a chance in proportion to its room, so that all fill up at the same time. Each
 * write that is under way lowers the chance: idle disks work, and a stalled one is avoided. */
static struct disk *choose(struct disks *set, const struct chunk_id *id, int64_t bytes,
                           const struct disk_group *tried)
{
    uint64_t ends[DISKS_MAX], sum = 0, lot;
    struct disk *chosen = NULL;
    memcpy(&lot, id->bytes + sizeof(lot), sizeof(lot));
    pthread_mutex_lock(&set->lock);
    size_t count = set->members.count;
    for (size_t i = 0; i < count; i++) {
        const struct disk *disk = set->members.at[i];
        int64_t room = room_for_chunks(set, disk);
        uint64_t load = 1 + disk->writing;
        if (room >= bytes && disk_takes(set, disk, CHUNK_DATA) && !disk_group_has(tried, disk)) {
            sum += 1 + (uint64_t)room / DISKS_MAX / (load * load * load);
        }
        ends[i] = sum;
    }
    for (size_t i = 0; sum > 0 && chosen == NULL && i < count; i++) {
        if (lot % sum < ends[i]) {
            chosen = set->members.at[i];
            chosen->writing++;
            chosen->available -= bytes;
            int64_t vacated = chosen->vacated;
            chosen->vacated -= vacated < bytes ? vacated : bytes;
        }
    }
    pthread_mutex_unlock(&set->lock);
    return chosen;
}

static int write_copy(struct disks *set, struct disk *disk, enum chunk_kind kind,
                      const struct chunk_id *id, struct chunk_file file)
{
    disk_make_room(set, disk, (int64_t)file.size);
    int rv = file_store_put(disk->store, kind, id, file);
    if (rv == TSR_ENOSPC) {
        disk->available = 0;
    }
    if (disk_is_to_blame(set, disk, rv) || disk->health != DISK_OK) {
        return TSR_EIO;
    }
    if (rv != 0) {
        return rv;
    }
    rv = disk_note(set, disk, kind, id);
    if (rv == 0 && disk->draining) {
        set->tidy.due_ms = 0; /* the drain may have passed this name */
    }
    return rv;
}

static int write_chunk(struct disks *set, const struct chunk_id *id, struct chunk_file file,
                       struct disk **out)
{
    struct disk_group tried = {0};
    int64_t bytes = (int64_t)sparse_bytes(file.data, file.size);
    int rv = TSR_ENOSPC;
    while (rv != 0 && tried.count < DISKS_MAX && (*out = choose(set, id, bytes, &tried)) != NULL) {
        tried.at[tried.count++] = *out;
        rv = write_copy(set, *out, CHUNK_DATA, id, file);
        (*out)->writing--;
    }
    return rv;
}

static int write_manifest(struct disks *set, const struct chunk_id *id, struct chunk_file file,
                          struct disk **out)
{
    struct disk_group all;
    int result = TSR_EIO;
    disks_members(set, &all);
    for (size_t i = 0; i < all.count; i++) {
        struct disk *disk = all.at[i];
        if (!disk_takes(set, disk, CHUNK_MANIFEST)) {
            continue;
        }
        int rv = write_copy(set, disk, CHUNK_MANIFEST, id, file);
        if (rv != 0) {
            disks_tidy_later(set);
        }
        if (result != 0) {
            result = rv;
            *out = disk;
        }
    }
    return result;
}

int disks_write(struct disks *set, enum chunk_kind kind, const struct chunk_id *id,
                struct chunk_file file, struct disk **out)
{
    return kind == CHUNK_DATA ? write_chunk(set, id, file, out)
                              : write_manifest(set, id, file, out);
}

static int put_file(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                    struct chunk_file file)
{
    struct disks *set = of(s);
    struct chunk_store *one = only(s);
    if (one != NULL) {
        int rv = file_store_put(one, kind, id, file);
        set->blobs->errors += rv == TSR_EIO;
        if (rv == 0 && set->tracking) { /* a second disk has come meanwhile */
            rv = disk_note(set, set->blobs, kind, id);
            set->tidy.due_ms = 0;
        }
        return rv;
    }
    struct name_lock lock;
    struct disk_copy old = {0};
    struct disk *disk = NULL;
    name_lock_take(&set->names, &lock, id);
    int rv = disks_have(set, kind, id) ? disks_read_good(set, kind, id, &old, &disk) : TSR_ENOENT;
    if (rv == TSR_ENOENT || (rv == 0 && (kind == CHUNK_MANIFEST || disk->health != DISK_OK))) {
        rv = disks_write(set, kind, id, file, &disk);
    }
    if (rv == 0) {
        disks_give_up(set, kind, id);
    }
    name_lock_release(&set->names, &lock);
    buf_free(&old.bytes);
    return rv;
}

static int set_put(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                   const void *data, size_t size)
{
    return put_file(s, kind, id, (struct chunk_file){.data = data, .size = size});
}

static int set_put_packed(struct chunk_store *s, const struct chunk_id *id, const void *file,
                          size_t size)
{
    return put_file(s, CHUNK_DATA, id,
                    (struct chunk_file){.data = file, .size = size, .packed = true});
}

/* --- get ------------------------------------------------------------------------------------ */

void disk_sign(const struct disk *disk, struct chunk_place *place)
{
    uint64_t salt; /* files on two disks can have the same inode and times */
    memcpy(&salt, disk->store->uuid, sizeof(salt));
    place->stamp[0] ^= salt;
    place->store = disk->store;
    place->doubtful = place->doubtful || disk->health != DISK_OK;
}

static int open_copy(struct disk *disk, enum chunk_kind kind, const struct chunk_id *id,
                     struct chunk_place *out)
{
    int rv = disk->store->ops->open(disk->store, kind, id, out);
    if (rv == 0) {
        disk_sign(disk, out);
    }
    return rv;
}

/* There are several copies, of which one may be bad, or the only one was moved or lost. */
static int open_carefully(struct disks *set, enum chunk_kind kind, const struct chunk_id *id,
                          struct chunk_place *out)
{
    struct name_lock lock;
    struct disk_copy copy = {0};
    struct disk *disk = NULL;
    name_lock_take(&set->names, &lock, id);
    int rv = disks_read_good(set, kind, id, &copy, &disk);
    if (rv == 0) {
        rv = open_copy(disk, kind, id, out);
    }
    name_lock_release(&set->names, &lock);
    buf_free(&copy.bytes);
    return rv;
}

static int set_open(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                    struct chunk_place *out)
{
    struct disks *set = of(s);
    struct disk_group holders;
    if (only(s) != NULL) {
        return open_copy(set->blobs, kind, id, out);
    }
    disks_holders(set, kind, id, &holders);
    bool plain = holders.count == 1 || (holders.count > 1 && holders.at[1]->health != DISK_OK);
    if (plain && open_copy(holders.at[0], kind, id, out) == 0) {
        return 0;
    }
    int rv = holders.count > 0 ? open_carefully(set, kind, id, out) : TSR_ENOENT;
    return rv == TSR_ENOENT ? disks_unless_all_failed(set, rv) : rv;
}

static long set_read(struct chunk_store *s, const struct chunk_place *place, void *data,
                     size_t size, size_t offset)
{
    struct disk_group all;
    long n = place->store->ops->read(place->store, place, data, size, offset);
    if (n != TSR_EIO) {
        return n;
    }
    if (only(s) != NULL) {
        of(s)->blobs->errors++;
        return n;
    }
    disks_members(of(s), &all);
    for (size_t i = 0; i < all.count; i++) {
        if (all.at[i]->store == place->store && !disk_is_to_blame(of(s), all.at[i], n)) {
            return n;
        }
    }
    return disks_unless_all_failed(of(s), TSR_ENOENT);
}

static void set_close(struct chunk_store *s, struct chunk_place *place)
{
    (void)s;
    place->store->ops->close(place->store, place);
}

static int set_has(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id)
{
    struct chunk_store *one = only(s);
    if (one != NULL) {
        return one->ops->has(one, kind, id);
    }
    int rv = disks_look_up(of(s), kind, id);
    return rv == TSR_ENOENT ? disks_unless_all_failed(of(s), rv) : rv;
}

/* --- remove, sync --------------------------------------------------------------------------- */

/* A failed disk keeps its file. If it returns, the survey finds that, and it is deleted then. */
int disk_remove(struct disks *set, struct disk *disk, enum chunk_kind kind,
                const struct chunk_id *id)
{
    /* Without the lock, a put could count on this copy meanwhile. */
    tsr_assert(name_lock_is_held(&set->names, id));
    int rv = disk->health == DISK_OK ? disk->store->ops->remove(disk->store, kind, id) : 0;
    if (rv == 0 || rv == TSR_ENOENT || disk_is_to_blame(set, disk, rv)) {
        disk_forget(set, disk, kind, id);
        return 0;
    }
    return rv;
}

static int set_remove(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id)
{
    struct chunk_store *one = only(s);
    if (one != NULL) {
        return note_deletion(of(s), kind, id, one->ops->remove(one, kind, id));
    }
    struct disk_group holders;
    struct name_lock lock;
    name_lock_take(&of(s)->names, &lock, id);
    disks_holders(of(s), kind, id, &holders);
    int rv = disks_unless_all_failed(of(s), holders.count > 0 ? 0 : TSR_ENOENT);
    for (size_t i = 0; rv == 0 && i < holders.count; i++) {
        rv = disk_remove(of(s), holders.at[i], kind, id);
    }
    name_lock_release(&of(s)->names, &lock);
    return rv;
}

static int set_discard(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                       int64_t due_s)
{
    struct chunk_store *one = only(s);
    if (one != NULL) {
        return note_deletion(of(s), kind, id, one->ops->discard(one, kind, id, due_s));
    }
    return disks_discard(of(s), kind, id, due_s);
}

/* Manifests, and chunks that no disk has any more, are synced on each disk, because their removal
 * must be durable, too. The probe notices that a disk was unmounted, for which a directory without
 * changes gives no reason. */
static int sync_disk(struct disks *set, struct disk *disk, enum chunk_kind kind,
                     const struct chunk_id *ids, size_t count)
{
    struct chunk_id *own = malloc((count + 1) * sizeof(*own));
    size_t n = 0;
    if (own == NULL) {
        return TSR_ENOMEM;
    }
    for (size_t i = 0; i < count; i++) {
        if (kind == CHUNK_MANIFEST || disk->unscanned > 0 || disk_has(set, disk, kind, &ids[i]) ||
            !disks_have(set, kind, &ids[i])) {
            own[n++] = ids[i];
        }
    }
    int rv = disk->store->ops->sync(disk->store, kind, own, n);
    free(own);
    if (rv == 0 && n > 0 && kind == CHUNK_DATA) {
        disk_check(set, disk, false);
    }
    rv = rv == TSR_ENOENT ? TSR_EIO : rv;
    return disk_is_to_blame(set, disk, rv) ? 0 : rv;
}

/* Disks that fail on the way are left out. The caller sees that from the epoch. */
static int set_sync(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *ids,
                    size_t count)
{
    struct chunk_store *one = only(s);
    if (one != NULL) {
        return one->ops->sync(one, kind, ids, count);
    }
    struct disk_group all;
    int rv = 0;
    disks_members(of(s), &all);
    for (size_t i = 0; rv == 0 && i < all.count; i++) {
        rv = all.at[i]->health == DISK_OK ? sync_disk(of(s), all.at[i], kind, ids, count) : 0;
    }
    return disks_unless_all_failed(of(s), rv);
}

/* --- each, stats ---------------------------------------------------------------------------- */

static int set_each(struct chunk_store *s, chunk_store_each_cb cb, void *arg)
{
    struct chunk_store *one = only(s);
    if (one != NULL) {
        return one->ops->each(one, cb, arg);
    }
    struct name_set names = {0};
    struct chunk_id id;
    int rv = 0;
    for (unsigned i = 0; rv == 0 && i < 2 * SHARDS; i++) {
        enum chunk_kind kind = i < SHARDS ? CHUNK_MANIFEST : CHUNK_DATA;
        rv = disks_working_names(of(s), kind, i % SHARDS, &names);
        while (rv == 0 && name_set_pop(&names, &id)) {
            rv = cb(arg, kind, &id, 0);
        }
    }
    name_set_free(&names);
    return rv;
}

/* Disks that share their free space count once. A quota may leave one of them less, so the one with
 * the most stands for all. */
static void count_once(struct disk_group *counted, struct disk *disk)
{
    for (size_t i = 0; i < counted->count; i++) {
        struct disk *other = counted->at[i];
        if ((disk->device != 0 && other->device == disk->device) ||
            (disk->pool != 0 && other->pool == disk->pool)) {
            counted->at[i] = disk->available > other->available ? disk : other;
            return;
        }
    }
    counted->at[counted->count++] = disk;
}

/* Each disk keeps its reserve. The sum includes one of them, which the caller subtracts. */
static int set_stats(struct chunk_store *s, struct chunk_store_stats *out)
{
    struct chunk_store *one = only(s);
    if (one != NULL) {
        return one->ops->stats(one, out);
    }
    struct disk_group all, counted = {0};
    int64_t reserve = of(s)->options.reserve_bytes, largest_kept = 0, any_total = 0;
    *out = (struct chunk_store_stats){.disk = CHUNK_DISK_GONE};
    disks_members(of(s), &all);
    for (size_t i = 0; i < all.count; i++) {
        struct disk *disk = all.at[i];
        if (disk->health == DISK_OK) {
            out->disk = CHUNK_DISK_FINE;
            any_total = disk->total;
        } else if (disk->health == DISK_READ_ONLY && out->disk == CHUNK_DISK_GONE) {
            out->disk = CHUNK_DISK_READONLY;
        }
        if (disk_takes(of(s), disk, CHUNK_DATA)) {
            count_once(&counted, disk);
        }
    }
    for (size_t i = 0; i < counted.count; i++) {
        int64_t available = counted.at[i]->available,
                kept = available < reserve ? available : reserve;
        out->total_bytes += counted.at[i]->total;
        out->available_bytes += available - kept;
        largest_kept = kept > largest_kept ? kept : largest_kept;
    }
    out->available_bytes += largest_kept;
    out->total_bytes = counted.count > 0 ? out->total_bytes : any_total; /* full, and not unknown */
    return 0;
}

const struct chunk_store_ops disks_ops = {
    .put = set_put,
    .put_packed = set_put_packed,
    .get = chunk_store_get,
    .read = set_read,
    .open = set_open,
    .close = set_close,
    .has = set_has,
    .remove = set_remove,
    .discard = set_discard,
    .quarantine = set_quarantine,
    .find = disks_find,
    .may_find = disks_may_find,
    .sync = set_sync,
    .each = set_each,
    .stats = set_stats,
    .free = disks_free,
};
