/* The identity file of a disk (docs/formats.md). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chunk/file_store.h"

int chunk_owner_read(struct fs *fs, const char *dir, struct chunk_owner *out)
{
    char path[PATH_MAX_BYTES], uuid[33], *text;
    size_t size;
    unsigned long long host;
    char version[2] = "";
    int at = 0;
    (void)snprintf(path, sizeof(path), "%s/identity", dir);
    int rv = fs_read_file(fs, path, IDENTITY_MAX, &text, &size);
    if (rv != 0) {
        return rv;
    }
    if (sscanf(text, "tessera-store %1[12]\ncluster %127s\nhost %llu\nuuid %32s\n%n", version,
               out->cluster_id, &host, uuid, &at) != 4 ||
        (size_t)at != size || hex_decode(uuid, strlen(uuid), out->uuid, sizeof(out->uuid)) != 0) {
        rv = TSR_ECORRUPT;
    }
    out->host_id = rv == 0 ? host : 0;
    out->packed = version[0] == '2';
    free(text);
    return rv;
}

static int write_identity(struct fs *fs, const char *dir, const char *cluster_id, uint64_t host_id,
                          const uint8_t store[16], bool packed)
{
    char path[PATH_MAX_BYTES], text[IDENTITY_MAX], uuid[33];
    snprintf(path, sizeof path, "%s/identity", dir);
    hex_encode(store, 16, uuid);
    int n = snprintf(text, sizeof text, "tessera-store %d\ncluster %s\nhost %llu\nuuid %s\n",
                     packed ? 2 : 1, cluster_id, (unsigned long long)host_id, uuid);
    return fs_write_file(fs, path, text, (size_t)n);
}

int chunk_owner_write(struct fs *fs, const char *dir, const char *cluster_id, uint64_t host_id,
                      const uint8_t store[16])
{
    struct chunk_owner former = {0};
    int rv = chunk_owner_read(fs, dir, &former);
    if (rv != 0 && rv != TSR_ENOENT && rv != TSR_ECORRUPT) {
        return rv;
    }
    return write_identity(fs, dir, cluster_id, host_id, store, former.packed);
}

/* Only the digit of the version changes, in place. If the disk lost the write of a whole new file,
 * it would have no identity after the next power cut, and none of its data could be used. */
int chunk_owner_mark_packed(struct fs *fs, const char *dir)
{
    char path[PATH_MAX_BYTES];
    struct fs_file *file;
    (void)snprintf(path, sizeof(path), "%s/identity", dir);
    int rv = fs_open(fs, path, FS_WRITE, &file);
    if (rv != 0) {
        return rv;
    }
    rv = fs_pwrite(fs, file, "2", 1, (int64_t)strlen("tessera-store "));
    if (rv == 0) {
        rv = fs_sync(fs, file);
    }
    fs_close(fs, file);
    return rv;
}

int chunk_owner_take(struct fs *fs, const char *dir, const char *cluster_id, uint64_t host_id,
                     struct err *err)
{
    struct chunk_owner owner;
    int rv = chunk_owner_read(fs, dir, &owner);
    if (rv == TSR_ENOENT || rv == TSR_ECORRUPT ||
        (rv == 0 && owner.host_id == host_id && strcmp(owner.cluster_id, cluster_id) == 0)) {
        return 0; /* the store tells of damage when it is opened */
    }
    if (rv == 0 && strcmp(owner.cluster_id, cluster_id) != 0) {
        return err_set(err, TSR_ECONFLICT,
                       "blobs/ in data_dir has images of cluster %.64s: move it away, make a new "
                       "token, and join again",
                       owner.cluster_id);
    }
    return rv == 0 ? chunk_owner_write(fs, dir, cluster_id, host_id, owner.uuid) : rv;
}
