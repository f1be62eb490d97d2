/* The image data of a host, found by its data_dir. No code above the chunk layer knows in which
 * directory the data is. All calls block. */
#ifndef TESSERA_CHUNK_HOME_H
#define TESSERA_CHUNK_HOME_H

#include "tessera/chunk/store.h"

enum { CHUNK_HOME_PATH = 1100 };

struct chunk_home {
    struct fs *fs;
    char data_dir[CHUNK_HOME_PATH];
    char dir[CHUNK_HOME_PATH]; /* callers use it for messages only */
};
void chunk_home_init(struct chunk_home *home, struct fs *fs, const char *data_dir);

/* As chunk_owner_read and chunk_owner_take, for all disks. Several disks without any data have no
 * owner. */
int chunk_home_owner(const struct chunk_home *home, struct chunk_owner *out);
int chunk_home_take(const struct chunk_home *home, const char *cluster_id, uint64_t host_id,
                    struct err *err);

/* The generation of the cluster in which the data was last used; "" if none is noted. */
void chunk_home_generation(const struct chunk_home *home, char *out, size_t size);
int chunk_home_set_generation(const struct chunk_home *home, const char *id);
/* Copies that note from blobs/ to data_dir, where it is once the host has a list of disks. */
int chunk_home_keep_generation(struct fs *fs, const char *data_dir, struct fs *blobs_fs);

/* A directory for temporary files, which is emptied when the store opens. TSR_ETOOBIG. */
int chunk_home_scratch(const struct chunk_home *home, char *out, size_t size);

#endif
