#include "chunk/trash_store.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chunk/file_store_parts.h"
#include "tessera/base/log.h"
#include "tessera/base/scoped.h"

enum {
    ITEMS_PER_LOOK = 10000, /* a larger directory is listed less often */
    MARGIN_PARTS = 50,      /* of the file system, which the upkeep frees beyond the reserve */
    MARGIN_MAX = 2000 * 1024 * 1024,
    INODES_AT_ONCE = 16,
    BLOCK = 512,
};
static const int64_t due_max_s = INT64_C(999999999999);
static const char *const dir_names[2] = {"trash", "quarantine"};

void trash_store_init(struct trash_store *t)
{
    (void)pthread_mutex_init(&t->moving, NULL);
    file_list_init(&t->withheld);
    file_list_init(&t->dirs[FILE_LIST_TRASH].files);
    file_list_init(&t->dirs[FILE_LIST_QUARANTINE].files);
}

void trash_store_free(struct trash_store *t)
{
    file_list_free(&t->withheld);
    file_list_free(&t->dirs[FILE_LIST_TRASH].files);
    file_list_free(&t->dirs[FILE_LIST_QUARANTINE].files);
    pthread_mutex_destroy(&t->moving);
}

struct file_list *trash_store_files(struct chunk_store *s)
{
    return &of(s)->trash.dirs[FILE_LIST_TRASH].files;
}

/* Callers add this to the free space, which may already include a file that is being deleted. */
int64_t trash_store_bytes(struct chunk_store *s)
{
    int64_t leaving = of(s)->trash.leaving;
    int64_t listed = trash_store_files(s)->bytes;
    return listed > leaving ? listed - leaving : 0;
}

void trash_store_serve(struct chunk_store *s, int64_t reserve, chunk_store_need_cb lacks, void *arg)
{
    of(s)->trash.reserve = reserve;
    of(s)->trash.lacks_arg = arg;
    of(s)->trash.lacks = lacks;
}

bool trash_store_withholds_any(struct chunk_store *s)
{
    return of(s)->trash.withheld.count > 0;
}

static struct file_list *file_list_of(struct file_store *fs, enum file_list_type type)
{
    return type == FILE_LIST_WITHHELD ? &fs->trash.withheld : &fs->trash.dirs[type].files;
}

/* Where file_list_next begins. */
static struct file_list_item start_of(enum file_list_type type, enum chunk_kind kind,
                                      const struct chunk_id *id)
{
    return (struct file_list_item){
        .id = *id, .kind = type == FILE_LIST_QUARANTINE ? CHUNK_DATA : kind, .number = -1};
}

static bool is_on(struct file_store *fs, enum file_list_type type, enum chunk_kind kind,
                  const struct chunk_id *id)
{
    struct file_list_item item = start_of(type, kind, id);
    return file_list_of(fs, type)->count > 0 && file_list_next(file_list_of(fs, type), &item);
}

bool trash_store_withholds(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id)
{
    return is_on(of(s), FILE_LIST_WITHHELD, kind, id);
}

bool trash_store_may_find(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id)
{
    return trash_store_withholds(s, kind, id) || is_on(of(s), FILE_LIST_TRASH, kind, id) ||
           is_on(of(s), FILE_LIST_QUARANTINE, kind, id);
}

void trash_store_clear(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id)
{
    file_list_remove(&of(s)->trash.withheld, &(struct file_list_item){.id = *id, .kind = kind});
}

static void item_path(const struct file_store *fs, enum file_list_type type,
                      const struct file_list_item *item, char out[PATH_MAX_BYTES])
{
    char name[FILE_LIST_NAME];
    tsr_assert(type != FILE_LIST_WITHHELD);
    file_list_name(type, item, name);
    snprintf(out, PATH_MAX_BYTES, "%s/%s/%s", fs->dir, dir_names[type], name);
}

/* --- listing -------------------------------------------------------------------------------- */

struct listing {
    enum file_list_type type;
    struct buf items;
};

static int list_one(void *arg, const char *name, bool is_dir)
{
    struct listing *l = arg;
    struct file_list_item item;
    return !is_dir && file_list_parse(l->type, name, &item)
               ? buf_append(&l->items, &item, sizeof(item))
               : 0;
}

/* With `moving`. A change within one tick of the file system's clock may leave the stamp as it was,
 * so a directory is listed once more after its last change. */
static void list_if_changed(struct file_store *fs, enum file_list_type type)
{
    struct trash_store_dir *d = &fs->trash.dirs[type];
    struct listing l = {.type = type};
    struct fs_stat st = {0};
    char path[PATH_MAX_BYTES];
    snprintf(path, sizeof path, "%s/%s", fs->dir, dir_names[type]);
    int rv = fs_stat(fs->fs, path, &st);
    const uint64_t stamp[3] = {st.inode, (uint64_t)st.mtime_ns, (uint64_t)st.ctime_ns};
    bool same = memcmp(stamp, d->stamp, sizeof(stamp)) == 0;
    if (rv == 0) {
        if (same && d->settled) {
            return;
        }
        rv = fs_list(fs->fs, path, list_one, &l);
    }
    if ((rv == 0 || rv == TSR_ENOENT) && file_store_check(fs) == 0) {
        d->settled = file_list_replace(&d->files, &l.items) && same;
        memcpy(d->stamp, stamp, sizeof(stamp));
        d->looks = 0;
    }
    buf_free(&l.items);
}

void trash_store_load(struct chunk_store *s)
{
    struct trash_store *t = &of(s)->trash;
    pthread_mutex_lock(&t->moving);
    (void)file_list_replace(&t->withheld, &(struct buf){0});
    for (enum file_list_type type = FILE_LIST_TRASH; type <= FILE_LIST_QUARANTINE; type++) {
        t->dirs[type].settled = false;
        list_if_changed(of(s), type);
    }
    pthread_mutex_unlock(&t->moving);
}

/* --- deleting for good ---------------------------------------------------------------------- */

/* With `moving`. TSR_ENOENT: somebody else has deleted it. */
static int delete_item(struct file_store *fs, const struct file_list_item *item)
{
    char path[PATH_MAX_BYTES];
    item_path(fs, FILE_LIST_TRASH, item, path);
    fs->trash.leaving = item->bytes;
    int rv = fs_unlink(fs->fs, path);
    rv = rv == TSR_ENOENT ? file_store_absent(fs) : rv;
    if (rv == 0 || rv == TSR_ENOENT) {
        file_list_remove(trash_store_files(&fs->base), item);
    }
    fs->trash.leaving = 0;
    return rv;
}

int trash_store_purge(struct chunk_store *s, const struct chunk_trash_entry *entry,
                      struct trash_time time, size_t *purged)
{
    struct file_list_item item = {.id = entry->id, .kind = entry->kind, .number = -1};
    int rv = 0;
    pthread_mutex_lock(&of(s)->trash.moving);
    while (rv == 0 && file_list_next(trash_store_files(s), &item)) {
        if (!file_list_is_due(&item, time)) {
            continue;
        }
        tsr_assert(item.kind == entry->kind && chunk_id_equal(&item.id, &entry->id));
        rv = delete_item(of(s), &item);
        *purged += rv == 0;
        rv = rv == TSR_ENOENT ? 0 : rv;
    }
    pthread_mutex_unlock(&of(s)->trash.moving);
    return rv;
}

struct file_list *trash_store_damaged_files(struct chunk_store *s)
{
    return file_list_of(of(s), FILE_LIST_QUARANTINE);
}

int64_t trash_store_delete_damaged(struct chunk_store *s, const struct chunk_id *id)
{
    struct file_store *fs = of(s);
    struct file_list_item item = start_of(FILE_LIST_QUARANTINE, CHUNK_DATA, id);
    int64_t freed = 0;
    pthread_mutex_lock(&fs->trash.moving);
    while (file_list_next(trash_store_damaged_files(s), &item)) {
        char path[PATH_MAX_BYTES];
        struct fs_stat st;
        item_path(fs, FILE_LIST_QUARANTINE, &item, path);
        if (fs_stat(fs->fs, path, &st) == 0 && fs_unlink(fs->fs, path) == 0) {
            file_list_remove(trash_store_damaged_files(s), &item);
            freed += st.blocks * BLOCK;
        }
    }
    pthread_mutex_unlock(&fs->trash.moving);
    return freed;
}

static bool first_to_go(struct chunk_store *s, struct file_list_item *out)
{
    chunk_store_need_cb lacks = of(s)->trash.lacks;
    while (file_list_first(trash_store_files(s), out)) {
        if (out->needed || lacks == NULL || !lacks(of(s)->trash.lacks_arg, out->kind, &out->id)) {
            return true;
        }
        file_list_mark(trash_store_files(s), &(struct chunk_trash_entry){out->kind, out->id}, true);
    }
    return false;
}

/* Returns the bytes that have left the trash, at least 1; or 0. A file that cannot be deleted is
 * forgotten until the next listing, so that it neither counts as free nor blocks the others. */
static int64_t evict_one(struct chunk_store *const *stores, size_t count, bool needed_too)
{
    struct chunk_store *from = NULL;
    struct file_list_item first = {0}, item;
    for (size_t i = 0; i < count; i++) {
        if (first_to_go(stores[i], &item) &&
            (from == NULL || file_list_goes_before(&item, &first))) {
            first = item;
            from = stores[i];
        }
    }
    if (from == NULL || (first.needed && !needed_too)) {
        return 0;
    }
    pthread_mutex_lock(&of(from)->trash.moving);
    int rv = delete_item(of(from), &first);
    if (rv != 0 && rv != TSR_ENOENT) {
        file_list_remove(trash_store_files(from), &first);
        of(from)->trash.dirs[FILE_LIST_TRASH].settled = false;
    }
    pthread_mutex_unlock(&of(from)->trash.moving);
    if (rv == 0 && first.needed) {
        log_warn("chunk", "the disk is full: data that an image lacks has left the trash");
    }
    if (rv != 0) {
        return rv == TSR_ENOENT || rv == TSR_EFORBIDDEN ? 1 : 0;
    }
    return first.bytes > 0 ? first.bytes : 1;
}

static bool evict(struct chunk_store *const *stores, size_t count, int64_t bytes, bool needed_too)
{
    int64_t freed = 0, one = 1;
    while (freed < bytes && one > 0) {
        one = evict_one(stores, count, needed_too);
        freed += one;
    }
    return freed > 0;
}

bool trash_store_evict(struct chunk_store *const *stores, size_t count, int64_t bytes)
{
    return evict(stores, count, bytes, true);
}

/* Some file systems show freed space late, so the bytes are counted and not asked for again. With
 * @margin, this frees more than is needed now, but takes nothing that another host needs. */
static void keep_free(struct chunk_store *const *stores, size_t count, int64_t bytes, bool margin)
{
    struct file_store *fs = of(stores[0]);
    struct fs_space space = {0};
    size_t items = 0;
    for (size_t i = 0; i < count; i++) {
        items += trash_store_files(stores[i])->count;
    }
    for (bool more = items > 0; more;) {
        if (fs_space(fs->fs, fs->dir, &space) != 0 || space.read_only) {
            return;
        }
        more = space.few_inodes || space.no_inodes;
        for (unsigned i = 0; more && i < INODES_AT_ONCE; i++) {
            more = evict_one(stores, count, space.no_inodes) > 0;
        }
    }
    if (items == 0 || space.no_inodes) {
        return;
    }
    int64_t reserve = fs->trash.reserve, part = space.total / MARGIN_PARTS;
    if (margin) {
        bytes += reserve / 2 + (part < MARGIN_MAX ? part : MARGIN_MAX);
    }
    if (reserve + bytes > space.available && file_store_check(fs) == 0) {
        (void)evict(stores, count, reserve + bytes - space.available, !margin);
    }
}

bool trash_store_is_on(struct chunk_store *s, uint64_t device)
{
    struct fs_space space;
    return fs_space(of(s)->fs, of(s)->dir, &space) == 0 && space.device == device;
}

void trash_store_make_room(struct chunk_store *const *stores, size_t count, int64_t bytes)
{
    keep_free(stores, count, bytes, false);
}

/* The log, the metadata and other programs may share the file system, and cannot ask for room. */
void trash_store_upkeep(struct chunk_store *s)
{
    struct trash_store *t = &of(s)->trash;
    pthread_mutex_lock(&t->moving);
    for (enum file_list_type type = FILE_LIST_TRASH; type <= FILE_LIST_QUARANTINE; type++) {
        struct trash_store_dir *d = &t->dirs[type];
        if (d->looks++ >= d->files.count / ITEMS_PER_LOOK) {
            list_if_changed(of(s), type);
        }
    }
    pthread_mutex_unlock(&t->moving);
    keep_free(&s, 1, 0, false);
    keep_free(&s, 1, 0, true);
}

/* --- into the trash or the quarantine ------------------------------------------------------- */

/* With `moving`. A rename also says TSR_ENOENT if the target's directory is missing. */
static int move_out(struct file_store *fs, enum chunk_kind kind, enum file_list_type type,
                    const struct file_list_item *item)
{
    tsr_assert(type == FILE_LIST_TRASH || type == FILE_LIST_QUARANTINE);
    char path[PATH_MAX_BYTES], target[PATH_MAX_BYTES];
    struct fs_stat st;
    file_store_path(fs, kind, &item->id, item->packed, path);
    item_path(fs, type, item, target);
    int rv = fs_rename(fs->fs, path, target);
    if (rv == TSR_ENOENT) {
        rv = fs_stat(fs->fs, path, &st);
        if (rv != 0) {
            return rv == TSR_ENOENT ? file_store_absent(fs) : rv;
        }
        rv = file_store_mend(fs);
        if (rv != 0) {
            return rv == TSR_ENOENT ? TSR_EIO : rv;
        }
        rv = fs_rename(fs->fs, path, target);
    }
    if (rv != 0) {
        return rv == TSR_ENOENT ? TSR_EIO : rv;
    }
    atomic_fetch_add(&dir_of(fs, kind, &item->id)->changed, 1);
    file_list_add(file_list_of(fs, type), item);
    trash_store_clear(&fs->base, kind, &item->id);
    return 0;
}

/* A plain chunk may have a packed twin, which goes with it. */
static int move_to_trash(struct file_store *fs, enum chunk_kind kind, const struct chunk_id *id,
                         int64_t due_s)
{
    struct file_list_item item = {.id = *id, .kind = kind};
    struct fs_stat st;
    bool moved = false;
    int rv = 0;
    pthread_mutex_lock(&fs->trash.moving);
    for (unsigned files = kind == CHUNK_DATA ? 2 : 1; rv == 0 && files > 0 && !item.packed;
         files--) {
        rv = file_store_locate(fs, kind, id, &item.packed, &st);
        if (rv != 0) {
            break;
        }
        int64_t capped_s = due_s < due_max_s ? due_s : due_max_s;
        item.number = capped_s < 0 ? 0 : capped_s;
        item.bytes = st.blocks < OBJECT_MAX / BLOCK ? st.blocks * BLOCK : OBJECT_MAX;
        rv = move_out(fs, kind, FILE_LIST_TRASH, &item);
        moved = moved || rv == 0;
    }
    if (rv == TSR_ENOENT) {
        rv = moved ? 0 : file_store_absent(fs);
    }
    pthread_mutex_unlock(&fs->trash.moving);
    return rv;
}

/* A new name takes room, too. If a full disk has none, the object's own room is needed. */
int trash_store_discard(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                        int64_t due_s)
{
    int rv = move_to_trash(of(s), kind, id, due_s);
    while (rv == TSR_ENOSPC && evict_one(&s, 1, false) > 0) {
        rv = move_to_trash(of(s), kind, id, due_s);
    }
    return rv == TSR_ENOSPC ? s->ops->remove(s, kind, id) : rv;
}

static int check_digest(struct file_store *fs, const struct chunk_place *place,
                        const struct chunk_id *id)
{
    if (place->size > OBJECT_MAX) {
        return TSR_ECORRUPT;
    }
    char_auto_t *data = malloc(place->size + 1);
    long n = data != NULL ? fs_pread(fs->fs, place->file, data, place->size, 0) : TSR_ENOMEM;
    return n < 0 ? (int)n
                 : chunk_file_verify((struct chunk_file){data, (size_t)n, place->packed}, id);
}

/* Opens a file and hashes it. It is open only at 0. TSR_ECORRUPT: it has other bytes. */
static int open_good(struct file_store *fs, enum file_list_type type,
                     const struct file_list_item *item, struct chunk_place *out)
{
    char path[PATH_MAX_BYTES];
    int rv;
    if (type == FILE_LIST_WITHHELD) {
        rv = file_store_open_object(fs, item->kind, &item->id, out);
    } else {
        item_path(fs, type, item, path);
        rv = file_store_open_path(fs, path, item->packed, out);
    }
    if (rv != 0) {
        return rv;
    }
    rv = check_digest(fs, out, &item->id);
    if (rv != 0) {
        fs_close(fs->fs, out->file);
    }
    return rv;
}

static int move_to_quarantine(struct file_store *fs, enum chunk_kind kind,
                              const struct chunk_id *id, bool packed)
{
    struct file_list_item item = {.id = *id, .packed = packed};
    char target[PATH_MAX_BYTES];
    struct fs_stat st;
    pthread_mutex_lock(&fs->trash.moving);
    do { /* earlier bad copies stay, for a person to look at */
        item.number = fs->trash.serial++;
        item_path(fs, FILE_LIST_QUARANTINE, &item, target);
    } while (fs_stat(fs->fs, target, &st) == 0);
    int rv = move_out(fs, kind, FILE_LIST_QUARANTINE, &item);
    pthread_mutex_unlock(&fs->trash.moving);
    return rv;
}

static int quarantine_file(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id)
{
    struct file_store *fs = of(s);
    const struct file_list_item item = {.id = *id, .kind = kind};
    struct chunk_place place = {0};
    char path[PATH_MAX_BYTES];
    int rv = open_good(fs, FILE_LIST_WITHHELD, &item, &place);
    if (rv == 0) {
        fs_close(fs->fs, place.file);
        return TSR_EEXIST;
    }
    if (rv != TSR_ECORRUPT && rv != TSR_EIO) {
        return rv;
    }
    rv = rv == TSR_ECORRUPT ? move_to_quarantine(fs, kind, id, place.packed) : rv;
    if (rv == 0 || rv == TSR_ENOENT) {
        return rv;
    }
    file_store_path(fs, kind, id, place.packed, path);
    log_warn("chunk", "the file %s cannot be read or moved: it stays, but does not count", path);
    file_list_add(&fs->trash.withheld, &item);
    return trash_store_withholds(s, kind, id) ? 0 : TSR_ENOMEM;
}

int trash_store_quarantine(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id)
{
    int rv = quarantine_file(s, kind, id);
    bool has_twin = rv == 0 && kind == CHUNK_DATA && s->ops->has(s, kind, id) == 0;
    return has_twin ? quarantine_file(s, kind, id) : rv;
}

void trash_store_give_up(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id)
{
    struct fs_stat st;
    bool packed;
    if (trash_store_withholds(s, kind, id) &&
        file_store_locate(of(s), kind, id, &packed, &st) != TSR_ENOENT) {
        (void)move_to_quarantine(of(s), kind, id, packed);
    }
}

/* --- ending early --------------------------------------------------------------------------- */

int trash_store_read_manifest(struct chunk_store *s, const struct file_list_item *item,
                              struct manifest *out)
{
    char path[PATH_MAX_BYTES], *data;
    size_t size;
    item_path(of(s), FILE_LIST_TRASH, item, path);
    int rv = file_store_read_good(of(s), path, &item->id, false, &data, &size);
    if (rv == 0) {
        rv = manifest_decode(data, size, out);
        free(data);
    }
    return rv;
}

int trash_store_advance(struct chunk_store *s, const struct file_list_item *item, int64_t due_s)
{
    struct file_store *fs = of(s);
    struct file_list_item sooner = *item;
    char path[PATH_MAX_BYTES], target[PATH_MAX_BYTES];
    sooner.number = due_s < 0 ? 0 : due_s;
    item_path(fs, FILE_LIST_TRASH, item, path);
    item_path(fs, FILE_LIST_TRASH, &sooner, target);
    pthread_mutex_lock(&fs->trash.moving);
    int rv = fs_rename(fs->fs, path, target);
    if (rv == 0) {
        file_list_remove(trash_store_files(s), item);
        file_list_add(trash_store_files(s), &sooner);
    }
    pthread_mutex_unlock(&fs->trash.moving);
    return rv == TSR_ENOENT ? 0 : rv;
}

int trash_store_sync(struct chunk_store *s)
{
    char path[PATH_MAX_BYTES];
    snprintf(path, sizeof path, "%s/%s", of(s)->dir, dir_names[FILE_LIST_TRASH]);
    return fs_sync_dir(of(s)->fs, path);
}

/* --- taking back ---------------------------------------------------------------------------- */

static int rename_back(struct file_store *fs, enum chunk_kind kind, enum file_list_type type,
                       const struct file_list_item *item)
{
    char path[PATH_MAX_BYTES], target[PATH_MAX_BYTES];
    item_path(fs, type, item, path);
    file_store_path(fs, kind, &item->id, item->packed, target);
    int rv = fs_rename(fs->fs, path, target);
    return rv == TSR_ENOENT && file_store_mend(fs) == 0 ? fs_rename(fs->fs, path, target) : rv;
}

/* With `moving`. */
static int move_back(struct file_store *fs, enum chunk_kind kind, enum file_list_type type,
                     const struct file_list_item *item)
{
    bool moves = type != FILE_LIST_WITHHELD;
    int rv = moves ? rename_back(fs, kind, type, item) : 0;
    if (rv != 0) {
        return rv;
    }
    atomic_fetch_add(&dir_of(fs, kind, &item->id)->changed, 1);
    file_list_remove(file_list_of(fs, type), item);
    if (moves && kind == CHUNK_DATA && trash_store_withholds(&fs->base, kind, &item->id)) {
        rv = file_store_drop_twin(fs, &item->id, item->packed);
    }
    if (rv == 0) {
        trash_store_clear(&fs->base, kind, &item->id);
    }
    return rv;
}

static int find_on(struct file_store *fs, enum chunk_kind kind, enum file_list_type type,
                   struct file_list_item *item, struct chunk_place *out)
{
    int result = TSR_ENOENT;
    while (file_list_next(file_list_of(fs, type), item)) {
        if (item->packed && kind == CHUNK_MANIFEST) {
            continue; /* a chunk with the bytes of that manifest */
        }
        int rv = open_good(fs, type, item, out);
        if (rv == 0) {
            return 0;
        }
        if (type == FILE_LIST_WITHHELD && rv == TSR_ECORRUPT) {
            trash_store_give_up(&fs->base, item->kind, &item->id);
        } else if (type == FILE_LIST_WITHHELD && rv == TSR_ENOENT) {
            trash_store_clear(&fs->base, item->kind, &item->id);
        }
        result = rv == TSR_ENOMEM || rv == TSR_EBUSY ? rv : result;
    }
    return result;
}

int trash_store_find(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                     chunk_store_need_cb need, void *arg, struct chunk_place *out)
{
    static const enum file_list_type order[] = {FILE_LIST_TRASH, FILE_LIST_WITHHELD,
                                                FILE_LIST_QUARANTINE};
    struct file_store *fs = of(s);
    struct file_list_item item;
    enum file_list_type type = order[0];
    int rv = TSR_ENOENT;
    for (size_t i = 0; rv == TSR_ENOENT && i < array_len(order); i++) {
        type = order[i];
        item = start_of(type, kind, id);
        rv = find_on(fs, kind, type, &item, out);
    }
    if (rv != 0) {
        return rv;
    }
    pthread_mutex_lock(&fs->trash.moving);
    out->doubtful = need == NULL || !need(arg, kind, id) || move_back(fs, kind, type, &item) != 0;
    pthread_mutex_unlock(&fs->trash.moving);
    if (!out->doubtful) { /* after a failure the seal's own sync writes the file again */
        (void)s->ops->sync(s, kind, id, 1);
        out->was_withheld = type == FILE_LIST_WITHHELD;
        out->from_trash = type == FILE_LIST_TRASH ? item.bytes : 0;
    }
    return 0;
}

/* --- leaving a disk ------------------------------------------------------------------------- */

static int receive(struct file_store *fs, const struct file_list_item *item, const void *data,
                   size_t size)
{
    char path[PATH_MAX_BYTES];
    struct fs_space space;
    int rv = fs_space(fs->fs, fs->dir, &space);
    if (rv != 0) {
        return rv;
    }
    if (space.few_inodes || space.available - item->bytes < fs->trash.reserve) {
        return TSR_ENOSPC;
    }
    item_path(fs, FILE_LIST_TRASH, item, path);
    rv = file_store_write(fs, path, (struct chunk_file){data, size, item->packed});
    if (rv != 0) {
        return rv;
    }
    pthread_mutex_lock(&fs->trash.moving);
    file_list_add(file_list_of(fs, FILE_LIST_TRASH), item);
    pthread_mutex_unlock(&fs->trash.moving);
    *strrchr(path, '/') = '\0';
    return fs_sync_dir(fs->fs, path);
}

int trash_store_hand_over(struct chunk_store *s, const struct file_list_item *item,
                          struct chunk_store *to)
{
    struct file_store *fs = of(s);
    char path[PATH_MAX_BYTES], *data;
    size_t size;
    item_path(fs, FILE_LIST_TRASH, item, path);
    int rv = file_store_read_good(fs, path, &item->id, item->packed, &data, &size);
    if (rv == 0) {
        rv = receive(of(to), item, data, size);
        free(data);
    } else if (rv == TSR_ENOENT || rv == TSR_ECORRUPT) {
        rv = 0;
    }
    if (rv != 0) {
        return rv;
    }
    pthread_mutex_lock(&fs->trash.moving);
    rv = delete_item(fs, item);
    pthread_mutex_unlock(&fs->trash.moving);
    return rv == TSR_ENOENT ? 0 : rv;
}
