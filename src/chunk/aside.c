#include "chunk/aside.h"

#include <stdio.h>
#include <string.h>

#include "chunk/file_store_parts.h"
#include "tessera/base/log.h"

enum {
    ITEMS_PER_LOOK = 10000, /* a larger directory is listed less often */
    MARGIN_PARTS = 50,      /* of the file system, which the upkeep frees beyond the reserve */
    MARGIN_MAX = 2000 * 1024 * 1024,
    INODES_AT_ONCE = 16,
    BLOCK = 512,
};
static const int64_t due_max_s = INT64_C(999999999999);
static const char *const dir_names[2] = {"trash", "quarantine"};

void aside_init(struct aside *a)
{
    (void)pthread_mutex_init(&a->moving, NULL);
    shelf_init(&a->dirs[SHELF_TRASH].shelf);
    shelf_init(&a->dirs[SHELF_QUARANTINE].shelf);
}

void aside_free(struct aside *a)
{
    shelf_free(&a->dirs[SHELF_TRASH].shelf);
    shelf_free(&a->dirs[SHELF_QUARANTINE].shelf);
    pthread_mutex_destroy(&a->moving);
}

struct shelf *aside_trash(struct chunk_store *s)
{
    return &of(s)->aside.dirs[SHELF_TRASH].shelf;
}

int64_t aside_trash_bytes(struct chunk_store *s)
{
    return aside_trash(s)->bytes;
}

void aside_set_reserve(struct chunk_store *s, int64_t bytes)
{
    of(s)->aside.reserve = bytes;
}

static void item_path(const struct file_store *fs, enum shelf_type type,
                      const struct shelf_item *item, char out[PATH_MAX_BYTES])
{
    char name[SHELF_NAME];
    shelf_name(type, item, name);
    snprintf(out, PATH_MAX_BYTES, "%s/%s/%s", fs->dir, dir_names[type], name);
}

/* --- listing -------------------------------------------------------------------------------- */

struct listing {
    enum shelf_type type;
    struct buf items;
};

static int list_one(void *arg, const char *name, bool is_dir)
{
    struct listing *l = arg;
    struct shelf_item item;
    return !is_dir && shelf_parse(l->type, name, &item) ? buf_append(&l->items, &item, sizeof(item))
                                                        : 0;
}

/* With `moving`. A change within one tick of the file system's clock may leave the stamp as it was,
 * so a directory is listed once more after its last change. */
static void list_if_changed(struct file_store *fs, enum shelf_type type)
{
    struct aside_dir *d = &fs->aside.dirs[type];
    struct listing l = {.type = type};
    struct fs_stat st = {0};
    char path[PATH_MAX_BYTES];
    snprintf(path, sizeof path, "%s/%s", fs->dir, dir_names[type]);
    int rv = fs_stat(fs->fs, path, &st);
    const uint64_t stamp[3] = {st.inode, (uint64_t)st.mtime_ns, (uint64_t)st.ctime_ns};
    bool same = memcmp(stamp, d->stamp, sizeof(stamp)) == 0;
    if (rv == 0 && same && d->settled) {
        return;
    }
    rv = rv == 0 ? fs_list(fs->fs, path, list_one, &l) : rv;
    if ((rv == 0 || rv == TSR_ENOENT) && file_store_check(fs) == 0) {
        d->settled = shelf_replace(&d->shelf, &l.items) && same;
        memcpy(d->stamp, stamp, sizeof(stamp));
        d->looks = 0;
    }
    buf_free(&l.items);
}

void aside_load(struct chunk_store *s)
{
    struct aside *a = &of(s)->aside;
    pthread_mutex_lock(&a->moving);
    for (enum shelf_type type = SHELF_TRASH; type <= SHELF_QUARANTINE; type++) {
        a->dirs[type].settled = false;
        list_if_changed(of(s), type);
    }
    pthread_mutex_unlock(&a->moving);
}

/* --- deleting for good ---------------------------------------------------------------------- */

/* With `moving`. TSR_ENOENT: somebody else has deleted it. */
static int delete_item(struct file_store *fs, const struct shelf_item *item)
{
    char path[PATH_MAX_BYTES];
    item_path(fs, SHELF_TRASH, item, path);
    int rv = fs_unlink(fs->fs, path);
    rv = rv == TSR_ENOENT ? file_store_absent(fs) : rv;
    if (rv == 0 || rv == TSR_ENOENT) {
        shelf_remove(aside_trash(&fs->base), item);
    }
    return rv;
}

int aside_purge(struct chunk_store *s, const struct chunk_trash_entry *entry, int64_t now_s,
                size_t *purged)
{
    struct shelf_item item = {.id = entry->id, .kind = entry->kind, .number = -1};
    int rv = 0;
    pthread_mutex_lock(&of(s)->aside.moving);
    while (rv == 0 && shelf_next(aside_trash(s), &item) && item.number <= now_s) {
        rv = delete_item(of(s), &item);
        *purged += rv == 0;
        rv = rv == TSR_ENOENT ? 0 : rv;
    }
    pthread_mutex_unlock(&of(s)->aside.moving);
    return rv;
}

/* Returns the bytes that have left the trash, at least 1; or 0. A file that cannot be deleted is
 * forgotten until the next listing, so that it neither counts as free nor blocks the others. */
static int64_t evict_one(struct chunk_store *const *stores, size_t count, bool needed_too)
{
    struct chunk_store *from = NULL;
    struct shelf_item first = {0}, item;
    for (size_t i = 0; i < count; i++) {
        if (shelf_first(aside_trash(stores[i]), &item) &&
            (from == NULL || shelf_goes_before(&item, &first))) {
            first = item;
            from = stores[i];
        }
    }
    if (from == NULL || (first.needed && !needed_too)) {
        return 0;
    }
    pthread_mutex_lock(&of(from)->aside.moving);
    int rv = delete_item(of(from), &first);
    if (rv != 0 && rv != TSR_ENOENT) {
        shelf_remove(aside_trash(from), &first);
        of(from)->aside.dirs[SHELF_TRASH].settled = false;
    }
    pthread_mutex_unlock(&of(from)->aside.moving);
    if (rv == 0 && first.needed) {
        log_warn("chunk", "the disk is full: data that another host lacks has left the trash");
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

bool aside_evict(struct chunk_store *const *stores, size_t count, int64_t bytes)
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
        items += aside_trash(stores[i])->count;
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
    int64_t reserve = fs->aside.reserve, part = space.total / MARGIN_PARTS;
    bytes += margin ? reserve / 2 + (part < MARGIN_MAX ? part : MARGIN_MAX) : 0;
    if (reserve + bytes > space.available && file_store_check(fs) == 0) {
        (void)evict(stores, count, reserve + bytes - space.available, !margin);
    }
}

void aside_make_room(struct chunk_store *const *stores, size_t count, int64_t bytes)
{
    keep_free(stores, count, bytes, false);
}

/* The log, the metadata and other programs may share the file system, and cannot ask for room. */
void aside_upkeep(struct chunk_store *s)
{
    struct aside *a = &of(s)->aside;
    pthread_mutex_lock(&a->moving);
    for (enum shelf_type type = SHELF_TRASH; type <= SHELF_QUARANTINE; type++) {
        struct aside_dir *d = &a->dirs[type];
        if (d->looks++ >= d->shelf.count / ITEMS_PER_LOOK) {
            list_if_changed(of(s), type);
        }
    }
    pthread_mutex_unlock(&a->moving);
    keep_free(&s, 1, 0, false);
    keep_free(&s, 1, 0, true);
}

/* --- setting aside -------------------------------------------------------------------------- */

/* With `moving`. A rename also says TSR_ENOENT if the target's directory is missing. */
static int move_aside(struct file_store *fs, enum chunk_kind kind, enum shelf_type type,
                      const struct shelf_item *item)
{
    char path[PATH_MAX_BYTES], target[PATH_MAX_BYTES];
    struct fs_stat st;
    file_store_path(fs, kind, &item->id, path);
    item_path(fs, type, item, target);
    int rv = fs_rename(fs->fs, path, target);
    if (rv == TSR_ENOENT) {
        rv = fs_stat(fs->fs, path, &st);
        if (rv != 0) {
            return rv == TSR_ENOENT ? file_store_absent(fs) : rv;
        }
        rv = file_store_mend(fs);
        rv = rv == 0 ? fs_rename(fs->fs, path, target) : rv;
    }
    if (rv != 0) {
        return rv == TSR_ENOENT ? TSR_EIO : rv;
    }
    atomic_fetch_add(&dir_of(fs, kind, &item->id)->changed, 1);
    shelf_add(&fs->aside.dirs[type].shelf, item);
    return 0;
}

static int move_to_trash(struct file_store *fs, enum chunk_kind kind, const struct chunk_id *id,
                         int64_t due_s)
{
    struct shelf_item item = {.id = *id, .kind = kind};
    char path[PATH_MAX_BYTES];
    struct fs_stat st;
    file_store_path(fs, kind, id, path);
    pthread_mutex_lock(&fs->aside.moving);
    int rv = fs_stat(fs->fs, path, &st);
    if (rv == 0) {
        item.number = due_s < 0 ? 0 : due_s < due_max_s ? due_s : due_max_s;
        item.bytes = st.blocks < OBJECT_MAX / BLOCK ? st.blocks * BLOCK : OBJECT_MAX;
        rv = move_aside(fs, kind, SHELF_TRASH, &item);
    } else if (rv == TSR_ENOENT) {
        rv = file_store_absent(fs);
    }
    pthread_mutex_unlock(&fs->aside.moving);
    return rv;
}

/* A new name takes room, too. If a full disk has none, the object's own room is needed. */
int aside_discard(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                  int64_t due_s)
{
    int rv = move_to_trash(of(s), kind, id, due_s);
    while (rv == TSR_ENOSPC && evict_one(&s, 1, false) > 0) {
        rv = move_to_trash(of(s), kind, id, due_s);
    }
    return rv == TSR_ENOSPC ? s->ops->remove(s, kind, id) : rv;
}
