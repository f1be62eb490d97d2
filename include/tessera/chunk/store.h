/* The interface of a store of chunks and manifests. Its calls block. Thread: any (disk pool). */
#ifndef TESSERA_CHUNK_STORE_H
#define TESSERA_CHUNK_STORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/err.h"
#include "tessera/base/id.h"
#include "tessera/sys/fs.h"

enum chunk_kind { CHUNK_DATA, CHUNK_MANIFEST };
struct chunk_store;
struct chunk_place { /* where a stored object's bytes are, for sendfile; fd < 0 in the simulator */
    int fd;
    int64_t offset;
    size_t size; /* of the file */
    bool packed; /* it has the chunk's frame, and not its bytes (chunk/chunk_file.h) */
    struct fs_file *file;
    uint64_t stamp[4]; /* inode, size, mtime, ctime: changes when somebody changes the file */
    uint32_t crc;  /* set by the caller: the CRC32C of a plain file that it has read or written */
    bool uncached; /* set by the caller: `read` should bypass the page cache */
    struct chunk_store *store; /* of the disk that has it */
    /* The copy may be read, but does not count: that disk has failed, or it is set aside. */
    bool doubtful;
    bool was_withheld;  /* `find` has taken back a file that could not be read earlier */
    int64_t from_trash; /* the room of a file that `find` has taken out of the trash */
};
/* Tells whether an object is needed here. No discard of it runs meanwhile. */
typedef bool (*chunk_store_need_cb)(void *arg, enum chunk_kind kind, const struct chunk_id *id);
enum chunk_disk {
    CHUNK_DISK_FINE,
    CHUNK_DISK_GONE,     /* not mounted, another disk is in its place, or it fails every call */
    CHUNK_DISK_READONLY, /* can still be read */
};
struct chunk_store_stats {
    int64_t total_bytes, available_bytes; /* of the file system; the trash counts as available */
    enum chunk_disk disk;
};
typedef int (*chunk_store_each_cb)(void *arg, enum chunk_kind kind, const struct chunk_id *id,
                                   size_t size);
struct chunk_store_ops {
    /* When it returns 0, the object is complete under its final name, and `sync` makes that
     * durable. A file that is there already stays only if it holds this very object. */
    int (*put)(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
               const void *data, size_t size);
    /* The same for the packed file of a chunk. The disk's identity is marked first. */
    int (*put_packed)(struct chunk_store *s, const struct chunk_id *id, const void *file,
                      size_t size);
    /* Reads a plain object. TSR_ENOTSUP: it is packed. */
    long (*get)(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id, void *data,
                size_t capacity);
    int (*open)(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                struct chunk_place *out);
    /* Bytes of an open object, from @offset; returns bytes read. */
    long (*read)(struct chunk_store *s, const struct chunk_place *place, void *data, size_t size,
                 size_t offset);
    void (*close)(struct chunk_store *s, struct chunk_place *place);
    int (*has)(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id);
    /* Deletes at once, which is right only for a cache's copy and for a duplicate. */
    int (*remove)(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id);
    /* Moves the object into trash/ of each working disk that has it, and `sync` makes that durable.
     * From the wall-clock second @due_s on, chunk_trash_due lists it. It goes earlier only if its
     * room is needed. TSR_ENOENT. */
    int (*discard)(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                   int64_t due_s);
    /* Hashes a suspect copy. One with wrong bytes moves to quarantine/. One that cannot be read or
     * moved is withheld: it stays where it is, and counts as absent until `find` or `put` has seen
     * the right bytes. TSR_EEXIST: it is good. TSR_ENOENT. */
    int (*quarantine)(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id);
    /* Like `open`, for a copy that is set aside: withheld, in the trash or in the quarantine. It is
     * hashed first. If @need says so, it goes back to its final name, durably. Otherwise, or if
     * that fails, it stays and is `doubtful`. */
    int (*find)(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                chunk_store_need_cb need, void *arg, struct chunk_place *out);
    /* Whether `find` knows a file of that name. This does not block. */
    bool (*may_find)(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id);
    /* Makes these objects durable. It syncs each file and each directory once. */
    int (*sync)(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *ids,
                size_t count);
    /* Calls @cb with every object, first all manifests and then the chunks. A non-zero result ends
     * the walk. */
    int (*each)(struct chunk_store *s, chunk_store_each_cb cb, void *arg);
    int (*stats)(struct chunk_store *s, struct chunk_store_stats *out);
    void (*free)(struct chunk_store *s);
};
struct chunk_store {
    const struct chunk_store_ops *ops;
    uint8_t uuid[16]; /* names this store's disk (identity file); all zero if it has no name */
};
/* Opens the store in @dir, with chunks/ab/abcdef..., manifests/ab/abcdef..., tmp/, trash/ and
 * quarantine/. The identity file ({cluster, host, store uuid}) reveals a foreign or unmounted disk:
 * TSR_ECORRUPT with the reason. Opening deletes what is left in tmp/. */
int file_store_open(struct fs *fs, const char *dir, const char *cluster_id, uint64_t host_id,
                    const uint8_t random[16], struct chunk_store **out, struct err *err);

/* To which cluster and host an image directory belongs. */
struct chunk_owner {
    char cluster_id[128];
    uint64_t host_id;
    uint8_t uuid[16];
    bool packed; /* it may have packed files, so releases before 0.7.0 refuse it */
};
/* Blocking. TSR_ENOENT: there is no image directory, or an empty one; TSR_ECORRUPT. */
int chunk_owner_read(struct fs *fs, const char *dir, struct chunk_owner *out);
/* Blocking. A host that joins keeps the image directory that it has, also if the cluster knew the
 * host by another number when that was made. TSR_ECONFLICT: it belongs to another cluster. */
int chunk_owner_take(struct fs *fs, const char *dir, const char *cluster_id, uint64_t host_id,
                     struct err *err);

#endif
