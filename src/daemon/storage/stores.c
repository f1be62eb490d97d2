/* The host's two stores as LMDB files in data_dir. */
#include <fcntl.h>
#include <unistd.h>

#include "daemon/env.h"
#include "daemon/storage/image_store.h"
#include "tessera/base/assert.h"
#include "tessera/sys/kv_fence.h"

enum {
    META_RESERVE = 16 * 1024 * 1024 /* with less free space, changes wait until there is more */
};

static int open_meta(const struct daemon *d, struct kv **out)
{
    char path[PATH_BYTES];
    path_join(path, d->cfg.data_dir, "meta");
    int rv = fs_mkdirs(fs_real(), path);
    if (rv == 0) {
        rv = kv_lmdb_open(path, (uint64_t)d->cfg.metadata_map_bytes, meta_databases,
                          meta_database_count, KV_SYNC_LATE, out);
    }
    return rv;
}

static int open_checked(const struct daemon *d, enum host_store which, struct kv **out)
{
    char path[PATH_BYTES];
    path_join(path, d->cfg.data_dir, which == HOST_STORE_META ? "meta" : "index");
    if (which == HOST_STORE_META) {
        return kv_lmdb_open_checked(path, meta_databases, meta_database_count, KV_SYNC_LATE, out);
    }
    int rv = kv_fence_follow(path, sizeof(path));
    return rv != 0 ? rv
                   : kv_lmdb_open_checked(path, chunk_index_databases, chunk_index_database_count,
                                          KV_SYNC_EACH, out);
}

int stores_open(struct local_host *h, enum host_store which, bool checked, struct kv **out)
{
    const struct daemon *d = daemon_of(h);
    if (checked) {
        return open_checked(d, which, out);
    }
    return which == HOST_STORE_META ? open_meta(d, out) : image_store_open_index(d, out);
}

void stores_keep_reserve(struct kv *meta)
{
    kv_lmdb_reserve(meta, META_RESERVE);
}

static int drop_one(void *arg, const char *name, bool is_dir)
{
    char path[PATH_BYTES];
    path_join(path, arg, name);
    int fd = is_dir ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        (void)fdatasync(fd); /* only pages that are on the disk can be dropped from memory */
        (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
        (void)close(fd);
    }
    return 0;
}

void stores_drop_cached(struct local_host *h)
{
    static const char *const names[] = {"raft", "meta", "index", "index/2"};
    for (size_t i = 0; i < array_len(names); i++) {
        char path[PATH_BYTES];
        path_join(path, h->cfg->data_dir, names[i]);
        (void)fs_list(fs_real(), path, drop_one, path);
    }
}
