/* A directory of backups with image data (docs/formats.md): opening it, its lock, and its images.
 * backup_order.h lists its backups, and backup_objects.h has the chunks and manifests.
 *
 * Calls block. They print nothing, except that they wait for the lock. Their messages name files
 * relative to the directory. Thread: any. */
#ifndef AGENTS_BACKUP_BACKUP_DIR_H
#define AGENTS_BACKUP_BACKUP_DIR_H

#include <time.h>

#include "tessera/base/id.h"
#include "tessera/client/user_file.h"

struct backup_dir {
    char path[USER_FILE_ROOM - 320];
    /* "": format.json is missing or damaged. Readers go on, because digests prove what they read.
     */
    char cluster_id[64];
    int lock; /* -1: none is held */
};

enum backup_dir_use {
    BACKUP_DIR_READ,  /* shares the lock, and does without it where the medium has none */
    BACKUP_DIR_WRITE, /* holds the lock alone */
    BACKUP_DIR_INIT,  /* the same, and accepts an empty directory, for backup_dir_init */
};

/* Whether @path is such a directory, even if it has lost its format.json. */
bool backup_dir_is(const char *path);
/* Whether it has files that are named as backups, with image data or without. */
bool backup_dir_has_backups(const char *path);
/* Whether the path @file is in such a directory, which is then in @dir_out. */
bool backup_dir_holds(const char *file, char dir_out[USER_FILE_ROOM]);
/* Waits for the lock. TSR_ENOENT: it is no such directory; TSR_ENOTSUP: a newer version wrote it.
 * Call backup_dir_close in either case. */
int backup_dir_open(struct backup_dir *dir, const char *path, enum backup_dir_use use,
                    struct err *err);
void backup_dir_close(struct backup_dir *dir);
#define backup_dir_auto_t struct backup_dir __attribute__((cleanup(backup_dir_close)))
/* Writes format.json. */
int backup_dir_init(struct backup_dir *dir, const char *cluster_id, struct err *err);
/* Fails if the lock that is held is no longer the directory's, as after an unmount. */
int backup_dir_check_lock(const struct backup_dir *dir, struct err *err);
/* Returns @out, the path of the file @name in the directory. */
const char *backup_dir_path(const struct backup_dir *dir, const char *name,
                            char out[USER_FILE_ROOM]);

/* When the last run ended, which is its backup's time of modification. It goes by the clock of the
 * directory's file system. 0: that is not known. */
int64_t backup_dir_last_run_us(const struct backup_dir *dir);
/* Pure. A file's time in microseconds, or 0 if it is out of range. */
int64_t backup_dir_time_us(const struct timespec *time);

/* An image of a backup. It is valid during the callback. */
struct backup_image {
    const char *id, *name; /* name: "" if it has none */
    bool has_data;         /* complete or staged; only then the next two are set */
    struct chunk_id manifest;
    int64_t size;
    const char *text; /* its whole record as JSON (docs/internals/metadata.md) */
    size_t text_size;
};
/* Checks the backup @file, and calls @fn for each image in the order of ids. If @fn does not return
 * 0, it stops and returns that value, and leaves @err alone. */
typedef int (*backup_image_fn)(void *arg, const struct backup_image *image);
int backup_dir_each_image(const struct backup_dir *dir, const char *file, backup_image_fn fn,
                          void *arg, struct err *err);

/* Pure. Gets the cluster's id from the text of format.json. TSR_ECORRUPT or TSR_ENOTSUP. */
int backup_dir_parse_format(const char *text, size_t size, char cluster_id_out[64]);

#endif
