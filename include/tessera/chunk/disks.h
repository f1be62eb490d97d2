/* The disks of a host, as one chunk store (docs/adr/0014-several-disks.md).
 *
 * A disk is a directory with the layout of blobs/. Each chunk is on one disk, and each manifest is
 * on all that work. Until a host gets a second disk or wants volumes, all calls go straight to
 * blobs/. From then on data_dir has the list of disks, disks.json. */
#ifndef TESSERA_CHUNK_DISKS_H
#define TESSERA_CHUNK_DISKS_H

#include "tessera/chunk.h"

enum {
    DISKS_MAX = 64,
    DISK_PATH = 512,
    DISK_DEADLINE_MS = 10 * 1000,
    DISK_REFETCH_MS = 10 * 60 * 1000,
};

struct disks_options {
    struct fs *fs;        /* of data_dir */
    const char *data_dir; /* has blobs/ and disks.json; "" stands for the working directory */
    /* The file system of the disk at @path, which may be blobs/. NULL: `fs` has all disks. */
    struct fs *(*fs_of)(void *arg, const char *path);
    const char *const *paths; /* the setting `disks`: existing directories, by absolute paths */
    size_t path_count;
    const char *cluster_id;
    uint64_t host_id;
    struct loop *loop; /* for the time and for random bytes */
    /* Threads for each disk, on which a call may take deadline_ms. 0: callers run their own. */
    unsigned threads;
    uint64_t deadline_ms;
    uint64_t refetch_ms;   /* how long repairs wait for a failed disk */
    int64_t reserve_bytes; /* stays free on each disk; the same as in chunks_options */
    /* Runs when a list of @count disks was read, and before one is written, which a failure
     * prevents. It may block, and may be NULL. */
    int (*on_list)(void *arg, size_t count);
    void *arg;
};
/* Blocking. Opens the store for chunks_open. With several disks, one that fails is no error.
 * TSR_ECORRUPT: the list is damaged; TSR_ENOTSUP: a newer version wrote it. */
int disks_open(const struct disks_options *options, struct chunk_store **out, struct err *err);
/* Checks the text of the setting `disks`: no path is relative, named twice or inside another. */
int disks_check_paths(const char *data_dir, const char *const *paths, size_t count,
                      struct err *err);
/* Blocking: calls @cb with each disk in the list of @data_dir. TSR_ENOENT: there is no list. */
int disks_each_listed(struct fs *fs, const char *data_dir, void (*cb)(void *arg, const char *path),
                      void *arg, struct err *err);

/* --- figures: any thread, without waiting for a disk ---------------------------------------- */

/* From DISK_MISSING on a disk has failed, and its chunks do not count. */
enum disk_state {
    DISK_OK,
    DISK_DRAINING,
    DISK_DRAINED,
    DISK_MISSING,
    DISK_READ_ONLY, /* downloads still read it */
    DISK_FAILING,
    DISK_HUNG,
    DISK_REFUSED, /* the directory is not this host's disk */
};
const char *disk_state_name(enum disk_state state); /* "ok", "read-only", ... */

/* What keeps the host from using a disk fully, although nothing is wrong with the device. */
enum disk_obstacle {
    OBSTACLE_NONE,
    OBSTACLE_PERMISSION, /* the service's user may not use a file or directory */
    OBSTACLE_OPEN_FILES, /* there were too many within the last minute */
    OBSTACLE_INODES,
    OBSTACLE_QUOTA,
};

struct disk_info {
    char path[DISK_PATH];
    uint8_t uuid[16]; /* all zero: the settings name the disk, and it was never used */
    enum disk_state state;
    char cause[ERR_MSG_SIZE]; /* why it has failed, or why its drain makes no progress; or "" */
    enum disk_obstacle obstacle;
    char denied[DISK_PATH]; /* with OBSTACLE_PERMISSION: such a file */
    bool swapped;           /* another disk of this host is mounted in its place */
    bool is_blobs, in_settings, draining, takes_chunks;
    bool refetching;                   /* it has failed, and repairs no longer wait for it */
    uint64_t failed_ms, refetch_in_ms; /* for how long it has failed; how long repairs still wait */
    int64_t total_bytes, free_bytes;   /* of its file system, as last seen */
    int64_t trash_bytes;               /* these count as free */
    uint64_t chunks;                   /* as last seen; 0 if it was not read since the start */
    uint64_t errors;                   /* failed calls and bad copies since the start */
    uint64_t scrubbed_chunks, scrubbed_bytes; /* in the latest pass, since the start */
};
/* Returns the number of disks, which is 0 if the store is not from disks_open. */
size_t chunks_disks(struct chunks *c, struct disk_info out[DISKS_MAX]);
bool chunks_volumes_wanted(struct chunks *c);
/* Increases when the index has learned that a disk came, failed or went, or that repairs no longer
 * wait for one. It is 0 as long as the host has no list of disks. */
uint64_t chunks_disk_changes(struct chunks *c);
/* Whether repairs wait for a failed disk. */
bool chunks_await_disk(struct chunks *c);
/* Whether what this host does not find may be on a failed disk, or in a file that it may not open.
 * That lasts until the disk is back or removed. */
bool chunks_partly_hidden(struct chunks *c);
/* Whether a disk that works has files that could not be read. One of them may be an only copy. */
bool chunks_withhold_files(struct chunks *c);
/* A directory for temporary files that depends on none of the disks. NULL: there is only blobs/. */
const char *chunks_scratch_dir(struct chunks *c);

/* --- changes -------------------------------------------------------------------------------- */

enum disk_action {
    /* Takes a new directory, or a disk that this host had before, also at another path or at that
     * of another of its disks.
     * TSR_ECONFLICT with `owner` set: it belongs to that host of this cluster. */
    DISK_ADD,
    /* The same, and it takes a disk of host `owner`. The caller knows that this host is off. */
    DISK_ADOPT,
    DISK_DRAIN, /* begins to move its chunks to the other disks */
    DISK_DRAIN_CANCEL,
    /* Forgets a disk that is drained or has failed, else TSR_ECONFLICT. The caller checks whether a
     * failed one may hold an only copy. No data is deleted. */
    DISK_REMOVE,
    DISK_REFETCH,        /* repairs stop waiting for this failed disk */
    DISK_VOLUMES_WANTED, /* blobs/ gets no new chunks; these two need no path */
    DISK_VOLUMES_UNWANTED,
};
/* Each change but DISK_REFETCH is durable at 0. TSR_ENOENT: the host has no disk at this path. */
struct chunk_disk_change {
    CHUNK_REQ_FIELDS(chunk_disk_change);
    enum disk_action action;
    const char *path;
    uint64_t owner; /* in and out */
    /* out */
    struct err err; /* one line for the operator */
};
void chunk_disk_change(struct chunks *c, struct chunk_disk_change *req);

#endif
