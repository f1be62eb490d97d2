/* What keeps the host from a disk that works: permissions, too many open files, inodes and quotas.
 *
 * The disk's guard notes each call that is refused for such a reason, and we repeat the attempt
 * until it works. A chunk that nobody reads causes no call. So we also open a few files of each
 * directory when the disk comes into use, and again after a permission was mended. */
#include <stdio.h>
#include <string.h>

#include "chunk/disks/set.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"

enum {
    DIRECTORIES = 2 * SHARDS,
    FILES_TRIED = 4, /* in each directory */
    SWEEP_MS = 200,  /* at each look */
    NO_FILES_TOLD_MS = 60 * 1000,
    QUOTA_ROOM = 16 * 1024 * 1024, /* a quota must leave this much before the disk counts again */
};

/* --- permissions ---------------------------------------------------------------------------- */

static bool may_not_open(struct disk *disk, const char *path)
{
    struct fs_file *file = NULL;
    int rv = fs_open(disk->fs, path, FS_READ, &file);
    if (rv == 0) {
        fs_close(disk->fs, file);
    }
    return rv == TSR_EFORBIDDEN;
}

/* Makes a file of @bytes in @dir, and removes it. Nothing is created on a disk that is not ours. */
static int try_file(struct disk *disk, const char *dir, int64_t bytes)
{
    char path[FS_GUARD_PATH + 16];
    struct chunk_owner owner;
    struct fs_file *file = NULL;
    int rv = chunk_owner_read(disk->fs, disk->path, &owner);
    if (rv != 0 || memcmp(owner.uuid, disk->store->uuid, sizeof(owner.uuid)) != 0) {
        return rv != 0 ? rv : TSR_ENOENT;
    }
    (void)snprintf(path, sizeof(path), "%s/.trial", dir);
    rv = fs_open(disk->fs, path, FS_WRITE | FS_CREATE, &file);
    if (rv != 0) {
        return rv;
    }
    rv = bytes > 0 ? fs_allocate(disk->fs, file, bytes) : 0;
    fs_close(disk->fs, file);
    (void)fs_unlink(disk->fs, path);
    return rv;
}

/* Whether @path or its directory is still closed to us. The directories above the disk belong to
 * others. */
static bool is_denied(struct disk *disk, const char path[FS_GUARD_PATH])
{
    char dir[FS_GUARD_PATH];
    size_t root = strlen(disk->path);
    if (!str_starts(path, disk->path) || path[root] != '/' || strstr(path + root, "/..") != NULL) {
        return false;
    }
    if (may_not_open(disk, path)) {
        return true;
    }
    memcpy(dir, path, sizeof(dir));
    *strrchr(dir, '/') = '\0';
    return try_file(disk, dir, 0) == TSR_EFORBIDDEN;
}

struct sweep {
    struct disk *disk;
    char dir[FS_GUARD_PATH + 16];
    unsigned tried;
};

static int sweep_file(void *arg, const char *name, bool is_dir)
{
    struct sweep *s = arg;
    char path[sizeof(s->dir) + 256];
    (void)snprintf(path, sizeof(path), "%s/%.255s", s->dir, name);
    if (!is_dir && may_not_open(s->disk, path)) {
        return TSR_EFORBIDDEN;
    }
    return ++s->tried == FILES_TRIED;
}

/* The guard notes what is refused. */
static void sweep(struct disks *set, struct disk *disk)
{
    uint64_t end_ms = disks_now(set) + SWEEP_MS;
    int rv = 0;
    unsigned end = set->starting ? SHARDS : DIRECTORIES; /* a start lists no chunks */
    while (rv != TSR_EFORBIDDEN && disk->swept < end && disks_now(set) < end_ms) {
        struct sweep s = {.disk = disk};
        (void)snprintf(s.dir, sizeof(s.dir), "%s/%s/%02x", disk->path,
                       disk->swept < SHARDS ? "manifests" : "chunks", disk->swept % SHARDS);
        rv = fs_list(disk->fs, s.dir, sweep_file, &s);
        disk->swept++;
    }
}

/* Returns the path in @r that is still denied, or NULL. */
static const char *find_denied(struct disk *disk, struct fs_refusals *r)
{
    for (size_t i = 0; i < array_len(r->denied); i++) {
        if (is_denied(disk, r->denied[i])) {
            return r->denied[i];
        }
    }
    return NULL;
}

/* Adds the guard's news to disk->refusals. A path that is known to be denied stays. */
static void take_news(struct disks *set, struct disk *disk, bool keep_path)
{
    struct fs_refusals news, *r = &disk->refusals;
    fs_guard_take_refusals(disk->fs, &news);
    if (!keep_path) {
        memcpy(r->denied, news.denied, sizeof(r->denied));
    }
    disk->no_files_ms = news.no_files ? disks_now(set) : disk->no_files_ms;
    r->no_files =
        (r->no_files || news.no_files) && disks_now(set) - disk->no_files_ms < NO_FILES_TOLD_MS;
    r->over_quota = r->over_quota || news.over_quota;
}

static const char *look_at_permissions(struct disks *set, struct disk *disk)
{
    const char *denied = find_denied(disk, &disk->refusals);
    if (denied != NULL) {
        take_news(set, disk, true);
        return denied;
    }
    if (disk->obstacle == OBSTACLE_PERMISSION || disk->health != DISK_OK) {
        disk->swept = 0;
    }
    if (disk->health == DISK_OK) {
        sweep(set, disk);
    }
    take_news(set, disk, false);
    return find_denied(disk, &disk->refusals);
}

/* --- room ----------------------------------------------------------------------------------- */

static enum disk_obstacle look_at_room(struct disk *disk)
{
    char tmp[DISK_FILE_PATH];
    struct fs_space space;
    if (disk->health != DISK_OK) {
        return OBSTACLE_NONE;
    }
    if (disk->refusals.over_quota) {
        struct fs_refusals own;
        int rv = try_file(disk, disk_join(tmp, disk->path, "tmp"), QUOTA_ROOM);
        fs_guard_take_refusals(disk->fs, &own);
        disk->refusals.over_quota = rv != 0 && own.over_quota;
        fs_guard_set_full(disk->fs, disk->refusals.over_quota);
    }
    if (disk->refusals.over_quota) {
        disk->available = 0;
        return OBSTACLE_QUOTA;
    }
    bool lacks_inodes = fs_space(disk->fs, disk->path, &space) == 0 &&
                        (space.no_inodes || (space.few_inodes && disk->available == 0));
    return lacks_inodes ? OBSTACLE_INODES : OBSTACLE_NONE;
}

void obstacles_look(struct disks *set, struct disk *disk)
{
    if (!disk->listed || disk->health == DISK_HUNG) {
        return;
    }
    const char *denied = look_at_permissions(set, disk);
    enum disk_obstacle before = disk->obstacle, now = look_at_room(disk);
    if (denied != NULL) {
        now = OBSTACLE_PERMISSION;
    } else if (disk->refusals.no_files) {
        now = OBSTACLE_OPEN_FILES;
    }
    pthread_mutex_lock(&set->lock);
    disk->obstacle = now;
    (void)str_copy(disk->denied, sizeof(disk->denied), denied != NULL ? denied : "");
    pthread_mutex_unlock(&set->lock);
    if (denied != NULL && before != now) {
        log_error("chunk",
                  "the service's user may not use %s: make that user the owner of all files in %s",
                  denied, disk->path);
    } else if (before == OBSTACLE_PERMISSION && before != now) {
        disks_note_change(set); /* manifests that could not be read count again */
    }
}
