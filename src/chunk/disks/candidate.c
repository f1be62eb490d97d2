/* Whether a directory may become a disk of this host. Nothing here writes to it. */
#include <string.h>

#include "chunk/disks/set.h"
#include "tessera/base/str.h"
#include "tessera/sys/fs_guard.h"
#include "tessera/model/reset.h"

enum { DEPTH_MAX = 32, FOUND = 1 };

static const char *why_unusable(struct disk *disk, int rv)
{
    if (fs_guard_hung(disk->fs)) {
        return "it does not answer";
    }
    switch (rv) {
    case TSR_ENOENT:
        return "there is no such directory";
    case TSR_EFORBIDDEN:
        return "the service's user may not write to it";
    case TSR_ECORRUPT:
    case TSR_ETOOBIG:
        return "its identity file is damaged";
    default:
        return err_text(rv);
    }
}

int candidate_unusable(struct disk *disk, int rv, struct err *err)
{
    const char *why = why_unusable(disk, rv);
    return err_set(err, TSR_EINVAL, "%s cannot be a disk: %s", disk->path, why);
}

/* The paths may hide it behind a link, so this also looks for an identity in each real parent. */
static int check_not_inside(struct disks *set, struct disk *disk, struct err *err)
{
    char path[DISK_FILE_PATH], above[DISK_FILE_PATH];
    struct chunk_owner owner;
    for (size_t i = 0; i < set->members.count; i++) {
        const struct disk *other = set->members.at[i];
        int rv = other->listed ? disk_paths_apart(set->data_dir, disk->name, other->name, err) : 0;
        if (rv != 0) {
            return rv;
        }
    }
    memcpy(path, disk->path, sizeof(path));
    for (unsigned i = 0; i < DEPTH_MAX; i++) {
        (void)str_copy(path, sizeof(path), disk_join(above, path, ".."));
        if (chunk_owner_read(disk->fs, path, &owner) == 0) {
            return err_set(err, TSR_EINVAL, "%s is inside another disk", disk->path);
        }
    }
    return 0;
}

static int find_directory(void *arg, const char *name, bool is_dir)
{
    (void)arg;
    return (is_dir && name[0] != '.' && !reset_keeps_entry(name)) || strcmp(name, "tmp") == 0;
}

/* A directory in it may be another disk, or somebody's tmp/, which we would empty. */
static int check_new(struct disk *disk, const struct chunk_disk_change *req, struct err *err)
{
    int rv = fs_list(disk->fs, disk->path, find_directory, NULL);
    if (req->action == DISK_ADOPT) {
        return err_set(err, TSR_EINVAL, "%s is not a disk of any host: is it mounted?", disk->path);
    }
    if (rv == FOUND) {
        return err_set(err, TSR_EINVAL,
                       "%s is not empty, and has no identity file: name an empty directory",
                       disk->path);
    }
    return rv == 0 ? 0 : candidate_unusable(disk, rv, err);
}

static int check_not_twice(struct disks *set, struct candidate *c, struct err *err)
{
    for (size_t i = 0; i < set->members.count; i++) {
        struct disk *other = set->members.at[i];
        if (!other->listed ||
            memcmp(other->store->uuid, c->owner.uuid, sizeof(c->owner.uuid)) != 0) {
            continue;
        }
        if (set->several) {
            disk_watch(set, other);
        }
        if (other->health != DISK_MISSING && other->health != DISK_REFUSED) {
            return err_set(err, TSR_EINVAL, "%s is the same disk as %s", c->disk->path,
                           other->path);
        }
        c->former = other;
    }
    return 0;
}

static int check_owner(struct disks *set, const struct candidate *c, struct chunk_disk_change *req)
{
    uint64_t host_id = c->owner.host_id;
    if (strcmp(c->owner.cluster_id, set->cluster_id) != 0) {
        return err_set(&req->err, TSR_EINVAL, "%s belongs to another cluster, %.40s", c->disk->path,
                       c->owner.cluster_id);
    }
    if (host_id == set->options.host_id || (req->action == DISK_ADOPT && host_id == req->owner)) {
        return 0;
    }
    req->owner = host_id;
    return err_set(&req->err, TSR_ECONFLICT,
                   "%s belongs to host %llu: if that host is gone, adopt the disk", c->disk->path,
                   (unsigned long long)host_id);
}

int candidate_examine(struct disks *set, struct candidate *c, struct chunk_disk_change *req)
{
    struct disk *disk = c->disk;
    struct fs_stat st;
    struct fs_space space;
    int rv = check_not_inside(set, disk, &req->err);
    if (rv != 0) {
        return rv;
    }
    if ((rv = fs_stat(disk->fs, disk->path, &st)) != 0 ||
        (rv = fs_space(disk->fs, disk->path, &space)) != 0) {
        return candidate_unusable(disk, rv, &req->err);
    }
    if (!st.is_dir || space.read_only) {
        return err_set(&req->err, TSR_EINVAL, "%s cannot be a disk: it is %s", disk->path,
                       st.is_dir ? "read-only for the service" : "not a directory");
    }
    rv = chunk_owner_read(disk->fs, disk->path, &c->owner);
    c->is_new = rv == TSR_ENOENT;
    if (rv != 0) {
        return c->is_new ? check_new(disk, req, &req->err)
                         : candidate_unusable(disk, rv, &req->err);
    }
    rv = check_not_twice(set, c, &req->err);
    return rv == 0 ? check_owner(set, c, req) : rv;
}
