/* The outside world, part 2: files. Calls block, so use them only on pool threads or at the start.
 *
 * The real implementation is POSIX. The simulator's keeps unsynced data apart, tears, loses or
 * damages it, and can fail any call. All functions return 0 or a size >= 0, or a negative code
 * (TSR_ENOENT, TSR_EEXIST, TSR_ENOSPC, TSR_EIO, TSR_ENOMEM, ...). They handle EINTR and short
 * transfers. Never retry a failed fs_sync: the data must be considered lost. Thread: any; several
 * threads may use one file with positional calls. */
#ifndef TESSERA_SYS_FS_H
#define TESSERA_SYS_FS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct fs;
struct fs_file;

enum fs_flags {
    FS_READ = 1,   /* read only */
    FS_WRITE = 2,  /* read and write */
    FS_CREATE = 4, /* create if absent */
    FS_EXCL = 8,   /* with FS_CREATE: fail with TSR_EEXIST */
    FS_TRUNC = 16,
};

struct fs_stat {
    uint64_t inode;
    int64_t size;
    int64_t blocks; /* in units of 512 bytes: what is really allocated */
    int64_t mtime_ns, ctime_ns;
    bool is_dir;
    unsigned mode; /* permission bits, as in chmod(1) */
};

struct fs_space {
    int64_t total, available; /* bytes for an unprivileged user; 0 if no more files can be made */
    uint64_t device;          /* equal for paths on the same file system; 0: unknown */
    /* equal for subvolumes or datasets that share their free space; 0: it is neither */
    uint64_t pool;
    bool read_only;
    bool no_inodes;  /* hardly any file can be made, however many bytes are free */
    bool few_inodes; /* that is so, or will be after a few hundred more files */
};

/* Called for each name except "." and "..". A non-zero result ends the walk and is returned. */
typedef int (*fs_list_cb)(void *arg, const char *name, bool is_dir);

struct fs_ops {
    int (*open)(struct fs *fs, const char *path, int flags, struct fs_file **file_out);
    void (*close)(struct fs *fs, struct fs_file *f);
    long (*pread)(struct fs *fs, struct fs_file *f, void *data, size_t size, int64_t offset);
    int (*pwrite)(struct fs *fs, struct fs_file *f, const void *data, size_t size, int64_t offset);
    int (*sync)(struct fs *fs, struct fs_file *f);
    int (*truncate)(struct fs *fs, struct fs_file *f, int64_t size);
    int (*allocate)(struct fs *fs, struct fs_file *f, int64_t size);
    int (*fstat)(struct fs *fs, struct fs_file *f, struct fs_stat *out);
    int (*fd)(struct fs *fs, struct fs_file *f);
    int (*stat)(struct fs *fs, const char *path, struct fs_stat *out);
    int (*rename)(struct fs *fs, const char *from, const char *to);
    int (*unlink)(struct fs *fs, const char *path);
    int (*mkdir)(struct fs *fs, const char *path);
    int (*sync_dir)(struct fs *fs, const char *path);
    int (*list)(struct fs *fs, const char *path, fs_list_cb cb, void *arg);
    int (*space)(struct fs *fs, const char *path, struct fs_space *out);
    void (*keep_in_place)(struct fs *fs, const char *path); /* may be NULL */
    void (*bypass_cache)(struct fs *fs, struct fs_file *f); /* may be NULL */
};
struct fs {
    const struct fs_ops *ops;
};

int fs_open(struct fs *fs, const char *path, int flags, struct fs_file **file_out); /* mode 0600 */
void fs_close(struct fs *fs, struct fs_file *f); /* NULL is fine */
/* Reads until @size bytes or the end of the file; returns bytes read. */
long fs_pread(struct fs *fs, struct fs_file *f, void *data, size_t size, int64_t offset);
int fs_pwrite(struct fs *fs, struct fs_file *f, const void *data, size_t size, int64_t offset);
int fs_sync(struct fs *fs, struct fs_file *f); /* fdatasync */
int fs_truncate(struct fs *fs, struct fs_file *f, int64_t size);
int fs_allocate(struct fs *fs, struct fs_file *f,
                int64_t size); /* reserves blocks, and the file grows to size */
int fs_fstat(struct fs *fs, struct fs_file *f, struct fs_stat *out);
int fs_fd(struct fs *fs, struct fs_file *f); /* for sendfile; -1 in the simulator */
int fs_stat(struct fs *fs, const char *path, struct fs_stat *out);
int fs_rename(struct fs *fs, const char *from, const char *to);
int fs_unlink(struct fs *fs, const char *path); /* file or empty directory */
int fs_mkdir(struct fs *fs, const char *path);  /* mode 0700; existing directory is fine */
int fs_mkdirs(struct fs *fs, const char *path); /* with parents */
int fs_sync_dir(struct fs *fs, const char *path);
int fs_list(struct fs *fs, const char *path, fs_list_cb cb, void *arg);
int fs_space(struct fs *fs, const char *path, struct fs_space *out);
/* Files that are created in the directory @path from now on are overwritten in place, if the file
 * system can do that. Preallocated space then needs no more room. */
void fs_keep_in_place(struct fs *fs, const char *path);
/* From now on, reads and writes of @f use direct I/O where they can (file_cache.h). Only one thread
 * may use @f then. */
void fs_bypass_cache(struct fs *fs, struct fs_file *f);

/* Replaces a file so that it is visible either complete or not at all: writes a temporary file,
 * syncs and renames it, and syncs the parent directory. */
int fs_write_file(struct fs *fs, const char *path, const void *data, size_t size);
/* Whole file up to @max bytes (TSR_ETOOBIG beyond); caller frees; 0-terminated. */
int fs_read_file(struct fs *fs, const char *path, size_t max, char **data_out, size_t *size_out);

/* The process's real file system; one object, never freed. */
struct fs *fs_real(void);
/* Until the process ends or executes another program, no other process can hold the file @path,
 * which is created if absent. 0; TSR_EEXIST: another process holds it. */
int fs_hold(const char *path);
/* Releases the file that was held last. The end of the process does not do that while one of its
 * threads waits for a hung disk. */
void fs_hold_end(void);

#endif
