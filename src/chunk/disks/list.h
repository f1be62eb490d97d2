/* The list of a host's disks, disks.json (docs/formats.md), and the rules for their paths. */
#ifndef CHUNK_DISKS_LIST_H
#define CHUNK_DISKS_LIST_H

#include "tessera/chunk/disks.h"
#include "tessera/chunk/store.h"

#define DISK_BLOBS "blobs"
#define DISK_LIST_FILE "disks.json"

enum { DISK_FILE_PATH = 1200 };

struct disk_entry {
    char path[DISK_PATH]; /* absolute, or DISK_BLOBS */
    uint8_t uuid[16];
    uint64_t host_id; /* in its identity file, which may still have an earlier id of this host */
    bool draining, adopted;
    bool removed; /* the entry only keeps the setting `disks` from adding it again */
};

struct disk_list {
    char cluster_id[128];
    uint64_t host_id;
    bool volumes_wanted;
    size_t count;
    struct disk_entry entries[DISKS_MAX];
};

/* TSR_ECORRUPT; TSR_ENOTSUP: a newer version wrote it. */
int disk_list_decode(const char *text, size_t size, struct disk_list *out);
char *disk_list_encode(const struct disk_list *list, size_t *size_out);
/* TSR_ENOENT, without a message: there is none. */
int disk_list_read(struct fs *fs, const char *data_dir, struct disk_list *out, struct err *err);
int disk_list_write(struct fs *fs, const char *data_dir, const struct disk_list *list,
                    struct err *err);
struct disk_entry *disk_list_find(struct disk_list *list, const char *path);
void disk_list_delete(struct disk_list *list, struct disk_entry *entry);

/* owner.c. Whether each disk was read and has no data; gives them to this host of this cluster.
 * TSR_ECONFLICT: they are not empty, and belong to another cluster. */
bool disk_list_is_empty(struct fs *fs, const char *data_dir, const struct disk_list *list);
int disk_list_take(struct fs *fs, const char *data_dir, struct disk_list *list,
                   const char *cluster_id, uint64_t host_id, struct err *err);

/* Returns @out with the path of @name in @dir. An absolute @name stays as it is. */
const char *disk_join(char out[DISK_FILE_PATH], const char *dir, const char *name);
/* Brings a path from the operator into the form of an entry. */
int disk_path_clean(const char *data_dir, const char *path, char out[DISK_PATH], struct err *err);
/* Checks that the paths of two entries differ, and that neither is inside the other. */
int disk_paths_apart(const char *data_dir, const char *path, const char *other, struct err *err);

#endif
